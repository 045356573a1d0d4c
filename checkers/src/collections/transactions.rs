//! The form in which clients record transactions. [`crate::transactions`] converts and checks them.

use serde_json::Value as Json;

use super::items;
use crate::history::{Content, Data};

/// A key: programs may use texts or numbers.
pub(crate) fn key_name(key: &Json) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

/// Whether this is a list of operations on keys.
pub(super) fn is_transaction(request: &Data) -> bool {
    let operations = items(request);
    let known = |operation: &Json| {
        matches!(operation["op"].as_str(), Some("get" | "put" | "delete"))
            && !operation["key"].is_null()
    };
    !operations.is_empty() && operations.iter().all(known)
}

/// What the gets of a transaction returned, in their order; `None` where that cannot be told. The answer has an entry for
/// each operation, or for each get, or a field for each key. An entry is the value, or an object that has it.
pub(crate) fn returned<'a>(
    request: &[Json],
    response: &'a Data,
    is_written: impl Fn(&Json) -> bool,
) -> Vec<Option<&'a Json>> {
    let gets = || {
        let gets = request.iter().enumerate();
        gets.filter(|(_, operation)| operation["op"] == "get")
    };
    let value = |entry: &'a Json| match entry {
        Json::Object(_) | Json::Array(_) if is_written(entry) => Some(entry),
        Json::Object(fields) => fields.get("value"),
        Json::Array(_) => None,
        value => Some(value),
    };
    match response.content() {
        Content::Other(Json::Array(results)) if results.len() == request.len() => {
            gets().map(|(at, _)| value(&results[at])).collect()
        }
        Content::Other(Json::Array(results)) if results.len() == gets().count() => {
            results.iter().map(value).collect()
        }
        Content::Other(Json::Object(fields)) => {
            let field = |get: &Json| {
                // If the transaction has the key twice, it is open which moment the field shows.
                let same = request.iter().filter(|other| other["key"] == get["key"]);
                let field = fields.get(&key_name(&get["key"]))?;
                if same.count() == 1 {
                    value(field)
                } else {
                    None
                }
            };
            gets().map(|(_, get)| field(get)).collect()
        }
        _ => gets().map(|_| None).collect(),
    }
}

/// Whether an answer can be one to a transaction.
pub(super) fn is_answer(request: &Data, response: &Data) -> bool {
    let request = items(request);
    let gets = request.iter();
    let gets = gets.filter(|operation| operation["op"] == "get");
    match (gets.count(), response.content()) {
        (0, _) | (_, Content::Other(Json::Object(_))) => true,
        (gets, Content::Other(Json::Array(results))) => {
            [gets, request.len()].contains(&results.len())
        }
        _ => false,
    }
}

/// Whether an answer has a result for each `get` of a transaction on values that are neither lists nor objects.
pub fn has_results(request: &Json, response: &Json) -> bool {
    let request = Data::from(request.clone());
    let response = Data::from(response.clone());
    let results = returned(items(&request), &response, |_| false);
    response.to_json().is_object() || results.iter().all(Option::is_some)
}
