//! The text forms of option values, which flags and profiles share.

use std::{
    fmt,
    path::{Path, PathBuf},
    str::FromStr,
    time::Duration,
};

use sibcheck_base::{files, outside::Outside, sorting::Order, time::nanos};
use sibcheck_campaign::WantedFaults;
use sibcheck_driver::driver::PERIODS;
use sibcheck_simulator::{
    durations,
    plans::{Date, LocalhostPorts, LogPattern, LogRule, Time, Variables},
    simulation::{FaultName, Nanos},
    workloads::Dialect,
};

use super::{FaultChanges, NamedDialect, Period, StartDate, TimeMode};

/// The most operations in a run.
pub(crate) const MAX_OPERATIONS: u32 = 100_000;

/// The name for choosing the kind of time automatically.
const AUTO: &str = "auto";

impl fmt::Display for TimeMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.map_or(AUTO, Time::name))
    }
}

impl fmt::Display for StartDate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_now {
            f.write_str("now")
        } else {
            self.date.fmt(f)
        }
    }
}

impl FromStr for StartDate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_now = text == "now";
        let date = if is_now {
            Ok(Date::now())
        } else {
            text.parse()
        };
        date.map(|date| Self { date, is_now })
            .map_err(|error| format!("{error}, or now"))
    }
}

impl FromStr for TimeMode {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, Self::Err> {
        if given == AUTO {
            return Ok(Self(None));
        }
        let known =
            |_| format!("there is no time mode {given:?}; use auto, lockstep, virtual or real");
        given.parse().map(|time| Self(Some(time))).map_err(known)
    }
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(period) => f.write_str(&time(&period)),
            None => f.write_str("none"),
        }
    }
}

impl FromStr for Period {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, Self::Err> {
        (given != "none")
            .then(|| period(given))
            .transpose()
            .map(Self)
    }
}

/// The items of a value as a flag has them.
pub(crate) fn joined(items: &[String]) -> String {
    if items.is_empty() {
        "none".to_owned()
    } else {
        items.join(",")
    }
}

/// Parses a value by its type.
pub(crate) fn parsed<T: FromStr<Err: fmt::Display>>(given: &str) -> Result<T, String> {
    given.parse().map_err(|error: T::Err| error.to_string())
}

/// A parser of whole numbers from 1 to `max`.
pub(crate) fn count<T: TryFrom<u32> + PartialOrd + fmt::Display>(
    max: T,
) -> impl Fn(&str) -> Result<T, String> {
    move |given| {
        let number = given.parse::<u32>().ok().filter(|number| *number > 0);
        let number = number.and_then(|number| T::try_from(number).ok());
        number
            .filter(|number| *number <= max)
            .ok_or_else(|| format!("expected an integer from 1 to {max}"))
    }
}

/// Parses ports, of which a profile may have none.
pub(crate) fn ports(items: &[String]) -> Result<LocalhostPorts, String> {
    if items.is_empty() {
        Ok(LocalhostPorts::default())
    } else {
        parsed(&items.join(","))
    }
}

/// Parses the variables of `--env`, which may be empty.
pub(crate) fn variables(items: &[String]) -> Result<Variables, String> {
    let mut items = items.to_vec();
    items.retain(|item| !item.is_empty());
    Ok(items.try_into()?)
}

/// Parses the paths of `--writable`.
pub(crate) fn paths(items: &[String]) -> Result<Vec<PathBuf>, String> {
    if items.iter().any(String::is_empty) {
        return Err("expected a file or a folder".to_owned());
    }
    Ok(items.iter().map(PathBuf::from).collect())
}

/// Paths as flags and profiles have them.
pub(crate) fn path_texts(paths: &[PathBuf]) -> Vec<String> {
    paths
        .iter()
        .map(|path| path.to_string_lossy().into_owned())
        .collect()
}

/// Parses the patterns of a rule for logs.
pub(crate) fn patterns(rule: LogRule, items: &[String]) -> Result<Vec<LogPattern>, String> {
    items
        .iter()
        .map(|text| LogPattern::new(rule, text))
        .collect()
}

/// A time as one word.
pub(crate) fn time<T: Copy + Into<Duration>>(time: &T) -> String {
    durations::format((*time).into())
}

/// Parses the time between two actions of nodes.
pub(crate) fn period(given: &str) -> Result<Nanos, String> {
    time_within(given, PERIODS, "1ms to 30s")
}

/// Parses the length of a part of a run.
pub(crate) fn span(given: &str) -> Result<Nanos, String> {
    time_within(
        given,
        [10, 1_200_000].map(Nanos::from_millis),
        "10ms to 20m",
    )
}

/// Parses the time for which healed nodes are awaited.
pub(crate) fn wait(given: &str) -> Result<Nanos, String> {
    time_within(
        given,
        [1_000, 86_400_000].map(Nanos::from_millis),
        "1s to 24h",
    )
}

fn time_within(given: &str, [min, max]: [Nanos; 2], range: &str) -> Result<Nanos, String> {
    let time = Nanos(nanos(duration(given)?));
    (min..=max)
        .contains(&time)
        .then_some(time)
        .ok_or_else(|| format!("it must be from {range}"))
}

/// Parses a time with its unit, which Maelstrom's options leave out.
pub(crate) fn duration(given: &str) -> Result<Duration, String> {
    durations::parse(given).map_err(|error| error.to_string())
}

/// Parses names of faults, `all` or `none`.
pub(crate) fn faults(names: &[String]) -> Result<WantedFaults, String> {
    let fault = |name: &String| {
        FaultName::ALL
            .into_iter()
            .find(|fault| fault.name() == name)
            .ok_or_else(|| match name.as_str() {
                "all" | "none" => {
                    format!("--faults {name} cannot be combined with other kinds of fault")
                }
                _ => format!(
                    "there is no fault {name:?}; the kinds are {}, all and none",
                    fault_names(&FaultName::ALL).join(", ")
                ),
            })
    };
    Ok(match names {
        [all] if all == "all" => WantedFaults::All,
        [none] if none == "none" => WantedFaults::Named(Vec::new()),
        _ => WantedFaults::Named(names.iter().map(fault).collect::<Result<_, _>>()?),
    })
}

impl FaultChanges {
    /// Parses names of faults if the first has a sign; otherwise there are no changes. A name without a sign has that of the
    /// name before it, as in `+pause,crash,-power-loss`.
    pub(crate) fn parse(names: &[String]) -> Result<Self, String> {
        let has_sign = |name: &String| name.starts_with(['+', '-']);
        let mut changes = Self::default();
        if !names.first().is_some_and(has_sign) {
            return match names.iter().find(|name| has_sign(name)) {
                Some(name) => Err(format!(
                    "--faults: {name:?} changes the default, but the list replaces it; put a + or - before its first name, or drop the sign"
                )),
                None => Ok(changes),
            };
        }
        let mut adds = false;
        for name in names {
            if has_sign(name) {
                adds = name.starts_with('+');
            }
            let name = name.strip_prefix(['+', '-']).unwrap_or(name);
            let wanted = match faults(&[name.to_owned()])? {
                WantedFaults::Named(wanted) if !wanted.is_empty() => wanted,
                _ => {
                    return Err(
                        "--faults: all and none cannot be added or declined; drop the sign"
                            .to_owned(),
                    );
                }
            };
            let list = if adds {
                &mut changes.added
            } else {
                &mut changes.declined
            };
            list.extend(wanted);
            list.order();
            list.dedup();
        }
        match changes
            .added
            .iter()
            .find(|fault| changes.declined.contains(fault))
        {
            Some(fault) => Err(format!(
                "--faults: {} is both added and declined; drop one of the two",
                fault.name()
            )),
            None => Ok(changes),
        }
    }
}

/// The names that [`faults`] reads as these faults.
pub(crate) fn fault_names(faults: &[FaultName]) -> Vec<&'static str> {
    let mut names: Vec<_> = faults.iter().map(|fault| fault.name()).collect();
    names.extend(names.is_empty().then_some("none"));
    names
}

/// Whether a dialect is given as a file rather than by name.
pub(crate) fn is_dialect_file(given: &str) -> bool {
    Path::new(given).extension().is_some() || Path::new(given).components().count() > 1
}

/// Looks a dialect up by name, or reads it from a file whose path starts in `folder`.
pub(crate) fn dialect(given: &str, folder: &Path) -> Result<NamedDialect, String> {
    if !is_dialect_file(given) {
        return given
            .parse::<Dialect>()
            .map(NamedDialect::from)
            .map_err(|error| error.to_string());
    }
    let path = folder.join(given);
    let name = path.to_string_lossy().into_owned();
    let text = crate::text_file::read_text(&path, files::FileKind::Dialect)
        .map_err(|error| format!("failed to read {}: {error}", Outside(&name)))?;
    let dialect =
        Dialect::from_toml(&text).map_err(|error| format!("{}: {error}", Outside(&name)))?;
    Ok(NamedDialect { dialect, name })
}

impl FromStr for NamedDialect {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, String> {
        dialect(given, Path::new(""))
    }
}
