//! Catches the panics of a library without a word.
//!
//! Shrinking repeats a panic hundreds of times, and libFuzzer's hook would abort the process at the first. So a hook of ours
//! goes before the installed one, and passes on only the panics of other code.

use std::{
    cell::Cell,
    panic::{self, AssertUnwindSafe},
    sync::Once,
};

thread_local! {
    /// Whether this thread is within [`catch`].
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    /// The place of its latest panic there.
    static PLACE: Cell<Option<String>> = const { Cell::new(None) };
}

/// Calls a function. If that panics, returns the message and the place.
pub(crate) fn catch<T>(call: impl FnOnce() -> T) -> Result<T, (String, String)> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let installed = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if IS_CATCHING.get() {
                PLACE.set(info.location().map(|place| format!("at {place}")));
            } else {
                installed(info);
            }
        }));
    });
    IS_CATCHING.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(call));
    IS_CATCHING.set(false);
    result.map_err(|payload| {
        let message = payload
            .downcast_ref::<&str>()
            .map(ToString::to_string)
            .or_else(|| payload.downcast_ref().cloned());
        (
            message.unwrap_or_default(),
            PLACE.take().unwrap_or_default(),
        )
    })
}
