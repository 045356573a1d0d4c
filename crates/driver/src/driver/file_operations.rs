//! Records where a crash could have struck in a run.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_base::random::mixed;
use sibcheck_process::FileSite;
use sibcheck_simulator::{
    plans::restarts::{Aim, CrashPoint},
    simulation::Nanos,
};

use super::member::Member;

/// How long before an event a crash point is set for it. Events happen a little late when nodes use time.
const LEAD_TIME: Nanos = Nanos::from_micros(200);

/// The most file operations that are recorded in a run.
const MAX_RECORDED: usize = 100_000;

/// The file operations of a run, apart from those of its first start and of the check of its recovery.
#[derive(Debug, Default)]
pub(crate) struct FileOperations {
    /// The operations of each site, oldest first.
    pub(crate) by_site: BTreeMap<u64, Vec<CrashPoint>>,
    /// The sites at which a node crashed.
    pub(crate) hit: BTreeSet<u64>,
    recorded: usize,
    has_plan_ended: bool,
    /// The time of the current event, once the run has begun.
    event: Option<Nanos>,
    /// The latest operation of each running node, with its site.
    latest: BTreeMap<u32, (u64, CrashPoint)>,
    /// For each restarted node, when that happened, and the number of its operations since.
    restarts: BTreeMap<u32, (Nanos, u32)>,
    /// For each site, how a crash may reach it in any run.
    pub(crate) aims: BTreeMap<u64, Aim>,
}

impl FileOperations {
    pub(super) const fn on_event(&mut self, now: Nanos) {
        self.event = Some(now);
    }

    /// Stops recording, since no crash can be aimed at what follows the plan.
    pub(super) const fn end_plan(&mut self) {
        self.has_plan_ended = true;
    }

    /// Records an operation that a node has reached by `now`. The tracer's site is refined by what the node is handling.
    pub(super) fn record(&mut self, node: u32, member: &Member, site: FileSite, now: Nanos) {
        let Some(event) = self.event else { return };
        let is_of_start = !member.initialised;
        let FileSite { hash, can_tear } = site;
        let site = mixed(
            hash,
            if is_of_start {
                2
            } else {
                member.got_request_last.into()
            },
        );
        let (since, nth) = match self.latest.get(&node) {
            Some((_, latest)) if latest.at + LEAD_TIME >= event => {
                (latest.since, latest.nth.saturating_add(1))
            }
            _ => (event.since(LEAD_TIME), 1),
        };
        let point = CrashPoint {
            node,
            since,
            nth,
            at: now,
            is_of_start,
            can_tear,
        };
        self.latest.insert(node, (site, point));
        let (since, nth) = match self.restarts.get_mut(&node).filter(|_| is_of_start) {
            Some((began, count)) => {
                *count = count.saturating_add(1);
                (*began, *count)
            }
            None => (since, nth),
        };
        if self.recorded < MAX_RECORDED && !self.has_plan_ended {
            self.recorded += 1;
            self.by_site.entry(site).or_default().push(point);
            let delay = now.since(since);
            self.aims.entry(site).or_insert(Aim {
                node,
                nth,
                delay,
                is_of_start,
                is_of_peer: !is_of_start && !member.got_request_last,
                is_of_interrupted_job: false,
            });
        }
    }

    /// Notes that a node's next operation is the first of a new process.
    pub(super) fn on_spawn(&mut self, node: u32) {
        self.latest.remove(&node);
        self.restarts.extend(self.event.map(|now| (node, (now, 0))));
    }

    /// Notes that a node has crashed at its latest operation.
    pub(super) fn on_crash(&mut self, node: u32) {
        self.hit
            .extend(self.latest.get(&node).map(|(site, _)| *site));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_after_the_plan_are_no_sites() {
        let (mut operations, member) = (FileOperations::default(), Member::default());
        let site = |hash| FileSite {
            hash,
            can_tear: false,
        };
        operations.on_event(Nanos(1));
        operations.record(0, &member, site(1), Nanos(1));
        operations.end_plan();
        operations.record(0, &member, site(1), Nanos(2));
        operations.record(0, &member, site(2), Nanos(3));
        let counts: Vec<_> = operations.by_site.values().map(Vec::len).collect();
        assert_eq!((counts, operations.aims.len()), (vec![1], 1));
    }
}
