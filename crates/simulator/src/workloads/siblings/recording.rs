//! Converts the values, clocks and versions of sibling stores to the types of histories.

use serde_json::Value as Json;
use sibcheck_checkers::history::{
    ClockPool, Data, ReportedClock, Sibling as RecordedSibling, Value, Version as RecordedVersion,
};
use sibcheck_clocks::VectorClock;
use sibcheck_stores::{Stamp, Version};

use super::TaggedValue;

/// The values of a plan as histories record them.
#[derive(Debug)]
pub struct RecordedValues(Vec<Data>);

impl RecordedValues {
    /// Converts the values of a plan.
    pub fn of(values: &[Json]) -> Self {
        Self(values.iter().cloned().map(Data::from).collect())
    }

    /// Converts a value that a store returned.
    pub fn recorded(&self, value: TaggedValue) -> Value {
        let data = value.position.and_then(|at| self.0.get(at as usize));
        Value {
            tag: Some(value.tag),
            data: data.cloned().unwrap_or(Data::NULL),
        }
    }
}

/// Converts a clock for the history.
pub(crate) fn reported(clock: &VectorClock) -> ReportedClock {
    ReportedClock::from_sorted(clock.entries())
}

/// Converts clocks, versions and siblings for the history, in which equal clocks share their entries.
#[derive(Debug)]
pub(crate) struct Reports {
    clocks: ClockPool,
    /// A buffer for the counters of one clock.
    counters: Vec<u64>,
}

/// The capacity of a run's clock pool: about as many clocks as are current at a time.
const CLOCK_POOL_CAPACITY: usize = 1 << 6;

impl Default for Reports {
    fn default() -> Self {
        Self {
            clocks: ClockPool::remembering(CLOCK_POOL_CAPACITY),
            counters: Vec::new(),
        }
    }
}

impl Reports {
    pub(crate) fn clock(&mut self, clock: &VectorClock) -> ReportedClock {
        let entries = clock.entries();
        self.counters.clear();
        self.counters
            .extend(entries.iter().map(|(_, counter)| *counter));
        let names = entries.iter().map(|(name, _)| name.as_str().as_bytes());
        let pooled = self.clocks.clock(names, &self.counters);
        pooled.unwrap_or_else(|| reported(clock))
    }

    /// Converts a version. `with_past` is false for reads, which leave out the past of a dot.
    pub(crate) fn version(&mut self, version: &Version, with_past: bool) -> RecordedVersion {
        match version {
            Version::Clock(clock) => RecordedVersion::Clock(self.clock(clock)),
            Version::Dotted(dotted) => RecordedVersion::Dotted {
                actor: dotted.dot().actor().clone(),
                counter: dotted.dot().counter(),
                past: with_past.then(|| self.clock(dotted.past())),
            },
        }
    }

    pub(crate) fn sibling<S: Stamp>(
        &mut self,
        sibling: &sibcheck_stores::Sibling<TaggedValue, S>,
        values: &RecordedValues,
    ) -> RecordedSibling {
        RecordedSibling {
            value: values.recorded(sibling.value),
            tombstone: sibling.value.position.is_none(),
            version: Some(self.version(&sibling.stamp.version(), false)),
        }
    }
}
