//! The demo of the Dynamo-style store.

mod play;
mod script;
mod session;
mod words;

pub use play::{Play, SiblingOperation};
pub use script::play_script;
