//! The coordinator of transactions. It keeps no state between requests, so a client may use any node for each.
//!
//! | transaction | reads | its commit validates |
//! | --- | --- | --- |
//! | optimistic (Kung and Robinson 1981) | the latest versions | that each key that it read has the same version |
//! | snapshot (Berenson et al. 1995) | as of its start timestamp | that no key that it writes has a later version |
//! | `txn_execute` | while it holds all its locks | nothing |
//!
//! Across regions a commit has two phases; `participant.rs` has the regions' side:
//!
//! 1. Prewrite each region, in the order of keys, so that no two transactions wait for each other.
//! 2. Get a commit timestamp, and commit the primary key. The client gets its response now.
//! 3. Resolve the other locks. If the coordinator dies, whoever meets them does that.

use std::{collections::BTreeMap, sync::Arc};

use sibcheck_base::{random::mixed, time::Nanos};

use super::{
    api::{Decision, Failure, Mode, MvccValue, Response, Version},
    coordinator::{RegionResponse, RegionTarget, target},
    mechanisms::Mechanism,
    mvcc::{LATEST, Mvcc},
    operation::{Mutation, Op, OpOutcome, OracleOp, Order, Prewrite, TransactionId},
    routing::{Descriptor, position},
    tasks::Coordinator,
};
use crate::{
    Key, RegisterAct, RegisterAnswer, RegisterRequest,
    raft::{
        FIRST_GROUP,
        freshness::{Basis, Freshness, ServedResponse},
    },
    safeguards::Safeguard,
};

/// A transaction that is being committed.
struct Commit {
    id: TransactionId,
    mode: Mode,
    /// The primary key, with the client's number for the transaction if it has one.
    primary: RegionTarget,
    /// In the order of the key space.
    mutations: Vec<Mutation>,
    /// For `txn_execute`: the operations, whose results are computed under the locks.
    parts: Vec<(Key, RegisterAct)>,
}

impl Commit {
    /// Merges the reads and writes of each key. Of several writes the last counts, and of several reads the oldest.
    fn new(
        start: u64,
        mode: Mode,
        primary: RegionTarget,
        reads: Vec<(Key, Option<u64>)>,
        writes: Vec<(Key, MvccValue)>,
    ) -> Self {
        let mut by_key = BTreeMap::<Key, (Option<u64>, Option<MvccValue>)>::new();
        for (key, version) in reads {
            let (read, _) = by_key.entry(key).or_default();
            *read = read.iter().copied().chain(version).min();
        }
        for (key, value) in writes {
            by_key.entry(key).or_default().1 = Some(value);
        }
        let mut mutations: Vec<_> = by_key
            .into_iter()
            .map(|(key, (read, write))| Mutation { key, read, write })
            .collect();
        mutations.sort_by(|one, other| position(&one.key).cmp(&position(&other.key)));
        let text = serde_json::to_vec(&(&primary.key, &mutations)).unwrap_or_default();
        let digest = text.chunks(8).fold(0, |hash, chunk| {
            mixed(
                hash,
                chunk
                    .iter()
                    .fold(0, |word, byte| word << 8 | u64::from(*byte)),
            )
        });
        Self {
            id: TransactionId { start, digest },
            mode,
            primary,
            mutations,
            parts: Vec::new(),
        }
    }

    /// The results of the operations, given the values of the locked keys.
    fn results(&self, values: Vec<MvccValue>) -> Vec<RegisterAnswer> {
        let mut view = Mvcc::default();
        if !self.parts.is_empty() {
            for (mutation, value) in self.mutations.iter().zip(values) {
                view.write(&mutation.key, value);
            }
        }
        self.parts
            .iter()
            .map(|(key, part)| view.execute(key, part, 0))
            .collect()
    }
}

/// How many of the first mutations are in a region. The first one is, since it was routed there.
fn in_region(mutations: &[Mutation], region: &Descriptor) -> usize {
    1 + mutations[1..].partition_point(|mutation| region.contains(&mutation.key))
}

/// The result of the first phase.
enum Prewritten {
    /// All keys are locked, and have these values. A replica that has applied this log index has its region's locks.
    All(Vec<MvccValue>, u64),
    /// One region has all keys, and has decided at once.
    InOneRegion(OpOutcome, Basis),
    /// A region has refused, or not responded.
    Refused(Option<OpOutcome>),
}

/// The outcome of a commit at its primary key, and the results of its operations.
type CommitResult = (OpOutcome, Basis, Vec<RegisterAnswer>);

impl Coordinator {
    /// How a transaction was begun. This node's replica of the oracle mostly knows; if not, the leader is asked.
    async fn mode(&self, start: u64) -> Result<Mode, Failure> {
        for fresh in [Some(Freshness::After(0)), None] {
            let target = RegionTarget {
                fresh,
                ..target(&Key::default())
            };
            match self
                .send(
                    (FIRST_GROUP, 0),
                    target,
                    Op::Oracle(OracleOp::LookUp(start)),
                )
                .await
            {
                Ok((OpOutcome::Begun(Some(mode)), _)) => return Ok(mode),
                Ok((OpOutcome::Begun(None), _)) => {}
                Ok((other, _)) => return Err(other.into()),
                Err(_) => return Err(Failure::Unavailable),
            }
        }
        Err(Failure::UnknownTransaction)
    }

    pub(super) async fn read(&self, start: u64, key: &Key) -> Result<Response, Failure> {
        let op = match self.mode(start).await? {
            Mode::Optimistic => Op::Get(LATEST),
            Mode::Snapshot => Op::GetSnapshot(start),
        };
        self.version(key, op).await
    }

    /// Commits an interactive transaction. A repeated commit gets the same decision.
    pub(super) async fn commit(
        &self,
        start: u64,
        mut reads: Vec<(Key, u64)>,
        writes: Vec<(Key, MvccValue)>,
    ) -> Result<Decision, Failure> {
        let expired = |failure| {
            if matches!(failure, Failure::TooOld(_)) {
                Failure::Expired
            } else {
                failure
            }
        };
        let mode = self.mode(start).await.map_err(expired)?;
        if mode == Mode::Snapshot {
            reads.clear();
        }
        if !self.safeguards.has(Safeguard::AtomicValidation) {
            for (key, read) in std::mem::take(&mut reads) {
                if !matches!(self.version(&key, Op::Get(LATEST)).await?, Response::Version(Version { number, .. }) if number == read)
                {
                    return Ok(Decision::Aborted {
                        conflict: Some(key),
                    });
                }
            }
        }
        let Some(primary) = writes
            .first()
            .map(|(key, _)| key)
            .or(reads.first().map(|(key, _)| key))
            .map(target)
        else {
            return Ok(Decision::Committed {
                timestamp: start,
                version: 0,
            });
        };
        let reads = reads
            .into_iter()
            .map(|(key, version)| (key, Some(version)))
            .collect();
        match self
            .run_commit(Commit::new(start, mode, primary, reads, writes))
            .await?
        {
            (OpOutcome::Decided(decision), ..) => Ok(decision),
            (other, ..) => Err(expired(other.into())),
        }
    }

    /// Executes a request for registers: as one operation, or in two phases if its keys are in several regions.
    pub(super) async fn register(
        &self,
        mut request: RegisterRequest,
    ) -> Result<ServedResponse, Failure> {
        let act = std::mem::replace(&mut request.act, RegisterAct::Read);
        let order = match request.fresh {
            None | Some(Freshness::Within(Nanos::ZERO)) => Order::Local,
            Some(_) => Order::Stale,
        };
        let mut request = request.map(|_| order);
        let parts = match &act {
            RegisterAct::Transaction(parts) => &parts[..],
            _ => &[],
        };
        if let Some((first, _)) = parts.first() {
            request.key = first.clone();
            if !self.safeguards.has(Safeguard::AtomicTransactions) {
                return Box::pin(self.execute_one_by_one(parts)).await;
            }
        }
        let is_local = |region: Arc<Descriptor>| parts.iter().all(|(key, _)| region.contains(key));
        if parts.len() < 2 || self.route(&request.key).is_none_or(is_local) {
            let served = self
                .execute(&request, |_| Op::Register(act.clone()))
                .await?;
            if served.outcome != OpOutcome::CrossRegion {
                return Ok(ServedResponse {
                    answer: served.outcome.into_register(),
                    basis: Some(served.basis),
                });
            }
        }
        Box::pin(self.execute_across_regions(request, parts)).await
    }

    async fn execute_across_regions(
        &self,
        primary: RegionTarget,
        parts: &[(Key, RegisterAct)],
    ) -> Result<ServedResponse, Failure> {
        let (mut reads, mut writes) = (Vec::new(), Vec::new());
        for (key, part) in parts {
            match part {
                RegisterAct::Read => reads.push((key.clone(), None)),
                RegisterAct::Write(value) => {
                    writes.push((key.clone(), MvccValue::Present(value.clone())));
                }
                RegisterAct::Delete => writes.push((key.clone(), MvccValue::Absent)),
                // `txn_execute` has no other operations.
                _ => return Err(Failure::Unavailable),
            }
        }
        let start = self.oracle(OracleOp::Timestamp).await?;
        let commit = Commit {
            parts: parts.to_vec(),
            ..Commit::new(start, Mode::Optimistic, primary, reads, writes)
        };
        let (outcome, basis, answers) = self.run_commit(commit).await?;
        let answer = match outcome {
            OpOutcome::Decided(Decision::Committed { .. }) => RegisterAnswer::Each {
                index: basis.index,
                answers,
            },
            // The client has retried, and this is its earlier response.
            OpOutcome::Register(earlier) => earlier,
            _ => RegisterAnswer::Unavailable,
        };
        Ok(ServedResponse {
            answer,
            basis: Some(basis),
        })
    }

    /// A planted bug: other requests come between the operations of a transaction.
    async fn execute_one_by_one(
        &self,
        parts: &[(Key, RegisterAct)],
    ) -> Result<ServedResponse, Failure> {
        let (mut answers, mut basis) = (Vec::new(), None);
        for (key, part) in parts {
            let served = self
                .execute(&target(key), |_| Op::Register(part.clone()))
                .await
                .or(Err(Failure::Unknown))?;
            answers.push(served.outcome.into_register());
            basis = Some(served.basis);
        }
        let index = basis.map_or(0, |basis| basis.index);
        Ok(ServedResponse {
            answer: RegisterAnswer::Each { index, answers },
            basis,
        })
    }

    /// Both phases of a commit. Only the region of the primary key tells the outcome: the same commit may be running on
    /// another node, too.
    async fn run_commit(&self, commit: Commit) -> Result<CommitResult, Failure> {
        let transaction = commit.id;
        let (values, refusal, prewritten_at) = match self.prewrite(&commit).await {
            Prewritten::All(values, index) => (Some(values), None, index),
            Prewritten::InOneRegion(outcome, basis) => {
                self.count_decision(&outcome, Mechanism::OnePhaseCommit);
                return Ok((outcome, basis, Vec::new()));
            }
            Prewritten::Refused(outcome) => (None, outcome, 0),
        };
        let (mut primary, mut results) = (target(&commit.primary.key), Vec::new());
        let op = if let Some(values) = values
            && let Ok(timestamp) = self.oracle(OracleOp::Timestamp).await
        {
            if !self.safeguards.has(Safeguard::PrimaryFirst)
                && let Some(region) = self.route(&primary.key)
            {
                self.resolve_secondaries(
                    &commit,
                    &region,
                    &Decision::Committed {
                        timestamp,
                        version: 0,
                    },
                )
                .await?;
            }
            (primary, results) = (commit.primary.clone(), commit.results(values));
            Op::Commit {
                transaction,
                timestamp,
                results: results.clone(),
                prewritten_at,
            }
        } else if let Some(OpOutcome::Conflict(key)) = &refusal {
            Op::Abort {
                transaction,
                conflict: Some(key.clone()),
            }
        } else {
            Op::Abort {
                transaction,
                conflict: None,
            }
        };
        let RegionResponse {
            outcome,
            basis,
            region,
        } = self
            .send_routed(&primary, |_| op.clone())
            .await
            .or(Err(Failure::Unknown))?;
        self.count_decision(&outcome, Mechanism::TwoPhaseCommit);
        let decision = match &outcome {
            OpOutcome::Decided(decision) => decision.clone(),
            _ => Decision::Aborted { conflict: None },
        };
        self.spawn(async move |node| {
            let resolved = node.resolve_secondaries(&commit, &region, &decision).await;
            if resolved.is_ok() && matches!(decision, Decision::Committed { .. }) {
                let _ = node
                    .send_routed(&target(&commit.primary.key), |_| Op::Complete(transaction))
                    .await;
            }
        });
        let is_committed = matches!(outcome, OpOutcome::Decided(Decision::Committed { .. }));
        let other_commit =
            refusal.filter(|refusal| *refusal == OpOutcome::OtherCommit && !is_committed);
        // The client may read its own writes with this index in any of the regions.
        let index = basis.index.max(prewritten_at);
        Ok((
            other_commit.unwrap_or(outcome),
            Basis { index, ..basis },
            results,
        ))
    }

    /// The first phase: validates and locks the keys, region by region.
    async fn prewrite(&self, commit: &Commit) -> Prewritten {
        let (all, mut values, mut index) = (&commit.mutations, Vec::new(), 0);
        let has_all = |region: &Descriptor| {
            commit.parts.is_empty() && all.iter().all(|mutation| region.contains(&mutation.key))
        };
        // A commit in one phase must come after every snapshot that has begun. `ordering.rs` sees to that.
        let fresh = match self.route(&commit.primary.key) {
            _ if self.orders_writes() => Some(0),
            Some(region) if region.id != FIRST_GROUP && has_all(&region) => {
                self.oracle(OracleOp::Timestamp).await.ok()
            }
            _ => None,
        };
        let one_phase_after = |region: &Descriptor| {
            fresh
                .or((region.id == FIRST_GROUP).then_some(0))
                .filter(|_| has_all(region))
        };
        while let rest @ [first, ..] = &all[values.len()..] {
            let prewrite = |region: &Descriptor| {
                let mutations = rest[..in_region(rest, region)].to_vec();
                Op::Prewrite(Prewrite {
                    transaction: commit.id,
                    primary: commit.primary.key.clone(),
                    mode: commit.mode,
                    one_phase_after: one_phase_after(region),
                    mutations,
                })
            };
            let Ok(RegionResponse {
                outcome,
                basis,
                region,
            }) = self.execute(&target(&first.key), prewrite).await
            else {
                return Prewritten::Refused(None);
            };
            index = basis.index.max(index);
            match outcome {
                OpOutcome::Prewritten(found) => values.extend(found),
                _ if one_phase_after(&region).is_some() => {
                    return Prewritten::InOneRegion(outcome, basis);
                }
                _ => return Prewritten::Refused(Some(outcome)),
            }
        }
        Prewritten::All(values, index)
    }

    fn count_decision(&self, outcome: &OpOutcome, commit: Mechanism) {
        match outcome {
            OpOutcome::Decided(Decision::Committed { .. }) => self.count(commit),
            OpOutcome::Decided(Decision::Aborted { conflict: Some(_) }) => {
                self.count(Mechanism::Conflict);
            }
            _ => {}
        }
    }

    /// Carries out a decision for all keys outside the region in which it is made.
    async fn resolve_secondaries(
        &self,
        commit: &Commit,
        primary: &Descriptor,
        decision: &Decision,
    ) -> Result<(), Failure> {
        let mut rest = &commit.mutations[..];
        while let Some(first) = rest.first() {
            let resolved = if primary.contains(&first.key) {
                in_region(rest, primary)
            } else {
                let served = self
                    .send_routed(&target(&first.key), |_| {
                        Op::Resolve(commit.id, decision.clone())
                    })
                    .await?;
                in_region(rest, &served.region)
            };
            rest = &rest[resolved..];
        }
        Ok(())
    }
}
