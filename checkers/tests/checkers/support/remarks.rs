//! Looks up the remarks of an import.

use sibcheck_importers::import::ImportedHistory;

/// Whether an import has a remark of a kind that contains a text.
pub(crate) fn has_remark(import: &ImportedHistory, kind: &str, text: &str) -> bool {
    let mut remarks = import.remarks.iter();
    remarks.any(|remark| remark.kind == kind && remark.text.contains(text))
}
