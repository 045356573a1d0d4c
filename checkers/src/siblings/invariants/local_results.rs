//! What operations show by themselves.
//!
//! Some tests need one operation at a time. The operations of a key are far apart in a history, so these tests are made
//! in the order of the history, before anything is checked by key. Only counts are kept. Where a test failed, its
//! invariant goes through the operations of the key again to find the evidence. For the same reason, the versions and
//! contexts of each key are gathered here. O(operations), times the entries of a key's clocks.

use std::{collections::BTreeMap, ops::Range};

use super::{CheckInput, Findings, clocks, dots};
use crate::{
    history::{Action, OpId, Read, Status, Version},
    parallel,
    siblings::{
        clock_table::AcknowledgedVersions,
        provenance::{Provenance, ValueOrigin},
        same_clock::same_version,
    },
};

/// The results of one test on a key.
#[derive(Clone, Copy, Default)]
pub(super) struct Tally {
    tested: u64,
    failed: bool,
}

impl Tally {
    fn add_all(&mut self, results: impl IntoIterator<Item = bool>) {
        for passed in results {
            self.tested += 1;
            self.failed |= !passed;
        }
    }
}

/// What the operations of a key show by themselves.
#[derive(Default)]
pub(crate) struct LocalResults<'h> {
    /// Whether each write's version is above the context that it carried.
    pub(super) advances: Tally,
    /// Whether each returned write has the version that is known of it.
    pub(super) same_versions: Tally,
    /// Whether the versions of an answer are unordered.
    pub(super) antichains: Tally,
    /// Whether each context includes the dots that were returned with it.
    pub(super) contexts_include: Tally,
    /// The contexts of the reads that completed before the final reads began.
    pub(super) early_contexts: dots::ContextJoin<'h>,
    pub(crate) acknowledged: AcknowledgedVersions<'h>,
}

impl<'h> LocalResults<'h> {
    /// Tests every operation. The result has an element for each key.
    pub(crate) fn of_keys(provenance: &Provenance<'h>) -> Vec<Self> {
        let history = provenance.history;
        let (operations, keys) = (history.operations.len(), history.keys.len());
        let shares = parallel::shares(operations, keys);
        let shares =
            parallel::map_each(operations, shares, |keys| Self::of_share(provenance, keys));
        shares.into_iter().flatten().collect()
    }

    fn of_share(provenance: &Provenance<'h>, share: Range<usize>) -> Vec<Self> {
        let history = provenance.history;
        let mut keys: Vec<Self> = share.clone().map(|_| Self::default()).collect();
        // The first version that a read reported, for writes whose acknowledgement reported none.
        let mut reported: BTreeMap<OpId, &Version> = BTreeMap::new();
        for (id, op, origins) in provenance.with_origins() {
            if !share.contains(&(op.key as usize)) {
                continue;
            }
            let own = &mut keys[op.key as usize - share.start];
            let read = match &op.action {
                Action::Write(write) => {
                    if op.status == Status::Ok {
                        own.advances.add_all(clocks::advances(write));
                    }
                    if op.status != Status::Fail {
                        own.acknowledged.push(write.version.as_ref());
                    }
                    continue;
                }
                Action::Read(read) if op.status == Status::Ok => read,
                Action::Read(_) => continue,
            };
            for (sibling, origin) in read.siblings.iter().zip(origins) {
                if let (Some(version), ValueOrigin::Write(write)) = (&sibling.version, *origin) {
                    let known = history.operations[write.at()].write().version.as_ref();
                    let known = known.unwrap_or_else(|| reported.entry(write).or_insert(version));
                    own.same_versions.add_all([same_version(version, known)]);
                }
            }
            let is_early = op
                .completed
                .is_some_and(|at| provenance.is_before_final_reads(at));
            own.take_answer(id, is_early, read);
        }
        keys
    }

    fn take_answer(&mut self, id: OpId, is_early: bool, read: &'h Read) {
        if read.siblings.len() > 1 {
            let (tested, ordered) = clocks::compared(read, id);
            self.antichains.tested += tested;
            self.antichains.failed |= !ordered.is_empty();
        }
        if let Some(context) = &read.context {
            if is_early {
                self.early_contexts.add(context);
            }
            let included = read
                .siblings
                .iter()
                .filter_map(|s| dots::includes_returned(context, s));
            self.contexts_include.add_all(included);
        }
    }
}

impl CheckInput<'_, '_> {
    /// Counts the tests that were made of single operations. False when one failed, or when some
    /// reads must not be tested: then nothing is counted.
    pub(super) fn passed(&self, tally: Tally, found: &mut Findings) -> bool {
        let passed = !tally.failed && self.all_sound;
        if passed {
            found.tested_times(tally.tested);
        }
        passed
    }
}
