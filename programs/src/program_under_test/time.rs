//! Chooses the kind of time for a program. The program runs alone for a while, to see whether it has timers.

use sibcheck_checkers_core::Claim;
use sibcheck_simulator::{
    plans::{Shape, Time},
    simulation::{FaultName, Nanos},
    with_workload,
    workloads::Workload as _,
};

use crate::driver::{Followers, IsolatedBehaviour, Prober, Program, probe_isolated};

/// The requested faults need virtual time, which is not available.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{} in virtual time only: {why}", what.join(" and "))]
pub struct NeedsVirtualTime {
    /// The faults.
    pub faults: Vec<FaultName>,
    /// What the faults do, for the message.
    what: Vec<&'static str>,
    /// Why virtual time cannot be had.
    why: String,
}

/// How much less real time a program gets for its timers if it was seen to have none. Messages of its peers may
/// still start one.
const SEEN_WITHOUT_TIMERS: u32 = 6;

/// After how long a node usually asks a silent service again. As long as services answer, nothing shows it.
const TRIES_AGAIN: Nanos = Nanos::from_millis(1_000);

/// How the nodes of a cluster do without their leader, if they agree with each other before they answer.
fn followers(program: &Program, nodes: u32) -> Option<Followers> {
    let agrees_first = with_workload!(program.dialect.workload(), W => W::AGREES_FIRST);
    (agrees_first && nodes > 1).then(|| Prober::new(program, nodes).followers())?
}

/// Chooses the kind of time for the runs of a program, and detects the period of its timers unless the shape
/// has one. If the program has no timers, its [`Program::timer_patience`] becomes shorter. If virtual time is not
/// available although it may be needed, returns why.
///
/// # Errors
///
/// When the shape has faults that need virtual time, and it is not available.
pub fn settle_time(
    program: &mut Program,
    asked: Option<Time>,
    shape: &mut Shape,
) -> Result<Option<String>, NeedsVirtualTime> {
    let faults = shape.faults.iter().copied();
    let needy = faults.filter_map(|fault| Some((fault, fault.in_virtual_time()?)));
    let (faults, what): (Vec<_>, Vec<_>) = needy.unzip();
    let needs_it = !faults.is_empty();
    let cannot = |why| NeedsVirtualTime { faults, what, why };
    if let Some(time @ (Time::Lockstep | Time::Real)) = asked {
        if needs_it {
            let why = format!("--time {} asks for another", time.name());
            return Err(cannot(why));
        }
        return Ok(None);
    }
    if needs_it {
        shape.time = Time::Virtual;
    }
    if shape.period.is_some() && !needs_it {
        return Ok(None);
    }
    // Nodes that may disagree for a while need no leader.
    let needs_none = |found: &Followers| found.at_once && shape.claim != Claim::Linearizable;
    if let Some(found) = followers(program, shape.nodes).filter(|found| !needs_none(found)) {
        // Faults in virtual time need it even if nodes only react to messages.
        shape.period = found.period;
        shape.recovery = found.recovery;
        if found.period.is_some() {
            shape.time = Time::Virtual;
        } else {
            program.timer_patience /= SEEN_WITHOUT_TIMERS;
        }
        return Ok(None);
    }
    match probe_isolated(program, shape.nodes) {
        Ok(IsolatedBehaviour { period, answers }) => {
            // Both settings are given together, or detected together.
            shape.agrees_first |= shape.period.is_none() && !answers;
            let silent = shape.faults.contains(&FaultName::ServiceLoss);
            shape.period = shape.period.or(period).or(silent.then_some(TRIES_AGAIN));
            // These programs often have timeouts and backoffs that only contention or a lost message starts.
            let dialect = &program.dialect;
            if period.is_some() || dialect.is_maelstrom_workload() && dialect.has_shared_state() {
                shape.time = Time::Virtual;
            } else {
                program.timer_patience /= SEEN_WITHOUT_TIMERS;
            }
            Ok(None)
        }
        Err(why) if needs_it => Err(cannot(why)),
        Err(why) => Ok(Some(why)),
    }
}
