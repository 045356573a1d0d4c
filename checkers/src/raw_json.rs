//! JSON that is taken apart as text, without building a tree.

use std::borrow::Cow;

use serde_json::Value as Json;

/// The text of one valid JSON value, without white space around it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Raw<'t>(pub(crate) &'t str);

impl<'t> Raw<'t> {
    pub(crate) const NULL: Self = Self("null");

    pub(crate) fn is_null(self) -> bool {
        self == Self::NULL
    }

    pub(crate) fn is_string(self) -> bool {
        self.0.starts_with('"')
    }

    pub(crate) fn is_array(self) -> bool {
        self.0.starts_with('[')
    }

    pub(crate) fn is_object(self) -> bool {
        self.0.starts_with('{')
    }

    pub(crate) fn as_i64(self) -> Option<i64> {
        self.0.parse().ok().filter(|_| self.0 != "-0")
    }

    pub(crate) fn as_u64(self) -> Option<u64> {
        self.0.parse().ok()
    }

    pub(crate) fn as_str(self) -> Option<Cow<'t, str>> {
        let inner = self.0.strip_prefix('"')?.strip_suffix('"')?;
        if inner.bytes().any(|byte| byte == b'\\') {
            return serde_json::from_str(self.0).ok().map(Cow::Owned);
        }
        Some(inner.into())
    }

    /// The content of a string, and the JSON of anything else.
    pub(crate) fn as_name(self) -> Cow<'t, str> {
        match self.as_str() {
            Some(text) => text,
            None if self.as_i64().is_some() => self.0.into(),
            None => self.to_json().to_string().into(),
        }
    }

    /// The items of an array; none for other values.
    pub(crate) fn items(self) -> impl Iterator<Item = Self> + Clone {
        self.members('[')
    }

    /// The items of an array that has exactly `N`.
    pub(crate) fn tuple<const N: usize>(self) -> Option<[Self; N]> {
        let (mut items, mut tuple) = (self.items(), [Self::NULL; N]);
        for slot in &mut tuple {
            *slot = items.next()?;
        }
        items.next().is_none().then_some(tuple)
    }

    /// The names and values of an object; none for other values.
    pub(crate) fn fields(self) -> impl Iterator<Item = (Cow<'t, str>, Self)> {
        let mut members = self.members('{');
        std::iter::from_fn(move || Some((members.next()?.as_name(), members.next()?)))
    }

    /// The value as a tree. What `serde_json` cannot hold, such as `1e999` or a value nested more than 127 deep, is a
    /// string of its text.
    pub(crate) fn to_json(self) -> Json {
        match self.as_i64() {
            Some(integer) => integer.into(),
            None => serde_json::from_str(self.0).unwrap_or_else(|_| self.0.into()),
        }
    }

    /// The values between the outer brackets, if the first one is `bracket`.
    fn members(self, bracket: char) -> impl Iterator<Item = Self> + Clone {
        let mut rest = self.0.strip_prefix(bracket).unwrap_or_default();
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
    let (mut at, mut depth) = (0, 0_usize);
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

/// Appends a text as a JSON string.
pub(crate) fn push_string(out: &mut String, text: &str) {
    if text
        .bytes()
        .any(|byte| matches!(byte, ..0x20 | b'"' | b'\\'))
    {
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
