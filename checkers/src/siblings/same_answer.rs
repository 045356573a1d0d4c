//! Compares what two reads of a key returned.

use std::collections::BTreeMap;

use sibcheck_base::sorting::Gather as _;

use crate::{
    history::{OpId, Read, Sibling},
    siblings::same_clock::{same_clock, same_version},
    verdict::Difference,
};

/// The answer of a read.
pub(crate) struct ReadResponse<'r> {
    read: &'r Read,
    /// The siblings by the numbers of their writes.
    siblings: BTreeMap<usize, &'r Sibling>,
}

impl<'r> ReadResponse<'r> {
    /// `writes` has the number of each sibling's write, in the order of the answer.
    pub(crate) fn new(read: &'r Read, writes: impl Iterator<Item = usize>) -> Self {
        Self {
            read,
            siblings: writes.zip(&*read.siblings).gather(),
        }
    }

    /// How another answer differs: in its siblings, apart from those that `may_lack` names, in the
    /// version of one, or in the context. Versions and contexts count where both report them.
    /// `id` gives the operation of a write. O(n log n) for n siblings.
    pub(crate) fn difference(
        &self,
        other: &Self,
        id: impl Fn(usize) -> OpId,
        may_lack: impl Fn(usize) -> bool,
    ) -> Option<Difference> {
        let only = |one: &Self, other: &Self| -> Vec<OpId> {
            let writes = one.siblings.keys().copied();
            let writes = writes.filter(|write| !other.siblings.contains_key(write));
            writes.filter(|write| !may_lack(*write)).map(&id).collect()
        };
        let only = [only(self, other), only(other, self)];
        if only.iter().any(|writes| !writes.is_empty()) {
            return Some(Difference::Siblings { only });
        }
        for (write, sibling) in &self.siblings {
            let twin = other.siblings.get(write);
            let version = twin.and_then(|twin| twin.version.as_ref());
            let versions = sibling.version.as_ref().zip(version);
            if versions.is_some_and(|(a, b)| !same_version(a, b)) {
                return Some(Difference::Version { write: id(*write) });
            }
        }
        let contexts = self.read.context.as_ref().zip(other.read.context.as_ref());
        let differ = contexts.is_some_and(|(a, b)| !same_clock(a, b));
        differ.then_some(Difference::Contexts)
    }
}
