//! Finds the writes whose versions are above everything in their past.
//!
//! Only direct predecessors are compared: a version that is above another one, which is above its own past, is
//! above that past too. O(edges · entries).

use crate::siblings::invariants::CheckInput;

/// The longest run of successive writes without a row that is followed.
const MAX_WRITES_WITHOUT_ROW: usize = 4;

/// For each write so far, whether its version is above everything in its past. Writes are taken by
/// their numbers, so the past of each comes first.
pub(super) struct AbovePast<'s, 'v, 'h> {
    input: &'s CheckInput<'v, 'h>,
    /// Whether the client's previous write belongs to the past.
    with_previous: bool,
    found: Vec<bool>,
}

impl<'s, 'v, 'h> AbovePast<'s, 'v, 'h> {
    /// Nothing is decided yet.
    pub(super) fn new(input: &'s CheckInput<'v, 'h>, with_previous: bool) -> Self {
        Self {
            input,
            with_previous,
            found: Vec::with_capacity(input.view.writes.len()),
        }
    }

    /// Decides it for the next write.
    pub(super) fn decide_next(&mut self) -> bool {
        let write = self.found.len();
        let is_above = self.input.clocks.has_row(write)
            && self.is_above_past_of(write, write, MAX_WRITES_WITHOUT_ROW);
        self.found.push(is_above);
        is_above
    }

    /// True when the version of `upper` is above everything in the past of `write`.
    fn is_above_past_of(&self, upper: usize, write: usize, depth: usize) -> bool {
        let view = self.input.view;
        let previous = if self.with_previous {
            view.writes[write].previous()
        } else {
            None
        };
        let covered = view.edges(write).iter().map(|edge| edge.lower());
        let mut past = covered.chain(previous);
        past.all(|lower| self.is_above(upper, lower, depth))
    }

    /// True when the version of `upper` is above that of `lower` and above everything in the past of `lower`.
    fn is_above(&self, upper: usize, lower: usize, depth: usize) -> bool {
        let clocks = self.input.clocks;
        if clocks.has_row(lower) {
            let is_decided = self.found.get(lower).is_some_and(|found| *found);
            return is_decided && clocks.is_built_on(upper, lower);
        }
        depth > 0
            && clocks.holds_dot(upper, lower)
            && self.is_above_past_of(upper, lower, depth - 1)
    }
}
