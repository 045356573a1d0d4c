//! Tests of the command line on the built-in stores.

mod basics;
mod demo;
mod fuzz;
mod help;
mod job_schedulers;
mod shards;
