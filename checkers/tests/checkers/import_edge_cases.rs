//! Unusual and ambiguous files of other tools: each is checked as what it is, or refused with the reason.

use sibcheck_checkers::{
    Outcome,
    format::AnyHistory,
    registers::{self, Budget},
};
use sibcheck_importers::import::{Options, import};

use crate::search;

use crate::support;

/// The verdict on a register, or why there is none.
fn register_outcome(text: &str) -> Result<Outcome, String> {
    let imported = import(text.as_bytes(), "given", &Options::default());
    let imported = imported.map_err(|error| error.to_string())?;
    if let Some(error) = imported.error {
        return Err(error.to_string());
    }
    let AnyHistory::Registers(history) = imported.history else {
        return Err("no register".to_owned());
    };
    let verdict = registers::check(&history, Budget::default());
    Ok(verdict.map_err(|error| error.to_string())?.outcome)
}

#[track_caller]
fn refused(text: &str, because: &str) {
    let why = register_outcome(text).unwrap_err();
    assert!(why.contains(because), "{why}");
}

/// Events in plain JSON: a function with its value, and what was answered.
fn plain(events: &[(&str, &str, &str)]) -> String {
    let lines = events.iter().map(|(function, request, response)| {
        format!(
            "{{\"type\":\"invoke\",\"client\":\"a\",\"f\":\"{function}\",\"key\":\"x\",\"value\":{request}}}\n\
             {{\"type\":\"ok\",\"client\":\"a\",\"value\":{response}}}\n"
        )
    });
    lines.collect()
}

#[test]
fn sets_lists_and_transactions_are_no_registers() {
    for found in ["[1,2]", "[]", "{\"1\":2}"] {
        let reads = plain(&[("write", "1", "1"), ("read", "null", found)]);
        refused(&reads, "this is not a register");
    }
    let begins = plain(&[
        ("read", "null", "[]"),
        ("write", "1", "1"),
        ("read", "null", "1"),
    ]);
    assert_eq!(register_outcome(&begins), Ok(Outcome::Valid));
    let lists = plain(&[("write", "[1]", "[1]"), ("read", "null", "[1]")]);
    assert_eq!(register_outcome(&lists), Ok(Outcome::Valid));
    let transaction = plain(&[("write", "[[\"w\",\"x\",1]]", "null")]);
    refused(&transaction, "no register");
    let table = "client,op,key,value,start,end\na,put,x,1,1,2\nb,get,x,\"[1, 2]\",5,6\n";
    refused(table, "this is not a register");
}

#[test]
fn each_preloaded_register_may_begin_with_a_value_of_its_own() {
    let table = "client,op,key,value,start,end\na,get,x,10,1,2\na,get,y,20,3,4\na,put,x,11,5,6\n";
    assert_eq!(register_outcome(table), Ok(Outcome::Violated));
    let then = |row: &str| {
        use sibcheck_importers::verify::{Options, verify};
        let options = Options {
            preloaded: true,
            ..Options::default()
        };
        let verified = verify(&format!("{table}{row}\n").as_bytes(), &options);
        verified
            .map(|result| result.found.outcome())
            .map_err(|error| error.to_string())
    };
    assert_eq!(then("a,get,x,11,7,8"), Ok(Outcome::Valid));
    assert_eq!(then("a,get,y,20,7,8"), Ok(Outcome::Valid));
    assert_eq!(then("a,get,x,10,7,8"), Ok(Outcome::Violated));
    assert_eq!(then("a,get,y,30,7,8"), Ok(Outcome::Violated));
    let mixed_up = "client,op,key,value,start,end\na,get,x,,1,2\na,put,x,1,3,4\na,get,y,1,5,6\n";
    assert_eq!(register_outcome(mixed_up), Ok(Outcome::Violated));
}

#[test]
fn a_refusal_proves_something_only_if_it_speaks_of_the_value() {
    let events = |why: &str| {
        format!(
            "{{:process 0, :type :invoke, :f :write, :value 1}}\n{{:process 0, :type :ok, :f :write, :value 1}}\n\
             {{:process 1, :type :invoke, :f :cas, :value [1 2]}}\n\
             {{:process 1, :type :fail, :f :cas, :value [1 2], :error [:precondition-failed \"{why}\"]}}\n"
        )
    };
    for silent in [
        "412 Precondition Failed",
        "conflict",
        "stale generation",
        "sequence number 4 != 5",
        "compare failed",
        "expected version 3, but had 4",
    ] {
        assert_eq!(
            register_outcome(&events(silent)),
            Ok(Outcome::Unknown),
            "{silent}"
        );
    }
    for clear in ["expected 1, but had 3", "current value 3 is not 1"] {
        assert_eq!(
            register_outcome(&events(clear)),
            Ok(Outcome::Violated),
            "{clear}"
        );
    }
}

#[test]
fn logs_of_several_clients_may_be_joined_in_every_format() {
    let map = |process: u32, kind: &str, f: &str, value: &str, time: u32| {
        format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}, :time {time}}}\n")
    };
    let first = map(0, "invoke", "write", "1", 1)
        + &map(0, "ok", "write", "1", 2)
        + &map(0, "invoke", "read", "nil", 7)
        + &map(0, "ok", "read", "2", 8);
    let second = map(1, "invoke", "write", "2", 3) + &map(1, "ok", "write", "2", 4);
    assert_eq!(
        register_outcome(&(first.clone() + &second)),
        Ok(Outcome::Valid)
    );
    let again = first + &map(0, "invoke", "read", "nil", 5);
    refused(&again, "backwards");
    let line = |second: u32, event: &str| {
        format!("2023-01-10 10:06:{second},020{{GMT}}\tINFO\t[worker] jepsen.util: {event}\n")
    };
    let log = line(45, "0\t:invoke\t:write\t1")
        + &line(46, "0\t:ok\t:write\t1")
        + &line(49, "0\t:invoke\t:read\tnil")
        + &line(50, "0\t:ok\t:read\t2")
        + &line(47, "1\t:invoke\t:write\t2")
        + &line(48, "1\t:ok\t:write\t2");
    assert_eq!(register_outcome(&log), Ok(Outcome::Valid));
}

#[test]
fn what_records_say_of_an_end_counts() {
    let table =
        |columns: &str, rows: &str| register_outcome(&format!("client,op,key,{columns}\n{rows}"));
    let lost = "a,put,x,1,1,2,\na,put,x,2,3,4,connection refused\na,get,x,1,5,6,\n";
    assert_eq!(table("value,start,end,error", lost), Ok(Outcome::Valid));
    let timed_out = "a,put,x,1,1,2,\nb,get,x,,3,4,timeout\na,get,x,1,5,6,\n";
    assert_eq!(
        table("value,start,end,error", timed_out),
        Ok(Outcome::Valid)
    );
    let none = "a,put,x,1,1,2,<nil>\na,get,x,5,3,4,<nil>\n";
    assert_eq!(table("value,start,end,error", none), Ok(Outcome::Violated));
    let version = "a,put,x,1,1,2,409\na,get,x,,3,4,1\n";
    assert_eq!(table("value,start,end,result", version), Ok(Outcome::Valid));
    let coded = |code: &str| {
        let record = |op: &str, value: u32, time: u32, status: &str| {
            let end = time + 1;
            format!(
                "{{\"client\":\"a\",\"op\":\"{op}\",\"key\":\"x\",\"value\":{value},\"start\":{time},\"end\":{end},\"status\":{status}}}\n"
            )
        };
        let writes = record("put", 1, 1, "200") + &record("put", 2, 3, code);
        register_outcome(&(writes + &record("get", 1, 5, "\"ok\"")))
    };
    for (code, outcome) in [
        ("200", Outcome::Violated),
        ("\"200\"", Outcome::Violated),
        ("412", Outcome::Valid),
        ("\"503\"", Outcome::Valid),
    ] {
        assert_eq!(coded(code), Ok(outcome), "{code}");
    }
    let swap = |result: &str, then: u32| {
        let rows =
            format!("a,put,x,1,,,1,2,ok\na,cas,x,,1,2,3,4,{result}\na,get,x,,,,5,6,{then}\n");
        table("value,expected,new,start,end,result", &rows)
    };
    assert_eq!(swap("412", 1), Ok(Outcome::Valid));
    assert_eq!(swap("200", 1), Ok(Outcome::Violated));
    assert_eq!(
        swap("false", 1),
        Ok(Outcome::Violated),
        "the register held 1"
    );
}

#[test]
fn the_end_of_an_operation_has_many_names_and_is_needed() {
    let records = |end: &str, function: &str| {
        let record = |f: &str, value: u32, time: u32| {
            let next = time + 1;
            format!(
                "{{\"process\":{value},\"{function}\":\"{f}\",\"key\":\"x\",\"value\":{value},\"startTime\":{time},\"{end}\":{next}}}\n"
            )
        };
        register_outcome(&(record("write", 1, 1) + &record("write", 2, 3) + &record("read", 1, 5)))
    };
    for end in [
        "complete_time",
        "end_ts",
        "until",
        "finishTime",
        "end_time_ms",
    ] {
        assert_eq!(records(end, "f"), Ok(Outcome::Violated), "{end}");
    }
    assert_eq!(records("endTime", "type"), Ok(Outcome::Violated));
    let why = records("whenever", "f").unwrap_err();
    assert!(why.contains("found none in the whole file"), "{why}");
}

#[test]
fn histories_in_an_array_are_read() {
    let lines =
        "{\"sibcheck_history\":1,\"origin\":\"o\",\"tombstones\":\"shown\",\"operations\":0}";
    let array = format!("[\n  {}\n]\n", lines.replace(',', ",\n    "));
    for text in [array, format!("[{lines}]")] {
        let mut read = sibcheck_importers::import::open(text.as_bytes()).unwrap();
        let history = sibcheck_checkers::format::read_recorded(&mut read).unwrap();
        assert!(matches!(history, AnyHistory::Siblings(_)));
    }
}

#[test]
fn many_lost_writes_are_counted_at_once() {
    let write = |op: u32| {
        format!(
            "{{\"op\":{op},\"client\":\"c{}\",\"node\":\"n1\",\"key\":\"x\",\"invoked_ns\":{op},\"completed_ns\":{op},\
             \"status\":\"ok\",\"write\":{{\"value\":{op},\"clock\":{{\"n1\":{}}}}}}}\n",
            op % 8,
            op + 1
        )
    };
    let many = search::quick_or_full(5_000, 30_000);
    let text = format!(
        "{{\"sibcheck_history\":1,\"origin\":\"o\",\"tombstones\":\"shown\",\"operations\":{many}}}\n{}",
        (0..many).map(write).collect::<String>()
    );
    let history = sibcheck_checkers::format::read_history(text.as_bytes()).unwrap();
    let claim = sibcheck_checkers::Claim::Eventual;
    let verdict = support::verdict(&history, claim);
    // Each write is above all that other clients have written before it.
    let many = u64::from(many);
    let clients = 8;
    let of_others = (0..many).map(|op| op - op / clients).sum::<u64>();
    let found = &verdict.violations[0];
    assert_eq!(found.more + 1, of_others, "{found:?}");
}

#[test]
fn a_list_inside_an_object_is_the_history() {
    let event = |kind: &str, f: &str, value: &str| {
        format!("{{\"type\":\"{kind}\",\"process\":1,\"f\":\"{f}\",\"value\":{value}}}")
    };
    let events = [
        event("invoke", "write", "1"),
        event("ok", "write", "1"),
        event("invoke", "read", "null"),
        event("ok", "read", "2"),
    ];
    let lists = [events.join(","), events.join(",\n")];
    for list in &lists {
        for text in [
            format!("{{\"history\":[{list}]}}"),
            format!(
                "{{\n \"command\":\"./bench [\",\"runs\":[{{\"n\":1}}],\n \"operations\": [\n{list}], \"took\":3}}\n"
            ),
        ] {
            assert_eq!(register_outcome(&text), Ok(Outcome::Violated), "{text}");
        }
    }
    let cut = format!("{{\n\"history\":[\n{},\n{{\"type\":3}}]}}", lists[1]);
    refused(&cut, "line 7: ");
    let two = format!("{{\"a\":[{0}],\"b\":[{0}]}}", lists[0]);
    refused(&two, "2 lists of operations, \"a\" and \"b\"");
}
