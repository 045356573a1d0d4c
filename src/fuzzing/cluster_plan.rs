//! Runs a simulated cluster from bytes and judges it: a correct store must never violate its claim.

use sibcheck_built_in::{AnyRecorded, run_store};
use sibcheck_checkers::{Claim, Outcome, judge};
use sibcheck_simulator::{
    plans::{
        ByteChoices, Choices, Conditions, Kinds, Plan, Shape, Time, generate, read_plan, write_plan,
    },
    simulation::{FaultName, Purpose},
};
use sibcheck_stores::StoreName;

/// The most operations of one run. That is enough for every situation, and still allows thousands
/// of runs a second.
const MOST_OPERATIONS: u64 = 40;

/// Decodes the bytes into a correct store and a plan for it.
pub fn decode(data: &[u8]) -> (StoreName, Plan) {
    let mut choices = ByteChoices::new(data);
    let store = StoreName::CORRECT[usize::from(choices.percent(Purpose::Shape, 50))];
    let mut below = |bound| u32::try_from(choices.below(Purpose::Shape, bound)).unwrap_or(0);
    let nodes = 1 + below(5);
    let shape = Shape {
        time: Time::Lockstep,
        period: None,
        recovery: None,
        agrees_first: false,
        replica_monotonic: false,
        nodes,
        clients: 1 + below(6),
        keys: 1 + below(3),
        operations: 1 + below(MOST_OPERATIONS),
        groups: 1,
        claim: if nodes == 1 {
            Claim::Linearizable
        } else {
            Claim::Eventual
        },
        faults: FaultName::ALL
            .into_iter()
            .filter(|fault| !fault.is_of_programs())
            .collect(),
        program: None,
        bursts: false,
        left_out: Kinds::NONE,
        conditions: Conditions::default(),
        store: Some(store),
    };
    let plan = generate(&shape, &mut choices, "bytes of a fuzzer".to_owned());
    (store, plan)
}

/// Runs the plan that the bytes encode.
///
/// # Panics
///
/// When a correct store violates its claim, when the same plan gives two different histories, or
/// when saving and reading changes the plan.
pub fn run(data: &[u8]) {
    let (store, plan) = decode(data);
    let record = || match run_store(store.into(), &plan, false).0 {
        AnyRecorded::Siblings(recorded) => recorded,
        other => panic!("{store} keeps siblings, but recorded {other:?}"),
    };
    let run = record();
    let verdict = match judge(&run.history, plan.promise()) {
        Ok(verdict) => verdict,
        Err(fault) => panic!("the harness recorded a history that makes no sense: {fault}"),
    };
    assert!(
        verdict.outcome != Outcome::Violated,
        "{store} is correct, but: {}",
        verdict.violations[0].sentence(&run.history)
    );
    assert!(run == record(), "the same plan gave two different runs");
    let mut saved = Vec::new();
    let written = write_plan(&plan, &mut saved).map_err(|error| error.to_string());
    let read = written.and_then(|()| {
        read_plan(&String::from_utf8_lossy(&saved)).map_err(|error| error.to_string())
    });
    assert!(
        read.as_ref() == Ok(&plan),
        "the plan was saved as another one: {read:?}"
    );
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::property_tests::drawing(64))]

        #[test]
        fn correct_stores_are_never_guilty(data in proptest::collection::vec(any::<u8>(), 0..600)) {
            super::run(&data);
        }
    }
}
