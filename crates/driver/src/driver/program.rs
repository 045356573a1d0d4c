//! The program under test, and how it is started.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use sibcheck_base::{files::create_folder, interrupt::Interrupt};
use sibcheck_campaign::Blame;
use sibcheck_process::{Confinement, ExternalError, Launch, NodeConfinement, locate};
use sibcheck_simulator::workloads::Dialect;

use super::{NodeFailure, WorkingFiles, failures, names::NodeNames};

/// Enough for two rounds of gossip at the usual interval of five seconds, and some more.
const TIMER_TIMEOUT: Duration = Duration::from_millis(12_500);

/// A program under test that speaks the Maelstrom protocol, with the settings for running it.
#[derive(Clone, Debug)]
pub struct Program {
    /// The program and its arguments.
    pub argv: Vec<String>,
    /// The same for the version from which it is upgraded, if any.
    pub old_argv: Option<Vec<String>>,
    /// The dialect of its requests and responses.
    pub dialect: Dialect,
    /// The parent folder for the folders of each run's nodes.
    pub folder: PathBuf,
    /// The timeout for a node's response to `init`.
    pub startup_timeout: Duration,
    /// The response timeout: how long a node may be silent while a client waits.
    pub response_timeout: Duration,
    /// How long a node may be busy with one message. This is longer than any sensible computation,
    /// so that a slow machine is not mistaken for a busy loop.
    pub busy_timeout: Duration,
    /// How much real time the nodes' timers get when the final reads differ.
    pub timer_timeout: Duration,
    /// The program that starts a node so that it dies with this process.
    pub guard: Option<PathBuf>,
    /// The names of the nodes.
    pub names: NodeNames,
    /// Whether tolerated deviations count as failures.
    pub strict: bool,
    /// Aborts every wait for a node once it is raised.
    pub interrupt: Interrupt,
    /// What its nodes get from the working directory. Clones share what is learned about that.
    pub files: Arc<WorkingFiles>,
    /// Where its nodes may write. Clones share what they have done there.
    pub confinement: Arc<Confinement>,
    /// The first failure in a probe that a refusal has caused. No later probe or run would mean anything.
    pub refusal: Arc<OnceLock<NodeFailure>>,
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

    /// Prepares the folder of a node of this name, and returns its launch settings on the real clock.
    pub(super) fn launch(
        &self,
        name: &str,
        folder: PathBuf,
        stderr_file: PathBuf,
    ) -> Result<Launch, ExternalError> {
        let not_created = |source| ExternalError::Create {
            name: name.to_owned(),
            path: folder.clone(),
            source,
        };
        let variables = self.files.provide(&folder).map_err(not_created)?;
        let run_folder = folder.parent().unwrap_or(&folder);
        let confinement = create_folder(run_folder)
            .and_then(|()| NodeConfinement::new(&self.confinement, run_folder))
            .map_err(not_created)?;
        Ok(Launch {
            argv: self.argv.clone(),
            folder,
            variables,
            stderr_file,
            name: name.to_owned(),
            guard: self.guard.clone(),
            interrupt: self.interrupt.clone(),
            tracing: None,
            confinement: Some(confinement),
        })
    }

    /// Notes which copies the nodes of a cluster with this folder have changed. Returns whether later nodes get fewer.
    pub(crate) fn find_data(&self, folder: &Path, nodes: u32) -> bool {
        let mut has_found = false;
        for node in 0..nodes {
            has_found |= self
                .files
                .find_data(&folder.join(self.names.of(node).as_str()));
        }
        has_found
    }

    /// Names the files that a node lacked in its failure, if it has died at its start.
    pub(crate) fn with_missing_files(&self, failure: NodeFailure) -> NodeFailure {
        match self.files.advice() {
            Some(advice) if failure.blame() == Blame::Node => failure.with_note(&advice),
            _ => failure,
        }
    }

    /// A program with the default timeouts.
    pub fn new(argv: Vec<String>, dialect: Dialect, folder: PathBuf) -> Self {
        Self {
            argv,
            old_argv: None,
            dialect,
            folder,
            startup_timeout: Duration::from_secs(10),
            response_timeout: Duration::from_millis(500),
            busy_timeout: Duration::from_secs(3),
            timer_timeout: TIMER_TIMEOUT,
            guard: None,
            names: NodeNames::default(),
            strict: false,
            interrupt: Interrupt::default(),
            files: Arc::default(),
            confinement: Arc::default(),
            refusal: Arc::default(),
        }
    }
}
