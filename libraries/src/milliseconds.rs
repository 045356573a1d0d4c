//! Times as adapters have them: numbers of milliseconds, which may have a fraction.

use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};
use serde_json::Value as Json;

const NANOS_PER_MS: u32 = 1_000_000;

/// A time in milliseconds, which is an integer if it can be.
pub(crate) fn to_milliseconds(time: Duration) -> Json {
    let (whole, nanos) = (time.as_millis(), time.subsec_nanos() % NANOS_PER_MS);
    if nanos == 0 {
        return u64::try_from(whole).ok().into();
    }
    format!("{whole}.{nanos:06}").parse::<f64>().ok().into()
}

/// The time of a number of milliseconds, unless that is negative or has parts of a nanosecond.
pub(crate) fn from_milliseconds(number: &Json) -> Option<Duration> {
    // Arithmetic would round a time of today, and its shortest decimal form does not.
    let text = number.as_f64()?.to_string();
    let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
    let nanos = Some(fraction).filter(|fraction| fraction.len() <= 6)?;
    let nanos = Duration::from_nanos(format!("{nanos:0<6}").parse().ok()?);
    Some(Duration::from_millis(whole.parse().ok()?) + nanos)
}

/// Writes an option in milliseconds.
#[expect(clippy::ref_option, reason = "serde demands this signature")]
pub(crate) fn serialize<S: Serializer>(time: &Option<Duration>, to: S) -> Result<S::Ok, S::Error> {
    time.map(to_milliseconds).serialize(to)
}

/// Reads an option in milliseconds.
pub(crate) fn deserialize<'d, D: Deserializer<'d>>(from: D) -> Result<Option<Duration>, D::Error> {
    let read = |number: Json| {
        let expected = "expected a positive number with at most six decimal places, such as 0.001";
        from_milliseconds(&number).ok_or_else(|| D::Error::custom(expected))
    };
    Option::deserialize(from)?.map(read).transpose()
}
