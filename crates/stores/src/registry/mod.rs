//! The table of built-in stores. A store or a planted bug is one row here.
//!
//! Plans are drawn for a row's *base*, a correct configuration. The row's name is what the command line takes, and what
//! reports and saved plans show.

mod bugs;

pub(crate) use bugs::BUGS;

use sibcheck_base::invariant::Invariant;

use crate::{
    Base::{self, Dotted, Dynamo, Raft, RaftTransactions, Versioned},
    dynamo::{Detector, Quorums},
    faulty::Mutation::{self, Omit},
    raft::Reads,
    safeguards::Safeguard,
};

/// A built-in store.
#[derive(Debug)]
pub(crate) struct StoreSpec {
    pub(crate) name: &'static str,
    /// What it is, in one line.
    pub(crate) summary: &'static str,
    pub(crate) base: Base,
    pub(crate) bug: Option<PlantedBug>,
    /// Set for a control of the checker of transactions, which takes only sizes and faults from its base.
    pub(crate) isolation: Option<Isolation>,
    /// The dialect whose plans it gets, if it gets those of programs.
    pub(crate) dialect: Option<&'static str>,
}

impl PartialEq for StoreSpec {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for StoreSpec {}

/// What a control of the checker of transactions gives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// Read committed.
    ReadCommitted,
    /// Snapshot isolation.
    Snapshot,
    /// Serializability.
    Serializable,
}

/// A small change to a correct store, modelled on a bug that a real store had: a positive control for the checks.
#[derive(Clone, Copy, Debug)]
pub struct PlantedBug {
    /// The invariant that must be among those reported as violated. `None` for a bug that only prevents recovery.
    pub(crate) breaks: Option<Invariant>,
    /// Where the bug was reported or described. Empty for a mistake that is common knowledge.
    pub source: &'static str,
    pub(crate) mutation: Mutation,
}

impl StoreSpec {
    const fn correct(name: &'static str, base: Base, summary: &'static str) -> Self {
        Self {
            name,
            summary,
            base,
            bug: None,
            isolation: None,
            dialect: None,
        }
    }

    const fn transactional(
        name: &'static str,
        isolation: Isolation,
        summary: &'static str,
    ) -> Self {
        Self {
            isolation: Some(isolation),
            dialect: Some("txn-list-append"),
            ..Self::correct(name, Versioned, summary)
        }
    }

    /// The store `raft` with the clients of a dialect.
    const fn with_dialect(
        name: &'static str,
        dialect: &'static str,
        summary: &'static str,
    ) -> Self {
        Self {
            dialect: Some(dialect),
            ..Self::correct(name, RaftTransactions, summary)
        }
    }

    /// A correct store without one safeguard, whose transactions are then not isolated as it claims.
    const fn without(
        name: &'static str,
        correct: &Self,
        omitted: Safeguard,
        summary: &'static str,
    ) -> Self {
        Self {
            dialect: correct.dialect,
            ..Self::bug(
                name,
                correct.base,
                Omit(omitted),
                Invariant::StrictSerializability,
                summary,
            )
        }
    }

    const fn bug(
        name: &'static str,
        base: Base,
        mutation: Mutation,
        breaks: Invariant,
        summary: &'static str,
    ) -> Self {
        Self {
            name,
            summary,
            base,
            bug: Some(PlantedBug {
                breaks: Some(breaks),
                source: "",
                mutation,
            }),
            isolation: None,
            dialect: None,
        }
    }

    /// A correct store without a safeguard that it needs to recover. It breaks no invariant.
    const fn stuck(
        name: &'static str,
        base: Base,
        omitted: Safeguard,
        summary: &'static str,
    ) -> Self {
        Self {
            bug: Some(PlantedBug {
                breaks: None,
                source: "",
                mutation: Omit(omitted),
            }),
            ..Self::correct(name, base, summary)
        }
    }

    /// Names the source of its bug.
    const fn source(mut self, source: &'static str) -> Self {
        if let Some(bug) = &mut self.bug {
            bug.source = source;
        }
        self
    }
}

/// Strict quorums with N owners, R reads and W writes.
const fn quorums(owners: u8, reads: u8, writes: u8) -> Quorums {
    Quorums {
        owners,
        reads,
        writes,
        sloppy: false,
        background: false,
        blocking: false,
        detector: Detector::Requests,
    }
}

pub(crate) const VERSIONED: StoreSpec =
    StoreSpec::correct("versioned", Versioned, "siblings with vector clocks");
pub(crate) const DOTTED: StoreSpec =
    StoreSpec::correct("dotted", Dotted, "siblings with dotted version vectors");
pub(crate) const DYNAMO: StoreSpec = StoreSpec::correct(
    "dynamo",
    Dynamo(quorums(3, 2, 2)),
    "ring, quorums, hinted handoff, read repair",
);
pub(crate) const RAFT: StoreSpec =
    StoreSpec::correct("raft", Raft(Reads::Index), "linearizable registers on Raft");
pub(crate) const OCC: StoreSpec = StoreSpec::with_dialect(
    "raft:occ",
    "store-2pc-occ",
    "raft with optimistic transactions",
);
const SNAPSHOTS: StoreSpec = StoreSpec::with_dialect(
    "raft:snapshots",
    "store-2pc-snapshots",
    "raft with snapshot isolation",
);
const REGIONS: StoreSpec = StoreSpec::with_dialect(
    "raft:regions",
    "store-regions",
    "raft with regions that split",
);
const TWO_PHASES: StoreSpec = StoreSpec::with_dialect(
    "raft:2pc",
    "store-2pc-transactions",
    "raft with two-phase commit across regions",
);
const MIXED: StoreSpec = StoreSpec::with_dialect(
    "raft:mixed",
    "store-mixed",
    "raft with all its interfaces on the same keys",
);

/// The correct stores. Other quorums and ways to read are parsed from the name.
pub(crate) static CORRECT: &[StoreSpec] = &[
    VERSIONED,
    DOTTED,
    DYNAMO,
    RAFT,
    StoreSpec::correct(
        "raft:transactions",
        RaftTransactions,
        "raft with transactions of one request",
    ),
    OCC,
    SNAPSHOTS,
    StoreSpec::with_dialect("raft:mvcc", "store-mvcc", "raft with reads at a timestamp"),
    REGIONS,
    TWO_PHASES,
    MIXED,
    StoreSpec::transactional(
        "txn:read-committed",
        Isolation::ReadCommitted,
        "one node, exactly read committed",
    ),
    StoreSpec::transactional(
        "txn:snapshot-isolation",
        Isolation::Snapshot,
        "one node, exactly snapshot isolation",
    ),
    StoreSpec::transactional(
        "txn:serializable",
        Isolation::Serializable,
        "one node, serializable",
    ),
];
