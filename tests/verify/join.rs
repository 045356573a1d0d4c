//! `verify --join` reads several files as one history.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use crate::support::{CommandOutput, empty_folder, run_line};

fn verify(name: &str, [a, b]: [&str; 2], flags: &str) -> CommandOutput {
    let folder = empty_folder(&format!("join-{name}"));
    for (name, text) in [("a", a), ("b", b), ("idle", "")] {
        fs::write(folder.join(name), text).unwrap();
    }
    run_line(&folder, &format!("verify a b {flags}"))
}

const WRITES: &str = "type,f,value,time\ninvoke,put,1,1\nok,put,1,2\ninvoke,put,2,5\nok,put,2,6\n";

fn read_at(time: u32) -> String {
    format!("type,f,value,time\ninvoke,get,,{time}\nok,get,1,9\n")
}

#[test]
fn the_times_give_the_order_and_equal_ones_may_overlap() {
    for flags in [
        "",
        "idle",
        "--model revisioned",
        "--map .",
        "--map '.client = 0'",
    ] {
        for (time, code) in [(3, 0), (6, 0), (7, 1)] {
            let read = read_at(time);
            for files in [[WRITES, &read], [&read, WRITES]] {
                verify("order", files, &format!("--join {flags}")).expect(code, &["3 operations"]);
            }
        }
    }
}

#[test]
fn a_garbage_read_in_one_of_several_files_suggests_it() {
    let files = [
        "op,value,start,end\nput,1,1,2\n",
        "op,value,start,end\nget,1,3,4\n",
    ];
    verify("hint", files, "").expect(3, &["give --join"]);
    verify("hint", files, "--join").expect(0, &[]);
}

#[test]
fn an_error_names_its_file_and_line() {
    for (second, problem) in [
        (
            "type,f,value\ninvoke,get,\nok,get,1\n",
            "b: line 2: expected a time",
        ),
        (
            &read_at(10),
            "b: line 3: expected times that do not run backwards",
        ),
        (
            "type,f,time\ninvoke,get,3\nok,get,4\n",
            "line 3: in b: expected the value",
        ),
        (
            "{:type :invoke :f :read :time 3}\n",
            "b: this file has Jepsen EDN",
        ),
    ] {
        verify("errors", [WRITES, second], "--join").expect(2, &[problem]);
    }
}

#[test]
fn clients_of_two_files_with_one_name_are_two_owners() {
    let holder = "thread,f,key,start,end\n0,acquire,a,1,2\n0,acquire,b,10,20\n";
    for (start, code) in [(11, 1), (21, 0)] {
        let other = format!("thread,f,key,start,end\n0,release,a,{start},22\n");
        verify("owners", [holder, &other], "--join --model owned-mutex").expect(code, &[]);
    }
}
