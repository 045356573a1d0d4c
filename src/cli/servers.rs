//! What `--network namespaces` changes of a check.

use sibcheck_process::Namespaces;
use sibcheck_programs::driver::Program;
use sibcheck_simulator::plans::{Kinds, NetworkKind, Shape, Time};

use super::{Failure, check_flags::Arguments, faults::asked_by_name};

/// The number of groups of clients in a run of real servers, each with the usual number of clients and keys.
const GROUPS: u32 = 3;

/// The number of operations of each group.
const GROUP_OPERATIONS: u32 = 200;

/// Refuses options that need the simulated network, and a machine that allows no namespaces.
pub(super) fn check_namespaces(
    arguments: &Arguments,
    program: &Program,
    nodes: u32,
) -> Result<(), Failure> {
    let mut faults = asked_by_name(&arguments.faults).into_iter();
    if let Some(fault) = faults.find(|fault| !NetworkKind::Namespaces.supports(*fault)) {
        return Err(Failure::usage(format!(
            "--network namespaces cannot inject the fault {}; it has partition, pause, stop, crash, disk-loss, \
             old-disk, leave and client-loss",
            fault.name()
        )));
    }
    let options = [
        (
            "--time",
            arguments.time.0.is_some_and(|time| time != Time::Real),
        ),
        ("--period", arguments.period.is_some()),
        ("--latency", arguments.latency.is_some()),
        ("--bursts", arguments.bursts),
        ("--steady-for", arguments.steady_for.is_some()),
    ];
    if let Some((option, _)) = options.into_iter().find(|(_, is_given)| *is_given) {
        return Err(Failure::usage(format!(
            "--network namespaces has real time and real latencies; leave {option} out"
        )));
    }
    if nodes > Namespaces::MAX_NODES {
        return Err(Failure::usage(format!(
            "--network namespaces has room for {} nodes; lower --nodes",
            Namespaces::MAX_NODES
        )));
    }
    let trial = program.create_namespaces(nodes.min(2), &program.folder);
    trial
        .map(drop)
        .map_err(|error| Failure::machine(error.to_string()))
}

/// Adapts the bounds of plans to real servers, if the network is theirs. Nothing is probed, since each probe would start a cluster.
pub(super) fn fit_to_servers(arguments: &Arguments, mut shape: Shape) -> Shape {
    if !arguments.network.has_namespaces() {
        return shape;
    }
    shape.time = Time::Real;
    shape
        .faults
        .retain(|fault| NetworkKind::Namespaces.supports(*fault));
    shape.recovery = shape
        .recovery
        .or((shape.nodes > 1).then_some(NetworkKind::RECOVERY));
    shape.left_out = arguments.leave_out.unwrap_or(Kinds::ALL);
    if !arguments.names_a_size() {
        (shape.groups, shape.operations) = (GROUPS, GROUPS * GROUP_OPERATIONS);
        (shape.clients, shape.keys) = (GROUPS * Shape::CLIENTS, GROUPS * Shape::KEYS);
    }
    shape
}
