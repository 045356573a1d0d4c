//! The value that each entity tag stands for.
//!
//! By RFC 9110 a tag belongs to one value of its key. So a write whose tag is hidden, as after a timeout, cannot have got that
//! of another value, and a condition on a tag is also one on its value.

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

use super::{Request, Versioned};
use crate::models::event::{NULL, Value, Version};

/// The first value with which a response has shown each tag of each key.
#[derive(Default)]
pub(super) struct Tags(HashMap<(u32, Version), Value, FxBuildHasher>);

impl Tags {
    /// Notes what a put has written, or a get has found. Returns false if its tag is known with another value.
    pub(super) fn note(&mut self, request: &Request) -> bool {
        let (value, tag) = match &request.put {
            Some((value, tag)) => (Some(value), tag),
            None => (request.value.as_ref(), &request.version),
        };
        let shown = value.filter(|value| **value != NULL).zip(tag.clone());
        shown.is_none_or(|(value, tag)| {
            let known = self.0.entry((request.key, tag));
            known.or_insert_with(|| value.clone()) == value
        })
    }
}

impl Versioned {
    /// Lets a request find the value of the tag that it has found, unless tags may repeat.
    pub(super) fn apply_tag(&self, request: &mut Request) {
        if self.reuses_tags || self.restarts && self.has_deletes {
            request.has_reused_tag = false;
        } else if let (None, Some(tag)) = (&request.value, &request.version) {
            request.value = self.tags.0.get(&(request.key, tag.clone())).cloned();
        }
    }
}
