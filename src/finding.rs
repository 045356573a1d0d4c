//! Follows up a finding: announces it, shrinks it and saves it. What may not occur again is saved at once.

use std::time::Duration;

use sibcheck_campaign::{Assumptions, CheckedRun, FirstFailure, ShrunkFailure, Subject};
use sibcheck_checkers::outside::{self, Outside};
use sibcheck_reports::{Proof, kept_by_both, timeline};
use sibcheck_simulator::{plans::Shrunk, runner::SEVERAL_DOWN};

use crate::observer::{Observer, SavedRun, SavedRuns, folder_name};

/// What becomes of findings.
#[derive(Clone, Copy)]
pub(crate) struct Handling<'a> {
    pub(crate) observer: &'a dyn Observer,
    /// The time for shrinking, if not the usual one.
    pub(crate) shrink_for: Option<Duration>,
}

/// A shrunk failure, and the undeclared guarantees that it needs.
pub(crate) struct PlanFinding {
    pub(crate) proof: Proof,
    pub(crate) needs: Assumptions,
    /// Which plan of a kept case it is, if it is one.
    pub(crate) kept: Option<String>,
}

impl Handling<'_> {
    /// Announces a failure that `needs` some assumptions, saves it if it may not occur again, and shrinks it with up to `jobs`
    /// threads.
    pub(crate) fn shrink<S: Subject>(
        self,
        subject: &S,
        jobs: usize,
        failure: FirstFailure,
        needs: Assumptions,
    ) -> ShrunkFailure {
        let runs = SavedRuns {
            name: folder_name(subject, failure.seed),
            first: SavedRun::new(subject, &failure.plan, &failure.observed, &needs.guarantees),
            is_repeatable: false,
            smallest: None,
        };
        let how = if S::IS_DETERMINISTIC {
            format!("repeat with: {}", Outside(&failure.command))
        } else {
            match self.observer.save(&runs) {
                Ok(folder) => format!("saved in {}", outside::path(&folder)),
                Err(why) => format!("not saved: {why}"),
            }
        };
        self.announce(subject, &failure.observed.judged, &needs, &how);
        let (interrupt, mut progress) =
            (self.observer.interrupt(), self.observer.begin_shrinking());
        ShrunkFailure::new(
            subject,
            jobs,
            failure,
            needs,
            self.shrink_for,
            &interrupt,
            &mut progress,
        )
    }

    /// Saves a failure with its smallest plan.
    pub(crate) fn save<S: Subject>(self, subject: &S, failure: ShrunkFailure) -> PlanFinding {
        let ShrunkFailure {
            first,
            first_needs,
            plan,
            observed,
            needs,
            ..
        } = &failure;
        if needs.guarantees != *first_needs {
            self.announce(subject, &observed.judged, needs, "after shrinking");
        }
        let runs = SavedRuns {
            name: folder_name(subject, first.seed),
            first: SavedRun::new(subject, &first.plan, &first.observed, first_needs),
            is_repeatable: S::IS_DETERMINISTIC,
            smallest: Some(SavedRun::new(subject, plan, observed, &needs.guarantees)),
        };
        self.observer.on_finding(&failure, &runs);
        let saved = self.observer.save(&runs);
        let ShrunkFailure {
            first,
            plan,
            observed,
            needs,
            reproduction,
            kept,
            ..
        } = failure;

        let mut notes = timeline::notes(&*observed.judged.told, &observed.trace);
        notes.extend(reproduction.notes);
        #[cfg(feature = "programs")]
        if observed.is_violation() {
            notes.extend(sibcheck_reports::causes(&observed.judged.run));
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
        let proof = Proof {
            original: first.plan.operations(),
            saved,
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

    /// Prints a line as soon as something is found. `how` tells how to see it again.
    fn announce(self, subject: &impl Subject, run: &CheckedRun, needs: &Assumptions, how: &str) {
        let anomaly = run
            .told
            .violations()
            .get(run.told.lead())
            .map(|violation| violation.anomaly.name);
        let (name, what) = (subject.name(), anomaly.unwrap_or("a node failed"));
        if let Some(guarantee) = needs.guarantees.first() {
            self.observer.note(&format!(
                "{name}: conditional finding ({what}), which needs {guarantee}; {how}"
            ));
        } else if anomaly.is_some() {
            self.observer
                .on_violation(&name, &format!("({what}); {how}"));
        } else {
            self.observer.note(&format!("{name}: {what}; {how}"));
        }
    }
}
