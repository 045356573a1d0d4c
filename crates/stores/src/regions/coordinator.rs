//! The coordinator of a request: it routes operations to regions, and retries those that meet a split or a lock.

use std::sync::Arc;

use super::{
    api::{Decision, Failure, RegionStatus, Response},
    mechanisms::Mechanism,
    operation::{Op, OpOutcome, OracleOp, Order, RoutedOperation, TransactionId},
    routing::{Descriptor, key_of, position},
    tasks::Coordinator,
};
use crate::{
    Key, RegisterAct, RegisterAnswer, RegisterRequest,
    raft::{FIRST_GROUP, GroupId, freshness::Basis},
    safeguards::Safeguard,
};

/// An operation is retried for this many ticks.
const RETRY_TICKS: u64 = 25;

/// After waiting this many ticks for one lock, a request takes its coordinator for dead. A live one only has to retry.
const LOCK_TIMEOUT_TICKS: u64 = 4;

/// The key and the options of a request to a region.
pub(super) type RegionTarget = RegisterRequest<Order>;

pub(super) fn target(key: &Key) -> RegionTarget {
    RegisterRequest::new(key.clone(), RegisterAct::Read).map(|_| Order::Local)
}

/// A region's response.
pub(super) struct RegionResponse {
    pub(super) outcome: OpOutcome,
    pub(super) basis: Basis,
    /// The route by which the operation was sent.
    pub(super) region: Arc<Descriptor>,
}

impl From<OpOutcome> for Failure {
    /// The failure for an outcome other than the expected one.
    fn from(outcome: OpOutcome) -> Self {
        match outcome {
            OpOutcome::TooOld(safe_point) => Self::TooOld(safe_point),
            OpOutcome::OtherCommit => Self::OtherCommit,
            OpOutcome::Conflict(_) => Self::VersionExists,
            OpOutcome::Register(RegisterAnswer::Unavailable) => Self::Unavailable,
            _ => Self::Unknown,
        }
    }
}

impl Coordinator {
    fn ticks(&self) -> u64 {
        self.shared().ticks
    }

    pub(super) fn route(&self, key: &Key) -> Option<Arc<Descriptor>> {
        let routes = &self.shared().routes;
        let takes_left_half =
            !self.safeguards.has(Safeguard::ExclusiveEnd) && self.me.is_multiple_of(2);
        takes_left_half
            .then(|| routes.ending_at(key))
            .flatten()
            .or_else(|| routes.region_of_key(key))
    }

    /// Sends an operation to a group. It is applied at most once.
    pub(super) async fn send(
        &self,
        (group, epoch): (GroupId, u64),
        target: RegionTarget,
        op: Op,
    ) -> Result<(OpOutcome, Basis), Failure> {
        let request = target.map(|order| RoutedOperation { epoch, op, order });
        let response = self.submit(group, request).await;
        if matches!(response.answer, OpOutcome::TooOld(_)) {
            self.count(Mechanism::TooOld);
        }
        match response.basis {
            Some(basis) => Ok((response.answer, basis)),
            None => Err(response.answer.into()),
        }
    }

    /// Takes steps 1 and 2 of `ordering.rs` if the operation is a write that needs them.
    /// They change no value, so any failure is definite.
    async fn order_write(
        &self,
        region: &Descriptor,
        key: &Key,
        op: &Op,
    ) -> Result<Option<Order>, Failure> {
        if region.id == FIRST_GROUP || !self.orders_writes() || !op.is_one_phase() {
            return Ok(None);
        }
        let written = op.accesses(key).filter(|(_, is_written)| *is_written);
        let keys: Vec<Key> = written.map(|(key, _)| key.clone()).collect();
        if keys.is_empty() {
            return Ok(None);
        }
        let Ok((OpOutcome::Number(intent), _)) = self
            .send((region.id, region.epoch), target(key), Op::Intend(keys))
            .await
        else {
            return Err(Failure::Unavailable);
        };
        Ok(Some(Order::After {
            timestamp: self.oracle(OracleOp::Reserve).await?,
            intent: Some(intent),
        }))
    }

    /// Sends the operation that `op` makes for the key's region. After a stale epoch it waits until this node's replicas
    /// have caught up with the split.
    pub(super) async fn send_routed(
        &self,
        target: &RegionTarget,
        op: impl Fn(&Descriptor) -> Op,
    ) -> Result<RegionResponse, Failure> {
        let deadline = self.ticks() + RETRY_TICKS;
        let mut order = target.act;
        loop {
            if let Some(region) = self.route(&target.key) {
                let op = op(&region);
                let act = self
                    .order_write(&region, &target.key, &op)
                    .await?
                    .unwrap_or(order);
                let (outcome, basis) = self
                    .send(
                        (region.id, region.epoch),
                        RegionTarget {
                            act,
                            ..target.clone()
                        },
                        op,
                    )
                    .await?;
                if outcome == OpOutcome::NeedsTimestamp {
                    if order != target.act {
                        return Err(Failure::Unavailable);
                    }
                    order = Order::After {
                        timestamp: self.oracle(OracleOp::Timestamp).await?,
                        intent: None,
                    };
                    continue;
                }
                if outcome != OpOutcome::StaleEpoch {
                    return Ok(RegionResponse {
                        outcome,
                        basis,
                        region,
                    });
                }
                self.count(Mechanism::StaleEpoch);
            }
            if self.ticks() >= deadline {
                return Err(Failure::Unavailable);
            }
            self.sleep().await;
        }
    }

    /// Like [`Self::send_routed`], but waits for locks, and resolves those that stay.
    pub(super) async fn execute(
        &self,
        target: &RegionTarget,
        op: impl Fn(&Descriptor) -> Op,
    ) -> Result<RegionResponse, Failure> {
        let deadline = self.ticks() + RETRY_TICKS;
        let mut blocked = None;
        loop {
            let served = self.send_routed(target, &op).await?;
            let OpOutcome::Locked {
                key,
                transaction,
                primary,
            } = served.outcome
            else {
                return Ok(served);
            };
            if self.ticks() >= deadline {
                return Err(Failure::Unavailable);
            }
            blocked = blocked.filter(|(by, _)| *by == transaction);
            let (_, since) = *blocked.get_or_insert((transaction, self.ticks()));
            if self.ticks() < since + LOCK_TIMEOUT_TICKS {
                self.sleep().await;
            } else {
                Box::pin(self.resolve_lock(&key, transaction, &primary))
                    .await
                    .or(Err(Failure::Unavailable))?;
            }
        }
    }

    /// Finishes the work of a dead coordinator for one key: aborts the transaction unless its primary key has committed,
    /// and carries out the decision.
    async fn resolve_lock(
        &self,
        key: &Key,
        transaction: TransactionId,
        primary: &Key,
    ) -> Result<(), Failure> {
        let mut decision = Decision::Aborted { conflict: None };
        if self.safeguards.has(Safeguard::AskPrimary) || key == primary {
            let abort = |_: &_| Op::Abort {
                transaction,
                conflict: None,
            };
            if let OpOutcome::Decided(decided) =
                self.send_routed(&target(primary), abort).await?.outcome
            {
                decision = decided;
            }
        }
        self.count(match decision {
            Decision::Committed { .. } => Mechanism::RolledForward,
            Decision::Aborted { .. } => Mechanism::RolledBack,
        });
        self.send_routed(&target(key), |_| Op::Resolve(transaction, decision.clone()))
            .await
            .map(drop)
    }

    /// Asks the oracle for a number. That has no effect that a client could see, so any failure is definite.
    pub(super) async fn oracle(&self, op: OracleOp) -> Result<u64, Failure> {
        match self
            .send((FIRST_GROUP, 0), target(&Key::default()), Op::Oracle(op))
            .await
        {
            Ok((OpOutcome::Number(number), _)) => Ok(number),
            _ => Err(Failure::Unavailable),
        }
    }

    /// Executes an operation that returns a version.
    pub(super) async fn version(&self, key: &Key, op: Op) -> Result<Response, Failure> {
        match self.execute(&target(key), |_| op.clone()).await?.outcome {
            OpOutcome::Version(version) => Ok(Response::Version(version)),
            other => Err(other.into()),
        }
    }

    /// Asks the leader of each region in turn. A region's start never moves, so the ranges have no gap and no overlap even
    /// if regions split meanwhile.
    pub(super) async fn regions(&self) -> Result<Vec<RegionStatus>, Failure> {
        let (mut regions, mut next) = (Vec::new(), Some(String::new()));
        let mut deadline = self.ticks() + RETRY_TICKS;
        while let Some(start) = &next {
            let served = self
                .send_routed(&target(&key_of(&start.as_str().into())), |_| Op::Describe)
                .await?;
            match served.outcome {
                OpOutcome::Region(status) if status.descriptor.start == *start => {
                    (next, deadline) = (status.descriptor.end.clone(), self.ticks() + RETRY_TICKS);
                    regions.push(RegionStatus {
                        leader: Some(served.basis.node),
                        ..status
                    });
                }
                _ if self.ticks() < deadline => self.sleep().await,
                _ => return Err(Failure::Unavailable),
            }
        }
        Ok(regions)
    }

    /// Raises the safe point of every region.
    pub(super) async fn collect(&self, safe_point: u64) -> Result<Response, Failure> {
        let safe_point = safe_point.min(self.oracle(OracleOp::Timestamp).await?);
        for RegionStatus { descriptor, .. } in self.regions().await? {
            let first_key = key_of(&descriptor.start.into());
            self.send_routed(&target(&first_key), |_| Op::Collect(safe_point))
                .await
                .or(Err(Failure::Unknown))?;
        }
        Ok(Response::Collected(safe_point))
    }

    /// Splits a region with one entry in its log.
    pub(super) async fn split(&self, id: GroupId, key: &Key) -> Result<Response, Failure> {
        let known = self
            .shared()
            .routes
            .region_with_id(id)
            .filter(|region| region.can_split_at(key));
        let region = if let Some(region) = known {
            Descriptor::clone(&region)
        } else {
            let mut regions = self
                .regions()
                .await?
                .into_iter()
                .map(|status| status.descriptor);
            regions
                .find(|region| region.id == id)
                .ok_or(Failure::UnknownRegion(id))?
        };
        if !region.can_split_at(key) {
            return Err(Failure::OutsideRegion(region));
        }
        let child = self.oracle(OracleOp::RegionId).await?;
        let (OpOutcome::Region(before), _) = self
            .send((id, region.epoch), target(key), Op::Split(child))
            .await?
        else {
            return Err(Failure::Unknown);
        };
        let before = before.descriptor;
        if !before.can_split_at(key) {
            return Err(Failure::OutsideRegion(before));
        }
        self.count(Mechanism::Split);
        Ok(Response::Split(Box::new(
            before.halves(&position(key), child),
        )))
    }
}
