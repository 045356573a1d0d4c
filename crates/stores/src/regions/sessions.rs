//! The sessions that deduplicate requests (Raft paper §8, thesis §6.3).
//!
//! There are two kinds: one for each node that forwards requests, and one for each client that numbers its writes.
//! Field names appear in snapshots, so they must not change.

use std::collections::{BTreeMap, btree_map::Entry};

use serde::{Deserialize, Deserializer, Serialize, de::Error};

use super::operation::{OpOutcome, pairs};
use crate::{
    NumberedWrite, RegisterAnswer,
    raft::identity::{Incarnation, RequestKey},
};

/// The maximum number of client sessions that keep their last response.
const MAX_CLIENT_SESSIONS: usize = 10_000;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Sessions {
    /// By node: the session of its latest incarnation that has written.
    #[serde(rename = "sessions", deserialize_with = "by_node")]
    nodes: BTreeMap<u32, Session>,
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
    #[serde(skip)]
    eviction_order: EvictionOrder,
}

/// The clients as of some time, the oldest last, each with its `after` then. It is a cache, and no part of the state.
#[derive(Clone, Debug, Default)]
struct EvictionOrder(Vec<(u64, String)>);

impl PartialEq for EvictionOrder {
    fn eq(&self, _: &Self) -> bool {
        true
    }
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
    answers: BTreeMap<u64, OpOutcome>,
}

/// Within a flattened struct, serde does not parse the keys of a JSON object as numbers.
fn by_node<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<u32, Session>, D::Error> {
    let sessions = BTreeMap::<String, Session>::deserialize(deserializer)?.into_iter();
    sessions
        .map(|(node, session)| Ok((node.parse().map_err(D::Error::custom)?, session)))
        .collect()
}

impl Sessions {
    pub(super) fn size(&self) -> usize {
        self.clients.len() + self.evicted.len()
    }

    /// The sessions of clients alone, for a region that is split off. A node retries a request only in the same region.
    pub(super) fn client_sessions(&self) -> Self {
        Self {
            clients: self.clients.clone(),
            evicted: self.evicted.clone(),
            numbered: self.numbered,
            ..Self::default()
        }
    }

    /// Fails for a duplicate request, with its response if somebody may await it.
    pub(super) fn admit(&mut self, request: &RequestKey) -> Result<(), Option<OpOutcome>> {
        let session = self.nodes.entry(request.node).or_default();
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
            return Err(None);
        }
        session
            .answers
            .get(&request.id)
            .map_or(Ok(()), |response| Err(Some(response.clone())))
    }

    /// Records the response to an admitted request, and drops those before `oldest`.
    pub(super) fn complete(&mut self, request: &RequestKey, oldest: u64, response: OpOutcome) {
        let session = self.nodes.entry(request.node).or_default();
        session.oldest = session.oldest.max(oldest);
        while let Some(first) = session
            .answers
            .first_entry()
            .filter(|first| *first.key() < session.oldest)
        {
            first.remove();
        }
        session.answers.insert(request.id, response);
    }

    /// The response to a client's write if it is a retry, which must not be applied again.
    pub(super) fn earlier_response(&self, write: &NumberedWrite) -> Option<RegisterAnswer> {
        match self.clients.get(&write.client) {
            Some(last) if last.number == write.number => Some(last.answer.clone()),
            // The client has moved on and awaits no response.
            Some(last) if last.number > write.number => Some(RegisterAnswer::Unknown),
            _ => (self.evicted.get(&write.client) >= Some(&write.number))
                .then_some(RegisterAnswer::Unknown),
        }
    }

    /// Records the response to a client's write, and evicts the oldest one if there are too many.
    pub(super) fn remember(&mut self, write: &NumberedWrite, answer: RegisterAnswer) {
        self.evicted.remove(&write.client);
        let last = LastWrite {
            number: write.number,
            answer,
            after: self.numbered,
        };
        self.numbered += 1;
        self.clients.insert(write.client.clone(), last);
        while self.clients.len() > MAX_CLIENT_SESSIONS {
            self.try_eviction();
        }
    }

    /// Evicts the next client in the order, unless it has written again. Amortized O(log clients).
    fn try_eviction(&mut self) {
        let order = &mut self.eviction_order.0;
        if order.is_empty() {
            let clients = self.clients.iter();
            order.extend(clients.map(|(client, last)| (last.after, client.clone())));
            order.sort_unstable_by(|one, other| other.cmp(one));
        }
        if let Some((after, client)) = order.pop()
            && let Entry::Occupied(session) = self.clients.entry(client)
            && session.get().after == after
        {
            let (client, last) = session.remove_entry();
            self.evicted.insert(client, last.number);
        }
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Key, RegisterAct,
        raft::{
            StateMachine,
            configuration::Members,
            state::{Applying, Command},
        },
        regions::operation::{Op, Order},
        regions::{RoutedOperation, State},
        safeguards::Safeguards,
    };

    fn applied(state: &mut State, command: &Command<RoutedOperation>) -> Option<RegisterAnswer> {
        let entry = Applying {
            index: 1,
            members: &Members::default(),
            safeguards: Safeguards { omitted: None },
        };
        state.apply(command, entry).map(OpOutcome::into_register)
    }

    fn x(state: &State) -> u64 {
        state.value(&Key::from("x")).unwrap().as_u64().unwrap()
    }

    fn write(starts: u64, id: u64, oldest: u64, value: u64) -> Command<RoutedOperation> {
        Command::Act {
            request: RequestKey {
                node: 0,
                life: Incarnation { disk: 0, starts },
                id,
            },
            oldest,
            key: "x".into(),
            act: RoutedOperation {
                epoch: 0,
                op: Op::Register(RegisterAct::Write(value.into())),
                order: Order::Local,
            },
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
            let response = applied(&mut state, &command);
            (response, x(&state))
        };
        let done = Some(RegisterAnswer::Done);
        assert_eq!(value_after(0, 1, 10), (done.clone(), 10));
        assert_eq!(value_after(1, 2, 20), (done.clone(), 20));
        assert_eq!(value_after(2, 2, 99), (done, 20), "a retry");
        let late = Some(RegisterAnswer::Unknown);
        assert_eq!(value_after(1, 1, 99), (late, 20), "late");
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
            let response = applied(state, &command).unwrap();
            (response, x(state))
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
        let mut value_after = |command: &Command<RoutedOperation>| {
            let response = applied(&mut state, command);
            (response.is_some(), x(&state))
        };
        assert_eq!(value_after(&write(1, 1, 1, 10)), (true, 10));
        assert_eq!(value_after(&write(1, 2, 1, 20)), (true, 20));
        assert_eq!(value_after(&write(1, 1, 1, 10)), (true, 20), "a duplicate");
        assert_eq!(value_after(&write(1, 4, 4, 40)), (true, 40));
        assert_eq!(value_after(&write(1, 3, 1, 30)), (false, 40), "timed out");
        assert_eq!(
            value_after(&write(2, 1, 1, 50)),
            (true, 50),
            "a new incarnation"
        );
        assert_eq!(
            value_after(&write(1, 9, 1, 60)),
            (false, 50),
            "an old incarnation"
        );
        let mut other_disk = |disk: u64, id: u64, value: u64| {
            let mut command = write(2, id, 1, value);
            if let Command::Act { request, .. } = &mut command {
                request.life.disk = disk;
            }
            value_after(&command)
        };
        assert_eq!(other_disk(7, 1, 70), (true, 70), "a new disk");
        assert_eq!(other_disk(3, 1, 30), (true, 30), "one with a lower number");
        assert_eq!(
            other_disk(7, 1, 70),
            (true, 30),
            "a duplicate from the one before"
        );
        assert_eq!(other_disk(0, 1, 50), (true, 30), "and from the first");
        assert_eq!(other_disk(3, 2, 31), (true, 31));
        let text = serde_json::to_string(&state).unwrap();
        assert_eq!(serde_json::from_str::<State>(&text).unwrap(), state);
    }
}
