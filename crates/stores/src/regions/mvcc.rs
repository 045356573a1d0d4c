//! Multi-version storage: each key has a chain of versions in the order of their timestamps. A write adds a version and
//! a delete a tombstone, so a read in the past never conflicts with a write.
//!
//! Garbage collection discards what no read at the *safe point* or later can return. Reads below it are refused. An
//! automatic collection takes only from the keys with the most old versions, and raises only their safe points.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sibcheck_base::sorting::Gather as _;

use super::{
    api::{MvccValue, Version},
    operation::pairs,
    routing::position,
};
use crate::{Key, RegisterAct, RegisterAnswer};

/// The timestamp of a read of the latest version.
pub(super) const LATEST: u64 = u64::MAX;

/// The least [`Mvcc::growth`] between two automatic collections.
const COLLECTION_INTERVAL: usize = 8_192;

/// How many old versions, and how many records of transactions, an automatic collection leaves alone.
pub(super) const SPARED: usize = 1_024;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Chain {
    /// The number of the version that was added last.
    writes: u64,
    /// Never empty.
    versions: Vec<Version>,
    #[serde(default)]
    safe_point: u64,
}

impl Chain {
    /// The number of versions up to a timestamp.
    fn up_to(&self, timestamp: u64) -> usize {
        self.versions
            .partition_point(|version| version.timestamp <= timestamp)
    }

    /// The versions that no read at the safe point or later needs.
    fn garbage(&self, safe_point: u64) -> &[Version] {
        let overwritten = self.up_to(safe_point).saturating_sub(1);
        // A delete with a local timestamp is one above the safe point if the region has seen no later timestamp.
        let is_deleted = matches!(self.versions[overwritten..], [Version { value: MvccValue::Absent, timestamp, .. }] if timestamp <= safe_point + 1);
        &self.versions[..overwritten + usize::from(is_deleted)]
    }

    fn bytes(&self, key: &Key) -> usize {
        let latest = self.versions.last().and_then(|latest| latest.value.json());
        latest.map_or(0, |value| key.as_str().len() + bytes(value))
    }
}

/// About the length of a value's JSON text.
fn bytes(value: &Json) -> usize {
    match value {
        Json::String(text) => text.len() + 2,
        Json::Array(items) => 2 + items.iter().map(bytes).sum::<usize>(),
        Json::Object(fields) => {
            2 + fields
                .iter()
                .map(|(name, value)| name.len() + bytes(value))
                .sum::<usize>()
        }
        _ => 8,
    }
}

/// What a version counts towards a collection.
fn weight(value: &MvccValue) -> usize {
    1 + value.json().map_or(0, bytes) / 1_024
}

/// The versions of a region's keys.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Mvcc {
    #[serde(with = "pairs")]
    chains: BTreeMap<Key, Chain>,
    /// The greatest timestamp of the oracle that the region has seen.
    max_timestamp: u64,
    safe_point: u64,
    /// The safe point of keys without a chain.
    #[serde(default)]
    absent_safe_point: u64,
    /// The records of transactions that began before this timestamp were collected.
    #[serde(default)]
    pub(super) records_from: u64,
    /// Whether the latest entry has an order. Those of `Order::Legacy` come from old data folders.
    #[serde(default)]
    pub(super) is_ordered: bool,
    /// New chains continue from this version number. It is that of any tombstone that was collected, or greater, so
    /// that no number stands for two values of a key.
    absent_number: u64,
    /// The size of the keys and their latest values.
    bytes: usize,
    /// The number of versions in all chains.
    versions: usize,
    /// The operations and versions since the last collection, where each KiB of a value counts as one more.
    pub(super) growth: usize,
    /// The number of keys that had a value at the last collection.
    live_keys: usize,
}

impl FromIterator<(Key, Json)> for Mvcc {
    fn from_iter<I: IntoIterator<Item = (Key, Json)>>(registers: I) -> Self {
        let mut mvcc = Self::default();
        for (key, value) in registers {
            mvcc.write(&key, MvccValue::Present(value));
        }
        mvcc.growth = 0;
        mvcc
    }
}

impl Mvcc {
    /// Whether enough has been written for a collection, whose cost is then amortized.
    pub(super) fn is_collection_due(&self) -> bool {
        self.growth >= COLLECTION_INTERVAL.max(self.live_keys)
    }

    /// Its cost in a snapshot, in log entries. Every write adds a version, which costs far less than its entry.
    pub(super) fn size(&self) -> usize {
        if self.is_ordered {
            self.chains.len().max(self.versions / 4)
        } else {
            self.versions
        }
    }

    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn safe_point(&self, key: &Key) -> u64 {
        let own = self.chains.get(key).map(|chain| chain.safe_point);
        self.safe_point.max(own.unwrap_or(self.absent_safe_point))
    }

    /// The least start timestamp with which a transaction can still be validated.
    pub(super) fn oldest_start(&self) -> u64 {
        self.safe_point
            .max(self.absent_safe_point)
            .max(self.records_from)
    }

    pub(super) const fn max_timestamp(&self) -> u64 {
        self.max_timestamp
    }

    /// Makes all later calls of [`Self::write`] invisible at this timestamp.
    pub(super) fn observe(&mut self, timestamp: u64) {
        self.max_timestamp = self.max_timestamp.max(timestamp);
    }

    fn find(&self, key: &Key, timestamp: u64) -> Option<&Version> {
        let chain = self.chains.get(key)?;
        chain.versions[..chain.up_to(timestamp)].last()
    }

    /// The latest version of a key up to a timestamp. O(log keys + log versions).
    pub(super) fn get(&self, key: &Key, timestamp: u64) -> Version {
        let absent = || Version {
            number: if self.is_ordered {
                0
            } else {
                self.absent_number
            },
            ..Version::default()
        };
        self.find(key, timestamp).cloned().unwrap_or_else(absent)
    }

    pub(super) fn has_version(&self, key: &Key, timestamp: u64) -> bool {
        self.find(key, timestamp)
            .is_some_and(|version| version.timestamp == timestamp)
    }

    /// The timestamp and the number of a key's latest version.
    pub(super) fn latest(&self, key: &Key) -> (u64, u64) {
        self.find(key, LATEST)
            .map_or((0, self.absent_number), |latest| {
                (latest.timestamp, latest.number)
            })
    }

    /// Whether a version number is that of the key's latest version. A key without versions is read as number 0.
    pub(super) fn is_latest(&self, key: &Key, number: u64) -> bool {
        number == self.latest(key).1 || number == self.get(key, LATEST).number
    }

    /// Whether [`Self::write`] would replace the key's latest version.
    pub(super) fn is_open(&self, key: &Key) -> bool {
        self.latest(key).0 > self.max_timestamp
    }

    /// Whether that holds for any key from a position on. O(keys log keys).
    pub(super) fn is_any_open(&self, start: &str) -> bool {
        self.chains
            .keys()
            .any(|key| *position(key) >= *start && self.is_open(key))
    }

    pub(super) fn value(&self, key: &Key) -> Option<&Json> {
        self.find(key, LATEST)?.value.json()
    }

    /// Adds a version, in place of one with the same timestamp. Returns its number.
    pub(super) fn insert(&mut self, key: &Key, timestamp: u64, value: MvccValue) -> u64 {
        let empty = || Chain {
            writes: self.absent_number,
            versions: Vec::with_capacity(1),
            safe_point: self.absent_safe_point,
        };
        let chain = self.chains.entry(key.clone()).or_insert_with(empty);
        self.bytes -= chain.bytes(key);
        chain.writes += 1;
        self.growth += weight(&value);
        let version = Version {
            timestamp,
            number: chain.writes,
            value,
        };
        match chain
            .versions
            .binary_search_by_key(&timestamp, |version| version.timestamp)
        {
            Ok(at) => chain.versions[at] = version,
            Err(at) => {
                chain.versions.insert(at, version);
                self.versions += 1;
            }
        }
        self.bytes += chain.bytes(key);
        chain.writes
    }

    /// The timestamp of a write in one phase. It is above every snapshot that has read from this region,
    /// and not above any that the oracle hands out later.
    pub(super) const fn local_timestamp(&self) -> u64 {
        self.max_timestamp + 1
    }

    /// Adds a version at the local timestamp.
    pub(super) fn write(&mut self, key: &Key, value: MvccValue) {
        self.insert(key, self.local_timestamp(), value);
    }

    /// Executes an operation on the latest values, as the log entry at `index`.
    pub(super) fn execute(&mut self, key: &Key, act: &RegisterAct, index: u64) -> RegisterAnswer {
        let value = match act {
            RegisterAct::Read => return RegisterAnswer::Value(self.value(key).cloned()),
            RegisterAct::CompareAndSet { from, .. } if self.value(key) != Some(from) => {
                return RegisterAnswer::Mismatch(self.value(key).cloned());
            }
            RegisterAct::Write(value) | RegisterAct::CompareAndSet { to: value, .. } => {
                MvccValue::Present(value.clone())
            }
            RegisterAct::Delete => MvccValue::Absent,
            RegisterAct::Transaction(parts) => {
                let answers = parts
                    .iter()
                    .map(|(key, part)| self.execute(key, part, index))
                    .collect();
                return RegisterAnswer::Each { index, answers };
            }
        };
        self.write(key, value);
        RegisterAnswer::Done
    }

    /// Like [`Self::execute`], but leaves no trace besides the latest values, each as version 1.
    pub(super) fn execute_unversioned(
        &mut self,
        key: &Key,
        act: &RegisterAct,
        index: u64,
    ) -> RegisterAnswer {
        if let RegisterAct::Transaction(parts) = act {
            let answers = parts
                .iter()
                .map(|(key, part)| self.execute_unversioned(key, part, index))
                .collect();
            return RegisterAnswer::Each { index, answers };
        }
        let answer = self.execute(key, act, index);
        if let Some(mut chain) = self.chains.remove(key) {
            self.bytes -= chain.bytes(key);
            self.versions -= chain.versions.len();
            if let Some(Version {
                value: value @ MvccValue::Present(_),
                ..
            }) = chain.versions.pop()
            {
                self.write(key, value);
            }
        }
        self.growth = 0;
        answer
    }

    /// Raises the safe point. Reads below it must be refused from now on.
    pub(super) fn raise_safe_point(&mut self, safe_point: u64) {
        self.safe_point = self.safe_point.max(safe_point);
        self.observe(safe_point);
    }

    /// Discards the versions that were overwritten by `safe_point`, and keys with nothing but an old tombstone. O(versions).
    pub(super) fn collect(&mut self, safe_point: u64) {
        for chain in self.chains.values_mut() {
            chain.versions.drain(..chain.garbage(safe_point).len());
        }
        self.remove_empty_chains();
    }

    /// Like [`Self::collect`], but spares the keys with the least garbage. O(versions + keys log keys).
    pub(super) fn collect_busiest(&mut self, safe_point: u64) {
        let garbage = |chain: &Chain| {
            chain
                .garbage(safe_point)
                .iter()
                .map(|old| weight(&old.value))
                .sum::<usize>()
        };
        let mut chains: Vec<_> = self
            .chains
            .values_mut()
            .map(|chain| (garbage(chain), chain))
            .collect();
        chains.sort_by_key(|(garbage, _)| *garbage);
        let mut total = 0;
        for (garbage, chain) in chains {
            total += garbage;
            if total > SPARED {
                chain.versions.drain(..chain.garbage(safe_point).len());
                chain.safe_point = chain.safe_point.max(safe_point);
            }
        }
        self.remove_empty_chains();
    }

    fn remove_empty_chains(&mut self) {
        for (_, chain) in self
            .chains
            .extract_if(.., |_, chain| chain.versions.is_empty())
        {
            self.absent_number = self.absent_number.max(chain.writes);
            self.absent_safe_point = self.absent_safe_point.max(chain.safe_point);
        }
        self.recount();
    }

    fn recount(&mut self) {
        self.bytes = self
            .chains
            .iter()
            .map(|(key, chain)| chain.bytes(key))
            .sum();
        self.versions = self.chains.values().map(|chain| chain.versions.len()).sum();
        self.live_keys = self
            .chains
            .iter()
            .filter(|(key, chain)| chain.bytes(key) > 0)
            .count();
    }

    /// Moves the keys from a position on into a store of their own. With `keeps_border`, a planted bug, a copy of the first stays.
    pub(super) fn split_off(&mut self, start: &str, keeps_border: bool) -> Self {
        let chains = self
            .chains
            .extract_if(.., |key, _| *position(key) >= *start)
            .gather();
        let mut right = Self { chains, ..*self };
        let border = right
            .chains
            .iter()
            .filter(|(key, _)| keeps_border && position(key) == start);
        self.chains
            .extend(border.map(|(key, chain)| (key.clone(), chain.clone())));
        self.recount();
        right.recount();
        right
    }

    /// The key at which a split gives halves of about equal size, if there are two positions. O(keys log keys).
    pub(super) fn median(&self) -> Option<Key> {
        let mut sizes: Vec<_> = self
            .chains
            .iter()
            .map(|(key, chain)| (position(key), key, chain.bytes(key)))
            .collect();
        sizes.sort_unstable();
        let mut before = 0;
        let candidates = sizes.windows(2).filter_map(|pair| {
            before += pair[0].2;
            (pair[0].0 != pair[1].0).then_some((before.abs_diff(self.bytes / 2), pair[1].1))
        });
        candidates.min().map(|(_, key)| key.clone())
    }
}
