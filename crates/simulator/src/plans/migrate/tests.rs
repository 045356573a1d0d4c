use serde_json::json;

use super::*;

/// Reads a small plan that has these fields.
fn plan(fields: &Json) -> Result<Plan, PlanError> {
    let latency = json!({"constant": {"ns": 1_000}});
    let mut text = json!({
        "sibcheck_plan": 5, "origin": "", "claim": "linearizable", "nodes": 1, "keys": ["a"], "values": [],
        "network": {"seed": 1, "client_latency": latency, "node_latency": latency},
        "timeout_ns": 1_000_000, "anti_entropy_ns": 1_000_000, "settle_ns": 0, "clients": [], "faults": [],
    });
    for (key, value) in fields.as_object().unwrap() {
        text[key] = value.clone();
    }
    Plan::read(&text.to_string())
}

fn step(key: u32, act: &Json) -> Json {
    json!({"think_ns": 0, "node": 0, "key": key, "act": act})
}

fn saved_again(plan: &Plan) -> Plan {
    let mut bytes = Vec::new();
    plan.write(&mut bytes).unwrap();
    Plan::read(std::str::from_utf8(&bytes).unwrap()).unwrap()
}

#[test]
fn only_old_plans_take_their_setup_from_the_origin() {
    let origin = "sibcheck check --network namespaces --node-names 'a,b,c'";
    let of_version = |version| {
        plan(&json!({"sibcheck_plan": version, "origin": origin, "program": "lin-kv", "time": "real"})).unwrap()
    };
    assert_eq!(of_version(5).setup, Setup::default());
    let mut old = of_version(2);
    assert_eq!(old.setup.network, NetworkKind::Namespaces);
    assert_eq!(old.setup.node_names.as_deref(), Some("a,b,c"));
    old.origin.clear();
    assert_eq!(saved_again(&old), old);
}

#[test]
fn the_version_and_the_store_of_an_old_plan_say_whether_clients_retry() {
    for (store, expected) in [
        ("raft", [false, false, true, false]),
        ("faulty:retry-carried-out", [true, false, true, false]),
    ] {
        let retries = [2, 3, 4, 5].map(|version| {
            let plan = plan(&json!({"sibcheck_plan": version, "store": store})).unwrap();
            assert_eq!(saved_again(&plan), plan);
            plan.setup.client_retries
        });
        assert_eq!(retries, expected, "{store}");
    }
}

#[test]
fn the_old_order_of_writes_is_ignored() {
    let old = plan(&json!({"store": "raft", "setup": {"legacy_timestamps": true}}));
    assert_eq!(old.unwrap().setup, Setup::default());
}

#[test]
fn each_known_revision_becomes_the_current_one() {
    for (setup, had_other_rules, instant_work) in [
        (json!({}), true, true),
        (json!({"machine": {"revision": 1}}), true, true),
        (json!({"machine": {"revision": 4}}), true, false),
        (json!({"machine": {"revision": 5}}), false, false),
    ] {
        let read = plan(&json!({"program": "lin-kv", "time": "virtual", "setup": setup})).unwrap();
        let expected = Machine {
            instant_work,
            ..Machine::default()
        };
        assert_eq!(read.setup.machine, Some(expected), "{setup}");
        assert_eq!(read.setup.had_other_rules, had_other_rules, "{setup}");
    }
}

#[test]
fn a_plan_outside_virtual_time_needs_no_machine() {
    let read = plan(&json!({"program": "lin-kv"})).unwrap();
    assert_eq!(read.setup, Setup::default());
}

#[test]
fn numbered_values_become_a_value_for_each_write() {
    let write = step(0, &json!({"resolve": {"value": 0}}));
    let clients = json!([[write, step(0, &json!("read"))], [write]]);
    let fields =
        json!({"program": "vc", "values": [7], "numbered_values": true, "clients": clients});
    let read = plan(&fields).unwrap();
    assert_eq!(read.values, ["v1", "v2"]);
    assert_eq!(read.clients[1][0].act.values(), [1]);
}

#[test]
fn fixed_shapes_become_micro_operations() {
    let write = |key, value| step(key, &json!({"call": "txn_execute", "value": value}));
    let steps = [
        write(2, 0),
        write(0, 1),
        step(3, &json!({"call": "txn_read"})),
    ];
    let read = plan(&json!({
        "sibcheck_plan": 2, "program": "transactions", "keys": ["a", "b", "c", "d"], "values": [13, 7], "clients": [steps],
    }))
    .unwrap();
    let steps = read.clients[0]
        .iter()
        .map(|step| json!(step.act)["txn"].clone());
    assert_eq!(
        steps.collect::<Json>(),
        json!([
            [["r", 0], ["w", 2]],
            [["delete", 0], ["w", 1]],
            [["r", 3], ["r", 4]]
        ])
    );
    assert_eq!(read.keys, ["a", "b", "c", "d", "db"]);
    assert_eq!(saved_again(&read), read);
}

#[test]
fn a_fixed_shape_without_its_key_or_value_is_refused() {
    for (key, value, place) in [(1, 0, "clients[0][0].key"), (0, 1, "clients[0][0].act")] {
        let write = step(key, &json!({"call": "txn_execute", "value": value}));
        let read = plan(&json!({"program": "transactions", "values": [0], "clients": [[write]]}));
        let message = read.unwrap_err().to_string();
        assert!(message.starts_with(place), "{message}");
    }
}
