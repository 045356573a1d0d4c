//! Decides whether a field `index` numbers the events of a file, as Jepsen's does. Some stores give that name to a version.

use sibcheck_checkers::raw_json::Raw;

/// The name of the field.
pub(crate) const INDEX: &str = "index";

/// The indexes of the events so far.
#[derive(Debug, Default)]
pub(crate) struct Numbering {
    last: Option<u64>,
    /// Whether some event has had one.
    has_any: bool,
    /// Whether some event has had none that is greater than the last.
    has_gap: bool,
}

impl Numbering {
    /// Notes the index of the next event, and returns whether the field has turned out to mean something else.
    pub(crate) fn note_and_detect_gap(&mut self, index: Option<Raw<'_>>) -> bool {
        let number = index.and_then(Raw::as_u64);
        self.has_any |= index.is_some();
        self.has_gap |= number <= self.last;
        self.last = number;
        self.has_any && self.has_gap
    }
}
