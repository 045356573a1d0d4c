//! The demo of the store `raft`: registers that all nodes change in the order of one log.

mod costs;
mod play;
mod script;
mod session;
mod tables;
mod words;

pub use play::Play;
pub use script::play_script;
