//! The value that each entity tag stands for.
//!
//! By RFC 9110 a tag belongs to one value of its key. So a write whose tag is hidden, as after a timeout, cannot have got that
//! of another value, and a condition on a tag is also one on its value.

use std::collections::BTreeSet;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use sibcheck_checkers::index::number;

use super::{PRELOADED, VersionedModel, VersionedRequest, VersionedState};
use crate::models::{
    Convention,
    event::{CanonicalValue, ModelEvent, NULL, VersionToken},
    shared_array::SharedArrays,
};

/// What responses have shown of the tags of all keys.
#[derive(Default)]
pub(super) struct Tags {
    /// The first value of each tag.
    values: HashMap<(u32, VersionToken), CanonicalValue, FxBuildHasher>,
    /// The tags that have several, each with its index in [`VersionedState::tagged`].
    reused: HashMap<(u32, VersionToken), u32, FxBuildHasher>,
    /// The entries of those arrays, from 1.
    numbers: HashMap<CanonicalValue, u32, FxBuildHasher>,
    pub(super) arrays: SharedArrays,
    /// The keys with a delete after which tags start again.
    pub(super) restarted: BTreeSet<u32>,
}

impl Tags {
    /// Lets a state remember the value of its tag if that is reused, unless it remembers another.
    pub(super) fn remember(
        &mut self,
        key: u32,
        mut state: VersionedState,
    ) -> Result<VersionedState, &'static str> {
        let has_value = !self.reused.is_empty() && state.value != NULL && state.value != PRELOADED;
        let tag = if has_value {
            state.version.as_ref()
        } else {
            None
        };
        if let Some(&index) = tag.and_then(|tag| self.reused.get(&(key, tag.clone()))) {
            let next = number(self.numbers.len() + 1);
            let own = *self.numbers.entry(state.value.clone()).or_insert(next);
            if ![0, own].contains(&self.arrays.get(state.tagged, index)) {
                return Err("its tag is also that of another value");
            }
            state.tagged = self.arrays.with(state.tagged, index, own);
        }
        Ok(state)
    }
}

impl VersionedModel {
    /// Notes the tag of what a put has written, or a get has found.
    pub(super) fn note_tag(&mut self, event: &ModelEvent<'_>, request: &VersionedRequest) {
        if !self.has_tags || self.counts || self.reuses_tags || event.response().is_none() {
            return;
        }
        let (value, tag) = match &request.put {
            Some((value, tag)) => (Some(value), tag),
            None => (request.value.as_ref(), &request.version),
        };
        let (Some(value), Some(tag)) = (value.filter(|value| **value != NULL), tag) else {
            return;
        };
        let tags = &mut self.tags;
        let first = tags.values.entry((event.key, tag.clone()));
        if first.or_insert_with(|| value.clone()) != value {
            event.follows(Convention::ReusesTags);
            let index = number(tags.reused.len());
            tags.reused.entry((event.key, tag.clone())).or_insert(index);
            tags.arrays.allow(index);
        }
    }

    /// Lets a request find the value of the tag that it has found, unless that may have had another.
    pub(super) fn apply_tag(&self, request: &mut VersionedRequest) {
        let tags = &self.tags;
        let key = request.key;
        if let (None, Some(tag)) = (&request.value, &request.version)
            && !tags.restarted.contains(&key)
        {
            request.value = tags.values.get(&(key, tag.clone())).cloned();
        }
    }
}
