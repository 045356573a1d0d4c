//! `verify` gives one history the same verdict in every spelling, and none that rests on an assumption.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fmt::Write, fs};

use serde_json::{Value as Json, json};
use sibcheck_base::random::{Purpose, Random};

use crate::support::{
    empty_folder, have,
    histories::{edn, verify},
    run_line, search,
};

#[derive(Clone, Copy)]
struct RegisterCall {
    is_read: bool,
    value: Option<u64>,
    expected: Option<u64>,
    /// 0 for ok, 1 for a failure, 2 for a timeout.
    status: usize,
}

/// Operations that overlap their neighbours. Violation 0 is none.
fn history(seed: u64, violation: u64) -> Vec<RegisterCall> {
    let mut random = Random::new(seed, Purpose::Operations);
    let mut held = None;
    let mut all = Vec::new();
    let read = |value| RegisterCall {
        is_read: true,
        value,
        expected: None,
        status: 0,
    };
    let write = |value, expected, status| RegisterCall {
        is_read: false,
        value: Some(value),
        expected,
        status,
    };
    match violation {
        1 => all.extend([write(99, None, 1), read(Some(99))]),
        2 => all.extend([read(Some(50)), write(99, None, 1)]),
        _ => {}
    }
    for value in 1..=random.below(8) {
        let (status, is_read) = (
            usize::try_from(random.below(5).saturating_sub(2)).unwrap(),
            random.below(2) == 0,
        );
        all.push(if is_read {
            RegisterCall {
                status,
                ..read(held.filter(|_| status == 0))
            }
        } else {
            write(value, held.filter(|_| value % 2 == 0), status)
        });
        if !is_read && (status == 0 || status == 2 && random.below(2) == 0) {
            held = Some(value);
        }
    }
    all.extend([
        write(50, None, 0),
        write(51, Some(50), 0),
        write(52, None, 2),
        read(Some(51)),
    ]);
    all.extend(
        [
            (3, read(None)),
            (4, read(Some(50))),
            (5, write(53, Some(50), 0)),
        ]
        .iter()
        .filter(|(at, _)| *at == violation)
        .map(|(_, wrong)| *wrong),
    );
    all
}

const SPELLINGS: usize = 16;

fn spelt(operations: &[RegisterCall], spelling: usize) -> String {
    let mut text = match spelling {
        8.. => format!(
            "client;method;key;value;expected;{};start;end\n",
            if spelling < 10 { "result" } else { "status" }
        ),
        _ => String::new(),
    };
    let mut events = Vec::new();
    for (
        client,
        &RegisterCall {
            is_read,
            value,
            expected,
            status,
        },
    ) in (0_u64..).zip(operations)
    {
        let start = 2 * client;
        let end = 2 * client + 3;
        let kind = ["ok", "fail", "info"][status];
        let is_missing = status == 0 && value.is_none();
        let f = if is_read { "get" } else { "put" };
        let code = if is_missing {
            404
        } else {
            [200, 412, 503][status]
        };
        let cell = |value: Option<u64>| value.map_or_default(|value| value.to_string());
        let conditional = |mut record: Json| {
            record
                .as_object_mut()
                .unwrap()
                .extend(expected.map(|old| ("expected".to_owned(), json!(old))));
            record
        };
        let time = |at: u64| match (spelling, 995 + at) {
            (11..=13, time @ 1_000..) => {
                format!("1{}{:03}", [",", ".", " "][spelling - 11], time - 1_000)
            }
            (14, _) if at < 5 => format!("12/5/2024 11:59:5{at} PM"),
            (14, _) => format!("13/5/2024 12:00:{at:02} AM"),
            (15, _) => format!("01.05.24 9:00:00,{at:03}"),
            (_, time) => time.to_string(),
        };
        for (at, kind, value) in [
            (start, "invoke", if is_read { None } else { value }),
            (end, kind, value),
        ] {
            if spelling >= 5 {
                break;
            }
            let plain = (
                if is_read { "read" } else { "write" },
                value.map_or("nil".to_owned(), |value| value.to_string()),
            );
            let (name, edn) =
                expected.map_or(plain, |old| ("cas", format!("[{old} {}]", cell(value))));
            events.push((
                at,
                match spelling {
                    0 => format!("{{:type :{kind}, :process {client}, :f :{name}, :value {edn}}}"),
                    1 => format!("{client}\t:{kind}\t:{name}\t{edn}"),
                    2 => format!("INFO  jepsen.util - [ {at} ] {client}\t:{kind}\t:{name}\t{edn}"),
                    4 if is_missing && kind == "ok" => {
                        json!({"type": "fail", "client": client, "error": "Not Found"}).to_string()
                    }
                    _ => {
                        conditional(json!({"type": kind, "client": client, "f": f, "value": value}))
                            .to_string()
                    }
                },
            ));
        }
        let input = conditional(json!({"Op": f, "Value": if is_read { None } else { value }}));
        let porcupine = |output| {
            json!({"ClientId": client, "Input": input, "Output": output, "Call": start, "Return": end}).to_string()
        };
        let line = match spelling {
            ..5 => continue,
            5 => conditional(json!({"op": f, "value": value.unwrap_or(0), "found": value.is_some(), "status": kind, "start": start, "end": end})).to_string(),
            6 | 7 if status == 1 => continue,
            6 => porcupine(json!({"Value": value, "Error": if status == 0 { "" } else { "timeout" }})),
            7 => porcupine(json!({"Value": value.unwrap_or(0), "Exists": !is_missing, "Ok": status == 0})),
            _ => {
                let f = expected.map_or(f, |_| "CAS");
let status = if spelling == 8 { ["OK", "failed", "timeout"][status].to_owned() } else { code.to_string() };
                format!("{client};{f};k;{};{};{status};{};{}", cell(value), cell(expected), time(start), time(end))
            }
        };
        events.push((start, line));
    }
    events.sort();
    for (_, line) in events {
        writeln!(text, "{line}").unwrap();
    }
    text
}

#[test]
fn a_planted_violation_is_never_valid_and_its_original_always() {
    let (folder, mut line, mut cases) = (
        empty_folder("readings-spellings"),
        "verify --format json".to_owned(),
        Vec::new(),
    );
    for (seed, spelling) in (0..search::quick_or_full(24, 120))
        .flat_map(|seed| (0..SPELLINGS).map(move |spelling| (seed, spelling)))
    {
        let text = spelt(&history(seed / 6, seed % 6), spelling);
        fs::write(folder.join(cases.len().to_string()), &text).unwrap();
        write!(line, " {}", cases.len()).unwrap();
        cases.push((seed % 6, text));
    }
    let report: Json = serde_json::from_str(&run_line(&folder, &line).stdout).unwrap();
    for (at, (violation, text)) in cases.iter().enumerate() {
        let file = &report["files"][at];
        let outcome = file["verdict"]["outcome"].as_str();
        assert!(
            matches!(
                (violation, outcome),
                (0, Some("valid")) | (1.., Some("violated")) | (1 | 2, Some("unknown"))
            ),
            "{text}{file:#}"
        );
    }
}

#[test]
fn a_deciding_assumption_gives_unknown_and_both_options_settle_it() {
    let siblings = edn(
        r#"1 write :key 1 :value "x" > :ok :context "a"; 2 write :key 1 :value "y" > :ok :context "b";
        3 read :key 1 > :ok :siblings ["x" "y"] :context "b"; 3 delete :key 1 :context "b" > :ok; 3 read :key 1 :final true > :ok :siblings ["x"]"#,
    );
    for (text, violated, valid) in [
        (
            edn("1 write :value 0 > :fail; 2 read > :ok :value 0"),
            "--initial null",
            "--initial 0",
        ),
        (
            edn("1 read :key 1 > :ok :value 0; 1 read :key 2 > :ok :value 7"),
            "--initial 0",
            "--preloaded",
        ),
        (
            "op,value,expected,start,end\nput,a,,1,2\nput,b,,3,4\nget,b,,5,6\n".to_owned(),
            "--expects-absent yes",
            "--expects-absent no",
        ),
        (
            edn("1 lock > :ok :value 5; 1 unlock > :ok; 2 lock > :ok :value 4"),
            "--model fenced-mutex",
            "--model mutex",
        ),
        (siblings, "--revisions no", "--revisions yes"),
        (
            edn("1 acquire > :ok; 2 release > :ok"),
            "--model owned-mutex",
            "--model mutex",
        ),
    ] {
        verify("assumptions", &text, "")
            .expect(3, &["UNKNOWN", &format!("violated with {violated}"), valid]);
        verify("assumptions", &text, violated).expect(1, &[]);
        verify("assumptions", &text, valid).expect(0, &[]);
    }
    let seven = edn("1 read > :ok :value 7");
    assert_eq!(
        sibcheck::testing::Check::new()
            .history(seven.as_bytes())
            .unwrap_err()
            .kind(),
        sibcheck::testing::ProblemKind::Inconclusive
    );
    verify(
        "assumptions",
        &edn("1 write :value 5 :expected 0 > :ok; 2 read > :ok :value 5"),
        "",
    )
    .expect(3, &["--model revisioned"]);
    verify("assumptions", "op,value,if_match,etag,result,start,end\nput,a,,x,ok,1,2\nput,b,y,,false,3,4\nput,c,x,,failed,5,6\nput,d,*,z,ok,7,8\nget,d,,z,ok,9,10\n", "").expect(0, &["model: revisioned"]);
    verify(
        "assumptions",
        &edn("1 lock :name 1 > :ok; 2 lock :name 2 > :ok"),
        "",
    )
    .expect(3, &["not used: name"]);
    verify("assumptions", "op,value,start,end\nput,a,1/2/2024 1:00,1/2/2024 1:01\nget,a,2/1/2024 1:00,2/1/2024 1:01\n", "").expect(2, &["notation"]);
    verify(
        "assumptions",
        &edn("1 enqueue :value 1 > :ok; 1 remove > :ok"),
        "",
    )
    .expect(2, &["\"remove\""]);
}

#[test]
fn a_context_without_a_response_ends_the_check_of_its_key() {
    let history = |before: &str, context: &str, ending: &str, after: &str| {
        edn(&format!(
            "1 write :key 1 :value 1 > :ok; 2 write :key 1 :value 2 > :ok; \
             2 read :key 1 > :ok :siblings {before} :context \"seen\"; \
             2 write :key 1 :value 3 :context \"{context}\" > {ending}; \
             3 read :key 1 :final true > :ok :siblings {after}"
        ))
    };
    for (before, context, ending, after, code, words) in [
        ("[1 2]", "seen", ":ok", "[3]", 0, "VALID"),
        ("[1 2]", "other", ":ok", "[3]", 3, "from line 7 on"),
        ("[1 2]", "other", ":ok", "[2 3]", 3, "from line 7 on"),
        ("[1 2]", "other", ":fail", "[1 2]", 0, "VALID"),
        ("[1 2]", "other", ":fail", "[2]", 1, "VIOLATED"),
        ("[1 9]", "other", ":ok", "[3]", 1, "Garbage read"),
        ("[1 2]", "other", ":ok", "[3 9]", 1, "Garbage read"),
        ("[1 2]", "other", ":ok", "[3 3]", 1, "Duplicate"),
    ] {
        let history = history(before, context, ending, after);
        verify("unmatched", &history, "").expect(code, &[words]);
    }
    let unmatched = history("[1 2]", "other", ":ok", "[3]");
    verify("unmatched", &unmatched, "--strongest").expect(3, &["from line 7 on"]);
}

#[test]
fn a_history_is_not_valid_if_operations_were_skipped() {
    let register = edn("1 write :value 1 > :ok; 1 read > :ok :value 1");
    let lines =
        "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n0\t:invoke\t:read\tnil\n0\t:ok\t:read\t1\n";
    let log = edn(
        "1 send :value [[:send 1 1]] > :ok :value [[:send 1 [0 1]]]; \
                   1 poll :value [[:poll]] > :ok :value [[:poll {1 [[0 1]]}]]",
    );
    let poll = edn("2 poll :value [[:poll]] > :ok :value [[:poll]]");
    for (history, last, code, words) in [
        (
            &*register,
            "{:process :nemesis :type :ok :f :read :value 7}",
            0,
            "VALID",
        ),
        (
            &register,
            "{:process :monitor :type :ok :f :sample :value 7}",
            0,
            "VALID",
        ),
        (
            &register,
            "{:process :final :type :ok :f :read :value 7}",
            3,
            "in line 5",
        ),
        (lines, ":nemesis\t:info\t:start\tnil", 0, "VALID"),
        (lines, ":final\t:ok\t:read\t7", 3, "in line 5"),
        (&log, "", 0, "VALID"),
        (&log, &poll, 3, "does not record"),
    ] {
        let history = format!("{}\n{last}\n", history.trim_end());
        verify("skipped", &history, "").expect(code, &[words]);
    }
}

#[test]
fn transactions_keep_their_marks_and_may_repeat_values() {
    let records = |transactions: &[(&str, &str)]| {
        (0..)
            .zip(transactions)
            .fold(String::new(), |text, (at, (steps, rest))| {
                format!(
                    "{text}{{\"client\":{at},\"start\":{},\"end\":{},\"txn\":[{steps}]{rest}}}\n",
                    2 * at,
                    2 * at + 1
                )
            })
    };
    let (write, read, bump, aborted) = (
        r#"["w",1,4]"#,
        r#"["r",1,4]"#,
        r#"["r",1,4],["w",1,5]"#,
        r#","status":"aborted""#,
    );
    let (append, strict, snapshot) = (
        (r#"["append",1,7]"#, ""),
        "--claim strict-serializable",
        "--claim snapshot-isolation",
    );
    let many = [[(write, ""), (read, "")]; 40].concat();
    for (transactions, flags, code, words) in [
        (
            &[(write, ""), (bump, ""), (bump, ""), (r#"["r",1,5]"#, "")][..],
            snapshot,
            1,
            "Lost update",
        ),
        (
            &[(write, ""), (bump, ""), (write, ""), (bump, "")],
            strict,
            0,
            "",
        ),
        (&[(write, aborted), (write, ""), (read, "")], strict, 0, ""),
        (
            &[(write, aborted), (read, ""), (write, "")],
            "",
            3,
            "UNKNOWN (claim read-committed) Aborted read: ",
        ),
        (
            &[(write, ""), (read, "")],
            "",
            0,
            "VALID (claim strict-serializable)",
        ),
        (&[append, append, (r#"["r",1,[7,7]]"#, "")], strict, 0, ""),
        (
            &[append, append, (r#"["r",1,[7]]"#, r#","final":true"#)],
            "",
            1,
            "Lost write",
        ),
        (&many, strict, 0, ""),
        (
            &[&many[..], &[(r#"["r",1,null]"#, "")]].concat(),
            strict,
            1,
            "",
        ),
        (
            &[&many[..], &[(bump, ""), (read, "")]].concat(),
            strict,
            3,
            "multi-register",
        ),
        (
            &[&many[..], &[(bump, ""), (read, "")]].concat(),
            "--model multi-register",
            1,
            "1 is 5",
        ),
    ] {
        verify("transactions", &records(transactions), flags).expect(code, &[words]);
    }
    let aborted_read = records(&[(write, aborted), (read, "")]);
    for (flags, code, words) in [
        ("", 3, "--claim read-uncommitted"),
        ("--claim read-uncommitted", 0, "VALID"),
        (strict, 1, "Aborted read: "),
        ("--format json", 3, "undeclared_level"),
        ("--format junit", 3, "Aborted read: "),
        ("--format markdown", 3, "Aborted read: "),
    ] {
        verify("transactions", &aborted_read, flags).expect(code, &[words]);
    }
}

#[test]
fn a_level_applies_only_to_transactions_and_may_come_from_a_results_file() {
    let strict = "--claim strict-serializable";
    let bank =
        edn("1 transfer :value {:from 0 :to 1 :amount 1} > :ok; 1 read > :ok :value {0 5, 1 5}");
    verify("transactions", &bank, strict).expect(3, &[]);
    verify("transactions", &bank, "").expect(0, &["but only totals and balances"]);
    let folder = empty_folder("readings-folder");
    fs::write(
        folder.join("history.edn"),
        edn("1 txn :value [[:w 1 1]] > :fail; 2 txn :value [[:r 1 nil]] > :ok :value [[:r 1 1]]"),
    )
    .unwrap();
    fs::write(
        folder.join("results.edn"),
        "{:valid? false :elle {:valid? false :not #{:read-committed}}}",
    )
    .unwrap();
    run_line(&folder, "verify .").expect(1, &["claim read-committed"]);
}

#[test]
fn models_are_detected_and_say_why_they_refuse() {
    for (operations, model, why) in [
        (
            "1 put :value 1 :version 0 > :ok; 2 put :value 2 :version 0 > :ok",
            "versioned",
            "another version",
        ),
        (
            r#"1 put :value 1 > :ok :etag "a"; 1 put :value 2 :if-match "a" > :ok; 2 put :value 3 :if-match "a" > :ok"#,
            "revisioned",
            "another version",
        ),
        (
            "1 acquire > :ok :token 2; 1 release > :ok; 2 acquire > :ok :token 2",
            "mutex",
            "does not exceed",
        ),
        (
            "1 add-and-get :value 2 > :ok :value 2; 2 read > :ok :value 0",
            "counter",
            "another value",
        ),
        (
            "1 add :value 2 > :ok; 1 remove :value 2 > :ok; 2 read > :ok :value [2]",
            "set",
            "other elements",
        ),
        (
            "1 append :value 1 :expected-length 0 > :ok; 2 append :value 2 :expected-length 0 > :ok",
            "stream",
            "another length",
        ),
        (
            "1 txn :value [[:write :x 1]] > :ok; 2 txn :value [[:read :x nil]] > :ok :value [[:read :x 0]]",
            "multi-register",
            "x is 1",
        ),
    ] {
        verify("detected", &edn(operations), "").expect(1, &[&format!("model: {model}"), why]);
        verify("detected", &edn(operations), "--format html")
            .expect(1, &["The longest valid order has", why]);
    }
}

#[test]
fn a_users_model_gets_all_fields_and_its_failure_is_no_verdict() {
    let python = "initial = {1: set()}\ndef partition(request): return request['room']\ndef step(state, request, response):\n    BUG\n    if request['Seat'] in state[1]: return 'it is taken'\n    state[1].add(request['Seat'])\n    return [state]\n";
    let javascript = "export default { initial: new Set(), partition: (request) => request.room, step(state, { Seat }) { BUG; return state.has(Seat) ? 'it is taken' : [state.add(Seat)]; } };";
    let folder = empty_folder("readings-user");
    let valid = "op,room,Seat,status,start,end\nbook,a,1,timeout,1,2\nbook,a,1,ok,3,4\nbook,a,1,fail,5,6\nbook,b,1,ok,7,8\n";
    fs::write(folder.join("valid"), valid).unwrap();
    fs::write(
        folder.join("violated"),
        format!("{valid}book,a,1,ok,9,10\n"),
    )
    .unwrap();
    for (interpreter, file, source, hang) in [
        ("python3", "m.py", python, "while True: pass"),
        ("node", "m.mjs", javascript, "for (;;)"),
    ] {
        for (bug, history, code, words) in [
            ("0", "valid", 0, "2 keys"),
            ("0", "violated", 1, "step 2 is refused: it is taken"),
            ("nothing", "valid", 2, "line 3: book"),
            ("return []", "valid", 2, "the reason for a refusal"),
            (hang, "valid", 2, "did not return"),
        ]
        .into_iter()
        .filter(|_| have(interpreter))
        {
            fs::write(folder.join(file), source.replace("BUG", bug)).unwrap();
            run_line(&folder, &format!("verify --model {file} {history}")).expect(code, &[words]);
        }
    }
}

#[test]
fn many_clients_and_timeouts_are_decided() {
    let (mut random, mut held, mut rows) = (
        Random::new(1, Purpose::Operations),
        0,
        "op,value,expected,start,end\nput,0,,0,1\n".to_owned(),
    );
    for at in 40..2_000 {
        let (start, value, kind) = (at - random.below(30), random.below(5), random.below(3));
        let end = if random.below(10) == 0 {
            String::new()
        } else {
            (at + random.below(30)).to_string()
        };
        let request = match kind {
            0 => format!("get,{held},"),
            1 => format!("put,{value},"),
            _ => format!("cas,{value},{held}"),
        };
        writeln!(rows, "{request},{start},{end}").unwrap();
        held = if kind > 0 { value } else { held };
    }
    verify("timeouts", &rows, "--budget-steps 5000000").expect(0, &[]);
    verify(
        "timeouts",
        &(rows + "get,,,3000,3001\n"),
        "--budget-steps 5000000",
    )
    .expect(1, &[]);
}

#[test]
fn a_users_model_gets_no_response_after_a_timeout() {
    let folder = empty_folder("readings-user-timeout");
    let model = "initial = 0\ndef step(state, request, response):\n    return 'it has answered' if response else [state]\n";
    fs::write(folder.join("m.py"), model).unwrap();
    for (error, is_violated) in [("context deadline exceeded", false), ("ErrNoKey", true)] {
        fs::write(
            folder.join("history"),
            format!("op,err,start,end\nget,{error},1,2\n"),
        )
        .unwrap();
        if have("python3") {
            let output = run_line(&folder, "verify history --model m.py");
            assert_eq!(
                output.stdout.starts_with("VIOLATED"),
                is_violated,
                "{}",
                output.stdout
            );
        }
    }
}

#[test]
fn a_users_model_sees_a_missing_key_without_a_repeated_function() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("readings-user-missing");
    let model = "initial = None\ndef step(state, request, response):\n    if request['f'] == 'put':\n        return [request['value']]\n    return [state] if response['value'] == state else 'another value'\n";
    fs::write(folder.join("m.py"), model).unwrap();
    for (written, code) in [("null", 0), ("1", 1)] {
        let history = format!(
            r#"{{"type":"invoke","client":1,"f":"put","value":{written}}}
{{"type":"ok","client":1}}
{{"type":"invoke","client":1,"f":"get"}}
{{"type":"ok","client":1,"status":404}}"#
        );
        fs::write(folder.join("history"), history).unwrap();
        run_line(&folder, "verify history --model m.py").expect(code, &[]);
    }
}

#[test]
fn a_claim_about_sessions_needs_a_client_with_two_operations() {
    let folder = empty_folder("readings-sessions");
    for (read, named) in [("off", 0), ("on", 1)] {
        let rows = format!(
            "conn,op,key,value,start,end\na,put,k,on,1,2\na,put,k,off,3,4\na,get,k,{read},5,6\n"
        );
        fs::write(folder.join("rows.csv"), rows).unwrap();
        for claim in ["session", "causal"] {
            let verify =
                |flags| run_line(&folder, &format!("verify rows.csv --claim {claim} {flags}"));
            verify("").expect(3, &["--field client="]);
            verify("--field client=conn").expect(named, &[]);
        }
    }
}

#[test]
fn a_value_of_a_refused_cas_is_not_reported_as_unwritten() {
    let folder = empty_folder("readings-refused");
    let rows = "client,op,value,expected,swapped,start,end\na,put,1,,,1,2\na,cas,18,5,false,3,4\na,get,18,,,5,6\n";
    fs::write(folder.join("rows.csv"), rows).unwrap();
    run_line(&folder, "verify rows.csv --initial null").expect(1, &["only a refused cas had sent"]);
}
