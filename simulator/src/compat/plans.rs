//! Released items of plans.

use crate::plans::{Plan, PlanError, PlanFile};

/// Reads and validates a plan for a program, or for a store that `StoreName` can name.
///
/// # Errors
///
/// As [`PlanFile::read`], and for the plan of any other store.
pub fn read_plan(text: &str) -> Result<Plan, PlanError> {
    let PlanFile { plan, store, .. } = PlanFile::read(text)?;
    match store.filter(|store| store.released().is_none()) {
        None => Ok(plan),
        Some(store) => Err(PlanError::Table {
            place: "store".to_owned(),
            what: format!("is {store}, which a Plan cannot name: read it with PlanFile::read"),
        }),
    }
}
