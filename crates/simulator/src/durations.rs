//! Reads and writes durations as flags and profiles spell them: `500ms`, `1.5h` or `2m 30s`.
//!
//! A duration is a sum of terms in any order, each a decimal number with a unit. jiff knows the units up to an hour.
//! It cannot parse the whole text, since it wants the terms in descending order, and has no fixed length for a day.

use std::time::Duration;

use jiff::fmt::friendly::{Spacing, SpanParser, SpanPrinter};

/// Why a text is not a duration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DurationError {
    /// A term does not begin with a number.
    #[error("expected a number with a unit, as in 500ms, 30s or 1h30m")]
    NoNumber,
    /// This number has no unit.
    #[error("it needs a unit, as in {0}ms or {0}s")]
    NoUnit(String),
    /// No unit has this name.
    #[error("there is no unit {0:?}; use ns, us, ms, s, m, h or d")]
    UnknownUnit(String),
    /// A number, or the sum, does not fit into 64 bits.
    #[error("it has too many digits; use a shorter time, such as 365d")]
    TooLarge,
}

/// Parses a duration. Only `0` needs no unit. What is less than a nanosecond is dropped.
///
/// # Errors
/// If the text is no sum of numbers with units, or the sum is too large.
pub fn parse(text: &str) -> Result<Duration, DurationError> {
    let mut rest = text.trim();
    let mut sum = Duration::ZERO;
    if rest == "0" {
        return Ok(sum);
    }
    loop {
        let (number, after) = split_before(rest, char::is_alphabetic);
        let (unit, after) = split_before(after, |next| !next.is_alphabetic());
        let term = parse_term(&number.replace(char::is_whitespace, ""), unit)?;
        sum = sum.checked_add(term).ok_or(DurationError::TooLarge)?;
        if after.is_empty() {
            return Ok(sum);
        }
        rest = after;
    }
}

/// Writes a duration as one word, which [`parse`] reads.
pub fn format(duration: Duration) -> String {
    let mut text = String::new();
    // Writing to a string does not fail.
    let _ = SpanPrinter::new()
        .spacing(Spacing::None)
        .print_unsigned_duration(&duration, jiff::fmt::StdFmtWrite(&mut text));
    text.replace('µ', "u")
}

fn split_before(text: &str, is_next: fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(is_next).unwrap_or(text.len()))
}

fn parse_term(number: &str, unit: &str) -> Result<Duration, DurationError> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    let whole_units = parse_digits(whole)?;
    let numerator = parse_digits(fraction)?;
    if unit.is_empty() {
        return Err(DurationError::NoUnit(number.to_owned()));
    }
    let unit_ns = length_of(unit)?.as_nanos();
    let fraction_ns = fraction
        .chars()
        .fold(numerator * unit_ns, |rest, _| rest / 10);
    let nanos = whole_units * unit_ns + fraction_ns;
    if nanos > Duration::MAX.as_nanos() {
        return Err(DurationError::TooLarge);
    }
    Ok(Duration::from_nanos_u128(nanos))
}

/// Parses a number of at most 64 bits, so that its product with a unit fits into the result's type.
fn parse_digits(digits: &str) -> Result<u128, DurationError> {
    if digits.is_empty() || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return Err(DurationError::NoNumber);
    }
    let number: u64 = digits.parse().map_err(|_| DurationError::TooLarge)?;
    Ok(number.into())
}

fn length_of(unit: &str) -> Result<Duration, DurationError> {
    const DAY: Duration = Duration::from_hours(24);
    match unit {
        "d" | "day" | "days" => Ok(DAY),
        "w" | "wk" | "wks" | "week" | "weeks" => Ok(DAY * 7),
        "M" | "month" | "months" => Ok(DAY * 3_044 / 100),
        "y" | "yr" | "yrs" | "year" | "years" => Ok(DAY * 36_525 / 100),
        _ => SpanParser::new()
            .parse_unsigned_duration(format!("1{unit}"))
            .map_err(|_| DurationError::UnknownUnit(unit.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_unit_keeps_its_names_and_its_length() {
        for (names, nanos) in [
            ("nanos nsec ns", 1),
            ("usec us µs", 1_000),
            ("millis msec ms", 1_000_000),
            ("seconds second secs sec s", 1_000_000_000),
            ("minutes minute min mins m", 60_000_000_000),
            ("hours hour hr hrs h", 3_600_000_000_000),
            ("days day d", 86_400_000_000_000),
            ("weeks week wk wks w", 604_800_000_000_000),
            ("months month M", 2_630_016_000_000_000),
            ("years year yr yrs y", 31_557_600_000_000_000),
        ] {
            for name in names.split(' ') {
                let parsed = parse(&format!("3{name}"));
                assert_eq!(parsed, Ok(Duration::from_nanos(3 * nanos)), "{name}");
            }
        }
    }

    #[test]
    fn terms_may_have_any_order_fractions_and_spaces() {
        for (text, millis) in [
            ("0", 0),
            ("0s", 0),
            ("1m30s", 90_000),
            (" 30 s  1 m ", 90_000),
            ("1s 1s", 2_000),
            ("1 000ms", 1_000),
            ("1.5m 0.25s", 90_250),
            ("0.5d", 43_200_000),
            ("1.050000000000s", 1_050),
        ] {
            assert_eq!(parse(text), Ok(Duration::from_millis(millis)), "{text}");
        }
    }

    #[test]
    fn other_texts_are_refused_with_their_reason() {
        for text in ["", " ", "s", "-1s", "+1s", "1.s", "1.2.3s", "1 m s", "1s,"] {
            assert_eq!(parse(text), Err(DurationError::NoNumber), "{text}");
        }
        assert_eq!(parse("1m 30"), Err(DurationError::NoUnit("30".into())));
        assert_eq!(parse("2x"), Err(DurationError::UnknownUnit("x".into())));
        let max = u64::MAX;
        for text in [format!("{max}0ns"), format!("{max}y"), format!("{max}s1s")] {
            assert_eq!(parse(&text), Err(DurationError::TooLarge), "{text}");
        }
    }

    #[test]
    fn a_duration_is_written_as_one_word_and_read_again() {
        for text in ["0s", "50ms", "1s500ms", "2m", "1h30m", "48h", "1ms2us3ns"] {
            assert_eq!(format(parse(text).unwrap()), text);
        }
        assert_eq!(parse(&format(Duration::MAX)), Ok(Duration::MAX));
    }
}
