//! Keeps repeated final reads from repairing the loss that they should find.
//!
//! Maelstrom leaves the healed nodes alone for ten seconds, and then reads once. Simulating that wait in every run would
//! be slow, so the final reads come sooner, and are repeated while nodes lag. If only a later round was right, either time
//! or the reads themselves have helped. A second run, with the full wait and one round, tells which.

use sibcheck_campaign::ObservedRun;
use sibcheck_checkers::Claim;
use sibcheck_simulator::{
    facts::Fact,
    plans::{Plan, Time},
    simulation::Nanos,
    workloads::Dialect,
};

/// If a run has to be repeated, how long the nodes are to be left alone at least: twice as long as they needed in it.
pub(super) fn period_for_rerun(plan: &Plan, observed: &ObservedRun) -> Option<Nanos> {
    let run = &observed.run.record;
    // Other stores may rely on read repair, and Maelstrom has no final reads for transactions.
    let must_converge_alone = plan
        .program
        .as_ref()
        .is_some_and(Dialect::is_maelstrom_workload)
        && plan.transactions().is_none()
        && plan.claim != Claim::Linearizable;
    // In virtual time, nodes that use only services have had the full wait already.
    let uses_services = run.facts.has(Fact::ServiceRequest);
    let was_repaired = run.first_final_read > run.planned
        && (run.traffic.between > 0 || uses_services && plan.time != Time::Virtual)
        && observed.breach.is_none()
        && !observed.is_violation();
    if !must_converge_alone || !was_repaired {
        return None;
    }
    let last_round = observed.run.operations().nth(run.first_final_read)?;
    Some(Nanos(last_round.invoked).since(run.healed).times(2))
}
