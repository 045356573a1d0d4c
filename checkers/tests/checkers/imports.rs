//! Every foreign format is told apart and read, and errors name their line.

use std::{fs, path::Path};

use proptest::prelude::*;
use sibcheck_checkers::{
    Claim, Invariant, Outcome,
    format::{AnyHistory, read_recorded},
    history::{Action, OpId},
    judge,
    registers::{self, Budget, history::Status},
};
use sibcheck_importers::import::{
    Format, ImportError, ImportedHistory, Options, import, write_registers,
};

use crate::support::{self, remarks::has_remark};

fn sample(name: &str) -> Vec<u8> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/checkers/samples");
    fs::read(folder.join(name)).unwrap()
}

fn read(name: &str) -> ImportedHistory {
    import(sample(name).as_slice(), name, &Options::default())
        .unwrap_or_else(|error| panic!("{name}: {error}"))
}

fn register_history(import: &ImportedHistory) -> &registers::RegisterHistory {
    match &import.history {
        AnyHistory::Registers(history) => history,
        other => panic!("{other:?}"),
    }
}

fn outcome(import: &ImportedHistory) -> (Outcome, Vec<String>) {
    match &import.history {
        AnyHistory::Registers(history) => {
            let verdict = registers::check(history, Budget::default()).unwrap();
            let sentences = verdict.violations.iter().map(|v| v.sentence(history));
            (verdict.outcome, sentences.collect())
        }
        AnyHistory::Siblings(history) => {
            let verdict = support::verdict(history, Claim::Eventual);
            let sentences = verdict.violations.iter().map(|v| v.sentence(history));
            (verdict.outcome, sentences.collect())
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_register_in_edn() {
    let import = read("register.edn");
    assert_eq!(import.format, Format::JepsenEdn);
    assert_eq!(import.error, None);
    assert!(has_remark(&import, "failures_say_nothing", ": 1;"));
    assert!(has_remark(&import, "skipped", "1 lines"));
    assert_eq!(register_history(&import).operations.len(), 4);
    let (outcome, sentences) = outcome(&import);
    assert_eq!(outcome, Outcome::Violated);
    assert_eq!(
        sentences,
        [
            "Stale read: client 0 read 1 for key register after client 1's compare-and-set from 1 to 2 was acknowledged."
        ]
    );
}

#[test]
fn keys_in_pairs_and_an_unknown_outcome() {
    let import = read("keyed.edn");
    assert!(has_remark(&import, "keyed", ""));
    let history = register_history(&import);
    assert_eq!(history.keys, ["x", "y"]);
    assert_eq!(history.operations[1].status, Status::Info);
    assert_eq!(outcome(&import), (Outcome::Valid, vec![]));
}

#[test]
fn a_map_with_appends() {
    let import = read("map.edn");

    assert!(has_remark(&import, "initial", "hold \"\" at"));
    let (outcome, sentences) = outcome(&import);
    assert_eq!(outcome, Outcome::Violated);
    assert!(sentences[0].contains("\"0 1 \""), "{sentences:?}");
}

#[test]
fn lines_of_a_log() {
    let import = read("register.log");
    assert_eq!(import.format, Format::JepsenLog);
    assert!(has_remark(&import, "skipped", "2 lines"));
    assert_eq!(register_history(&import).operations.len(), 4);
    assert_eq!(outcome(&import), (Outcome::Valid, vec![]));
}

/// A number that is cut off is another number, and must not be taken for one that was read.
#[test]
fn a_log_that_is_cut_off_anywhere_is_not_violated() {
    let log = "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :write 123\n0 :ok :write 123\n\
        1 :invoke :read nil\n1 :ok :read 123\n1 :invoke :cas [123 4]\n1 :ok :cas [123 4]\n\
        2 :invoke :read nil\n2 :ok :read 4\n";
    let whole = import(log.as_bytes(), "whole", &Options::default()).unwrap();
    assert_eq!((outcome(&whole).0, whole.error), (Outcome::Valid, None));
    let line = |end: usize| log[..end].lines().count() as u64;
    for end in 0..log.len() {
        let error = match import(&log.as_bytes()[..end], "cut off", &Options::default()) {
            Ok(import) => {
                assert_ne!(outcome(&import).0, Outcome::Violated, "{:?}", &log[..end]);
                import.error
            }
            Err(ImportError::Line(error)) => Some(error),
            Err(ImportError::Unrecognised { .. }) => None,
            Err(error) => panic!("{:?}: {error}", &log[..end]),
        };
        let number = log[..end].ends_with(|last: char| last.is_ascii_digit());
        let answer = log[..end]
            .lines()
            .last()
            .is_some_and(|line| line.contains(":ok :read"));
        if number && answer {
            let error = error.unwrap_or_else(|| panic!("{:?} is taken for whole", &log[..end]));
            assert_eq!(error.line, line(end), "{error}");
            assert!(error.to_string().contains("line feed"), "{error}");
        }
    }
    // Nothing is said of what would be the same with more behind it.
    for whole in [
        "2 :ok :read nil",
        "2 :info :write 9 :timeout",
        "2 :ok :write 9",
        "2 :ok :read \"9\"",
    ] {
        let log = format!(
            "2 :invoke :{} 9\n{whole}",
            whole.split([' ', ':']).nth(4).unwrap()
        );
        let import = import(log.as_bytes(), "without a line feed", &Options::default()).unwrap();
        assert_eq!(import.error, None, "{log:?}");
    }
    // Another object is one, whether its last line is ended or not.
    for log in ["0 :invoke :juggle 5", "0 :invoke :juggle 5\n"] {
        let error = import(log.as_bytes(), "unknown", &Options::default()).unwrap_err();
        assert!(matches!(error, ImportError::OtherObject { .. }), "{error}");
    }
}

#[test]
fn plain_registers() {
    let import = read("registers.jsonl");
    assert_eq!(import.format, Format::Plain);
    let history = register_history(&import);
    assert_eq!(history.header.origin, "a sample");
    assert_eq!(history.clients, ["c1", "c2", "7"]);
    assert_eq!(outcome(&import), (Outcome::Valid, vec![]));
    // Had the refused one come first, nothing would explain it.
    let text = String::from_utf8(sample("registers.jsonl")).unwrap();
    let early = text.replace(
        r#""expected":0,"value":"b""#,
        r#""expected":"a","value":"b""#,
    );
    let swapped = early.replace(
        r#""client":"c1","swapped""#,
        r#""client":"c1","f":"cas","swapped""#,
    );
    let import =
        sibcheck_importers::import::import(swapped.as_bytes(), "changed", &Options::default())
            .unwrap();
    assert_eq!(
        outcome(&import).0,
        Outcome::Valid,
        "it may have come before"
    );
}

#[test]
fn plain_siblings_get_their_provenance_by_joining_clocks() {
    let import = read("siblings-clocks.jsonl");
    let AnyHistory::Siblings(history) = &import.history else {
        panic!()
    };
    let Action::Write(write) = &history.operations[3].action else {
        panic!()
    };
    assert_eq!(*write.sources, [OpId(2)], "the read carried both clocks");
    assert!(has_remark(
        &import,
        "matched",
        ": 1 contexts were matched to an earlier response that carried them, and 0 to"
    ));
    let verdict = support::verdict(history, Claim::Eventual);
    assert_eq!(verdict.outcome, Outcome::Violated);
    let found: Vec<_> = verdict.violations.iter().map(|v| v.invariant).collect();
    assert!(found.contains(&Invariant::NoLostUpdate), "{found:?}");
}

#[test]
fn a_context_may_join_several_answers() {
    let text = String::from_utf8(sample("siblings-clocks.jsonl")).unwrap();
    let mut lines: Vec<&str> = text.lines().collect();
    lines.drain(4..6);
    let without_read = lines.join("\n");
    let import = import(without_read.as_bytes(), "joined", &Options::default()).unwrap();
    let AnyHistory::Siblings(history) = &import.history else {
        panic!()
    };
    let Action::Write(write) = &history.operations[2].action else {
        panic!()
    };
    assert_eq!(*write.sources, [OpId(0), OpId(1)]);
    assert!(has_remark(
        &import,
        "matched",
        ": 0 contexts were matched to an earlier response that carried them, and 1 to"
    ));
}

#[test]
fn opaque_contexts_match_and_unknown_ones_end_their_key() {
    let import = read("siblings-opaque.jsonl");
    let AnyHistory::Siblings(history) = &import.history else {
        panic!()
    };
    assert!(has_remark(
        &import,
        "left_out",
        "key y was not checked from line 7 on"
    ));
    for kind in ["left_out", "no_nodes", "no_clocks"] {
        let mut remarks = import.remarks.iter();
        assert!(
            remarks.any(|remark| remark.kind == kind && remark.limits()),
            "{kind}"
        );
    }
    assert_eq!(history.operations.len(), 5);
    let Action::Write(write) = &history.operations[2].action else {
        panic!()
    };
    assert_eq!(*write.sources, [OpId(1)]);
    assert_eq!(outcome(&import), (Outcome::Valid, vec![]));
}

#[test]
fn errors_name_their_line_and_what_came_before_is_kept() {
    for name in [
        "register.edn",
        "map.edn",
        "registers.jsonl",
        "siblings-clocks.jsonl",
        "keyed.edn",
    ] {
        let whole = sample(name);
        let lines = whole.split(|byte| *byte == b'\n').count() as u64;
        let mut broken = whole.clone();
        let end = broken.trim_ascii_end().len() - 5;
        broken.truncate(end);
        let import = import(broken.as_slice(), name, &Options::default()).unwrap();
        let error = import.error.clone().unwrap();
        assert_eq!(error.line, lines - 1, "{name}: {error}");
        let (outcome, sentences) = outcome(&import);
        assert_ne!(
            outcome,
            Outcome::Violated,
            "{name}: the last answer is missing: {sentences:?}"
        );
    }
    let nowhere = import(
        &b"{\"type\":\"ok\",\"client\":\"c1\"}\n"[..],
        "x",
        &Options::default(),
    )
    .unwrap_err();
    assert!(
        nowhere
            .to_string()
            .starts_with("line 1: expected an invocation by c1"),
        "{nowhere}"
    );
    let garbage = import(&b"what is this?\n"[..], "x", &Options::default()).unwrap_err();
    assert!(
        matches!(garbage, ImportError::Unrecognised { .. }),
        "{garbage}"
    );
    let empty = import(&b""[..], "x", &Options::default()).unwrap_err();
    assert!(matches!(empty, ImportError::Unrecognised { .. }), "{empty}");
    let version = import(&b"{\"sibcheck_events\":9}\n"[..], "x", &Options::default()).unwrap_err();
    assert!(version.to_string().contains("version 1"), "{version}");
    let unknown = import(
        &b"{:process 0, :type :invoke, :f :juggle, :value nil}"[..],
        "x",
        &Options::default(),
    )
    .unwrap_err();
    assert!(
        unknown
            .to_string()
            .contains("\"juggle\" is not an operation"),
        "{unknown}"
    );
}

/// Read with rounding, the two values would be equal, and a value from nowhere would look written.
#[test]
fn integers_beyond_64_bits_are_never_rounded() {
    let lines = r#"{"type":"invoke","client":1,"f":"write","value":1180591620717411303424}
{"type":"ok","client":1}
{"type":"invoke","client":1,"f":"read"}
{"type":"ok","client":1,"value":1180591620717411303425}
"#;
    let Err(ImportError::Line(error)) = import(lines.as_bytes(), "plain", &Options::default())
    else {
        panic!("the integers were rounded");
    };
    assert_eq!(
        (error.line, error.remedy),
        (1, "write longer ones as strings")
    );
    let log = |value| {
        let written =
            "0\t:invoke\t:write\t1180591620717411303424\n0\t:ok\t:write\t1180591620717411303424\n";
        let text = format!("{written}0\t:invoke\t:read\tnil\n0\t:ok\t:read\t{value}\n");
        outcome(&import(text.as_bytes(), "log", &Options::default()).unwrap()).0
    };
    assert_eq!(log("1180591620717411303424"), Outcome::Valid);
    assert_eq!(log("1180591620717411303425"), Outcome::Violated);
}

#[test]
fn saved_histories_with_integers_beyond_64_bits_are_refused() {
    let registers = r#"{"sibcheck_history":3,"object":"register","origin":"m","initial":null,"operations":1}
{"op":0,"client":"c1","key":"x","invoked_ns":0,"completed_ns":5,"status":"ok","write":{"value":1180591620717411303424}}
"#;
    let siblings = r#"{"sibcheck_history":1,"origin":"m","tombstones":"shown","operations":1}
{"op":0,"client":"c1","node":"n1","key":"x","invoked_ns":0,"completed_ns":5,"status":"ok","write":{"value":1180591620717411303424,"clock":{"n1":1}}}
"#;
    for lines in [registers, siblings] {
        let error = read_recorded(lines.as_bytes()).unwrap_err().to_string();
        assert!(error.contains("line 2"), "{error}");
        assert!(
            error.contains("at most 64 bits, found 1180591620717411303424"),
            "{error}"
        );
        let exact = lines.replace("1180591620717411303424", "18446744073709551615");
        assert!(read_recorded(exact.as_bytes()).is_ok());
    }
}

#[test]
fn formats_are_detected_by_their_beginning() {
    let own = br#"{"sibcheck_history":1,"origin":"x"}"#;
    for (beginning, format) in [
        (&own[..], Some(Format::Sibcheck)),
        (br#"{"op":0}"#, Some(Format::Sibcheck)),
        (b"  \n[{:process 0", Some(Format::JepsenEdn)),
        (b"; a comment", Some(Format::JepsenEdn)),
        (br#"{"type": "invoke"}"#, Some(Format::Plain)),
        (b"", None),
        (b"hello", None),
    ] {
        assert_eq!(
            Format::detect(beginning),
            format,
            "{}",
            String::from_utf8_lossy(beginning)
        );
    }
}

#[test]
fn what_is_written_reads_back() {
    for name in [
        "registers.jsonl",
        "register.edn",
        "keyed.edn",
        "map.edn",
        "register.log",
    ] {
        let first = read(name);
        let history = register_history(&first);
        let mut bytes = Vec::new();
        write_registers(history, &mut bytes).unwrap();
        let again = import(bytes.as_slice(), "again", &Options::default()).unwrap();
        assert_eq!(outcome(&first).0, outcome(&again).0, "{name}");
        let mut twice = Vec::new();
        write_registers(register_history(&again), &mut twice).unwrap();
        assert_eq!(bytes, twice, "{name}");
    }
}

proptest! {
    #![proptest_config(crate::property_tests::drawing(256))]

    #[test]
    fn no_damage_makes_an_importer_or_a_checker_panic(
        which in 0..7_usize,
        cuts in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..4),
        end in any::<prop::sample::Index>(),
    ) {
        let names = ["register.edn", "keyed.edn", "map.edn", "register.log", "registers.jsonl",
            "siblings-clocks.jsonl", "siblings-opaque.jsonl"];
        let mut bytes = sample(names[which]);
        for (at, byte) in cuts {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        bytes.truncate(bytes.len() / 2 + end.index(bytes.len()));
        if let Ok(import) = import(bytes.as_slice(), "damaged", &Options::default()) {
            match &import.history {
                AnyHistory::Registers(history) => {
                    let budget = Budget { steps: 100_000, bytes: 1 << 20 };
                    let verdict = registers::check(history, budget).unwrap();
                    let _ = verdict.to_json(history).to_string();
                }
                AnyHistory::Siblings(history) => for claim in Claim::OF_SIBLINGS {
                    let _ = judge(history, claim);
                },
            AnyHistory::Collections(_) | AnyHistory::Transactions(_) => {}
}
        }
    }
}
