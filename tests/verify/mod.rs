//! Tests of `sibcheck verify`, which checks recorded histories.

mod described_files;
mod exact_values;
mod field_roles;
mod formats;
mod interpretations;
mod jepsen;
mod join;
mod layouts;
mod map;
mod model_conventions;
mod orders;
mod outcomes;
mod proofs;
mod same_verdict;
mod special_conditions;
mod unused_fields;
mod write_results;
