//! The result of a whole search: of `sibcheck check`, `sibcheck fuzz` or a Rust test.

use sibcheck_base::interrupt::EndSignal;
use sibcheck_campaign::Shard;
use sibcheck_checkers::Outcome;
use sibcheck_engine::{KeptResult, Work};

#[cfg(feature = "command-line")]
use crate::{JobRecord, LibraryResult};
use crate::{SubjectResult, exit::Exit};

/// The results of `sibcheck check`.
#[derive(Debug, Default)]
pub struct Report {
    /// What was asked for; `None` if merged reports did not record it.
    #[cfg(feature = "command-line")]
    pub job: Option<JobRecord>,
    /// The seed of the first run.
    pub seed: u64,
    /// The command line that repeats all runs.
    pub command: String,
    /// How many threads there were.
    pub threads: usize,
    /// The results for each store and program.
    pub subjects: Vec<SubjectResult>,
    /// The results for each library.
    #[cfg(feature = "command-line")]
    pub libraries: Vec<LibraryResult>,
    /// The results of the kept cases that ran first.
    pub kept: Vec<KeptResult>,
    /// Where the runs and the time went.
    pub work: Vec<Work>,
    /// The signal that interrupted the command, if any.
    pub interrupted: Option<EndSignal>,
    /// Which part of the campaign this is.
    pub shard: Shard,
}

impl Report {
    /// How the process should exit.
    pub fn exit(&self) -> Exit {
        let interrupted = self.interrupted.map(Exit::Interrupted);
        let results = self.subjects.iter().map(SubjectResult::exit);
        #[cfg(feature = "command-line")]
        let results = results.chain(self.libraries.iter().map(LibraryResult::exit));
        results
            .chain(self.kept.iter().map(|case| Exit::from(case.state)))
            .chain(interrupted)
            .fold(Exit::Holds, Exit::and)
    }

    /// Masks the secrets in its commands, for a report that is saved or made for CI.
    #[cfg(feature = "command-line")]
    pub fn mask_secrets(&mut self) {
        let mut commands = vec![&mut self.command];
        if let Some(job) = &mut self.job {
            commands.extend([&mut job.subject, &mut job.options]);
        }
        for result in &mut self.subjects {
            commands.extend(&mut result.basis.profile);
            commands.extend(result.proof.as_mut().map(|proof| &mut proof.command));
            if let Some(program) = &mut result.program {
                commands.extend([
                    &mut program.command_line,
                    &mut program.upgrade_flag,
                    &mut program.start_flags,
                    &mut program.scenario_flags,
                ]);
            }
        }
        let findings = self
            .libraries
            .iter_mut()
            .flat_map(|library| &mut library.findings);
        let rows = findings.flat_map(|finding| &mut finding.rows);
        commands.extend(rows.map(|(_, command)| command));
        for command in commands {
            *command = sibcheck_base::secrets::masked(command);
        }
    }

    /// The verdict on one result. A check is never valid if it was interrupted, or if a kept case has tested nothing.
    pub fn outcome_of(&self, result: &SubjectResult) -> Outcome {
        let is_open = |case: &KeptResult| Exit::from(case.state) == Exit::Inconclusive;
        match result.outcome() {
            Outcome::Valid if self.interrupted.is_some() || self.kept.iter().any(is_open) => {
                Outcome::Unknown
            }
            outcome => outcome,
        }
    }
}
