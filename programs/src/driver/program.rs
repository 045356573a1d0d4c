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
use sibcheck_simulator::{plans::Plan, workloads::Dialect};

use super::{NodeFailure, failures, names::NodeNames};

/// Enough for two rounds of gossip at the usual interval of five seconds, and some more.
const TIMER_PATIENCE: Duration = Duration::from_millis(12_500);

/// A program under test that speaks the Maelstrom protocol, with the settings for running it.
#[derive(Clone, Debug)]
pub struct Program {
    /// The program and its arguments.
    pub argv: Vec<String>,
    /// The dialect of its requests and answers.
    pub dialect: Dialect,
    /// The parent folder for the folders of each run's nodes.
    pub folder: PathBuf,
    /// How long a node may take to answer its `init`.
    pub start_patience: Duration,
    /// How long a node may be silent while a client waits.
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
    /// Whether each node's folder has links to what is in the working folder of this process. Clones share it.
    /// It is set when the program does not start otherwise, as `python3 -m store`.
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

    /// The same program for a saved plan of this dialect. Unless it has names of its own, its nodes are called as when
    /// the plan was drawn.
    #[doc(hidden)]
    pub fn for_plan(&self, dialect: Dialect, plan: &Plan) -> Self {
        let recorded =
            NodeNames::in_command(&plan.origin).filter(|_| self.names == NodeNames::default());
        Self {
            dialect,
            names: recorded.unwrap_or_else(|| self.names.clone()),
            ..self.clone()
        }
    }

    /// How to start it as a node of this name, on the real clock.
    pub(super) fn launch(&self, name: &str, folder: PathBuf, stderr_file: PathBuf) -> Launch {
        self.link(&folder);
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

    /// Whether the folders of nodes have links to what is in the working folder of this process.
    pub fn has_links(&self) -> bool {
        self.links.load(Ordering::Relaxed)
    }

    /// Puts links into a node's folder, if the program needs them. What the node creates itself stays there.
    fn link(&self, folder: &Path) {
        let here = std::env::current_dir().ok().filter(|_| self.has_links());
        let Some(here) = here.filter(|_| fs::create_dir_all(folder).is_ok()) else {
            return;
        };
        for entry in fs::read_dir(here).into_iter().flatten().flatten() {
            // Names that the node has used itself are left alone.
            let _ = symlink(entry.path(), folder.join(entry.file_name()));
        }
    }

    /// If the program died before its first request, starts it again with links to what is in the working folder
    /// of this process. Keeps to that if it then lives.
    pub(crate) fn or_with_links<T>(
        &self,
        started: T,
        has_died: impl Fn(&T) -> bool,
        again: impl FnOnce() -> T,
    ) -> T {
        if !has_died(&started) || self.links.swap(true, Ordering::Relaxed) {
            return started;
        }
        let there = again();
        if has_died(&there) {
            self.links.store(false, Ordering::Relaxed);
            return started;
        }
        there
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
            timer_patience: TIMER_PATIENCE,
            guard: None,
            names: NodeNames::default(),
            strict: false,
            interrupt: Interrupt::default(),
            links: Arc::default(),
        }
    }
}
