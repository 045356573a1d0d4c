//! Counts how often a node's mechanisms were at work. A test in which nothing was handed off, for example,
//! says nothing about hand-off.

use super::{Detector, Quorums};

/// How often each mechanism was at work, of those that not every request needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct MechanismCounts {
    /// Writes that it forwarded to another coordinator.
    pub(super) forwarded: u64,
    /// Copies of writes for which a node stood in for an owner: another node or itself.
    pub(super) stood_in: u64,
    /// Writes that it kept as hints for owners that had not answered.
    pub(super) hinted: u64,
    /// Hints that an owner has acknowledged.
    pub(super) handed_off: u64,
    /// Owners to which it sent, after a read, what they lacked.
    pub(super) repaired: u64,
    /// Reads whose result it sent to other nodes before it answered.
    pub(super) written_back: u64,
    /// Comparisons in which it and a peer had different data.
    pub(super) differed: u64,
    /// New actor names that it took for its dots.
    pub(super) renamed: u64,
    /// Changes of the members that it completed.
    pub(super) changed: u64,
    /// Nodes that it suspects because others, or it, found them failed by probes.
    pub(super) found: u64,
    /// Members that were removed by force, as far as it heard.
    pub(super) removed: u64,
    /// Keys that it kept for their new owners during a change of the members.
    pub(super) handed_over: u64,
    /// Deleted keys that it forgot.
    pub(super) reaped: u64,
}

const FORWARDED: &str = "writes forwarded to a coordinator";
const STOOD_IN: &str = "writes kept in place of an owner";
const HINTED: &str = "hints for owners that did not answer";
const HANDED_OFF: &str = "hints handed off";
const REPAIRED: &str = "reads that repaired an owner";
const WRITTEN_BACK: &str = "reads that waited until enough owners had what they show";
const DIFFERED: &str = "comparisons that found a difference";
const RENAMED: &str = "dot sources renewed after a hand-off";
const CHANGED: &str = "changes of the members";
const FOUND: &str = "failed nodes found by probes";
const REMOVED: &str = "members removed by force";
const HANDED_OVER: &str = "keys handed over to new owners";
const REAPED: &str = "tombstones reaped";

impl MechanismCounts {
    /// The counts by name.
    pub(super) fn named(self) -> Vec<(&'static str, u64)> {
        vec![
            (FORWARDED, self.forwarded),
            (STOOD_IN, self.stood_in),
            (HINTED, self.hinted),
            (HANDED_OFF, self.handed_off),
            (REPAIRED, self.repaired),
            (WRITTEN_BACK, self.written_back),
            (DIFFERED, self.differed),
            (RENAMED, self.renamed),
            (CHANGED, self.changed),
            (FOUND, self.found),
            (REMOVED, self.removed),
            (HANDED_OVER, self.handed_over),
            (REAPED, self.reaped),
        ]
    }
}

impl Quorums {
    /// The mechanisms of a cluster of this size, by name, each with the text that is shown if it was never at
    /// work.
    pub fn mechanisms(self, nodes: usize) -> Vec<(&'static str, &'static str)> {
        let quorums = self.among(nodes);
        let mut all = Vec::new();
        if quorums.owners > 1 {
            if !quorums.background {
                all.extend([
                    (HINTED, "no owner missed a write"),
                    (HANDED_OFF, "nothing was handed off"),
                    (REPAIRED, "no read repaired an owner"),
                ]);
            }
            if quorums.blocking {
                all.push((
                    WRITTEN_BACK,
                    "no read had to wait for owners that lacked what it shows",
                ));
            }
            all.extend([(DIFFERED, "no comparison of two owners found a difference")]);
        }
        if nodes > 1 && quorums.detector == Detector::Swim {
            all.push((FOUND, "no probe found a failed node"));
        }
        if nodes > 1 {
            all.extend([
                (CHANGED, "nobody left or joined"),
                (HANDED_OVER, "nothing was handed over to a new owner"),
                (REAPED, "no tombstone was reaped"),
            ]);
        }
        if quorums.blocking && self.among(nodes.saturating_sub(1)).writes > 1 {
            all.push((REMOVED, "no member was removed by force"));
        }
        if nodes > usize::from(quorums.owners) {
            all.push((FORWARDED, "no write was forwarded"));
            if quorums.sloppy {
                all.push((STOOD_IN, "nobody stood in for an owner"));
            }
        }
        all
    }
}
