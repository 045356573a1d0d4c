//! Adds what is known about a program to its results.

use sibcheck_base::numbers::count;
use sibcheck_campaign::{Campaign, CampaignState};
use sibcheck_checkers::Claim;
use sibcheck_driver::program_under_test::Experiment;
use sibcheck_results::{
    NEGATIVE_ADDITIONS, NO_VIRTUAL_TIME, ProgramFigures, RowState, SubjectResult,
    ToleratedDeviation,
};
use sibcheck_simulator::{
    facts,
    plans::{Flags, Time},
    simulation::FaultName,
    workloads::Dialect,
};

use super::vocabulary::add_vocabulary;
use crate::{
    settings::{DialectDoubt, Fact, NamedDialect, PreparedProgram, Probes, ROWS, Scope, Topic},
    subjects::program::{SelectedProgram, has_fallen_back, omitted_faults},
};

/// Adds the dialects of a program that have no result to its last one. `begun` names those that have had runs. If the
/// user's time has ended a check, a selected dialect without a result leaves its verdict unknown.
pub(super) fn list_other_dialects(
    results: &mut [SubjectResult],
    probes: &Probes,
    begun: &[String],
    were_selected: impl Fn(&NamedDialect) -> bool,
    is_past_deadline: bool,
) {
    let mut dialects: Vec<_> = probes.supported_dialects.iter().collect();
    for figures in results.iter().flat_map(|checked| &checked.program) {
        // The dialect of a result also has options, such as its isolation level.
        dialects.retain(|named| named.dialect.name() != figures.dialect.name());
    }
    let Some(SubjectResult {
        program: Some(figures),
        basis,
        proof,
        ..
    }) = results.last_mut()
    else {
        return;
    };
    let row = |state: RowState, dialect: &Dialect, why: &str| {
        state.row(
            format!("dialect {dialect}"),
            format!("{why}; to test one: --dialect NAME"),
        )
    };
    let rows = &mut basis.other_dialects;
    if probes.supported_dialects.is_empty() {
        rows.push(RowState::NotTested.row(
            "other dialects",
            "the check ended before it looked for them",
        ));
    }
    let mut unchecked = Vec::new();
    for named in dialects {
        let dialect = &named.dialect;
        if is_past_deadline && proof.is_none() && were_selected(named) {
            let why = "--for has left no time for its first runs; raise it";
            basis
                .unproven
                .push(RowState::NotTested.row(format!("dialect {dialect}"), why));
            continue;
        }
        if begun.contains(&named.name) {
            rows.push(row(RowState::NotTested, dialect, "not finished"));
            continue;
        }
        unchecked.push(format!(
            "{dialect} (--dialect {dialect}): the program answers these requests, too"
        ));
        rows.push(if were_selected(named) {
            row(RowState::NotTested, dialect, "not begun")
        } else {
            row(
                RowState::NotRequested,
                dialect,
                "the options are for another dialect",
            )
        });
    }
    figures.not_exercised.splice(..0, unchecked);
    for dialect in probes.hung() {
        rows.push(row(
            RowState::NotTested,
            dialect,
            "a request of its probe got no response",
        ));
    }
}

/// A sentence on the claim quorum, if a probe saw it broken and no run has demanded it.
fn broken_claim(
    PreparedProgram {
        facts, settings, ..
    }: &PreparedProgram,
    state: &CampaignState,
) -> Option<String> {
    let has_stale_read =
        facts.has_failed(Experiment::Quorum) || facts.has_failed(Experiment::QuorumInPartition);
    // Without messages these experiments fail whatever was read.
    (has_stale_read
        && settings.shape.claim != Claim::Quorum
        && !state.coverage().has_no_peer_traffic())
    .then(|| "a trial run had a stale read; to forbid that: --claim quorum".to_owned())
}

/// Adds what the faults have done to a program's files, and what its actions have done.
fn add_effects_of_faults(
    checked: &mut SubjectResult,
    PreparedProgram {
        subject,
        settings,
        details,
        ..
    }: &PreparedProgram,
) {
    let basis = &mut checked.basis;
    basis.declared_internal_faults = details.declared.named_internal_faults();
    // Disk errors record the file operations, too.
    if settings
        .faults
        .iter()
        .any(|fault| matches!(fault, FaultName::Crash | FaultName::PowerLoss))
    {
        basis.crash_sites = subject.crash_sites();
    }
    if checked.proof.is_none() {
        let runs = checked
            .tally
            .situations
            .facts
            .count(facts::Fact::StayedDown);
        basis.warnings.extend((runs > 0).then(|| {
            format!(
                "in {}, a node stayed down after a fault of its disk, so there were no final reads",
                count(runs, "run")
            )
        }));
        basis.warnings.extend(subject.refused_actions());
    }
}

/// Adds the warnings that the dialect, the network and the time of a program call for.
fn add_warnings(checked: &mut SubjectResult, prepared: &PreparedProgram, state: &CampaignState) {
    let details = &prepared.details;
    let has_written = checked.tally.writes.ok > 0;
    let has_served = has_written && checked.tally.reads.ok > 0;
    let mut warnings = Vec::new();
    match details.doubt {
        Some(DialectDoubt::BrokenHandler) if checked.proof.is_some() || !has_written => warnings.push(
            "this dialect is checked because the program has a handler for one of its requests; if it is not meant to work, \
             respond with error 10, or give --dialect",
        ),
        Some(DialectDoubt::NoWrittenValue) if checked.failed() || !has_served => warnings.push(
            "this dialect is a guess, since the program handles only some of its requests; if the program has requests of its \
             own, describe them in a dialect file (docs/reference/dialect-files.md), and give --dialect FILE",
        ),
        _ => {}
    }
    if details.declared.has_namespaces() && state.coverage().has_no_peer_traffic() {
        warnings.push("no packet went from one node to another; if they look for their peers on localhost, give --localhost-ports");
    }
    if state.shape.time == Time::Lockstep
        && prepared.settings.faults.contains(&FaultName::Crash)
        && checked.proof.is_none()
    {
        warnings.push("without --time virtual, nodes crash only when they are idle");
    }
    let warnings = warnings.into_iter().map(str::to_owned);
    checked.basis.warnings.extend(warnings);
}

/// The flags with which `replay` sets a program up as these runs did.
fn scenario_flags(program: &SelectedProgram, prepared: &PreparedProgram) -> String {
    let dialect = prepared.settings.shape.program.as_ref();
    let given = &program.profile.overrides;
    let flags = Flags::default().value("time", given.time);
    // The report adds the flags that a plan needs, too.
    let rows = ROWS.iter().filter(|row| row.scope == Scope::Replay);
    let flags = rows.fold(flags, |flags, row| row.add_flag(flags, given));
    format!(
        " --dialect {}{flags}",
        prepared.subject.dialect_name(dialect)
    )
}

/// Adds what the probes and the runs have shown of a program to a result.
pub(super) fn add_figures(
    checked: &mut SubjectResult,
    program: &SelectedProgram,
    prepared: &PreparedProgram,
    campaign: &Campaign,
) {
    let state = campaign.state();
    let PreparedProgram {
        subject,
        details,
        facts,
        ..
    } = prepared;
    let declared = &details.declared;
    let nodes = state.shape.nodes;
    let nodes_because = match (&facts.topics[&Topic::Nodes], declared.claim) {
        _ if prepared.request.policy.is_small && nodes == 1 => None,
        (Fact::Observed(evidence), _) => Some(evidence.clone()),
        _ if declared.nodes.is_some() || declared.has_namespaces() => None,
        (_, Some(claim)) if nodes == 1 => Some(format!(
            "1, as --claim {claim} is tested on one node unless --nodes says otherwise"
        )),
        (_, claim) => claim.map(|claim| {
            format!("{nodes}, as --claim {claim} needs replicas; use --nodes N for another number")
        }),
    };
    add_vocabulary(checked, prepared);
    let has_decrements = add_negative_additions(checked, prepared);
    let tolerated = subject.tolerated().into_iter();
    checked.basis.profile =
        (program.has_file || program.selector.no_profile).then(|| program.selector.to_string());
    checked.basis.warnings = facts.unknowns_without_row();
    let omitted = omitted_faults(&program.profile.options(Some(subject.dialect())), declared);
    checked.tally.shortfalls.extend(omitted);
    checked.basis.declares_recovery = declared.recovers == Some(true);
    checked
        .basis
        .warnings
        .extend(has_fallen_back().then(|| NO_VIRTUAL_TIME.to_owned()));
    add_warnings(checked, prepared, state);
    if checked.proof.is_none() {
        checked.basis.broken_promises = broken_claim(prepared, state);
    }
    checked.basis.log_patterns = subject.log_checks.counts();
    add_effects_of_faults(checked, prepared);
    checked
        .basis
        .inferred_faults
        .extend(prepared.settings.inferred_faults());
    if details.has_inferred_cluster() && declared.faults.is_none() && declared.survives.is_none() {
        // Nobody has requested the faults that come with the cluster.
        let usual = FaultName::ALL
            .into_iter()
            .filter(|fault| fault.is_harmless());
        checked.basis.inferred_faults.extend(usual);
    }
    checked.basis.has_random_addresses =
        state.shape.time == Time::Virtual && sibcheck_process::addresses_stay_random();
    checked.program = Some(ProgramFigures {
        command_line: subject.command_line().to_owned(),
        names_flag: details.program.names.flag(),
        upgrade_flag: Flags::default()
            .text(
                "upgrade-from",
                program.profile.overrides.upgrade_from.as_ref(),
            )
            .to_string(),
        start_flags: program.profile.overrides.start_flags().to_string(),
        scenario_flags: scenario_flags(program, prepared),
        dialect: checked
            .shape
            .program
            .as_ref()
            .filter(|_| !has_decrements)
            .unwrap_or(subject.dialect())
            .clone(),
        time: state.shape.time,
        clock_refused: details.clock_refused.clone(),
        leaks: subject.leaks(),
        real_time_because: subject.real_time_because(),
        levels: state.levels.clone(),
        nodes_because,
        messages: subject.delivered(),
        sent: subject.sent(),
        first_error: subject.first_error(),
        not_taken: details.vocabulary.not_taken.clone(),
        provided_files: subject.provided_files(),
        unknown_request: details.vocabulary.unknown.clone(),
        replicates: false,
        not_exercised: subject.not_exercised(nodes),
        tolerated: tolerated
            .map(|(deviation, count, first)| ToleratedDeviation {
                deviation,
                count,
                first,
            })
            .collect(),
        refused: campaign.error.as_ref().map(ToString::to_string),
    });
}

/// Adds the row on the negative numbers of a detected counter, and returns whether its plans had them as a guess.
fn add_negative_additions(checked: &mut SubjectResult, prepared: &PreparedProgram) -> bool {
    let PreparedProgram { subject, facts, .. } = prepared;
    // A counter keeps the name of its dialect if it gets negative numbers as a guess.
    let has_decrements = *subject.dialect() == Dialect::G_COUNTER
        && checked.shape.program == Some(Dialect::PN_COUNTER)
        && !checked.basis.is_of_kept_plan;
    if has_decrements && checked.proof.is_none() && checked.tally.writes.ok > 0 {
        let row = RowState::Passed.row(NEGATIVE_ADDITIONS, "every node subtracted in a probe");
        checked.basis.vocabulary.push(row);
    } else if facts.has_failed(Experiment::Decrement) {
        let why = "not every node subtracted in a probe; to test them: --dialect pn-counter";
        let row = RowState::DoesNotApply.row(NEGATIVE_ADDITIONS, why);
        checked.basis.vocabulary.push(row);
    }
    has_decrements
}
