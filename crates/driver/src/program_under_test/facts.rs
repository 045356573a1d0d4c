//! The facts that runs have revealed about a program.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
};

use sibcheck_base::sorting::Gather as _;
use sibcheck_campaign::add_counts;
use sibcheck_process::Leaks;
use sibcheck_simulator::{
    nodes::Processes as _,
    plans::{Date, Plan, Time},
    runner::{Behaviours, Run},
    simulation::Nanos,
};

use super::{START_COST, crash_sites::CrashSites};
use crate::driver::{External, FileEvidence, ProtocolObservations};

/// The events that are assumed for each operation and node outside virtual time, where their number depends on the machine.
const EVENTS_PER_OPERATION: u64 = 3;

/// The observations and statistics from runs of a program, apart from their verdicts.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct ProgramFacts {
    pub(super) tolerated: Arc<ProtocolObservations>,
    /// The number of messages that were delivered to nodes.
    pub(super) delivered: u64,
    /// The number of timers that fired in virtual time.
    pub(super) timers_fired: u64,
    /// The cost of the runs, in events.
    pub(super) cost: u64,
    /// How many messages of each type nodes have sent to each other.
    pub(super) sent: BTreeMap<String, u64>,
    pub(super) has_opaque_clock: bool,
    /// Whether a node has had more than one thread.
    pub(super) has_threads: bool,
    /// Whether a node has called a service.
    pub(super) uses_services: bool,
    /// The first error that a client got.
    pub(super) first_error: Option<String>,
    /// The behaviour that could not be bound to virtual time.
    pub(super) leaks: Leaks,
    /// Why plans are run in real time.
    pub(super) real_time_because: Option<String>,
    /// The longest wait beyond the usual one after which the nodes have converged or served.
    pub(super) needed_wait: Nanos,
    /// See [`sibcheck_simulator::nodes::Usage::longest_read`].
    pub(super) longest_read: u64,
    /// The behaviours of the latest run, if they were requested.
    pub(super) behaviours: Option<Behaviours>,
    pub(super) crash_sites: CrashSites,
    /// The actions that nodes have offered, each with the position of a node.
    pub(super) actions: BTreeSet<(u32, String)>,
    /// For each action with a response, the text of an error, unless any response was none.
    pub(super) action_errors: BTreeMap<String, Option<String>>,
    /// The date of the next run, if not that of the setup.
    pub(super) date: Option<Date>,
    /// Whether the next run is a probe.
    pub(super) is_probe: bool,
    /// Whether the next run watches the files of its nodes.
    pub(super) watches_files: bool,
    /// What such a run has seen.
    pub(super) file_evidence: FileEvidence,
    /// The files that have changed in the latest run, if it was watched.
    pub(super) changed_paths: BTreeSet<PathBuf>,
    /// Whether the next run keeps its trace even if it passes.
    pub(super) is_watched: bool,
}

impl ProgramFacts {
    /// The part that the next runs may rely on.
    pub(super) fn carry_over(&self) -> Self {
        Self {
            tolerated: self.tolerated.without_counts().into(),
            real_time_because: self.real_time_because.clone(),
            needed_wait: self.needed_wait,
            longest_read: self.longest_read,
            date: self.date,
            is_probe: self.is_probe,
            watches_files: self.watches_files,
            ..Self::default()
        }
    }

    /// What the nodes of a finished run have counted.
    pub(super) fn of_nodes(nodes: &External, plan: &Plan, run: &Run) -> Self {
        Self {
            cost: if plan.time == Time::Virtual {
                nodes.starts * START_COST + run.traffic.sent + nodes.usage.timers
            } else {
                u64::from(plan.nodes)
                    * (START_COST + plan.operations() as u64 * EVENTS_PER_OPERATION)
            },
            needed_wait: run.needed_wait,
            longest_read: nodes.usage.longest_read,
            actions: nodes.internal.offered.clone(),
            // Of the responses to an action, the one without an error comes first.
            action_errors: nodes.internal.responses.iter().rev().cloned().gather(),
            delivered: nodes.delivered,
            timers_fired: nodes.usage.timers,
            sent: nodes.sent.clone(),
            uses_services: nodes.used_services(),
            file_evidence: nodes.take_file_evidence(),
            changed_paths: nodes.changed_paths(),
            first_error: nodes.first_error.clone(),
            leaks: nodes.leaks().cloned().unwrap_or_default(),
            ..Self::default()
        }
    }

    /// Adds the responses to the actions of another run.
    pub(super) fn merge_action_errors(&mut self, run: &Self) {
        for (name, error) in &run.action_errors {
            let known = self
                .action_errors
                .entry(name.clone())
                .or_insert_with(|| error.clone());
            known.take_if(|_| error.is_none());
        }
    }

    /// Adds the observations of another run.
    pub(super) fn merge(&mut self, run: Self) {
        self.tolerated.merge(&run.tolerated);
        self.merge_action_errors(&run);
        self.actions.extend(run.actions);
        self.delivered += run.delivered;
        self.cost += run.cost;
        self.needed_wait = self.needed_wait.max(run.needed_wait);
        self.longest_read = self.longest_read.max(run.longest_read);
        self.timers_fired += run.timers_fired;
        add_counts(&mut self.sent, &run.sent);
        self.has_opaque_clock |= run.has_opaque_clock;
        self.has_threads |= run.has_threads;
        self.uses_services |= run.uses_services;
        self.file_evidence = self.file_evidence.max(run.file_evidence);
        self.changed_paths = run.changed_paths;
        self.first_error = self.first_error.take().or(run.first_error);
        self.leaks.add(&run.leaks);
        self.crash_sites.merge(run.crash_sites);
        self.real_time_because = self.real_time_because.take().or(run.real_time_because);
    }
}
