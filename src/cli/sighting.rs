//! Follows up a finding: announces it, shrinks it and saves it. What may not occur again is saved at once.

use std::{path::Path, time::Duration};

use sibcheck_campaign::{FirstFailure, Subject, reproduce_and_shrink};
use sibcheck_checkers::{
    Outcome,
    outside::{self, Outside},
};
use sibcheck_reports::{Proof, causes, kept_by_both};
use sibcheck_simulator::plans::Shrunk;

use super::{
    output,
    results::{Seen, Sightings, found_line, save},
    shrinking::Shrinking,
    signals::Listening,
};

/// What becomes of findings.
#[derive(Clone, Copy)]
pub(super) struct Handling<'a> {
    /// The folder in which they are saved.
    pub(super) results: &'a Path,
    /// The time for shrinking, if not the usual one.
    pub(super) shrink_for: Option<Duration>,
}

/// Shrinks a finding, checks whether it shows in every run, and saves the smallest plan that shows it.
pub(super) fn follow_up<S: Subject>(
    subject: &S,
    handling: Handling<'_>,
    listening: &Listening,
    sighting: FirstFailure,
) -> Proof {
    let first_seen = Seen {
        plan: &sighting.plan,
        observed: &sighting.observed,
    };
    let saved = |smallest| {
        let found = Sightings {
            first: (!S::IS_DETERMINISTIC).then_some(first_seen),
            smallest,
        };
        save(
            handling.results,
            (subject.built_in(), sighting.seed),
            &found,
        )
    };
    let how = if S::IS_DETERMINISTIC {
        format!("repeat with: {}", Outside(&sighting.command))
    } else {
        match saved(None) {
            Ok(folder) => format!("saved in {}", outside::path(&folder)),
            Err(why) => format!("not saved: {why}"),
        }
    };
    let judged = &sighting.observed.judged;
    let found = found_line(&subject.name(), judged, &how);
    output::tell(&found);
    if judged.told.outcome() == Outcome::Violated {
        listening.found(found);
    }
    let mut shrinking = Shrinking::default();
    let again = reproduce_and_shrink(
        subject,
        &sighting,
        handling.shrink_for,
        &listening.interrupt,
        &mut |tries, smallest| shrinking.tell(tries, smallest),
    );
    shrinking.end();
    let first = || (sighting.plan.clone(), sighting.observed.clone());
    let (plan, observed) = again.smallest.unwrap_or_else(first);
    let shrunk = Shrunk {
        plan,
        tries: again.tries,
    };
    let smallest = Seen {
        plan: &shrunk.plan,
        observed: &observed,
    };
    let mut notes = again.notes;
    if observed.is_violation() {
        notes.extend(causes(&observed.judged.run));
    }
    notes.extend(kept_by_both(&*judged.told, &*observed.judged.told));
    Proof {
        original: sighting.plan.operations(),
        saved: saved(Some((&sighting.plan, smallest))),
        seed: sighting.seed,
        command: sighting.command,
        judged: observed.judged,
        trace: observed.trace,
        failure: observed.failure,
        shrunk,
        repeats: again.repeats,
        notes,
    }
}
