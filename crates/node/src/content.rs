//! What a served store holds: a client's value, or the tombstone of a delete.

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use sibcheck_stores::MaybeTombstone;

/// A value or a tombstone. In JSON a value is written as is, and a tombstone as an object with the
/// single field [`TOMBSTONE`]. A value that could be mistaken for one of these objects is wrapped in an
/// object with the single field [`VALUE`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "Json", into = "Json")]
pub(super) enum Content {
    /// A value written by a client: any JSON.
    Value(Json),
    /// A delete, with the mark that the client chose for it.
    Tombstone(Json),
}

const TOMBSTONE: &str = "sibcheck:tombstone";
const VALUE: &str = "sibcheck:value";

/// The value of `field` if it is the only field of an object.
fn only<'j>(json: &'j Json, field: &str) -> Option<&'j Json> {
    let fields = json.as_object().filter(|fields| fields.len() == 1);
    fields?.get(field)
}

impl From<Json> for Content {
    fn from(json: Json) -> Self {
        if let Some(mark) = only(&json, TOMBSTONE) {
            Self::Tombstone(mark.clone())
        } else if let Some(value) = only(&json, VALUE) {
            Self::Value(value.clone())
        } else {
            Self::Value(json)
        }
    }
}

impl From<Content> for Json {
    fn from(content: Content) -> Self {
        match content {
            Content::Tombstone(mark) => json!({TOMBSTONE: mark}),
            Content::Value(value) if only(&value, TOMBSTONE).or(only(&value, VALUE)).is_some() => {
                json!({VALUE: value})
            }
            Content::Value(value) => value,
        }
    }
}

impl MaybeTombstone for Content {
    fn is_tombstone(&self) -> bool {
        matches!(self, Self::Tombstone(_))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_value_is_taken_for_a_tombstone() {
        let plain = json!({"a": 1});
        let tombstone = json!({TOMBSTONE: "mark"});
        let wrapped = json!({VALUE: tombstone});
        let values = [plain.clone(), tombstone.clone(), wrapped, Json::Null];
        let contents = values.clone().map(Content::Value).into_iter();
        for content in contents.chain(values.map(Content::Tombstone)) {
            let json = Json::from(content.clone());
            assert_eq!(Content::from(json.clone()), content, "{json}");
        }
        assert_eq!(Json::from(Content::Value(plain.clone())), plain);
        assert_ne!(Json::from(Content::Value(tombstone.clone())), tombstone);
    }
}
