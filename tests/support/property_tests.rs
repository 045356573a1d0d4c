//! The seed of property tests, here and in the other test programs of the workspace, which include
//! this file.

#[path = "search.rs"]
pub(crate) mod search;

/// The configuration of property tests. The seed is fixed, unless `SIBCHECK_SEED` sets another.
pub(crate) fn drawing(cases: u32) -> proptest::test_runner::Config {
    proptest::test_runner::Config {
        cases,
        rng_seed: proptest::test_runner::RngSeed::Fixed(search::seed()),
        failure_persistence: None,
        ..Default::default()
    }
}
