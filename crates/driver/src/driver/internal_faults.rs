//! Fails the disk of a node, and asks nodes for their actions.
//!
//! A node whose disk has failed may exit or refuse to start. That is no failure of the node.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value as Json, json};
use sibcheck_base::{disk_error::DiskError, outside::Outside};
use sibcheck_process::{PlannedError, Process};
use sibcheck_simulator::{
    nodes::{FaultEvent, FaultRequest, Output},
    simulation::Death,
};

use super::{External, Packet, deviations::excerpt, parse};

/// What has come of the internal faults of a run.
#[derive(Default)]
pub(crate) struct InternalFaults {
    pub(super) events: Vec<FaultEvent>,
    /// The name of each action that was requested, by its `msg_id`.
    requested: BTreeMap<u64, String>,
    /// Each action with a response, and the text of its error if that was one.
    pub(crate) responses: BTreeSet<(String, Option<String>)>,
    /// The actions that the nodes have offered, with the position of each node.
    pub(crate) offered: BTreeSet<(u32, String)>,
}

/// The faults of one node's disk.
#[derive(Default)]
pub(super) struct DiskState {
    /// The error that each new process gets, until it has struck.
    error: Option<PlannedError>,
    /// Whether the current process has got an error.
    has_failed: bool,
    /// What chooses the bit that is flipped before the next start.
    corruption: Option<u64>,
    /// Whether the node's files may be damaged.
    is_damaged: bool,
}

impl InternalFaults {
    /// Takes the actions that a node lists in its response to `init`.
    pub(super) fn on_init(&mut self, node: u32, body: &Map<String, Json>) {
        let names = body
            .get("actions")
            .and_then(Json::as_array)
            .into_iter()
            .flatten();
        self.offered
            .extend(names.filter_map(|name| Some((node, name.as_str()?.to_owned()))));
    }
}

impl External {
    /// Does to a node what an internal fault needs.
    pub(super) fn handle_fault(
        &mut self,
        node: u32,
        request: FaultRequest<'_>,
        out: &mut Vec<Output<Packet>>,
    ) {
        match request {
            FaultRequest::Fail(error, nth, duration) => {
                let duration = duration.0;
                self.set_disk_error(
                    node,
                    Some(PlannedError {
                        error,
                        nth,
                        duration,
                    }),
                    out,
                );
            }
            FaultRequest::Repair => self.set_disk_error(node, None, out),
            FaultRequest::Corrupt(choice) => {
                self.members[node as usize].disk.corruption = Some(choice);
            }
            FaultRequest::Act(name) if self.internal.offered.contains(&(node, name.to_owned())) => {
                self.record_fault(node, format!("was asked for the action {}", Outside(name)));
                self.internal.events.push(FaultEvent::ActionRequested);
                self.internal
                    .requested
                    .insert(self.operator_requests + 1, name.to_owned());
                let body = Map::from_iter([
                    ("type".into(), json!("action")),
                    ("name".into(), json!(name)),
                ]);
                self.send_as_operator(node, body, out);
            }
            FaultRequest::Act(_) => {}
        }
    }

    /// Takes a message for the operator if it is the response to an action, which may be any. Returns whether it is.
    pub(super) fn take_action_response(&mut self, node: u32, body: &Map<String, Json>) -> bool {
        let Some(name) = parse::id(body, "in_reply_to")
            .and_then(|id| self.internal.requested.get(&id))
            .cloned()
        else {
            return false;
        };
        let is_error = body.get("type").is_some_and(|kind| kind == "error");
        let error =
            is_error.then(|| excerpt(body.get("text").and_then(Json::as_str).unwrap_or("no text")));
        if let Some(error) = &error {
            self.record_fault(
                node,
                format!(
                    "responded to the action {} with an error: {error}",
                    Outside(&name)
                ),
            );
        }
        self.internal.responses.insert((name, error));
        true
    }

    fn set_disk_error(
        &mut self,
        node: u32,
        error: Option<PlannedError>,
        out: &mut Vec<Output<Packet>>,
    ) {
        self.push_time(node);
        let member = &mut self.members[node as usize];
        member.disk.error = error;
        if member
            .process
            .as_mut()
            .is_some_and(|process| process.set_disk_error(error))
            && !member.paused
        {
            member.needs_settling = true;
            self.end_burst(node, out);
        }
    }

    /// Flips a bit of a node that is about to start, if that is due.
    pub(super) fn corrupt_before_start(&mut self, node: u32) {
        let choice = self.members[node as usize].disk.corruption.take();
        if let Some(place) = choice.and_then(|choice| self.flip_bit(node, choice)) {
            self.record_fault(node, format!("was corrupted: {place} was flipped"));
            self.internal.events.push(FaultEvent::Flipped);
            self.members[node as usize].disk.is_damaged = true;
        }
    }

    /// Gives a node's new process the error that has not struck yet.
    pub(super) fn carry_disk_error_over(&mut self, node: u32) {
        let member = &mut self.members[node as usize];
        member.disk.has_failed = false;
        if let Some(process) = &mut member.process {
            process.set_disk_error(member.disk.error);
        }
    }

    /// Records the errors of a node since the last call.
    pub(super) fn take_disk_error(&mut self, node: u32) {
        let member = &mut self.members[node as usize];
        let report = member
            .process
            .as_mut()
            .map_or_default(Process::take_disk_report);
        if report.has_struck {
            let planned = member.disk.error.take();
            member.disk.has_failed = true;
            member.disk.is_damaged |=
                planned.is_some_and(|planned| planned.error != DiskError::Stall);
            self.internal.events.push(FaultEvent::Struck);
        }
        for failure in report.failures {
            self.record_fault(node, format!("had a disk error: {failure}"));
        }
    }

    /// Ends a node that has exited or will not start, if a fault of its disk excuses that. Returns whether it does.
    pub(super) fn excuse_by_disk_fault(&mut self, node: u32) -> bool {
        self.take_disk_error(node);
        let disk = &self.members[node as usize].disk;
        let (event, phrase) = if disk.has_failed {
            (
                FaultEvent::Exited,
                "gave up at the disk error, and is restarted",
            )
        } else if disk.is_damaged {
            (
                FaultEvent::GaveUp,
                "gave up on its damaged files, and stays down",
            )
        } else {
            return false;
        };
        if self.members[node as usize].process.is_some() {
            self.kill(node, Death::Kill);
            self.record_fault(node, phrase.to_owned());
            self.internal.events.push(event);
        }
        true
    }
}
