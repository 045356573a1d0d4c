//! What must hold for one log of messages; [`logs`](super::logs) says what that is.

use std::{collections::BTreeMap, ops::Range};

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

use super::{
    CollectionFinding, CollectionHistory, CollectionOperation, identities::Identities, tries::Tries,
};
use crate::{
    history::{Data, OpId, TimeNs},
    index::number,
    raw_json::Raw,
    sorting::Order,
    verdict::Invariant,
};

/// The messages of all logs.
#[derive(Default)]
pub(super) struct Messages {
    numbers: Identities,
    /// By their numbers.
    all: Vec<FirstAppearance>,
    /// How many messages operations have observed so far.
    observed: u64,
}

/// Where a message first appeared.
struct FirstAppearance {
    log: u32,
    /// Its place among the messages of that log.
    place: u32,
    /// Whether anybody has sent it, to any log.
    is_sent: bool,
    value: Data,
}

/// A log, and what operations have shown of it.
pub(super) struct Log {
    number: u32,
    /// Every message, in the order in which they first appeared.
    messages: Vec<LogMessage>,
    /// The places of those that first appeared in another log, by their numbers.
    strangers: HashMap<u32, u32, FxBuildHasher>,
    /// Operations that showed something, in the order of their invocation.
    observations: Vec<LogObservation>,
    /// What they showed: offsets, each with the place of its message.
    items: Vec<(u64, u32)>,
    /// The positions in `observations` of each node's final polls.
    finals: BTreeMap<u32, Vec<usize>>,
    /// What is known in the end, in the order of offsets.
    offsets: Vec<Offset>,
    /// When each offset was known, in order.
    times: Vec<TimeNs>,
}

/// What is known of a message.
#[derive(Default)]
struct LogMessage {
    /// Its number among those of all logs.
    number: u32,
    /// The requests to send it.
    sent: Tries,
    /// The offsets at which it was shown, in order, each with the first operation that showed it there.
    offsets: smallvec::SmallVec<(u64, OpId), 1>,
}

/// What an operation shows of a log.
struct LogObservation {
    op: OpId,
    completed: TimeNs,
    /// The positions of its items.
    items: Range<usize>,
    /// The number of items that were shown before, of any log.
    before: u64,
    /// `None` for a request to send.
    poll: Option<Poll>,
}

/// Where a poll was asked to begin, if that is known.
struct Poll {
    from: Option<u64>,
}

/// The polls of a node after all faults had healed.
#[derive(Clone, Copy)]
pub(super) struct FinalPolls {
    /// When the first one began.
    pub(super) began: TimeNs,
    pub(super) last: OpId,
    /// Whether one of them does not say which logs it was asked for: then it was all, from their beginning.
    pub(super) of_all: bool,
}

/// What the final polls of a node say of a log.
#[derive(Default)]
pub(super) struct Coverage {
    /// From which offset to which they show everything that there is, in order and apart from each other.
    covered: Vec<(u64, u64)>,
    /// The offsets that they returned, in order.
    returned: Vec<u64>,
}

impl Coverage {
    /// Puts what is covered in order, and joins what overlaps or adjoins.
    fn join(&mut self) {
        self.covered.retain(|(from, end)| from <= end);
        self.covered.order();
        self.covered.dedup_by(|(from, end), (_, before)| {
            let adjoins = *from <= before.saturating_add(1);
            if adjoins {
                *before = (*end).max(*before);
            }
            adjoins
        });
    }

    fn covers(&self, at: u64) -> bool {
        let begun = self.covered.partition_point(|(from, _)| *from <= at);
        begun > 0 && at <= self.covered[begun - 1].1
    }
}

/// The message at an offset.
struct Offset {
    at: u64,
    /// Its place among the messages of the log.
    message: usize,
    /// When it was first known, and by which operation.
    known: TimeNs,
    observed_by: OpId,
}

/// A violation, with its proof.
type Proof = (Vec<OpId>, CollectionFinding);

/// Tests of one invariant.
#[derive(Default)]
pub(super) struct InvariantTests {
    /// How many there were, and how many failed.
    pub(super) counts: (u64, u64),
    /// The first failure, with its place in the history.
    first: Option<(u64, Proof)>,
}

impl InvariantTests {
    fn test(&mut self, place: u64, is_broken: bool, proof: impl FnOnce() -> Proof) {
        self.counts.0 += 1;
        if is_broken {
            self.counts.1 += 1;
            if self.first.as_ref().is_none_or(|(first, _)| place < *first) {
                self.first = Some((place, proof()));
            }
        }
    }

    /// Adds the tests of the same invariant on a later log.
    pub(super) fn add(&mut self, other: Self) {
        self.counts.0 += other.counts.0;
        self.counts.1 += other.counts.1;
        let firsts = self.first.take().into_iter().chain(other.first);
        self.first = firsts.min_by_key(|(place, _)| *place);
    }

    pub(super) fn proof(self) -> Option<Proof> {
        self.first.map(|(_, proof)| proof)
    }
}

impl Log {
    pub(super) fn new(number: u32) -> Self {
        Self {
            number,
            messages: Vec::new(),
            strangers: HashMap::default(),
            observations: Vec::new(),
            items: Vec::new(),
            finals: BTreeMap::new(),
            offsets: Vec::new(),
            times: Vec::new(),
        }
    }

    /// The place of a message, which is added if it is new here.
    fn place(&mut self, text: Raw<'_>, all: &mut Messages) -> u32 {
        let value = text.to_json();
        let next = number(self.messages.len());
        let number = all.numbers.number(&value);
        let place = match all.all.get(number as usize) {
            Some(origin) if origin.log == self.number => origin.place,
            Some(_) => *self.strangers.entry(number).or_insert(next),
            None => {
                all.all.push(FirstAppearance {
                    log: self.number,
                    place: next,
                    is_sent: false,
                    value: value.into(),
                });
                next
            }
        };
        if place == next {
            self.messages.push(LogMessage {
                number,
                ..LogMessage::default()
            });
        }
        place
    }

    /// Takes in a request to send a message.
    pub(super) fn send(
        &mut self,
        (op, operation): (OpId, &CollectionOperation),
        text: Raw<'_>,
        all: &mut Messages,
    ) {
        let place = self.place(text, all);
        let message = &mut self.messages[place as usize];
        message.sent.push(op, operation);
        all.all[message.number as usize].is_sent = true;
        if let Some(completed) = operation.acknowledged() {
            self.items
                .push((operation.action.response.as_u64().unwrap_or(0), place));
            self.observe((op, completed), None, all);
        }
    }

    /// Takes in what an answered poll returned of this log, where it was asked to begin, and its node if it is a final one.
    pub(super) fn poll<'t>(
        &mut self,
        (op, completed): (OpId, TimeNs),
        (from, final_at): (Option<u64>, Option<u32>),
        returned: impl Iterator<Item = (u64, Raw<'t>)>,
        all: &mut Messages,
    ) {
        if let Some(node) = final_at {
            self.finals
                .entry(node)
                .or_default()
                .push(self.observations.len());
        }
        for (offset, text) in returned {
            let place = self.place(text, all);
            self.items.push((offset, place));
        }
        self.observe((op, completed), Some(Poll { from }), all);
    }

    /// Notes the operation that showed the items since the last one.
    fn observe(&mut self, (op, completed): (OpId, TimeNs), poll: Option<Poll>, all: &mut Messages) {
        let items = self.observations.last().map_or(0, |last| last.items.end)..self.items.len();
        let before = all.observed;
        all.observed += items.len() as u64;
        self.observations.push(LogObservation {
            op,
            completed,
            items,
            before,
            poll,
        });
    }

    /// Tests everything but the final polls. `regular`: also the order of what was sent.
    pub(super) fn check(
        &mut self,
        history: &CollectionHistory,
        all: &Messages,
        regular: bool,
    ) -> Vec<(Invariant, InvariantTests)> {
        let stable = self.settle(all);
        let mut tests = vec![
            (Invariant::NoThinAir, self.origins(all)),
            (Invariant::MonotonicWrites, self.order_of_senders(history)),
            (Invariant::StableOffsets, stable),
            (Invariant::CompletePolls, self.polls()),
            (Invariant::NoRepeatedElement, self.repeated()),
        ];
        if regular {
            tests.push((Invariant::RegularReads, self.order(history)));
        }
        tests
    }

    /// Checks where the messages come from that polls returned.
    fn origins(&self, all: &Messages) -> InvariantTests {
        let mut tests = InvariantTests::default();
        for observation in self
            .observations
            .iter()
            .filter(|observation| observation.poll.is_some())
        {
            for (place, (_, message)) in
                (observation.before..).zip(&self.items[observation.items.clone()])
            {
                let LogMessage { number, sent, .. } = &self.messages[*message as usize];
                tests.test(place, sent.by(observation.completed) == 0, || {
                    let op = observation.op;
                    let sent = sent.all.first().copied();
                    let element = all.all[*number as usize].value.clone();
                    let evidence = sent.into_iter().chain([op]).collect();
                    (
                        evidence,
                        CollectionFinding::FromNowhere { op, element, sent },
                    )
                });
            }
        }
        tests
    }

    /// Finds the message at each offset. Another one at the same offset is a violation. What nobody has ever sent is left
    /// out.
    fn settle(&mut self, all: &Messages) -> InvariantTests {
        let mut tests = InvariantTests::default();
        let observations = self.observations.iter().enumerate();
        let items = observations.flat_map(|(at, observation)| {
            let items = (observation.before..).zip(&self.items[observation.items.clone()]);
            items.map(move |(place, (offset, message))| (*offset, place, *message as usize, at))
        });
        let items = items
            .filter(|(_, _, message, _)| all.all[self.messages[*message].number as usize].is_sent);
        let mut items: Vec<_> = items.collect();
        // Places grow, so those with the same offset stay in order.
        items.sort_by_key(|(offset, ..)| *offset);
        for (offset, place, message, at) in items {
            let LogObservation { op, completed, .. } = self.observations[at];
            let offsets = &mut self.messages[message].offsets;
            if offsets.last().is_none_or(|(last, _)| *last != offset) {
                offsets.push((offset, op));
            }
            let known = self.offsets.last_mut();
            if let Some(known) = known.filter(|known| known.at == offset) {
                let ops = [known.observed_by, op];
                tests.test(place, known.message != message, || {
                    (ops.to_vec(), CollectionFinding::TwoMessages { ops, offset })
                });
                if completed < known.known {
                    (known.known, known.observed_by) = (completed, op);
                }
                continue;
            }
            tests.counts.0 += 1;
            self.offsets.push(Offset {
                at: offset,
                message,
                known: completed,
                observed_by: op,
            });
        }
        self.times = self.offsets.iter().map(|offset| offset.known).collect();
        self.times.sort_unstable();
        tests
    }

    /// The first known offset from this one on.
    fn next(&self, from: u64) -> Option<&Offset> {
        let before = self.offsets.partition_point(|known| known.at < from);
        self.offsets.get(before)
    }

    /// Polls begin where they were asked to, and skip nothing.
    fn polls(&self) -> InvariantTests {
        let mut tests = InvariantTests::default();
        for observation in &self.observations {
            let Some(poll) = &observation.poll else {
                continue;
            };
            let op = observation.op;
            let items = &self.items[observation.items.clone()];
            // Other tools do not always record where a poll was to begin.
            let first = items.first().map(|(offset, _)| *offset);
            let mut next = poll.from.or(first).unwrap_or(0);
            for (place, (offset, _)) in (observation.before..).zip(items) {
                let offset = *offset;
                let skipped = (next < offset).then(|| self.next(next)).flatten();
                let skipped = skipped.filter(|skipped| skipped.at < offset);
                let comes_later = |skipped: &Offset| items.iter().any(|(at, _)| *at == skipped.at);
                tests.test(
                    place,
                    offset < next || skipped.is_some(),
                    || match skipped {
                        None => (vec![op], CollectionFinding::WentBack { poll: op, offset }),
                        Some(skipped) if comes_later(skipped) => {
                            let offset = skipped.at;
                            (vec![op], CollectionFinding::WentBack { poll: op, offset })
                        }
                        Some(skipped) => {
                            let finding = CollectionFinding::Skipped {
                                poll: op,
                                offset: skipped.at,
                                observed_by: skipped.observed_by,
                            };
                            (vec![skipped.observed_by, op], finding)
                        }
                    },
                );
                next = offset.saturating_add(1);
            }
        }
        tests
    }

    /// No message is at more offsets than it was sent.
    fn repeated(&self) -> InvariantTests {
        let mut tests = InvariantTests::default();
        for LogMessage { sent, offsets, .. } in &self.messages {
            if offsets.is_empty() {
                continue;
            }
            let possible = sent.possible();
            let is_broken = offsets.len() > possible.max(1);
            tests.test(self.number.into(), is_broken, || {
                let mut observers: Vec<OpId> = offsets.iter().map(|(_, op)| *op).collect();
                observers.sort_unstable();
                let op = observers[observers.len() - 1];
                let write = sent.all.first().copied();
                let finding = CollectionFinding::Repeated {
                    op,
                    write: write.unwrap_or(op),
                    sent: possible,
                };
                (sent.all.iter().copied().chain(observers).collect(), finding)
            });
        }
        tests
    }

    /// Compares each message with the previous one that its client sent through the same node.
    fn order_of_senders(&self, history: &CollectionHistory) -> InvariantTests {
        let mut tests = InvariantTests::default();
        let mut previous = BTreeMap::new();
        for observation in self
            .observations
            .iter()
            .filter(|observation| observation.poll.is_none())
        {
            let later = &history.operations[observation.op.at()];
            let offset = self.items[observation.items.start].0;
            let before = previous.insert((later.client, later.node), (observation, offset));
            if let Some((earlier, greatest)) =
                before.filter(|(earlier, _)| earlier.completed < later.invoked)
            {
                let earlier = earlier.op;
                let later = observation.op;
                tests.test(observation.before, greatest > offset, || {
                    (
                        vec![earlier, later],
                        CollectionFinding::OutOfOrder { earlier, later },
                    )
                });
            }
        }
        tests
    }

    /// Compares each message with the one of the largest offset that was acknowledged before it was sent.
    fn order(&self, history: &CollectionHistory) -> InvariantTests {
        let sends = self
            .observations
            .iter()
            .filter(|observation| observation.poll.is_none());
        let sends = sends.map(|observation| (observation, self.items[observation.items.start].0));
        let begun = sends.clone().map(|(observation, offset)| {
            let invoked = history.operations[observation.op.at()].invoked;
            (invoked, observation.op, offset)
        });
        let done =
            sends.map(|(observation, offset)| (observation.completed, offset, observation.op));
        let mut begun: Vec<_> = begun.collect();
        let mut done: Vec<_> = done.collect();
        begun.order();
        done.order();
        let mut done = done.into_iter().peekable();
        let mut greatest: Option<(u64, OpId)> = None;
        let mut tests = InvariantTests::default();
        for (invoked, later, offset) in begun {
            while let Some((_, offset, op)) = done.next_if(|(at, ..)| *at < invoked) {
                greatest = greatest.max(Some((offset, op)));
            }
            if let Some((greatest, earlier)) = greatest {
                tests.test(self.number.into(), greatest > offset, || {
                    (
                        vec![earlier, later],
                        CollectionFinding::OutOfOrder { earlier, later },
                    )
                });
            }
        }
        tests
    }

    /// What the final polls of a node say of this log.
    pub(super) fn coverage(&self, node: u32, polls: FinalPolls) -> Coverage {
        let mut coverage = Coverage::default();
        let Some(of_node) = self.finals.get(&node) else {
            coverage
                .covered
                .extend(polls.of_all.then_some((0, u64::MAX)));
            return coverage;
        };
        for observation in of_node.iter().map(|at| &self.observations[*at]) {
            let offsets = self.items[observation.items.clone()]
                .iter()
                .map(|(at, _)| *at);
            // A poll may end anywhere, but one that returns nothing says that there is nothing.
            let end = offsets.clone().max().unwrap_or(u64::MAX);
            let from = observation.poll.as_ref().and_then(|poll| poll.from);
            let from = from.or_else(|| offsets.clone().min()).unwrap_or(0);
            coverage.covered.push((from, end));
            coverage.returned.extend(offsets);
        }
        coverage.join();
        coverage.returned.sort_unstable();
        coverage.returned.dedup();
        coverage
    }

    /// How many offsets were known before the final polls of a node began, of those that these polls cover, and how many
    /// they lack.
    pub(super) fn lacking(&self, began: TimeNs, coverage: &Coverage) -> (u64, u64) {
        let known = coverage.covered.iter().map(|(from, end)| {
            let start = self.offsets.partition_point(|known| known.at < *from);
            let covered = &self.offsets[start..];
            let covered = &covered[..covered.partition_point(|known| known.at <= *end)];
            if covered.len() == self.offsets.len() {
                self.times.partition_point(|known| *known < began)
            } else {
                let known = covered.iter().filter(|known| known.known < began);
                known.count()
            }
        });
        let known: usize = known.sum();
        let mut rest = &self.offsets[..];
        let returned = coverage.returned.iter().filter(|returned| {
            // Most polls return everything, so the next one is near.
            let next = rest.iter().take(8).position(|one| one.at >= **returned);
            let search = || rest.partition_point(|one| one.at < **returned);
            rest = &rest[next.unwrap_or_else(search)..];
            let found = rest.first().filter(|one| one.at == **returned);
            found.is_some_and(|one| one.known < began && coverage.covers(one.at))
        });
        let returned = returned.count();
        (known as u64, (known - returned) as u64)
    }

    /// An acknowledged message whose loss none of the final polls would have shown.
    pub(super) fn unread(&self, coverage: Vec<Coverage>) -> Option<OpId> {
        let covered = coverage
            .into_iter()
            .flat_map(|coverage| coverage.covered)
            .collect();
        let mut all = Coverage {
            covered,
            returned: Vec::new(),
        };
        all.join();
        let sends = self
            .observations
            .iter()
            .filter(|observation| observation.poll.is_none());
        let mut sends =
            sends.map(|observation| (observation.op, self.items[observation.items.start].0));
        let unread = sends.find(|(_, offset)| !all.covers(*offset));
        unread.map(|(op, _)| op)
    }

    /// The proof that the final polls of a node lack something.
    pub(super) fn missing(
        &self,
        coverage: &Coverage,
        (node, polls): (u32, FinalPolls),
        history: &CollectionHistory,
    ) -> Option<Proof> {
        let of_log = self.finals.get(&node).and_then(|finals| finals.last());
        let read = of_log.map_or(polls.last, |last| self.observations[*last].op);
        let due = |known: &&Offset| known.known < polls.began && coverage.covers(known.at);
        let mut due = self.offsets.iter().filter(due);
        let missing = due.find(|known| coverage.returned.binary_search(&known.at).is_err())?;
        let sent = &self.messages[missing.message].sent.all;
        let of_offset = |op: &&OpId| {
            let operation = &history.operations[op.at()];
            operation.action.response.as_u64() == Some(missing.at)
        };
        let write = sent.iter().find(of_offset).or(sent.first());
        let write = write.copied().unwrap_or(missing.observed_by);
        let seen_by = (missing.observed_by != write).then_some(missing.observed_by);
        let finding = CollectionFinding::Missing {
            read,
            write,
            seen_by,
        };
        Some((vec![write, missing.observed_by, read], finding))
    }
}
