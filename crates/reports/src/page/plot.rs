//! Small plots of counts and times.

use std::collections::BTreeMap;

use maud::{Html, html};
use sibcheck_base::numbers::{count, thousands};
use sibcheck_checkers::{
    AnyCheckedHistory,
    explanation::moment,
    history::{Clock, OpId},
};

use super::layout::pixels;

/// The height of the longest column.
const HEIGHT: i32 = 90;
/// The width of a column with the room beside it.
const WIDTH: i32 = 46;

/// A table of counts. What never occurred stands below it, so that it is not overlooked.
pub(super) fn counts<'n>(title: &str, counts: impl Iterator<Item = (&'n str, u64)>) -> Html {
    let (seen, missing): (Vec<_>, Vec<_>) = counts.partition(|(_, times)| *times > 0);
    let missing: Vec<&str> = missing.into_iter().map(|(name, _)| name).collect();
    html! {
        @if !seen.is_empty() || !missing.is_empty() {
            p.heading { strong { (title) } }
            @if !seen.is_empty() {
                table.counts { tbody { @for (name, times) in seen {
                    tr { th scope="row" { (name) } td { (thousands(times)) } }
                } } }
            }
            @if !missing.is_empty() { p.missing { "Not seen: " (missing.join("; ")) "." } }
        }
    }
}

/// Columns with a name below each and a count above it.
pub(super) fn columns(title: &str, columns: &[(String, u64)]) -> Html {
    let most = columns
        .iter()
        .map(|(_, times)| *times)
        .max()
        .unwrap_or(0)
        .max(1);
    let width = pixels(columns.len()) * WIDTH + 8;
    let entries: Vec<String> = columns
        .iter()
        .map(|(name, times)| format!("{name}: {times}"))
        .collect();
    html! {
        figure.plot {
            figcaption { (title) }
            svg viewBox={ "0 0 " (width) " " (HEIGHT + 40) } width=(width) height=(HEIGHT + 40) role="img"
                aria-label={ (title) ": " (entries.join(", ")) } xmlns="http://www.w3.org/2000/svg" {
                @for (at, (name, times)) in columns.iter().enumerate() {
                    @let height = height(*times, most);
                    @let x = pixels(at) * WIDTH + 4;
                    rect x=(x + 3) y=(HEIGHT + 18 - height) width=(WIDTH - 6) height=(height) {}
                    text x=(x + WIDTH / 2) y=(HEIGHT + 13 - height) { (thousands(*times)) }
                    text.name x=(x + WIDTH / 2) y=(HEIGHT + 33) { (name) }
                }
            }
        }
    }
}

/// The height of a column. What occurred at all can be seen.
fn height(times: u64, most: u64) -> i32 {
    let share = u128::from(times) * 90 / u128::from(most);
    i32::try_from(share)
        .unwrap_or(HEIGHT)
        .max(i32::from(times > 0) * 2)
}

/// The fewest responses of which a plot tells more than the table of steps.
const MIN_RESPONSES: u64 = 20;

/// How long clients waited for responses.
pub(super) fn latencies(checked: &dyn AnyCheckedHistory) -> Html {
    let mut by_power: BTreeMap<u32, u64> = BTreeMap::new();
    let first = checked
        .steps(&OpId::all(checked.metadata().operation_count.min(1)).collect::<Vec<_>>())
        .pop();
    let in_time = first.is_some_and(|step| step.clock == Clock::Nanoseconds);
    let operations = OpId::all(checked.metadata().operation_count).map(|op| checked.operation(op));
    for power in operations.filter_map(|operation| operation.latency_power()) {
        *by_power.entry(power).or_default() += 1;
    }
    html! { @if in_time { (response_times(&by_power)) } }
}

/// How long responses took, by powers of two nanoseconds.
pub(super) fn response_times(by_power: &BTreeMap<u32, u64>) -> Html {
    let responses = by_power.values().sum::<u64>();
    html! {
        @if responses >= MIN_RESPONSES {
            (powers(by_power, &format!("Latency of {} (lower bounds)", count(responses, "response"))))
        }
    }
}

/// A column for each power of two nanoseconds from the first to the last that occurred.
fn powers(counts: &BTreeMap<u32, u64>, title: &str) -> Html {
    let first = counts.keys().next();
    let last = counts.keys().next_back();
    let range = first
        .zip(last)
        .map_or(0..0, |(first, last)| *first..*last + 1);
    let label = |power: u32| {
        let time = moment(Clock::Nanoseconds, 1 << power);
        let time = time.trim_start_matches("at ").to_owned();
        // Whole numbers are enough.
        match time.split_once(' ') {
            Some((number, unit)) => {
                format!("{} {unit}", number.split('.').next().unwrap_or(number))
            }
            None => time,
        }
    };
    let found: Vec<(String, u64)> = range
        .map(|power| (label(power), counts.get(&power).copied().unwrap_or(0)))
        .collect();
    columns(title, &found)
}

/// How long acknowledged values were missing somewhere, by milliseconds.
pub(super) fn delays(delays: &BTreeMap<u64, u64>) -> Html {
    let mut by_power: BTreeMap<u32, u64> = BTreeMap::new();
    for (delay, values) in delays {
        *by_power
            .entry((delay * 1_000_000).max(1).ilog2())
            .or_default() += values;
    }
    html! {
        @if !by_power.is_empty() {
            (powers(&by_power, "Replication lag of acknowledged values (lower bounds)"))
        }
    }
}
