//! Claims about order: ids that rise, sequential registers, and long serializable histories.

use std::fmt::Write;

use serde_json::json;
use sibcheck_base::random::{Purpose, Random};

use crate::support::histories::{edn, verify};

/// Requests for ids, each with its start and its end.
fn ids(all: &[(&str, u32, u32)]) -> String {
    (0..)
        .zip(all)
        .fold(String::new(), |mut text, (client, (id, start, end))| {
            let _ = writeln!(
                text,
                r#"{{"client":{client},"f":"generate","value":{id},"start":{start},"end":{end}}}"#
            );
            text
        })
}

#[test]
fn linearizable_ids_rise_in_real_time() {
    for (low, high) in [
        ("9", "10"),
        ("-2", "1.0"),
        ("9223372036854775807", "18446744073709551615"),
        (r#""9""#, r#""10""#),
        (r#""0010""#, r#""00a0""#),
        ("[1,10]", "[2,0]"),
    ] {
        let check = |first, second, start| {
            let text = ids(&[(first, 1, 3), (second, start, 5)]);
            verify("ids", &text, "--claim linearizable")
        };
        check(low, high, 4).expect(0, &["VALID"]);
        check(high, low, 4).expect(1, &["Id out of order"]);
        check(high, low, 3).expect(0, &["VALID"]);
        verify("ids", &ids(&[(high, 1, 2), (low, 3, 4)]), "").expect(0, &[]);
    }
}

#[test]
fn an_id_is_compared_with_the_greatest_that_has_ended() {
    let text = ids(&[("50", 1, 3), ("10", 2, 4), ("90", 2, 9), ("20", 5, 6)]);
    verify("greatest", &text, "--claim linearizable").expect(1, &["the id 20", "had got 50"]);
    let text = text.replace(":20,", ":60,");
    verify("greatest", &text, "--claim linearizable").expect(0, &[]);
}

#[test]
fn ids_without_an_order_give_no_verdict() {
    let text = ids(&[("1", 1, 2), (r#""a""#, 3, 4)]);
    verify("mixed", &text, "--claim linearizable").expect(3, &["ids can be ordered only"]);
}

#[test]
fn sequential_registers_may_lag_but_keep_one_order() {
    let writes = "0 write :value 1 > :ok :value 1; 0 write :value 2 > :ok :value 2";
    let reads = |first, second| {
        edn(&format!(
            "{writes}; 1 read :value nil > :ok :value {first}; 1 read :value nil > :ok :value {second}"
        ))
    };
    verify("lag", &reads(1, 2), "").expect(1, &["Stale read"]);
    verify("lag", &reads(1, 2), "--claim sequential").expect(0, &["VALID (claim sequential)"]);
    verify("back", &reads(2, 1), "--claim sequential").expect(1, &["claim sequential"]);
    let repeated = edn("2 write :value 1 > :ok :value 1") + &reads(2, 1);
    verify("repeated", &repeated, "--claim sequential").expect(0, &[]);
    let later = reads(2, 1) + &edn("2 write :value 1 > :ok :value 1");
    verify("later", &later, "--claim sequential").expect(0, &[]);
    let never = reads(2, 1) + &edn("2 write :value 2 > :ok :value 2");
    verify("other", &never, "--claim sequential").expect(0, &[]);
    let own = edn("0 write :value 2 > :ok :value 2; 0 read :value nil > :ok :value 1");
    verify("own", &(reads(1, 2) + &own), "--claim sequential").expect(1, &[]);
}

#[test]
fn sequential_consistency_spans_keys() {
    // Each client misses the write of the other, which causal consistency allows.
    let text = edn(
        "0 write :value [:x 1] > :ok :value [:x 1]; 1 write :value [:y 1] > :ok :value [:y 1]; \
         0 read :value [:y nil] > :ok :value [:y nil]; 1 read :value [:x nil] > :ok :value [:x nil]",
    );
    verify("keys", &text, "--claim causal").expect(0, &[]);
    verify("keys", &text, "--claim sequential").expect(1, &[]);
}

#[test]
fn a_weaker_level_is_decided_by_the_order_in_which_a_history_ran() {
    let mut random = Random::new(1, Purpose::Operations);
    let mut latest = [None; 4];
    let mut text = String::new();
    for value in 0..20_000 {
        let (client, read) = (random.below(5), random.below(4));
        let written = (read + 1 + random.below(3)) % 4;
        let place = |key| usize::try_from(key).unwrap();
        for (kind, seen) in [("invoke", None), ("ok", latest[place(read)])] {
            let steps = json!([["r", read, seen], ["w", written, value]]);
            let event = json!({"process": client, "type": kind, "f": "txn", "value": steps});
            let _ = writeln!(text, "{event}");
        }
        latest[place(written)] = Some(value);
    }
    let flags = "--claim serializable --budget-steps 5000000";
    verify("serial", &text, flags).expect(0, &["VALID (claim serializable)"]);
}
