//! `sibcheck stores`: lists the built-in stores and the planted bugs.

use clap::Args;
use sibcheck_reports::words::wrapped;
use sibcheck_stores::Store;

use super::{Exit, Failure, output};

/// List the built-in stores and the planted bugs
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  sibcheck stores
  sibcheck check --store faulty:stale-leader")]
pub(super) struct Arguments {}

/// The names that are parsed, and not listed one by one.
const FAMILIES: [(&str, &str); 2] = [
    (
        "dynamo:N-R-W",
        "dynamo with other quorums; may end in -sloppy, -blocking, -sloppy-blocking or -background, and then in -swim",
    ),
    (
        "raft:log, raft:lease",
        "raft with reads through the log, or under a lease",
    ),
];

pub(super) fn stores(_: &Arguments) -> Result<Exit, Failure> {
    let width = output::width();
    let row = |name: &str, text: &str| {
        wrapped(text, &format!("  {name:<33}"), &" ".repeat(35), width) + "\n"
    };
    let mut text = "Reference stores (sibcheck check --store NAME):\n".to_owned();
    let correct = Store::all().filter(|store| store.bug().is_none());
    text.extend(correct.map(|store| row(&store.to_string(), store.summary())));
    text.extend(FAMILIES.map(|(name, summary)| row(name, summary)));
    text += "\nPlanted bugs, each with the store that it changes:\n";
    let faulty = Store::all().filter(|store| store.bug().is_some());
    text.extend(faulty.map(|store| {
        let family = store.base().family();
        row(
            &store.to_string(),
            &format!("{family}: {}", store.summary()),
        )
    }));
    output::print(&text)?;
    Ok(Exit::Holds)
}
