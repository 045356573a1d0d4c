//! The value that each entity tag stands for.
//!
//! By RFC 9110 a tag belongs to one value of its key. So a write whose tag is hidden, as after a timeout, cannot have got that
//! of another value, and a condition on a tag is also one on its value.

use std::collections::BTreeMap;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

use super::{Request, Versioned};
use crate::{
    history::TimeNs,
    models::{
        Convention,
        event::{Event, NULL, Value, Version},
    },
};

/// The time from an invocation to a completion.
pub(super) type Span = [TimeNs; 2];

fn span(event: &Event<'_>) -> Span {
    [event.invoked, event.completed.unwrap_or(TimeNs::MAX)]
}

/// What responses have shown of the tags of all keys.
#[derive(Default)]
pub(super) struct Tags {
    /// The value of each tag, and the latest operation that has shown both.
    values: HashMap<(u32, Version), (Value, Span), FxBuildHasher>,
    /// The deletes after which the tags of each key start again: their invocations, and the latest completion so far.
    restarts: BTreeMap<u32, Vec<Span>>,
}

impl Tags {
    /// Notes a delete after which tags start again.
    pub(super) fn note_restart(&mut self, event: &Event<'_>) {
        let deletes = self.restarts.entry(event.key).or_default();
        let [start, end] = span(event);
        deletes.push([
            start,
            deletes.last().map_or(end, |[_, last]| end.max(*last)),
        ]);
    }

    /// Whether the tags of a key may have started again within a span.
    fn may_restart(&self, key: u32, [start, end]: Span) -> bool {
        let deletes = self.restarts.get(&key).map_or(&[][..], Vec::as_slice);
        let before = &deletes[..deletes.partition_point(|[invoked, _]| *invoked <= end)];
        before
            .last()
            .is_some_and(|[_, completed]| *completed >= start)
    }
}

impl Versioned {
    /// Notes what a put has written, or a get has found. If its tag is known with another value, returns the span of both
    /// operations.
    pub(super) fn note_tag(&mut self, event: &Event<'_>, request: &Request) -> Option<Span> {
        if !self.has_tags || self.counts || self.reuses_tags {
            return None;
        }
        let (value, tag) = match &request.put {
            Some((value, tag)) => (Some(value), tag),
            None => (request.value.as_ref(), &request.version),
        };
        let value = event
            .response()
            .and(value)
            .filter(|value| **value != NULL)?;
        let own = span(event);
        let known = self.tags.values.entry((request.key, tag.clone()?));
        let (its_value, other) = known.or_insert_with(|| (value.clone(), own));
        let both = (its_value != value).then(|| [other[0], other[1].max(own[1])]);
        if self.restarts {
            (*its_value, *other) = (value.clone(), own);
        }
        if both.is_some() {
            event.follows(Convention::ReusesTags);
        }
        both
    }

    /// Allows a tag again after a restart. Otherwise lets a request find the value of the tag that it has found.
    pub(super) fn apply_tag(&self, request: &mut Request) {
        let (tags, key) = (&self.tags, request.key);
        if tags.restarts.contains_key(&key) {
            request
                .reused_tag
                .take_if(|span| tags.may_restart(key, **span));
        } else if let (None, Some(tag)) = (&request.value, &request.version) {
            let known = tags.values.get(&(key, tag.clone()));
            request.value = known.map(|(value, _)| value.clone());
        }
    }
}
