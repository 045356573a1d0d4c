//! Tests `sibcheck verify` on every foreign format, and `sibcheck generate`, with the real binary.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{
    fs,
    path::PathBuf,
    process::{Command, Output},
};

use serde_json::{Value as Json, json};

use crate::support::{code, root, stderr, stdout};

fn output_of(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_sibcheck"))
        .args(arguments)
        .env_remove("NO_COLOR")
        .output()
        .unwrap()
}

fn sample(name: &str) -> String {
    let folder = root().join("checkers/tests/checkers/samples");
    folder.join(name).display().to_string()
}

fn temporary(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name)
}

#[test]
fn every_format_is_detected_and_checked() {
    for (name, exit, words) in [
        (
            "register.edn",
            1,
            &[
                "VIOLATED (claim linearizable)",
                "Stale read: ",
                "Jepsen EDN",
                "not checked: failed compare-and-sets",
            ][..],
        ),
        (
            "keyed.edn",
            0,
            &["VALID (claim linearizable)", "a key and a value"],
        ),
        ("map.edn", 1, &["VIOLATED", "registers are taken to hold"]),
        ("register.log", 0, &["VALID", "read as Jepsen log"]),
        ("registers.jsonl", 0, &["VALID", "read as plain JSON lines"]),
        (
            "siblings-clocks.jsonl",
            1,
            &[
                "VIOLATED (claim eventual)",
                "no lost update",
                "provenance is not recorded",
            ],
        ),
        (
            "siblings-opaque.jsonl",
            3,
            &[
                "UNKNOWN (claim eventual)",
                "key y was not checked",
                "no response carries a clock",
            ],
        ),
    ] {
        let output = output_of(&["verify", "--verbose", &sample(name)]);
        assert_eq!(
            code(&output),
            exit,
            "{name}: {}{}",
            stdout(&output),
            stderr(&output)
        );
        for word in words {
            let text = stdout(&output)
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" ");
            assert!(text.contains(word), "{name}: {word:?} is missing: {text}");
        }
        let output = output_of(&["verify", "--format", "json", &sample(name)]);
        assert_eq!(code(&output), exit, "{name}");
        let report: Json = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(report["schema_version"], 2);
        assert!(
            report["format"].is_string() && report["notes"].is_array(),
            "{report}"
        );
        assert_eq!(
            report["verdict"]["violations"]
                .as_array()
                .unwrap()
                .is_empty(),
            exit != 1
        );
    }
}

#[test]
fn several_files_are_checked_and_the_worst_decides() {
    let output = output_of(&["verify", &sample("keyed.edn"), &sample("register.log")]);
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    assert_eq!(stdout(&output).matches("VALID").count(), 2);
    let own = root().join("corpora/histories/one-write-tells-nothing.jsonl");
    let files = [
        "not-there.edn",
        &own.display().to_string(),
        &sample("register.edn"),
    ];
    let output = output_of(&["verify", files[0], files[1], files[2]]);
    assert_eq!(code(&output), 1);
    assert!(stderr(&output).contains("not-there.edn"));
    assert!(stdout(&output).contains("UNKNOWN") && stdout(&output).contains("VIOLATED"));
}

#[test]
fn several_files_make_one_document() {
    let folder = env!("CARGO_MANIFEST_DIR");
    let locks = temporary("locks.edn");
    fs::write(&locks, "\n\n{:process 0, :type :invoke, :f :elect}\n").unwrap();
    let files = [
        "not-there.edn".to_owned(),
        folder.to_owned(),
        sample("register.edn"),
        locks.display().to_string(),
        format!("{folder}/corpora/histories/one-write-tells-nothing.jsonl"),
    ];
    let mut arguments = vec!["verify", "--format", "json"];
    arguments.extend(files.iter().map(String::as_str));
    let output = output_of(&arguments);
    assert_eq!(code(&output), 1);
    let report: Json = serde_json::from_slice(&output.stdout).unwrap();
    let entries = report["files"].as_array().unwrap();
    assert_eq!(entries.len(), files.len());
    for (entry, file) in entries.iter().zip(&files) {
        assert_eq!(entry["file"], **file);
        assert!(
            entry["error"].is_string() != entry["verdict"].is_object(),
            "{entry}"
        );
    }
    let error = entries[3]["error"].as_str().unwrap();
    assert!(
        error.contains("line 3") && error.contains("elect"),
        "{error}"
    );
    for (file, words) in [(&files[0], "not-there.edn"), (&files[1], "is a folder")] {
        let output = output_of(&["verify", "--format", "json", file]);
        assert_eq!(code(&output), 2);
        assert!(stderr(&output).contains(words), "{}", stderr(&output));
        let report: Json = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(report["file"], **file);
        assert_eq!(report["exit_code"], 2);
    }
}

#[test]
fn replay_names_what_it_could_not_read() {
    let own = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/corpora/histories/one-write-tells-nothing.jsonl"
    );
    let output = output_of(&["replay", "--format", "json", "not-there.jsonl", own]);
    assert_eq!(code(&output), 2);
    let report: Json = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["cases"][0]["path"], own);
    assert_eq!(report["unreadable"][0]["path"], "not-there.jsonl");
    assert!(report["unreadable"][0]["error"].is_string());
}

#[test]
fn what_is_in_doubt_names_the_option_that_decides() {
    let doubtful = sample("outside/keyed-or-not.edn");
    let output = output_of(&["verify", &doubtful]);
    assert_eq!(code(&output), 3);
    assert!(
        stderr(&output).contains("--keyed yes"),
        "{}",
        stderr(&output)
    );
    let keyed = sample("outside/keyed.json");
    for (says, exit) in [("yes", 0), ("no", 1)] {
        let output = output_of(&["verify", "--keyed", says, &keyed]);
        assert_eq!(code(&output), exit, "{says}: {}", stdout(&output));
    }
    let delete = sample("outside/delete-then-empty.jsonl");
    let output = output_of(&["verify", &delete]);
    assert_eq!(code(&output), 0);
    assert!(
        stdout(&output).contains("--tombstones"),
        "{}",
        stdout(&output)
    );
    let output = output_of(&["verify", "--tombstones", "shown", &delete]);
    assert_eq!(code(&output), 1, "{}", stdout(&output));
}

#[test]
fn a_search_that_ends_early_names_its_budget() {
    let path = temporary("repeated.jsonl");
    let mut events = Vec::new();
    for (client, round) in (0..6).flat_map(|client| (0..20).map(move |round| (client, round))) {
        let value = (client + round) % 3;
        events.extend([
            json!({"type": "invoke", "client": client, "f": "write", "key": "x", "value": value}),
            json!({"type": "ok", "client": client}),
            json!({"type": "invoke", "client": "r", "f": "read", "key": "x"}),
            json!({"type": "ok", "client": "r", "value": value}),
        ]);
    }
    let lines: Vec<_> = events.iter().map(Json::to_string).collect();
    let text = lines.join("\n");
    fs::write(&path, text).unwrap();
    let name = path.display().to_string();
    assert_eq!(code(&output_of(&["verify", &name])), 0);
    for option in ["--budget-steps", "--budget-bytes"] {
        let output = output_of(&["verify", option, "8", &name]);
        assert_eq!(code(&output), 3, "{option}: {}", stdout(&output));
        assert!(stdout(&output).contains(option), "{}", stdout(&output));
    }
}

#[test]
fn what_was_readable_is_checked_and_the_error_is_reported() {
    let whole = fs::read_to_string(sample("register.edn")).unwrap();
    let path = temporary("cut-off.edn");
    fs::write(&path, &whole[..whole.len() - 20]).unwrap();
    let name = path.display().to_string();
    let output = output_of(&["verify", &name]);
    assert_eq!(code(&output), 2, "{}", stdout(&output));
    assert!(stdout(&output).starts_with("UNKNOWN") || stdout(&output).starts_with("VALID"));
    let errors = stderr(&output);
    assert!(
        errors.contains("cut-off.edn: line 10") && errors.contains("what came before was checked"),
        "{errors}"
    );
    // It has no final reads.
    let output = output_of(&["verify", "--claim", "eventual", &sample("register.edn")]);
    assert_eq!(code(&output), 3);
    let output = output_of(&["verify", "--claim", "causal", &sample("register.edn")]);
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    fs::write(&path, "hello\n").unwrap();
    let output = output_of(&["verify", &name]);
    assert_eq!(code(&output), 2);
    assert!(
        stderr(&output).contains("no known format begins like this"),
        "{}",
        stderr(&output)
    );
}

#[test]
fn generated_registers_have_their_verdict() {
    let path = temporary("generated.jsonl").display().to_string();
    let generate = [
        "generate",
        "register",
        "--operations",
        "3000",
        "--keys",
        "5",
        "--seed",
        "7",
        "-o",
    ];
    for (more, exit) in [
        (&[][..], 0),
        (&["--broken"], 1),
        (&["--unknown", "50", "--broken"], 1),
    ] {
        let output = output_of(&[&generate[..], &[path.as_str()], more].concat());
        assert_eq!(code(&output), 0, "{}", stderr(&output));
        let written = fs::read(&path).unwrap();
        let verify = output_of(&["verify", &path]);
        assert_eq!(
            code(&verify),
            exit,
            "{more:?}: {}{}",
            stdout(&verify),
            stderr(&verify)
        );
        let again = output_of(&[&generate[..8], more].concat());
        assert!(again.stdout == written, "the same seed, the same bytes");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn what_the_memory_does_not_hold_ends_as_a_failure_of_the_machine() {
    let line = "{ printf '{\"sibcheck_history\":1,\"origin\":\"'; head -c 250000000 /dev/zero; }";
    let limited = format!("{line} | (ulimit -v 200000; exec \"$0\" verify -)");
    let ended = Command::new("sh")
        .args(["-c", &limited, env!("CARGO_BIN_EXE_sibcheck")])
        .output()
        .unwrap();
    let output = stderr(&ended);
    assert_eq!(code(&ended), 5, "{output}");
    // Rust may add a note on backtraces.
    let first = output.lines().next().unwrap_or_default();
    assert!(first.contains("memory"), "{output}");
}

#[test]
fn generated_registers_are_checked_in_every_form() {
    for form in ["events", "history"] {
        for (broken, exit) in [(&[][..], 0), (&["--broken"], 1)] {
            let path = temporary(&format!("registers-{form}-{exit}"));
            let file = path.display().to_string();
            let shape = [
                "generate",
                "register",
                "--operations",
                "1000",
                "--form",
                form,
                "-o",
                &file,
            ];
            assert_eq!(code(&output_of(&[&shape, broken].concat())), 0);
            let verified = output_of(&["verify", &file]);
            assert_eq!(code(&verified), exit, "{form}: {}", stdout(&verified));
        }
    }
}

#[test]
fn a_result_folder_is_checked_and_compared_with_its_results() {
    let folder = crate::support::empty_folder("verify-result-folder");
    let write = |name: &str, text: &str| std::fs::write(folder.join(name), text).unwrap();
    let verify = |path: &str| {
        crate::support::CommandOutput::capture(&mut crate::support::sibcheck(
            &folder,
            &["verify", path],
        ))
    };
    // The register holds 0 at first, and 0 is written later, too.
    write(
        "history.txt",
        "1 :invoke :cas [1 0]\n1 :fail :cas [1 0]\n1 :invoke :read nil\n1 :ok :read 0\n2 :invoke :write 0\n2 :ok :write 0\n",
    );
    write(
        "results.edn",
        "{:valid? true, :model #knossos.model.Register{:value 0}}",
    );
    verify(".").expect(
        0,
        &[
            "file: history.txt",
            "results.edn says valid, too",
            "--initial",
        ],
    );
    write(
        "results.edn",
        "{:workload {:valid? true}, :panics {:valid? false}, :valid? false}",
    );
    verify(".").expect(0, &["for the workload; but the test did not pass :panics"]);
    write("results.edn", "{:workload {:valid? false}, :valid? true}");
    verify(".").expect(0, &["results.edn says invalid", "--initial nil"]);

    let events = [
        ("invoke", "send", "[[:send 1 7]]"),
        ("ok", "send", "[[:send 1 [0 7]]]"),
        ("invoke", "poll", "[[:poll]]"),
        ("ok", "poll", "[[:poll {1 [[0 7]]}]]"),
    ];
    let edn = events.map(|(kind, f, value)| {
        format!("{{:process 0, :type :{kind}, :f :{f}, :value {value}}}\n")
    });
    write("history.edn", &edn.concat().replace(" {1 [[0 7]]}", ""));
    write("history.txt", "");
    verify("history.edn").expect(3, &["does not record what 1 successful polls returned"]);
    write(
        "history.txt",
        &events
            .map(|(kind, f, value)| format!("0 :{kind} :{f} {value}\n"))
            .concat(),
    );
    verify("history.edn").expect(0, &["history.txt in the same folder was checked"]);
    verify(".").expect(0, &["file: history.txt"]);
}
