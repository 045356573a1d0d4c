//! An oracle for sibling sets: replicas that store every known event and every live value
//! explicitly.

use std::collections::{BTreeMap, BTreeSet};

use super::histories::{ActorEvent, event, events, relation};
use super::{ACTORS, BrokenLaw, Law, LawResult, hold, semilattice, serde_round_trip};
use crate::{Actor, Causality, ClockError, DvvSet, VersionVector};

/// The number of replicas in a simulation. With three, a write can reach a replica through another
/// one.
pub const REPLICAS: usize = 3;

/// Siblings whose values are the numbers of the steps that wrote them.
type StepSiblings = DvvSet<usize>;

/// The operations of [`DvvSet`] under test.
#[derive(Debug, Clone, Copy)]
pub struct DvvOperations {
    /// [`DvvSet::sync`].
    pub sync: fn(&StepSiblings, &StepSiblings) -> StepSiblings,
    /// [`DvvSet::discard`].
    pub discard: fn(&StepSiblings, &VersionVector) -> StepSiblings,
    /// [`DvvSet::event`].
    pub event: fn(&StepSiblings, &Actor, usize, &VersionVector) -> Result<StepSiblings, ClockError>,
    /// [`DvvSet::compare`].
    pub compare: fn(&StepSiblings, &StepSiblings) -> Causality,
}

impl DvvOperations {
    /// The real operations.
    pub const REAL: Self = Self {
        sync: DvvSet::sync,
        discard: DvvSet::discard,
        event: DvvSet::event,
        compare: DvvSet::compare,
    };
}

/// One step of a simulated store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreStep {
    /// The replica coordinates a client's write.
    Write {
        /// The coordinator.
        replica: usize,
        /// The context that the client sends.
        context: ContextSource,
    },
    /// The replica merges the state of another one.
    Sync {
        /// The replica that merges.
        replica: usize,
        /// The replica whose state it gets.
        from: usize,
    },
    /// The replica drops what a context covers.
    Discard {
        /// The replica.
        replica: usize,
        /// The context.
        context: ContextSource,
    },
    /// A client reads at the replica and keeps the context for later.
    Keep {
        /// The replica.
        replica: usize,
    },
}

/// Where a context comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContextSource {
    /// No context.
    Blind,
    /// The context of a new read at this replica.
    Read(usize),
    /// The context that was kept last, which may be outdated by now.
    Kept,
}

impl From<u8> for StoreStep {
    /// Every byte is a valid step, so each mutation by the fuzzer is another simulation.
    fn from(byte: u8) -> Self {
        let byte = usize::from(byte);
        let kind = byte % 4;
        let replica = byte / 4 % 3;
        let other = byte / 12 % 5;
        let context = match other {
            0 => ContextSource::Blind,
            1 => ContextSource::Kept,
            at => ContextSource::Read(at - 2),
        };
        match kind {
            0 => Self::Write { replica, context },
            1 => Self::Sync {
                replica,
                from: other % REPLICAS,
            },
            2 => Self::Discard { replica, context },
            _ => Self::Keep { replica },
        }
    }
}

/// A replica by definition: explicit sets of known events and live values.
#[derive(Debug, Clone, Default)]
struct ModelReplica {
    known: BTreeSet<ActorEvent>,
    live: BTreeMap<ActorEvent, usize>,
}

impl ModelReplica {
    fn write(&mut self, coordinator: usize, value: usize, context: &BTreeSet<ActorEvent>) {
        self.known.extend(context);
        self.discard(context);
        let last = self
            .known
            .range((coordinator, 0)..=(coordinator, u64::MAX))
            .next_back();
        let dot = (coordinator, last.map_or(0, |event| event.1) + 1);
        self.known.insert(dot);
        self.live.insert(dot, value);
    }

    fn discard(&mut self, context: &BTreeSet<ActorEvent>) {
        self.live.retain(|dot, _| !context.contains(dot));
    }

    fn sync(&mut self, other: &Self) {
        let (known, live) = (&self.known, &other.live);
        let news = live.iter().filter(|(dot, _)| !known.contains(*dot));
        let news: Vec<_> = news.map(|(dot, value)| (*dot, *value)).collect();
        self.live
            .retain(|dot, _| live.contains_key(dot) || !other.known.contains(dot));
        self.live.extend(news);
        self.known.extend(&other.known);
    }

    /// Compares two replicas by inclusion of their known events and of their superseded events.
    fn compare(&self, other: &Self) -> Causality {
        let below = |l: &Self, r: &Self| {
            let superseded = |event: &ActorEvent| !l.live.contains_key(event);
            let mut dead = l.known.iter().filter(|event| superseded(event));
            l.known.is_subset(&r.known) && dead.all(|event| !r.live.contains_key(event))
        };
        relation(below(self, other), below(other, self))
    }

    /// Checks that the set under test represents the same state as this replica.
    fn agree(&self, set: &StepSiblings, steps: &[StoreStep]) -> LawResult {
        let witness = || format!("{set:?} instead of {self:?} after {steps:?}");
        let known = events(&set.join()).eq(self.known.iter().copied());
        hold(Law::KnownEvents, known, witness)?;
        let counted = set.len() == self.live.len() && set.is_empty() == self.live.is_empty();
        // The dots are distinct, so if the counts agree and every value is live, the set has all
        // live values.
        let live = set
            .values()
            .all(|(dot, value)| self.live.get(&event(&dot)) == Some(value));
        hold(Law::LiveValues, counted && live, witness)
    }
}

/// Runs the steps on three replicas, with the operations under test and by definition, and checks
/// that both agree after each step. At the end, the three states must form a semilattice under
/// `sync`.
///
/// # Errors
///
/// [`Law::KnownEvents`], [`Law::LiveValues`], [`Law::Inclusion`], or what [`semilattice`] and
/// [`serde_round_trip`] report.
pub fn simulation(steps: &[StoreStep], operations: &DvvOperations) -> LawResult {
    let mut store = ModelStore::default();
    for (value, step) in steps.iter().enumerate() {
        let taken = &steps[..=value];
        if let Some(at) = store
            .take(*step, value, operations)
            .map_err(|error| BrokenLaw {
                law: Law::LiveValues,
                witness: format!("{error} after {taken:?}"),
            })?
        {
            store.replicas[at].agree(&store.sets[at], taken)?;
        }
    }
    let ModelStore { sets, replicas, .. } = &store;
    semilattice(&sets[0], &sets[1], &sets[2], operations.sync)?;
    for (l, r) in [(0, 1), (1, 2), (2, 0)] {
        let found = (operations.compare)(&sets[l], &sets[r]);
        let expected = replicas[l].compare(&replicas[r]);
        hold(Law::Inclusion, found == expected, || {
            format!(
                "{:?} against {:?} is {expected:?}, not {found:?}",
                sets[l], sets[r]
            )
        })?;
    }
    serde_round_trip(&sets[0])
}

/// The simulated store in two forms: the sets under test, and replicas by definition.
#[derive(Default)]
struct ModelStore {
    sets: [StepSiblings; REPLICAS],
    replicas: [ModelReplica; REPLICAS],
    kept: Context,
}

/// A context in two forms: the version vector that is passed on, and the events that it represents.
type Context = (VersionVector, BTreeSet<ActorEvent>);

impl ModelStore {
    /// Takes one step and returns the replica that it changed.
    fn take(
        &mut self,
        step: StoreStep,
        value: usize,
        operations: &DvvOperations,
    ) -> Result<Option<usize>, ClockError> {
        match step {
            StoreStep::Write { replica, context } => {
                let (context, seen) = self.context(context);
                let actor = Actor::from(ACTORS[replica]);
                let set = &mut self.sets[replica];
                *set = (operations.event)(set, &actor, value, &context)?;
                self.replicas[replica].write(replica, value, &seen);
                Ok(Some(replica))
            }
            StoreStep::Sync { replica, from } => {
                self.sets[replica] = (operations.sync)(&self.sets[replica], &self.sets[from]);
                if let Ok([into, from]) = self.replicas.get_disjoint_mut([replica, from]) {
                    into.sync(from);
                }
                Ok(Some(replica))
            }
            StoreStep::Discard { replica, context } => {
                let (context, seen) = self.context(context);
                self.sets[replica] = (operations.discard)(&self.sets[replica], &context);
                self.replicas[replica].discard(&seen);
                Ok(Some(replica))
            }
            StoreStep::Keep { replica } => {
                self.kept = self.context(ContextSource::Read(replica));
                Ok(None)
            }
        }
    }

    fn context(&self, source: ContextSource) -> Context {
        match source {
            ContextSource::Blind => Context::default(),
            ContextSource::Read(at) => (self.sets[at].join(), self.replicas[at].known.clone()),
            ContextSource::Kept => self.kept.clone(),
        }
    }
}
