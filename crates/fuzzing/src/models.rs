//! Compares the built-in sequential models with brute force.

use sibcheck_checkers::{Outcome, sequential::Budget};
use sibcheck_importers::{
    import::{Options, import_verbatim},
    models::BuiltIn,
};

/// The first byte chooses a model, and the others a history.
///
/// # Panics
///
/// When the two disagree.
pub fn run(data: &[u8]) {
    let mut bytes = data.iter();
    let mut choose = |bound: usize| bytes.next().map_or(0, |byte| usize::from(*byte) % bound);
    let name = BuiltIn::NAMES[choose(BuiltIn::NAMES.len())];
    let (text, is_linearizable) = sibcheck_oracles::models::history(name, &mut choose);
    let model: BuiltIn = name.parse().expect("the name of a model");
    let file = import_verbatim(text.as_bytes(), &Options::default()).expect("a history");
    let result = model
        .check(
            file.history,
            Budget::default(),
            &sibcheck_importers::models::Options::default(),
        )
        .expect("operations of the model");
    assert_eq!(
        result.checked.verdict.outcome != Outcome::Violated,
        is_linearizable,
        "{model}\n{text}"
    );
}
