//! Chooses the time mode for a program. The program first runs in isolation, to detect whether it has timers.

use std::time::Duration;

use sibcheck_checkers_core::Claim;
use sibcheck_simulator::{
    plans::{Machine, Shape, Time},
    simulation::{FaultName, Nanos},
    with_workload,
    workloads::{Dialect, Workload as _},
};

use crate::driver::{Followers, Prober, Program, has_real_timers, observe_isolated};

/// The requested faults need virtual time, which is not available.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{} in virtual time only: {why}", what.join(" and "))]
pub struct NeedsVirtualTime {
    /// The faults.
    pub faults: Vec<FaultName>,
    /// What the faults do, for the message.
    what: Vec<&'static str>,
    /// Why virtual time is not available.
    why: String,
}

/// The divisor for the timer timeout of a program that showed no timers. Messages of its peers may still start one.
const NO_TIMERS_DIVISOR: u32 = 6;

/// The usual interval at which a node retries a silent service. It cannot be observed while services respond.
const SERVICE_RETRY_INTERVAL: Nanos = Nanos::from_millis(1_000);

/// Whether stores of this dialect may need consensus to respond: those of registers, and of transactions outside Maelstrom.
pub fn may_follow_leader(dialect: &Dialect) -> bool {
    let transactions = dialect.transactions();
    transactions.is_some_and(|options| !options.is_maelstrom())
        || with_workload!(dialect.workload(), W => W::AGREES_FIRST)
}

/// Probes how the nodes of a cluster fail over, if they need consensus to respond.
fn followers(program: &Program, machine: &Machine, nodes: u32) -> Option<Followers> {
    if nodes < 2 || !may_follow_leader(&program.dialect) {
        return None;
    }
    let found = Prober::on(program, machine, nodes).followers()?;
    // Stores of transactions may well have no leader.
    let has_failover = found.recovery.is_some() && !found.at_once;
    (has_failover || program.dialect.transactions().is_none()).then_some(found)
}

/// Whether timers of this period are too slow to fire while a cluster is probed.
fn is_slow(period: Nanos) -> bool {
    Duration::from_nanos(period.0) >= Followers::OBSERVATION_TIME
}

/// Chooses the time mode for the runs of a program, and detects the period of its timers unless the shape
/// has one. If the program has no timers, its [`Program::timer_patience`] becomes shorter. If virtual time is not
/// available although it may be needed, returns why.
///
/// # Errors
///
/// When the shape has faults that need virtual time, and it is not available.
pub fn settle_time(
    program: &mut Program,
    requested: Option<Time>,
    shape: &mut Shape,
) -> Result<Option<String>, NeedsVirtualTime> {
    settle_time_on(program, &Machine::default(), requested, shape)
}

/// Does the same as [`settle_time`] for nodes on a machine.
#[doc(hidden)]
pub fn settle_time_on(
    program: &mut Program,
    machine: &Machine,
    requested: Option<Time>,
    shape: &mut Shape,
) -> Result<Option<String>, NeedsVirtualTime> {
    let faults = shape.faults.iter().copied();
    let dependent = faults.filter_map(|fault| Some((fault, fault.in_virtual_time()?)));
    let (faults, what): (Vec<_>, Vec<_>) = dependent.unzip();
    let needs_virtual = !faults.is_empty();
    let unavailable = |why| NeedsVirtualTime { faults, what, why };
    if let Some(time @ (Time::Lockstep | Time::Real)) = requested {
        if needs_virtual {
            let why = format!("--time {} was given", time.name());
            return Err(unavailable(why));
        }
        return Ok(None);
    }
    if needs_virtual {
        shape.time = Time::Virtual;
    }
    if shape.period.is_some() && !needs_virtual {
        return Ok(None);
    }
    // Nodes that may diverge temporarily need no leader.
    let is_leaderless = |found: &Followers| found.at_once && shape.claim != Claim::Linearizable;
    if let Some(found) =
        followers(program, machine, shape.nodes).filter(|found| !is_leaderless(found))
    {
        // Faults in virtual time need it even if nodes only react to messages.
        let isolated = found
            .period
            .is_none()
            .then(|| observe_isolated(program, machine, shape.nodes).ok())
            .flatten();
        shape.period = found.period.or_else(|| {
            isolated
                .as_ref()?
                .period()
                .filter(|period| is_slow(*period))
        });
        shape.recovery = found.recovery;
        if shape.period.is_some() || isolated.is_some_and(|found| found.reads_wall_clock) {
            shape.time = Time::Virtual;
        } else {
            program.timer_patience /= NO_TIMERS_DIVISOR;
        }
        return Ok(None);
    }
    // These programs often have timeouts and backoffs that only contention or a lost message starts.
    let has_hidden_timers =
        program.dialect.is_maelstrom_workload() && program.dialect.has_shared_state();
    match observe_isolated(program, machine, shape.nodes) {
        Ok(found) => {
            let period = found.period();
            // Both settings are given together, or detected together.
            shape.agrees_first |= shape.period.is_none() && !found.acknowledged;
            let has_service_loss = shape.faults.contains(&FaultName::ServiceLoss);
            shape.period = shape
                .period
                .or(period)
                .or(has_service_loss.then_some(SERVICE_RETRY_INTERVAL));
            // A finding that depends on the machine's clock would not replay.
            if period.is_some() || has_hidden_timers || found.reads_wall_clock {
                shape.time = Time::Virtual;
            } else {
                program.timer_patience /= NO_TIMERS_DIVISOR;
            }
            Ok(None)
        }
        Err(why) if needs_virtual => Err(unavailable(why)),
        Err(why) => {
            if requested.is_none()
                && (has_hidden_timers || has_real_timers(program, machine, shape.nodes))
            {
                shape.time = Time::Real;
            }
            Ok(Some(why))
        }
    }
}
