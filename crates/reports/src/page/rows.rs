//! Gives each event of a diagram a height, so that events are in order and no label covers another.
//!
//! The diagram is divided into columns. A label reserves some columns, and some space above and below its event. Each
//! pair of labels that follow each other in a column is a constraint on the distance between their events.

use std::{cmp::Reverse, collections::BTreeMap, ops::Range};

use sibcheck_base::sorting::{Gather as _, Order};
use sibcheck_checkers::history::TimeNs;

/// The kinds of events, in the order in which those of one time are drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EventPhase {
    Arrival,
    Fault,
    State,
    Request,
    Send,
    /// A fault that the events of this instant may have triggered.
    LateFault,
    Names,
}

/// An event: its time, its kind, and a number that tells it from others with the same.
pub(super) type LayoutEvent = (TimeNs, EventPhase, usize);

/// The least distance between two events.
const MIN_DISTANCE: i32 = 4;

/// Events, and what they require of their heights.
#[derive(Default)]
pub(super) struct Rows {
    /// For each event its labels: their columns, and the space that they need above and below it.
    labels: BTreeMap<LayoutEvent, Vec<(Range<usize>, i32, i32)>>,
    distances: Vec<(LayoutEvent, LayoutEvent, i32)>,
}

impl Rows {
    /// Adds an event without a label.
    pub(super) fn add(&mut self, event: LayoutEvent) {
        self.labels.entry(event).or_default();
    }

    /// Adds a label. Those of one event must have different columns.
    pub(super) fn reserve(
        &mut self,
        event: LayoutEvent,
        columns: Range<usize>,
        above: i32,
        below: i32,
    ) {
        self.labels
            .entry(event)
            .or_default()
            .push((columns, above, below));
    }

    /// Requires a distance between two events, if the second is the later one.
    pub(super) fn separate(&mut self, first: LayoutEvent, second: LayoutEvent, distance: i32) {
        self.add(first);
        self.add(second);
        self.distances.push((first, second, distance));
    }

    /// The height of each event, and the bottom of the lowest label. O((events + constraints) · log).
    pub(super) fn solve(self, top: i32) -> (BTreeMap<LayoutEvent, i32>, i32) {
        let events: Vec<LayoutEvent> = self.labels.keys().copied().collect();
        // Position 0 is the top, and the last one the bottom.
        let position = |event: &LayoutEvent| events.partition_point(|other| other <= event);
        let bottom = events.len() + 1;
        let distances = self.distances.iter();
        let mut constraints: Vec<_> = distances
            .map(|(first, second, distance)| (position(first), position(second), *distance))
            .collect();
        constraints.extend((0..bottom).map(|at| (at, at + 1, MIN_DISTANCE)));
        let mut previous: BTreeMap<usize, (usize, i32)> = BTreeMap::new();
        for (at, labels) in (1..).zip(self.labels.into_values()) {
            for (columns, above, below) in labels {
                for column in columns {
                    let (earlier, space) = previous.insert(column, (at, below)).unwrap_or((0, 0));
                    constraints.push((earlier, at, space + above));
                }
            }
        }
        constraints.extend(
            previous
                .into_values()
                .map(|(at, below)| (at, bottom, below)),
        );
        let heights = spread(bottom + 1, constraints);
        let placed = events
            .into_iter()
            .zip(heights[1..].iter().map(|height| top + height));
        (placed.gather(), top + heights[bottom])
    }
}

/// Heights from 0 that keep the distances between positions, with the slack spread evenly.
fn spread(positions: usize, mut constraints: Vec<(usize, usize, i32)>) -> Vec<i32> {
    constraints.retain(|(from, to, _)| from < to);
    // With even distances, the midpoint below is exact.
    for (.., distance) in &mut constraints {
        *distance += *distance % 2;
    }
    constraints.order_by_key(|(_, to, _)| *to);
    let mut highest = vec![0; positions];
    for (from, to, distance) in &constraints {
        highest[*to] = highest[*to].max(highest[*from] + distance);
    }
    let mut lowest = vec![highest.last().copied().unwrap_or(0); positions];
    constraints.order_by_key(|(from, ..)| Reverse(*from));
    for (from, to, distance) in &constraints {
        lowest[*from] = lowest[*from].min(lowest[*to] - distance);
    }
    // The midpoint of two solutions is a solution.
    let both = highest.iter().zip(&lowest);
    both.map(|(high, low)| i32::midpoint(*high, *low)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_labels_that_share_a_column_push_each_other_apart() {
        let event = |at| (at, EventPhase::State, 0);
        let mut rows = Rows::default();
        rows.reserve(event(1), 0..2, 10, 30);
        rows.reserve(event(2), 2..4, 0, 100);
        rows.reserve(event(3), 1..2, 20, 0);
        let (heights, bottom) = rows.solve(0);
        let [first, second, third] = [1, 2, 3].map(|at| heights[&event(at)]);
        assert!(first >= 10 && third - first >= 50, "{heights:?}");
        assert_eq!((second - first, bottom - second), (MIN_DISTANCE, 100));
    }
}
