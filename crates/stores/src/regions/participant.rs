//! A region's part in commits: validation, locks, and the records of decided transactions.
//!
//! A transaction within one region is validated and written by one log entry. Any other first *prewrites* each of its
//! regions, which validates and locks its keys there. It is decided by one entry in the region of its *primary* key:
//! the first commit or abort wins. Every lock names the primary, so anyone can ask for the decision and *resolve* it.
//!
//! A region records each decision that it learns. So a late or repeated prewrite gets the decision and locks nothing.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sibcheck_base::sorting::Gather as _;

use super::{
    api::{Decision, Mode, MvccValue},
    mvcc::{LATEST, Mvcc},
    operation::{Mutation, OpOutcome, Prewrite, TransactionId, pairs},
    routing::position,
};
use crate::{
    Key,
    safeguards::{Safeguard, Safeguards},
};

/// It excludes other writers and commits from a key until its transaction is resolved.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Lock {
    transaction: TransactionId,
    primary: Key,
    /// `None` if the transaction only read the key.
    write: Option<MvccValue>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Record {
    decision: Decision,
    /// The primary key, while other regions may have locks that need this commit record. It then outlives the safe point.
    needed_at: Option<Key>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Participant {
    #[serde(with = "pairs")]
    locks: BTreeMap<Key, Lock>,
    #[serde(with = "pairs")]
    records: BTreeMap<TransactionId, Record>,
}

impl Lock {
    fn outcome(&self, key: &Key) -> OpOutcome {
        OpOutcome::Locked {
            key: key.clone(),
            transaction: self.transaction,
            primary: self.primary.clone(),
        }
    }
}

impl Participant {
    pub(super) fn locks(&self) -> usize {
        self.locks.len()
    }

    pub(super) fn size(&self) -> usize {
        self.locks.len() + self.records.len()
    }

    /// Fails if a transaction may have committed a write of the key by `timestamp`. One that started later commits later.
    pub(super) fn check_read(&self, key: &Key, timestamp: u64) -> Result<(), OpOutcome> {
        let lock = self
            .locks
            .get(key)
            .filter(|lock| lock.write.is_some() && lock.transaction.start <= timestamp);
        lock.map_or(Ok(()), |lock| Err(lock.outcome(key)))
    }

    /// Fails if the key is locked.
    pub(super) fn check_write(&self, key: &Key) -> Result<(), OpOutcome> {
        self.locks
            .get(key)
            .map_or(Ok(()), |lock| Err(lock.outcome(key)))
    }

    /// Fails with the decision if the transaction has one.
    fn check_undecided(&self, transaction: TransactionId) -> Result<(), OpOutcome> {
        let record = self.records.get(&transaction);
        record.map_or(Ok(()), |record| {
            Err(OpOutcome::Decided(record.decision.clone()))
        })
    }

    /// Whether any commit of the transaction with this start timestamp is decided.
    pub(super) fn has_ended(&self, start: u64) -> bool {
        let id = |digest| TransactionId { start, digest };
        self.records.range(id(0)..=id(u64::MAX)).next().is_some()
    }

    /// Validates a transaction's keys in this region, and commits or locks them.
    pub(super) fn prewrite(
        &mut self,
        mvcc: &mut Mvcc,
        prewrite: &Prewrite,
        safeguards: Safeguards,
    ) -> Result<OpOutcome, OpOutcome> {
        let Prewrite {
            transaction,
            primary,
            mutations,
            ..
        } = prewrite;
        self.check_undecided(*transaction)?;
        let is_other_commit = |lock: &Lock| {
            lock.transaction.start == transaction.start && lock.transaction != *transaction
        };
        if self.has_ended(transaction.start) || self.locks.values().any(is_other_commit) {
            return Err(OpOutcome::OtherCommit);
        }
        if transaction.start < mvcc.oldest_start() {
            return Err(OpOutcome::TooOld(mvcc.oldest_start()));
        }
        for Mutation { key, .. } in mutations {
            if self
                .locks
                .get(key)
                .is_some_and(|lock| lock.transaction != *transaction)
            {
                self.check_write(key)?;
            }
        }
        mvcc.observe(transaction.start);
        let conflict = mutations
            .iter()
            .find(|mutation| conflicts(mvcc, prewrite, mutation, safeguards));
        let conflict = conflict.map(|mutation| mutation.key.clone());
        if let Some(timestamp) = prewrite.one_phase_after {
            mvcc.observe(timestamp);
            let decision = if conflict.is_some() {
                Decision::Aborted { conflict }
            } else {
                for Mutation { key, write, .. } in mutations {
                    if let Some(value) = write {
                        mvcc.write(key, value.clone());
                    }
                }
                Decision::Committed {
                    timestamp: mvcc.local_timestamp(),
                    version: mvcc.latest(primary).1,
                }
            };
            return Ok(self.record(*transaction, decision, None));
        }
        if let Some(key) = conflict {
            return Err(OpOutcome::Conflict(key));
        }
        for Mutation { key, write, .. } in mutations {
            let lock = Lock {
                transaction: *transaction,
                primary: primary.clone(),
                write: write.clone(),
            };
            self.locks.insert(key.clone(), lock);
        }
        let values = mutations
            .iter()
            .map(|mutation| mvcc.get(&mutation.key, LATEST).value);
        Ok(OpOutcome::Prewritten(values.collect()))
    }

    /// Commits at the primary key. This is the moment at which the whole transaction commits.
    pub(super) fn commit(
        &mut self,
        mvcc: &mut Mvcc,
        (transaction, primary): (TransactionId, &Key),
        timestamp: u64,
    ) -> Result<OpOutcome, OpOutcome> {
        self.check_undecided(transaction)?;
        if self
            .locks
            .get(primary)
            .is_none_or(|lock| lock.transaction != transaction)
        {
            // It was decided, and the record was collected.
            return Err(OpOutcome::TooOld(mvcc.oldest_start()));
        }
        self.release(mvcc, transaction, Some(timestamp));
        let version = mvcc.latest(primary).1;
        Ok(self.record(
            transaction,
            Decision::Committed { timestamp, version },
            Some(primary.clone()),
        ))
    }

    /// Aborts at the primary key, unless the transaction is decided.
    pub(super) fn abort(
        &mut self,
        mvcc: &mut Mvcc,
        transaction: TransactionId,
        conflict: Option<Key>,
    ) -> Result<OpOutcome, OpOutcome> {
        self.check_undecided(transaction)?;
        mvcc.observe(transaction.start);
        if !self.release(mvcc, transaction, None) && transaction.start < mvcc.oldest_start() {
            // It may have committed, but then none of its locks is left anywhere.
            return Err(OpOutcome::TooOld(mvcc.oldest_start()));
        }
        Ok(self.record(transaction, Decision::Aborted { conflict }, None))
    }

    /// Carries out a decision for the transaction's locks in this region.
    pub(super) fn resolve(
        &mut self,
        mvcc: &mut Mvcc,
        transaction: TransactionId,
        decision: &Decision,
    ) {
        let timestamp = match decision {
            Decision::Committed { timestamp, .. } => Some(*timestamp),
            Decision::Aborted { .. } => None,
        };
        if self.release(mvcc, transaction, timestamp) {
            self.record(transaction, decision.clone(), None);
        }
    }

    /// Removes a transaction's locks, and writes their values if it has a commit timestamp. Returns whether it had any. O(locks).
    fn release(
        &mut self,
        mvcc: &mut Mvcc,
        transaction: TransactionId,
        timestamp: Option<u64>,
    ) -> bool {
        let before = self.locks.len();
        for (key, lock) in self
            .locks
            .extract_if(.., |_, lock| lock.transaction == transaction)
        {
            mvcc.observe(timestamp.unwrap_or(0));
            if let Some((timestamp, value)) = timestamp.zip(lock.write) {
                mvcc.insert(&key, timestamp, value);
            }
        }
        self.locks.len() < before
    }

    fn record(
        &mut self,
        transaction: TransactionId,
        decision: Decision,
        needed_at: Option<Key>,
    ) -> OpOutcome {
        let record = self.records.entry(transaction).or_insert(Record {
            decision,
            needed_at,
        });
        OpOutcome::Decided(record.decision.clone())
    }

    pub(super) fn complete(&mut self, transaction: TransactionId) {
        self.records
            .entry(transaction)
            .and_modify(|record| record.needed_at = None);
    }

    pub(super) fn collect(&mut self, safe_point: u64) {
        self.records.retain(|transaction, record| {
            record.needed_at.is_some() || transaction.start >= safe_point
        });
    }

    /// Moves the locks from a position on to a participant of their own. Both keep all records.
    pub(super) fn split_off(&mut self, start: &str) -> Self {
        let is_right = |key: &Key| *position(key) >= *start;
        let mut records = self.records.clone();
        for (left, right) in self.records.values_mut().zip(records.values_mut()) {
            right.needed_at = left.needed_at.take_if(|primary| is_right(primary));
        }
        Self {
            locks: self.locks.extract_if(.., |key, _| is_right(key)).gather(),
            records,
        }
    }
}

/// Whether a key has changed in a way that forbids the commit.
fn conflicts(
    mvcc: &Mvcc,
    prewrite: &Prewrite,
    mutation: &Mutation,
    safeguards: Safeguards,
) -> bool {
    let (timestamp, _) = mvcc.latest(&mutation.key);
    let is_written = mutation.write.is_some();
    match prewrite.mode {
        Mode::Optimistic => {
            mutation
                .read
                .is_some_and(|read| !mvcc.is_latest(&mutation.key, read))
                && (is_written || safeguards.has(Safeguard::ValidateReads))
        }
        Mode::Snapshot => {
            is_written
                && timestamp > prewrite.transaction.start
                && safeguards.has(Safeguard::FirstCommitterWins)
        }
    }
}
