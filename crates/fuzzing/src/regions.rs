//! Runs the store `raft` on a plan from bytes, with splits, transactions and all faults: it must keep its isolation level.

use sibcheck_stores::Store;

/// Runs the plan that the bytes encode.
///
/// # Panics
///
/// When the store violates its claim.
pub fn run(data: &[u8]) {
    let is_chosen =
        |store: &Store| store.has_registers() && store.dialect().is_some() && store.bug().is_none();
    let stores: Vec<Store> = Store::all().filter(is_chosen).collect();
    super::cluster_plan::run_among(&stores, data);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::property_tests::drawing(64))]

        #[test]
        fn the_store_keeps_its_level_on_random_inputs(data in proptest::collection::vec(any::<u8>(), 0..1_500)) {
            super::run(&data);
        }
    }
}
