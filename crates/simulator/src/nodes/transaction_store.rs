//! Lets the single-node transactional store serve the clients of transactions in process.

use serde_json::Value as Json;
use sibcheck_checkers::collections::Model;
use sibcheck_stores::transaction_store::{
    TransactionMicroOp, TransactionResponse, TransactionStore,
};

use crate::{
    nodes::Serves,
    plans::Plan,
    workloads::{
        ClientRequest, Collections,
        collections::{Reply, TransactionOptions},
    },
};

impl Serves<Collections> for TransactionStore {
    /// Whether keys are lists. A register is the last element of one.
    type Recorder = bool;

    fn recorder(plan: &Plan) -> bool {
        plan.transactions()
            .is_some_and(TransactionOptions::appends_to_lists)
    }

    fn behaviour(_: u32) -> Model {
        Model::Transactions
    }

    fn store_request(request: ClientRequest<Collections>) -> Vec<TransactionMicroOp> {
        let operations = request.payload.argument.as_array().into_iter().flatten();
        let step = |operation: &Json| {
            let value = (operation["op"] != "get").then(|| operation["value"].clone());
            (operation["key"].as_str().unwrap_or_default().into(), value)
        };
        operations.map(step).collect()
    }

    fn client_reply(has_lists: &mut bool, response: TransactionResponse) -> Reply {
        let result = |mut values: Vec<Json>| {
            if *has_lists {
                values.into()
            } else {
                values.pop().unwrap_or_default()
            }
        };
        response.map_or(Reply::Refused, |results| {
            Reply::Answered(results.into_iter().map(result).collect())
        })
    }
}
