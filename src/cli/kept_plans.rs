//! Which kept plans the search in a store or a dialect runs first, and on what.

use std::path::{Path, PathBuf};

use sibcheck_base::files;
use sibcheck_campaign::{FirstFailure, RunError, Subject, kept};
use sibcheck_checkers::outside;
use sibcheck_programs::program_under_test::ProgramUnderTest;
use sibcheck_search::{KeptCase, Replay};
use sibcheck_simulator::plans::PlanFile;
use sibcheck_stores::Store;

use super::{Failure, flag, programs::Replayer, selection::Selected, session::Session};
use crate::{profile::PLANS_FOLDER, settings::Settings};

/// Returns the subject for a plan, and adapts the plan to it; `None` if the plan is for another one.
type SubjectFor<'s, S> = Box<dyn Fn(&mut PlanFile) -> Result<Option<S>, Failure> + 's>;

/// The kept plans of a target.
pub(super) struct KeptPlans<'s, S> {
    pub(super) cases: Vec<KeptCase>,
    subject_for: SubjectFor<'s, S>,
    /// Whether a profile says that they are the subject's. Otherwise their folder may hold those of other programs, so
    /// only plans within the bounds of the search are run.
    are_declared: bool,
    /// The flags with which `replay` runs them, each after a space.
    flags: String,
}

impl KeptPlans<'_, Store> {
    /// The plans for a built-in store.
    pub(super) fn of_store(session: &Session<'_>, store: Store) -> Result<Self, Failure> {
        Ok(Self {
            cases: session.kept_cases(Path::new(PLANS_FOLDER))?,
            subject_for: Box::new(move |file| Ok(file.store.filter(|own| *own == store))),
            are_declared: false,
            flags: String::new(),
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
        let subject_for = move |file: &mut PlanFile| {
            let is_own = program.has_file
                || file.plan.program.as_ref() == Some(subject.dialect())
                    && file.setup.network == subject.network();
            if !is_own || file.store.is_some() || file.plan.program.is_none() {
                return Ok(None);
            }
            let mut own =
                Replayer::new(program.profile.clone(), &session.budget.nodes_folder())?.adapt(file);
            own.interrupt = session.listening.interrupt.clone();
            let own = ProgramUnderTest::for_replay(own, file)
                .map_err(|error| Failure::usage(error.to_string()))?;
            Ok(Some(own))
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
            flags: program
                .flags
                .clone()
                .unwrap_or_else(|| flag("bin", program.profile.command_line())),
        })
    }
}

/// A kept plan that has failed.
pub(super) struct KeptFailure<S> {
    pub(super) path: PathBuf,
    /// The subject, as the plan sets it up.
    pub(super) subject: S,
}

impl<S: Subject> KeptPlans<'_, S> {
    /// Runs a plan before a search with these settings.
    pub(super) fn replay(
        &self,
        path: &Path,
        settings: &Settings,
    ) -> Result<Replay<(FirstFailure, KeptFailure<S>)>, Failure> {
        let source = outside::path(path);
        let refuse = |error: &dyn std::fmt::Display| {
            format!("{source}: {error}; correct or remove it, or add --no-kept")
        };
        let text = crate::text_file::read_text(path, files::Kind::Plan)
            .map_err(|error| Failure::reading(&error, refuse(&error)))?;
        if !text.contains("\"sibcheck_plan\"") {
            return Ok(if self.are_declared {
                Replay::Inconclusive("not run, since it is no plan".to_owned())
            } else {
                Replay::Foreign
            });
        }
        let mut file = PlanFile::read(&text).map_err(|error| Failure::usage(refuse(&error)))?;
        let Some(subject) = (self.subject_for)(&mut file)? else {
            return Ok(Replay::Foreign);
        };
        let certain = settings.certain();
        if !self.are_declared
            && let Some(skipped) = kept::unless_within(&file.plan, &certain.shape, &certain.faults)
        {
            return Ok(skipped);
        }
        let command = format!(
            "sibcheck replay{} {}",
            self.flags,
            shell_words::quote(&path.to_string_lossy())
        );
        match kept::replay(&subject, file, command) {
            Ok(replay) => Ok(replay.map(|failure| {
                (
                    failure,
                    KeptFailure {
                        path: path.to_owned(),
                        subject,
                    },
                )
            })),
            Err(error @ RunError::Interrupted) => Ok(Replay::Inconclusive(error.to_string())),
            Err(RunError::Machine(why)) => Err(Failure::machine(why)),
        }
    }
}
