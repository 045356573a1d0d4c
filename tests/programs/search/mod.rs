//! Tests of which runs a search makes, and which bugs they find.

mod all_subjects;
mod black_box;
mod directed_plans;
mod first_runs;
mod optional_requests;
mod races;
mod rust_api;
mod scenarios;
mod schedule;
mod sources;
mod stalls;
mod strata;
mod unusual_values;
