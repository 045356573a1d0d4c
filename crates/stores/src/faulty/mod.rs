//! How a planted bug changes a correct store. The bugs themselves are rows of the registry.

mod clocks;
mod dots;
mod steps;

use sibcheck_clocks::{DvvSet, VectorClock};

use super::{
    DotCounter, DottedRules, ReplicaRules, Sibling, Siblings, Stamp, Version, VersionedRules,
    dotted::{advance, dot_after},
    dynamo::{ActorNames, Rules},
    safeguards::Safeguard,
};
use steps::{
    advance_first_parent, advance_server_entry, append, keep_the_arrival, one_of_each_value, union,
};

/// What a planted bug changes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Mutation {
    Nothing,
    /// Replaces a step that handles values.
    Replace(FaultyStep),
    /// Changes the rules of a Dynamo-style node.
    Reconfigure(fn(&mut Rules<()>)),
    /// Omits a safeguard.
    Omit(Safeguard),
}

/// A wrong step of a store of siblings. Steps are generic over the value, so a row cannot hold the function itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultyStep {
    LastWriterWins,
    ServerIdClock,
    NeverSupersede,
    ReconcileOneParent,
    DotFromContext,
    WallClockDots,
    OverwriteOnMerge,
    MergeEqualValues,
    AckBeforeDurable,
    SloppyQuorums,
    BlindWriteDropped,
    CounterRestarts,
    SharedClientId,
    ClockPruned,
    PruningHidesConflict,
    AdvanceOnReplication,
    ResolverKeepsDominated,
    OneSidedComparison,
    EqualDominates,
    SiblingExplosion,
    ExplosionOnReplication,
    SkewedDots,
    SharedActor,
    ConflictEmptiesKey,
    MergeKeepsRemoved,
    BlindPutReplaces,
    SiblingsCapped,
    StaleWriteDropped,
    DuplicateSibling,
    CounterWraps,
    ValueOfOtherKey,
    ContextOmitsDot,
    ContextCoversUnseen,
}

impl Mutation {
    /// Whether it replaces this step.
    pub(crate) fn is(self, step: FaultyStep) -> bool {
        self.step() == Some(step)
    }

    const fn step(self) -> Option<FaultyStep> {
        match self {
            Self::Replace(step) => Some(step),
            _ => None,
        }
    }

    /// The safeguard that a node omits.
    pub(crate) const fn omitted(self) -> Option<Safeguard> {
        match self {
            Self::Omit(safeguard) => Some(safeguard),
            _ => None,
        }
    }

    /// The rules of a Dynamo-style node.
    pub(crate) fn dynamo<V: Clone>(self) -> Rules<V> {
        let mut rules = Rules::default();
        if let Self::Reconfigure(change) = self {
            change(&mut rules);
        }
        if self.omitted() == Some(Safeguard::NewNameAfterReaping) {
            rules.names = ActorNames::Kept;
        }
        let Rules {
            enough,
            merge: _,
            durable,
            hints,
            views,
            trees,
            reaping,
            disks,
            names,
        } = rules;
        let merge = match self.step() {
            Some(FaultyStep::OverwriteOnMerge) => {
                |_: &DvvSet<V>, theirs: &DvvSet<V>| theirs.clone()
            }
            _ => DvvSet::sync,
        };
        Rules {
            enough,
            merge,
            durable,
            hints,
            views,
            trees,
            reaping,
            disks,
            names,
        }
    }

    /// The rules of a vector clock store.
    pub(crate) fn versioned<V: Clone>(self) -> VersionedRules<V> {
        let correct = VersionedRules::default();
        match self.step() {
            Some(FaultyStep::LastWriterWins) => VersionedRules {
                admit: |_, value, stamp| vec![Sibling { value, stamp }].into(),
                merge: keep_the_arrival,
                ..correct
            },
            Some(FaultyStep::ServerIdClock) => VersionedRules {
                advance: advance_server_entry,
                ..correct
            },
            Some(FaultyStep::NeverSupersede) => VersionedRules {
                admit: append,
                merge: union,
                ..correct
            },
            Some(FaultyStep::ReconcileOneParent) => VersionedRules {
                advance: advance_first_parent,
                ..correct
            },
            Some(FaultyStep::BlindWriteDropped) => VersionedRules {
                advance: clocks::advance_from_context,
                admit: |present, value, stamp| {
                    present.merge(&vec![Sibling { value, stamp }].into())
                },
                ..correct
            },
            Some(FaultyStep::CounterRestarts) => VersionedRules {
                advance: clocks::advance_from_context,
                ..correct
            },
            Some(FaultyStep::SharedClientId) => VersionedRules {
                advance: clocks::advance_shared_id,
                ..correct
            },
            Some(FaultyStep::ClockPruned) => VersionedRules {
                advance: clocks::advance_and_prune,
                ..correct
            },
            Some(FaultyStep::PruningHidesConflict) => VersionedRules {
                merge: clocks::merge_pruned,
                ..correct
            },
            Some(FaultyStep::AdvanceOnReplication) => VersionedRules {
                merge: clocks::merge_and_advance,
                ..correct
            },
            Some(FaultyStep::ResolverKeepsDominated) => VersionedRules {
                merge: union,
                ..correct
            },
            Some(FaultyStep::OneSidedComparison) => VersionedRules {
                admit: clocks::admit_one_sided,
                ..correct
            },
            Some(FaultyStep::EqualDominates) => VersionedRules {
                merge: clocks::merge_dropping_equal,
                ..correct
            },
            _ => correct,
        }
    }

    /// The rules of a dotted store.
    pub(crate) fn dotted<V: Clone + PartialEq>(self) -> DottedRules<V> {
        let correct = DottedRules::default();
        match self.step() {
            Some(FaultyStep::DotFromContext) => DottedRules {
                advance: |node, context, _| dot_after(node, context, context.get(node.as_str())),
                ..correct
            },
            Some(FaultyStep::WallClockDots) => DottedRules {
                counter: DotCounter::WallClock,
                ..correct
            },
            Some(FaultyStep::OverwriteOnMerge) => DottedRules {
                merge: |_, arrived| arrived.clone(),
                ..correct
            },
            Some(FaultyStep::MergeEqualValues) => DottedRules {
                admit: |present, value, stamp| one_of_each_value(&present.with(value, stamp)),
                merge: |present, arrived| one_of_each_value(&present.merge(arrived)),
                ..correct
            },
            Some(FaultyStep::SiblingExplosion) => DottedRules {
                advance: dots::advance_with_own_entry,
                ..correct
            },
            Some(FaultyStep::ExplosionOnReplication) => DottedRules {
                merge: dots::merge_without_pasts,
                ..correct
            },
            Some(FaultyStep::SkewedDots) => DottedRules {
                merge: dots::merge_dropping_skewed,
                ..Self::Replace(FaultyStep::DotFromContext).dotted()
            },
            Some(FaultyStep::SharedActor) => DottedRules {
                advance: |_, context, present| advance(&"node".into(), context, present),
                ..correct
            },
            Some(FaultyStep::ConflictEmptiesKey) => DottedRules {
                merge: |present, arrived| match present.merge(arrived) {
                    merged if merged.len() > present.len().max(1) => Siblings::default(),
                    merged => merged,
                },
                ..correct
            },
            Some(FaultyStep::MergeKeepsRemoved) => DottedRules {
                merge: union,
                ..correct
            },
            Some(FaultyStep::BlindPutReplaces) => DottedRules {
                admit: dots::admit_blind_alone,
                ..correct
            },
            Some(FaultyStep::SiblingsCapped) => DottedRules {
                admit: |present, value, stamp| dots::capped(present.with(value, stamp)),
                merge: |present, arrived| dots::capped(present.merge(arrived)),
                ..correct
            },
            Some(FaultyStep::StaleWriteDropped) => DottedRules {
                admit: dots::admit_unless_stale,
                ..correct
            },
            Some(FaultyStep::DuplicateSibling) => DottedRules {
                merge: dots::merge_with_duplicate,
                ..correct
            },
            Some(FaultyStep::CounterWraps) => DottedRules {
                advance: dots::advance_and_wrap,
                ..correct
            },
            _ => correct,
        }
    }

    /// The context that a replica returns with these siblings.
    pub(crate) fn context<V, S: Stamp>(
        self,
        siblings: &Siblings<V, S>,
        correct: VectorClock,
    ) -> VectorClock {
        let last = self.step().and(siblings.last());
        match (self.step(), last.map(|sibling| sibling.stamp.version())) {
            (Some(FaultyStep::ContextOmitsDot), Some(Version::Dotted(last)))
                if siblings.len() > 1 =>
            {
                let others = correct
                    .iter()
                    .filter(|(actor, _)| *actor != last.dot().actor());
                VectorClock::from_entries(others.map(|(actor, count)| (actor.clone(), count)))
                    .unwrap_or(correct)
            }
            (Some(FaultyStep::ContextCoversUnseen), Some(Version::Dotted(last))) => {
                correct.increment(last.dot().actor()).unwrap_or(correct)
            }
            _ => correct,
        }
    }

    /// The rules of a replica.
    pub(crate) fn replica(self) -> ReplicaRules {
        ReplicaRules {
            sync_before_answer: !self.is(FaultyStep::AckBeforeDurable),
        }
    }
}
