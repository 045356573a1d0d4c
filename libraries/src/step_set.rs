//! Sets of updates, each identified by the position of its step.

use std::ops::{BitAnd, BitOr, BitOrAssign, Sub};

use crate::script::MAX_STEPS;

/// A set of steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StepSet([u64; MAX_STEPS / 64]);

impl StepSet {
    pub(crate) fn of(step: usize) -> Self {
        let mut set = Self::default();
        set.0[step / 64] = 1 << (step % 64);
        set
    }

    pub(crate) const fn contains(self, step: usize) -> bool {
        self.0[step / 64] >> (step % 64) & 1 == 1
    }

    pub(crate) fn includes(self, other: Self) -> bool {
        self | other == self
    }

    /// The steps in ascending order.
    pub(crate) fn iter(mut self) -> impl Iterator<Item = usize> {
        std::iter::from_fn(move || {
            let word = self.0.iter().position(|word| *word != 0)?;
            let bit = self.0[word].trailing_zeros();
            self.0[word] ^= 1 << bit;
            Some(word * 64 + bit as usize)
        })
    }
}

impl BitOr for StepSet {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(std::array::from_fn(|word| self.0[word] | other.0[word]))
    }
}

impl BitAnd for StepSet {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(std::array::from_fn(|word| self.0[word] & other.0[word]))
    }
}

impl BitOrAssign for StepSet {
    fn bitor_assign(&mut self, other: Self) {
        *self = *self | other;
    }
}

impl Sub for StepSet {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(std::array::from_fn(|word| self.0[word] & !other.0[word]))
    }
}

impl FromIterator<usize> for StepSet {
    fn from_iter<I: IntoIterator<Item = usize>>(steps: I) -> Self {
        steps
            .into_iter()
            .map(Self::of)
            .fold(Self::default(), BitOr::bitor)
    }
}
