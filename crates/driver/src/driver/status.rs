//! What the clusters of this process are doing, for progress lines. No run depends on it.

use std::{
    fmt,
    path::PathBuf,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use sibcheck_base::{
    outside::Outside,
    registry::{Registry, lock},
    stopwatch::Stopwatch,
};

/// A cluster may be spinning if it has made no step for this long. A step is as much simulated time, the end of a start, or
/// [`REQUESTS_PER_STEP`] requests.
const SPINNING_TIME: Duration = Duration::from_secs(8);
const REQUESTS_PER_STEP: usize = 20;

static CLUSTERS: Registry<ClusterStatus> = Registry::new();
static STARTED: AtomicU64 = AtomicU64::new(0);

/// A node that has not responded to its `init` yet.
#[derive(Clone, Debug)]
pub struct StartingNode {
    /// Its name.
    pub name: String,
    /// The file with its stderr.
    pub log: PathBuf,
    /// When its start began.
    pub since: Stopwatch,
}

/// How far the cluster of a run or of a probe has come.
#[derive(Clone, Debug)]
pub struct ClusterStatus {
    /// The nodes that are starting.
    pub starting: Vec<StartingNode>,
    /// The number of operations in its plan. A probe has none.
    operations: Option<usize>,
    requests: usize,
    /// The last request since a node was started.
    last_request: Option<String>,
    /// The seconds on its clock, unless it runs in real time.
    simulated_seconds: Option<u64>,
    last_step: Stopwatch,
}

impl ClusterStatus {
    /// Those of all clusters that exist, the oldest first.
    pub fn all() -> Vec<Self> {
        let clusters = CLUSTERS.all();
        clusters.iter().map(|status| lock(status).clone()).collect()
    }

    /// The number of clusters that this process has started.
    pub fn started() -> u64 {
        STARTED.load(Ordering::Relaxed)
    }

    /// A count that grows only while a thread of some node is in a busy loop.
    pub fn loop_steps() -> u64 {
        sibcheck_process::forced_steps()
    }

    /// Whether its nodes are so busy that simulated time is slower than real time.
    pub fn may_be_spinning(&self) -> bool {
        self.simulated_seconds.is_some() && self.last_step.elapsed() >= SPINNING_TIME
    }
}

impl fmt::Display for ClusterStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self
            .starting
            .iter()
            .map(|node| node.name.as_str())
            .collect();
        if names.is_empty() {
            if let Some(operations) = self.operations {
                write!(f, "a run of {operations} operations is ")?;
            }
            write!(f, "at request {}", self.requests)?;
            if self
                .operations
                .is_some_and(|planned| planned < self.requests)
            {
                f.write_str(" (with retries and final reads)")?;
            }
        } else {
            write!(f, "starting {}", Outside(names.join(", ")))?;
        }
        match self.simulated_seconds {
            Some(seconds @ 1..) => write!(f, ", {seconds}s simulated"),
            _ => Ok(()),
        }
    }
}

/// Publishes the status of one cluster until it is dropped.
pub(crate) struct StatusWriter(Arc<Mutex<ClusterStatus>>);

impl StatusWriter {
    /// Adds a cluster that runs a plan of so many operations, or a probe.
    pub(super) fn new(operations: Option<usize>, is_simulated: bool) -> Self {
        STARTED.fetch_add(1, Ordering::Relaxed);
        Self(CLUSTERS.add(ClusterStatus {
            starting: Vec::new(),
            operations,
            requests: 0,
            last_request: None,
            simulated_seconds: is_simulated.then_some(0),
            last_step: Stopwatch::start(),
        }))
    }

    /// Records that a node is being started.
    pub(super) fn on_spawn(&self, name: &str, log: PathBuf) {
        self.end_start(name);
        let mut status = lock(&self.0);
        status.last_request = None;
        status.starting.push(StartingNode {
            name: name.to_owned(),
            log,
            since: Stopwatch::start(),
        });
    }

    /// Records that a node is ready or dead.
    pub(super) fn end_start(&self, name: &str) {
        let mut status = lock(&self.0);
        status.starting.retain(|node| node.name != name);
        status.last_step = Stopwatch::start();
    }

    /// Records a request of a client.
    pub(super) fn on_request(&self, line: &str) {
        let mut status = lock(&self.0);
        status.requests += 1;
        status.last_request = Some(line.to_owned());
        if status.requests.is_multiple_of(REQUESTS_PER_STEP) {
            status.last_step = Stopwatch::start();
        }
    }

    /// Records the time on the cluster's clock.
    pub(super) fn set_time(&self, now: Duration) {
        let mut status = lock(&self.0);
        let steps = |seconds| seconds / SPINNING_TIME.as_secs();
        if let Some(seconds) = &mut status.simulated_seconds
            && steps(std::mem::replace(seconds, now.as_secs())) < steps(now.as_secs())
        {
            status.last_step = Stopwatch::start();
        }
    }

    /// The last request since a node was started.
    pub(crate) fn last_request(&self) -> Option<String> {
        lock(&self.0).last_request.clone()
    }
}
