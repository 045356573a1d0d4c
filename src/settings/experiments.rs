//! Runs the experiments on a program from which the rules infer its promises.

use std::collections::BTreeMap;

use sibcheck_driver::{
    driver::Inconclusive,
    program_under_test::{Experiment, ProgramUnderTest},
};
use sibcheck_engine::Inference;
use sibcheck_simulator::{plans::Time, workloads::WorkloadName};

use super::{facts::Facts, rules::RuleInput};

/// Runs the experiments that the rules need, and enters their results in `facts`. Those that also hold for the other
/// dialects on the same leader's log are added to `storage`.
pub(super) fn run_experiments(
    subject: &ProgramUnderTest,
    inference: Inference,
    facts: &mut Facts,
    storage: &mut BTreeMap<Experiment, Result<bool, Inconclusive>>,
) {
    let is_detected = facts.has_detected_dialects();
    let (options, shape) = (&facts.options, &facts.shape);
    let results = &mut facts.experiments;
    let is_affordable = inference >= Inference::Cheap
        && subject.real_time_because().is_none()
        && shape.time != Time::Real;
    let is_store = shape.workload() != WorkloadName::Collections;
    let experiment = &mut |experiment: Experiment| {
        let persistence = results.get(&Experiment::Persistence).copied();
        let may_run = match experiment {
            Experiment::Persistence => is_affordable && subject.dialect().has_shared_state(),
            Experiment::Kill
                if matches!(persistence, Some(Ok(false) | Err(Inconclusive::Timeout))) =>
            {
                false
            }
            Experiment::Kill if is_store => true,
            Experiment::Decrement => true,
            _ if is_store => is_affordable,
            _ => experiment.is_about_storage() && persistence == Some(Ok(true)),
        };
        if may_run && (!options.has_namespaces() || experiment.suits_servers(shape.time)) {
            results
                .entry(experiment)
                .or_insert_with(|| experiment.run(subject, shape));
        }
        results.get(&experiment) == Some(&Ok(true))
    };
    RuleInput {
        options,
        dialect: subject.dialect(),
        is_detected,
        shape,
        experiment,
    }
    .infer(inference);
    if shape.has_leader() {
        storage.extend(
            results
                .iter()
                .filter(|(experiment, _)| experiment.is_about_storage()),
        );
    }
}
