//! Refuses options that contradict each other or their subject.

use sibcheck_base::outside::Outside;
use sibcheck_campaign::WantedFaults;
use sibcheck_checkers::{Claim, transactions::Level};
use sibcheck_process::Namespaces;
use sibcheck_simulator::{
    plans::{Shape, Time},
    simulation::FaultName,
    with_schema,
    workloads::{AnySchema, Dialect, Schema as _, WorkloadName, siblings::Contexts},
};
use sibcheck_stores::Store;

use super::{ClaimOrLevel, Options, SettingsError, refuse};

/// Whether unusual keys and values are sent in a dialect.
pub(crate) fn has_free_values(dialect: &Dialect) -> bool {
    with_schema!(dialect.schema(), W, schema => schema.sends_anything())
}

/// Checks the options against the bounds that follow from them.
pub(super) fn validate(options: &Options, shape: &Shape) -> Result<(), SettingsError> {
    let Shape {
        groups,
        clients,
        keys,
        ..
    } = *shape;
    refuse!(
        groups > clients.min(keys),
        "--groups {groups}: each group needs a client and a key, and there are {clients} clients and {keys} keys; add \
         --clients and --keys"
    );
    refuse!(
        options.schedule.steady_for.is_some() && options.faults == Some(WantedFaults::All),
        "--steady-for supports only the faults partition and reorder; replace --faults all with --faults partition,reorder"
    );
    for fault in options.named_internal_faults() {
        let name = fault.name();
        refuse!(
            shape.store.is_some(),
            "--faults {name} is for programs (--bin); drop it, or check `sibcheck node` as a program"
        );
        refuse!(
            options.schedule.steady_for.is_some(),
            "--steady-for supports only the faults partition and reorder; leave {name} out of --faults"
        );
        refuse!(
            fault.damages_files() && options.time() != Some(Time::Virtual),
            "--faults {name} needs virtual time; add --time virtual or drop it"
        );
    }
    for fault in options.named_faults() {
        validate_fault(*fault, options, shape)?;
    }
    refuse!(
        options.localhost_ports.is_some() && !options.has_namespaces(),
        "--localhost-ports needs --network namespaces"
    );
    if options.has_namespaces() {
        validate_namespaces(options, shape)?;
    }
    match (shape.store, &shape.program) {
        (Some(store), None) => validate_store(store, options, shape),
        (None, Some(dialect)) => validate_dialect(dialect, options, shape),
        _ => Ok(()),
    }
}

/// Refuses a fault that cannot be injected within these bounds.
pub(super) fn validate_fault(
    fault: FaultName,
    options: &Options,
    shape: &Shape,
) -> Result<(), SettingsError> {
    let name = fault.name();
    refuse!(
        fault.needs_peers() && shape.nodes < 2,
        "--faults {name} needs at least two nodes, and there is one; add --nodes 3 or drop it"
    );
    refuse!(
        options.schedule.steady_for.is_some() && !fault.is_harmless(),
        "--steady-for supports only the faults partition and reorder; leave {name} out of --faults"
    );
    refuse!(
        !options.supports(fault),
        "--network namespaces needs --time virtual for the fault {name}; real time supports only partition, pause, stop, crash, \
         disk-loss, old-disk, leave and client-loss"
    );
    refuse!(
        fault == FaultName::Upgrade && shape.store.is_none() && options.upgrade_from.is_none(),
        "--faults upgrade needs the old program; give --upgrade-from COMMAND"
    );
    let Some(store) = shape.store else {
        return Ok(());
    };
    refuse!(
        fault == FaultName::ServiceLoss,
        "--faults {name} is for programs (--bin): a reference store uses no services; drop it"
    );
    refuse!(
        fault.is_of_programs(),
        "--faults {name} is for programs (--bin): a reference store loses what it has not synced in every crash; use --faults crash \
         instead"
    );
    refuse!(
        fault == FaultName::Leave && !store.members_change(),
        "--faults leave needs a store whose nodes can leave and join; drop it"
    );
    refuse!(
        fault == FaultName::OldDisk && !store.notices_old_disks(),
        "--faults old-disk: a node of this store cannot notice an old copy of its disk, which lacks votes and entries on \
         which others rely; use --faults disk-loss instead"
    );
    refuse!(
        fault.loses_disks() && store.spare_disks(shape.nodes) == 0,
        "--faults {name} needs a store that acknowledges only writes that are on two disks, such as raft on three nodes or \
         dynamo:3-2-2-blocking; use that one, or drop {name}"
    );
    Ok(())
}

fn validate_namespaces(options: &Options, shape: &Shape) -> Result<(), SettingsError> {
    for (flag, is_given) in [
        ("--time lockstep", options.time() == Some(Time::Lockstep)),
        ("--steady-for", options.schedule.steady_for.is_some()),
        ("--replace-disks", options.replace_disks == Some(true)),
    ] {
        refuse!(
            is_given,
            "{flag} cannot be combined with --network namespaces; leave {flag} out"
        );
    }
    for (flag, is_given) in [
        ("--period", shape.period.is_some()),
        ("--bursts", options.bursts),
    ] {
        refuse!(
            is_given && !options.permits_virtual_time(),
            "{flag} cannot be combined with --network namespaces in real time; add --time virtual, or leave {flag} out"
        );
    }
    refuse!(
        shape.conditions.latency.is_some() && !options.permits_virtual_time(),
        "--network namespaces cannot set latencies in real time; add --time virtual, or leave --latency out"
    );
    let (ports, nodes) = (
        options
            .localhost_ports
            .as_ref()
            .map_or(0, |ports| ports.as_slice().len()),
        shape.nodes,
    );
    refuse!(
        !ports.is_multiple_of(nodes as usize),
        "--localhost-ports has {ports} ports for {nodes} nodes; list the same number of ports for each node, or correct --nodes"
    );
    let max = Namespaces::MAX_NODES;
    refuse!(
        shape.nodes > max,
        "--network namespaces has room for {max} nodes; lower --nodes"
    );
    Ok(())
}

fn list(claims: &[Claim]) -> String {
    let names: Vec<_> = claims.iter().map(|claim| claim.name()).collect();
    names.join(", ")
}

fn validate_store(store: Store, options: &Options, shape: &Shape) -> Result<(), SettingsError> {
    let mut claims = shape.claims();
    // No client of a store in this process says how old a response may be.
    claims.retain(|claim| *claim != Claim::BoundedStaleness);
    let monotonic = shape.replica_monotonic && shape.workload() != WorkloadName::Siblings;
    refuse!(
        monotonic || !claims.contains(&shape.claim),
        "the store {store} is a {} and supports only {}: correct --claim{}",
        shape.workload().object(),
        list(&claims),
        if monotonic {
            ", and leave out --replica-monotonic"
        } else {
            ""
        }
    );
    let is_its_own = |level| store.takes_transactions() && level == Level::STRICT_SERIALIZABLE;
    refuse!(
        matches!(options.claim, Some(ClaimOrLevel::Level(level)) if !is_its_own(level))
            || options.max_txn_length.is_some(),
        "the store {store} supports neither a choice of isolation level nor --max-txn-length; use --store raft:2pc or a store named txn:…"
    );
    Ok(())
}

fn validate_dialect(
    dialect: &Dialect,
    options: &Options,
    shape: &Shape,
) -> Result<(), SettingsError> {
    let name = Outside(dialect);
    let object = dialect.workload().object();
    let claim = shape.claim;
    refuse!(
        options.named_faults().contains(&FaultName::Leave) && !dialect.has_membership(),
        "--faults leave: the dialect {name} does not say how a node is told to leave; describe it under [members] in a file \
         (docs/reference/dialect-files.md), or drop it"
    );
    refuse!(
        options.claim.is_some() && !shape.claims().contains(&claim),
        "--claim {claim} does not apply to a {object}, the data type of the dialect {name}, whose claims are {}; leave --claim out",
        list(&shape.claims())
    );
    refuse!(
        shape.replica_monotonic && dialect.workload() == WorkloadName::Registers,
        "--replica-monotonic applies only to siblings, but the dialect {name} is for a {object}: leave it out"
    );
    refuse!(
        shape.conditions.big_values.is_some() && !has_free_values(dialect),
        "--big-values: writes in the dialect {name} have no string values; leave it out"
    );
    if shape.conditions.mixes_contexts {
        refuse!(
            !matches!(dialect.schema(), AnySchema::Siblings(schema) if schema.contexts() == Contexts::Carried),
            "--mix-contexts: clients of the dialect {name} pass no contexts back; leave it out"
        );
        refuse!(
            shape.keys < 2,
            "--mix-contexts needs several keys: use --keys 2 or more"
        );
    }
    Ok(())
}

/// If the node names are listed one by one, there must be one for each node.
pub(super) fn validate_names(options: &Options, nodes: u32) -> Result<(), SettingsError> {
    if let Some(names) = &options.node_names
        && let Some(count) = names.count()
    {
        refuse!(
            count != nodes as usize,
            "--node-names lists {count} names for {nodes} nodes; add --nodes {count}"
        );
    }
    Ok(())
}
