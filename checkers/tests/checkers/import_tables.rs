//! Operations as people write them down: tables, a record for each operation, and the joined logs of several clients.

use sibcheck_checkers::{
    Outcome,
    format::AnyHistory,
    registers::{self, Budget},
};
use sibcheck_importers::import::{Format, ImportError, ImportedHistory, Options, import};

use crate::support::remarks::has_remark;

const STALE: &str = "\
client,op,key,value,start,end
a,put,x,1,1000,1040
b,get,x,1,1050,1070
a,put,x,2,1080,1100
b,get,x,1,1110,1130
";

fn read(text: &str) -> ImportedHistory {
    import(text.as_bytes(), "test", &Options::default())
        .unwrap_or_else(|error| panic!("{error}: {text}"))
}

fn outcome(import: &ImportedHistory) -> Outcome {
    let AnyHistory::Registers(history) = &import.history else {
        panic!("siblings")
    };
    registers::check(history, Budget::default())
        .unwrap()
        .outcome
}

#[test]
fn tables_are_read_in_the_forms_in_which_they_are_saved() {
    let fresh = STALE.replace("b,get,x,1,1110", "b,get,x,2,1110");
    let forms: [fn(&str) -> String; 10] = [
        str::to_owned,
        |text| text.replace(',', ";"),
        |text| text.replace(',', "\t"),
        |text| text.replace('\n', "\r\n"),
        |text| format!("\u{feff}{text}"),
        |text| format!("My measurements,,,,,\n,,,,,\n{text}"),
        |text| text.replace("\na,put,x,2", "\n,,,,,\n\na,put,x,2"),
        |text| {
            text.replace("put", "PUT")
                .replace("get", "Read")
                .replace("start", "Start (ms)")
        },
        |text| text.replace(",x,", ",\"x\",").replace(",1,", ", 1 ,"),
        // Decimal commas.
        |text| {
            text.replace(',', ";")
                .replace(";10", ";1,0")
                .replace(";11", ";1,1")
        },
    ];
    for form in forms {
        for (text, expected) in [(STALE, Outcome::Violated), (&fresh, Outcome::Valid)] {
            let text = form(text);
            let import = read(&text);
            assert_eq!(
                (import.format, import.error.clone()),
                (Format::Records, None),
                "{text}"
            );
            assert_eq!(outcome(&import), expected, "{text}");
        }
    }
}

#[test]
fn records_in_json_are_read_whatever_their_fields_are_called() {
    let ours = r#"{"client": "a", "op": "put", "key": "x", "value": 1, "start": 0.1, "end": 0.2}
        {"client": "b", "op": "get", "key": "x", "value": 1, "start": 0.3, "end": 0.4}
        {"client": "a", "op": "cas", "key": "x", "from": 1, "to": 2, "start": 0.5, "end": 0.6}
        {"client": "b", "op": "get", "key": "x", "value": 1, "start": 0.7, "end": 0.8}"#;
    let porcupine = r#"[{"ClientId": 0, "Input": {"Op": "put", "Key": "x", "Value": 1}, "Call": 1, "Output": {}, "Return": 2},
        {"ClientId": 0, "Input": {"Op": "put", "Key": "x", "Value": 2}, "Call": 3, "Output": {}, "Return": 4},
        {"ClientId": 1, "Input": {"Op": "get", "Key": "x"}, "Call": 5, "Output": {"Value": 1}, "Return": 6}]"#;
    let dates = r#"{"worker": 1, "method": "write", "val": 1, "started": "2024-05-01T12:00:00Z", "finished": "2024-05-01T12:00:01Z"}
        {"worker": 1, "method": "write", "val": 2, "started": "2024-05-01T12:00:02Z", "finished": "2024-05-01T12:00:03Z"}
        {"worker": 2, "method": "read", "result": 1, "started": "2024-05-01T12:00:03.5Z", "finished": "2024-05-01T12:00:04Z"}"#;
    for text in [ours, porcupine, dates] {
        assert_eq!(outcome(&read(text)), Outcome::Violated, "{text}");
        // While the last write is under way, the old value may still be read.
        let slow = text
            .replace("0.6}", "0.9}")
            .replace("\"Return\": 4", "\"Return\": 9");
        let slow = slow.replace("12:00:03Z", "12:00:09Z");
        assert_eq!(outcome(&read(&slow)), Outcome::Valid, "{slow}");
    }
}

#[test]
fn what_ends_when_another_begins_may_overlap_it() {
    let text =
        "client,op,value,start,end\na,write,1,1,2\na,write,2,2,3\nb,read,1,3,4\nb,read,2,4,5\n";
    assert_eq!(outcome(&read(text)), Outcome::Valid);
    // One client that is busy twice at a time is two.
    let text =
        "client,op,value,start,end\na,write,1,1,9\na,write,2,2,8\na,read,1,3,4\na,read,2,5,6\n";
    assert_eq!(outcome(&read(text)), Outcome::Valid);
    // An operation without an end may take effect at any time, or never.
    let text =
        "client,op,value,start,end\na,write,1,1,2\na,write,2,3,\nb,read,1,5,6\nb,read,2,7,8\n";
    assert_eq!(outcome(&read(text)), Outcome::Valid);
}

#[test]
fn records_that_cannot_be_checked_are_refused_with_the_reason() {
    for (text, reason) in [
        (
            "client,op,value,time\na,write,1,1\n",
            "one time does not tell what it overlapped",
        ),
        (
            "client,op,value,start,end\na,write,1,2,1\n",
            "line 2: this operation ends before it starts",
        ),
        (
            "client,op,value,start,end\na,write,,1,2\n",
            "line 2: expected the value that is written",
        ),
        (
            "client,op,value,start,end\na,juggle,1,1,2\n",
            "\"juggle\" is not an operation of a register",
        ),
        (
            "client,op,value,start,end\na,write,1,noon,2\n",
            "expected a time as a number or a date such as",
        ),
    ] {
        let error = import(text.as_bytes(), "test", &Options::default())
            .unwrap_err()
            .to_string();
        assert!(error.contains(reason), "{error}");
    }
    let latin = b"client,op,value,start,end\na,write,K\xe4se,1,2\n";
    let error = import(&latin[..], "test", &Options::default())
        .unwrap_err()
        .to_string();
    assert!(error.contains("line 2: expected UTF-8"), "{error}");
}

#[test]
fn logs_that_were_joined_are_sorted_by_their_times() {
    let logs = r#"{"type": "invoke", "client": "c1", "f": "write", "key": "x", "value": 1, "time": 1}
{"type": "ok", "client": "c1", "time": 2}
{"type": "invoke", "client": "c1", "f": "read", "key": "x", "time": 5}
{"type": "ok", "client": "c1", "value": 2, "time": 6}
{"type": "invoke", "client": "c2", "f": "write", "key": "x", "value": 2, "time": 3}
{"type": "ok", "client": "c2", "time": 4}"#;
    let sorted = read(logs);
    assert_eq!(outcome(&sorted), Outcome::Valid);
    assert!(has_remark(&sorted, "sorted", ""));
    // If one event has no time, the order of the file is all there is.
    let as_listed = read(&logs.replace(", \"time\": 4", ""));
    assert_eq!(outcome(&as_listed), Outcome::Violated);
    assert!(has_remark(&as_listed, "order_only", ""));
    let backwards = logs.replace("\"time\": 5", "\"time\": 1.5");
    let error = import(backwards.as_bytes(), "test", &Options::default()).unwrap_err();
    let ImportError::Line(error) = error else {
        panic!("{error}")
    };
    assert_eq!(error.line, 3);
    assert!(
        error.problem.contains("earlier than that in line 2"),
        "{error}"
    );
}

#[test]
fn joined_logs_of_siblings_are_sorted_too() {
    let logs = r#"{"type":"invoke","client":"c1","f":"write","key":"x","value":"a","time":1}
{"type":"ok","client":"c1","clock":{"n1":1},"time":2}
{"type":"invoke","client":"c1","f":"read","key":"x","time":7}
{"type":"ok","client":"c1","siblings":[{"value":"b","clock":{"n1":2}}],"context":{"n1":2},"time":8}
{"type":"invoke","client":"c2","f":"read","key":"x","time":3}
{"type":"ok","client":"c2","siblings":[{"value":"a","clock":{"n1":1}}],"context":{"n1":1},"time":4}
{"type":"invoke","client":"c2","f":"write","key":"x","value":"b","context":{"n1":1},"time":5}
{"type":"ok","client":"c2","clock":{"n1":2},"time":6}"#;
    let import = read(logs);
    assert!(has_remark(&import, "sorted", ""));
    let AnyHistory::Siblings(history) = &import.history else {
        panic!("registers")
    };
    let verdict = sibcheck_checkers::judge(history, sibcheck_checkers::Claim::Linearizable);
    assert_eq!(verdict.unwrap().outcome, Outcome::Valid);
}

#[test]
fn users_can_say_what_registers_held_at_first_and_what_null_means() {
    let text = r#"{"type":"invoke","client":"c1","f":"read","key":"x"}
{"type":"ok","client":"c1","value":0}
{"type":"invoke","client":"c1","f":"write","key":"x","value":1}
{"type":"ok","client":"c1"}
{"type":"invoke","client":"c1","f":"read","key":"x"}
{"type":"ok","client":"c1","value":null}"#;
    let assumed = read(text);
    assert_eq!(outcome(&assumed), Outcome::Violated);
    assert!(has_remark(&assumed, "nulls", ": 1;"));
    let outcome_with = |initial: i64, null_is_unknown| {
        let options = Options {
            initial: Some(initial.into()),
            null_is_unknown,
            ..Options::default()
        };
        outcome(&import(text.as_bytes(), "test", &options).unwrap())
    };
    assert_eq!(outcome_with(0, true), Outcome::Valid);
    assert_eq!(outcome_with(0, false), Outcome::Violated);
    assert_eq!(outcome_with(7, true), Outcome::Violated, "nothing wrote 0");
}

/// Whatever one reader calls a part of an event, the others know too.
#[test]
fn events_are_read_alike_however_their_parts_are_called() {
    let usual = r#"{"type":"invoke","client":"a","f":"write","key":"x","value":1}
{"type":"ok","client":"a"}
{"type":"invoke","client":"a","f":"cas","key":"x","expected":1,"value":2}
{"type":"ok","client":"a"}
{"type":"invoke","client":"b","f":"read","key":"x"}
{"type":"ok","client":"b","value":1}"#;
    let edn = |text: &str| {
        text.replace("\":", " ")
            .replace("{\"", "{:")
            .replace(",\"", ",:")
    };
    for (old, new) in [
        ("\"type\"", "\"Event\""),
        ("\"client\"", "\"thread_id\""),
        ("\"f\"", "\"op\""),
        ("\"cas\"", "\"compare_and_swap\""),
        ("\"read\"", "\"GET\""),
        ("\"key\"", "\"register\""),
        ("\"expected\"", "\"from\""),
        ("\"b\",\"value\"", "\"b\",\"result\""),
    ] {
        let stale = usual.replace(old, new);
        assert_ne!(stale, usual);
        let fresh = format!("{}2}}", stale.strip_suffix("1}").unwrap());
        for (text, expected) in [(stale, Outcome::Violated), (fresh, Outcome::Valid)] {
            for text in [edn(&text), text] {
                let import = read(&text);
                assert_eq!(import.error, None, "{text}");
                assert_eq!(outcome(&import), expected, "{text}");
            }
        }
    }
}

#[test]
fn a_quoted_title_is_not_taken_for_the_names_of_columns() {
    let text = "\"Log of client, key, value, time\"\nclient,op,key,value,start,end\na,write,x,1,1,2\nb,read,x,1,3,4\n";
    assert_eq!(outcome(&read(text)), Outcome::Valid);
}
