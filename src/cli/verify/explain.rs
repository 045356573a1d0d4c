//! `verify --explain` for a file that no built-in model has read.

use std::collections::BTreeSet;

use sibcheck_checkers::{
    history::{OpId, Status},
    import::{Remark, import_verbatim_with_roles},
    models::explain_fields,
};
use sibcheck_reports::Found;

use super::{Arguments, Reading, input::Input, unused_fields};

/// The most operations that are shown.
const MAX_SHOWN: usize = 30;

/// The role of each field, and the first operation with each function and status.
pub(super) fn explain(arguments: &Arguments, input: &Input, reading: &Reading) -> Vec<Remark> {
    let file = input.open().ok().and_then(|(text, _)| {
        import_verbatim_with_roles(text, &arguments.known(), &arguments.fields).ok()
    });
    let mut remarks = file
        .map(|file| {
            explain_fields(
                &file.history,
                &arguments.fields,
                &unused_fields(&reading.remarks),
            )
        })
        .unwrap_or_default();
    let Found::Judged(judged) = &reading.judgement.found else {
        return remarks;
    };
    let mut kinds = BTreeSet::new();
    for op in (0..).map(OpId).take(judged.operations()) {
        let [request, response] = judged.exchange(op, &|_| None);
        let ending = match judged.operation(op).status {
            Status::Ok => "completed",
            Status::Fail => "had no effect",
            Status::Info => "may take effect at any time, or never",
        };
        let function = request.split(' ').next().unwrap_or_default().to_owned();
        if kinds.len() < MAX_SHOWN && kinds.insert((function, ending)) {
            remarks.push(Remark::new(
                "operation",
                "read as",
                format!("operation {}: {request} → {response} ({ending})", op.0 + 1),
            ));
        }
    }
    remarks
}
