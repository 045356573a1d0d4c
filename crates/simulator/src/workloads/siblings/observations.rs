//! Records what the replicas of a store without contexts held when they accepted each write.
//!
//! The *horizon* of a write is what its node can have heard from the others when it responded. An [`Inspection`] gives
//! tighter bounds, if the node serves reads from its own state. Both assume that nodes communicate only through the
//! simulated network, so a run that casts doubt on that records neither.

use std::collections::BTreeMap;

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::history::{
    Action, History, Observation, OpId, Operation, ReportedClock, Sibling, Sources, Status,
};

use crate::workloads::{CausalKnowledge, Channels, Inspection};

/// The observations of one run.
#[derive(Clone, Debug)]
pub(super) struct Observations {
    nodes: u32,
    keeps_siblings: Option<bool>,
    /// For each operation and node, a time from which on no request to that node can have affected the response.
    horizons: BTreeMap<OpId, Vec<u64>>,
    inspections: BTreeMap<OpId, Inspection>,
}

impl Observations {
    pub(super) const fn new(nodes: u32, keeps_siblings: Option<bool>) -> Self {
        Self {
            nodes,
            keeps_siblings,
            horizons: BTreeMap::new(),
            inspections: BTreeMap::new(),
        }
    }

    /// Records that `node` sends a message that may be the response to `op`.
    pub(super) fn add_response(&mut self, op: OpId, node: u32, knowledge: &impl CausalKnowledge) {
        let horizon = self.horizons.entry(op).or_default();
        horizon.resize(self.nodes as usize, 0);
        for (other, limit) in (0..).zip(horizon) {
            let latest = knowledge.latest_known(node, other);
            *limit = latest
                .map_or(0, |time| time.0.saturating_add(1))
                .max(*limit);
        }
        if let Some(inspection) = self.inspections.get_mut(&op) {
            inspection.responded_at_once = false;
        }
    }

    pub(super) fn add_inspection(&mut self, write: OpId, inspection: Inspection) {
        self.inspections.insert(write, inspection);
    }

    /// Attaches the observations to the writes. `writer` finds the write of a sibling of a key. Returns whether the run has
    /// shown a side channel.
    pub(super) fn attach(
        mut self,
        history: &mut History,
        channels: Channels,
        writer: impl Fn(u32, &Sibling) -> Option<OpId>,
    ) -> bool {
        let log = &history.operations;
        let returned = |read: OpId| -> Vec<OpId> {
            let op = &log[read.at()];
            let Action::Read(read) = &op.action else {
                return Vec::new();
            };
            read.siblings
                .iter()
                .filter_map(|sibling| writer(op.key, sibling))
                .collect()
        };
        let has_side_channel =
            channels == Channels::Messages && self.has_side_channel(log, returned);
        match channels {
            Channels::Messages if !has_side_channel => {}
            Channels::Services => self.horizons.clear(),
            Channels::Messages | Channels::Unknown => {
                self.horizons.clear();
                self.inspections.clear();
            }
        }
        let contexts = self.contexts(log, returned);
        for (id, op) in (0..).map(OpId).zip(&mut history.operations) {
            let Action::Write(write) = &mut op.action else {
                continue;
            };
            let context = contexts.get(&id);
            let horizon = self
                .horizons
                .remove(&id)
                .filter(|_| op.status == Status::Ok);
            let observation = Observation {
                keeps_siblings: self.keeps_siblings,
                is_exact: context.is_some_and(|(_, is_exact)| *is_exact),
                horizon: horizon.map(|limits| {
                    ReportedClock::from_entries(history.nodes.iter().cloned().zip(limits))
                }),
            };
            let sources: Sources = context.iter().map(|(read, _)| *read).collect();
            write.sources = sources.with_observation(Some(observation));
        }
        has_side_channel
    }

    /// Whether a read returned a write that no chain of messages can have carried to it.
    fn has_side_channel(&self, log: &[Operation], returned: impl Fn(OpId) -> Vec<OpId>) -> bool {
        self.horizons.iter().any(|(read, horizon)| {
            let mut writes = returned(*read)
                .into_iter()
                .filter_map(|write| log.get(write.at()));
            writes.any(|write| write.invoked >= horizon[write.node as usize])
        })
    }

    /// For each write that took effect during its inspection: the read before it, and whether that showed all that the
    /// replica held. It did if reads are up to date, which the read after the write tests.
    fn contexts(
        &self,
        log: &[Operation],
        returned: impl Fn(OpId) -> Vec<OpId>,
    ) -> BTreeMap<OpId, (OpId, bool)> {
        let is_ok = |op: OpId| log[op.at()].status == Status::Ok;
        let is_delete =
            |op: OpId| matches!(&log[op.at()].action, Action::Write(write) if write.tombstone);
        // `None` if the reads cannot tell, as for the delete of an absent key.
        let is_visible = |write: OpId, inspection: &Inspection| {
            let after = returned(inspection.after?);
            if is_delete(write) && after.is_empty() {
                return (!returned(inspection.before).is_empty()).then_some(true);
            }
            Some(after.contains(&write))
        };
        let is_acknowledged =
            |write, inspection: &Inspection| inspection.responded_at_once && is_ok(write);
        let inspections = || {
            self.inspections
                .iter()
                .map(|(write, inspection)| (*write, inspection))
        };
        let tests = inspections().filter(|(write, inspection)| is_acknowledged(*write, inspection));
        let always_visible = tests
            .filter_map(|(write, inspection)| is_visible(write, inspection))
            .min()
            == Some(true);
        let context = |(write, inspection): (OpId, &Inspection)| {
            let is_acknowledged = is_acknowledged(write, inspection);
            let is_exact =
                is_visible(write, inspection).unwrap_or(is_acknowledged && always_visible);
            (is_exact || is_acknowledged).then_some((write, (inspection.before, is_exact)))
        };
        inspections().filter_map(context).gather()
    }
}
