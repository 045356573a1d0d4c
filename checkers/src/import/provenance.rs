//! Reconstructs provenance that was not recorded: the answers that a context was made of.
//!
//! A context is matched to an earlier answer of the same key that carried it. The client's own
//! answers come before those of others, and later answers before earlier ones. A context that no
//! answer carried may be the join of several answers: of the client's own, or else of any client's.
//! In a correct store, all answers with the same context revealed the same writes, so it does not
//! matter which one is chosen.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use crate::history::{Action, Name, OpId, Operation, ReportedClock, Status};

/// The number of latest answers of a key among which a joined context is searched.
const MOST_JOINED: usize = 256;

/// The context and tag that an operation sent, and the context of its answer.
pub(super) struct Carried {
    /// The line of its invocation.
    pub(super) line: u64,
    /// The context of a write; null for none.
    pub(super) sent: Json,
    /// The tag that was sent with a write.
    pub(super) tag: Option<u64>,
    /// The context of the answer, or the one that results from the answer's clocks.
    pub(super) answered: Option<Json>,
}

/// The result of matching contexts to answers.
#[derive(Default)]
pub(super) struct Matched {
    /// The number of contexts that a single answer carried.
    pub(super) carried: u64,
    /// The number of contexts that are the join of several answers.
    pub(super) joined: u64,
    /// The keys with a context that matches no answers, each with the line of that context.
    pub(super) unmatched: BTreeMap<u32, u64>,
}

/// The answers of one key up to now.
#[derive(Default)]
struct Answers {
    /// The latest answer with each context, of any client and of each client.
    latest: BTreeMap<String, OpId>,
    own: BTreeMap<(String, u32), OpId>,
    /// The answers whose contexts are clocks, in the order of completion.
    clocks: Vec<(u32, ReportedClock, OpId)>,
}

/// Sets the sources of every write.
pub(super) fn resolve(operations: &mut [Operation], carried: &[Carried]) -> Matched {
    let mut events: Vec<(u64, bool, OpId)> = Vec::with_capacity(2 * operations.len());
    for (op, operation) in (0..).map(OpId).zip(operations.iter()) {
        events.push((operation.invoked, false, op));
        let completed = operation
            .completed
            .filter(|_| operation.status == Status::Ok);
        events.extend(completed.map(|completed| (completed, true, op)));
    }
    events.sort_unstable();
    let mut answers: BTreeMap<u32, Answers> = BTreeMap::new();
    let mut matched = Matched::default();
    for (_, completes, op) in events {
        let operation = &mut operations[op.at()];
        let of_key = answers.entry(operation.key).or_default();
        let Carried {
            line,
            sent,
            answered,
            tag: _,
        } = &carried[op.at()];
        if completes {
            if let Some(context) = answered {
                of_key.add(operation.client, context, op);
            }
            continue;
        }
        let client = operation.client;
        let Action::Write(write) = &mut operation.action else {
            continue;
        };
        write.context = clock(sent);
        if is_blind(sent) {
            continue;
        }
        if let Some(source) = of_key.carrying(client, sent) {
            matched.carried += 1;
            write.sources = [source].as_slice().into();
        } else if let Some(sources) = of_key.joining(client, sent) {
            matched.joined += 1;
            write.sources = sources.into();
        } else {
            matched.unmatched.entry(operation.key).or_insert(*line);
        }
    }
    matched
}

/// True when a context covers nothing.
fn is_blind(context: &Json) -> bool {
    match context {
        Json::Null => true,
        Json::String(text) => text.is_empty(),
        other => clock(other).is_some_and(|clock| clock.entries().is_empty()),
    }
}

/// A text that is the same for equal contexts. Entries of zero are ignored.
fn canonical(context: &Json) -> String {
    clock(context).map_or_else(
        || context.to_string(),
        |clock| format!("{:?}", clock.entries()),
    )
}

impl Answers {
    fn add(&mut self, client: u32, context: &Json, op: OpId) {
        let text = canonical(context);
        self.latest.insert(text.clone(), op);
        self.own.insert((text, client), op);
        self.clocks
            .extend(clock(context).map(|clock| (client, clock, op)));
    }

    /// The answer that carried a context.
    fn carrying(&self, client: u32, context: &Json) -> Option<OpId> {
        let text = canonical(context);
        let latest = self.latest.get(&text).copied();
        self.own.get(&(text, client)).copied().or(latest)
    }

    /// The answers whose join is this context.
    fn joining(&self, client: u32, context: &Json) -> Option<Vec<OpId>> {
        let wanted = clock(context)?;
        let own = self.clocks.iter().rev().filter(|(by, ..)| *by == client);
        let all = self.clocks.iter().rev();
        join_to(&wanted, own).or_else(|| join_to(&wanted, all))
    }
}

/// Those of the answers, which come latest first, whose join is `wanted`.
fn join_to<'a>(
    wanted: &ReportedClock,
    answers: impl Iterator<Item = &'a (u32, ReportedClock, OpId)>,
) -> Option<Vec<OpId>> {
    let mut joined = ReportedClock::default();
    let mut sources = Vec::new();
    for (_, clock, op) in answers.take(MOST_JOINED) {
        if &join(clock, wanted) != wanted {
            continue;
        }
        let more = join(&joined, clock);
        if more != joined {
            joined = more;
            sources.push(*op);
        }
        if &joined == wanted {
            sources.sort_unstable();
            return Some(sources);
        }
    }
    None
}

/// The join of two clocks.
pub(super) fn join(one: &ReportedClock, other: &ReportedClock) -> ReportedClock {
    let entries = one.entries().iter().chain(other.entries());
    ReportedClock::from_entries(entries.map(|(name, counter)| (name.clone(), *counter)))
}

/// Parses a context as a clock; `None` if it is none.
pub(super) fn clock(context: &Json) -> Option<ReportedClock> {
    let entries = context.as_object()?.iter();
    let entries: Option<Vec<_>> = entries
        .map(|(name, counter)| Some((Name::from(name.as_str()), counter.as_u64()?)))
        .collect();
    entries.map(ReportedClock::from_entries)
}
