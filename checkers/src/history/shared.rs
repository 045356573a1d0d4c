//! Compact lists that never change after they are built.

use std::{ops::Deref, sync::Arc};

use smallvec::SmallVec;

use super::{Observation, OpId, Sibling};

/// The provenance of a write: the operations whose answers its context was made of, mostly none or one. In the replica
/// model it may include an [`Observation`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sources(SmallVec<OpId, 2>, Option<Box<Observation>>);

impl Sources {
    /// The sources of a blind write.
    pub const NONE: Self = Self(SmallVec::new(), None);

    /// These sources, with what was observed of the replica that accepted the write.
    #[must_use]
    pub fn with_observation(self, observation: Option<Observation>) -> Self {
        Self(self.0, observation.map(Box::new))
    }

    /// What was observed of the replica that accepted the write.
    pub fn observation(&self) -> Option<&Observation> {
        self.1.as_deref()
    }
}

impl Deref for Sources {
    type Target = [OpId];

    fn deref(&self) -> &[OpId] {
        &self.0
    }
}

impl From<&[OpId]> for Sources {
    fn from(sources: &[OpId]) -> Self {
        Self(SmallVec::from(sources), None)
    }
}

impl From<Vec<OpId>> for Sources {
    fn from(sources: Vec<OpId>) -> Self {
        sources.as_slice().into()
    }
}

impl FromIterator<OpId> for Sources {
    fn from_iter<I: IntoIterator<Item = OpId>>(sources: I) -> Self {
        Self(sources.into_iter().collect(), None)
    }
}

impl<'s> IntoIterator for &'s Sources {
    type Item = &'s OpId;
    type IntoIter = std::slice::Iter<'s, OpId>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// The siblings of an answer, in the order of the answer. Clones share them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Siblings(Option<Arc<[Sibling]>>);

impl Siblings {
    /// The siblings of an empty answer.
    pub const NONE: Self = Self(None);
}

impl Deref for Siblings {
    type Target = [Sibling];

    fn deref(&self) -> &[Sibling] {
        self.0.as_deref().unwrap_or_default()
    }
}

impl From<Vec<Sibling>> for Siblings {
    fn from(siblings: Vec<Sibling>) -> Self {
        Self((!siblings.is_empty()).then(|| siblings.into()))
    }
}

impl FromIterator<Sibling> for Siblings {
    fn from_iter<I: IntoIterator<Item = Sibling>>(siblings: I) -> Self {
        let siblings: Arc<[Sibling]> = siblings.into_iter().collect();
        Self((!siblings.is_empty()).then_some(siblings))
    }
}

impl<'s> IntoIterator for &'s Siblings {
    type Item = &'s Sibling;
    type IntoIter = std::slice::Iter<'s, Sibling>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}
