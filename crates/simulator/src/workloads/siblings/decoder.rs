//! Decodes the responses of sibling stores.

use serde_json::{Map, Value as Json};
use sibcheck_checkers::history::{Data, Read, Sibling, Value, Version};
use sibcheck_clocks::{Actor, ClockForm, Dot, DottedVersionVector, VectorClock};

use super::{Context, Contexts, Reply, Schema, WriteSchema, reported};
use crate::protocol::{ErrorCode, Pointer, check_response_type, kind, message_type};

/// The operation of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OpKind {
    Read,
    Write,
    Resolve,
    Delete,
}

impl OpKind {
    /// Returns the schema of a write, a resolving write or a delete. The latter two fall back to that of a write if
    /// they have none of their own.
    pub(crate) fn write_schema(self, schema: &Schema) -> &WriteSchema {
        let own = match self {
            Self::Read | Self::Write => None,
            Self::Resolve => schema.resolve.as_ref(),
            Self::Delete => schema.delete.as_ref(),
        };
        own.unwrap_or(&schema.write)
    }

    /// Returns the message type of the request.
    pub(crate) fn kind(self, schema: &Schema) -> &str {
        match self {
            Self::Read => schema.read.request.kind(),
            _ => self.write_schema(schema).request.kind(),
        }
    }
}

/// The clock format of a run's nodes, as far as their responses have revealed it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ObservedFormat {
    /// The form of the first clock that had one.
    pub(crate) form: Option<ClockForm>,
    /// Whether an empty clock was an empty list. An array of slots would have had zeros, so the nodes use lists of
    /// entries.
    pub(crate) empty_list: bool,
    /// Whether a clock or context was opaque.
    pub(crate) opaque: bool,
}

/// Decodes responses in one dialect.
pub(crate) struct Decoder<'a> {
    pub(crate) schema: &'a Schema,
    /// The slot names of clocks that are encoded as arrays.
    pub(crate) slots: &'a [Actor],
    pub(crate) observed: &'a mut ObservedFormat,
}

impl Decoder<'_> {
    /// Decodes the response to a request.
    pub(crate) fn decode(
        &mut self,
        op_kind: OpKind,
        body: &Map<String, Json>,
    ) -> Result<Reply, String> {
        let kind = message_type(body);
        if kind == "error" {
            // An error without a numeric code is indefinite.
            let code = ErrorCode::of(body);
            if op_kind == OpKind::Read && code == Some(ErrorCode::KeyDoesNotExist) {
                // This means the same as an empty list.
                let context = self.context_of_key(body, true, Vec::new())?;
                let read = Read::default();
                let each = Vec::new();
                return Ok(Reply::Siblings {
                    read,
                    context,
                    each,
                });
            }
            return Ok(if code.is_some_and(ErrorCode::is_definite) {
                Reply::Refused
            } else {
                Reply::Uncertain
            });
        }
        let types = match op_kind {
            OpKind::Read => &self.schema.read.answers,
            _ => &op_kind.write_schema(self.schema).answers,
        };
        check_response_type(kind, types)?;
        match op_kind {
            OpKind::Read => self.decode_read(body),
            _ => self.decode_write(op_kind.write_schema(self.schema), body),
        }
    }

    /// Parses a clock or a context. A string is opaque, and so is everything in an opaque dialect.
    fn decode_context(&mut self, pointer: &Pointer, json: &Json) -> Result<Context, String> {
        if self.schema.is_opaque() || json.is_string() {
            self.observed.opaque = true;
            return Ok(Context::Opaque(json.clone()));
        }
        self.decode_clock(pointer, json)
    }

    /// Parses the clock of a value. An optional one is there only to be checked, so it is parsed in an opaque dialect too.
    fn decode_version(&mut self, pointer: &Pointer, json: &Json) -> Result<Context, String> {
        if pointer.is_optional() && !json.is_string() {
            self.decode_clock(pointer, json)
        } else {
            self.decode_context(pointer, json)
        }
    }

    fn decode_clock(&mut self, pointer: &Pointer, json: &Json) -> Result<Context, String> {
        let clock = VectorClock::from_json(json, self.slots)
            .map_err(|error| format!("its {pointer}: {error}"))?;
        self.observed.form = self.observed.form.or_else(|| ClockForm::of(json));
        self.observed.empty_list |= json.as_array().is_some_and(Vec::is_empty);
        Ok(Context::Clocks(vec![clock]))
    }

    /// Parses a dot; `None` when it is opaque.
    fn decode_dot(&mut self, pointer: &Pointer, json: &Json) -> Result<Option<Dot>, String> {
        if self.schema.is_opaque() || json.is_string() {
            self.observed.opaque = true;
            return Ok(None);
        }
        let dot = Dot::from_json(json).map_err(|error| format!("its {pointer}: {error}"))?;
        Ok(Some(dot))
    }

    fn decode_write(
        &mut self,
        write: &WriteSchema,
        body: &Map<String, Json>,
    ) -> Result<Reply, String> {
        if let Some(status) = &write.status
            && !status.is_applied(body)?
        {
            return Ok(Reply::Refused);
        }
        let (mut version, mut context) = (None, None);
        if let Some(pointer) = &write.clock
            && !is_omitted(pointer, pointer.of(body))
        {
            let json = pointer.require(body)?;
            let clock = self.decode_version(pointer, json)?;
            version = version_of(&clock);
            let is_ignored = pointer.is_optional() && self.schema.is_opaque();
            context = (!is_ignored).then_some(clock);
        } else if let Some(pointer) = &write.dot {
            let json = pointer.require(body)?;
            let dot = self.decode_dot(pointer, json)?;
            let past = match &write.past {
                Some(pointer) => {
                    let past = self.decode_context(pointer, pointer.require(body)?)?;
                    past.joined()
                }
                None => None,
            };
            version = dot.as_ref().map(|dot| dotted(dot, past.as_ref()));
            // A dot inside its own past gives no context. The checkers report it.
            context = dot
                .zip(past)
                .and_then(|(dot, past)| DottedVersionVector::new(dot, past).ok())
                .filter(DottedVersionVector::is_contiguous)
                .map(|version| Context::Clocks(vec![version.ceiling()]));
        }
        if let Some(pointer) = &write.context {
            context = match pointer.of(body).filter(|json| !json.is_null()) {
                Some(json) => Some(self.decode_context(pointer, json)?),
                None => None,
            };
        }
        Ok(Reply::Written { version, context })
    }

    fn decode_read(&mut self, body: &Map<String, Json>) -> Result<Reply, String> {
        let read_schema = &self.schema.read;
        let list = &read_schema.values;
        let values = match list.require(body)? {
            Json::Array(values) => values.as_slice(),
            Json::Null => &[],
            other => return Err(format!("its {list} is {}, not an array", kind(other))),
        };
        let mut siblings = Vec::with_capacity(values.len());
        let (mut clocks, mut each) = (Vec::new(), Vec::new());
        for (number, value) in (1..).zip(values) {
            let sibling = self
                .decode_sibling(value, &mut clocks)
                .map_err(|what| format!("number {number} of its {list}: {what}"))?;
            // A tombstone that is left out has added a clock to `clocks`, too.
            let opaque = clocks.last().filter(|_| sibling.is_some());
            each.extend(opaque.filter(|clock| clock.is_opaque()).cloned());
            siblings.extend(sibling);
        }
        if each.len() < siblings.len() {
            each.clear();
        }
        let mut read = Read {
            siblings: siblings.into(),
            ..Read::default()
        };
        let context = self.context_of_key(body, values.is_empty(), clocks)?;
        if read_schema.context.is_some() {
            let joined = context.as_ref().and_then(Context::joined);
            read.context = joined.map(|clock| reported(&clock));
        }
        Ok(Reply::Siblings {
            read,
            context,
            each,
        })
    }

    /// Decodes one returned value, and adds its clock to `clocks`. Omits a tombstone that does not identify its delete.
    fn decode_sibling(
        &mut self,
        item: &Json,
        clocks: &mut Vec<Context>,
    ) -> Result<Option<Sibling>, String> {
        let read_schema = &self.schema.read;
        if read_schema.value.is_optional() && read_schema.value.within(item).is_none() {
            let value = Value {
                tag: None,
                data: item.clone().into(),
            };
            return Ok(Some(Sibling {
                value,
                tombstone: false,
                version: None,
            }));
        }
        if read_schema.value.is_field() && !item.is_object() {
            return Err(format!("it is {}, not an object", kind(item)));
        }
        let tombstone = read_schema
            .tombstone
            .as_ref()
            .and_then(|pointer| pointer.within(item))
            .is_some_and(|mark| *mark != Json::Bool(false) && !mark.is_null());
        let mut version = None;
        if let Some(pointer) = &read_schema.clock
            && !is_omitted(pointer, pointer.within(item))
        {
            let clock = self.decode_version(pointer, pointer.require_within(item)?)?;
            version = version_of(&clock);
            clocks.push(clock);
        } else if let Some(pointer) = &read_schema.dot {
            let dot = self.decode_dot(pointer, pointer.require_within(item)?)?;
            version = dot.map(|dot| dotted(&dot, None));
        }
        if tombstone && !self.schema.tombstones().are_returned() {
            return Ok(None);
        }
        let data = read_schema.value.require_within(item)?;
        let value = match data.as_str().and_then(Value::tag_of_marker) {
            tag @ Some(_) if tombstone => Value {
                tag,
                data: Data::NULL,
            },
            _ => Value {
                tag: None,
                data: data.clone().into(),
            },
        };
        Ok(Some(Sibling {
            value,
            tombstone,
            version,
        }))
    }

    /// Returns the context that a client may pass back after a read.
    fn context_of_key(
        &mut self,
        body: &Map<String, Json>,
        is_empty: bool,
        mut clocks: Vec<Context>,
    ) -> Result<Option<Context>, String> {
        if self.schema.contexts() == Contexts::Absent {
            return Ok(None);
        }
        if let Some(pointer) = &self.schema.read.context {
            return match pointer.of(body) {
                Some(Json::Null) if self.schema.is_opaque() && !is_empty => Ok(None),
                Some(Json::Null) => Ok(Some(Context::BLIND)),
                Some(json) => self.decode_context(pointer, json).map(Some),
                None if is_empty => Ok(Some(Context::BLIND)),
                None => Err(format!("it has no {pointer}")),
            };
        }
        if clocks.iter().any(Context::is_opaque) {
            // Opaque clocks cannot be joined: only a single one is the context of its key.
            return Ok(match (clocks.pop(), clocks.is_empty()) {
                (only, true) => only,
                _ => body.get("context").cloned().map(Context::Opaque),
            });
        }
        let clocks = clocks.into_iter().filter_map(|clock| clock.joined());
        Ok(Some(Context::Clocks(clocks.collect())))
    }
}

/// Whether a field is optional, and missing or null.
fn is_omitted(pointer: &Pointer, field: Option<&Json>) -> bool {
    pointer.is_optional() && field.is_none_or(Json::is_null)
}

fn version_of(clock: &Context) -> Option<Version> {
    clock.joined().map(|clock| Version::Clock(reported(&clock)))
}

fn dotted(dot: &Dot, past: Option<&VectorClock>) -> Version {
    Version::Dotted {
        actor: dot.actor().clone(),
        counter: dot.counter(),
        past: past.map(reported),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::workloads::siblings::schema;

    fn body(json: Json) -> Map<String, Json> {
        match json {
            Json::Object(object) => object,
            other => panic!("{other}"),
        }
    }

    fn decode(schema: &Schema, op_kind: OpKind, json: Json) -> Result<Reply, String> {
        let mut decoder = Decoder {
            schema,
            slots: &["n1".into(), "n2".into()],
            observed: &mut ObservedFormat::default(),
        };
        decoder.decode(op_kind, &body(json))
    }

    /// Decodes a read, and returns the number of siblings and the context as it would be sent.
    fn read(schema: &Schema, json: Json) -> Result<(usize, Option<Json>), String> {
        match decode(schema, OpKind::Read, json)? {
            Reply::Siblings { read, context, .. } => {
                let context = context.map(|context| match context {
                    Context::Opaque(json) => json,
                    clocks @ Context::Clocks(_) => json!(clocks.joined().unwrap()),
                });
                Ok((read.siblings.len(), context))
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn lenient_formats_are_decoded() {
        let none = read(&schema::vc(), json!({"values": null}));
        assert_eq!(none, Ok((0, Some(json!({})))));
        let array = json!({"values": [{"value": 1, "vc": [0, 2]}]});
        assert_eq!(read(&schema::vv(), array), Ok((1, Some(json!({"n2": 2})))));
    }

    #[test]
    fn decoding_errors_name_their_field() {
        let error_of = |json| read(&schema::vc(), json).unwrap_err();
        assert_eq!(error_of(json!({})), "it has no \"values\"");
        assert!(error_of(json!({"values": {}})).contains("an object, not an array"));
        let third = json!({"values": [{"value": 1, "vc": {}}, {"value": 2}]});
        assert!(error_of(third).starts_with("number 2 of its \"values\": it has no \"vc\""));
    }

    #[test]
    fn errors_without_a_usable_code_are_indefinite() {
        let outcome = |json| decode(&schema::dvv(), OpKind::Write, json).unwrap();
        let error = |code: Json| json!({"type": "error", "code": code});
        assert!(matches!(outcome(error(json!(12))), Reply::Refused));
        for code in [json!(13), json!("12"), json!(null), json!(999)] {
            assert!(matches!(outcome(error(code)), Reply::Uncertain));
        }
    }

    #[test]
    fn a_key_that_does_not_exist_has_no_siblings() {
        for schema in [schema::vc(), schema::dvv(), schema::kv()] {
            let none = read(&schema, json!({"type": "error", "code": 20}));
            assert_eq!(none, Ok((0, Some(json!({})))));
        }
        let write = decode(
            &schema::vc(),
            OpKind::Write,
            json!({"type": "error", "code": 20}),
        );
        assert!(matches!(write, Ok(Reply::Refused)));
    }

    #[test]
    fn only_a_contiguous_dot_yields_a_context() {
        let context = |counter: u64| {
            let json = json!({"dot": ["n1", counter], "version_vector": {}});
            match decode(&schema::dvv(), OpKind::Write, json).unwrap() {
                Reply::Written { context, .. } => context,
                other => panic!("{other:?}"),
            }
        };
        assert!(context(1).is_some() && context(2).is_none());
    }

    #[test]
    fn strings_are_opaque_and_are_not_joined() {
        let vc = |vc: &[&str], context: Json| {
            let values: Vec<Json> = vc.iter().map(|vc| json!({"value": vc, "vc": vc})).collect();
            read(&schema::vc(), json!({"values": values, "context": context})).unwrap()
        };
        assert_eq!(vc(&["b64="], Json::Null), (1, Some(json!("b64="))));
        assert_eq!(vc(&["a", "b"], json!("both")), (2, Some(json!("both"))));
        let values = json!([{"value": 1, "vc": "a"}, {"value": 2, "vc": "b"}]);
        let response = json!({"values": values});
        assert_eq!(read(&schema::vc(), response.clone()), Ok((2, None)));
        // Each clock is a context of its own.
        match decode(&schema::vc(), OpKind::Read, response).unwrap() {
            Reply::Siblings { each, .. } => {
                let each: Vec<Json> = each
                    .into_iter()
                    .map(|context| match context {
                        Context::Opaque(json) => json,
                        Context::Clocks(_) => Json::Null,
                    })
                    .collect();
                assert_eq!(each, [json!("a"), json!("b")]);
            }
            other => panic!("{other:?}"),
        }
        let dvv = json!({"values": [{"value": 1, "dot": ["n1", 1]}], "context": "all"});
        assert_eq!(read(&schema::dvv(), dvv), Ok((1, Some(json!("all")))));
        match decode(&schema::vc(), OpKind::Write, json!({"vc": "mine"})).unwrap() {
            Reply::Written { version, context } => {
                assert!(version.is_none() && matches!(context, Some(Context::Opaque(_))));
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_put_is_either_applied_or_refused() {
        let put = |json| decode(&schema::kv(), OpKind::Write, json);
        for status in ["written", "conflict"] {
            let reply = put(json!({"type": "kv_put_ok", "status": status})).unwrap();
            assert!(matches!(reply, Reply::Written { .. }), "{status}");
        }
        assert!(matches!(put(json!({})).unwrap(), Reply::Written { .. }));
        for refused in [
            json!({"type": "kv_put_ok", "status": "stale"}),
            json!({"type": "kv_put_ok", "status": "rejected"}),
            json!({"type": "error", "code": 22}),
        ] {
            assert!(matches!(put(refused).unwrap(), Reply::Refused));
        }
        let odd = put(json!({"status": "maybe"})).unwrap_err();
        assert!(odd.starts_with("its \"status\" is \"maybe\""), "{odd}");
        assert_eq!(
            read(
                &schema::mv(),
                json!({"values": [{"value": 1, "vclock": {"n1": 1}}]})
            ),
            Ok((1, None))
        );
    }
}
