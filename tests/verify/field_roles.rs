//! `verify` takes the user's roles of fields, and tries those that unused fields may have.

use crate::support::histories::{edn, verify};

#[test]
fn an_unrelated_number_is_no_result_of_a_counter() {
    let reads = (0..12).map(|_| "1 read > :ok :value 0".to_owned());
    let additions = (0..12).map(|at| format!("1 add :value 1 > :ok :micros {}", 90 - at));
    let history = edn(&reads.chain(additions).collect::<Vec<_>>().join(";"));
    verify("micros", &history, "--model counter").expect(0, &[]);
}

#[test]
fn the_value_that_a_write_has_replaced_is_checked() {
    let events = edn(
        "1 put :value 1 > :ok :prev nil; 1 put :value 2 > :ok :prev 1; 2 put :value 4 > :info; \
         1 put :value 3 > :ok :prev X; 1 get > :ok :value 3",
    );
    let table =
        "op,value,result,start,end\nput,v1,,1,2\nput,v2,v1,3,4\nput,v3,vX,5,6\nget,,v3,7,8\n";
    for (text, option) in [
        (&*events, "--field replaced-value=prev"),
        (table, "--field replaced-value=result"),
        (
            "op,value,prev,start,end\nput,v1,,1,2\nput,v2,v1,3,4\nput,v4,,3,\nput,v3,vX,5,6\nget,v3,,7,8\n",
            "--field replaced-value=prev",
        ),
        (
            &edn(
                "1 put :value 1 > :ok; 1 put :value 2 > :ok :expected 1; 1 put :value 3 > :ok :expected X; 1 get > :ok :value 3",
            ),
            "--field replaced-value=expected",
        ),
    ] {
        let [right, wrong] = ["2", "1"].map(|value| text.replace('X', value));
        verify("replaced", &right, "").expect(0, &[]);
        verify("replaced", &right, option).expect(0, &[]);
        verify("replaced", &wrong, option).expect(1, &[]);
    }
    let only_cas = "op,value,expected,actual,start,end\nset,a,,,1,2\nset,b,,,3,4\ncas,c,b,b,5,6\n";
    verify("replaced", only_cas, "").expect(0, &[]);
    let never = "op,value,prev,start,end\nset,a,,1,2\nset,b,,3,4\nget,b,b,5,6\n";
    verify("replaced", never, "--field replaced-value=prev").expect(1, &[]);
    let lost = "op,value,prev,start,end\nput,a,,1,2\nput,b,,3,4\nput,c,b,5,6\nget,c,,7,8\n";
    let role = "--field replaced-value=prev";
    verify("replaced", lost, role).expect(1, &[]);
    verify("replaced", lost, "--object register").expect(0, &[]);
    verify("replaced", lost, &format!("{role} --model revisioned"))
        .expect(2, &["only for registers"]);
}

#[test]
fn a_part_of_a_result_does_not_hide_the_rest() {
    let records = r#"{"op":"put","request":{"text":1},"start":1,"end":2,"response":{"text":{"size":1}}}
        {"op":"get","start":3,"end":4,"response":{"text":1,"sum":"a"}}
        {"op":"put","request":{"text":2,"sum":"a"},"start":5,"end":6,"response":{}}
        {"op":"get","start":7,"end":8,"response":{"text":2,"sum":"b"}}
        {"op":"put","request":{"text":3,"sum":"X"},"start":9,"end":10,"response":{}}"#;
    let roles = "--field value=request.text --field output=response.text";
    let confirmed = format!("{roles} --field ignore=request.sum --field ignore=response.sum");
    verify("rest", &records.replace('X', "b"), &confirmed).expect(0, &[]);
    verify("rest", &records.replace('X', "a"), roles).expect(3, &["ignore=request.sum"]);
}

#[test]
fn a_key_may_be_within_a_request() {
    let history =
        "1 put :value 1 :request {:name 1} > :ok; 1 get :request {:name 2} > :ok :value nil";
    verify("within", &edn(history), "").expect(3, &["--field key=request.name"]);
    verify("within", &edn(history), "--field key=request.name").expect(0, &[]);
    verify("within", &edn(history), "--field ignore=request.name").expect(1, &[]);
}

#[test]
fn a_key_may_have_several_parts() {
    let table = "op,bucket,NAME,value,start,end\nput,a,x,1,1,2\nput,a,y,2,3,4\nput,b,x,3,5,6\n\
                 get,a,x,1,7,8\nget,a,y,2,9,10\nget,b,x,X,11,12\n";
    let events = edn(
        r#"1 put :bucket "a/b" :NAME "c" :value 1 > :ok :NAME "c"; 1 put :bucket "a/b" :NAME "b/c" :value 2 > :ok;
        1 put :bucket "a" :NAME "b/c" :value 3 > :ok; 1 get :bucket "a/b" :NAME "c" > :ok :value 1;
        1 get :bucket "a/b" :NAME "b/c" > :ok :value 2; 1 get :bucket "a" :NAME "b/c" > :ok :value X"#,
    );
    for (name, options) in [
        ("key", "--field key-part=bucket"),
        ("shelf", "--field key=bucket --field key-part=shelf"),
    ] {
        for text in [table, &events] {
            let [right, wrong] =
                ["3", "1"].map(|value| text.replace("NAME", name).replace('X', value));
            for model in ["", "--model revisioned"] {
                let declared = format!("{model} {options}");
                verify("parts", &right, &declared).expect(0, &[]);
                verify("parts", &wrong, &declared).expect(1, &[]);
            }
        }
    }
}

#[test]
fn events_may_be_requests_and_responses() {
    let table = "event,client,op,value,status\nrequest,1,put,a,\nresponse,1,put,a,200\ncall,1,put,b,\n\
                 return,1,put,b,412\nrequest,1,get,,\nresponse,1,get,X,200\n";
    let records = "type,op,value,start,end\nrequest,put,a,1,2\nrequest,get,X,3,4\n";
    for (text, model) in [(table, ""), (table, "--model revisioned"), (records, "")] {
        verify("types", &text.replace('X', "a"), model).expect(0, &[]);
        verify("types", &text.replace('X', "b"), model).expect(1, &[]);
    }
}

#[test]
fn records_may_be_edn() {
    let records = "{:thread 1 :op :get :value X :start 5 :end 6}\n{:thread 0 :op :put :value 1 :start 1 :end 2}\n\
                   {:thread 0 :op :put :value 2 :start 3 :end 4 :error :timeout}\n";
    for model in ["", "--model revisioned"] {
        for (read, code) in [("1", 0), ("2", 0), ("nil", 1)] {
            verify("maps", &records.replace('X', read), model).expect(code, &["read as records"]);
        }
    }
}

#[test]
fn one_text_of_a_field_may_mean_if_absent() {
    let table = "op,value,mode,start,end\nput,a,add,1,2\nput,b,X,3,4\nget,b,,5,6\n";
    let [right, wrong] = ["overwrite", "add"].map(|mode| table.replace('X', mode));
    verify("mode", &right, "--field if-absent=mode").expect(2, &["several values"]);
    verify("mode", &right, "--field if-absent=mode=add").expect(3, &["--field ignore=mode"]);
    verify(
        "mode",
        &right,
        "--field ignore=mode --field if-absent=mode=add",
    )
    .expect(0, &[]);
    verify("mode", &wrong, "--field if-absent=mode=add").expect(1, &[]);
    let tags = "op,value,if_match,etag,start,end\nput,a,unset,t1,1,2\nput,b,X,t2,3,4\n";
    for (tag, code) in [("t1", 0), ("unset", 1), ("t0", 1)] {
        verify(
            "mode",
            &tags.replace('X', tag),
            "--field if-absent=if_match=unset",
        )
        .expect(code, &[]);
    }
}

#[test]
fn a_record_may_have_two_versions_with_one_name() {
    let records = r#"{"op":"put","value":"a","start":1,"end":2,"result":{"version":10}}
        {"op":"put","value":"b","version":10,"start":3,"end":4,"result":{"version":20}}
        {"op":"put","value":"c","version":X,"start":5,"end":6,"result":{"version":30}}
        {"op":"get","start":7,"end":8,"result":{"value":"c","version":30}}"#;
    let [right, wrong] = ["20", "10"].map(|version| records.replace('X', version));
    let model = "--model revisioned";
    verify("twice", &right, model).expect(0, &[]);
    verify("twice", &wrong, model).expect(3, &["condition=version"]);
    for roles in ["", "--field version=result.version"] {
        let flags = format!("{model} --field condition=version {roles}");
        verify("twice", &right, &flags).expect(0, &[]);
        verify("twice", &wrong, &flags).expect(1, &[]);
    }
}

#[test]
fn the_first_event_may_have_a_list_of_typed_records() {
    let events = r#"{"type":"invoke","client":0,"f":"append","value":[{"type":"Added"}]}
        {"type":"ok","client":0}
        {"type":"invoke","client":0,"f":"read"}
        {"type":"ok","client":0,"value":[{"type":"X"}]}"#;
    verify("typed", &events.replace('X', "Added"), "--model stream").expect(0, &[]);
    verify("typed", &events.replace('X', "Other"), "--model stream").expect(1, &[]);
}

#[test]
fn a_host_is_no_version() {
    let table = "op,value,host,start,end\nput,1,a,1,2\nput,2,b,3,4\nput,3,a,5,6\nput,4,b,7,8\nput,5,c,9,10\n\
                 put,6,a,11,12\nget,6,a,13,14\n";
    verify("host", table, "").expect(0, &[]);
}

#[test]
fn the_version_of_a_record_may_be_the_returned_one() {
    let table =
        "op,value,expected_version,version,start,end\nput,a,,1,1,2\nput,b,X,2,3,4\nget,b,,2,5,6\n";
    let declared = "--model versioned --field version=version";
    verify("bare", &table.replace('X', "1"), "--model versioned")
        .expect(3, &["--field version=version"]);
    verify("bare", &table.replace('X', "1"), declared).expect(0, &[]);
    verify("bare", &table.replace('X', "0"), declared).expect(1, &[]);
}

#[test]
fn locks_that_are_taken_once_may_have_their_names_in_a_field() {
    let history = edn(r#"1 lock :lock-name "a" > :ok; 2 lock :lock-name X > :ok"#);
    for (name, code) in [(r#""b""#, 3), (r#""a""#, 1)] {
        verify("once", &history.replace('X', name), "--model mutex").expect(code, &[]);
    }
}

#[test]
fn values_that_are_pairs_may_have_a_condition_or_a_replaced_value() {
    for (last, flags) in [
        ("put :value [7 2] :expected X > :ok", ""),
        ("put :value [7 2] :expected [7 X] > :ok", "--keyed yes"),
        ("delete :value [7 nil] :expected X > :ok", ""),
        (
            "put :value [7 2] > :ok :prev X",
            "--field replaced-value=prev",
        ),
    ] {
        let history = edn(&format!(
            "1 write :value [7 1] > :ok; 1 write :value [7 3] > :ok; 1 write :value [8 1] > :ok; 1 {last}"
        ));
        for (found, code) in [("3", 0), ("1", 1)] {
            verify("pairs", &history.replace('X', found), flags).expect(code, &[]);
        }
    }
}

#[test]
fn a_flag_may_switch_a_condition_off() {
    let history = edn(
        "1 put :value 1 > :ok :version 4; 1 put :value 2 :if-version 3 :clobber X > :ok :version 5",
    );
    let [right, wrong] = ["true", "false"].map(|flag| history.replace('X', flag));
    let [model, option] = ["--model revisioned", "--field force=clobber"];
    verify("force", &wrong, model).expect(1, &[]);
    for (text, code) in [(right, 0), (wrong, 1)] {
        verify("force", &text, &format!("{model} {option}")).expect(code, &[]);
    }
}

#[test]
fn the_headline_says_that_only_a_part_is_valid() {
    let history = edn("1 put :value 1 > :ok; 1 get > :ok :value 1; 1 cas :value 2 > :ok");
    verify("headline", &history, "").expect(2, &["VALID (claim linearizable) only before line 5"]);
}

#[test]
fn the_other_members_beside_a_declared_value_are_not_lost() {
    let option = "--field value=value.body";
    let keys = edn(
        r#"1 put :value {:shelf "a" :body 1} > :ok; 1 put :value {:shelf "b" :body 2} > :ok;
        1 get :value {:shelf "a"} > :ok :value {:shelf "a" :body 1}"#,
    );
    verify("members", &keys, option).expect(3, &["--field ignore=value.shelf"]);
    verify(
        "members",
        &keys,
        &format!("{option} --field key=value.shelf"),
    )
    .expect(0, &[]);
    let own = edn("1 add :value {:body 2 :amount 99} > :ok; 1 read > :ok :value {:body 2}");
    verify(
        "members",
        &own,
        &format!("{option} --model counter --field ignore=value.amount"),
    )
    .expect(0, &[]);
    let tags = edn(
        r#"1 put :value {:body 1} > :ok :value {:body 1 :rev "a"}; 1 put :value {:body 2 :rev "a"} > :ok :value {:body 2 :rev "b"};
        1 put :value {:body 3 :rev X} > :ok :value {:body 3 :rev "c"}; 1 get > :ok :value {:body 3 :rev "c"}"#,
    );
    verify("members", &tags.replace('X', r#""b""#), option).expect(3, &["ignore=value.rev"]);
    verify("members", &tags.replace('X', r#""a""#), option).expect(3, &["ignore=value.rev"]);
}

#[test]
fn the_key_of_a_lock_is_suggested_without_a_model() {
    let history = edn(r#"1 lock :name "a" > :ok; 2 lock :name "b" > :ok"#);
    verify("guess", &history, "").expect(3, &["not with --field key=name"]);
}

#[test]
fn a_proof_shows_a_value_on_one_line() {
    let records = "[{\"op\":\"get\",\"start\":1,\"end\":2,\"value\":[\n1,\n2]}]";
    verify("pretty", records, "--model revisioned --convention usual").expect(1, &["ok [1,2]"]);
}

#[test]
fn appends_that_are_read_as_a_list_are_those_of_a_stream() {
    for (list, code) in [(r#"["a" "b"]"#, 0), (r#"["b" "a"]"#, 1)] {
        let history = format!(
            r#"1 append :value "a" > :ok; 1 append :value "b" > :ok; 1 read > :ok :value {list}"#
        );
        let flags = if code == 0 { "" } else { "--model stream" };
        verify("lists", &edn(&history), flags).expect(code, &["model: stream"]);
    }
}

#[test]
fn the_keys_of_maelstrom_are_not_taken_to_start_at_zero() {
    let history = |error| {
        edn(&format!(
            "1 cas :value [4 2] > :fail {error}; 1 read > :ok :value 0; 1 write :value 2 > :ok; 1 read > :ok :value 2"
        ))
    };
    let refused = history(":error [:precondition-failed \"the value differs\"]");
    verify("zero", &refused, "").expect(3, &["--initial null", "--initial 0"]);
    verify("zero", &refused, "--initial null").expect(1, &[]);
    verify("zero", &refused, "--initial 0").expect(0, &[]);
    verify("zero", &history(""), "").expect(0, &[]);
}

#[test]
fn one_column_may_hold_the_versions_that_are_read_and_expected() {
    let table = "op,value,cas,start,end\nput,a,,1,2\nget,a,7,3,4\nput,b,X,5,6\n";
    let flags = "--field condition=cas --field version=cas";
    verify("column", &table.replace('X', "7"), flags).expect(0, &[]);
    verify("column", &table.replace('X', "6"), flags).expect(1, &[]);
}

#[test]
fn fields_get_the_roles_that_the_user_gives() {
    let roles = "--explain --field f=what --field start=t0 --field end=t1 --field value=";
    let json = "{\"what\":\"put\",\"t0\":1,\"t1\":2,\"body\":[{\"n\":5}]}\n{\"what\":\"get\",\"t0\":3,\"t1\":4,\"body\":[{\"n\":X}]}\n";
    for (text, path) in [
        (json, "body.0.n"),
        ("what;t0;t1;n\nput;1;2;5\nget;3;4;X\n", "n"),
    ] {
        for (value, model, code) in [("5", "", 0), ("6", "", 1), ("6", "--model revisioned", 1)] {
            verify(
                "roles",
                &text.replace('X', value),
                &format!("{roles}{path} {model}"),
            )
            .expect(code, &["t0: start, as given", "read as: "]);
        }
        verify("roles", &text.replace('X', "5"), &format!("{roles}absent"))
            .expect(2, &["no event has"]);
    }
    let porcupine = "{\"Input\":{\"Op\":\"Store\",\"N\":5},\"Output\":{},\"Call\":1,\"Return\":2}\n{\"Input\":{\"Op\":\"get\"},\"Output\":{\"Value\":5},\"Call\":3,\"Return\":4}\n";
    for model in ["", "--model revisioned"] {
        verify(
            "roles",
            porcupine,
            &format!("--function put=Store --field value=Input.N {model}"),
        )
        .expect(0, &[]);
    }
    let both =
        edn("1 put :value 1 > :ok :meta {:n 3}; 1 put :value 2 :meta {:n 3} > :ok :meta {:n 2}");
    verify(
        "roles",
        &both,
        "--field condition=meta.n --field version=meta.n",
    )
    .expect(1, &[]);
    verify(
        "roles",
        "op,value,attempt,host,start,end\nput,a,1,x,1,2\nput,b,1,x,3,4\nget,b,1,x,5,6\n",
        "",
    )
    .expect(0, &[]);
    let twice = edn(
        "1 write :value 1 :condition \"new\" > :ok; 1 write :value 2 :condition \"new\" > :ok; 1 read > :ok :value 2",
    );
    verify("roles", &twice, "").expect(3, &["condition=condition"]);
    verify("roles", &twice, "--field if-absent=condition").expect(1, &[]);
    verify("roles", json, "--field colour=n").expect(2, &["the roles are"]);
}

#[test]
fn a_version_among_the_arguments_of_a_record_is_not_the_returned_one() {
    let history = r#"{"op":"put","value":"x","start":1,"end":2,"request":{},"response":{"body":{"version":1}}}
        {"op":"put","value":"y","start":3,"end":4,"request":{"version":X},"response":{"body":{"version":2}}}"#;
    for name in ["request", "payload"] {
        let check = |expected, more: &str| {
            let history = history.replace('X', expected).replace("request", name);
            verify("arguments", &history, &format!("--model revisioned {more}"))
        };
        let role = format!("--field condition={name}.version");
        check("1", "").expect(0, &[]);
        check("1", &role).expect(0, &[]);
        check("7", "").expect(3, &[&role]);
        check("7", &role).expect(1, &[]);
    }
}

#[test]
fn a_completion_may_have_a_version_among_its_own_parameters() {
    for (version, code) in [(2, 0), (1, 1)] {
        let history = edn(&format!(
            "1 put :value 7 > :ok :params {{:version 2}}; 1 get > :ok :value 7 :params {{:version {version}}}"
        ));
        verify("arguments", &history, "--model revisioned").expect(code, &[]);
    }
}
