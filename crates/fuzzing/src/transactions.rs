//! Tests the checker of transactions against the definitions of the isolation levels, and on untrusted files.

use arbitrary::Unstructured;
use sibcheck_checkers::{
    format::{AnyHistory, read_recorded},
    transactions::check_all,
};
use sibcheck_importers::import::{Options, import};
use sibcheck_oracles::transactions::generate_from;

use super::harmless::assert_harmless;

/// More transactions take the brute force too long.
const MAX_TRANSACTIONS: usize = 6;

/// The budget of a search on a file.
const STEPS: u64 = 100_000;

/// Uses the bytes as choices that generate a small history, and also as a file.
///
/// # Panics
///
/// When a verdict differs from the definition of its level, or a proof contains control characters.
pub fn run(data: &[u8]) {
    let mut bytes = Unstructured::new(data);
    let case = generate_from(
        |bound| bytes.choose_index(bound).unwrap_or(0),
        MAX_TRANSACTIONS,
    );
    if let Err(difference) = case.compare() {
        panic!("{difference}");
    }
    let imported = || {
        import(data, "bytes of a fuzzer", &Options::default())
            .ok()
            .map(|import| import.history)
    };
    if let Some(AnyHistory::Transactions(history)) = read_recorded(data).ok().or_else(imported)
        && let Ok(verdict) = check_all(&history, STEPS)
    {
        let verdicts = verdict.figures.failures.iter().chain([&verdict]);
        for violation in verdicts.flat_map(|verdict| &verdict.violations) {
            let timeline = violation.timeline(&history);
            timeline
                .moments
                .iter()
                .for_each(|moment| assert_harmless(&moment.text));
            assert_harmless(&(violation.sentence(&history) + &timeline.links));
            violation.to_json(&history);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const FILES: [&str; 3] = [
        "{:type :invoke :process 0 :value [[:r 1] [:append 2 1]]} {:type :ok :process 0 :value [[:r 1 [2 1]] [:append 2 1]]}
         {:type :ok :process 1 :value [[:append 1 1] [:r 2 nil] [:w 3 nil]]} {:type :info :value [[:append 1 2] [:w 3 1]]}",
        "w(1,1,0,0)\nw(2,1,0,0)\nr(1,1,1,1)\nr(2,0,1,2)\nw(1,2,1,-1)",
        "[x:=1 y==?] [x==1]!\n---\n[y:=2 x==?]",
    ];

    proptest! {
        #![proptest_config(crate::property_tests::drawing(250))]

        #[test]
        fn any_choices_agree_with_the_definitions_on_random_inputs(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            run(&bytes);
        }

        #[test]
        fn damaged_files_are_harmless(file in 0..FILES.len(), at: prop::sample::Index, byte in 0x1b..0x7e_u8) {
            let mut bytes = FILES[file].as_bytes().to_vec();
            *at.get_mut(&mut bytes) = byte;
            run(&bytes);
        }
    }
}
