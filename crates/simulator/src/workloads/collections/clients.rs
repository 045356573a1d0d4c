//! The clients of a run: what they request, and how responses are recorded.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use sibcheck_checkers::{
    Claim, Invariant,
    collections::{Action, Call, CollectionHistory, Model, Tables, check},
    history::{self, Data, Header, OpId, Status},
    transactions::{self, Level},
};
use sibcheck_stores::Key;

use super::{
    Act, CallPayload, Collections, Messages, RequestState,
    micro_ops::Verb,
    mixed::MixedSession,
    spec,
    store_tasks::{Conversation, LAST_TIMESTAMP},
};
use crate::workloads::{self, Dialect, Invocation, RunSetup, Workload as _};

/// One operation, as it is recorded.
type CallOperation = history::Operation<Action>;

/// How often a client repeats final polls that brought nothing new. Maelstrom's clients also poll until they
/// have caught up, and a node that reads from `seq-kv` may need many attempts.
const MAX_STALLED_POLLS: u32 = 40;

/// How often a client retries a final read that was aborted. Some stores abort transactions that only read, too.
const MAX_FINAL_RETRIES: u32 = 5;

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
    /// Whether the dialect has a request that lists committed offsets.
    lists_commits: bool,
    /// For each log, the greatest offset that any client has seen.
    max_offsets: BTreeMap<String, u64>,
    /// The maximum number of additional keys that a poll has named. Final polls name as many.
    max_poll_extra_keys: u8,
    /// The same for the lists of committed offsets.
    max_list_extra_keys: u8,
    /// For each client of the final reads, how many of its polls brought nothing new, or of its transactions were retried.
    stalled_polls: BTreeMap<usize, u32>,
    /// For each key, how many values transactions have written to it.
    written: Vec<u64>,
    /// The last operation that a node refused.
    refused: Option<OpId>,
    /// The messages of transactions.
    messages: Messages,
    /// The operation in progress of each client, where one may take several requests.
    conversations: BTreeMap<usize, Conversation>,
    /// The number of operations so far, without the final reads.
    begun: u32,
    /// By client, in `store-mixed`.
    sessions: BTreeMap<usize, MixedSession>,
    /// The timestamps at which each key was written.
    timestamps: BTreeSet<(u16, u32)>,
}

impl workloads::Clients<Collections> for Clients {
    fn new(setup: RunSetup<'_>, model: Model) -> Self {
        let list_commits = Act::of(Call::ListCommittedOffsets, 0).into();
        let transactions = setup.dialect.and_then(Dialect::transactions);
        Self {
            model,
            values: setup.values.to_vec(),
            keys: setup.keys.to_vec(),
            next_offsets: BTreeMap::new(),
            committed: BTreeMap::new(),
            lists_commits: setup
                .dialect
                .is_some_and(|dialect| dialect.lacks(list_commits).is_none()),
            max_offsets: BTreeMap::new(),
            max_poll_extra_keys: 0,
            max_list_extra_keys: 0,
            stalled_polls: BTreeMap::new(),
            written: vec![0; setup.keys.len()],
            refused: None,
            messages: transactions.map_or(Messages::Execute, |options| options.messages),
            conversations: BTreeMap::new(),
            begun: 0,
            sessions: BTreeMap::new(),
            timestamps: BTreeSet::new(),
        }
    }

    fn prepare_write(&mut self, key: &Key, write: Act) -> Act {
        self.keys.push(key.clone());
        self.written.push(0);
        if !self.model.is_set() {
            return write;
        }
        // A set has no keys, so the element has to be new.
        let position = self.values.len();
        let mut elements = (position..=2 * position).map(|at| Collections::plain_value(at, true));
        let element = elements.find(|element| !self.values.contains(element));
        self.values.extend(element);
        Act {
            value: u32::try_from(position).ok(),
            ..write
        }
    }

    fn returns_write(&mut self, history: &CollectionHistory, write: workloads::Call) -> bool {
        let Some((read, earlier)) = history.operations.split_last() else {
            return true;
        };
        let key = self.keys.get(write.key as usize).map_or("", Key::as_str);
        match self.model {
            Model::Transactions => returns_first_write(&read.action.response.to_json(), key),
            model if model.is_set() => {
                let element = self.values.last().and_then(Json::as_f64);
                let returned = read.action.response.to_json();
                let mut returned = returned.as_array().into_iter().flatten();
                returned.any(|each| each.as_f64() == element)
            }
            model if model.has_logs() => {
                let polled = self.next_offsets.get(&write.client);
                polled.is_some_and(|offsets| offsets.contains_key(key))
            }
            _ => {
                let mut history = history.clone();
                self.demote_final_reads(&mut history.operations[..earlier.len()]);
                let violated = self.violated_invariants(history);
                !violated.contains(&Invariant::NoLostUpdate)
                    && !violated.contains(&Invariant::ExactSum)
            }
        }
    }

    fn follow_up(&mut self, call: workloads::Call, reply: &mut Reply) -> Option<CallPayload> {
        let conversation = self.conversations.get_mut(&call.client)?;
        if let Some(session) = self.sessions.get_mut(&call.client) {
            session.observe(&conversation.request, reply, self.begun);
        }
        let Some(last) = conversation.advance(std::mem::replace(reply, Reply::Uncertain)) else {
            return Some(payload(conversation));
        };
        *reply = last;
        if let Some(session) = self.sessions.get(&call.client) {
            session.annotate(reply);
        }
        None
    }

    fn is_decisive(&self, client: usize) -> bool {
        self.conversations
            .get(&client)
            .is_none_or(Conversation::is_decisive)
    }

    fn complete_header(&self, _header: &mut Header) {}

    fn tables(&mut self) -> Tables {
        Tables { model: self.model }
    }

    fn begin(
        &mut self,
        call: workloads::Call,
        act: Act,
        _log: &[CallOperation],
    ) -> Invocation<Collections> {
        self.begun = call.op.0 + 1;
        if !act.txn.is_empty() {
            return self.transaction(call.client, act, false);
        }
        let value = act.value.and_then(|value| self.values.get(value as usize));
        let value = value.cloned().unwrap_or_default();
        let more_keys = act.more_keys.unwrap_or(0);
        if act.call == Call::Poll {
            self.max_poll_extra_keys = self.max_poll_extra_keys.max(more_keys);
        } else if act.call == Call::ListCommittedOffsets {
            self.max_list_extra_keys = self.max_list_extra_keys.max(more_keys);
        }
        self.request(call, (act.call, more_keys), &value, false)
    }

    fn final_read(&mut self, call: workloads::Call) -> Invocation<Collections> {
        if self.model == Model::Transactions {
            self.stalled_polls.remove(&call.client);
            return self.final_transaction(call);
        }
        if call.key == 0 {
            // The client starts over.
            self.next_offsets.remove(&call.client);
            self.stalled_polls.remove(&call.client);
        }
        let key = self.keys.get(call.key as usize);
        if self.lists_commits && key.is_some_and(|key| self.committed.contains_key(key.as_str())) {
            // The polls follow, since the last response for a key is the one on which nodes must agree.
            let list = (Call::ListCommittedOffsets, self.max_list_extra_keys);
            return self.request(call, list, &Json::Null, true);
        }
        let last = (spec(self.model).final_read, self.max_poll_extra_keys);
        self.request(call, last, &call.op.0.into(), true)
    }

    fn violations(&mut self, history: &CollectionHistory) -> Vec<(Invariant, Option<u32>)> {
        let violated = self.violated_invariants(history.clone()).into_iter();
        violated.map(|invariant| (invariant, None)).collect()
    }

    fn safety_violations(&mut self, history: &CollectionHistory) -> Vec<Invariant> {
        let mut history = history.clone();
        history.tables = self.tables();
        self.demote_final_reads(&mut history.operations);
        violated(&history)
    }

    fn demote_final_read(&mut self, _op: OpId, action: &mut Action) {
        action.last = false;
    }

    /// Sets are equal regardless of the order of their elements. Echoes and ids need not agree.
    fn final_read_result(&self, action: &Action) -> String {
        if action.call.is_write() {
            return String::new();
        }
        match action.response.to_json() {
            // Version numbers and regions may differ.
            Json::Array(items)
                if !self.conversations.is_empty() && items.first().is_some_and(Json::is_object) =>
            {
                items[0]["value"].to_string()
            }
            Json::Array(items) => {
                let mut items: Vec<String> = items.iter().map(ToString::to_string).collect();
                items.sort_unstable();
                items.join(",")
            }
            Json::Null => String::new(),
            other => other.to_string(),
        }
    }

    fn record_reply(
        &mut self,
        call: workloads::Call,
        reply: Reply,
        action: &mut Action,
    ) -> Option<Status> {
        let result = match reply {
            Reply::Answered(result) => result,
            Reply::Refused => {
                self.refused = Some(call.op);
                return Some(Status::Fail);
            }
            Reply::Uncertain => return None,
        };
        if self.model.has_logs() {
            self.track_offsets(call, action, &result);
        }
        action.response = Data::from(result);
        Some(Status::Ok)
    }

    /// A node may return a long log in parts.
    fn next_in_step(
        &mut self,
        call: workloads::Call,
        status: Status,
        log: &[CallOperation],
    ) -> Option<Invocation<Collections>> {
        let polled = &log.get(call.op.at())?.action;
        if polled.last && polled.call == Call::TxnRead && self.refused == Some(call.op) {
            let retries = self.stalled_polls.entry(call.client).or_default();
            *retries += 1;
            return (*retries <= MAX_FINAL_RETRIES).then(|| self.final_transaction(call));
        }
        if polled.last && polled.call == Call::ListCommittedOffsets {
            return Some(self.final_poll(call));
        }
        if !polled.last || status != Status::Ok {
            return None;
        }
        if polled.call == Call::Dequeue && !polled.response.is_null() {
            // Final reads drain a queue.
            return Some(self.request(call, (Call::Dequeue, 0), &Json::Null, true));
        }
        if polled.call != Call::Poll {
            return None;
        }
        let argument = polled.request.to_json();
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
        again.then(|| self.final_poll(call))
    }

    /// Works as in Jepsen: when the outcome of a write is unknown, its client is replaced by a new one.
    fn on_indeterminate(&mut self, call: workloads::Call, action: &Action) -> bool {
        let renamed = action.call.is_write();
        if renamed {
            self.next_offsets.remove(&call.client);
        }
        renamed
    }
}

impl workloads::ReplicaObserver<Collections> for Clients {}

impl Clients {
    /// The same as [`violated`], for a history that lacks its tables.
    fn violated_invariants(&mut self, history: CollectionHistory) -> Vec<Invariant> {
        let tables = workloads::Clients::tables(self);
        violated(&CollectionHistory { tables, ..history })
    }
}

/// The invariants of the weakest claim that a history violates.
fn violated(history: &CollectionHistory) -> Vec<Invariant> {
    if history.tables.model != Model::Transactions {
        let violations = check(history, Claim::Eventual.into())
            .into_iter()
            .flat_map(|verdict| verdict.violations);
        return violations.map(|violation| violation.invariant).collect();
    }
    let history = transactions::from_calls(history, None, true).ok();
    let verdict =
        history.and_then(|history| transactions::check(&history, Level::READ_UNCOMMITTED, 0).ok());
    verdict
        .into_iter()
        .flat_map(|verdict| verdict.violations)
        .map(|violation| violation.invariant)
        .collect()
}

/// Whether the response to a lone read of a key has the first value that transactions write to it, or does not tell.
fn returns_first_write(response: &Json, key: &str) -> bool {
    let Some(entry) = response.get(0).or_else(|| response.get(key)) else {
        return true;
    };
    match entry.get("value").unwrap_or(entry) {
        Json::Null => false,
        Json::Array(list) => !list.is_empty(),
        value => value.as_u64().is_none_or(|value| value == 1),
    }
}

fn invocation(call: Call, argument: Json, last: bool) -> Invocation<Collections> {
    Invocation {
        action: Action {
            call,
            request: Data::from(argument.clone()),
            response: Data::NULL,
            last,
        },
        payload: CallPayload { call, argument },
    }
}

/// The latest request of a conversation.
fn payload(conversation: &Conversation) -> CallPayload {
    CallPayload {
        call: Call::TxnExecute,
        argument: conversation.request.clone(),
    }
}

impl Clients {
    fn final_poll(&self, call: workloads::Call) -> Invocation<Collections> {
        self.request(
            call,
            (Call::Poll, self.max_poll_extra_keys),
            &Json::Null,
            true,
        )
    }

    fn final_transaction(&mut self, call: workloads::Call) -> Invocation<Collections> {
        let read = u16::try_from(call.key).map(|key| (Verb::Read, key));
        self.transaction(
            call.client,
            Act::transaction(read.into_iter().collect()),
            true,
        )
    }

    /// Begins a transaction. Each write gets the next value of its key.
    fn transaction(
        &mut self,
        client: usize,
        Act {
            txn: steps,
            timestamp,
            interface,
            ..
        }: Act,
        last: bool,
    ) -> Invocation<Collections> {
        let operations = steps.iter().filter_map(|(verb, key)| {
            let name = self.keys.get(usize::from(key))?.as_str();
            let written = &mut self.written[usize::from(key)];
            *written += u64::from(matches!(verb, Verb::Write | Verb::Append));
            let mut operation = match verb {
                Verb::Read => json!({"op": "get", "key": name}),
                Verb::Delete => json!({"op": "delete", "key": name}),
                Verb::Write => json!({"op": "put", "key": name, "value": *written}),
                Verb::Append => json!({"op": "append", "key": name, "value": *written}),
                Verb::Split => json!({"op": "split", "key": name}),
                Verb::Gc => json!({"op": "gc"}),
            };
            if self.messages == Messages::Mvcc {
                operation["timestamp"] = if verb == Verb::Read {
                    timestamp.unwrap_or(LAST_TIMESTAMP)
                } else {
                    // No two versions of a key get the same timestamp.
                    let mut candidates = timestamp.unwrap_or(1)..=u32::MAX;
                    candidates.find(|free| self.timestamps.insert((key, *free)))?
                }
                .into();
            }
            Some(operation)
        });
        let mut operations: Vec<Json> = operations.collect();
        let session =
            (self.messages == Messages::Mixed).then(|| self.sessions.entry(client).or_default());
        let conversation =
            match session.and_then(|session| session.begin(client, interface, &mut operations)) {
                Some(request) => Some(Conversation::new(self.messages, &operations, request)),
                None => Conversation::begin(self.messages, &operations),
            };
        let mut invocation = invocation(Act::transaction(steps).call, operations.into(), last);
        self.conversations.remove(&client);
        if let Some(conversation) = conversation {
            invocation.payload = payload(&conversation);
            self.conversations.insert(client, conversation);
        }
        invocation
    }

    fn request(
        &self,
        caller: workloads::Call,
        (call, more_keys): (Call, u8),
        value: &Json,
        last: bool,
    ) -> Invocation<Collections> {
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
        invocation(call, argument, last)
    }

    /// Updates the tracked offsets from the result of a log request.
    fn track_offsets(&mut self, caller: workloads::Call, action: &Action, result: &Json) {
        let raise = |all: &mut BTreeMap<String, u64>, key: &str, offset: u64| {
            let known = all.entry(key.to_owned()).or_insert(offset);
            *known = (*known).max(offset);
        };
        match action.call {
            Call::Send => {
                let argument = action.request.to_json();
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
                for (key, offset) in action.request.to_json().as_object().into_iter().flatten() {
                    raise(&mut self.committed, key, offset.as_u64().unwrap_or(0));
                }
            }
            _ => {}
        }
    }
}
