//! The seed and the size of searches, which `.ci/long` sets in the environment. The other test programs of the
//! workspace include this file.
#![allow(dead_code, reason = "no test program needs all of it")]
#![allow(clippy::panic, reason = "a panic fails the test")]

use std::{
    env,
    hash::{DefaultHasher, Hash, Hasher},
    ops::Range,
};

/// The number in an environment variable, if that is set.
pub(crate) fn number(variable: &str) -> Option<u64> {
    let text = env::var(variable).ok()?;
    let Ok(number) = text.parse() else {
        panic!("{variable} must be a whole number, not {text:?}");
    };
    Some(number)
}

/// `SIBCHECK_SEED`, or 0. A test adds it to its fixed seeds.
pub(crate) fn seed() -> u64 {
    number("SIBCHECK_SEED").unwrap_or(0)
}

/// `SIBCHECK_SIZE`, or 100: the size of a search, in percent of the full one.
fn percent() -> u64 {
    let percent = number("SIBCHECK_SIZE").unwrap_or(100);
    assert!(percent > 0, "SIBCHECK_SIZE must be at least 1");
    percent
}

/// How many cases to try, given the number in a full search.
pub(crate) fn size(full: u64) -> u64 {
    (full * percent()).div_ceil(100)
}

/// The seeds to try, given those of a full search with seed 0.
pub(crate) fn seeds(full: Range<u64>) -> Range<u64> {
    let first = seed() + full.start;
    first..first + size(full.end - full.start)
}

/// Whether `SIBCHECK_FULL` is set, with which the ordinary tests make all their runs and try all their cases.
pub(crate) fn is_full() -> bool {
    number("SIBCHECK_FULL").is_some_and(|value| value > 0)
}

/// The effort of an ordinary test: `quick` on each change, and `full` in `.ci/long`.
pub(crate) fn quick_or_full<T>(quick: T, full: T) -> T {
    if is_full() { full } else { quick }
}

/// One of every `step` cases on each change, and all cases in `.ci/long`. `SIBCHECK_SAMPLE` selects which; without it, the first.
///
/// A bug and the correct program that passes the same check are one case. Apart, a check that accuses both would pass.
pub(crate) fn sample<T>(step: usize, cases: impl IntoIterator<Item = T>) -> Vec<T> {
    rotated_sample(
        number("SIBCHECK_SAMPLE").unwrap_or(0),
        quick_or_full(step, 1),
        cases.into_iter().collect(),
    )
}

/// One of every `step` cases, and at least one. Any `step` rotations in a row take all cases.
pub(crate) fn rotated_sample<T>(rotation: u64, step: usize, cases: Vec<T>) -> Vec<T> {
    let step = cases.len().clamp(1, step) as u64;
    (0..)
        .zip(cases)
        .filter(|(position, _)| position % step == rotation % step)
        .map(|(_, case)| case)
        .collect()
}

/// The cases of an enumeration that are tried.
#[derive(Clone, Copy)]
pub(crate) struct Sample {
    seed: u64,
    percent: u64,
}

impl Sample {
    /// Every case.
    pub(crate) const ALL: Self = Self {
        seed: 0,
        percent: 100,
    };

    /// The size says how many cases, and the seed which.
    pub(crate) fn from_env() -> Self {
        Self {
            seed: seed(),
            percent: percent(),
        }
    }

    /// Whether to try the case that this value identifies.
    pub(crate) fn includes(self, case: impl Hash) -> bool {
        let mut hasher = DefaultHasher::new();
        (self.seed, case).hash(&mut hasher);
        hasher.finish() % 100 < self.percent
    }
}
