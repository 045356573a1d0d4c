//! Chooses the time mode for a program. It is virtual time, unless the program or the machine cannot work in it.

use std::time::Duration;

use sibcheck_checkers::Claim;
use sibcheck_process::supported;
use sibcheck_simulator::{
    plans::{Setup, Shape, Time},
    simulation::{FaultName, Nanos},
    with_workload,
    workloads::{Dialect, Workload as _},
};

use super::{ProgramUnderTest, experiments::works_only_in_lockstep};
use crate::driver::{Followers, Observation, ProbeDeaths, Prober, Program};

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
fn followers(prober: &mut Prober, program: &Program, nodes: u32) -> Option<Followers> {
    if nodes < 2 || !may_follow_leader(&program.dialect) {
        return None;
    }
    let found = prober.followers()?;
    // Stores of transactions may well have no leader.
    let has_failover = found.recovery.is_some() && !found.at_once;
    (has_failover || program.dialect.transactions().is_none()).then_some(found)
}

/// Whether timers of this period are too slow to fire while a cluster is probed.
fn is_slow(period: Nanos) -> bool {
    Duration::from_nanos(period.0) >= Followers::OBSERVATION_TIME
}

/// Chooses the time mode for the runs of a program, and detects the period of its timers unless the shape
/// has one. In lockstep, its [`Program::timer_timeout`] becomes shorter. If virtual time is not available, returns why.
/// Nodes that die are added to `deaths`.
///
/// # Errors
///
/// When the shape has faults that need virtual time, and it is not available.
pub fn settle_time(
    program: &mut Program,
    setup: &Setup,
    requested: Option<Time>,
    shape: &mut Shape,
    deaths: &ProbeDeaths,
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
        if time == Time::Real {
            settle_real_time(program, setup, shape);
        }
        return Ok(None);
    }
    let is_required = needs_virtual || requested.is_some();
    if is_required {
        shape.time = Time::Virtual;
    }
    if requested.is_some() && shape.period.is_some() && !needs_virtual {
        return Ok(None);
    }
    // Nodes that may diverge temporarily need no leader.
    let is_leaderless = |found: &Followers| found.at_once && shape.claim != Claim::Linearizable;
    let mut prober = Prober::for_timers(program, setup, shape.nodes, deaths);
    let followers =
        followers(&mut prober, program, shape.nodes).filter(|found| !is_leaderless(found));
    if let Some(found) = followers.filter(|found| found.period.is_some()) {
        shape.time = Time::Virtual;
        shape.period = shape.period.or(found.period);
        shape.recovery = found.recovery;
        return Ok(None);
    }
    if prober.is_restless() {
        // The timers of a whole cluster have cost too much, which those of one node need not.
        drop(prober);
        prober = Prober::for_timers(program, setup, shape.nodes, deaths);
    }
    let isolated = match prober.observe_in_virtual_time() {
        Ok(isolated) => isolated,
        Err(why) if needs_virtual => return Err(unavailable(why)),
        Err(why) => {
            // These programs often have timeouts and backoffs that only contention or a lost message starts.
            let has_hidden_timers =
                program.dialect.is_maelstrom_workload() && program.dialect.has_shared_state();
            if !is_required
                && (measure_real_period(&mut prober, shape) || has_hidden_timers || !supported())
            {
                shape.time = Time::Real;
            }
            return Ok(Some(why));
        }
    };
    drop(prober);
    if followers.is_some() {
        // An idle cluster had no timers, so faster ones only retry what the isolated node has sent.
        shape.period = shape
            .period
            .or(isolated.period().filter(|period| is_slow(*period)));
    } else {
        // Both settings are given together, or detected together.
        shape.agrees_first |= shape.period.is_none() && !isolated.acknowledged;
        let has_service_loss = shape.faults.contains(&FaultName::ServiceLoss);
        shape.period = shape
            .period
            .or(isolated.period())
            .or(has_service_loss.then_some(SERVICE_RETRY_INTERVAL));
    }
    if is_required || !needs_lockstep(program, setup, shape, &isolated, deaths) {
        shape.time = Time::Virtual;
    } else if shape.period.is_none() {
        program.timer_timeout /= NO_TIMERS_DIVISOR;
    }
    Ok(None)
}

/// Detects the period of a program that will run in real time, if its nodes have to replicate and the shape has none.
pub fn settle_real_time(program: &Program, setup: &Setup, shape: &mut Shape) {
    if shape.nodes > 1 && program.dialect.has_shared_state() {
        let mut prober = Prober::for_timers(program, setup, shape.nodes, &ProbeDeaths::default());
        measure_real_period(&mut prober, shape);
    }
}

/// Gives a shape that has no period the one that the machine's clock shows. Returns whether the program may have timers.
fn measure_real_period(prober: &mut Prober, shape: &mut Shape) -> bool {
    if shape.period.is_none() {
        let isolated = prober.observe_in_real_time();
        shape.period = isolated.period();
        shape.agrees_first |= shape.period.is_some() && !isolated.acknowledged;
    }
    shape.period.is_some()
}

/// Whether a program depends on something that virtual time does not control. Runs decide only if its isolated node has left
/// a doubt.
fn needs_lockstep(
    program: &Program,
    setup: &Setup,
    shape: &Shape,
    isolated: &Observation,
    deaths: &ProbeDeaths,
) -> bool {
    if isolated.calls_outside {
        return true;
    }
    let needs_no_peers = shape.nodes == 1 || !program.dialect.has_shared_state();
    if isolated.sends_messages
        || isolated.period().is_some()
        || needs_no_peers && isolated.has_served()
    {
        return false;
    }
    // Only the responses matter, so final reads that fail or differ get no real time.
    let mut subject = ProgramUnderTest::new(Program {
        timer_timeout: Duration::ZERO,
        ..program.clone()
    });
    subject.setup = setup.clone();
    subject.probe_deaths = deaths.clone();
    works_only_in_lockstep(&subject, shape)
}
