//! Times as spreadsheets format them. One cell can be ambiguous, so the notation is decided for a whole table.

use sibcheck_checkers::raw_json::Raw;

use crate::import::mapping::moment::Moment;

/// How a table writes its times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Notation {
    /// Numbers without grouping, or RFC 3339.
    Plain,
    /// Numbers with thousands separators, and this decimal mark.
    Grouped(char),
    /// Dates such as `1/5/2024 3:04:05.6 PM`, or times of day.
    Date { day_first: bool },
}

fn ungroup(cell: &str, mark: char) -> Option<String> {
    let (whole, fraction) = cell.split_once(mark).unwrap_or((cell, "0"));
    let groups: Vec<_> = whole
        .split([',', '.', ' ', '\'', '’', '_', '\u{a0}', '\u{202f}'])
        .collect();
    let is_grouped = (1..=3).contains(&groups[0].len())
        && groups[1..]
            .iter()
            .all(|group| group.len() == 3 && !whole.starts_with('0'));
    is_grouped.then(|| {
        if fraction == "0" {
            groups.concat()
        } else {
            groups.concat() + "." + fraction
        }
    })
}

fn date(cell: &str, day_first: bool) -> Option<String> {
    let cell = cell.to_uppercase();
    let mut words: Vec<_> = cell.split_whitespace().collect();
    let half = words.pop_if(|word| ["AM", "PM"].contains(word));
    let (day, time) = match words[..] {
        // The two notations differ in whether the small hours follow a midnight.
        [time]
            if day_first
                && (time.starts_with("0:")
                    || time < "04"
                    || half == Some("AM") && time.starts_with("12")) =>
        {
            ("2000-1-2", time)
        }
        [time] => ("2000-1-1", time),
        [day, time] => (day.trim_end_matches(','), time),
        _ => return None,
    };
    let parts: Option<Vec<u16>> = day
        .split(['/', '.', '-'])
        .map(|part| part.parse().ok())
        .collect();
    let (year, month, day) = match parts?[..] {
        [year @ 1970..=9999, month, day] => (year, month, day),
        [first, second, year] if day_first || day.contains('.') => (year, second, first),
        [month, day, year] => (year, month, day),
        _ => return None,
    };
    let (hour, rest) = time.split_once(':')?;
    let hour: u8 = hour.parse().ok()?;
    let hour = half.map_or(hour, |half| hour % 12 + 12 * u8::from(half == "PM"));
    let (year, seconds) = (
        if year < 100 { year + 2000 } else { year },
        if rest.contains(':') { "" } else { ":00" },
    );
    Some(format!(
        "{year}-{month:02}-{day:02} {hour:02}:{}{seconds}",
        rest.replace(',', ".")
    ))
}

impl Notation {
    /// A cell in the plain notation, unless it is that already or is no time.
    pub(crate) fn rewrite(self, cell: &str) -> Option<String> {
        match self {
            Self::Plain => None,
            Self::Grouped(mark) => ungroup(cell, mark),
            Self::Date { day_first } => date(cell, day_first),
        }
    }

    /// The notation in which all rows have times, none ending before it starts. `plain` gives a cell's JSON. `None` if two
    /// notations fit and order the times differently.
    pub(crate) fn of(
        rows: impl Iterator<Item = Vec<String>>,
        plain: impl Fn(&str) -> String,
    ) -> Option<Self> {
        let all = [
            Self::Plain,
            Self::Grouped('.'),
            Self::Grouped(','),
            Self::Date { day_first: false },
            Self::Date { day_first: true },
        ];
        let mut fitting: Vec<(Self, Vec<Moment>)> = all
            .into_iter()
            .map(|notation| (notation, Vec::new()))
            .collect();
        for row in rows {
            let read = |notation: Self| {
                let times = row.iter().map(|cell| match notation {
                    Self::Plain => Moment::of(Raw(&plain(cell))),
                    _ => Moment::of_text(&notation.rewrite(cell)?),
                });
                times
                    .collect::<Option<Vec<_>>>()
                    .filter(|times| times.is_sorted())
            };
            // A row that fits none gets an error of its own later.
            if fitting
                .iter()
                .any(|(notation, _)| read(*notation).is_some())
            {
                fitting.retain_mut(|(notation, times)| {
                    read(*notation).map(|row| times.extend(row)).is_some()
                });
            }
            if fitting.len() == 1 {
                break;
            }
        }
        let (notation, times) = fitting.first()?;
        let agrees = |(_, others): &(Self, Vec<Moment>)| {
            let mut pairs: Vec<_> = times.iter().zip(others).collect();
            pairs.sort_unstable();
            pairs.is_sorted_by_key(|(_, other)| *other)
        };
        fitting[1..].iter().all(agrees).then_some(*notation)
    }
}
