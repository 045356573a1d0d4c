//! Numbers for values, so that equal ones are found quickly.

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use serde_json::Value as Json;

use crate::numbers::make_numbers_exact;

/// Values, numbered in the order in which they first appear. Numbers that are equal are one value, because some
/// languages write 1 as 1.0.
#[derive(Default)]
pub(super) struct Identities {
    integers: HashMap<i64, u32, FxBuildHasher>,
    texts: HashMap<String, u32, FxBuildHasher>,
    others: HashMap<String, u32, FxBuildHasher>,
}

impl Identities {
    /// The number of a value. A new one gets the next number.
    pub(super) fn number(&mut self, value: &Json) -> u32 {
        let all = self.integers.len() + self.texts.len() + self.others.len();
        let next = crate::index::number(all);
        if let Some(text) = value.as_str() {
            return *self.texts.entry_ref(text).or_insert(next);
        }
        match exact(value) {
            Ok(integer) => *self.integers.entry(integer).or_insert(next),
            Err(text) => *self.others.entry(text).or_insert(next),
        }
    }

    /// The number of a value that is known.
    pub(super) fn find(&self, value: &Json) -> Option<u32> {
        if let Some(text) = value.as_str() {
            return self.texts.get(text).copied();
        }
        let found = match exact(value) {
            Ok(integer) => self.integers.get(&integer),
            Err(text) => self.others.get(&text),
        };
        found.copied()
    }
}

/// The integer, or a text that is the same for equal values and different for others.
fn exact(value: &Json) -> Result<i64, String> {
    if let Some(integer) = value.as_i64() {
        return Ok(integer);
    }
    let mut value = value.clone();
    make_numbers_exact(&mut value);
    value.as_i64().ok_or_else(|| value.to_string())
}
