//! The command lines that repeat the check of a program. None of them declares what was only guessed.

use sibcheck_campaign::WantedFaults;
use sibcheck_simulator::{
    plans::{Guarantee, Shape},
    workloads::WorkloadName,
};

use crate::cli::{
    runs,
    selection::{flag, no_profile_flag},
};
use crate::{
    profile::values::fault_names,
    settings::{Fact, Prepared, Topic},
};

/// The flags that a repeat replaces or does not need.
const REPLACED: [&str; 13] = [
    "seed",
    "runs",
    "for",
    "shard",
    "limits",
    "jobs",
    "shrink-for",
    "results",
    "save-first",
    "format",
    "output",
    "verbose",
    "color",
];

/// The flags that select a program and its dialect.
const SELECTING: [&str; 4] = ["bin", "profile", "program", "dialect"];

/// The flags on this process's command line, each after a space, without those that are `omitted` or replaced.
fn typed_flags(omitted: &[&str]) -> String {
    let (mut flags, mut is_kept) = (String::new(), false);
    for word in crate::cli::command_line() {
        if let Some(name) = word
            .strip_prefix("--")
            .and_then(|flag| flag.split('=').next())
        {
            is_kept = !REPLACED.contains(&name) && !omitted.contains(&name);
        }
        if is_kept {
            flags = format!("{flags} {}", shell_words::quote(&word));
        }
    }
    flags
}

/// A command without its seed and its numbers of runs.
#[derive(Clone)]
pub(super) struct Repeat {
    selection: String,
    options: String,
}

impl Repeat {
    /// The command as it was typed, which a profile makes sufficient.
    pub(super) fn as_typed() -> Self {
        Self {
            selection: format!("sibcheck check{}", typed_flags(&[])),
            options: String::new(),
        }
    }

    /// The command for one dialect of the program that these flags select in a profile.
    pub(super) fn with_profile(selection: &str, dialect: &str, prepared: &Prepared) -> Self {
        let mut options = typed_flags(&SELECTING);
        if prepared.facts.topics[&Topic::Size] != Fact::Declared {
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
        Self {
            selection: format!("sibcheck check{selection}{}", flag("dialect", dialect)),
            options,
        }
    }

    /// The command that gives all capabilities as flags. `shape` has the bounds after the runs.
    pub(super) fn with_flags(prepared: &Prepared, shape: &Shape) -> Self {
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
        let is_known = details.declared.faults.is_some()
            || settings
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
        Self {
            selection: subject.command(),
            options: options + &disclaimers(prepared),
        }
    }

    /// The whole line, with the runs of each fault level unless there are none.
    pub(super) fn line(&self, seed: u64, runs: &[u64]) -> String {
        let runs = runs::flag(runs.iter().copied());
        let runs = if runs.is_empty() {
            runs
        } else {
            flag("runs", &runs)
        };
        format!("{} --seed {seed}{runs}{}", self.selection, self.options)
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
