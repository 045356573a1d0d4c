//! The kind of time in which a program runs, as given or as it needs.

use std::{fmt, str::FromStr, time::Duration};

use sibcheck_base::time::nanos;
use sibcheck_programs::driver::PERIODS;
use sibcheck_simulator::{plans::Time, simulation::Nanos};

/// The name for choosing the kind of time automatically.
const AUTO: &str = "auto";

/// The value of `--time`; `None` for `auto`.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct GivenTime(pub(super) Option<Time>);

impl fmt::Display for GivenTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.map_or(AUTO, Time::name))
    }
}

impl FromStr for GivenTime {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, Self::Err> {
        if given == AUTO {
            return Ok(Self(None));
        }
        let known =
            |_| format!("there is no {given:?} time; it is auto, lockstep, virtual or real");
        given.parse().map(|time| Self(Some(time))).map_err(known)
    }
}

/// The value of `--period`: the time between actions that nodes start by themselves.
#[derive(Clone, Copy, Debug)]
pub(super) struct GivenPeriod(pub(super) Nanos);

impl FromStr for GivenPeriod {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, Self::Err> {
        let period = Nanos(nanos(duration(given)?));
        let [shortest, longest] = PERIODS;
        if period < shortest || period > longest {
            return Err("it is from 1ms to 30s".to_owned());
        }
        Ok(Self(period))
    }
}

/// A part of a run, in its own time.
#[derive(Clone, Copy, Debug)]
pub(super) struct GivenSpan(pub(super) Duration);

impl FromStr for GivenSpan {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, Self::Err> {
        let span = duration(given)?;
        if span < Duration::from_millis(10) || span > Duration::from_mins(20) {
            return Err("it is from 10ms to 20m".to_owned());
        }
        Ok(Self(span))
    }
}

/// Parses a time with its unit, which Maelstrom's options leave out.
fn duration(given: &str) -> Result<Duration, String> {
    humantime::parse_duration(given).map_err(|error| match given.parse::<u64>() {
        Ok(number) => format!("it needs a unit, as in {number}ms or {number}s"),
        Err(_) => error.to_string(),
    })
}
