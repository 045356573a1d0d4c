//! The clients of a run: what they ask, and what is recorded of the answers.

use std::collections::BTreeMap;

use serde_json::Value as Json;
use sibcheck_checkers_core::{
    Claim, Invariant,
    calls::{Action, Call, History, Model, Tables, judge},
    history::{self, Clock, Data, Header, Status},
};
use sibcheck_stores::Key;

use super::{Act, Ask, Calls, Moment, spec};
use crate::workloads::{self, Invocation, RunSetup};

/// One operation, as it is recorded.
type Operation = history::Operation<Action>;

/// How often a client repeats final polls that brought nothing new. Maelstrom's clients also poll until they
/// have caught up, and a node that reads from `seq-kv` may need many attempts.
const MAX_STALLED_POLLS: u32 = 40;

/// A node's reply.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// The request was carried out. Null if there is no more to say.
    Answered(Json),
    /// The request was refused, and certainly did nothing.
    Refused,
    /// The node reported an error after which the request may still take effect.
    Uncertain,
}

/// The clients of one run.
#[derive(Debug)]
pub struct Clients {
    model: Model,
    values: Vec<Json>,
    keys: Vec<Key>,
    /// For each client and log, the offset after the last one that it has polled.
    next: BTreeMap<usize, BTreeMap<String, u64>>,
    /// For each log, the greatest offset that any client has committed.
    committed: BTreeMap<String, u64>,
    /// For each log, the greatest offset that any client has seen.
    greatest: BTreeMap<String, u64>,
    /// The most further keys that a poll has named. Final polls name as many.
    widest_poll: u8,
    /// For each client of the final reads, how many of its polls brought nothing new.
    stalled: BTreeMap<usize, u32>,
}

impl workloads::Clients<Calls> for Clients {
    fn new(cast: RunSetup<'_>, model: Model) -> Self {
        Self {
            model,
            values: cast.values.to_vec(),
            keys: cast.keys.to_vec(),
            next: BTreeMap::new(),
            committed: BTreeMap::new(),
            greatest: BTreeMap::new(),
            widest_poll: 0,
            stalled: BTreeMap::new(),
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
            self.widest_poll = self.widest_poll.max(more_keys);
        }
        self.request(call, (act.call, more_keys), &value, false)
    }

    fn final_read(&mut self, call: workloads::Call) -> Invocation<Calls> {
        if call.key == 0 {
            // Its client begins anew.
            self.next.remove(&call.client);
            self.stalled.remove(&call.client);
        }
        let last = (spec(self.model).last, self.widest_poll);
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

    /// Sets are equal in whatever order their elements come. Echoes and ids need not agree.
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
        let answer = match reply {
            Reply::Answered(answer) => answer,
            Reply::Refused => return Some(Status::Fail),
            Reply::Uncertain => return None,
        };
        if self.model == Model::Kafka {
            self.learn(call, action, &answer);
        }
        action.answered = Data::from(answer);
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
            // A queue is emptied.
            return Some(self.request(call, (Call::Dequeue, 0), &Json::Null, true));
        }
        if polled.call != Call::Poll {
            return None;
        }
        let asked = polled.asked.to_json();
        let asked = || asked.as_object().into_iter().flatten();
        let next = |key: &str| {
            let next = self.next.get(&call.client).and_then(|next| next.get(key));
            next.copied().unwrap_or(0)
        };
        let advanced = asked().any(|(key, from)| from.as_u64() < Some(next(key)));
        let is_behind = |key: &str| {
            self.greatest
                .get(key)
                .is_some_and(|last| *last >= next(key))
        };
        let behind = asked().any(|(key, _)| is_behind(key));
        let stalled = self.stalled.entry(call.client).or_default();
        *stalled += u32::from(behind && !advanced);
        let again = behind && (advanced || *stalled < MAX_STALLED_POLLS);
        again.then(|| self.request(call, (Call::Poll, self.widest_poll), &Json::Null, true))
    }

    /// Works as in Jepsen: when the outcome of a write is unknown, its client is replaced by a new one.
    fn left_open(&mut self, call: workloads::Call, action: &Action) -> bool {
        let renamed = action.call.is_write();
        if renamed {
            self.next.remove(&call.client);
        }
        renamed
    }
}

impl Clients {
    fn request(
        &self,
        who: workloads::Call,
        (call, more_keys): (Call, u8),
        value: &Json,
        last: bool,
    ) -> Invocation<Calls> {
        let spec = spec(self.model);
        let nothing = BTreeMap::new();
        let key = self.keys.get(who.key as usize).map_or("", Key::as_str);
        let (before, from_own) = self.keys.split_at(self.keys.len().min(who.key as usize));
        let named = from_own
            .iter()
            .chain(before)
            .take(1 + usize::from(more_keys));
        let named: Vec<&str> = named.map(Key::as_str).collect();
        let moment = |call| Moment {
            call,
            key,
            named: &named,
            keys: &self.keys,
            value,
            next: self.next.get(&who.client).unwrap_or(&nothing),
            committed: &self.committed,
        };
        let asked = (spec.argument)(&moment(call));
        // A client that has nothing to ask for looks around instead.
        let (call, asked) = asked.map_or_else(
            || {
                let asked = (spec.argument)(&moment(spec.last));
                (spec.last, asked.unwrap_or_default())
            },
            |asked| (call, asked),
        );
        Invocation {
            action: Action {
                call,
                asked: Data::from(asked.clone()),
                answered: Data::NULL,
                last,
            },
            ask: Ask { call, asked },
        }
    }

    /// Remembers how far a client has come in which log.
    fn learn(&mut self, who: workloads::Call, action: &Action, answer: &Json) {
        let raise = |all: &mut BTreeMap<String, u64>, key: &str, offset: u64| {
            let known = all.entry(key.to_owned()).or_insert(offset);
            *known = (*known).max(offset);
        };
        match action.call {
            Call::Send => {
                let asked = action.asked.to_json();
                if let (Some(key), Some(offset)) = (asked["key"].as_str(), answer.as_u64()) {
                    raise(&mut self.greatest, key, offset);
                }
            }
            Call::Poll => {
                for (key, list) in answer.as_object().into_iter().flatten() {
                    let last = list
                        .as_array()
                        .and_then(|list| list.last()?.get(0)?.as_u64());
                    if let Some(last) = last {
                        raise(&mut self.greatest, key, last);
                        raise(
                            self.next.entry(who.client).or_default(),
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
