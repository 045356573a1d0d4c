//! Rust types as libraries under test.

use std::{
    any::Any,
    collections::BTreeMap,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash},
};

use serde_json::Value as Json;
use sibcheck_clocks::contract::{ACTORS, Clock};

use crate::{
    assertion::order_word,
    compiled::{
        AdapterCall, Argument, Crash, ExceptionOrigin, Execution, LibraryError, Machine, ResultUse,
        Variable,
    },
    contract::{Contract, Model, Names, SHOW, Values},
    milliseconds::{from_milliseconds, to_milliseconds},
    panics,
    traits::{Crdt, Operation, ProcessClock, SiblingStore},
};

type Object = Box<dyn Any>;

/// A call with the variables that it may use. A getter returns `None` for an argument of another type.
struct Frame<'a> {
    call: &'a AdapterCall<'a>,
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

    fn list<T: Clone + 'static>(&self, at: usize) -> Option<Vec<T>> {
        let Argument::List { variables } = self.call.arguments.get(at)? else {
            return None;
        };
        variables
            .iter()
            .map(|variable| self.variables.get(variable)?.downcast_ref().cloned())
            .collect()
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

/// A result for the harness.
#[expect(clippy::unnecessary_wraps, reason = "the result of a dispatch")]
fn report(result: impl Into<Json>) -> Option<Object> {
    Some(Box::new(result.into()))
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
        "save" => return Some(Box::new(clock.save()?)),
        "load" => clock = C::load(frame.get::<Vec<u8>>(0)?)?,
        "compare" => return report(order_word(clock.compare(frame.get(1)?))),
        SHOW => return report(format!("{clock:?}")),
        _ => {}
    }
    Some(Box::new(clock))
}

fn call_hashed_clock<C: Clock + Eq + Hash + 'static>(frame: &mut Frame<'_>) -> Option<Object> {
    match frame.call.function {
        "equal" => report(frame.get::<C>(0)? == frame.get(1)?),
        "hash_of" => {
            report(BuildHasherDefault::<DefaultHasher>::default().hash_one(frame.get::<C>(0)?))
        }
        _ => call_clock::<C>(frame),
    }
}

fn call_process_clock<C: ProcessClock>(frame: &mut Frame<'_>) -> Option<Object> {
    Some(match frame.call.function {
        "new" => Box::new(C::new(frame.text(0))),
        "copy" => frame.copy::<C::Stamp>()?,
        "tick" => Box::new(frame.replica::<C>()?.tick()),
        "receive" => {
            let stamp = frame.get(1).cloned()?;
            Box::new(frame.replica::<C>()?.receive(&stamp))
        }
        "advance" => {
            let events = frame.value(1).as_u64()?;
            Box::new(frame.replica::<C>().map(|clock| clock.advance(events)))
        }
        "set_time" => {
            let time = from_milliseconds(frame.value(1))?;
            Box::new(frame.replica::<C>().map(|clock| clock.set_exact_time(time)))
        }
        "save" => Box::new(frame.get::<C>(0)?.save()),
        "load" => Box::new(C::load(frame.text(0), frame.get::<Vec<u8>>(1)?)),
        "compare" => report(order_word(C::compare(frame.get(0)?, frame.get(1)?)))?,
        "physical" => report(to_milliseconds(C::exact_physical(frame.get(0)?)))?,
        _ => report(format!("{:?}", frame.get::<C::Stamp>(0)?))?,
    })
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
        "clock_of" => Box::new(frame.get::<S>(0)?.clock_of(key, frame.text(2))),
        "compare" => report(order_word(S::compare(frame.get(0)?, frame.get(1)?)))?,
        "reconcile" => {
            let (value, contexts, client) = (frame.text(2), frame.list(3)?, frame.text(4));
            Box::new(
                frame
                    .replica::<S>()
                    .map(|store| store.reconcile(key, value, contexts, client)),
            )
        }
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
        // An adapter's own operation may have any of the newer names, but has other arguments.
        name => match &frame.call.arguments[..] {
            [_] => Box::new(frame.replica::<C>()?.version()),
            [_, Argument::Value([time])] if name == "set_time" => {
                let time = from_milliseconds(time)?;
                Box::new(frame.replica::<C>().map(|replica| replica.set_time(time)))
            }
            [_, Argument::Variable(_)] => {
                let version: Vec<u8> = frame.get(1).cloned()?;
                Box::new(frame.replica::<C>()?.read_at(&version))
            }
            [_, Argument::Body { calls }] => {
                let operations: Vec<_> = calls
                    .iter()
                    .map(|(name, arguments)| operation(name, arguments))
                    .collect();
                Box::new(frame.replica::<C>()?.transaction(&operations))
            }
            arguments => Box::new(frame.replica::<C>()?.update(operation(name, arguments))),
        },
    })
}

fn operation<'a>(name: &'a str, arguments: &'a [Argument]) -> Operation<'a> {
    let text = |at| match arguments.get(at) {
        Some(Argument::Text(text)) => Some(&**text),
        _ => None,
    };
    let number = |at| match arguments.get(at) {
        Some(Argument::Value([value])) => usize::try_from(value.as_u64()?).ok(),
        _ => None,
    };
    Operation {
        name,
        key: text(1).unwrap_or_default(),
        n: number(1).unwrap_or(0),
        value: text(2).or(text(3)).unwrap_or_default(),
        count: number(2).unwrap_or(0),
    }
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
        let mut functions = vec![SHOW, "copy"];
        functions.extend(C::from_counters(&[0; ACTORS]).map(|_| "from_counters"));
        if panics::catch(|| C::new().save()) != Ok(None) {
            functions.extend(["save", "load"]);
        }
        let contract = Contract {
            max_replicas: actors,
            ..Contract::new(Model::Clock, &functions)
        };
        Self {
            contract,
            dispatch: call_clock::<C>,
        }
    }

    /// Like [`Library::clock`], and equality and hashing must agree with the order.
    pub fn hashed_clock<C: Clock + Eq + Hash + 'static>(actors: usize) -> Self {
        let mut contract = Self::clock::<C>(actors).contract;
        contract
            .functions
            .extend(["equal", "hash_of"].map(str::to_owned));
        Self {
            contract,
            dispatch: call_hashed_clock::<C>,
        }
    }

    /// A clock that belongs to one node.
    pub fn process_clock<C: ProcessClock>() -> Self {
        let mut contract = C::contract();
        contract.model = Model::ProcessClock;
        contract
            .functions
            .extend(Contract::new(Model::ProcessClock, &[SHOW]).functions);
        contract
            .functions
            .extend(C::RECEIVES.then(|| "receive".to_owned()));
        Self {
            contract,
            dispatch: call_process_clock::<C>,
        }
    }

    /// A store with siblings.
    pub fn siblings<S: SiblingStore>() -> Self {
        let mut contract = S::contract();
        // The trait takes only strings.
        if contract.values == Some(Values::Json) {
            contract.values = Some(Values::Strings);
        }
        Self {
            contract,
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

    /// Changes the options of its contract, as in `.with_options(|options| options.max_counter = 65_535)`.
    #[must_use]
    pub fn with_options(mut self, change: impl FnOnce(&mut Contract)) -> Self {
        change(&mut self.contract);
        if self.contract.model == Model::Clock {
            // The trait takes only numbers.
            self.contract.names = Names::Numbered;
        }
        self
    }
}

impl Machine for Library {
    fn contract(&self) -> &Contract {
        &self.contract
    }

    fn execute(&mut self, calls: &[AdapterCall<'_>], _: bool) -> Result<Execution, LibraryError> {
        let mut variables = BTreeMap::new();
        let mut execution = Execution::default();
        for (at, call) in calls.iter().enumerate() {
            let call = &call.resolved(&execution.results);
            let mut frame = Frame {
                call,
                variables: &mut variables,
            };
            match (panics::catch(|| (self.dispatch)(&mut frame)), call.target) {
                (Ok(Some(_)), ResultUse::Discard) => {}
                (Ok(Some(object)), ResultUse::Store(variable)) => {
                    drop(variables.insert(variable, object));
                }
                (Ok(Some(object)), ResultUse::Report) => execution
                    .results
                    .push(*object.downcast().unwrap_or_default()),
                (Ok(None), _) => {
                    return Err(LibraryError::Adapter(format!(
                        "{} gave no usable result: {}",
                        call.function,
                        self.contract.model.describe(call.function)
                    )));
                }
                (Err((message, traceback)), _) => {
                    execution.crash = Some(Crash {
                        call: at,
                        kind: "panic",
                        origin: Some(ExceptionOrigin::of_message(&message, call.function)),
                        message,
                        traceback,
                    });
                    break;
                }
            }
        }
        Ok(execution)
    }
}
