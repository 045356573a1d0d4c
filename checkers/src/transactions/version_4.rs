//! Converts the object `transactions` of history files of version 4.
//!
//! Its calls are `txn_execute` and `txn_read`. `asked` is a list such as `[{"op":"put","key":"k1","value":7}]`; the other
//! ops are `get` and `delete`. `answered` lists a result per operation or per `get`, or maps keys to results. A result is
//! the value, or an object with a `value`.
//!
//! Every key is a register, also if it holds a list, and equal numbers are one value. The only claim is strict
//! serializability, for which a final read is a read like any other.

use std::collections::BTreeSet;

use serde_json::Value as Json;
use sibcheck_base::sorting::Gather as _;

use super::{KeyTypeConflict, Level, TransactionHistory, convert::convert};
use crate::{
    claim::Claim,
    collections::{
        history::{CollectionHistory, items},
        transactions::{key_name, returned},
        validation::{HistoryError, check},
    },
    history::Status,
    numbers::make_numbers_exact,
};

/// A text that is the same for equal values.
fn text(value: &Json) -> String {
    let mut value = value.clone();
    make_numbers_exact(&mut value);
    value.to_string()
}

/// The transactions of these calls.
pub(crate) fn read(source: &CollectionHistory) -> Result<TransactionHistory, HistoryError> {
    check(source)?;
    let operations = source.operations.iter();
    let steps = operations.flat_map(|operation| items(&operation.action.request));
    let written: BTreeSet<_> = steps.map(|step| text(&step["value"])).gather();
    let history = convert(source, |builder, _, operation| {
        let steps = items(&operation.action.request);
        let is_written = |value: &Json| written.contains(&text(value));
        let mut results = returned(steps, &operation.action.response, is_written).into_iter();
        for step in steps {
            let key = &key_name(&step["key"]);
            match step["op"].as_str() {
                Some("put") => builder.write(key, &text(&step["value"]))?,
                Some("delete") => builder.write(key, "null")?,
                _ if operation.status != Status::Ok => builder.read(key, None)?,
                _ => match results.next().flatten() {
                    Some(Json::Null) => builder.read(key, None)?,
                    Some(value) => builder.read(key, Some(&text(value)))?,
                    // The response does not tell what it read.
                    None => {}
                },
            }
        }
        Ok::<_, KeyTypeConflict>(builder.transaction(false))
    });
    let Ok(mut history) = history else {
        unreachable!("no key is a list");
    };
    history.header.claim = Some(Claim::Linearizable);
    history.tables.claimed = Some(Level::STRICT_SERIALIZABLE);
    Ok(history)
}
