//! Envelopes: one JSON object per line.

use serde_json::{Map, Value as Json, json};
use sibcheck_base::outside::Outside;

use super::ErrorCode;

/// A message with its sender and receiver.
#[derive(Clone, Debug, PartialEq)]
pub struct Envelope {
    /// The sender's id.
    pub src: String,
    /// The receiver's id.
    pub dest: String,
    /// The message itself.
    pub body: Map<String, Json>,
}

/// A line that is not a message.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{what}")]
pub struct MalformedMessage {
    /// What is wrong with the line.
    pub what: String,
    /// The sender and the id of the malformed message, if the line has both, so that the error can be reported.
    pub reply_to: Option<(String, Json)>,
}

impl MalformedMessage {
    /// Creates an error that cannot be reported to any sender.
    pub fn unanswerable(what: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            reply_to: None,
        }
    }
}

impl Envelope {
    /// The message's type, `""` when it has none.
    pub fn kind(&self) -> &str {
        message_type(&self.body)
    }

    /// The id that a response must refer to, if one is expected.
    pub fn msg_id(&self) -> Option<&Json> {
        self.body.get("msg_id").filter(|id| !id.is_null())
    }

    /// Creates an error for this message, which is reported to its sender if it expects a response.
    pub fn malformed(&self, what: impl Into<String>) -> MalformedMessage {
        MalformedMessage {
            what: what.into(),
            reply_to: self.msg_id().map(|id| (self.src.clone(), id.clone())),
        }
    }

    /// Encodes the message as a line, without the line end.
    pub fn to_line(&self) -> String {
        // `json!` would copy the body.
        let body = serde_json::to_string(&self.body).unwrap_or_default();
        let (dest, src) = (json!(self.dest), json!(self.src));
        format!(r#"{{"body":{body},"dest":{dest},"src":{src}}}"#)
    }
}

/// Returns the type of a message body, `""` when it has none.
pub(crate) fn message_type(body: &Map<String, Json>) -> &str {
    body.get("type").and_then(Json::as_str).unwrap_or("")
}

/// Returns the body of an error response.
pub fn error_body(code: ErrorCode, text: &str) -> Map<String, Json> {
    let mut body = Map::new();
    body.insert("type".into(), "error".into());
    body.insert("code".into(), code.number().into());
    body.insert("text".into(), text.into());
    body
}

/// Parses one line. Spaces around the object and a carriage return at the end are allowed.
///
/// # Errors
///
/// When the line is not one JSON object with `src`, `dest` and `body`.
pub fn parse_line(line: &[u8]) -> Result<Envelope, MalformedMessage> {
    let json: Json = serde_json::from_slice(line).map_err(|error| {
        MalformedMessage::unanswerable(format!("not one JSON object: {}", Outside(error)))
    })?;
    let Json::Object(mut object) = json else {
        return Err(MalformedMessage::unanswerable("not a JSON object"));
    };
    let src = object.remove("src");
    let body = object.remove("body");
    let reply_to = src.as_ref().and_then(Json::as_str).and_then(|src| {
        let id = body.as_ref()?.get("msg_id").filter(|id| !id.is_null())?;
        Some((src.to_owned(), id.clone()))
    });
    let malformed = |what: &str| MalformedMessage {
        what: what.to_owned(),
        reply_to: reply_to.clone(),
    };
    let Some(Json::String(src)) = src else {
        return Err(malformed("its \"src\" is missing or not a string"));
    };
    let Some(Json::String(dest)) = object.remove("dest") else {
        return Err(malformed("its \"dest\" is missing or not a string"));
    };
    let Some(Json::Object(body)) = body else {
        return Err(malformed("its \"body\" is missing or not an object"));
    };
    Ok(Envelope { src, dest, body })
}

/// Returns the map of a JSON object; empty for anything else.
pub fn object(json: Json) -> Map<String, Json> {
    match json {
        Json::Object(map) => map,
        _ => Map::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_round_trips() {
        let line = br#" {"src":"c1","dest":"n1","body":{"type":"read","msg_id":3}}"#;
        let envelope = parse_line(&[line.as_slice(), b"\r"].concat()).unwrap();
        assert_eq!(
            (envelope.kind(), envelope.msg_id()),
            ("read", Some(&3.into()))
        );
        assert_eq!(parse_line(envelope.to_line().as_bytes()), Ok(envelope));
    }

    #[test]
    fn reply_to_is_recovered_from_a_malformed_line() {
        let error = |line: &str| parse_line(line.as_bytes()).unwrap_err();
        assert_eq!(error("{").reply_to, None);
        assert_eq!(error("[]").reply_to, None);
        assert_eq!(error(r#"{"src":"c1","dest":"n1"}"#).reply_to, None);
        let no_dest = error(r#"{"src":"c1","body":{"msg_id":7}}"#);
        assert_eq!(no_dest.reply_to, Some(("c1".to_owned(), 7.into())));
        assert!(no_dest.what.contains("dest"));
    }
}
