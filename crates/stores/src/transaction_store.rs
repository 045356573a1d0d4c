//! A transactional store on one node that gives one isolation level and no more: a control for the checker of transactions.
//!
//! A transaction executes one micro-operation for each tick of a timer, so that transactions interleave. Its writes are
//! buffered, and installed together at its commit. A write locks its key until then; whoever finds a key locked aborts.
//!
//! | level | a read returns | also aborts |
//! | --- | --- | --- |
//! | read committed | the latest committed versions | |
//! | snapshot isolation | the versions of the transaction's start | a write of a key that was committed since the start |
//! | serializable | the same | and a commit of writes if a key that it read was |

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use sibcheck_base::time::Nanos;

use crate::{Effect, EffectsOf, Isolation, Key, RequestId, Setting, Store, StoreNode};

/// How long a micro-operation takes.
const TICK: Nanos = Nanos::from_micros(300);

/// A micro-operation: a key, and the value to write or `None` for a read.
pub type TransactionMicroOp = (Key, Option<Json>);

/// For each micro-operation, all values that its key had in the transaction's view, the latest last. `None` after an abort.
pub type TransactionResponse = Option<Vec<Vec<Json>>>;

/// A transaction in progress.
#[derive(Debug)]
struct OpenTransaction {
    id: RequestId,
    steps: Vec<TransactionMicroOp>,
    /// The timestamp of the last commit before it began.
    snapshot: u64,
    writes: Vec<(Key, Json)>,
    results: Vec<Vec<Json>>,
}

/// The only node of such a store.
#[derive(Debug)]
pub struct TransactionStore {
    isolation: Isolation,
    /// The values of each key, each with its commit timestamp.
    versions: BTreeMap<Key, Vec<(u64, Json)>>,
    last_commit: u64,
    locked: BTreeSet<Key>,
    /// By the number of their timer.
    running: BTreeMap<u32, OpenTransaction>,
    next_timer: u32,
}

impl TransactionStore {
    fn install(&mut self, timestamp: u64, writes: Vec<(Key, Json)>) {
        self.last_commit = timestamp;
        for (key, value) in writes {
            self.versions
                .entry(key)
                .or_default()
                .push((timestamp, value));
        }
    }

    fn has_changed(&self, key: &Key, since: u64) -> bool {
        self.versions
            .get(key)
            .and_then(|versions| versions.last())
            .is_some_and(|(timestamp, _)| *timestamp > since)
    }

    /// Executes the next micro-operation. Returns false if the transaction has to abort.
    fn execute(&mut self, transaction: &mut OpenTransaction) -> bool {
        let Some((key, value)) = transaction.steps.get(transaction.results.len()).cloned() else {
            return true;
        };
        let snapshot = if self.isolation == Isolation::ReadCommitted {
            self.last_commit
        } else {
            transaction.snapshot
        };
        if let Some(value) = value {
            let holds_lock = transaction
                .writes
                .iter()
                .any(|(written, _)| *written == key);
            if self.has_changed(&key, snapshot) || !holds_lock && !self.locked.insert(key.clone()) {
                return false;
            }
            transaction.writes.push((key.clone(), value));
        }
        let versions = self.versions.get(&key).into_iter().flatten();
        let committed = versions
            .filter(|(timestamp, _)| *timestamp <= snapshot)
            .map(|(_, value)| value);
        let own = transaction
            .writes
            .iter()
            .filter(|(written, _)| *written == key)
            .map(|(_, value)| value);
        transaction
            .results
            .push(committed.chain(own).cloned().collect());
        true
    }

    /// Commits a transaction that has executed all its micro-operations and passes validation, or else aborts it.
    fn finish(&mut self, transaction: OpenTransaction, effects: &mut EffectsOf<Self>) {
        let OpenTransaction {
            id,
            steps,
            snapshot,
            writes,
            results,
        } = transaction;
        for (key, _) in &writes {
            self.locked.remove(key);
        }
        let is_validated = self.isolation == Isolation::Serializable && !writes.is_empty();
        if results.len() < steps.len()
            || is_validated && steps.iter().any(|(key, _)| self.has_changed(key, snapshot))
        {
            return effects.push(Effect::Reply(id, None));
        }
        if !writes.is_empty() {
            effects.extend([
                Effect::Persist(self.last_commit + 1, writes.clone()),
                Effect::Sync,
            ]);
            self.install(self.last_commit + 1, writes);
        }
        effects.push(Effect::Reply(id, Some(results)));
    }
}

impl StoreNode for TransactionStore {
    type Request = Vec<TransactionMicroOp>;
    type Answer = TransactionResponse;
    type Message = ();
    /// A commit timestamp.
    type Place = u64;
    type Record = Vec<(Key, Json)>;

    fn build(store: Store, setting: Setting) -> Self {
        Self {
            isolation: store.isolation().unwrap_or(Isolation::Serializable),
            ..Self::create(setting)
        }
    }

    fn create(_: Setting) -> Self {
        Self {
            isolation: Isolation::Serializable,
            versions: BTreeMap::new(),
            last_commit: 0,
            locked: BTreeSet::new(),
            running: BTreeMap::new(),
            next_timer: 0,
        }
    }

    fn start(
        &mut self,
        found: &mut dyn Iterator<Item = (u64, Self::Record)>,
        _: &mut EffectsOf<Self>,
    ) {
        found.for_each(|(timestamp, writes)| self.install(timestamp, writes));
    }

    fn request(
        &mut self,
        id: RequestId,
        steps: Vec<TransactionMicroOp>,
        _: &mut dyn FnMut() -> u64,
        effects: &mut EffectsOf<Self>,
    ) {
        self.next_timer += 1;
        let transaction = OpenTransaction {
            id,
            steps,
            snapshot: self.last_commit,
            writes: Vec::new(),
            results: Vec::new(),
        };
        self.running.insert(self.next_timer, transaction);
        effects.push(Effect::SetTimer(TICK, self.next_timer));
    }

    fn message(&mut self, _: u32, (): &(), _: &mut EffectsOf<Self>) {}

    fn timer(&mut self, timer: u32, effects: &mut EffectsOf<Self>) {
        let Some(mut transaction) = self.running.remove(&timer) else {
            return;
        };
        if self.execute(&mut transaction) && transaction.results.len() < transaction.steps.len() {
            self.running.insert(timer, transaction);
            effects.push(Effect::SetTimer(TICK, timer));
        } else {
            self.finish(transaction, effects);
        }
    }
}
