//! Tests of `--library`, which checks clocks and CRDTs through adapters.

pub(crate) mod adapters;
mod clocks;
mod crdts;
mod hosts;
mod laws;
mod projects;
mod wall_clocks;
