//! Scenarios: a few steps in the language of the demo's consoles.
//!
//! Users write them in files, and a search runs all [short] ones and a few with a [backlog]. Each step begins when the one before it has ended, and a fault
//! lasts until the step that ends it. A scenario is run as a [`Plan`], so it is checked, shrunk and saved like any other.
//!
//! | file | job |
//! | --- | --- |
//! | `step.rs` | what a line means |
//! | `line.rs`, `commands.rs`, `repeat.rs` | the parser, and the table of commands |
//! | `requests.rs`, `faults.rs` | what a step adds to a plan |
//! | `builder.rs` | the plan of such steps |
//! | `sequence.rs` | the schedule of any fixed sequence of requests: of those steps, of `demands.rs`, and of the experiments on programs |
//! | `text.rs` | the lines of such a plan |

pub mod backlog;
mod builder;
mod commands;
mod demands;
mod faults;
mod line;
mod repeat;
mod requests;
mod sequence;
pub mod short;
mod step;
pub mod sweep;
#[cfg(test)]
mod tests;
mod text;

pub use commands::{COMMANDS, Usage};
pub use demands::{Demand, Denial, demands};
pub use faults::OPEN;
pub use line::{Grammar, words};
pub use requests::Places;
pub use sequence::{Call, Sequence};
pub use step::{Change, Command, Operation, Request, Step, StepError, Target, View};
pub use text::text_of;

use sibcheck_clocks::Actor;

use crate::plans::{Plan, Shape};
use builder::Builder;

/// The extension of a scenario's file.
pub const EXTENSION: &str = "scenario";

/// The most requests of a scenario, and the most bytes of their keys and values. One line can make them all.
const MAX_REQUESTS: u64 = 500_000;
const MAX_BYTES: u64 = 100_000_000;

/// Why a text is no scenario for a subject.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScenarioError {
    /// A line is invalid.
    #[error("line {number}: {error}")]
    Line {
        /// Its number, from 1.
        number: usize,
        /// What is wrong with it.
        error: StepError,
    },
    /// The whole is invalid.
    #[error("{0}")]
    Whole(StepError),
}

/// A scenario that was read for a subject.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// Its plan.
    pub plan: Plan,
    /// The number of the line of each fault of the plan.
    pub fault_lines: Vec<usize>,
    /// The words that the plan has as numbers, since its dialect sends no others.
    pub stand_ins: Vec<(String, i64)>,
}

impl Scenario {
    /// Reads a scenario for a subject with these bounds and nodes. What only a console can do is skipped, so that a session can
    /// be replayed. The seed is that of the nodes' randomness.
    ///
    /// # Errors
    ///
    /// When a line is invalid, or the subject cannot do what it asks.
    pub fn read(
        text: &str,
        shape: &Shape,
        nodes: &[Actor],
        seed: u64,
    ) -> Result<Self, ScenarioError> {
        let mut builder = Builder::new(shape, nodes, seed);
        let grammar = Grammar::of_scenarios(nodes, builder.has_keys());
        let mut fault_lines = Vec::new();
        for (number, line) in (1..).zip(text.lines()) {
            let result = match grammar.read(line) {
                Ok(Some(Command::Step(step))) => builder.add(&step),
                other => other.map(drop),
            };
            result.map_err(|error| ScenarioError::Line { number, error })?;
            fault_lines.resize(builder.faults(), number);
        }
        let (plan, stand_ins) = builder.finish();
        let whole = |what: String| ScenarioError::Whole(StepError::new(what));
        if plan.operations() == 0 {
            return Err(whole(
                "it has no request, so nothing can be checked: add one".to_owned(),
            ));
        }
        plan.validated().map_err(|error| whole(error.to_string()))?;
        Ok(Self {
            plan,
            fault_lines,
            stand_ins,
        })
    }
}
