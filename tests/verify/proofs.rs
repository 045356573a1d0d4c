//! The proof that is shown rests on no guess, and names the write that was probably meant.

use crate::support::histories::{edn, verify};

#[test]
fn a_proof_that_needs_no_guess_of_the_initial_value_is_preferred() {
    let history = |last: &str| {
        edn(&format!(
            "0 read :value nil > :ok :value :blank; 1 write :value 10 > :ok :value 10; \
             1 write :value 20 > :ok :value 20; 0 read :value nil > :ok :value {last}"
        ))
    };
    for last in ["10", ":blank"] {
        let output =
            verify("stale", &history(last), "").expect(1, &["Stale read", "with --initial"]);
        assert!(!output.stdout.contains("Garbage read"), "{}", output.stdout);
    }
    verify("garbage", &history("30"), "").expect(1, &["read 30"]);
    verify("declared", &history("10"), "--initial null").expect(1, &["Garbage read"]);
    verify("open", &history("20"), "").expect(3, &["depends on an assumption"]);
}

#[test]
fn a_value_of_another_type_is_shown_with_its_write() {
    for (operations, write) in [
        (
            r#"0 write :value 7 > :ok :value 7; 1 read :value nil > :ok :value "7""#,
            "from the write of 7",
        ),
        (
            r#"0 write :value "true" > :ok :value "true"; 1 read :value nil > :ok :value true"#,
            r#"from the write of "true""#,
        ),
        (
            r#"0 add :value 7 > :ok :value 7; 1 read :value nil > :ok :value ["7"]"#,
            "from the add of 7",
        ),
        (
            r#"0 txn :value [[:w :x 7]] > :ok :value [[:w :x 7]]; 1 txn :value [[:r :x nil]] > :ok :value [[:r :x "7"]]"#,
            "= 7",
        ),
    ] {
        verify("retyped", &edn(operations), "").expect(1, &["differs only in its type", write]);
    }
}
