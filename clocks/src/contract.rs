//! Tests any vector clock type against the laws of causality.
//!
//! Implement [`Clock`] for your type. A [`Script`] lets a few replicas increment and merge their clocks, and [`check`]
//! compares every clock that arises with every other one. The result must follow from the events that they have seen.
//! That implies that merging is commutative, associative and idempotent, and gives the least upper bound.
//!
//! ```
//! use std::cmp::Ordering;
//! use sibcheck_clocks::contract::{self, Clock};
//!
//! #[derive(Clone, Debug)]
//! struct Counters([u64; contract::ACTORS]);
//!
//! impl Clock for Counters {
//!     fn new() -> Self {
//!         Self([0; contract::ACTORS])
//!     }
//!     fn increment(&mut self, actor: usize) {
//!         self.0[actor] += 1;
//!     }
//!     fn merge(&mut self, other: &Self) {
//!         self.0 = std::array::from_fn(|actor| self.0[actor].max(other.0[actor]));
//!     }
//!     fn compare(&self, other: &Self) -> Option<Ordering> {
//!         // Wrong: arrays compare lexicographically, so no clocks are concurrent.
//!         self.0.partial_cmp(&other.0)
//!     }
//! }
//!
//! let failure = contract::check::<Counters>(&b"any bytes are a script"[..].into()).unwrap_err();
//! assert!(failure.to_string().contains("but they are concurrent"));
//! ```

use std::{cmp::Ordering, fmt::Debug};

/// The number of actors. Each has a replica.
pub const ACTORS: usize = 4;

/// The most steps of a script.
const MAX_STEPS: usize = 32;

/// The length of a run of increments, which overflows a counter of one byte.
const MANY: u64 = 256;

/// A vector clock under test.
pub trait Clock: Clone + Debug {
    /// The clock that has seen no event.
    fn new() -> Self;

    /// Adds the next event of an actor, which is below [`ACTORS`], or below the number that `Library::clock` gets.
    fn increment(&mut self, actor: usize);

    /// Adds all events that `other` has seen.
    fn merge(&mut self, other: &Self);

    /// `Less` if this clock happened before `other`, and `None` if they are concurrent.
    fn compare(&self, other: &Self) -> Option<Ordering>;

    /// Builds a clock from a counter for each actor, including zeros, as a decoder does. By default this is not tested.
    fn from_counters(_counters: &[u64]) -> Option<Self> {
        None
    }

    /// Serializes the clock. Only `Library::clock` tests this, and by default it does not.
    fn save(&self) -> Option<Vec<u8>> {
        None
    }

    /// The clock that [`Clock::save`] has serialized.
    fn load(_saved: &[u8]) -> Option<Self> {
        None
    }
}

/// A sequence of operations on clocks. Any bytes convert into one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script(Vec<ClockStep>);

/// An operation on the clock of the replica with the first number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClockStep {
    Increment(usize, u64),
    Merge(usize, usize),
    Decode(usize),
}

impl From<&[u8]> for Script {
    fn from(bytes: &[u8]) -> Self {
        let steps = bytes.iter().take(MAX_STEPS).map(|byte| {
            let byte = usize::from(*byte);
            let replica = byte % ACTORS;
            let other = byte / ACTORS % ACTORS;
            match byte / ACTORS / ACTORS {
                0..=6 => ClockStep::Increment(replica, 1),
                7..=13 => ClockStep::Merge(replica, other),
                14 => ClockStep::Decode(replica),
                _ => ClockStep::Increment(replica, MANY),
            }
        });
        Self(steps.collect())
    }
}

/// A shrunk script that breaks a law, with the clock after each step.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Counterexample(String);

/// Runs a script on a clock type. O(steps²) comparisons.
///
/// # Errors
///
/// When two clocks compare differently from the events that they have seen.
pub fn check<C: Clock>(script: &Script) -> Result<(), Counterexample> {
    let Err(mut smallest) = run::<C>(&script.0) else {
        return Ok(());
    };
    let mut steps = script.0.clone();
    let failing = |steps: Vec<ClockStep>| Some((run::<C>(&steps).err()?, steps));
    while let Some((failure, shorter)) = simplifications(&steps).find_map(failing) {
        (steps, smallest) = (shorter, failure);
    }
    Err(smallest)
}

/// The body of a fuzz target: `fuzz_target!(|data: &[u8]| contract::fuzz::<MyClock>(data));`.
///
/// # Panics
///
/// With the counterexample, if [`check`] finds one.
#[expect(clippy::panic, reason = "a panic is how a fuzz target reports")]
pub fn fuzz<C: Clock>(data: &[u8]) {
    if let Err(counterexample) = check::<C>(&data.into()) {
        panic!("{counterexample}");
    }
}

/// A proptest strategy for scripts.
#[cfg(any(test, feature = "proptest"))]
pub fn scripts() -> impl proptest::strategy::Strategy<Value = Script> {
    use proptest::prelude::*;

    proptest::collection::vec(any::<u8>(), 0..=MAX_STEPS).prop_map(|bytes| Script::from(&*bytes))
}

/// The scripts without one step, or with one increment in place of many.
fn simplifications(steps: &[ClockStep]) -> impl Iterator<Item = Vec<ClockStep>> + use<> {
    let steps = steps.to_vec();
    (0..steps.len()).flat_map(move |at| {
        let with = |step: &[ClockStep]| [&steps[..at], step, &steps[at + 1..]].concat();
        let once = match steps[at] {
            ClockStep::Increment(replica, MANY) => Some(with(&[ClockStep::Increment(replica, 1)])),
            _ => None,
        };
        [with(&[])].into_iter().chain(once)
    })
}

/// A clock, the step that made it, and how many events of each actor it has seen.
struct TrackedClock<C> {
    clock: C,
    origin: String,
    seen: [u64; ACTORS],
}

fn run<C: Clock>(steps: &[ClockStep]) -> Result<(), Counterexample> {
    let mut versions = vec![TrackedClock {
        clock: C::new(),
        origin: "new()".to_owned(),
        seen: [0; ACTORS],
    }];
    // The latest version of each replica.
    let mut latest = [0; ACTORS];
    compare_last(&versions)?;
    for step in steps {
        let (ClockStep::Increment(replica, _)
        | ClockStep::Merge(replica, _)
        | ClockStep::Decode(replica)) = *step;
        let old = latest[replica];
        let mut clock = versions[old].clock.clone();
        let mut seen = versions[old].seen;
        let origin = match *step {
            ClockStep::Increment(actor, times) => {
                (0..times).for_each(|_| clock.increment(actor));
                seen[actor] += times;
                let often = if times > 1 {
                    format!(", {times} times")
                } else {
                    String::new()
                };
                format!("v{old}.increment({actor}){often}")
            }
            ClockStep::Merge(_, other) => {
                let theirs = &versions[latest[other]];
                clock.merge(&theirs.clock);
                seen = std::array::from_fn(|actor| seen[actor].max(theirs.seen[actor]));
                format!("v{old}.merge(v{})", latest[other])
            }
            ClockStep::Decode(_) => {
                let Some(decoded) = C::from_counters(&seen) else {
                    continue;
                };
                clock = decoded;
                format!("from_counters({seen:?})")
            }
        };
        latest[replica] = versions.len();
        versions.push(TrackedClock {
            clock,
            origin,
            seen,
        });
        compare_last(&versions)?;
    }
    Ok(())
}

/// Compares the last version with every one, in both directions.
fn compare_last<C: Clock>(versions: &[TrackedClock<C>]) -> Result<(), Counterexample> {
    let last = versions.len() - 1;
    for (left, right) in (0..=last).flat_map(|other| [(last, other), (other, last)]) {
        let a = &versions[left];
        let b = &versions[right];
        let includes = |a: &TrackedClock<C>, b: &TrackedClock<C>| {
            a.seen.iter().zip(b.seen).all(|(a, b)| *a >= b)
        };
        let (expected, truth) = match (includes(a, b), includes(b, a)) {
            (true, true) => (Some(Ordering::Equal), "they have seen the same events"),
            (true, false) => (
                Some(Ordering::Greater),
                "the second happened before the first",
            ),
            (false, true) => (Some(Ordering::Less), "the first happened before the second"),
            (false, false) => (None, "they are concurrent"),
        };
        let found = a.clock.compare(&b.clock);
        if found != expected {
            let lines = versions.iter().enumerate();
            let lines = lines
                .map(|(at, version)| format!("v{at} = {}: {:?}", version.origin, version.clock));
            let verdict = format!("v{left}.compare(v{right}) is {found:?}, but {truth}");
            return Err(Counterexample(
                lines.chain([verdict]).collect::<Vec<_>>().join("\n"),
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{Causality, VectorClock};

    impl Clock for VectorClock {
        fn new() -> Self {
            Self::new()
        }
        fn increment(&mut self, actor: usize) {
            *self = Self::increment(self, &actor.to_string().into()).unwrap();
        }
        fn merge(&mut self, other: &Self) {
            *self = Self::merge(self, other);
        }
        fn compare(&self, other: &Self) -> Option<Ordering> {
            match Self::compare(self, other) {
                Causality::Equal => Some(Ordering::Equal),
                Causality::Before => Some(Ordering::Less),
                Causality::After => Some(Ordering::Greater),
                Causality::Concurrent => None,
            }
        }
        fn from_counters(counters: &[u64]) -> Option<Self> {
            let entries = counters.iter().enumerate();
            Self::from_entries(entries.map(|(actor, count)| (actor.to_string().into(), *count)))
                .ok()
        }
    }

    /// Has counters of one byte, and may add them in a merge.
    #[derive(Clone, Debug)]
    struct Bytes<const ADDS: bool>([u8; ACTORS]);

    impl<const ADDS: bool> Clock for Bytes<ADDS> {
        fn new() -> Self {
            Self([0; ACTORS])
        }
        fn increment(&mut self, actor: usize) {
            self.0[actor] = self.0[actor].wrapping_add(1);
        }
        fn merge(&mut self, other: &Self) {
            let join = if ADDS { u8::wrapping_add } else { u8::max };
            self.0 = std::array::from_fn(|actor| join(self.0[actor], other.0[actor]));
        }
        fn compare(&self, other: &Self) -> Option<Ordering> {
            let orders = self.0.iter().zip(&other.0).map(|(a, b)| a.cmp(b));
            let mut unequal = orders.filter(|order| order.is_ne());
            let first = unequal.next().unwrap_or(Ordering::Equal);
            unequal.all(|order| order == first).then_some(first)
        }
    }

    proptest! {
        #![proptest_config(crate::property_tests::drawing(64))]

        #[test]
        fn vector_clocks_keep_the_contract(script in scripts()) {
            prop_assert_eq!(check::<VectorClock>(&script), Ok(()));
        }
    }

    #[test]
    fn counterexamples_are_shrunk() {
        let script = Script::from(&[0, 1, 2, 113, 3, 113, 241, 2][..]);
        assert_eq!(
            check::<Bytes<false>>(&script).unwrap_err().to_string(),
            "v0 = new(): Bytes([0, 0, 0, 0])\n\
             v1 = v0.increment(1), 256 times: Bytes([0, 0, 0, 0])\n\
             v1.compare(v0) is Some(Equal), but the second happened before the first"
        );
        let added = check::<Bytes<true>>(&Script(script.0[..6].to_vec()))
            .unwrap_err()
            .to_string();
        assert!(
            added.ends_with("v3.compare(v1) is Some(Greater), but they have seen the same events"),
            "{added}"
        );
    }
}
