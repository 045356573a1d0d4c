//! A node's load: how much work it had, and how large its data became.

use serde::{Deserialize, Serialize};

/// A number, and how several of its kind combine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Amount {
    /// A count. Several of them, from different nodes, incarnations and runs, are added up.
    Sum(u64),
    /// A maximum. Several of them combine to the largest.
    Most(u64),
}

impl Amount {
    /// The number.
    pub const fn number(self) -> u64 {
        match self {
            Self::Sum(number) | Self::Most(number) => number,
        }
    }

    /// Combines both. They should be of the same kind; if not, the kind of `self` is used.
    #[must_use]
    pub fn with(self, other: Self) -> Self {
        match self {
            Self::Sum(number) => Self::Sum(number.saturating_add(other.number())),
            Self::Most(number) => Self::Most(number.max(other.number())),
        }
    }
}

/// Amounts by name, in the order in which the names first appeared.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(String, Amount)>")]
pub struct Load(Vec<(&'static str, Amount)>);

/// The names are kept for as long as the process runs: they are few.
impl From<Vec<(String, Amount)>> for Load {
    fn from(read: Vec<(String, Amount)>) -> Self {
        let kept = read
            .into_iter()
            .map(|(name, amount)| (&*name.leak(), amount));
        Self(kept.collect())
    }
}

impl Load {
    /// A load of these amounts. Each name may occur once only.
    pub const fn of(amounts: Vec<(&'static str, Amount)>) -> Self {
        Self(amounts)
    }

    /// Every name with its amount.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, Amount)> + '_ {
        self.0.iter().copied()
    }

    /// The number with this name, or 0 if there is none.
    pub fn number(&self, name: &str) -> u64 {
        let found = self.0.iter().find(|(known, _)| *known == name);
        found.map_or(0, |(_, amount)| amount.number())
    }

    /// Combines another load into this one. O(names) if both have the same order.
    pub fn add(&mut self, other: &Self) {
        for (position, (name, amount)) in other.iter().enumerate() {
            let same = |(known, _): &(&'static str, Amount)| *known == name;
            let place = match self.0.get(position) {
                Some(here) if same(here) => Some(position),
                _ => self.0.iter().position(same),
            };
            match place {
                Some(place) => self.0[place].1 = self.0[place].1.with(amount),
                None => self.0.push((name, amount)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_are_added_up_and_maxima_are_not() {
        let one = Load::of(vec![
            ("messages", Amount::Sum(3)),
            ("longest", Amount::Most(7)),
        ]);
        let mut all = Load::of(vec![("longest", Amount::Most(5))]);
        for _ in 0..2 {
            all.add(&one);
        }
        assert_eq!(
            (
                all.number("messages"),
                all.number("longest"),
                all.number("other")
            ),
            (6, 7, 0)
        );
    }
}
