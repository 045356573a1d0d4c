//! The demo of the store `raft`: registers that all nodes change in the order of one log.

mod command;
mod costs;
mod play;
mod script;
mod session;
mod tables;
mod words;

pub use command::{COMMANDS, Command};
pub use play::{Play, What};
pub use script::play_script;
