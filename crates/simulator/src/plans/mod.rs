//! Plans: complete descriptions of what a run does.
//!
//! A [`Plan`] holds every client operation with its timing, the latencies or the generator that draws them,
//! the faults with begin and end, and the claim to check. The seed that generated it is only recorded for
//! people, so a saved plan stays valid when the generator changes.
//!
//! Every run ends, because it has a limit on its events ([`Plan::max_events`]). Plans that reach it cannot be
//! refused in advance, since only the run shows that they do.

mod aimed_errors;
mod blank;
mod chain;
mod clients;
pub mod directed;
mod durability;
mod equal_values;
mod error;
mod faults;
mod file;
mod flags;
mod generate;
mod internal_faults;
mod last_writes;
mod leader_schedule;
mod leaders;
mod localhost_ports;
mod log_patterns;
mod machine;
mod many_siblings;
mod migrate;
mod neighbours;
mod piles;
mod reshape;
pub mod restarts;
mod rotation;
mod schedule;
mod servers;
mod setup;
mod shape;
mod shrink;
mod strata;
#[cfg(feature = "fuzzing")]
mod strategy;
mod tables;
mod takeover;
mod upgrades;
mod validation;
mod values_across_restart;
mod variants;
mod virtual_servers;
mod vocabulary;

#[cfg(feature = "fuzzing")]
pub use crate::choices::ByteChoices;
pub use crate::choices::{Choices, SeededChoices};
pub use crate::workloads::Act;
pub use chain::Part;
pub(crate) use equal_values::are_distinguished;
pub use error::PlanError;
pub use flags::Flags;
pub use generate::LONG_TIMEOUT;
pub use generate::generate;
pub(crate) use generate::{PERIODS_TO_SETTLE, plain_keys};
pub use leader_schedule::schedule_leaders;
pub use localhost_ports::{InvalidPorts, LocalhostPorts};
pub use log_patterns::{LogPattern, LogRule};
pub use machine::{Date, Machine, Variables};
pub use neighbours::neighbours;
pub use piles::piled_up_input;
pub use reshape::{
    condense, delay_retries, hold_messages, race_for_new_keys, replace_disk, stall_commits,
};
pub use schedule::Pacing;
pub use servers::{NetworkKind, UnknownNetwork};
pub use setup::{Guarantee, Setup};
pub use shape::{Conditions, Shape};
pub use shrink::{ShrinkHints, ShrinkResult, Shrinker, StepPosition};
pub use strata::{STRATA, Stratum, fewest_runs};
#[cfg(feature = "fuzzing")]
pub use strategy::{PlanStrategy, plans};
pub use takeover::takeover_reads;
pub(crate) use validation::{MAX_SUSPENSION, MAX_TIME_NS};
pub use values_across_restart::values_across_restart;
pub use vocabulary::{DataKind, DataKinds, Table, UnknownKind};

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sibcheck_base::names::{as_text, variants};
use sibcheck_checkers::{Claim, Invariant, Outcome, Promise, transactions::Level};
use sibcheck_stores::Isolation;
use sibcheck_stores::{Key, Store};
use strum::{IntoStaticStr, VariantArray};

use crate::{
    simulation::{Fault, FaultName, Nanos, NetworkPlan, SECOND},
    workloads::{
        Dialect, Topology, WorkloadName,
        collections::{Messages, TransactionOptions},
    },
};

/// The least time between two steps of a scenario.
pub(crate) const SCENARIO_PAUSE: Nanos = Nanos::from_micros(1);

/// A scenario with more requests than this may have a backlog.
pub(crate) const MANY_REQUESTS: usize = 32;

/// A complete description of one run. `file.rs` writes it, and `migrate.rs` reads it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Plan {
    /// Where the plan came from: mostly the command that drew it. It has no effect on a run.
    pub origin: String,
    /// The store in this process that the plan was made for, if any.
    #[serde(skip)]
    pub store: Option<Store>,
    /// The dialect of the external program that the plan was made for, if any; then `store` is ignored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<Dialect>,
    /// How its nodes and clients are set up. A drawn plan gets most of this from its subject, when it is saved.
    #[serde(skip)]
    pub setup: Setup,
    /// The kind of time in which the plan runs.
    #[serde(skip_serializing_if = "Time::is_lockstep", with = "as_text")]
    pub time: Time,
    /// The claim to check.
    #[serde(with = "as_text")]
    pub claim: Claim,
    /// Whether nodes must also answer reads from their own state and never return to an older one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub replica_monotonic: bool,
    /// How many nodes there are.
    pub nodes: u32,
    /// The keys; steps name them by position. No two are equal.
    pub keys: Vec<Key>,
    /// The values; steps name them by position. No two are equal, so that equal positions mean equal
    /// values.
    pub values: Vec<Json>,
    /// Latencies and the seed of the network's randomness.
    pub network: NetworkPlan,
    /// Which nodes are neighbours, if the dialect has a topology request.
    #[serde(skip_serializing_if = "Topology::is_usual")]
    pub topology: Topology,
    /// How long a client waits for an answer.
    pub timeout_ns: Nanos,
    /// The time between two rounds of anti-entropy at a node.
    pub anti_entropy_ns: Nanos,
    /// How long the healed cluster is left alone before the final reads.
    pub settle_ns: Nanos,
    /// For the plan of a scenario, how long that lasts. The times of such a plan are on a clock that stands still while a request
    /// is in flight, so each step begins when those before it have ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scenario_ns: Option<Nanos>,
    /// Whether that scenario was written with many requests of one client; see [`Plan::has_backlog`].
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub in_bulk: bool,
    /// The later parts of a [chain](Plan::chain).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<Part>,
    /// If the plan is to go only as far as its requests stay cheap, how many events they may cost beyond that. A failing plan
    /// keeps only the steps that have begun, so a saved one has no budget.
    #[serde(skip)]
    pub budget: Option<u64>,
    /// What each client does, one operation after the other.
    pub clients: Vec<Vec<PlanStep>>,
    /// The faults.
    pub faults: Vec<Fault>,
    /// The verdict that a saved regression expects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expect: Option<ExpectedVerdict>,
    /// The invariant that a run of the plan violated when the plan was saved. Another run without a
    /// violation shows that the bug is gone if it tests this invariant and every request succeeds, even if
    /// it is too small for a verdict on the claim.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub violated: Option<InvariantName>,
}

/// The verdict that a saved plan is expected to lead to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectedVerdict {
    /// The outcome.
    #[serde(with = "as_text")]
    pub verdict: Outcome,
    /// Invariants that must be among the violated ones, by name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub invariants: Vec<InvariantName>,
    /// The cause, in a sentence or two.
    pub why: String,
}

/// An invariant, by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct InvariantName(#[serde(with = "as_text")] pub Invariant);

impl Plan {
    /// For each client, the number of its steps up to the last one of these.
    pub fn steps_reached(&self, begun: impl IntoIterator<Item = StepPosition>) -> Vec<usize> {
        let mut reached = vec![0; self.clients.len()];
        for (client, step) in begun {
            reached[client] = reached[client].max(step + 1);
        }
        reached
    }

    /// The claim, and whether nodes must be monotonic.
    pub fn promise(&self) -> Promise {
        Promise {
            claim: self.claim,
            replica_monotonic: self.replica_monotonic,
        }
    }

    /// The workload of the plan.
    pub fn workload(&self) -> WorkloadName {
        workload_of(self.store, self.program.as_ref())
    }

    /// Whether it is the plan of a scenario; see [`Plan::scenario_ns`].
    pub const fn is_scenario(&self) -> bool {
        self.scenario_ns.is_some()
    }

    /// Whether it is a scenario with more requests than a reader follows one by one. Messages that arrive together are then
    /// delivered together, the final reads overlap, and shrinking goes by counts.
    pub fn has_backlog(&self) -> bool {
        self.in_bulk && self.operations() > MANY_REQUESTS
    }

    /// Whether clients use several keys. If not, there is a single object.
    pub(crate) fn has_keys(&self) -> bool {
        self.program.as_ref().is_none_or(Dialect::has_keys)
    }

    /// Whether each client stays at one node. Maelstrom's do, and programs for its workloads may rely on that.
    pub(crate) fn binds_clients(&self) -> bool {
        self.program
            .as_ref()
            .is_some_and(Dialect::is_maelstrom_workload)
    }

    /// Whether it has no fault, and no latency that may exceed the timeouts of nodes.
    pub(crate) fn has_healthy_network(&self) -> bool {
        self.faults.is_empty() && self.longest_node_latency() <= generate::MAX_HEALTHY_LATENCY
    }

    /// Whether its nodes begin as the old program.
    pub fn has_upgrades(&self) -> bool {
        self.faults
            .iter()
            .any(|fault| fault.what.name() == FaultName::Upgrade)
    }

    /// The dialect and the isolation level of its transactions, if it has any.
    pub fn transactions(&self) -> Option<TransactionOptions> {
        transactions_of(self.store, self.program.as_ref())
    }

    /// Whether it has transactions, and requires no isolation level of them.
    pub fn lacks_isolation_level(&self) -> bool {
        self.transactions()
            .is_some_and(|options| options.level().is_none())
    }

    /// Requires an isolation level of its transactions. That changes how its run is checked, but not the run.
    pub fn set_isolation(&mut self, level: Level) {
        self.program = self
            .program
            .take()
            .map(|dialect| dialect.with_isolation(level));
    }

    /// Replaces an isolation level that is missing or only assumed by the declared one.
    pub fn declare_isolation(&mut self, level: Level) {
        if self.lacks_isolation_level() || self.setup.assumes.contains(&Guarantee::Isolation) {
            self.set_isolation(level);
            self.setup
                .assumes
                .retain(|guarantee| *guarantee != Guarantee::Isolation);
        }
    }

    /// The same plan in real time, with a longer timeout.
    #[must_use]
    pub fn in_real_time(&self) -> Self {
        let mut plan = self.clone();
        if plan.time != Time::Real {
            plan.time = Time::Real;
            plan.timeout_ns = plan.timeout_ns + generate::REAL_TIMEOUT;
        }
        plan
    }

    /// Whether it has bursts in virtual time, during which the threads of a program can be preempted.
    pub fn allows_preemption(&self) -> bool {
        self.time == Time::Virtual && self.network.together_ns > Nanos::ZERO
    }

    /// The time that the slowest client spends in its pauses.
    fn planned_length(&self) -> Nanos {
        let pauses = self
            .clients
            .iter()
            .map(|steps| steps.iter().map(|step| step.think_ns.0).sum());
        Nanos(pauses.max().unwrap_or(0))
    }

    /// The size that shrinking reduces: operations first, then faults.
    pub fn size(&self) -> (usize, usize) {
        (self.operations(), self.faults.len())
    }

    /// The limit of simulated events in a run of this plan, far above what a sensible plan needs. It stops
    /// runs whose settings are valid alone but endless together, such as an hour to settle with anti-entropy
    /// every 100 µs. O(steps).
    pub fn max_events(&self) -> u64 {
        self.max_events_with_wait(Nanos::ZERO)
    }

    /// That limit for a run whose nodes also get this much time to converge.
    pub(crate) fn max_events_with_wait(&self, wait: Nanos) -> u64 {
        /// Timers and their messages while no client is active: enough for more than an hour with the
        /// anti-entropy of generated plans.
        const EACH_NODE: u64 = 500_000;
        const EACH_OPERATION: u64 = 2_000;
        /// The events that a node may have in each second of a scenario or of the wait.
        const EACH_SECOND: u64 = 2_000;
        /// Some minutes.
        const MAX_EVENTS: u64 = 500_000_000;
        let operations = EACH_OPERATION.saturating_mul(self.operations() as u64);
        let seconds = (self.scenario_ns.unwrap_or_default() + wait).0 / SECOND;
        let each_node = operations.saturating_add(EACH_NODE + seconds * EACH_SECOND);
        each_node.saturating_mul(self.nodes.into()).min(MAX_EVENTS)
    }

    /// Whether its clients send the requests of tasks 12 to 14 of The Store.
    fn has_store_tasks(&self) -> bool {
        self.transactions()
            .is_some_and(TransactionOptions::is_store_task)
    }

    /// The number of client operations. One step may be several operations.
    pub fn operations(&self) -> usize {
        self.clients
            .iter()
            .flatten()
            .map(|step| step.act.operations() as usize)
            .sum()
    }
}

/// The kind of time in which a plan runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Time {
    /// Simulated time for the network and clients only. A node gets a message and runs until it is idle, then
    /// time jumps to the next event. A program sees the machine's own clock, so its timers do not fire during
    /// a run.
    #[default]
    Lockstep,
    /// Simulated time also for the clocks and timers of programs.
    Virtual,
    /// Real time: latencies and faults last as long as the plan says.
    Real,
}

impl Time {
    /// Every kind of time.
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();

    /// The name on the command line and in plans.
    pub fn name(self) -> &'static str {
        self.into()
    }

    #[expect(
        clippy::trivially_copy_pass_by_ref,
        reason = "the signature that serde calls"
    )]
    fn is_lockstep(&self) -> bool {
        *self == Self::Lockstep
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// An unknown name of a kind of time.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there is no time mode {0:?}; use lockstep, virtual or real")]
pub struct UnknownTime(String);

impl FromStr for Time {
    type Err = UnknownTime;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.into_iter().find(|time| time.name() == name);
        found.ok_or_else(|| UnknownTime(name.to_owned()))
    }
}

/// One operation of a client. `A` is the type of its act: that of any workload or, while a file is read, of one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanStep<A = Act> {
    /// How long the client waits before it.
    pub think_ns: Nanos,
    /// The node that it is sent to, by position from 0.
    pub node: u32,
    /// The key, by position from 0.
    pub key: u32,
    /// The action.
    pub act: A,
    /// In the plan of a scenario, whether its clock goes on during this operation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub nowait: bool,
}

impl PlanStep {
    /// Its key, or those of its micro-operations.
    pub(crate) fn keys(&self) -> Vec<u32> {
        match self.act {
            Act::Collections(act) if act.keys().next().is_some() => act.keys().collect(),
            _ => vec![self.key],
        }
    }

    /// Passes each of its keys through `map`, with whether a value is written to it. The key of a transaction is that of its
    /// first micro-operation.
    fn map_keys(&mut self, mut map: impl FnMut(u32, bool) -> u32) {
        if let Act::Collections(act) = &mut self.act {
            act.map_keys(&mut map);
            if let Some(first) = act.keys().next() {
                self.key = first;
                return;
            }
        }
        self.key = map(self.key, !self.act.values().is_empty());
    }

    fn is_transaction(&self) -> bool {
        matches!(self.act, Act::Collections(act) if act.keys().next().is_some())
    }
}

/// The dialect of a program's transactions, or that of a store in this process.
fn transactions_of(store: Option<Store>, program: Option<&Dialect>) -> Option<TransactionOptions> {
    let of_store = store.filter(|store| store.takes_transactions());
    program.map_or(
        of_store.map(|_| TransactionOptions::of(Messages::Execute)),
        Dialect::transactions,
    )
}

/// The isolation level that a built-in store declares, unless that is strict serializability.
pub fn weak_level_of(store: Store) -> Option<Level> {
    match store.isolation()? {
        Isolation::ReadCommitted => "strong-read-committed".parse().ok(),
        Isolation::Snapshot => "strong-snapshot-isolation".parse().ok(),
        Isolation::Serializable => None,
    }
}

/// The workload of a program's dialect, or that of a store in this process.
fn workload_of(store: Option<Store>, program: Option<&Dialect>) -> WorkloadName {
    match (program, store) {
        (Some(dialect), _) => dialect.workload(),
        (None, Some(store)) if store.takes_transactions() => WorkloadName::Collections,
        (None, Some(store)) if store.has_registers() => WorkloadName::Registers,
        (None, _) => WorkloadName::Siblings,
    }
}

/// Serializes a store by its name.
mod by_name {
    use serde::{Deserialize, Deserializer, Serializer, de::Error};
    use sibcheck_stores::Store;

    #[expect(clippy::ref_option, reason = "the signature that serde calls")]
    pub(super) fn serialize<S: Serializer>(
        value: &Option<Store>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        match value {
            Some(value) => serializer.collect_str(value),
            None => serializer.serialize_none(),
        }
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Store>, D::Error> {
        let name = Option::<String>::deserialize(deserializer)?;
        name.map(|name| name.parse().map_err(D::Error::custom))
            .transpose()
    }
}
