//! A value that comes back is said to have been replaced, also where values are not unique.

use sibcheck_checkers::{
    Outcome,
    format::AnyHistory,
    registers::{self, Budget},
};
use sibcheck_importers::import::{Options, import};

#[test]
fn a_value_that_comes_back_is_said_to_have_been_replaced() {
    // 33 is written twice, so a search decides.
    let steps = [
        ("c1", "write", "33"),
        ("c1", "write", "33"),
        ("c1", "write", "34"),
        ("c2", "read", "34"),
        ("c2", "read", "33"),
    ];
    let lines = steps.map(|(client, function, value)| {
        let argument = if function == "write" { value } else { "null" };
        format!(
            "{{\"type\":\"invoke\",\"client\":\"{client}\",\"f\":\"{function}\",\"key\":\"x\",\"value\":{argument}}}\n\
             {{\"type\":\"ok\",\"client\":\"{client}\",\"value\":{value}}}"
        )
    });
    let import = import(lines.join("\n").as_bytes(), "test", &Options::default()).unwrap();
    let AnyHistory::Registers(history) = import.history else {
        panic!("siblings")
    };
    let verdict = registers::check(&history, Budget::default()).unwrap();
    assert_eq!(verdict.outcome, Outcome::Violated);
    let sentence = verdict.violations[0].sentence(&history);
    assert!(
        sentence.contains("c2 read 33 for key x after it had read 34"),
        "{sentence}"
    );
}
