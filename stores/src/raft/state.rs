//! The replicated state machine: registers, and the client sessions that deduplicate requests (paper §8, thesis §6.3).
//!
//! There are two kinds of session: one for each node that forwards requests, and one for each client that numbers its
//! writes. Field names appear in snapshots and in message traces, so they must not change.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{
    configuration::Members,
    identity::{Incarnation, RequestKey},
};
use crate::{Key, NumberedWrite, RegisterAct, RegisterAnswer};

/// The state machine command of a log entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Command {
    /// `NoOp`: the no-op that a leader appends at the start of its term.
    Nothing,
    /// A client's request.
    Act {
        /// Identifies the request, which is applied once however often it is in the log.
        request: RequestKey,
        /// The oldest pending request of that incarnation. Earlier ones have completed or timed out.
        oldest: u64,
        /// The key.
        key: Key,
        /// The operation.
        act: RegisterAct,
        /// The client's id and sequence number, if it gave any.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        numbered: Option<NumberedWrite>,
    },
    /// A configuration entry, joint or final. The registers are unchanged.
    Members(Members),
}

/// The maximum number of client sessions that keep their last response.
const MAX_CLIENT_SESSIONS: usize = 10_000;

/// The state machine after some log entry. It depends only on the entries.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct State {
    #[serde(with = "pairs")]
    registers: BTreeMap<Key, Json>,
    /// By node: the session of its latest incarnation that has written.
    sessions: BTreeMap<u32, Session>,
    /// The sessions of the nodes' earlier disks. Which disk is newer does not matter: disk numbers come from clocks,
    /// which may be set back.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty", with = "pairs")]
    earlier_disks: BTreeMap<(u32, u64), Session>,
    /// The client sessions: each client's last numbered write.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    clients: BTreeMap<String, LastWrite>,
    /// By client: its last sequence number, if it was evicted from `clients`. Clients do not register, so nothing else
    /// tells the retry of an evicted client from the first write of a new one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    evicted: BTreeMap<String, u64>,
    /// How many numbered writes were applied. It orders client sessions for eviction.
    #[serde(default, skip_serializing_if = "is_zero")]
    numbered: u64,
}

/// A client session: the sequence number and response of the client's last write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct LastWrite {
    number: u64,
    answer: RegisterAnswer,
    /// How many numbered writes were applied before this one.
    after: u64,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "the signature that serde calls"
)]
const fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// The session of one incarnation of a node: the responses to its requests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Session {
    life: Incarnation,
    /// Older requests can only be late duplicates.
    oldest: u64,
    #[serde(with = "pairs")]
    answers: BTreeMap<u64, RegisterAnswer>,
}

impl State {
    /// The state with these registers, which no client has written.
    pub(super) fn with_registers(registers: BTreeMap<Key, Json>) -> Self {
        Self {
            registers,
            ..Self::default()
        }
    }

    /// The value of a key.
    pub(super) fn value(&self, key: &Key) -> RegisterAnswer {
        RegisterAnswer::Value(self.registers.get(key).cloned())
    }

    /// The number of keys.
    pub(super) fn len(&self) -> usize {
        self.registers.len()
    }

    /// The number of keys and clients, which determines the cost of a snapshot.
    pub(super) fn size(&self) -> usize {
        self.registers.len() + self.clients.len() + self.evicted.len()
    }

    /// Drops all sessions, and with them the means to detect duplicates.
    pub(super) fn clear_sessions(&mut self) {
        self.sessions.clear();
        self.earlier_disks.clear();
        self.clients.clear();
        self.evicted.clear();
    }

    /// Applies the command of the entry at `index` and returns its response. Returns `None` if the command is no
    /// request, or a duplicate of an old request that nobody awaits.
    pub(super) fn apply(&mut self, command: &Command, index: u64) -> Option<RegisterAnswer> {
        let Command::Act {
            request,
            oldest,
            key,
            act,
            numbered,
        } = command
        else {
            return None;
        };
        let session = self.sessions.entry(request.node).or_default();
        if session.life.disk != request.life.disk {
            session.switch_disk(request, &mut self.earlier_disks);
        }
        if request.life > session.life {
            *session = Session {
                life: request.life,
                ..Session::default()
            };
        }
        if request.life < session.life || request.id < session.oldest {
            return None;
        }
        if let Some(response) = session.answers.get(&request.id) {
            return Some(response.clone());
        }
        let execute = |registers: &mut _| act.apply(key, index, registers);
        let response = match numbered {
            Some(write) => {
                let clients = (&mut self.clients, &mut self.evicted);
                apply_once(write, clients, &mut self.numbered, || {
                    execute(&mut self.registers)
                })
            }
            None => execute(&mut self.registers),
        };
        session.oldest = session.oldest.max(*oldest);
        session.answers = session.answers.split_off(&session.oldest);
        session.answers.insert(request.id, response.clone());
        Some(response)
    }
}

impl Session {
    /// Switches to the session of the request's disk, and moves the current session to `others`.
    fn switch_disk(&mut self, request: &RequestKey, others: &mut BTreeMap<(u32, u64), Self>) {
        let found = others.remove(&(request.node, request.life.disk));
        let before = std::mem::replace(self, found.unwrap_or_default());
        if before.life != Incarnation::default() {
            others.insert((request.node, before.life.disk), before);
        }
    }
}

/// Applies a numbered write, or returns the cached response if it is a retry. This depends only on the log, so all
/// nodes keep the same client sessions.
fn apply_once(
    write: &NumberedWrite,
    (clients, evicted): (&mut BTreeMap<String, LastWrite>, &mut BTreeMap<String, u64>),
    after: &mut u64,
    execute: impl FnOnce() -> RegisterAnswer,
) -> RegisterAnswer {
    match clients.get(&write.client) {
        Some(last) if last.number == write.number => return last.answer.clone(),
        // The client has moved on and awaits no response.
        Some(last) if last.number > write.number => return RegisterAnswer::Unknown,
        _ => {}
    }
    if evicted.get(&write.client) >= Some(&write.number) {
        // The response was evicted, and the write must not be applied twice (thesis §6.3).
        return RegisterAnswer::Unknown;
    }
    evicted.remove(&write.client);
    let response = execute();
    let last = LastWrite {
        number: write.number,
        answer: response.clone(),
        after: *after,
    };
    *after += 1;
    clients.insert(write.client.clone(), last);
    if clients.len() > MAX_CLIENT_SESSIONS {
        let oldest = clients.iter().min_by_key(|(_, last)| last.after);
        let oldest = oldest.map(|(client, _)| client.clone());
        let oldest = oldest.and_then(|client| clients.remove_entry(&client));
        evicted.extend(oldest.map(|(client, last)| (client, last.number)));
    }
    response
}

impl RegisterAct {
    fn apply(&self, key: &Key, index: u64, registers: &mut BTreeMap<Key, Json>) -> RegisterAnswer {
        let found = registers.get(key);
        match self {
            Self::Read => return RegisterAnswer::Value(found.cloned()),
            Self::Write(value) => {
                registers.insert(key.clone(), value.clone());
            }
            Self::CompareAndSet { from, to } => {
                if found != Some(from) {
                    return RegisterAnswer::Mismatch(found.cloned());
                }
                registers.insert(key.clone(), to.clone());
            }
            Self::Delete => {
                registers.remove(key);
            }
            Self::Transaction(parts) => {
                let parts = parts.iter();
                let responses = parts.map(|(key, part)| part.apply(key, index, registers));
                return RegisterAnswer::Each {
                    index,
                    answers: responses.collect(),
                };
            }
        }
        RegisterAnswer::Done
    }
}

/// Serializes maps as lists of pairs, since the keys of JSON objects must be strings.
mod pairs {
    use std::collections::BTreeMap;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<K: Serialize, V: Serialize, S: Serializer>(
        map: &BTreeMap<K, V>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(map)
    }

    pub(super) fn deserialize<'de, K, V, D>(deserializer: D) -> Result<BTreeMap<K, V>, D::Error>
    where
        K: Deserialize<'de> + Ord,
        V: Deserialize<'de>,
        D: Deserializer<'de>,
    {
        let pairs = Vec::<(K, V)>::deserialize(deserializer)?;
        Ok(pairs.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(starts: u64, id: u64, oldest: u64, value: u64) -> Command {
        Command::Act {
            request: RequestKey {
                node: 0,
                life: Incarnation { disk: 0, starts },
                id,
            },
            oldest,
            key: "x".into(),
            act: RegisterAct::Write(value.into()),
            numbered: None,
        }
    }

    #[test]
    fn a_numbered_write_is_applied_once_through_any_node() {
        let mut state = State::default();
        let mut value_after = |node: u32, number: u64, value: u64| {
            let mut command = write(1, number + 10 * value, 1, value);
            if let Command::Act {
                request, numbered, ..
            } = &mut command
            {
                request.node = node;
                let client = "c1".to_owned();
                *numbered = Some(NumberedWrite { client, number });
            }
            let response = state.apply(&command, 1);
            (response, state.value(&"x".into()))
        };
        let is = |value: u64| RegisterAnswer::Value(Some(value.into()));
        let done = Some(RegisterAnswer::Done);
        assert_eq!(value_after(0, 1, 10), (done.clone(), is(10)));
        assert_eq!(value_after(1, 2, 20), (done.clone(), is(20)));
        assert_eq!(value_after(2, 2, 99), (done, is(20)), "a retry");
        let late = Some(RegisterAnswer::Unknown);
        assert_eq!(value_after(1, 1, 99), (late, is(20)), "late");
    }

    #[test]
    fn a_retry_of_an_evicted_client_is_refused_and_new_writes_are_not() {
        let mut id = 0;
        let mut apply = |state: &mut State, client: &str, number: u64, value: u64| {
            id += 1;
            let mut command = write(1, id, id, value);
            if let Command::Act { numbered, .. } = &mut command {
                let client = client.to_owned();
                *numbered = Some(NumberedWrite { client, number });
            }
            let response = state.apply(&command, id).unwrap();
            (response, state.registers[&Key::from("x")].as_u64().unwrap())
        };
        let mut state = State::default();
        apply(&mut state, "evicted", 5, 1);
        for client in 0..MAX_CLIENT_SESSIONS {
            apply(&mut state, &client.to_string(), 1, 2);
        }
        let snapshot = serde_json::to_string(&state).unwrap();
        let state = &mut serde_json::from_str(&snapshot).unwrap();
        let (done, refused) = (RegisterAnswer::Done, RegisterAnswer::Unknown);
        assert_eq!(apply(state, "evicted", 5, 1), (refused.clone(), 2));
        assert_eq!(apply(state, "evicted", 4, 1), (refused, 2));
        assert_eq!(apply(state, "new", 0, 3), (done.clone(), 3));
        assert_eq!(apply(state, "evicted", 6, 4), (done.clone(), 4));
        assert_eq!(apply(state, "evicted", 6, 9), (done, 4), "a retry");
    }

    #[test]
    fn a_request_is_applied_once_however_often_it_is_in_the_log() {
        let mut state = State::default();
        let mut value_after = |command: &Command| {
            let response = state.apply(command, 1);
            (response.is_some(), state.value(&"x".into()))
        };
        let is = |value: u64| RegisterAnswer::Value(Some(value.into()));
        assert_eq!(value_after(&write(1, 1, 1, 10)), (true, is(10)));
        assert_eq!(value_after(&write(1, 2, 1, 20)), (true, is(20)));
        assert_eq!(
            value_after(&write(1, 1, 1, 10)),
            (true, is(20)),
            "a duplicate"
        );
        assert_eq!(value_after(&write(1, 4, 4, 40)), (true, is(40)));
        assert_eq!(
            value_after(&write(1, 3, 1, 30)),
            (false, is(40)),
            "timed out"
        );
        assert_eq!(
            value_after(&write(2, 1, 1, 50)),
            (true, is(50)),
            "a new incarnation"
        );
        assert_eq!(
            value_after(&write(1, 9, 1, 60)),
            (false, is(50)),
            "an old incarnation"
        );
        let mut other_disk = |disk: u64, id: u64, value: u64| {
            let mut command = write(2, id, 1, value);
            if let Command::Act { request, .. } = &mut command {
                request.life.disk = disk;
            }
            value_after(&command)
        };
        assert_eq!(other_disk(7, 1, 70), (true, is(70)), "a new disk");
        assert_eq!(
            other_disk(3, 1, 30),
            (true, is(30)),
            "one with a lower number"
        );
        assert_eq!(
            other_disk(7, 1, 70),
            (true, is(30)),
            "a duplicate from the one before"
        );
        assert_eq!(other_disk(0, 1, 50), (true, is(30)), "and from the first");
        assert_eq!(other_disk(3, 2, 31), (true, is(31)));
        let text = serde_json::to_string(&state).unwrap();
        assert_eq!(serde_json::from_str::<State>(&text).unwrap(), state);
    }
}
