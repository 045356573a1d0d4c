//! Long correct histories of each object: they are checked, and the test tells how long that takes.
//!
//! `SIBCHECK_OPERATIONS=1000000 cargo test --release -p sibcheck-checkers --test checkers big_collections -- --nocapture`

use std::time::Instant;

use serde_json::{Value as Json, json};
use sibcheck_checkers::{
    Outcome,
    collections::{Action, Call, CollectionOperation, Model},
    history::Status,
};

use super::collections::{BOTH, check_any, of};

/// How many keys logs and transactions have.
const KEYS: u64 = 10;

/// What is asked and answered at a position.
fn exchange(model: Model, at: u64) -> (Call, Json, Json) {
    // Every other operation shows what the one before it did.
    let (pair, first) = (at / 2, at.is_multiple_of(2));
    let (key, round) = (format!("k{}", pair % KEYS), pair / KEYS);
    match model {
        Model::Echo => (Call::Echo, json!(at), json!(at)),
        Model::UniqueIds => (Call::Generate, Json::Null, json!(at)),
        Model::Broadcast => (Call::Broadcast, json!(at), Json::Null),
        Model::GSet => (Call::Add, json!(at), Json::Null),
        Model::GCounter | Model::PnCounter if first => (Call::Add, json!(1), Json::Null),
        Model::GCounter | Model::PnCounter => (Call::Read, Json::Null, json!(pair + 1)),
        Model::Kafka if first => (Call::Send, json!({"key": key, "msg": pair}), json!(round)),
        Model::Kafka => (
            Call::Poll,
            json!({&*key: round}),
            json!({&*key: [[round, pair]]}),
        ),
        Model::Transactions if first => {
            let put = json!([{"op": "put", "key": key, "value": pair}]);
            (Call::TxnExecute, put, json!([null]))
        }
        Model::Transactions => (
            Call::TxnRead,
            json!([{"op": "get", "key": key}]),
            json!([pair]),
        ),
        Model::Queue if first => (Call::Enqueue, json!(pair), Json::Null),
        Model::Queue => (Call::Dequeue, Json::Null, json!(pair)),
    }
}

/// What shows everything in the end, if anything does.
fn last(model: Model, operations: u64) -> Option<(Call, Json, Json)> {
    let pairs = operations / 2;
    Some(match model {
        Model::Broadcast | Model::GSet => (Call::Read, Json::Null, (0..operations).collect()),
        Model::GCounter | Model::PnCounter => (Call::Read, Json::Null, json!(pairs)),
        Model::Kafka => {
            let of = |key: u64| -> Json {
                let of_key = (0..pairs).filter(|pair| pair % KEYS == key);
                of_key.map(|pair| json!([pair / KEYS, pair])).collect()
            };
            let all = |value: &dyn Fn(u64) -> Json| -> Json {
                let keys = (0..KEYS).map(|key| (format!("k{key}"), value(key)));
                Json::Object(keys.collect())
            };
            (Call::Poll, all(&|_| json!(0)), all(&of))
        }
        Model::Queue => (Call::Dequeue, Json::Null, Json::Null),
        Model::Echo | Model::UniqueIds | Model::Transactions => return None,
    })
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the time is only printed")]
fn long_histories_are_checked() {
    let operations = std::env::var("SIBCHECK_OPERATIONS");
    let operations = operations.map_or(20_000, |many| many.parse().unwrap());
    for model in Model::ALL {
        let all = (0..operations).map(|at| exchange(model, at));
        let all = all.chain(last(model, operations)).zip(0..);
        let all = all.map(
            |((call, request, response), at): (_, u64)| CollectionOperation {
                client: 0,
                node: 0,
                key: 0,
                invoked: 2 * at + 1,
                completed: Some(2 * at + 2),
                status: Status::Ok,
                action: Action {
                    call,
                    request: request.into(),
                    response: response.into(),
                    last: at == operations,
                },
            },
        );
        let mut history = of(model, all.collect());
        history.clients = vec!["c1".into()];
        let began = Instant::now();
        let checked = check_any(&history, BOTH);
        println!("{model}: {operations} operations in {:?}", began.elapsed());
        assert_eq!(
            checked.verdict().outcome,
            Outcome::Valid,
            "{model}: {:?}",
            checked.to_json()
        );
    }
}
