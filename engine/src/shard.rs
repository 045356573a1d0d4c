//! Shards of a campaign, which several machines run in parallel.

use std::{fmt, ops::Range, str::FromStr};

/// One shard of a campaign, as in `2/3`. Its runs are consecutive, so concatenating the shards gives the campaign in
/// order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    number: u32,
    count: u32,
}

impl Default for Shard {
    fn default() -> Self {
        Self::WHOLE
    }
}

impl Shard {
    /// All runs.
    pub const WHOLE: Self = Self {
        number: 1,
        count: 1,
    };

    /// The number of this shard, from 1.
    pub const fn number(self) -> u32 {
        self.number
    }

    /// The number of shards.
    pub const fn of(self) -> u32 {
        self.count
    }

    /// The range of runs, from 0, that belong to this shard out of `total`.
    pub fn share(self, total: u64) -> Range<u64> {
        let boundary = |number: u32| {
            let runs = u128::from(total) * u128::from(number) / u128::from(self.count);
            u64::try_from(runs).unwrap_or(total)
        };
        boundary(self.number - 1)..boundary(self.number)
    }

    /// The command-line flag for this shard, after a space; empty for [`Shard::WHOLE`].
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
        write!(f, "{}/{}", self.number, self.count)
    }
}

/// The error for text that cannot be parsed as a shard.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid shard; write 1/3 for the first of three")]
pub struct NoShard(String);

impl FromStr for Shard {
    type Err = NoShard;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let numbers = text.split_once('/');
        let numbers =
            numbers.and_then(|(number, count)| Some((number.parse().ok()?, count.parse().ok()?)));
        match numbers {
            Some((number, count)) if (1..=count).contains(&number) => Ok(Self { number, count }),
            _ => Err(NoShard(text.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_partition_the_runs_in_order() {
        for (total, count) in [(10, 3), (3, 3), (2_000, 7), (2, 5), (u64::MAX, 2)] {
            let mut next = 0;
            for number in 1..=count {
                let share = Shard { number, count }.share(total);
                assert_eq!(share.start, next);
                assert!(share.end - share.start <= total / u64::from(count) + 1);
                next = share.end;
            }
            assert_eq!(next, total);
        }
    }

    #[test]
    fn only_valid_shards_parse() {
        let shard: Shard = "2/3".parse().unwrap();
        assert_eq!(shard.flag(), " --shard 2/3");
        assert_eq!("1/1".parse(), Ok(Shard::WHOLE));
        for wrong in ["", "2", "0/3", "4/3", "1/0", "-1/3", "1/3/5"] {
            assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
        }
    }
}
