//! Interprets operations on logs as Jepsen's workload `kafka` records them: each has a list of requests.
//!
//! ```text
//! {:process 0, :type :ok, :f :send, :value [[:send 3 [0 7]]]}
//! {:process 1, :type :ok, :f :assign, :value [3], :seek-to-beginning? true}
//! {:process 1, :type :ok, :f :poll, :value [[:poll {3 [[0 7]]}]]}
//! ```
//!
//! A poll does not say where it began. It goes on where the last one of its consumer ended, unless the consumer was
//! assigned other logs since, has subscribed, or had a poll without a result. Only the positions of the logs in its answer
//! are kept, so memory is linear in the file.

use std::fmt::Write as _;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use sibcheck_checkers::{
    collections::{Call, CollectionOperation},
    history::{Data, Status, TimeNs},
    interned::NameTable,
    raw_json::{Raw, push_string},
};

use super::{
    call_list::{Calls, whole},
    finals,
};
use crate::import::{
    Remark,
    mapping::event::Function,
    pairing::{self, BadEvent, Operations},
};

/// So many polls in a row that return nothing say that there is nothing more.
const EMPTY_POLLS: usize = 2;

/// A consumer since it was last assigned logs, subscribed or crashed.
#[derive(Default)]
struct Consumer {
    began: TimeNs,
    /// For each log, the offset after the last one that it has polled, where that is known.
    next: HashMap<u32, u64, FxBuildHasher>,
    /// The store gives it logs, and may take them away at any time.
    is_subscribed: bool,
    /// Whether it began at the start of all its logs.
    from_start: bool,
    /// The indexes of its polls that returned something, and of those since the last of them.
    polls: Vec<usize>,
    empty: Vec<usize>,
}

/// How far all consumers have read.
#[derive(Default)]
pub(crate) struct Consumers {
    by_client: Vec<Consumer>,
    logs: NameTable,
    /// For each log, the offset after the greatest one that anybody has seen.
    ends: HashMap<u32, u64, FxBuildHasher>,
    /// The polls of earlier consumers that returned something.
    earlier_polls: Vec<usize>,
    /// The number of successful polls whose result the file lacks.
    unrecorded: u64,
}

/// Adds the requests of an operation.
pub(crate) fn push(
    (calls, consumers): (&mut Calls, &mut Consumers),
    all: &Operations,
    recorded: &pairing::RecordedOperation,
) -> Result<(), BadEvent> {
    let client = recorded.client as usize;
    consumers
        .by_client
        .resize_with(all.clients.names.len(), Consumer::default);
    match recorded.function {
        Function::Send | Function::Poll | Function::Txn => {}
        Function::DebugTopicPartitions => return Ok(()),
        _ => {
            consumers.restart(recorded, all.time(recorded.invoked));
            return Ok(());
        }
    }
    let wrong = || {
        recorded.bad_request(
            "expected a list of sends and polls",
            "write them as [:send key message] and [:poll]",
        )
    };
    let requests = recorded
        .request()
        .filter(|list| list.items().next().is_some());
    let mut responses = recorded.response().into_iter().flat_map(Raw::items);
    for request in requests.ok_or_else(wrong)?.items() {
        let response = responses.next().unwrap_or(Raw::NULL);
        let name = request
            .items()
            .next()
            .and_then(Raw::as_str)
            .ok_or_else(wrong)?;
        let (call, input, output) = match (name.trim_start_matches(':'), request.tuple()) {
            ("send", Some([_, key, message])) => {
                let (key, mut input) = (key.as_name(), "{\"key\":".to_owned());
                push_string(&mut input, &key);
                input.extend([",\"msg\":", message.0, "}"]);
                let offset = response.items().nth(2).and_then(offset);
                if let Some(offset) = offset {
                    consumers.note_offset(&key, offset);
                }
                (Call::Send, Data::packed(&input), offset.map(Data::from))
            }
            ("poll", _) => {
                let result = response.items().nth(1);
                consumers.unrecorded +=
                    u64::from(recorded.status == Status::Ok && result.is_none());
                let polled = consumers.polled(client, calls.operations.len(), result);
                let (input, output) = polled.unzip();
                (Call::Poll, input.unwrap_or_default(), output)
            }
            _ => return Err(wrong()),
        };
        let operation = calls.add(all, recorded, call, input);
        if recorded.status == Status::Ok && output.is_none() {
            (operation.status, operation.completed) = (Status::Info, None);
        }
        operation.action.response = output.unwrap_or_default();
    }
    Ok(())
}

/// The offset in a pair of an offset and a message.
fn offset(pair: Raw<'_>) -> Option<u64> {
    let offset = pair.items().next()?;
    offset.as_u64().or_else(|| whole(offset)?.try_into().ok())
}

/// Appends the name of a field to an object that is still open.
fn push_name(object: &mut String, name: &str) {
    object.push(if object.is_empty() { '{' } else { ',' });
    push_string(object, name);
    object.push(':');
}

impl Consumers {
    /// Begins a new consumer after an assignment, a subscription or a crash.
    fn restart(&mut self, recorded: &pairing::RecordedOperation, began: TimeNs) {
        let old = std::mem::take(&mut self.by_client[recorded.client as usize]);
        let is_assigned = recorded.function == Function::Assign && recorded.status == Status::Ok;
        let from_start = is_assigned && recorded.marks.from_start;
        let logs = recorded
            .request()
            .filter(|logs| logs.is_array())
            .or(recorded.response());
        let logs = if from_start { logs } else { None };
        let logs = logs.into_iter().flat_map(Raw::items);
        self.by_client[recorded.client as usize] = Consumer {
            began,
            next: logs
                .map(|log| (self.logs.number(&log.as_name()), 0))
                .collect(),
            is_subscribed: recorded.function == Function::Subscribe
                || old.is_subscribed && !is_assigned,
            from_start,
            ..Consumer::default()
        };
        self.earlier_polls.extend(old.polls);
    }

    /// Notes that a log has an offset, and returns the log's number.
    fn note_offset(&mut self, key: &str, offset: u64) -> u32 {
        let log = self.logs.number(key);
        let end = self.ends.entry(log).or_default();
        *end = offset.saturating_add(1).max(*end);
        log
    }

    /// Notes the result of the poll with this index. Returns from where on it read, and its messages.
    fn polled(
        &mut self,
        client: usize,
        index: usize,
        result: Option<Raw<'_>>,
    ) -> Option<(Data, Data)> {
        let Some(result) = result else {
            // It may have moved on.
            self.by_client[client].next.clear();
            return None;
        };
        // A map whose keys are numbers is a list of pairs.
        let pairs = result
            .items()
            .filter_map(|entry| entry.tuple().map(|[key, list]| (key.as_name(), list)));
        let mut input = String::new();
        let mut output = String::new();
        for (key, list) in result.fields().chain(pairs) {
            let mut range = None;
            for (offset, message) in list
                .items()
                .filter_map(|pair| offset(pair).zip(pair.items().nth(1)))
            {
                if range.is_none() {
                    push_name(&mut output, &key);
                }
                let _ = write!(
                    output,
                    "{}[{offset},{}]",
                    if range.is_none() { '[' } else { ',' },
                    message.0
                );
                range.get_or_insert((offset, offset)).1 = offset;
            }
            let Some((first, last)) = range else { continue };
            output.push(']');
            let log = self.note_offset(&key, last);
            let consumer = &mut self.by_client[client];
            let from = (!consumer.is_subscribed)
                .then(|| consumer.next.insert(log, last.saturating_add(1)));
            push_name(&mut input, &key);
            let _ = write!(input, "{}", from.flatten().unwrap_or(first));
        }
        let consumer = &mut self.by_client[client];
        if output.is_empty() {
            consumer.empty.push(index);
            return Some((Data::NULL, Data::NULL));
        }
        consumer.polls.push(index);
        consumer.empty.clear();
        Some((Data::packed(&(input + "}")), Data::packed(&(output + "}"))))
    }

    /// Marks the polls that show what is there in the end: those after all sends, and those of a consumer that has read all
    /// logs to their end. Returns a remark if the file lacks results.
    ///
    /// A consumer that began at the start or after all sends, and whose last polls return nothing, has found the end of its
    /// logs.
    pub(crate) fn mark_final_polls(self, operations: &mut [CollectionOperation]) -> Option<Remark> {
        let settled = finals::settled(operations)[0];
        for poll in &self.earlier_polls {
            operations[*poll].action.last = operations[*poll].invoked > settled;
        }
        for consumer in &self.by_client {
            let is_at_end = |(log, end)| consumer.next.get(log) >= Some(end);
            let is_complete = self.ends.iter().all(is_at_end);
            for poll in &consumer.polls {
                operations[*poll].action.last = is_complete || operations[*poll].invoked > settled;
            }
            let empty = consumer.empty.last_chunk::<EMPTY_POLLS>();
            if self.unrecorded == 0
                && !consumer.next.is_empty()
                && let Some([first, .., last]) = empty
                && operations[*first].invoked > settled
                && (consumer.from_start || consumer.began > settled)
            {
                let positions = consumer
                    .next
                    .iter()
                    .map(|(log, next)| (self.logs.name(*log).as_str(), *next));
                let action = &mut operations[*last].action;
                (action.request, action.last) =
                    (positions.collect::<serde_json::Value>().into(), true);
            }
        }
        let text = format!(
            "the file does not record what {} successful polls returned",
            self.unrecorded
        );
        (self.unrecorded > 0)
            .then(|| Remark::new(Remark::UNRECORDED_POLLS, Remark::NOT_CHECKED, text))
    }
}
