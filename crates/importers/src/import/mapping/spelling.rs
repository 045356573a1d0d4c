//! Keys and the forms in which they are written. The number 1 and the text "1" have the same name.
//!
//! If a key is written in several forms, either one register was meant, or two that their names
//! cannot distinguish. They are treated as one, and a note reports it.

use std::collections::BTreeSet;

use sibcheck_checkers::{display, history::Name, raw_json::Raw};

use crate::import::Remark;
use sibcheck_base::outside::Outside;

/// The form in which a key is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Spelling {
    Text,
    /// An EDN keyword.
    Keyword,
    /// A number, or anything else.
    Other,
}

/// A key and the form in which it is written.
#[derive(Clone, Debug)]
pub(crate) struct Key {
    pub(crate) name: Name,
    pub(crate) spelling: Spelling,
}

impl Key {
    /// Converts a name or number to a key. If there are `keywords`, they lose their colon.
    #[inline]
    pub(crate) fn of(value: Raw<'_>, keywords: bool) -> Self {
        let name = value.as_name();
        let (name, spelling) = match name.as_bytes() {
            _ if !value.is_string() => (&*name, Spelling::Other),
            [b':', ..] if keywords => (name.trim_start_matches(':'), Spelling::Keyword),
            _ => (&*name, Spelling::Text),
        };
        let name = name.into();
        Self { name, spelling }
    }

    /// Checks that a value is a string or an integer.
    #[inline]
    pub(crate) fn check(value: Raw<'_>) -> Result<(), String> {
        if value.is_string() || value.as_u64().is_some() || value.as_i64().is_some() {
            return Ok(());
        }
        Err(format!(
            "expected a name or a number, found {}",
            Outside(value.to_json())
        ))
    }
}

/// The forms in which the keys of a history are written, by key number.
#[derive(Debug, Default)]
pub(crate) struct Spellings {
    first: Vec<Option<Spelling>>,
    alike: BTreeSet<u32>,
}

impl Spellings {
    /// Records the form of a key in an operation. O(1).
    pub(crate) fn take(&mut self, key: u32, spelling: Spelling) {
        let at = key as usize;
        if at >= self.first.len() {
            self.first.resize(at + 1, None);
        }
        if *self.first[at].get_or_insert(spelling) != spelling {
            self.alike.insert(key);
        }
    }

    /// A note on the keys that are written in several forms, if there are any.
    pub(crate) fn note(&self, names: &[Name]) -> Option<Remark> {
        let first = *self.alike.first()?;
        let text = format!(
            "keys that are written in several ways, as a number, a text or a keyword, are each taken for one: {}, of which the first is {}",
            self.alike.len(),
            display::key(names.get(first as usize)?.as_str())
        );
        Some(Remark::note("alike_keys", text))
    }
}
