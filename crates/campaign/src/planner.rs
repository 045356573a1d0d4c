//! How a subject makes its plans.

use sibcheck_simulator::plans::{Plan, SeededChoices, Shape, generate};

/// The part of a [`Subject`](crate::Subject) that makes plans. It cannot run them, so it is all that a source of plans gets.
pub trait Planner {
    /// The command line that reproduces only the run with this seed and within these bounds.
    fn command_of_run(&self, seed: u64, shape: &Shape) -> String;

    /// The origin of that run's plan. Plans are committed and shared, so it must hold no secret.
    fn origin(&self, seed: u64, shape: &Shape) -> String {
        self.command_of_run(seed, shape)
    }

    /// The plan of the run with this seed and within these bounds.
    fn plan(&self, seed: u64, shape: &Shape) -> Plan {
        generate(
            shape,
            &mut SeededChoices::new(seed),
            self.origin(seed, shape),
        )
    }

    /// Fits the waits of a directed plan to the subject.
    fn fit(&self, _plan: &mut Plan, _shape: &Shape) {}

    /// The next plans that crash a node at a file operation of an earlier run, within these bounds: one, and more as long as
    /// they cost less than `budget`. Given bounds for disk errors, others let such an operation fail.
    fn next_aimed_plans(
        &self,
        _shape: &Shape,
        _of_errors: Option<&Shape>,
        _budget: u64,
    ) -> Vec<Plan> {
        Vec::new()
    }

    /// The types of the messages that its nodes have sent to each other so far, the most frequent first.
    fn message_types(&self) -> Vec<String> {
        Vec::new()
    }

    /// The actions that its nodes have offered so far, each with the position of a node.
    fn offered_actions(&self) -> Vec<(u32, String)> {
        Vec::new()
    }
}
