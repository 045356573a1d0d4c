//! What the result of a check rests on, besides its runs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sibcheck_campaign::{FaultLevel, logs::PatternCount};
use sibcheck_simulator::simulation::FaultName;

use crate::CoverageRow;

/// The caveat for plans and profiles that asked for virtual time on a machine without it.
pub const NO_VIRTUAL_TIME: &str = "there is no virtual time on this machine, so runs do not repeat exactly, and a bug that depends on timing may pass";

/// The declarations, unknowns and assumptions behind a result.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Basis {
    /// If the program comes from a profile, the flags that select it, each after a space.
    pub profile: Option<String>,
    /// What probes left unknown or the runs left out, a sentence each.
    pub warnings: Vec<String>,
    /// The faults that nobody requested. If one had no effect, that is only a warning.
    pub inferred_faults: Vec<FaultName>,
    /// The undeclared promises that the finding needs. With any, the finding is conditional and the result unknown.
    pub conditions: Vec<Condition>,
    /// A sentence on a stronger claim that probes saw broken, with the flag that demands it.
    #[serde(default)]
    pub broken_promises: Option<String>,
    /// The rows of what the plans do not have.
    #[serde(default)]
    pub excluded: Vec<CoverageRow>,
    /// The rows of the requests and of the kinds of keys and values that the runs of a program have not tested.
    #[serde(default)]
    pub vocabulary: Vec<CoverageRow>,
    /// The rows of those that always fail, but in a way that the protocol permits. With any, the result is not valid.
    #[serde(default)]
    pub unproven: Vec<CoverageRow>,
    /// The rows of the program's dialects that have no result.
    #[serde(default)]
    pub other_dialects: Vec<CoverageRow>,
    /// Whether a flag or the profile declares that the store recovers.
    #[serde(default)]
    pub declares_recovery: bool,
    /// Whether a program ran in virtual time with random memory addresses.
    #[serde(default)]
    pub has_random_addresses: bool,
    /// Whether the finding is the failure of a kept plan.
    #[serde(default)]
    pub is_of_kept_plan: bool,
    /// Whether the runs have passed, and their number followed from a time.
    #[serde(skip)]
    pub was_ended_by_time: bool,
    /// The fault levels that have to be exercised, for nodes of a Rust test. Those of a program are in its figures.
    #[serde(skip)]
    pub levels: Vec<FaultLevel>,
    /// The number of passed runs that no fault level counts.
    #[serde(default)]
    pub other_runs: u64,
    /// The number of runs that vary the workload, if it does not follow from the bounds.
    #[serde(default)]
    pub fewest_runs: Option<u64>,
    /// The hashes of a program's distinct file operations, each with whether a node crashed at it.
    #[serde(default)]
    pub crash_sites: BTreeMap<u64, bool>,
    /// The internal faults that a flag or the profile names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub declared_internal_faults: Vec<FaultName>,
    /// The patterns for a program's logs, and how far its runs in all dialects have tested them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub log_patterns: Vec<PatternCount>,
}

/// An undeclared promise that a finding needs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Condition {
    /// The promise, as in "the claim quorum".
    pub needs: String,
    /// Why it was tried.
    pub evidence: String,
    /// How to declare it.
    pub declare: Setting,
    /// How to disclaim it.
    pub disclaim: Setting,
}

/// A setting in both of its forms.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Setting {
    /// The line of a profile.
    pub line: String,
    /// The flag.
    pub flag: String,
}

impl Basis {
    /// Adds what another shard has seen and left out.
    pub(super) fn add(&mut self, other: &Self) {
        self.has_random_addresses |= other.has_random_addresses;
        for (site, is_hit) in &other.crash_sites {
            *self.crash_sites.entry(*site).or_default() |= is_hit;
        }
        PatternCount::add_all(&mut self.log_patterns, &other.log_patterns);
        add_new(&mut self.warnings, &other.warnings);
        add_new(&mut self.other_dialects, &other.other_dialects);
    }

    /// The number of distinct file operations at which a node crashed.
    pub fn crash_sites_hit(&self) -> usize {
        self.crash_sites.values().filter(|is_hit| **is_hit).count()
    }

    /// Whether the finding needs an undeclared promise.
    pub const fn is_conditional(&self) -> bool {
        !self.conditions.is_empty()
    }
}

/// Appends the items that a list does not have yet.
fn add_new<T: Clone + PartialEq>(list: &mut Vec<T>, items: &[T]) {
    for item in items {
        if !list.contains(item) {
            list.push(item.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_together_name_each_dialect_that_any_left_out() {
        let leaving_out = |names: &[&str]| Basis {
            other_dialects: names
                .iter()
                .map(|name| crate::RowState::NotTested.row(*name, ""))
                .collect(),
            ..Basis::default()
        };
        let mut all = leaving_out(&["store-txn"]);
        all.add(&leaving_out(&["lin-kv", "store-txn"]));
        let names: Vec<_> = all.other_dialects.iter().map(|row| &row.name).collect();
        assert_eq!(names, ["store-txn", "lin-kv"]);
    }
}
