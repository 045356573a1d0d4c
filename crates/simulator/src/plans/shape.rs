//! The bounds within which plans are drawn, and the flags of the command line for them.

use serde::{Deserialize, Serialize};
use sibcheck_checkers::Claim;
use sibcheck_stores::Store;

use crate::{
    simulation::{Distribution, FaultName, Nanos},
    workloads::{
        Dialect, Schema as _, Topology, Workload, WorkloadName, collections::TransactionOptions,
        with_schema, with_workload,
    },
};

use super::{DataKinds, Flags, Time, as_text, workload_of};

/// The bounds within which plans are drawn.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shape {
    /// The store to run in this process, unless there is a program. A store that takes the plans of programs has both.
    #[serde(with = "by_base")]
    pub store: Option<Store>,
    /// The dialect of the external program to run, if there is one. Plans contain only what the dialect can
    /// express.
    pub program: Option<Dialect>,
    /// The kind of time in which plans run.
    #[serde(with = "as_text")]
    pub time: Time,
    /// The period of the nodes' timers, if they have any. Operations, faults and the time to settle are made
    /// long enough for it.
    pub period: Option<Nanos>,
    /// How long the other nodes need to go on without their leader, if they follow one. Then most faults hit
    /// the leader, and last long enough for another one to take over.
    pub recovery: Option<Nanos>,
    /// Whether the program's nodes exchange messages before they answer, as for a quorum. Then latencies must
    /// stay well below their timeouts. Register stores always do so.
    pub agrees_first: bool,
    /// The claim to check.
    #[serde(with = "as_text")]
    pub claim: Claim,
    /// Whether nodes must also never return to an older state.
    pub replica_monotonic: bool,
    /// How many nodes; at least one.
    pub nodes: u32,
    /// How many clients; at least one.
    pub clients: u32,
    /// How many keys; at least one.
    pub keys: u32,
    /// How many client operations in all.
    pub operations: u32,
    /// The number of groups into which clients and keys are divided, at most the number of either. A client
    /// only uses keys of its own group, so a run with many groups is like as many small runs at once, under
    /// the same faults.
    pub groups: u32,
    /// The kinds of fault that may occur.
    pub faults: Vec<FaultName>,
    /// Whether nodes get several messages at once.
    pub bursts: bool,
    /// The kinds of keys and values that are left out.
    #[serde(with = "as_text")]
    pub left_out: DataKinds,
    /// What is given instead of drawn.
    pub conditions: Conditions,
}

/// What a user can give instead of having it drawn, to measure a program under equal conditions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conditions {
    /// Who is beside whom.
    pub topology: Topology,
    /// How long messages between nodes take on average.
    pub latency: Option<Nanos>,
    /// How their latencies lie around this mean.
    pub distribution: Distribution,
    /// How many requests all clients together make in a second.
    pub rate: Option<u32>,
    /// The length of some values, in bytes; the others are short.
    pub big_values: Option<u32>,
    /// Clients pass the contexts of other keys now and then.
    pub mixes_contexts: bool,
}

/// The claims against which a store or a program can be checked, the usual one first.
pub(super) fn claims(store: Option<Store>, program: Option<&Dialect>, nodes: u32) -> Vec<Claim> {
    match program {
        Some(dialect) => dialect.claims(nodes),
        None => with_workload!(workload_of(store, program), W => W::claims(nodes)),
    }
}

/// What a store promises, or a program of which nothing else is said.
fn default_claim(store: Option<Store>, program: Option<&Dialect>, nodes: u32) -> Claim {
    if let (Some(store), None) = (store, program) {
        return store.claim(nodes);
    }
    let of_dialect = program
        .and_then(|dialect| with_schema!(dialect.schema(), W, schema => schema.usual_claim()));
    let claims = claims(store, program, nodes);
    of_dialect.unwrap_or_else(|| claims.first().copied().unwrap_or(Claim::Eventual))
}

impl Shape {
    /// The usual number of nodes, unless a store has another one.
    pub const NODES: u32 = 3;
    /// The usual number of clients.
    pub const CLIENTS: u32 = 5;
    /// The usual number of keys, unless a store has another one.
    pub const KEYS: u32 = 3;
    /// The usual number of operations, unless a store has another one.
    pub const OPERATIONS: u32 = 100;

    /// The default bounds for a store: its default number of nodes, the usual faults, and the claim that it
    /// promises.
    pub fn new(store: Store) -> Self {
        Self::with_nodes(store, store.nodes())
    }

    /// The default bounds for a store on `nodes` nodes.
    pub fn with_nodes(store: Store, nodes: u32) -> Self {
        Self::usual(Some(store), None, nodes)
    }

    /// The default bounds for a program on `nodes` nodes.
    pub fn of_program(dialect: Dialect, nodes: u32) -> Self {
        Self::usual(None, Some(dialect), nodes)
    }

    fn usual(store: Option<Store>, program: Option<Dialect>, nodes: u32) -> Self {
        Self {
            claim: default_claim(store, program.as_ref(), nodes),
            store,
            program,
            time: Time::Lockstep,
            period: store.and_then(Store::period),
            recovery: store.and_then(|store| store.recovery(nodes)),
            agrees_first: false,
            replica_monotonic: false,
            nodes,
            clients: Self::CLIENTS,
            keys: store.map_or(Self::KEYS, Store::keys),
            operations: store.map_or(Self::OPERATIONS, Store::operations),
            groups: 1,
            faults: Self::usual_faults(store, nodes),
            bursts: false,
            left_out: DataKinds::NONE,
            conditions: Conditions::default(),
        }
    }

    /// The claims against which its runs can be checked.
    pub fn claims(&self) -> Vec<Claim> {
        claims(self.store, self.program.as_ref(), self.nodes)
    }

    /// The claim that is checked if none is named.
    pub fn usual_claim(&self) -> Claim {
        match self.store {
            // The replica in which two quorums overlap may be the one that lost its disk.
            Some(store)
                if !store.promises_without_disks()
                    && !self.has_default_store_faults()
                    && self.faults.iter().any(|fault| fault.loses_disks()) =>
            {
                Claim::Eventual
            }
            _ => default_claim(self.store, self.program.as_ref(), self.nodes),
        }
    }

    /// Whether it has all default faults of a built-in store. Then only some plans have wrong clocks and lost disks, and
    /// only these are checked against the weaker claim that holds without a disk.
    pub(super) fn has_default_store_faults(&self) -> bool {
        let defaults = Self::usual_faults(self.store, self.nodes);
        self.store.is_some() && defaults.iter().all(|fault| self.faults.contains(fault))
    }

    /// Whether the nodes follow a leader.
    pub const fn has_leader(&self) -> bool {
        self.recovery.is_some()
    }

    /// Whether a node may have to hear from its peers before it responds.
    pub fn may_need_quorum(&self) -> bool {
        self.agrees_first
            || self.has_leader()
            || matches!(self.claim, Claim::Quorum | Claim::Linearizable)
    }

    /// Whether its runs are smaller than usual, or have a prescribed load. Plans of another size then have no place among them.
    pub fn is_restricted(&self) -> bool {
        self.operations < Self::OPERATIONS
            || self.clients < Self::CLIENTS
            || self.keys < Self::KEYS
            || self.conditions.rate.is_some()
            || self.conditions.big_values.is_some()
    }

    /// Whether each client stays at one node, as in Maelstrom.
    pub(super) fn binds_clients(&self) -> bool {
        self.program
            .as_ref()
            .is_some_and(Dialect::is_maelstrom_workload)
    }

    /// Whether clients send transactions.
    pub fn has_transactions(&self) -> bool {
        super::transactions_of(self.store, self.program.as_ref()).is_some()
    }

    /// Whether clients split regions.
    pub(super) fn has_splits(&self) -> bool {
        let options = self.program.as_ref().and_then(Dialect::transactions);
        options.is_some_and(TransactionOptions::has_splits)
    }

    /// The workload of the store or program.
    pub fn workload(&self) -> WorkloadName {
        workload_of(self.store, self.program.as_ref())
    }

    /// The default kinds of fault for `nodes` nodes. Kinds that need a request are left out, except those that
    /// the store is designed for.
    pub fn usual_faults(store: Option<Store>, nodes: u32) -> Vec<FaultName> {
        let possible = |fault: &FaultName| {
            let peers = nodes > 1 || !fault.needs_peers();
            let known = store.is_some_and(|store| store.survives(*fault, nodes));
            peers && (!fault.is_on_request() || known)
        };
        FaultName::ALL.into_iter().filter(possible).collect()
    }

    /// The bounds that its store or dialect gets on as many nodes, if no flag is given.
    #[must_use]
    pub fn defaults(&self) -> Self {
        let mut usual = Self::usual(self.store, self.program.clone(), self.nodes);
        if self.program.is_some() && self.store.is_none() {
            usual.faults.retain(|fault| fault.is_harmless());
        }
        usual
    }

    /// The flags of `sibcheck check` for these bounds, without `--store`, each after a space. Defaults are left out.
    pub fn flags(&self) -> String {
        let (usual, conditions) = (self.defaults(), self.conditions);
        // The size, the nodes, the values and the time of a program would otherwise be probed again.
        let is_program = self.program.is_some() && self.store.is_none();
        let nodes = self.store.map_or(Self::NODES, Store::nodes);
        let faults: Vec<_> = self.faults.iter().map(|fault| fault.name()).collect();
        let faults = if faults.is_empty() {
            "none".to_owned()
        } else {
            faults.join(",")
        };
        let transactions = self.program.as_ref().and_then(Dialect::transactions);
        let txn_length = transactions.map(|options| options.max_txn_length);
        Flags::default()
            .value_if(
                "ops",
                is_program || self.operations != usual.operations,
                self.operations,
            )
            .value_if("nodes", is_program || self.nodes != nodes, self.nodes)
            .value_if("clients", self.clients != usual.clients, self.clients)
            .value_if("keys", self.keys != usual.keys, self.keys)
            .value_if("groups", self.groups != usual.groups, self.groups)
            .value_if("faults", self.faults != usual.faults, faults)
            .value_if(
                "leave-out",
                is_program || self.left_out != usual.left_out,
                self.left_out,
            )
            .value_if("time", is_program || self.time != usual.time, self.time)
            .value_if(
                "topology",
                !conditions.topology.is_usual(),
                conditions.topology,
            )
            .value("rate", conditions.rate)
            .value("big-values", conditions.big_values)
            .time("latency", conditions.latency)
            .time(
                "period",
                self.period.filter(|time| Some(*time) != usual.period),
            )
            .time(
                "recovery",
                self.recovery.filter(|time| Some(*time) != usual.recovery),
            )
            .value_if(
                "latency-dist",
                !conditions.distribution.is_usual(),
                conditions.distribution,
            )
            .value_if("claim", self.claim != self.usual_claim(), self.claim)
            .value("claim", transactions.and_then(|options| options.isolation))
            .value(
                "max-txn-length",
                txn_length.filter(|length| *length != TransactionOptions::MAX_TXN_LENGTH),
            )
            .switch("needs-quorum", self.agrees_first)
            .switch("bursts", self.bursts)
            .switch("mix-contexts", conditions.mixes_contexts)
            .switch("replica-monotonic", self.replica_monotonic)
            .to_string()
    }
}

/// Serializes a store by the name of its base, which alone decides the bounds. Plan pools are named by a hash of this text.
mod by_base {
    use serde::{Deserializer, Serializer};
    use sibcheck_stores::Store;

    use crate::plans::by_name;

    #[expect(clippy::ref_option, reason = "the signature that serde calls")]
    pub(super) fn serialize<S: Serializer>(
        value: &Option<Store>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        by_name::serialize(&value.map(|store| store.base().into()), serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Store>, D::Error> {
        Ok(by_name::deserialize(deserializer)?.map(|store| store.base().into()))
    }
}
