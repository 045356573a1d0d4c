//! Runs a simulated cluster from bytes and checks it: a correct store must never violate its claim.

use std::sync::LazyLock;

use sibcheck_campaign::{Purpose, Subject};
use sibcheck_checkers::checked_history::ViolationRef;
use sibcheck_simulator::{
    nodes::StoreUnderTest,
    plans::{ByteChoices, Choices, Plan, Shape, generate},
    simulation,
};
use sibcheck_stores::Store;

/// The most operations of one run. That is enough for every situation, and keeps runs short.
const MAX_OPERATIONS: u64 = 60;

/// Configurations that have no row in the registry.
const VARIANTS: [&str; 6] = [
    "dynamo:3-2-2-sloppy",
    "dynamo:1-1-1-sloppy",
    "dynamo:3-2-2-blocking",
    "dynamo:3-1-1-background",
    "raft:log",
    "raft:lease",
];

/// All correct stores, or the one that `SIBCHECK_FUZZ_STORE` names, which may have a planted bug.
static STORES: LazyLock<Vec<Store>> = LazyLock::new(|| {
    let parse = |name: &str| name.parse().unwrap_or_else(|error| panic!("{error}"));
    if let Ok(name) = std::env::var("SIBCHECK_FUZZ_STORE") {
        return vec![parse(&name)];
    }
    let correct = Store::all().filter(|store| store.bug().is_none() && store.isolation().is_none());
    correct.chain(VARIANTS.map(parse)).collect()
});

/// Decodes the bytes into one of these stores and a plan for it. The plan names the dialect, if the store has one.
fn decode_among(stores: &[Store], data: &[u8]) -> (Store, Plan) {
    let mut choices = ByteChoices::new(data);
    let store = *choices
        .pick(simulation::Purpose::Shape, stores)
        .expect("there are stores");
    // Zero bytes give the largest sizes, so that short inputs exercise the most.
    let mut down_from =
        |max: u64| u32::try_from(max - choices.below(simulation::Purpose::Shape, max)).unwrap_or(1);
    let mut shape = Shape {
        program: store.dialect().and_then(|name| name.parse().ok()),
        ..Shape::with_nodes(store, down_from(5))
    };
    (shape.clients, shape.keys, shape.operations) =
        (down_from(6), down_from(3), down_from(MAX_OPERATIONS));
    shape.claim = shape.usual_claim();
    (
        store,
        generate(&shape, &mut choices, "bytes of a fuzzer".to_owned()),
    )
}

/// Runs the plan that the bytes encode.
///
/// # Panics
///
/// When a store violates its claim, when the same plan gives two different histories, or when saving and reading changes
/// the plan.
pub fn run(data: &[u8]) {
    run_among(&STORES, data);
}

/// Like [`run`], for one of these stores.
pub(super) fn run_among(stores: &[Store], data: &[u8]) {
    let (store, plan) = decode_among(stores, data);
    let history = || {
        let observed = StoreUnderTest::from(store)
            .run(&plan, Purpose::Shrink)
            .expect("its history makes sense");
        let checked = observed.run.history;
        let first = checked.violations().first().map(ViolationRef::sentence);
        assert!(first.is_none(), "{store}: {}", first.unwrap_or_default());
        let mut text = Vec::new();
        checked.write_history(&mut text).expect("memory takes it");
        text
    };
    assert!(
        history() == history(),
        "the same plan gave two different runs"
    );
    let plan = StoreUnderTest::from(store).with_setup(plan);
    let mut saved = Vec::new();
    plan.write(&mut saved).expect("memory takes it");
    let read = Plan::read(&String::from_utf8_lossy(&saved));
    assert!(
        read.as_ref().ok() == Some(&plan),
        "the plan was saved as another one: {read:?}"
    );
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::property_tests::drawing(64))]

        #[test]
        fn correct_stores_are_never_guilty_on_random_inputs(data in proptest::collection::vec(any::<u8>(), 0..600)) {
            super::run(&data);
        }
    }
}
