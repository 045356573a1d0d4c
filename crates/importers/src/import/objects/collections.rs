//! Interprets operations as those of sets, counters, queues, ids or echoes, as Jepsen and Maelstrom record them.
//!
//! ```text
//! {:process 0, :type :invoke, :f :add, :value 3}
//! {:process 0, :type :ok, :f :add, :value 3}
//! {:process 1, :type :invoke, :f :read, :value nil}
//! {:process 1, :type :ok, :f :read, :value #{3}}
//! ```
//!
//! A file may have several sets, counters or queues, each with a key: in a field of its own, or beside each value as
//! [`jepsen.independent`] writes it. [`kafka`] interprets operations on logs.
//!
//! [`jepsen.independent`]: https://jepsen-io.github.io/jepsen/jepsen.independent.html

use serde_json::Value as Json;
use sibcheck_checkers::{
    collections::{Call, CollectionHistory, Model, Tables},
    display,
    ending::{Ending, Rejection},
    history::{Clock, Data, Header, Status},
    raw_json::Raw,
};

use super::{
    call_list::{Calls, whole},
    finals, kafka,
};
use crate::import::{
    ImportSettings, LineError, Remark,
    mapping::event::Function,
    pairing::{self, BadEvent, Operations},
};

/// The key of an operation, its request and its response.
#[derive(Clone, Copy)]
struct OperationValues<'o> {
    key: Option<Raw<'o>>,
    request: Option<Raw<'o>>,
    response: Option<Raw<'o>>,
}

impl<'o> OperationValues<'o> {
    /// `None` if values are to be pairs with one key, and these are not.
    fn of(
        all: &'o Operations,
        recorded: &'o pairing::RecordedOperation,
        are_pairs: bool,
    ) -> Option<Self> {
        let mut key = recorded.key.map(|key| all.label(key));
        let mut value = |value: Option<Raw<'o>>| match value {
            Some(pair) if are_pairs && !pair.is_null() => {
                let [own, value] = pair.tuple()?;
                (*key.get_or_insert(own) == own).then_some(Some(value))
            }
            value => Some(value),
        };
        let request = value(recorded.request())?;
        let response = value(recorded.response())?;
        Some(Self {
            key,
            request,
            response,
        })
    }
}

/// Whether values are pairs of a key and a value: nobody else asks for something when reading.
fn are_pairs(operations: &Operations, settings: &ImportSettings<'_>) -> bool {
    let requests_key = |read: &pairing::RecordedOperation| {
        matches!(
            read.function,
            Function::Read | Function::Dequeue | Function::Drain
        ) && read
            .request()
            .and_then(Raw::tuple)
            .is_some_and(|[_, nothing]| nothing.is_null())
    };
    settings
        .are_pairs
        .unwrap_or_else(|| operations.list.iter().any(requests_key))
}

/// Tells a set from a counter by what reads return, or else by what is added: the elements of a set differ.
pub(crate) fn set_or_counter(operations: &Operations, settings: &ImportSettings<'_>) -> Model {
    let are_pairs = are_pairs(operations, settings);
    let of = |function| {
        let all = operations
            .list
            .iter()
            .filter(move |each| each.function == function);
        all.filter_map(move |each| OperationValues::of(operations, each, are_pairs))
    };
    let added = || of(Function::Add).map(|add| add.request.and_then(whole));
    let has = |function| of(function).next().is_some();
    let is_set =
        match of(Function::Read).find_map(|read| read.response.filter(|found| !found.is_null())) {
            Some(found) => found.is_array() || found.is_object(),
            None if has(Function::Increment) || has(Function::Decrement) => false,
            None => added()
                .collect::<Option<Vec<i64>>>()
                .is_none_or(|mut numbers| {
                    numbers.sort_unstable();
                    numbers.is_sorted_by(|one, next| one < next)
                }),
        };
    let increments = of(Function::Increment).map(|add| add.request.and_then(whole));
    if is_set {
        Model::GSet
    } else if has(Function::Decrement)
        || added().chain(increments).flatten().any(|number| number < 0)
    {
        Model::PnCounter
    } else {
        Model::GCounter
    }
}

/// How the values of a history are read.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
struct Rules {
    model: Model,
    are_pairs: bool,
    null_is_unknown: bool,
    /// Whether lists, and the words for an empty queue, are put into queues. Otherwise they are no elements.
    enqueues_lists: bool,
    enqueues_empty: bool,
}

/// The history, and notes on what was assumed.
///
/// # Errors
///
/// When some operations name their set, counter or queue, and others do not.
pub(crate) fn interpret(
    operations: &mut Operations,
    model: Model,
    settings: &ImportSettings<'_>,
    remarks: &mut Vec<Remark>,
) -> Result<CollectionHistory, LineError> {
    let has_keys = model.is_keyed();
    let are_pairs = has_keys && are_pairs(operations, settings);
    if has_keys {
        demand_keys(operations, are_pairs)?;
    }
    let enqueued = || {
        let all = operations
            .list
            .iter()
            .filter(|each| each.function == Function::Enqueue);
        all.filter_map(|each| OperationValues::of(operations, each, are_pairs)?.request)
    };
    let rules = Rules {
        model,
        are_pairs,
        null_is_unknown: settings.options.null_is_unknown,
        enqueues_lists: enqueued().any(Raw::is_array),
        enqueues_empty: enqueued().any(means_empty),
    };
    let new = <(Calls, kafka::Consumers)>::default;
    let (calls, consumers) =
        operations.interpret(new, |(calls, consumers), all, recorded| match model {
            Model::Kafka => kafka::push((calls, consumers), all, recorded),
            _ => calls.push(all, recorded, rules),
        });
    let names = calls.names;
    let mut list = calls.operations;
    let any = |is: fn(&pairing::RecordedOperation) -> bool| operations.list.iter().any(is);
    match model {
        Model::Kafka => remarks.extend(consumers.mark_final_polls(&mut list)),
        // Nobody knows what such a drain took.
        Model::Queue
            if any(|each| each.function == Function::Drain && each.status == Status::Info) => {}
        Model::Queue => finals::mark_empty(&mut list),
        _ if any(|each| each.marks.is_final) => {}
        _ => finals::mark_last_reads(&mut list),
    }
    let has_nodes = any(|each| each.node.is_some());
    let lacks_nodes = !has_nodes && !matches!(model, Model::UniqueIds | Model::Echo);
    remarks.extend(are_pairs.then(Remark::keyed));
    remarks.extend(lacks_nodes.then(Remark::no_nodes));
    Ok(CollectionHistory {
        header: Header {
            origin: settings.origin.to_owned(),
            clock: Clock::Positions,
            ..Header::default()
        },
        clients: names.clients.names,
        nodes: if has_nodes {
            names.nodes.names
        } else {
            Vec::new()
        },
        keys: if names.keys.names.len() > 1 {
            names.keys.names
        } else {
            vec!["".into()]
        },
        operations: list,
        faults: Vec::new(),
        tables: Tables { model },
    })
}

/// Checks that all operations have a key if any has. What was refused changed nothing, whatever it was about.
fn demand_keys(all: &Operations, are_pairs: bool) -> Result<(), LineError> {
    let lacks_key = |each: &&pairing::RecordedOperation| {
        let is_request = !matches!(
            each.function,
            Function::Crash | Function::DebugTopicPartitions
        );
        is_request
            && OperationValues::of(all, each, are_pairs)
                .is_none_or(|values| values.key.is_none() && !each.is_uninformative())
    };
    let is_keyed = are_pairs || all.list.iter().any(|each| each.key.is_some());
    let Some(operation) = is_keyed.then(|| all.list.iter().find(lacks_key)).flatten() else {
        return Ok(());
    };
    Err(LineError {
        line: all.line(operation.invoked),
        problem: if are_pairs {
            "expected pairs of a key and a value in this operation, since a read asked for such a pair"
        } else {
            "expected a key in this operation, since others have one"
        }
        .to_owned(),
        remedy: "give each operation the key of its set, counter or queue, or none",
    })
}

/// Whether a value is a word for an empty queue, such as `:exhausted`.
fn means_empty(value: Raw<'_>) -> bool {
    value.is_string()
        && crate::import::mapping::outcome::maelstrom_rejection(value, true)
            == Some(Rejection::Empty)
}

impl Calls {
    fn push(
        &mut self,
        all: &Operations,
        recorded: &pairing::RecordedOperation,
        rules: Rules,
    ) -> Result<(), BadEvent> {
        let Some(values) = OperationValues::of(all, recorded, rules.are_pairs) else {
            return Ok(());
        };
        let Some((call, argument)) = request(recorded, values.request, rules.model)? else {
            return Ok(());
        };
        // A number and a text are two keys, so a text that looks like another kind of value keeps its quotes.
        let key = match call {
            Call::Echo | Call::Generate => None,
            _ => values.key,
        };
        let key = key.map(|key| {
            let name = key.as_name();
            let is_ambiguous =
                key.is_string() && serde_json::from_str::<serde::de::IgnoredAny>(&name).is_ok();
            self.names
                .keys
                .number(if is_ambiguous { key.0 } else { &name })
        });
        let operation = self.add(all, recorded, call, argument);
        operation.key = key.unwrap_or(0);
        if call == Call::Dequeue
            && recorded.status == Status::Fail
            && recorded.marks.ending == Ending::Rejected(Rejection::Empty)
        {
            operation.status = Status::Ok;
        }
        if recorded.status != Status::Ok || recorded.function.returns_nothing() {
            return Ok(());
        }
        let wrong = |expected: &str, found: Option<Raw<'_>>| {
            let found = found.map_or("no field \"value\"".to_owned(), |found| {
                display::value(&found.to_json())
            });
            let problem = format!(
                "expected {expected} that the {} returned, found {found}",
                recorded.function.name()
            );
            recorded.bad_response(problem, "record it as the value of the completion, or use --object if this is another object")
        };
        let returned = values.response.ok_or_else(|| wrong("the value", None))?;
        operation.action.response = match (call, rules.model) {
            (Call::Read, _) if returned.is_null() && rules.null_is_unknown => {
                (operation.status, operation.completed, operation.action.last) =
                    (Status::Info, None, false);
                Data::NULL
            }
            // A counter that does not exist yet.
            (Call::Read, Model::GCounter | Model::PnCounter) if returned.is_null() => 0_u64.into(),
            (Call::Read, Model::GCounter | Model::PnCounter) => Json::from(
                whole(returned).ok_or_else(|| wrong("the whole number", Some(returned)))?,
            )
            .into(),
            (Call::Read, _) if !returned.is_array() && !returned.is_null() => {
                return Err(wrong("the list", Some(returned)));
            }
            (Call::Echo, _) => echoed(returned, &operation.action.request),
            (Call::Dequeue, _) => {
                self.take(returned, recorded.function == Function::Drain, rules);
                return Ok(());
            }
            _ => returned.to_json_with(true).into(),
        };
        Ok(())
    }

    /// Gives each element that the last operation took from a queue an operation of its own. A drain takes several and
    /// then finds the queue empty, and so do dequeues of some tests.
    fn take(&mut self, returned: Raw<'_>, drains: bool, rules: Rules) {
        let mut taken: Vec<Raw<'_>> = if returned.is_array() && (drains || !rules.enqueues_lists) {
            returned.items().collect()
        } else {
            let is_element =
                !returned.is_null() && (rules.enqueues_empty || !means_empty(returned));
            Vec::from_iter(is_element.then_some(returned))
        };
        if drains || taken.is_empty() {
            taken.push(Raw::NULL);
        }
        let request = self.operations.pop();
        for (element, request) in taken.into_iter().zip(request.iter().cycle()) {
            self.operations.push_mut(request.clone()).action.response =
                element.to_json_with(true).into();
        }
    }
}

/// The request of an operation; `None` if it is none.
fn request(
    recorded: &pairing::RecordedOperation,
    argument: Option<Raw<'_>>,
    model: Model,
) -> Result<Option<(Call, Data)>, BadEvent> {
    let wrong = |expected: &str| {
        let found = argument.map_or("no field \"value\"".to_owned(), |found| {
            display::value(&found.to_json())
        });
        let problem = format!(
            "expected {expected} as the value of this {}, found {found}",
            recorded.function.name()
        );
        recorded.bad_request(
            problem,
            "record it in the invocation, or use --object if this is another object",
        )
    };
    let element = || {
        argument
            .map(|value| value.to_json_with(true).into())
            .ok_or_else(|| wrong("an element"))
    };
    let amount = |sign: i64| {
        let amount = match argument.filter(|argument| !argument.is_null()) {
            None if recorded.function != Function::Add => Some(1),
            amount => amount.and_then(whole),
        };
        let amount = amount.and_then(|amount| amount.checked_mul(sign));
        amount
            .map(|amount| Json::from(amount).into())
            .ok_or_else(|| wrong("a whole number"))
    };
    Ok(Some(match recorded.function {
        Function::Add if model == Model::GSet => (Call::Add, element()?),
        Function::Add | Function::Increment => (Call::Add, amount(1)?),
        Function::Decrement => (Call::Add, amount(-1)?),
        Function::Broadcast => (Call::Broadcast, element()?),
        Function::Echo => (Call::Echo, element()?),
        Function::Enqueue => (Call::Enqueue, element()?),
        Function::Read => (Call::Read, Data::NULL),
        Function::Generate => (Call::Generate, Data::NULL),
        Function::Dequeue | Function::Drain => (Call::Dequeue, Data::NULL),
        _ => return Ok(None),
    }))
}

/// The payload of the answer to an echo. Maelstrom records the whole body of the message.
fn echoed(returned: Raw<'_>, argument: &Data) -> Data {
    let mut fields = returned.fields();
    let payload = fields.find(|(name, _)| name.trim_start_matches(':') == "echo");
    let candidates = payload
        .map(|(_, payload)| payload)
        .into_iter()
        .chain([returned]);
    let mut candidates = candidates
        .map(|value| Data::from(value.to_json_with(true)))
        .peekable();
    let first = candidates.peek().cloned().unwrap_or_default();
    if candidates.any(|value| value == *argument) {
        argument.clone()
    } else {
        first
    }
}
