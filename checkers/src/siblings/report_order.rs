//! Decides which of several violations is reported first: the one that names the cause.
//!
//! Invariants are ordered by causes ([`Invariant`]). Versions are assigned when a write is
//! accepted, so their violations come before what answers show. Whether a write was lost *because*
//! of its version can be checked: then its version equals or lies below that of a write that was
//! returned in its place. A replica that compares versions correctly had to drop it, and the wrong
//! version is the cause. Otherwise the write was dropped for another reason, and later wrong
//! versions may well be a consequence: a coordinator that lost a write assigns its dot again. So
//! where a history shows such a loss, violations of versions are reported last.
//!
//! The same holds for a superseded sibling that was returned: if its version does lie below, the
//! replica kept it for another reason.
//!
//! A sibling was not dropped wrongly if a later write or a delete has superseded it. Then the loss of that one is reported first.

use std::collections::BTreeSet;

use crate::{
    history::{OpId, Version},
    siblings::{
        causality::KeyView,
        clock_table::ClockTable,
        same_clock::{includes, includes_dot},
    },
    verdict::{Invariant, SiblingFinding, Violation},
};

/// True when one of these violations of a key is a loss or a superseded sibling that wrong versions
/// do not explain. O(writes + siblings) for each violation.
pub(crate) fn beside_versions(
    view: &KeyView<'_>,
    clocks: &ClockTable<'_>,
    violations: &[Violation],
) -> bool {
    let returned = |op: OpId| view.reads.iter().find(|read| read.id == op);
    let follows = |violation: &Violation| match violation.finding {
        SiblingFinding::SiblingDropped { read, write, .. }
        | SiblingFinding::UpdateLost { read, write, .. } => {
            let Some(lost) = place(view, write) else {
                return true;
            };
            let Some(read) = returned(read) else {
                return true;
            };
            let pushed_out =
                |by: usize| clocks.identical(lost, by) || clocks.below(lost, by) == Some(true);
            // The answer may have shown a version that the acknowledgement did not.
            let version = clocks.known(lost).map(|known| known.version);
            let siblings = read.read().siblings.iter();
            let mut returned_versions = siblings.filter_map(|sibling| sibling.version.as_ref());
            read.returned.iter().any(pushed_out)
                || version
                    .is_some_and(|lost| returned_versions.any(|version| covers(version, lost)))
        }
        SiblingFinding::Dominated { superseded, by, .. } => {
            match (place(view, superseded), place(view, by)) {
                (Some(lower), Some(upper)) => clocks.below(lower, upper) != Some(true),
                _ => true,
            }
        }
        // The other findings are no losses and say nothing about the cause of one.
        _ => true,
    };
    !violations.iter().all(follows)
}

/// Whether a replica that compares two versions takes the second one for superseded.
fn covers(upper: &Version, lower: &Version) -> bool {
    match (upper, lower) {
        (Version::Clock(upper), Version::Clock(lower)) => includes(upper, lower),
        (
            Version::Dotted {
                past: Some(past), ..
            },
            Version::Dotted { actor, counter, .. },
        ) => includes_dot(past, actor.as_str(), *counter),
        _ => false,
    }
}

/// The dropped siblings among these violations of a key that one of its lost writes supersedes. O(writes) for each pair of
/// violations.
pub(crate) fn superseded_drops(view: &KeyView<'_>, violations: &[Violation]) -> Vec<OpId> {
    let lost = violations
        .iter()
        .filter_map(|violation| match violation.finding {
            SiblingFinding::UpdateLost { write, .. } => place(view, write),
            _ => None,
        });
    let is_superseded = |dropped: usize| {
        lost.clone()
            .any(|lost| lost != dropped && view.writes[lost].covers_must.contains(dropped))
    };
    let drops = violations.iter().filter_map(dropped_sibling);
    drops
        .filter(|write| place(view, *write).is_some_and(is_superseded))
        .collect()
}

/// The position of an operation among the writes of its key.
fn place(view: &KeyView<'_>, op: OpId) -> Option<usize> {
    view.writes.iter().position(|write| write.id == op)
}

/// The write that a violation reports as a dropped sibling.
const fn dropped_sibling(violation: &Violation) -> Option<OpId> {
    match violation.finding {
        SiblingFinding::SiblingDropped { write, .. } => Some(write),
        _ => None,
    }
}

/// The sort key of a violation in a report, smallest first. `beside_versions` tells whether that
/// holds for any key, and `superseded_drops` are those of all keys.
pub(crate) fn rank(
    violation: &Violation,
    beside_versions: bool,
    superseded_drops: &BTreeSet<OpId>,
) -> (bool, bool, Invariant) {
    let invariant = violation.invariant;
    (
        invariant.is_of_clocks() && beside_versions,
        dropped_sibling(violation).is_some_and(|write| superseded_drops.contains(&write)),
        invariant,
    )
}

/// The position of the violation that clients suffer from, if the first one is the wrong version that caused it.
pub(crate) fn harm(violations: &[Violation]) -> Option<usize> {
    let cause = violations
        .first()
        .filter(|first| first.invariant.is_of_clocks())?;
    let harms = [
        Invariant::NoLostUpdate,
        Invariant::SiblingPreservation,
        Invariant::Dominance,
    ];
    // On a key with several wrong versions, the first one need not be that of the affected write.
    let follows = |harm: &Violation| {
        let (SiblingFinding::UpdateLost { write, .. }
        | SiblingFinding::SiblingDropped { write, .. }
        | SiblingFinding::Dominated {
            superseded: write, ..
        }) = harm.finding
        else {
            return false;
        };
        cause.evidence.contains(&write)
    };
    harms.into_iter().find_map(|invariant| {
        violations
            .iter()
            .position(|harm| harm.invariant == invariant && follows(harm))
    })
}
