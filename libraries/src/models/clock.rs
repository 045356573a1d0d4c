//! Clocks must compare as the events that they have seen. That implies that `merge` is the least upper bound.
//! Pruning may cause a false conflict, but must not hide a fresh increment.
//!
//! Each step leaves a copy of its clock. If objects are shared, an actor goes on with the object itself, which its peers
//! get too, and a call must change no other object than its first argument.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
};

use serde_json::Map;

use super::{
    COMPARED, Emitter, Events, MAX_WATCHED_OBJECTS, Oracle, TEMPORARY, causal_order, live_of,
    output_of, shared_variable,
};
use crate::{
    assertion::{Assertion, CLOCK_HASH, Law, PRUNING, Prediction, order_word},
    compiled::{Argument, Variable},
    contract::MAX_REPLICAS,
    script::{Action, ScriptStep},
};

/// The variable of the empty clock.
const EMPTY: Variable = 0;

const ORDER: Law = (
    "clock order",
    "two clocks compare differently from the events that they have seen",
);
const EQUALITY: Law = (
    "clock equality",
    "the equality of two clocks disagrees with the events that they have seen",
);

/// The oracle of clocks. Each step makes a new one.
#[derive(Default)]
pub(super) struct Clocks {
    /// The events that the clock in a variable has seen.
    seen: BTreeMap<Variable, Events>,
    /// The latest step of each actor.
    latest: BTreeMap<usize, usize>,
    /// The actor of each clock that an increment has made.
    incremented: BTreeMap<Variable, usize>,
    /// The steps of which a copy was given to `merge`, in that order.
    shared: Vec<usize>,
    /// The position of the first hash of a clock with these events.
    hashes: BTreeMap<Events, usize>,
    /// Under `counters_leap`, whether counters come from `from_counters` or from increments. The two do not compare.
    is_decoded: Option<bool>,
    /// The [`relation`] of each pair that a sparse script has compared.
    relations: BTreeSet<u8>,
}

impl Oracle for Clocks {
    fn step(&mut self, step: &ScriptStep, out: &mut Emitter<'_>) -> Option<()> {
        self.seen.entry(EMPTY).or_insert_with(|| {
            out.store(EMPTY, "new", Vec::new());
            [0; MAX_REPLICAS]
        });
        let actor = step.replica;
        let old = self.clock_of(step.replica);
        let new = output_of(out.step);
        let (other, events) = match step.action {
            Action::Merge(peer) => (self.clock_of(peer), 0),
            Action::Deliver(source) => (output_of(source), 0),
            Action::Update { n, .. } => (old, n + 1),
            Action::Decode(events) => (old, out.function("from_counters").map(|_| events)?),
            Action::Reload => (old, out.function("load").map(|_| 0)?),
            _ => return None,
        };
        let ours = self.seen[&old];
        let theirs = self.seen.get(&other)?;
        let mut seen = ours;
        for peer in self.latest.keys() {
            seen[*peer] = ours[*peer].max(theirs[*peer]);
        }
        seen[actor] = seen[actor]
            .checked_add(events)
            .filter(|counter| *counter <= out.contract.max_counter)?;
        if out.contract.counters_leap
            && matches!(step.action, Action::Decode(_) | Action::Update { .. })
        {
            let is_decoded = matches!(step.action, Action::Decode(_));
            if *self.is_decoded.get_or_insert(is_decoded) != is_decoded {
                return None;
            }
        }
        let function = self.change(step, other, &seen, out);
        self.latest.insert(actor, out.step);
        self.seen.insert(new, seen);
        if out.contract.shares_objects() {
            out.snapshot(live_of(actor));
            self.watch(actor, function, out);
        }
        if matches!(step.action, Action::Update { .. }) {
            self.incremented.insert(new, actor);
        }
        self.compare_with_earlier(new, [old, other], out);
        if !self.is_exact(new, out) {
            // Pruning leaves some entries.
            self.compare(EMPTY, new, out);
        } else if out.contract.has("hash_of") {
            let same_as = self.hashes.get(&seen).map(|first| (*first, CLOCK_HASH));
            let result = out.assert(
                "hash_of",
                vec![Argument::Variable(new)],
                Assertion {
                    same_as,
                    value: None,
                },
            );
            self.hashes.entry(seen).or_insert(result);
        }
        Some(())
    }
}

/// A bit for each way in which the entries of two clocks relate: less, equal or greater, with or without an absent one. A
/// comparison takes the same branches for all pairs with the same bits.
fn relation(a: &Events, b: &Events, actors: &[usize]) -> u8 {
    let mut bits = 0;
    for (a, b) in actors.iter().map(|actor| (a[*actor], b[*actor])) {
        bits |= match (a, b) {
            (0, 0) => 0,
            (0, _) => 1,
            (_, 0) => 2,
            _ if a < b => 4,
            _ if a > b => 8,
            _ => 16,
        };
    }
    bits
}

impl Clocks {
    /// Compares a new clock with earlier ones. A sparse script takes only those that relate to it in a new way, and its inputs,
    /// which show a counter that is too low.
    fn compare_with_earlier(
        &mut self,
        new: Variable,
        inputs: [Variable; 2],
        out: &mut Emitter<'_>,
    ) {
        let own = &self.seen[&new];
        let actors = self.latest.keys().copied().collect::<Vec<_>>();
        for (at, (earlier, seen)) in self.seen.iter().enumerate() {
            let is_input = inputs.contains(earlier);
            let is_near = is_input || at < COMPARED || at + COMPARED >= self.seen.len();
            if !is_near {
                continue;
            }
            if !self.is_exact(new, out) || !self.is_exact(*earlier, out) {
                self.compare_pruned(new, *earlier, out);
                self.compare_pruned(*earlier, new, out);
            } else if !out.compiled.is_sparse || self.relations.insert(relation(own, seen, &actors))
            {
                self.compare(new, *earlier, out);
                self.compare(*earlier, new, out);
            } else if is_input {
                self.compare(new, *earlier, out);
            }
        }
    }

    /// The events that a clock has seen, up to the last actor that has made a step.
    fn events_of(&self, clock: Variable) -> &[u64] {
        let actors = self.latest.keys().last().map_or(0, |last| last + 1);
        &self.seen[&clock][..actors]
    }

    /// The variable with the copy of an actor's latest clock.
    fn clock_of(&self, actor: usize) -> Variable {
        self.latest
            .get(&actor)
            .map_or(EMPTY, |step| output_of(*step))
    }

    /// Whether a clock has never had so many entries that it may have been pruned.
    fn is_exact(&self, clock: Variable, out: &Emitter<'_>) -> bool {
        let entries = || {
            self.seen[&clock]
                .iter()
                .filter(|events| **events > 0)
                .count()
        };
        out.contract.max_entries.is_none_or(|max| entries() <= max)
    }

    /// Emits the calls that give an actor its next clock, and returns the name of the function that does.
    fn change(
        &mut self,
        step: &ScriptStep,
        other: Variable,
        seen: &Events,
        out: &mut Emitter<'_>,
    ) -> &'static str {
        let actor = step.replica;
        let shares = out.contract.shares_objects();
        let mut old = self.clock_of(actor);
        let mut new = output_of(out.step);
        if shares {
            if old == EMPTY {
                out.store(live_of(actor), "new", Vec::new());
            }
            (old, new) = (live_of(actor), live_of(actor));
        }
        let own = |out: &mut Emitter<'_>| {
            if shares {
                Argument::Variable(old)
            } else {
                out.store(new, "copy", vec![Argument::Variable(old)])
            }
        };
        match step.action {
            Action::Decode(_) => {
                // A zero would be an entry that pruning counts.
                let has_zeros = out.contract.zero_counters && out.contract.max_entries.is_none();
                let actors = self
                    .latest
                    .keys()
                    .copied()
                    .chain([actor])
                    .filter(|actor| has_zeros || seen[*actor] > 0);
                let counters: Map<_, _> = actors
                    .map(|actor| (out.actor(actor).to_string(), seen[actor].into()))
                    .collect();
                out.store(new, "from_counters", vec![Argument::value(counters)]);
                "from_counters"
            }
            Action::Reload => {
                let saved = out.store(TEMPORARY, "save", vec![Argument::Variable(old)]);
                out.store(new, "load", vec![saved]);
                "save or load"
            }
            Action::Update { n, .. } => {
                let arguments = vec![own(out), out.node_name(actor)];
                for _ in 0..=n {
                    out.store(new, "increment", arguments.clone());
                }
                "increment"
            }
            _ => {
                let theirs = if shares {
                    self.share(step, other, out)
                } else {
                    other
                };
                let ours = own(out);
                out.store(new, "merge", vec![ours, Argument::Variable(theirs)]);
                "merge"
            }
        }
    }

    /// The object that a merge gets for the clock in `other`: the peer's own, or a copy that is watched from now on.
    fn share(&mut self, step: &ScriptStep, other: Variable, out: &mut Emitter<'_>) -> Variable {
        match step.action {
            _ if other == EMPTY => {
                out.store(TEMPORARY, "new", Vec::new());
                TEMPORARY
            }
            Action::Merge(peer) if peer != step.replica => live_of(peer),
            _ => {
                let source = other - output_of(0);
                self.shared.retain(|earlier| *earlier != source);
                self.shared.push(source);
                out.store(
                    shared_variable(source),
                    "copy",
                    vec![Argument::Variable(other)],
                );
                shared_variable(source)
            }
        }
    }

    /// Asserts that a function has changed no clock but that of this actor.
    fn watch(&self, actor: usize, function: &'static str, out: &mut Emitter<'_>) {
        let mut peers: Vec<_> = self
            .latest
            .iter()
            .filter(|(peer, _)| **peer != actor)
            .map(|(peer, step)| (*step, live_of(*peer)))
            .collect();
        peers.sort_unstable();
        let shared = self
            .shared
            .iter()
            .map(|step| (*step, shared_variable(*step)));
        let watched = if out.compiled.is_sparse {
            1
        } else {
            MAX_WATCHED_OBJECTS
        };
        for (step, variable) in peers
            .into_iter()
            .rev()
            .take(watched)
            .chain(shared.rev().take(watched))
        {
            if self.is_exact(output_of(step), out) {
                out.assert_unchanged(variable, step, "clock", function);
            }
        }
    }

    /// Compares two clocks of which one may have been pruned, if the first has just got an event that the second lacks.
    fn compare_pruned(&self, fresh: Variable, other: Variable, out: &mut Emitter<'_>) {
        let is_unseen = |actor: &usize| self.seen[&other][*actor] < self.seen[&fresh][*actor];
        if !self.incremented.get(&fresh).is_some_and(is_unseen) {
            return;
        }
        for (function, pair, expected) in [
            (
                "compare",
                [fresh, other],
                Prediction::Ahead(Ordering::Greater),
            ),
            ("compare", [other, fresh], Prediction::Ahead(Ordering::Less)),
            (
                "descends",
                [other, fresh],
                Prediction::Truth(false, &PRUNING),
            ),
            ("equal", [other, fresh], Prediction::Truth(false, &PRUNING)),
        ] {
            if out.contract.has(function) {
                out.assert(
                    function,
                    pair.map(Argument::Variable).into(),
                    expected.into(),
                );
            }
        }
    }

    fn compare(&self, a: Variable, b: Variable, out: &mut Emitter<'_>) {
        let order = causal_order(self.events_of(a), self.events_of(b));
        out.compiled.concurrent += u64::from(order.is_none());
        let expectations = [
            ("compare", Prediction::Order(order_word(order), &ORDER)),
            (
                "descends",
                Prediction::Truth(order.is_some_and(Ordering::is_ge), &ORDER),
            ),
            (
                "equal",
                Prediction::Truth(order == Some(Ordering::Equal), &EQUALITY),
            ),
        ];
        for (function, expected) in expectations {
            if out.contract.has(function) {
                out.assert(
                    function,
                    vec![Argument::Variable(a), Argument::Variable(b)],
                    expected.into(),
                );
            }
        }
    }
}
