//! Validates sibling dialects that a TOML file describes.
//!
//! `docs/reference/dialect-files.md` explains how to write one. Each key alone is checked when it is parsed, so that errors
//! name its line. This module checks that the keys are consistent with each other.

use super::{Contexts, ReadSchema, Schema, WriteSchema};
use crate::{
    protocol::{Placeholder, Pointer},
    workloads::DialectError,
};

fn invalid(place: &str, what: impl Into<String>) -> DialectError {
    DialectError::meaning(place, what)
}

pub(super) fn validate(schema: &Schema) -> Result<(), DialectError> {
    check_read(&schema.read, schema)?;
    check_write("write", &schema.write, schema)?;
    for (place, write) in [("resolve", &schema.resolve), ("delete", &schema.delete)] {
        if let Some(write) = write {
            check_write(place, write, schema)?;
        }
    }
    if let Some(members) = &schema.members {
        members.validate()?;
    }
    if schema.read.tombstone.is_some() && schema.delete.is_none() {
        let what = "there is no [delete], so nothing can be a tombstone: describe it or drop this";
        return Err(invalid("read.tombstone", what));
    }
    let identified = |delete| schema.tombstone_identifies(delete);
    if schema.read.reaped && !schema.delete.as_ref().is_some_and(identified) {
        let what = "nothing tells which tombstones are still there: let the delete carry ${value}, return it as the tombstone's value and name `tombstone`, or drop this";
        return Err(invalid("read.reaped", what));
    }
    if schema.siblings == Some(false) && schema.contexts() != Contexts::Absent {
        let what = "a store whose writes carry a context or a clock has to keep siblings: drop this, or describe the store with object = \"register\"";
        return Err(invalid("siblings", what));
    }
    check_contexts(schema)
}

fn check_contexts(schema: &Schema) -> Result<(), DialectError> {
    let read = &schema.read;
    let lacks_clocks = read.clock.as_ref().is_none_or(Pointer::is_optional);
    match schema.contexts() {
        Contexts::Carried if read.context.is_none() && lacks_clocks => Err(invalid(
            "read",
            "writes carry a ${context}, so say where a response has it: as context (of the key), or as clock (of each value; dots alone make no context)",
        )),
        Contexts::Made if schema.is_opaque() => Err(invalid(
            "clocks",
            "writes carry a ${clock} that clients make, so it cannot be opaque",
        )),
        Contexts::Made if lacks_clocks => Err(invalid(
            "read.clock",
            "writes carry a ${clock} that clients make of what they read, so say where a value has its clock",
        )),
        _ => Ok(()),
    }
}

fn check_read(read: &ReadSchema, schema: &Schema) -> Result<(), DialectError> {
    let place = "read.request";
    DialectError::require(place, &read.request, &[Placeholder::Key])?;
    let write_only = [Placeholder::Value, Placeholder::Context, Placeholder::Clock];
    let others = Placeholder::REGISTER_ONLY
        .into_iter()
        .chain(Placeholder::CALLS_ONLY);
    if let Some(token) = read.request.first_of(write_only.into_iter().chain(others)) {
        return Err(invalid(place, format!("a read has no {token}: drop it")));
    }
    if read.clock.is_some() && read.dot.is_some() {
        let what = "a value has a clock or a dot: name one of them";
        return Err(invalid("read.dot", what));
    }
    if schema.is_opaque() && read.dot.is_some() && read.context.is_none() {
        let what = "dots alone make no context: say where the opaque one is";
        return Err(invalid("read.context", what));
    }
    Ok(())
}

fn check_write(table: &str, write: &WriteSchema, schema: &Schema) -> Result<(), DialectError> {
    let place = |key: &str| format!("{table}.{key}");
    let request = &write.request;
    let required: &[_] = match table {
        "delete" => &[Placeholder::Key],
        _ => &[Placeholder::Key, Placeholder::Value],
    };
    DialectError::require(&place("request"), request, required)?;
    if let Some(token) = request.first_of(Placeholder::REGISTER_ONLY) {
        let what = format!("{token} belongs to registers: drop it, or name object = \"register\"");
        return Err(invalid(&place("request"), what));
    }
    if let Some(token) = request.first_of(Placeholder::CALLS_ONLY) {
        let what = format!("there is no {token} in a write: drop it");
        return Err(invalid(&place("request"), what));
    }
    if request.has(Placeholder::Context) && request.has(Placeholder::Clock) {
        let what = "a write carries the ${context} that was read, or a ${clock} that its client makes: choose one of them";
        return Err(invalid(&place("request"), what));
    }
    let causal = [Placeholder::Context, Placeholder::Clock];
    if let Some(missing) = causal
        .into_iter()
        .find(|each| request.has(*each) != schema.write.request.has(*each))
    {
        let (token, has) = (missing.as_str(), request.has(missing));
        let what = format!(
            "write.request has {} {token} and this has {}: both must specify what they supersede in the same way",
            if has { "no" } else { "a" },
            if has { "one" } else { "none" },
        );
        return Err(invalid(&place("request"), what));
    }
    if let Some(blind) = &write.blind {
        if !request.has(Placeholder::Context) {
            let what = "request carries no ${context}, so there is no other way to write: drop it";
            return Err(invalid(&place("blind"), what));
        }
        if let Some(token) = blind.first_of(causal) {
            let what = format!("this is the request without a context: drop {token}");
            return Err(invalid(&place("blind"), what));
        }
        DialectError::require(&place("blind"), blind, required)?;
    }
    if write.clock.is_some() && write.dot.is_some() {
        let what = "a value gets a clock or a dot: name one of them";
        return Err(invalid(&place("dot"), what));
    }
    if write.past.is_some() && write.dot.is_none() {
        let what = "this is the version vector beside a dot: name the dot too";
        return Err(invalid(&place("past"), what));
    }
    DialectError::check_status(table, write.status.as_ref())
}

#[cfg(test)]
mod tests {
    use crate::workloads::Dialect;

    const VALID: &str = r#"
name = "mine"

[read]
request = { type = "get", key = "${key}" }
values = "/values"
value = "/value"
clock = "/vc"

[write]
request = { type = "put", key = "${key}", value = "${value}", context = "${context}" }
clock = "/vc"
"#;

    fn message(text: &str) -> String {
        Dialect::from_toml(text).unwrap_err().to_string()
    }

    /// Returns the error message for `VALID` with one part replaced.
    fn message_after_replacing(old: &str, new: &str) -> String {
        let text = VALID.replacen(old, new, 1);
        assert_ne!(text, VALID, "{old}");
        message(&text)
    }

    #[test]
    fn a_valid_description_parses_and_round_trips_through_a_plan() {
        let dialect = Dialect::from_toml(VALID).unwrap();
        assert_eq!(dialect.name(), "mine");
        let json = serde_json::to_string(&dialect).unwrap();
        assert_eq!(serde_json::from_str::<Dialect>(&json).unwrap(), dialect);
        let named: Dialect = serde_json::from_str("\"kv\"").unwrap();
        assert_eq!(named, Dialect::Kv);
        let unknown = serde_json::from_str::<Dialect>("\"kw\"").unwrap_err();
        assert!(unknown.to_string().contains("no dialect \"kw\""));
        let broken = json.replace("${key}", "${kee}");
        let broken = serde_json::from_str::<Dialect>(&broken).unwrap_err();
        assert!(broken.to_string().contains("${kee}"), "{broken}");
    }

    #[test]
    fn errors_in_a_key_are_reported_with_their_line() {
        for (old, new, fragments) in [
            ("clock = \"/vc\"", "clok = \"/vc\"", ["line 8", "clok"]),
            ("values = \"/values\"\n", "", ["line 4", "`values`"]),
            (
                "value = \"/value\"",
                "value = \"value\"",
                ["line 7", "write \"/value\""],
            ),
            (
                "value = \"/value\"",
                "value = 7",
                ["line 7", "expected a string"],
            ),
            (
                "\"${key}\"",
                "\"k-${key}\"",
                ["line 5", "is not a placeholder"],
            ),
            ("\"${key}\"", "\"${kay}\"", ["line 5", "${kay}"]),
            ("type = \"get\"", "kind = \"get\"", ["line 5", "\"type\""]),
            (
                "type = \"get\"",
                "msg_id = 1, type = \"get\"",
                ["line 5", "msg_id"],
            ),
            ("name = \"mine\"", "name = mine", ["line 2", "string"]),
            (
                "name = \"mine\"",
                "name = \"mine\"\nclocks = \"list\"",
                ["line 3", "`pairs`"],
            ),
        ] {
            let message = message_after_replacing(old, new);
            for fragment in fragments {
                assert!(
                    message.contains(fragment),
                    "{new}: {fragment:?} is not in\n{message}"
                );
            }
        }
    }

    #[test]
    fn inconsistent_keys_are_reported_with_their_location() {
        let context = ", context = \"${context}\"";
        let clock = "[write]";
        for (old, new, start) in [
            ("mine", "my store", "name: "),
            ("mine", "dvv", "name: dvv is a built-in"),
            (
                ", key = \"${key}\"",
                "",
                "read.request: the placeholder ${key} is missing",
            ),
            (
                ", value = \"${value}\"",
                "",
                "write.request: the placeholder ${value} is missing",
            ),
            (
                "key = \"${key}\" }",
                "key = \"${key}\", c = \"${context}\" }",
                "read.request: a read has no ${context}",
            ),
            (
                context,
                ", context = \"${context}\", clock = \"${clock}\"",
                "write.request: ",
            ),
            ("clock = \"/vc\"\n", "", "read: writes carry a ${context}"),
            (
                "clock = \"/vc\"\n",
                "clock = \"/vc\"\ndot = \"/dot\"\n",
                "read.dot: ",
            ),
            (
                "clock = \"/vc\"\n",
                "clock = \"/vc\"\ntombstone = \"/t\"\n",
                "read.tombstone: ",
            ),
            (
                "clock = \"/vc\"\n",
                "clock = \"/vc\"\nreaped = true\n",
                "read.reaped: ",
            ),
            (
                clock,
                "[delete]\nrequest = { type = \"del\", key = \"${key}\" }\n[write]",
                "delete.request: write.request has a ${context} and this has none",
            ),
            (clock, "[write]\npast = \"/p\"", "write.past: "),
            (clock, "[write]\ndot = \"/d\"", "write.dot: "),
            (
                clock,
                "[write]\nblind = { type = \"put\", key = \"${key}\", value = \"${value}\", context = \"${context}\" }",
                "write.blind: ",
            ),
            (
                clock,
                "[write]\nstatus = { at = \"/s\", applied = [1], refused = [1] }",
                "write.status: 1 is in both",
            ),
        ] {
            let message = message_after_replacing(old, new);
            assert!(message.starts_with(start), "{new}: {message}");
        }
        let made = VALID.replace(context, ", clock = \"${clock}\"");
        assert!(Dialect::from_toml(&made).is_ok());
        let opaque = made.replacen("name", "clocks = \"opaque\"\nname", 1);
        assert!(message(&opaque).starts_with("clocks: "));
        let unread = made.replacen("clock = \"/vc\"\n", "", 1);
        assert!(message(&unread).starts_with("read.clock: "));
    }
}
