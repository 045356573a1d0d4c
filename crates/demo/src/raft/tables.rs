//! Tables of what the nodes do, and of their logs.

use std::{collections::BTreeSet, fmt::Write as _};

use sibcheck_checkers::display;
use sibcheck_reports::words::wrapped;
use sibcheck_simulator::nodes::node_name;
use sibcheck_stores::{
    RegisterAct,
    raft::{NodeRole, RaftInspection, identity, log::Entry, state},
    regions::RoutedOperation,
};

use crate::{
    cluster::value_text,
    words::{apart, line},
};

use super::play::Play;

/// A row of a table: columns, and a text behind them, or below if there is not enough room.
pub(super) fn table_row(columns: &str, text: &str, width: usize) -> String {
    const ROOM: usize = 12;
    const BELOW: &str = "      ";
    if text.is_empty() {
        return format!("{}\n", columns.trim_end());
    }
    let begin = format!("{columns}  ");
    if begin.len() + ROOM <= width {
        return wrapped(text, &begin, &" ".repeat(begin.len()), width) + "\n";
    }
    format!("{columns}\n{}\n", wrapped(text, BELOW, BELOW, width))
}

/// What each node does, how far its log goes, and what it has of a key.
pub(super) fn nodes(play: &Play, key: Option<&str>, width: usize) -> String {
    let name = key.map_or_default(display::key);
    let mut text = table_row("  node role        term   log committed", &name, width);
    for (node, found) in (0..).zip(play.inspected(key.unwrap_or_default())) {
        let name = node_name(node).to_string();
        let Some(found) = found else {
            text += &table_row(&format!("  {name:<4} down"), "", width);
            continue;
        };
        let value = found.value.as_ref().map(value_text);
        let value = key.map(|_| value.unwrap_or_else(|| "(no value)".to_owned()));
        let still = play.is_paused(node);
        let still = still.then(|| "(paused)".to_owned());
        let columns = format!(
            "  {name:<4} {:<11} {:>4} {:>5} {:>9}",
            role(&found),
            found.term,
            found.last_index(),
            found.committed
        );
        let behind: Vec<String> = value.into_iter().chain(still).collect();
        text += &table_row(&columns, &behind.join(" "), width);
    }
    if !play.groups().is_empty() {
        text += &line(&apart(play.groups()), width);
    }
    text
}

/// What a node does in its term.
fn role(found: &RaftInspection<RoutedOperation>) -> String {
    match (found.role, found.leader) {
        (NodeRole::Leader, _) => "leads".to_owned(),
        (NodeRole::Candidate, _) => "candidate".to_owned(),
        (NodeRole::Follower, Some(leader)) => format!("follows {}", node_name(leader)),
        (NodeRole::Follower, None) => "no leader".to_owned(),
    }
}

/// What a node has of an entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    Committed,
    InLog,
    InSnapshot,
    Lacking,
    Down,
}

impl Mark {
    const fn sign(self) -> char {
        match self {
            Self::Committed => 'C',
            Self::InLog => '+',
            Self::InSnapshot => 'S',
            Self::Lacking => '.',
            Self::Down => 'x',
        }
    }

    const fn meaning(self) -> &'static str {
        match self {
            Self::Committed => "committed, as the node knows",
            Self::InLog => "in its log",
            Self::InSnapshot => "compacted into its snapshot",
            Self::Lacking => "missing",
            Self::Down => "the node is down",
        }
    }

    /// What a node has of the entry with this index and term.
    fn of(found: Option<&RaftInspection<RoutedOperation>>, index: u64, term: u64) -> Self {
        let Some(found) = found else {
            return Self::Down;
        };
        let is_there = found.entry(index).is_some_and(|entry| entry.term == term);
        match is_there {
            _ if index <= found.snapshot.index => Self::InSnapshot,
            true if index <= found.committed => Self::Committed,
            true => Self::InLog,
            false => Self::Lacking,
        }
    }
}

/// The latest entries, each with the nodes that have it. Two nodes may have different entries in one place.
pub(super) fn log(play: &Play, rows: usize, width: usize) -> String {
    let nodes = play.inspected("");
    let up = nodes.iter().flatten();
    let mut entries: BTreeSet<(u64, u64)> = BTreeSet::new();
    for found in up.clone() {
        let entries_here = (found.snapshot.index + 1..).zip(&found.entries);
        entries.extend(entries_here.map(|(index, entry)| (index, entry.term)));
    }
    if entries.is_empty() {
        return line("the log is empty", width);
    }
    let hidden = entries.len().saturating_sub(rows);
    let table = Table::new(play.nodes(), width);
    let mut text = table.header();
    let mut marks = BTreeSet::new();
    for &(index, term) in entries.iter().skip(hidden) {
        let of_nodes = nodes.iter();
        let signs: Vec<Mark> = of_nodes
            .map(|found| Mark::of(found.as_ref(), index, term))
            .collect();
        let mut entries = up
            .clone()
            .filter_map(|found| Some((found, found.entry(index)?)));
        let entry = entries.find(|(_, entry)| entry.term == term);
        let what = entry.map_or_else(String::new, |(found, entry)| content(found, index, entry));
        text += &table.row(index, term, &signs, &what);
        marks.extend(signs);
    }
    let marks: Vec<String> = marks
        .into_iter()
        .map(|mark| format!("{} {}", mark.sign(), mark.meaning()))
        .collect();
    text += &line(&format!("({})", marks.join("; ")), width);
    let snapshot = up.map(|found| found.snapshot.index).max().unwrap_or(0);
    if snapshot > 0 {
        let how = format!("snapshots have taken the place of entries up to {snapshot}");
        text += &line(&how, width);
    }
    if hidden > 0 {
        let how = format!("log {} also shows earlier entries", entries.len());
        text += &line(&how, width);
    }
    text
}

/// The table of entries. In narrow terminals the names of the nodes are left out.
struct Table {
    nodes: u32,
    named: bool,
    width: usize,
}

impl Table {
    fn new(nodes: u32, width: usize) -> Self {
        let mut table = Self {
            nodes,
            named: true,
            width,
        };
        table.named = table.header().trim_end().len() <= width;
        table
    }

    fn header(&self) -> String {
        let nodes: String = if self.named {
            let names = (0..self.nodes).map(|node| format!(" {}", node_name(node)));
            names.collect()
        } else {
            " nodes".to_owned()
        };
        format!("  index term{nodes}\n")
    }

    fn row(&self, index: u64, term: u64, marks: &[Mark], what: &str) -> String {
        let mut begin = format!("  {index:>5} {term:>4}");
        if !self.named {
            begin.push(' ');
        }
        for (node, mark) in (0..).zip(marks) {
            let size = if self.named {
                node_name(node).as_str().len() + 1
            } else {
                1
            };
            // Writing to a string cannot fail.
            let _ = write!(begin, "{:>size$}", mark.sign());
        }
        table_row(&begin, what, self.width)
    }
}

/// What an entry does.
fn content(
    found: &RaftInspection<RoutedOperation>,
    index: u64,
    entry: &Entry<RoutedOperation>,
) -> String {
    let state::Command::Act {
        request, key, act, ..
    } = &entry.command
    else {
        return "no-op: its leader begins the term".to_owned();
    };
    let key = display::key(key.as_str());
    let what = match act.on_register() {
        Some(RegisterAct::Write(value)) => format!("write {key} {}", value_text(value)),
        Some(RegisterAct::CompareAndSet { from, to }) => {
            format!("cas {key} {} {}", value_text(from), value_text(to))
        }
        Some(RegisterAct::Delete) => format!("delete {key}"),
        // Clients of the demo ask for nothing else.
        _ => format!("read {key}"),
    };
    match original(found, index, request) {
        Some(first) => format!("{what} (entry {first} again)"),
        None => what,
    }
}

/// The index of an earlier entry with the same request.
fn original(
    found: &RaftInspection<RoutedOperation>,
    index: u64,
    request: &identity::RequestKey,
) -> Option<u64> {
    let mut before = (found.snapshot.index + 1..index).zip(&found.entries);
    let same = |entry: &Entry<RoutedOperation>| matches!(&entry.command, state::Command::Act { request: other, .. } if other == request);
    before
        .find(|(_, entry)| same(entry))
        .map(|(first, _)| first)
}
