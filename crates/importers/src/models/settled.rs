//! What later responses say about the order of concurrent changes of a set's element.
//!
//! An addition and a removal that return nothing may be ordered either way, and the response that tells which may come
//! thousands of operations later. Between two changes the element is constant, so an earlier operation can be held to it.

use sibcheck_checkers::history::TimeNs;

/// The invocation and the completion of an operation. One that timed out ends at `TimeNs::MAX`.
pub(super) type Span = (TimeNs, TimeNs);

/// The periods in which an element is constant, after an addition and a removal of which either may have been the last.
/// Its changes are in the order of their invocation, each with whether it adds.
pub(super) fn open_periods(changes: &[(Span, bool)]) -> Vec<Span> {
    let mut periods = Vec::new();
    // The latest completion of a removal, and of an addition.
    let mut ends = [None; 2];
    for (at, ((start, end), adds)) in changes.iter().enumerate() {
        let latest = &mut ends[usize::from(*adds)];
        *latest = Some(*end).max(*latest);
        let next = changes
            .get(at + 1)
            .map_or(TimeNs::MAX, |((next, _), _)| *next);
        if let [Some(removed), Some(added)] = ends
            && removed.min(added) >= *start
            && removed.max(added) < next
        {
            periods.push((removed.max(added), next));
        }
    }
    periods
}

/// The position of the first operation that lies within a period. They are in the order of their invocation.
pub(super) fn first_within<T>(all: &[(Span, T)], (after, before): Span) -> Option<usize> {
    let first = all.partition_point(|((start, _), _)| *start <= after);
    (first..all.len())
        .take_while(|at| all[*at].0.0 < before)
        .find(|at| all[*at].0.1 < before)
}
