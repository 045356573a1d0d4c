//! Tests that the corpus has an example of each kind of finding, and that the manual shows them as they are printed.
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
    AnyCheckedHistory, CheckedHistory, Invariant,
    explanation::{FindingKind, Moment},
    format::AnyHistory,
    transactions::{Level, check},
};
use sibcheck_importers::import::{Options, import};
use sibcheck_reports::words::wrapped;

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
    // The shortest example of each kind and invariant. Examples that lead their reports are preferred.
    let mut examples: BTreeMap<(&str, Invariant), (bool, usize, String)> = BTreeMap::new();
    let cases = corpus::find(&root.join("corpora/histories"))
        .unwrap()
        .into_iter();
    let histories =
        cases.filter_map(|case| Some((corpus::check(&case).unwrap()?.evidence?, case.path)));
    for (checked, path) in histories.chain([bank(root)]) {
        for (at, violation) in checked.violations().iter().enumerate() {
            let explanation = violation.explanation();
            let timeline = violation.timeline();
            assert!(
                explanation.summary.split(' ').count() <= MAX_WORDS,
                "{explanation}"
            );
            let file = path.strip_prefix(root).unwrap().display();
            let mut text = format!(
                "Violates `{}`: `sibcheck verify {file}`\n\n```text\n",
                violation.anomaly
            );
            writeln!(text, "{}", wrapped(&explanation.to_string(), "", "  ", 116)).unwrap();
            let steps = timeline.moments.iter().map(Moment::line);
            // The order of numbered steps can be seen from their times.
            let links = timeline
                .links
                .lines()
                .filter(|line| !line.starts_with("step "));
            let links = links.map(str::to_owned);
            for line in explanation.details.into_iter().chain(steps).chain(links) {
                writeln!(text, "{}", wrapped(&line, "  ", "    ", 116)).unwrap();
            }
            let example = (at != 0 && at != checked.lead(), text.len(), text + "```\n");
            let best = examples
                .entry((explanation.kind.name, violation.invariant))
                .or_insert_with(|| example.clone());
            *best = example.min(best.clone());
        }
    }
    let mut page = String::new();
    for kind in FindingKind::ALL {
        writeln!(
            page,
            "## {}\n\nUsual cause: {}\n",
            kind.name, kind.usual_cause
        )
        .unwrap();
        // Invariants are in order, so this is the most basic one among the examples that lead their reports.
        let of_kind = examples.iter().filter(|((name, _), _)| *name == kind.name);
        let (_, (.., text)) = of_kind
            .min_by_key(|(_, (is_secondary, ..))| *is_secondary)
            .unwrap_or_else(|| panic!("corpora/histories has no example of {}", kind.name));
        writeln!(page, "{text}").unwrap();
    }
    crate::support::blocks::compare(
        &root.join("docs/reference/findings.md"),
        "findings",
        &page,
        |is, should| is == should,
    );
}
