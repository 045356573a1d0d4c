//! The contention benchmark: concurrent clients increment one hot key, and retry at once after an abort.

use std::sync::{Arc, Mutex, PoisonError};

use super::{
    api::{Contention, Decision, Failure, MvccValue, Response, Strategy},
    coordinator::target,
    mvcc::LATEST,
    operation::{Op, OracleOp},
    tasks::Coordinator,
};
use crate::{Key, RequestId};

/// The counter that a read returned, and its version number. An absent key counts as 0.
fn counter(response: Response) -> Result<(i64, u64), Failure> {
    let Response::Version(version) = response else {
        return Err(Failure::Unknown);
    };
    let count = version
        .value
        .json()
        .map_or(Some(0), serde_json::Value::as_i64);
    Ok((count.ok_or(Failure::NotACounter)?, version.number))
}

impl Coordinator {
    /// Starts the clients. The last one to finish responds to the request.
    pub(super) async fn contend(
        &self,
        id: RequestId,
        (strategy, key): (Strategy, Key),
        (clients, increments): (u64, u64),
    ) -> Result<(), Failure> {
        let (before, _) = counter(self.version(&key, Op::Get(LATEST)).await?)?;
        // Each client holds a reference.
        let total = Arc::new(Mutex::new(Contention::default()));
        for total in std::iter::repeat_n(total, usize::try_from(clients).unwrap_or(1).max(1)) {
            let key = key.clone();
            self.spawn(async move |node| {
                let mut left = increments;
                while left > 0 {
                    let committed = node.increment(strategy, &key).await;
                    let mut total = total.lock().unwrap_or_else(PoisonError::into_inner);
                    match committed {
                        Ok(true) => (total.commits, left) = (total.commits + 1, left - 1),
                        Ok(false) => total.aborts += 1,
                        Err(_) => (total.failures, left) = (total.failures + 1, left - 1),
                    }
                }
                if let Some(total) = Arc::into_inner(total) {
                    let total = total.into_inner().unwrap_or_else(PoisonError::into_inner);
                    let after = node.version(&key, Op::Get(LATEST)).await.and_then(counter);
                    let result = after.map(|(after, _)| Contention {
                        increase: after.wrapping_sub(before),
                        ..total
                    });
                    node.reply(
                        id,
                        result.map_or(Response::Failed(Failure::Unknown), Response::Contended),
                    );
                }
            });
        }
        Ok(())
    }

    /// Runs one transaction. Returns whether it committed.
    async fn increment(&self, strategy: Strategy, key: &Key) -> Result<bool, Failure> {
        let Strategy::Interactive(mode) = strategy else {
            return self
                .execute(&target(key), |_| Op::Increment)
                .await
                .map(|_| true);
        };
        let start = self.oracle(OracleOp::Begin(mode)).await?;
        let (count, version) = counter(self.read(start, key).await?)?;
        let write = (
            key.clone(),
            MvccValue::Present(count.wrapping_add(1).into()),
        );
        let decision = self
            .commit(start, vec![(key.clone(), version)], vec![write])
            .await?;
        Ok(matches!(decision, Decision::Committed { .. }))
    }
}
