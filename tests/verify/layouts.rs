//! `verify` reads the layouts that recorders commonly have.

use crate::support::histories::{edn, verify};

#[test]
fn ordinary_layouts_get_their_verdict() {
    for (text, flags) in [
        (
            "type,client,f,value\nInvocation,1,write,7\nResponse,1,write,7\nInvocation,1,read,\nResponse,1,read,X\n",
            "",
        ),
        (
            r#"[{"Input":{"Type":"Put","Value":7},"Call":1,"Output":{},"Return":2},{"Input":{"Type":"Get"},"Call":3,"Output":{"Value":X},"Return":4}]"#,
            "",
        ),
        (
            r#"{"faults":[{"kind":"crash"}],"ops":[{"kind":"put","value":7,"t0":1,"t1":2},{"kind":"get","value":X,"t0":3,"t1":4}]}"#,
            "--field f=kind --field start=t0 --field end=t1",
        ),
        (
            "{\"op\":1,\"value\":7,\"start\":1,\"end\":2}\n{\"op\":0,\"value\":X,\"start\":3,\"end\":4}\n",
            "--function get=0 --function put=1",
        ),
    ] {
        for model in ["", "--model revisioned"] {
            for (value, code) in [("7", 0), ("null", 1)] {
                verify(
                    "layouts",
                    &text.replace('X', value),
                    &format!("{flags} {model}"),
                )
                .expect(code, &[]);
            }
        }
    }
}

#[test]
fn a_log_that_is_cut_within_its_last_event_is_not_valid() {
    let log =
        "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n0\t:invoke\t:read\tnil\n0\t:ok\t:read\t1\n";
    for (rest, code) in [
        ("INFO  jepsen.util - 21\t:in", 2),
        ("1\t:ok", 2),
        ("Analysis complete", 0),
    ] {
        verify("cut", &format!("{log}{rest}"), "").expect(code, &[]);
    }
}

#[test]
fn a_refusal_suggests_a_filter_that_reads_the_file() {
    for (text, missing) in [
        (
            r#"{"run 1":[{"client":1,"it's":"put","key":1,"value":7,"start":1,"end":2},{"client":1,"it's":"get","key":1,"value":8,"start":3,"end":4}]}"#,
            "not under a known name: f\n",
        ),
        (
            r#"[{"client":1,"op":1,"key":1,"value":7,"start":1,"end":2},{"client":1,"op":0,"key":1,"value":8,"start":3,"end":4}]"#,
            "--function get=0",
        ),
        (
            "step,client,what,key,value\ncall,1,put,x,7\nreturn,1,put,x,7\ncall,1,get,x,\nreturn,1,get,x,8\n",
            "not under a known name: f, type\n",
        ),
        (
            "c invoke put x 7\nc ok put x 7\nc invoke get x\nc ok get x 8\n",
            "c invoke put x 7",
        ),
    ] {
        let output = verify("advice", text, "").expect(2, &["first record: ", missing]);
        let flags = output
            .stderr
            .rsplit("to start from: ")
            .next()
            .unwrap_or_default();
        verify("advice", text, flags.trim()).expect(1, &["Garbage read"]);
    }
}

#[test]
fn a_proof_names_the_line_and_the_ignored_fields_of_each_step() {
    for (text, steps) in [
        (
            "A run\nop,value,start,end,phase\nget,,3,4,late\n\nput,7,1,2,dropped\n",
            ["line 5", "line 3"],
        ),
        (
            "{\"ops\": [\n{\"op\":\"put\",\"value\":7,\n\"start\":1,\"end\":2,\"phase\":\"dropped\"\n}, {\"op\":\"get\",\"start\":3,\"end\":4,\"phase\":\"late\"}]}",
            ["line 2", "line 4"],
        ),
        (
            &edn("1 write :value 7 > :ok :phase :dropped; 2 read :phase :late > :ok :value nil"),
            ["lines 1 and 2", "lines 3 and 4"],
        ),
    ] {
        let first = format!("step 1 is {}; ignored: phase \"dropped\"", steps[0]);
        let second = format!("step 2 is {}; ignored: phase \"late\"", steps[1]);
        for model in ["", "--model revisioned"] {
            verify("proof", text, model).expect(1, &[&first, &second]);
        }
    }
}
