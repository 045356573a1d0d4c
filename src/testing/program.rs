//! Checks of programs from a Rust test.

use sibcheck_base::temporary::Temporary;
use sibcheck_campaign::WantedFaults;
use sibcheck_driver::{
    driver::{Program, why_no_virtual_time},
    program_under_test::ProgramUnderTest,
};

use sibcheck_simulator::plans::{DataKinds, LogPattern, LogRule, Shape, Time};

use super::{Check, Dialect, Outcome, Problem, ProblemKind, Tally};
use crate::{
    job::Selector,
    settings::{ClaimOrLevel, Options, Profile},
    subjects::{AnySubject, program::SelectedProgram},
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
    /// and more of them.
    ///
    /// # Errors
    ///
    /// When the claim is violated, a node fails, or too little happened to tell.
    pub fn program(
        &self,
        command_line: impl IntoIterator<Item = impl Into<String>>,
        dialect: Dialect,
    ) -> Result<Tally, Problem> {
        let logs = Options {
            log_never: self.patterns_of(LogRule::Never)?,
            log_agree: self.patterns_of(LogRule::Agree)?,
            log_sometimes: self.patterns_of(LogRule::Sometimes)?,
            ..Options::default()
        };
        let argv = command_line.into_iter().map(Into::into).collect();
        // The folder stays if a node has failed in it.
        let folder = Temporary::new("test")
            .map_err(Problem::unknown)?
            .keeping_content();
        let program = Program::new(argv, dialect.clone(), folder.path().to_owned());
        program.look_up().map_err(|failure| Problem {
            kind: ProblemKind::NodeFailure,
            ..Problem::new(Outcome::Violated, failure.to_string())
        })?;
        if let Some(mut plan) = self.saved_plan()? {
            if plan.program.as_ref().map(Dialect::name) != Some(dialect.name()) {
                return Err(Problem::unknown(format_args!(
                    "the plan to replay was not made for the dialect {dialect}"
                )));
            }
            if plan.time == Time::Virtual && why_no_virtual_time().is_some() {
                plan = plan.in_real_time();
            }
            if let Some(level) = self.isolation {
                plan.declare_isolation(level);
            }
            plan.setup.add_log_patterns(logs.log_patterns());
            let subject = ProgramUnderTest::for_replay(program, &plan).map_err(Problem::unknown)?;
            return self.run_saved(&subject.annotated(), plan);
        }
        let mut profile = Profile {
            command: Some((shell_words::join(&program.argv), "".into())),
            only_dialect: Some(dialect.into()),
            program: Some(program),
            // A test has to do the same on every machine, so only the timers are probed.
            overrides: Options {
                nodes: self.nodes.or(Some(1)),
                clients: self.clients,
                ops: self.operations.or(Some(Shape::OPERATIONS)),
                leave_out: Some(DataKinds::NONE),
                faults: self.faults.clone().map(WantedFaults::Named),
                claim: self
                    .isolation
                    .map(ClaimOrLevel::Level)
                    .or(self.claim.map(ClaimOrLevel::Claim)),
                ..logs
            },
            ..Profile::default()
        };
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
