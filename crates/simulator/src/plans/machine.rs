//! The machine on which the nodes of a program run: its date, its speed, and their environment.

use std::{collections::BTreeMap, fmt, str::FromStr, sync::LazyLock, time::Duration};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use sibcheck_base::secrets;
use sibcheck_base::{
    names::as_text,
    node_clock::{NodeClock, SECOND},
};

use super::{Plan, Time};

/// The number with which plans are saved. It grows when a change of the machine's rules changes what a saved plan does.
pub(super) const REVISION: u32 = 5;

/// The last second of the year 2199. Clocks count nanoseconds in 63 bits.
const MAX_DATE: u64 = 7_258_118_399;

/// The highest bits of a plan's seed choose its speeds. Shrinking mostly changes low bits, and so keeps them.
const SPEED_BITS: u32 = 6;
const OTHER_BITS: u64 = u64::MAX >> SPEED_BITS;

/// Where the two bits for the syncs, the file writes and the local sends are in the seed.
const SPEED_SHIFTS: [u32; 3] = [62, 60, 58];

/// What a program's nodes see of their machine, apart from the plan. The default is that of a new plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Machine {
    /// [`REVISION`], once the plan has been read.
    pub(super) revision: u32,
    /// Whether calls take no time, whatever the seed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub instant_work: bool,
    /// Whether a message that breaks the protocol is rejected or lost where Maelstrom rejects or loses it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub as_maelstrom: bool,
    /// The date at which a run in virtual time begins.
    #[serde(default, with = "as_text")]
    pub date: Date,
    /// The variables of the nodes, if they do not inherit all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub env: Option<Variables>,
}

impl Default for Machine {
    fn default() -> Self {
        Self {
            revision: REVISION,
            instant_work: false,
            as_maelstrom: false,
            date: Date::default(),
            env: None,
        }
    }
}

impl Machine {
    /// The clock of a node at the start of a run.
    pub fn clock(&self, node: u32) -> NodeClock {
        let mut clock = NodeClock::of_node(node);
        clock.jump(
            (self.date.0.cast_signed() - Date::default().0.cast_signed()) * SECOND.cast_signed(),
        );
        clock
    }

    /// How long after the date the nodes of a plan start. Programs that seed a generator from a clock draw anew in each run.
    pub const fn start_time(plan: &Plan) -> Duration {
        Duration::from_nanos((plan.network.seed & OTHER_BITS) % SECOND)
    }

    /// How slow the syncs, the file writes and the local sends of a plan's run are, each from 0 to 3.
    pub fn slowness(&self, plan: &Plan) -> [usize; 3] {
        if self.instant_work {
            return [0; 3];
        }
        SPEED_SHIFTS.map(|shift| (plan.network.seed >> shift & 3) as usize)
    }
}

impl Plan {
    /// Lets only the sends within its nodes take time, and so little that many fit into a busy period.
    pub(super) const fn slow_only_sends(&mut self) {
        const SLOWNESS: u64 = 2;
        self.network.seed = self.network.seed & OTHER_BITS | SLOWNESS << (u64::BITS - SPEED_BITS);
    }

    /// Makes the syncs, the writes and the sends of its nodes at least as slow as those of another plan.
    pub(super) fn slow_down_to(&mut self, other: &Self) {
        for shift in SPEED_SHIFTS {
            let bits = 3 << shift;
            let slowest = (self.network.seed & bits).max(other.network.seed & bits);
            self.network.seed = self.network.seed & !bits | slowest;
        }
    }

    /// A seed with which the work of its nodes takes no time, if it can take any.
    pub(super) fn seed_for_instant_work(&self) -> Option<u64> {
        (self.program.is_some() && self.time == Time::Virtual)
            .then_some(self.network.seed & OTHER_BITS)
    }
}

/// A second between the years 1970 and 2199.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Date(u64);

impl Default for Date {
    fn default() -> Self {
        Self(NodeClock::default().wall(0) / SECOND)
    }
}

const EXPECTED_DATE: &str =
    "expected a date in UTC from 1970 to 2199, as in 2030-01-31 or 2030-01-31T12:00:00Z";

/// The seconds from the start of 1970 to the first use of the real date.
#[expect(
    clippy::disallowed_types,
    reason = "only the real date tells whether ours is to blame, and plans record the one they use"
)]
static NOW: LazyLock<u64> = LazyLock::new(|| {
    let elapsed = std::time::SystemTime::UNIX_EPOCH.elapsed();
    elapsed.unwrap_or_default().as_secs()
});

/// The seconds of a day.
const DAY: u64 = 86_400;

impl Date {
    /// The real date. It stays the same for this process.
    pub fn now() -> Self {
        Self(MAX_DATE.min(*NOW))
    }

    /// The days from the real date on, each at the default time of day. Only the day distinguishes them from the default.
    pub fn coming_days() -> impl Iterator<Item = Self> {
        let first = Self::default().0;
        let passed = Self::now().0.saturating_sub(first).div_ceil(DAY);
        (passed..).map(move |day| Self(MAX_DATE.min(first + day * DAY)))
    }

    /// The days after the default date, each at the same time of day.
    pub fn days_after_default() -> impl Iterator<Item = Self> {
        (1..).map(|day| Self(Self::default().0 + day * DAY))
    }

    /// The date this many seconds after the start of 1970.
    ///
    /// # Errors
    /// If it is after the year 2199.
    fn from_unix_seconds(seconds: u64) -> Result<Self, &'static str> {
        (seconds <= MAX_DATE)
            .then_some(Self(seconds))
            .ok_or(EXPECTED_DATE)
    }
}

impl FromStr for Date {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        ["", "Z", "T00:00:00Z"]
            .iter()
            .find_map(|omitted| format!("{text}{omitted}").parse::<Timestamp>().ok())
            .and_then(|time| u64::try_from(time.as_second()).ok())
            .ok_or(EXPECTED_DATE)
            .and_then(Self::from_unix_seconds)
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Timestamp::from_second(self.0.cast_signed())
            .map_err(|_| fmt::Error)?
            .fmt(f)
    }
}

/// Environment variables, each written as `NAME=VALUE`, or as `NAME` if its value is inherited. A file has no secret's value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Vec<String>")]
pub struct Variables(BTreeMap<String, Option<String>>);

impl Variables {
    /// The values by name.
    pub const fn as_map(&self) -> &BTreeMap<String, Option<String>> {
        &self.0
    }

    /// The same variables, of which the secret ones are inherited.
    #[must_use]
    pub fn without_secrets(&self) -> Self {
        let mut variables = self.clone();
        for (name, value) in &mut variables.0 {
            value.take_if(|value| secrets::is_secret(name, value));
        }
        variables
    }

    /// Gives those that are inherited the values that `declared` has for them.
    pub fn fill_from(&mut self, declared: &Self) {
        for (name, value) in &mut self.0 {
            if value.is_none() {
                *value = declared.0.get(name).cloned().flatten();
            }
        }
    }
}

impl Serialize for Variables {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Vec::from(self.without_secrets()).serialize(serializer)
    }
}

impl TryFrom<Vec<String>> for Variables {
    type Error = &'static str;

    fn try_from(items: Vec<String>) -> Result<Self, Self::Error> {
        let mut variables = BTreeMap::new();
        for item in &items {
            let (name, value) = item
                .split_once('=')
                .map_or((item.as_str(), None), |(name, value)| (name, Some(value)));
            let is_name = name.starts_with(|first: char| !first.is_ascii_digit())
                && name
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
            if !is_name || item.contains(|letter: char| letter == ',' || letter.is_control()) {
                return Err(
                    "expected NAME or NAME=VALUE, as in JAVA_HOME,LANG=C; for a value with a comma or a line break, export the variable and give only its name",
                );
            }
            variables.insert(name.to_owned(), value.map(str::to_owned));
        }
        secrets::learn(&items);
        Ok(Self(variables))
    }
}

impl From<Variables> for Vec<String> {
    fn from(variables: Variables) -> Self {
        let item = |(name, value)| match value {
            Some(value) => format!("{name}={value}"),
            None => name,
        };
        variables.0.into_iter().map(item).collect()
    }
}

impl fmt::Display for Variables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from(self.clone()).join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_may_omit_its_zone_or_its_time() {
        for (text, written) in [
            ("1970-01-01", "1970-01-01T00:00:00Z"),
            ("2030-01-31 12:00:05", "2030-01-31T12:00:05Z"),
            ("2030-01-31T12:00:05.9Z", "2030-01-31T12:00:05Z"),
            ("2030-01-31T12:00:05+00:00", "2030-01-31T12:00:05Z"),
            ("2030-01-31T12:00:05+02:00", "2030-01-31T10:00:05Z"),
            ("2199-12-31T23:59:60Z", "2199-12-31T23:59:59Z"),
        ] {
            assert_eq!(text.parse::<Date>().unwrap().to_string(), written);
        }
        for text in [
            "1969-12-31",
            "2200-01-01",
            "2030-02-30",
            "2030-01-31T12:00:05[Europe/Berlin]",
        ] {
            assert_eq!(text.parse::<Date>(), Err(EXPECTED_DATE), "{text}");
        }
    }
}
