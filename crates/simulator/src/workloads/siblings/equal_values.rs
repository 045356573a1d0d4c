//! Tells two writes of one value to one key apart, for programs, whose responses carry no tags.
//!
//! The second write is sent only after the first was acknowledged with a version. A returned sibling with another
//! version is then the second write, and is recorded with its tag.

use std::collections::BTreeMap;

use sibcheck_checkers::history::{OpId, Sibling, Siblings, Version};

/// A write with its version, once it is acknowledged.
#[derive(Debug)]
struct Writer {
    op: OpId,
    version: Option<Version>,
}

/// The first and the second write of each value, by key and value.
#[derive(Debug, Default)]
pub(super) struct Writers {
    writes: BTreeMap<(u32, String), (Writer, Option<Writer>)>,
    has_repeats: bool,
}

impl Writers {
    /// The first write of a value.
    pub(super) fn first(&self, value: &(u32, String)) -> Option<OpId> {
        Some(self.writes.get(value)?.0.op)
    }

    /// Whether a write of this value could be told from those before it.
    pub(super) fn allows(&self, value: &(u32, String)) -> bool {
        let writes = self.writes.get(value);
        writes.is_none_or(|(first, second)| first.version.is_some() && second.is_none())
    }

    /// Records a write. Returns whether it repeats a value.
    pub(super) fn add(&mut self, value: (u32, String), op: OpId) -> bool {
        let writer = Writer { op, version: None };
        let Some((_, second)) = self.writes.get_mut(&value) else {
            self.writes.insert(value, (writer, None));
            return false;
        };
        (*second, self.has_repeats) = (Some(writer), true);
        true
    }

    /// Records the version with which a write was acknowledged.
    pub(super) fn acknowledge(
        &mut self,
        value: &(u32, String),
        op: OpId,
        version: Option<&Version>,
    ) {
        if let Some((first, second)) = self.writes.get_mut(value) {
            for writer in second
                .iter_mut()
                .chain([first])
                .filter(|writer| writer.op == op)
            {
                writer.version = version.cloned();
            }
        }
    }

    /// Tags the siblings that are second writes.
    pub(super) fn tag(&self, key: u32, siblings: Siblings) -> Siblings {
        if !self.has_repeats {
            return siblings;
        }
        let tagged = siblings.iter().map(|sibling| {
            let mut sibling = sibling.clone();
            sibling.value.tag = sibling
                .value
                .tag
                .or_else(|| self.second_write(key, &sibling));
            sibling
        });
        tagged.collect::<Vec<_>>().into()
    }

    fn second_write(&self, key: u32, sibling: &Sibling) -> Option<u64> {
        let (first, second) = self.writes.get(&(key, sibling.value.data.to_string()))?;
        let (second, version) = (second.as_ref()?, sibling.version.as_ref()?);
        let has_it = |writer: &Writer| writer.version.as_ref().map(|own| is_same(own, version));
        (has_it(first) == Some(false) && has_it(second) != Some(false))
            .then_some(second.op.0.into())
    }
}

/// Whether two versions name one write. Reads may leave out the past of a dot.
fn is_same(written: &Version, read: &Version) -> bool {
    match (written, read) {
        (
            Version::Dotted { actor, counter, .. },
            Version::Dotted {
                actor: other,
                counter: count,
                ..
            },
        ) => (actor, counter) == (other, count),
        _ => written == read,
    }
}
