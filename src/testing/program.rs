//! Checks of programs from a Rust test.

use std::{path::PathBuf, time::Duration};

use sibcheck_base::{secrets, temporary::Temporary};
use sibcheck_campaign::WantedFaults;
use sibcheck_driver::{driver::Program, program_under_test::ProgramUnderTest};
use sibcheck_simulator::{
    durations,
    plans::{LogPattern, LogRule},
};

use super::{Check, Dialect, Outcome, Problem, ProblemKind, Tally, plans::TestObserver};
use crate::{
    job::Selector,
    settings::{ClaimOrLevel, Options, Profile, values},
    subjects::{
        AnySubject,
        program::{SelectedProgram, confinement},
        replayer::Replayer,
    },
};

/// The usual number of runs of a program under each kind of fault.
const USUAL_RUNS_OF_PROGRAMS: u64 = 10;

impl Check {
    /// Makes it a violation if a line of a program's stderr matches this regular expression. Each call adds a pattern.
    #[must_use]
    pub fn log_never(mut self, pattern: impl Into<String>) -> Self {
        self.log_patterns.push((LogRule::Never, pattern.into()));
        self
    }

    /// Makes it a violation if two lines in a run match with the same group `key`, but another group `value`. Without a group
    /// `value`, they must come from the same node. Each call adds a pattern.
    #[must_use]
    pub fn log_agree(mut self, pattern: impl Into<String>) -> Self {
        self.log_patterns.push((LogRule::Agree, pattern.into()));
        self
    }

    /// Leaves the result unknown unless a line of some run matches. Each call adds a pattern.
    #[must_use]
    pub fn log_sometimes(mut self, pattern: impl Into<String>) -> Self {
        self.log_patterns.push((LogRule::Sometimes, pattern.into()));
        self
    }

    /// Declares whether a program serves again once all faults have ended, as `--recovers` does.
    #[must_use]
    pub fn recovers(mut self, recovers: bool) -> Self {
        self.recovers = Some(recovers);
        self
    }

    /// Declares how long the nodes of a program may take to agree once all faults have ended, as `--converges-within` does.
    #[must_use]
    pub fn converges_within(mut self, time: Duration) -> Self {
        self.converges_within = Some(time);
        self
    }

    /// The date at which the runs of a program begin, as `--date` takes it: `"now"` or `"2030-01-31"`.
    #[must_use]
    pub fn date(mut self, date: impl Into<String>) -> Self {
        self.date = Some(date.into());
        self
    }

    /// The kinds of keys, values and requests that a program does not get, as `--leave-out` names them: `"all,cas"`. Unless
    /// they are given, a probe finds those that the program does not support.
    #[must_use]
    pub fn leave_out(mut self, kinds: impl Into<String>) -> Self {
        self.leave_out = Some(kinds.into());
        self
    }

    /// Lets the nodes of a program change this file or folder, as `--writable` does. Each call adds a path.
    #[must_use]
    pub fn writable(mut self, path: impl Into<PathBuf>) -> Self {
        self.writable.push(path.into());
        self
    }

    /// What the builder declares about a program.
    fn options(&self) -> Result<Options, Problem> {
        let leave_out = self.leave_out.as_deref().map(str::parse).transpose();
        let date = self.date.as_deref().map(str::parse).transpose();
        let wait = self
            .converges_within
            .map(|time| values::wait(&durations::format(time)));
        let mut options = Options {
            date: date.map_err(|why| Problem::unknown(format_args!("date: {why}")))?,
            nodes: self.nodes,
            clients: self.clients,
            ops: self.operations,
            leave_out: leave_out
                .map_err(|why| Problem::unknown(format_args!("leave_out: {why}")))?,
            claim: self
                .isolation
                .map(ClaimOrLevel::Level)
                .or(self.claim.map(ClaimOrLevel::Claim)),
            recovers: self.recovers,
            converges_within: wait
                .transpose()
                .map_err(|why| Problem::unknown(format_args!("converges_within: {why}")))?,
            writable: Some(self.writable.clone()),
            log_never: self.patterns_of(LogRule::Never)?,
            log_agree: self.patterns_of(LogRule::Agree)?,
            log_sometimes: self.patterns_of(LogRule::Sometimes)?,
            ..Options::default()
        };
        if let Some(faults) = &self.faults {
            options.faults = Some(WantedFaults::Named(self.adjusted(faults)));
        } else {
            options.changes.added.clone_from(&self.added_faults);
            options.changes.declined.clone_from(&self.declined_faults);
        }
        Ok(options)
    }

    /// Compiles the patterns of a rule.
    fn patterns_of(&self, rule: LogRule) -> Result<Option<Vec<LogPattern>>, Problem> {
        let compile = |(_, text): &(_, String)| {
            LogPattern::new(rule, text)
                .map_err(|why| Problem::unknown(format_args!("{}: {why}", rule.name())))
        };
        let own = self.log_patterns.iter().filter(|(own, _)| *own == rule);
        own.map(compile).collect::<Result<_, _>>().map(Some)
    }

    /// Checks a program that speaks Maelstrom's protocol on stdin and stdout, first without faults, then with more
    /// and more of them. Like `sibcheck check`, it infers what is not given: the number of nodes, the faults, the values.
    ///
    /// # Errors
    ///
    /// When the claim is violated, a node fails, or too little happened to tell. A finding that needs an undeclared promise
    /// is [inconclusive](ProblemKind::Inconclusive), and names the calls that demand and decline the promise.
    pub fn program(
        &self,
        command_line: impl IntoIterator<Item = impl Into<String>>,
        dialect: Dialect,
    ) -> Result<Tally, Problem> {
        let overrides = self.options()?;
        let argv: Vec<String> = command_line.into_iter().map(Into::into).collect();
        secrets::learn(&argv);
        // The folder stays if a node has failed in it.
        let folder = Temporary::new("test")
            .map_err(Problem::unknown)?
            .keeping_content();
        let mut program = Program::new(argv, dialect, folder.path().to_owned());
        program.look_up().map_err(|failure| Problem {
            kind: ProblemKind::NodeFailure,
            ..Problem::new(Outcome::Violated, failure.to_string())
        })?;
        let dialect = program.dialect.clone();
        let mut profile = Profile {
            command: Some((shell_words::join(&program.argv), "".into())),
            only_dialect: Some(dialect.clone().into()),
            overrides,
            ..Profile::default()
        };
        program.confinement = confinement(&program, &profile)
            .map_err(Problem::unknown)?
            .into();
        profile.program = Some(program);
        if let Some(mut plan) = self.saved_plan()? {
            if plan.program.as_ref().map(Dialect::name) != Some(dialect.name()) {
                return Err(Problem::unknown(format_args!(
                    "the plan to replay was not made for the dialect {dialect}"
                )));
            }
            let replayer = Replayer::new(profile, folder.path()).map_err(Problem::unknown)?;
            let program = replayer.adapt(&mut plan, &TestObserver::new(self));
            let subject = ProgramUnderTest::for_replay(program, &plan).map_err(Problem::unknown)?;
            return self.run_saved(&subject.annotated(), plan);
        }
        self.search(USUAL_RUNS_OF_PROGRAMS, |kept| {
            profile.plans = Some(kept);
            AnySubject::Program(Box::new(SelectedProgram {
                profile,
                has_file: false,
                selector: Selector::default(),
            }))
        })
    }
}
