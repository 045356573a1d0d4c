//! Tests of the command line on the built-in stores, and one real check for each command.

mod basics;
mod demo;
mod every_command;
mod help;
mod job_schedulers;
