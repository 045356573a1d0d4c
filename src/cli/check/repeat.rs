//! The jobs that repeat the check of a program. None of them declares what was only guessed.

use sibcheck_campaign::WantedFaults;
use sibcheck_reports::Checked;
use sibcheck_search::Job;
use sibcheck_simulator::{
    plans::{Guarantee, Shape},
    workloads::WorkloadName,
};

use crate::cli::{flag, selection::no_profile_flag, session::Session};
use crate::{
    profile::values::fault_names,
    settings::{Fact, Prepared, Topic},
};

/// The job for one dialect of the program that these flags select in a profile.
pub(super) fn with_profile(job: &Job, selection: &str, dialect: &str, prepared: &Prepared) -> Job {
    let adds_size = prepared.is_small || prepared.facts.topics[&Topic::Size] != Fact::Declared;
    let mut replaced = vec!["dialect", "limits", "date"];
    if adds_size {
        replaced.extend(["ops", "clients", "keys", "groups"]);
    }
    replaced.extend(prepared.is_small.then_some("leave-out"));
    let mut options = Session::options_without(&replaced);
    if prepared.is_small {
        options += &flag("leave-out", &prepared.settings.shape.left_out.to_string());
    }
    if let Some(start) = prepared.details.declared.date {
        options += &flag("date", &start.date.to_string());
    }
    if adds_size {
        let Shape {
            operations,
            clients,
            keys,
            groups,
            ..
        } = prepared.settings.shape;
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
pub(super) fn with_flags(
    job: &Job,
    dialect: &str,
    prepared: &Prepared,
    shape: &Shape,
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
        ..shape.clone()
    };
    let mut options = shape.flags() + &subject.flags();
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
pub(super) fn disclaimers(prepared: &Prepared) -> String {
    let shape = &prepared.settings.shape;
    let could_be_inferred = shape.workload() == WorkloadName::Siblings
        && shape.nodes > 1
        && shape.claim == shape.usual_claim();
    let claim = prepared
        .details
        .declared
        .claim
        .filter(|_| could_be_inferred);
    claim.map_or_else(String::new, |claim| format!(" --claim {claim}")) + no_profile_flag()
}
