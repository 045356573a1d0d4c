//! The demo of the Dynamo-style store.

mod command;
mod play;
mod script;
mod session;
mod words;

pub use command::{COMMANDS, Command};
pub use play::{Play, SiblingOperation, What};
pub use script::play_script;
