//! Ids from a thread for each request. The argument is "racy" or "locked".

use std::{env, io, sync::Mutex, thread};

static LAST: Mutex<u64> = Mutex::new(0);

fn field<'a>(line: &'a str, name: &str) -> &'a str {
    let (_, rest) = line.split_once(&format!("\"{name}\":")).unwrap();
    rest.split([',', '}']).next().unwrap().trim_matches('"')
}

fn next_id() -> u64 {
    let last = LAST.lock().unwrap();
    let number = *last + 1;
    let held = env::args().any(|word| word == "locked").then_some(last);
    eprintln!("issuing {number}");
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
    println!(r#"{{"src":"{node}","dest":"{client}","body":{{"in_reply_to":{id},{body}}}}}"#);
}

fn main() {
    for line in io::stdin().lines() {
        thread::spawn(move || handle(&line.unwrap()));
    }
}
