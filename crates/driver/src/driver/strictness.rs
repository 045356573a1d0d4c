//! Finds the deviations in a node's messages, and decides what becomes of each.
//!
//! By default a deviation is counted, and its message is delivered. `--strict` makes most of them failures. A run that stands for
//! a Maelstrom test does what Maelstrom does ([`Deviation::in_maelstrom`]).

use serde_json::Value as Json;
use sibcheck_simulator::{
    protocol::ErrorCode,
    workloads::{AnySchema, Dialect},
};

use super::{
    Deviation, External, INITIATOR, Treatment, deviations, framing::Frame, parse, routing::Body,
};
use crate::services::Services;

fn is_integer(value: &Json) -> bool {
    value.is_u64() || value.is_i64()
}

/// The field that holds the result in a response of Maelstrom, if it has one. That of a read depends on the workload.
fn result_field<'a>(kind: &str, of_read: &'a str) -> Option<&'a str> {
    Some(match kind {
        "read_ok" => of_read,
        "echo_ok" => "echo",
        "generate_ok" => "id",
        "send_ok" => "offset",
        "poll_ok" => "msgs",
        "list_committed_offsets_ok" => "offsets",
        "txn_ok" => "txn",
        _ => return None,
    })
}

impl External {
    /// Records the deviations in the envelope of a message.
    ///
    /// Its sender must be the node itself. A node may also forward the request of a client to a peer, and respond to such a
    /// request in the name of the node that first received it. Maelstrom accepts any sender that exists.
    pub(super) fn check_envelope(
        &mut self,
        node: u32,
        message: &Body,
        to_peer: bool,
        frame: &Frame,
    ) {
        let as_maelstrom = self.expectations.as_maelstrom;
        let src = message
            .get("src")
            .and_then(Json::as_str)
            .unwrap_or_default();
        let is_node = || self.names.iter().any(|name| name.as_str() == src);
        let is_client = || self.clients.contains_key(src);
        let is_valid = if self.names[node as usize] == src {
            true
        } else if as_maelstrom && !self.program.strict {
            is_node() || is_client() || src == INITIATOR || Services::named(src).is_some()
        } else if to_peer {
            is_client()
        } else {
            is_node()
        };
        let is_known = |(name, value): (&String, &Json)| {
            ["src", "dest", "body"].contains(&name.as_str()) || name == "id" && is_integer(value)
        };
        let found = [
            (Deviation::ForeignSender, !is_valid),
            (
                Deviation::ExtraField,
                as_maelstrom && !message.iter().all(is_known),
            ),
        ];
        self.tolerates(node, &found, frame);
    }

    /// Records the deviations in the fields of a response. Returns whether it is delivered.
    pub(super) fn check_response(&mut self, node: u32, body: &Body, frame: &Frame) -> bool {
        let kind = body.get("type").and_then(Json::as_str).unwrap_or("");
        let siblings = match self.program.dialect.schema() {
            AnySchema::Siblings(schema) => Some(schema),
            _ => None,
        };
        let is_null_list = |body: &Body| {
            let may_be_null = [
                self.value_field.as_str(),
                "value",
                "text",
                "msg_id",
                "in_reply_to",
                "code",
                "key",
                "type",
            ];
            body.iter().any(|(name, value)| {
                value.is_null()
                    && !may_be_null.contains(&name.as_str())
                    && siblings.is_none_or(|schema| schema.forbids_null(name))
            })
        };
        let null_inside = siblings.is_some_and(|schema| schema.has_null_clock(body));
        let loose_id = match body.get("in_reply_to") {
            Some(Json::Number(number)) => !number.is_u64(),
            Some(Json::String(_)) => true,
            _ => false,
        };
        // A dialect file may specify null as the response for an absent value.
        let dialect = &self.program.dialect;
        let allows_null = !dialect.is_built_in() && dialect.model().is_some();
        let loose_code = kind == "error" && ErrorCode::of(body).is_none();
        let as_maelstrom = self.expectations.as_maelstrom;
        // Maelstrom compares the other responses with a schema.
        let has_schema = !["error", "init_ok"].contains(&kind);
        let loose_own_id =
            as_maelstrom && has_schema && body.get("msg_id").is_some_and(|id| !is_integer(id));
        let found = [
            // Elsewhere only the responses to clients need it.
            (
                Deviation::NoReplyTo,
                as_maelstrom && !loose_id && parse::id(body, "in_reply_to").is_none(),
            ),
            (Deviation::NoType, kind.is_empty()),
            (Deviation::LooseId, loose_id || loose_own_id),
            (Deviation::LooseErrorCode, loose_code),
            (
                Deviation::ExtraField,
                has_schema && self.has_extra_field(kind, body),
            ),
            (
                Deviation::NullForEmpty,
                kind != "error" && !allows_null && is_null_list(body) || null_inside,
            ),
        ];
        self.tolerates(node, &found, frame)
    }

    /// Whether a response has a field that Maelstrom's schema forbids. `--strict` looks only at `lin-kv`, and only if the keys
    /// are of the kind that Maelstrom uses.
    fn has_extra_field(&self, kind: &str, body: &Body) -> bool {
        let dialect = &self.program.dialect;
        let of_read = self.value_field.as_str();
        let is_known = |name: &String| {
            ["type", "msg_id", "in_reply_to"].contains(&name.as_str())
                || result_field(kind, of_read) == Some(name.as_str())
        };
        let is_checked = self.expectations.as_maelstrom
            || self.program.strict
                && self.expectations.no_extra_fields
                && *dialect.base() == Dialect::LinKv;
        is_checked && !body.keys().all(is_known)
    }

    /// Records each deviation that was found. Returns whether the message is delivered in spite of them.
    pub(super) fn tolerates(
        &mut self,
        node: u32,
        found: &[(Deviation, bool)],
        frame: &Frame,
    ) -> bool {
        let mut is_delivered = true;
        for &(deviation, is_found) in found {
            if is_found {
                self.record_deviation(node, deviation, frame);
                is_delivered &= self.treatment(node, deviation) != Treatment::Lost;
            }
        }
        is_delivered
    }

    /// What becomes of a node's message that has this deviation.
    fn treatment(&self, node: u32, deviation: Deviation) -> Treatment {
        if self.program.strict && deviation.fails_when_strict() {
            return Treatment::Fails;
        }
        match deviation.in_maelstrom() {
            _ if !self.expectations.as_maelstrom => Treatment::Counted,
            // Maelstrom does not repeat an `init` or a `topology`.
            Treatment::Lost if !self.members[node as usize].is_ready() => Treatment::Fails,
            treatment => treatment,
        }
    }

    /// Counts a deviation, and ends the run if it is a failure.
    pub(super) fn record_deviation(&mut self, node: u32, deviation: Deviation, frame: &Frame) {
        let name = &self.names[node as usize];
        let treatment = self.treatment(node, deviation);
        self.tolerated.record(deviation, || {
            let text = deviations::excerpt(&frame.text);
            let lost = if treatment == Treatment::Lost {
                ", lost as in Maelstrom"
            } else {
                ""
            };
            format!("{name} line {}{lost}: {text}", frame.number)
        });
        if treatment != Treatment::Fails {
            return;
        }
        let why = if self.expectations.as_maelstrom && !self.program.strict {
            "would fail in Maelstrom"
        } else {
            "would be tolerated without --strict"
        };
        self.fail_at(
            node,
            (frame.number, &frame.text),
            &format!("{why}: {}", deviation.name()),
            &self.example_envelope(node),
            deviation.remedy(),
        );
    }
}
