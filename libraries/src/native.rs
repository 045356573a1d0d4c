//! Rust types as libraries under test.

use std::{
    any::Any,
    cmp::Ordering,
    collections::BTreeMap,
    panic::{AssertUnwindSafe, catch_unwind},
};

use serde::Serialize;
use serde_json::Value as Json;
use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_clocks::contract::{ACTORS, Clock};

use crate::{
    contract::{Contract, Model},
    finding::Finding,
    program::{Argument, Call, Crash, Execution, LibraryError, Machine, Origin, Target, Variable},
    search::check_bytes,
};

/// A change of a replica. Which fields matter depends on the model.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Operation<'a> {
    /// `increment`, `decrement`, `add`, `put`, `insert`, `remove`, or one of [`Contract::operations`].
    pub name: &'a str,
    /// The element of a set, or the key of a map.
    pub key: &'a str,
    /// The amount for a counter. Otherwise any number, to be taken modulo a length.
    pub n: usize,
    /// A value that no other operation has.
    pub value: &'a str,
}

/// A replicated counter, set, map, list or other type. Only the methods that its contract names are called.
#[allow(unused_variables, reason = "the names document the parameters")]
pub trait Crdt: Sized + 'static {
    /// What an operation sends to other replicas; `()` if only states are exchanged.
    type Update: Clone + 'static;
    /// A state or a diff; `()` if only updates are exchanged.
    type State: Clone + 'static;

    /// The model, the optional operations and methods, and the options.
    fn contract() -> Contract;
    /// An empty replica for a name such as `n1`.
    fn new(node: &str) -> Self;
    /// Changes the replica.
    fn update(&mut self, operation: Operation<'_>) -> Self::Update;
    /// The value: a number, a list of elements, a map, or any other data.
    fn read(&self) -> impl Serialize;
    /// Applies another replica's update.
    fn apply(&mut self, update: Self::Update) {
        unimplemented!("the contract names apply")
    }
    /// All that is replicated.
    fn state(&self) -> Self::State {
        unimplemented!("the contract names state")
    }
    /// What the other replica lacks.
    fn diff(&self, other: &Self) -> Self::State {
        unimplemented!("the contract names diff")
    }
    /// Merges a state or a diff.
    fn merge(&mut self, state: Self::State) {
        unimplemented!("the contract names merge")
    }
    /// Serializes the replica.
    fn save(&self) -> Vec<u8> {
        unimplemented!("the contract names save")
    }
    /// The replica that was saved.
    fn load(node: &str, saved: &[u8]) -> Self {
        unimplemented!("the contract names load")
    }
}

/// A store that keeps concurrent writes of a key. Only the methods that its contract names are called.
#[allow(unused_variables, reason = "the names document the parameters")]
pub trait SiblingStore: Sized + 'static {
    /// What is replicated of a key.
    type State: Clone + 'static;
    /// What a client passes to a later write; `()` if a write supersedes all that its replica holds.
    type Context: Clone + 'static;

    /// The optional methods and the options. By default there are no contexts, deletes or saves.
    fn contract() -> Contract {
        Contract::new(Model::Siblings, &["state", "merge"])
    }
    /// An empty replica for a name such as `n1`.
    fn new(node: &str) -> Self;
    /// Writes a value, or deletes if there is none. The client's name is empty without [`Contract::client_names`].
    fn write(
        &mut self,
        key: &str,
        value: Option<&str>,
        context: Option<Self::Context>,
        client: &str,
    );
    /// The values of a key.
    fn read(&self, key: &str) -> Vec<String>;
    /// What is replicated of a key.
    fn state(&self, key: &str) -> Self::State;
    /// Merges another replica's state.
    fn merge(&mut self, key: &str, state: Self::State);
    /// The context of a key's values.
    fn context(&self, key: &str) -> Self::Context {
        unimplemented!("the contract names context")
    }
    /// Serializes the replica.
    fn save(&self) -> Vec<u8> {
        unimplemented!("the contract names save")
    }
    /// The replica that was saved.
    fn load(node: &str, saved: &[u8]) -> Self {
        unimplemented!("the contract names load")
    }
}

type Object = Box<dyn Any>;

/// A call with the variables that it may use. A getter returns `None` for an argument of another type.
struct Frame<'a> {
    call: &'a Call<'a>,
    variables: &'a mut BTreeMap<Variable, Object>,
}

impl<'a> Frame<'a> {
    fn variable(&self, at: usize) -> Option<Variable> {
        match self.call.arguments.get(at)? {
            Argument::Variable(variable) => Some(*variable),
            _ => None,
        }
    }

    fn get<T: 'static>(&self, at: usize) -> Option<&T> {
        self.variables.get(&self.variable(at)?)?.downcast_ref()
    }

    fn replica<T: 'static>(&mut self) -> Option<&mut T> {
        self.variables.get_mut(&self.variable(0)?)?.downcast_mut()
    }

    fn copy<T: Clone + 'static>(&self) -> Option<Object> {
        Some(Box::new(self.get::<T>(0)?.clone()))
    }

    fn text(&self, at: usize) -> &'a str {
        match self.call.arguments.get(at) {
            Some(Argument::Text(text)) => text,
            _ => "",
        }
    }

    fn value(&self, at: usize) -> &'a Json {
        match self.call.arguments.get(at) {
            Some(Argument::Value([value])) => value,
            _ => &Json::Null,
        }
    }
}

fn call_clock<C: Clock + 'static>(frame: &mut Frame<'_>) -> Option<Object> {
    let mut clock = frame.get::<C>(0).cloned().unwrap_or_else(C::new);
    match frame.call.function {
        "increment" => clock.increment(frame.text(1).get(1..)?.parse::<usize>().ok()? - 1),
        "merge" => clock.merge(frame.get(1)?),
        "from_counters" => {
            let counter = |actor| frame.value(0)[format!("n{actor}")].as_u64().unwrap_or(0);
            let actors = frame
                .value(0)
                .as_object()?
                .keys()
                .filter_map(|name| name.get(1..)?.parse().ok());
            clock = C::from_counters(
                &(1..=actors.fold(ACTORS, usize::max))
                    .map(counter)
                    .collect::<Vec<_>>(),
            )?;
        }
        "compare" => {
            return Some(Box::new(Json::from(match clock.compare(frame.get(1)?) {
                Some(Ordering::Less) => "before",
                Some(Ordering::Greater) => "after",
                Some(Ordering::Equal) => "equal",
                None => "concurrent",
            })));
        }
        _ => {}
    }
    Some(Box::new(clock))
}

fn call_store<S: SiblingStore>(frame: &mut Frame<'_>) -> Option<Object> {
    let key = frame.text(1);
    Some(match frame.call.function {
        "new" => Box::new(S::new(frame.text(0))),
        "copy" => frame
            .copy::<S::State>()
            .or_else(|| frame.copy::<S::Context>())?,
        "read" => Box::new(Json::from(frame.get::<S>(0)?.read(key))),
        "state" => Box::new(frame.get::<S>(0)?.state(key)),
        "context" => Box::new(frame.get::<S>(0)?.context(key)),
        "save" => Box::new(frame.get::<S>(0)?.save()),
        "load" => Box::new(S::load(frame.text(0), frame.get::<Vec<u8>>(1)?)),
        "merge" => {
            let state = frame.get(2).cloned()?;
            Box::new(frame.replica::<S>().map(|store| store.merge(key, state)))
        }
        function => {
            let value = (function == "write").then(|| frame.text(2));
            let at = 2 + usize::from(value.is_some());
            let (context, client) = (frame.get(at).cloned(), frame.text(at + 1));
            Box::new(
                frame
                    .replica::<S>()
                    .map(|store| store.write(key, value, context, client)),
            )
        }
    })
}

fn call_crdt<C: Crdt>(frame: &mut Frame<'_>) -> Option<Object> {
    Some(match frame.call.function {
        "new" => Box::new(C::new(frame.text(0))),
        "copy" => frame
            .copy::<C::State>()
            .or_else(|| frame.copy::<C::Update>())?,
        "read" => Box::new(serde_json::to_value(frame.get::<C>(0)?.read()).ok()?),
        "state" => Box::new(frame.get::<C>(0)?.state()),
        "diff" => Box::new(frame.get::<C>(0)?.diff(frame.get(1)?)),
        "save" => Box::new(frame.get::<C>(0)?.save()),
        "load" => Box::new(C::load(frame.text(0), frame.get::<Vec<u8>>(1)?)),
        "merge" => {
            let state = frame.get(1).cloned()?;
            Box::new(frame.replica::<C>().map(|replica| replica.merge(state)))
        }
        "apply" => {
            let update = frame.get(1).cloned()?;
            Box::new(frame.replica::<C>().map(|replica| replica.apply(update)))
        }
        name => {
            let n = usize::try_from(frame.value(1).as_u64().unwrap_or(0)).ok()?;
            let operation = Operation {
                name,
                key: frame.text(1),
                n,
                value: frame.text(2),
            };
            Box::new(frame.replica::<C>()?.update(operation))
        }
    })
}

/// A Rust type as a library under test.
#[derive(Clone, Debug)]
pub struct Library {
    contract: Contract,
    dispatch: fn(&mut Frame<'_>) -> Option<Object>,
}

impl Library {
    /// A clock with up to this many actors, of which at most 64 are used. Any [`Clock`] has room for 4.
    pub fn clock<C: Clock + 'static>(actors: usize) -> Self {
        let decodes = C::from_counters(&[0; ACTORS]).map(|_| "from_counters");
        let contract = Contract {
            max_replicas: actors,
            ..Contract::new(Model::Clock, decodes.as_slice())
        };
        Self {
            contract,
            dispatch: call_clock::<C>,
        }
    }

    /// A store with siblings.
    pub fn siblings<S: SiblingStore>() -> Self {
        Self {
            contract: S::contract(),
            dispatch: call_store::<S>,
        }
    }

    /// Another replicated type.
    pub fn crdt<C: Crdt>() -> Self {
        let mut contract = C::contract();
        contract.functions.extend(contract.operations.clone());
        Self {
            contract,
            dispatch: call_crdt::<C>,
        }
    }

    /// Runs the script that any bytes stand for: the body of a cargo-fuzz target.
    ///
    /// # Panics
    ///
    /// With the shrunk script, if a result is wrong.
    #[expect(clippy::panic, reason = "that is how a fuzz target reports")]
    pub fn fuzz(mut self, bytes: &[u8]) {
        if let Some(finding) =
            check_bytes(&mut self, bytes).unwrap_or_else(|error| panic!("{error}"))
        {
            let watch = Stopwatch::start();
            let finding = finding.shrunk(&mut self, &|| watch.elapsed() > Finding::SHRINK_TIME);
            panic!(
                "{}\n{finding}for Check::replay:\n{}",
                finding.headline(),
                finding.script.to_json()
            );
        }
    }
}

impl Machine for Library {
    fn contract(&self) -> &Contract {
        &self.contract
    }

    fn execute(&mut self, calls: &[Call<'_>], _: bool) -> Result<Execution, LibraryError> {
        let (mut variables, mut execution) = (BTreeMap::new(), Execution::default());
        for (at, call) in calls.iter().enumerate() {
            let mut frame = Frame {
                call,
                variables: &mut variables,
            };
            match (
                catch_unwind(AssertUnwindSafe(|| (self.dispatch)(&mut frame))),
                call.target,
            ) {
                (Ok(Some(_)), Target::Discard) => {}
                (Ok(Some(object)), Target::Store(variable)) => {
                    drop(variables.insert(variable, object));
                }
                (Ok(Some(object)), Target::Report) => execution
                    .results
                    .push(*object.downcast().unwrap_or_default()),
                (Ok(None), _) => {
                    return Err(LibraryError::Adapter(format!(
                        "{} gave no usable result: {}",
                        call.function,
                        self.contract.model.describe(call.function)
                    )));
                }
                (Err(panic), _) => {
                    let message = panic
                        .downcast_ref::<&str>()
                        .map(ToString::to_string)
                        .or_else(|| panic.downcast_ref().cloned());
                    let message = message.unwrap_or_default();
                    execution.crash = Some(Crash {
                        call: at,
                        kind: "panic",
                        origin: Some(Origin::of_message(&message, call.function)),
                        message,
                        traceback: String::new(),
                    });
                    break;
                }
            }
        }
        Ok(execution)
    }
}
