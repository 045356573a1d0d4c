//! Reads histories of sets, counters, ids, queues and logs from EDN and plain JSON, as Jepsen and Maelstrom record them.
//!
//! ```text
//! {:process 0, :type :invoke, :f :add, :value 3}
//! {:process 0, :type :ok, :f :add, :value 3}
//! {:process 1, :type :invoke, :f :read, :value nil}
//! {:process 1, :type :ok, :f :read, :value #{3}}
//! ```
//!
//! What the reads returned tells a set from a counter. With [`jepsen.independent`] a file has several, each with a key.
//! Reads that were made after all had settled are marked with `:final?`, as Maelstrom does; without any mark it is the last
//! one of each key.
//!
//! Elements are put into a queue with `enqueue`, and taken out with `dequeue`, or all together with `drain`. It is found
//! empty by a `drain`, by an answer of `nil`, and by an error that says so. [`logs`] reads those of `kafka`.
//!
//! [`jepsen.independent`]: https://jepsen-io.github.io/jepsen/jepsen.independent.html

use std::{
    collections::BTreeMap,
    io::{BufRead, Cursor},
};

use memchr::memmem;
use serde_json::Value as Json;

use super::{
    Fault, Format, ImportError, Imported, Note,
    columns::{Column, Parts},
    documents::Documents,
    edn::{self, Read},
    encoding::not_utf8,
    event::Kind,
    event_line::EventLine,
    finals,
    functions::{Function, TELLING, says_empty},
    logs::{self, Consumers},
    spelling::{Key, Spelling},
    times::Times,
    under_way::{Asked, UnderWay},
};
use crate::{
    calls::{Action, Call, History, Model, Operation, Tables},
    format::AnyHistory,
    history::{Clock, Data, Header, Name, OpId, Status, TimeNs},
    interned::NameTable,
    numbers::make_numbers_exact,
    outside,
    sorting::Order,
};

const REMEDY: &str = "an event names its process, its type, its function and its value";

/// Whether a file that begins like this is a history of such an object.
pub(super) fn is_known(format: Format, beginning: &[u8]) -> bool {
    let may_be = |word: &&str| memmem::find(beginning, word.as_bytes()).is_some();
    if !TELLING.iter().any(may_be) {
        return false;
    }
    let mut first = None;
    // The beginning may end within an event.
    let _ = each(format, Cursor::new(beginning), |_, event| {
        if let (None, Ok(parts)) = (first, event)
            && let Some(name) = parts.get(Column::Function).and_then(Json::as_str)
        {
            first = match Function::named(name) {
                // Others have these, too.
                Some(Function::Call(Call::Read) | Function::Other) => None,
                Some(Function::Requests(_)) => {
                    let value = parts.get(Column::Value);
                    Some(value.and_then(logs::requests).is_some())
                }
                function => Some(function.is_some()),
            };
        }
        Ok(())
    });
    first == Some(true)
}

/// Gives the parts of all events to `take`, each with its line, or what is wrong with it.
fn each(
    format: Format,
    reader: impl BufRead,
    mut take: impl FnMut(u64, Result<Parts, String>) -> Result<(), ImportError>,
) -> Result<Option<Fault>, ImportError> {
    if format == Format::JepsenEdn {
        let mut foreign = None;
        let end = edn::each_map(reader, |line, map, at| {
            foreign = foreign.or(at);
            let parts = match map {
                Read::Parts(parts) => Ok(parts),
                Read::Form(Json::Object(map)) => Ok(Parts::of(map)),
                Read::Form(_) => Err("expected a map".to_owned()),
            };
            take(line, parts)
        })?;
        return Ok(foreign.map(not_utf8).or(end.fault.map(Fault::from)));
    }
    let io = |line| move |source| ImportError::Io { line, source };
    let mut documents = Documents::of(reader).map_err(io(1))?;
    loop {
        let before = documents.line();
        let Some((line, text)) = documents.next().map_err(io(before))? else {
            return Ok(None);
        };
        let parts = serde_json::from_slice::<Parts>(text);
        take(line, parts.map_err(|error| outside::said(&error)))?;
    }
}

/// A history that is built event by event.
#[derive(Default)]
struct Reading {
    clients: NameTable,
    /// The sets, counters or queues, if there are several.
    keys: NameTable,
    operations: Vec<Operation>,
    /// The line of each invocation.
    lines: Vec<u64>,
    /// How many requests to logs an operation has, by the first one.
    requests: BTreeMap<OpId, usize>,
    /// How far clients have read logs.
    consumers: Consumers,
    /// The requests that took all that was left in a queue.
    drains: Vec<OpId>,
    under_way: UnderWay,
    times: Times,
    now: TimeNs,
    skipped: u64,
}

impl Reading {
    fn take(&mut self, line: u64, parts: Parts) -> Result<Option<Fault>, ImportError> {
        let fault = |problem: String| Fault {
            line,
            problem,
            remedy: REMEDY,
        };
        let event = match EventLine::of(parts, |name| Ok(Key::of(name))) {
            Ok(event) => event,
            Err(problem) => return Ok(Some(fault(problem))),
        };
        if event.is_nemesis() || event.client.spelling == Spelling::Keyword {
            self.skipped += 1;
            return Ok(None);
        }
        let named = event.f.as_ref().map(|name| {
            Function::named(name.as_str()).ok_or_else(|| ImportError::OtherObject {
                line,
                function: name.as_str().to_owned(),
            })
        });
        let function = named.transpose()?;
        let client = &event.client.name;
        match function {
            Some(Function::Assign) if event.kind == Kind::Ok => {
                let from_start = event.parts.get(Column::FromStart) == Some(&true.into());
                let given = event.parts.get(Column::Value).unwrap_or(&Json::Null);
                self.consumers.assign(client, given, from_start);
            }
            Some(Function::Assign | Function::Other) => self.consumers.forget(client, false),
            Some(Function::Subscribe) => self.consumers.forget(client, true),
            _ => return Ok(self.push(line, event, function).err()),
        }
        Ok(None)
    }

    fn invoke(
        &mut self,
        line: u64,
        client: &Name,
        function: Option<Function>,
        value: Json,
    ) -> Result<(), Fault> {
        let fault = |problem: &str| Fault {
            line,
            problem: problem.to_owned(),
            remedy: REMEDY,
        };
        let function = function.ok_or_else(|| fault("expected a function, found none"))?;
        let op = OpId::new(self.operations.len());
        let asked = match function {
            Function::Call(call) => vec![(call, value.into())],
            Function::Requests(_) => {
                let requests = logs::requests(&value);
                let requests = requests.filter(|requests| !requests.is_empty());
                let requests =
                    requests.ok_or_else(|| fault("expected a list of sends and polls"))?;
                self.requests.insert(op, requests.len());
                requests
            }
            _ => {
                self.drains.push(op);
                vec![(Call::Dequeue, value.into())]
            }
        };
        for (call, asked) in asked {
            self.lines.push(line);
            self.operations.push(Operation {
                client: self.clients.number(client.as_str()),
                node: 0,
                key: 0,
                invoked: self.now,
                completed: None,
                status: Status::Info,
                action: Action {
                    call,
                    asked,
                    answered: Data::default(),
                    last: false,
                },
            });
        }
        let function = function.name();
        let asked = Asked {
            op,
            line,
            function,
            key: None,
        };
        self.under_way.ask(client, asked);
        Ok(())
    }

    fn push(
        &mut self,
        line: u64,
        event: EventLine,
        function: Option<Function>,
    ) -> Result<(), Fault> {
        let EventLine {
            kind,
            client,
            time,
            mut parts,
            ..
        } = event;
        let client = client.name;
        self.times.take(line, &client, time);
        self.now += 1;
        let mut value = parts.take(Column::Value).or(parts.take(Column::Output));
        value.iter_mut().for_each(make_numbers_exact);
        let value = value.unwrap_or_default();
        if kind == Kind::Invoke {
            return self.invoke(line, &client, function, value);
        }
        let name = function.map(Function::name);
        let answered = self.under_way.complete(&client, name, None);
        let op = answered.map_err(|astray| {
            let requests = &self.requests;
            let all = astray.operations.iter().flat_map(|op| {
                let many = requests.get(op).copied().unwrap_or(1);
                op.at()..op.at() + many
            });
            for at in all {
                let operation = &mut self.operations[at];
                (operation.status, operation.completed) = (Status::Info, None);
                operation.action.answered = Data::default();
            }
            Fault {
                line,
                problem: astray.problem,
                remedy: "record each invocation before its completion, with the process of both",
            }
        })?;
        if let Some(many) = self.requests.get(&op).copied() {
            self.end_requests(op..OpId::new(op.at() + many), kind, &client, &value);
            return Ok(());
        }
        let operation = &mut self.operations[op.at()];
        let Action {
            call,
            answered,
            last,
            ..
        } = &mut operation.action;
        match kind {
            Kind::Invoke | Kind::Info => return Ok(()),
            Kind::Fail if *call == Call::Dequeue && says_empty(parts.get(Column::Error)) => {
                operation.status = Status::Ok;
            }
            Kind::Fail => operation.status = Status::Fail,
            Kind::Ok => {
                operation.status = Status::Ok;
                *last = *call == Call::Read && parts.get(Column::Final) == Some(&true.into());
                if matches!(call, Call::Read | Call::Generate | Call::Dequeue) {
                    *answered = value.into();
                }
            }
        }
        operation.completed = Some(self.now);
        Ok(())
    }

    /// Ends the requests to logs of one operation.
    fn end_requests(
        &mut self,
        requests: std::ops::Range<OpId>,
        kind: Kind,
        client: &Name,
        value: &Json,
    ) {
        if kind != Kind::Ok {
            // It may have moved on.
            self.consumers.forget(client, false);
        }
        let first = requests.start.at();
        for at in first..requests.end.at() {
            let operation = &mut self.operations[at];
            let answered = value.get(at - first).unwrap_or(&Json::Null);
            let action = &mut operation.action;
            operation.status = match (kind, action.call) {
                (Kind::Fail, _) => Status::Fail,
                (Kind::Ok, Call::Send) => match logs::offset(answered) {
                    Some(offset) => {
                        self.consumers.sent(&action.asked, offset);
                        action.answered = Data::from(Json::from(offset));
                        Status::Ok
                    }
                    None => continue,
                },
                (Kind::Ok, _) => {
                    let polled = self.consumers.polled(client, OpId::new(at), answered);
                    [action.asked, action.answered] = polled;
                    Status::Ok
                }
                _ => continue,
            };
            operation.completed = Some(self.now);
        }
    }

    /// Gives each element that was taken from a queue an operation of its own. A drain takes several, and so do other
    /// requests of some tests.
    fn part_what_was_taken(&mut self) {
        let actions = || self.operations.iter().map(|operation| &operation.action);
        let is_list = |data: &Data| data.to_json().is_array();
        let puts_lists = actions().any(|each| each.call == Call::Enqueue && is_list(&each.asked));
        for at in 0..self.operations.len() {
            let operation = &self.operations[at];
            let drains = self.drains.binary_search(&OpId::new(at)).is_ok();
            let is_answered =
                operation.action.call == Call::Dequeue && operation.status == Status::Ok;
            if !is_answered || !drains && puts_lists {
                continue;
            }
            let Json::Array(mut taken) = operation.action.answered.to_json() else {
                continue;
            };
            if drains || taken.is_empty() {
                // In the end there was nothing left.
                taken.push(Json::Null);
            }
            let of = |element: Json| {
                let mut one = operation.clone();
                one.action.answered = element.into();
                one
            };
            let mut each: Vec<Operation> = taken.into_iter().map(of).collect();
            if let Some(last) = each.pop() {
                self.operations[at] = last;
            }
            self.operations.extend(each);
        }
    }

    /// Takes the key out of all values if they are pairs of a key and a value. Returns whether they are.
    fn take_keys(&mut self) -> Result<bool, Fault> {
        let pair = |data: &Data| match data.to_json() {
            Json::Array(pair) => <[Json; 2]>::try_from(pair).ok(),
            _ => None,
        };
        // Nobody else asks for something when reading.
        let is_keyed = self.operations.iter().any(|read| {
            let takes = matches!(read.action.call, Call::Read | Call::Dequeue);
            let asked = pair(&read.action.asked).filter(|_| takes);
            asked.is_some_and(|[_, nothing]| nothing.is_null())
        });
        if !is_keyed {
            for op in &self.drains {
                self.operations[op.at()].action.asked = Data::NULL;
            }
            return Ok(false);
        }
        for (operation, line) in self.operations.iter_mut().zip(&self.lines) {
            let Action {
                asked, answered, ..
            } = &mut operation.action;
            let mut known = None;
            let data = [asked, answered].into_iter().filter(|data| !data.is_null());
            let mut has_pairs = true;
            for data in data {
                match pair(data) {
                    Some([key, value]) if known.as_ref().is_none_or(|known| *known == key) => {
                        known = Some(key);
                        *data = value.into();
                    }
                    _ => has_pairs = false,
                }
            }
            // What was refused changed nothing, whatever it was about.
            if !has_pairs || known.is_none() && operation.status != Status::Fail {
                return Err(Fault {
                    line: *line,
                    problem: "expected pairs of a key and a value in this operation, since a read asked for such a pair"
                        .to_owned(),
                    remedy: "write the key of the set, counter or queue into each value, or into none",
                });
            }
            if let Some(key) = known {
                operation.key = self.keys.number(&name_of(&key));
            }
        }
        Ok(true)
    }

    /// The object, by what was asked for and returned.
    fn model(&self) -> Model {
        let actions = || self.operations.iter().map(|operation| &operation.action);
        let adds = || actions().filter(|action| action.call == Call::Add);
        let number = |data: &Data| data.to_json().as_f64();
        let returned = |action: &Action| action.call == Call::Read && !action.answered.is_null();
        match actions().find(|action| action.call != Call::Read) {
            Some(action) if action.call == Call::Generate => Model::UniqueIds,
            Some(action) if action.call == Call::Broadcast => Model::Broadcast,
            Some(action) if Model::Queue.calls().contains(&action.call) => Model::Queue,
            Some(action) if Model::Kafka.calls().contains(&action.call) => Model::Kafka,
            _ => match actions().find(|action| returned(action)) {
                Some(read) if number(&read.answered).is_none() => Model::GSet,
                None if !adds().all(|add| number(&add.asked).is_some()) => Model::GSet,
                _ if adds().any(|add| number(&add.asked) < Some(0.0)) => Model::PnCounter,
                _ => Model::GCounter,
            },
        }
    }

    /// Finds a request that an object does not know.
    fn strange(&self, model: Model) -> Option<ImportError> {
        let mut operations = self.operations.iter().zip(&self.lines);
        let strange =
            |(operation, _): &(&Operation, &u64)| !model.calls().contains(&operation.action.call);
        let (operation, line) = operations.find(strange)?;
        Some(ImportError::OtherObject {
            line: *line,
            function: operation.action.call.name().to_owned(),
        })
    }

    /// Gives each request an operation of its own, in the order of time, and marks those that show everything.
    fn settle(&mut self, model: Model) -> Result<Note, Fault> {
        let shows_rest = self.knows_what_was_taken();
        match model {
            Model::Queue => self.part_what_was_taken(),
            Model::Kafka => {
                for poll in self.consumers.complete() {
                    self.operations[poll.at()].action.last = true;
                }
            }
            _ => {}
        }
        let note = std::mem::take(&mut self.times).sort(&mut self.operations)?;
        if model == Model::Queue {
            self.operations.order_by_key(|each| each.invoked);
        }
        match model {
            Model::Queue if shows_rest => finals::mark_empty(&mut self.operations),
            Model::Queue => {}
            _ => finals::mark_last_reads(&mut self.operations),
        }
        Ok(note)
    }

    fn history(self, origin: &str, model: Model) -> History {
        History {
            header: Header {
                origin: origin.to_owned(),
                ..Header::default()
            },
            clients: self.clients.names,
            nodes: Vec::new(),
            keys: if self.keys.names.len() > 1 {
                self.keys.names
            } else {
                vec!["".into()]
            },
            operations: self.operations,
            faults: Vec::new(),
            tables: Tables {
                model,
                clock: Clock::Positions,
            },
        }
    }

    /// Whether it is known of all drains what they took.
    fn knows_what_was_taken(&self) -> bool {
        let mut drains = self.drains.iter();
        drains.all(|op| self.operations[op.at()].status != Status::Info)
    }
}

/// The name of a key. A text that looks like another kind of value keeps its quotes.
fn name_of(key: &Json) -> String {
    let text = key
        .as_str()
        .filter(|text| serde_json::from_str::<Json>(text).is_err());
    text.map_or_else(|| key.to_string(), str::to_owned)
}

pub(super) fn read(
    reader: impl BufRead,
    format: Format,
    origin: &str,
    object: Option<Model>,
) -> Result<Imported, ImportError> {
    let mut reading = Reading::default();
    let mut fault = None;
    let end = each(format, reader, |line, parts| {
        if fault.is_some() {
            // A single operation of another object makes every verdict wrong, wherever it is.
            let parts = parts.ok();
            let name = parts.as_ref().and_then(|parts| parts.get(Column::Function));
            return match name.and_then(Json::as_str) {
                Some(name) if Function::named(name).is_none() => Err(ImportError::OtherObject {
                    line,
                    function: name.trim_start_matches(':').to_owned(),
                }),
                _ => Ok(()),
            };
        }
        fault = match parts {
            Ok(parts) => reading.take(line, parts)?,
            Err(problem) => Some(Fault {
                line,
                problem,
                remedy: REMEDY,
            }),
        };
        Ok(())
    })?;
    let fault = fault.or(end);
    if let (Some(fault), true) = (&fault, reading.operations.is_empty()) {
        return Err(fault.clone().into());
    }
    let keyed = reading.take_keys()?;
    let model = object.unwrap_or_else(|| reading.model());
    reading.strange(model).map_or(Ok(()), Err)?;
    let mut notes = vec![reading.settle(model)?];
    notes.extend(keyed.then_some(Note::Keyed));
    let (asked_again, events) = (reading.under_way.asked_again, reading.skipped);
    notes.extend((asked_again > 0).then_some(Note::AskedAgain {
        operations: asked_again,
    }));
    notes.extend((events > 0).then_some(Note::Skipped { events }));
    if model != Model::UniqueIds {
        notes.push(Note::NoNodes);
    }
    let history = reading.history(origin, model);
    Ok(Imported {
        format,
        history: AnyHistory::Calls(history),
        fault,
        notes,
    })
}
