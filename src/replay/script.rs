//! Replays saved scripts on a library.

use std::path::{Path, PathBuf};

use sibcheck_base::{outside, stopwatch::Stopwatch};
use sibcheck_checkers::Outcome;
use sibcheck_libraries::{Host, Machine, Replay, Script, ScriptFinding, replay};
use sibcheck_results::exit::{Exit, Failure};

use super::Checked;
use crate::{
    corpus::{SCRIPT_FILE, plain_result},
    finding::FindingHandler,
    observer::Observer,
    results::script::SavedFinding,
    subjects::library::{SelectedLibrary, read_script, start, to_failure},
};

/// A loaded adapter.
pub(crate) struct ScriptRunner {
    library: SelectedLibrary,
    host: Host,
}

impl ScriptRunner {
    pub(crate) fn new(library: &SelectedLibrary, observer: &dyn Observer) -> Result<Self, Failure> {
        Ok(Self {
            host: start(&library.adapter, observer)?,
            library: library.clone(),
        })
    }

    fn replay(&mut self, script: &Script) -> Result<Replay, Failure> {
        // An earlier case must not decide this one.
        if self.host.has_thrown() {
            self.host.restart();
        }
        let mut result = replay(&mut self.host, script)
            .map_err(|error| to_failure(&self.library.adapter, &error))?;
        if let Replay::Failed(finding) = &mut result {
            finding.show_objects(&mut self.host);
        }
        Ok(result)
    }

    /// The script with as many repeats as it takes to fail in every replay.
    pub(crate) fn measure(&mut self, script: Script) -> Script {
        script.with_measured_repeats(&mut self.host)
    }

    /// How a script fails, if it does.
    pub(crate) fn failure(&mut self, script: &Script) -> Result<Option<ScriptFinding>, Failure> {
        Ok(match self.replay(script)? {
            Replay::Failed(finding) => Some(*finding),
            Replay::Passed | Replay::Inconclusive(_) => None,
        })
    }

    /// Checks a saved script.
    pub(super) fn check(&mut self, path: &Path) -> Result<Checked, Failure> {
        let plain = |outcome, found| Ok(Checked::new(Ok(plain_result(outcome, found))));
        let finding = match self.replay(&read_script(path)?)? {
            Replay::Passed => return plain(Outcome::Valid, "valid".to_owned()),
            Replay::Inconclusive(why) => return plain(Outcome::Unknown, format!("stale: {why}")),
            Replay::Failed(finding) => *finding,
        };
        let verdict = if finding.is_violation() {
            Ok(plain_result(Outcome::Violated, finding.headline()))
        } else {
            Err(Failure {
                exit: Exit::Node,
                message: format!("{}: {}\n{finding}", outside::path(path), finding.headline()),
            })
        };
        Ok(Checked {
            labels: finding.identity().labels,
            finding: Some(finding),
            ..Checked::new(verdict)
        })
    }

    /// Shrinks a script if it fails, saves it as a finding with its page and test, and returns the new script's path.
    pub(crate) fn shrink(
        &mut self,
        path: &Path,
        results: &Path,
        handler: FindingHandler<'_>,
    ) -> Option<PathBuf> {
        let finding = self.failure(&read_script(path).ok()?).ok()??;
        let watch = Stopwatch::start();
        let finding = finding.shrunk(&mut self.host, &|| {
            watch.elapsed() >= handler.shrink_for.unwrap_or(ScriptFinding::SHRINK_TIME)
                || handler.observer.interrupt().is_raised()
        });
        let saved = SavedFinding::save(
            results,
            &self.library,
            0,
            finding,
            &mut self.host,
            handler.observer,
        )
        .finish();
        Some(saved.folder?.join(SCRIPT_FILE))
    }
}
