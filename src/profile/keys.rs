//! The keys of a profile that set options, with how each is read and written.

use std::{fmt::Display, num::NonZeroU32, str::FromStr};

use sibcheck_base::outside;
use sibcheck_campaign::WantedFaults;
use sibcheck_simulator::{
    plans::{LocalhostPorts, LogPattern, LogRule, Variables},
    workloads::collections::MAX_TXN_LENGTH,
};
use toml::de::DeValue;

use super::values::{self, MAX_OPERATIONS};
use crate::settings::{FaultChanges, Options, Profile};

/// The largest value of `max-down`.
const MAX_DOWN: NonZeroU32 = NonZeroU32::new(100).unwrap();

/// A key that sets an option.
pub(super) struct Key {
    pub(super) name: &'static str,
    pub(super) read: fn(&mut Options, &DeValue<'_>) -> Result<(), String>,
    /// Returns the option's value in TOML, if it has one.
    pub(super) write: fn(&Options) -> Option<String>,
}

impl Key {
    /// Its line in a profile with these options, if they have a value for it.
    #[cfg(feature = "command-line")]
    pub(super) fn line(&self, options: &Options) -> Option<String> {
        (self.write)(options).map(|value| format!("{} = {value}", self.name))
    }
}

/// The key `faults`. It is a list that replaces the default, or one of changes to the default.
pub(super) const FAULTS: Key = Key {
    name: "faults",
    read: |options, value| {
        let names = texts(value)?;
        let changes = FaultChanges::parse(&names)?;
        if changes == FaultChanges::default() {
            options.survives = Some(values::faults(&names)?);
        }
        options.added_faults = changes.added;
        options.declined_faults = changes.declined;
        Ok(())
    },
    write: |options| {
        let changes = options.fault_changes().names();
        match &options.survives {
            Some(WantedFaults::Named(faults)) => Some(list(values::fault_names(faults))),
            Some(WantedFaults::All | WantedFaults::Usual) => Some(quoted(&"all")),
            None if changes.is_empty() => None,
            None => Some(list(changes.iter().map(String::as_str))),
        }
    },
};

macro_rules! keys {
    ($($name:literal => $field:ident, $read:expr, $write:expr;)*) => {
        &[FAULTS, $(Key {
            name: $name,
            read: |options, value| $read(value).map(|value| options.$field = Some(value)),
            write: |options| options.$field.as_ref().map($write),
        }),*]
    };
}

/// All such keys.
pub(super) const KEYS: &[Key] = keys! {
    "nodes" => nodes, count(100), u32::to_string;
    "node-names" => node_names, parsed, quoted;
    "network" => network, parsed, quoted;
    "localhost-ports" => localhost_ports, ports, |ports| format!("{:?}", ports.as_slice());
    "only-env" => only_env, variables, |env| list(env.to_string().split_terminator(','));
    "date" => date, parsed, |start| if start.is_now { quoted(&"now") } else { quoted(&start.date) };
    "startup-timeout" => startup_timeout, duration, |time| quoted(&humantime::format_duration(*time));
    "response-timeout-ms" => response_timeout_ms, count(600_000), u32::to_string;
    "strict" => strict, boolean, bool::to_string;
    "time" => time, parsed, quoted;
    "period" => period, parsed, quoted;
    "recovery" => recovery, parsed, quoted;
    "needs-quorum" => agrees_first, boolean, bool::to_string;
    "ops" => ops, count(MAX_OPERATIONS), u32::to_string;
    "clients" => clients, count(1_000), u32::to_string;
    "keys" => keys, count(10_000), u32::to_string;
    "groups" => groups, count(1_000), u32::to_string;
    "max-txn-length" => max_txn_length, count(MAX_TXN_LENGTH), u8::to_string;
    "leave-out" => leave_out, parsed, |kinds| list(kinds.to_string().split(','));
    "claim" => claim, parsed, quoted;
    "replica-monotonic" => replica_monotonic, boolean, bool::to_string;
    "upgrade-from" => upgrade_from, text, quoted;
    "max-down" => max_down, count(MAX_DOWN), NonZeroU32::to_string;
    "replace-disks" => replace_disks, boolean, bool::to_string;
    "recovers" => recovers, boolean, bool::to_string;
    "log-never" => log_never, patterns(LogRule::Never), |patterns| pattern_list(patterns);
    "log-agree" => log_agree, patterns(LogRule::Agree), |patterns| pattern_list(patterns);
    "log-sometimes" => log_sometimes, patterns(LogRule::Sometimes), |patterns| pattern_list(patterns);
};

/// Rewrites a message on options for a user who has declared one of them in a profile. It then names the file, and
/// keys instead of the flags that were not given.
pub(crate) fn in_own_words(message: &str, profile: &Profile) -> String {
    let flags = Options {
        survives: profile.overrides.faults.clone(),
        ..profile.overrides.clone()
    };
    let tables = || profile.by_dialect.values().chain([&profile.shared]);
    let mut is_of_file = false;
    let mut pieces = message.split("--");
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let end = piece.find(|letter: char| !letter.is_ascii_lowercase() && letter != '-');
        let (name, rest) = piece.split_at(end.unwrap_or(piece.len()));
        let key = KEYS
            .iter()
            .find(|key| key.name == name && (key.write)(&flags).is_none());
        is_of_file |= key.is_some_and(|key| tables().any(|table| (key.write)(table).is_some()));
        text.extend(if key.is_some() {
            ["`", name, "`", rest]
        } else {
            ["--", name, "", rest]
        });
    }
    match &profile.file {
        Some(file) if is_of_file => format!("{}: {text}", outside::path(file)),
        _ => message.to_owned(),
    }
}

/// A reader of whole numbers from 1 to `max`.
pub(super) fn count<T: TryFrom<u32> + PartialOrd + Display>(
    max: T,
) -> impl Fn(&DeValue<'_>) -> Result<T, String> {
    move |value| {
        let number = value
            .as_integer()
            .and_then(|number| u32::from_str_radix(number.as_str(), number.radix()).ok());
        let number = number
            .filter(|number| *number > 0)
            .and_then(|number| T::try_from(number).ok());
        number
            .filter(|number| *number <= max)
            .ok_or_else(|| format!("expected an integer from 1 to {max}, without quotes"))
    }
}

fn boolean(value: &DeValue<'_>) -> Result<bool, String> {
    value
        .as_bool()
        .ok_or_else(|| "expected true or false, without quotes".to_owned())
}

/// Reads a string that is not blank.
pub(super) fn text(value: &DeValue<'_>) -> Result<String, String> {
    let text = value.as_str().ok_or("expected a string in quotes")?;
    (!text.trim().is_empty())
        .then(|| text.to_owned())
        .ok_or_else(|| "it is empty; give a value, or remove the key".to_owned())
}

/// Reads an array of strings, or a string with commas as a flag has it.
pub(super) fn texts(value: &DeValue<'_>) -> Result<Vec<String>, String> {
    match value.as_array() {
        Some(items) => items.iter().map(|item| text(item.get_ref())).collect(),
        None => Ok(text(value)?
            .split(',')
            .map(|item| item.trim().to_owned())
            .collect()),
    }
}

fn parsed<T: FromStr<Err: Display>>(value: &DeValue<'_>) -> Result<T, String> {
    let joined = texts(value)?.join(",");
    let given = if joined.is_empty() { "none" } else { &joined };
    given.parse().map_err(|error: T::Err| error.to_string())
}

pub(super) fn duration(value: &DeValue<'_>) -> Result<std::time::Duration, String> {
    values::duration(&text(value)?)
}

fn ports(value: &DeValue<'_>) -> Result<LocalhostPorts, String> {
    let Some(items) = value.as_array() else {
        return parsed(value);
    };
    let ports: Result<Vec<u16>, _> = items
        .iter()
        .map(|item| count(u16::MAX)(item.get_ref()))
        .collect();
    LocalhostPorts::try_from(ports?).map_err(|error| error.to_string())
}

fn variables(value: &DeValue<'_>) -> Result<Variables, String> {
    Ok(texts(value)?.try_into()?)
}

/// A reader of one pattern for logs, or of an array of them. A comma is part of a pattern.
fn patterns(rule: LogRule) -> impl Fn(&DeValue<'_>) -> Result<Vec<LogPattern>, String> {
    move |value| {
        let read = |value: &DeValue<'_>| LogPattern::new(rule, &text(value)?);
        match value.as_array() {
            Some(items) => items.iter().map(|item| read(item.get_ref())).collect(),
            None => Ok(vec![read(value)?]),
        }
    }
}

fn pattern_list(patterns: &[LogPattern]) -> String {
    let texts: Vec<_> = patterns
        .iter()
        .map(|pattern| quoted(&pattern.text()))
        .collect();
    format!("[{}]", texts.join(", "))
}

/// A TOML string. Its escapes are those of JSON, and one more.
pub(super) fn quoted(value: &impl Display) -> String {
    serde_json::Value::from(value.to_string())
        .to_string()
        .replace('\x7f', "\\u007f")
}

/// A TOML array of names, which is empty for `none`.
pub(crate) fn list<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let names: Vec<_> = names
        .into_iter()
        .filter(|name| *name != "none")
        .map(|name| quoted(&name))
        .collect();
    format!("[{}]", names.join(", "))
}
