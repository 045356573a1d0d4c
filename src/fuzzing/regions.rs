//! Runs the store `raft` on a plan from bytes, with splits, transactions and all faults: it must keep its isolation level.

use sibcheck_campaign::{Purpose, Subject};
use sibcheck_checkers::{Outcome, judged::Violated};
use sibcheck_simulator::{
    plans::{ByteChoices, Choices, Shape, generate},
    simulation::{self, FaultName},
};
use sibcheck_stores::Store;

/// Runs the plan that the bytes encode.
///
/// # Panics
///
/// When the store violates its claim.
pub fn run(data: &[u8]) {
    let mut choices = ByteChoices::new(data);
    let is_chosen = |store: &Store| {
        store.profile().has_registers() && store.dialect().is_some() && store.bug().is_none()
    };
    let stores: Vec<Store> = Store::all().filter(is_chosen).collect();
    let store = *choices
        .pick(simulation::Purpose::Shape, &stores)
        .expect("there are such stores");
    let dialect = store.dialect().and_then(|name| name.parse().ok());
    let mut up_to =
        |max| 1 + u32::try_from(choices.below(simulation::Purpose::Shape, max)).unwrap_or(0);
    let mut shape = Shape {
        program: dialect,
        ..Shape::with_nodes(store.profile(), up_to(5))
    };
    (shape.clients, shape.keys, shape.operations, shape.claim) =
        (up_to(6), up_to(4), up_to(40), shape.usual_claim());
    shape
        .faults
        .extend((shape.nodes > 2).then_some(FaultName::DiskLoss));
    let plan = generate(&shape, &mut choices, "bytes of a fuzzer".to_owned());
    let judged = store
        .run(&plan, Purpose::Search)
        .expect("its history makes sense")
        .judged
        .told;
    let first = judged.violations().first().map(Violated::sentence);
    assert!(
        judged.outcome() != Outcome::Violated,
        "{store} is correct, but: {first:?}"
    );
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::property_tests::drawing(64))]

        #[test]
        fn the_store_keeps_its_level(data in proptest::collection::vec(any::<u8>(), 0..1_500)) {
            super::run(&data);
        }
    }
}
