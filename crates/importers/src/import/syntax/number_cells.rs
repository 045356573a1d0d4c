//! Whether cells such as `1.10` and `0e1234` are numbers or text. A table does not say, and the first may be a version and the
//! second a hash.

use std::sync::{
    Mutex,
    atomic::{AtomicBool, Ordering},
};

use compact_str::CompactString;
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use serde_json::Value as Json;
use sibcheck_base::registry::lock;

use crate::import::Remark;

/// How the cells of a table with a fraction or an exponent are read.
#[derive(Debug, Default)]
pub(crate) struct NumberCells {
    /// Whether they are text, if the user has said so.
    are_text: Option<bool>,
    /// The first cell of each number, by the number's bits.
    spellings: Mutex<HashMap<u64, CompactString, FxBuildHasher>>,
    /// Whether different cells may have become one value.
    have_merged: AtomicBool,
}

#[cfg_attr(
    not(feature = "foreign-formats"),
    expect(dead_code, reason = "only tables have cells")
)]
impl NumberCells {
    /// The value of a cell, which is `parsed` if it is a number. Tools write integers as `1.0`, so that is always a number.
    pub(crate) fn value(&self, cell: &str, parsed: Json) -> Json {
        let Some(number) = parsed.as_f64().filter(|_| parsed.is_f64()) else {
            return parsed;
        };
        let fraction = cell.split_once(['.', ',']).map(|(_, fraction)| fraction);
        if fraction.is_some_and(|digits| digits.bytes().all(|digit| digit == b'0')) {
            return parsed;
        }
        match self.are_text {
            Some(true) => return cell.into(),
            Some(false) => {}
            None => {
                let mut spellings = lock(&self.spellings);
                let first = spellings.entry(number.to_bits());
                // A whole number equals an integer, and integers are not listed.
                if *first.or_insert_with(|| cell.into()) != cell || number.fract() == 0.0 {
                    self.have_merged.store(true, Ordering::Relaxed);
                }
            }
        }
        parsed
    }
}

impl NumberCells {
    pub(crate) fn new(are_text: Option<bool>) -> Self {
        Self {
            are_text,
            ..Self::default()
        }
    }

    /// The remark that different cells were taken for one value, if they were.
    pub(crate) fn remark(&self) -> Option<Remark> {
        let text = "cells such as 1.10 and 1e3 are numbers, and equal 1.1 and 1000";
        let have_merged = self.have_merged.load(Ordering::Relaxed);
        have_merged.then(|| Remark::note(Remark::NUMBER_CELLS, text))
    }
}
