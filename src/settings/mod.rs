//! The path from options to plans, which all commands and [`Check`](crate::testing::Check) share.
//!
//! ```text
//! flags, sibcheck.toml ──▶ Profile ──▶ Probes ──▶ Facts ──▶ Settings ──▶ plans
//! ```
//!
//! Only [`Probes`] and its experiments start a program. Every other step is a pure function of the one before. The
//! `Shape` that bounds the plans is built once, from the profile. Probes enter what they measure, and rules what they infer.

mod bounds;
mod draft;
mod exclusions;
mod experiments;
mod facts;
mod options;
mod probes;
mod resolved;
mod row;
mod rules;
mod scenario;
mod servers;
mod table;
mod validation;
pub(crate) mod values;

pub(crate) use bounds::store_bounds;
pub(crate) use draft::{DialectDoubt, PreparedProgram};
pub(crate) use exclusions::PlanScope;
pub(crate) use facts::{Fact, Topic};
pub(crate) use options::{FaultChanges, NamedDialect, Period, Profile, StartDate, TimeMode};
pub(crate) use probes::Probes;
pub(crate) use resolved::Settings;
pub(crate) use row::{Form, Row, Scope};
pub(crate) use rules::{DATE_RULE, Rule};
pub(crate) use sibcheck_importers::verify::ClaimOrLevel;
pub(crate) use table::{FAULTS, HEADINGS, Options, ROWS};
pub(crate) use validation::has_free_values;

use sibcheck_campaign::{Breach, RunError};

/// Why there are no settings.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SettingsError {
    /// The options contradict each other or the subject.
    #[error("{0}")]
    Usage(String),
    /// This machine cannot do what they ask for.
    #[error("{0}")]
    Machine(String),
    /// The program failed before its dialect was known.
    #[error("{0}")]
    Failed(Breach),
    /// A first run says nothing about the program.
    #[error("{0}")]
    Run(RunError),
}

/// Returns a usage error with this message if the condition holds.
macro_rules! refuse {
    ($condition:expr, $($message:tt)+) => {
        if $condition {
            return Err($crate::settings::SettingsError::Usage(format!($($message)+)));
        }
    };
}
use refuse;
