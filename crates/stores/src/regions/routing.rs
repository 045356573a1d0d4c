//! The order of keys, the ranges of regions, and a node's routing table.
//!
//! A key is JSON text, so that the number 1 and the string "1" are different keys. Its *position* in the key space is
//! the content of a string, and the text of anything else. Positions are compared byte by byte.

use std::{borrow::Cow, collections::BTreeMap, fmt, ops::Bound, sync::Arc};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::{
    Key,
    raft::{FIRST_GROUP, GroupId},
};

/// The key that a client names by this JSON value.
pub fn key_of(json: &Json) -> Key {
    json.to_string().as_str().into()
}

/// The position of a key in the key space.
pub(super) fn position(key: &Key) -> Cow<'_, str> {
    let text = key.as_str();
    match text.strip_circumfix('"', '"') {
        Some(content) if !content.contains('\\') => content.into(),
        Some(_) => serde_json::from_str(text).map_or(text.into(), Cow::Owned),
        None => text.into(),
    }
}

/// The key range of a region. A split moves its end, and never its start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Descriptor {
    /// The id of the region and of its Raft group.
    pub id: u64,
    /// It grows with every split. A region refuses requests that were routed by an earlier epoch.
    pub epoch: u64,
    /// The first position.
    pub start: String,
    /// The position after the last one; `None` at the end of the key space.
    pub end: Option<String>,
}

impl Default for Descriptor {
    /// The first region before any split.
    fn default() -> Self {
        Self {
            id: FIRST_GROUP,
            epoch: 0,
            start: String::new(),
            end: None,
        }
    }
}

impl Descriptor {
    pub(super) fn contains(&self, key: &Key) -> bool {
        let position = position(key);
        (self.start.is_empty() || *self.start <= *position)
            && self.end.as_deref().is_none_or(|end| *position < *end)
    }

    /// Whether a split at this key leaves two ranges that are not empty.
    pub(super) fn can_split_at(&self, key: &Key) -> bool {
        self.contains(key) && position(key) != self.start
    }

    /// The regions after a split at `start`. The right one gets the new id.
    pub(super) fn halves(self, start: &str, id: GroupId) -> [Self; 2] {
        let epoch = self.epoch + 1;
        let right = Self {
            id,
            epoch,
            start: start.to_owned(),
            end: self.end,
        };
        [
            Self {
                id: self.id,
                epoch,
                start: self.start,
                end: Some(start.to_owned()),
            },
            right,
        ]
    }
}

impl fmt::Display for Descriptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, start, end, .. } = self;
        match end {
            Some(end) => write!(f, "region {id} [{start:?}, {end:?})"),
            None => write!(f, "region {id} [{start:?}, end)"),
        }
    }
}

/// The descriptors of a node's own replicas, by their start. A replica that lags behind gives a stale route.
#[derive(Debug, Default)]
pub(super) struct Routes {
    /// It begins at the empty string, with which comparisons are slow in some C libraries.
    first: Arc<Descriptor>,
    others: BTreeMap<String, Arc<Descriptor>>,
}

impl Routes {
    pub(super) fn update(&mut self, region: &Descriptor) {
        let region = Arc::new(region.clone());
        if region.id == FIRST_GROUP {
            self.first = region;
        } else {
            self.others.insert(region.start.clone(), region);
        }
    }

    /// The region of a key; `None` if this node has no replica of it yet. O(log regions).
    pub(super) fn region_of_key(&self, key: &Key) -> Option<Arc<Descriptor>> {
        Some(self.last_up_to(Bound::Included(&position(key)))).filter(|region| region.contains(key))
    }

    /// For a planted bug: the region that ends at a key.
    pub(super) fn ending_at(&self, key: &Key) -> Option<Arc<Descriptor>> {
        let position = position(key);
        Some(self.last_up_to(Bound::Excluded(&position)))
            .filter(|region| region.end.as_deref() == Some(&position))
    }

    fn last_up_to(&self, bound: Bound<&str>) -> Arc<Descriptor> {
        let last = self
            .others
            .range::<str, _>((Bound::Unbounded, bound))
            .next_back();
        Arc::clone(last.map_or(&self.first, |(_, region)| region))
    }

    /// The region with this id. O(regions).
    pub(super) fn region_with_id(&self, id: GroupId) -> Option<Arc<Descriptor>> {
        self.others
            .values()
            .chain([&self.first])
            .find(|region| region.id == id)
            .cloned()
    }
}
