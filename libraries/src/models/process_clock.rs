//! Clocks with an owner, whose events have stamps.
//!
//! A cause sorts strictly before its effect (Lamport 1978). A clock that detects concurrency orders nothing else; any
//! other has to be consistent. The physical part of a stamp is the greatest wall time of its event and its causes
//! (Kulkarni et al. 2014). A clock without `receive` is a source of ordered ids, so no two of its stamps are equal.

use std::collections::BTreeMap;

use super::{
    COMPARED, Emitter, Events, MAX_WATCHED_OBJECTS, Oracle, causal_order, output_of,
    shared_variable,
};
use crate::{
    assertion::{Law, Prediction, order_word},
    compiled::{Argument, ResultUse},
    contract::MAX_REPLICAS,
    script::{Action, ScriptStep},
};

const CAUSALITY: Law = (
    "causal order",
    "a stamp does not sort strictly before those of its effects",
);
const CONCURRENCY: Law = (
    "clock order",
    "the stamps of concurrent events are ordered or equal",
);

/// An event with all of its causes.
#[derive(Clone, Copy)]
struct Past {
    events: Events,
    /// The greatest wall time among them.
    wall_time: u64,
    /// The greatest one at which one of their clocks was loaded or got a stamp without an event.
    may_have_read: u64,
    /// Whether one of their clocks was advanced, and so may have carried a full counter into its time.
    is_advanced: bool,
}

struct ProcessState {
    past: Past,
    /// What its wall clock shows.
    wall_time: u64,
    /// The step of its latest stamp.
    latest: Option<usize>,
}

/// The oracle of process clocks.
#[derive(Default)]
pub(super) struct ProcessClocks {
    nodes: BTreeMap<usize, ProcessState>,
    /// The past of each step that has a stamp.
    stamps: BTreeMap<usize, Past>,
    /// The greatest time that any wall clock has shown. All times are in units of the declared resolution.
    now: u64,
    /// The events of all nodes, which no counter can exceed.
    events: u64,
    /// The position of the result of comparing two concurrent or ordered stamps.
    orders: BTreeMap<(usize, usize), usize>,
}

impl Oracle for ProcessClocks {
    fn step(&mut self, step: &ScriptStep, out: &mut Emitter<'_>) -> Option<()> {
        let added = match &step.action {
            Action::Update { function, n, .. } if function == "tick" => n + 1,
            Action::Decode(events) => events.checked_add(1)?,
            _ => 1,
        };
        let events = self
            .events
            .checked_add(added)
            .filter(|events| *events <= out.contract.max_counter)?;
        self.emit(step, out)?;
        self.events = events;
        Some(())
    }
}

impl ProcessClocks {
    fn emit(&mut self, step: &ScriptStep, out: &mut Emitter<'_>) -> Option<()> {
        let replica = step.replica;
        match &step.action {
            Action::Update { function, n, .. } if function == "set_time" => {
                self.prepare(replica, out);
                let time = out.contract.next_wall_time(self.now, *n);
                self.set_time(replica, time, out)
            }
            Action::Update { n, .. } => {
                let clock = self.prepare(replica, out);
                for _ in 0..=*n {
                    out.store(shared_variable(out.step), "tick", vec![clock.clone()]);
                }
                self.add_event(replica, n + 1, None, out)
            }
            Action::Merge(peer) => self.receive(replica, self.nodes.get(peer)?.latest?, out),
            Action::Deliver(source) => self.receive(replica, *source, out),
            Action::Reload => {
                out.function("load")?;
                self.prepare(replica, out);
                out.reload(replica)?;
                let node = self.nodes.get_mut(&replica)?;
                node.past.may_have_read = node.past.may_have_read.max(node.wall_time);
                self.set_time(replica, self.nodes[&replica].wall_time, out)
            }
            Action::Decode(events) => {
                let function = out.function("advance")?;
                let clock = self.prepare(replica, out);
                out.call(
                    function,
                    ResultUse::Discard,
                    vec![clock.clone(), Argument::value(*events)],
                );
                out.store(shared_variable(out.step), "tick", vec![clock]);
                self.nodes.get_mut(&replica)?.past.is_advanced = true;
                self.add_event(replica, events + 1, None, out)
            }
            _ => None,
        }
    }

    /// Creates a node if it is new, and moves its wall clock on if that lags by more than the drift.
    fn prepare(&mut self, replica: usize, out: &mut Emitter<'_>) -> Argument {
        let clock = out.replica(replica);
        let is_new = !self.nodes.contains_key(&replica);
        let past = Past {
            events: [0; MAX_REPLICAS],
            wall_time: 0,
            may_have_read: 0,
            is_advanced: false,
        };
        let node = self.nodes.entry(replica).or_insert(ProcessState {
            past,
            wall_time: 0,
            latest: None,
        });
        let earliest = self.now.saturating_sub(out.contract.max_drift());
        if is_new || node.wall_time < earliest {
            self.set_time(replica, earliest, out);
        }
        clock
    }

    fn set_time(&mut self, replica: usize, time: u64, out: &mut Emitter<'_>) -> Option<()> {
        if out.contract.has("set_time") {
            (self.nodes.get_mut(&replica)?.wall_time, self.now) = (time, self.now.max(time));
            out.set_time(replica, time);
        }
        Some(())
    }

    fn receive(&mut self, replica: usize, source: usize, out: &mut Emitter<'_>) -> Option<()> {
        out.function("receive")?;
        let theirs = *self.stamps.get(&source)?;
        let clock = self.prepare(replica, out);
        let stamp = if out.contract.shares_objects() {
            Argument::Variable(shared_variable(source))
        } else {
            out.import(source)
        };
        let ProcessState {
            past: ours,
            wall_time,
            ..
        } = self.nodes.get_mut(&replica)?;
        ours.events = std::array::from_fn(|at| ours.events[at].max(theirs.events[at]));
        ours.wall_time = ours.wall_time.max(theirs.wall_time);
        ours.may_have_read = ours.may_have_read.max(theirs.may_have_read);
        ours.is_advanced |= theirs.is_advanced;
        if !out.contract.receive_ticks {
            ours.may_have_read = ours.may_have_read.max(*wall_time);
            out.call("receive", ResultUse::Discard, vec![clock, stamp]);
            self.watch(Some(source), "receive", out);
            return Some(());
        }
        out.store(shared_variable(out.step), "receive", vec![clock, stamp]);
        self.add_event(replica, 1, Some(source), out)
    }

    /// Asserts that a function has changed neither the stamp that it got nor the latest others.
    fn watch(&self, source: Option<usize>, function: &'static str, out: &mut Emitter<'_>) {
        let latest = self
            .stamps
            .keys()
            .copied()
            .rev()
            .take(MAX_WATCHED_OBJECTS)
            .filter(|step| Some(*step) != source);
        for step in source.into_iter().chain(latest) {
            if out.contract.shares_objects() {
                out.assert_unchanged(shared_variable(step), step, "stamp", function);
            }
        }
    }

    /// Records the stamp of this step, which ends so many events of a node, and checks it.
    fn add_event(
        &mut self,
        replica: usize,
        count: u64,
        source: Option<usize>,
        out: &mut Emitter<'_>,
    ) -> Option<()> {
        let new = out.step;
        let node = self.nodes.get_mut(&replica)?;
        node.past.events[replica] += count;
        node.past.wall_time = node.past.wall_time.max(node.wall_time);
        let past = node.past;
        let previous = node.latest.replace(new);
        let stamp = out.snapshot(shared_variable(new));
        self.watch(
            source,
            if source.is_some() { "receive" } else { "tick" },
            out,
        );
        self.stamps.insert(new, past);
        let is_near = |(at, step): &(usize, &usize)| {
            *at < COMPARED
                || at + COMPARED >= self.stamps.len()
                || [source, previous].contains(&Some(**step))
        };
        let near: Vec<_> = self
            .stamps
            .keys()
            .enumerate()
            .filter(is_near)
            .map(|(_, step)| *step)
            .collect();
        let mut third = None;
        for earlier in near {
            if earlier == new && !out.contract.detects_equality {
                continue;
            }
            self.compare(new, earlier, third, out);
            self.compare(earlier, new, None, out);
            third = Some(earlier);
        }
        if out.contract.has("physical") && past.may_have_read <= past.wall_time && !past.is_advanced
        {
            out.assert(
                "physical",
                vec![stamp],
                Prediction::WallTime(
                    out.contract.wall_time(past.wall_time),
                    out.contract.time_error_ms,
                )
                .into(),
            );
        }
        Some(())
    }

    /// Compares the stamps of two steps. `third` is a step with which the first has been compared.
    fn compare(&mut self, a: usize, b: usize, third: Option<usize>, out: &mut Emitter<'_>) {
        let order = causal_order(&self.stamps[&a].events, &self.stamps[&b].events);
        out.compiled.concurrent += u64::from(order.is_none());
        let result = |a, b| self.orders.get(&(a, b)).copied();
        let expected = match order {
            Some(_) => Prediction::Order(order_word(order), &CAUSALITY),
            None if out.contract.detects_concurrency => {
                Prediction::Order(order_word(order), &CONCURRENCY)
            }
            None => Prediction::Consistent {
                inverse: result(b, a),
                chain: third.and_then(|third| Some([result(a, third)?, result(third, b)?])),
                are_distinct: !out.contract.has("receive"),
            },
        };
        let at = out.assert(
            "compare",
            [a, b]
                .map(|step| Argument::Variable(output_of(step)))
                .into(),
            expected.into(),
        );
        self.orders.insert((a, b), at);
    }
}
