//! Replays saved plans and scenarios, by the rules with which a search runs its kept cases.

use std::path::{Path, PathBuf};

use sibcheck_base::{numbers::count, outside};
use sibcheck_campaign::{
    Assumptions, FirstFailure, ObservedRun, Purpose, RunError, Subject,
    kept::{KeptPlan, KeptRun, Replaying, identity},
    logs::anomaly_of,
};
use sibcheck_checkers::{Outcome, history::Status};
use sibcheck_driver::program_under_test::ProgramUnderTest;
use sibcheck_engine::{KeptCase, Replay};
use sibcheck_results::{
    cases::{CaseKind, CaseVerdict},
    exit::{Exit, Failure},
};
use sibcheck_simulator::plans::{InvariantName, Time};

use super::{Checked, ReplayCase, Worker, scenario, subject::SavedSubject};
use crate::{
    corpus::{compare, plain_result},
    finding::{FindingHandler, note_on_wait},
    observer::SavedRuns,
    subjects::{
        kept::{PLAN_FILE, read_original, read_plan},
        replayer::Replayer,
    },
};

/// A plan or a scenario that has been read.
struct Loaded<'a> {
    path: &'a Path,
    kept: KeptPlan,
    how: Replaying,
    /// The line of each fault, if it is a scenario.
    fault_lines: Vec<usize>,
}

impl Worker<'_> {
    /// Checks a plan or a scenario.
    pub(super) fn check_plan(
        &mut self,
        case: &ReplayCase<'_>,
        marked: &KeptCase,
    ) -> Result<Checked, Failure> {
        let mut loaded = self.load(case, marked)?;
        let folder = self.number.to_string();
        let subject = SavedSubject::of(&mut loaded.kept, case.replayer(), &folder, self.observer);
        let program = match subject.map_err(|failure| failure.in_file(loaded.path))? {
            SavedSubject::Store(store) => return self.run_plan(&loaded, &store),
            SavedSubject::Program(program) => program,
        };
        let time = loaded.kept.plan.time;
        self.has_traced |= time == Time::Virtual;
        let _machine = self.reserve_machine(time);
        let checked = self.run_plan(&loaded, &*program)?;
        if checked.outcome() == Some(Outcome::Valid) && loaded.how.is_alone {
            self.has_passed_in_real_time |= time == Time::Real;
            // Of many plans, few are meant to match a given pattern.
            let counts = program.log_checks.counts();
            for count in counts.iter().filter(|_| self.recorder.is_single) {
                if let Some(why) = count.why_untested() {
                    self.observer
                        .note(&format!("warning: {} was not tested: {why}", count.pattern));
                }
            }
        }
        Ok(checked)
    }

    fn load<'c>(&self, case: &'c ReplayCase<'_>, marked: &KeptCase) -> Result<Loaded<'c>, Failure> {
        let path = &case.saved.path;
        let (plan, fault_lines) = if case.saved.kind == CaseKind::Scenario {
            let scenarios = &case.source.scenarios;
            let scenario = scenarios.read(path, case.replayer(), self.observer)?;
            (scenario.plan, scenario.fault_lines)
        } else {
            (read_plan(path)?.1, Vec::new())
        };
        let is_kept = case.source.is_kept && case.is_in_folder();
        let needs_trace = self.recorder.is_single || self.recorder.is_verbose;
        let how = Replaying {
            is_alone: !is_kept || case.saved.kind == CaseKind::Scenario || plan.expect.is_some(),
            purpose: if needs_trace {
                Purpose::Repeat
            } else {
                Purpose::Search
            },
            jobs: self.threads,
        };
        let mut kept = KeptPlan::new(plan, marked.known.clone());
        if kept.has_variations(how) {
            kept.original = read_original(path, &kept.plan)?;
        }
        Ok(Loaded {
            path,
            kept,
            how,
            fault_lines,
        })
    }

    fn run_plan(
        &mut self,
        loaded: &Loaded<'_>,
        subject: &impl Subject,
    ) -> Result<Checked, Failure> {
        let Loaded { path, kept, .. } = loaded;
        let (replay, run) = kept
            .replay(subject, loaded.how)
            .map_err(|error| Failure::from(error).in_file(path))?;
        let has_failed = matches!(replay, Replay::Failed(()));
        self.has_passed_under_other_rules |=
            kept.plan.setup.had_other_rules && kept.plan.expect.is_none() && !has_failed;
        let observed = &run.observed;
        if let Some(wait) = observed.failed_wait().filter(|_| self.recorder.is_single) {
            self.observer.note(&note_on_wait(wait));
        }
        // A variation is a new finding, and is saved as one.
        let which = match &run.variant {
            Some(variant) if kept.known.is_none() => {
                let runs = SavedRuns::single(subject, run.plan.network.seed, &run.plan, observed);
                match self.observer.save(&runs) {
                    Ok(folder) => format!("; in {variant}, saved in {}", outside::path(&folder)),
                    Err(why) => format!("; in {variant}; {why}"),
                }
            }
            _ => String::new(),
        };
        let verdict = match observed.breakdown() {
            // The folder of the run is removed, so the message must not name it.
            Some(breach) if has_failed || kept.plan.expect.is_some() => Err(Failure {
                exit: Exit::Node,
                message: format!(
                    "{}{which}: {}",
                    outside::path(path),
                    breach.clone().without_place()
                ),
            }),
            _ => {
                let mut verdict = verdict_on(loaded, replay, &run);
                verdict.found += &which;
                Ok(verdict)
            }
        };
        Ok(Checked {
            verdict,
            labels: identity(observed).labels,
            finding: None,
            run: run.variant.is_none().then_some(run),
        })
    }
}

/// Puts what came of a plan into words. A plan that runs alone has its history as evidence, whatever the outcome.
fn verdict_on(loaded: &Loaded<'_>, replay: Replay<()>, run: &KeptRun) -> CaseVerdict {
    let of_history = verdict_on_history(run);
    let expected = run.plan.expect.as_ref().map(|expect| expect.verdict);
    let is_whole = !loaded.how.is_alone;
    let is_undecided =
        of_history.outcome == Outcome::Unknown && run.plan.setup.violated_pattern.is_none();
    let (outcome, found) = match replay {
        Replay::Untested(why) => return plain_result(Outcome::Unknown, why),
        Replay::Stale(why) if is_whole => {
            return plain_result(Outcome::Unknown, format!("stale: {why}"));
        }
        Replay::Passed if is_whole => return plain_result(Outcome::Valid, "valid".to_owned()),
        Replay::Passed if expected.is_none_or(|verdict| verdict == Outcome::Valid) => {
            (Outcome::Valid, what_was_tested(run))
        }
        Replay::Inconclusive(why) if expected.is_none() => (Outcome::Unknown, why),
        Replay::Stale(why) if expected.is_none() && !is_undecided => {
            let unused = scenario::unused_fault(run, &loaded.fault_lines);
            (Outcome::Unknown, unused.unwrap_or(why))
        }
        _ => return of_history,
    };
    CaseVerdict {
        found,
        outcome,
        as_expected: outcome == Outcome::Valid,
        ..of_history
    }
}

/// The verdict on the history and the logs of a run, beside the one that its plan may name.
fn verdict_on_history(KeptRun { plan, observed, .. }: &KeptRun) -> CaseVerdict {
    let violation = observed.log_violation();
    let expect = plan.expect.as_ref().filter(|_| violation.is_none());
    let names = expect.iter().flat_map(|expect| &expect.invariants);
    let invariants: Vec<_> = names.map(|name| name.0).collect();
    let verdict = match violation {
        Some(violation) if !observed.run.violates(None) => {
            let found = format!("violated: {}", anomaly_of(&violation.pattern));
            plain_result(Outcome::Violated, found)
        }
        _ => compare(
            expect.map(|expect| (expect.verdict, &invariants[..])),
            &observed.run.history,
        ),
    };
    CaseVerdict {
        trace: observed.trace.clone(),
        ..verdict
    }
}

/// Says of a plan that has passed whether its run has tested what it once violated.
fn what_was_tested(KeptRun { plan, observed, .. }: &KeptRun) -> String {
    match (&plan.setup.violated_pattern, plan.violated) {
        (Some(pattern), _) => format!("no violation; {pattern} was tested"),
        (_, Some(InvariantName(violated))) if observed.run.has_tested(violated) => {
            format!("no violation; {violated} was tested")
        }
        (_, Some(InvariantName(violated))) if !observed.run.has_exercised(violated) => {
            format!("valid, but this run could not check {violated}")
        }
        _ if plan.is_scenario() => format!("valid{}", unsuccessful_requests(observed)),
        _ => "valid".to_owned(),
    }
}

/// Says how many requests of a run were refused or not answered, if any. A scenario without them may not test what it should.
fn unsuccessful_requests(observed: &ObservedRun) -> String {
    let operations = observed.run.operations();
    match operations.filter(|op| op.status != Status::Ok).count() {
        0 => String::new(),
        failed => format!(", but {} did not succeed", count(failed as u64, "request")),
    }
}

/// Shrinks a plan further if it fails on the program, and returns the path of the smallest plan. Anything else is left to
/// the replay, which reports what is wrong with it.
pub(super) fn shrink(
    path: &Path,
    replayer: &Replayer,
    handler: FindingHandler<'_>,
) -> Option<Result<PathBuf, Failure>> {
    let (_, mut plan) = read_plan(path)
        .ok()
        .filter(|(_, plan)| plan.program.is_some())?;
    let program = replayer.adapt(&mut plan, handler.observer);
    let subject = ProgramUnderTest::for_replay(program, &plan)
        .ok()?
        .annotated();
    let observed = match subject.run(&plan, Purpose::Search) {
        Ok(observed) if observed.is_finding() => observed,
        Err(error) if error != RunError::Interrupted => return Some(Err(error.into())),
        _ => return None,
    };
    let needs = Assumptions::of_saved(plan.setup.assumes.clone());
    let failure = FirstFailure {
        seed: plan.network.seed,
        command: String::new(),
        plan,
        observed,
    };
    let proof = handler.follow_up(&subject, 1, &failure, needs, None).proof;
    let before = proof.original;
    let after = proof.shrunk.plan.operations();
    handler.observer.note(&if after < before {
        format!("shrunk from {before} to {after} operations")
    } else {
        format!("no plan with fewer than {before} operations has failed")
    });
    Some(
        proof
            .saved
            .map(|folder| folder.join(PLAN_FILE))
            .map_err(Failure::machine),
    )
}
