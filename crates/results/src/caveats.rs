//! Caveats of a verdict: too few runs, important situations that never occurred, or runs that may not repeat.

use sibcheck_base::numbers::count;
use sibcheck_checkers::Outcome;
use sibcheck_simulator::{
    facts::Fact,
    plans::fewest_runs,
    simulation::FaultName,
    with_schema, with_workload,
    workloads::{Schema as _, Workload},
};

use crate::{ProgramFigures, RowState, SubjectResult, covers::grouped};

/// The caveat for programs in virtual time whose memory addresses could not be fixed.
pub const RANDOM_ADDRESSES: &str = "runs that use Node.js's random numbers or order by address do not repeat here, since \
    memory addresses stay random: allow personality(0x40000) in the container's seccomp profile";

/// All caveats of a result, for the formats that have no place for its rows.
pub fn caveats(result: &SubjectResult) -> Vec<String> {
    let mut caveats = warnings(result);
    let mut omissions = result.omissions();
    // What was declared and not tested is already the reason of the verdict.
    omissions.retain(|row| {
        row.state == RowState::NotTested
            && (result.outcome() == Outcome::Valid || result.proof.is_some())
    });
    caveats.extend(
        grouped(&omissions)
            .into_iter()
            .map(|(label, text)| format!("{label}: {text}")),
    );
    caveats
}

/// The caveats that are no rows.
pub fn warnings(result: &SubjectResult) -> Vec<String> {
    let mut caveats = weaknesses(result);
    caveats.extend(
        result
            .basis
            .has_random_addresses
            .then(|| RANDOM_ADDRESSES.to_owned()),
    );
    caveats
}

/// Why a VALID verdict is weaker than it seems, in a few words each. Other outcomes get only the warnings of their basis.
pub fn weaknesses(result: &SubjectResult) -> Vec<String> {
    let shape = &result.shape;
    let tally = &result.tally;
    if tally.outcome() != Outcome::Valid {
        return result.basis.warnings.clone();
    }
    let mut caveats = Vec::new();
    if tally.situations.facts.has(Fact::LostCommits) {
        caveats.push(
            "a node lost a committed offset, which Maelstrom accepts and `sibcheck check` does not"
                .to_owned(),
        );
    }
    caveats.extend(few_runs(result));
    caveats.extend(result.basis.warnings.iter().cloned());
    let coverage = result.coverage();
    if coverage.has_no_peer_traffic()
        && !coverage.needs_no_messages()
        && result.outcome() == Outcome::Valid
    {
        let tip = "if they use their own sockets, add --network namespaces";
        caveats.push(format!(
            "the nodes exchanged no message through sibcheck; {tip}"
        ));
    }
    if shape.conditions.big_values.is_some() && tally.writes.failed > 0 {
        let refused = tally.writes.failed;
        caveats.push(format!(
            "{refused} writes were refused, perhaps all with big values"
        ));
    }
    let mut wanted = match &shape.program {
        Some(dialect) => with_schema!(dialect.schema(), W, words => {
            let fewer = shape.left_out.has_cas().then(|| words.without_cas());
            <W as Workload>::wanted(Some(fewer.as_ref().unwrap_or(words)), shape.nodes)
        }),
        None => with_workload!(shape.workload(), W => W::wanted(None, shape.nodes)),
    };
    wanted.extend(
        shape
            .store
            .into_iter()
            .flat_map(|store| store.mechanisms(shape.nodes)),
    );
    let missing = wanted
        .into_iter()
        .filter(|(situation, _)| tally.situations.count(situation) == 0);
    caveats.extend(missing.map(|(_, what)| what.to_owned()));
    let had_partitions = tally
        .faults
        .get(&FaultName::Partition)
        .is_some_and(|count| count.planned > 0);
    if had_partitions && !coverage.has_no_peer_traffic() && tally.writes_during_partition == 0 {
        caveats.push("nothing was written during a partition".to_owned());
    }
    caveats
}

/// How many levels have few runs on purpose.
fn lower_levels(result: &SubjectResult, program: &ProgramFigures) -> usize {
    match result.shape.recovery {
        Some(_) => program.levels.len().saturating_sub(1),
        None => 0,
    }
}

/// Says if there were too few runs to cover every stratum.
fn few_runs(result: &SubjectResult) -> Option<String> {
    let enough = result
        .basis
        .fewest_runs
        .unwrap_or(fewest_runs(result.shape.groups));
    let few = |runs: u64| (1..enough).contains(&runs);
    let few = match &result.program {
        None => {
            let runs = result.tally.outcomes.values().sum();
            few(runs).then(|| count(runs, "run"))?
        }
        Some(program) => {
            // A level has all faults of those below it.
            let levels = program.levels.iter().skip(lower_levels(result, program));
            let levels = levels.rev().take_while(|level| level.held < enough);
            let fewest = levels
                .filter(|level| few(level.held))
                .min_by_key(|level| level.held)?;
            format!(
                "{} passed at the fault level \"{}\"",
                count(fewest.held, "run"),
                fewest.name
            )
        }
    };
    Some(format!(
        "the search was short: only {few}, where {enough} are advised; raise --runs or --for"
    ))
}
