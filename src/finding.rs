//! Follows up a finding: announces it, shrinks it and saves it. What may not occur again is saved at once.

use std::time::Duration;

use sibcheck_base::outside::{self, Outside};
use sibcheck_campaign::{
    Assumptions, Breach, FirstFailure, ObservedRun, Reproduction, Subject, reproduce_and_shrink,
};
use sibcheck_reports::{kept_by_both, timeline};
use sibcheck_results::Proof;
use sibcheck_simulator::{
    durations,
    facts::Fact,
    plans::ShrinkResult,
    runner::{FailedWait, WaitEnd},
};

use crate::observer::{Observer, SavedRun, SavedRuns};

/// Announces, shrinks and saves findings.
#[derive(Clone, Copy)]
pub(crate) struct FindingHandler<'a> {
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

impl FindingHandler<'_> {
    /// Announces a failure that `needs` some assumptions, shrinks it with up to `jobs` threads, and saves it. `kept` says which
    /// plan of a kept case it is.
    pub(crate) fn follow_up<S: Subject>(
        self,
        subject: &S,
        jobs: usize,
        first: &FirstFailure,
        mut needs: Assumptions,
        kept: Option<String>,
    ) -> PlanFinding {
        let mut runs = SavedRuns {
            first: SavedRun::new(subject, &first.plan, &first.observed, &needs.guarantees),
            is_repeatable: subject.capabilities().is_deterministic,
            smallest: None,
            subject: subject.name(),
            seed: first.seed,
            command: &first.command,
            kept: kept.as_deref(),
        };
        let how = if runs.is_repeatable {
            format!("repeat with: {}", Outside(&first.command))
        } else {
            match self.observer.save(&runs) {
                Ok(folder) => format!("saved in {}", outside::path(&folder)),
                Err(why) => format!("not saved: {why}"),
            }
        };
        self.announce(subject, &first.observed, &needs, &how);

        // A kept case was shrunk before it was kept.
        let mut reproduction = if kept.is_some() {
            Reproduction::default()
        } else {
            self.shrink(subject, jobs, first)
        };
        let first_needs = needs.guarantees.clone();
        let unshrunk = || (first.plan.clone(), first.observed.clone());
        let (mut plan, mut observed) = reproduction.smallest.take().unwrap_or_else(unshrunk);
        if plan != first.plan {
            needs.narrow(subject, &mut plan, &mut observed);
        }
        if needs.guarantees != first_needs {
            self.announce(subject, &observed, &needs, "after shrinking");
        }

        runs.smallest = Some(SavedRun::new(subject, &plan, &observed, &needs.guarantees));
        let proof = Proof {
            saved: self.observer.save(&runs),
            notes: notes(subject, &first.observed, &observed, reproduction.notes),
            original: first.plan.operations(),
            seed: first.seed,
            command: first.command.clone(),
            run: observed.run,
            trace: observed.trace,
            breach: observed.breach,
            shrunk: ShrinkResult {
                plan,
                tries: reproduction.tries,
            },
            repeats: reproduction.repeats,
        };
        PlanFinding { proof, needs, kept }
    }

    /// Replays and shrinks a failure, or notes why it is not shrunk.
    fn shrink(self, subject: &impl Subject, jobs: usize, first: &FirstFailure) -> Reproduction {
        let interrupt = self.observer.interrupt();
        let progress = &mut self.observer.begin_shrinking();
        self.observer
            .expect_end(self.shrink_for.unwrap_or_default());
        let mut reproduction =
            reproduce_and_shrink(jobs, subject, first, self.shrink_for, &interrupt, progress);
        if reproduction.tries > 0 {
            return reproduction;
        }
        let why = if !first.observed.is_violation() && first.observed.fails_regardless_of_requests()
        {
            "the failure does not depend on the requests"
        } else if self.shrink_for == Some(Duration::ZERO) {
            "--shrink-for is 0s"
        } else if interrupt.signal().is_some() {
            "sibcheck was interrupted"
        } else if reproduction
            .repeats
            .is_some_and(|repeats| repeats.failed == 0)
        {
            "the failure did not occur again"
        } else if first.plan.operations() <= 1 {
            "the plan has only one operation"
        } else {
            "there was no time; for a smaller plan, raise --shrink-for"
        };
        reproduction.notes.push(format!("not shrunk: {why}"));
        reproduction
    }

    /// Prints a line as soon as something is found. `how` tells how to see it again.
    fn announce(
        self,
        subject: &impl Subject,
        observed: &ObservedRun,
        needs: &Assumptions,
        how: &str,
    ) {
        let run = &observed.run;
        let anomaly = run
            .history
            .violations()
            .get(run.history.lead())
            .map(|violation| violation.anomaly.name);
        let failure = match &observed.breach {
            None | Some(Breach::Node(_)) => "a node failed",
            Some(breach) => breach.label(),
        };
        let name = subject.name();
        let what = anomaly.unwrap_or(failure);
        if let Some(guarantee) = needs.guarantees.first() {
            self.observer.note(&format!(
                "{name}: conditional finding ({what}), which needs {guarantee}; {how}"
            ));
        } else if observed.is_violation() {
            self.observer
                .on_violation(&name, &format!("({what}); {how}"));
        } else {
            self.observer.announce(&format!("{name}: {what}; {how}"));
        }
    }
}

/// The notes on the smallest run of a failure, with those of its shrinking.
fn notes(
    subject: &impl Subject,
    first: &ObservedRun,
    observed: &ObservedRun,
    of_shrinking: Vec<String>,
) -> Vec<String> {
    let mut notes = timeline::notes(&*observed.run.history, &observed.trace);
    if let Some(own) = observed.failed_wait() {
        notes.push(match first.failed_wait() {
            Some(longer) if own.end == WaitEnd::Cost && longer.span > own.span => {
                format!("before shrinking, {}", note_on_wait(longer))
            }
            _ => note_on_wait(own),
        });
    }
    notes.extend(of_shrinking);
    #[cfg(feature = "programs")]
    if observed.is_violation() {
        notes.extend(sibcheck_reports::causes(&observed.run.record));
    }
    if subject.capabilities().max_down.is_none() && observed.run.record.facts.has(Fact::SeveralDown)
    {
        let note = "several nodes were down at once; if the cluster promises to survive only one crash at a time, \
                        declare --max-down 1";
        notes.push(note.to_owned());
    }
    notes.extend(kept_by_both(&*first.run.history, &*observed.run.history));
    notes
}

/// Says how long the nodes had before they were accused, and how they get more time.
pub(crate) fn note_on_wait(FailedWait { span, end }: FailedWait) -> String {
    let span = durations::format(Duration::from_secs(Duration::from(span).as_secs().max(1)));
    let why = match end {
        WaitEnd::Cost => ", after which their timers and messages had cost too much",
        WaitEnd::Limit | WaitEnd::SingleRound => "",
    };
    format!(
        "the nodes had {span} without faults to catch up{why}; if they may need longer, pass --converges-within"
    )
}
