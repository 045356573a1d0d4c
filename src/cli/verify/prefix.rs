//! Tries guessed readings on the beginning of a long file first. There may be a hundred, and nearly all fail at once.

use sibcheck_checkers::sequential::History;

use super::{Arguments, Reading, input::Input};

/// The size of the beginning.
const BYTES: u64 = 128 << 10;

/// The beginning of a file, with what the doubted reading has found in it.
pub(super) struct Prefix {
    input: Input,
    /// How many operations are so early that the rest of the file can hardly matter to them.
    early: u32,
    /// Where the doubted reading is first violated.
    first_violation: Option<u32>,
}

/// The number of operations in the first lines, if most of them have ended before any later one began.
fn operations_before(history: &History, lines: u64) -> Option<usize> {
    let operations = history.operations.iter();
    let (first, later): (Vec<_>, Vec<_>) =
        operations.partition(|each| each.action.line <= Some(lines));
    let cut = later.iter().map(|each| each.invoked).min()?;
    let before = first
        .iter()
        .filter(|each| each.completed.unwrap_or(each.invoked) < cut);
    (4 * before.count() >= 3 * first.len()).then_some(first.len())
}

/// The last operation of the earliest proof under some flags.
fn first_violation(arguments: &Arguments, input: &Input) -> Option<u32> {
    let reading = Reading::of(arguments, input).ok()?;
    let violations = reading.judged()?.violations();
    let ends = violations
        .iter()
        .filter_map(|each| each.evidence.iter().max());
    ends.map(|op| op.0).min()
}

impl Prefix {
    /// The prefix of a reading, unless its file is short or not in the order of time.
    pub(super) fn of(arguments: &Arguments, whole: &Input, reading: &Reading) -> Option<Self> {
        let (input, lines) = whole.beginning(BYTES)?;
        let operations = operations_before(reading.all_fields(arguments, whole)?, lines)?;
        Some(Self {
            early: u32::try_from(operations / 2).ok()?,
            first_violation: first_violation(arguments, &input),
            input,
        })
    }

    /// Whether other flags are violated early, and no later than the doubted reading.
    pub(super) fn rules_out(&self, arguments: &Arguments) -> bool {
        first_violation(arguments, &self.input).is_some_and(|at| {
            at < self.early && self.first_violation.is_none_or(|doubted| at <= doubted)
        })
    }
}
