//! `verify --explain` for a file that no built-in model has read.

use std::collections::BTreeSet;

use sibcheck_checkers::history::{OpId, Status};

use super::{files::read_verbatim, reading::Reading};
use crate::{import::Remark, models::explain_fields};

/// The most operations that are shown.
const MAX_LISTED: usize = 30;

/// The role of each field, and the first operation with each function and status.
pub(super) fn explain(reading: &Reading<'_>) -> Vec<Remark> {
    let mut options = reading.options.clone();
    // A declared outcome would show as a field of its own.
    options.outcomes.clear();
    let mut remarks = Vec::new();
    if reading.verification.source.is_some()
        && let Ok(file) = read_verbatim(reading.input, &options)
    {
        remarks = explain_fields(&file.history, &options.fields, &reading.unused());
    }
    let Some(checked) = reading.checked() else {
        return remarks;
    };
    let mut kinds = BTreeSet::new();
    for op in (0..).map(OpId).take(checked.metadata().operation_count) {
        let [request, response] = checked.exchange(op, &|_| None);
        let ending = match checked.operation(op).status {
            Status::Ok => "completed",
            Status::Fail => "had no effect",
            Status::Info => "may take effect at any time, or never",
        };
        let function = request.split(' ').next().unwrap_or_default().to_owned();
        if kinds.len() < MAX_LISTED && kinds.insert((function, ending)) {
            remarks.push(Remark::new(
                "operation",
                "read as",
                format!("operation {}: {request} → {response} ({ending})", op.0 + 1),
            ));
        }
    }
    remarks
}
