//! Sets of siblings, and how a version supersedes another.

use std::{
    fmt::{self, Debug},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use sibcheck_clocks::{Causality, DottedVersionVector, VectorClock};

use super::{SiblingAnswer, Version};

/// A value that may stand for a delete.
pub trait MaybeTombstone {
    /// True for a tombstone.
    fn is_tombstone(&self) -> bool;
}

/// A value that a store can hold, compare and send to other nodes.
pub trait StoredValue: Clone + Debug + PartialEq + MaybeTombstone + Serialize {}

impl<V: Clone + Debug + PartialEq + MaybeTombstone + Serialize> StoredValue for V {}

/// The version of a value, which tracks its causality.
pub trait Stamp: Clone + Debug + PartialEq {
    /// The causal relation of this version to another one.
    fn compare(&self, other: &Self) -> Causality;

    /// A cheap test for the same version, by shared memory. Never wrongly true, but false for equal copies.
    /// Nodes in one process mostly share what they have sent each other.
    fn is_shared_with(&self, other: &Self) -> bool;

    /// The version in the form that is reported to clients.
    fn version(&self) -> Version;
}

impl Stamp for VectorClock {
    fn compare(&self, other: &Self) -> Causality {
        self.compare(other)
    }

    fn is_shared_with(&self, other: &Self) -> bool {
        Arc::ptr_eq(self.entries(), other.entries())
    }

    fn version(&self) -> Version {
        Version::Clock(self.clone())
    }
}

impl Stamp for DottedVersionVector {
    /// Two versions of one key are the same one iff their dots are, and one supersedes another iff
    /// its past contains the other's dot (Preguiça et al. 2010, §5).
    fn compare(&self, other: &Self) -> Causality {
        if self.dot() == other.dot() {
            Causality::Equal
        } else if other.past().contains(self.dot()) {
            Causality::Before
        } else if self.past().contains(other.dot()) {
            Causality::After
        } else {
            Causality::Concurrent
        }
    }

    fn is_shared_with(&self, other: &Self) -> bool {
        self.past().is_shared_with(other.past()) && self.dot() == other.dot()
    }

    fn version(&self) -> Version {
        Version::Dotted(self.clone())
    }
}

/// One version of a key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Sibling<V, S> {
    /// The value, which may be a tombstone.
    pub value: V,
    /// Its version.
    #[serde(rename = "version")]
    pub stamp: S,
}

/// The siblings of one key. Shared, immutable, and cheap to clone.
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
pub struct Siblings<V, S> {
    siblings: Arc<[Sibling<V, S>]>,
    /// Whether all are known to be pairwise concurrent. This follows from how the set was built, and saves
    /// [`Siblings::merge`] most comparisons.
    #[serde(skip)]
    concurrent: bool,
}

impl<V, S> Clone for Siblings<V, S> {
    fn clone(&self) -> Self {
        Self {
            siblings: Arc::clone(&self.siblings),
            concurrent: self.concurrent,
        }
    }
}

impl<V, S> Default for Siblings<V, S> {
    fn default() -> Self {
        Vec::new().into()
    }
}

impl<V, S> From<Vec<Sibling<V, S>>> for Siblings<V, S> {
    fn from(siblings: Vec<Sibling<V, S>>) -> Self {
        Self {
            concurrent: siblings.len() < 2,
            siblings: siblings.into(),
        }
    }
}

impl<V: PartialEq, S: PartialEq> PartialEq for Siblings<V, S> {
    fn eq(&self, other: &Self) -> bool {
        self.siblings == other.siblings
    }
}

impl<V: Debug, S: Debug> Debug for Siblings<V, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Siblings").field(&self.siblings).finish()
    }
}

impl<V, S> std::ops::Deref for Siblings<V, S> {
    type Target = [Sibling<V, S>];

    fn deref(&self) -> &Self::Target {
        &self.siblings
    }
}

impl<V: Clone, S: Stamp> Siblings<V, S> {
    /// The response to a read that returns these siblings and no context.
    pub(crate) const fn into_response(self) -> SiblingAnswer<V, S> {
        SiblingAnswer::Siblings {
            siblings: self,
            context: Vec::new(),
            told: None,
        }
    }

    /// These siblings and a new version, without those that it supersedes. O(siblings).
    #[must_use]
    pub fn with(&self, value: V, stamp: S) -> Self {
        let survivors = self
            .iter()
            .filter(|sibling| sibling.stamp.compare(&stamp) == Causality::Concurrent);
        let mut siblings = Vec::with_capacity(self.len() + 1);
        siblings.extend(survivors.cloned());
        siblings.push(Sibling { value, stamp });
        Self {
            siblings: siblings.into(),
            concurrent: self.concurrent,
        }
    }

    /// The least upper bound: the maximal versions of both sets. If one of the two sets is the result
    /// already, returns it without copying.
    ///
    /// O(1) when both are the same allocation, else O(|self| · |other|). If both sets are known to be
    /// pairwise concurrent, a version that is in both is concurrent with all others, so only the remaining
    /// ones are compared.
    #[must_use]
    pub fn merge<'s>(&'s self, other: &'s Self) -> Self {
        if self.same_allocation(other) || other.is_empty() {
            return self.clone();
        }
        let concurrent = self.concurrent && other.concurrent;
        let not_shared = |one: &'s Self, with: &Self| {
            if concurrent {
                one.without(with)
            } else {
                one.iter().collect()
            }
        };
        let only_theirs: Vec<&Sibling<V, S>> = not_shared(other, self);
        if only_theirs.is_empty() {
            return self.clone();
        }
        let only_mine = not_shared(self, other);
        let superseded: Vec<&Sibling<V, S>> = only_mine
            .iter()
            .filter(|mine| mine.is_superseded_by(&only_theirs))
            .copied()
            .collect();
        let added: Vec<&Sibling<V, S>> = only_theirs
            .into_iter()
            .filter(|theirs| !theirs.is_known_to(only_mine.iter().copied()))
            .collect();
        if added.is_empty() && superseded.is_empty() {
            return self.clone();
        }
        if superseded.len() == self.len() && added.len() == other.len() {
            return other.clone();
        }
        let mut superseded = superseded.into_iter().peekable();
        let kept = self.iter().filter(|mine| {
            superseded
                .next_if(|gone| std::ptr::eq(*gone, *mine))
                .is_none()
        });
        Self {
            siblings: kept.chain(added).cloned().collect(),
            concurrent,
        }
    }

    /// The siblings that `other` does not share. O(n) if both have the same order, else O(|self| · |other|).
    fn without(&self, other: &Self) -> Vec<&Sibling<V, S>> {
        let mut expected = 0;
        let mut is_shared = |sibling: &&Sibling<V, S>| {
            let (before, after) = other.split_at(expected.min(other.len()));
            let same = |other: &Sibling<V, S>| sibling.stamp.is_shared_with(&other.stamp);
            let found = after
                .iter()
                .position(same)
                .map(|place| before.len() + place);
            let found = found.or_else(|| before.iter().position(same));
            expected = found.map_or(expected, |place| place + 1);
            found.is_some()
        };
        self.iter().filter(|sibling| !is_shared(sibling)).collect()
    }

    /// True when `other` holds a version that is neither here nor superseded here.
    /// O(|self| · |other|), and O(1) when both are the same allocation.
    pub fn lacks(&self, other: &Self) -> bool {
        let lacks = |theirs: &Sibling<V, S>| !theirs.is_known_to(self.iter());
        !self.same_allocation(other) && other.without(self).into_iter().any(lacks)
    }

    /// True when both are the same allocation, and therefore equal.
    pub fn same_allocation(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.siblings, &other.siblings)
    }
}

impl<V, S: Stamp> Sibling<V, S> {
    fn is_superseded_by(&self, others: &[&Self]) -> bool {
        others
            .iter()
            .any(|other| self.stamp.compare(&other.stamp) == Causality::Before)
    }

    /// Whether one of the others is this version, or supersedes it.
    fn is_known_to<'s>(&self, others: impl IntoIterator<Item = &'s Self>) -> bool
    where
        Self: 's,
    {
        others.into_iter().any(|other| {
            matches!(
                self.stamp.compare(&other.stamp),
                Causality::Before | Causality::Equal
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*, sample::Index};

    use super::*;
    use sibcheck_clocks::{Actor, Dot};

    type Set = Siblings<u32, DottedVersionVector>;

    /// A step of one of three replicas.
    #[derive(Clone, Debug)]
    enum ReplicaStep {
        /// The first replica takes a write that supersedes some siblings of the second.
        Write(usize, usize, Index),
        /// The first replica merges the siblings of the second, as they are or after a round trip through
        /// JSON.
        Hear(usize, usize, bool),
    }

    fn step() -> impl Strategy<Value = ReplicaStep> {
        prop_oneof![
            (0..3_usize, 0..3_usize, any::<Index>())
                .prop_map(|(at, by, n)| ReplicaStep::Write(at, by, n)),
            (0..3_usize, 0..3_usize, any::<bool>())
                .prop_map(|(at, of, n)| ReplicaStep::Hear(at, of, n)),
        ]
    }

    /// The maximal versions of both, found by comparing all pairs.
    fn maximal(mine: &Set, theirs: &Set) -> Vec<Sibling<u32, DottedVersionVector>> {
        let is = |a: &Sibling<_, DottedVersionVector>, b: &Sibling<_, DottedVersionVector>| {
            Stamp::compare(&a.stamp, &b.stamp)
        };
        let kept = mine.iter().filter(|mine| {
            theirs
                .iter()
                .all(|theirs| is(mine, theirs) != Causality::Before)
        });
        let added = theirs.iter().filter(|theirs| {
            let relations = mine.iter().map(|mine| is(theirs, mine));
            let mut relations = relations.filter(|it| *it != Causality::After);
            relations.all(|it| it == Causality::Concurrent)
        });
        kept.chain(added).cloned().collect()
    }

    proptest! {
        #![proptest_config(crate::property_tests::drawing(512))]

        #[test]
        fn merging_keeps_the_maximal_versions(steps in vec(step(), 1..40)) {
            let mut replicas = [Set::default(), Set::default(), Set::default()];
            for (number, step) in (1_u32..).zip(steps) {
                match step {
                    ReplicaStep::Write(at, by, some) => {
                        let seen = some.index(replicas[by].len() + 1);
                        let context = replicas[by].iter().take(seen);
                        let context = context.fold(VectorClock::new(), |all, sibling| {
                            all.merge(&sibling.stamp.ceiling())
                        });
                        let dot = Dot::new(Actor::from(["a", "b", "c"][at]), number.into()).unwrap();
                        let stamp = DottedVersionVector::new(dot, context).unwrap();
                        replicas[at] = replicas[at].with(number, stamp);
                    }
                    ReplicaStep::Hear(at, of, as_text) => {
                        let heard = if as_text {
                            let text = serde_json::to_string(&replicas[of]).unwrap();
                            serde_json::from_str(&text).unwrap()
                        } else {
                            replicas[of].clone()
                        };
                        let expected = maximal(&replicas[at], &heard);
                        let news = heard.iter().any(|theirs| !theirs.is_known_to(&*replicas[at]));
                        prop_assert_eq!(replicas[at].lacks(&heard), news);
                        replicas[at] = replicas[at].merge(&heard);
                        prop_assert_eq!(&*replicas[at], &*expected);
                    }
                }
            }
        }
    }
}
