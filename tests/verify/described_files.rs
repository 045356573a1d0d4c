//! A file that the user describes gets a verdict only once each of its fields is accounted for.

use crate::support::histories::{edn, verify, verify_confirmed};

#[test]
fn a_field_without_a_role_must_be_confirmed() {
    for (history, flags, ignored) in [
        (
            "1 Store :value 1 :ttl 5 > :ok; 1 get > :ok :value X",
            "--function put=Store",
            "ignore=ttl",
        ),
        (
            "1 put :body {:n 1 :base 4} > :ok; 1 get > :ok :body {:n X}",
            "--field value=body.n",
            "ignore=body.base",
        ),
        (
            "1 put :args [1 7] > :ok; 1 get > :ok :value X",
            "--field put:value=args.0",
            "ignore=args.1",
        ),
        (
            "1 put :value {:n 1 :nx true} > :ok; 1 get > :ok :value {:n X}",
            "--model revisioned --field value=value.n",
            "ignore=value.nx",
        ),
        (
            "1 cas :args [nil 0] > :ok; 1 put :args [1 \"fast\"] > :ok; 1 get > :ok :value X",
            "--field put:value=args.0 --field cas:expected=args.0 --field cas:value=args.1",
            "ignore=args.1",
        ),
        (
            "1 add :value 1 :xx true > :ok; 1 read > :ok :value X",
            "--model counter --field if-present=xx",
            "ignore=xx",
        ),
    ] {
        for (read, code) in [("1", 0), ("nil", 1)] {
            let text = edn(&history.replace('X', read));
            verify("fields", &text, flags).expect(3, &[ignored]);
            verify_confirmed("fields", &text, flags).expect(code, &[]);
        }
    }
}

#[test]
fn fields_that_have_roles_need_no_confirmation() {
    let records = r#"{"op":"put","request":{"doc":{"version":9}},"start":1,"end":2,"response":{}}
        {"op":"get","start":3,"end":4,"response":{"doc":{"version":9}},"code":"FINE"}"#;
    for model in ["", "--model revisioned"] {
        let roles = "--field value=request.doc --field value=response.doc --outcome ok=code=FINE";
        verify("used", records, &format!("{roles} {model}")).expect(0, &[]);
    }
}

#[test]
fn an_outcome_accounts_for_its_text_in_a_member() {
    let history = edn(
        r#"1 get > :ok :response {:code "gone"}; 1 put :value 1 > :ok; 1 get > :ok :response {:title 1}"#,
    );
    let flags = "--field output=response.title --outcome missing=response.code=gone";
    verify("member", &history, flags).expect(0, &[]);
}

#[test]
fn an_ignored_field_describes_nothing_and_need_not_occur() {
    let history = edn("1 put :value 1 :ttl 5 > :ok; 1 get > :ok :value 1");
    verify("absent", &history, "--field ignore=error-code").expect(0, &["not used: ttl"]);
}

#[test]
fn an_ignored_object_keeps_its_declared_members() {
    let history =
        edn("1 put :value 1 > :ok :head {:rev 5 :id 1}; 1 put :value 2 > :ok :head {:rev X :id 1}");
    let flags = "--field ignore=head --field version=head.rev";
    for (revision, code) in [("6", 0), ("4", 1)] {
        verify("members", &history.replace('X', revision), flags).expect(code, &[]);
    }
}

#[test]
fn a_declared_version_may_be_ignored_in_requests() {
    let history =
        edn("1 put :value 1 > :ok; 1 get > :ok :value 1 :rev 1; 1 put :value 2 :rev 2 > :ok");
    verify("requests", &history, "--field version=rev").expect(3, &["ignore=rev"]);
    verify(
        "requests",
        &history,
        "--field version=rev --field ignore=rev",
    )
    .expect(0, &[]);
}

#[test]
fn a_completion_has_the_function_of_its_invocation_across_pieces_of_a_file() {
    let round = |at: u32| {
        let (client, old) = (at % 2, at - 1);
        format!(
            "{{\"type\":\"invoke\",\"client\":{client},\"f\":\"getset\",\"value\":{at}}}\n\
             {{\"type\":\"invoke\",\"client\":2,\"f\":\"get\"}}\n\
             {{\"type\":\"ok\",\"client\":{client},\"reply\":{old}}}\n\
             {{\"type\":\"ok\",\"client\":2,\"reply\":{at}}}\n"
        )
    };
    let right: String = (1..20_000).map(round).collect();
    let flags = "--function put=getset --field getset:replaced-value=reply --initial 0";
    verify("pieces", &right, flags).expect(0, &[]);
    let wrong = right.replace(
        "\"client\":0,\"reply\":18001}",
        "\"client\":0,\"reply\":18000}",
    );
    verify("pieces", &wrong, flags).expect(1, &[]);
    verify("pieces", &format!("{right}{{\"type\":\"ok\"}}\n"), flags).expect(2, &["line 79997"]);
}

#[test]
fn a_conditional_write_is_held_to_the_value_that_it_replaced() {
    let history = edn(
        "1 put :value 1 > :ok :old nil; 1 put :value 2 > :ok :old 1; 1 put :value 3 :expected 1 > :ok :old 2; 1 get > :ok :value X",
    );
    for (read, code) in [("2", 0), ("3", 1)] {
        verify(
            "old",
            &history.replace('X', read),
            "--field replaced-value=old",
        )
        .expect(code, &[]);
    }
    let accepted = edn("1 put :value 1 > :ok; 1 cas :value [1 3] > :ok :swapped true :old X");
    let flags = "--field cas:replaced-value=old";
    verify("old", &accepted.replace('X', "1"), flags).expect(0, &[]);
    verify("old", &accepted.replace('X', "9"), flags)
        .expect(3, &["line 4 expected 1, but replaced 9"]);
}

#[test]
fn declared_parts_of_arguments_and_results_are_read() {
    for (history, flags, right, wrong) in [
        (
            "1 append :value {:body 1} > :ok; 1 append :value {:body 2} > :ok; 1 read :value {:at 1} > :ok :value {:body [X]}",
            "--model stream --field value=value.body --field from=value.at",
            "2",
            "1",
        ),
        (
            "1 txn :args [[:append 1 1]] > :ok :args [[:append 1 1]]; 1 txn :args [[:r 1 nil]] > :ok :args [[:r 1 nil]] :res [[:r 1 [X]]]",
            "--field output=res",
            "1",
            "9",
        ),
    ] {
        verify("parts", &edn(&history.replace('X', right)), flags).expect(0, &[]);
        verify("parts", &edn(&history.replace('X', wrong)), flags).expect(1, &[]);
    }
}

#[test]
fn the_other_parts_of_porcupines_operations_must_be_confirmed() {
    let operations = r#"{"Input":{"op":"put","args":[1,"fast"]},"Output":{},"Call":1,"Return":2}
        {"Input":{"op":"get"},"Output":{"kvs":[{"value":X,"lease":7}]},"Call":3,"Return":4}"#;
    for model in ["", "--model revisioned"] {
        let flags = format!("--field put:value=args.0 --field output=kvs.0.value {model}");
        let right = operations.replace('X', "1");
        verify("porcupine", &right, &flags).expect(3, &["args.1", "kvs.0.lease"]);
        verify_confirmed("porcupine", &right, &flags).expect(0, &[]);
        verify_confirmed("porcupine", &operations.replace('X', "null"), &flags).expect(1, &[]);
    }
}

#[test]
fn a_column_without_a_name_needs_no_confirmation() {
    let table = ",op,value,start,end\n0,Store,1,1,2\n1,get,1,3,4\n";
    for model in ["", "--model revisioned"] {
        verify("unnamed", table, &format!("--function put=Store {model}")).expect(0, &[]);
    }
}

#[test]
fn a_declared_output_may_hold_outcomes() {
    let history = edn(
        r#"1 put :value 1 > :ok :said "OK"; 1 put :value 2 > :ok :said "EXISTS"; 1 get > :ok :said 1"#,
    );
    let (output, outcome) = ("--field output=said", "--outcome 'rejected=said=EXISTS'");
    for text in [history.replace(":f :put :type  :ok", ":type :ok"), history] {
        verify("said", &text, output).expect(3, &[outcome]);
        verify("said", &text, &format!("{output} {outcome}")).expect(0, &[]);
        verify("said", &text, &format!("{output} --outcome ok=said=EXISTS")).expect(1, &[]);
    }
}

#[test]
fn a_conditional_put_may_return_nothing_after_a_success() {
    let table = "op,value,expected,before,start,end\nput,1,,,1,2\nput,2,,1,3,4\nput,3,2,,5,6\nget,X,,,7,8\n";
    let flags = "--field replaced-value=before --expects-absent no";
    for (read, code) in [("3", 0), ("2", 1)] {
        verify("nothing", &table.replace('X', read), flags).expect(code, &[]);
    }
}

#[test]
fn a_read_whose_result_lacks_the_declared_part_has_found_nothing() {
    let records = r#"{"op":"put","value":"a","start":1,"end":2}
        {"op":"get","start":3,"end":4,"response":{"rows":[{"text":"a"}]}}
        {"op":"X","value":"b","start":5,"end":6}
        {"op":"get","start":7,"end":8,"response":{"rows":[]}}"#;
    for model in ["", "--model revisioned"] {
        let flags = format!("--field output=response.rows.0.text {model}");
        verify("lacks", &records.replace('X', "delete"), &flags).expect(0, &[]);
        verify("lacks", &records.replace('X', "put"), &flags).expect(1, &[]);
    }
    let timeout = r#"{"Input":{"op":"put","value":1},"Output":{},"Call":1,"Return":2}
        {"Input":{"op":"get"},"Output":{"Val":1},"Call":3,"Return":4}
        {"Input":{"op":"get"},"Output":{"Unknown":true},"Call":5,"Return":6}"#;
    for text in [timeout, &timeout.replace("true", r#"true,"Val":0"#)] {
        verify_confirmed("lacks", text, "--field output=Output.Val").expect(0, &[]);
    }
    let error = edn(
        "1 put :value 1 > :ok; 1 get > :ok :response {:kv {:val 1}}; 1 get > :ok :response {:status 503}",
    );
    for model in ["", "--model revisioned"] {
        verify(
            "lacks",
            &error,
            &format!("--field output=response.kv.val {model}"),
        )
        .expect(0, &[]);
    }
}

#[test]
fn a_returned_version_is_not_taken_for_the_condition_of_its_record() {
    let operations = r#"{"Input":{"op":"put","value":1},"Output":{"rev":1},"Call":1,"Return":2}
        {"Input":{"op":"put","value":2,"rev":X},"Output":{"rev":2},"Call":3,"Return":4}"#;
    let whole = "--field condition=Input.rev --field version=Output.rev";
    let short = "--field condition=rev --field version=rev";
    for flags in [whole, short] {
        verify("sides", &operations.replace('X', "1"), flags).expect(0, &[]);
        verify("sides", &operations.replace('X', "7"), flags).expect(1, &[]);
    }
    verify(
        "sides",
        &operations.replace('X', "7"),
        "--field condition=rev",
    )
    .expect(3, &["rev"]);
    let record = r#"{"op":"put","value":1,"response":{"rev":1},"start":1,"end":2}"#;
    verify("sides", record, short).expect(2, &["the name of the result"]);
}

#[test]
fn a_value_may_stand_for_none() {
    for (history, flags, absent) in [
        (
            r#"1 read > :ok :value nil; 1 cas :value ["0000000000000000000000000000000000000000" "a"] > :ok; 1 read > :ok :value X"#,
            "",
            r#"--absent '"0000000000000000000000000000000000000000"'"#,
        ),
        (
            r#"1 write :value "b" > :ok; 1 delete > :ok; 1 read > :ok :value ""; 1 write :value "a" > :ok; 1 read > :ok :value X"#,
            "",
            r#"--absent '""'"#,
        ),
    ] {
        let [right, wrong] = [r#""a""#, "nil"].map(|value| edn(&history.replace('X', value)));
        verify("none", &right, flags).expect(3, &[absent]);
        verify("none", &right, &format!("{flags} --absent null")).expect(1, &[]);
        verify("none", &right, &format!("{flags} {absent}")).expect(0, &[]);
        verify("none", &wrong, &format!("{flags} {absent}")).expect(1, &[]);
    }
    let created = edn(r#"1 cas :value ["none" 1] > :ok :old nil; 1 read > :ok :value X"#);
    for (read, code) in [("1", 0), ("nil", 1)] {
        let flags = "--absent none --field cas:replaced-value=old";
        verify("none", &created.replace('X', read), flags).expect(code, &[]);
    }
    let versions = edn("1 put :value 1 > :ok :version 1; 1 put :value 2 :if-version 7 > :ok");
    verify("none", &versions, "--absent none").expect(1, &["model: revisioned"]);
    verify("none", &versions, "--absent none --model stream").expect(2, &["take --absent"]);
    let set = edn("1 add :value 1 > :ok; 1 read > :ok :value [1]");
    verify("none", &set, "--absent 1").expect(0, &["--absent applies only to registers"]);
}

#[test]
fn one_outcome_does_not_account_for_the_other_values_of_its_field() {
    let history = edn(
        "1 Store :value 1 > :ok :rc 1; 1 Store :value 2 > :ok :rc 7 :accepted false; 1 get > :ok :value 2",
    );
    let flags = "--function put=Store --model revisioned --outcome ok=rc=1";
    verify("values", &history, flags).expect(3, &["ignore=rc"]);
    verify(
        "values",
        &history,
        &format!("{flags} --outcome unknown=rc=7"),
    )
    .expect(0, &[]);
}

#[test]
fn an_append_of_nothing_leaves_an_absent_value() {
    for (read, code) in [("\"\"", 0), ("nil", 0), ("\"b\"", 1)] {
        let history = edn(&format!(
            r#"1 append :value "" > :ok; 1 get > :ok :value {read}; 1 append :value "a" > :ok; 1 get > :ok :value "a""#
        ));
        verify("append", &history, r#"--absent """#).expect(code, &[]);
    }
}

#[test]
fn a_result_that_lacks_its_declared_part_is_not_the_value() {
    let porcupine = r#"{"Input":{"op":"put","value":1},"Call":0,"Output":{},"Return":1}
        {"Input":{"op":"get"},"Call":2,"Output":{"response":{"val":1}},"Return":3}
        {"Input":{"op":"get"},"Call":4,"Output":{"response":{"error":"timeout"}},"Return":5}
        {"Input":{"op":"X","value":2},"Call":6,"Output":{},"Return":7}
        {"Input":{"op":"get"},"Call":8,"Output":{"response":{}},"Return":9}"#;
    let records = r#"{"op":"put","start":0,"end":1,"value":1}
        {"op":"get","start":2,"end":3,"response":{"val":1}}
        {"op":"get","start":4,"end":5,"response":{},"value":X}"#;
    for model in ["", "--model revisioned"] {
        for (history, flags, right, wrong) in [
            (porcupine, "", "delete", "put"),
            (
                &porcupine.replace("\"response\":{}", "\"response\":[]"),
                "",
                "delete",
                "put",
            ),
            (records, "--field value=value", "1", "2"),
        ] {
            let flags = format!("--field output=response.val {flags} {model}");
            verify_confirmed("part", &history.replace('X', right), &flags).expect(0, &[]);
            verify_confirmed("part", &history.replace('X', wrong), &flags).expect(1, &[]);
        }
    }
}

#[test]
fn one_path_may_lead_into_the_input_and_the_output() {
    let history = r#"{"Input":{"Op":"put","Doc":{"n":1}},"Call":1,"Output":{"Code":200,"Doc":{"n":1}},"Return":2}
        {"Input":{"Op":"put","Doc":{"n":2}},"Call":3,"Output":{"Status":409,"Err":"busy"},"Return":4}
        {"Input":{"Op":"get"},"Call":5,"Output":{"Doc":{"n":X}},"Return":6}"#;
    for model in ["", "--model revisioned"] {
        for output in ["", "--field output=Doc.n"] {
            for (read, code) in [("1", 0), ("2", 1)] {
                let flags = format!("--field value=Doc.n {output} {model}");
                verify_confirmed("sides", &history.replace('X', read), &flags).expect(code, &[]);
            }
        }
    }
}

#[test]
fn the_empty_argument_of_a_read_is_not_its_result() {
    let history = r#"{"Input":{"Op":"put","Body":"a"},"Call":1,"Output":{"Body":""},"Return":2}
        {"Input":{"Op":"get","Body":""},"Call":3,"Output":{"Body":"X"},"Return":4}"#;
    for flags in [
        "",
        "--model revisioned",
        "--field output=Output.Body",
        "--field output=Body",
    ] {
        for (read, code) in [("a", 0), ("b", 1)] {
            let flags = format!("--field value=Body {flags}");
            verify_confirmed("argument", &history.replace('X', read), &flags).expect(code, &[]);
        }
    }
}

#[test]
fn a_version_within_an_object_of_that_name_raises_a_question() {
    let history = edn(
        "1 put :value 1 > :ok :version {:number 1}; 1 put :value 2 :base X > :ok :version {:number 2}",
    );
    let flags = "--model revisioned --field condition=base";
    verify("object", &history.replace('X', "1"), flags).expect(3, &["version.number"]);
    for (base, code) in [("1", 0), ("7", 1)] {
        verify(
            "object",
            &history.replace('X', base),
            &format!("{flags} --field version=version.number"),
        )
        .expect(code, &[]);
    }
}

#[test]
fn the_arguments_of_a_read_are_listed_in_a_record() {
    let history = r#"{"op":"append","args":{"data":"a"},"start":1,"end":2}
        {"op":"append","args":{"data":"b"},"start":3,"end":4}
        {"op":"read","args":{"position":1},"result":[{"data":"b"}],"start":5,"end":6}"#;
    let flags = "--model stream --field value=args.data --field value=result.*.data";
    verify("arguments", history, flags).expect(3, &["ignore=args.position"]);
    verify(
        "arguments",
        history,
        &format!("{flags} --field from=args.position"),
    )
    .expect(0, &[]);
}

#[test]
fn the_output_of_an_operation_is_no_value_itself() {
    let history = r#"{"Input":{"op":"put","value":7},"Call":0,"Output":{},"Return":1}
        {"Input":{"op":"put","value":8},"Call":2,"Output":{"result":X},"Return":3}"#;
    for (old, code) in [("7", 0), ("6", 1)] {
        let flags = "--model revisioned --convention returns-old-value";
        verify("wrapper", &history.replace('X', old), flags).expect(code, &[]);
    }
    let history = r#"{"Input":{"op":"get"},"Call":0,"Output":{"Value":"","Kv":null},"Return":1}
        {"Input":{"op":"put","value":7},"Call":2,"Output":{},"Return":3}
        {"Input":{"op":"get"},"Call":4,"Output":{"Kv":{"n":7}},"Return":5}"#;
    verify(
        "wrapper",
        history,
        "--model revisioned --field output=Output.Kv.n",
    )
    .expect(0, &[]);
}

#[test]
fn the_members_of_an_object_named_node_are_listed() {
    let history = edn("1 put :node {:name 1 :base 0} > :ok; 1 get > :ok :value 1");
    for model in ["", "--model revisioned"] {
        verify(
            "node",
            &history,
            &format!("--field put:value=node.name {model}"),
        )
        .expect(3, &["node.base"]);
    }
}

#[test]
fn a_declared_path_that_fits_only_some_functions_is_refused() {
    let history = edn("1 put :doc {:n 7} > :ok :body 1; 1 get > :ok :body {:n 7 :rev 1}");
    let [put, get] = ["--field put:value=doc.n", "--field get:value=body.n"];
    for flags in [
        put.to_owned(),
        get.to_owned(),
        format!("{put} {get} --field version=body"),
    ] {
        verify("some", &history, &format!("--model revisioned {flags}")).expect(2, &[]);
    }
    let all =
        format!("--model revisioned {put} {get} --field version=body.rev --field version=body");
    verify("some", &history, &all).expect(0, &[]);
}

#[test]
fn a_record_without_a_function_is_no_report_of_etcd() {
    let record = r#"{"client":0,"path":"docs:patch","args":{"text":"a"},"start":0,"end":9}"#;
    let output = verify("path", record, "");
    assert!(
        output.stderr.contains("--field function=PATH"),
        "{}",
        output.stderr
    );
}

#[test]
fn a_declared_success_counts_before_the_output_of_porcupine() {
    let operation = |op, [argument, returned]: [&str; 2], flag, at: u32| {
        format!(
            r#"{{"ClientId":0,"Input":{{"Op":"{op}","Value":"{argument}"}},"Call":{at},"Output":{{"Value":"{returned}",{flag}}},"Return":{}}}"#,
            at + 1
        )
    };
    for (read, code) in [("b", 0), ("a", 1)] {
        let history = [
            operation("get", ["", ""], r#""Found":false"#, 0),
            operation("put", ["a", ""], r#""Ok":false"#, 2),
            operation("put", ["b", ""], r#""Ok":false"#, 4),
            operation("get", ["", read], r#""Found":true"#, 6),
        ];
        for model in ["", "--model revisioned"] {
            let flags = format!("{model} --outcome put:ok=Ok=false");
            verify("unset", &history.join("\n"), &flags).expect(code, &[]);
        }
    }
}

#[test]
fn a_result_is_not_tried_as_the_key() {
    let operation = |at: usize, (input, output)| {
        format!(
            r#"{{"ClientId":0,"Input":{{"Key":"k",{input}}},"Call":{},"Output":{{{output}}},"Return":{}}}"#,
            2 * at,
            2 * at + 1
        )
    };
    let round = [
        (r#""Op":"Set","Value":1"#, r#""Err":"""#),
        (r#""Op":"Remove""#, r#""Removed":true"#),
        (r#""Op":"Get""#, r#""Value":1"#),
    ];
    let operations = round.into_iter().cycle().take(30).enumerate();
    let history: Vec<_> = operations.map(|(at, each)| operation(at, each)).collect();
    verify("result", &history.join("\n"), "--initial 1").expect(1, &[]);
}

#[test]
fn a_status_of_200_is_no_declared_success() {
    let history = edn(
        "1 put :value 1 > :ok :status 200 :reply {:ok false}; 1 setnx :value 2 > :ok :status 200 :reply {:ok false}; 1 get > :ok :value 1",
    );
    verify(
        "real",
        &history,
        "--model revisioned --outcome put:ok=reply.ok=false",
    )
    .expect(0, &[]);
}

#[test]
fn a_read_without_its_declared_output_has_not_found_its_argument() {
    let flags = "--field value=Name --field output=Obj.Name --field ignore=Obj --field ignore=Output.Err --absent null";
    for empty in [r#"{"Obj":null}"#, r#"{"Err":""}"#] {
        for (second, code) in [("delete", 0), ("put", 1)] {
            let history = format!(
                r#"[{{"ClientId":0,"Input":{{"Op":"put","Name":"a"}},"Call":1,"Output":{empty},"Return":2}},
{{"ClientId":0,"Input":{{"Op":"get","Name":""}},"Call":3,"Output":{{"Obj":{{"Name":"a"}}}},"Return":4}},
{{"ClientId":0,"Input":{{"Op":"{second}","Name":"b"}},"Call":5,"Output":{empty},"Return":6}},
{{"ClientId":0,"Input":{{"Op":"get","Name":""}},"Call":7,"Output":{empty},"Return":8}}]"#
            );
            verify("object", &history, flags).expect(code, &[]);
        }
    }
}

#[test]
fn a_declared_output_counts_before_the_data_that_has_it() {
    for (second, data, code) in [
        ("put :value 5", "{:item {:stock 5}}", 0),
        ("put :value 5", "{:item {:stock 6}}", 1),
        ("put :value 5", "{:item nil}", 1),
        ("put :value 5", r#"{:error "timeout"}"#, 0),
        ("delete", "{:item nil}", 0),
        ("delete", "{}", 0),
    ] {
        let history = edn(&format!(
            "1 put :value 6 > :ok; 1 get > :ok :data {{:item {{:stock 6}}}}; 1 {second} > :ok; 1 get > :ok :data {data}"
        ));
        for model in ["", "--model revisioned"] {
            let flags = format!(
                "{model} --field output=data.item.stock --field ignore=data.item --field ignore=data.error"
            );
            verify("data", &history, &flags).expect(code, &[]);
        }
    }
}

#[test]
fn an_outcome_explains_a_field_only_for_its_function() {
    let flags = "--function setnx=add --function delete=take --outcome add:rejected=loaded=true";
    for (loaded, code) in [(true, 0), (false, 1)] {
        let history = edn(&format!(
            "1 add :value 1 > :ok :loaded false; 1 take > :ok :loaded {loaded}; 1 get > :ok :value nil"
        ));
        verify("open", &history, flags).expect(3, &["without reading loaded"]);
        let flags = format!("{flags} --outcome take:missing=loaded=false");
        verify("declared", &history, &flags).expect(code, &[]);
    }
}

#[test]
fn an_invocation_may_be_a_start() {
    for (read, code) in [(1, 0), (2, 1)] {
        let history = format!(
            r#"{{"event":"start","client":1,"f":"write","value":1}}
{{"event":"ok","client":1}}
{{"event":"start","client":1,"f":"read"}}
{{"event":"ok","client":1,"value":{read}}}"#
        );
        verify("start", &history, "--field type=event").expect(code, &[]);
    }
}

#[test]
fn an_outcome_for_one_name_explains_no_field_of_its_synonym() {
    let table = "client,op,start,end,value,state\n1,put,0,1,a,no\n1,set,2,3,b,no\n1,put,4,5,c,\n1,get,6,7,c,\n";
    let flags = "--model revisioned --function put=put --outcome put:rejected=state=no";
    verify("synonym", table, flags).expect(3, &["without reading state"]);
    verify("synonym", &table.replace("b,no", "b,"), flags).expect(0, &[]);
}

/// Three puts and a get, whose responses have the old item unless there was none.
fn items(last: &str) -> String {
    format!(
        r#"{{"op":"put","value":"a","start":1,"end":2,"response":{{}}}}
        {{"op":"put","value":"b","start":3,"end":4,"response":{{"old":{{"text":"a"}}}}}}
        {{"op":"put","value":"c","start":5,"end":6,"response":{{{last}}}}}
        {{"op":"get","start":7,"end":8,"response":{{"item":{{"text":"c"}}}}}}"#
    )
}

const OLD_ITEM: &str = r#""old":{"text":"b"}"#;

#[test]
fn a_replaced_value_that_is_left_out_is_null() {
    let flags = "--field output=response.item.text --field replaced-value=response.old.text";
    verify("omitted", &items(OLD_ITEM), flags).expect(0, &[]);
    verify("omitted", &items(""), flags).expect(1, &[]);
    // A function that writes null has another reason to leave it out.
    let explicit = items("").replacen("{}", r#"{"old":{"text":null}}"#, 1);
    verify("omitted", &explicit, flags).expect(0, &[]);
}

#[test]
fn a_response_without_the_declared_output_is_no_old_value() {
    let flags = "--field output=response.item.text --field output=response.old.text --model revisioned --convention returns-old-value,usual";
    verify("wrapper", &items(OLD_ITEM), flags).expect(0, &[]);
    verify("wrapper", &items(""), flags).expect(1, &[]);
}

#[test]
fn the_other_members_of_a_result_need_a_role() {
    let flags = "--field output=response.item.text";
    verify("members", &items(""), flags).expect(3, &["without reading response.old.text"]);
    let confirmed = format!("{flags} --field ignore=response.old");
    verify("members", &items(""), &confirmed).expect(0, &[]);
}

#[test]
fn an_index_that_numbers_no_events_must_be_confirmed() {
    let history = edn("1 store :index 0 :value 7 > :ok; 2 get :index 1 > :ok :value nil");
    let flags = "--function put=store";
    verify("index", &history, flags).expect(3, &["ignore=index"]);
    verify("index", &history, &format!("{flags} --field key=index")).expect(0, &[]);
    verify_confirmed("index", &history, flags).expect(1, &[]);
}

#[test]
fn the_odd_function_of_a_cache_is_named() {
    let history = edn("1 add :value 1 > :ok; 1 delete > :ok; 1 put :value 2 > :ok");
    verify("cache", &history, "").expect(2, &["\"add\" is not an operation"]);
}
