//! Keeps integers of more than 64 bits exact in the messages of nodes.
//!
//! `serde_json` rounds them, so that different ids become equal. Its feature `arbitrary_precision` would change every
//! crate of a user's build. So such an integer is wrapped in an object before a message is parsed, and unwrapped when
//! the message is passed on.

use std::borrow::Cow;

use serde_json::Value as Json;

/// The only field of the wrapper.
const FIELD: &str = "sibcheck:integer";

/// The text before and after the digits in a wrapper.
const OPEN: &str = r#"{"sibcheck:integer":""#;
const CLOSE: &str = r#""}"#;

/// Wraps each integer of a JSON text that has more than 64 bits. O(length of the text).
pub fn wrap(text: &[u8]) -> Cow<'_, [u8]> {
    /// Numbers with fewer characters fit.
    const MIN_LENGTH: usize = 20;
    let mut wrapped = Vec::new();
    let (mut copied, mut at, mut in_string) = (0, 0, false);
    while let Some(byte) = text.get(at) {
        let mut length = 1;
        match byte {
            b'"' => in_string = !in_string,
            b'\\' => length = 2,
            b'-' | b'0'..=b'9' if !in_string => {
                let in_number = |byte: &&u8| byte.is_ascii_digit() || b"+-.eE".contains(byte);
                length = text[at..].iter().take_while(in_number).count();
                let number = &text[at..at + length];
                if length >= MIN_LENGTH && str::from_utf8(number).is_ok_and(is_big) {
                    let parts = [&text[copied..at], OPEN.as_bytes(), number, CLOSE.as_bytes()];
                    wrapped.extend(parts.concat());
                    copied = at + length;
                }
            }
            _ => {}
        }
        at += length;
    }
    if wrapped.is_empty() {
        return text.into();
    }
    wrapped.extend_from_slice(&text[copied..]);
    wrapped.into()
}

fn is_big(number: &str) -> bool {
    let digits = number.strip_prefix('-').unwrap_or(number);
    !digits.is_empty()
        && digits.bytes().all(|byte| byte.is_ascii_digit())
        && number.parse::<i64>().is_err()
        && number.parse::<u64>().is_err()
}

/// Serializes a message, with its wrapped integers unwrapped.
pub fn to_text(message: &Json) -> String {
    let text = message.to_string();
    if !text.contains(OPEN) {
        return text;
    }
    // Inside a string the quotation marks would be escaped.
    let mut parts = text.split(OPEN);
    let mut unwrapped = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once(CLOSE).filter(|(number, _)| is_big(number)) {
            Some((number, rest)) => unwrapped.extend([number, rest]),
            None => unwrapped.extend([OPEN, part]),
        }
    }
    unwrapped
}

/// Turns a wrapped integer into a floating-point number if that prints as the same digits: some languages respond in
/// this form when a client has sent `1e20`. Distinct integers stay distinct.
pub fn restore_floats(value: &mut Json) {
    let digits = value.get(FIELD).and_then(Json::as_str);
    let float = digits.and_then(|digits| digits.parse::<f64>().ok());
    if let Some(float) = float.filter(|float| Some(float.to_string().as_str()) == digits) {
        *value = float.into();
    }
    match value {
        Json::Array(items) => items.iter_mut().for_each(restore_floats),
        Json::Object(fields) => fields.values_mut().for_each(restore_floats),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parse(text: &str) -> Json {
        serde_json::from_slice(&wrap(text.as_bytes())).unwrap()
    }

    #[test]
    fn messages_are_passed_on_with_the_same_digits() {
        for text in [
            "[18446744073709551615,18446744073709551616,-9223372036854775809]",
            r#"{"\"":100000000000000000000,"a":"18446744073709551617\\","b":[0.5]}"#,
            r#"[{"sibcheck:integer":"x"},"{\"sibcheck:integer\":\"18446744073709551617\"}"]"#,
        ] {
            assert_eq!(to_text(&parse(text)), text);
        }
    }

    #[test]
    fn neighbouring_integers_stay_different() {
        let mut ids =
            parse("[100000000000000000000, 100000000000000000001, 1.00000000000000000001]");
        restore_floats(&mut ids);
        assert_eq!(ids, json!([1e20, {FIELD: "100000000000000000001"}, 1.0]));
    }
}
