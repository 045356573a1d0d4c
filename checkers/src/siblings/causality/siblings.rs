//! The writes that an answer returned, stored inline when they are few.

use smallvec::SmallVec;

use crate::{
    index::{Index, number},
    siblings::write_set::WriteSet,
};

/// The writes of an answer's siblings, in the order of the answer; `None` for a value out of thin
/// air.
pub(crate) struct SiblingWrites(SmallVec<Option<Index>, 4>);

impl SiblingWrites {
    pub(super) fn of(writes: impl Iterator<Item = Option<u32>>) -> Self {
        Self(writes.map(|write| write.map(Index::new)).collect())
    }

    /// The number of siblings, those out of thin air included.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// The write of each sibling.
    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = Option<usize>> + '_ {
        self.0.iter().map(|write| write.map(Index::at))
    }

    /// The writes of the siblings that have one.
    pub(crate) fn writes(&self) -> impl Iterator<Item = usize> + '_ {
        self.iter().flatten()
    }

    /// The write of the sibling at a position.
    pub(crate) fn get(&self, at: usize) -> Option<usize> {
        self.0.get(at)?.map(Index::at)
    }

    /// Sets to `None` every sibling whose write is not to be kept.
    pub(super) fn clear_unless(&mut self, is_kept: impl Fn(usize) -> bool) {
        for write in &mut self.0 {
            *write = write.filter(|write| is_kept(write.at()));
        }
    }
}

/// The distinct writes that an answer returned, sorted.
#[derive(PartialEq, Eq)]
pub(crate) struct ReturnedWrites(SmallVec<Index, 4>);

impl ReturnedWrites {
    pub(super) const NOTHING: Self = Self(SmallVec::new());

    pub(super) fn of(siblings: &SiblingWrites) -> Self {
        let mut writes: SmallVec<_, _> = siblings.0.iter().flatten().copied().collect();
        writes.sort_unstable();
        writes.dedup();
        Self(writes)
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn contains(&self, write: usize) -> bool {
        self.0.binary_search(&Index::new(number(write))).is_ok()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = usize> + '_ {
        self.0.iter().map(|write| write.at())
    }

    /// The returned writes that are not in a set.
    pub(crate) fn difference<'a>(
        &'a self,
        other: &'a WriteSet,
    ) -> impl Iterator<Item = usize> + 'a {
        self.iter().filter(|write| !other.contains(*write))
    }

    /// True when a set holds all returned writes.
    pub(crate) fn is_subset(&self, other: &WriteSet) -> bool {
        self.difference(other).next().is_none()
    }
}
