//! Documents the fields of messages, from the same schemas that encode them.

use serde_json::Value as Json;

use crate::protocol::{Placeholder, Pointer, Template};

pub(super) fn response_type(kind: &str) -> String {
    format!("{kind}_ok")
}

/// A field of a message: its name, its type and its meaning.
pub type FieldDoc = (String, &'static str, String);

/// The meaning of a field that holds the key.
pub(super) const KEY: &str = "the key";

pub(super) const CLOCK: &str = "clock";

/// Describes a request and its response.
pub(super) fn exchange(
    request: &Template,
    response: impl IntoIterator<Item = FieldDoc>,
) -> [(String, Vec<FieldDoc>); 2] {
    let kind = request.kind();
    [
        (kind.to_owned(), request_fields(request)),
        (response_type(kind), response.into_iter().collect()),
    ]
}

/// Describes the fields of a request.
fn request_fields(template: &Template) -> Vec<FieldDoc> {
    let describe = |(name, json): (&String, &Json)| {
        let Some(placeholder) = json.as_str().and_then(Placeholder::of) else {
            return (name.clone(), "constant", format!("always `{json}`"));
        };
        let (form, meaning) = match placeholder {
            Placeholder::Key => ("string", KEY),
            Placeholder::Value => ("any JSON", "the value"),
            Placeholder::Context => (CLOCK, "what the client has seen, or empty"),
            Placeholder::Clock => (CLOCK, "the clock that the client made for the value"),
            Placeholder::Client => ("string", "the client's name"),
            Placeholder::Expected => ("any JSON", "the expected value"),
            Placeholder::Sequence => (
                "integer",
                "the number of the client's write; the same if it is sent again",
            ),
            Placeholder::MaxStaleness => ("integer", "the maximum staleness in milliseconds"),
            Placeholder::LastIndex => (
                "integer",
                "the largest number of a write of the client, or 0",
            ),
            Placeholder::Offset => ("integer", "the log index"),
            Placeholder::Topology => ("object", "for each node its neighbours"),
        };
        (name.clone(), form, meaning.to_owned())
    };
    template.fields().map(describe).collect()
}

/// Describes a response field, if the dialect has it.
pub(super) fn response_field(
    pointer: Option<&Pointer>,
    form: &'static str,
    meaning: &str,
) -> Option<FieldDoc> {
    let name = pointer?.path();
    let note = if pointer?.is_optional() {
        "; may be missing"
    } else {
        ""
    };
    Some((name, form, format!("{meaning}{note}")))
}
