//! Checks a Rust type from a test or a fuzz target.

use std::{
    fmt,
    path::{Path, PathBuf},
    time::Duration,
};

use sibcheck_base::{interrupt::Interrupt, stopwatch::Stopwatch};
use sibcheck_engine::{
    Engine, KeptCase, StopRule,
    rust_test::{Folders, RUNS, SEED, given, is_outdated, list, read_case, unreadable},
};

use crate::{
    compiled::{LibraryError, Machine},
    finding::{Replay, ScriptFinding, replay},
    native::Library,
    script::Script,
    search::{SeedSearch, Statistics, check_bytes},
    target::{Frontend, LibraryVerdict, Scripts},
};

/// Why a library did not pass. Its text is meant for people; [`fmt::Debug`] gives the same, so that `unwrap()` shows it.
#[derive(Clone, thiserror::Error)]
#[error("{text}")]
pub struct LibraryProblem {
    text: String,
    finding: Option<Box<ScriptFinding>>,
    seed: Option<u64>,
}

impl fmt::Debug for LibraryProblem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "\n{self}")
    }
}

impl LibraryProblem {
    const fn new(text: String) -> Self {
        Self {
            text,
            finding: None,
            seed: None,
        }
    }

    fn unknown(why: impl fmt::Display) -> Self {
        Self::new(format!("sibcheck cannot say whether this holds: {why}"))
    }

    fn of(finding: ScriptFinding) -> Self {
        Self {
            text: format!("{}\n{finding}", finding.headline())
                .trim_end()
                .to_owned(),
            finding: Some(Box::new(finding)),
            seed: None,
        }
    }

    /// The shrunk script as JSON, for [`LibraryCheck::replay`]. `None` if nothing has failed, but nothing was proved either.
    pub fn script(&self) -> Option<String> {
        Some(self.finding()?.script.to_json())
    }

    /// The seed of the search that has found it, for [`LibraryCheck::seed`].
    pub const fn seed(&self) -> Option<u64> {
        self.seed
    }

    #[doc(hidden)]
    pub fn finding(&self) -> Option<&ScriptFinding> {
        self.finding.as_deref()
    }
}

/// How to check a [`Library`]. What is not given has its usual value.
#[derive(Clone, Debug)]
#[must_use = "it checks nothing until it is run"]
pub struct LibraryCheck {
    library: Library,
    runs: u64,
    seed: u64,
    shrink_for: Duration,
    folders: Folders,
}

impl LibraryCheck {
    /// The usual check of a library.
    pub fn new(library: Library) -> Self {
        Self {
            library,
            runs: SeedSearch::DEFAULT_SCRIPTS,
            seed: 1,
            shrink_for: ScriptFinding::SHRINK_TIME,
            folders: Folders::default(),
        }
    }

    /// The number of scripts: 2,000 unless it is given. `SIBCHECK_RUNS` replaces it.
    pub fn runs(self, runs: u64) -> Self {
        Self { runs, ..self }
    }

    /// The seed of the first script: 1 unless it is given. `SIBCHECK_SEED` replaces it.
    pub fn seed(self, seed: u64) -> Self {
        Self { seed, ..self }
    }

    /// The time limit for shrinking a failure: 10 s unless it is given.
    pub fn shrink_for(self, shrink_for: Duration) -> Self {
        Self { shrink_for, ..self }
    }

    /// The folder of kept scripts: `sibcheck-tests/TEST` unless it is given. Under `SIBCHECK_KEEP=1` a failure is added to it.
    pub fn kept(mut self, folder: impl Into<PathBuf>) -> Self {
        self.folders.kept = Some(folder.into());
        self
    }

    #[doc(hidden)]
    pub fn folders(self, folders: Folders) -> Self {
        Self { folders, ..self }
    }

    /// Runs the kept scripts and then new ones. If all pass, it prints what it has not checked.
    ///
    /// # Errors
    ///
    /// When a result is wrong or a call panics, or when too little happened to tell.
    pub fn run(self) -> Result<Statistics, LibraryProblem> {
        let runs = given(RUNS)
            .map_err(LibraryProblem::unknown)?
            .unwrap_or(self.runs);
        let seed = given(SEED)
            .map_err(LibraryProblem::unknown)?
            .unwrap_or(self.seed);
        let not_checked = self.library.contract().not_checked().join(", ");
        let search = SeedSearch::new(seed, 0..runs);
        let rule = StopRule::until_finding(Interrupt::default());
        let mut scripts = Scripts::new(
            vec![self.library],
            search,
            Test(&self.folders),
            rule.clone(),
        );
        scripts.shrink_for = Some(self.shrink_for);
        let kept = match self.folders.kept_folder() {
            Some(folder) if !self.folders.no_kept => KeptCase::all_in(&folder)
                .map_err(|error| LibraryProblem::unknown(unreadable(&folder, error)))?,
            _ => Vec::new(),
        };
        let mut engine = Engine::new(scripts, rule, kept);
        engine.advance()?;
        while !engine.progress().is_finished {
            engine.advance()?;
        }
        if let Some(problem) = engine.groups.pop().map(|group| group.finding) {
            return Err(LibraryProblem {
                text: list(&engine.kept) + &problem.text,
                seed: Some(seed),
                ..problem
            });
        }
        if is_outdated(&engine.kept) {
            return Err(LibraryProblem::new(list(&engine.kept)));
        }
        let statistics = engine.target.search.statistics;
        if !not_checked.is_empty() {
            eprintln!("not checked, since the contract leaves it out: {not_checked}");
        }
        match LibraryVerdict::of(&statistics, false, []) {
            LibraryVerdict::Inconclusive(why) => Err(LibraryProblem::unknown(why)),
            _ => Ok(statistics),
        }
    }

    /// Runs only a saved script, given as JSON.
    ///
    /// # Errors
    ///
    /// When it fails, cannot be read, or has a step that the contract does not allow.
    pub fn replay(mut self, script: &str) -> Result<(), LibraryProblem> {
        let script = Script::read(script).map_err(LibraryProblem::unknown)?;
        match replay(&mut self.library, &script).map_err(LibraryProblem::unknown)? {
            Replay::Passed => Ok(()),
            Replay::Inconclusive(why) => Err(LibraryProblem::unknown(why)),
            Replay::Failed(finding) => Err(LibraryProblem::of(*finding)),
        }
    }

    /// Runs the script that any bytes stand for: the body of a cargo-fuzz target. A short input makes a short script.
    ///
    /// Only one input in 32 can make a long script, so pass `-len_control=0` to allow long inputs from the start.
    /// `--no-trace-compares` saves time: the bytes only choose steps, so the fuzzer learns little from compared values.
    ///
    /// # Panics
    ///
    /// With the shrunk script, if a result is wrong or a call panics.
    #[expect(clippy::panic, reason = "that is how a fuzz target reports")]
    #[track_caller]
    pub fn fuzz_input(mut self, bytes: &[u8]) {
        let found = check_bytes(&mut self.library, bytes);
        if let Some(finding) = found.unwrap_or_else(|error| panic!("{error}")) {
            let watch = Stopwatch::start();
            let finding = finding.shrunk(&mut self.library, &|| watch.elapsed() > self.shrink_for);
            let script = finding.script.to_json();
            let problem = Test(&self.folders).finding(finding, None, &mut self.library);
            panic!("{problem}\nfor LibraryCheck::replay:\n{script}");
        }
    }
}

/// Reads the kept scripts of a test, and turns its findings into problems.
struct Test<'a>(&'a Folders);

impl Frontend<Library> for Test<'_> {
    type Finding = LibraryProblem;
    type Error = LibraryProblem;

    fn read(&self, path: &Path) -> Result<Option<Script>, LibraryProblem> {
        let text = read_case(path).map_err(LibraryProblem::unknown)?;
        // A test may check plans, too.
        let script = Script::is_in(&text).then(|| Script::read(&text));
        script
            .transpose()
            .map_err(|error| LibraryProblem::unknown(unreadable(path, error)))
    }

    fn error(&self, error: &LibraryError) -> LibraryProblem {
        LibraryProblem::unknown(error)
    }

    fn finding(
        &self,
        finding: ScriptFinding,
        kept: Option<&Path>,
        library: &mut Library,
    ) -> LibraryProblem {
        let script = finding.script.clone();
        let mut problem = LibraryProblem::of(finding);
        if kept.is_none() {
            problem.text += &self
                .0
                .keep(&script.with_measured_repeats(library).to_json(), None);
        }
        problem
    }
}
