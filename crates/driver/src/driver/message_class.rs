//! Classifies the messages of any program by their types and flags, without their data.

use serde_json::{Map, Value as Json};
use sibcheck_base::random::{mixed, stable_hash};

use super::wire::Wire;

/// How deep a body is searched. Enums that are encoded as nested objects take a level each.
const MAX_DEPTH: u32 = 4;

impl Wire {
    /// A number that is equal for messages with the same types, error codes and boolean fields.
    pub(super) fn class(&self) -> u64 {
        match self {
            Self::Line(line) | Self::Request { line, .. } => {
                let message: Json = serde_json::from_str(line).unwrap_or_default();
                message["body"]
                    .as_object()
                    .map_or(0, |body| class(body, MAX_DEPTH))
            }
            Self::Service { body, .. } | Self::Answer { body, .. } => class(body, 0),
        }
    }
}

fn class(object: &Map<String, Json>, depth: u32) -> u64 {
    object.iter().fold(0, |all, (name, value)| {
        let own = match (name.as_str(), value) {
            // These hold the data of clients.
            ("key" | "value" | "from" | "to", _) => return all,
            ("type" | "kind", Json::String(kind)) => stable_hash(kind),
            ("code", Json::Number(code)) => code.as_u64().unwrap_or(0),
            (_, Json::Bool(flag)) => u64::from(*flag),
            (_, Json::Object(inner)) if depth > 0 => class(inner, depth - 1),
            _ => return all,
        };
        mixed(mixed(all, stable_hash(name)), own)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_and_flags_count_and_data_does_not() {
        let class = |body: &str| Wire::Line(format!(r#"{{"body":{body}}}"#).into()).class();
        let granted = class(r#"{"type":"vote","granted":true,"term":1}"#);
        assert_eq!(granted, class(r#"{"type":"vote","granted":true,"term":2}"#));
        assert_ne!(
            granted,
            class(r#"{"type":"vote","granted":false,"term":1}"#)
        );
        assert_ne!(
            granted,
            class(r#"{"type":"append","granted":true,"term":1}"#)
        );
    }
}
