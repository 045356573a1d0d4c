//! Tests of the kinds of keys and values.

use super::super::{SeededChoices, Shape, generate::generate_mix};
use super::*;
use crate::workloads::Dialect;
use sibcheck_stores::Store;

#[test]
fn the_members_of_a_kind_all_differ_and_are_of_their_table() {
    for kind in DataKind::ALL {
        let members: Vec<Json> = (0..100).map_while(|at| kind.member(at)).collect();
        assert!(members.len() >= kind.shapes(), "{kind}");
        let texts: BTreeSet<String> = members.iter().map(ToString::to_string).collect();
        assert_eq!(texts.len(), members.len(), "{kind}: {members:?}");
        let texts_only = members.iter().all(Json::is_string);
        assert!(texts_only || kind.table() == Table::Values, "{kind}");
    }
    let bytes = |text: &str| text.to_owned().into_bytes();
    let twins = [0, 1].map(|at| DataKind::UnicodeKeys.member(at).unwrap());
    assert_eq!(twins[0].as_str().map(bytes), Some(bytes("caf\u{e9}")));
    assert_eq!(twins[1].as_str().map(bytes), Some(bytes("cafe\u{301}")));
}

#[test]
fn sets_of_kinds_are_displayed_as_they_are_parsed() {
    for text in [
        "none",
        "all",
        "empty-keys",
        "affixed-keys,nulls,long-texts",
        "integers",
        "negative-integers",
        "cas",
        "all,cas",
    ] {
        assert_eq!(text.parse::<DataKinds>().unwrap().to_string(), text);
    }
    let odd = "empty-keys,odd"
        .parse::<DataKinds>()
        .unwrap_err()
        .to_string();
    assert!(odd.starts_with("there is no kind \"odd\""), "{odd}");
}

fn plans(shape: &Shape, runs: u64) -> impl Iterator<Item = Plan> + '_ {
    (0..runs).map(|seed| generate_mix(shape, false, &mut SeededChoices::new(seed), String::new()))
}

/// The keys and values of a plan, with true for keys.
fn entries(plan: &Plan) -> BTreeSet<(bool, String)> {
    let keys = plan.keys.iter().map(|key| (true, Json::from(key.as_str())));
    let values = plan.values.iter().map(|value| (false, value.clone()));
    keys.chain(values)
        .map(|(is_key, json)| (is_key, json.to_string()))
        .collect()
}

#[test]
fn every_kind_is_drawn_and_a_good_share_of_plans_is_plain() {
    const RUNS: u64 = 1_000;
    let mut shape = Shape::new(Store::DOTTED);
    for program in [None, Some(Dialect::Vc)] {
        shape.program = program;
        let all_plain = Shape {
            left_out: DataKinds::ALL,
            ..shape.clone()
        };
        let mut drawn = BTreeSet::new();
        let mut plain = 0_u64;
        for (wild, mut tame) in plans(&shape, RUNS).zip(plans(&all_plain, RUNS)) {
            // Apart from equal values, nothing else in a plan depends on its keys and values.
            crate::plans::equal_values::draw(&shape, &mut tame);
            assert_eq!((&wild.clients, &wild.faults), (&tame.clients, &tame.faults));
            plain += u64::from((&wild.keys, &wild.values) == (&tame.keys, &tame.values));
            drawn.append(&mut entries(&wild));
        }
        assert!((RUNS / 4..RUNS / 2).contains(&plain), "{plain}");
        for kind in DataKind::ALL {
            for at in 0..kind.shapes() {
                let member = kind.member(at).unwrap().to_string();
                let is_key = kind.table() == Table::Keys;
                assert!(drawn.contains(&(is_key, member)), "{kind}: {at}");
            }
        }
    }
}

#[test]
fn negative_integers_are_left_out_alone_or_with_the_integers() {
    for (names, has_zero, has_negative) in [
        ("none", true, true),
        ("negative-integers", true, false),
        ("integers", false, false),
    ] {
        let shape = Shape {
            left_out: names.parse().unwrap(),
            ..Shape::of_program(Dialect::Vc, 1)
        };
        let values: Vec<_> = plans(&shape, 300).flat_map(|plan| plan.values).collect();
        assert_eq!(values.contains(&json!(0)), has_zero, "{names}");
        assert_eq!(values.iter().any(is_negative), has_negative, "{names}");
    }
}

#[test]
fn what_is_left_out_is_not_drawn() {
    for kind in DataKind::ALL {
        let mut left_out = DataKinds::ALL;
        left_out.0 ^= 1 << kind as u32;
        let shape = Shape {
            left_out,
            ..Shape::new(Store::DOTTED)
        };
        let all_plain = Shape {
            left_out: DataKinds::ALL,
            ..shape.clone()
        };
        let members: BTreeSet<(bool, String)> = (0..200)
            .map_while(|at| kind.member(at))
            .map(|member| (kind.table() == Table::Keys, member.to_string()))
            .collect();
        for (wild, tame) in plans(&shape, 20).zip(plans(&all_plain, 20)) {
            for entry in entries(&wild).difference(&entries(&tame)) {
                assert!(members.contains(entry), "{kind}: {entry:?}");
            }
        }
    }
}
