//! Shapes the writes of a program's plan, so that what an outage has lost still shows at its end.

use super::{
    DataKind, Plan, Shape, rotation::in_order_of_time, validation::MAX_PLAN_KEYS, vocabulary,
};
use crate::{
    choices::narrow,
    simulation::FaultName::{Crash, PowerLoss, Stop},
    workloads::{Schema as _, with_schema},
};

/// The writes whose numbers are powers of this get a key of their own. So there are few such keys, of all ages.
const COLD_KEY_BASE: u64 = 3;

/// One in so many values has so many bytes: more than a sector, and more than a page. A shorter record is seldom torn.
const LONG_VALUES: [(usize, u32); 2] = [(8, 600), (44, 4_200)];

/// Adds keys that are written only once if nodes may go down, and long values if they may lose power.
pub(super) fn expose_losses(plan: &mut Plan, shape: &Shape) {
    let Some(dialect) = &shape.program else {
        return;
    };
    let allows = |fault| shape.faults.contains(&fault);
    // A transaction cannot be moved to one key.
    if dialect.has_keys()
        && !shape.has_transactions()
        && [Crash, PowerLoss, Stop].into_iter().any(allows)
    {
        add_cold_keys(plan);
    }
    let takes_long_texts = with_schema!(dialect.schema(), W, schema => schema.sends_anything())
        && !shape.left_out.contains(DataKind::LongTexts);
    if takes_long_texts && allows(PowerLoss) && shape.conditions.big_values.is_none() {
        for (one_in, bytes) in LONG_VALUES {
            vocabulary::enlarge(plan, one_in, bytes);
        }
    }
}

impl Plan {
    /// Adds a plain key to a program's plan and returns its position, unless the dialect has no keys or the plan too many.
    pub(super) fn add_key(&mut self) -> Option<u32> {
        let has_keys = self.program.as_ref()?.has_keys();
        let position =
            Some(narrow(self.keys.len() as u64)).filter(|at| has_keys && *at < MAX_PLAN_KEYS)?;
        self.keys.push(self.free_key());
        Some(position)
    }
}

/// Moves some writes to new keys, which only the final reads use again.
fn add_cold_keys(plan: &mut Plan) {
    let mut keys = narrow(plan.keys.len() as u64);
    let mut next = 1;
    let writes = in_order_of_time(&mut plan.clients)
        .filter(|step| step.act.values().len() == 1 && step.act.operations() == 1);
    for (number, step) in (1..).zip(writes) {
        if number == next && keys < MAX_PLAN_KEYS {
            step.act = step.act.alone().unwrap_or(step.act);
            step.map_keys(|_, _| keys);
            keys += 1;
            next *= COLD_KEY_BASE;
        }
    }
    for _ in plan.keys.len()..keys as usize {
        plan.add_key();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        plans::{DataKinds, Pacing, SeededChoices, Setup, Time},
        workloads::Dialect,
    };

    fn plan(dialect: &Dialect, left_out: DataKinds, seed: u64) -> Plan {
        let shape = Shape {
            faults: vec![PowerLoss],
            time: Time::Virtual,
            left_out,
            ..Shape::of_program(dialect.clone(), 3)
        };
        Pacing::default().generate(
            &shape,
            &Setup::default(),
            &mut SeededChoices::new(seed),
            String::new(),
        )
    }

    #[test]
    fn such_plans_can_be_saved_in_every_dialect() {
        for dialect in Dialect::all() {
            for seed in 0..20 {
                plan(dialect, DataKinds::NONE, seed).validated().unwrap();
            }
        }
    }

    #[test]
    fn some_keys_are_used_once_and_values_are_long_only_if_they_may_be() {
        for seed in 0..20 {
            let [free, plain] = [DataKinds::NONE, DataKinds::ALL]
                .map(|left_out| plan(&Dialect::LinKv, left_out, seed));
            let uses = plain
                .clients
                .iter()
                .flatten()
                .filter(|step| step.key == Shape::KEYS);
            assert_eq!(uses.count(), 1);
            let longest = |plan: &Plan| {
                plan.values
                    .iter()
                    .map(|value| value.to_string().len())
                    .max()
            };
            assert!(longest(&free) > Some(4_096) && longest(&plain) < Some(16));
        }
    }
}
