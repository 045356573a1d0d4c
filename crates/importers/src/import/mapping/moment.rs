//! Times as other tools record them: numbers in any unit, or dates.

use jiff::{fmt::temporal::Pieces, tz::Offset};
use sibcheck_checkers::raw_json::Raw;

/// A recorded time. Only the order counts, so the unit need not be known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Moment(i128);

/// The smallest part of a unit that is told apart.
const PARTS: f64 = 1e9;
const SECOND: i128 = 1_000_000_000;

impl Moment {
    /// `None` if the value is no time.
    #[inline]
    pub(crate) fn of(value: Raw<'_>) -> Option<Self> {
        match value.as_u64() {
            Some(number) => Some(Self(i128::from(number) * SECOND)),
            None => Self::of_text(value.as_str().as_deref().map_or(value.0, str::trim)),
        }
    }

    fn of_float(seconds: f64) -> Option<Self> {
        #[expect(
            clippy::cast_possible_truncation,
            reason = "the product is small enough"
        )]
        let parts = (seconds * PARTS).round() as i128;
        (seconds.abs() < 1e28).then_some(Self(parts))
    }

    /// A number, or a date as in RFC 3339. Without an offset it is in UTC.
    pub(crate) fn of_text(text: &str) -> Option<Self> {
        if let Some(parts) = text
            .parse::<i128>()
            .ok()
            .and_then(|number| number.checked_mul(SECOND))
        {
            return Some(Self(parts));
        }
        if let Ok(number) = text.parse() {
            return Self::of_float(number);
        }
        // Git and Ruby put a space before the offset.
        let text = text.replace(" +", "+").replace(" -", "-");
        let pieces = Pieces::parse(&text).ok()?;
        let offset = pieces.to_numeric_offset().unwrap_or(Offset::UTC);
        let time = offset.to_timestamp(pieces.date().to_datetime(pieces.time()?));
        Some(Self(time.ok()?.as_nanosecond()))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn times_of_all_kinds_are_ordered() {
        for ordered in [
            [json!(-1), json!(0.5), json!(1), json!(1.000_001)],
            [json!("7"), json!(8), json!("8.5"), json!(u64::MAX)],
            [
                json!("2024-05-01 12:00:00"),
                json!("2024-05-01T12:00:00.25Z"),
                json!("2024-05-01T12:00:01Z"),
                json!("2025-01-01T00:00:00Z"),
            ],
            [
                json!("2024-05-01T14:00:00+02:00"),
                json!("2024-05-01T12:00:00.5+0000"),
                json!("2024-05-01 06:30:01 -0530"),
                json!("2024-05-01T13:00:02+01"),
            ],
        ] {
            let times: Vec<_> = ordered
                .iter()
                .map(|time| Moment::of(Raw(&time.to_string())).unwrap())
                .collect();
            assert!(times.is_sorted_by(|a, b| a < b), "{ordered:?}");
        }
        assert_eq!(Moment::of(Raw("\"soon\"")), None);
        assert_eq!(Moment::of(Raw::NULL), None);
    }
}
