//! Finds out what an external program speaks, accepts and needs, from which the bounds of its plans follow.

use std::{path::PathBuf, time::Duration};

use crate::{
    campaign::{Rung, Wanted, ladder, without_ladder},
    interrupt::Interrupt,
    nodes::external::{Program, Trials, Vocabulary},
    plans::Shape,
    program_under_test::{ProgramUnderTest, settle_time, size_runs},
    simulation::FaultName,
    workloads::{Dialect, Wording, Words, Workload, WorkloadName, siblings, with_words},
};

use super::{
    Failure, bin,
    check_flags::{Arguments, shape_for},
    faults::{asked_by_name, refuse_leaving},
    runs,
    tasks::with_tasks,
};

/// A program that is ready to be checked.
pub(super) struct Prepared {
    pub(super) subject: ProgramUnderTest,
    /// Questions to a cluster of the usual size, for a program that is checked on one node.
    pub(super) cluster: Trials,
    /// The bounds of its plans.
    pub(super) shape: Shape,
    /// The faults by the names that the command line uses.
    pub(super) faults: Vec<String>,
    pub(super) rungs: Vec<Rung>,
    pub(super) vocabulary: Vocabulary,
    /// Why its clock could not be taken over, if that was tried.
    pub(super) clock_refused: Option<String>,
    /// What else it understands, which is not checked.
    pub(super) other_tasks: Vec<String>,
}

/// Asks the program for all that the command line leaves open. `given` has the bounds that it gives.
pub(super) fn prepare(
    arguments: &Arguments,
    command_line: &str,
    given: &Shape,
    interrupt: &Interrupt,
) -> Result<Prepared, Failure> {
    // Otherwise the dialect may ask for more nodes.
    if arguments.nodes.is_some() || given.nodes == Shape::NODES {
        enough_names(arguments, given)?;
        enough_runs(arguments, given)?;
    }
    let (mut program, mut trials, named, other_tasks) =
        program(arguments, command_line, given.nodes, interrupt)?;
    let mut shape = shape_for(arguments, &program.dialect)?;
    enough_names(arguments, &shape)?;
    enough_runs(arguments, &shape)?;
    demand_claim(arguments, &program.dialect, &shape)?;
    if shape.nodes != given.nodes {
        trials = Trials::new(&program, shape.nodes);
    }
    // The rest is measured, by requests and runs within the bounds so far.
    let vocabulary = vocabulary(arguments, &mut trials, &mut shape, interrupt)?;
    let (restless, clock_refused) = choose_time(arguments, trials, &mut program, &mut shape)?;
    let faults = faults(arguments, &program, &shape);
    let rungs = rungs(arguments, &faults, &shape);
    let cluster = Trials::new(&program, Shape::NODES);
    let subject = ProgramUnderTest::named(program, command_line.to_owned(), named);
    if restless {
        subject.expect_real_time();
    } else if !arguments.names_a_size() {
        size_runs(&subject, &mut shape);
    }
    Ok(Prepared {
        subject,
        cluster,
        shape,
        faults,
        rungs,
        vocabulary,
        clock_refused,
        other_tasks,
    })
}

/// The faults that nodes meet by default if they agree with each other and keep what was written.
const OF_DURABLE_NODES: [FaultName; 3] =
    [FaultName::Reorder, FaultName::Partition, FaultName::Crash];

/// The faults on the command line. If there are none, and killed nodes turn out to keep what they had, crashes
/// are added to the usual ones. Nodes that do not talk to each other, but may share a service, meet none: the usual ones
/// only affect what they say to each other.
fn faults(arguments: &Arguments, program: &Program, shape: &Shape) -> Vec<String> {
    let open = arguments.faults.is_empty() && !arguments.no_ladder && arguments.runs.len() < 2;
    let may_share = program.dialect.model().is_some() || program.dialect == Dialect::LinKv;
    let may_be_apart = may_share && shape.nodes > 1;
    if open && may_be_apart && !Trials::new(program, shape.nodes).talk_to_each_other() {
        return vec!["none".to_owned()];
    }
    if open && shape.recovery.is_some() && Trials::new(program, shape.nodes).survives_crashes() {
        return OF_DURABLE_NODES
            .map(|fault| fault.name().to_owned())
            .to_vec();
    }
    arguments.faults.clone()
}

/// The rungs of the ladder, with the faults that may occur on each.
fn rungs(arguments: &Arguments, faults: &[String], shape: &Shape) -> Vec<Rung> {
    let wanted = match faults {
        [] => Wanted::Usual,
        [all] if all == "all" => Wanted::All,
        named => Wanted::Named(asked_by_name(named)),
    };
    if arguments.no_ladder {
        return without_ladder(wanted.of(&shape.faults), arguments.bursts);
    }
    ladder(&wanted, &shape.faults, arguments.bursts)
}

/// The folder with those of the nodes, which stays if something in it is worth a look.
pub(super) fn folder_of_nodes(arguments: &Arguments) -> PathBuf {
    let own = format!("nodes-{}", std::process::id());
    arguments.results.join(own)
}

/// The program to check, with its dialect as given or detected, and the name for it in reports.
fn program(
    arguments: &Arguments,
    command_line: &str,
    nodes: u32,
    interrupt: &Interrupt,
) -> Result<(Program, Trials, String, Vec<String>), Failure> {
    let argv = bin::words(command_line)?;
    let folder = folder_of_nodes(arguments);
    let mut program = Program {
        start_patience: arguments.start_patience.into(),
        patience: Duration::from_millis(arguments.patience_ms),
        timer_patience: Duration::from_millis(arguments.patience_ms * 25),
        guard: std::env::current_exe().ok(),
        names: arguments.node_names.clone(),
        strict: arguments.strict,
        interrupt: interrupt.clone(),
        ..Program::new(argv, Dialect::Vc, folder)
    };
    bin::look_up(&program)?;
    let mut trials = Trials::new(&program, nodes);
    let (dialect, named, others) = if let Some(given) = &arguments.dialect {
        (given.dialect.clone(), given.to_string(), Vec::new())
    } else {
        let found = bin::found_out(&mut trials, interrupt)?;
        let (found, others) = with_tasks(&mut trials, found);
        let name = found.to_string();
        (found, name, others)
    };
    refuse_leaving(&arguments.faults, &dialect)?;
    trials.speak(dialect.clone());
    program.dialect = dialect;
    Ok((program, trials, named, others))
}

/// If `--runs` lists numbers one by one, there must be one for each rung.
fn enough_runs(arguments: &Arguments, shape: &Shape) -> Result<(), Failure> {
    let rungs = rungs(arguments, &arguments.faults, shape);
    runs::check(&arguments.runs, "rungs", rungs.iter().map(|rung| rung.name))
}

/// If `--node-names` lists names one by one, there must be one for each node.
fn enough_names(arguments: &Arguments, shape: &Shape) -> Result<(), Failure> {
    if let Some(count) = arguments.node_names.count()
        && count != shape.nodes as usize
    {
        return Err(Failure::usage(format!(
            "--node-names lists {count} names for {} nodes; add --nodes {count}",
            shape.nodes
        )));
    }
    Ok(())
}

/// Refuses promises that make no sense of the dialect's workload.
fn demand_claim(arguments: &Arguments, dialect: &Dialect, shape: &Shape) -> Result<(), Failure> {
    let workload = dialect.workload();
    let claims = dialect.claims(shape.nodes);
    if let Some(claim) = arguments.claim.filter(|claim| !claims.contains(claim)) {
        let known = claims.iter().map(ToString::to_string).collect::<Vec<_>>();
        return Err(Failure::usage(format!(
            "--claim {claim} makes no sense of a {}, which the dialect {dialect} speaks of: it is judged \
             by {}; leave --claim out",
            workload.object(),
            known.join(", ")
        )));
    }
    if shape.replica_monotonic && workload == WorkloadName::Registers {
        return Err(Failure::usage(format!(
            "--replica-monotonic speaks of siblings, and the dialect {dialect} of a {}: leave it out",
            workload.object()
        )));
    }
    Ok(())
}

/// Refuses `--mix-contexts` where it would change nothing.
fn demand_contexts(dialect: Option<&Dialect>, keys: u32) -> Result<(), Failure> {
    let carries = |dialect: &Dialect| match dialect.words() {
        Words::Siblings(words) => words.contexts() == siblings::Contexts::Carried,
        _ => false,
    };
    if !dialect.is_some_and(carries) {
        let dialect = dialect.map(ToString::to_string).unwrap_or_default();
        return Err(Failure::usage(format!(
            "--mix-contexts: clients of the dialect {dialect} pass no contexts back; leave it out"
        )));
    }
    if keys < 2 {
        return Err(Failure::usage(
            "--mix-contexts needs several keys: use --keys 2 or more",
        ));
    }
    Ok(())
}

/// Finds out what the program accepts, unless the command line says it, and leaves out the rest.
fn vocabulary(
    arguments: &Arguments,
    trials: &mut Trials,
    shape: &mut Shape,
    interrupt: &Interrupt,
) -> Result<Vocabulary, Failure> {
    let dialect = shape.program.as_ref();
    let sends_anything = dialect.is_none_or(|dialect| {
        with_words!(dialect.words(), W, words => {
            <<W as Workload>::Words as Wording<_>>::sends_anything(words)
        })
    });
    if arguments.big_values.is_some() && !sends_anything {
        let dialect = dialect.map(ToString::to_string).unwrap_or_default();
        return Err(Failure::usage(format!(
            "--big-values: writes in the dialect {dialect} hold no texts; leave it out"
        )));
    }
    if arguments.mix_contexts {
        demand_contexts(dialect, shape.keys)?;
    }
    if arguments.leave_out.is_some() || !sends_anything {
        return Ok(Vocabulary::default());
    }
    let vocabulary = trials.vocabulary(|| !interrupt.is_raised());
    for refused in &vocabulary.not_taken {
        shape.left_out.insert(refused.kind);
    }
    if vocabulary.unknown.is_some() {
        shape.left_out = shape.left_out.and_cas();
    }
    Ok(vocabulary)
}

/// Chooses the kind of time. Returns whether the program is checked in real time because it is busy all the time,
/// and why its clock could not be taken over, if that was tried.
fn choose_time(
    arguments: &Arguments,
    trials: Trials,
    program: &mut Program,
    shape: &mut Shape,
) -> Result<(bool, Option<String>), Failure> {
    let restless = trials.is_restless();
    drop(trials);
    // A fault that needs virtual time is refused below.
    let needs_it = |fault: &FaultName| fault.in_virtual_time().is_some();
    if restless && arguments.time.0.is_none() && !shape.faults.iter().any(needs_it) {
        return Ok((true, None));
    }
    let settled = settle_time(program, arguments.time.0, shape).map_err(|needed| {
        let faults: Vec<_> = needed.faults.iter().map(|fault| fault.name()).collect();
        let faults = faults.join(" and ");
        Failure::usage(format!("{needed}; leave {faults} out of --faults"))
    })?;
    Ok((false, settled))
}
