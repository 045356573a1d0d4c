//! Takes the steps of a scenario one after the other.
//!
//! The times in the plan of a scenario are on a clock of their own. It stands still while a request is in flight, and while a
//! node shuts down or starts. So what has the same time begins together, and all that is later waits for it.

use std::collections::{BTreeMap, BTreeSet};

use super::{Alarm, Runner, index};
use crate::{
    nodes::Nodes,
    plans::Plan,
    simulation::{Cue, Nanos},
    workloads::Workload,
};

/// The longest wait for a node to shut down or start. It may itself be waiting for a later step.
const MAX_TRANSITION_TIME: Nanos = Nanos::from_millis(10_000);

/// The time between two looks at such a node.
const POLL_INTERVAL: Nanos = Nanos::from_millis(20);

/// Something that a scenario does at a time of its clock.
enum Item {
    /// A client begins its next operation, for which the clock stops unless it is `nowait`.
    Request {
        client: usize,
        nowait: bool,
    },
    Fault(Cue),
    Alarm(Alarm),
}

/// What a scenario has yet to do, and its clock. It is empty for other plans.
#[derive(Default)]
pub(super) struct Agenda {
    /// The items by their time. The end of the scenario is a time without any.
    items: BTreeMap<Nanos, Vec<Item>>,
    /// The time of the latest items that were taken.
    time: Nanos,
    /// The time of the run at which the clock went on from there.
    resumed: Nanos,
    /// The clients for which the clock stands still.
    awaited: BTreeSet<usize>,
}

impl Agenda {
    /// The agenda with the faults and the end of a plan.
    pub(super) fn of(plan: &Plan) -> Self {
        let mut agenda = Self::default();
        if let Some(length) = plan.scenario_ns {
            agenda.items.insert(length, Vec::new());
            for (at, cue) in Cue::all(plan.nodes, &plan.faults) {
                agenda.add(at, Item::Fault(cue));
            }
        }
        agenda
    }

    pub(super) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    fn add(&mut self, at: Nanos, item: Item) {
        self.items.entry(at).or_default().push(item);
    }

    /// Adds an alarm of the runner.
    pub(super) fn add_alarm(&mut self, at: Nanos, alarm: Alarm) {
        self.add(at, Item::Alarm(alarm));
    }

    /// The time of the run at which the next items are due. `None` while the clock stands still.
    fn due(&self) -> Option<Nanos> {
        let next = self
            .items
            .keys()
            .next()
            .filter(|_| self.awaited.is_empty())?;
        Some(self.resumed + next.since(self.time))
    }
}

impl<W: Workload, N: Nodes> Runner<'_, W, N> {
    /// Notes that a client is free, and adds its step at this position. Returns whether it has one.
    pub(super) fn add_to_agenda(&mut self, client: usize, position: usize) -> bool {
        let now = self.cluster.simulation.now();
        let is_allowed = self.time_limit().is_none_or(|limit| now <= limit);
        let step = self.plan.clients[client]
            .get(position)
            .filter(|_| is_allowed);
        let was_awaited = self.agenda.awaited.remove(&client);
        if let Some(step) = step {
            let nowait = step.nowait;
            self.agenda.add(
                self.agenda.time + step.think_ns,
                Item::Request { client, nowait },
            );
        }
        if was_awaited {
            self.agenda.resumed = now;
        }
        if position > 0 {
            self.resume_agenda();
        }
        step.is_some()
    }

    /// Sets the alarm for the next steps, unless the clock stands still.
    pub(super) fn resume_agenda(&mut self) {
        if let Some(due) = self.agenda.due() {
            self.cluster.simulation.set_alarm(due, Alarm::Agenda.pack());
        }
    }

    /// Begins the next steps if they are due.
    pub(super) fn take_due_steps(&mut self) {
        let now = self.cluster.simulation.now();
        let Some(due) = self.agenda.due().filter(|due| *due <= now) else {
            return;
        };
        let is_in_transition = self.cluster.nodes.processes().is_some_and(|processes| {
            (0..self.plan.nodes).any(|node| processes.transition(node).is_some())
        });
        if is_in_transition && now < due + MAX_TRANSITION_TIME {
            return self
                .cluster
                .simulation
                .set_alarm(now + POLL_INTERVAL, Alarm::Agenda.pack());
        }
        let (time, items) = self.agenda.items.pop_first().unwrap_or_default();
        (self.agenda.time, self.agenda.resumed) = (time, now);
        for item in items {
            match item {
                Item::Request { client, nowait } => {
                    self.agenda.awaited.extend((!nowait).then_some(client));
                    self.cluster
                        .simulation
                        .set_alarm(now, Alarm::Invoke(index(client)).pack());
                }
                Item::Fault(cue) => self.cluster.simulation.schedule(now, cue),
                Item::Alarm(alarm) => self.cluster.simulation.set_alarm(now, alarm.pack()),
            }
        }
        self.resume_agenda();
        if self.agenda.is_empty() && self.active_clients == 0 {
            self.end_stage();
        }
    }
}
