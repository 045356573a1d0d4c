//! Tests `sibcheck node` with a data folder: acknowledged writes survive a kill, and a folder that does not
//! belong to the node is refused and left unchanged.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a panic fails the test"
)]

use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead, BufReader, Read, Write},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Stdio},
};

use serde_json::{Value as Json, json};

use crate::support::{self, root};

struct DurableNode {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

/// What a node printed, and how it ended.
struct NodeExit {
    output: String,
    errors: String,
    status: ExitStatus,
}

fn command(store: &str, folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sibcheck"));
    command.args(["node", "--store", store, "--data-dir"]);
    command.arg(folder);
    command
}

impl DurableNode {
    fn spawn(command: &mut Command) -> Self {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        Self {
            input: child.stdin.take().unwrap(),
            output: BufReader::new(child.stdout.take().unwrap()),
            child,
        }
    }

    /// Starts a cluster of one node.
    fn alone(store: &str, folder: &Path) -> Self {
        let mut node = Self::spawn(&mut command(store, folder));
        assert_eq!(node.init("n1", &["n1"])["type"], "init_ok");
        node
    }

    fn send(&mut self, body: &Json) {
        let line = json!({"src": "c1", "dest": "n1", "body": body});
        writeln!(self.input, "{line}").unwrap();
    }

    fn body(&mut self) -> Json {
        let mut line = String::new();
        self.output.read_line(&mut line).unwrap();
        let message: Json = serde_json::from_str(&line).unwrap_or(Json::Null);
        message["body"].clone()
    }

    fn ask(&mut self, body: &Json) -> Json {
        self.send(body);
        self.body()
    }

    fn init(&mut self, name: &str, names: &[&str]) -> Json {
        self.ask(&json!({"type": "init", "msg_id": 1, "node_id": name, "node_ids": names}))
    }

    /// The values of a key.
    fn read(&mut self, key: &str) -> Vec<Json> {
        let body = self.ask(&json!({"type": "dvv_get", "msg_id": 2, "key": key}));
        let values = body["values"].as_array().unwrap();
        values.iter().map(|value| value["value"].clone()).collect()
    }

    fn kill(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    fn end(mut self) -> NodeExit {
        drop(self.input);
        let mut output = String::new();
        let mut errors = String::new();
        self.output.read_to_string(&mut output).unwrap();
        let mut stderr = self.child.stderr.take().unwrap();
        stderr.read_to_string(&mut errors).unwrap();
        let status = self.child.wait().unwrap();
        NodeExit {
            output,
            errors,
            status,
        }
    }
}

fn files(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let entries = fs::read_dir(folder).unwrap();
    let mut files: Vec<_> = entries
        .map(|entry| entry.unwrap().path())
        .map(|path| (path.clone(), fs::read(path).unwrap()))
        .collect();
    files.sort();
    files
}

#[test]
fn what_was_acknowledged_is_there_after_a_kill() {
    const WRITES: u64 = 300;
    for store in ["dynamo", "dotted"] {
        for group in ["1", "128"] {
            let folder = support::empty_folder(&format!("durable-{store}-{group}"));
            let start = || {
                let mut command = command(store, &folder);
                let mut node = DurableNode::spawn(command.args(["--group-commit", group]));
                assert_eq!(node.init("n1", &["n1"])["type"], "init_ok");
                node
            };
            let mut acknowledged = BTreeSet::new();
            for life in 0..3u64 {
                let mut node = start();
                for number in 0..WRITES {
                    let key = format!("key-{}", number % 7);
                    let value = life * WRITES + number;
                    node.send(
                        &json!({"type": "dvv_update", "msg_id": value, "key": key, "value": value}),
                    );
                }
                // The node is killed while some of the writes are in the pipe or waiting for their sync.
                for _ in 0..WRITES / 3 {
                    let body = node.body();
                    assert_eq!(body["type"], "dvv_update_ok", "{body}");
                    acknowledged.insert(body["in_reply_to"].as_u64().unwrap());
                }
                node.kill();
            }
            let mut node = start();
            let read: BTreeSet<u64> = (0..7)
                .flat_map(|key| node.read(&format!("key-{key}")))
                .map(|value| value.as_u64().unwrap())
                .collect();
            assert_eq!(acknowledged.len() as u64, WRITES);
            let lost: Vec<_> = acknowledged.difference(&read).collect();
            assert_eq!(lost, [&0; 0], "{store}, syncs of {group} lines");
            let NodeExit { errors, status, .. } = node.end();
            assert!(status.success() && errors.is_empty(), "{errors}");
        }
    }
}

/// Release 0ceaf82 wrote these folders, and then refused them as damaged. The value of `d` is nested 125 levels deep.
#[test]
fn folders_that_hold_a_value_beyond_the_depth_limit_open() {
    for (store, read) in [("raft", "read"), ("dynamo", "get")] {
        let saved = root().join("tests/fixtures/stored/data-folders/deep-value");
        let folder = support::empty_folder(&format!("durable-deep-{store}"));
        for (path, bytes) in files(&saved.join(store)) {
            fs::write(folder.join(path.file_name().unwrap()), bytes).unwrap();
        }
        let mut node = DurableNode::alone(store, &folder);
        for key in ["k", "d"] {
            node.send(&json!({"type": read, "msg_id": 2, "key": key}));
        }
        let output = node.end().output;
        let deep = format!("{}1{}", "[".repeat(125), "]".repeat(125));
        assert!(
            output.contains("\"kept\"") && output.contains(&deep),
            "{output}"
        );
    }
}

/// Release b63fba9 wrote this folder, with snapshots and later entries, and gave these responses.
#[test]
fn a_folder_with_regions_opens_with_all_its_versions() {
    let saved = root().join("tests/fixtures/stored/data-folders/regions");
    let folder = support::empty_folder("durable-regions");
    for (path, bytes) in files(&saved) {
        fs::write(folder.join(path.file_name().unwrap()), bytes).unwrap();
    }
    // The second time, the log also has entries of this release.
    for _ in 0..2 {
        let mut node = DurableNode::alone("raft", &folder);
        for line in include_str!("../fixtures/stored/data-folders/regions.jsonl").lines() {
            let [mut request, expected]: [Json; 2] = serde_json::from_str(line).unwrap();
            request["msg_id"] = 2.into();
            let response = node.ask(&request);
            for (field, value) in expected.as_object().unwrap() {
                assert_eq!(&response[field], value, "{request}");
            }
        }
        for key in ["a", "z"] {
            let write = json!({"type": "write", "msg_id": 3, "key": key, "value": 0});
            assert_eq!(node.ask(&write)["type"], "write_ok");
        }
        node.kill();
    }
}

#[test]
fn without_a_folder_nothing_is_kept_and_the_environment_names_one() {
    let folder = support::empty_folder("durable-environment");
    let mut found = Vec::new();
    for named in [false, false, true, true] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_sibcheck"));
        command.args(["node", "--store", "dotted"]);
        command.env_remove("SIBCHECK_DATA_DIR");
        if named {
            command.env("SIBCHECK_DATA_DIR", &folder);
        }
        let mut node = DurableNode::spawn(&mut command);
        node.init("n1", &["n1"]);
        found.push(node.read("x").len());
        node.ask(&json!({"type": "dvv_update", "msg_id": 3, "key": "x", "value": 1}));
        assert!(node.end().status.success());
    }
    assert_eq!(found, [0, 0, 0, 1]);
}

#[test]
fn a_folder_of_another_node_is_refused_by_the_answer_to_init() {
    let folder = support::empty_folder("durable-foreign");
    DurableNode::alone("dynamo", &folder).kill();
    let before = files(&folder);
    for (name, names, message) in [
        ("n2", &["n2"][..], "the node n1, not for n2"),
        ("n1", &["n1", "n2"], "the cluster n1, not for n1 n2"),
    ] {
        let mut node = DurableNode::spawn(&mut command("dynamo", &folder));
        let body = node.init(name, names);
        assert_eq!(
            (&body["type"], &body["code"]),
            (&json!("error"), &json!(22))
        );
        let end = node.end();
        assert_eq!(end.status.code(), Some(5));
        assert!(end.errors.contains(message), "{}", end.errors);
        assert!(body["text"].as_str().unwrap().contains(message), "{body}");
        assert_eq!(end.output, "");
        assert!(files(&folder) == before);
    }
}

#[test]
fn a_folder_of_another_store_or_version_and_one_in_use_are_refused_at_once() {
    let folder = support::empty_folder("durable-at-once");
    let holder = DurableNode::alone("dynamo", &folder);
    let refuses = |store: &str, message: &str| {
        let before = files(&folder);
        let end = DurableNode::spawn(&mut command(store, &folder)).end();
        assert_eq!(end.status.code(), Some(5), "{}", end.errors);
        assert!(end.errors.contains(message), "{}", end.errors);
        assert_eq!(end.output, "");
        assert!(files(&folder) == before, "{message}");
    };
    refuses("dynamo", "another process uses it");
    holder.kill();
    refuses("dotted", "the store dynamo, not for dotted");
    refuses("dynamo:3-1-1", "the quorums 3-2-2");
    let header = folder.join("node.json");
    let text = fs::read_to_string(&header).unwrap();
    let format = "\"sibcheck_node_format\":2";
    let next = "\"sibcheck_node_format\":3";
    assert!(text.contains(format), "{text}");
    fs::write(&header, text.replace(format, next)).unwrap();
    refuses("dynamo", "it has format 3, and this version reads format 2");
    fs::write(&header, &text[..text.len() / 2]).unwrap();
    refuses("dynamo", "node.json is damaged");
}

#[test]
fn damaged_records_are_refused() {
    let folder = support::empty_folder("durable-damaged");
    let mut node = DurableNode::alone("dynamo", &folder);
    for number in 0..50 {
        let key = format!("key-{number}");
        node.ask(&json!({"type": "dvv_update", "msg_id": 2, "key": key, "value": "v"}));
    }
    node.kill();
    let records = folder.join("records.redb");
    let mut bytes = fs::read(&records).unwrap();
    // Old pages that are no longer used hold the text, too, so all copies are changed.
    let places: Vec<usize> = (0..bytes.len() - 8)
        .filter(|at| bytes[*at..].starts_with(b"\"key-17\""))
        .collect();
    assert!(!places.is_empty());
    for place in places {
        bytes[place + 5] ^= 1;
    }
    fs::write(&records, &bytes).unwrap();
    let before = files(&folder);
    let mut node = DurableNode::spawn(&mut command("dynamo", &folder));
    assert_eq!(node.init("n1", &["n1"])["code"], 22);
    let end = node.end();
    assert_eq!(end.status.code(), Some(5));
    assert!(
        end.errors.contains("records.redb is damaged"),
        "{}",
        end.errors
    );
    assert!(files(&folder) == before);
}

/// A limit on the length of files simulates a full disk.
#[test]
fn a_node_that_cannot_write_ends_without_acknowledging() {
    let folder = support::empty_folder("durable-full");
    let program = format!(
        "trap '' XFSZ; ulimit -f 4096; exec {} node --store dotted --data-dir {}",
        env!("CARGO_BIN_EXE_sibcheck"),
        folder.display()
    );
    let mut node = DurableNode::spawn(Command::new("sh").args(["-c", &program]));
    assert_eq!(node.init("n1", &["n1"])["type"], "init_ok");
    let value = "v".repeat(100_000);
    let mut acknowledged = 0;
    loop {
        assert!(acknowledged < 100, "the bound was never reached");
        let key = format!("key-{acknowledged}");
        let body = json!({"type": "dvv_update", "msg_id": 2, "key": key, "value": value});
        if node.ask(&body).is_null() {
            break;
        }
        acknowledged += 1;
    }
    assert!(acknowledged > 3, "{acknowledged}");
    let end = node.end();
    assert_eq!(end.status.code(), Some(5), "{}", end.errors);
    assert!(
        end.errors.contains("failed to write the records"),
        "{}",
        end.errors
    );
    let mut node = DurableNode::alone("dotted", &folder);
    for number in 0..acknowledged {
        assert_eq!(node.read(&format!("key-{number}")).len(), 1, "key-{number}");
    }
}

/// A node that is always busy must still run its timers.
#[test]
fn timers_go_off_while_requests_keep_coming() {
    let folder = support::empty_folder("durable-timers");
    let mut node = DurableNode::spawn(command("dynamo", &folder).args(["--anti-entropy-ms", "80"]));
    node.init("n1", &["n1", "n2"]);
    let mut input = fs::File::from(
        std::os::fd::AsFd::as_fd(&node.input)
            .try_clone_to_owned()
            .unwrap(),
    );
    let (stop, stopped) = std::sync::mpsc::channel::<()>();
    let busy = std::thread::spawn(move || {
        let pause = std::time::Duration::from_millis(2);
        while stopped.recv_timeout(pause) == Err(std::sync::mpsc::RecvTimeoutError::Timeout) {
            let body = json!({"type": "walk", "msg_id": 9});
            writeln!(
                input,
                "{}",
                json!({"src": "c1", "dest": "n1", "body": body})
            )
            .unwrap();
        }
    });
    let mut answers = 0;
    // The messages at the start are not a timer round, so they are skipped.
    let round = (0..20_000).find(|_| {
        let body = node.body();
        answers += u32::from(body["code"] == 10);
        body["type"] == "dynamo" && answers > 5
    });
    stop.send(()).unwrap();
    busy.join().unwrap();
    assert!(round.is_some(), "no round in {answers} answers");
    node.kill();
}
