//! Echoes: the answer has the payload unchanged, whatever it is.
//!
//! The order of fields does not matter, nor whether a whole number is written as 1 or as 1.0.

use super::{Call, CollectionFinding, CollectionHistory, VerdictBuilder};
use crate::{history::Status, numbers::make_numbers_exact, verdict::Invariant};

pub(super) fn check(history: &CollectionHistory, results: &mut VerdictBuilder) {
    for (op, operation) in history.numbered() {
        let action = &operation.action;
        if operation.status != Status::Ok || action.call != Call::Echo {
            continue;
        }
        let altered = action.request != action.response && {
            let [request, response] = [&action.request, &action.response].map(|data| {
                let mut json = data.to_json();
                make_numbers_exact(&mut json);
                json
            });
            request != response
        };
        let broken = altered.then(|| (vec![op], CollectionFinding::Altered { op }));
        results.record_check(Invariant::NoThinAir, broken);
    }
}
