//! Clocks must compare as the events that they have seen. That implies that `merge` is the least upper bound.

use std::collections::BTreeMap;

use serde_json::Map;

use super::{Emitter, Oracle, TEMPORARY, name, output_of};
use crate::{
    assertion::{Assertion, Expected},
    contract::MAX_REPLICAS,
    program::{Argument, Variable},
    script::{Action, Step},
};

/// The variable of the empty clock.
const EMPTY: Variable = 0;

/// A clock is compared with its inputs, and with this many of the first and of the latest clocks.
const COMPARED: usize = 12;

/// The oracle of clocks. Each step makes a new one.
#[derive(Default)]
pub(super) struct Clocks {
    /// The events of each actor that the clock in a variable has seen.
    seen: BTreeMap<Variable, [u64; MAX_REPLICAS]>,
    /// The latest clock of each actor.
    latest: BTreeMap<usize, Variable>,
}

impl Oracle for Clocks {
    fn step(&mut self, step: &Step, out: &mut Emitter<'_>) -> Option<()> {
        self.seen.entry(EMPTY).or_insert_with(|| {
            out.store(EMPTY, "new", Vec::new());
            [0; MAX_REPLICAS]
        });
        let latest = |actor| self.latest.get(&actor).copied().unwrap_or(EMPTY);
        let (actor, old, new) = (step.replica, latest(step.replica), output_of(out.step));
        let (other, events) = match step.action {
            Action::Merge(peer) => (latest(peer), 0),
            Action::Deliver(source) => (output_of(source), 0),
            Action::Update { n, .. } => (old, n + 1),
            Action::Decode(events) => (old, out.function("from_counters").map(|_| events)?),
            Action::Reload => (old, out.function("load").map(|_| 0)?),
            Action::Context | Action::Export | Action::Diff(_) => return None,
        };
        let (ours, theirs) = (self.seen[&old], self.seen.get(&other)?);
        let mut seen: [u64; MAX_REPLICAS] = std::array::from_fn(|at| ours[at].max(theirs[at]));
        seen[actor] = seen[actor]
            .checked_add(events)
            .filter(|counter| *counter <= out.contract.max_counter)?;
        self.latest.insert(actor, new);
        let input = vec![Argument::Variable(old)];
        match step.action {
            Action::Decode(_) => {
                let counters = self
                    .latest
                    .keys()
                    .filter(|actor| out.contract.zero_counters || seen[**actor] > 0)
                    .map(|actor| (name('n', *actor).to_string(), seen[*actor].into()));
                out.store(
                    new,
                    "from_counters",
                    vec![Argument::value(counters.collect::<Map<_, _>>())],
                );
            }
            Action::Reload => {
                let saved = out.store(TEMPORARY, "save", input);
                out.store(new, "load", vec![saved]);
            }
            Action::Update { .. } => {
                let arguments = vec![
                    out.store(new, "copy", input),
                    Argument::Text(name('n', actor)),
                ];
                for _ in 0..events {
                    out.store(new, "increment", arguments.clone());
                }
            }
            _ => {
                let clock = out.store(new, "copy", input);
                out.store(new, "merge", vec![clock, Argument::Variable(other)]);
            }
        }
        self.seen.insert(new, seen);
        for (at, earlier) in self.seen.keys().enumerate() {
            if at < COMPARED || at + COMPARED >= self.seen.len() || [old, other].contains(earlier) {
                self.compare(new, *earlier, out);
                self.compare(*earlier, new, out);
            }
        }
        Some(())
    }
}

impl Clocks {
    fn compare(&self, a: Variable, b: Variable, out: &mut Emitter<'_>) {
        let includes = |a, b| {
            self.seen[&a]
                .iter()
                .zip(&self.seen[&b])
                .all(|(a, b)| a >= b)
        };
        let order = match (includes(a, b), includes(b, a)) {
            (true, true) => "equal",
            (true, false) => "after",
            (false, true) => "before",
            (false, false) => "concurrent",
        };
        out.program.concurrent += u64::from(order == "concurrent");
        let assertion = Assertion {
            same_as: None,
            value: Some(Expected::Order(order)),
        };
        out.assert(
            "compare",
            vec![Argument::Variable(a), Argument::Variable(b)],
            assertion,
        );
    }
}
