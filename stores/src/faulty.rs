//! How a planted bug changes a correct store. The bugs themselves are rows of the registry.

mod steps;

#[doc(hidden)]
pub use crate::compat::Flaw;

use sibcheck_clocks::DvvSet;

use super::{
    DotCounter, DottedRules, ReplicaRules, Sibling, VersionedRules, dotted::dot_after,
    dynamo::Rules, safeguards::Safeguard,
};
use steps::{
    advance_first_parent, advance_server_entry, append, keep_the_arrival, one_of_each_value, union,
};

/// The implementation of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Basis {
    /// [`super::VersionedStore`].
    Versioned,
    /// [`super::DottedStore`].
    Dotted,
    /// [`super::dynamo`].
    Dynamo,
    /// [`super::raft`].
    Raft,
}

/// What a planted bug changes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Mutation {
    Nothing,
    /// Replaces a step that handles values.
    Replace(Step),
    /// Changes the rules of a Dynamo-style node.
    Reconfigure(fn(&mut Rules<()>)),
    /// Omits a safeguard of Raft.
    Omit(Safeguard),
}

/// A wrong step of a store of siblings. Steps are generic over the value, so a row cannot hold the function itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    LastWriterWins,
    ServerIdClock,
    NeverSupersede,
    ReconcileOneParent,
    DotFromContext,
    WallClockDots,
    OverwriteOnMerge,
    MergeEqualValues,
    AckBeforeDurable,
}

impl Mutation {
    const fn step(self) -> Option<Step> {
        match self {
            Self::Replace(step) => Some(step),
            _ => None,
        }
    }

    /// The safeguard that a Raft node omits.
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
            Some(Step::OverwriteOnMerge) => |_: &DvvSet<V>, theirs: &DvvSet<V>| theirs.clone(),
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
            Some(Step::LastWriterWins) => VersionedRules {
                admit: |_, value, stamp| vec![Sibling { value, stamp }].into(),
                merge: keep_the_arrival,
                ..correct
            },
            Some(Step::ServerIdClock) => VersionedRules {
                advance: advance_server_entry,
                ..correct
            },
            Some(Step::NeverSupersede) => VersionedRules {
                admit: append,
                merge: union,
                ..correct
            },
            Some(Step::ReconcileOneParent) => VersionedRules {
                advance: advance_first_parent,
                ..correct
            },
            _ => correct,
        }
    }

    /// The rules of a dotted store.
    pub(crate) fn dotted<V: Clone + PartialEq>(self) -> DottedRules<V> {
        let correct = DottedRules::default();
        match self.step() {
            Some(Step::DotFromContext) => DottedRules {
                advance: |node, context, _| dot_after(node, context, context.get(node.as_str())),
                ..correct
            },
            Some(Step::WallClockDots) => DottedRules {
                counter: DotCounter::WallClock,
                ..correct
            },
            Some(Step::OverwriteOnMerge) => DottedRules {
                merge: |_, arrived| arrived.clone(),
                ..correct
            },
            Some(Step::MergeEqualValues) => DottedRules {
                admit: |present, value, stamp| one_of_each_value(&present.with(value, stamp)),
                merge: |present, arrived| one_of_each_value(&present.merge(arrived)),
                ..correct
            },
            _ => correct,
        }
    }

    /// The rules of a replica.
    pub(crate) fn replica(self) -> ReplicaRules {
        ReplicaRules {
            sync_before_answer: self.step() != Some(Step::AckBeforeDurable),
        }
    }
}
