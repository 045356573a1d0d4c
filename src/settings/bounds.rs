//! The bounds of plans that follow from options and defaults.

use sibcheck_base::sorting::Order;
use sibcheck_campaign::WantedFaults;
use sibcheck_checkers::Claim;
use sibcheck_simulator::{
    plans::{DataKinds, NetworkKind, Shape, Time, weak_level_of},
    simulation::FaultName,
    workloads::{Dialect, collections::TransactionOptions},
};
use sibcheck_stores::Store;

use sibcheck_driver::driver::NodeNames;

use super::{ClaimOrLevel, Options, Period, SettingsError, TimeMode, refuse, validation::validate};

/// The number of groups of clients in a run of real servers, and the operations of each.
const SERVER_GROUPS: u32 = 3;
const SERVER_GROUP_OPERATIONS: u32 = 200;

impl Options {
    /// The options that ask for these bounds. Defaults are left out, except those that a program's probes would replace.
    pub(crate) fn of_bounds(shape: &Shape) -> Self {
        let usual = shape.defaults();
        let is_program = shape.store.is_none();
        let nodes = shape.store.map_or(Shape::NODES, Store::nodes);
        let transactions = shape.program.as_ref().and_then(Dialect::transactions);
        let level = transactions.and_then(|options| options.isolation);
        let claim =
            (shape.claim != shape.usual_claim()).then_some(ClaimOrLevel::Claim(shape.claim));
        Self {
            ops: (is_program || shape.operations != usual.operations).then_some(shape.operations),
            nodes: (is_program || shape.nodes != nodes).then_some(shape.nodes),
            clients: (shape.clients != usual.clients).then_some(shape.clients),
            keys: (shape.keys != usual.keys).then_some(shape.keys),
            groups: (shape.groups != usual.groups).then_some(shape.groups),
            faults: (shape.faults != usual.faults)
                .then(|| WantedFaults::Named(shape.faults.clone())),
            leave_out: (is_program || shape.left_out != usual.left_out).then_some(shape.left_out),
            time: is_program.then_some(TimeMode(Some(shape.time))),
            period: (shape.period.is_some() && shape.period != usual.period)
                .then_some(Period(shape.period)),
            recovery: (shape.recovery.is_some() && shape.recovery != usual.recovery)
                .then_some(Period(shape.recovery)),
            claim: level.map(ClaimOrLevel::Level).or(claim),
            max_txn_length: transactions
                .map(|options| options.max_txn_length)
                .filter(|length| *length != TransactionOptions::MAX_TXN_LENGTH),
            agrees_first: shape.agrees_first.then_some(true),
            replica_monotonic: shape.replica_monotonic.then_some(true),
            bursts: shape.bursts,
            conditions: shape.conditions,
            ..Self::default()
        }
    }
}

/// The bounds for a built-in store.
pub(crate) fn store_bounds(options: &Options, store: Store) -> Result<Shape, SettingsError> {
    let is_single = store.isolation().is_some();
    let promises_less = |nodes| {
        options.claim == Some(ClaimOrLevel::Claim(Claim::Linearizable))
            && store.claim(nodes) != Claim::Linearizable
    };
    let usual = if is_single || promises_less(store.nodes()) {
        1
    } else {
        store.nodes()
    };
    let nodes = options.nodes.unwrap_or(usual);
    refuse!(
        is_single && nodes > 1,
        "the store {store} has one node; leave --nodes out"
    );
    refuse!(
        promises_less(nodes),
        "--claim linearizable and --nodes {nodes} contradict each other: the reference stores promise linearizable on one \
         node only; drop one of the two flags"
    );
    let mut dialect: Option<Dialect> = store.dialect().and_then(|name| name.parse().ok());
    if let Some(level) = weak_level_of(store) {
        dialect = dialect.map(|dialect| dialect.with_isolation(level));
    }
    bounds(options, Some(store), dialect, nodes)
}

/// The bounds for a program, whose dialect may not be known yet. It has one node by default, unless its dialect, its claim or
/// its faults imply a cluster.
pub(super) fn program_bounds(
    options: &Options,
    dialect: Option<&Dialect>,
) -> Result<Shape, SettingsError> {
    let needs_peers = matches!(
        options.listed_faults(),
        Some(WantedFaults::Named(faults)) if faults.iter().any(|fault| fault.needs_peers())
    ) || options
        .changes
        .added
        .iter()
        .any(|fault| fault.needs_peers());
    let usual = dialect.map_or(1, Dialect::usual_nodes);
    let is_cluster = options.has_namespaces()
        || usual > 1
        || needs_peers
        || options
            .claim
            .is_some_and(|claim| claim != ClaimOrLevel::Claim(Claim::Linearizable));
    let nodes = options.nodes.unwrap_or(if is_cluster {
        cluster_size(options, usual)
    } else {
        1
    });
    let mut shape = bounds(options, None, dialect.cloned(), nodes)?;
    // Real servers get defaults instead of the probes of capabilities, each of which would start a cluster.
    if options.has_namespaces() {
        shape.time = options.time().unwrap_or(Time::Virtual);
        shape.recovery = shape
            .recovery
            .or((nodes > 1).then_some(NetworkKind::RECOVERY));
        shape.left_out = options.leave_out.unwrap_or(DataKinds::ALL);
        if !options.has_size() {
            (shape.groups, shape.operations) =
                (SERVER_GROUPS, SERVER_GROUPS * SERVER_GROUP_OPERATIONS);
            (shape.clients, shape.keys) =
                (SERVER_GROUPS * Shape::CLIENTS, SERVER_GROUPS * Shape::KEYS);
        }
    }
    Ok(shape)
}

/// The default number of nodes in a program's cluster, if its dialect usually has so many.
fn cluster_size(options: &Options, usual: u32) -> u32 {
    let listed = options.node_names.as_ref().and_then(NodeNames::count);
    if listed == Some(Shape::NODES as usize) || options.has_namespaces() {
        Shape::NODES
    } else {
        usual.max(Shape::NODES)
    }
}

fn bounds(
    options: &Options,
    store: Option<Store>,
    dialect: Option<Dialect>,
    nodes: u32,
) -> Result<Shape, SettingsError> {
    let program = dialect.map(|dialect| with_transaction_options(options, dialect));
    let mut shape = Shape {
        store,
        program: program.transpose()?,
        time: options.time().unwrap_or_default(),
        period: store.map_or(options.period.and_then(|period| period.0), Store::period),
        recovery: store.map_or(options.recovery.and_then(|time| time.0), |store| {
            store.recovery(nodes)
        }),
        agrees_first: options.agrees_first.unwrap_or_default(),
        // The faults and the default claim depend on the rest.
        claim: Claim::Eventual,
        faults: Vec::new(),
        replica_monotonic: options.replica_monotonic.unwrap_or_default(),
        nodes,
        clients: options.clients.unwrap_or(Shape::CLIENTS),
        keys: options
            .keys
            .unwrap_or(store.map_or(Shape::KEYS, Store::keys)),
        operations: options
            .ops
            .unwrap_or(store.map_or(Shape::OPERATIONS, Store::operations)),
        groups: options.groups.unwrap_or(1),
        bursts: options.bursts && options.all_faults_at_once,
        left_out: options.leave_out.unwrap_or_default(),
        conditions: options.conditions,
    };
    set_nodes(options, &mut shape, nodes);
    validate(options, &shape)?;
    Ok(shape)
}

/// Sets the number of nodes in some bounds, with the faults and the claim, whose defaults depend on it.
pub(super) fn set_nodes(options: &Options, shape: &mut Shape, nodes: u32) {
    shape.nodes = nodes;
    let mut faults = match options.listed_faults() {
        Some(WantedFaults::Named(faults)) => faults.clone(),
        _ => Shape::usual_faults(shape.store, nodes),
    };
    faults.extend(&options.changes.added);
    faults.extend(options.upgrades());
    faults.retain(|fault| !fault.is_internal() && can_occur(*fault, options, shape));
    faults.retain(|fault| !options.changes.declined.contains(fault));
    // The plans must not depend on the order in which faults are named.
    faults.order();
    faults.dedup();
    shape.faults = faults;
    let has_levels = shape
        .program
        .as_ref()
        .and_then(Dialect::transactions)
        .is_some();
    shape.claim = match options.claim {
        Some(ClaimOrLevel::Claim(claim)) if !has_levels => claim,
        _ => shape.usual_claim(),
    };
}

/// Whether the cluster, the network, the schedule and the dialect have room for a fault.
pub(super) fn can_occur(fault: FaultName, options: &Options, shape: &Shape) -> bool {
    (shape.nodes > 1 || !fault.needs_peers())
        && options.supports(fault)
        && (options.schedule.steady_for.is_none() || fault.is_harmless())
        && (fault != FaultName::Leave
            || shape.store.is_some()
            || shape.program.as_ref().is_none_or(Dialect::has_membership))
}

/// Whether a program has shared state or a lone node that must serve, and the timers that it may need for that.
pub(super) fn can_recover(shape: &Shape) -> bool {
    shape.time != Time::Lockstep
        && (shape.nodes == 1 || shape.program.as_ref().is_none_or(Dialect::has_shared_state))
}

/// Puts the options for transactions into their dialect, and refuses them for any other.
fn with_transaction_options(options: &Options, dialect: Dialect) -> Result<Dialect, SettingsError> {
    let Some(mut own) = dialect.transactions() else {
        options
            .claim
            .map(ClaimOrLevel::claim)
            .transpose()
            .map_err(SettingsError::Usage)?;
        refuse!(
            options.max_txn_length.is_some(),
            "--max-txn-length: the dialect {dialect} has no transactions; leave it out"
        );
        return Ok(dialect);
    };
    refuse!(
        options.replica_monotonic == Some(true) && own.is_maelstrom(),
        "--replica-monotonic does not apply to transactions; leave it out"
    );
    let level = options.claim.map(ClaimOrLevel::level).transpose();
    own.isolation = level.map_err(SettingsError::Usage)?.or(own.isolation);
    own.max_txn_length = options.max_txn_length.unwrap_or(own.max_txn_length);
    Ok(Dialect::of_transactions(own))
}
