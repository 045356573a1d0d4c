//! The demo of transactions and regions on the store `raft`: a console, and scenes that are made of its commands.

mod console;
mod history;
mod scenes;
mod words;

pub use console::Console;
pub use scenes::{SCENES, Scene};
pub use words::COMMANDS;
