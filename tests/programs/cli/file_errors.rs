//! Tests the handling of users' files: endless input is not read forever, incomplete files never
//! get their name, and a folder that is not writable is reported before anything is started.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]
#![cfg(unix)]

use std::{fs, path::Path, process::Command};

use crate::support::{self, empty_folder, sibcheck};

fn inside(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<_> = names.collect();
    names.sort();
    names
}

#[test]
#[cfg(target_os = "linux")]
fn what_has_no_end_is_refused_with_its_bound() {
    let folder = empty_folder("files-endless");
    for kind in ["dialect.toml", "plan.json", "case.txt", "history.jsonl"] {
        std::os::unix::fs::symlink("/dev/zero", folder.join(kind)).unwrap();
    }
    fs::create_dir_all(folder.join("fuzz/histories")).unwrap();
    std::os::unix::fs::symlink("/dev/zero", folder.join("fuzz/histories/input")).unwrap();
    for (arguments, bound) in [
        (
            &["check", "--bin", "true", "--dialect", "dialect.toml"][..],
            "1048576 bytes",
        ),
        (&["replay", "plan.json"], "268435456 bytes"),
        (&["replay", "case.txt"], "16777216 bytes"),
        (&["replay", "fuzz/histories/input"], "16777216 bytes"),
        (&["conform", "--bin", "true", "case.txt"], "16777216 bytes"),
        // The beginning of the file matches no format.
        (&["verify", "history.jsonl"], "no known format"),
        (&["replay", "history.jsonl"], "no known format"),
    ] {
        let output = sibcheck(&folder, &[]).args(arguments).output().unwrap();
        let errors = support::stderr(&output);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {errors}");
        assert!(errors.contains(bound), "{arguments:?}: {errors}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_full_disk_leaves_no_file_that_looks_whole() {
    let folder = empty_folder("files-full");
    for what in ["register", "siblings"] {
        let output = sibcheck(&folder, &[])
            .args(["generate", what, "--output", "/dev/full"])
            .output()
            .unwrap();
        let errors = support::stderr(&output);
        assert_eq!(output.status.code(), Some(5), "{errors}");
        assert!(errors.contains("No space left"), "{errors}");
        // Files are limited to 8 blocks of 512 or 1,024 bytes, so writing fails as on a full disk.
        let program = env!("CARGO_BIN_EXE_sibcheck");
        let command = format!(
            "trap '' XFSZ; ulimit -f 8; exec {} generate {what} --operations 5000 --output history",
            shell_words::quote(program)
        );
        let output = Command::new("sh")
            .args(["-c", &command])
            .current_dir(&folder)
            .output()
            .unwrap();
        let errors = support::stderr(&output);
        assert_eq!(output.status.code(), Some(5), "{errors}");
        assert!(errors.contains("history"), "{errors}");
        assert_eq!(inside(&folder), [""; 0]);
    }
    // An existing file stays unchanged.
    fs::write(folder.join("history"), "before").unwrap();
    let output = sibcheck(&folder, &[])
        .args([
            "generate",
            "siblings",
            "--operations",
            "1000",
            "--output",
            "history",
        ])
        .output()
        .unwrap();
    assert_eq!(
        output.status.code(),
        Some(0),
        "{}",
        support::stderr(&output)
    );
    assert_eq!(inside(&folder), ["history"]);
    let written = fs::read_to_string(folder.join("history")).unwrap();
    assert!(written.starts_with("{\"sibcheck_history\""));
}

#[test]
fn results_that_cannot_be_written_are_reported_before_anything_starts() {
    let folder = empty_folder("files-results");
    fs::write(folder.join("file"), "").unwrap();
    for results in ["file", "file/below", "/dev/null", "/proc/results"] {
        let bin = "sh -c 'touch started; cat > /dev/null'";
        for what in [&["--bin", bin, "--dialect", "vc"][..], &["--runs", "1"]] {
            let output = sibcheck(&folder, &[])
                .args(["check", "--results", results])
                .args(what)
                .output()
                .unwrap();
            let errors = support::stderr(&output);
            assert_eq!(output.status.code(), Some(5), "{results}: {errors}");
            assert!(
                errors.contains(results) && errors.contains("--results"),
                "{errors}"
            );
            assert!(output.stdout.is_empty());
        }
    }
    assert_eq!(inside(&folder), ["file"]);
}

#[test]
#[cfg(target_os = "linux")]
fn a_replay_on_a_node_that_fails_leaves_nothing_in_the_temporary_folder() {
    let folder = empty_folder("files-replay");
    let temporary = folder.join("tmp");
    fs::create_dir_all(&temporary).unwrap();
    let check = "check --bin false --dialect vc --seed 1 --runs 1 --ops 3 --leave-out all";
    let arguments: Vec<&str> = check.split(' ').collect();
    let output = support::sibcheck(&folder, &arguments).output().unwrap();
    assert_eq!(
        output.status.code(),
        Some(4),
        "{}",
        support::stderr(&output)
    );
    let plan = "sibcheck-results/program-seed-1/plan.json";
    for bin in ["false", "sh -c 'echo no; echo why >&2; exit 1'"] {
        let output = support::sibcheck(&folder, &["replay", "--bin", bin, plan])
            .env("TMPDIR", &temporary)
            .output()
            .unwrap();
        assert_eq!(
            output.status.code(),
            Some(4),
            "{}",
            support::stderr(&output)
        );
        assert_eq!(inside(&temporary), [""; 0], "{bin}");
        // The message must not name a file in the temporary folder either.
        let errors = support::stderr(&output);
        assert!(!errors.contains("sibcheck-replay"), "{errors}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_conform_that_fails_leaves_nothing_in_the_temporary_folder() {
    let folder = empty_folder("files-conform");
    let temporary = folder.join("tmp");
    fs::create_dir_all(&temporary).unwrap();
    fs::write(folder.join("case.txt"), "nonsense\n").unwrap();
    fs::write(folder.join("good.txt"), "IN {}\nOUT {\"dest\":\"c1\"}\n").unwrap();
    for arguments in [
        &["--bin", "false"][..],
        &["--bin", "cat"],
        &["--bin", "no-such-program"],
        &["--bin", "false", "case.txt"],
        &["--bin", "false", "good.txt"],
        &["--bin", "false", "good.txt", "none.txt"],
        &["--bin", "false", "--dialect", "vc"],
        &["--bin", "sh -c 'echo no; exit 1'", "--dialect", "vc"],
    ] {
        let output = sibcheck(&folder, &[])
            .arg("conform")
            .args(arguments)
            .env("TMPDIR", &temporary)
            .output()
            .unwrap();
        assert_ne!(output.status.code(), Some(0), "{arguments:?}");
        assert_eq!(inside(&temporary), [""; 0], "{arguments:?}");
    }
}
