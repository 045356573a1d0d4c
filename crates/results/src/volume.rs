//! The row on how much data has passed, and on why the search went no further.

use sibcheck_base::numbers::{count, thousands};
use sibcheck_campaign::Volume;
use sibcheck_simulator::{runner::LoadLimit, scenario::backlog::LARGE_VALUES};

use crate::{CoverageRow, RowState, SubjectResult, covers::ENDED_AT_FINDING};

/// The name of the row.
const VOLUME: &str = "volume";

impl SubjectResult {
    /// The row on its volume.
    pub fn volume_row(&self) -> CoverageRow {
        let volume = self.tally.volume;
        if let Some(proof) = &self.proof {
            let plan = &proof.shrunk.plan;
            let mut texts = plan.values.iter().filter_map(|value| value.as_str());
            return if plan.has_backlog() || texts.any(|text| text.len() >= LARGE_VALUES[0]) {
                RowState::Failed.row(VOLUME, "the finding has it")
            } else {
                RowState::NotTested.row(VOLUME, ENDED_AT_FINDING)
            };
        }
        if !self.coverage().has_shared_state() {
            return RowState::DoesNotApply.row(VOLUME, "the nodes have no state to share");
        }
        let state = match (volume.backlog, volume.backlog_limit) {
            (0, None) => RowState::NotRequested,
            (0, Some(_)) => RowState::NotTested,
            _ => RowState::Passed,
        };
        let parts = [
            amounts(volume),
            Some(end_of_backlog(volume).to_owned()),
            end_of_values(volume).map(str::to_owned),
        ];
        state.row(
            VOLUME,
            parts.into_iter().flatten().collect::<Vec<_>>().join("; "),
        )
    }
}

/// The amounts that are worth naming, if any.
fn amounts(volume: Volume) -> Option<String> {
    let keys = (volume.keys > 1).then(|| count(volume.keys, "key"));
    let backlog =
        (volume.backlog > 0).then(|| format!("a backlog of {}", count(volume.backlog, "write")));
    let value = (volume.value_bytes >= 1_000)
        .then(|| format!("a value of {} KB", thousands(volume.value_bytes / 1_000)));
    let all: Vec<_> = [keys, backlog, value].into_iter().flatten().collect();
    (!all.is_empty()).then(|| all.join(", "))
}

const fn end_of_backlog(volume: Volume) -> &'static str {
    match volume.backlog_limit {
        None if volume.backlog == 0 => {
            "no backlog was run: it needs runs of the usual size and number, and a workload whose state grows"
        }
        None => "a longer search with `fuzz` goes up to 100,000 writes",
        Some(LoadLimit::Cost) => "further requests would have cost too much",
        Some(LoadLimit::Timeouts) => "further requests timed out",
        Some(LoadLimit::LineLength) => "messages neared 60 KB, and no node has read a longer line",
        Some(LoadLimit::UnreadLine) => {
            "a backlog made a message of more than 60 KB, at which a node stopped"
        }
        Some(LoadLimit::NoTime) => "--for has left no time for a backlog",
        Some(LoadLimit::NoVerdict) => "a backlog was inconclusive",
    }
}

fn end_of_values(volume: Volume) -> Option<&'static str> {
    Some(match volume.value_limit? {
        LoadLimit::Cost => "a larger value would have cost too much",
        LoadLimit::NoTime => "--for has left no time for a larger value",
        LoadLimit::NoVerdict => "the run with a larger value was inconclusive",
        LoadLimit::Timeouts | LoadLimit::LineLength | LoadLimit::UnreadLine => {
            "a node stopped at a larger value"
        }
    })
}
