//! `verify` reads the layouts that recorders commonly have.

use crate::readings::verify;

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
