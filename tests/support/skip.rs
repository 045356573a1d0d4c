//! Skips tests that cannot run on this machine. The unit tests of other crates include this file.

use std::{env, io, thread};

/// Says that the current test, or a part of it, cannot run here. With `SIBCHECK_NO_SKIP` the test fails instead.
pub(crate) fn skip(needs: &str) {
    assert!(
        env::var_os("SIBCHECK_NO_SKIP").is_none(),
        "the test needs {needs}"
    );
    skip_optional(needs);
}

/// As `skip`, for what cannot be installed.
#[expect(
    clippy::disallowed_methods,
    reason = "the thread has the name of the test"
)]
pub(crate) fn skip_optional(needs: &str) {
    let line = format!(
        "SKIPPED {}: it needs {needs}\n",
        thread::current().name().unwrap_or("a part of a test")
    );
    // The test harness would capture `eprintln!`, and drop it for a test that passes.
    io::Write::write_all(&mut io::stderr(), line.as_bytes()).unwrap();
}
