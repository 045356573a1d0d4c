//! The events of Jepsen's nemesis, which injects faults. Reports show them, and no verdict depends on them.

use sibcheck_base::readable::shortened;
use sibcheck_checkers::raw_json::Raw;

use super::{columns::Column, fields::Fields};

/// The most characters that are kept of an event's value: enough for a partition of five nodes with long names.
const MAX_VALUE_CHARS: usize = 1_000;

/// What the nemesis began or did.
#[derive(Clone, Debug)]
pub(crate) struct NemesisEvent {
    pub(crate) line: u64,
    pub(crate) function: String,
    /// The beginning of its value, which may be empty.
    pub(crate) value: String,
}

impl NemesisEvent {
    pub(crate) fn new(line: u64, function: &str, value: &str) -> Self {
        let value = match value.trim() {
            "nil" | "null" => "",
            value => value,
        };
        Self {
            line,
            function: function.trim_start_matches(':').to_owned(),
            value: shortened(value, MAX_VALUE_CHARS),
        }
    }

    /// The event with these fields, unless it is of another process that is no client.
    pub(crate) fn of(line: u64, fields: &Fields) -> Option<Self> {
        let name = |column| fields.get(column).map(Raw::as_name);
        let value = fields.get(Column::Value).map_or("", |value| value.0);
        (name(Column::Client)?.trim_start_matches(':') == "nemesis")
            .then(|| Self::new(line, &name(Column::Function).unwrap_or_default(), value))
    }
}
