//! The `id` that Maelstrom puts into the envelope of every message, and that some programs require.

use std::borrow::Cow;

use serde::{Deserialize, de::IgnoredAny};
use sibcheck_simulator::workloads::Dialect;

/// A message that has an id.
#[derive(Deserialize)]
struct WithId {
    #[serde(rename = "id")]
    _id: IgnoredAny,
}

/// Numbers the messages that are delivered to nodes.
#[derive(Clone, Copy, Debug)]
pub(super) struct MessageIds {
    /// `None` if messages get no id.
    next: Option<u64>,
}

impl MessageIds {
    /// Ids are sent in the dialects of Maelstrom, and in others if they are `required`.
    pub(super) fn new(dialect: &Dialect, required: bool) -> Self {
        let sends = required || dialect.is_of_maelstrom();
        Self {
            next: sends.then_some(0),
        }
    }

    /// Adds the next id to a message, unless its sender has given it one.
    pub(super) fn stamp<'l>(&mut self, line: &'l str) -> Cow<'l, str> {
        let has_id = || line.contains("\"id\"") && serde_json::from_str::<WithId>(line).is_ok();
        match (&mut self.next, line.trim_start().strip_prefix('{')) {
            (Some(next), Some(fields)) if !has_id() => {
                let id = std::mem::replace(next, *next + 1);
                format!("{{\"id\":{id},{fields}").into()
            }
            _ => line.into(),
        }
    }
}
