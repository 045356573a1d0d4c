//! Reports as text for people.

#[cfg(feature = "command-line")]
mod check;
#[cfg(feature = "command-line")]
mod commands;
#[cfg(feature = "command-line")]
mod conform;
#[cfg(feature = "command-line")]
mod covers;
#[cfg(feature = "command-line")]
mod diagram;
#[cfg(feature = "command-line")]
pub(super) mod figures;
#[cfg(feature = "command-line")]
mod finding;
mod history;
#[cfg(feature = "command-line")]
mod library;
#[cfg(feature = "command-line")]
mod proof;
#[cfg(feature = "command-line")]
mod replay;
#[cfg(feature = "command-line")]
mod strongest;
#[cfg(feature = "command-line")]
mod success;
mod text;
#[cfg(feature = "command-line")]
mod verify;

use sibcheck_checkers::AnyCheckedHistory;

#[cfg(feature = "command-line")]
pub(super) use commands::Human;

/// A verdict and its evidence.
pub fn verdict(checked: &dyn AnyCheckedHistory, width: usize) -> String {
    let mut text = String::new();
    // Writing to a string cannot fail.
    let _ = history::write_history(
        &mut text,
        checked,
        ("", ""),
        history::Others::Sentences,
        width,
    );
    text
}
