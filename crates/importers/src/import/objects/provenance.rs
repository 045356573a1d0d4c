//! Reconstructs provenance that was not recorded: the answers that a context was made of.
//!
//! A context is matched to an earlier answer of the same key that carried it. The client's own
//! answers come before those of others, and later answers before earlier ones. A context that no
//! answer carried may be the join of several answers: of the client's own, or else of any client's.
//! In a correct store, all answers with the same context revealed the same writes, so it does not
//! matter which one is chosen.
//!
//! If nothing matches, it is unknown what the write replaces, and `unmatched` keeps what can still be checked.

use std::{
    collections::{BTreeMap, VecDeque},
    hash::{Hash, Hasher},
};

use hashbrown::{HashMap, HashSet};
use rustc_hash::FxBuildHasher;
use sibcheck_checkers::{
    history::{Action, Name, OpId, Operation, ReportedClock, Sources, Status},
    raw_json::Raw,
};

/// The number of latest answers of a key among which a joined context is searched.
const MAX_JOINED_RESPONSES: usize = 256;

/// What a client passes back to the store.
#[derive(PartialEq, Eq)]
pub(crate) enum Context {
    Clock(ReportedClock),
    /// Anything else, as JSON that is the same for equal values.
    Opaque(Box<str>),
}

impl Context {
    pub(crate) const fn clock(&self) -> Option<&ReportedClock> {
        match self {
            Self::Clock(clock) => Some(clock),
            Self::Opaque(_) => None,
        }
    }

    /// True when it covers nothing.
    fn is_blind(&self) -> bool {
        match self {
            Self::Clock(clock) => clock.entries().is_empty(),
            Self::Opaque(text) => &**text == "\"\"",
        }
    }
}

impl Hash for Context {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Clock(clock) => (clock.entries().names(), clock.entries().counters()).hash(state),
            Self::Opaque(text) => text.hash(state),
        }
    }
}

/// Makes clocks over the same names share their list of names.
#[derive(Default)]
pub(crate) struct Clocks(HashMap<Vec<Name>, ReportedClock, FxBuildHasher>);

impl Clocks {
    pub(crate) fn share(&mut self, clock: ReportedClock) -> ReportedClock {
        let entries = clock.entries();
        let like = self
            .0
            .entry_ref(entries.names())
            .or_insert_with(|| clock.clone());
        like.with_counters(entries.counters()).unwrap_or(clock)
    }

    /// `None` if a value is no clock.
    pub(crate) fn parse(&mut self, value: Raw<'_>) -> Option<ReportedClock> {
        let counter = |counter: Raw<'_>| {
            counter
                .as_u64()
                .or_else(|| counter.to_json_with(true).as_u64())
                .or_else(|| counter.as_str()?.parse().ok())
        };
        let entries = value
            .fields()
            .map(|(name, number)| Some((Name::from(&*name), counter(number)?)));
        let entries: Vec<_> = entries
            .collect::<Option<_>>()
            .filter(|_| value.is_object())?;
        Some(self.share(ReportedClock::from_entries(entries)))
    }

    pub(crate) fn context(&mut self, value: Raw<'_>) -> Context {
        let opaque = || Context::Opaque(value.to_json_with(true).to_string().into());
        self.parse(value).map_or_else(opaque, Context::Clock)
    }
}

/// The context that an operation sent, and the context of its answer.
pub(crate) struct OperationContexts {
    /// The line of its invocation.
    pub(crate) line: u64,
    pub(crate) sent: Option<Context>,
    /// The context of the answer, or the one that results from the answer's clocks.
    pub(crate) response: Option<Context>,
    /// Whether it is the read that stands for the siblings which the write before it has returned.
    pub(crate) is_body_of_write: bool,
}

/// The result of matching contexts to answers.
#[derive(Default)]
pub(crate) struct ContextMatches {
    /// The number of contexts that a single answer carried.
    pub(crate) carried: u64,
    /// The number of contexts that are the join of several answers.
    pub(crate) joined: u64,
    /// Whether a read of several siblings returned an opaque context that a write had returned.
    pub(crate) may_be_revisions: bool,
    /// For each key that has one, the first write that has not failed and whose context matches no answers.
    pub(crate) unmatched: BTreeMap<u32, OpId>,
}

/// The answers of one key up to now.
#[derive(Default)]
struct KeyResponses<'c> {
    /// The latest answer with each context, of each client and of any client.
    latest: HashMap<(&'c Context, Option<u32>), OpId, FxBuildHasher>,
    /// The latest answers whose contexts are clocks, of each client and of any client. The latest is the first.
    clocks: BTreeMap<Option<u32>, VecDeque<(&'c ReportedClock, OpId)>>,
}

/// Sets the sources of every write. If contexts `are_revisions`, one that a write returned stands for that write alone.
pub(crate) fn resolve(
    operations: &mut [Operation],
    carried: &[OperationContexts],
    are_revisions: bool,
) -> ContextMatches {
    let mut events: Vec<(u64, bool, OpId)> = Vec::with_capacity(2 * operations.len());
    for (op, operation) in (0..).map(OpId).zip(operations.iter()) {
        events.push((operation.invoked, false, op));
        let completed = if operation.status == Status::Ok {
            operation.completed
        } else {
            None
        };
        events.extend(completed.map(|completed| (completed, true, op)));
    }
    events.sort_unstable();
    let mut answers: BTreeMap<u32, KeyResponses<'_>> = BTreeMap::new();
    let mut matched = ContextMatches::default();
    let mut written = HashSet::with_hasher(FxBuildHasher);
    for (_, completes, op) in events {
        let OperationContexts {
            sent,
            response,
            is_body_of_write,
            ..
        } = &carried[op.at()];
        // The body of a write went to the client of that write.
        let client = operations[op.at() - usize::from(*is_body_of_write)].client;
        let operation = &mut operations[op.at()];
        let of_key = answers.entry(operation.key).or_default();
        if completes {
            if let Some(context) = response {
                let is_revision = match &operation.action {
                    _ if context.clock().is_some() => false,
                    Action::Read(read) => {
                        read.siblings.len() > 1 && written.contains(&(operation.key, context))
                    }
                    Action::Write(_) => {
                        written.insert((operation.key, context));
                        false
                    }
                };
                matched.may_be_revisions |= is_revision;
                if !(is_revision && are_revisions) {
                    of_key.add(client, context, op);
                }
            }
            continue;
        }
        let Action::Write(write) = &mut operation.action else {
            continue;
        };
        write.context = sent.as_ref().and_then(Context::clock).cloned();
        let Some(sent) = sent.as_ref().filter(|sent| !sent.is_blind()) else {
            continue;
        };
        if let Some(source) = of_key.carrying(client, sent) {
            matched.carried += 1;
            write.sources = with_writes_of_bodies(&[source], carried);
        } else if let Some(sources) = of_key.joining(client, sent) {
            matched.joined += 1;
            write.sources = with_writes_of_bodies(&sources, carried);
        } else if operation.status == Status::Fail {
            write.context = None;
        } else {
            matched.unmatched.entry(operation.key).or_insert(op);
        }
    }
    matched
}

/// Some ordered sources, and the write of each that is the body of one. A store may leave a write out of its own response.
fn with_writes_of_bodies(sources: &[OpId], carried: &[OperationContexts]) -> Sources {
    let mut all = Vec::with_capacity(sources.len());
    for source in sources {
        all.extend(
            carried[source.at()]
                .is_body_of_write
                .then(|| OpId(source.0 - 1)),
        );
        all.push(*source);
    }
    all.dedup();
    all.into()
}

impl<'c> KeyResponses<'c> {
    fn add(&mut self, client: u32, context: &'c Context, op: OpId) {
        for by in [Some(client), None] {
            self.latest.insert((context, by), op);
            if let Some(clock) = context.clock() {
                let clocks = self.clocks.entry(by).or_default();
                clocks.truncate(MAX_JOINED_RESPONSES - 1);
                clocks.push_front((clock, op));
            }
        }
    }

    /// The answer that carried a context.
    fn carrying(&self, client: u32, context: &'c Context) -> Option<OpId> {
        let of = |by| self.latest.get(&(context, by)).copied();
        of(Some(client)).or_else(|| of(None))
    }

    /// The answers whose join is this context.
    fn joining(&self, client: u32, context: &Context) -> Option<Vec<OpId>> {
        let of = |by| join_to(context.clock()?, self.clocks.get(&by)?);
        of(Some(client)).or_else(|| of(None))
    }
}

/// Those of the answers, which come latest first, whose join is `wanted`.
fn join_to(
    wanted: &ReportedClock,
    answers: &VecDeque<(&ReportedClock, OpId)>,
) -> Option<Vec<OpId>> {
    let mut joined = ReportedClock::default();
    let mut sources = Vec::new();
    for (clock, op) in answers {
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
pub(crate) fn join(one: &ReportedClock, other: &ReportedClock) -> ReportedClock {
    let entries = one.entries().iter().chain(other.entries());
    ReportedClock::from_entries(entries.map(|(name, counter)| (name.clone(), *counter)))
}
