//! A read of siblings returns the writes that its replica has seen, without those that it knows to be superseded.

use std::{collections::BTreeMap, rc::Rc};

use serde_json::{Value as Json, json};

use super::{Emitter, MAX_WATCHED_OBJECTS, Oracle, TEMPORARY, name, output_of, shared_variable};
use crate::{
    assertion::{Law, Prediction},
    compiled::{Argument, ResultUse},
    contract::{Contexts, MAX_KEYS, Values},
    script::{Action, Context, FIRST_UNUSUAL_VALUE, ScriptStep},
    siblings::{ExpectedSiblings, SiblingWrite},
    step_set::StepSet,
};

const DOMINANCE: Law = (
    "clock dominance",
    "the clock of a write is not after that of a write that it has superseded",
);
const ANTICHAIN: Law = (
    "concurrent clocks",
    "the clocks of two siblings are not concurrent",
);

/// The unusual value with this number, if the contract allows it.
fn unusual_value(number: u64, values: Values) -> Option<Json> {
    Some(match (number, values) {
        (_, Values::Distinct) => return None,
        (0, _) => json!("same"),
        (1, _) => json!(""),
        (2, _) => json!(" É,e\u{301}😀\n"),
        (3, _) => json!("long ".repeat(60)),
        (4, _) => json!("Same"),
        (5, Values::Json) => json!(0),
        (6, Values::Json) => json!("0"),
        (7, Values::Json) => json!(false),
        (8, Values::Json) => json!([]),
        (9, Values::Json) => json!({"items": ["a", {"b": true}]}),
        _ => return None,
    })
}

fn argument(value: &Json) -> Argument {
    value.as_str().map_or_else(
        || Argument::value(value.clone()),
        |text| Argument::Text(text.into()),
    )
}

/// What a replica knows of one key. A delete is a write that supersedes itself, too.
#[derive(Clone, Copy, Default)]
struct Knowledge {
    seen: StepSet,
    superseded: StepSet,
}

type ReplicaKnowledge = [Knowledge; MAX_KEYS];

/// The oracle of stores with siblings.
#[derive(Default)]
pub(super) struct SiblingOracle {
    replicas: BTreeMap<usize, ReplicaKnowledge>,
    /// The steps that took a state or a context, with what their replica knew.
    snapshots: BTreeMap<usize, (ScriptStep, ReplicaKnowledge)>,
    /// The name and the writes of each key in use.
    keys: BTreeMap<usize, (Argument, Rc<Vec<SiblingWrite>>)>,
    values: BTreeMap<usize, Rc<Json>>,
    /// The writes whose values are new strings, by which their clocks can be asked for.
    unique_writes: StepSet,
    /// The writes whose clocks have been asked for.
    with_clocks: StepSet,
    /// For each key, the last write of each client.
    last_write_by_client: [Vec<usize>; MAX_KEYS],
}

impl Oracle for SiblingOracle {
    fn step(&mut self, step: &ScriptStep, out: &mut Emitter<'_>) -> Option<()> {
        match &step.action {
            Action::Update {
                function,
                n,
                context,
            } => self.write(step, function, *n, *context, out)?,
            Action::Context | Action::Export => {
                let function = if step.action == Action::Export {
                    "state"
                } else {
                    "context"
                };
                self.emit_snapshot(function, step.replica, step.key, out)?;
                self.snapshots
                    .insert(out.step, (step.clone(), self.state(step.replica)));
                return Some(());
            }
            Action::Merge(peer) => {
                let state = self.emit_snapshot("state", *peer, step.key, out)?;
                self.merge(step, state, &self.state(*peer), out);
            }
            Action::Deliver(source) => {
                let (_, theirs) = self.snapshot_at(*source, &Action::Export, step.key)?;
                self.merge(step, out.import(*source), &theirs, out);
            }
            Action::Reload => out.reload(step.replica)?,
            _ => return None,
        }
        let state = self.state(step.replica);
        for (at, (key, writes)) in &self.keys {
            let current = (state[*at].seen - state[*at].superseded).iter();
            let mut current: Vec<_> = current
                .map(|write| Rc::clone(&self.values[&write]))
                .collect();
            current.sort_by(|one, other| one.as_str().cmp(&other.as_str()));
            out.compiled.concurrent += u64::from(current.len() > 1);
            let expected = ExpectedSiblings {
                current,
                writes: Rc::clone(writes),
                seen: state[*at].seen,
            };
            out.assert(
                "read",
                vec![Argument::Variable(step.replica), key.clone()],
                Prediction::Siblings(expected).into(),
            );
        }
        if out.contract.has("clock_of") {
            self.check_clocks(step, out);
        }
        Some(())
    }
}

impl SiblingOracle {
    fn state(&self, replica: usize) -> ReplicaKnowledge {
        self.replicas.get(&replica).copied().unwrap_or_default()
    }

    fn key(&mut self, key: usize) -> Argument {
        self.keys
            .entry(key)
            .or_insert_with(|| (Argument::Text(name('k', key)), Rc::default()))
            .0
            .clone()
    }

    /// Calls `state` or `context`.
    fn emit_snapshot(
        &mut self,
        function: &str,
        replica: usize,
        key: usize,
        out: &mut Emitter<'_>,
    ) -> Option<Argument> {
        let function = out.function(function)?;
        let arguments = vec![out.replica(replica), self.key(key)];
        if function == "context" && out.contract.shares_objects() {
            return Some(out.store(output_of(out.step), function, arguments));
        }
        Some(out.export(function, arguments))
    }

    /// The replica and the state of a step, if that did this for this key.
    fn snapshot_at(
        &self,
        source: usize,
        action: &Action,
        key: usize,
    ) -> Option<(usize, ReplicaKnowledge)> {
        let (step, state) = self.snapshots.get(&source)?;
        (step.action == *action && step.key == key).then_some((step.replica, *state))
    }

    fn merge(
        &mut self,
        step: &ScriptStep,
        state: Argument,
        theirs: &ReplicaKnowledge,
        out: &mut Emitter<'_>,
    ) {
        let arguments = vec![out.replica(step.replica), self.key(step.key), state];
        out.call("merge", ResultUse::Discard, arguments);
        let ours = self.replicas.entry(step.replica).or_default();
        for key in (0..MAX_KEYS).filter(|key| out.contract.whole_state || *key == step.key) {
            ours[key].seen |= theirs[key].seen;
            ours[key].superseded |= theirs[key].superseded;
        }
    }

    /// Compares the clocks of the latest siblings with each other, and that of a new write with those that it has superseded.
    fn check_clocks(&mut self, step: &ScriptStep, out: &mut Emitter<'_>) {
        let Knowledge { seen, superseded } = self.state(step.replica)[step.key];
        let latest = |steps: StepSet| {
            let mut all: Vec<_> = steps.iter().collect();
            all.split_off(all.len().saturating_sub(MAX_WATCHED_OBJECTS))
        };
        let compare = |out: &mut Emitter<'_>, [a, b]: [usize; 2], order, law| {
            let clocks = [a, b].map(|write| Argument::Variable(shared_variable(write)));
            out.assert(
                "compare",
                clocks.into(),
                Prediction::Order(order, law).into(),
            );
        };
        let siblings = latest((self.unique_writes & seen) - superseded);
        for (at, write) in siblings.iter().enumerate() {
            let arguments = vec![
                Argument::Variable(step.replica),
                self.key(step.key),
                argument(&self.values[write]),
            ];
            let clock = out.store(shared_variable(*write), "clock_of", arguments);
            out.store(shared_variable(*write), "copy", vec![clock]);
            self.with_clocks |= StepSet::of(*write);
            for earlier in &siblings[..at] {
                compare(out, [*write, *earlier], "concurrent", &ANTICHAIN);
            }
        }
        let last_write = self
            .keys
            .get(&step.key)
            .and_then(|(_, writes)| writes.last());
        if let Some(write) = last_write
            .filter(|write| siblings.last() == Some(&write.step) && write.step == out.step)
        {
            for old in latest(self.with_clocks & write.covered) {
                compare(out, [write.step, old], "after", &DOMINANCE);
            }
        }
    }

    /// The steps with the contexts of a write that names the one of `source`. `reconcile` also gets those taken since.
    fn sources(
        &self,
        step: &ScriptStep,
        function: &str,
        source: usize,
        contexts: Contexts,
    ) -> Option<Vec<usize>> {
        let is_usable = |at: &usize| {
            let snapshot = self.snapshot_at(*at, &Action::Context, step.key);
            snapshot.is_some_and(|(origin, _)| origin == step.replica || contexts == Contexts::Any)
        };
        let count = if function == "reconcile" {
            usize::MAX
        } else {
            1
        };
        let later = self.snapshots.range(source..).map(|(at, _)| *at);
        is_usable(&source).then(|| later.filter(is_usable).take(count).collect())
    }

    /// The writes that a write's context covers, and the argument for it.
    fn context(
        &mut self,
        step: &ScriptStep,
        function: &str,
        context: Context,
        out: &mut Emitter<'_>,
    ) -> Option<(StepSet, Argument)> {
        let ScriptStep { replica, key, .. } = step;
        let contract = out.contract;
        let mut covered = StepSet::default();
        let mut variables = Vec::new();
        match context {
            Context::Current => {
                covered = self.state(*replica)[*key].seen;
                variables.extend(
                    self.emit_snapshot("context", *replica, *key, out)
                        .map(|_| output_of(out.step)),
                );
            }
            _ if !contract.has("context") || contract.contexts == Contexts::Fresh => return None,
            // Stores differ in what a delete without a context means.
            Context::Blind if function != "write" => return None,
            Context::Blind => {}
            Context::Of(source) => {
                for source in self.sources(step, function, source, contract.contexts)? {
                    covered |= self.snapshots[&source].1[*key].seen;
                    let variable = match function {
                        _ if contract.shares_objects() => output_of(source),
                        "reconcile" => shared_variable(source),
                        _ => TEMPORARY,
                    };
                    if !contract.shares_objects() {
                        out.store(
                            variable,
                            "copy",
                            vec![Argument::Variable(output_of(source))],
                        );
                    }
                    variables.push(variable);
                }
            }
        }
        Some(match variables.first() {
            _ if function == "reconcile" => (covered, Argument::List { variables }),
            Some(variable) => (covered, Argument::Variable(*variable)),
            None => (covered, Argument::value(())),
        })
    }

    fn write(
        &mut self,
        step: &ScriptStep,
        function: &str,
        n: u64,
        context: Context,
        out: &mut Emitter<'_>,
    ) -> Option<()> {
        let ScriptStep { replica, key, .. } = step;
        let contract = out.contract;
        let write = out.step;
        let function = out.function(function)?;
        let ours = self.state(*replica)[*key];
        let value = match n.checked_sub(FIRST_UNUSUAL_VALUE) {
            _ if function == "delete"
                && !contract.removes_absent
                && ours.superseded.includes(ours.seen) =>
            {
                return None;
            }
            _ if function == "delete" => None,
            Some(number) => Some(Rc::new(unusual_value(number, contract.written_values())?)),
            None => Some(Rc::new(json!(name('v', write)))),
        };
        let (covered, context) = self.context(step, function, context, out)?;
        let mut arguments = vec![out.replica(*replica), self.key(*key)];
        let ours = &mut self.replicas.entry(*replica).or_default()[*key];
        ours.seen |= covered | StepSet::of(write);
        ours.superseded |= covered;
        if let Some(value) = &value {
            arguments.push(argument(value));
            self.values.insert(write, Rc::clone(value));
            if n < FIRST_UNUSUAL_VALUE {
                self.unique_writes |= StepSet::of(write);
            }
        } else {
            ours.superseded |= StepSet::of(write);
        }
        Rc::make_mut(&mut self.keys.get_mut(key)?.1).push(SiblingWrite {
            step: write,
            value,
            covered,
        });
        arguments.push(context);
        if contract.client_names {
            // Clocks with an entry for each client rely on clients that have read their own writes.
            let last_writes = &mut self.last_write_by_client[*key];
            let client = last_writes
                .iter()
                .position(|last| covered.contains(*last))
                .unwrap_or(last_writes.len());
            last_writes.resize(last_writes.len().max(client + 1), write);
            last_writes[client] = write;
            arguments.push(Argument::Text(name('c', client)));
        }
        out.call(function, ResultUse::Discard, arguments);
        Some(())
    }
}
