//! Tests that the files which users save keep working.

mod kept_cases;
mod known_bugs;
mod stored;
