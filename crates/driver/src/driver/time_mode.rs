//! The three time modes in which nodes can run.

use std::time::{Duration, Instant};

use sibcheck_process::now;
use sibcheck_simulator::plans::{Plan, Time};

use super::virtual_time::VirtualTime;

/// The time mode of a run, with its state.
pub(super) enum TimeMode {
    /// Nodes run until they are idle; their clocks are the machine's.
    Lockstep,
    /// Nodes are on simulated clocks.
    Virtual(VirtualTime),
    /// Nodes run freely. Holds the time at which the clients began, once they have.
    Real(Option<Instant>),
}

impl TimeMode {
    pub(super) fn of(plan: &Plan) -> Self {
        match plan.time {
            Time::Lockstep => Self::Lockstep,
            Time::Virtual => Self::Virtual(VirtualTime::new(plan)),
            Time::Real => Self::Real(None),
        }
    }

    pub(super) fn is_lockstep(&self) -> bool {
        matches!(self, Self::Lockstep)
    }

    pub(super) fn is_real(&self) -> bool {
        matches!(self, Self::Real(_))
    }

    /// The time on the run's clock. It stands still in lockstep, and in real time until the clients begin.
    pub(super) fn now(&self) -> Duration {
        match self {
            Self::Virtual(time) => time.now,
            Self::Real(Some(began)) => now() - *began,
            Self::Lockstep | Self::Real(None) => Duration::ZERO,
        }
    }

    /// When the clients began, if the run takes place in real time.
    pub(super) fn began(&self) -> Option<Instant> {
        match self {
            Self::Real(began) => *began,
            _ => None,
        }
    }

    /// Records that the clients begin now.
    pub(super) fn begin(&mut self) {
        match self {
            Self::Lockstep => {}
            Self::Virtual(time) => time.begin(),
            Self::Real(began) => *began = Some(now()),
        }
    }

    pub(super) fn simulated(&self) -> Option<&VirtualTime> {
        match self {
            Self::Virtual(time) => Some(time),
            _ => None,
        }
    }

    pub(super) fn simulated_mut(&mut self) -> Option<&mut VirtualTime> {
        match self {
            Self::Virtual(time) => Some(time),
            _ => None,
        }
    }
}
