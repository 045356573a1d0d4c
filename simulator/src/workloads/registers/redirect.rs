//! Understands answers by which a node sends a client to another one, since it does not lead.
//!
//! Programs word them in many ways, and all of these mean the same:
//!
//! ```text
//! {"type":"error","code":11,"text":"not the leader","leader":"n2"}
//! {"type":"error","code":11,"text":"n1 is not the leader, ask n2"}
//! {"type":"redirect","leader_id":"n2"}
//! {"type":"not_leader","leader":null}
//! ```
//!
//! Such an answer says that the request did nothing. So an error after which it may still take effect, such as a
//! time-out, is none, whatever it names.

use serde_json::{Map, Value as Json};
use sibcheck_clocks::Actor;

use crate::{protocol::ErrorCode, workloads::RetryTarget};

/// Parts of words for a node that decides for the others.
const LEADS: [&str; 5] = ["leader", "primary", "master", "redirect", "coordinator"];

/// Types of answers, without separators, that say so by themselves.
const TYPES: [&str; 6] = [
    "redirect",
    "notleader",
    "noleader",
    "wrongleader",
    "notprimary",
    "notmaster",
];

/// The fields that hold text for people.
const TEXTS: [&str; 5] = ["text", "message", "msg", "reason", "error"];

/// Where an answer sends its client: to the leader that it names, or elsewhere if it only says that its node does not
/// lead. `None` if it is no such answer.
pub(super) fn leader(body: &Map<String, Json>, nodes: &[Actor]) -> Option<RetryTarget> {
    let kind = plain(body.get("type").and_then(Json::as_str).unwrap_or(""));
    let says_so = TYPES.iter().any(|known| kind.contains(known));
    let refuses = kind == "error"
        && match ErrorCode::of(body) {
            Some(ErrorCode::Other(_)) | None => true,
            Some(ErrorCode::KeyDoesNotExist | ErrorCode::PreconditionFailed) => false,
            Some(code) => code.is_definite(),
        };
    if !says_so && !refuses {
        return None;
    }
    let fields = body.iter().filter(|(name, _)| speaks_of_leader(name));
    let mut fields = fields
        .filter(|(name, _)| !TEXTS.contains(&name.as_str()))
        .peekable();
    let names_field = fields.peek().is_some();
    let by_field = fields.find_map(|(_, value)| node(value, nodes));
    let texts = TEXTS.iter().filter_map(|name| body.get(*name)?.as_str());
    let mut texts = texts
        .filter(|text| says_so || speaks_of_leader(text))
        .peekable();
    let has_text = texts.peek().is_some();
    let by_text = || texts.find_map(|text| last_named(text, nodes));
    let found = by_field.or_else(by_text);
    let known = found.map_or(RetryTarget::Later, RetryTarget::Node);
    (says_so || names_field || has_text).then_some(known)
}

/// A text in small letters and without separators.
fn plain(text: &str) -> String {
    let letters = text.chars().filter(|letter| letter.is_alphanumeric());
    letters.flat_map(char::to_lowercase).collect()
}

fn speaks_of_leader(text: &str) -> bool {
    let text = plain(text);
    LEADS.iter().any(|word| text.contains(word))
}

/// The node that a field names: by its name, or by the number in it.
fn node(value: &Json, nodes: &[Actor]) -> Option<u32> {
    let name = match value {
        Json::String(name) => name.clone(),
        Json::Number(number) => format!("n{number}"),
        _ => return None,
    };
    position(&name, nodes)
}

/// The node that a text names last, as in `n1 is not the leader, ask n2`.
fn last_named(text: &str, nodes: &[Actor]) -> Option<u32> {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && !"-_.".contains(letter));
    let words = words.map(|word| word.trim_end_matches('.'));
    words.filter_map(|word| position(word, nodes)).next_back()
}

fn position(name: &str, nodes: &[Actor]) -> Option<u32> {
    let at = nodes.iter().position(|node| node.as_str() == name)?;
    u32::try_from(at).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_leader_is_found_however_it_is_named() {
        let nodes: Vec<Actor> = ["n1", "n2", "n3"].map(Actor::from).to_vec();
        let found = |body: Json| leader(body.as_object().unwrap(), &nodes);
        let error = |more: Json| {
            let mut body = json!({"type": "error", "in_reply_to": 3});
            let fields = more.as_object().unwrap().clone();
            body.as_object_mut().unwrap().extend(fields);
            found(body)
        };
        for second in [
            error(json!({"code": 11, "text": "not the leader", "leader": "n2"})),
            error(json!({"code": 11, "text": "n1 is not the leader, ask n2."})),
            error(json!({"code": 1001, "leaderHint": "n2"})),
            error(json!({"text": "redirect to n2"})),
            error(json!({"code": 11, "leader_id": 2})),
            found(json!({"type": "redirect", "to": "x", "leader_id": "n2"})),
            found(json!({"type": "not_leader", "message": "try n2"})),
        ] {
            assert_eq!(second, Some(RetryTarget::Node(1)));
        }
        for nobody in [
            error(json!({"code": 11, "text": "no leader yet"})),
            error(json!({"code": 11, "leader": null})),
            found(json!({"type": "NotLeader"})),
            error(json!({"code": 11, "leader": "n9"})),
        ] {
            assert_eq!(nobody, Some(RetryTarget::Later));
        }
        for other in [
            error(json!({"code": 11, "text": "busy"})),
            error(json!({"code": 0, "text": "the leader is gone", "leader": "n2"})),
            error(json!({"code": 13, "leader": "n2"})),
            error(json!({"code": 22, "text": "the value is \"leader n2\""})),
            found(json!({"type": "read_ok", "value": "leader n2", "leader": "n2"})),
        ] {
            assert_eq!(other, None);
        }
    }
}
