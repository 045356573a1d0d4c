//! Times as other tools record them: numbers in any unit, or dates.

use std::borrow::Cow;

use compact_str::format_compact;
use jiff::{
    fmt::temporal::{Pieces, TimeZoneAnnotation, TimeZoneAnnotationKind},
    tz::Offset,
};
use sibcheck_checkers::raw_json::Raw;

/// A recorded time. Only the order counts, so the unit need not be known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Moment(i128);

/// The decimals of a unit that are told apart, and the unit in these parts.
const DECIMALS: u32 = 15;
const UNIT: i128 = 10_i128.pow(DECIMALS);

/// The names of zones that need no offset.
const UTC_NAMES: [&str; 3] = ["UTC", "Etc/UTC", "GMT"];

impl Moment {
    /// `None` if the value is no time.
    #[inline]
    pub(crate) fn of(value: Raw<'_>) -> Option<Self> {
        match value.as_u64() {
            Some(number) => Some(Self(i128::from(number) * UNIT)),
            None => Self::of_text(value.as_str().as_deref().map_or(value.0, str::trim)),
        }
    }

    /// The time of an event, which need not have one.
    ///
    /// # Errors
    ///
    /// When it is a date whose place in the order is unknown.
    #[inline]
    pub(crate) fn of_event(value: Option<Raw<'_>>) -> Result<Option<Self>, &'static str> {
        let time = value.and_then(Self::of);
        let is_date =
            |text: Cow<'_, str>| Pieces::parse(&*text).is_ok_and(|date| lacks_offset(&date));
        if time.is_none() && value.and_then(Raw::as_str).is_some_and(is_date) {
            return Err(
                "expected an offset before the name of a time zone, as in 2024-05-01T12:00:00+02:00[Europe/Berlin]",
            );
        }
        Ok(time)
    }

    /// A number, or a date as in RFC 3339. Without an offset or a zone it is in UTC.
    pub(crate) fn of_text(text: &str) -> Option<Self> {
        Self::of_decimal(text).or_else(|| Self::of_date(text))
    }

    /// A decimal number. A float would lose the nanoseconds of seconds since 1970.
    fn of_decimal(text: &str) -> Option<Self> {
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let wanted = exponent
            .parse::<i32>()
            .ok()?
            .checked_add_unsigned(DECIMALS)?;
        let fraction = &fraction[..fraction.len().min(usize::try_from(wanted).unwrap_or(0))];
        let digits: i128 = format_compact!("{whole}{fraction}").parse().ok()?;
        let shift = wanted - i32::try_from(fraction.len()).ok()?;
        let scale = 10_i128.checked_pow(shift.unsigned_abs());
        if shift < 0 {
            return Some(Self(scale.map_or(0, |scale| digits / scale)));
        }
        digits.checked_mul(scale?).map(Self)
    }

    /// A date. Each minute has room for a leap second.
    fn of_date(text: &str) -> Option<Self> {
        const SECOND_NS: i128 = 1_000_000_000;
        // Git and Ruby put a space before the offset.
        let text = text.replace(" +", "+").replace(" -", "-");
        let pieces = Pieces::parse(&text)
            .ok()
            .filter(|date| !lacks_offset(date))?;
        let offset = pieces.to_numeric_offset().unwrap_or(Offset::UTC);
        let time = offset.to_timestamp(pieces.date().to_datetime(pieces.time()?));
        let time_ns = time.ok()?.as_nanosecond();
        // The parser takes the second 60 for 59.
        let leap_seconds = time_ns.div_euclid(60 * SECOND_NS) + i128::from(text.contains(":60"));
        Some(Self(
            (time_ns + leap_seconds * SECOND_NS) * (UNIT / SECOND_NS),
        ))
    }
}

/// Whether a date names a zone but not its offset, which depends on the rules of that zone and can be ambiguous.
fn lacks_offset(date: &Pieces<'_>) -> bool {
    let is_utc = |zone: &TimeZoneAnnotation<'_>| matches!(zone.kind(), TimeZoneAnnotationKind::Named(name) if UTC_NAMES.contains(&name.as_str()));
    date.offset().is_none()
        && date
            .time_zone_annotation()
            .is_some_and(|zone| !is_utc(zone))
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

    #[test]
    fn close_times_stay_apart() {
        for ordered in [
            [
                "1700000000.000000001",
                "1700000000.000000002",
                "1.700000000000000003e9",
            ],
            ["-0.5", "-1e-9", "1e-400"],
            ["1.5", "16e-1", "1700000000000000000000"],
            [
                "2016-12-31T23:59:59.7Z",
                "2016-12-31T23:59:60.1Z",
                "2017-01-01T00:00:00Z",
            ],
            [
                "2017-01-01T00:59:59.9+01:00[Europe/Berlin]",
                "2017-01-01T00:59:60+01:00",
                "2016-12-31T23:59:60.9[UTC]",
            ],
        ] {
            let times = ordered.map(|time| Moment::of_text(time).unwrap());
            assert!(times.is_sorted_by(|a, b| a < b), "{ordered:?}");
        }
        assert_eq!(Moment::of_text("1.50"), Moment::of_text("15E-1"));
        for text in ["", ".", "1.-5", "1e", "1e99", "1e2147483647", "NaN"] {
            assert_eq!(Moment::of_text(text), None, "{text}");
        }
    }

    #[test]
    fn a_zone_without_an_offset_is_refused() {
        let local = Raw("\"2024-10-27T02:30:00[Europe/Berlin]\"");
        assert_eq!(Moment::of(local), None);
        assert!(Moment::of_event(Some(local)).is_err());
        assert_eq!(Moment::of_event(Some(Raw("\"soon\""))), Ok(None));
    }
}
