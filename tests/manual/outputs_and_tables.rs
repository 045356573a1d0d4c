//! Tests that the output shown in README and the guides is what the program prints, and that the
//! tables of invariants, claims, planted bugs and fuzz targets agree with the code.
//!
//! `SIBCHECK_REGENERATE=1 cargo test --test all outputs_and_tables::` updates the blocks.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{env, fmt::Write, fs, os::unix::fs::symlink, path::PathBuf, sync::OnceLock};

use sibcheck::fuzzing::TARGETS;
use sibcheck_checkers::{Claim, Invariant, Object, registers};
use sibcheck_stores::Store;

use crate::support::{
    self, CommandOutput, blocks::compare, for_each_parallel, have, root, search, sibcheck,
};

/// A folder with the files that the commands name.
fn folder_with_examples(number: usize) -> PathBuf {
    let folder = support::empty_folder(&format!("documents-{number}"));
    for name in ["examples", "corpora", "tests"] {
        symlink(root().join(name), folder.join(name)).unwrap();
    }
    // A dialect with a mistake in it.
    let dialect = fs::read_to_string(root().join("examples/dialects/vc.toml")).unwrap();
    fs::write(
        folder.join("mine.toml"),
        dialect.replacen("clock = ", "clok = ", 1),
    )
    .unwrap();
    folder
}

/// The output of the command in a mark, or `None` for other marks. Quick runs leave out checks of several nodes.
fn printed(mark: &str, number: usize) -> Option<String> {
    let (command, to_stderr) = match mark.split_once(": ")? {
        ("output", command) => (command, false),
        ("error", command) => (command, true),
        _ => return None,
    };
    if command.contains("python3") && !have("python3") {
        return None;
    }
    let checks_cluster = command.starts_with("check --bin") && command.contains("--nodes");
    if checks_cluster && !search::is_full() && env::var_os("SIBCHECK_REGENERATE").is_none() {
        return None;
    }
    let mut words = shell_words::split(command).unwrap();
    if !to_stderr && words[0] == "check" {
        // Otherwise a busy machine shrinks less.
        words.push("--shrink-for=10m".to_owned());
    }
    let mut command = sibcheck(&folder_with_examples(number), &[]);
    let output = CommandOutput::capture(command.args(words).env("LC_ALL", "C.UTF-8"));
    Some(if to_stderr {
        output.stderr
    } else {
        output.stdout
    })
}

#[test]
fn outputs_are_what_is_printed() {
    let mut marks: Vec<(usize, PathBuf, String, OnceLock<Option<String>>)> = Vec::new();
    for path in support::manual() {
        let text = fs::read_to_string(&path).unwrap();
        let found = text.split("<!-- ").skip(1);
        for mark in found.filter_map(|rest| Some(rest.split_once(" -->")?.0)) {
            let number = marks.len();
            marks.push((number, path.clone(), mark.to_owned(), OnceLock::new()));
        }
    }
    for_each_parallel(&marks, |(number, _, mark, output)| {
        output.get_or_init(|| printed(mark, *number));
    });
    let mut compared = 0;
    for (_, path, mark, output) in &marks {
        let Some(printed) = output.get().and_then(Option::as_ref) else {
            continue;
        };
        let should = format!("```text\n{}\n```\n", printed.trim_end());
        compare(path, mark, &should, |is, should| is == should);
        compared += 1;
    }
    assert!(compared >= 2, "{compared} outputs");
}

/// Each invariant has a row that names its claims, and a section with its statement.
#[test]
fn every_invariant_is_defined() {
    let text = ["siblings", "registers", "collections", "transactions"]
        .map(|page| fs::read_to_string(root().join(format!("docs/models/{page}.md"))).unwrap())
        .concat();
    let rows = text.lines().filter(|line| line.starts_with("| ["));
    let rows: Vec<&str> = rows.collect();
    assert_eq!(rows.len(), Invariant::ALL.len());
    for (row, invariant) in rows.into_iter().zip(Invariant::ALL) {
        let claims = Claim::ALL.into_iter();
        let claims = claims.filter(|claim| claim.adds().contains(&invariant));
        let claims: Vec<_> = claims.map(|claim| format!("`{claim}`")).collect();
        let claims = match claims.as_slice() {
            [] if invariant == Invariant::ReplicaMonotonicity => {
                "any, with `--replica-monotonic`".to_owned()
            }
            [] => "all".to_owned(),
            claims => claims.join(", "),
        };
        assert!(row.starts_with(&format!("| [{invariant}](#")), "{row}");
        assert!(row.ends_with(&format!(" | {claims} |")), "{row}");
        let (_, section) = text.split_once(&format!("\n#### {invariant}\n")).unwrap();
        let documented = section.split('*').nth(1).unwrap().replace('\n', " ");
        let statement = format!("{}.", invariant.statement());
        assert_eq!(documented.to_lowercase(), statement.to_lowercase());
    }
}

#[test]
fn the_tables_of_claims_and_planted_bugs_are_up_to_date() {
    let same = |is: &str, should: &str| is == should;
    let mut claims = "| claim | promises | implies |\n| --- | --- | --- |\n".to_owned();
    for claim in Claim::OF_SIBLINGS {
        let others = Claim::OF_SIBLINGS
            .into_iter()
            .filter(|other| *other != claim);
        let implied = others.filter(|other| claim.implies(*other));
        let implied: Vec<_> = implied.map(|other| format!("`{other}`")).collect();
        let summary = claim.summary();
        let implied = implied.join(", ");
        writeln!(claims, "| `{claim}` | {summary} | {implied} |").unwrap();
    }
    compare(
        &root().join("docs/models/siblings.md"),
        "claims",
        &claims,
        same,
    );

    let mut claims = "| claim | promises | invariants |\n| --- | --- | --- |\n".to_owned();
    for claim in registers::CLAIMS {
        let invariants = registers::history::Action::promised_invariants(claim.into()).iter();
        let invariants: Vec<_> = invariants.map(ToString::to_string).collect();
        let summary = registers::history::Action::summary(claim);
        let invariants = invariants.join(", ");
        writeln!(claims, "| `{claim}` | {summary} | {invariants} |").unwrap();
    }
    let path = root().join("docs/models/registers.md");
    compare(&path, "register claims", &claims, same);

    let mut flaws =
        "| `--store` | changes | what it does | breaks | source |\n| --- | --- | --- | --- | --- |\n".to_owned();
    for (store, breaks) in Store::all().filter_map(|store| Some((store, store.breaks()?))) {
        let family = store.base().family();
        let summary = store.summary();
        let source = store.bug().unwrap().source;
        writeln!(
            flaws,
            "| `{store}` | `{family}` | {summary} | {breaks} | {source} |"
        )
        .unwrap();
    }
    let path = root().join("docs/development/planted-bugs.md");
    compare(&path, "flaws", &flaws, same);
}

#[test]
fn every_fuzz_target_is_described() {
    let text = fs::read_to_string(root().join("docs/development/fuzzing.md")).unwrap();
    for (target, _) in TARGETS {
        assert!(text.contains(&format!("| `{target}` |")), "{target}");
    }
}

#[test]
fn the_tables_of_questions_are_the_codes() {
    let path = root().join("docs/reference/questions.md");
    for (mark, table) in ["questions", "names"]
        .iter()
        .zip(sibcheck_importers::verify::reference())
    {
        compare(&path, mark, &table, |is, should| is == should);
    }
}
