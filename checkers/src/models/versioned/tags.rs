//! The value that each entity tag stands for.
//!
//! By RFC 9110 a tag belongs to one value of its key. So a write whose tag is hidden, as after a timeout, cannot have got that
//! of another value, and a condition on a tag is also one on its value.

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

use super::{Request, Versioned};
use crate::models::event::{NULL, Value, Version};

/// The values with which responses have shown the tags of each key.
#[derive(Default)]
pub(super) struct Tags {
    values: HashMap<(u32, Version), Value, FxBuildHasher>,
    /// Whether one was shown with two values. Then a hidden tag may be an old one too.
    are_reused: bool,
}

impl Tags {
    /// Notes what a put has written, or a get has found.
    pub(super) fn note(&mut self, request: &Request) {
        let (value, tag) = match &request.put {
            Some((value, tag)) => (Some(value), tag),
            None => (request.value.as_ref(), &request.version),
        };
        if let Some((value, tag)) = value.filter(|value| **value != NULL).zip(tag.clone()) {
            let known = self.values.entry((request.key, tag));
            self.are_reused |= known.or_insert_with(|| value.clone()) != value;
        }
    }
}

impl Versioned {
    /// The value of the tag that a request has found.
    pub(super) fn value_of_tag(&self, request: &Request) -> Option<Value> {
        let tag = request.version.clone()?;
        // Numbers may count the puts since the last delete.
        let may_restart = self.has_deletes && (self.restarts || tag.number().is_some());
        let is_unique = !self.tags.are_reused && !may_restart;
        self.tags
            .values
            .get(&(request.key, tag))
            .filter(|_| is_unique)
            .cloned()
    }
}
