//! Gives equal JSON numbers the same representation.

use serde_json::{Number, Value as Json};

/// Turns every number with a whole value into an integer, so that equal numbers compare equal. JSON
/// has only one kind of number, and some languages write 1 as 1.0.
pub fn make_numbers_exact(value: &mut Json) {
    match value {
        Json::Number(number) => {
            if let Some(whole) = whole(number) {
                *value = whole;
            }
        }
        Json::Array(items) => items.iter_mut().for_each(make_numbers_exact),
        Json::Object(fields) => fields.values_mut().for_each(make_numbers_exact),
        _ => {}
    }
}

/// True when [`make_numbers_exact`] would change the value.
pub fn has_whole_floats(value: &Json) -> bool {
    any_number(value, |number| whole(number).is_some())
}

fn any_number(value: &Json, is_it: fn(&Number) -> bool) -> bool {
    match value {
        Json::Number(number) => is_it(number),
        Json::Array(items) => items.iter().any(|item| any_number(item, is_it)),
        Json::Object(fields) => fields.values().any(|field| any_number(field, is_it)),
        _ => false,
    }
}

/// Finds an integer of more than 64 bits in a JSON text, and returns the problem and its remedy.
///
/// `serde_json` rounds such integers, so that different ones become equal. O(length of the text).
pub fn long_integer(text: &[u8]) -> Option<(String, &'static str)> {
    /// Integers with fewer digits have at most 64 bits.
    const DIGITS: usize = 19;
    // So many digits in a row cover one of these positions, wherever they begin.
    let mut places = (DIGITS - 1..text.len()).step_by(DIGITS);
    let is_long_run = |at: usize| {
        let (before, after) = text.split_at(at);
        let is_digit = |byte: &&u8| byte.is_ascii_digit();
        let after = after.iter().take_while(is_digit).count();
        after > 0 && after + before.iter().rev().take_while(is_digit).count() >= DIGITS
    };
    if !places.any(is_long_run) {
        return None;
    }
    let mut parts = str::from_utf8(text).ok()?.split('"');
    while let Some(outside) = parts.next() {
        let is_end = |char: char| "[]{}:,".contains(char) || char.is_ascii_whitespace();
        let is_long = |token: &&str| {
            let digits = token.strip_prefix('-').unwrap_or(token);
            let is_integer = digits.bytes().all(|byte| byte.is_ascii_digit());
            digits.len() >= DIGITS && is_integer && integer(token).is_none()
        };
        if let Some(found) = outside.split(is_end).find(is_long) {
            let problem = format!("expected integers of at most 64 bits, found {found}");
            return Some((problem, "write longer ones as strings"));
        }
        // A string ends at the first quotation mark that no backslash escapes.
        let is_escaped = |part: &&str| {
            let backslashes = part.bytes().rev().take_while(|byte| *byte == b'\\');
            backslashes.count() % 2 == 1
        };
        parts.by_ref().find(|part| !is_escaped(part));
    }
    None
}

/// The integer that a floating-point number equals, if there is one.
fn whole(number: &Number) -> Option<Json> {
    if !number.is_f64() {
        return None;
    }
    let float = number.as_f64().filter(|float| float.fract() == 0.0)?;
    integer(&format!("{float:.0}"))
}

/// The integer with these digits, if it has at most 64 bits.
pub fn integer(digits: &str) -> Option<Json> {
    let signed = digits.parse::<i64>().map(Json::from);
    signed
        .or_else(|_| digits.parse::<u64>().map(Json::from))
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The integer that is found, without the words around it.
    fn found(text: &str) -> Option<String> {
        let (problem, _) = long_integer(text.as_bytes())?;
        Some(problem.rsplit(' ').next().unwrap_or_default().to_owned())
    }

    #[test]
    fn only_integers_beyond_64_bits_are_long() {
        for exact in [
            "[18446744073709551615, -9223372036854775808]",
            "{\"a\": 1.180591620717411303424e21}",
            r#"["1180591620717411303424", "\"1180591620717411303424", "\\"]"#,
        ] {
            assert_eq!(found(exact), None, "{exact}");
        }
        for begins in 0..40 {
            let text = " ".repeat(begins) + "99999999999999999999";
            assert!(found(&text).is_some(), "after {begins} blanks");
        }
        let long = r#"{"\\":"\"", "a": [18446744073709551616]}"#;
        assert_eq!(found(long).as_deref(), Some("18446744073709551616"));
        assert_eq!(
            found("-9223372036854775809").as_deref(),
            Some("-9223372036854775809")
        );
    }
}
