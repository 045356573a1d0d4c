//! Finds out what an external program speaks, accepts and needs, from which the bounds of its plans follow.

use std::{path::PathBuf, time::Duration};

use sibcheck_base::interrupt::Interrupt;
use sibcheck_campaign::{FaultLevel, WantedFaults, fault_levels, single_level};
use sibcheck_programs::{
    driver::{NodeNames, Prober, Program, Vocabulary},
    program_under_test::{Logging, ProgramUnderTest, may_follow_leader, settle_time, size_runs},
};
use sibcheck_simulator::{
    plans::{Shape, Time},
    simulation::FaultName,
    with_words,
    workloads::{AnySchema, Dialect, Schema, Workload, WorkloadName, siblings},
};

use super::{
    Failure, bin,
    check_flags::{Arguments, nodes_because, shape, shape_for},
    faults::{asked_by_name, refuse_leaving},
    inference::{Depth, Inferred, Storage, infer},
    runs,
    servers::{check_namespaces, fit_to_servers},
    tasks::{add_combined_tasks, add_quorum_options, add_register_options, with_tasks},
};

/// A program, and the dialects in which it is to be checked.
pub(super) struct Detected {
    /// Its dialect and its names are those under which it was detected.
    program: Program,
    probes: Prober,
    storage: Storage,
    /// The bounds of the first dialect in which the nodes followed a leader. Their timers are the same in all dialects.
    with_leader: Option<Shape>,
    pub(super) dialects: Vec<Dialect>,
}

/// A program that is ready to be checked in one dialect.
pub(super) struct Prepared {
    pub(super) subject: ProgramUnderTest,
    /// Questions to a cluster of the usual size, for a program that is checked on one node.
    pub(super) cluster: Prober,
    /// The bounds of its plans.
    pub(super) shape: Shape,
    /// The faults by the names that the command line uses.
    pub(super) faults: Vec<String>,
    pub(super) rungs: Vec<FaultLevel>,
    pub(super) vocabulary: Vocabulary,
    pub(super) inferred: Inferred,
    /// Why its clock could not be taken over, if that was tried.
    pub(super) clock_refused: Option<String>,
    /// Why it has this number of nodes, if that is not obvious.
    pub(super) nodes_because: Option<String>,
}

/// Looks the program up, and detects its dialects unless the command line names one.
pub(super) fn detect(
    arguments: &Arguments,
    command_line: &str,
    depth: Depth,
    interrupt: &Interrupt,
) -> Result<Detected, Failure> {
    let given = fit_to_servers(arguments, shape(arguments, None)?);
    refuse_unsteady_faults(arguments)?;
    // Otherwise the dialect may ask for more nodes.
    if arguments.nodes.is_some() || given.nodes == Shape::NODES {
        enough_names(arguments, &given)?;
        enough_runs(arguments, &given)?;
    }
    let mut program = Program {
        start_patience: arguments.network.start_patience(arguments.network.kind()),
        patience: Duration::from_millis(arguments.patience_ms),
        timer_patience: Duration::from_millis(arguments.patience_ms * 25),
        guard: std::env::current_exe().ok(),
        names: arguments.node_names.clone().unwrap_or_default(),
        strict: arguments.strict,
        interrupt: interrupt.clone(),
        ..Program::new(
            bin::words(command_line)?,
            Dialect::Vc,
            folder_of_nodes(arguments),
        )
    };
    bin::look_up(&program)?;
    let has_namespaces = arguments.network.has_namespaces();
    if has_namespaces {
        check_namespaces(arguments, &program, given.nodes)?;
    }
    let mut probes = Prober::new(&program, given.nodes);
    probes.use_network(arguments.network.kind());
    let dialects = if let Some(given) = &arguments.dialect {
        vec![given.dialect.clone()]
    } else if has_namespaces {
        // Each further dialect would take a new cluster.
        bin::found_out(&mut probes, false, false, interrupt)?
    } else {
        let found = bin::found_out(&mut probes, true, arguments.node_names.is_none(), interrupt)?;
        let mut found = with_tasks(&mut probes, found);
        if depth == Depth::Fuzz {
            add_register_options(&mut probes, &mut found);
        }
        // A check with a fixed number of runs is meant to repeat.
        if depth == Depth::Fuzz || arguments.runs.is_empty() {
            add_combined_tasks(&mut probes, &mut found);
        }
        if depth == Depth::Fuzz {
            add_quorum_options(&mut probes, &mut found);
        }
        found
    };
    program.names = probes.names().clone();
    Ok(Detected {
        program,
        probes,
        storage: Storage::default(),
        with_leader: None,
        dialects,
    })
}

/// Refuses options that make no sense in a dialect.
pub(super) fn options_fit(arguments: &Arguments, dialect: &Dialect) -> Result<(), Failure> {
    refuse_leaving(&arguments.faults, dialect)?;
    let shape = shape_for(arguments, dialect, false)?;
    demand_claim(arguments, dialect, &shape)?;
    if arguments.big_values.is_some() && !sends_anything(dialect) {
        return Err(Failure::usage(format!(
            "--big-values: writes in the dialect {dialect} hold no texts; leave it out"
        )));
    }
    if arguments.mix_contexts {
        demand_contexts(dialect, shape.keys)?;
    }
    Ok(())
}

/// Asks the program for all that the command line leaves open in one of its dialects.
pub(super) fn prepare(
    arguments: &Arguments,
    command_line: &str,
    (detected, dialect): (&mut Detected, &Dialect),
    (logging, depth): (Option<Logging>, Depth),
) -> Result<Prepared, Failure> {
    let probes = &mut detected.probes;
    let mut program = Program {
        dialect: dialect.clone(),
        ..detected.program.clone()
    };
    probes.speak(dialect.clone());
    let replicated = choose_cluster(arguments, probes, &mut program)?;
    let shape = shape_for(arguments, dialect, replicated == Some(true))?;
    let mut shape = fit_to_servers(arguments, shape);
    enough_names(arguments, &shape)?;
    enough_runs(arguments, &shape)?;
    probes.set_cluster(program.names.clone(), shape.nodes);
    // The rest is measured, by requests and runs within the bounds so far.
    let vocabulary = vocabulary(arguments, probes, &mut shape, &program);
    let earlier = detected
        .with_leader
        .as_ref()
        .filter(|earlier| earlier.nodes == shape.nodes && may_follow_leader(dialect));
    let is_measured = !arguments.network.has_namespaces();
    let (restless, clock_refused) = if !is_measured {
        (false, None)
    } else if let Some(earlier) = earlier {
        (shape.time, shape.period, shape.recovery) =
            (earlier.time, earlier.period, earlier.recovery);
        (false, None)
    } else {
        choose_time(arguments, probes, &mut program, &mut shape)?
    };
    let cluster = Prober::new(&program, Shape::NODES);
    let named = arguments
        .dialect
        .as_ref()
        .map_or_else(|| dialect.to_string(), ToString::to_string);
    let mut subject = ProgramUnderTest::named(program.clone(), command_line.to_owned(), named);
    subject.configure(arguments.schedule(), logging);
    if restless {
        subject.expect_real_time();
    } else if is_measured
        && !arguments.names_a_size()
        && earlier.is_none_or(|earlier| earlier.groups > 1)
    {
        size_runs(&subject, &mut shape);
    }
    if shape.recovery.is_some() && !restless {
        detected.with_leader.get_or_insert_with(|| shape.clone());
    }
    let inferred = infer(
        arguments,
        depth,
        (&subject, &program),
        &mut detected.storage,
        &mut shape,
    );
    let faults = inferred.fault_names(arguments, &shape);
    let rungs = rungs(arguments, &faults, &shape, depth);
    let surveyed = replicated.map(|replicated| {
        if replicated {
            "3, as they share their registers; for another number: --nodes"
        } else {
            "1, as three exchanged no message, so replication is NOT checked; for that: --nodes 3, or --network namespaces"
        }
    });
    Ok(Prepared {
        nodes_because: nodes_because(arguments, shape.nodes).or(surveyed.map(str::to_owned)),
        subject,
        cluster,
        shape,
        faults,
        rungs,
        vocabulary,
        inferred,
        clock_refused,
    })
}

/// Chooses the names of the nodes, unless the command line gives them. For a store of registers, which would be
/// checked on one node, returns whether it turns out to be replicated.
fn choose_cluster(
    arguments: &Arguments,
    probes: &mut Prober,
    program: &mut Program,
) -> Result<Option<bool>, Failure> {
    if arguments.network.has_namespaces() {
        return Ok(None);
    }
    let dialect = &program.dialect;
    let nodes = shape_for(arguments, dialect, false)?.nodes;
    let has_registers = matches!(dialect.base(), Dialect::LinKv | Dialect::Store(_));
    let may_grow =
        has_registers && nodes == 1 && arguments.nodes.is_none() && arguments.claim.is_none();
    let may_rename = arguments.node_names.is_none()
        && (dialect.is_maelstrom_workload() || *dialect.base() == Dialect::LinKv);
    if may_rename && dialect.is_maelstrom_workload() {
        program.names = NodeNames::from_zero();
    }
    probes.set_cluster(
        program.names.clone(),
        if may_grow { Shape::NODES } else { nodes },
    );
    let survey = match (may_rename, may_grow) {
        (true, _) => probes.choose_names(),
        (false, true) => probes.survey(),
        (false, false) => return Ok(None),
    };
    program.names = probes.names().clone();
    Ok(may_grow.then(|| survey.cooperates()))
}

/// Refuses faults that a steady schedule does not have.
fn refuse_unsteady_faults(arguments: &Arguments) -> Result<(), Failure> {
    let mut named = arguments
        .faults
        .iter()
        .filter(|_| arguments.steady_for.is_some());
    match named.find(|name| !["none", "partition", "reorder"].contains(&name.as_str())) {
        Some(name) => Err(Failure::usage(format!(
            "--steady-for has no faults but partition and reorder; leave {name} out of --faults"
        ))),
        None => Ok(()),
    }
}

/// The rungs of the ladder, with the faults that may occur on each. A search mixes the faults by itself.
fn rungs(arguments: &Arguments, faults: &[String], shape: &Shape, depth: Depth) -> Vec<FaultLevel> {
    let wanted = match faults {
        [] => WantedFaults::Usual,
        [all] if all == "all" => WantedFaults::All,
        named => WantedFaults::Named(asked_by_name(named)),
    };
    if arguments.no_ladder || depth == Depth::Fuzz {
        return single_level(wanted.of(&shape.faults), arguments.bursts);
    }
    fault_levels(&wanted, &shape.faults, arguments.bursts)
}

/// The folder with those of the nodes, which stays if something in it is worth a look.
pub(super) fn folder_of_nodes(arguments: &Arguments) -> PathBuf {
    let own = format!("nodes-{}", std::process::id());
    arguments.results.join(own)
}

/// If `--runs` lists numbers one by one, there must be one for each rung.
fn enough_runs(arguments: &Arguments, shape: &Shape) -> Result<(), Failure> {
    let rungs = rungs(arguments, &arguments.faults, shape, Depth::Check);
    runs::check(
        &arguments.runs,
        "fault levels",
        rungs.iter().map(|rung| rung.name),
    )
}

/// If `--node-names` lists names one by one, there must be one for each node.
fn enough_names(arguments: &Arguments, shape: &Shape) -> Result<(), Failure> {
    if let Some(count) = arguments.node_names.as_ref().and_then(NodeNames::count)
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
    let claims = shape.claims();
    let claim = shape.claim;
    if !claims.contains(&claim) && arguments.claim.is_some() {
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
fn demand_contexts(dialect: &Dialect, keys: u32) -> Result<(), Failure> {
    let carries = |dialect: &Dialect| match dialect.words() {
        AnySchema::Siblings(words) => words.contexts() == siblings::Contexts::Carried,
        _ => false,
    };
    if !carries(dialect) {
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

/// Whether unusual keys and values are sent in a dialect.
fn sends_anything(dialect: &Dialect) -> bool {
    with_words!(dialect.words(), W, words => {
        <<W as Workload>::Words as Schema<_>>::sends_anything(words)
    })
}

/// Finds out what the program accepts, unless the command line says it, and leaves out the rest.
fn vocabulary(
    arguments: &Arguments,
    trials: &mut Prober,
    shape: &mut Shape,
    program: &Program,
) -> Vocabulary {
    if arguments.leave_out.is_some()
        || arguments.network.has_namespaces()
        || !sends_anything(&program.dialect)
    {
        return Vocabulary::default();
    }
    let vocabulary = trials.vocabulary(|| !program.interrupt.is_raised());
    for refused in &vocabulary.not_taken {
        shape.left_out.insert(refused.kind);
    }
    if vocabulary.unknown.is_some() {
        shape.left_out = shape.left_out.and_cas();
    }
    vocabulary
}

/// Chooses the kind of time. Returns whether the program is checked in real time because it is busy all the time,
/// and why its clock could not be taken over, if that was tried.
fn choose_time(
    arguments: &Arguments,
    trials: &Prober,
    program: &mut Program,
    shape: &mut Shape,
) -> Result<(bool, Option<String>), Failure> {
    let restless = trials.is_restless();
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
    // On the machine's clock a polling program is never idle. And a runtime that sleeps briefly before it starts a
    // handler, as Go's does, looks idle too early: with one client for each node that is a timeout.
    let is_steady = arguments.steady_for.is_some() && program.dialect.is_maelstrom_workload();
    if (trials.is_busy_polling || is_steady) && arguments.time.0.is_none() && settled.is_none() {
        shape.time = Time::Virtual;
    }
    Ok((false, settled))
}
