//! JSON that is nested more deeply than the 127 levels that `serde_json` reads by default.
//!
//! Earlier releases accepted values of up to 125 levels, to which records and messages between nodes add levels of their
//! own. Such values may be in any data folder.

use serde::de::{DeserializeOwned, Error as _};

/// Returns how many arrays and objects are open at once in a JSON text, at most.
pub(crate) fn depth(text: &[u8]) -> usize {
    let (mut open, mut deepest, mut in_string) = (0_usize, 0, false);
    let mut bytes = text.iter();
    while let Some(byte) = bytes.next() {
        match (byte, in_string) {
            (b'"', _) => in_string = !in_string,
            (b'\\', true) => _ = bytes.next(),
            (b'[' | b'{', false) => {
                open += 1;
                deepest = deepest.max(open);
            }
            (b']' | b'}', false) => open = open.saturating_sub(1),
            _ => {}
        }
    }
    deepest
}

/// Parses a JSON text of at most `max_depth` levels. The limit protects the stack.
pub(crate) fn parse<T: DeserializeOwned>(text: &[u8], max_depth: usize) -> serde_json::Result<T> {
    if text.len() > max_depth && depth(text) > max_depth {
        let why = format!("it is nested more than {max_depth} levels deep");
        return Err(serde_json::Error::custom(why));
    }
    let mut parser = serde_json::Deserializer::from_slice(text);
    parser.disable_recursion_limit();
    let value = T::deserialize(&mut parser)?;
    parser.end().map(|()| value)
}

#[cfg(test)]
mod tests {
    use serde_json::Value as Json;

    use super::*;

    #[test]
    fn brackets_in_strings_do_not_count() {
        assert_eq!(depth(br#"[{"[[\"[[":"]]\\"},[[]]]"#), 3);
        assert_eq!(depth(b"]]7"), 0);
    }

    #[test]
    fn text_is_parsed_up_to_the_limit() {
        let parsed = |levels| {
            let text = "[".repeat(levels) + &"]".repeat(levels);
            parse::<Json>(text.as_bytes(), 256)
        };
        assert!(parsed(256).is_ok());
        assert!(parsed(257).is_err() && parsed(1_000_000).is_err());
        assert!(parse::<Json>(b"[] []", 256).is_err());
    }
}
