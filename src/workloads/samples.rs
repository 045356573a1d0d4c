//! The sample conformance cases of each dialect, compiled in from `corpora/conformance/`.

/// A sample case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    /// The name of the dialect that it is in.
    pub dialect: &'static str,
    /// Its file's name, without the ending.
    pub name: &'static str,
    /// The case, as [`ConformanceCase::parse`](sibcheck_simulator::protocol::ConformanceCase::parse) reads it.
    pub text: &'static str,
}

macro_rules! samples {
    ($($dialect:literal: $($name:literal),*;)*) => {
        /// Every sample, dialect by dialect.
        pub const SAMPLES: &[Sample] = &[$($(Sample {
            dialect: $dialect,
            name: $name,
            text: include_str!(concat!("../../corpora/conformance/", $name, ".txt")),
        },)*)*];
    };
}

samples! {
    "vc": "vc-write-read", "vc-read-missing";
    "vv": "vv-write-read", "vv-read-missing";
    "dvv": "dvv-update", "dvv-update-update-get";
    "dvv-full": "dvv-full-put-delete-get";
    "kv": "kv-concurrent-puts";
    "mv": "mv-merge-keeps-both";
    "lin-kv": "lin-kv-write-read-cas", "lin-kv-missing-key";
    "store-retries": "store-retries-writes-once", "store-becomes-leader", "store-takes-a-snapshot";
    "store-read-index": "store-read-index-reads";
    "store-log-reads": "store-log-reads-reads";
    "store-lease-reads": "store-lease-reads-configuration";
    "store-follower-reads": "store-follower-reads-reads";
    "store-own-writes": "store-own-writes-reads";
    "echo": "echo-comes-back";
    "unique-ids": "unique-ids-generate";
    "broadcast": "broadcast-is-read";
    "g-set": "g-set-holds-what-was-added";
    "g-counter": "g-counter-adds-up";
    "pn-counter": "pn-counter-adds-up";
    "kafka": "kafka-send-poll-commit";
    "transactions": "transactions-put-and-get";
    "txn-list-append": "txn-list-append-appends-and-reads";
    "txn-rw-register": "txn-rw-register-writes-and-reads";
    "store-occ": "store-occ-commits", "store-occ-aborts";
    "store-mvcc": "store-mvcc-reads-the-past";
    "store-regions": "store-regions-put-and-split";
    "store-2pc-occ": "store-2pc-occ-commits";
    "store-2pc-snapshots": "store-2pc-snapshots-reads";
    "store-2pc-transactions": "store-2pc-transactions-execute";
    "store-mixed": "store-mixed-shares-keys";
}

/// The samples of the dialect of this name; none when there are none.
pub fn samples_of(dialect: &str) -> impl Iterator<Item = &'static Sample> {
    SAMPLES
        .iter()
        .filter(move |sample| sample.dialect == dialect)
}

#[cfg(test)]
mod tests {
    use sibcheck_simulator::{protocol::ConformanceCase, workloads::Dialect};

    use super::*;

    #[test]
    fn every_sample_is_a_case() {
        for sample in SAMPLES {
            let case = ConformanceCase::parse(sample.text);
            assert!(case.is_ok(), "{}: {case:?}", sample.name);
        }
    }

    #[test]
    fn every_dialect_has_samples() {
        for dialect in Dialect::all() {
            assert!(
                samples_of(&dialect.to_string()).next().is_some(),
                "{dialect}"
            );
        }
    }
}
