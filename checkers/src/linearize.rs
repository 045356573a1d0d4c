//! Searches for one linearization of the operations on any state machine.
//!
//! A *configuration* is a state, the pending operations, and the set of used *optional* operations, whose outcome is unknown.
//! An operation is placed only when one must return (Lowe 2017), and the configuration that has come furthest is extended
//! first. So a valid history costs little more than one pass. The search is complete, since it only leaves out:
//!
//! - orders that delay a read-only operation that is possible;
//! - orders that place equal operations other than by deadline or, if they are optional, by invocation;
//! - configurations in which it is too late for a pending operation, or in which one lacks what no other can supply in time;
//! - configurations that have used more optional operations than an otherwise equal one.
//!
//! An optional operation can cover up a wrong choice, and then be missing much later. So one is used only after the others
//! have made no progress for a while.
//!
//! A search with a *window* lets optional operations expire, so that such a mistake soon stops to matter. An order that it
//! finds is valid, but it is not complete, and gives up when it is stuck.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, BinaryHeap},
    hash::BuildHasher,
};

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;
use smallvec::SmallVec;

use crate::{history::TimeNs, index::number};

/// The limits of the search on one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The number of operations that may be tried, plus the words of configurations that may be
    /// created or examined. A step takes a few nanoseconds.
    pub steps: u64,
    /// The memory that configurations may take, in bytes.
    pub bytes: u64,
}

impl Default for Budget {
    /// A few seconds, and half a gibibyte.
    fn default() -> Self {
        Self {
            steps: 500_000_000,
            bytes: 512 << 20,
        }
    }
}

/// The deadline of an optional operation.
pub(crate) const NEVER: TimeNs = TimeNs::MAX;

/// The usual number of futile extensions before an optional operation is tried.
pub(crate) const MAX_STALLED_STEPS: u64 = 64;

/// The steps without progress after which a search with a window gives up.
const MAX_STUCK: u64 = 10_000_000;

/// An operation that timed out has mostly taken effect soon or never. Searches with a window allow so many operations for that.
const WINDOWS: [usize; 2] = [100, 1_000];

/// The steps that a configuration costs besides its words: hashing, and the queues.
const STEPS_PER_CONFIGURATION: usize = 24;

/// An operation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Item {
    pub(crate) invoked: TimeNs,
    pub(crate) deadline: TimeNs,
    /// Operations of one class have the same transitions. Classes are numbered densely.
    pub(crate) class: u32,
    /// Whether it is placed as soon as it can leave the state as it is. That loses no order if it is read-only.
    pub(crate) is_eager: bool,
}

/// The states after an operation; none if it is impossible.
pub(crate) type Successors = SmallVec<u32, 2>;

/// A state machine with numbered states.
pub(crate) trait Transitions {
    /// The states after an operation. Adds what that has cost to `spent`.
    fn step(&mut self, state: u32, class: u32, spent: &mut Budget) -> Successors;

    /// Whether an operation is impossible in this state and in all that can follow it.
    fn is_too_late(&self, _state: u32, _class: u32) -> bool {
        false
    }

    /// Something that an operation lacks in this state, and that only an operation which supplies it can bring about.
    fn lacks(&self, _state: u32, _class: u32) -> Option<u64> {
        None
    }

    /// Whether an operation may bring about what another lacks.
    fn supplies(&self, _class: u32, _need: u64) -> bool {
        true
    }
}

/// Why a search ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SearchEnd {
    Found,
    Exhausted,
    Steps,
    Memory,
}

/// The longest order that a search has found. Length counts only operations that are not optional.
pub(crate) struct Linearization {
    pub(crate) end: SearchEnd,
    /// The positions of its items, each with the state after it.
    pub(crate) order: Vec<(usize, u32)>,
    /// The items that real time allows next, the most urgent first, without optional ones.
    pub(crate) pending: Vec<usize>,
    /// The item whose deadline no order got past.
    pub(crate) furthest: Option<usize>,
    pub(crate) steps: u64,
}

impl Linearization {
    /// Whether the order has every required item, none twice, and none after one that it precedes in real time.
    pub(crate) fn is_complete_and_timely(&self, items: &[Item]) -> bool {
        let mut placed = vec![false; items.len()];
        let mut now = 0;
        self.order.iter().all(|(at, _)| {
            now = items[*at].invoked.max(now);
            now <= items[*at].deadline && !std::mem::replace(&mut placed[*at], true)
        }) && items
            .iter()
            .zip(placed)
            .all(|(item, placed)| placed || item.deadline == NEVER)
    }
}

/// Operations are referred to by their *rank* in the order of deadlines.
#[derive(Clone, Copy, Default)]
struct Configuration {
    parent: u32,
    /// The operation that led here.
    placed: u32,
    state: u32,
    /// The number of required operations that have been invoked.
    invoked: u32,
    /// The start and the end of its ranks in `LinearizationSearch::pending`.
    pending: (u32, u32),
    /// The start and the end of its bit set in `LinearizationSearch::used`.
    used: (u32, u32),
}

fn slice<T>(arena: &[T], (start, end): (u32, u32)) -> &[T] {
    &arena[start as usize..end as usize]
}

/// Which operations extend a configuration. The stages come in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ExtensionStage {
    /// The one with the earliest deadline.
    Urgent,
    /// Those after which that one is possible.
    Enabling,
    Rest,
}

/// Work to do: the rank of the urgent operation, a stage, and a configuration.
type Queue = BinaryHeap<(u32, Reverse<(ExtensionStage, u32)>)>;

struct LinearizationSearch<'a> {
    machine: &'a mut dyn Transitions,
    /// The operations by rank, the optional ones last.
    items: Vec<Item>,
    /// The required ones in the order of invocation.
    invocations: Vec<u32>,
    /// The optional ones of each class, in the order of invocation, as are the classes.
    optional: Vec<Vec<u32>>,
    configurations: Vec<Configuration>,
    pending: Vec<u32>,
    used: Vec<u64>,
    visited: HashTable<(u32, u32)>,
    /// The extensions by required operations, and by optional ones.
    queues: [Queue; 2],
    /// The length and the end of the longest order.
    best: (u32, u32),
    /// The extensions since it grew.
    stalled: u64,
    /// The steps that were spent when it grew.
    grown_at: u64,
    /// For how many deadlines after its invocation an optional operation may be placed.
    window: Option<usize>,
    spent: Budget,
}

/// Searches from a state. See [`MAX_STALLED_STEPS`].
pub(crate) fn linearize(
    machine: &mut dyn Transitions,
    state: u32,
    items: &[Item],
    budget: Budget,
    max_stalled: u64,
) -> Linearization {
    linearize_within(machine, state, items, budget, max_stalled, None)
}

/// The windows that are worth trying for some operations, the narrowest first.
pub(crate) fn windows(items: &[Item]) -> impl Iterator<Item = usize> + use<> {
    let count = items.len();
    WINDOWS.into_iter().filter(move |window| 2 * window < count)
}

/// Searches like [`linearize`], perhaps with a window.
pub(crate) fn linearize_within(
    machine: &mut dyn Transitions,
    state: u32,
    items: &[Item],
    budget: Budget,
    max_stalled: u64,
    window: Option<usize>,
) -> Linearization {
    let mut positions: Vec<usize> = (0..items.len()).collect();
    positions.sort_by_key(|at| (items[*at].deadline, items[*at].invoked));
    let mut search =
        LinearizationSearch::new(machine, positions.iter().map(|at| items[*at]).collect());
    search.window = window;
    search.add(Configuration {
        state,
        placed: u32::MAX,
        ..Configuration::default()
    });
    let end = search.run(budget, max_stalled);
    let pending = slice(
        &search.pending,
        search.configurations[search.best.1 as usize].pending,
    );
    Linearization {
        end,
        order: search
            .order()
            .map(|(rank, state)| (positions[rank as usize], state))
            .collect(),
        pending: pending
            .iter()
            .map(|rank| positions[*rank as usize])
            .collect(),
        furthest: search
            .configurations
            .iter()
            .filter_map(|at| slice(&search.pending, at.pending).first())
            .max()
            .map(|rank| positions[*rank as usize]),
        steps: search.spent.steps,
    }
}

impl<'a> LinearizationSearch<'a> {
    fn new(machine: &'a mut dyn Transitions, items: Vec<Item>) -> Self {
        let required = number(items.partition_point(|item| item.deadline != NEVER));
        let mut invocations: Vec<u32> = (0..required).collect();
        invocations.sort_by_key(|rank| items[*rank as usize].invoked);
        let mut classes: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        for rank in required..number(items.len()) {
            classes
                .entry(items[rank as usize].class)
                .or_default()
                .push(rank);
        }
        let mut optional: Vec<_> = classes.into_values().collect();
        optional.sort_unstable();
        Self {
            machine,
            items,
            invocations,
            optional,
            configurations: Vec::new(),
            pending: Vec::new(),
            used: Vec::new(),
            visited: HashTable::new(),
            queues: Default::default(),
            best: (0, 0),
            stalled: 0,
            grown_at: 0,
            window: None,
            spent: Budget { steps: 0, bytes: 0 },
        }
    }

    fn run(&mut self, budget: Budget, max_stalled: u64) -> SearchEnd {
        while (self.best.0 as usize) < self.invocations.len() {
            self.stalled += 1;
            let [required, optional] = &self.queues;
            let is_optional = required.is_empty()
                || !optional.is_empty()
                    && self.stalled > max_stalled
                    && self.stalled.is_multiple_of(2);
            let queue = &mut self.queues[usize::from(is_optional)];
            let Some((urgent, Reverse((stage, at)))) = queue.pop() else {
                return SearchEnd::Exhausted;
            };
            match stage {
                ExtensionStage::Urgent => {
                    for queue in &mut self.queues[..=usize::from(!self.optional.is_empty())] {
                        queue.push((urgent, Reverse((ExtensionStage::Enabling, at))));
                    }
                }
                ExtensionStage::Enabling => {
                    queue.push((urgent, Reverse((ExtensionStage::Rest, at))));
                }
                ExtensionStage::Rest => {}
            }
            let from = self.configurations[at as usize];
            for placed in self.candidates(&from, stage, is_optional) {
                for state in self.step(from.state, placed) {
                    let is_due = stage == ExtensionStage::Urgent
                        || self.step(state, urgent).is_empty() == (stage == ExtensionStage::Rest);
                    if is_due && (!is_optional || state != from.state) {
                        self.add(Configuration {
                            parent: at,
                            placed,
                            state,
                            ..from
                        });
                    }
                }
                // The arenas are indexed by 32 bits.
                if self.spent.bytes > budget.bytes.min(8 << 30) {
                    return SearchEnd::Memory;
                } else if self.spent.steps > budget.steps
                    || self.window.is_some() && self.spent.steps > self.grown_at + MAX_STUCK
                {
                    return SearchEnd::Steps;
                }
            }
        }
        SearchEnd::Found
    }

    fn step(&mut self, state: u32, rank: u32) -> Successors {
        self.machine
            .step(state, self.items[rank as usize].class, &mut self.spent)
    }

    /// The number of optional operations that have left the window of a configuration.
    fn expired(&self, of: &Configuration) -> usize {
        let edge = self.window.and_then(|window| {
            (*slice(&self.pending, of.pending).first()? as usize).checked_sub(window)
        });
        edge.map_or(0, |edge| {
            self.items[self.invocations.len()..]
                .partition_point(|item| item.invoked <= self.items[edge].deadline)
        })
    }

    /// The operations that may come next in a stage, one of each class.
    fn candidates(
        &mut self,
        from: &Configuration,
        stage: ExtensionStage,
        is_optional: bool,
    ) -> SmallVec<u32, 32> {
        let pending = slice(&self.pending, from.pending);
        let item = |rank: u32| self.items[rank as usize];
        if stage == ExtensionStage::Urgent {
            return SmallVec::from(&pending[..1]);
        }
        if !is_optional {
            self.spent.steps += (pending.len() * pending.len() / 8) as u64;
            let is_first = |at: &usize| {
                pending[..*at]
                    .iter()
                    .all(|other| item(*other).class != item(pending[*at]).class)
            };
            return (1..pending.len())
                .filter(is_first)
                .map(|at| pending[at])
                .collect();
        }
        let is_invoked = |rank: &u32| item(*rank).invoked <= item(pending[0]).deadline;
        let is_used = |rank: &u32| {
            let bit = *rank as usize - self.invocations.len();
            slice(&self.used, from.used)
                .get(bit / 64)
                .is_some_and(|word| word >> (bit % 64) & 1 == 1)
        };
        if self.window.is_some() {
            let live = (number(self.invocations.len() + self.expired(from))
                ..number(self.items.len()))
                .take_while(is_invoked);
            // Of equal operations, the one that expires first is as good as any.
            let mut classes = BTreeSet::new();
            let unused = live.filter(|rank| !is_used(rank));
            return unused
                .filter(|rank| classes.insert(item(*rank).class))
                .collect();
        }
        let classes =
            &self.optional[..self.optional.partition_point(|class| is_invoked(&class[0]))];
        self.spent.steps += classes.len() as u64;
        // A timed-out operation most likely took effect soon.
        let unused = classes
            .iter()
            .rev()
            .filter_map(|class| class.get(class.partition_point(is_used)));
        unused.copied().filter(is_invoked).collect()
    }

    /// Completes a configuration that still has its parent's operations, and queues it unless it is dominated.
    fn add(&mut self, mut new: Configuration) {
        let start = self.pending.len();
        let words = self.used.len();
        for at in new.pending.0..new.pending.1 {
            let rank = self.pending[at as usize];
            if rank != new.placed && !self.check_absorbed(new.state, rank) {
                self.pending.push(rank);
            }
        }
        while let Some(&rank) = self.invocations.get(new.invoked as usize)
            && self.pending.get(start).is_none_or(|urgent| {
                self.items[rank as usize].invoked <= self.items[*urgent as usize].deadline
            })
        {
            new.invoked += 1;
            if !self.check_absorbed(new.state, rank) {
                let place = start + self.pending[start..].partition_point(|other| *other < rank);
                self.pending.insert(place, rank);
            }
        }
        new.pending = (number(start), number(self.pending.len()));
        if (self.invocations.len()..self.items.len()).contains(&(new.placed as usize)) {
            let bit = new.placed as usize - self.invocations.len();
            self.used
                .extend_from_within(new.used.0 as usize..new.used.1 as usize);
            self.used
                .resize(self.used.len().max(words + bit / 64 + 1), 0);
            self.used[words + bit / 64] |= 1 << (bit % 64);
            new.used = (number(words), number(self.used.len()));
        }
        let size = self.pending.len() - start + 2 * (self.used.len() - words);
        self.spent.steps += (STEPS_PER_CONFIGURATION + size) as u64;
        if !self.visit(&new) {
            self.pending.truncate(start);
            return self.used.truncate(words);
        }
        self.spent.bytes += (3 * size_of::<Configuration>() + 4 * size) as u64;
        let at = number(self.configurations.len());
        let length = new.invoked - (new.pending.1 - new.pending.0);
        self.configurations.push(new);
        if !self.detect_dead_end(&new)
            && let Some(urgent) = self.pending.get(start)
        {
            self.queues[0].push((*urgent, Reverse((ExtensionStage::Urgent, at))));
        }
        if length > self.best.0 {
            (self.best, self.stalled) = ((length, at), 0);
            self.grown_at = self.spent.steps;
        }
    }

    /// Whether some pending operation can never be placed.
    fn detect_dead_end(&mut self, at: &Configuration) -> bool {
        let pending = slice(&self.pending, at.pending);
        let item = |rank: &u32| self.items[*rank as usize];
        let mut compared = 0;
        let is_dead_end = pending.iter().map(item).any(|waiting| {
            let lacks_for_ever = |need| {
                let is_in_time = |other: &Item| other.invoked <= waiting.deadline;
                let later = self.invocations[at.invoked as usize..].iter().map(item);
                let optional = &self.items[self.invocations.len() + self.expired(at)..];
                let mut others = (pending.iter().map(item))
                    .chain(later.take_while(is_in_time))
                    .chain(optional.iter().copied().take_while(is_in_time));
                !others.any(|other| {
                    compared += 1;
                    self.machine.supplies(other.class, need)
                })
            };
            let need = || self.machine.lacks(at.state, waiting.class);
            self.machine.is_too_late(at.state, waiting.class) || need().is_some_and(lacks_for_ever)
        });
        self.spent.steps += compared / 4;
        is_dead_end
    }

    fn check_absorbed(&mut self, state: u32, rank: u32) -> bool {
        self.items[rank as usize].is_eager && self.step(state, rank).contains(&state)
    }

    /// Marks the next configuration as visited. Returns false if one that is at least as good was.
    fn visit(&mut self, new: &Configuration) -> bool {
        let key = |of: &Configuration| (of.state, of.invoked, slice(&self.pending, of.pending));
        let hash = (FxBuildHasher.hash_one(key(new)) >> 32) as u32;
        let widen = |hash: u32| {
            u64::from(hash)
                .wrapping_mul(0x9e37_79b9_7f4a_7c15)
                .rotate_left(26)
        };
        let mut compared = 0;
        let dominates = |(its_hash, at): &(u32, u32)| {
            *its_hash == hash && {
                let old = &self.configurations[*at as usize];
                let fewer = slice(&self.used, old.used);
                let more = slice(&self.used, new.used);
                compared += 1;
                let is_subset = || {
                    let expired = self.expired(new);
                    (expired / 64..fewer.len()).rev().all(|word| {
                        (fewer[word] & !more.get(word).unwrap_or(&0))
                            >> expired.saturating_sub(64 * word)
                            == 0
                    })
                };
                (old.used == new.used || is_subset()) && key(old) == key(new)
            }
        };
        let is_new = self.visited.find(widen(hash), dominates).is_none();
        self.spent.steps += 4 * compared;
        if is_new {
            self.visited.insert_unique(
                widen(hash),
                (hash, number(self.configurations.len())),
                |(hash, _)| widen(*hash),
            );
        }
        is_new
    }

    /// The ranks of the longest order, with their states.
    fn order(&self) -> impl Iterator<Item = (u32, u32)> {
        let mut order = Vec::new();
        let mut next = Some(self.best.1);
        while let Some(at) = next {
            let here = self.configurations[at as usize];
            next = (at > 0).then_some(here.parent);
            let before = next.map_or_else(Configuration::default, |parent| {
                self.configurations[parent as usize]
            });
            let candidates = slice(&self.pending, before.pending)
                .iter()
                .chain(slice(&self.invocations, (before.invoked, here.invoked)));
            let absorbed = candidates.filter(|rank| {
                **rank != here.placed
                    && slice(&self.pending, here.pending)
                        .binary_search(rank)
                        .is_err()
            });
            order.extend(
                absorbed
                    .rev()
                    .chain(next.and(Some(&here.placed)))
                    .map(|rank| (*rank, here.state)),
            );
        }
        order.into_iter().rev()
    }
}
