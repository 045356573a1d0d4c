//! Checks what every store of a dialect has to do, and runs scripted cases.

use std::time::Duration;

use sibcheck_base::temporary::Temporary;
use sibcheck_campaign::{Purpose, RunError, WantedFaults};
use sibcheck_driver::{
    driver::{FailureKind, Program, converse},
    program_under_test::ProgramUnderTest,
};
use sibcheck_engine::SearchPolicy;
use sibcheck_results::{
    conform::{CaseResult, ConformCase, ConformResult, DemandRun},
    exit::{Exit, Failure},
};
use sibcheck_simulator::{
    plans::{DataKinds, PlanStep, Shape},
    protocol::ConformanceCase,
    scenario::demands,
    workloads::{Act, AnySchema, Dialect, Schema as _},
};

use crate::{
    observer::Observer,
    settings::{Probes, Profile},
    subjects::program::{self, SelectedProgram},
    workloads::samples_of,
};

/// Runs these named cases on each program, or else the fixed cases of its dialects.
pub(crate) fn run(
    programs: Vec<SelectedProgram>,
    cases: &[(String, ConformanceCase)],
    observer: &dyn Observer,
) -> Result<ConformResult, Failure> {
    let interrupt = observer.interrupt();
    let folder = Temporary::new("conform").map_err(|error| Failure::machine(error.to_string()))?;
    let mut report = ConformResult::default();
    for SelectedProgram { mut profile, .. } in programs {
        let first = report.cases.len();
        // The cases have their own operations, and no faults.
        let flags = &mut profile.overrides;
        (flags.ops, flags.faults) = (
            Some(Shape::OPERATIONS),
            Some(WantedFaults::Named(Vec::new())),
        );
        profile.shared.leave_out.get_or_insert(DataKinds::NONE);
        profile.shared.nodes.get_or_insert(1);
        let mut probes = program::probes(&profile, folder.path(), SearchPolicy::CONFORM, observer)?;
        if cases.is_empty() {
            check_dialects(&mut probes, &profile, observer, &mut report)?;
        }
        for (number, (name, case)) in cases.iter().enumerate() {
            let result = run_case(probes.program(), case, number, &mut report)?;
            report.cases.push(ConformCase {
                name: name.clone(),
                result,
            });
        }
        prefix(&mut report.cases[first..], profile.name.as_deref());
    }
    if let Some(signal) = interrupt.signal() {
        return Err(Failure {
            exit: Exit::Interrupted(signal),
            message: "interrupted before all requests were sent".to_owned(),
        });
    }
    Ok(report)
}

/// Puts the name of a program or dialect before those of its cases.
fn prefix(cases: &mut [ConformCase], name: Option<&str>) {
    for (case, name) in cases.iter_mut().zip(name.iter().cycle()) {
        case.name = format!("{name}: {}", case.name);
    }
}

/// Runs the fixed cases of each dialect. The tasks of a store come after `lin-kv`.
fn check_dialects(
    probes: &mut Probes,
    profile: &Profile,
    observer: &dyn Observer,
    report: &mut ConformResult,
) -> Result<(), Failure> {
    let mut dialects = program::dialects(probes, profile, observer)?;
    dialects.sort_by_key(|named| named.dialect != Dialect::LinKv);
    for named in dialects {
        let prepared = probes
            .prepare(&named, None)
            .map_err(program::refusal(profile))?;
        let first = report.cases.len();
        let shape = &prepared.settings.shape;
        let name = named.dialect.name();
        report.nodes = report.nodes.max(shape.nodes);
        check_demands(&prepared.subject, shape, report)?;
        let is_other = report.dialect.get_or_insert_with(|| name.to_owned()) != name;
        prefix(&mut report.cases[first..], is_other.then_some(name));
        if shape.nodes == 1 && !prepared.facts.options.has_namespaces() {
            compare_samples(&prepared.details.program, report)?;
        }
    }
    Ok(())
}

/// Checks everything that a store of the dialect has to do. Stops after a failure that does not depend on the requests.
fn check_demands(
    subject: &ProgramUnderTest,
    shape: &Shape,
    report: &mut ConformResult,
) -> Result<(), Failure> {
    let mut demands = demands(subject.dialect(), shape);
    if let (AnySchema::Registers(schema), true) =
        (subject.dialect().schema(), shape.left_out.has_cas())
    {
        let schema = schema.without_cas();
        let is_cas = |step: &PlanStep| matches!(step.act, Act::Registers(act) if schema.lacks(act).is_some());
        demands.retain(|demand| !demand.plan.clients.iter().flatten().any(is_cas));
    }
    for demand in demands {
        let observed = match subject.run(&demand.plan, Purpose::Repeat) {
            Ok(observed) => observed,
            Err(RunError::Interrupted) => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        let name = demand.what.to_owned();
        let always_fails = observed.fails_regardless_of_requests();
        if observed.run.record.machine_was_busy {
            report.machine_was_busy = true;
            let checked = &observed.run.history;
            let why = checked
                .verdict()
                .unknown
                .first()
                .map(|unknown| checked.why(unknown));
            let result = CaseResult::Failed(why.unwrap_or_default());
            report.cases.push(ConformCase { name, result });
            break;
        }
        report.service_missing |= observed
            .node_failure()
            .is_some_and(|failure| failure.kind() == FailureKind::Service);
        let Some(breach) = observed.breach else {
            let run = DemandRun::new(&demand, observed.run, &observed.trace);
            let result = CaseResult::Run(Box::new(run));
            report.cases.push(ConformCase { name, result });
            continue;
        };
        let result = CaseResult::Failed(breach.without_place().to_string());
        report.cases.push(ConformCase { name, result });
        if always_fails {
            break;
        }
    }
    Ok(())
}

/// Compares a program with the published samples of its dialect. Differences are only notes, unless `--strict`
/// makes them failures.
fn compare_samples(program: &Program, report: &mut ConformResult) -> Result<(), Failure> {
    if !report.is_met() {
        return Ok(());
    }
    let name = program.dialect.to_string();
    if !program.dialect.is_built_in() {
        return Ok(());
    }
    for (number, sample) in samples_of(&name).enumerate() {
        let (name, script) = parse(sample.name, sample.text)?;
        let result = run_case(program, &script, number, report)?;
        if program.strict {
            report.cases.push(ConformCase { name, result });
        } else {
            report.note(&name, &result);
        }
    }
    Ok(())
}

fn run_case(
    program: &Program,
    case: &ConformanceCase,
    number: usize,
    report: &mut ConformResult,
) -> Result<CaseResult, Failure> {
    let program = Program {
        folder: program.folder.join(format!("case-{number}")),
        ..program.clone()
    };
    let timeout = Duration::from_millis(case.timeout_ms);
    match converse(&program, &case.input, case.expected.len(), timeout) {
        Ok(lines) => Ok(CaseResult::Lines(case.difference(&lines))),
        Err(failure) if let Some(error) = failure.as_error() => Err(error.into()),
        Err(failure) => {
            report.machine_was_busy |= failure.kind() == FailureKind::BusyMachine;
            Ok(CaseResult::Failed(failure.without_place().to_string()))
        }
    }
}

/// Parses a case, and returns it with its name.
pub(crate) fn parse(name: &str, text: &str) -> Result<(String, ConformanceCase), Failure> {
    let case =
        ConformanceCase::parse(text).map_err(|error| Failure::usage(format!("{name}: {error}")))?;
    Ok((name.to_owned(), case))
}
