//! A proptest strategy for plans, with the same generator and the same shrinking as `check`.

use proptest::{
    prelude::Rng,
    strategy::{NewTree, Strategy, ValueTree},
    test_runner::TestRunner,
};

use super::{Plan, SeededChoices, Shape, ShrinkHints, Shrinker, generate};

/// A proptest strategy for plans within a shape; see [`plans`].
#[derive(Clone, Debug)]
pub struct PlanStrategy {
    shape: Shape,
}

/// Plans within `shape`, for property tests. Failing plans shrink as those of `check` do.
pub fn plans(shape: Shape) -> PlanStrategy {
    PlanStrategy { shape }
}

impl Strategy for PlanStrategy {
    type Tree = PlanTree;
    type Value = Plan;

    fn new_tree(&self, runner: &mut TestRunner) -> NewTree<Self> {
        let seed = runner.rng().next_u64();
        let origin = format!("proptest, seed {seed}");
        let plan = generate(&self.shape, &mut SeededChoices::new(seed), origin);
        Ok(PlanTree {
            shrinker: Shrinker::new(plan, &ShrinkHints::default()),
        })
    }
}

/// A plan that is being shrunk.
#[derive(Clone, Debug)]
pub struct PlanTree {
    shrinker: Shrinker,
}

impl ValueTree for PlanTree {
    type Value = Plan;

    fn current(&self) -> Plan {
        self.shrinker.current().clone()
    }

    fn simplify(&mut self) -> bool {
        // A failed property does not say when its steps ran.
        self.shrinker.accept(&ShrinkHints::default());
        self.shrinker.propose().is_some()
    }

    fn complicate(&mut self) -> bool {
        self.shrinker.propose().is_some()
    }
}
