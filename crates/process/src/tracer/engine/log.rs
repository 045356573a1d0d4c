//! A line for each decision of the tracer, to find where two runs of one plan part.
//!
//! A line has the virtual time in nanoseconds, the thread's number, the call and the action. It has nothing that differs
//! between runs that repeat: no pid or address, and not the order in which the kernel reports woken threads.
//! Threads and timers are numbered in the order of their creation. Nodes do not inherit the variable that enables logs.
//!
//! | decision | meaning |
//! | --- | --- |
//! | `pass`, `inspect` | The kernel executes the call. With `inspect`, the tracer then reads or changes its result. |
//! | `return`, `yield` | The tracer supplies the result. With `yield`, the other threads run first. |
//! | `may block` | The thread may wait, at most `until` a time of the node's own clock. |
//! | `defer`, `hold` | The call is postponed until the threads that were woken have stopped, or `until` a time. |
//! | `crash` | The call is the node's crash point. |
//! | `runs` | The thread gets its turn. |
//! | `is due` | The thread's timeout, or the timer, expires. |

use std::{
    env, fmt,
    fs::File,
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
};

use sibcheck_base::{node_clock::RunTimeNs, outside};

use crate::files::open_for_append;

/// The environment variable that names a folder for the logs.
pub(super) const LOG_VARIABLE: &str = "SIBCHECK_TRACER_LOG";

/// The log of one start of a node.
#[derive(Debug)]
pub(super) struct Log(BufWriter<File>);

impl Log {
    /// Opens the log of the node whose files are in `RUN/NODE`, if logs were asked for. It continues `RUN/NODE.log`.
    pub(super) fn open(node_folder: &Path) -> io::Result<Option<Self>> {
        let Some(logs) = env::var_os(LOG_VARIABLE).filter(|logs| !logs.is_empty()) else {
            return Ok(None);
        };
        let run = node_folder.parent().and_then(Path::file_name);
        let folder = PathBuf::from(logs).join(run.unwrap_or_default());
        let path = folder
            .join(node_folder.file_name().unwrap_or_default())
            .with_added_extension("log");
        let file = open_for_append(&path).map_err(|error| {
            io::Error::new(error.kind(), format!("{}: {error}", outside::path(&path)))
        })?;
        Ok(Some(Self(BufWriter::new(file))))
    }

    /// Adds a line about the thread or timer with this number.
    pub(super) fn write(&mut self, now: RunTimeNs, number: u64, decision: fmt::Arguments<'_>) {
        // A full disk must not change the run that is being examined.
        let _ = writeln!(self.0, "{now} #{number} {decision}");
    }
}
