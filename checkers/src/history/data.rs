//! Values in histories: any JSON, with a compact form for the common cases.

use std::{
    borrow::Cow,
    fmt,
    sync::{Arc, OnceLock},
};

use compact_str::CompactString;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Number, Value as Json};

use crate::raw_json::Raw;

/// Any JSON value. Numbers and short texts are stored inline.
#[derive(Clone, Debug, Default)]
pub struct Data(Representation);

/// Equality of JSON.
impl PartialEq for Data {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Representation::Packed(_), _) | (_, Representation::Packed(_)) => {
                self.to_json() == other.to_json()
            }
            (one, other) => one == other,
        }
    }
}

/// Unless it is packed, equal JSON has the same representation.
#[derive(Clone, Debug, Default, PartialEq)]
enum Representation {
    #[default]
    Null,
    /// A non-negative whole number.
    Natural(u64),
    /// A negative whole number.
    Negative(i64),
    /// Any other number.
    Fraction(f64),
    /// The length and bytes of a text of up to [`SHORT`] bytes, padded with zeros.
    Short(u8, [u8; SHORT]),
    /// Anything else. It is shared, so that a value that is read often is stored once.
    Other(Arc<Json>),
    /// An array or an object as text, which takes much less memory than a tree.
    Packed(Arc<PackedJson>),
}

#[derive(Debug, PartialEq)]
struct PackedJson {
    text: CompactString,
    /// The tree, once somebody has asked for it.
    tree: OnceLock<Box<Json>>,
}

const SHORT: usize = 14;

/// The content of a value, for comparing and hashing.
pub(crate) enum Content<'d> {
    /// A whole number, as 64 bits.
    Whole(u64),
    /// Any other number.
    Fraction(f64),
    /// A text.
    Text(&'d [u8]),
    /// Null.
    Null,
    /// A Boolean, an array or an object.
    Other(&'d Json),
}

impl Data {
    /// The value of a tombstone.
    pub const NULL: Self = Self(Representation::Null);

    /// True for null.
    pub const fn is_null(&self) -> bool {
        matches!(self.0, Representation::Null)
    }

    /// The value as a non-negative whole number, if it is one.
    pub const fn as_u64(&self) -> Option<u64> {
        match self.0 {
            Representation::Natural(number) => Some(number),
            _ => None,
        }
    }

    /// The value as a JSON value.
    pub fn to_json(&self) -> Json {
        match &self.0 {
            Representation::Null => Json::Null,
            Representation::Natural(number) => Json::from(*number),
            Representation::Negative(number) => Json::from(*number),
            Representation::Fraction(number) => Json::from(*number),
            Representation::Short(length, bytes) => Json::from(text(*length, bytes)),
            Representation::Other(json) => (**json).clone(),
            Representation::Packed(packed) => Raw(&packed.text).to_json(),
        }
    }

    /// The array or object with this JSON text, which is kept as it is.
    pub fn packed(text: &str) -> Self {
        let text = text.into();
        let tree = OnceLock::new();
        Self(Representation::Packed(Arc::new(PackedJson { text, tree })))
    }

    /// The same value, packed if it is an object.
    pub(crate) fn pack(self) -> Self {
        match &self.0 {
            Representation::Other(json) if json.is_object() => Self::packed(&json.to_string()),
            _ => self,
        }
    }

    /// The JSON text.
    pub(crate) fn text(&self) -> Cow<'_, str> {
        match &self.0 {
            Representation::Null => Raw::NULL.0.into(),
            Representation::Packed(packed) => packed.text.as_str().into(),
            Representation::Other(json) => json.to_string().into(),
            _ => self.to_string().into(),
        }
    }

    pub(crate) fn content(&self) -> Content<'_> {
        match &self.0 {
            Representation::Null => Content::Null,
            Representation::Natural(number) => Content::Whole(*number),
            Representation::Negative(number) => Content::Whole(number.cast_unsigned()),
            Representation::Fraction(number) => Content::Fraction(*number),
            Representation::Short(length, bytes) => Content::Text(&bytes[..usize::from(*length)]),
            Representation::Other(json) => match &**json {
                Json::String(text) => Content::Text(text.as_bytes()),
                json => Content::Other(json),
            },
            Representation::Packed(packed) => {
                Content::Other(packed.tree.get_or_init(|| self.to_json().into()))
            }
        }
    }
}

fn text(length: u8, bytes: &[u8; SHORT]) -> &str {
    // This never fails: the bytes were copied from a text.
    std::str::from_utf8(&bytes[..usize::from(length)]).unwrap_or_default()
}

impl From<Json> for Data {
    fn from(json: Json) -> Self {
        Self(match json {
            Json::Null => Representation::Null,
            Json::Number(number) => return number.into(),
            Json::String(text) => match short(&text) {
                Some(short) => short,
                None => Representation::Other(Arc::new(Json::String(text))),
            },
            other => Representation::Other(Arc::new(other)),
        })
    }
}

impl From<Number> for Data {
    fn from(number: Number) -> Self {
        Self(match (number.as_u64(), number.as_i64(), number.as_f64()) {
            (Some(number), ..) => Representation::Natural(number),
            (None, Some(number), _) => Representation::Negative(number),
            (None, None, Some(number)) => Representation::Fraction(number),
            (None, None, None) => Representation::Other(Arc::new(Json::Number(number))),
        })
    }
}

impl From<&str> for Data {
    fn from(text: &str) -> Self {
        Self(short(text).unwrap_or_else(|| Representation::Other(Arc::new(Json::from(text)))))
    }
}

impl From<u64> for Data {
    fn from(number: u64) -> Self {
        Self(Representation::Natural(number))
    }
}

impl From<u32> for Data {
    fn from(number: u32) -> Self {
        u64::from(number).into()
    }
}

impl From<Option<u64>> for Data {
    fn from(number: Option<u64>) -> Self {
        number.map_or(Self::NULL, Self::from)
    }
}

fn short(text: &str) -> Option<Representation> {
    let mut bytes = [0; SHORT];
    bytes
        .get_mut(..text.len())?
        .copy_from_slice(text.as_bytes());
    Some(Representation::Short(u8::try_from(text.len()).ok()?, bytes))
}

/// The JSON text.
impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_json().fmt(f)
    }
}

impl Serialize for Data {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            Representation::Null => serializer.serialize_unit(),
            Representation::Natural(number) => serializer.serialize_u64(*number),
            Representation::Negative(number) => serializer.serialize_i64(*number),
            Representation::Fraction(number) => serializer.serialize_f64(*number),
            Representation::Short(length, bytes) => serializer.serialize_str(text(*length, bytes)),
            Representation::Other(json) => json.serialize(serializer),
            Representation::Packed(_) => self.to_json().serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Data {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Json::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn any_json_comes_out_as_it_went_in() {
        let values = [
            json!(null),
            json!(true),
            json!(0),
            json!(u64::MAX),
            json!(-1),
            json!(i64::MIN),
            json!(0.0),
            json!(-0.0),
            json!(1e300),
            json!(""),
            json!("short"),
            json!("fourteen bytes"),
            json!("fifteen bytes.."),
            json!("größe"),
            json!([1, "a", null]),
            json!({"a": [1.5], "b": {}}),
        ];
        for value in &values {
            let data = Data::from(value.clone());
            assert_eq!(&data.to_json(), value);
            assert_eq!(data.to_string(), value.to_string());
            let written = serde_json::to_string(&data).expect("JSON");
            assert_eq!(written, value.to_string());
            let read: Data = serde_json::from_str(&written).expect("data");
            assert_eq!(read, data);
            for other in &values {
                assert_eq!(Data::from(other.clone()) == data, other == value);
                assert_eq!(Data::from(other.clone()).pack() == data, other == value);
            }
        }
    }

    #[test]
    fn a_text_is_held_as_json_of_it_is() {
        for text in ["", "a", "fourteen bytes", "fifteen bytes..", "größe"] {
            assert_eq!(Data::from(text), Data::from(json!(text)));
        }
        assert_eq!(Data::from(7_u64), Data::from(json!(7)));
        assert_eq!(size_of::<Data>(), 16);
    }
}
