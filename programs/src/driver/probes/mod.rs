//! Finds out what a program is like before any plan runs: which dialect it speaks, which keys, values and
//! requests it takes, and how it does without its leader.
//!
//! All of that is asked on temporary clusters like the one that will be checked ([`cluster`]). One cluster
//! serves as long as it works. If a request has killed or silenced a node, the next question gets a new one.

mod cluster;
mod detect;
mod followers;
mod halt;
mod likely;
mod network;
mod survey;
mod survival;
mod tasks;
mod vocabulary;

#[expect(deprecated, reason = "it stays for those who use it")]
pub use detect::detect;
pub use detect::{Uncheckable, Undetected};
pub use followers::Followers;
pub use survey::Survey;
#[expect(deprecated, reason = "it stays for those who use it")]
pub use vocabulary::kinds_not_taken;
pub use vocabulary::{UnknownRequest, UnsupportedKind, Vocabulary};

use std::{fs, time::Duration};

use sibcheck_simulator::workloads::Dialect;

use super::{FailureKind, NodeNames, Program, envelope::MessageIds};
use cluster::Cluster;
use halt::Halt;

/// How much simulated time a node gets to answer.
const PATIENCE: Duration = Duration::from_secs(2);

/// The time between two attempts at nodes that have to agree first, on a simulated clock.
const BETWEEN_ATTEMPTS: Duration = Duration::from_millis(500);

/// The same in real time.
const REAL_TIME_BETWEEN_ATTEMPTS: Duration = Duration::from_millis(50);

/// Questions to a program under test.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Prober {
    program: Program,
    nodes: u32,
    /// Whether the program is asked on a simulated clock, which some programs do not allow.
    simulated: bool,
    /// Whether it was seen to be busy all the time.
    restless: bool,
    /// Whether it was seen to poll for input all the time.
    #[doc(hidden)]
    pub polls_constantly: bool,
    /// Whether a node wrote to a name such as `n0` that no node has.
    missed_a_node: bool,
    /// Whether it dies of a message without an `id`, while its dialect is not known yet.
    needs_ids: bool,
    cluster: Option<Cluster>,
    /// How many clusters were started.
    started: u32,
}

impl Prober {
    /// Questions to a program that will be checked on this many nodes. Nothing is started yet.
    pub fn new(program: &Program, nodes: u32) -> Self {
        let folder = program.folder.join("trials");
        Self {
            program: Program {
                folder,
                ..program.clone()
            },
            nodes: nodes.max(1),
            simulated: true,
            restless: false,
            polls_constantly: false,
            missed_a_node: false,
            needs_ids: false,
            cluster: None,
            started: 0,
        }
    }

    /// Sets the dialect of the next questions.
    pub fn speak(&mut self, dialect: Dialect) {
        self.program.dialect = dialect;
    }

    /// Sets the names and the number of the nodes for the next questions.
    #[doc(hidden)]
    pub fn set_cluster(&mut self, names: NodeNames, nodes: u32) {
        self.end();
        (self.program.names, self.nodes, self.missed_a_node) = (names, nodes.max(1), false);
    }

    /// The names of the nodes.
    #[doc(hidden)]
    pub const fn names(&self) -> &NodeNames {
        &self.program.names
    }

    /// Whether the program was seen to be busy all the time, so that it has to be checked in real time.
    pub fn is_restless(&self) -> bool {
        self.restless
    }

    /// Ends the cluster, so that the next question gets a new one.
    pub fn end(&mut self) {
        self.cluster = None;
    }

    /// Asks the present cluster, or a new one if there is none. A cluster that failed is ended. If the program
    /// turns out not to work on a simulated clock, the question is asked again on the machine's clock.
    fn ask<T>(
        &mut self,
        mut question: impl FnMut(&mut Cluster) -> Result<T, Halt>,
    ) -> Result<T, Halt> {
        loop {
            let cluster = match self.cluster.take() {
                Some(cluster) => Ok(cluster),
                None => self.start(),
            };
            let answer = cluster.and_then(|mut cluster| {
                cluster.begin_question();
                let answer = question(&mut cluster);
                self.missed_a_node |= cluster.missed_a_node();
                self.polls_constantly |= cluster.polls_constantly();
                if answer.is_ok() {
                    self.cluster = Some(cluster);
                }
                answer
            });
            match answer {
                Err(Halt::Unfit(_)) if self.simulated => self.simulated = false,
                Err(Halt::Restless) if self.simulated => {
                    (self.simulated, self.restless) = (false, true);
                }
                answer => return answer,
            }
        }
    }

    fn start(&mut self) -> Result<Cluster, Halt> {
        let program = self.program.clone();
        let mut start_with = |needs_ids| {
            self.started += 1;
            let folder = program.folder.join(self.started.to_string());
            let ids = MessageIds::new(&program.dialect, needs_ids);
            Cluster::start(&program, self.nodes, &folder, self.simulated, ids)
        };
        let has_died = |started: &Result<Cluster, Halt>| match started {
            Err(Halt::NotStarted(failure)) => failure.kind() == FailureKind::Death,
            _ => false,
        };
        let mut start = || {
            let started = start_with(self.needs_ids);
            if self.needs_ids || !has_died(&started) {
                return started;
            }
            let with_ids = start_with(true);
            self.needs_ids = with_ids.is_ok();
            with_ids.or(started)
        };
        let started = start();
        program.or_with_links(started, has_died, start)
    }

    /// How long to wait for an answer on the cluster's clock.
    fn patience(&self) -> Duration {
        if self.simulated {
            PATIENCE
        } else {
            self.program.patience
        }
    }

    /// The time between two attempts on the cluster's clock.
    fn between_attempts(&self) -> Duration {
        if self.simulated {
            BETWEEN_ATTEMPTS
        } else {
            REAL_TIME_BETWEEN_ATTEMPTS
        }
    }

    /// Removes the files of all clusters, which are useful only after a failure.
    fn remove_files(&self) {
        let _ = fs::remove_dir_all(&self.program.folder);
    }
}

impl Drop for Prober {
    fn drop(&mut self) {
        // The processes end before their folder is removed, which fails if something was kept there.
        self.cluster = None;
        let _ = fs::remove_dir(&self.program.folder);
    }
}
