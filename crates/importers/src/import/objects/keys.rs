//! Decides whether values are pairs of a key and a value, as written by `jepsen.independent`, or
//! plain values.
//!
//! A history of one register that holds pairs resembles one of many registers, and confusing the
//! two makes a correct store look wrong. So the events of all clients are taken as evidence:
//!
//! - for keys: a tag that says so, a read that was invoked with a key and nothing, `[k nil]`, or a
//!   compare-and-set of three items, `[k from to]`;
//! - against keys: a write or an answer that is no pair, a compare-and-set `[from to]` whose second
//!   value is no pair, a read that was invoked without a value and answered, a separate field for
//!   keys.
//!
//! Without evidence against keys, pairs are split into key and value. If there is evidence for
//! both, the case is unclear and the user has to decide. Operations that certainly took no effect,
//! and reads that were not answered, are weak evidence: a client may have failed before it knew its
//! key.
//!
//! For registers, `:x`, `"x"` and `x` are one key, as are `1` and `"1"`. `"01"`, `1` and `1.0` are three keys.

use compact_str::format_compact;
use sibcheck_checkers::{history::Status, raw_json::Raw};

use crate::import::{
    ImportError,
    mapping::event::{Function, Text},
    pairing::{Operations, RecordedOperation},
};

/// Whether the values of operations on registers are pairs.
///
/// # Errors
///
/// When that is unclear.
pub(crate) fn are_pairs(operations: &Operations) -> Result<bool, ImportError> {
    // Whether some values could be pairs, and whether a read was invoked with a key and nothing.
    let mut pairs = false;
    let mut keyed = false;
    // The first events with evidence against keys, and with weak evidence.
    let mut unkeyed = None;
    let mut doubtful = None;
    for operation in &operations.list {
        let reads = operation.function == Function::Read;
        let pair = split(operation);
        keyed |= reads && pair.is_some_and(|(_, value)| value[0].is_null());
        pairs |= pair.is_some();
        if pair.is_none() {
            let first = if operation.is_uninformative() {
                &mut doubtful
            } else {
                &mut unkeyed
            };
            first.get_or_insert(operation.invoked);
        }
        if let Some(response) = operation.response()
            && reads
            && operation.status == Status::Ok
        {
            let is_pair = response.tuple::<2>().is_some();
            pairs |= is_pair;
            unkeyed = unkeyed.or((!is_pair).then_some(operation.completed));
        }
    }
    let unclear = |event| ImportError::Unclear {
        line: operations.line(event),
    };
    match (keyed, unkeyed, doubtful) {
        (true, Some(event), _) => Err(unclear(event)),
        (true, None, _) => Ok(true),
        (false, Some(_), _) => Ok(false),
        (false, None, Some(event)) if pairs => Err(unclear(event)),
        (false, None, _) => Ok(pairs),
    }
}

/// The key in the value of an invocation, and the values beside it: two for a compare-and-set, which is `[k [from to]]` or
/// `[k from to]`, and otherwise one and null.
pub(crate) fn split(operation: &RecordedOperation) -> Option<(Raw<'_>, [Raw<'_>; 2])> {
    let request = operation.request()?;
    if operation.function != Function::CompareAndSet {
        return request
            .tuple()
            .map(|[key, value]| (key, [value, Raw::NULL]));
    }
    let nested = request
        .tuple()
        .and_then(|[key, values]| Some((key, values.tuple()?)));
    nested.or_else(|| request.tuple().map(|[key, from, to]| (key, [from, to])))
}

/// The value of the compare-and-set that a put or a delete is if it expects `old`. Beside a pair, `old` may have the key too.
pub(crate) fn swap_of(
    operation: &RecordedOperation,
    old: Raw<'_>,
    are_pairs: bool,
) -> Option<Text> {
    let (key, written) = if are_pairs {
        split(operation).map(|(key, [value, _])| (Some(key), Some(value)))?
    } else {
        (None, operation.request())
    };
    let Raw(new) = match operation.function {
        Function::Write => written?,
        Function::Delete => Raw::NULL,
        _ => return None,
    };
    let Some(key) = key else {
        return Some(format_compact!("[{},{new}]", old.0));
    };
    let own = old.tuple().filter(|[its_key, _]| *its_key == key);
    let Raw(old) = own.map_or(old, |[_, value]| value);
    Some(format_compact!("[{},[{old},{new}]]", key.0))
}
