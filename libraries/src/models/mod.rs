//! The oracles. Each follows a script step by step, and emits its calls and what they must return.

mod clock;
mod replicated;
mod siblings;
mod step_set;

use std::rc::Rc;

use crate::{
    assertion::Assertion,
    contract::{Contract, MAX_KEYS, MAX_REPLICAS, Model},
    program::{Argument, Call, Program, Target, Variable},
    script::{Action, MAX_STEPS, Script, Step},
};

/// The variable for a copy that the next call consumes.
pub(crate) const TEMPORARY: Variable = MAX_REPLICAS + MAX_STEPS;

/// The variable with what a step has produced.
const fn output_of(step: usize) -> Variable {
    MAX_REPLICAS + step
}

/// The name of a replica (`n`), key (`k`), value (`v`) or client (`c`). A value is named after its step.
pub(crate) fn name(prefix: char, position: usize) -> Rc<str> {
    match (prefix, position + 1) {
        // One key has another as its prefix.
        ('k', MAX_KEYS) => "k10".into(),
        (_, number) => format!("{prefix}{number}").into(),
    }
}

/// Follows the steps of one model.
trait Oracle {
    /// Emits the calls of a step. Returns `None`, and emits nothing, if the contract does not allow it.
    fn step(&mut self, step: &Step, out: &mut Emitter<'_>) -> Option<()>;

    /// The earlier steps whose updates a replica may lack.
    fn missing(&self, _replica: usize) -> Vec<usize> {
        Vec::new()
    }
}

/// Collects the calls of a program.
struct Emitter<'c> {
    contract: &'c Contract,
    program: Program<'c>,
    /// The position of the current step.
    step: usize,
    created: [bool; MAX_REPLICAS],
}

impl<'c> Emitter<'c> {
    fn call(&mut self, function: &'c str, target: Target, arguments: Vec<Argument>) {
        self.program.calls.push(Call {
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
        self.call(function, Target::Store(variable), arguments);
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
        self.program
            .assertions
            .push((self.program.calls.len(), assertion));
        self.call(function, Target::Report, arguments);
        self.program.assertions.len() - 1
    }

    /// A replica, which is created when it is first used.
    fn replica(&mut self, replica: usize) -> Argument {
        if !std::mem::replace(&mut self.created[replica], true) {
            self.store(replica, "new", vec![Argument::Text(name('n', replica))]);
        }
        Argument::Variable(replica)
    }

    fn reload(&mut self, replica: usize) -> Option<()> {
        self.function("load")?;
        let old = self.replica(replica);
        let saved = self.store(TEMPORARY, "save", vec![old]);
        self.store(
            replica,
            "load",
            vec![Argument::Text(name('n', replica)), saved],
        );
        Some(())
    }

    /// The adapter's function of this name, if it has one.
    fn function(&self, name: &str) -> Option<&'c str> {
        self.contract
            .functions
            .iter()
            .map(String::as_str)
            .find(|own| *own == name)
    }
}

/// Turns steps into a program.
pub(crate) struct Compiler<'c> {
    oracle: Box<dyn Oracle>,
    mutators: Vec<&'c str>,
    out: Emitter<'c>,
}

impl<'c> Compiler<'c> {
    pub(crate) fn new(contract: &'c Contract) -> Self {
        Self {
            oracle: match contract.model {
                Model::Clock => Box::<clock::Clocks>::default(),
                Model::Siblings => Box::<siblings::Siblings>::default(),
                _ => Box::<replicated::Replicated>::default(),
            },
            mutators: contract.mutators(),
            out: Emitter {
                contract,
                program: Program::default(),
                step: 0,
                created: [false; MAX_REPLICAS],
            },
        }
    }

    /// Adds a step, if the contract allows it.
    pub(crate) fn push(&mut self, step: &Step) -> bool {
        let contract = self.out.contract;
        let is_known = match &step.action {
            Action::Update { function, .. } => self.mutators.contains(&function.as_str()),
            Action::Merge(peer) | Action::Diff(peer) => *peer < contract.max_replicas,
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

    pub(crate) fn finish(self) -> Program<'c> {
        self.out.program
    }
}

/// The program of a script.
pub(crate) fn compile<'c>(script: &Script, contract: &'c Contract) -> Program<'c> {
    let mut compiler = Compiler::new(contract);
    for (at, step) in script.steps.iter().enumerate() {
        compiler.out.step = at;
        if !compiler.push(step) {
            compiler.out.program.skipped.push(at);
        }
    }
    compiler.finish()
}
