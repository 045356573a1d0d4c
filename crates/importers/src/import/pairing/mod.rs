//! Pairs invocations with completions, for every format and object, and puts the operations in the order of time.
//!
//! A completion belongs to the last operation that its client invoked. So a response that comes late or twice looks like
//! the response to whatever the client invoked since. This is detected when the completion names another function or key,
//! or when a client gets more responses than it has invoked operations. Earlier responses to this client may then have
//! been matched wrongly too, so none of them is used.
//!
//! If all events have a time and are not listed in its order, they are sorted by it: the logs of several clients may have
//! been joined.
//!
//! Events with equal times keep the order of their lines, unless the file had to be sorted or was joined. Then their
//! operations are concurrent.

pub(crate) mod paired;
pub(crate) mod places;
mod sessions;

use sibcheck_checkers::{
    ending::{Ending, Rejection},
    history::{self, Status, TimeNs},
    index::number,
    interned::NameTable,
    raw_json::Raw,
};

use super::{
    LineError,
    mapping::{
        event::{EventKind, Function, Marks, RecordedEvent, Text, malformed},
        micro_ops::first_verb,
        moment::Moment,
        outcome::plain,
        spelling::Key,
        words::Words,
    },
};
use sibcheck_base::sorting::Order;

/// The number of an event of a client in its file, from 0.
pub(crate) type Position = u32;

/// An invocation with its completion. The values are still as they were recorded.
#[derive(Debug)]
pub(crate) struct RecordedOperation {
    pub(crate) client: u32,
    /// Indexes into [`Operations::labels`].
    pub(crate) key: Option<u32>,
    pub(crate) node: Option<u32>,
    pub(crate) function: Function,
    pub(crate) status: Status,
    pub(crate) marks: Marks,
    pub(crate) invoked: Position,
    /// The position of the completion; meaningless if the status is `Info`.
    pub(crate) completed: Position,
    pub(crate) request: Option<Text>,
    pub(crate) response: Option<Text>,
    /// [`RecordedEvent::versions`] of the invocation and of the completion.
    pub(crate) versions: Option<Box<[Option<Box<str>>; 2]>>,
}

impl RecordedOperation {
    /// The value of the invocation.
    pub(crate) fn request(&self) -> Option<Raw<'_>> {
        self.request.as_deref().map(Raw)
    }

    /// The value of the completion, if that is `ok` and the function returns something, or if a model may read it.
    pub(crate) fn response(&self) -> Option<Raw<'_>> {
        self.response.as_deref().map(Raw)
    }

    /// The name of its function, also if only a model interprets that.
    pub(crate) fn function_name(&self) -> Text {
        match self.request() {
            Some(request) if self.function == Function::Operation => {
                plain(request.field("f").map_or("", |name| name.0))
            }
            _ => self.function.name().into(),
        }
    }

    /// A field among the [versions](Self::versions) of the invocation.
    pub(crate) fn request_field(&self, name: &str) -> Option<Raw<'_>> {
        let [request, _] = self.versions.as_deref()?;
        Raw(request.as_deref()?).field(name)
    }

    /// The same for the completion.
    pub(crate) fn response_field(&self, name: &str) -> Option<Raw<'_>> {
        let [_, response] = self.versions.as_deref()?;
        Raw(response.as_deref()?).field(name)
    }

    /// True for an operation that had no effect and observed nothing.
    pub(crate) fn is_uninformative(&self) -> bool {
        self.status == Status::Fail || self.function == Function::Read && self.status != Status::Ok
    }

    /// An invocation that the object cannot interpret.
    pub(crate) fn bad_request(&self, problem: impl Into<String>, remedy: &'static str) -> BadEvent {
        BadEvent {
            position: self.invoked,
            problem: problem.into(),
            remedy,
            is_mismatched: false,
        }
    }

    /// The same for a completion.
    pub(crate) fn bad_response(
        &self,
        problem: impl Into<String>,
        remedy: &'static str,
    ) -> BadEvent {
        BadEvent {
            position: self.completed,
            ..self.bad_request(problem, remedy)
        }
    }

    fn forget_completion(&mut self) {
        (self.status, self.response) = (Status::Info, None);
        self.marks.ending = Ending::Unknown;
    }
}

/// An event that the object cannot interpret.
pub(crate) struct BadEvent {
    position: Position,
    problem: String,
    remedy: &'static str,
    /// Whether it is the response to another operation of its client.
    is_mismatched: bool,
}

/// The state of a client while events are paired.
#[derive(Clone, Copy, Default)]
struct PairingState {
    /// The index of the operation that it waits for.
    waits_for: Option<usize>,
    /// A drain that is still open while the client records its dequeues.
    draining: Option<usize>,
    last_event: Option<Position>,
}

/// The operations of a file.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Operations {
    pub(crate) list: Vec<RecordedOperation>,
    pub(crate) clients: NameTable,
    /// The keys and nodes, as JSON.
    pub(crate) labels: NameTable,
    /// The first error. Later events are left out.
    pub(crate) error: Option<LineError>,
    /// The number of operations that had no response when their client invoked the next one.
    pub(crate) abandoned: u64,
    /// Whether the file has a record for each operation, so that its order says nothing.
    pub(crate) are_records: bool,
    /// Whether a string that begins with a colon is a keyword.
    pub(crate) has_keywords: bool,
    /// Whether additions return numbers of their own, which only a model checks.
    pub(crate) has_sums: bool,
    /// Whether the completion of a write has a value other than its own.
    pub(crate) has_other_values: bool,
    pub(crate) words: Words,
    states: Vec<PairingState>,
    /// The files that are joined, each with the position of its first event.
    pub(crate) files: Vec<(Position, String)>,
    /// Whether equal names in two of them are different clients.
    has_names_per_file: bool,
    /// The line of each event.
    lines: Vec<u64>,
    /// The time of each event, as long as all have one.
    times: Vec<Moment>,
    /// The first event that is earlier than the previous one of its client.
    pub(crate) backwards: Option<LineError>,
    /// The rank of each event's time, from 1; empty if the order of the file counts.
    ranks: Vec<u32>,
}

impl Operations {
    /// Lets the next events be those of a further file.
    pub(crate) fn start_file(&mut self, name: String) {
        self.files.push((number(self.lines.len()), name));
        for client in &mut self.states {
            client.last_event = None;
        }
    }

    /// Adds the next event, unless there was an error.
    pub(crate) fn push(&mut self, event: RecordedEvent) {
        if self.error.is_some() {
            return;
        }
        let client = self.clients.number(event.client.as_str());
        self.states
            .resize(self.clients.names.len(), PairingState::default());
        let position = number(self.lines.len());
        self.lines.push(event.line);
        self.take_time(&event, client, position);
        // Jepsen also reports these without an invocation.
        let stands_alone = self.states[client as usize].waits_for.is_none()
            && (event.kind != EventKind::Invoke
                && event.value.as_deref().map(Raw).is_some_and(|value| {
                    let is_empty = value.is_array() && value.items().next().is_none();
                    first_verb(value).is_some() || is_empty && event.function == Some(Function::Txn)
                })
                || matches!(
                    event.function,
                    Some(
                        Function::Crash
                            | Function::DebugTopicPartitions
                            | Function::Assign
                            | Function::Subscribe
                    )
                ));
        if event.kind == EventKind::Invoke {
            return self.invoke(event, client, position);
        }
        if stands_alone {
            self.invoke(event.clone(), client, position);
        }
        self.complete(event, client, position);
    }

    fn take_time(&mut self, event: &RecordedEvent, client: u32, position: Position) {
        let last = self.states[client as usize].last_event.replace(position);
        let has_earlier_times = self.times.len() == position as usize;
        let (Some(time), true) = (event.time, has_earlier_times) else {
            (self.times, self.backwards) = (Vec::new(), None);
            if self.are_records || !self.files.is_empty() {
                self.error = Some(LineError { line: event.line, problem: "expected a time in every event, since records and joined files are ordered by time".to_owned(), remedy: "record the time, or name its field with --map" });
            }
            return;
        };
        self.times.push(time);
        if let Some(last) = last.filter(|last| self.times[*last as usize] > time)
            && !self.are_records
        {
            let client = &event.client;
            let before = self.lines[last as usize];
            self.backwards.get_or_insert_with(|| LineError {
                line: event.line,
                problem: format!(
                    "expected times that do not run backwards within a client, but this event of {client} is earlier than that in line {before}"
                ),
                remedy: "list the events of each client as they happened, or leave the times out if their order is right",
            });
        }
    }

    fn invoke(&mut self, event: RecordedEvent, client: u32, position: Position) {
        let Some(function) = event.function else {
            self.error = Some(malformed(
                event.line,
                "expected an operation, found none (--field function=PATH names its field)",
            ));
            return;
        };
        let state = &mut self.states[client as usize];
        match state.waits_for.replace(self.list.len()) {
            Some(open)
                if (self.list[open].function, function) == (Function::Drain, Function::Dequeue) =>
            {
                state.draining = Some(open);
            }
            open => self.abandoned += u64::from(open.is_some()),
        }
        self.list.push(RecordedOperation {
            client,
            key: event.key.map(|key| self.labels.number(&key)),
            node: event.node.map(|node| self.labels.number(&node)),
            function,
            status: Status::Info,
            marks: event.marks,
            invoked: position,
            completed: position,
            request: event.value,
            response: None,
            versions: event.versions.map(|sent| Box::new([Some(sent), None])),
        });
    }

    fn complete(&mut self, mut event: RecordedEvent, client: u32, position: Position) {
        let state = &mut self.states[client as usize];
        let Some(index) = state.waits_for.take().or_else(|| state.draining.take()) else {
            let name = &event.client;
            let problem =
                format!("expected an invocation by {name} before this completion, found none");
            return self.stop(mismatched(position, problem), client);
        };
        let key = event.key.map(|key| self.labels.number(&key));
        let operation = &self.list[index];
        let other = match (event.function, key.zip(operation.key)) {
            (Some(other), _) if other != operation.function => {
                Some(self.mismatched(operation, position, &format!("to a {}", other.name())))
            }
            (_, Some((other, invoked_key))) if other != invoked_key => {
                let [other, invoked_key] = [other, invoked_key].map(|key| self.label(key));
                self.same_key(operation, position, [other, invoked_key])
                    .err()
            }
            _ => None,
        };
        if let Some(bad_event) = other {
            return self.stop(bad_event, client);
        }
        let operation = &mut self.list[index];
        if let Some(word) = event.word {
            let function = operation.function_name();
            // The result of a read is data.
            if !(word.meaning.is_of_success() && Function::observes(&function)) {
                self.words.note(*word, function);
            }
        }
        operation.key = operation.key.or(key);
        let node = || event.node.map(|node| self.labels.number(&node));
        operation.node = operation.node.or_else(node);
        operation.completed = position;
        if event.marks.is_missing && operation.function == Function::Read {
            (event.marks.ending, event.value) = (Ending::Succeeded, Some(Raw::NULL.0.into()));
        }
        let marks = &mut operation.marks;
        marks.is_final |= event.marks.is_final;
        marks.is_missing = event.marks.is_missing;
        marks.from_start |= event.marks.from_start;
        marks.ending = event.marks.ending;
        if marks.ending == Ending::Succeeded
            && (operation.function.returns_nothing()
                || operation.function == Function::CompareAndSet)
        {
            marks.ending = event.marks.ending_by_result.unwrap_or(marks.ending);
        }
        let is_verbatim = operation.function == Function::Operation;
        operation.status = match if is_verbatim {
            event.kind.into()
        } else {
            marks.ending
        } {
            Ending::Succeeded | Ending::Rejected(Rejection::NotSwapped) => Status::Ok,
            Ending::Rejected(_) | Ending::Failed => Status::Fail,
            Ending::Executed | Ending::Unknown => Status::Info,
        };
        let has_responded = operation.status == Status::Ok
            || is_verbatim && matches!(marks.ending, Ending::Rejected(_) | Ending::Executed);
        if has_responded {
            self.has_sums |= operation.function.adds()
                && event.value != operation.request
                && event
                    .value
                    .as_deref()
                    .is_some_and(|sum| Raw(sum).as_i64().is_some());
            self.has_other_values |= matches!(operation.function, Function::Write | Function::Add)
                && event.value.as_deref().is_some_and(|value| value != "null")
                && event.value != operation.request
                && event.marks.ending_by_result.is_none();
            self.has_other_values |= operation.function == Function::CompareAndSet
                && event.marks.ending == Ending::Succeeded
                && event.value.as_deref() == Some("false");
            // Such a delete may say whether its key existed. A record has that as its value.
            self.has_other_values |= operation.function == Function::Delete
                && matches!(
                    event.value.as_deref().or(operation.request.as_deref()),
                    Some("false" | "true" | "1")
                );
            operation.response = if operation.function.returns_nothing() {
                None
            } else {
                event.value
            };
        }
        // A rejected write may say what it has found.
        let has_found = |fields: &str| {
            matches!(marks.ending, Ending::Rejected(_)) && Raw(fields).field("replaced").is_some()
        };
        if event
            .versions
            .as_deref()
            .is_some_and(|fields| has_responded || has_found(fields))
        {
            operation.versions.get_or_insert_default()[1] = event.versions;
        }
    }

    /// Checks that the key of the response at `position` is the one that an operation asked for.
    pub(crate) fn same_key(
        &self,
        operation: &RecordedOperation,
        position: Position,
        keys: [Raw<'_>; 2],
    ) -> Result<(), BadEvent> {
        if keys[0] == keys[1] {
            return Ok(());
        }
        match keys.map(|key| Key::of(key, true).name) {
            [other, invoked_key] if other != invoked_key => {
                let found = format!("about the key {other} and not {invoked_key}");
                Err(self.mismatched(operation, position, &found))
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn mismatched(
        &self,
        operation: &RecordedOperation,
        position: Position,
        found: &str,
    ) -> BadEvent {
        let function = operation.function.name();
        let line = self.line(operation.invoked);
        let name = self.clients.name(operation.client);
        let problem = format!(
            "expected the response to the {function} that {name} invoked in line {line}, found one {found}"
        );
        mismatched(position, problem)
    }

    /// Leaves out an event of a client and all later events.
    fn stop(&mut self, bad_event: BadEvent, client: u32) {
        let end = bad_event.position;
        self.list.retain(|operation| operation.invoked < end);
        for operation in &mut self.list {
            if operation.completed >= end || bad_event.is_mismatched && operation.client == client {
                operation.forget_completion();
            }
        }
        let mut problem = bad_event.problem;
        if let Some((_, file)) = self.files.iter().rfind(|(first, _)| *first <= end) {
            problem = format!("in {file}: {problem}");
        }
        if bad_event.is_mismatched {
            let name = self.clients.name(client);
            problem = format!(
                "{problem}: it came late, or twice, and others may have too, so no response to {name} is checked"
            );
        }
        self.error = Some(LineError {
            line: self.line(end),
            problem,
            remedy: bad_event.remedy,
        });
    }

    /// Sorts the operations by time if the file is in another order, and returns whether it has sorted single events.
    /// `is_live` tells that lines were written as things happened: times that run backwards are then those of a clock
    /// that was set back.
    ///
    /// # Errors
    ///
    /// When the times of a client run backwards.
    pub(crate) fn sort(&mut self, is_live: bool) -> Result<bool, LineError> {
        let times = std::mem::take(&mut self.times);
        let is_in_order = !self.are_records && self.files.is_empty();
        match self.backwards.take() {
            Some(_) if is_live => return Ok(false),
            Some(error) => return Err(error),
            None if times.len() < self.lines.len() || times.is_sorted() && is_in_order => {
                return Ok(false);
            }
            None => {}
        }
        let mut by_time: Vec<usize> = (0..times.len()).collect();
        by_time.sort_by_key(|event| times[*event]);
        self.ranks = vec![0; times.len()];
        let groups = by_time.chunk_by(|one, other| times[*one] == times[*other]);
        for (rank, events) in (1..).zip(groups) {
            for event in events {
                self.ranks[*event] = rank;
            }
        }
        drop((times, by_time));
        let ranks = &self.ranks;
        self.list
            .order_by_key(|operation| (ranks[operation.invoked as usize], operation.invoked));
        if !is_in_order {
            self.assign_clients();
        }
        Ok(!self.are_records)
    }

    /// Gives all operations to an interpreter, in the order of time. If it rejects events, the first of them in the file
    /// becomes the error, and a new interpreter gets what came before.
    pub(crate) fn interpret<I>(
        &mut self,
        new: impl Fn() -> I,
        push: impl Fn(&mut I, &Self, &RecordedOperation) -> Result<(), BadEvent>,
    ) -> I {
        loop {
            let mut interpreter = new();
            let bad_events = self.list.iter().filter_map(|operation| {
                Some((
                    push(&mut interpreter, self, operation).err()?,
                    operation.client,
                ))
            });
            match bad_events.min_by_key(|(bad_event, _)| bad_event.position) {
                Some((bad_event, client)) => self.stop(bad_event, client),
                None => return interpreter,
            }
        }
    }

    /// An operation of a history, with the times and status of a recorded one.
    pub(crate) fn timed<A>(
        &self,
        operation: &RecordedOperation,
        client: u32,
        action: A,
    ) -> history::Operation<A> {
        let has_ended = operation.status != Status::Info;
        history::Operation {
            client,
            node: 0,
            key: 0,
            invoked: self.time(operation.invoked),
            completed: has_ended.then(|| self.time(operation.completed)),
            status: operation.status,
            action,
        }
    }

    /// The time of an event in the history, from 1. Sorted events of equal times share one.
    pub(crate) fn time(&self, event: Position) -> TimeNs {
        let rank = self.ranks.get(event as usize);
        rank.map_or(TimeNs::from(event) + 1, |rank| TimeNs::from(*rank))
    }

    pub(crate) fn line(&self, event: Position) -> u64 {
        self.lines[event as usize]
    }

    /// The name of an operation's client.
    pub(crate) fn client(&self, operation: &RecordedOperation) -> &str {
        self.clients.name(operation.client).as_str()
    }

    /// A key or a node.
    pub(crate) fn label(&self, label: u32) -> Raw<'_> {
        Raw(self.labels.name(label).as_str())
    }
}

fn mismatched(position: Position, problem: String) -> BadEvent {
    BadEvent {
        position,
        problem,
        remedy: "record each invocation before its completion, with the client of both",
        is_mismatched: true,
    }
}
