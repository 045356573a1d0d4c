//! Tests of how the processes of nodes start and end.

mod orphans;
mod process_layer;
mod restricted_machines;
