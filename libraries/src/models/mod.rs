//! The oracles. Each follows a script step by step, and emits its calls and what they must return.

mod clock;
mod edits;
mod entries;
mod process_clock;
mod replica_clocks;
mod replicated;
mod siblings;

use std::{cmp::Ordering, rc::Rc};

use crate::{
    assertion::{Assertion, Law, Prediction, order_word},
    compiled::{AdapterCall, Argument, CompiledScript, ResultUse, Variable},
    contract::{Contract, MAX_KEYS, MAX_REPLICAS, Model, Names},
    milliseconds::to_milliseconds,
    script::{Action, MAX_STEPS, Script, ScriptStep},
};

/// The variable for a copy that the next call consumes.
pub(crate) const TEMPORARY: Variable = MAX_REPLICAS + MAX_STEPS;

/// The variable with what a step has produced.
pub(crate) const fn output_of(step: usize) -> Variable {
    MAX_REPLICAS + step
}

/// The variable with the object of a step that the library gets, as opposed to the copy in [`output_of`].
pub(crate) const fn shared_variable(step: usize) -> Variable {
    TEMPORARY + 1 + step
}

/// The variable with the clock that an actor changes in place.
pub(crate) const fn live_of(actor: usize) -> Variable {
    shared_variable(MAX_STEPS) + actor
}

/// The first names under `names = "any"`. The others are addresses.
const REAL_NAMES: [&str; 8] = [
    "10.0.0.1:8001",
    "10.0.0.1:800",
    "f81d4fae-7dec-11d0-a765-00a0c91e6bf6",
    "node-1",
    "node-10",
    "Node-1",
    "nœud 1",
    "7",
];

/// The name of a replica (`n`), key (`k`), value (`v`) or client (`c`). A value is named after its step.
pub(crate) fn name(prefix: char, position: usize) -> Rc<str> {
    match (prefix, position + 1) {
        // One key has another as its prefix.
        ('k', MAX_KEYS) => "k10".into(),
        (_, number) => format!("{prefix}{number}").into(),
    }
}

/// The number of events of each actor that a clock has seen.
type Events = [u64; MAX_REPLICAS];

/// How two clocks that have seen these events are ordered.
fn causal_order(a: &[u64], b: &[u64]) -> Option<Ordering> {
    let exceeds = |a: &[u64], b: &[u64]| a.iter().zip(b).any(|(a, b)| a > b);
    let (is_ahead, is_behind) = (exceeds(a, b), exceeds(b, a));
    (!is_ahead || !is_behind).then(|| is_ahead.cmp(&is_behind))
}

/// A new clock or stamp is compared with its inputs, and with this many of the first and of the latest ones.
const COMPARED: usize = 12;

/// After each call, this many of the latest objects of each sort that the library has had are checked for changes.
const MAX_WATCHED_OBJECTS: usize = 3;

/// The law on which the detection of changed objects rests.
pub(crate) const REFLEXIVITY: Law = (
    "clock order",
    "a clock or stamp does not compare as equal to its own copy",
);

/// Follows the steps of one model.
trait Oracle {
    /// Emits the calls of a step. Returns `None`, and emits nothing, if the contract does not allow it.
    fn step(&mut self, step: &ScriptStep, out: &mut Emitter<'_>) -> Option<()>;

    /// The earlier steps whose updates a replica may lack.
    fn missing(&self, _replica: usize) -> Vec<usize> {
        Vec::new()
    }
}

/// Collects the calls of a compiled script.
struct Emitter<'c> {
    contract: &'c Contract,
    compiled: CompiledScript<'c>,
    /// The position of the current step.
    step: usize,
    created: [bool; MAX_REPLICAS],
    replica_clocks: replica_clocks::ReplicaClocks,
}

impl<'c> Emitter<'c> {
    fn call(&mut self, function: &'c str, target: ResultUse, arguments: Vec<Argument>) {
        self.compiled.calls.push(AdapterCall {
            function,
            target,
            arguments,
            step: self.step,
        });
    }

    fn store(
        &mut self,
        variable: Variable,
        function: &'c str,
        arguments: Vec<Argument>,
    ) -> Argument {
        self.call(function, ResultUse::Store(variable), arguments);
        Argument::Variable(variable)
    }

    /// Keeps a copy of a call's result as the output of this step.
    fn export(&mut self, function: &'c str, arguments: Vec<Argument>) -> Argument {
        let result = self.store(output_of(self.step), function, arguments);
        self.store(output_of(self.step), "copy", vec![result])
    }

    /// A copy of an earlier step's output, since its receiver may change it.
    fn import(&mut self, step: usize) -> Argument {
        self.store(TEMPORARY, "copy", vec![Argument::Variable(output_of(step))])
    }

    /// Asserts something of a call's result. Returns the result's position.
    fn assert(
        &mut self,
        function: &'c str,
        arguments: Vec<Argument>,
        assertion: Assertion,
    ) -> usize {
        self.compiled
            .assertions
            .push((self.compiled.calls.len(), assertion));
        self.call(function, ResultUse::Report, arguments);
        self.compiled.assertions.len() - 1
    }

    /// The name of a node or actor.
    fn actor(&self, replica: usize) -> Rc<str> {
        match (self.contract.names, REAL_NAMES.get(replica)) {
            (Names::Numbered, _) => name('n', replica),
            (Names::Any, Some(name)) => (*name).into(),
            (Names::Any, None) => format!("10.0.0.{replica}:8001").into(),
        }
    }

    fn node_name(&self, replica: usize) -> Argument {
        Argument::Text(self.actor(replica))
    }

    /// Asserts that the object in a variable still equals the output of a step. `by` is the function that was just called.
    fn assert_unchanged(
        &mut self,
        variable: Variable,
        step: usize,
        what: &'static str,
        by: &'static str,
    ) {
        let [shared, copy] = [variable, output_of(step)].map(Argument::Variable);
        let unchanged = || Prediction::Unchanged { step, what, by }.into();
        if self.contract.has("compare") {
            self.assert("compare", vec![shared, copy], unchanged());
        } else {
            self.assert("descends", vec![copy.clone(), shared.clone()], unchanged());
            self.assert("descends", vec![shared, copy], unchanged());
        }
    }

    /// Stores a copy of the clock or stamp of this step, which must equal it for a later change to be told.
    fn snapshot(&mut self, variable: Variable) -> Argument {
        let original = Argument::Variable(variable);
        let copy = self.store(output_of(self.step), "copy", vec![original.clone()]);
        let (function, expected) = if self.contract.has("compare") {
            let order = self.contract.detects_equality.then_some(Ordering::Equal);
            (
                "compare",
                Prediction::Order(order_word(order), &REFLEXIVITY),
            )
        } else {
            ("descends", Prediction::Truth(true, &REFLEXIVITY))
        };
        self.assert(function, vec![original, copy.clone()], expected.into());
        copy
    }

    /// A replica, which is created when it is first used.
    fn replica(&mut self, replica: usize) -> Argument {
        if !std::mem::replace(&mut self.created[replica], true) {
            self.store(replica, "new", vec![self.node_name(replica)]);
            self.start_replica_clock(replica);
        }
        Argument::Variable(replica)
    }

    fn reload(&mut self, replica: usize) -> Option<()> {
        self.function("load")?;
        let old = self.replica(replica);
        let saved = self.store(TEMPORARY, "save", vec![old]);
        self.store(replica, "load", vec![self.node_name(replica), saved]);
        self.start_replica_clock(replica);
        Some(())
    }

    /// Sets the wall clock of a replica or a process clock.
    fn set_time(&mut self, replica: usize, units: u64) {
        let time = Argument::value(to_milliseconds(self.contract.wall_time(units)));
        self.call(
            "set_time",
            ResultUse::Discard,
            vec![Argument::Variable(replica), time],
        );
    }

    /// The adapter's function of this name, if it has one.
    fn function(&self, name: &str) -> Option<&'c str> {
        self.contract
            .functions
            .iter()
            .map(String::as_str)
            .find(|own| *own == name && self.contract.has(name))
    }
}

/// Turns steps into a compiled script.
pub(crate) struct Compiler<'c> {
    oracle: Box<dyn Oracle>,
    mutators: Vec<&'c str>,
    out: Emitter<'c>,
}

impl<'c> Compiler<'c> {
    pub(crate) fn new(contract: &'c Contract, is_sparse: bool) -> Self {
        Self {
            oracle: match contract.model {
                Model::Clock => Box::<clock::Clocks>::default(),
                Model::ProcessClock => Box::<process_clock::ProcessClocks>::default(),
                Model::Siblings => Box::<siblings::SiblingOracle>::default(),
                _ => Box::<replicated::CrdtOracle>::default(),
            },
            mutators: contract.mutators(),
            out: Emitter {
                contract,
                compiled: CompiledScript {
                    is_sparse,
                    ..CompiledScript::default()
                },
                step: 0,
                created: [false; MAX_REPLICAS],
                replica_clocks: replica_clocks::ReplicaClocks::new(contract),
            },
        }
    }

    /// Adds a step, if the contract allows it.
    pub(crate) fn push(&mut self, step: &ScriptStep) -> bool {
        let contract = self.out.contract;
        let is_known = match &step.action {
            Action::Update { function, .. } => {
                self.mutators.contains(&function.as_str())
                    || function == "set_time" && contract.has_replica_clocks()
            }
            Action::Edits(edits) => edits.iter().all(|edit| {
                self.mutators.contains(&edit.function.as_str()) && edit.key < contract.max_keys
            }),
            Action::Merge(peer) | Action::Diff(peer) | Action::Settle(peer) => {
                *peer < contract.max_replicas
            }
            _ => true,
        };
        let is_added = is_known
            && step.replica < contract.max_replicas
            && step.key < contract.max_keys
            && self.out.step < MAX_STEPS
            && self.oracle.step(step, &mut self.out).is_some();
        self.out.step += usize::from(is_added);
        is_added
    }

    /// The earlier steps whose updates a replica may lack.
    pub(crate) fn missing(&self, replica: usize) -> Vec<usize> {
        self.oracle.missing(replica)
    }

    pub(crate) fn finish(self) -> CompiledScript<'c> {
        self.out.compiled
    }
}

/// Compiles a script.
pub(crate) fn compile<'c>(script: &Script, contract: &'c Contract) -> CompiledScript<'c> {
    compile_as(script, contract, false)
}

/// The same, which may be [sparse](CompiledScript::is_sparse).
pub(crate) fn compile_as<'c>(
    script: &Script,
    contract: &'c Contract,
    is_sparse: bool,
) -> CompiledScript<'c> {
    let mut compiler = Compiler::new(contract, is_sparse);
    for (at, step) in script.steps.iter().enumerate() {
        compiler.out.step = at;
        if !compiler.push(step) {
            compiler.out.compiled.skipped.push(at);
        }
    }
    compiler.out.compiled.seed = script.seed;
    compiler.finish()
}
