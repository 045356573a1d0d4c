//! The versions of a key: which replaced which, by the contexts of their writers and by the store's own clocks.

use std::collections::BTreeSet;

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::{
    AnyCheckedHistory, CheckedHistory, display,
    history::{Action, Name, OpId, Operation, ReportedClock, Sibling, Status, Version, Write},
    object_model::ObjectModel,
};

/// The most versions that are drawn.
const MAX_VERSIONS: usize = 16;

/// The versions of a key of siblings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Versions {
    /// The key.
    pub key: String,
    /// The versions, in the order in which they were written.
    pub stored: Vec<StoredVersion>,
    /// Which of them replaced which. What follows from others is left out.
    pub replaced: Vec<Replacement>,
    /// The first place where contexts and clocks disagree, if a checker found one.
    pub disagreement: Option<Disagreement>,
    /// How many versions were left out.
    pub left_out: usize,
}

/// A version of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredVersion {
    /// Its write.
    pub op: OpId,
    /// The value.
    pub value: String,
    /// Who wrote it where: `c1 at n2`.
    pub who: String,
    /// The clock or dot that the store gave it.
    pub version: Option<String>,
    /// The nodes whose final reads returned it.
    pub kept_at: Vec<String>,
    /// Whether it was acknowledged, no writer had seen it, and yet no final read returned it.
    pub is_lost: bool,
}

/// One version replaced another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Replacement {
    /// The position of the earlier version.
    pub old: usize,
    /// The position of the later one.
    pub by: usize,
    /// Whether its writer had seen the earlier one, by the context that it sent.
    pub by_context: bool,
    /// Whether its clock is above the other's.
    pub by_clock: bool,
}

/// Where contexts and clocks disagree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disagreement {
    /// The positions of the versions.
    pub versions: Vec<usize>,
    /// What is wrong, in a sentence.
    pub explanation: String,
}

/// Pairs of positions: the earlier version, and the later one.
type Pairs = BTreeSet<(usize, usize)>;

impl Versions {
    /// The versions of the key that a violation is about. `None` for other objects than siblings, and where writes
    /// have no contexts. O(operations + versions³).
    pub fn of(checked: &dyn AnyCheckedHistory, violation: usize) -> Option<Self> {
        let siblings = checked.of::<Action>()?;
        let history = &siblings.history;
        if history.header.model != ObjectModel::Context {
            return None;
        }
        let found = siblings.verdict.violations.get(violation)?;
        let key = found.key;
        let writes = history.numbered();
        let writes = writes.filter(|(_, operation)| operation.key == key && operation.is_write());
        let mut writes: Vec<OpId> = writes.map(|(op, _)| op).collect();
        let all = writes.len();
        if all > MAX_VERSIONS {
            let of_proof: BTreeSet<OpId> = found.evidence.iter().copied().gather();
            let first = writes.iter().filter(|op| of_proof.contains(op));
            let others = writes.iter().filter(|op| !of_proof.contains(op));
            let few: BTreeSet<OpId> = first.chain(others).take(MAX_VERSIONS).copied().gather();
            writes = few.into_iter().collect();
        }
        let contexts = by_context(siblings, &writes);
        let clocks = by_clock(siblings, &writes);
        let either = needed(&contexts)
            .union(&needed(&clocks))
            .copied()
            .gather::<Pairs>();
        let replaced = either.into_iter().map(|(old, by)| Replacement {
            old,
            by,
            by_context: contexts.contains(&(old, by)),
            by_clock: clocks.contains(&(old, by)),
        });
        let is_replaced = |at: usize| contexts.iter().any(|(old, _)| *old == at);
        let writes_and_places = writes.iter().enumerate();
        // A version that is not drawn may have replaced one that is.
        let may_be_replaced = |at: usize| all > writes.len() || is_replaced(at);
        let stored = writes_and_places.map(|(at, op)| stored(siblings, *op, may_be_replaced(at)));
        Some(Self {
            key: display::key(history.key_name(key).as_str()).into_owned(),
            replaced: replaced.collect(),
            disagreement: disagreement(checked, key, &writes),
            stored: stored.collect(),
            left_out: all - writes.len(),
        })
    }
}

fn stored(siblings: &CheckedHistory, op: OpId, may_be_replaced: bool) -> StoredVersion {
    let history = &siblings.history;
    let operation = &history.operations[op.at()];
    let node = |node: u32| history.nodes.get(node as usize).map(Name::to_string);
    let client = history.client_name(operation.client);
    let (value, version) = match written(siblings, op) {
        Some(write) if write.tombstone => ("delete".to_owned(), write.version.as_ref()),
        Some(write) => (display::value(&write.value.data), write.version.as_ref()),
        None => (String::new(), None),
    };
    let returned_by = |read: &Operation| match &read.action {
        Action::Read(response) if response.last && read.key == operation.key => {
            let returned = response
                .siblings
                .iter()
                .any(|sibling| is_of(siblings, op, sibling));
            returned.then(|| node(read.node).unwrap_or_else(|| "the end".to_owned()))
        }
        _ => None,
    };
    let kept_at: BTreeSet<String> = history.operations.iter().filter_map(returned_by).gather();
    let is_final = |read: &Operation| {
        let last = matches!(&read.action, Action::Read(response) if response.last);
        last && read.key == operation.key && read.status == Status::Ok
    };
    let was_read = history.operations.iter().any(is_final);
    let is_known = operation.status == Status::Ok && !may_be_replaced;
    StoredVersion {
        op,
        value,
        who: match node(operation.node) {
            Some(node) => format!("{client} at {node}"),
            None => client.to_string(),
        },
        version: version.map(describe),
        is_lost: is_known && was_read && kept_at.is_empty(),
        kept_at: kept_at.into_iter().collect(),
    }
}

fn written(siblings: &CheckedHistory, op: OpId) -> Option<&Write> {
    match &siblings.history.operations[op.at()].action {
        Action::Write(write) => Some(write),
        Action::Read(_) => None,
    }
}

/// Whether a returned sibling is what an operation wrote.
fn is_of(siblings: &CheckedHistory, op: OpId, sibling: &Sibling) -> bool {
    written(siblings, op).is_some_and(|write| {
        sibling.tombstone == write.tombstone
            && sibling.value.tag == write.value.tag
            && (write.tombstone || sibling.value.data == write.value.data)
    })
}

/// Which versions the writer of which had seen, by the responses that its context was made of.
fn by_context(siblings: &CheckedHistory, writes: &[OpId]) -> Pairs {
    let mut pairs = Pairs::new();
    for (by, op) in writes.iter().enumerate() {
        let sources = written(siblings, *op).map_or(&[][..], |write| &write.sources[..]);
        for (old, earlier) in writes.iter().enumerate().take(by) {
            let seen = |source: &OpId| match &siblings.history.operations[source.at()].action {
                Action::Write(_) => source == earlier,
                Action::Read(read) => {
                    let mut returned = read.siblings.iter();
                    returned.any(|sibling| is_of(siblings, *earlier, sibling))
                }
            };
            if sources.iter().any(seen) {
                let before = pairs.iter().filter(|(_, later)| *later == old);
                let before: Vec<usize> = before.map(|(older, _)| *older).collect();
                pairs.extend(before.into_iter().map(|older| (older, by)));
                pairs.insert((old, by));
            }
        }
    }
    pairs
}

/// Which versions have a clock above which others.
fn by_clock(siblings: &CheckedHistory, writes: &[OpId]) -> Pairs {
    let versions: Vec<Option<&Version>> = writes
        .iter()
        .map(|op| written(siblings, *op)?.version.as_ref())
        .collect();
    let mut pairs = Pairs::new();
    for (old, lower) in versions.iter().enumerate() {
        for (by, upper) in versions.iter().enumerate() {
            if let (Some(lower), Some(upper)) = (lower, upper)
                && old != by
                && is_above(upper, lower)
            {
                pairs.insert((old, by));
            }
        }
    }
    pairs
}

/// Whether a version is above another one, by what the store reported.
fn is_above(upper: &Version, lower: &Version) -> bool {
    match (upper, lower) {
        (Version::Clock(upper), Version::Clock(lower)) => {
            let entries = lower.entries();
            let mut entries = entries.iter();
            upper != lower && entries.all(|(name, counter)| upper.get(name.as_str()) >= *counter)
        }
        (
            Version::Dotted {
                past: Some(past), ..
            },
            Version::Dotted { actor, counter, .. },
        ) => past.get(actor.as_str()) >= *counter,
        _ => false,
    }
}

/// The pairs that do not follow from others. O(pairs²).
fn needed(pairs: &Pairs) -> Pairs {
    let follows = |(old, by): &&(usize, usize)| {
        let mut after = pairs.range((*old, 0)..(*old + 1, 0));
        !after.any(|(_, middle)| pairs.contains(&(*middle, *by)))
    };
    pairs.iter().filter(follows).copied().gather()
}

/// The first finding of a checker that two clocks of this key do not say what the contexts say.
fn disagreement(
    checked: &dyn AnyCheckedHistory,
    key: u32,
    writes: &[OpId],
) -> Option<Disagreement> {
    let name = checked.metadata().keys.get(key as usize)?;
    let violations = checked.violations();
    let mut of_clocks = violations
        .iter()
        .filter(|violation| violation.invariant.is_of_clocks() && violation.key == name);
    let found = of_clocks.next()?;
    let place = |op: &OpId| writes.iter().position(|write| write == op);
    Some(Disagreement {
        versions: found.evidence.iter().filter_map(place).collect(),
        explanation: found.explanation().to_string(),
    })
}

/// A clock as `{n1:2}`, or a dot with its past as `(n1, 2) over {n2:1}`.
fn describe(version: &Version) -> String {
    let clock = |clock: &ReportedClock| {
        let entries = clock.entries();
        let entries = entries
            .iter()
            .map(|(name, counter)| format!("{name}:{counter}"));
        format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
    };
    match version {
        Version::Clock(entries) => clock(entries),
        Version::Dotted {
            actor,
            counter,
            past,
        } => {
            let past = past.as_ref().map(|past| format!(" over {}", clock(past)));
            format!("({actor}, {counter}){}", past.unwrap_or_default())
        }
    }
}
