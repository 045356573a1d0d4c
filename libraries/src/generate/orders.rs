//! Draws one short history, and gives its updates to new replicas in many orders.
//!
//! A replica that waits for an update writes nothing that depends on it. So where the same replicas write and get updates
//! out of order, chains across authors are rare. Here the authors are mostly in sync, and only the others see disorder.

use super::{Generator, StepKind};
use crate::{contract::Contract, script::Action};

/// The most orders of one history.
const ORDERS: usize = 8;

/// Whether a library has room for new replicas, and something to give them by which they can be compared.
pub(super) fn fits(contract: &Contract) -> bool {
    contract.model.is_replicated()
        && contract.max_replicas > 4
        && !contract.has_writing_receivers()
        && (contract.has("apply") || contract.has("state"))
}

impl Generator<'_, '_> {
    /// Draws a history of so many updates, and its deliveries.
    pub(super) fn deliver_in_orders(&mut self, updates: usize) {
        let mut messages = Vec::new();
        for _ in 0..updates {
            let author = (self.choose)(self.replicas);
            if (self.choose)(8) > 0 {
                self.catch_up(author);
            }
            if self.contract.has_replica_clocks() && (self.choose)(2) == 1 {
                self.draw(StepKind::Time, author);
            }
            let key = (self.choose)(self.keys);
            if self.update(author, key)
                && (self.contract.has("apply") || self.push(author, 0, Action::Export))
            {
                messages.push(self.steps.len() - 1);
            }
        }
        self.catch_up(0);
        for replica in (self.replicas..self.contract.max_replicas).take(ORDERS) {
            let mut rest = messages.clone();
            while !rest.is_empty() {
                // Under causal delivery, an earlier one may have to go first.
                let mut candidates = (0..=(self.choose)(rest.len())).rev();
                let delivered =
                    candidates.find(|at| self.push(replica, 0, Action::Deliver(rest[*at])));
                rest.remove(delivered.unwrap_or(0));
            }
        }
    }
}
