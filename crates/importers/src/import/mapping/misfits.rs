//! Collects the ways in which the user's declarations do not fit a file, while its parts are read in any order.

use std::sync::{
    Mutex,
    atomic::{AtomicBool, Ordering},
};

use sibcheck_checkers::{display, raw_json::Raw};

use super::{
    outcome::{self, EventKind},
    roles::{FieldRole, Role},
};
use crate::import::LineError;
use sibcheck_base::outside::Outside;

/// What events have shown about the declarations.
#[derive(Debug, Default)]
pub(crate) struct Misfits {
    /// Whether the result of a record had a path that is also declared as a condition.
    mixes_sides: AtomicBool,
    /// The least value of a declared status that was not understood, as JSON.
    unknown_status: Mutex<Option<String>>,
}

impl Misfits {
    /// Notes that the result of a record has the path of a condition.
    pub(crate) fn note_mixed_sides(&self) {
        self.mixes_sides.store(true, Ordering::Relaxed);
    }

    /// Notes a declared status, if it means nothing.
    pub(crate) fn note_status(&self, status: Raw<'_>) {
        if status.0 != "\"\""
            && EventKind::of(status).is_none()
            && outcome::specific(status).is_none()
            && let Ok(mut least) = self.unknown_status.lock()
            && least.as_deref().is_none_or(|least| status.0 < least)
        {
            *least = Some(status.0.to_owned());
        }
    }

    /// Refuses declarations that do not fit the file. `unseen` are those whose field no event had.
    pub(crate) fn check<'d>(
        &self,
        mut unseen: impl Iterator<Item = &'d FieldRole>,
    ) -> Result<(), LineError> {
        let refuse = |problem: String, remedy| {
            Err(LineError {
                line: 1,
                problem,
                remedy,
            })
        };
        if self.mixes_sides.load(Ordering::Relaxed) {
            return refuse(
                "the path of a condition also leads into the results of records".to_owned(),
                "begin the path of the returned version with the name of the result, as in response.rev",
            );
        }
        if let Some(status) = self
            .unknown_status
            .lock()
            .ok()
            .and_then(|least| least.clone())
        {
            return refuse(
                format!("the status {} is not known", display::value(&status)),
                "say what it means, as in --outcome ok=PATH=TEXT or --outcome rejected=PATH=TEXT",
            );
        }
        // An ignored field may be that of an error, which not every run has.
        let missing = unseen.find(|field| field.meaning.is_none() && field.role != Role::Ignore);
        missing.map_or(Ok(()), |field| {
            if field.when.is_some() {
                return refuse(
                    format!("no event has the field and the value named by --field {}", Outside(field)),
                    "spell both as the file does, or leave the option out; --explain lists the fields",
                );
            }
            refuse(
                format!("no event has the field of --field {}", Outside(field)),
                "join names and positions by dots, as in kvs.0.value or records.*.body; --explain lists the fields",
            )
        })
    }
}
