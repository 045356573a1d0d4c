//! Decodes redirects: responses by which a node that is not the leader sends a client to another node.
//!
//! Programs encode them in many ways, and all of these mean the same:
//!
//! ```text
//! {"type":"error","code":11,"text":"not the leader","leader":"n2"}
//! {"type":"error","code":11,"text":"n1 is not the leader, ask n2"}
//! {"type":"redirect","leader_id":"n2"}
//! {"type":"not_leader","leader":null}
//! ```
//!
//! A redirect implies that the request had no effect. So an indefinite error, such as a timeout, is never one,
//! whichever node it names.

use serde_json::{Map, Value as Json};
use sibcheck_clocks::Actor;

use crate::{
    protocol::{ErrorCode, message_type},
    workloads::RetryTarget,
};

/// Substrings that refer to a leader.
const LEADER_KEYWORDS: [&str; 5] = ["leader", "primary", "master", "redirect", "coordinator"];

/// Response types, without separators, that are redirects by themselves.
const REDIRECT_TYPES: [&str; 6] = [
    "redirect",
    "notleader",
    "noleader",
    "wrongleader",
    "notprimary",
    "notmaster",
];

/// The fields that hold human-readable text.
const TEXT_FIELDS: [&str; 5] = ["text", "message", "msg", "reason", "error"];

/// Returns the target of a redirect: the leader that it names, or a later retry if it only says that its node is not
/// the leader. `None` if the response is not a redirect.
pub(super) fn target(body: &Map<String, Json>, nodes: &[Actor]) -> Option<RetryTarget> {
    let kind = normalize(message_type(body));
    let has_redirect_type = REDIRECT_TYPES.iter().any(|known| kind.contains(known));
    let may_be_redirect = kind == "error"
        && match ErrorCode::of(body) {
            Some(ErrorCode::Other(_)) | None => true,
            Some(ErrorCode::KeyDoesNotExist | ErrorCode::PreconditionFailed) => false,
            Some(code) => code.is_definite(),
        };
    if !has_redirect_type && !may_be_redirect {
        return None;
    }
    let fields = body.iter().filter(|(name, _)| mentions_leader(name));
    let mut fields = fields
        .filter(|(name, _)| !TEXT_FIELDS.contains(&name.as_str()))
        .peekable();
    let has_leader_field = fields.peek().is_some();
    let by_field = fields.find_map(|(_, value)| node(value, nodes));
    let texts = TEXT_FIELDS
        .iter()
        .filter_map(|name| body.get(*name)?.as_str());
    let mut texts = texts
        .filter(|text| has_redirect_type || mentions_leader(text))
        .peekable();
    let has_text = texts.peek().is_some();
    let by_text = || texts.find_map(|text| last_named_node(text, nodes));
    let found = by_field.or_else(by_text);
    let target = found.map_or(RetryTarget::Later, RetryTarget::Node);
    (has_redirect_type || has_leader_field || has_text).then_some(target)
}

/// Returns `text` in lower case and without separators.
fn normalize(text: &str) -> String {
    let letters = text.chars().filter(|letter| letter.is_alphanumeric());
    letters.flat_map(char::to_lowercase).collect()
}

fn mentions_leader(text: &str) -> bool {
    let text = normalize(text);
    LEADER_KEYWORDS.iter().any(|word| text.contains(word))
}

/// Returns the node that a field refers to: by its name, or by the number in its name.
fn node(value: &Json, nodes: &[Actor]) -> Option<u32> {
    let name = match value {
        Json::String(name) => name.clone(),
        Json::Number(number) => format!("n{number}"),
        _ => return None,
    };
    position(&name, nodes)
}

/// Returns the node that a text names last, as in `n1 is not the leader, ask n2`.
fn last_named_node(text: &str, nodes: &[Actor]) -> Option<u32> {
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
    fn the_leader_is_found_in_every_redirect_format() {
        let nodes: Vec<Actor> = ["n1", "n2", "n3"].map(Actor::from).to_vec();
        let found = |body: Json| target(body.as_object().unwrap(), &nodes);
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
