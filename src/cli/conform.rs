//! `sibcheck conform`: checks what every store of a dialect has to do, and runs scripted cases.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use sibcheck_base::files::{self, Temporary};
use sibcheck_campaign::{RunError, WantedFaults};
use sibcheck_checkers::outside;
use sibcheck_programs::{
    driver::{FailureKind, NodeNames, Program, converse},
    program_under_test::{ProgramUnderTest, Purpose},
};
use sibcheck_reports::{
    ReportContent,
    conform::{CaseResult, Conformed, Ran, Report},
};
use sibcheck_search::Policy;
use sibcheck_simulator::{
    plans::{Kinds, Shape, Step, demands},
    protocol::Case,
    workloads::{Act, AnySchema, Dialect, Schema as _},
};

use crate::{
    settings::{NamedDialect, Options, Probes, Profile},
    workloads::samples_of,
};

use super::{
    Exit, Failure, bin,
    format::GivenFormat,
    library::LibraryFlags,
    lists,
    selection::{Selected, Selection},
    signals::listen,
};

/// Run a few fixed cases against a program, as a smoke test
#[derive(Debug, Args)]
#[command(after_help = "\
Without files, conform sends a few requests that every store of the dialect must handle, and checks \
the responses. If a built-in dialect has published sample messages, differences from them are only \
noted, unless you give --strict.

A case in a file lists input lines and the expected output; see corpora/conformance/. Lines are \
compared as JSON, in order for each destination. Every field must match. Further output is allowed.

Examples:
  sibcheck conform --bin 'python3 node.py'
  sibcheck conform --bin 'python3 node.py' --nodes 3
  sibcheck conform --bin 'python3 node.py' --dialect vc --strict
  sibcheck conform --bin ./node corpora/conformance/vc-write-read.txt")]
pub(super) struct Arguments {
    #[command(flatten)]
    selection: Selection,

    #[arg(long, value_name = "NAME|FILE", conflicts_with = "files", help = lists::dialects())]
    dialect: Option<NamedDialect>,

    /// The number of nodes; clients are spread over them [default: 1]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100), conflicts_with = "files")]
    nodes: Option<u32>,

    /// What the program's nodes are called: the first name, as in n0 or n1, a prefix, or a list [default: n1,
    /// unless the program needs n0]
    #[arg(long, value_name = "NAMES", conflicts_with = "files")]
    node_names: Option<NodeNames>,

    /// Fail on protocol errors that are normally tolerated, and on differences from the published
    /// samples, such as a node's own `msg_id`s
    #[arg(long)]
    strict: bool,

    #[command(flatten)]
    pub(super) format: GivenFormat,

    /// Files with cases
    files: Vec<PathBuf>,
}

pub(super) fn conform(arguments: &Arguments) -> Result<Exit, Failure> {
    let overrides = Options {
        nodes: arguments.nodes,
        node_names: arguments.node_names.clone(),
        strict: arguments.strict.then_some(true),
        ..Options::default()
    };
    // Cases from files need no dialect, so none is detected for them.
    let dialect = arguments
        .dialect
        .clone()
        .or_else(|| arguments.files.first().map(|_| Dialect::Vc.into()));
    let programs = arguments
        .selection
        .subjects(&LibraryFlags::default(), &overrides, dialect.as_ref(), &[])?
        .programs;
    if programs.is_empty() {
        return Err(Selection::missing("conform"));
    }
    let cases = arguments.files.iter().map(|file| read(file));
    let cases = cases.collect::<Result<Vec<_>, _>>()?;
    let (listening, folder) = (
        listen(super::runs::RESULTS_FOLDER.as_ref())?,
        Temporary::of_process("conform"),
    );
    let mut report = Report::default();
    for Selected { mut profile, .. } in programs {
        let first = report.cases.len();
        // The cases have their own operations, and no faults.
        let flags = &mut profile.overrides;
        (flags.ops, flags.faults) = (
            Some(Shape::OPERATIONS),
            Some(WantedFaults::Named(Vec::new())),
        );
        profile.shared.leave_out.get_or_insert(Kinds::NONE);
        profile.shared.nodes.get_or_insert(1);
        let mut probes = bin::probes(
            &profile,
            folder.path(),
            Policy::CONFORM,
            &listening.interrupt,
        )?;
        if cases.is_empty() {
            check_dialects(&mut probes, &profile, &mut report)?;
        }
        for (number, (name, case)) in cases.iter().enumerate() {
            let result = run_case(probes.program(), case, number, &mut report)?;
            report.cases.push(Conformed {
                name: name.clone(),
                result,
            });
        }
        prefix(&mut report.cases[first..], profile.name.as_deref());
    }
    if let Some(signal) = listening.interrupt.signal() {
        return Err(Failure {
            exit: Exit::Interrupted(signal),
            message: "interrupted before all requests were sent".to_owned(),
        });
    }
    arguments
        .format
        .print(false, ReportContent::Conform(&report))?;
    Ok(report.exit())
}

/// Puts the name of a program or dialect before those of its cases.
fn prefix(cases: &mut [Conformed], name: Option<&str>) {
    for (case, name) in cases.iter_mut().zip(name.iter().cycle()) {
        case.name = format!("{name}: {}", case.name);
    }
}

/// Runs the fixed cases of each dialect. The tasks of a store come after `lin-kv`.
fn check_dialects(
    probes: &mut Probes,
    profile: &Profile,
    report: &mut Report,
) -> Result<(), Failure> {
    let mut dialects = bin::dialects(probes, profile)?;
    dialects.sort_by_key(|named| named.dialect != Dialect::LinKv);
    for named in dialects {
        let (prepared, first) = (
            probes
                .prepare(&named, None)
                .map_err(bin::refusal(profile))?,
            report.cases.len(),
        );
        let (shape, name) = (&prepared.settings.shape, named.dialect.name());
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
    report: &mut Report,
) -> Result<(), Failure> {
    let mut demands = demands(subject.dialect(), shape);
    if let (AnySchema::Registers(schema), true) =
        (subject.dialect().words(), shape.left_out.has_cas())
    {
        let schema = schema.without_cas();
        let is_cas =
            |step: &Step| matches!(step.act, Act::Registers(act) if schema.lacks(act).is_some());
        demands.retain(|demand| !demand.plan.clients.iter().flatten().any(is_cas));
    }
    for demand in demands {
        let observed = match subject.run(&demand.plan, Purpose::Repeat) {
            Ok(observed) => observed,
            Err(RunError::Machine(why)) => return Err(Failure::machine(why)),
            Err(RunError::Interrupted) => return Ok(()),
        };
        let name = demand.what.to_owned();
        let hopeless = observed.fails_whatever_is_asked();
        if observed.judged.run.machine_was_busy {
            report.machine_was_busy = true;
            let told = &observed.judged.told;
            let why = told.unknown().first().map(|unknown| told.why(unknown));
            let result = CaseResult::Failed(why.unwrap_or_default());
            report.cases.push(Conformed { name, result });
            break;
        }
        let Some(failure) = observed.failure else {
            let ran = Ran::new(&demand, observed.judged, &observed.trace);
            let result = CaseResult::Run(Box::new(ran));
            report.cases.push(Conformed { name, result });
            continue;
        };
        report.service_missing |= failure.kind() == FailureKind::Service;
        let result = CaseResult::Failed(failure.without_place().to_string());
        report.cases.push(Conformed { name, result });
        if hopeless {
            break;
        }
    }
    Ok(())
}

/// Compares a program with the published samples of its dialect. Differences are only notes, unless `--strict`
/// makes them failures.
fn compare_samples(program: &Program, report: &mut Report) -> Result<(), Failure> {
    if !report.is_met() {
        return Ok(());
    }
    let name = program.dialect.to_string();
    let built_in = program.dialect.is_built_in();
    let samples = samples_of(&name).filter(|_| built_in);
    for (number, sample) in samples.enumerate() {
        let (name, script) = parse(sample.name, sample.text)?;
        let result = run_case(program, &script, number, report)?;
        if program.strict {
            report.cases.push(Conformed { name, result });
        } else {
            report.note(&name, &result);
        }
    }
    Ok(())
}

fn run_case(
    program: &Program,
    case: &Case,
    number: usize,
    report: &mut Report,
) -> Result<CaseResult, Failure> {
    let program = Program {
        folder: program.folder.join(format!("case-{number}")),
        ..program.clone()
    };
    let patience = Duration::from_millis(case.timeout_ms);
    match converse(&program, &case.input, case.expected.len(), patience) {
        Ok(lines) => Ok(CaseResult::Lines(case.difference(&lines))),
        Err(failure) if failure.is_of_machine() => Err(Failure::machine(failure.to_string())),
        Err(failure) => {
            report.machine_was_busy |= failure.kind() == FailureKind::BusyMachine;
            Ok(CaseResult::Failed(failure.without_place().to_string()))
        }
    }
}

fn read(file: &Path) -> Result<(String, Case), Failure> {
    let name = outside::path(file).to_string();
    let words: Vec<String> = super::command_line().collect();
    let hint = bin::hint(&words, &name).map_or_else(String::new, |hint| format!("; {hint}"));
    let text = crate::text_file::read_text(file, files::Kind::Case).map_err(|error| {
        let message = format!("failed to read {name}: {error}{hint}");
        Failure::reading(&error, message)
    })?;
    parse(&name, &text).map_err(|failure| Failure {
        message: failure.message + &hint,
        ..failure
    })
}

fn parse(name: &str, text: &str) -> Result<(String, Case), Failure> {
    let case = Case::parse(text).map_err(|error| Failure::usage(format!("{name}: {error}")))?;
    Ok((name.to_owned(), case))
}
