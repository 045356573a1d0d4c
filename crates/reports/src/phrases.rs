//! Phrases and rows on results that several formats share.

use std::time::Duration;

use sibcheck_base::{
    numbers::{count, thousands},
    outside::Outside,
};
use sibcheck_campaign::Tally;
use sibcheck_engine::{KeptResult, KeptState};
use sibcheck_results::{
    Basis, Condition, Proof, ReplayResult, Report, SCENARIO_FILE, Setting, SubjectResult,
    cases::CaseFile, exit::Exit,
};

/// The state, the name and the result of all kept cases that passed together, and of each other one.
pub(super) fn kept_rows(report: &Report) -> Vec<(KeptState, String, String)> {
    let (passed, others): (Vec<_>, Vec<_>) = report
        .kept
        .iter()
        .partition(|case| case.state == KeptState::Passed);
    let row = |case: &KeptResult| {
        (
            case.state,
            Outside(&case.path).to_string(),
            Outside(&case.detail).to_string(),
        )
    };
    let count = thousands(passed.len() as u64);
    let passed = passed.first().map(|case| {
        (
            case.state,
            "kept cases".to_owned(),
            format!("{count} passed"),
        )
    });
    passed
        .into_iter()
        .chain(others.into_iter().map(row))
        .collect()
}

/// The line on how to search for longer, if the check has passed and its time has ended it.
pub(super) fn longer_search(report: &Report) -> Option<&'static str> {
    let line = "to search for longer: raise --for, as in --for 10m, or use fuzz";
    (report.exit() == Exit::Holds
        && report
            .subjects
            .iter()
            .any(|result| result.basis.was_ended_by_time))
    .then_some(line)
}

/// The name of one result: the store, or the program's command line, with the dialect if several were checked.
pub(super) fn name_of(report: &Report, result: &SubjectResult) -> String {
    let Some(program) = &result.program else {
        return result.subject();
    };
    let command_line = Outside(&program.command_line);
    match report.subjects.len() {
        1 => command_line.to_string(),
        _ => format!("{command_line} (dialect {})", Outside(&program.dialect)),
    }
}

/// Advice for a violation of nodes that share state, but have not talked to each other.
pub(super) fn lacks_peer_traffic(result: &SubjectResult) -> Option<&'static str> {
    let coverage = result.coverage();
    let applies = result.proof.is_some()
        && !result.failed()
        && coverage.has_no_peer_traffic()
        && !coverage.needs_no_messages();
    applies.then_some("the nodes sent no messages to each other; if the program is meant for one node, use --nodes 1")
}

/// How many operations shrinking has removed, and in how many runs.
pub(super) fn how_far_shrunk(proof: &Proof) -> String {
    let before = count(proof.original as u64, "operation");
    let runs = count(proof.shrunk.tries, "run");
    match proof.shrunk.plan.operations() {
        after if after == proof.original => format!("not below {before} in {runs}"),
        after => format!("from {before} to {after} in {runs}"),
    }
}

/// A sentence on the latencies between the nodes of a proof, if they are long enough to make timers fire.
pub(super) fn slow_links(proof: &Proof) -> Option<String> {
    const SLOW: Duration = Duration::from_secs(1);
    let longest = Duration::from(proof.shrunk.plan.longest_node_latency());
    (longest >= SLOW && proof.run.record.traffic.between > 0)
        .then(|| format!("messages between nodes had latencies of up to {longest:.1?} in this run"))
}

/// The command that runs the shrunk plan again, if it was saved.
pub(super) fn replay_command(proof: &Proof, result: &SubjectResult) -> Option<String> {
    command_on_file(proof, "replay", &subject_flags(proof, result), PLAN_FILE)
}

/// The command that runs the scenario of a proof, after the user has edited it.
pub(super) fn scenario_command(proof: &Proof, result: &SubjectResult) -> Option<String> {
    let plan = &proof.shrunk.plan;
    let subject = match (&result.program, result.store) {
        (Some(program), _) => subject_flags(proof, result) + &program.scenario_flags,
        (None, store) => format!(" --store {}", store?),
    };
    let flags = format!(
        "{subject} --nodes {} --claim {} --seed {}",
        plan.nodes, plan.claim, plan.network.seed
    );
    command_on_file(proof, "replay", &flags, SCENARIO_FILE)
}

/// The flags that select the program of a proof, if it has one.
fn subject_flags(proof: &Proof, result: &SubjectResult) -> String {
    let bin = result.program.as_ref().map(|program| {
        let bin = shell_words::quote(&program.command_line);
        format!(" --bin {bin}{}", program.names_flag)
    });
    result.basis.profile.clone().or(bin).unwrap_or_default() + &start_flags(proof, result)
}

/// The flags that say how the program is started, with the old program if a proof needs it.
fn start_flags(proof: &Proof, result: &SubjectResult) -> String {
    let Some(program) = &result.program else {
        return String::new();
    };
    if proof.shrunk.plan.has_upgrades() {
        format!("{}{}", program.start_flags, program.upgrade_flag)
    } else {
        program.start_flags.clone()
    }
}

/// The command that keeps the shrunk plan as a regression test of a program.
pub(super) fn keep_command(proof: &Proof, result: &SubjectResult) -> Option<String> {
    if result.basis.is_of_kept_plan {
        return None;
    }
    let program = result.program.as_ref()?;
    let bin = || format!(" --bin {}", shell_words::quote(&program.command_line));
    let flags = result.basis.profile.clone().unwrap_or_else(bin) + &start_flags(proof, result);
    command_on_file(proof, "keep", &flags, PLAN_FILE)
}

/// The file of a proof with its plan.
const PLAN_FILE: &str = "plan.json";

fn command_on_file(proof: &Proof, command: &str, flags: &str, file: &str) -> Option<String> {
    let plan = proof.saved.as_ref().ok()?.join(file);
    Some(format!(
        "sibcheck {command}{flags} {}",
        shell_words::quote(&plan.to_string_lossy())
    ))
}

/// The label of the row that explains a condition.
pub(super) const UNDECLARED: &str = "undeclared";

/// A phrase on the file operations at which a node crashed, if any were recorded.
pub(super) fn crash_coverage(basis: &Basis) -> Option<String> {
    let hit = basis.crash_sites_hit();
    let all = basis.crash_sites.len();
    (all > 0).then(|| {
        format!(
            "hit {hit} of {}",
            count(all as u64, "distinct file operation")
        )
    })
}

/// A phrase that follows the number of runs, if there were others.
pub(super) fn and_other_runs(result: &SubjectResult) -> String {
    let scenarios = match result.tally.short_scenarios {
        0 => String::new(),
        passed => format!("; {} passed", count(passed, "short scenario")),
    };
    match result.basis.other_runs {
        0 => String::new(),
        runs => format!(", plus {}{scenarios}", count(runs, "directed run")),
    }
}

/// The conditions as labelled rows.
pub(super) fn condition_rows(basis: &Basis) -> impl Iterator<Item = (&'static str, String)> {
    let both = |Setting { line, flag }: &Setting| format!("{line} in sibcheck.toml, or {flag}");
    basis.conditions.iter().flat_map(move |condition| {
        let Condition { needs, evidence, .. } = condition;
        [
            (UNDECLARED, format!("this failure needs {needs}, which the store may not promise; it was tried since {evidence}")),
            ("to declare", both(&condition.declare)),
            ("to disclaim", both(&condition.disclaim)),
        ]
    })
}

/// The conditions as lines of text.
pub(super) fn conditions_text(basis: &Basis) -> String {
    let lines = condition_rows(basis).map(|(label, text)| format!("{label}: {text}\n"));
    lines.collect::<Vec<_>>().concat()
}

/// The proof of a script that failed; empty for any other case.
pub(super) fn script_proof(replayed: &ReplayResult, case: &CaseFile) -> String {
    replayed
        .scripts
        .get(&case.path)
        .map_or_default(ToString::to_string)
}

/// The explanation for demands that fail on nodes of which none sent a message to another.
pub(super) fn silence(nodes: u32) -> String {
    format!(
        "the cause may be that no node sent a message to its peers, though there were {nodes} nodes \
         and init names them all: a write to one cannot reach the others"
    )
}

/// Every situation with its count, including those caused by the network and by faults.
pub(super) fn situations(tally: &Tally) -> impl Iterator<Item = (&'static str, u64)> {
    tally.situations.iter().chain([
        ("writes during a partition", tally.writes_during_partition),
        ("messages delivered twice", tally.traffic.duplicated),
    ])
}
