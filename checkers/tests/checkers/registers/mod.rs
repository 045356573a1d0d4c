//! Registers: both checkers agree with the brute force, evidence proves and is minimal, searches
//! end.

mod agreement;
mod cases;
mod coverage;
mod cross_check;
mod exhaustive;
pub(super) mod notation;
mod random_histories;
mod replaced_values;
mod round_trip;
mod weak_claims;

use serde_json::{Value as Json, json};
use sibcheck_checkers::{
    Outcome,
    format::AnyHistory,
    registers::{
        Budget, RegisterHistory, check,
        history::{Action, Clock, Interner, RegisterOperation, Status},
        verdict::Reason,
    },
};
use sibcheck_importers::import::{Options, import, write_registers};
use sibcheck_oracles::registers::{
    brute_force,
    generate::{self, generate},
};

use crate::{search, support::model::Dice};

#[test]
fn generated_histories_have_their_verdicts() {
    for (seed, shape) in shapes().into_iter().enumerate() {
        let draw = |seed| {
            let mut dice = Dice::new(seed);
            move |bound: u64| dice.roll(usize::try_from(bound).unwrap()) as u64
        };
        let history = generate(&shape, &mut draw(seed as u64));
        let again = generate(&shape, &mut draw(seed as u64));
        assert_eq!(history, again);
        let verdict = check(&history, Budget::default()).unwrap();
        let expected = if shape.broken {
            Outcome::Violated
        } else {
            Outcome::Valid
        };
        assert_eq!(verdict.outcome, expected, "{shape:?} {verdict:?}");
        for violation in &verdict.violations {
            assert!(violation.evidence.len() <= 4, "{violation:?}");
            assert!(brute_force::proves(&history, violation), "{violation:?}");
        }
        let unknown = |operation: &&RegisterOperation| operation.status == Status::Info;
        let unknown = history.operations.iter().filter(unknown).count();
        assert_eq!(unknown, shape.unknown as usize);
        let lines = {
            let mut bytes = Vec::new();
            write_registers(&history, &mut bytes).unwrap();
            bytes
        };
        let AnyHistory::Registers(read) = import(lines.as_slice(), "x", &Options::default())
            .unwrap()
            .history
        else {
            panic!("registers")
        };
        assert_eq!(check(&read, Budget::default()).unwrap().outcome, expected);
    }
}

/// Many keys and one, unique values and few, with unknown outcomes and without, correct and broken.
fn shapes() -> Vec<generate::Shape> {
    let mut shapes = Vec::new();
    for broken in [false, true] {
        for (keys, values) in [(1, 0), (7, 0), (1, 3), (7, 3)] {
            for unknown in [0, 20] {
                shapes.push(generate::Shape {
                    operations: 1_000,
                    keys,
                    clients: 6,
                    unknown,
                    values,
                    broken,
                });
            }
        }
    }
    shapes
}

#[test]
fn a_search_that_grows_too_wide_is_given_up() {
    let mut names = Interner::default();
    let initial = names.value(&Json::Null);
    let unread = names.value(&json!("unread"));
    let mut operations = Vec::new();
    let mut push = |names: &mut Interner, action, invoked: u64, completed| {
        operations.push(RegisterOperation {
            client: names.client(&invoked.to_string()),
            node: 0,
            key: names.key("x"),
            action,
            status: Status::Ok,
            invoked,
            completed: Some(completed),
        });
    };
    // Writes of values that are read later, all under way at once: any of them may come first.
    for number in 0..24_u64 {
        let value = names.value(&json!(number % 12));
        push(&mut names, Action::Write(value), number, 1_000 + number);
        push(&mut names, Action::Read(Some(value)), 2_000 + number, 3_000);
    }
    // Two operations replace a value that is written once, which only all orders of the others show.
    push(&mut names, Action::Write(unread), 0, 1_500);
    for _ in 0..2 {
        push(
            &mut names,
            Action::CompareAndSet {
                expected: unread,
                new: initial,
                swapped: true,
            },
            0,
            1_500,
        );
    }
    let history = names.history("wide".to_owned(), Clock::Nanoseconds, initial, operations);
    for (budget, reason) in [
        (
            Budget {
                steps: 10_000,
                ..Budget::default()
            },
            Reason::Steps { steps: 10_000 },
        ),
        (
            Budget {
                bytes: 10_000,
                ..Budget::default()
            },
            Reason::Memory { bytes: 10_000 },
        ),
    ] {
        let verdict = check(&history, budget).unwrap();
        assert_eq!(verdict.outcome, Outcome::Unknown);
        assert_eq!(verdict.unknown[0].reason, reason);
        assert!(verdict.unknown[0].sentence(&history).contains("gave up"));
    }
}

#[test]
fn histories_that_contradict_themselves_are_refused() {
    let good = notation::register(&Json::Null, "1..2 write 1\n3..4 read 1");
    let broken = |change: fn(&mut RegisterHistory)| {
        let mut history = good.clone();
        change(&mut history);
        let error = check(&history, Budget::default()).unwrap_err();
        assert_eq!(Err(error.clone()), brute_force::linearizable(&history));
        error.to_string()
    };
    assert!(broken(|h| h.operations[0].client = 99).contains("client number 99"));
    assert!(broken(|h| h.operations[0].key = 99).contains("key number 99"));
    assert!(broken(|h| h.operations[0].action = Action::Write(99)).contains("value number 99"));
    assert!(broken(|h| h.tables.initial = 99).contains("initial value is number 99"));
    let early = broken(|h| {
        h.operations[0].invoked = 9;
        h.operations[0].completed = Some(8);
    });
    assert!(early.contains("completed before"), "{early}");
    let open = broken(|h| {
        h.operations[0].status = Status::Ok;
        h.operations[0].action = Action::Write(0);
        h.operations[0].completed = None;
    });
    assert!(open.contains("has no completion"), "{open}");
    let end = broken(|h| h.operations[0].completed = Some(u64::MAX));
    assert!(end.contains("stands for never"), "{end}");
    let refused = broken(|h| {
        h.operations[0].status = Status::Info;
        h.operations[0].action = Action::CompareAndSet {
            expected: 0,
            new: 0,
            swapped: false,
        };
    });
    assert!(refused.contains("refused and not ok"), "{refused}");
    let nothing = broken(|h| {
        h.operations[0].status = Status::Ok;
        h.operations[0].action = Action::Read(None);
    });
    assert!(nothing.contains("without a value"), "{nothing}");
    let number = broken(|h| {
        h.tables.values.push(json!(1));
        h.operations[0].action = Action::Append(u32::try_from(h.tables.values.len() - 1).unwrap());
    });
    assert!(number.contains("not a string"), "{number}");
}

#[test]
fn unknown_outcomes_do_not_make_a_search_wide() {
    let mut violated = 0;
    let mut most = 0;
    for seed in 0..search::quick_or_full(2, 6) {
        let mut dice = Dice::new(seed);
        let shape = generate::Shape {
            operations: 1_000,
            keys: 1,
            clients: if seed % 2 == 0 { 2 } else { 6 },
            unknown: 50,
            values: 5,
            broken: false,
        };
        let mut history = generate(&shape, &mut |bound| {
            dice.roll(usize::try_from(bound).unwrap()) as u64
        });
        // More reads return another value than unknown writes can explain.
        for operation in history.operations.iter_mut().skip(300) {
            if let (Status::Ok, Action::Read(Some(value))) =
                (operation.status, &mut operation.action)
                && dice.once_in(4)
            {
                *value = 1 + *value % 5;
            }
        }
        let verdict = check(&history, Budget::default()).unwrap();
        assert_ne!(verdict.outcome, Outcome::Unknown, "{:?}", verdict.figures);
        violated += u32::from(verdict.outcome == Outcome::Violated);
        most = most.max(verdict.figures.search_steps);
    }
    println!("{violated} violated, at most {most} steps");
    assert!(violated > 0, "none violated");
    assert!(most < 10_000_000, "{most}");
}

#[test]
fn a_long_history_with_many_open_writes_takes_few_steps_for_each() {
    for values in [50, 2_000] {
        let mut dice = Dice::new(1);
        let shape = generate::Shape {
            operations: 20_000,
            keys: 1,
            clients: 5,
            unknown: 30,
            values,
            broken: false,
        };
        let history = generate(&shape, &mut |bound| {
            dice.roll(usize::try_from(bound).unwrap()) as u64
        });
        let verdict = check(&history, Budget::default()).unwrap();
        assert_eq!(verdict.outcome, Outcome::Valid, "{values}");
        let steps = verdict.figures.search_steps;
        println!("{values} values: {steps} steps");
        assert!(steps < 200 * 20_000, "{values} values: {steps} steps");
    }
}
