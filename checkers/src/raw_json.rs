//! JSON that is taken apart as text, without building a tree.

use std::borrow::Cow;

use serde_json::Value as Json;

use crate::numbers::make_numbers_exact;

/// The text of one valid JSON value, without white space around it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Raw<'t>(pub &'t str);

impl<'t> Raw<'t> {
    /// The value `null`.
    pub const NULL: Self = Self("null");

    /// Whether it is `null`.
    pub const fn is_null(self) -> bool {
        matches!(self.0.as_bytes(), b"null")
    }

    /// Whether it is a string.
    pub const fn is_string(self) -> bool {
        matches!(self.0.as_bytes(), [b'"', ..])
    }

    /// Whether it is an array.
    pub const fn is_array(self) -> bool {
        matches!(self.0.as_bytes(), [b'[', ..])
    }

    /// Whether it is an object.
    pub const fn is_object(self) -> bool {
        matches!(self.0.as_bytes(), [b'{', ..])
    }

    /// Its value, if it is an integer that fits.
    #[inline]
    pub fn as_i64(self) -> Option<i64> {
        match self.0.as_bytes() {
            b"-0" => None,
            _ => self.0.parse().ok(),
        }
    }

    /// Its value, if it is an unsigned integer that fits.
    #[inline]
    pub fn as_u64(self) -> Option<u64> {
        self.0.parse().ok()
    }

    /// Its text, if it is a string.
    #[inline]
    pub fn as_str(self) -> Option<Cow<'t, str>> {
        let [b'"', inner @ .., b'"'] = self.0.as_bytes() else {
            return None;
        };
        if self.0.bytes().any(|byte| byte == b'\\') {
            return serde_json::from_str(self.0).ok().map(Cow::Owned);
        }
        Some(self.0[1..=inner.len()].into())
    }

    /// The content of a string, and the JSON of anything else.
    #[inline]
    pub fn as_name(self) -> Cow<'t, str> {
        match self.as_str() {
            Some(text) => text,
            // The keys 1.1 and 1.10 differ.
            None if self
                .0
                .starts_with(|first: char| first == '-' || first.is_ascii_digit()) =>
            {
                self.0.into()
            }
            None => self.to_json().to_string().into(),
        }
    }

    /// The items of an array; none for other values.
    pub fn items(self) -> impl Iterator<Item = Self> + Clone {
        self.members(self.is_array())
    }

    /// The items of an array that has exactly `N`.
    pub fn tuple<const N: usize>(self) -> Option<[Self; N]> {
        let mut items = self.items();
        let mut tuple = [Self::NULL; N];
        for slot in &mut tuple {
            *slot = items.next()?;
        }
        items.next().is_none().then_some(tuple)
    }

    /// The names and values of an object; none for other values.
    pub fn fields(self) -> impl Iterator<Item = (Cow<'t, str>, Self)> {
        let mut members = self.members(self.is_object());
        std::iter::from_fn(move || Some((members.next()?.as_name(), members.next()?)))
    }

    /// The field of an object with this name.
    pub fn field(self, name: &str) -> Option<Self> {
        self.fields()
            .find_map(|(own, value)| (own == name).then_some(value))
    }

    /// The value as a tree. What `serde_json` cannot hold, such as `1e999` or a value nested more than 127 deep, is a
    /// string of its text.
    pub fn to_json(self) -> Json {
        match self.as_i64() {
            Some(integer) => integer.into(),
            None => serde_json::from_str(self.0).unwrap_or_else(|_| self.0.into()),
        }
    }

    /// The same, but if `exact` is set, `1.0` is `1`.
    pub fn to_json_with(self, exact: bool) -> Json {
        let mut json = self.to_json();
        if exact {
            make_numbers_exact(&mut json);
        }
        json
    }

    /// The values between the outer brackets, if those are of the expected kind.
    fn members(self, is_expected: bool) -> impl Iterator<Item = Self> + Clone {
        let mut rest = if is_expected { &self.0[1..] } else { "" };
        std::iter::from_fn(move || {
            let separators = rest.bytes().take_while(|byte| is_separator(*byte)).count();
            let value;
            (value, rest) = rest[separators..].split_at(length(&rest.as_bytes()[separators..]));
            (!value.is_empty()).then_some(Self(value))
        })
    }
}

const fn is_separator(byte: u8) -> bool {
    matches!(byte, b',' | b':') || byte.is_ascii_whitespace()
}

/// The length of the value that a text begins with; 0 before a closing bracket.
fn length(text: &[u8]) -> usize {
    let mut at = 0;
    let mut depth = 0_usize;
    while let Some(byte) = text.get(at) {
        match byte {
            b'"' => {
                at += 1;
                while let Some(byte) = text.get(at).filter(|byte| **byte != b'"') {
                    at += 1 + usize::from(*byte == b'\\');
                }
            }
            b'[' | b'{' => depth += 1,
            b']' | b'}' if depth > 0 => depth -= 1,
            _ if depth == 0 && (matches!(byte, b']' | b'}') || is_separator(*byte)) => break,
            _ => {}
        }
        at += 1;
    }
    at.min(text.len())
}

/// The length of the value that a text begins with, if that is certainly valid JSON of the most common kinds: a string
/// without escapes, a natural number, null, or a flat array of these. `None` leaves the question to `serde_json`.
#[inline]
pub fn simple_length(text: &[u8]) -> Option<usize> {
    if text.first() != Some(&b'[') {
        return scalar_length(text);
    }
    let mut at = 1;
    loop {
        at += scalar_length(&text[at..])?;
        at += match text[at..] {
            [b']', ..] => return Some(at + 1),
            [b',', b' ', ..] => 2,
            [b',', ..] => 1,
            _ => return None,
        };
    }
}

#[inline]
fn scalar_length(text: &[u8]) -> Option<usize> {
    match text {
        [b'"', rest @ ..] => {
            let end = rest.iter().position(|byte| needs_escape(*byte))?;
            (rest[end] == b'"').then_some(end + 2)
        }
        [b'0', ..] => Some(1),
        [b'1'..=b'9', ..] => text.iter().position(|byte| !byte.is_ascii_digit()),
        [b'n', b'u', b'l', b'l', ..] => Some(4),
        _ => None,
    }
}

/// Whether a byte cannot stand for itself in a JSON string.
pub const fn needs_escape(byte: u8) -> bool {
    matches!(byte, ..0x20 | b'"' | b'\\')
}

/// Appends a text as a JSON string.
#[inline]
pub fn push_string(out: &mut String, text: &str) {
    if text.bytes().any(needs_escape) {
        out.push_str(&Json::from(text).to_string());
    } else {
        out.push('"');
        out.push_str(text);
        out.push('"');
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn any_json() -> impl Strategy<Value = Json> {
        let text = "[\\]\\[{}\",:\\\\ aä\n]{0,4}";
        let leaf = prop_oneof![
            Just(Json::Null),
            any::<i64>().prop_map(Json::from),
            (-9.0..9.0).prop_map(Json::from),
            text.prop_map(Json::from),
        ];
        leaf.prop_recursive(4, 30, 4, move |inner| {
            prop_oneof![
                proptest::collection::vec(inner.clone(), 0..4).prop_map(Json::from),
                proptest::collection::vec((text, inner), 0..4).prop_map(Json::from_iter),
            ]
        })
    }

    fn rebuilt(raw: Raw<'_>) -> Json {
        if raw.is_array() {
            raw.items().map(rebuilt).collect()
        } else if raw.is_object() {
            let fields = raw.fields();
            fields.map(|(name, value)| (name, rebuilt(value))).collect()
        } else {
            raw.as_str().map_or_else(|| raw.to_json(), Json::from)
        }
    }

    proptest! {
        #![proptest_config(crate::property_tests::drawing(512))]

        #[test]
        fn the_parts_are_those_of_the_tree(json in any_json()) {
            for text in [format!("{json}"), format!("{json:#}")] {
                prop_assert_eq!(&rebuilt(Raw(&text)), &json);
            }
        }
    }
}
