//! Parts of a campaign, which several machines make at once.

use std::{fmt, ops::Range, str::FromStr};

/// One part of a campaign, as in `2/3`. Its runs follow each other, so the parts in their order are the campaign in its
/// order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    number: u32,
    of: u32,
}

impl Default for Shard {
    fn default() -> Self {
        Self::WHOLE
    }
}

impl Shard {
    /// All runs.
    pub const WHOLE: Self = Self { number: 1, of: 1 };

    /// Its place among the parts, from 1.
    pub const fn number(self) -> u32 {
        self.number
    }

    /// How many parts there are.
    pub const fn of(self) -> u32 {
        self.of
    }

    /// Which of so many runs belong to it, from 0.
    pub fn share(self, all: u64) -> Range<u64> {
        let until = |number: u32| {
            let runs = u128::from(all) * u128::from(number) / u128::from(self.of);
            u64::try_from(runs).unwrap_or(all)
        };
        until(self.number - 1)..until(self.number)
    }

    /// The flag for it, after a space; nothing for the whole.
    pub fn flag(self) -> String {
        if self == Self::WHOLE {
            String::new()
        } else {
            format!(" --shard {self}")
        }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.of)
    }
}

/// A text that names no part.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is no part of a whole; write 1/3 for the first of three")]
pub struct NoShard(String);

impl FromStr for Shard {
    type Err = NoShard;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let numbers = text.split_once('/');
        let numbers =
            numbers.and_then(|(number, of)| Some((number.parse().ok()?, of.parse().ok()?)));
        match numbers {
            Some((number, of)) if (1..=of).contains(&number) => Ok(Self { number, of }),
            _ => Err(NoShard(text.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_are_the_whole_in_its_order() {
        for (all, of) in [(10, 3), (3, 3), (2_000, 7), (2, 5), (u64::MAX, 2)] {
            let mut next = 0;
            for number in 1..=of {
                let share = Shard { number, of }.share(all);
                assert_eq!(share.start, next);
                assert!(share.end - share.start <= all / u64::from(of) + 1);
                next = share.end;
            }
            assert_eq!(next, all);
        }
    }

    #[test]
    fn only_parts_are_read() {
        let shard: Shard = "2/3".parse().unwrap();
        assert_eq!(shard.flag(), " --shard 2/3");
        assert_eq!("1/1".parse(), Ok(Shard::WHOLE));
        for wrong in ["", "2", "0/3", "4/3", "1/0", "-1/3", "1/3/5"] {
            assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
        }
    }
}
