//! Probes for the dialects that a program speaks besides those that are detected by their message types.
//!
//! Some programs acknowledge anything, so each optional feature needs a rejection as evidence:
//!
//! - Deletes and membership changes: the program accepts `delete` or `join`, but rejects unknown requests.
//! - Retries: it rejects a write that has `client_id` but no `seq`, or the reverse. It need not deduplicate them.
//! - Quorums: it rejects a read whose `r` is too large. Then R = 1, W = N and R = N, W = 1 are tested.

use sibcheck_simulator::workloads::{Dialect, collections::Messages, registers::Task};

use super::Prober;

impl Prober {
    /// Adds the dialects of the tasks that a program does, if it speaks `lin-kv`. Retries come first, since their check covers
    /// most of `lin-kv`, too.
    pub fn add_tasks(&mut self, found: &mut Vec<Dialect>) {
        if let Some(at) = found.iter().position(|dialect| *dialect == Dialect::LinKv) {
            for task in self.tasks() {
                let place = if task == Task::Retries {
                    at
                } else {
                    found.len()
                };
                found.insert(place, Dialect::Store(task));
            }
        }
    }

    /// Extends the first dialect of registers by the retries, deletes and membership changes that a program offers. Returns
    /// the evidence for each.
    pub fn add_register_options(&mut self, found: &mut Vec<Dialect>) -> Vec<String> {
        let (retries, mut evidence) = (Dialect::Store(Task::Retries), Vec::new());
        let is_base = |dialect: &Dialect| *dialect == retries || *dialect == Dialect::LinKv;
        let Some(at) = found.iter().position(is_base) else {
            return evidence;
        };
        if found[at] != retries && self.validates_sequence_numbers() {
            evidence.push("retries: nodes validate client_id and seq".to_owned());
            found.insert(at, retries);
        }
        for request in ["delete", "join"] {
            if let Some(extended) = found[at]
                .extended(request)
                .filter(|_| self.accepts(request))
            {
                evidence.push(format!("the request {request}: a node accepted it"));
                found[at] = extended;
            }
        }
        evidence
    }

    /// Adds the dialects that combine transactions with regions, if a program speaks their parts and collects garbage. They
    /// come second, since they cover most of these parts. Then comes `store-regions`, whose writes take no part in a
    /// transaction.
    pub fn add_combined_tasks(&mut self, found: &mut Vec<Dialect>) {
        let position = |messages| {
            found.iter().position(|dialect| {
                dialect
                    .transactions()
                    .is_some_and(|options| options.messages == messages)
            })
        };
        if let [Some(_), Some(_), Some(regions)] =
            [Messages::Execute, Messages::Occ, Messages::Regions].map(position)
            && self.collects_garbage()
        {
            // Nothing shows that all interfaces of a program share their keys, as `store-mixed` requires.
            let combined = Dialect::all().iter().filter(|dialect| {
                dialect.transactions().is_some_and(|options| {
                    options.combines_tasks() && options.messages != Messages::Mixed
                })
            });
            let regions = found.remove(regions);
            found.splice(1..1, combined.cloned().chain([regions]));
        }
    }

    /// If a program speaks `dvv-full`, puts it first, since it covers `dvv`. If requests can choose their quorums, the two
    /// extreme pairs that overlap come next.
    pub fn add_quorum_options(&mut self, found: &mut Vec<Dialect>) {
        if let Some(at) = found
            .iter()
            .position(|dialect| *dialect == Dialect::DvvFull)
        {
            found[..=at].rotate_right(1);
            let pairs = self
                .replicas()
                .into_iter()
                .flat_map(|all| [(1, all), (all, 1)]);
            found.splice(
                1..1,
                pairs.map(|(reads, writes)| Dialect::with_quorums(reads, writes)),
            );
        }
    }
}
