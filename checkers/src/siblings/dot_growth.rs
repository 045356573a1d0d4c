//! Checks that the counters of each coordinator's dots grow.

use crate::{history::TimeNs, siblings::pending::Pending};

/// The largest counters so far, while the writes of a key are taken in the order of invocation.
/// O(log of the writes in progress) for each write.
pub(crate) struct DotGrowth {
    pending: Pending<(usize, Dot)>,
    /// For each actor its largest counter that was acknowledged, and the write that has it.
    largest: Vec<Option<(u32, usize)>>,
}

/// The number of an actor, and a counter.
type Dot = (u32, u32);

impl DotGrowth {
    /// Before the first write. Actors have numbers below `actors`.
    pub(crate) fn new(actors: usize) -> Self {
        Self {
            pending: Pending::default(),
            largest: vec![None; actors],
        }
    }

    /// Takes the next write whose acknowledgement reported a dot, with its invocation and
    /// completion. Returns a write that was acknowledged before this one was invoked, although its
    /// counter is not smaller.
    pub(crate) fn take(
        &mut self,
        write: usize,
        (invoked, completed): (TimeNs, TimeNs),
        dot: Dot,
    ) -> Option<usize> {
        while let Some((earlier, (actor, counter))) = self.pending.over_before(invoked) {
            let largest = &mut self.largest[actor as usize];
            *largest = (*largest).max(Some((counter, earlier)));
        }
        self.pending.push(completed, (write, dot));
        let (actor, counter) = dot;
        let (_, earlier) = self.largest[actor as usize].filter(|(most, _)| *most >= counter)?;
        Some(earlier)
    }
}
