//! Tests that saved plans and histories keep their verdicts.

mod corpora;
mod pools;
mod stored;
mod version_1_plans;
