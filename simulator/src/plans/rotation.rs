//! Replaces keys by fresh ones as they are written, as Maelstrom does. Lists stay short, and more writes are the last of their
//! key, which is where final reads show a loss.

use sibcheck_base::sorting::Order;

use super::{Plan, Step, validation::MOST_KEYS};
use crate::simulation::Nanos;

/// Keeps `in_use` keys in use, and replaces each after `limit` writes. `slot` tells which of them takes the place of a key.
pub(super) fn rotate_keys(
    plan: &mut Plan,
    (in_use, limit): (u32, u32),
    mut slot: impl FnMut(u32) -> u32,
) {
    let mut keys = in_use;
    // Each key in use, with the number of its writes.
    let mut active: Vec<(u32, u32)> = (0..keys).map(|key| (key, 0)).collect();
    for step in in_order_of_time(&mut plan.clients) {
        step.map_keys(|old, is_write| {
            let (key, writes) = &mut active[slot(old) as usize];
            if is_write {
                if *writes >= limit && keys < MOST_KEYS {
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

/// All steps, in the order in which they begin if responses take no time.
fn in_order_of_time(clients: &mut [Vec<Step>]) -> impl Iterator<Item = &mut Step> {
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
