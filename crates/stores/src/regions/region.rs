//! A region's state machine. Field names appear in snapshots, so they must not change.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value as Json;

use super::{
    api::{Decision, MvccValue, RegionStatus, Version},
    mvcc::{LATEST, Mvcc, SPARED},
    operation::{Op, OpOutcome, OracleOp, Order, RoutedOperation},
    oracle::Oracle,
    ordering::Intents,
    participant::Participant,
    routing::{Descriptor, position},
    sessions::Sessions,
};
use crate::{
    Key, NumberedWrite, RegisterAct, RegisterAnswer,
    raft::{
        FIRST_GROUP, GroupId, StateMachine,
        identity::Position,
        log::Snapshot,
        state::{Applying, Command},
    },
    safeguards::{Safeguard, Safeguards},
};

/// A region after some log entry. It depends only on the entries.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    pub(super) descriptor: Descriptor,
    #[serde(rename = "registers", deserialize_with = "versions_or_registers")]
    pub(super) mvcc: Mvcc,
    participant: Participant,
    intents: Intents,
    /// Used only in the first region.
    oracle: Oracle,
    /// The initial snapshots of the regions that were split off. Each stays until a majority of its group has it, since
    /// a node that gets a snapshot of this region never applies the split.
    pub(super) children: Vec<Snapshot<Self>>,
    /// The latest timestamp at the last automatic garbage collection. So a transaction has a whole interval to finish.
    next_safe_point: u64,
    #[serde(flatten)]
    sessions: Sessions,
}

/// Also reads the plain values of snapshots from before there were versions.
fn versions_or_registers<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Mvcc, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum SnapshotData {
        Registers(Vec<(Key, Json)>),
        Versions(Mvcc),
    }
    Ok(match SnapshotData::deserialize(deserializer)? {
        SnapshotData::Registers(registers) => registers.into_iter().collect(),
        SnapshotData::Versions(mvcc) => mvcc,
    })
}

impl StateMachine for State {
    type Operation = RoutedOperation;
    type Response = OpOutcome;

    fn apply(
        &mut self,
        command: &Command<RoutedOperation>,
        entry: Applying<'_>,
    ) -> Option<OpOutcome> {
        let Command::Act {
            request,
            oldest,
            key,
            act,
            numbered,
        } = command
        else {
            if *command == Command::Nothing && !entry.safeguards.has(Safeguard::ReplicatedOracle) {
                self.oracle.fall_back();
            }
            return None;
        };
        if let Err(duplicate) = self.sessions.admit(request) {
            return duplicate;
        }
        self.mvcc.is_ordered = act.order != Order::Legacy;
        self.intents.expire(entry.index);
        self.mvcc.growth += usize::from(!matches!(act.op, Op::Unversioned(_)));
        if self.mvcc.is_collection_due() {
            self.collect_automatically(entry.safeguards);
        }
        let (Ok(outcome) | Err(outcome)) = self.execute(key, act, numbered.as_ref(), entry);
        self.sessions.complete(request, *oldest, outcome.clone());
        Some(outcome)
    }

    fn is_query(operation: &RoutedOperation) -> bool {
        operation.op.is_read() && !matches!(operation.order, Order::After { .. })
    }

    fn query(&self, key: &Key, operation: &RoutedOperation, safeguards: Safeguards) -> OpOutcome {
        let checked = self
            .check_epoch(operation, safeguards)
            .and_then(|()| self.check_order(key, operation));
        let (Ok(outcome) | Err(outcome)) = checked.and_then(|()| self.read(key, &operation.op));
        outcome
    }

    fn timed_out(was_forwarded: bool) -> OpOutcome {
        OpOutcome::Register(if was_forwarded {
            RegisterAnswer::Unknown
        } else {
            RegisterAnswer::Unavailable
        })
    }

    fn size(&self) -> usize {
        let children = self.children.iter().map(|child| child.state.size());
        self.mvcc.size()
            + self.participant.size()
            + self.oracle.size()
            + self.sessions.size()
            + children.sum::<usize>()
    }

    fn blind_response(operation: &RoutedOperation) -> Option<OpOutcome> {
        matches!(
            operation.op,
            Op::Register(RegisterAct::Write(_) | RegisterAct::Delete)
        )
        .then_some(OpOutcome::DONE)
    }

    fn clear_sessions(&mut self) {
        self.sessions = Sessions::default();
    }
}

fn check_timestamp(timestamp: u64, safe_point: u64) -> Result<(), OpOutcome> {
    if timestamp < safe_point {
        return Err(OpOutcome::TooOld(safe_point));
    }
    Ok(())
}

/// Operations return `Err` if they are refused.
impl State {
    /// The first region with these registers, which no client has written.
    pub(super) fn with_registers(registers: BTreeMap<Key, Json>) -> Self {
        Self {
            mvcc: registers.into_iter().collect(),
            ..Self::default()
        }
    }

    /// Whether it holds no value, and neither a timestamp nor a region was ever handed out.
    pub(super) fn is_unused(&self) -> bool {
        self.mvcc.bytes() == 0 && self.oracle == Oracle::default()
    }

    /// The latest value of a key.
    pub(crate) fn value(&self, key: &Key) -> Option<&Json> {
        self.mvcc.value(key)
    }

    pub(super) fn status(&self, leader: Option<u32>) -> RegionStatus {
        RegionStatus {
            descriptor: self.descriptor.clone(),
            leader,
            bytes: self.mvcc.bytes(),
            locks: self.participant.locks(),
        }
    }

    fn check_epoch(
        &self,
        operation: &RoutedOperation,
        safeguards: Safeguards,
    ) -> Result<(), OpOutcome> {
        let is_checked = match operation.op {
            Op::Oracle(_) | Op::Describe | Op::Split(_) | Op::ForgetChild(_) | Op::Intend(_) => {
                false
            }
            Op::Register(RegisterAct::Write(_)) => safeguards.has(Safeguard::EpochCheck),
            _ => true,
        };
        if is_checked && operation.epoch != self.descriptor.epoch {
            return Err(OpOutcome::StaleEpoch);
        }
        Ok(())
    }

    /// Fails if a write that is yet to be applied could get a timestamp at which the operation reads.
    fn check_order(
        &self,
        key: &Key,
        RoutedOperation { op, order, .. }: &RoutedOperation,
    ) -> Result<(), OpOutcome> {
        let is_unordered = *order == Order::Local
            && match *op {
                Op::Get(timestamp) => timestamp != LATEST && timestamp > self.mvcc.max_timestamp(),
                _ => {
                    op.is_one_phase() && op.accesses(key).any(|(key, _)| self.intents.contains(key))
                }
            };
        if is_unordered {
            Err(OpOutcome::NeedsTimestamp)
        } else {
            Ok(())
        }
    }

    /// Moves the region's timestamp to where a logged operation takes effect.
    fn advance(
        &mut self,
        key: &Key,
        RoutedOperation { op, order, .. }: &RoutedOperation,
    ) -> Result<(), OpOutcome> {
        if let Order::After { timestamp, intent } = *order {
            self.mvcc.observe(timestamp);
            if intent.is_some_and(|intent| !self.intents.remove(intent)) {
                return Err(OpOutcome::NeedsTimestamp);
            }
        }
        // Writes of the first region share a timestamp until a key is written again, here or after a split.
        let needs_next = || match op {
            Op::Prewrite(prewrite) if self.participant.has_ended(prewrite.transaction.start) => {
                false
            }
            Op::Split(_) => {
                self.descriptor.can_split_at(key) && self.mvcc.is_any_open(&position(key))
            }
            _ => op
                .accesses(key)
                .any(|(key, is_written)| is_written && self.mvcc.is_open(key)),
        };
        if self.mvcc.is_ordered && self.descriptor.id == FIRST_GROUP && needs_next() {
            self.oracle.apply(OracleOp::Timestamp);
            self.mvcc.observe(self.oracle.last());
        }
        Ok(())
    }

    fn read(&self, key: &Key, op: &Op) -> Result<OpOutcome, OpOutcome> {
        Ok(match *op {
            Op::Get(timestamp) => {
                check_timestamp(timestamp, self.mvcc.safe_point(key))?;
                self.participant.check_read(key, timestamp)?;
                OpOutcome::Version(self.mvcc.get(key, timestamp))
            }
            Op::Oracle(OracleOp::LookUp(start)) => {
                check_timestamp(start, self.mvcc.oldest_start())?;
                self.oracle.look_up(start)
            }
            Op::Describe => OpOutcome::Region(self.status(None)),
            _ => {
                self.participant.check_read(key, LATEST)?;
                OpOutcome::Register(RegisterAnswer::Value(self.value(key).cloned()))
            }
        })
    }

    fn execute(
        &mut self,
        key: &Key,
        operation: &RoutedOperation,
        numbered: Option<&NumberedWrite>,
        entry: Applying<'_>,
    ) -> Result<OpOutcome, OpOutcome> {
        self.advance(key, operation)?;
        self.check_epoch(operation, entry.safeguards)?;
        self.check_order(key, operation)?;
        if let (Op::Get(timestamp), Order::After { .. }) = (&operation.op, operation.order) {
            return self.read(key, &Op::Get(self.mvcc.max_timestamp().min(*timestamp)));
        }
        if operation.op.is_read() {
            return self.read(key, &operation.op);
        }
        let Self {
            mvcc, participant, ..
        } = self;
        if let Some(earlier) = numbered.and_then(|write| self.sessions.earlier_response(write)) {
            if let Op::Commit { transaction, .. } = operation.op {
                participant.abort(mvcc, transaction, None)?;
            }
            return Err(OpOutcome::Register(earlier));
        }
        match &operation.op {
            Op::Register(act) | Op::Unversioned(act) => {
                self.check_register(key, act)?;
                let answer = match operation.op {
                    Op::Unversioned(_) => self.mvcc.execute_unversioned(key, act, entry.index),
                    _ => self.mvcc.execute(key, act, entry.index),
                };
                numbered.inspect(|write| self.sessions.remember(write, answer.clone()));
                return Ok(OpOutcome::Register(answer));
            }
            Op::GetSnapshot(timestamp) => {
                mvcc.observe(*timestamp);
                let is_snapshot = entry.safeguards.has(Safeguard::SnapshotReads);
                return self.read(key, &Op::Get(if is_snapshot { *timestamp } else { LATEST }));
            }
            Op::Put(timestamp, value) => return self.put(key, *timestamp, value),
            Op::Intend(keys) => {
                self.intents.add(entry.index, keys.clone());
                return Ok(OpOutcome::Number(entry.index));
            }
            Op::Increment => {
                participant.check_write(key)?;
                let count = mvcc.value(key).and_then(Json::as_i64).unwrap_or(0);
                mvcc.write(key, MvccValue::Present(count.wrapping_add(1).into()));
            }
            Op::Prewrite(prewrite) => {
                return participant.prewrite(mvcc, prewrite, entry.safeguards);
            }
            Op::Commit {
                transaction,
                timestamp,
                results,
                prewritten_at,
            } => {
                let outcome = participant.commit(mvcc, (*transaction, key), *timestamp)?;
                if let (Some(write), OpOutcome::Decided(Decision::Committed { .. })) =
                    (numbered, &outcome)
                {
                    self.sessions.remember(
                        write,
                        RegisterAnswer::Each {
                            index: entry.index.max(*prewritten_at),
                            answers: results.clone(),
                        },
                    );
                }
                return Ok(outcome);
            }
            Op::Abort {
                transaction,
                conflict,
            } => return participant.abort(mvcc, *transaction, conflict.clone()),
            Op::Resolve(transaction, decision) => participant.resolve(mvcc, *transaction, decision),
            Op::Complete(transaction) => participant.complete(*transaction),
            Op::Collect(safe_point) => self.collect(*safe_point, entry.safeguards),
            Op::Split(id) => {
                let before = self.status(None);
                if self.descriptor.can_split_at(key) {
                    self.split(key, *id, entry);
                }
                return Ok(OpOutcome::Region(before));
            }
            Op::ForgetChild(id) => self
                .children
                .retain(|child| child.state.descriptor.id != *id),
            Op::Oracle(op) => {
                let outcome = self.oracle.apply(*op);
                mvcc.observe(self.oracle.last());
                return Ok(outcome);
            }
            Op::Get(_) | Op::Describe => {}
        }
        Ok(OpOutcome::DONE)
    }

    /// Fails unless all keys of an operation are in this region and free.
    fn check_register(&self, key: &Key, act: &RegisterAct) -> Result<(), OpOutcome> {
        match act {
            RegisterAct::Read => self.participant.check_read(key, LATEST),
            RegisterAct::Transaction(parts)
                if !parts.iter().all(|(key, _)| self.descriptor.contains(key)) =>
            {
                Err(OpOutcome::CrossRegion)
            }
            RegisterAct::Transaction(parts) => parts
                .iter()
                .try_for_each(|(key, part)| self.check_register(key, part)),
            _ => self.participant.check_write(key),
        }
    }

    fn put(
        &mut self,
        key: &Key,
        timestamp: u64,
        value: &MvccValue,
    ) -> Result<OpOutcome, OpOutcome> {
        check_timestamp(timestamp, self.mvcc.safe_point(key))?;
        self.participant.check_write(key)?;
        let found = self.mvcc.get(key, timestamp);
        let number = if !self.mvcc.has_version(key, timestamp) {
            self.mvcc.observe(timestamp);
            self.mvcc.insert(key, timestamp, value.clone())
        } else if found.value == *value {
            found.number
        } else {
            return Err(OpOutcome::Conflict(key.clone()));
        };
        Ok(OpOutcome::Version(Version {
            timestamp,
            number,
            ..Version::default()
        }))
    }

    fn collect_automatically(&mut self, safeguards: Safeguards) {
        let safe_point = self.next_safe_point;
        if self.mvcc.is_ordered {
            self.mvcc.collect_busiest(safe_point);
            if self.participant.size() + self.oracle.size() > SPARED {
                self.mvcc.records_from = self.mvcc.records_from.max(safe_point);
                self.participant.collect(safe_point);
                self.oracle.collect(safe_point);
            }
        } else {
            self.collect(safe_point, safeguards);
        }
        (self.mvcc.growth, self.next_safe_point) = (0, self.mvcc.max_timestamp());
    }

    fn collect(&mut self, safe_point: u64, safeguards: Safeguards) {
        self.mvcc.collect(safe_point);
        if safeguards.has(Safeguard::SafePoint) {
            self.mvcc.raise_safe_point(safe_point);
            self.participant.collect(safe_point);
            self.oracle.collect(safe_point);
        }
    }

    /// Moves the keys from `key` on into the initial snapshot of a new region. Its log continues from this entry's index,
    /// so that the indices of a key's writes keep growing.
    fn split(&mut self, key: &Key, id: GroupId, entry: Applying<'_>) {
        let start = position(key);
        let descriptor;
        [self.descriptor, descriptor] = self.descriptor.clone().halves(&start, id);
        let child = Self {
            descriptor,
            mvcc: self
                .mvcc
                .split_off(&start, !entry.safeguards.has(Safeguard::ExclusiveEnd)),
            participant: self.participant.split_off(&start),
            sessions: self.sessions.client_sessions(),
            ..Self::default()
        };
        self.children.push(Snapshot {
            last: Position {
                term: 0,
                index: entry.index,
            },
            state: Arc::new(child),
            members: entry.members.clone(),
        });
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::raft::configuration::Members;

    /// Nodes compact their logs at different entries.
    #[test]
    fn entries_and_snapshots_from_before_there_were_versions_give_the_same_state() {
        let acts = [
            ("x", json!({"write": 1})),
            ("y", json!({"write": 2})),
            (
                "x",
                json!({"transaction": [["x", {"write": 3}], ["y", "delete"]]}),
            ),
            ("x", json!("read")),
        ];
        let snapshots = [
            json!([]),
            json!([["x", 1]]),
            json!([["x", 1], ["y", 2]]),
            json!([["x", 3]]),
            json!([["x", 3]]),
        ];
        let states = snapshots.iter().enumerate().map(|(applied, registers)| {
            let mut state: State =
                serde_json::from_value(json!({"registers": registers, "sessions": {}})).unwrap();
            for (id, (key, act)) in (1..).zip(&acts).skip(applied) {
                let request = json!({"node": 0, "life": {"disk": 0, "starts": 1}, "id": id});
                let old: Command<RoutedOperation> = serde_json::from_value(
                    json!({"act": {"request": request, "oldest": id, "key": key, "act": act}}),
                )
                .unwrap();
                let replicated = serde_json::from_value(json!(old)).unwrap();
                let safeguards = Safeguards { omitted: None };
                state.apply(
                    &replicated,
                    Applying {
                        index: id,
                        members: &Members::default(),
                        safeguards,
                    },
                );
            }
            state.mvcc
        });
        let states: Vec<_> = states.collect();
        assert!(
            states.iter().all(|state| *state == states[0]),
            "{states:#?}"
        );
    }
}
