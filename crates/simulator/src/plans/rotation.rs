//! Replaces keys by fresh ones as they are written, as Maelstrom does. Lists stay short, and more writes are the last of their
//! key, which is where final reads show a loss.

use sibcheck_base::sorting::Order;

use super::{Plan, PlanStep, validation::MAX_PLAN_KEYS};
use crate::{choices::narrow, simulation::Nanos};

/// The number of keys that may last for very few writes, and the fewest writes of later ones. By then the clients have drifted
/// apart, and each key costs final reads.
const MAX_BRIEF_KEYS: u32 = 64;
const MIN_LATER_WRITES: u32 = 8;

/// Replaces each of a plan's keys after `limit` writes, or after more once there are many.
pub(super) fn rotate_each_key(plan: &mut Plan, limit: u32) {
    let in_use = narrow(plan.keys.len() as u64);
    let limit = |keys| {
        if keys < in_use + MAX_BRIEF_KEYS {
            limit
        } else {
            limit.max(MIN_LATER_WRITES)
        }
    };
    rotate_keys(plan, in_use, limit, |key| key);
}

/// Keeps `in_use` keys in use, and replaces each after the `limit` of writes for the number of keys so far. `slot` tells which
/// of them takes the place of a key.
pub(super) fn rotate_keys(
    plan: &mut Plan,
    in_use: u32,
    limit: impl Fn(u32) -> u32,
    mut slot: impl FnMut(u32) -> u32,
) {
    let mut keys = in_use;
    // Each key in use, with the number of its writes.
    let mut active: Vec<(u32, u32)> = (0..keys).map(|key| (key, 0)).collect();
    for step in in_order_of_time(&mut plan.clients) {
        step.map_keys(|old, is_write| {
            let (key, writes) = &mut active[slot(old) as usize];
            if is_write {
                if *writes >= limit(keys) && keys < MAX_PLAN_KEYS {
                    (*key, *writes) = (keys, 0);
                    keys += 1;
                }
                *writes += 1;
            }
            *key
        });
    }
    plan.keys = (0..keys as usize).map(|at| plan.plain_key(at)).collect();
}

/// Moves all steps to the first `count` keys.
pub(super) fn fold_keys(plan: &mut Plan, count: u32) {
    plan.keys.truncate(count as usize);
    for step in plan.clients.iter_mut().flatten() {
        step.map_keys(|key, _| key % count);
    }
}

/// All steps, in the order in which they begin if responses take no time.
pub(super) fn in_order_of_time(
    clients: &mut [Vec<PlanStep>],
) -> impl Iterator<Item = &mut PlanStep> {
    let mut timed = Vec::new();
    for steps in clients {
        let mut at = Nanos::ZERO;
        for step in steps {
            at = at + step.think_ns;
            timed.push((at, step));
        }
    }
    timed.order_by_key(|(at, _)| *at);
    timed.into_iter().map(|(_, step)| step)
}
