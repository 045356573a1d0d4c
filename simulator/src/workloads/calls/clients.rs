//! The clients of a run: what they request, and how responses are recorded.

use std::collections::BTreeMap;

use serde_json::Value as Json;
use sibcheck_checkers_core::{
    Claim, Invariant,
    calls::{Action, Call, History, Model, Tables, judge},
    history::{self, Clock, Data, Header, Status},
};
use sibcheck_stores::Key;

use super::{Act, Ask, Calls, RequestState, spec};
use crate::workloads::{self, Invocation, RunSetup};

/// One operation, as it is recorded.
type Operation = history::Operation<Action>;

/// How often a client repeats final polls that brought nothing new. Maelstrom's clients also poll until they
/// have caught up, and a node that reads from `seq-kv` may need many attempts.
const MAX_STALLED_POLLS: u32 = 40;

/// A node's reply.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// The request was executed, with this result; null if it has none.
    Answered(Json),
    /// A definite failure: the request had no effect.
    Refused,
    /// An indefinite error: the request may still take effect.
    Uncertain,
}

/// The clients of one run.
#[derive(Debug)]
pub struct Clients {
    model: Model,
    values: Vec<Json>,
    keys: Vec<Key>,
    /// For each client and log, the offset after the last one that it has polled.
    next_offsets: BTreeMap<usize, BTreeMap<String, u64>>,
    /// For each log, the greatest offset that any client has committed.
    committed: BTreeMap<String, u64>,
    /// For each log, the greatest offset that any client has seen.
    max_offsets: BTreeMap<String, u64>,
    /// The maximum number of additional keys that a poll has named. Final polls name as many.
    max_poll_extra_keys: u8,
    /// For each client of the final reads, how many of its polls brought nothing new.
    stalled_polls: BTreeMap<usize, u32>,
}

impl workloads::Clients<Calls> for Clients {
    fn new(setup: RunSetup<'_>, model: Model) -> Self {
        Self {
            model,
            values: setup.values.to_vec(),
            keys: setup.keys.to_vec(),
            next_offsets: BTreeMap::new(),
            committed: BTreeMap::new(),
            max_offsets: BTreeMap::new(),
            max_poll_extra_keys: 0,
            stalled_polls: BTreeMap::new(),
        }
    }

    fn describe(&self, _header: &mut Header) {}

    fn tables(&mut self) -> Tables {
        Tables {
            model: self.model,
            clock: Clock::Nanoseconds,
        }
    }

    fn begin(&mut self, call: workloads::Call, act: Act, _log: &[Operation]) -> Invocation<Calls> {
        let value = act.value.and_then(|value| self.values.get(value as usize));
        let value = value.cloned().unwrap_or_default();
        let more_keys = act.more_keys.unwrap_or(0);
        if act.call == Call::Poll {
            self.max_poll_extra_keys = self.max_poll_extra_keys.max(more_keys);
        }
        self.request(call, (act.call, more_keys), &value, false)
    }

    fn final_read(&mut self, call: workloads::Call) -> Invocation<Calls> {
        if call.key == 0 {
            // The client starts over.
            self.next_offsets.remove(&call.client);
            self.stalled_polls.remove(&call.client);
        }
        let last = (spec(self.model).final_read, self.max_poll_extra_keys);
        self.request(call, last, &call.op.0.into(), true)
    }

    fn misses_writes(&mut self, history: &History) -> bool {
        let history = History {
            tables: self.tables(),
            ..history.clone()
        };
        let lagging = [Invariant::NoLostUpdate, Invariant::ExactSum];
        self.model != Model::Transactions
            && judge(&history, Claim::Eventual.into()).is_ok_and(|verdict| {
                let mut violations = verdict.violations.iter();
                violations.any(|violation| lagging.contains(&violation.invariant))
            })
    }

    fn has_safety_violation(&mut self, history: &History) -> bool {
        let mut history = history.clone();
        history.tables = self.tables();
        self.take_back(&mut history.operations);
        judge(&history, Claim::Eventual.into()).is_ok_and(|verdict| !verdict.violations.is_empty())
    }

    fn take_back(&mut self, final_reads: &mut [Operation]) {
        for operation in final_reads {
            operation.action.last = false;
        }
    }

    /// Sets are equal regardless of the order of their elements. Echoes and ids need not agree.
    fn shown(&self, action: &Action) -> String {
        if action.call.is_write() {
            return String::new();
        }
        match action.answered.to_json() {
            Json::Array(items) => {
                let mut items: Vec<String> = items.iter().map(ToString::to_string).collect();
                items.sort_unstable();
                items.join(",")
            }
            Json::Null => String::new(),
            other => other.to_string(),
        }
    }

    fn answered(
        &mut self,
        call: workloads::Call,
        reply: Reply,
        action: &mut Action,
    ) -> Option<Status> {
        let result = match reply {
            Reply::Answered(result) => result,
            Reply::Refused => return Some(Status::Fail),
            Reply::Uncertain => return None,
        };
        if self.model == Model::Kafka {
            self.track_offsets(call, action, &result);
        }
        action.answered = Data::from(result);
        Some(Status::Ok)
    }

    /// A node may return a long log in parts.
    fn go_on(
        &mut self,
        call: workloads::Call,
        status: Status,
        log: &[Operation],
    ) -> Option<Invocation<Calls>> {
        let polled = &log.get(call.op.at())?.action;
        if !polled.last || status != Status::Ok {
            return None;
        }
        if polled.call == Call::Dequeue && !polled.answered.is_null() {
            // Final reads drain a queue.
            return Some(self.request(call, (Call::Dequeue, 0), &Json::Null, true));
        }
        if polled.call != Call::Poll {
            return None;
        }
        let argument = polled.asked.to_json();
        let argument = || argument.as_object().into_iter().flatten();
        let next = |key: &str| {
            let next = self
                .next_offsets
                .get(&call.client)
                .and_then(|next| next.get(key));
            next.copied().unwrap_or(0)
        };
        let advanced = argument().any(|(key, from)| from.as_u64() < Some(next(key)));
        let is_behind = |key: &str| {
            self.max_offsets
                .get(key)
                .is_some_and(|last| *last >= next(key))
        };
        let behind = argument().any(|(key, _)| is_behind(key));
        let stalled_polls = self.stalled_polls.entry(call.client).or_default();
        *stalled_polls += u32::from(behind && !advanced);
        let again = behind && (advanced || *stalled_polls < MAX_STALLED_POLLS);
        again.then(|| {
            self.request(
                call,
                (Call::Poll, self.max_poll_extra_keys),
                &Json::Null,
                true,
            )
        })
    }

    /// Works as in Jepsen: when the outcome of a write is unknown, its client is replaced by a new one.
    fn left_open(&mut self, call: workloads::Call, action: &Action) -> bool {
        let renamed = action.call.is_write();
        if renamed {
            self.next_offsets.remove(&call.client);
        }
        renamed
    }
}

impl Clients {
    fn request(
        &self,
        caller: workloads::Call,
        (call, more_keys): (Call, u8),
        value: &Json,
        last: bool,
    ) -> Invocation<Calls> {
        let spec = spec(self.model);
        let no_offsets = BTreeMap::new();
        let key = self.keys.get(caller.key as usize).map_or("", Key::as_str);
        let (before, from_own) = self.keys.split_at(self.keys.len().min(caller.key as usize));
        let named_keys = from_own
            .iter()
            .chain(before)
            .take(1 + usize::from(more_keys));
        let named_keys: Vec<&str> = named_keys.map(Key::as_str).collect();
        let state = |call| RequestState {
            call,
            key,
            named_keys: &named_keys,
            keys: &self.keys,
            value,
            next_offsets: self.next_offsets.get(&caller.client).unwrap_or(&no_offsets),
            committed: &self.committed,
        };
        let argument = (spec.argument)(&state(call));
        // A client that has no argument for the request reads instead.
        let (call, argument) = argument.map_or_else(
            || {
                let argument = (spec.argument)(&state(spec.final_read));
                (spec.final_read, argument.unwrap_or_default())
            },
            |argument| (call, argument),
        );
        Invocation {
            action: Action {
                call,
                asked: Data::from(argument.clone()),
                answered: Data::NULL,
                last,
            },
            ask: Ask {
                call,
                asked: argument,
            },
        }
    }

    /// Updates the tracked offsets from the result of a log request.
    fn track_offsets(&mut self, caller: workloads::Call, action: &Action, result: &Json) {
        let raise = |all: &mut BTreeMap<String, u64>, key: &str, offset: u64| {
            let known = all.entry(key.to_owned()).or_insert(offset);
            *known = (*known).max(offset);
        };
        match action.call {
            Call::Send => {
                let argument = action.asked.to_json();
                if let (Some(key), Some(offset)) = (argument["key"].as_str(), result.as_u64()) {
                    raise(&mut self.max_offsets, key, offset);
                }
            }
            Call::Poll => {
                for (key, list) in result.as_object().into_iter().flatten() {
                    let last = list
                        .as_array()
                        .and_then(|list| list.last()?.get(0)?.as_u64());
                    if let Some(last) = last {
                        raise(&mut self.max_offsets, key, last);
                        raise(
                            self.next_offsets.entry(caller.client).or_default(),
                            key,
                            last.saturating_add(1),
                        );
                    }
                }
            }
            Call::CommitOffsets => {
                for (key, offset) in action.asked.to_json().as_object().into_iter().flatten() {
                    raise(&mut self.committed, key, offset.as_u64().unwrap_or(0));
                }
            }
            _ => {}
        }
    }
}
