//! The jobs that repeat the check of a program. None of them declares what was only guessed.

use std::time::Duration;

use sibcheck_campaign::{
    Search, WantedFaults,
    schedule::{Request, Sizes},
};

use sibcheck_reports::{Checked, Proof};
use sibcheck_search::Job;
use sibcheck_simulator::{
    plans::{Guarantee, Shape, Time},
    workloads::WorkloadName,
};

use crate::cli::{flag, selection::no_profile_flag, session::Session};
use crate::{profile::values::fault_names, settings::Prepared, subjects::program::Selected};

/// Returns the job that repeats the check of a dialect, and gives its finding a command.
pub(super) fn of_dialect(
    job: &Job,
    program: &Selected,
    dialect: &str,
    prepared: &Prepared,
    search: &Search,
    checked: &mut Checked,
) -> Job {
    let Request { policy, sizes, .. } = prepared.request;
    let shape = &search.campaign().shape;
    let job = Job {
        seed: match &checked.proof {
            // Each small run has a seed of its own.
            Some(proof) if policy.is_small => proof.seed,
            _ => job.seed,
        },
        runs: search.runs_to_repeat(),
        ..job.clone()
    };
    let with_size = |size: Option<&Shape>| match &program.flags {
        Some(selection) if program.has_file => {
            with_profile(&job, selection, dialect, prepared, size)
        }
        _ => with_flags(&job, dialect, prepared, shape, size, checked),
    };
    let whole = with_size((sizes == Sizes::Fixed).then_some(shape));
    if let (Some(proof), Some(origin)) = (&checked.proof, &search.origin) {
        let command = match &origin.bounds {
            None => whole.to_string(),
            Some(bounds) if program.has_file || !prepared.settings.guesses().is_empty() => {
                with_size(Some(bounds)).single_run(proof.seed).to_string()
            }
            Some(_) => proof.command.clone() + &disclaimers(prepared),
        };
        checked.proof = checked.proof.take().map(|proof| Proof { command, ..proof });
    }
    whole
}

/// The job for one dialect of the program that these flags select in a profile, with runs of one size if that is given.
fn with_profile(
    job: &Job,
    selection: &str,
    dialect: &str,
    prepared: &Prepared,
    size: Option<&Shape>,
) -> Job {
    let is_small = prepared.request.policy.is_small;
    let declared = &prepared.details.declared;
    let size = if declared.has_size() && !is_small {
        None
    } else {
        size
    };
    let mut replaced = vec!["dialect", "limits", "date"];
    if size.is_some() {
        replaced.extend(["ops", "clients", "keys", "groups"]);
    }
    replaced.extend(is_small.then_some("leave-out"));
    let mut options = Session::options_without(&replaced);
    if is_small {
        options += &flag("leave-out", &prepared.settings.shape.left_out.to_string());
    }
    if let Some(start) = prepared.details.declared.date {
        options += &flag("date", &start.date.to_string());
    }
    if let Some(Shape {
        operations,
        clients,
        keys,
        groups,
        period,
        ..
    }) = size
    {
        // With a given size, no probe paces the clients.
        if let Some(period) = period.filter(|_| prepared.details.is_paced) {
            options += &flag("period", &format!("{:?}", Duration::from_nanos(period.0)));
        }
        options = format!(
            "{options} --ops {operations} --clients {clients} --keys {keys} --groups {groups}"
        );
    }
    Job {
        subject: format!("{selection}{}", flag("dialect", dialect)),
        options,
        ..job.clone()
    }
}

/// The job that gives all capabilities as flags. `shape` has the bounds after the runs.
fn with_flags(
    job: &Job,
    dialect: &str,
    prepared: &Prepared,
    shape: &Shape,
    size: Option<&Shape>,
    checked: &Checked,
) -> Job {
    let Prepared {
        subject,
        settings,
        details,
        ..
    } = prepared;
    let shape = Shape {
        faults: WantedFaults::Usual.of(&Shape::usual_faults(None, shape.nodes)),
        bursts: details.declared.bursts,
        claim: settings.certain().shape.claim,
        operations: size.map_or(Shape::OPERATIONS, |size| size.operations),
        clients: size.map_or(Shape::CLIENTS, |size| size.clients),
        keys: size.map_or(Shape::KEYS, |size| size.keys),
        groups: size.map_or(1, |size| size.groups),
        ..shape.clone()
    };
    let mut options = shape.flags() + &subject.flags();
    if size.is_none() {
        // The flag would keep the size from varying.
        options = options.replacen(&flag("ops", &shape.operations.to_string()), "", 1);
    }
    if details
        .declared
        .period
        .is_some_and(|period| period.0.is_none())
        && shape.time == Time::Real
    {
        options += " --period none";
    }
    let is_fault = |guarantee| matches!(guarantee, Guarantee::Survives(_));
    // A fault that is named must have an effect, or the result is inconclusive.
    let is_known = details.declared.faults.is_some()
        || !checked.excuses_faults()
            && settings
                .inferred
                .iter()
                .any(|rule| is_fault(rule.guarantee));
    if details.declared.faults == Some(WantedFaults::All) {
        options += " --faults all";
    } else if is_known && !settings.guesses().into_iter().any(is_fault) {
        let faults = match details.declared.named_faults() {
            [] => &settings.faults,
            named => named,
        };
        options += &flag("faults", &fault_names(faults).join(","));
    }
    options.extend(
        details
            .declared
            .no_ladder
            .then_some(" --all-faults-at-once"),
    );
    Job {
        subject: flag("bin", subject.command_line()) + &flag("dialect", dialect),
        options: options + &disclaimers(prepared),
        ..job.clone()
    }
}

/// The flags that keep a profile or an inference from changing a command that omits its defaults.
fn disclaimers(prepared: &Prepared) -> String {
    let shape = &prepared.settings.shape;
    let could_be_inferred = shape.workload() == WorkloadName::Siblings
        && shape.nodes > 1
        && shape.claim == shape.usual_claim();
    let claim = prepared
        .details
        .declared
        .claim
        .filter(|_| could_be_inferred);
    let disks = if prepared.settings.replaces_disks {
        " --replace-disks"
    } else {
        ""
    };
    claim.map_or_else(String::new, |claim| format!(" --claim {claim}")) + disks + no_profile_flag()
}
