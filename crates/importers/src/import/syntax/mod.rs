//! From bytes to records: encodings, JSON, EDN, logs and tables.
//!
//! A file is read as EDN if it starts with `{:`, `[`, `(`, `;` or `#` and is not JSON. Its maps may be nested up to 60
//! deep. Names and values may have line breaks, and control, bidirectional or zero-width characters, which reports
//! escape as JSON does.

pub(crate) mod edn;
pub(crate) mod encoding;
pub(crate) mod json;
pub(crate) mod log_lines;
pub(crate) mod number_cells;
pub(crate) mod plain;
pub(crate) mod scan;
pub(crate) mod sessions;
pub(crate) mod table;
pub(crate) mod time_cells;
#[cfg(feature = "foreign-formats")]
pub(crate) mod values;
pub(crate) mod wrapped;
