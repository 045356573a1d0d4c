//! Names likely causes of a violation that the run shows and its history does not.

use crate::words::count;
use sibcheck_campaign::PREEMPTED_RUNS;
use sibcheck_programs::services::{STALE_LWW_KV, STALE_SEQ_KV};
use sibcheck_simulator::runner::{RETRIED_WRITES, Run};

/// A sentence for each likely cause that arose in the run of a proof.
pub fn causes(run: &Run) -> impl Iterator<Item = String> {
    run.situations.iter().filter_map(|&(situation, times)| match situation {
        STALE_SEQ_KV => Some(format!(
            "seq-kv returned an old value to {} in this run. That is allowed until the same node writes to some key.",
            count(times, "request")
        )),
        STALE_LWW_KV => Some(format!(
            "lww-kv returned an old value to {} in this run. That is always allowed, even for a cas.",
            count(times, "request")
        )),
        RETRIED_WRITES => Some(format!(
            "clients sent {} twice in this run, after a timeout. A store has to apply each only once.",
            count(times, "write")
        )),
        PREEMPTED_RUNS => Some(
            "requests came in bursts in this run, and threads were preempted at their writes. Look for a missing lock.".to_owned(),
        ),
        _ => None,
    })
}
