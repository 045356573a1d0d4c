//! Tests of a served store with valid and invalid lines from clients and peers.

use sibcheck_stores::Store;

use super::*;

fn server(store: Store, nodes: &[&str]) -> Server {
    let mut server = Server::of_store(store, Duration::from_secs(1));
    let init = json!({"src": "c0", "dest": nodes[0], "body": {
        "type": "init", "msg_id": 1, "node_id": nodes[0], "node_ids": nodes}});
    assert_eq!(request(&mut server, &init).len(), 1);
    server
}

fn request(server: &mut Server, message: &Json) -> Vec<Json> {
    feed(server, message.to_string().as_bytes())
}

fn feed(server: &mut Server, line: &[u8]) -> Vec<Json> {
    server.line(line);
    let lines = server.take_output();
    lines
        .iter()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

#[expect(clippy::needless_pass_by_value, reason = "bodies are written in place")]
fn client(body: Json) -> Json {
    json!({"src": "c1", "dest": "n1", "body": body})
}

#[test]
fn a_served_store_that_goes_by_the_clock_reads_this_machines() {
    let faulty = "faulty:wall-clock-dots".parse().unwrap();
    for (store, by_the_clock) in [(Store::DOTTED, false), (faulty, true)] {
        let mut server = server(store, &["n1"]);
        let write = json!({"type": "dvv_update", "msg_id": 2, "key": "x", "value": 1});
        let answers = request(&mut server, &client(write));
        let counter = answers[0]["body"]["dot"][1].as_u64().unwrap();
        // Milliseconds since 1970.
        assert_eq!(counter > 1_000_000_000_000, by_the_clock, "{answers:?}");
    }
}

#[test]
fn bad_input_is_answered_or_noted_and_changes_nothing() {
    let mut server = server(Store::VERSIONED, &["n1"]);
    let write = json!({"type": "vc_write", "msg_id": 2, "key": "x", "value": 1, "context": {}});
    request(&mut server, &client(write));
    let bad = [
        json!({"type": "vc_write", "msg_id": 3, "key": "x"}),
        json!({"type": "vc_write", "msg_id": 3, "key": 7, "value": 1}),
        json!({"type": "vc_write", "msg_id": 3, "key": "x", "value": 1, "context": {"c1": -1}}),
        json!({"type": "vc_write", "msg_id": 3, "key": "x", "value": 1, "context": {"c1": u64::MAX}}),
        json!({"type": "init", "msg_id": 3, "node_id": "n9", "node_ids": ["n9"]}),
        json!({"type": "init", "msg_id": 3}),
    ];
    for body in bad {
        let answers = request(&mut server, &client(body.clone()));
        assert_eq!(answers[0]["body"]["code"], 12, "{body} gave {answers:?}");
        assert_eq!(answers[0]["body"]["in_reply_to"], 3);
    }
    let unknown = request(&mut server, &client(json!({"type": "walk", "msg_id": 4})));
    assert_eq!(unknown[0]["body"]["code"], 10);
    assert_eq!(server.take_complaints(), [""; 0]);
    for line in [&b"{\"src\":"[..], b"[1]", b"\xff\xfe", b"{}", b"nonsense"] {
        assert_eq!(feed(&mut server, line), [Json::Null; 0]);
        assert_eq!(server.take_complaints().len(), 1, "{line:?}");
    }
    let read = json!({"type": "vc_read", "msg_id": 5, "key": "x"});
    let answer = request(&mut server, &client(read));
    assert_eq!(
        answer[0]["body"]["values"],
        json!([{"value": 1, "vc": {"c1": 1}}])
    );
}

#[test]
fn before_init_a_request_is_refused_for_now() {
    let mut server = Server::of_store(Store::DOTTED, Duration::from_secs(1));
    let get = json!({"type": "dvv_get", "msg_id": 1, "key": "x"});
    assert_eq!(request(&mut server, &client(get))[0]["body"]["code"], 11);
}

#[test]
fn a_node_whose_folder_is_refused_never_begins() {
    let path = std::env::temp_dir().join(format!("sibcheck-serve-{}", std::process::id()));
    let init = |server: &mut Server, name: &str| {
        let body = json!({"type": "init", "msg_id": 1, "node_id": name, "node_ids": [name]});
        let answers = request(server, &client(body));
        answers[0]["body"]["code"].as_u64()
    };
    let served = || {
        let folder = DataFolder::lock(&path, Store::DOTTED).unwrap();
        Server::of_store(Store::DOTTED, Duration::from_secs(1)).durable(folder, 1)
    };
    let mut first = served();
    assert_eq!(init(&mut first, "n1"), None);
    assert!(first.failure().is_none());
    drop(first);
    let mut second = served();
    assert_eq!(init(&mut second, "n2"), Some(22));
    assert_eq!(init(&mut second, "n1"), Some(11));
    assert!(second.failure().is_some());
    drop(second);
    assert_eq!(init(&mut served(), "n1"), None);
    std::fs::remove_dir_all(path).unwrap();
}

#[test]
fn two_served_nodes_replicate_and_exchange() {
    for (store, write, read) in [
        (Store::VERSIONED, "vc_write", "vc_read"),
        (Store::DOTTED, "dvv_update", "dvv_get"),
    ] {
        let mut one = server(store, &["n1", "n2"]);
        let mut two = server(store, &["n2", "n1"]);
        let put = |n: u64| client(json!({"type": write, "msg_id": n, "key": "x", "value": n}));
        let sent = request(&mut one, &put(5));
        assert_eq!(
            (&sent[0]["dest"], &sent[1]["dest"]),
            (&json!("n2"), &json!("c1"))
        );
        // The message with the first write is lost; the second node accepts a write of its own.
        request(&mut two, &put(6));
        one.advance(Nanos::from_millis(1_000));
        let pushed = one.take_output();
        let back = feed(&mut two, pushed[0].as_bytes());
        assert_eq!(back.len(), 1);
        request(&mut one, &back[0]);
        for node in [&mut one, &mut two] {
            let get = client(json!({"type": read, "msg_id": 9, "key": "x"}));
            let answer = request(node, &get);
            let values = answer[0]["body"]["values"].as_array().unwrap();
            assert_eq!(values.len(), 2, "{answer:?}");
        }
    }
}

#[test]
fn serving_ends_with_its_input_and_survives_noise() {
    let input = b"noise\n\n{\"src\":\"c0\",\"dest\":\"n1\",\"body\":{\"type\":\"init\",\"msg_id\":1,\"node_id\":\"n1\",\"node_ids\":[\"n1\"]}}";
    let (mut output, mut log) = (Vec::new(), Vec::new());
    let server = Server::of_store(Store::DOTTED, Duration::from_secs(1));
    serve(server, &input[..], &mut output, &mut log).unwrap();
    assert!(String::from_utf8(output).unwrap().contains("init_ok"));
    assert!(
        String::from_utf8(log)
            .unwrap()
            .contains("line 1: not one JSON object")
    );
}

/// A cluster in which messages to the nodes in `down` are lost.
struct ServerCluster {
    nodes: Vec<(String, Server)>,
    down: Vec<&'static str>,
}

impl ServerCluster {
    fn new(store: &str, names: &[&str]) -> Self {
        Self::of(store, names, |server| server)
    }

    /// A cluster whose nodes are configured before they start.
    fn of(store: &str, names: &[&str], configure: fn(Server) -> Server) -> Self {
        let store: Store = store.parse().unwrap();
        let begun = |name: &&str| {
            let mut all = vec![*name];
            all.extend(names.iter().filter(|other| *other != name));
            all.sort_unstable();
            let mut server = configure(Server::of_store(store, Duration::from_secs(1)));
            let init = json!({"src": "c0", "dest": name, "body": {
                "type": "init", "msg_id": 1, "node_id": name, "node_ids": all}});
            request(&mut server, &init);
            ((*name).to_owned(), server)
        };
        Self {
            nodes: names.iter().map(begun).collect(),
            down: Vec::new(),
        }
    }

    /// Sends a request to the first node, lets some seconds pass, and returns the client's answer.
    fn request(&mut self, body: &Json) -> Json {
        let to = self.nodes[0].0.clone();
        let mut waiting = vec![json!({"src": "c1", "dest": to, "body": body})];
        let mut answers = Vec::new();
        for round in 0..60_u64 {
            while let Some(message) = waiting.pop() {
                let dest = message["dest"].as_str().unwrap();
                if dest == "c1" {
                    answers.push(message["body"].clone());
                } else if !self.down.contains(&dest) {
                    let named = self.nodes.iter_mut().find(|(name, _)| name == dest);
                    waiting.extend(request(&mut named.unwrap().1, &message));
                }
            }
            for (name, server) in &mut self.nodes {
                let now = server.next_timer().unwrap_or_default();
                server.advance(now.max(Nanos::from_millis(round)));
                let lines = server.take_output();
                if !self.down.contains(&name.as_str()) {
                    waiting.extend(lines.iter().map(|line| serde_json::from_str(line).unwrap()));
                }
            }
        }
        assert_eq!(answers.len(), 1, "{body}: {answers:?}");
        answers.remove(0)
    }

    /// Sends a request to each node in turn.
    fn request_at_each(&mut self, body: &Json) -> Vec<Json> {
        let next = |_| {
            self.nodes.rotate_left(1);
            self.request(body)
        };
        (0..3).map(next).collect()
    }
}

#[test]
fn a_delete_is_returned_only_by_reads_that_have_tombstones() {
    for store in ["dotted", "dynamo"] {
        let mut cluster = ServerCluster::new(store, &["n1"]);
        let put = json!({"type": "put", "msg_id": 2, "key": "x", "value": "milk"});
        assert_eq!(cluster.request(&put)["type"], "put_ok");
        let get = |kind: &str, number| json!({"type": kind, "msg_id": number, "key": "x"});
        let first = cluster.request(&get("get", 3))["context"].clone();
        let delete =
            json!({"type": "delete", "msg_id": 4, "key": "x", "value": "gone", "context": first});
        let deleted = cluster.request(&delete);
        assert_eq!(
            (&deleted["type"], &deleted["dot"][1]),
            (&json!("delete_ok"), &json!(2))
        );
        let response = cluster.request(&get("get", 5));
        let tombstone = json!([{"value": "gone", "deleted": true, "dot": deleted["dot"]}]);
        assert_eq!(response["values"], tombstone);
        let without_tombstones = cluster.request(&get("dvv_get", 6));
        let mut context = response["context"].clone();
        // The dialect `dvv` has no place for the key.
        assert!(
            context
                .as_object_mut()
                .unwrap()
                .remove("sibcheck:key")
                .is_some()
        );
        assert_eq!(
            (
                &without_tombstones["values"],
                &without_tombstones["context"]
            ),
            (&json!([]), &context)
        );
        let resolve = json!({"type": "resolve", "msg_id": 7, "key": "x", "value": "tea", "context": response["context"]});
        let resolved = cluster.request(&resolve);
        assert_eq!(resolved["type"], "resolve_ok");
        let response = cluster.request(&get("get", 8));
        assert_eq!(
            response["values"],
            json!([{"value": "tea", "dot": resolved["dot"]}])
        );
    }
}

#[test]
fn a_request_may_say_how_many_nodes_are_to_answer() {
    let names = ["n1", "n2", "n3"];
    let mut cluster = ServerCluster::new("dynamo", &names);
    let body = |kind: &str, field: &str, number: u64| {
        let mut body = json!({"type": kind, "msg_id": number, "key": "x", "value": 7});
        body[field] = number.into();
        body
    };
    for number in 1..=3 {
        assert_eq!(cluster.request(&body("get", "r", number))["type"], "get_ok");
        assert_eq!(cluster.request(&body("put", "w", number))["type"], "put_ok");
    }
    for number in [0, 4] {
        let refused = cluster.request(&body("put", "w", number));
        assert_eq!(refused["code"], 12);
        assert!(
            refused["text"]
                .as_str()
                .unwrap()
                .contains("a number from 1 to 3"),
            "{refused}"
        );
    }
    cluster.down = vec!["n3"];
    assert_eq!(cluster.request(&body("get", "r", 2))["type"], "get_ok");
    for (kind, field) in [("get", "r"), ("put", "w"), ("delete", "w")] {
        assert_eq!(cluster.request(&body(kind, field, 3))["code"], 0, "{kind}");
    }
    cluster.down = vec!["n2", "n3"];
    for (kind, field) in [("get", "r"), ("put", "w")] {
        assert_eq!(cluster.request(&body(kind, field, 2))["code"], 0, "{kind}");
        assert_eq!(
            cluster.request(&body(kind, field, 1))["type"],
            format!("{kind}_ok")
        );
    }
    let mut alone = ServerCluster::new("dotted", &names);
    let refused = alone.request(&body("get", "r", 2));
    assert!(
        refused["text"].as_str().unwrap().contains("has no quorums"),
        "{refused}"
    );
}

#[test]
fn only_nodes_of_a_store_whose_members_change_accept_a_leave_request() {
    let names = ["n1", "n2", "n3", "n4"];
    let leave = json!({"type": "leave", "msg_id": 2});
    let mut cluster = ServerCluster::new("dynamo", &names);
    assert_eq!(cluster.request(&leave)["type"], "leave_ok");
    let (_, others) = cluster.nodes.split_at_mut(1);
    for (name, server) in others {
        // It uses the view in which the first node is not a member.
        let get =
            json!({"src": "c1", "dest": name, "body": {"type": "get", "msg_id": 3, "key": "x"}});
        let sent = request(server, &get);
        assert!(
            sent.iter().all(|message| message["dest"] != "n1"),
            "{sent:?}"
        );
        assert_eq!(sent[0]["body"]["told"]["view"], 2, "{sent:?}");
    }
    let mut others = ServerCluster::new("dotted", &names);
    assert_eq!(others.request(&leave)["code"], 10);
}

#[test]
fn a_node_reports_the_members_and_for_whom_a_change_waits() {
    let names = ["n1", "n2", "n3", "n4"];
    let members = json!({"type": "members", "msg_id": 2});
    let mut cluster = ServerCluster::new("dynamo", &names);
    cluster.down = vec!["n4"];
    let read = json!({"type": "get", "msg_id": 3, "key": "x", "r": 3});
    for key in ["x", "y", "z"] {
        let mut read = read.clone();
        read["key"] = key.into();
        cluster.request(&read);
    }
    let response = cluster.request(&members);
    assert_eq!(response["members"], json!(names));
    assert_eq!(response["suspected"], json!(["n4"]), "{response}");
    assert_eq!(
        (&response["claimant"], &response["awaited"]),
        (&json!("n1"), &json!(["n4"]))
    );
    cluster.down.clear();
    let leave = json!({"type": "leave", "msg_id": 4});
    assert_eq!(cluster.request(&leave)["type"], "leave_ok");
    let response = cluster.request(&members);
    assert_eq!(response["members"], json!(["n2", "n3", "n4"]), "{response}");
    assert_eq!(response["suspected"], json!([]));
    let mut others = ServerCluster::new("dotted", &names);
    assert_eq!(others.request(&members)["code"], 10);
}

#[test]
fn a_dead_node_is_removed_by_a_request_to_another_node() {
    let names = ["n1", "n2", "n3", "n4"];
    let mut cluster = ServerCluster::new("dynamo", &names);
    cluster.down = vec!["n4"];
    let body = |node: &str| json!({"type": "remove", "msg_id": 2, "node": node});
    for (node, why) in [("n9", "a \"node\" of this"), ("n1", "this one to leave")] {
        let refused = cluster.request(&body(node));
        assert_eq!(refused["code"], 12, "{refused}");
        assert!(refused["text"].as_str().unwrap().contains(why), "{refused}");
    }
    assert_eq!(cluster.request(&body("n4"))["type"], "remove_ok");
    let members = json!({"type": "members", "msg_id": 3});
    let response = cluster.request(&members);
    let response = (0..20).fold(response, |_, _| cluster.request(&members));
    assert_eq!(response["members"], json!(["n1", "n2", "n3"]), "{response}");
    assert_eq!(response["removed"], json!(["n4"]));
    assert_eq!(response["awaited"], json!([]));
    let mut others = ServerCluster::new("dotted", &names);
    assert_eq!(others.request(&body("n4"))["code"], 10);
}

#[test]
fn a_key_grows_no_larger_than_a_message_between_nodes() {
    let mut cluster = ServerCluster::new("dynamo", &["n1", "n2", "n3"]);
    let mut put = json!({"type": "put", "msg_id": 2, "key": "x", "value": "x".repeat(3_000_000)});
    assert_eq!(cluster.request(&put)["type"], "put_ok");
    assert_eq!(cluster.request(&put)["type"], "put_ok");
    let refused = cluster.request(&put);
    let why = refused["text"].as_str().unwrap();
    assert!(refused["code"] == 12 && why.contains("8 MB"), "{why}");
    let get = json!({"type": "get", "msg_id": 3, "key": "x"});
    let response = cluster.request(&get);
    assert_eq!(response["values"].as_array().unwrap().len(), 2);
    put["context"] = response["context"].clone();
    assert_eq!(cluster.request(&put)["type"], "put_ok");
}

#[test]
fn a_peer_of_another_configuration_is_not_heard() {
    let names = ["n1", "n2", "n3", "n4"];
    let message = |store: &str, names: &[&str]| {
        let mut cluster = ServerCluster::new(store, names);
        let (name, first) = &mut cluster.nodes[0];
        let get =
            json!({"src": "c1", "dest": name, "body": {"type": "get", "msg_id": 2, "key": "x"}});
        let mut sent = request(first, &get);
        let mut message = sent.remove(0);
        (message["src"], message["dest"]) = (json!("n1"), json!("n2"));
        message
    };
    let mut same = message("dynamo", &names);
    let mut cluster = ServerCluster::new("dynamo", &["n2", "n1", "n3", "n4"]);
    let hearer = &mut cluster.nodes[0].1;
    assert_eq!(request(hearer, &same).len(), 1);
    let fewer = ["n1", "n2", "n3"];
    for (message, why) in [
        (
            message("dynamo:3-1-1", &names),
            "runs the store dynamo:3-1-1, but this node runs dynamo",
        ),
        (message("dynamo", &fewer), "its node_ids differ"),
        {
            same["body"]["of"] = json!({"store": 7});
            (same, "invalid type")
        },
    ] {
        assert_eq!(request(hearer, &message).len(), 0, "{message}");
        let complaints = hearer.take_complaints();
        assert!(
            complaints.len() == 1 && complaints[0].contains(why),
            "{complaints:?}"
        );
    }
}

#[test]
fn a_raft_cluster_begins_without_a_node_only_if_it_is_declared_new() {
    for (configure, kind) in [
        ((|server| server) as fn(Server) -> Server, "error"),
        (Server::for_the_first_time, "write_ok"),
    ] {
        let mut cluster = ServerCluster::of("raft", &["n1", "n2", "n3"], configure);
        cluster.down = vec!["n3"];
        let write = json!({"type": "write", "msg_id": 2, "key": "x", "value": 1});
        let answer = cluster.request(&write);
        assert_eq!(answer["type"], kind, "{answer}");
    }
}

#[test]
fn a_node_measures_its_ways_to_read() {
    let mut cluster = ServerCluster::new("raft", &["n1"]);
    let measure = json!({
        "type": "read_benchmark", "msg_id": 2, "read_pct": 90, "write_pct": 10, "total_ops": 50,
        "strategies": ["linearizable", "lease", "follower"],
    });
    let response = cluster.request(&measure);
    let results = response["results"].as_array().unwrap();
    assert_eq!(results.len(), 3, "{response}");
    for (result, name) in results.iter().zip(["linearizable", "lease", "follower"]) {
        assert_eq!(
            (&result["strategy"], &result["failed"]),
            (&json!(name), &json!(0))
        );
        assert!(result["throughput_ops"].as_f64() > Some(0.0), "{result}");
    }
    let compare = json!({"type": "compare_read_methods", "msg_id": 3, "num_reads": 20});
    let response = cluster.request(&compare);
    assert!(
        response["read_via_log_avg_ms"].as_f64().is_some(),
        "{response}"
    );
    let odd = json!({"type": "read_benchmark", "msg_id": 4, "read_pct": 90, "write_pct": 20});
    assert_eq!(cluster.request(&odd)["code"], 12);
    let left = json!({"type": "read", "msg_id": 5, "key": "sibcheck:benchmark"});
    assert_eq!(cluster.request(&left)["code"], 20, "nothing is left behind");
}

#[test]
fn the_comparison_of_read_methods_checks_its_reads() {
    let compare =
        |reads: u64| json!({"type": "compare_read_methods", "msg_id": 2, "num_reads": reads});
    for (store, linearizable) in [("raft", true), ("faulty:follower-reads", false)] {
        let mut cluster = ServerCluster::of(store, &["n1", "n2", "n3"], Server::for_the_first_time);
        let untested = cluster.request(&compare(0));
        assert_eq!(untested["both_linearizable"], Json::Null);
        let responses = cluster.request_at_each(&compare(5));
        assert!(responses.iter().all(|body| body["reads_checked"] == 10));
        let all_right = responses
            .iter()
            .all(|body| body["both_linearizable"] == true);
        assert_eq!(all_right, linearizable, "{responses:?}");
    }
}

#[test]
fn a_stored_null_is_a_value_at_every_node() {
    let mut cluster = ServerCluster::of("raft", &["n1", "n2", "n3"], Server::for_the_first_time);
    cluster.request(&json!({"type": "write", "msg_id": 2, "key": 0, "value": null}));
    for read in cluster.request_at_each(&json!({"type": "read", "msg_id": 3, "key": 0})) {
        assert_eq!(read.get("value"), Some(&Json::Null), "{read}");
    }
    let cas = json!({"type": "cas", "msg_id": 4, "key": 0, "from": 1, "to": 2});
    for refused in cluster.request_at_each(&cas) {
        assert_eq!(refused["code"], 22, "{refused}");
    }
}

fn nested_value(levels: usize) -> Json {
    (0..levels).fold(json!("core"), |value, _| json!([value]))
}

/// The cluster reads each message with the default limit of `serde_json`.
#[test]
fn values_up_to_the_depth_limit_are_replicated_and_deeper_ones_refused() {
    for (store, write, read) in [
        ("versioned", "vc_write", "vc_read"),
        ("dotted", "put", "get"),
        ("dynamo", "put", "get"),
        ("raft", "write", "read"),
    ] {
        let mut cluster = ServerCluster::of(store, &["n1", "n2", "n3"], Server::for_the_first_time);
        let write = |value| json!({"type": write, "msg_id": 2, "key": "x", "value": value});
        let read = json!({"type": read, "msg_id": 3, "key": "x"});
        for levels in [MAX_FIELD_DEPTH + 1, 125, 300] {
            let refused = cluster.request(&write(nested_value(levels)));
            let text = refused["text"].as_str().unwrap_or_default();
            assert!(
                refused["code"] == 12 && text.contains("100 levels"),
                "{store}: {refused}"
            );
        }
        assert!(
            !cluster.request(&read).to_string().contains("core"),
            "{store}"
        );
        for deepest in [Json::Null, nested_value(MAX_FIELD_DEPTH)] {
            cluster.request(&write(deepest.clone()));
            for response in cluster.request_at_each(&read) {
                let expected = format!("\"value\":{deepest}");
                assert!(
                    response.to_string().contains(&expected),
                    "{store}: {response}"
                );
            }
        }
    }
}

#[test]
fn the_deepest_value_fits_into_a_snapshot_for_a_follower() {
    let mut cluster = ServerCluster::of("raft", &["n1", "n2", "n3"], Server::for_the_first_time);
    cluster.down = vec!["n3"];
    let deepest = nested_value(MAX_FIELD_DEPTH);
    cluster.request(&json!({"type": "write", "msg_id": 2, "key": "x", "value": deepest}));
    // The deepest place for a value is the cached response to a transaction.
    let get = json!([{"op": "get", "key": "x"}]);
    cluster.request(&json!({"type": "txn_execute", "msg_id": 3, "operations": get}));
    for _ in 0..2 {
        cluster.request(&json!({"type": "take_snapshot", "msg_id": 4, "up_to_index": 99}));
        cluster.nodes.swap(0, 1);
    }
    cluster.down.clear();
    cluster.request(&json!({"type": "members", "msg_id": 5}));
    cluster.nodes.swap(0, 2);
    let read = cluster
        .request(&json!({"type": "ryw_read", "msg_id": 6, "key": "x", "last_write_index": 2}));
    assert_eq!(
        (&read["served_by"], &read["value"]),
        (&json!("n3"), &deepest)
    );
}

#[test]
fn a_peer_may_send_a_deeper_value_that_an_earlier_release_accepted() {
    let put = json!({"type": "put", "msg_id": 2, "key": "x", "value": "core"});
    let sent = request(&mut server(Store::DOTTED, &["n1", "n2"]), &client(put));
    let deep = nested_value(125).to_string();
    let mut peer = server(Store::DOTTED, &["n2", "n1"]);
    peer.line(sent[0].to_string().replace("\"core\"", &deep).as_bytes());
    let get = client(json!({"type": "get", "msg_id": 3, "key": "x"}));
    peer.line(get.to_string().as_bytes());
    assert!(peer.take_output().concat().contains(&deep));
}
