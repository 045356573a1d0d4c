//! What an operation does to a plain list or text, and the positions that a text gets for it.

use std::{ops::Range, rc::Rc};

use serde_json::Value as Json;

use crate::contract::Unit;

/// An insertion, a removal, or both at one place.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Splice {
    /// The place, modulo the number of places.
    pub(crate) n: usize,
    /// The most elements that it removes.
    pub(crate) delete: usize,
    /// What it inserts.
    pub(crate) text: Rc<str>,
}

/// Divides a text into elements.
pub(crate) type Split = fn(&str) -> Vec<&str>;

/// The characters of a text.
pub(crate) fn characters(text: &str) -> Vec<&str> {
    text.split_inclusive(|_| true).collect()
}

impl Splice {
    /// The elements that it replaces, of so many.
    fn range(&self, length: usize) -> Range<usize> {
        let places = length + usize::from(!self.text.is_empty());
        let start = self.n % places.max(1);
        start..length.min(start + self.delete)
    }
}

/// The elements after some splices.
pub(crate) fn spliced<'a>(
    mut elements: Vec<&'a str>,
    splices: &'a [Splice],
    split: Split,
) -> Vec<&'a str> {
    for splice in splices {
        elements.splice(splice.range(elements.len()), split(&splice.text));
    }
    elements
}

/// The start or the length of the range that a splice replaces. It depends on what its replica has read, so that it lies
/// within the text and never within a character.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Offset {
    /// The position of the replica's latest result.
    pub(crate) before: Option<usize>,
    /// The splices since, in the same transaction.
    pub(crate) earlier: Vec<Splice>,
    pub(crate) splice: Splice,
    pub(crate) unit: Unit,
    pub(crate) is_length: bool,
}

impl Offset {
    /// Its value, given the results so far.
    pub(crate) fn resolve(&self, results: &[Json]) -> usize {
        let text = self.before.and_then(|at| results.get(at)?.as_str());
        let text = spliced(
            characters(text.unwrap_or_default()),
            &self.earlier,
            characters,
        );
        let range = self.splice.range(text.len());
        let part = &text[if self.is_length {
            range
        } else {
            0..range.start
        }];
        match self.unit {
            Unit::CodePoints => part.len(),
            Unit::Utf16 => part.concat().encode_utf16().count(),
            Unit::Utf8 => part.concat().len(),
        }
    }
}
