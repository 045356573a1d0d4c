//! `verify` takes the user's roles of fields, and tries those that unused fields may have.

use crate::readings::{edn, verify};

#[test]
fn a_declared_model_is_not_violated_by_the_fields_that_it_ignores() {
    for (model, history, options) in [
        (
            "counter",
            "1 add-and-get :by 5 > :ok :result 5; 1 get > :ok :result 5",
            "--field amount=by",
        ),
        (
            "mutex",
            "1 lock :name \"a\" > :ok :result 1; 2 lock :name \"b\" > :ok :result 1; 3 lock :name \"a\" > :ok :result 0",
            "--field key=name --convention zero-is-false",
        ),
        (
            "revisioned",
            "1 put :value 1 > :ok :result {:etag \"x\"}; 1 put :value 2 > :ok :result nil; 1 get > :ok :value 1",
            "--outcome 'rejected=result=null'",
        ),
        (
            "revisioned",
            "1 put :value 1 > :ok :rows 1; 1 put :value 2 > :ok :rows 0; 1 put :value 3 > :ok :errno 17; 1 get > :ok :value 1",
            "--outcome 'rejected=errno=17' --outcome 'rejected=rows=0'",
        ),
        (
            "revisioned --outcome missing=code=ABSENT",
            "1 get > :ok :code \"ABSENT\"; 1 put :value 1 > :ok; 1 put :value 2 > :ok :code \"STALE\"; 1 get > :ok :value 1",
            "--outcome 'rejected=code=STALE'",
        ),
        (
            "stream",
            "1 append :value 1 > :ok :exception \"Conflict\"; 1 append :value 2 > :ok; 1 read > :ok :value [2]",
            "--outcome 'rejected=exception=Conflict'",
        ),
        (
            "revisioned",
            "1 put :value 1 > :ok :version 0 :reply \"OK\"; 1 put :value 2 > :ok :reply \"BUSY\"; 1 get > :ok :value 1 :version 0",
            "--convention versions-from-zero --outcome 'rejected=reply=BUSY'",
        ),
        (
            "mutex --convention usual",
            "1 lock > :ok :result 0; 2 lock > :ok :result -1",
            "--outcome 'rejected=result=-1'",
        ),
    ] {
        let verify = |options| {
            verify(
                "ignored",
                &edn(history),
                &format!("--model {model} {options}"),
            )
        };
        verify("").expect(3, &[options]);
        verify(options).expect(0, &[]);
    }
    let lost = "1 put :value 1 > :ok :result nil :rows 0; 1 get > :ok :value nil";
    verify("ignored", &edn(lost), "--model revisioned").expect(1, &[]);
    let signs = "1 del > :ok :reply 0; 1 set :value \"a-0\" :nx true > :ok :reply \"OK\"; 1 set :value 2 :nx true > :ok :reply nil; \
                 1 del > :ok :reply 1; 1 set :value 3 :nx true > :ok :reply \"OK\"";
    for (read, code) in [("3", 0), ("\"a-0\"", 1), ("nil", 1)] {
        verify(
            "ignored",
            &edn(&format!("{signs}; 1 get > :ok :reply {read}")),
            "",
        )
        .expect(code, &[]);
    }
}

#[test]
fn an_unrelated_number_is_no_result_of_a_counter() {
    let reads = (0..12).map(|_| "1 read > :ok :value 0".to_owned());
    let additions = (0..12).map(|at| format!("1 add :value 1 > :ok :micros {}", 90 - at));
    let history = edn(&reads.chain(additions).collect::<Vec<_>>().join(";"));
    verify("micros", &history, "--model counter").expect(0, &[]);
}

#[test]
fn a_lock_may_have_its_name_in_any_field_that_its_clients_share() {
    let history = |door: fn(usize, usize) -> usize| {
        let round = |at: usize| {
            let [first, second] = [1, 2].map(|client| door(at, client));
            format!(
                "1 lock :door {first} > :ok; 2 lock :door {second} > :ok; \
                 1 unlock :door {first} > :ok; 2 unlock :door {second} > :ok"
            )
        };
        edn(&(0..4).map(round).collect::<Vec<_>>().join(";"))
    };
    let shared = history(|round, client| (round + client) % 2);
    verify("doors", &shared, "--model mutex").expect(3, &["--field key=door"]);
    verify("doors", &history(|_, client| client), "--model mutex").expect(1, &[]);
}

#[test]
fn a_register_may_need_two_alternatives() {
    let history = "1 read > :ok :value 7; 1 put :value 1 > :ok :reply \"OK\"; \
                   1 put :value 2 > :ok :reply \"BUSY\"; 1 read > :ok :value 1";
    let options = ["--initial 7", "--outcome 'rejected=reply=BUSY'"];
    verify("two", &edn(history), "").expect(3, &options);
    verify("two", &edn(history), &options.join(" ")).expect(0, &[]);
    let flags = "1 put :value 1 > :ok :late false :full false; 1 put :value 2 > :ok :late true :full false; \
                 1 get > :ok :value 1; 1 put :value 3 > :ok :late false :full true; 1 get > :ok :value 1";
    verify("two", &edn(flags), "").expect(3, &["rejected=late=true", "rejected=full=true"]);
}

#[test]
fn a_proof_is_that_of_the_most_plausible_reading() {
    let history = "1 lock > :ok :rc 0; 2 lock > :ok :rc -16; 1 unlock > :ok :rc 0; \
                   2 lock > :ok :rc 0; 2 unlock > :ok :rc -16; 1 lock > :ok :rc 0";
    let expected = [
        "violated with --outcome 'rejected=rc=-16'",
        "'unknown=rc=-16'",
    ];
    verify("plausible", &edn(history), "--model mutex").expect(3, &expected);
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
        verify("replaced", &wrong, "").expect(3, &[option]);
        verify("replaced", &wrong, option).expect(1, &[]);
    }
    let late = events
        .replace('X', "1")
        .replace(":f :put :type  :ok", ":type :ok");
    verify("replaced", &late, "--field expected=prev").expect(3, &["replaced-value=prev"]);
    let only_cas = "op,value,expected,actual,start,end\nset,a,,,1,2\nset,b,,,3,4\ncas,c,b,b,5,6\n";
    verify("replaced", only_cas, "").expect(0, &[]);
    let never = "op,value,prev,start,end\nset,a,,1,2\nset,b,,3,4\nget,b,b,5,6\n";
    verify("replaced", never, "--field replaced-value=prev").expect(1, &[]);
    let lost = "op,value,prev,start,end\nput,a,,1,2\nput,b,,3,4\nput,c,b,5,6\nget,c,,7,8\n";
    let role = "--field replaced-value=prev";
    verify("replaced", lost, "").expect(3, &[role]);
    verify("replaced", lost, role).expect(1, &[]);
    verify("replaced", lost, "--object register").expect(0, &[]);
    verify("replaced", lost, &format!("{role} --model revisioned"))
        .expect(2, &["only for registers"]);
}

#[test]
fn numbers_are_replaced_values_only_if_they_vary() {
    let history = |returned: fn(usize) -> usize| {
        let puts = (2..20).map(|at| format!("1 put :value {at} > :ok :n {};", returned(at)));
        edn(&format!(
            "1 put :value 1 > :ok; {} 1 get > :ok :value 19",
            puts.collect::<String>()
        ))
    };
    let garbage = history(|at| if at == 9 { 778 } else { at - 1 });
    verify("varying", &garbage, "").expect(3, &["replaced-value=n"]);
    verify("varying", &history(|_| 1), "").expect(0, &[]);
    verify("varying", &history(|at| at - 1), "").expect(0, &[]);
    verify("varying", &history(|at| (at - 1).min(17)), "").expect(3, &["replaced-value=n"]);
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
    verify("rest", &records.replace('X', "a"), roles).expect(3, &["condition=request.sum"]);
}

#[test]
fn a_field_that_all_refused_writes_have_may_be_their_condition() {
    let history = |last| {
        let put = |value, replaces, end| {
            format!("1 put :value {value} :options {{:replace {replaces}}} > {end};")
        };
        let refused = (2..10).map(|value| put(value, false, ":ok :status 412"));
        let puts = [
            put(1, false, ":ok"),
            refused.collect(),
            put(10, true, ":ok"),
            put(11, false, last),
        ];
        edn(&(puts.concat()
            + "1 get :key nil > :info; 1 put :value 12 > :ok; 1 get > :ok :value 12"))
    };
    let [right, wrong] = [":ok :status 412", ":ok"].map(history);
    let role = "--field if-absent=options.replace";
    let inverted = format!("{role} --model revisioned --convention inverts-if-absent");
    verify("refused", &wrong, "").expect(3, &["options.replace may be a condition"]);
    verify("refused", &right, &format!("{role} --model revisioned"))
        .expect(3, &["inverts-if-absent"]);
    let other = format!("{role} --model revisioned --convention versions-restart");
    verify("refused", &right, &other).expect(3, &["inverts-if-absent"]);
    verify("refused", &right, &format!("{other},usual")).expect(1, &[]);
    verify("refused", &wrong, "--field ignore=options.replace").expect(0, &[]);
    verify("refused", &right, &inverted).expect(0, &[]);
    verify("refused", &wrong, &inverted).expect(1, &[]);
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
                verify("parts", &right, model).expect(3, &[options]);
                verify("parts", &right, &declared).expect(0, &[]);
                verify("parts", &wrong, &declared).expect(1, &[]);
            }
        }
    }
}

#[test]
fn the_version_that_reads_of_records_return_is_no_condition() {
    let gets = (0..5).map(|at| format!("get,a,,r1,{},{}\n", 3 + 2 * at, 4 + 2 * at));
    let table = format!(
        "op,value,base,rev,start,end\nput,a,,r1,1,2\n{}put,b,r1,r2,20,21\nput,c,X,r3,22,23\nget,c,,r3,24,25\n",
        gets.collect::<String>()
    );
    verify("returned", &table.replace('X', "r2"), "").expect(0, &[]);
    verify("returned", &table.replace('X', "r1"), "").expect(3, &["condition=base"]);
}

#[test]
fn a_value_within_a_list_is_no_garbage() {
    let history = edn("1 put :value 1 > :ok; 1 put :value 2 > :ok; 1 get > :ok :result [X]");
    let flags = "--model revisioned --field output=result.0";
    verify("row", &history.replace('X', "2"), "--model revisioned").expect(3, &["within a list"]);
    verify("row", &history.replace('X', "2"), flags).expect(0, &[]);
    verify("row", &history.replace('X', "1"), flags).expect(1, &[]);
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
fn reads_that_have_their_values_in_an_unused_field_are_not_judged() {
    let table =
        "op,old,new,stdout,start,end\ncas,zero,a,,1,2\nget,,,a,3,4\ncas,a,b,,5,6\nget,,,X,7,8\n";
    let lists = edn(
        r#"1 append :value "a" :part 0 > :ok; 1 append :value "b" :part 1 > :ok; 1 read :part 0 > :ok :value nil :records ["a"]"#,
    );
    verify("elsewhere", &lists, "").expect(3, &["--field output=records"]);
    let flags = "--field output=stdout --initial zero";
    verify("elsewhere", &table.replace('X', "b"), "").expect(3, &["--field output=stdout"]);
    verify("elsewhere", &table.replace('X', "b"), flags).expect(0, &[]);
    verify("elsewhere", &table.replace('X', "a"), flags).expect(1, &[]);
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
    verify("mode", &right, "--field if-absent=mode").expect(2, &["several texts"]);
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
fn a_mode_that_is_never_refused_shows_a_condition() {
    let history = |field: &str, last: &str| {
        let put = |value, mode, end| format!(r#"1 put :value {value} :{field} "{mode}" > {end};"#);
        let round = |at| {
            [
                put(at, "any", ":ok"),
                put(at + 20, "new", ":fail"),
                put(at + 40, "old", ":fail"),
            ]
            .concat()
        };
        edn(&format!(
            "{} {} 1 put :value 99 > :ok; 1 get > :ok :value 99",
            (0..8).map(round).collect::<String>(),
            put(70, "new", last)
        ))
    };
    verify("modes", &history("mode", ":ok"), "").expect(3, &["mode may be a condition"]);
    verify("modes", &history("host", ":ok"), "").expect(0, &[]);
    let role = "--field if-absent=mode=new --field ignore=mode";
    verify("modes", &history("mode", ":ok"), role).expect(1, &[]);
    verify("modes", &history("mode", ":fail"), role).expect(0, &[]);
}

#[test]
fn records_without_clients_may_have_several_locks() {
    let table = "op,handle,start,end\nlock,a,1,2\nlock,b,3,4\nunlock,a,5,6\nlock,a,7,8\n";
    verify("handles", table, "--model mutex").expect(3, &["--field key=handle"]);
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
fn some_functions_may_return_no_replaced_value() {
    let table = |last| {
        format!("op,value,expected,prev,start,end\nset,a,,X,1,2\nset,b,,X,3,4\n{last},5,6\n")
    };
    for (function, last) in [
        ("delete", "delete,,,b"),
        ("cas", "cas,c,b,b"),
        ("getset", "getset,c,,b"),
    ] {
        for silence in ["", "OK"] {
            let text = table(last).replace('X', silence);
            let role = "--function put=getset --expects-absent no --field replaced-value=prev";
            let only = format!("--field {function}:replaced-value=prev");
            let also = "--field set:replaced-value=prev";
            verify("some", &text, role).expect(3, &[&only, also]);
            verify("some", &text, &format!("{role} {only}")).expect(0, &[]);
            verify("some", &text, &format!("{role} {only} {also}")).expect(1, &[]);
        }
    }
    let stale = table("getset,c,,a").replace('X', "");
    let both = table("delete,,,b").replace('X', "");
    verify("some", &both, "--field replaced-value=prev").expect(3, &["--expects-absent no"]);
    let only = "--function put=getset --expects-absent no --field getset:replaced-value=prev";
    verify("some", &stale, only).expect(1, &[]);
}

#[test]
fn a_flag_may_be_the_key() {
    let history = "1 put :value 1 :side true > :ok; 1 put :value 2 :side false > :ok; \
                   1 get :side false > :ok :value 2; 1 get :side true > :ok :value X";
    let [right, wrong] = ["1", "nil"].map(|value| edn(&history.replace('X', value)));
    verify("side", &right, "").expect(3, &["--field key=side"]);
    verify("side", &right, "--field key=side").expect(0, &[]);
    verify("side", &wrong, "").expect(1, &[]);
}

#[test]
fn a_request_may_say_in_words_that_its_key_must_be_absent() {
    let history = |condition: &str, read| {
        edn(&format!(
            "1 put :value 1 > :ok; 1 put :value 2 {condition} > :ok; 1 get > :ok :value {read}"
        ))
    };
    for (condition, option) in [
        (
            r#":existence "EXPECT_NOT_EXIST""#,
            "--field if-absent='existence=EXPECT_NOT_EXIST'",
        ),
        (":create-only true", "--field if-absent=create-only"),
    ] {
        verify("words", &history(condition, 2), "").expect(3, &[option]);
        verify(
            "words",
            &history(condition, 2),
            &format!("{option} --convention usual"),
        )
        .expect(1, &[]);
    }
    for other in [r#":existence "IGNORE""#, ":create-only false"] {
        verify("words", &history(other, 2), "").expect(0, &[]);
    }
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
fn a_call_may_have_a_list_of_arguments() {
    let history = edn(
        "1 put :args [1] > :ok :args [1]; 1 cas :args [1 2] > :ok :args [1 2] :ret true; 1 get :args [] > :ok :args [] :ret X",
    );
    let [right, wrong] = ["2", "1"].map(|value| history.replace('X', value));
    let [output, value] = ["--field output=ret", "--field put:value=args.0"];
    verify("arguments", &right, "").expect(3, &[output]);
    verify("arguments", &right, output).expect(3, &[value]);
    for cas in [
        "",
        "--field cas:expected=args.0 --field cas:value=args.1",
        "--model revisioned --field cas:expected=args.0 --field cas:value=args.1",
    ] {
        let flags = format!("{output} {value} {cas}");
        verify("arguments", &right, &flags).expect(0, &[]);
        verify("arguments", &wrong, &flags).expect(1, &[]);
    }
    let own = edn(r#"1 write :arg 1 > :ok; 1 read > :ok :arg 1 :result "ok""#);
    verify("arguments", &own, "").expect(0, &[]);
    verify("arguments", &right, "--field put:client=ret").expect(2, &["FUNCTION:"]);
}

#[test]
fn a_written_value_may_be_deep_within_a_response() {
    let wrapped =
        edn("1 put :value [1 2] > :ok; 1 get > :ok :value {:set {:members [1 2]} :lock 7}");
    verify("deep", &wrapped, "").expect(3, &["within other fields"]);
    let records = r#"[{"op":"append","value":"a","start":1,"end":2}, {"op":"read","events":[{"n":1,"payload":"a"}],"start":3,"end":4}]"#;
    verify("deep", records, "--model stream").expect(3, &["output='events.*.payload'"]);
    verify(
        "deep",
        records,
        "--model stream --field output=events.*.payload --field ignore=events.*.n",
    )
    .expect(0, &[]);
}

#[test]
fn a_set_may_answer_in_any_field() {
    let table = |name, last| {
        let round = |at: usize| {
            format!(
                "add,{at},1,{0},{0}\nadd,{at},0,{1},{1}\n",
                2 * at,
                2 * at + 1
            )
        };
        let rounds: String = (0..8).map(round).collect();
        format!(
            "op,value,{name},start,end\n{rounds}add,0,{last},20,20\nread,\"[0,1,2,3,4,5,6,7]\",,22,22\n"
        )
    };
    for name in ["changes", "n"] {
        let option = format!("--model set --field output={name}");
        verify("answers", &table(name, 0), "--model set").expect(0, &[]);
        verify("answers", &table(name, 1), "--model set").expect(3, &[&option]);
        verify(
            "answers",
            &table(name, 1),
            &format!("{option} --convention usual"),
        )
        .expect(1, &[]);
    }
}

#[test]
fn a_flag_may_switch_a_condition_off() {
    let history = edn(
        "1 put :value 1 > :ok :version 4; 1 put :value 2 :if-version 3 :clobber X > :ok :version 5",
    );
    let [right, wrong] = ["true", "false"].map(|flag| history.replace('X', flag));
    let [model, option] = ["--model revisioned", "--field force=clobber"];
    verify("force", &right, model).expect(3, &[option]);
    verify("force", &wrong, model).expect(1, &[]);
    for (text, code) in [(right, 0), (wrong, 1)] {
        verify("force", &text, &format!("{model} {option}")).expect(code, &[]);
    }
}

#[test]
fn a_declared_expected_value_may_be_a_hash() {
    let history = edn(
        r#"1 put :value "a" > :ok; 1 cas :value "b" :md5 "0cc1" > :ok; 1 get > :ok :value "b""#,
    );
    verify("hash", &history, "--field expected=md5").expect(3, &["--field condition=md5"]);
    verify("hash", &history, "--field condition=md5").expect(0, &[]);
    verify("hash", &history, "--field expected=md5 --object register").expect(1, &[]);
}

#[test]
fn a_compare_and_set_may_return_the_value_that_it_has_found() {
    let table = "op,value,expected,result,start,end\nput,1,,1,1,2\ncas,2,1,1,3,4\ncas,3,1,X,5,6\nget,,,2,7,8\n";
    let option = "--field cas:replaced-value=result";
    verify("exchange", &table.replace('X', "2"), "").expect(3, &[option]);
    let of_all = table.replace('X', "2").replace("put,1,,1", "put,1,,");
    verify("exchange", &of_all, "--field replaced-value=result").expect(3, &[option]);
    for (found, code) in [("2", 0), ("1", 1), ("9", 1)] {
        verify("exchange", &table.replace('X', found), option).expect(code, &[]);
    }
}

#[test]
fn a_counter_may_repeat_its_amount_beside_its_result() {
    let history = edn(
        "1 add-and-get :value 2 > :ok :value 2 :now 2; 1 add-and-get :value 5 > :ok :value 5 :now X",
    );
    let option = "--model counter --field output=now";
    verify("echo", &history.replace('X', "7"), "--model counter").expect(3, &[option]);
    verify("echo", &history.replace('X', "7"), option).expect(0, &[]);
    verify("echo", &history.replace('X', "5"), "--model counter").expect(1, &[]);
}

#[test]
fn the_amount_of_an_eventual_counter_may_be_in_any_field() {
    let history = edn("1 increment :n 5 > :ok; 1 read > :ok :value X");
    verify("amount", &history.replace('X', "5"), "").expect(3, &["--field value=n"]);
    verify("amount", &history.replace('X', "5"), "--field value=n").expect(0, &[]);
    verify("amount", &history.replace('X', "7"), "").expect(1, &[]);
}

#[test]
fn a_lock_may_have_its_owner_in_any_field() {
    let turns =
        (0..8).map(|at| format!("1 lock :ticket {at} > :ok; 1 unlock :ticket {at} > :ok; "));
    let history =
        edn(&(turns.collect::<String>() + "1 lock :ticket 8 > :ok; 1 unlock :ticket X > :ok"));
    let option = "--model mutex --field owner=ticket";
    verify("owner", &history.replace('X', "8"), "--model mutex").expect(0, &[]);
    verify("owner", &history.replace('X', "7"), "--model mutex").expect(3, &[option]);
    verify("owner", &history.replace('X', "7"), option).expect(1, &[]);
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
    verify("members", &keys, option).expect(3, &["--field key=value.shelf"]);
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
    verify("members", &tags.replace('X', r#""a""#), option).expect(3, &["condition=value.rev"]);
}

#[test]
fn a_condition_is_tried_for_preloaded_registers_too() {
    let history = edn(
        "1 get > :ok :value 7 :seq 100; 1 put :value 1 :since-seq 100 > :ok :seq 101; \
        1 put :value 2 :since-seq X > :ok :seq 102; 1 get > :ok :value 2 :seq 102",
    );
    verify("preloaded", &history.replace('X', "100"), "--initial 7")
        .expect(3, &["condition=since-seq"]);
    verify("preloaded", &history.replace('X', "101"), "--preloaded").expect(0, &[]);
    verify("preloaded", &history.replace('X', "100"), "--preloaded")
        .expect(3, &["condition=since-seq"]);
}

#[test]
fn the_key_of_a_lock_is_suggested_without_a_model() {
    let history = edn(r#"1 lock :name "a" > :ok; 2 lock :name "b" > :ok"#);
    verify("guess", &history, "").expect(3, &["not with --field key=name"]);
}

#[test]
fn a_mode_that_creates_is_tried_as_a_put_if_absent() {
    let history = edn(
        r#"1 put :value 1 :mode "Create" > :ok; 1 put :value 2 :mode "X" > :ok; 1 get > :ok :value 2"#,
    );
    verify("mode", &history.replace('X', "Update"), "").expect(0, &[]);
    verify("mode", &history.replace('X', "Create"), "")
        .expect(3, &["--field if-absent='mode=Create'"]);
}

#[test]
fn a_read_may_repeat_its_request_beside_its_result() {
    for (written, asked, returned) in [
        (":value 1", ":value nil", "1"),
        (":args [7 1]", ":args [7 nil]", "[7 1]"),
    ] {
        let history = edn(&format!(
            "1 write {written} > :ok; 1 read {asked} > :ok {asked} :result {returned}"
        ));
        let option = "--field output=result";
        verify("beside", &history, "").expect(3, &[option]);
        verify("beside", &history, option).expect(0, &[]);
        verify(
            "beside",
            &history.replace(
                &format!(":result {returned}"),
                &format!(":result {}", returned.replace('1', "2")),
            ),
            option,
        )
        .expect(1, &[]);
    }
}

#[test]
fn an_unused_number_of_appends_may_be_their_condition() {
    let history = |name: &str, first: i32, last: i32| {
        let appends = (0..14).chain([last]).zip(0..).map(|(length, record)| {
            format!(
                "1 append :value {record} :{name} {} > :ok; ",
                first + length
            )
        });
        edn(&format!(
            "{}1 length > :ok :value 15",
            appends.collect::<String>()
        ))
    };
    for (name, first) in [("original-version", 0), ("n", 0), ("n", 1), ("n", -1)] {
        verify("appends", &history(name, first, 14), "--model stream").expect(0, &[]);
        verify("appends", &history(name, first, 13), "--model stream")
            .expect(3, &[&format!("condition={name}")]);
    }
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
fn an_index_is_ignored_only_if_it_numbers_the_events() {
    let history = |[first, second, third]: [u8; 3]| {
        edn(&format!(
            "1 put :value 1 :index 0 > :ok :index 5; 1 put :value 2 :index {first} > :ok :index {second}; \
             2 put :value 3 :index {third} > :ok :index 9; 1 get :index 10 > :ok :value 3 :index 11"
        ))
    };
    let said = verify("index", &history([6, 7, 8]), "").expect(0, &[]);
    assert!(!said.stdout.contains("index"), "{}", said.stdout);
    let stale = edn(
        "1 put :value 1 > :ok :index 5; 1 put :value 2 :index 5 > :ok :index 6; \
         2 put :value 3 :index 5 > :ok :index 7; 1 get > :ok :value 3 :index 7",
    );
    verify("index", &stale, "").expect(3, &["--field condition=index"]);
}

#[test]
fn the_new_value_of_a_counter_is_not_its_amount() {
    let table = "op,amount,newValue,result,start,end\nincr,2,2,,1,2\nincr,3,X,,3,4\nget,,,5,5,6\n";
    verify("sums", &table.replace('X', "5"), "").expect(0, &["newvalue"]);
    verify("sums", &table.replace('X', "5"), "--model counter").expect(0, &[]);
    verify("sums", &table.replace('X', "3"), "--model counter").expect(3, &["output=newValue"]);
    let only_amount = "op,to,result,start,end\nincr,5,,1,2\nget,,5,5,6\n";
    verify("sums", only_amount, "--claim quorum").expect(0, &[]);
    let only_sums = "op,new_value,result,start,end\nincr,1,,1,2\nincr,2,,3,4\nget,,X,5,6\n";
    let [sums, amounts] = ["--field output=newvalue", "--field value=newvalue"];
    verify("sums", &only_sums.replace('X', "2"), "").expect(3, &[sums, amounts]);
    verify("sums", &only_sums.replace('X', "2"), amounts).expect(1, &[]);
    verify("sums", &only_sums.replace('X', "2"), sums).expect(0, &[]);
    verify("sums", &only_sums.replace('X', "1"), "").expect(1, &[]);
}

#[test]
fn a_role_that_no_name_suggests_is_tried_if_many_operations_fit_it() {
    let operations = |count: usize, each: &dyn Fn(usize) -> String| {
        edn(&(0..count).map(each).collect::<Vec<_>>().join(";"))
    };
    let two_registers = |at: usize| {
        let (shelf, value) = (at % 2, at / 4 * 2 + at % 2);
        match at % 4 {
            0 | 1 => format!("1 write :value {value} :shelf {shelf} > :ok"),
            _ => format!("1 read :shelf {shelf} > :ok :value {value}"),
        }
    };
    verify("evidence", &operations(16, &two_registers), "").expect(3, &["--field key=shelf"]);
    verify("evidence", &operations(4, &two_registers), "").expect(3, &["--field key=shelf"]);
    let two_hosts = operations(16, &two_registers).replace("shelf", "host_id");
    verify("evidence", &two_hosts, "").expect(1, &[]);
    let appends = |slot: fn(usize) -> usize| {
        operations(16, &|at| match at {
            15 => format!("1 read > :ok :value {:?}", (0..15).collect::<Vec<_>>()),
            _ => format!("1 append :value {at} > :ok :slot {}", slot(at)),
        })
    };
    verify("evidence", &appends(|at| at), "").expect(0, &[]);
    verify("evidence", &appends(|at| at.min(13)), "").expect(3, &["--field offset=slot"]);
    verify("evidence", &appends(|at| 40 - at), "").expect(0, &[]);
}

#[test]
fn a_condition_is_named_although_a_model_misreads_the_file() {
    let records = r#"{"op":"put","value":1,"start":1,"end":2,"response":{"tag":"a"}}
        {"op":"put","value":2,"base":"a","start":3,"end":4,"response":{"tag":"b"}}
        {"op":"put","value":3,"base":"a","start":5,"end":6,"response":{"tag":"c"}}
        {"op":"get","start":7,"end":8,"response":{"tag":"c","val":3}}"#;
    verify("misread", records, "").expect(3, &["base may be a condition"]);
    let roles = "--field condition=base --field etag=response.tag --field value=response.val";
    verify("misread", records, roles).expect(1, &[]);
    let fresh = records.replace(r#"3,"base":"a""#, r#"3,"base":"b""#);
    verify("misread", &fresh, roles).expect(0, &[]);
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
fn a_value_in_another_place_is_no_violation() {
    for (history, flags) in [
        (
            "1 write :value {:n 1} > :ok; 1 read > :ok :value {:data {:n X} :age 7}",
            "--field value=value.data --field ignore=value.age",
        ),
        (
            "1 append :value [{:body 1}] :expected-length 0 > :ok; 1 read > :ok :value [{:body X :at 0}]",
            "--model stream --field value=value.*.body --field ignore=value.*.at",
        ),
    ] {
        let [right, wrong] = ["1", "2"].map(|value| edn(&history.replace('X', value)));
        verify("wrapped", &right, "").expect(3, &["within other fields"]);
        verify("wrapped", &right, flags).expect(0, &[]);
        verify("wrapped", &wrong, flags).expect(1, &[]);
    }
    verify(
        "wrapped",
        &edn("1 write :value 1 > :ok; 1 read > :ok :result 1 :delta 9"),
        "",
    )
    .expect(0, &[]);
    let table = "op,delta,content,start,end\nincrement,2,,1,2\nget,,X,3,4\n";
    verify("wrapped", &table.replace('X', "2"), "").expect(3, &["--field output=content"]);
    verify(
        "wrapped",
        &table.replace('X', "2"),
        "--field output=content",
    )
    .expect(0, &[]);
    verify("wrapped", &table.replace('X', "1"), "").expect(1, &[]);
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
    verify("roles", &twice, "").expect(3, &["may be a condition"]);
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
