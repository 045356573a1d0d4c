//! Kept plans in a search, and what tells the failures of plans apart.

use sibcheck_checkers_core::{AnyJudged, Outcome};
use sibcheck_search::{FailureClass, Identity, Replay};
use sibcheck_simulator::{
    plans::{Plan, PlanFile, Shape},
    simulation::FaultName,
};

use super::{Assumptions, FirstFailure, Observed, Purpose, RunError, Subject};

/// The cause and the label of all failures of nodes.
pub const NODE_FAILURE: &str = "node failure";

/// The anomalies of a history, which are the causes of its failure.
pub fn anomalies(judged: &dyn AnyJudged) -> Vec<String> {
    judged
        .violations()
        .iter()
        .map(|violation| violation.anomaly.name.to_owned())
        .collect()
}

/// The violated invariants, each once. They are the labels of a failure.
pub fn invariants(judged: &dyn AnyJudged) -> Vec<String> {
    let mut names: Vec<_> = judged
        .violations()
        .iter()
        .map(|violation| violation.invariant.name().to_owned())
        .collect();
    names.sort();
    names.dedup();
    names
}

/// The identity of a failing run that needs no guess.
pub fn identity(observed: &Observed) -> Identity {
    let (judged, node) = (
        &*observed.judged.told,
        observed.failure.as_ref().map(|_| NODE_FAILURE.to_owned()),
    );
    Identity {
        class: if observed.is_violation() {
            FailureClass::Violation
        } else {
            FailureClass::Breakdown
        },
        causes: anomalies(judged).into_iter().chain(node.clone()).collect(),
        labels: invariants(judged).into_iter().chain(node).collect(),
    }
}

/// The result of a plan that demands more than a search with these bounds and faults, and so could accuse its subject
/// wrongly.
pub fn unless_within<F>(plan: &Plan, shape: &Shape, faults: &[FaultName]) -> Option<Replay<F>> {
    // Shrinking replaces a fault that takes a node down by a milder one.
    let mildest_first = [
        FaultName::Pause,
        FaultName::Stop,
        FaultName::Crash,
        FaultName::PowerLoss,
        FaultName::DiskLoss,
    ];
    let is_allowed = |fault: FaultName| {
        faults.contains(&fault)
            || mildest_first
                .iter()
                .skip_while(|other| **other != fault)
                .any(|graver| faults.contains(graver))
    };
    let is_within = plan.nodes <= shape.nodes
        && (plan.claim == shape.claim || shape.claim.implies(plan.claim))
        && (shape.replica_monotonic || !plan.replica_monotonic)
        && plan
            .faults
            .iter()
            .all(|fault| is_allowed(fault.what.name()));
    let why = "not run, since it has more nodes, other faults or another claim than this search";
    (!is_within).then(|| Replay::Inconclusive(why.to_owned()))
}

/// Runs a kept plan. `command` is what runs it again.
///
/// # Errors
///
/// As [`Subject::run`].
pub fn replay(
    subject: &impl Subject,
    mut file: PlanFile,
    command: String,
) -> Result<Replay<FirstFailure>, RunError> {
    if file
        .plan
        .expect
        .as_ref()
        .is_some_and(|expect| expect.verdict != Outcome::Valid)
    {
        return Ok(Replay::Inconclusive(
            "not run, since it names its own verdict".to_owned(),
        ));
    }
    let observed = Assumptions::replay(subject, &mut file, Purpose::Search)?;
    let (plan, run) = (file.plan, &observed.judged);
    Ok(if let Some(guarantee) = file.setup.assumes.first() {
        Replay::Inconclusive(format!(
            "fails only under {guarantee}, which no profile declares"
        ))
    } else if observed.is_finding() {
        Replay::Failed(FirstFailure {
            seed: plan.network.seed,
            plan,
            observed,
            command,
        })
    } else if run.told.outcome() == Outcome::Valid
        || plan
            .violated
            .is_some_and(|violated| run.has_tested(violated.0))
    {
        Replay::Passed
    } else {
        Replay::Inconclusive("its run tested too little".to_owned())
    })
}
