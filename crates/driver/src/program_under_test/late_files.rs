//! Notices a program that keeps its state only after many writes, or after a long time.
//!
//! The probe of persistence is short. If it has found none, every later run is watched for a file that the probe has not seen
//! change. The probe is then repeated with as many writes and as much time as that run has had.

use std::{collections::BTreeSet, path::PathBuf};

use sibcheck_base::registry::lock;
use sibcheck_campaign::CheckedRun;
use sibcheck_simulator::{plans::Shape, scenario::backlog::writes_and_restart, simulation::Nanos};

use super::{ProgramUnderTest, experiments::observe};
use crate::driver::{FileEvidence, Inconclusive};

/// How often the probe is repeated at most. A logger may give each of its files a new name.
const MAX_REPEATS: u32 = 3;

/// The longest rest of such a probe.
const MAX_REST: Nanos = Nanos::from_millis(1_800_000);

/// The files of a program that has not been seen to persist its state.
#[derive(Debug, Default)]
pub(super) struct LateFiles {
    /// The files that a probe has seen change, or that have caused one.
    known: BTreeSet<PathBuf>,
    /// The number of writes and the length of the smallest run that has changed others, and these files.
    smallest: Option<(usize, Nanos, BTreeSet<PathBuf>)>,
    repeats: u32,
}

impl ProgramUnderTest {
    /// Begins to watch its runs, after a probe in which these files have changed.
    pub(super) fn watch_for_other_files(&self, known: BTreeSet<PathBuf>) {
        *lock(&self.late_files) = Some(LateFiles {
            known,
            ..LateFiles::default()
        });
    }

    /// Whether its runs are watched.
    pub(super) fn watches_for_files(&self) -> bool {
        lock(&self.late_files)
            .as_ref()
            .is_some_and(|files| files.repeats < MAX_REPEATS)
    }

    /// Notes the files that a run has changed.
    pub(super) fn note_changed_files(&self, run: &CheckedRun, changed: &BTreeSet<PathBuf>) {
        if let Some(files) = &mut *lock(&self.late_files)
            && !changed.is_subset(&files.known)
        {
            let writes = run
                .operations()
                .filter(|operation| operation.is_write)
                .count();
            let length = run.operations().last().map_or(0, |last| last.invoked);
            let own = (writes, Nanos(length), changed.clone());
            files.smallest = files.smallest.take().into_iter().chain([own]).min();
        }
    }

    /// Repeats the probe if a run has changed a new file, and returns whether the program then tries to keep its state.
    ///
    /// # Errors
    ///
    /// When that probe did not get as far as an answer.
    pub fn persists_late(&self, shape: &Shape) -> Result<bool, Inconclusive> {
        let smallest = lock(&self.late_files).as_mut().and_then(|files| {
            let (writes, length, changed) = files.smallest.take()?;
            files.known.extend(changed);
            files.repeats += 1;
            writes_and_restart(shape, writes.try_into().ok()?, length.min(MAX_REST))
        });
        let Some(plan) = smallest else {
            return Ok(false);
        };
        let (observed, facts) = observe(self, &plan, true)?;
        let faults = &observed.run.record.faults;
        if facts.file_evidence == FileEvidence::Persisted {
            Ok(true)
        } else if faults.iter().all(|fault| fault.began.is_none()) {
            Err(Inconclusive::NodeFailure)
        } else {
            Ok(false)
        }
    }
}
