//! Describes faults in sentences.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_base::{numbers::count, sorting::Gather as _};

use super::{Describer, time, timeline::FaultInSpan};
use crate::history::{AffectedMessage, FaultKind, FaultRecord, NAMELESS, Name, Party, TimeNs};
use crate::object::Object;

/// The largest number of messages of a fault that are listed.
const NAMED: usize = 3;

impl<A: Object> Describer<'_, A> {
    /// What a fault did during a span of time.
    pub(super) fn fault(&self, within: &FaultInSpan<'_>) -> String {
        let fault = within.fault;
        let (messages, _) = within.messages();
        let many = count(messages, "message");
        let lasted = match fault.ended {
            Some(ended) => format!("from {} to {}", time(fault.began), time(ended)),
            None => format!("from {} on", time(fault.began)),
        };
        match &fault.kind {
            FaultKind::Loss | FaultKind::ClientLoss | FaultKind::ServiceLoss => {
                self.messages("was lost", within)
            }
            FaultKind::Duplicate => self.messages("arrived a second time", within),
            FaultKind::Reorder => self.messages("arrived after a later one", within),
            FaultKind::Partition(cut) => {
                format!("{lasted} {}: {many} cut off", self.links(cut))
            }
            FaultKind::Pause(node) => {
                format!("{lasted} {} was paused: {many} held back", self.node(*node))
            }
            FaultKind::Crash(node) => self.went_down(fault, *node, &crashed(fault), messages),
            FaultKind::PowerLoss(node) => {
                self.went_down(fault, *node, &lost_power(fault), messages)
            }
            FaultKind::DiskLoss(node) => self.went_down(fault, *node, "lost its disk", messages),
            FaultKind::OldDisk(node) => {
                self.went_down(fault, *node, &got_old_disk(fault), messages)
            }
            FaultKind::Clock {
                node,
                jump_ns,
                drift_ppm,
            } => {
                let wrong = clock(*jump_ns, *drift_ppm);
                format!("{lasted} the clock of {} {wrong}", self.node(*node))
            }
            FaultKind::Leave(node) => {
                format!(
                    "{lasted} {} was not a member of the cluster",
                    self.node(*node)
                )
            }
            FaultKind::Stop(node) => self.went_down(fault, *node, "shut down cleanly", messages),
            FaultKind::Upgrade(node) => {
                self.went_down(fault, *node, "shut down for its upgrade", messages)
            }
            FaultKind::DiskError(node) => format!(
                "at {} {} had a disk error",
                time(fault.began),
                self.node(*node)
            ),
            FaultKind::Corruption(node) => format!(
                "at {} a bit in a file of {} was flipped",
                time(fault.began),
                self.node(*node)
            ),
            FaultKind::Action(node) => format!(
                "at {} {} was asked for an action",
                time(fault.began),
                self.node(*node)
            ),
        }
    }

    /// `at 14 ms n2 lost its disk; it restarted at 20 ms`
    fn went_down(&self, fault: &FaultRecord, node: u32, how: &str, messages: u64) -> String {
        let faults = self.history.faults.iter();
        let outages = faults.filter(|other| other.kind.takes_down() == Some(node));
        let covers =
            |other: &&FaultRecord, at| other.began < at && other.ended.is_none_or(|end| end > at);
        let was_down = outages.clone().any(|other| covers(&other, fault.began));
        let how = match fault.kind {
            FaultKind::Upgrade(_) if was_down => "was upgraded while it was down",
            FaultKind::Crash(_) | FaultKind::PowerLoss(_) | FaultKind::Stop(_) if was_down => {
                "was down already"
            }
            _ => how,
        };
        // A node restarts only when the last of its overlapping outages ends.
        let mut restarted = fault.ended;
        while let Some(at) = restarted
            && let Some(longer) = outages.clone().find(|other| covers(other, at))
        {
            restarted = longer.ended;
        }
        format!(
            "at {} {} {how}; {}",
            time(fault.began),
            self.node(node),
            back(restarted, messages)
        )
    }

    /// `at 14 ms a message from n1 to n2 was lost`
    fn messages(&self, what: &str, within: &FaultInSpan<'_>) -> String {
        let number = within.messages().0;
        let known = within.nearest(NAMED);
        let clauses: Vec<String> = known
            .iter()
            .map(|message| format!("at {} {} {what}", time(message.at), self.message(message)))
            .collect();
        match number.saturating_sub(clauses.len() as u64) {
            0 => clauses.join(", "),
            _ if clauses.is_empty() => {
                format!("a message {what}, up to {number} times; the timeline shows which")
            }
            more => format!("{} and {more} more", clauses.join(", ")),
        }
    }

    fn message(&self, message: &AffectedMessage) -> String {
        let name = |party: Party| match party {
            Party::Client(client) => self.history.clients.get(client as usize),
            Party::Node(node) => self.history.nodes.get(node as usize),
        };
        let name = |party| name(party).unwrap_or(&NAMELESS);
        let from = name(message.from);
        let to = name(message.to);
        match (message.from, message.to) {
            (Party::Client(_), _) => format!("the request of {from} to {to}"),
            (_, Party::Client(_)) => format!("the response of {from} to {to}"),
            (one, other) if one == other => format!("a message between {from} and a service"),
            _ => format!("a message from {from} to {to}"),
        }
    }

    fn node(&self, node: u32) -> &Name {
        self.history.nodes.get(node as usize).unwrap_or(&NAMELESS)
    }

    /// Which nodes did not receive messages from which: groups that were cut off from each other,
    /// and links that were cut in one direction. O(links · log).
    fn links(&self, cut: &[(u32, u32)]) -> String {
        let cut: BTreeSet<(u32, u32)> = cut.iter().copied().gather();
        let names = |nodes: &BTreeSet<u32>| {
            let names = nodes.iter().map(|node| self.node(*node).to_string());
            let names: Vec<String> = names.collect();
            match names.split_last() {
                Some((last, [])) => last.clone(),
                Some((last, others)) => format!("{} and {last}", others.join(", ")),
                None => String::new(),
            }
        };
        let mutual = |&(from, to): &(u32, u32)| cut.contains(&(to, from));
        let both = groups(cut.iter().copied().filter(mutual));
        let one_way = groups(cut.iter().copied().filter(|link| !mutual(link)));
        let mut clauses = Vec::new();
        for group in both.iter().chain(&one_way) {
            let (deaf, unheard) = group;
            let other_way = both
                .iter()
                .any(|(ones, others)| ones == unheard && others == deaf);
            if !other_way {
                clauses.push(format!(
                    "{} could not receive from {}",
                    names(deaf),
                    names(unheard)
                ));
            } else if deaf.first() > unheard.first() {
                // The same cut was already described from the other side.
            } else if deaf.len() == 1 && unheard.len() == 1 {
                let one = names(deaf);
                let other = names(unheard);
                clauses.push(format!("{one} was cut off from {other}"));
            } else {
                let were = if deaf.len() == 1 { "was" } else { "were" };
                clauses.push(format!(
                    "{} {were} cut off from {}",
                    names(deaf),
                    names(unheard)
                ));
            }
        }
        clauses.join("; ")
    }
}

/// Receivers, and the senders that none of them could hear.
type Group = (BTreeSet<u32>, BTreeSet<u32>);

/// Groups the receivers that could not hear the same senders.
fn groups(cut: impl Iterator<Item = (u32, u32)>) -> Vec<Group> {
    let mut unheard: BTreeMap<u32, BTreeSet<u32>> = BTreeMap::new();
    for (from, to) in cut {
        unheard.entry(to).or_default().insert(from);
    }
    let mut deaf: BTreeMap<BTreeSet<u32>, BTreeSet<u32>> = BTreeMap::new();
    for (to, from) in unheard {
        deaf.entry(from).or_default().insert(to);
    }
    deaf.into_iter()
        .map(|(unheard, deaf)| (deaf, unheard))
        .collect()
}

/// How a clock was wrong: its jump and its drift.
fn clock(jump_ns: i64, drift_ppm: i32) -> String {
    let jump = match jump_ns {
        0 => None,
        ns if ns < 0 => Some(format!("was {} behind", time(ns.unsigned_abs()))),
        ns => Some(format!("was {} ahead", time(ns.unsigned_abs()))),
    };
    let percent = f64::from(drift_ppm.unsigned_abs()) / 10_000.0;
    let drift = match drift_ppm {
        0 => None,
        ppm if ppm < 0 => Some(format!("ran {percent} % too slow")),
        _ => Some(format!("ran {percent} % too fast")),
    };
    let clauses: Vec<String> = [jump, drift].into_iter().flatten().collect();
    if clauses.is_empty() {
        return "was right".to_owned();
    }
    clauses.join(" and ")
}

/// How a node crashed, and what it forgot, where that is known.
fn crashed(fault: &FaultRecord) -> String {
    match fault.unsynced {
        Some(0) => "crashed".to_owned(),
        Some(records) => {
            let records = count(records, "record");
            format!("crashed and lost what it had not synced ({records})")
        }
        None => "was killed".to_owned(),
    }
}

/// How a node lost power, and what had not reached its disk.
fn lost_power(fault: &FaultRecord) -> String {
    match fault.unsynced {
        Some(0) => "lost power, and had synced all that it had written to files".to_owned(),
        Some(files) => {
            let files = count(files, "file");
            format!("lost power and what it had not synced ({files} rolled back)")
        }
        None => "lost power and its unsynced writes".to_owned(),
    }
}

/// How a node came to an old copy of its disk, and what that lacked.
fn got_old_disk(fault: &FaultRecord) -> String {
    let lacked = fault.unsynced.filter(|newer| *newer > 0);
    let lacked = lacked.map_or_else(String::new, |newer| {
        format!(" that lacked {}", count(newer, "change"))
    });
    format!("crashed, and its disk was replaced by an old copy{lacked}")
}

/// When a node that was down came back, and what it missed.
fn back(restarted: Option<TimeNs>, messages: u64) -> String {
    let back = match restarted {
        Some(ended) => format!("it restarted at {}", time(ended)),
        None => "it stayed down until the run ended".to_owned(),
    };
    match messages {
        0 => back,
        _ => format!("{back} and missed {}", count(messages, "message")),
    }
}
