//! Tests that the corpus has an example of each kind of finding, and that the manual lists them.
//!
//! `SIBCHECK_REGENERATE=1 cargo test --test all findings::` updates the page.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{
    collections::BTreeMap,
    fmt::Write,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use sibcheck::corpus;
use sibcheck_checkers::{
    AnyCheckedHistory, CheckedHistory,
    explanation::FindingKind,
    format::AnyHistory,
    transactions::{Level, check},
};
use sibcheck_importers::import::{Options, import};

use crate::support::root;

/// The most words of a summary.
const MAX_WORDS: usize = 24;

/// A history of Jepsen's bank test, which sibcheck's own format cannot express.
fn bank(root: &Path) -> (Arc<dyn AnyCheckedHistory>, PathBuf) {
    let path = root.join("tests/fixtures/pages/overdrawn-bank.edn");
    let imported = import(&fs::read(&path).unwrap()[..], "a test", &Options::default()).unwrap();
    let AnyHistory::Transactions(history) = imported.history else {
        panic!("a bank has transactions");
    };
    let verdict = check(&history, Level::STRICT_SERIALIZABLE, 1_000).unwrap();
    (
        Arc::new(CheckedHistory {
            history: history.into(),
            verdict,
        }),
        path,
    )
}

#[test]
fn each_kind_of_finding_has_an_example() {
    let root = root();
    // The shortest example of each kind. Examples that lead their reports are preferred.
    let mut examples = BTreeMap::new();
    let cases = corpus::find(&root.join("corpora/histories"))
        .unwrap()
        .into_iter();
    let histories =
        cases.filter_map(|case| Some((corpus::check(&case).unwrap()?.evidence?, case.path)));
    for (checked, path) in histories.chain([bank(root)]) {
        for (at, violation) in checked.violations().iter().enumerate() {
            let explanation = violation.explanation();
            assert!(
                explanation.summary.split(' ').count() <= MAX_WORDS,
                "{explanation}"
            );
            let file = path.strip_prefix(root).unwrap().to_owned();
            let example = (at != checked.lead(), violation.evidence.len(), file);
            let best = examples
                .entry(explanation.kind.name)
                .or_insert_with(|| example.clone());
            *best = example.min(best.clone());
        }
    }
    let mut page = "| finding | usual cause | example |\n| --- | --- | --- |\n".to_owned();
    for FindingKind {
        name, usual_cause, ..
    } in FindingKind::ALL
    {
        let (.., file) = examples
            .get(name)
            .unwrap_or_else(|| panic!("corpora/histories has no example of {name}"));
        writeln!(page, "| {name} | {usual_cause} | `{}` |", file.display()).unwrap();
    }
    crate::support::blocks::compare(
        &root.join("docs/reference/findings.md"),
        "findings",
        &page,
        |is, should| is == should,
    );
}
