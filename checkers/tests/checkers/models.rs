//! The built-in models against brute force over stores that are written independently of them.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use serde_json::json;
use sibcheck_checkers::{Outcome, sequential::Budget};
use sibcheck_importers::{
    import::{Options, import_verbatim},
    models::BuiltIn,
};

use crate::search;

struct Dice(u64);

impl Dice {
    fn roll(&mut self, sides: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % sides
    }
}

fn agree(seed: u64, histories: u64) {
    for model in BuiltIn::NAMES
        .iter()
        .map(|name| name.parse::<BuiltIn>().unwrap())
    {
        let mut dice = Dice(seed);
        let mut violated = 0;
        for _ in 0..histories {
            let choose = &mut |bound| usize::try_from(dice.roll(bound as u64)).unwrap();
            let (text, is_linearizable) =
                sibcheck_oracles::models::history(&model.to_string(), choose);
            let history = import_verbatim(text.as_bytes(), &Options::default())
                .unwrap()
                .history;
            let verdict = model
                .check(
                    history,
                    Budget::default(),
                    &sibcheck_importers::models::Options::default(),
                )
                .unwrap()
                .checked
                .verdict;
            assert!(verdict.unknown.iter().all(|unknown| unknown.key.is_none()));
            assert_eq!(
                verdict.outcome != Outcome::Violated,
                is_linearizable,
                "{model}\n{text}"
            );
            violated += u64::from(!is_linearizable);
        }
        println!("{model}: {violated} of {histories} violated");
        assert!(
            (histories / 20..histories * 9 / 10).contains(&violated),
            "{model}: {violated}"
        );
    }
}

#[test]
fn built_in_models_agree_with_brute_force() {
    agree(1, search::quick_or_full(200, 1_000));
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn built_in_models_agree_on_many_histories() {
    agree(search::seed() + 1, search::size(100_000));
}

#[test]
fn a_rejected_condition_rules_out_an_unknown_revision() {
    for (revision, expected) in [(10, Outcome::Violated), (20, Outcome::Valid)] {
        let events = [
            json!({"process": 0, "type": "invoke", "f": "put", "value": 1}),
            json!({"process": 0, "type": "ok"}),
            json!({"process": 0, "type": "invoke", "f": "put", "value": 2, "if_match": 10}),
            json!({"process": 0, "type": "ok", "ok": false}),
            json!({"process": 0, "type": "invoke", "f": "get"}),
            json!({"process": 0, "type": "ok", "value": 1, "version": revision}),
        ];
        let text = events.map(|event| event.to_string()).join("\n");
        let history = import_verbatim(text.as_bytes(), &Options::default())
            .unwrap()
            .history;
        let result = BuiltIn::Revisioned
            .check(
                history,
                Budget::default(),
                &sibcheck_importers::models::Options::default(),
            )
            .unwrap();
        assert_eq!(result.checked.verdict.outcome, expected);
    }
}
