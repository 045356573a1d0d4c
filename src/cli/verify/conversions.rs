//! `tonumber` and `fromjson` as jq has them. Those of jaq read a text as any number of values, and so lose data in silence.

use jaq_core::Error;
use jaq_json::{Val, ValR, read::parse_single};
use serde::de::IgnoredAny;
use sibcheck_importers::import::check_depth;

/// The one value that a text holds.
pub(super) fn from_json(input: &Val) -> ValR {
    let (Val::TStr(text) | Val::BStr(text)) = input else {
        return Err(Error::str(format_args!(
            "cannot parse {input} as JSON, since it is no string"
        )));
    };
    // jaq would skip the rest of `1#a` as a comment.
    if text.contains(&b'#') && serde_json::from_slice::<IgnoredAny>(text).is_err() {
        return Err(Error::str(format_args!("cannot parse {input} as JSON")));
    }
    check_depth(text).map_err(Error::str)?;
    parse_single(text)
        .map_err(|error| Error::str(format_args!("cannot parse {input} as JSON: {error}")))
}

/// A number, or the one that a whole text spells.
pub(super) fn to_number(input: &Val) -> ValR {
    let number = match input {
        Val::Num(_) => Some(input.clone()),
        Val::TStr(text) => str::from_utf8(text)
            .ok()
            .and_then(|text| parse_number(text.trim())),
        _ => None,
    };
    number.ok_or_else(|| Error::str(format_args!("cannot parse {input} as a number")))
}

/// Parses a decimal number, which keeps all its digits. Unlike JSON, it may be written as `+1`, `01`, `1.` or `.5`.
fn parse_number(text: &str) -> Option<Val> {
    text.parse::<f64>()
        .ok()
        .filter(|_| text.contains(|letter: char| letter.is_ascii_digit()))?;
    let sign = if text.starts_with('-') { "-" } else { "" };
    let digits = text.trim_start_matches(['+', '-', '0']);
    let zero = if digits.starts_with(|letter: char| letter.is_ascii_digit()) {
        ""
    } else {
        "0"
    };
    let (mantissa, exponent) = digits.split_at(digits.find(['e', 'E']).unwrap_or(digits.len()));
    parse_single(format!("{sign}{zero}{}{exponent}", mantissa.trim_end_matches('.')).as_bytes())
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_the_whole_text() {
        let number = |text: &str| {
            to_number(&text.to_owned().into())
                .ok()
                .map(|number| number.to_string())
        };
        let long = "123456789012345678901234567890";
        for (text, expected) in [
            ("00", "0"),
            ("-01.250", "-1.250"),
            (" +7 ", "7"),
            (".5", "0.5"),
            ("1.e3", "1e3"),
            (long, long),
        ] {
            assert_eq!(number(text).as_deref(), Some(expected));
        }
        for text in [
            "", " ", "3fa9", "1 2", "0x10", "1e", "-", "--1", "inf", "null", "[1]", "1,5",
        ] {
            assert_eq!(number(text), None, "{text}");
        }
    }

    #[test]
    fn json_is_one_value_of_limited_depth() {
        let parse =
            |text: &str| from_json(&text.to_owned().into()).map_err(|error| error.to_string());
        assert!(parse(" [1] ").is_ok() && parse("").is_err() && parse("1 2").is_err());
        assert!(parse("1#a").is_err() && parse("\"#\"").is_ok());
        assert!(parse(&"[".repeat(1 << 20)).unwrap_err().contains("128"));
    }
}
