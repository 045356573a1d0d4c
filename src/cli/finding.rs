//! Follows up a finding: announces it, shrinks it and saves it. What may not occur again is saved at once.

use std::{path::Path, time::Duration};

use sibcheck_campaign::{Assumptions, CheckedRun, FirstFailure, Subject, reproduce_and_shrink};
use sibcheck_checkers::outside::{self, Outside};
use sibcheck_reports::{Proof, causes, kept_by_both};
use sibcheck_simulator::plans::Shrunk;

use super::{
    output,
    results::{SavedRuns, save},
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
    pub(super) listening: &'a Listening,
}

/// A shrunk failure, and the undeclared guarantees that it needs.
pub(super) struct PlanFinding {
    pub(super) proof: Proof,
    pub(super) needs: Assumptions,
    /// Which plan of a kept case it is, if it is one.
    pub(super) kept: Option<String>,
}

impl Handling<'_> {
    /// Shrinks a failure that `needs` some assumptions, checks whether it shows in every run, and saves the smallest plan.
    pub(super) fn follow_up<S: Subject>(
        self,
        subject: &S,
        failure: FirstFailure,
        mut needs: Assumptions,
    ) -> PlanFinding {
        let first_needs = needs.guarantees.clone();
        let first = (&failure.plan, &failure.observed, &first_needs[..]);
        let saved = |smallest| {
            let runs = SavedRuns {
                first,
                is_repeatable: S::IS_DETERMINISTIC,
                smallest,
            };
            save(self.results, subject, failure.seed, &runs)
        };
        let how = if S::IS_DETERMINISTIC {
            format!("repeat with: {}", Outside(&failure.command))
        } else {
            match saved(None) {
                Ok(folder) => format!("saved in {}", outside::path(&folder)),
                Err(why) => format!("not saved: {why}"),
            }
        };
        self.announce(subject, &failure.observed.judged, &needs, &how);
        let mut shrinking = Shrinking::default();
        let progress = &mut |tries, smallest| shrinking.tell(tries, smallest);
        let reproduction = reproduce_and_shrink(
            subject,
            &failure,
            self.shrink_for,
            &self.listening.interrupt,
            progress,
        );
        shrinking.end();
        let (mut plan, mut observed) = reproduction
            .smallest
            .unwrap_or_else(|| (failure.plan.clone(), failure.observed.clone()));
        if plan != failure.plan {
            needs.narrow(subject, &mut plan, &mut observed);
        }
        if needs.guarantees != first_needs {
            self.announce(subject, &observed.judged, &needs, "after shrinking");
        }
        let mut notes = reproduction.notes;
        if observed.is_violation() {
            notes.extend(causes(&observed.judged.run));
        }
        notes.extend(kept_by_both(
            &*failure.observed.judged.told,
            &*observed.judged.told,
        ));
        let proof = Proof {
            original: failure.plan.operations(),
            saved: saved(Some((&plan, &observed, &needs.guarantees[..]))),
            seed: failure.seed,
            command: failure.command,
            judged: observed.judged,
            trace: observed.trace,
            failure: observed.failure,
            shrunk: Shrunk {
                plan,
                tries: reproduction.tries,
            },
            repeats: reproduction.repeats,
            notes,
        };
        PlanFinding {
            proof,
            needs,
            kept: None,
        }
    }

    /// Prints a line as soon as something is found. `how` tells how to see it again.
    fn announce(self, subject: &impl Subject, run: &CheckedRun, needs: &Assumptions, how: &str) {
        let anomaly = run
            .told
            .violations()
            .get(run.told.lead())
            .map(|violation| violation.anomaly.name);
        let (name, what) = (subject.name(), anomaly.unwrap_or("a node failed"));
        if let Some(guarantee) = needs.guarantees.first() {
            output::tell(&format!(
                "{name}: conditional finding ({what}), which needs {guarantee}; {how}"
            ));
        } else if anomaly.is_some() {
            let line = format!("{name}: {} ({what}); {how}", output::bold_red("VIOLATED"));
            output::tell(&line);
            self.listening.found(line);
        } else {
            output::tell(&format!("{name}: {what}; {how}"));
        }
    }
}
