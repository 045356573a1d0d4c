//! Reads what hosts and their libraries print.

use crate::compiled::ExceptionOrigin;

/// The code unit of a `\uXXXX` at the start of some JSON.
fn escaped_unit(json: &[u8]) -> Option<u16> {
    let digits = json.strip_prefix(b"\\u")?.get(..4)?;
    u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
}

/// Rewrites what a JSON value cannot hold. An integer beyond 64 bits becomes a string, and a lone surrogate the text of its
/// escape sequence.
pub(crate) fn lossless(mut json: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(json.len());
    let mut is_in_string = false;
    while let Some(byte) = json.first() {
        let mut quote = None;
        let length = match byte {
            b'"' => {
                is_in_string = !is_in_string;
                1
            }
            b'\\' => match (escaped_unit(json), json.get(6..).and_then(escaped_unit)) {
                (Some(0xD800..0xDC00), Some(0xDC00..0xE000)) => 12,
                (Some(0xD800..0xE000), _) => {
                    out.push(b'\\');
                    6
                }
                _ => json.len().min(2),
            },
            b'-' | b'0'..=b'9' if !is_in_string => {
                let length = json
                    .iter()
                    .take_while(|byte| b"0123456789+-.eE".contains(byte))
                    .count();
                let number = String::from_utf8_lossy(&json[..length]);
                let fits = number.contains(['.', 'e', 'E'])
                    || number.parse::<i64>().is_ok()
                    || number.parse::<u64>().is_ok();
                quote = (!fits).then_some(b'"');
                length
            }
            _ => 1,
        };
        out.extend(quote);
        out.extend(&json[..length]);
        out.extend(quote);
        json = &json[length..];
    }
    out
}

/// The text and the place of the first Rust panic in some output. The exception that it causes in WebAssembly says only
/// "unreachable".
pub(crate) fn panic_in(output: &str) -> Option<(String, ExceptionOrigin)> {
    let mut lines = output.split_once("panicked at ")?.1.lines();
    let first = lines.next()?;
    // Before Rust 1.73 the text came first, in quotes.
    let (text, place) = match first.strip_prefix('\'') {
        Some(rest) => rest.rsplit_once("', ")?,
        None => (lines.next()?, first),
    };
    let mut parts = place.rsplit('/').next()?.split(':');
    let origin = ExceptionOrigin {
        type_name: "panic".to_owned(),
        place: parts.next()?.to_owned(),
        line: Some(parts.next()?.parse().ok()?),
    };
    Some((text.trim().to_owned(), origin))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn nothing_is_rounded_or_refused() {
        let line = br#"["\ud83d\ude00\ud83d", "\\ud83d\"18446744073709551616", 18446744073709551616, -7, 1e30]"#;
        let value: Value = serde_json::from_slice(&lossless(line)).unwrap();
        assert_eq!(
            value,
            json!([
                "😀\\ud83d",
                "\\ud83d\"18446744073709551616",
                "18446744073709551616",
                -7,
                1e30
            ])
        );
        for end in 0..line.len() {
            assert!(lossless(&line[..end]).len() >= end);
        }
    }

    #[test]
    fn a_panic_has_its_text_and_place() {
        for output in [
            "panicked at src/a.rs:7:1:\nno peer\n",
            "thread 'main' panicked at 'no peer', src/a.rs:7:1",
        ] {
            let (text, origin) = panic_in(output).unwrap();
            assert_eq!(
                (&*text, &*origin.place, origin.line),
                ("no peer", "a.rs", Some(7))
            );
        }
    }
}
