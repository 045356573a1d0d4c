//! The tests from outside that `cargo test` runs. They are one program, so that it is linked once. Those that start many
//! node programs are in `programs/`.

mod support;

mod api;
mod architecture;
mod cli;
mod manual;
mod node;
mod reports;
mod rust_tests;
mod saved_files;
mod stores;
mod verify;
