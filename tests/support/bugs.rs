//! Planted bugs by name. `benches/in-process/shrink_sizes.rs` includes this file.

use sibcheck_stores::Store;

/// The store `faulty:NAME`.
#[allow(clippy::unwrap_used, reason = "a panic fails the test")]
pub(crate) fn faulty(name: &str) -> Store {
    format!("faulty:{name}").parse().unwrap()
}

/// The planted bugs for which tests bound the plain runs that find them, and the size of their proofs.
pub(crate) fn measured_bugs() -> impl Iterator<Item = Store> {
    let names = "\
        last-writer-wins server-id-clock never-supersede dot-from-context reconcile-one-parent ack-before-durable \
        overwrite-on-replication merge-equal-values wall-clock-dots write-quorum-short sloppy-quorum-strict \
        repair-overwrites hint-in-memory hint-written-anew actor-reused counter-lost views-disagree reaped-early \
        disk-forgotten old-disk-trusted tree-without-deletes stale-leader ack-before-commit entries-unsynced \
        term-without-entry copy-carried-out double-vote old-terms-counted snapshot-without-answers retry-carried-out \
        long-lease follower-reads half-transaction";
    names.split(' ').map(faulty)
}
