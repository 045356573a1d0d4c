//! Ids from a thread for each request. The argument is "broken" or "fixed".
//!
//! A plan chooses its preemptions by counting writes, so each line is one write with any version of Rust.

use std::{
    env,
    io::{self, Write},
    sync::Mutex,
    thread,
};

static LAST: Mutex<u64> = Mutex::new(0);

fn field<'a>(line: &'a str, name: &str) -> &'a str {
    let (_, rest) = line.split_once(&format!("\"{name}\":")).unwrap();
    rest.split([',', '}']).next().unwrap().trim_matches('"')
}

fn next_id() -> u64 {
    let last = LAST.lock().unwrap();
    let number = *last + 1;
    let held = env::args().any(|word| word == "fixed").then_some(last);
    io::stderr().write_all(b"issuing an id\n").unwrap();
    *held.unwrap_or_else(|| LAST.lock().unwrap()) = number;
    number
}

fn handle(line: &str) {
    let [node, client, id] = ["dest", "src", "msg_id"].map(|name| field(line, name));
    let body = match field(line, "type") {
        "init" => r#""type":"init_ok""#.to_owned(),
        "generate" => format!(r#""type":"generate_ok","id":"{node}-{}""#, next_id()),
        _ => r#""type":"error","code":10"#.to_owned(),
    };
    let reply =
        format!(r#"{{"src":"{node}","dest":"{client}","body":{{"in_reply_to":{id},{body}}}}}"#);
    io::stdout().write_all((reply + "\n").as_bytes()).unwrap();
}

fn main() {
    for line in io::stdin().lines() {
        thread::spawn(move || handle(&line.unwrap()));
    }
}
