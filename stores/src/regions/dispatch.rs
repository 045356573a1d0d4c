//! Dispatches a client's request to its coordinator.

use super::{
    api::{Failure, Request, Response},
    coordinator::target,
    operation::{Op, OracleOp, Outcome},
    tasks::Coordinator,
};
use crate::{RegisterAct, RegisterAnswer, RequestId};

/// Serves a client's request. Returns `None` if another task will respond.
pub(super) async fn serve(
    node: &Coordinator,
    id: RequestId,
    request: Request,
) -> Result<Option<Response>, Failure> {
    Ok(Some(match request {
        Request::Register(request) => Response::Register(node.register(request).await?),
        Request::Begin(mode) => Response::Begun(node.oracle(OracleOp::Begin(mode)).await?),
        Request::Read { transaction, key } => node.read(transaction, &key).await?,
        Request::Commit {
            transaction,
            reads,
            writes,
        } => Response::Decided(node.commit(transaction, reads, writes).await?),
        Request::PutAt {
            key,
            value,
            timestamp,
        } => {
            // Transactions that begin later must see this version.
            node.oracle(OracleOp::Advance(timestamp)).await?;
            node.version(&key, Op::Put(timestamp, value)).await?
        }
        Request::GetAt { key, timestamp } => node.version(&key, Op::Get(timestamp)).await?,
        Request::Collect { safe_point } => node.collect(safe_point).await?,
        Request::InRegion { key, value } => {
            let act = value.map_or(RegisterAct::Read, RegisterAct::Write);
            let served = node
                .execute(&target(&key), |_| Op::Register(act.clone()))
                .await?;
            let value = match served.outcome {
                Outcome::Register(RegisterAnswer::Value(value)) => value,
                _ => None,
            };
            Response::InRegion((*served.region).clone(), value)
        }
        Request::Regions => Response::Regions(node.regions().await?),
        Request::Split { region, key } => node.split(region, &key).await?,
        Request::Contend {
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
