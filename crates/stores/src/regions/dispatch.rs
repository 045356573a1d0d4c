//! Dispatches a client's request to its coordinator.

use super::{
    api::{ClientRequest, Failure, Response},
    coordinator::{RegionTarget, target},
    mvcc::LATEST,
    operation::{Op, OpOutcome, OracleOp},
    tasks::{Coordinator, CoordinatorTask},
};
use crate::{RegisterAct, RegisterAnswer, RequestId};

/// Creates the task that serves a request.
pub(super) fn dispatch(
    node: &Coordinator,
    id: RequestId,
    request: ClientRequest,
) -> CoordinatorTask {
    match request {
        // The most common request has a future of its own, which is much smaller.
        ClientRequest::Register(request) => node.task(async move |node| {
            let response = node.register(request).await;
            node.reply(
                id,
                response.map_or_else(Response::Failed, Response::Register),
            );
        }),
        request => node.task(async move |node| match serve(&node, id, request).await {
            Ok(Some(response)) => node.reply(id, response),
            Ok(None) => {}
            Err(failure) => node.reply(id, Response::Failed(failure)),
        }),
    }
}

/// Returns `None` if another task will respond.
async fn serve(
    node: &Coordinator,
    id: RequestId,
    request: ClientRequest,
) -> Result<Option<Response>, Failure> {
    Ok(Some(match request {
        ClientRequest::Register(request) => Response::Register(node.register(request).await?),
        ClientRequest::Begin(mode) => Response::Begun(node.oracle(OracleOp::Begin(mode)).await?),
        ClientRequest::Read { transaction, key } => node.read(transaction, &key).await?,
        ClientRequest::Commit {
            transaction,
            reads,
            writes,
        } => Response::Decided(node.commit(transaction, reads, writes).await?),
        ClientRequest::PutAt {
            key,
            value,
            timestamp,
        } => {
            // Transactions that begin later must see this version.
            node.oracle(OracleOp::Advance(timestamp)).await?;
            node.version(&key, Op::Put(timestamp, value)).await?
        }
        ClientRequest::GetAt { key, timestamp } => {
            node.version(&key, Op::Get(timestamp.min(LATEST - 1)))
                .await?
        }
        ClientRequest::Collect { safe_point } => node.collect(safe_point).await?,
        ClientRequest::InRegion {
            key,
            value,
            numbered,
        } => {
            let act = value.map_or(RegisterAct::Read, RegisterAct::Write);
            let served = node
                .execute(
                    &RegionTarget {
                        numbered,
                        ..target(&key)
                    },
                    |_| Op::Register(act.clone()),
                )
                .await?;
            let value = match served.outcome {
                OpOutcome::Register(RegisterAnswer::Value(value)) => value,
                OpOutcome::Register(RegisterAnswer::Unknown) => return Err(Failure::StaleRetry),
                _ => None,
            };
            Response::InRegion((*served.region).clone(), value)
        }
        ClientRequest::Regions => Response::Regions(node.regions().await?),
        ClientRequest::Split { region, key } => node.split(region, &key).await?,
        ClientRequest::Contend {
            strategy,
            key,
            clients,
            increments,
        } => {
            return node
                .contend(id, (strategy, key), (clients, increments))
                .await
                .map(|()| None);
        }
    }))
}
