//! Follows up a finding: announces it, shrinks it and saves it. What may not occur again is saved at once.

use std::{path::Path, time::Duration};

use sibcheck_campaign::{Assumptions, CheckedRun, FirstFailure, Subject, target::ShrunkFailure};
use sibcheck_checkers::outside::{self, Outside};
use sibcheck_reports::{Proof, causes, kept_by_both, timeline};
use sibcheck_simulator::{plans::Shrunk, runner::SEVERAL_DOWN};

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
    /// Announces a failure that `needs` some assumptions, and saves it if it may not occur again.
    pub(super) fn begin<S: Subject>(
        self,
        subject: &S,
        failure: &FirstFailure,
        needs: &Assumptions,
    ) {
        let runs = SavedRuns {
            first: (&failure.plan, &failure.observed, &needs.guarantees),
            is_repeatable: false,
            smallest: None,
        };
        let how = if S::IS_DETERMINISTIC {
            format!("repeat with: {}", Outside(&failure.command))
        } else {
            match save(self.results, subject, failure.seed, &runs) {
                Ok(folder) => format!("saved in {}", outside::path(&folder)),
                Err(why) => format!("not saved: {why}"),
            }
        };
        self.announce(subject, &failure.observed.judged, needs, &how);
    }

    /// Saves a failure with its smallest plan.
    pub(super) fn end<S: Subject>(self, subject: &S, failure: ShrunkFailure) -> PlanFinding {
        let ShrunkFailure {
            first,
            first_needs,
            plan,
            observed,
            needs,
            reproduction,
            kept,
            ..
        } = failure;
        if needs.guarantees != first_needs {
            self.announce(subject, &observed.judged, &needs, "after shrinking");
        }
        let mut notes = timeline::notes(&*observed.judged.told, &observed.trace);
        notes.extend(reproduction.notes);
        if observed.is_violation() {
            notes.extend(causes(&observed.judged.run));
        }
        if subject.max_down().is_none()
            && observed.judged.run.situations.contains(&(SEVERAL_DOWN, 1))
        {
            let note = "several nodes were down at once; if the cluster promises to survive only one crash at a time, \
                        declare --max-down 1";
            notes.push(note.to_owned());
        }
        notes.extend(kept_by_both(
            &*first.observed.judged.told,
            &*observed.judged.told,
        ));
        let runs = SavedRuns {
            first: (&first.plan, &first.observed, &first_needs),
            is_repeatable: S::IS_DETERMINISTIC,
            smallest: Some((&plan, &observed, &needs.guarantees)),
        };
        let proof = Proof {
            original: first.plan.operations(),
            saved: save(self.results, subject, first.seed, &runs),
            seed: first.seed,
            command: first.command,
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
        PlanFinding { proof, needs, kept }
    }

    /// Announces, shrinks and saves a failure outside of a search.
    pub(super) fn follow_up(
        self,
        subject: &impl Subject,
        first: FirstFailure,
        needs: Assumptions,
    ) -> PlanFinding {
        self.begin(subject, &first, &needs);
        let (mut shrinking, interrupt) = (Shrinking::begin(), &self.listening.interrupt);
        let progress = &mut |tries, operations| shrinking.tell(tries, operations);
        let shrunk = ShrunkFailure::new(
            subject,
            1,
            first,
            needs,
            self.shrink_for,
            interrupt,
            progress,
        );
        self.end(subject, shrunk)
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
