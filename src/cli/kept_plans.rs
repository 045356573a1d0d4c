//! Reads kept plans, and decides which of them the search in a store or a dialect runs first, and on what.

use std::path::Path;

use sibcheck_campaign::{
    RunError, Subject,
    kept::{KeptFailure, KeptPlan},
};

use sibcheck_programs::program_under_test::ProgramUnderTest;
use sibcheck_search::{KeptCase, Replay};

use sibcheck_stores::Store;

use super::{Failure, flag, session::Session};
use crate::{
    profile::PLANS_FOLDER,
    settings::Settings,
    subjects::{kept::read_kept, program::Selected, replayer::Replayer},
};

/// Returns the subject for a plan, and adapts the plan to it; `None` if the plan is for another one.
type SubjectFor<'s, S> = Box<dyn Fn(&mut KeptPlan) -> Result<Option<S>, Failure> + 's>;

/// The kept plans of a target.
pub(super) struct KeptPlans<'s, S> {
    pub(super) cases: Vec<KeptCase>,
    subject_for: SubjectFor<'s, S>,
    /// Whether a profile says that they are the subject's. Otherwise their folder may hold those of other programs, so
    /// only plans within the bounds of the search are run.
    are_declared: bool,
    /// The flags with which `replay` runs them, each after a space.
    flags: String,
    jobs: usize,
}

impl KeptPlans<'_, Store> {
    /// The plans for a built-in store.
    pub(super) fn of_store(session: &Session<'_>, store: Store) -> Result<Self, Failure> {
        Ok(Self {
            cases: session.kept_cases(Path::new(PLANS_FOLDER))?,
            subject_for: Box::new(move |kept| Ok(kept.file.store.filter(|own| *own == store))),
            are_declared: false,
            flags: String::new(),
            jobs: session.budget.jobs(),
        })
    }
}

impl<'s> KeptPlans<'s, ProgramUnderTest> {
    /// The plans for a dialect of a program. Those of a profile are all run with its first dialect.
    pub(super) fn of_program(
        session: &'s Session<'s>,
        program: &'s Selected,
        subject: &'s ProgramUnderTest,
        is_first_dialect: bool,
    ) -> Result<Self, Failure> {
        let subject_for = move |kept: &mut KeptPlan| {
            let file = &kept.file;
            let is_own = program.has_file
                || file.plan.program.as_ref() == Some(subject.dialect())
                    && file.setup.network == subject.network();
            if !is_own || file.store.is_some() || file.plan.program.is_none() {
                return Ok(None);
            }
            let replayer = Replayer::new(program.profile.clone(), &session.budget.nodes_folder())?;
            replayer
                .subject_for(kept, &session.terminal, |own| {
                    own.interrupt = session.rule.interrupt.clone();
                })
                .map(Some)
        };
        let has_cases = is_first_dialect || !program.has_file;
        Ok(Self {
            cases: if has_cases {
                session.kept_cases(&program.plans())?
            } else {
                Vec::new()
            },
            subject_for: Box::new(subject_for),
            are_declared: program.has_file,
            jobs: session.budget.jobs(),
            flags: program.flags_or_bin(),
        })
    }
}

impl<S: Subject> KeptPlans<'_, S> {
    /// Runs a case before a search with these settings. A failure comes with the subject as its plan sets it up.
    pub(super) fn replay(
        &self,
        case: &KeptCase,
        settings: &Settings,
    ) -> Result<Replay<(KeptFailure, S)>, Failure> {
        let kept = read_kept(case).map_err(|failure| Failure {
            message: failure.message + "\ncorrect or remove this kept plan, or add --no-kept",
            ..failure
        })?;
        let Some(mut kept) = kept else {
            return Ok(if self.are_declared {
                Replay::Inconclusive("not run, since it is no plan".to_owned())
            } else {
                Replay::Foreign
            });
        };
        let Some(subject) = (self.subject_for)(&mut kept)? else {
            return Ok(Replay::Foreign);
        };
        let certain = settings.certain();
        if !self.are_declared
            && let Some(skipped) = kept.restrict(&certain.shape, &certain.faults)
        {
            return Ok(skipped);
        }
        match kept.replay(&subject, self.jobs) {
            // It may be the case of another program.
            Ok(Replay::Stale(why)) if !self.are_declared => {
                Ok(Replay::Inconclusive(format!("stale: {why}")))
            }
            Ok(replay) => Ok(replay.map(|mut failure| {
                failure.first.command = format!(
                    "sibcheck replay{}{}",
                    self.flags,
                    flag("only", &case.path.to_string_lossy())
                );
                (failure, subject)
            })),
            Err(error @ RunError::Interrupted) => Ok(Replay::Inconclusive(error.to_string())),
            Err(RunError::Machine(why)) => Err(Failure::machine(why)),
        }
    }
}
