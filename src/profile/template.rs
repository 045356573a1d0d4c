//! Writes the profile that `sibcheck init` suggests. It declares what was observed, and mentions guesses in comments.

use sibcheck_base::outside::Outside;
use sibcheck_campaign::WantedFaults;
use sibcheck_reports::words::wrapped;
use sibcheck_simulator::{
    plans::{Guarantee, Time},
    simulation::FaultName,
    workloads::WorkloadName,
};

use super::{
    PLANS_FOLDER, VERSION,
    keys::{KEYS, Key, list, quoted},
};
use crate::settings::{
    ClaimOrLevel, Fact, Options, PreparedProgram, Rule, TimeMode, Topic, promise_alike,
};

/// The width of comments.
const WIDTH: usize = 80;

/// The text of a profile for a program that was prepared in each of its dialects, of which there is at least one.
pub(crate) fn template(command: &str, dialects: &[String], prepared: &[PreparedProgram]) -> String {
    let options: Vec<Options> = prepared
        .iter()
        .map(|one| declarations(one, prepared))
        .collect();
    let mut lines = vec![
        comment("What this program is and promises. Flags override these settings."),
        format!("version = {VERSION}\ncommand = {}", quoted(&command)),
        format!(
            "plans = {}  # for `sibcheck keep` and `sibcheck replay`",
            quoted(&PLANS_FOLDER)
        ),
    ];
    lines.extend(heading("dialects", prepared));
    let names = list(dialects.iter().map(String::as_str));
    lines.push(format!(
        "dialects = {}",
        if names.len() > WIDTH {
            names.replace("\", \"", "\",\n  \"")
        } else {
            names
        }
    ));
    let mut exceptions = vec![Vec::new(); prepared.len()];
    for key in KEYS {
        lines.extend(heading(key.name, prepared));
        let shared = (key.write)(&options[0]);
        // Lockstep and real time have no probe that `none` would spare.
        let is_virtual = options
            .iter()
            .any(|options| options.time() == Some(Time::Virtual));
        let is_written = |value: &&String| {
            (*value != "false" || key.name == "recovers") && (is_virtual || *value != "\"none\"")
        };
        lines.extend(
            shared
                .iter()
                .filter(is_written)
                .map(|value| format!("{} = {value}", key.name)),
        );
        for (at, own) in options.iter().enumerate().skip(1) {
            let value = (key.write)(own).filter(|value| {
                is_exception(
                    key,
                    Some(value) != shared.as_ref(),
                    &prepared[at],
                    &prepared[0],
                )
            });
            exceptions[at].extend(value.map(|value| format!("{} = {value}", key.name)));
        }
    }
    if exceptions.iter().any(|own| !own.is_empty()) {
        lines.push("\n# Settings that apply to only one dialect.".to_owned());
    }
    for (one, own) in prepared
        .iter()
        .zip(exceptions)
        .filter(|(_, own)| !own.is_empty())
    {
        lines.push(format!(
            "dialect.{} = {{ {} }}",
            quoted(one.subject.dialect()),
            own.join(", ")
        ));
    }
    lines.join("\n") + "\n"
}

/// Whether a dialect needs a value of its own for a key.
fn is_exception(key: &Key, differs: bool, own: &PreparedProgram, first: &PreparedProgram) -> bool {
    let is_alike = promise_alike(own.subject.dialect(), first.subject.dialect());
    match key.name {
        // Such a dialect has its default claim, unless one would be inferred.
        "claim" if !is_alike => {
            own.settings.shape.workload() == WorkloadName::Siblings
                || own.details.declared.claim.is_some()
        }
        "replace-disks" => false,
        _ => differs,
    }
}

/// The options that declare all that is certain in one dialect.
fn declarations(one: &PreparedProgram, all: &[PreparedProgram]) -> Options {
    let certain = one.settings.certain();
    let mut options = one.facts.options.clone();
    let declared = &one.details.declared;
    options.ops = declared.ops;
    options.clients = declared.clients;
    options.keys = declared.keys;
    options.groups = declared.groups;
    // Lost requests harm no store, and `leave` is injected only in dialects that have it.
    let survives = |fault: &FaultName| {
        if fault.is_internal() {
            return declared.added_faults.contains(fault);
        }
        let is_general = matches!(fault, FaultName::ClientLoss | FaultName::Leave);
        certain.faults.contains(fault)
            || is_general
                && all
                    .iter()
                    .any(|other| other.settings.faults.contains(fault))
    };
    options.survives.get_or_insert_with(|| {
        WantedFaults::Named(FaultName::ALL.into_iter().filter(survives).collect())
    });
    options.claim = options
        .claim
        .or(match one.subject.dialect().transactions() {
            Some(transactions) => transactions.level().map(ClaimOrLevel::Level),
            None => Some(ClaimOrLevel::Claim(certain.shape.claim)),
        });
    if one.subject.real_time_because().is_some() {
        options.time = Some(TimeMode(Some(Time::Real)));
    }
    options
}

fn comment(text: &str) -> String {
    wrapped(&Outside(text).to_string(), "# ", "#   ", WIDTH)
}

/// The comments before a key, if it begins a section.
fn heading(key: &str, prepared: &[PreparedProgram]) -> Vec<String> {
    let first = &prepared[0];
    let capability = |title: &str, topic| match &first.facts.topics[&topic] {
        Fact::Declared => format!("{title}."),
        Fact::Observed(evidence) => format!("{title}: {evidence}."),
        Fact::Unknown(why) => format!("{title}: not fully known, since {why}."),
    };
    let mut lines = vec![match key {
        "dialects" => capability("Dialects", Topic::Dialects),
        "nodes" => capability("Nodes", Topic::Nodes),
        "time" => capability("Time", Topic::Time),
        "ops" if first.details.declared.has_size() => "Run size.".to_owned(),
        "leave-out" => capability("Unusual keys and values to omit", Topic::Values),
        "claim" if first.details.declared.claim.is_some() => "The claim.".to_owned(),
        "claim" if declarations(first, prepared).claim.is_none() => {
            "No isolation level is required. To require one, add claim = \"serializable\"."
                .to_owned()
        }
        "claim" => "The claim: the default for this dialect and number of nodes.".to_owned(),
        "faults" => "The faults that it must survive. Besides these, it gets only the actions that it offers.".to_owned(),
        _ => return Vec::new(),
    }];
    let rules = prepared.iter().flat_map(|one| &one.settings.inferred);
    let mut guarantees = Vec::new();
    for rule in rules {
        let own_key = if rule.guarantee == Guarantee::Quorum {
            "claim"
        } else {
            "faults"
        };
        if key == own_key && !guarantees.contains(&rule.guarantee) {
            guarantees.push(rule.guarantee);
            lines.push(explanation(rule));
        }
    }
    if key == "faults" {
        lines.extend(
            first
                .facts
                .unknowns()
                .iter()
                .map(|unknown| format!("TODO: {unknown}.")),
        );
    }
    [String::new()]
        .into_iter()
        .chain(lines.iter().map(|line| comment(line)))
        .collect()
}

/// The evidence for a guarantee, and for a guess the edit that declares it.
fn explanation(rule: &Rule) -> String {
    let edit = match rule.guarantee {
        Guarantee::Survives(fault) if !rule.is_guess => {
            return format!("{}: {}.", fault.name(), rule.evidence);
        }
        Guarantee::Survives(fault) => format!("add {:?}", fault.name()),
        Guarantee::Recovery => {
            return "If it stops serving while no fault is in place, the result is UNKNOWN. To make that a failure, add recovers = true.".to_owned();
        }
        Guarantee::Isolation => "add claim = \"strict-serializable\"".to_owned(),
        Guarantee::Quorum => "write claim = \"quorum\"".to_owned(),
        Guarantee::ReplacedDisks => "add the line replace-disks = true".to_owned(),
    };
    format!(
        "TODO: {edit} if the store promises that. Evidence: {}.",
        rule.evidence
    )
}
