//! Replays saved scripts on a library.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use sibcheck_base::{files, stopwatch::Stopwatch};
use sibcheck_checkers::{Outcome, outside};
use sibcheck_libraries::{Adapter, Finding, Host, Replay, Script, replay};
use sibcheck_reports::cases::Judged;

use super::{saved::SavedFinding, start, to_failure};
use crate::{
    cli::{Exit, Failure},
    corpus::SCRIPT_FILE,
};

/// Reads a saved script.
pub(in crate::cli) fn read_script(path: &Path) -> Result<Script, Failure> {
    let file = outside::path(path);
    let text = crate::text_file::read_text(path, files::Kind::Plan)
        .map_err(|error| Failure::reading(&error, format!("failed to read {file}: {error}")))?;
    if !Script::is_in(&text) {
        return Err(Failure::usage(format!(
            "{file} is not a script for a library; for other cases, leave --library out"
        )));
    }
    Script::read(&text).map_err(|error| Failure::usage(format!("{file}: {error}")))
}

/// A loaded adapter.
pub(in crate::cli) struct ScriptRunner {
    adapter: Adapter,
    host: Host,
}

impl ScriptRunner {
    pub(in crate::cli) fn new(adapter: Adapter) -> Result<Self, Failure> {
        Ok(Self {
            host: start(&adapter)?,
            adapter,
        })
    }

    /// The verdict on a saved script, with the evidence of a violation.
    pub(in crate::cli) fn judge(
        &mut self,
        path: &Path,
    ) -> Result<(Judged, Option<Finding>), Failure> {
        let result = replay(&mut self.host, &read_script(path)?)
            .map_err(|error| to_failure(&self.adapter, &error))?;
        let (outcome, found, finding) = match result {
            Replay::Passed => (Outcome::Valid, "valid".to_owned(), None),
            Replay::Inconclusive(why) => (Outcome::Unknown, format!("unknown: {why}"), None),
            Replay::Failed(finding) if finding.is_violation() => {
                (Outcome::Violated, finding.headline(), Some(*finding))
            }
            Replay::Failed(finding) => {
                let message = format!("{}: {}\n{finding}", outside::path(path), finding.headline());
                return Err(Failure {
                    exit: Exit::Node,
                    message,
                });
            }
        };
        Ok((
            Judged {
                expected: None,
                found,
                outcome,
                as_expected: outcome == Outcome::Valid,
                evidence: None,
                trace: String::new(),
            },
            finding,
        ))
    }

    /// Shrinks a script if it fails, saves it as a finding with its page and test, and returns the new script's path.
    pub(in crate::cli) fn shrink(
        &mut self,
        path: &Path,
        results: &Path,
        limit: Option<Duration>,
    ) -> Option<PathBuf> {
        let Ok(Replay::Failed(finding)) = replay(&mut self.host, &read_script(path).ok()?) else {
            return None;
        };
        let watch = Stopwatch::start();
        let finding = finding.shrunk(&mut self.host, &|| {
            watch.elapsed() >= limit.unwrap_or(Finding::SHRINK_TIME)
        });
        let saved = SavedFinding::save(results, &self.adapter, 0, finding, &mut self.host).finish();
        Some(saved.folder?.join(SCRIPT_FILE))
    }
}
