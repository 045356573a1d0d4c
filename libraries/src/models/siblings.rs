//! A read of siblings returns the writes that its replica has seen, without those that it knows to be superseded.

use std::{collections::BTreeMap, rc::Rc};

use super::{Emitter, Oracle, name, step_set::StepSet};
use crate::{
    assertion::{Assertion, Expected},
    contract::{Contexts, MAX_KEYS},
    program::{Argument, Target},
    script::{Action, Context, Step},
};

/// What a replica knows of one key. A delete is a write that supersedes itself, too.
#[derive(Clone, Copy, Default)]
struct Knowledge {
    seen: StepSet,
    superseded: StepSet,
}

type Values = Rc<Vec<Rc<str>>>;
type State = [Knowledge; MAX_KEYS];

/// The oracle of stores with siblings.
#[derive(Default)]
pub(super) struct Siblings {
    replicas: BTreeMap<usize, State>,
    /// The steps that took a state or a context, with what their replica knew.
    taken: BTreeMap<usize, (Step, State)>,
    /// The name and the values of each key in use.
    keys: BTreeMap<usize, (Argument, Values)>,
    values: BTreeMap<usize, Rc<str>>,
    /// For each key, the last write of each client.
    clients: [Vec<usize>; MAX_KEYS],
}

impl Oracle for Siblings {
    fn step(&mut self, step: &Step, out: &mut Emitter<'_>) -> Option<()> {
        match &step.action {
            Action::Update {
                function, context, ..
            } => self.write(step, function, *context, out)?,
            Action::Context | Action::Export => {
                let function = if step.action == Action::Export {
                    "state"
                } else {
                    "context"
                };
                self.take(function, step.replica, step.key, out)?;
                self.taken
                    .insert(out.step, (step.clone(), self.state(step.replica)));
                return Some(());
            }
            Action::Merge(peer) => {
                let state = self.take("state", *peer, step.key, out)?;
                self.merge(step, state, &self.state(*peer), out);
            }
            Action::Deliver(source) => {
                let (_, theirs) = self.taken_at(*source, &Action::Export, step.key)?;
                self.merge(step, out.import(*source), &theirs, out);
            }
            Action::Reload => out.reload(step.replica)?,
            Action::Diff(_) | Action::Decode(_) => return None,
        }
        let state = self.state(step.replica);
        for (at, (key, written)) in &self.keys {
            let current = (state[*at].seen - state[*at].superseded).iter();
            let mut current: Vec<_> = current
                .map(|write| Rc::clone(&self.values[&write]))
                .collect();
            current.sort_unstable();
            out.program.concurrent += u64::from(current.len() > 1);
            let value = Some(Expected::Siblings {
                current,
                written: Rc::clone(written),
            });
            out.assert(
                "read",
                vec![Argument::Variable(step.replica), key.clone()],
                Assertion {
                    same_as: None,
                    value,
                },
            );
        }
        Some(())
    }
}

impl Siblings {
    fn state(&self, replica: usize) -> State {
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
    fn take(
        &mut self,
        function: &str,
        replica: usize,
        key: usize,
        out: &mut Emitter<'_>,
    ) -> Option<Argument> {
        let function = out.function(function)?;
        let arguments = vec![out.replica(replica), self.key(key)];
        Some(out.export(function, arguments))
    }

    /// The replica and the state of a step, if that did this for this key.
    fn taken_at(&self, source: usize, action: &Action, key: usize) -> Option<(usize, State)> {
        let (step, state) = self.taken.get(&source)?;
        (step.action == *action && step.key == key).then_some((step.replica, *state))
    }

    fn merge(&mut self, step: &Step, state: Argument, theirs: &State, out: &mut Emitter<'_>) {
        let arguments = vec![out.replica(step.replica), self.key(step.key), state];
        out.call("merge", Target::Discard, arguments);
        let ours = self.replicas.entry(step.replica).or_default();
        for key in (0..MAX_KEYS).filter(|key| out.contract.whole_state || *key == step.key) {
            ours[key].seen |= theirs[key].seen;
            ours[key].superseded |= theirs[key].superseded;
        }
    }

    fn write(
        &mut self,
        step: &Step,
        function: &str,
        context: Context,
        out: &mut Emitter<'_>,
    ) -> Option<()> {
        let (Step { replica, key, .. }, contract, write) = (step, out.contract, out.step);
        let (function, ours) = (out.function(function)?, self.state(*replica)[*key]);
        if function == "delete" && !contract.removes_absent && ours.superseded.includes(ours.seen) {
            return None;
        }
        let (covered, context) = match context {
            Context::Current => (ours.seen, self.take("context", *replica, *key, out)),
            _ if !contract.has("context") || contract.contexts == Contexts::Fresh => return None,
            // Stores differ in what a delete without a context means.
            Context::Blind if function == "delete" => return None,
            Context::Blind => (StepSet::default(), None),
            Context::Of(source) => {
                let taken = self.taken_at(source, &Action::Context, *key);
                let (_, state) = taken.filter(|(origin, _)| {
                    origin == replica || contract.contexts == Contexts::Any
                })?;
                (state[*key].seen, Some(out.import(source)))
            }
        };
        let mut arguments = vec![out.replica(*replica), self.key(*key)];
        let ours = &mut self.replicas.entry(*replica).or_default()[*key];
        ours.seen |= covered | StepSet::of(write);
        ours.superseded |= covered;
        if function == "delete" {
            ours.superseded |= StepSet::of(write);
        } else {
            let value = self.values.entry(write).or_insert(name('v', write));
            Rc::make_mut(&mut self.keys.get_mut(key)?.1).push(Rc::clone(value));
            arguments.push(Argument::Text(Rc::clone(value)));
        }
        arguments.push(context.unwrap_or_else(|| Argument::value(())));
        if contract.client_names {
            // Clocks with an entry for each client rely on clients that have read their own writes.
            let clients = &mut self.clients[*key];
            let client = clients
                .iter()
                .position(|last| covered.contains(*last))
                .unwrap_or(clients.len());
            clients.resize(clients.len().max(client + 1), write);
            clients[client] = write;
            arguments.push(Argument::Text(name('c', client)));
        }
        out.call(function, Target::Discard, arguments);
        Some(())
    }
}
