//! Formats keys and values for sentences, so that they are readable and distinguishable.
//!
//! Letters of all languages stay as they are. Characters that act are escaped as in JSON, and so is all that
//! makes two encodings of one letter look alike: accents that follow their letter, and the letters that stand
//! for units. Long texts are cut in the middle, since similar texts often differ at their ends, and
//! their length is given.

use std::{borrow::Cow, fmt::Display};

use serde_json::Value as Json;

use crate::outside::{acts, write_units};

/// The longest text that is shown in full, in characters.
const MAX_LENGTH: usize = 60;

/// A value as JSON text. O(length).
pub fn value(value: &impl Display) -> String {
    cut(&escaped(&value.to_string()))
}

/// Whether a text is too long to be shown in full.
pub(crate) fn is_long(text: &str) -> bool {
    text.chars().nth(MAX_LENGTH).is_some()
}

/// A key: unchanged if it is a short word, else as JSON text. O(length).
pub fn key(key: &str) -> Cow<'_, str> {
    let of_words = |letter: char| {
        let graphic = letter.is_ascii_graphic() || letter.is_alphanumeric();
        graphic && letter != '"' && letter != ','
    };
    if !key.is_empty()
        && key.len() <= MAX_LENGTH
        && key.chars().all(of_words)
        && escaped(key) == key
    {
        return key.into();
    }
    value(&Json::from(key)).into()
}

/// A client's name. A bare number, as Jepsen's processes have, would look like a value.
pub(crate) fn client(name: &impl Display) -> String {
    let name = name.to_string();
    if name.parse::<i64>().is_ok() {
        format!("client {name}")
    } else {
        name
    }
}

/// The signs for kelvin, ohm and ångström, which look like letters.
const UNITS: [char; 3] = ['\u{212a}', '\u{2126}', '\u{212b}'];

/// The shortest text that is taken for the beginning of another one, in bytes. Short ones are so by chance.
const MIN_PREFIX_BYTES: usize = 32;

/// Whether a text is only the beginning of another one, so that a store may have cut it off.
pub(crate) fn is_beginning(part: &Json, whole: &Json) -> bool {
    let (Some(part), Some(whole)) = (part.as_str(), whole.as_str()) else {
        return false;
    };
    (MIN_PREFIX_BYTES..whole.len()).contains(&part.len()) && whole.starts_with(part)
}

/// Whether one value is a string, and the other is what that string spells, as with `"7"` and `7`.
pub(crate) fn is_retyped(one: &Json, other: &Json) -> bool {
    let spells = |text: &Json, value: &Json| {
        let parsed = text.as_str().map(serde_json::from_str::<Json>);
        !value.is_null() && parsed.is_some_and(|parsed| parsed.is_ok_and(|parsed| parsed == *value))
    };
    spells(one, other) || spells(other, one)
}

/// The sentence on a write whose value was returned with another type.
pub(crate) fn retyped(write: &str) -> String {
    format!("It differs only in its type from {write}")
}

fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    let mut last = ' ';
    for letter in text.chars() {
        // Alone, a mark that belongs to the letter before it is escaped.
        let is_mark = || !letter.escape_debug().eq([letter]);
        let is_odd = if letter.is_ascii() {
            letter == '\u{7f}'
        } else {
            acts(letter) || UNITS.contains(&letter) || last.is_ascii_alphabetic() && is_mark()
        };
        last = letter;
        if is_odd {
            // Writing to a string cannot fail.
            let _ = write_units(&mut escaped, letter);
        } else {
            escaped.push(letter);
        }
    }
    escaped
}

fn cut(text: &str) -> String {
    let length = text.chars().count();
    if length <= MAX_LENGTH {
        return text.to_owned();
    }
    let beginning: String = text.chars().take(MAX_LENGTH / 2).collect();
    let end: String = text.chars().skip(length - MAX_LENGTH / 2).collect();
    format!("{beginning}…{end} ({length} characters)")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_that_look_alike_are_displayed_differently() {
        assert_eq!(value(&Json::from("caf\u{e9}")), "\"caf\u{e9}\"");
        assert_eq!(value(&Json::from("cafe\u{301}")), "\"cafe\\u0301\"");
        assert_eq!(value(&Json::from("文字 हिन्दी 🙂")), "\"文字 हिन्दी 🙂\"");
        assert_eq!(value(&Json::from("a\u{202e}b")), "\"a\\u202eb\"");
        assert_eq!(value(&Json::from("a\tb \u{7f}")), "\"a\\tb \\u007f\"");
        for (text, expected) in [
            ("k1", "k1"),
            ("a/b", "a/b"),
            ("K\u{e4}se", "K\u{e4}se"),
            ("", "\"\""),
            ("a b", "\"a b\""),
            ("\u{212b}", "\"\\u212b\""),
            ("say \"no\"", "\"say \\\"no\\\"\""),
        ] {
            assert_eq!(key(text), expected);
        }
    }

    #[test]
    fn what_is_long_is_cut_in_the_middle_and_measured() {
        let long = |end: &str| value(&Json::from(format!("{}{end}", "x".repeat(5_000))));
        assert_ne!(long("1"), long("2"));
        let expected = format!(
            "\"{}…{}1\" (5003 characters)",
            "x".repeat(29),
            "x".repeat(28)
        );
        assert_eq!(long("1"), expected);
        assert_eq!(
            value(&Json::from("y".repeat(58))),
            format!("\"{}\"", "y".repeat(58))
        );
        assert!(key(&"k".repeat(300)).ends_with("(302 characters)"));
    }
}
