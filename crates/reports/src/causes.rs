//! Names likely causes of a violation that the run shows and its history does not.

use sibcheck_base::numbers::count;
use sibcheck_simulator::{facts::Fact, runner::Run};

/// A sentence for each likely cause that arose in the run of a proof.
pub fn causes(run: &Run) -> impl Iterator<Item = String> {
    run.facts.iter().filter_map(|(fact, times)| match fact {
        Fact::StaleSeqKv => Some(format!(
            "seq-kv returned an old value to {} in this run. That is allowed until the same node writes to some key.",
            count(times, "request")
        )),
        Fact::StaleLwwKv => Some(format!(
            "lww-kv returned an old value to {} in this run. That is always allowed, even for a cas.",
            count(times, "request")
        )),
        Fact::RetriedWrite => Some(format!(
            "clients sent {} twice in this run, after a timeout. A store has to apply each only once.",
            count(times, "write")
        )),
        Fact::Preempted => Some(
            "requests came in bursts in this run, and threads were preempted at their writes. Look for a missing lock.".to_owned(),
        ),
        _ => None,
    })
}
