//! Parses the output of external programs into JSON objects and ids.
//!
//! Real programs are often careless with types and envelopes. Deviations that can be understood
//! without guessing are accepted and recorded; all others are failures of the node, reported with the
//! line.

use serde_json::{Map, Value as Json};
use sibcheck_base::outside::Outside;
use sibcheck_simulator::protocol::kind;

use crate::big_integers;

/// Why a line holds no messages.
#[derive(Debug, PartialEq)]
pub(super) struct ParseError {
    /// It is an incomplete object, which more text could complete.
    pub(super) is_truncated: bool,
    pub(super) why: String,
}

/// The JSON objects on a line: usually one, but more when threads write without a lock.
pub(super) fn objects(line: &[u8]) -> Result<Vec<Map<String, Json>>, ParseError> {
    serde_json::Deserializer::from_slice(&big_integers::wrap(line))
        .into_iter::<Json>()
        .map(|json| match json {
            Ok(Json::Object(object)) => Ok(object),
            Ok(other) => Err(ParseError {
                is_truncated: false,
                why: format!("it is not a JSON object: {}", kind(&other)),
            }),
            Err(error) => Err(ParseError {
                is_truncated: error.is_eof() && line.trim_ascii_start().starts_with(b"{"),
                why: format!("it is not JSON: {}", Outside(error)),
            }),
        })
        .collect()
}

/// An id that may be written as a number or as text; `None` when it is missing, null or 0.
pub(super) fn id(body: &Map<String, Json>, field: &str) -> Option<u64> {
    let whole = |text: &str| {
        // Lua writes 3.0.
        let text = text.trim();
        text.strip_suffix(".0").unwrap_or(text).parse().ok()
    };
    let id = match body.get(field)? {
        Json::Number(number) => number.as_u64().or_else(|| whole(&number.to_string()))?,
        Json::String(text) => whole(text)?,
        _ => return None,
    };
    (id > 0).then_some(id)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn body(json: Json) -> Map<String, Json> {
        match json {
            Json::Object(object) => object,
            other => panic!("{other}"),
        }
    }

    #[test]
    fn several_objects_on_one_line_are_split() {
        assert_eq!(objects(b"{\"a\":1}{\"b\":2}\r\n").unwrap().len(), 2);
        let why = |line: &[u8]| objects(line).unwrap_err();
        assert!(why(b"[1]").why.contains("an array"));
        assert!(why(b"starting up").why.contains("not JSON"));
        assert!(why(b"{\"a\":").why.contains("not JSON"));
        let is_truncated = |line: &[u8]| why(line).is_truncated;
        assert!(is_truncated(b" {\"a\":") && is_truncated(b"{}{"));
        assert!(!is_truncated(b"[1, 2") && !is_truncated(b"{\"a\"}") && !is_truncated(b"{} x"));
    }

    #[test]
    fn ids_of_other_types_are_parsed() {
        let ids = body(json!({"a": 3, "b": "4", "c": 0, "d": null, "e": "x", "g": 5.0, "h": 5.5}));
        let found: Vec<_> = ["a", "b", "c", "d", "e", "f", "g", "h"]
            .map(|field| id(&ids, field))
            .to_vec();
        let expected = [Some(3), Some(4), None, None, None, None, Some(5), None];
        assert_eq!(found, expected);
    }
}
