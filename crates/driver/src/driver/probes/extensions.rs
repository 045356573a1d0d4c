//! Probes for the dialects that a program speaks besides those that are detected by their message types.
//!
//! Some programs acknowledge anything, so each optional feature needs more than a success as evidence:
//!
//! - Deletes and membership changes: the program handles the requests (`requests.rs`).
//! - Retries: it rejects a write that has `client_id` but no `seq`, or the reverse. It need not deduplicate them.
//! - Quorums: it rejects a read whose `r` is too large. Then R = 1, W = N and R = N, W = 1 are tested.

use std::collections::BTreeMap;

use sibcheck_simulator::{
    with_schema,
    workloads::{Dialect, Schema as _, Workload, collections::Messages, registers::Task},
};

use super::{
    Prober,
    requests::Support,
    vocabulary::{OptionalRequest, ProbeClient},
};

/// The position of the first dialect of registers that can be extended.
fn position_of_base(found: &[Dialect]) -> Option<usize> {
    let is_base = |dialect| matches!(dialect, &Dialect::Store(Task::Retries) | &Dialect::LinKv);
    found.iter().position(is_base)
}

/// Whether a dialect has a message of this type.
fn has_message(dialect: &Dialect, kind: &str) -> bool {
    let messages = with_schema!(dialect.schema(), W, schema => schema.messages());
    messages.iter().any(|(own, _)| own == kind)
}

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

    /// Adds the dialect of retries if a program offers them, although it does not deduplicate them. Returns whether it does.
    pub fn add_retries(&mut self, found: &mut Vec<Dialect>) -> bool {
        let Some(at) = position_of_base(found) else {
            return false;
        };
        let is_new = found[at] == Dialect::LinKv && self.validates_sequence_numbers();
        if is_new {
            found.insert(at, Dialect::Store(Task::Retries));
        }
        is_new
    }

    /// Extends the first dialect of registers by `delete` and `join`, if a program handles them. Returns what it does with
    /// each.
    pub fn add_requests(&mut self, found: &mut [Dialect]) -> BTreeMap<&'static str, Support> {
        let mut supports = BTreeMap::new();
        let Some(at) = position_of_base(found) else {
            return supports;
        };
        let Some(dialect) = found[at].extended("join") else {
            return supports;
        };
        self.end();
        with_schema!(dialect.schema(), W, schema => {
            let values = [<W as Workload>::plain_value(0, true)];
            let mut client = ProbeClient::<W>::new(schema, &values, self);
            supports.insert("delete", self.support(&mut client, OptionalRequest::Delete));
            supports.insert("join", self.membership_support(&mut client));
        });
        self.end();
        self.remove_files();
        for (request, support) in &mut supports {
            // There the request has other fields.
            if matches!(support, Support::Failed(_))
                && let Some(other) = found.iter().find(|other| has_message(other, request))
            {
                *support = Support::Unsupported(format!("it belongs to the dialect {other}"));
            }
            if support.is_demanded()
                && let Some(extended) = found[at].extended(request)
            {
                found[at] = extended;
            }
        }
        supports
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
