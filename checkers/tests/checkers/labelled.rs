//! Histories that others recorded and labelled get the verdicts of their labels.
//!
//! They come from Porcupine and Knossos, and are not part of this repository. `SIBCHECK_LABELLED` is the absolute path
//! of their folder.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use sibcheck_checkers::{
    Outcome,
    format::AnyHistory,
    registers::{self, Budget, verdict::Reason},
};
use sibcheck_importers::import::{ImportedHistory, Options, import};
use sibcheck_oracles::registers::brute_force;

/// The folder of the labelled histories.
fn folder() -> PathBuf {
    let folder = env::var_os("SIBCHECK_LABELLED");
    PathBuf::from(folder.expect("set SIBCHECK_LABELLED to the folder of the labelled histories"))
}

/// The verdict on a file.
fn verdict(path: &Path) -> (registers::RegisterHistory, registers::RegisterVerdict) {
    let name = path.display().to_string();
    let bytes = fs::read(path).unwrap();
    let ImportedHistory {
        history,
        error,
        remarks,
        ..
    } = import(bytes.as_slice(), &name, &Options::default())
        .unwrap_or_else(|error| panic!("{name}: {error}"));
    assert_eq!(error, None, "{name}");
    assert!(!remarks.is_empty(), "{name}");
    let AnyHistory::Registers(history) = history else {
        panic!("{name} holds registers");
    };
    let verdict = registers::check(&history, Budget::default()).unwrap();
    for violation in &verdict.violations {
        println!(
            "{name}: {} {:?}\n  {:#?}",
            violation.sentence(&history),
            violation.finding.start,
            violation.steps(&history)
        );
        assert!(violation.evidence.len() < 30, "{name}: {violation:?}");
        if violation.evidence.len() <= 9 {
            assert!(
                brute_force::proves(&history, violation),
                "{name}: {violation:?}"
            );
        }
    }
    (history, verdict)
}

fn assert_label(path: &Path, linearizable: bool) {
    let (_, verdict) = verdict(path);
    // A file in which nothing was observed is labelled good as well.
    let nothing = verdict
        .unknown
        .iter()
        .any(|u| u.reason == Reason::NothingTested);
    let expected = match linearizable {
        true if nothing => Outcome::Unknown,
        true => Outcome::Valid,
        false => Outcome::Violated,
    };
    assert_eq!(verdict.outcome, expected, "{}: {verdict:?}", path.display());
    println!("{}: {expected}, {:?}", path.display(), verdict.figures);
}

#[test]
#[ignore = "needs the folder in SIBCHECK_LABELLED"]
fn logs_of_etcd() {
    let folder = folder().join("etcd");
    let labels = fs::read_to_string(folder.join("VERDICTS.txt")).unwrap();
    let mut files_checked = 0;
    for line in labels.lines() {
        let (file, label) = line.split_once(' ').unwrap();
        assert_label(&folder.join(file), label == "linearizable");
        files_checked += 1;
    }
    assert!(files_checked > 40);
}

#[test]
#[ignore = "needs the folder in SIBCHECK_LABELLED"]
fn maps_with_appends() {
    let folder = folder();
    for (file, linearizable) in [("c01-ok", true), ("c10-ok", true), ("c10-bad", false)] {
        assert_label(&folder.join(format!("{file}.txt")), linearizable);
    }
}

#[test]
#[ignore = "needs the folder in SIBCHECK_LABELLED"]
fn registers_of_knossos() {
    let folder = folder();
    let mut files_checked = 0;
    for (name, linearizable) in [("good", true), ("bad", false)] {
        let mut files: Vec<_> = fs::read_dir(folder.join("knossos").join(name))
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .collect();
        files.sort();
        for file in files {
            assert_label(&file, linearizable);
            files_checked += 1;
        }
    }
    assert!(files_checked > 20);
}
