//! Distributions of message latency.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use sibcheck_base::{names::variants, random::Random, time::Nanos};
use strum::{IntoStaticStr, VariantArray};

/// The distribution of a message's latency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Latency {
    /// Constant.
    Constant {
        /// The latency.
        ns: Nanos,
    },
    /// Uniform between two bounds, both included.
    Uniform {
        /// The minimum.
        min_ns: Nanos,
        /// The maximum.
        max_ns: Nanos,
    },
    /// Exponential, capped at ten times the mean.
    Exponential {
        /// The mean.
        mean_ns: Nanos,
    },
    /// Uniform from zero, with rare outliers that are much longer.
    SeldomLate {
        /// The maximum latency apart from outliers.
        max_ns: Nanos,
        /// The maximum latency of outliers.
        late_ns: Nanos,
        /// The probability of an outlier, in parts per million.
        late_ppm: u32,
    },
}

impl Latency {
    /// Replaces it by that of a local network, if it may be slower.
    pub(super) fn speed_up(&mut self) {
        let fast = Self::Uniform {
            min_ns: Nanos::from_micros(500),
            max_ns: Nanos::from_millis(2),
        };
        if self.longest() > fast.longest() {
            *self = fast;
        }
    }

    /// Draws one latency.
    pub fn draw(self, random: &mut Random) -> Nanos {
        match self {
            Self::Constant { ns } => ns,
            Self::Uniform { min_ns, max_ns } => {
                let width = max_ns.0.saturating_sub(min_ns.0).saturating_add(1);
                min_ns + Nanos(random.below(width))
            }
            Self::Exponential { mean_ns } => random.exponential(mean_ns),
            Self::SeldomLate {
                max_ns,
                late_ns,
                late_ppm,
            } => {
                let late = random.chance_ppm(late_ppm);
                let longest = if late { late_ns } else { max_ns };
                Nanos(random.below(longest.0.saturating_add(1)))
            }
        }
    }

    /// The typical round-trip time.
    pub fn round_trip(self) -> Nanos {
        match self {
            Self::Constant { ns } => ns.times(2),
            Self::Uniform { min_ns, max_ns } => min_ns + max_ns,
            Self::Exponential { mean_ns } => mean_ns.times(2),
            Self::SeldomLate { max_ns, .. } => max_ns,
        }
    }

    /// The maximum latency that can be drawn.
    pub fn longest(self) -> Nanos {
        match self {
            Self::Constant { ns } => ns,
            Self::Uniform { min_ns, max_ns } => max_ns.max(min_ns),
            Self::Exponential { mean_ns } => mean_ns.times(10),
            Self::SeldomLate {
                max_ns, late_ns, ..
            } => max_ns.max(late_ns),
        }
    }

    /// The maximum latency apart from outliers.
    pub fn usually_longest(self) -> Nanos {
        match self {
            Self::SeldomLate { max_ns, .. } => max_ns,
            _ => self.longest(),
        }
    }
}

/// The distribution of latencies around a given mean, as in Maelstrom.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr, VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Distribution {
    /// All latencies equal the mean.
    #[default]
    Constant,
    /// Uniform from zero to twice the mean.
    Uniform,
    /// Exponential: most latencies are short, and a few are long.
    Exponential,
}

/// The error for an unknown distribution name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there is no distribution {0:?}; use constant, uniform or exponential")]
pub struct UnknownDistribution(String);

impl Distribution {
    /// Every distribution.
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Whether this is the default.
    pub fn is_usual(self) -> bool {
        self == Self::default()
    }

    /// The latency distribution of this kind with the given mean.
    pub fn around(self, mean: Nanos) -> Latency {
        match self {
            Self::Constant => Latency::Constant { ns: mean },
            Self::Uniform => Latency::Uniform {
                min_ns: Nanos::ZERO,
                max_ns: mean.times(2),
            },
            Self::Exponential => Latency::Exponential { mean_ns: mean },
        }
    }
}

impl fmt::Display for Distribution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Distribution {
    type Err = UnknownDistribution;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.into_iter().find(|known| known.name() == name);
        found.ok_or_else(|| UnknownDistribution(name.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::Purpose;

    #[test]
    fn latencies_have_the_given_mean_and_distribution() {
        let mean = 100_000;
        for (distribution, above_twice) in [
            (Distribution::Constant, 0..=0),
            (Distribution::Uniform, 0..=0),
            // One in e².
            (Distribution::Exponential, 1_200..=1_500),
        ] {
            let latency = distribution.around(Nanos(mean));
            let mut random = Random::new(1, Purpose::Latency);
            let drawn: Vec<u64> = (0..10_000).map(|_| latency.draw(&mut random).0).collect();
            let average = drawn.iter().sum::<u64>() / 10_000;
            assert!(
                (97_000..=103_000).contains(&average),
                "{distribution}: {average}"
            );
            let late = drawn.iter().filter(|ns| **ns > 2 * mean).count();
            assert!(above_twice.contains(&late), "{distribution}: {late}");
            assert!(drawn.iter().all(|ns| *ns <= latency.longest().0));
            assert_eq!(distribution.name().parse(), Ok(distribution));
        }
        assert!("normal".parse::<Distribution>().is_err());
    }
}
