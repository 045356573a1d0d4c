//! Runs the experiments on a program from which the rules infer its promises.

use std::collections::BTreeMap;

use sibcheck_driver::{
    driver::Inconclusive,
    program_under_test::{Experiment, ProgramUnderTest},
};
use sibcheck_engine::Inference;
use sibcheck_simulator::{
    plans::{Shape, Time},
    workloads::WorkloadName,
};

use super::{facts::Facts, rules::RuleInput};

/// Runs the experiments that the rules need, and enters their results in `facts`. Those that also hold for the program's
/// other dialects are added to `storage`.
pub(super) fn run_experiments(
    subject: &ProgramUnderTest,
    shape: &Shape,
    inference: Inference,
    facts: &mut Facts,
    storage: &mut BTreeMap<Experiment, Result<bool, Inconclusive>>,
) {
    let options = &facts.options;
    let results = &mut facts.experiments;
    let is_affordable = inference >= Inference::Cheap
        && subject.real_time_because().is_none()
        && shape.time != Time::Real;
    let is_store = shape.workload() != WorkloadName::Collections;
    let suits_servers = |experiment: Experiment| {
        let is_needed = experiment != Experiment::PowerLoss || inference == Inference::Full;
        is_needed && experiment.suits_servers(shape.time)
    };
    let mut passes = |experiment: Experiment, may_run: bool| {
        if may_run && (!options.has_namespaces() || suits_servers(experiment)) {
            results
                .entry(experiment)
                .or_insert_with(|| experiment.run(subject, shape));
        }
        results.get(&experiment) == Some(&Ok(true))
    };
    let experiment = &mut |experiment: Experiment| {
        let may_run = if is_store {
            is_affordable || experiment == Experiment::Kill
        } else {
            // Many of these programs survive a restart only because a service has their state.
            experiment.is_about_storage()
                && passes(
                    Experiment::SyncsFiles,
                    is_affordable && subject.dialect().has_shared_state(),
                )
        };
        passes(experiment, may_run)
    };
    RuleInput {
        options,
        dialect: subject.dialect(),
        shape,
        experiment,
    }
    .infer(inference);
    storage.extend(results.iter().filter(|(experiment, _)| {
        experiment.is_about_storage() && (is_store || shape.has_leader())
    }));
}
