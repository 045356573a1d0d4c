//! The building blocks of every dialect: request templates, and pointers to response fields.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use sibcheck_base::outside::Outside;

use super::{message_type, object};

/// A response field: its parsed JSON pointer (RFC 6901), and what the dialect says about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Pointer {
    text: String,
    tokens: Vec<String>,
    /// Whether responses may omit the field. A file says so with a `?` before the pointer.
    is_optional: bool,
}

impl TryFrom<String> for Pointer {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        if text.starts_with("?/") {
            let pointer = Self::try_from(text[1..].to_owned())?;
            return Ok(Self {
                text,
                is_optional: true,
                ..pointer
            });
        }
        if !text.is_empty() && !text.starts_with('/') {
            return Err(format!(
                "a JSON pointer begins with \"/\" (or is empty, for the whole): write \"/{text}\" for {text:?}"
            ));
        }
        let bad_escape = |rest: &str| !rest.starts_with(['0', '1']);
        if text.split('~').skip(1).any(bad_escape) {
            return Err(format!(
                "in the JSON pointer {text:?} a \"~\" is written \"~0\", and a \"/\" within a name \"~1\""
            ));
        }
        Ok(Self::new(&text))
    }
}

impl From<Pointer> for String {
    fn from(pointer: Pointer) -> Self {
        pointer.text
    }
}

/// The form for error messages: a field by its name, anything else by the pointer.
impl fmt::Display for Pointer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.tokens.as_slice() {
            [name] => write!(f, "{name:?}"),
            _ => write!(f, "{:?}", self.text),
        }
    }
}

impl Pointer {
    pub(crate) fn new(text: &str) -> Self {
        let unescaped = |token: &str| token.replace("~1", "/").replace("~0", "~");
        Self {
            text: text.to_owned(),
            tokens: text.split('/').skip(1).map(unescaped).collect(),
            is_optional: false,
        }
    }

    /// A pointer to a field that responses may omit.
    pub(crate) fn optional(text: &str) -> Self {
        Self {
            is_optional: true,
            ..Self::new(text)
        }
    }

    /// Whether responses may omit the field.
    pub(crate) const fn is_optional(&self) -> bool {
        self.is_optional
    }

    /// Returns the names along the pointer, separated by dots.
    pub(crate) fn path(&self) -> String {
        self.tokens.join(".")
    }

    /// Whether the pointer begins with a field name, so that it must be applied to an object.
    pub(crate) fn is_field(&self) -> bool {
        let first = self.tokens.first();
        first.is_some_and(|first| first.parse::<usize>().is_err())
    }

    /// Returns the value at the pointer in an item of a list.
    pub(crate) fn within<'j>(&self, json: &'j Json) -> Option<&'j Json> {
        descend(&self.tokens, json)
    }

    /// Returns the body field in which the pointer begins.
    pub(crate) fn first(&self) -> Option<&str> {
        self.tokens.first().map(String::as_str)
    }

    /// Returns the value at the pointer in a body. `None` for the empty pointer, which means the whole body.
    pub(crate) fn of<'j>(&self, body: &'j Map<String, Json>) -> Option<&'j Json> {
        let (first, rest) = self.tokens.split_first()?;
        descend(rest, body.get(first)?)
    }

    /// Like [`Self::of`], with an error if the field is missing.
    pub(crate) fn require<'j>(&self, body: &'j Map<String, Json>) -> Result<&'j Json, String> {
        self.of(body).ok_or_else(|| format!("it has no {self}"))
    }

    /// Like [`Self::within`], with an error if the field is missing.
    pub(crate) fn require_within<'j>(&self, json: &'j Json) -> Result<&'j Json, String> {
        self.within(json).ok_or_else(|| format!("it has no {self}"))
    }
}

fn descend<'j>(tokens: &[String], json: &'j Json) -> Option<&'j Json> {
    tokens.iter().try_fold(json, |json, token| match json {
        Json::Object(fields) => fields.get(token),
        Json::Array(items) => items.get(token.parse::<usize>().ok()?),
        _ => None,
    })
}

/// The body of a request, in which some strings are placeholders.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Map<String, Json>", into = "Map<String, Json>")]
pub struct Template(Map<String, Json>);

/// A placeholder in a template, named after what replaces it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Placeholder {
    Key,
    Value,
    Context,
    Clock,
    Client,
    Expected,
    Sequence,
    MaxStaleness,
    LastIndex,
    Offset,
    Topology,
}

impl Placeholder {
    const ALL: [(&'static str, Self); 11] = [
        ("${key}", Self::Key),
        ("${value}", Self::Value),
        ("${context}", Self::Context),
        ("${clock}", Self::Clock),
        ("${client}", Self::Client),
        ("${expected}", Self::Expected),
        ("${seq}", Self::Sequence),
        ("${most_stale_ms}", Self::MaxStaleness),
        ("${last_index}", Self::LastIndex),
        ("${offset}", Self::Offset),
        ("${topology}", Self::Topology),
    ];

    /// The placeholders that only requests to registers have.
    pub(crate) const REGISTER_ONLY: [Self; 4] = [
        Self::Expected,
        Self::Sequence,
        Self::MaxStaleness,
        Self::LastIndex,
    ];

    /// The placeholders that only requests to logs and nodes of a broadcast have.
    pub(crate) const CALLS_ONLY: [Self; 2] = [Self::Offset, Self::Topology];

    /// Every placeholder.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().map(|(_, placeholder)| placeholder)
    }

    /// Returns the text of the placeholder in a template.
    pub(crate) fn as_str(self) -> &'static str {
        let mut all = Self::ALL.into_iter();
        all.find_map(|(token, placeholder)| (placeholder == self).then_some(token))
            .unwrap_or_default()
    }

    /// Parses a string of a template as a placeholder; `None` for ordinary text.
    pub(crate) fn of(text: &str) -> Option<Self> {
        let mut all = Self::ALL.into_iter();
        all.find_map(|(token, placeholder)| (token == text).then_some(placeholder))
    }
}

/// The values that replace the placeholders.
pub(crate) struct Bindings<'a> {
    pub(crate) key: &'a Json,
    pub(crate) client: &'a str,
    pub(crate) value: &'a Json,
    /// The context, the clock that the client generated, or the topology.
    pub(crate) context: &'a Json,
    /// The value that a compare-and-set expects.
    pub(crate) expected: &'a Json,
    /// The numbers that only requests to registers and logs have.
    pub(crate) numbers: Numbers,
}

/// The numbers in a request to a register or a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Numbers {
    /// The sequence number of the client's write, which a retry keeps.
    pub(crate) sequence: u64,
    /// The staleness bound of a read, in milliseconds.
    pub(crate) max_staleness_ms: u64,
    /// The largest index that the store assigned to a write of the client; 0 if there is none.
    pub(crate) last_index: u64,
    /// The offset from which a log is polled, or up to which it was processed.
    pub(crate) offset: u64,
}

impl TryFrom<Map<String, Json>> for Template {
    type Error = String;

    fn try_from(body: Map<String, Json>) -> Result<Self, String> {
        match body.get("type") {
            Some(Json::String(kind)) if !kind.is_empty() => {}
            _ => {
                return Err(
                    "a request needs a \"type\" that is a string, as in { type = \"get\", key = \"${key}\" }"
                        .to_owned(),
                );
            }
        }
        if body.contains_key("msg_id") {
            return Err("leave \"msg_id\" out: sibcheck numbers the requests".to_owned());
        }
        let template = Self(body);
        template.try_for_each_string(&mut |text| {
            if !text.contains("${") || Placeholder::of(text).is_some() {
                return Ok(());
            }
            let known = Placeholder::ALL.map(|(token, _)| token).join(", ");
            Err(format!(
                "{text:?} is not a placeholder; a whole string may be one of {known}"
            ))
        })?;
        Ok(template)
    }
}

impl From<Template> for Map<String, Json> {
    fn from(template: Template) -> Self {
        template.0
    }
}

impl Template {
    pub(crate) fn new(body: Json) -> Self {
        Self(object(body))
    }

    /// Returns the message type of the request.
    pub(crate) fn kind(&self) -> &str {
        message_type(&self.0)
    }

    /// Returns the fields of the body except its type, by name.
    pub(crate) fn fields(&self) -> impl Iterator<Item = (&String, &Json)> {
        self.0.iter().filter(|(name, _)| *name != "type")
    }

    /// Whether the template has this placeholder.
    pub(crate) fn has(&self, placeholder: Placeholder) -> bool {
        let found = self.try_for_each_string(&mut |text| {
            if Placeholder::of(text) == Some(placeholder) {
                Err(())
            } else {
                Ok(())
            }
        });
        found.is_err()
    }

    /// Returns the text of the first of `placeholders` that the template has.
    pub(crate) fn first_of(
        &self,
        placeholders: impl IntoIterator<Item = Placeholder>,
    ) -> Option<&'static str> {
        let found = placeholders.into_iter().find(|each| self.has(*each));
        found.map(Placeholder::as_str)
    }

    fn try_for_each_string<E>(
        &self,
        visit: &mut impl FnMut(&str) -> Result<(), E>,
    ) -> Result<(), E> {
        fn walk<E>(json: &Json, visit: &mut impl FnMut(&str) -> Result<(), E>) -> Result<(), E> {
            match json {
                Json::String(text) => visit(text),
                Json::Array(items) => items.iter().try_for_each(|item| walk(item, visit)),
                Json::Object(fields) => fields.values().try_for_each(|field| walk(field, visit)),
                _ => Ok(()),
            }
        }
        self.0.values().try_for_each(|field| walk(field, visit))
    }

    /// Returns the body with all placeholders replaced.
    pub(crate) fn fill(&self, bindings: &Bindings<'_>) -> Map<String, Json> {
        let fields = self.0.iter();
        fields
            .map(|(name, json)| (name.clone(), substitute(json, bindings)))
            .collect()
    }
}

fn substitute(json: &Json, bindings: &Bindings<'_>) -> Json {
    match json {
        Json::String(text) => match Placeholder::of(text) {
            Some(Placeholder::Key) => bindings.key.clone(),
            Some(Placeholder::Expected) => bindings.expected.clone(),
            Some(Placeholder::Client) => bindings.client.into(),
            Some(Placeholder::Value) => bindings.value.clone(),
            Some(Placeholder::Sequence) => bindings.numbers.sequence.into(),
            Some(Placeholder::MaxStaleness) => bindings.numbers.max_staleness_ms.into(),
            Some(Placeholder::LastIndex) => bindings.numbers.last_index.into(),
            Some(Placeholder::Offset) => bindings.numbers.offset.into(),
            Some(Placeholder::Context | Placeholder::Clock | Placeholder::Topology) => {
                bindings.context.clone()
            }
            None => json.clone(),
        },
        Json::Array(items) => items
            .iter()
            .map(|item| substitute(item, bindings))
            .collect(),
        Json::Object(fields) => fields
            .iter()
            .map(|(name, field)| (name.clone(), substitute(field, bindings)))
            .collect(),
        _ => json.clone(),
    }
}

/// The response field that says whether a write was applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StatusSchema {
    /// The location of the status in the response. If there is no status, the write was applied.
    pub at: Pointer,
    /// Statuses of writes that were applied.
    pub applied: Vec<Json>,
    /// Statuses of writes that were not applied, and certainly will not be.
    pub refused: Vec<Json>,
}

impl StatusSchema {
    /// Whether a response says that the write was applied.
    ///
    /// # Errors
    ///
    /// When the status is neither among the applied nor among the refused ones.
    pub(crate) fn is_applied(&self, body: &Map<String, Json>) -> Result<bool, String> {
        let Some(found) = self.at.of(body) else {
            return Ok(true);
        };
        if self.refused.contains(found) {
            return Ok(false);
        }
        if self.applied.contains(found) {
            return Ok(true);
        }
        let (at, found) = (&self.at, Outside(found));
        Err(format!(
            "its {at} is {found}, which is not a known status of an applied or refused write"
        ))
    }
}

/// Returns the name of a JSON value's type, with its article.
pub const fn kind(json: &Json) -> &'static str {
    match json {
        Json::Null => "null",
        Json::Bool(_) => "a boolean",
        Json::Number(_) => "a number",
        Json::String(_) => "a string",
        Json::Array(_) => "an array",
        Json::Object(_) => "an object",
    }
}

/// Checks that the type of a response is one of these. An empty list allows any type.
pub(crate) fn check_response_type(kind: &str, types: &[String]) -> Result<(), String> {
    if types.is_empty() || types.iter().any(|known| known == kind) {
        return Ok(());
    }
    let known = Outside(types.join(" or "));
    Err(format!("its \"type\" is {kind:?}, not {known}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pointers_follow_their_rfc() {
        let json = json!({"a": [{"b": 1}, {"c/d": {"~": 2}}], "": 3});
        let at = |text: &str| {
            let pointer = Pointer::try_from(text.to_owned()).unwrap();
            assert_eq!(pointer.within(&json), json.pointer(text), "{text}");
            pointer.within(&json).cloned()
        };
        assert_eq!(at("/a/0/b"), Some(1.into()));
        assert_eq!(at("/a/1/c~1d/~0"), Some(2.into()));
        assert_eq!(at("/"), Some(3.into()));
        assert_eq!(at(""), Some(json.clone()));
        for nowhere in ["/b", "/a/2", "/a/b", "/a/0/b/c"] {
            assert_eq!(at(nowhere), None);
        }
        let error = |text: &str| Pointer::try_from(text.to_owned()).unwrap_err();
        assert!(error("values").contains("write \"/values\""));
        assert!(error("/a~2").contains("~0"));
    }

    #[test]
    fn placeholders_are_substituted() {
        let template = Template::new(json!({
            "type": "put",
            "k": "${key}",
            "op": {"entries": [["${value}", "${context}"]], "by": "${client}", "n": 7},
        }));
        let bindings = Bindings {
            key: &json!("k1"),
            client: "c2",
            value: &json!({"deep": true}),
            context: &json!([1, 0]),
            expected: &Json::Null,
            numbers: Numbers::default(),
        };
        let expected = json!({
            "type": "put",
            "k": "k1",
            "op": {"entries": [[{"deep": true}, [1, 0]]], "by": "c2", "n": 7},
        });
        assert_eq!(Json::Object(template.fill(&bindings)), expected);
        assert!(template.has(Placeholder::Context) && !template.has(Placeholder::Clock));
    }
}
