//! Adds what is known about a program to its results.

use sibcheck_campaign::{CampaignState, Search, WantedFaults};
use sibcheck_checkers::Claim;
use sibcheck_programs::program_under_test::Experiment;
use sibcheck_reports::{Checked, NO_VIRTUAL_TIME, Oddity, ProgramFigures};
use sibcheck_simulator::{plans::Time, simulation::FaultName};

use crate::{
    profile::values::fault_names,
    settings::{Fact, NamedDialect, Prepared, Topic},
    subjects::program::{Selected, has_fallen_back},
};

/// Adds to a program's last result what none of them covers: dialects that it speaks, and faults that it declares.
/// `begun` names the dialects that have had runs.
pub(super) fn list_unchecked(
    results: &mut [Checked],
    program: &Selected,
    spoken: &[NamedDialect],
    begun: &[String],
) {
    let mut dialects: Vec<_> = spoken.iter().collect();
    let mut faults = match program.profile.options(None).survives {
        Some(WantedFaults::Named(faults)) => faults,
        _ => Vec::new(),
    };
    for checked in &*results {
        // The dialect of a result also has options, such as its isolation level.
        let name = checked
            .program
            .as_ref()
            .map(|figures| figures.dialect.name());
        dialects.retain(|named| Some(named.dialect.name()) != name);
        faults.retain(|fault| !checked.shape.faults.contains(fault));
    }
    let Some(Checked {
        program: Some(figures),
        basis,
        ..
    }) = results.last_mut()
    else {
        return;
    };
    if spoken.is_empty() {
        let warning = "the check ended before it looked for other dialects";
        basis.warnings.push(warning.to_owned());
    }
    let (unfinished, unchecked): (Vec<_>, Vec<_>) = dialects
        .into_iter()
        .partition(|named| begun.contains(&named.name));
    let line = |NamedDialect { dialect, .. }: &&NamedDialect| {
        format!("{dialect} (--dialect {dialect}): the program answers these requests, too")
    };
    figures
        .not_exercised
        .splice(..0, unchecked.iter().map(line));
    if !faults.is_empty() {
        basis.warnings.push(format!(
            "declared faults that cannot occur here: {}",
            fault_names(&faults).join(", ")
        ));
    }
    let name = |named: &&NamedDialect| named.dialect.name().to_owned();
    basis.unfinished_dialects = unfinished.iter().map(name).collect();
    basis.unchecked_dialects = unchecked.iter().map(name).collect();
}

/// A sentence on the promises that probes saw broken, and that no run has demanded.
fn broken_promises(prepared: &Prepared, campaign: &CampaignState) -> Option<String> {
    let Prepared {
        facts, settings, ..
    } = prepared;
    let mut seen = Vec::new();
    let mut flags = Vec::new();
    let has_stale_read =
        facts.has_failed(Experiment::Quorum) || facts.has_failed(Experiment::QuorumInPartition);
    // Without messages these experiments fail whatever was read.
    if has_stale_read
        && settings.shape.claim != Claim::Quorum
        && !campaign.coverage().has_no_peer_traffic()
    {
        seen.push("a stale read");
        flags.push("--claim quorum".to_owned());
    }
    let losses = [
        (
            Experiment::LateRestart,
            FaultName::Crash,
            "a restart lose data",
        ),
        (Experiment::Kill, FaultName::Crash, "a crash lose data"),
        (
            Experiment::PowerLoss,
            FaultName::PowerLoss,
            "a power loss lose data",
        ),
    ];
    let loss = losses.into_iter().find(|(experiment, fault, _)| {
        facts.has_failed(*experiment) && !settings.faults.contains(fault)
    });
    if let Some((_, fault, what)) = loss.filter(|_| prepared.subject.dialect().has_shared_state()) {
        let mut faults = settings.certain().faults;
        faults.push(fault);
        seen.push(what);
        flags.push(format!("--faults {}", fault_names(&faults).join(",")));
    }
    (!seen.is_empty()).then(|| {
        format!(
            "a probe saw {}; to forbid that: {}",
            seen.join(", and "),
            flags.join(" ")
        )
    })
}

/// Adds what the probes and the runs have shown of a program to a result.
pub(super) fn add_figures(
    checked: &mut Checked,
    program: &Selected,
    prepared: &Prepared,
    search: &Search,
) {
    let campaign = search.campaign();
    let Prepared {
        subject,
        details,
        facts,
        ..
    } = prepared;
    let (declared, nodes) = (&details.declared, campaign.shape.nodes);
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
    let tolerated = subject.tolerated().into_iter();
    checked.basis.profile =
        (program.has_file || program.selector.no_profile).then(|| program.selector.to_string());
    checked.basis.warnings = facts.unknowns();
    let own = program.profile.by_dialect.get(subject.dialect().name());
    let lacks_fault = matches!(own.and(declared.survives.as_ref()), Some(WantedFaults::Named(faults))
        if faults.iter().any(|fault| *fault != FaultName::Leave && !prepared.settings.faults.contains(fault)));
    if lacks_fault || declared.replace_disks == Some(true) && nodes == 1 {
        checked
            .basis
            .warnings
            .push("not all declared faults can occur in this cluster".to_owned());
    }
    checked
        .basis
        .warnings
        .extend(has_fallen_back().then(|| NO_VIRTUAL_TIME.to_owned()));
    if details.seems_broken && (checked.proof.is_some() || checked.tally.writes.ok == 0) {
        let why = "this dialect is checked because the program has a handler for one of its requests; if it is not meant \
                   to work, respond with error 10, or give --dialect";
        checked.basis.warnings.push(why.to_owned());
    }
    if declared.has_namespaces() && campaign.coverage().has_no_peer_traffic() {
        let why = "no packet went from one node to another; if they look for their peers on localhost, give --localhost-ports";
        checked.basis.warnings.push(why.to_owned());
    }
    if campaign.shape.time == Time::Lockstep
        && prepared.settings.faults.contains(&FaultName::Crash)
        && checked.proof.is_none()
    {
        checked
            .basis
            .warnings
            .push("without --time virtual, nodes crash only when they are idle".to_owned());
    }
    if checked.proof.is_none() {
        checked.basis.broken_promises = broken_promises(prepared, campaign);
    }
    checked.basis.crash_sites = subject.crash_sites();
    checked
        .basis
        .inferred_faults
        .extend(prepared.settings.inferred_faults());
    checked.basis.has_random_addresses =
        campaign.shape.time == Time::Virtual && sibcheck_process::addresses_stay_random();
    checked.program = Some(ProgramFigures {
        command_line: subject.command_line().to_owned(),
        names_flag: details.program.names.flag(),
        dialect: checked
            .shape
            .program
            .as_ref()
            .unwrap_or(subject.dialect())
            .clone(),
        time: campaign.shape.time,
        clock_refused: details.clock_refused.clone(),
        leaks: subject.leaks(),
        real_time_because: subject.real_time_because(),
        rungs: campaign.levels.clone(),
        nodes_because,
        messages: subject.delivered(),
        sent: subject.sent(),
        first_error: subject.first_error(),
        not_taken: details.vocabulary.not_taken.clone(),
        links: subject.has_links(),
        unknown_request: details.vocabulary.unknown.clone(),
        replicates: false,
        not_exercised: subject.not_exercised(nodes),
        tolerated: tolerated
            .map(|(deviation, count, first)| Oddity {
                deviation,
                count,
                first,
            })
            .collect(),
        refused: search.error.clone(),
    });
}
