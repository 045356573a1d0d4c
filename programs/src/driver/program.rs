//! The program under test, and how it is started.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use sibcheck_base::interrupt::Interrupt;
use sibcheck_process::{Launch, locate};
use sibcheck_simulator::workloads::Dialect;

use super::{NodeFailure, failures, names::NodeNames};

/// Enough for two rounds of gossip at the usual interval of five seconds, and some more.
const TIMER_TIMEOUT: Duration = Duration::from_millis(12_500);

/// A program under test that speaks the Maelstrom protocol, with the settings for running it.
#[derive(Clone, Debug)]
pub struct Program {
    /// The program and its arguments.
    pub argv: Vec<String>,
    /// The dialect of its requests and responses.
    pub dialect: Dialect,
    /// The parent folder for the folders of each run's nodes.
    pub folder: PathBuf,
    /// The timeout for a node's response to `init`.
    pub start_patience: Duration,
    /// The response timeout: how long a node may be silent while a client waits.
    pub patience: Duration,
    /// How long a node may be busy with one message. This is longer than any sensible computation,
    /// so that a slow machine is not mistaken for a busy loop.
    pub busy_patience: Duration,
    /// How much real time the nodes' timers get when the final reads differ.
    pub timer_patience: Duration,
    /// The program that starts a node so that it dies with this process.
    pub guard: Option<PathBuf>,
    /// The names of the nodes.
    pub names: NodeNames,
    /// Whether tolerated deviations count as failures.
    pub strict: bool,
    /// Aborts every wait for a node once it is raised.
    pub interrupt: Interrupt,
    /// Whether each node's folder has symlinks to the entries of this process's working directory. Clones share the
    /// flag. It is set when the program does not start otherwise, as with `python3 -m store`.
    pub links: Arc<AtomicBool>,
}

impl Program {
    /// Checks that the program exists, before anything is started.
    ///
    /// # Errors
    ///
    /// When there is no such executable, with what was found instead and what to do.
    pub fn look_up(&self) -> Result<(), NodeFailure> {
        let program = self.argv.first().map_or("", String::as_str);
        locate(self.names.of(0).as_str(), program).map_err(|error| failures::of_process(&error))?;
        Ok(())
    }

    /// The launch settings for a node of this name, on the real clock.
    pub(super) fn launch(&self, name: &str, folder: PathBuf, stderr_file: PathBuf) -> Launch {
        self.create_links(&folder);
        Launch {
            argv: self.argv.clone(),
            folder,
            stderr_file,
            name: name.to_owned(),
            guard: self.guard.clone(),
            interrupt: self.interrupt.clone(),
            tracing: None,
        }
    }

    /// Whether the folders of nodes have symlinks to the entries of this process's working directory.
    pub fn has_links(&self) -> bool {
        self.links.load(Ordering::Relaxed)
    }

    /// Creates the symlinks in a node's folder, if the program needs them. The node's own files are kept.
    fn create_links(&self, folder: &Path) {
        let working_dir = std::env::current_dir().ok().filter(|_| self.has_links());
        let Some(working_dir) = working_dir.filter(|_| fs::create_dir_all(folder).is_ok()) else {
            return;
        };
        for entry in fs::read_dir(working_dir).into_iter().flatten().flatten() {
            // This fails for names that the node has used itself, as intended.
            let _ = symlink(entry.path(), folder.join(entry.file_name()));
        }
    }

    /// If the program died before its first request, retries with symlinks to the entries of this process's working
    /// directory. The symlinks stay enabled if the program then survives.
    pub(crate) fn retry_with_links<T>(
        &self,
        started: T,
        has_died: impl Fn(&T) -> bool,
        retry: impl FnOnce() -> T,
    ) -> T {
        if !has_died(&started) || self.links.swap(true, Ordering::Relaxed) {
            return started;
        }
        let retried = retry();
        if has_died(&retried) {
            self.links.store(false, Ordering::Relaxed);
            return started;
        }
        retried
    }

    /// A program with the default timeouts.
    pub fn new(argv: Vec<String>, dialect: Dialect, folder: PathBuf) -> Self {
        Self {
            argv,
            dialect,
            folder,
            start_patience: Duration::from_secs(10),
            patience: Duration::from_millis(500),
            busy_patience: Duration::from_secs(3),
            timer_patience: TIMER_TIMEOUT,
            guard: None,
            names: NodeNames::default(),
            strict: false,
            interrupt: Interrupt::default(),
            links: Arc::default(),
        }
    }
}
