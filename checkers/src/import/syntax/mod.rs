//! From bytes to records: encodings, JSON, EDN, logs and tables.

pub(crate) mod edn;
pub(crate) mod encoding;
pub(crate) mod json;
pub(crate) mod log_lines;
pub(crate) mod plain;
pub(crate) mod scan;
pub(crate) mod sessions;
pub(crate) mod table;
pub(crate) mod time_cells;
#[cfg(feature = "foreign-formats")]
pub(crate) mod values;
pub(crate) mod wrapped;
