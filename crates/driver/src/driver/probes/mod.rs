//! Probes a program before any plan runs: which dialect it speaks, which keys, values and requests it accepts, how often
//! its timers fire, and how it fails over when its leader is lost.
//!
//! Probes run on temporary clusters like the one that will be checked ([`cluster`]). A probe cluster is reused as long
//! as it works. If a request has killed or silenced a node, the next probe gets a new one.

mod broken;
mod cluster;
mod counters;
mod detect;
mod durability;
mod error;
mod extensions;
mod followers;
mod guess;
mod kinds;
mod quorums;
mod reaction;
mod refusals;
mod requests;
mod survey;
mod tasks;
mod timers;
mod vocabulary;

pub use detect::{DetectionError, Uncheckable};
pub use error::Inconclusive;
pub use followers::Followers;
pub use kinds::{UnknownRequest, UnsupportedKind, Vocabulary};
pub use requests::Support;
pub use survey::Survey;
pub use timers::PERIODS;
pub(crate) use timers::{MAX_IDLE_PERIOD, Observation};
pub use vocabulary::Problem;

use std::{collections::BTreeSet, fs};

use sibcheck_base::files::remove_folder;
use sibcheck_campaign::Blame;
use sibcheck_process::{CpuPin, Process};
use sibcheck_simulator::{plans::Setup, workloads::Dialect};

use super::{FailureKind, NodeFailure, NodeNames, ProbeDeaths, Program, routing::Body};
use cluster::ProbeCluster;
use detect::Detection;
use error::ProbeError;

/// Why some programs cannot run on a simulated clock.
const NEVER_IDLE: &str = "a node in virtual time never became idle; it may be in a busy loop";

/// Runs probes against a program under test.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Prober {
    program: Program,
    nodes: u32,
    /// Whether probes use a simulated clock, which some programs and all namespaces do not allow.
    simulated: bool,
    /// Why a simulated clock has not worked, if it has not.
    why_real_time: Option<String>,
    /// How the nodes are set up. A refusal that violates one of its patterns for logs is a failure.
    pub setup: Setup,
    deaths: ProbeDeaths,
    /// Whether the program was observed to busy-poll for input.
    pub is_busy_polling: bool,
    /// Whether a node wrote to a name such as `n0` that no node has.
    misaddressed: bool,
    /// Whether a node has written to a service, to a peer, or to somebody who does not exist.
    has_sent: bool,
    /// The types of the messages that nodes have sent to each other, to themselves, or to unknown addresses.
    peer_types: BTreeSet<String>,
    /// The detected dialects whose probes have failed, beside working ones.
    broken: Vec<Dialect>,
    /// The dialect that was detected only for want of a better one: no read in it returned a written value.
    pub guessed: Option<Dialect>,
    /// The other dialects whose types of requests the program handles, and in whose probes a request got no response.
    pub hung: Vec<Dialect>,
    /// Whether the program crashes on a message without an `id`, while its dialect is not known yet.
    needs_ids: bool,
    /// A death at a start that did not repeat. All later probes fail with it, so that no other attempt excuses it.
    sporadic_death: Option<NodeFailure>,
    cluster: Option<ProbeCluster>,
    /// Whether the files of its clusters are removed when it is dropped, even after a failure.
    discards_files: bool,
    /// The CPU to which the cluster is pinned.
    cpu: Option<usize>,
    /// How many clusters were started.
    started: u32,
    inconclusive: Option<Inconclusive>,
    /// The detection of dialects, if it was paused.
    paused: Option<Result<Detection, NodeFailure>>,
}

impl Prober {
    /// Creates a prober for a program that will be checked on this many nodes. Nothing is started yet.
    /// Nodes that die are added to `deaths`.
    pub fn new(program: &Program, setup: &Setup, nodes: u32, deaths: &ProbeDeaths) -> Self {
        let folder = program.folder.join("trials");
        Self {
            program: Program {
                folder,
                ..program.clone()
            },
            nodes: nodes.max(1),
            simulated: !setup.has_namespaces(),
            why_real_time: None,
            setup: setup.clone(),
            deaths: deaths.clone(),
            is_busy_polling: false,
            misaddressed: false,
            has_sent: false,
            peer_types: BTreeSet::new(),
            broken: Vec::new(),
            guessed: None,
            hung: Vec::new(),
            needs_ids: false,
            sporadic_death: None,
            cluster: None,
            discards_files: false,
            cpu: None,
            started: 0,
            inconclusive: None,
            paused: None,
        }
    }

    /// Creates a prober for timers, whose failures no report shows. It has a folder of its own, which ends with it.
    pub(crate) fn for_timers(
        program: &Program,
        setup: &Setup,
        nodes: u32,
        deaths: &ProbeDeaths,
    ) -> Self {
        let mut prober = Self::new(program, setup, nodes, deaths);
        prober.program.folder = program.folder.join("timers");
        prober.discards_files = true;
        prober
    }

    /// Runs the next probes in real time, since the program is known never to become idle.
    pub(crate) const fn expect_real_time(&mut self) {
        self.simulated = false;
    }

    /// Sets the dialect of the next probes.
    pub fn speak(&mut self, dialect: Dialect) {
        self.program.dialect = dialect;
    }

    /// Sets the names and the number of the nodes for the next probes.
    pub fn set_cluster(&mut self, names: NodeNames, nodes: u32) {
        self.end();
        (self.program.names, self.nodes, self.misaddressed) = (names, nodes.max(1), false);
    }

    /// The names of the nodes.
    pub const fn names(&self) -> &NodeNames {
        &self.program.names
    }

    /// Whether the program was observed never to become idle, so that it has to be checked in real time.
    pub fn is_restless(&self) -> bool {
        self.why_real_time.as_deref() == Some(NEVER_IDLE)
    }

    /// Whether it has started any cluster.
    pub const fn has_started(&self) -> bool {
        self.started > 0
    }

    /// Why a probe since the last call may have missed what it looked for, if one may have.
    pub const fn take_inconclusive(&mut self) -> Option<Inconclusive> {
        self.inconclusive.take()
    }

    /// Runs a probe like [`Prober::with_cluster`], and then discards the cluster and its files. `None` if a node failed.
    fn once<T>(
        &mut self,
        probe: impl FnMut(&mut ProbeCluster) -> Result<T, ProbeError>,
    ) -> Option<T> {
        let result = self.with_cluster(probe);
        self.end();
        self.remove_files();
        result.ok()
    }

    /// Whether the first node of the current cluster responds to a request in any way.
    fn responds_to(&mut self, body: &Body) -> bool {
        let response = self.with_cluster(|cluster| cluster.request(0, body));
        matches!(response, Ok(Some(_)))
    }

    /// Stops the cluster, so that the next probe gets a new one.
    pub fn end(&mut self) {
        self.cluster = None;
    }

    /// Runs a probe on the current cluster, or on a new one if there is none. A cluster that failed is stopped. If the
    /// program turns out not to work on a simulated clock, the probe is retried on the machine's clock.
    fn with_cluster<T>(
        &mut self,
        mut probe: impl FnMut(&mut ProbeCluster) -> Result<T, ProbeError>,
    ) -> Result<T, ProbeError> {
        loop {
            let cpu = if self.cluster.is_some() {
                self.cpu
            } else {
                None
            };
            let pin = self.simulated.then(|| CpuPin::new(cpu)).flatten();
            self.cpu = pin.as_ref().map(CpuPin::cpu);
            let cluster = match self.cluster.take() {
                Some(cluster) => Ok(cluster),
                None => self.start(),
            };
            let mut had_old_data = false;
            let result = cluster.and_then(|mut cluster| {
                cluster.begin_probe();
                let result = probe(&mut cluster);
                let folder = self.program.folder.join(self.started.to_string());
                had_old_data = self.program.find_data(&folder, self.nodes);
                if had_old_data {
                    return result;
                }
                self.learn_from(&cluster);
                if !cluster.has_budget() {
                    self.inconclusive = Some(Inconclusive::Timeout);
                }
                match &result {
                    Ok(_) => self.cluster = Some(cluster),
                    Err(ProbeError::Failed(failure)) => {
                        self.deaths
                            .record(failure, cluster.nodes().status.last_request());
                    }
                    Err(_) => {}
                }
                result
            });
            if had_old_data {
                continue;
            }
            if let Err(ProbeError::NotStarted(failure) | ProbeError::Failed(failure)) = &result
                && failure.blame() == Blame::Refusal
            {
                if self.program.files.try_copies() {
                    continue;
                }
                let failure = self.program.refusal.get_or_init(|| failure.clone());
                return Err(ProbeError::NotStarted(failure.clone()));
            }
            match &result {
                Err(ProbeError::NotStarted(failure)) => {
                    self.deaths.record(failure, None);
                    self.inconclusive = Some(Inconclusive::NodeFailure);
                }
                Err(ProbeError::Failed(failure)) if failure.kind() == FailureKind::BusyMachine => {
                    self.inconclusive = Some(Inconclusive::Timeout);
                }
                _ => {}
            }
            match result {
                Err(ProbeError::Untraceable(why)) if self.simulated => {
                    self.why_real_time = Some(why);
                }
                Err(ProbeError::NeverIdle) if self.simulated => {
                    self.why_real_time = Some(NEVER_IDLE.to_owned());
                }
                result => return result,
            }
            self.simulated = false;
        }
    }

    /// Adds what the nodes of a cluster have shown, whichever probe they were in.
    fn learn_from(&mut self, cluster: &ProbeCluster) {
        let nodes = cluster.nodes();
        self.misaddressed |= nodes.activity.is_misaddressed;
        self.has_sent |= cluster.has_sent();
        let types = nodes.sent.keys().chain(&nodes.activity.stray_types);
        self.peer_types.extend(types.cloned());
        self.is_busy_polling |= cluster.processes().any(Process::is_busy_polling);
    }

    fn start(&mut self) -> Result<ProbeCluster, ProbeError> {
        if let Some(failure) = self.program.refusal.get().or(self.sporadic_death.as_ref()) {
            return Err(ProbeError::NotStarted(failure.clone()));
        }
        let program = self.program.clone();
        let mut start_with = |needs_ids| {
            self.started += 1;
            let folder = program.folder.join(self.started.to_string());
            let place = (self.nodes, folder.as_path());
            ProbeCluster::start(&program, &self.setup, place, self.simulated, needs_ids)
        };
        let has_died = |started: &Result<ProbeCluster, ProbeError>| match started {
            Err(ProbeError::NotStarted(failure)) => failure.kind() == FailureKind::Death,
            _ => false,
        };
        let mut does_start = false;
        let start = || {
            let mut started = start_with(self.needs_ids);
            does_start = started.is_ok();
            if !self.needs_ids && has_died(&started) && start_with(true).is_ok() {
                // The ids are the cause only if it dies without them again.
                does_start = start_with(false).is_ok();
                self.needs_ids = !does_start;
                if self.needs_ids {
                    started = start_with(true);
                }
            }
            started
        };
        let started = program.files.until_started(start, has_died);
        let is_dead = has_died(&started);
        let Err(ProbeError::NotStarted(mut failure)) = started else {
            return started;
        };
        if is_dead && does_start {
            self.sporadic_death = Some(failure.clone());
        } else if is_dead {
            failure = program.with_missing_files(failure);
        }
        Err(ProbeError::NotStarted(
            program.unless_state_is_outside(failure),
        ))
    }

    /// Removes the files of all clusters, which are useful only after a failure.
    fn remove_files(&self) {
        let _ = remove_folder(&self.program.folder);
    }
}

impl Drop for Prober {
    fn drop(&mut self) {
        // The processes end before their folder is removed, which fails if something was kept there.
        self.cluster = None;
        if self.discards_files {
            self.remove_files();
        }
        let _ = fs::remove_dir(&self.program.folder);
    }
}
