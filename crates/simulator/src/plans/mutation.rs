//! Changes a plan for a search, so that its faults meet another interleaving.
//!
//! The faults stay as they are, and no client takes longer. So a correct store passes the changed plan, too. Keeping the
//! beginning of the run instead, and changing its later faults, finds bugs later than new plans do.
//!
//! Only `fuzz --mutate` uses it, on the plans of its pool. That is off by default, since it does not find the planted bugs
//! sooner.

use super::{Plan, faults::shuffled};
use crate::{
    choices::{Choices, SeededChoices, narrow},
    simulation::Purpose,
    workloads::Dialect,
};

/// Draws the latencies and losses of a plan anew, shuffles the pauses of each client, and moves it to other nodes.
pub fn mutate(plan: &mut Plan, seed: u64) {
    let choices = &mut SeededChoices::new(seed);
    plan.network.seed = choices.below(Purpose::Shape, u64::MAX);
    // Clients of Maelstrom's workloads stay at their nodes.
    let may_move = !plan
        .program
        .as_ref()
        .is_some_and(Dialect::is_maelstrom_workload);
    for steps in &mut plan.clients {
        // Scenarios choose the time and the node of a client's first step.
        let later = steps.get_mut(1..).unwrap_or_default();
        let order = shuffled(narrow(later.len() as u64), choices);
        let pauses: Vec<_> = order
            .iter()
            .map(|at| later[*at as usize].think_ns)
            .collect();
        let offset = narrow(choices.below(Purpose::Shape, plan.nodes.into())) * u32::from(may_move);
        for (step, pause) in later.iter_mut().zip(pauses) {
            (step.think_ns, step.node) = (pause, (step.node + offset) % plan.nodes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plans::{PlanStep, Shape, generate};

    #[test]
    fn timing_changes_but_faults_and_lengths_do_not() {
        let shape = Shape::of_program(Dialect::Dvv, 3);
        let length = |steps: &Vec<PlanStep>| steps.iter().map(|step| step.think_ns.0).sum::<u64>();
        for seed in 0..20 {
            let drawn = generate(&shape, &mut SeededChoices::new(seed), String::new());
            let mut plan = drawn.clone();
            mutate(&mut plan, seed + 1);
            plan.validated().unwrap();
            assert_ne!(plan.clients, drawn.clients);
            assert_ne!(plan.network, drawn.network);
            assert_eq!(plan.faults, drawn.faults);
            assert!(
                plan.clients
                    .iter()
                    .map(length)
                    .eq(drawn.clients.iter().map(length))
            );
        }
    }
}
