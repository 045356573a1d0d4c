//! Reads a profile, with the place of every error.

use std::path::Path;

use sibcheck_simulator::workloads::Dialect;
use toml::{
    Spanned,
    de::{DeString, DeTable, DeValue},
};

use super::{
    PLANS_FOLDER, VERSION,
    keys::{command_line, count, duration, text, texts},
};
use crate::settings::{NamedDialect, Options, Profile, Row};

/// The most programs in a file, and the most dialects of each.
const MAX_ENTRIES: usize = 100;

/// The keys of a program that are no options.
const PROGRAM_KEYS: [&str; 8] = [
    "command",
    "library",
    "dialects",
    "dialect",
    "plans",
    "runs",
    "env",
    "call-timeout",
];

/// The further keys of the top level.
const FILE_KEYS: [&str; 3] = ["version", "seed", "program"];

/// Names that users may try, with the keys that they mean.
const SYNONYMS: [(&str, &str); 7] = [
    ("bin", "command"),
    ("adapter", "library"),
    ("environment", "env"),
    ("workload", "dialects"),
    ("node-count", "nodes"),
    ("operations", "ops"),
    ("nemesis", "faults"),
];

/// What is wrong with a profile, and where.
#[derive(Debug, thiserror::Error)]
#[error("line {line}, column {column}: {what}")]
pub(crate) struct ProfileError {
    line: usize,
    column: usize,
    what: String,
}

/// Looks a dialect up by its name, or by its path from a folder.
type LoadDialect = fn(&str, &Path) -> Result<NamedDialect, String>;

type TomlEntry<'a, 'i> = (&'a Spanned<DeString<'i>>, &'a Spanned<DeValue<'i>>);

struct Reader<'a> {
    source: &'a str,
    folder: &'a Path,
    load: LoadDialect,
}

/// Reads the programs of a profile that is in `folder`, at least one. One without a command may stand for libraries.
pub(crate) fn parse(
    source: &str,
    folder: &Path,
    load: LoadDialect,
) -> Result<Vec<Profile>, ProfileError> {
    let reader = Reader {
        source,
        folder,
        load,
    };
    let file = DeTable::parse(source).map_err(|error| {
        reader.error(
            error.span().unwrap_or_default().start,
            error.message().to_owned(),
        )
    })?;
    let file = file.get_ref();
    if let Some(version) = file.get_key_value("version") {
        reader.value(version, |value| match count(value) {
            Ok(number) if number <= VERSION => Ok(()),
            Ok(_) => Err(format!(
                "this build reads version {VERSION}; use a newer sibcheck"
            )),
            Err(_) => Err(format!("expected the number {VERSION}, without quotes")),
        })?;
    }
    let seed = file.get_key_value("seed").map(|entry| {
        reader.value(entry, |value| {
            let seed = value
                .as_integer()
                .and_then(|seed| u64::from_str_radix(seed.as_str(), seed.radix()).ok());
            seed.ok_or_else(|| "expected an integer from 0, without quotes".to_owned())
        })
    });
    let defaults = Profile {
        seed: seed.transpose()?,
        plans: Some(folder.join(PLANS_FOLDER)),
        ..Profile::default()
    };
    let shared = reader.program(file, defaults, &FILE_KEYS)?;
    let mut programs = Vec::new();
    for (name, table) in reader.tables(file, "program")? {
        let is_plain = |letter: char| letter.is_alphanumeric() || "-_".contains(letter);
        let (at, name) = (name.span().start, name.get_ref().to_string());
        if !name.starts_with(char::is_alphanumeric) || !name.chars().all(is_plain) {
            return Err(reader.error(
                at,
                "a program's name has only letters and digits, with - or _ between them".to_owned(),
            ));
        }
        let plans = shared.plans.as_ref().map(|plans| plans.join(&name));
        programs.push(
            reader.program(
                table,
                Profile {
                    name: Some(name),
                    plans,
                    command: shared
                        .command
                        .clone()
                        .filter(|_| !table.contains_key("library")),
                    libraries: Vec::new(),
                    ..shared.clone()
                },
                &[],
            )?,
        );
    }
    if programs.is_empty() {
        programs.push(shared);
    } else if !shared.libraries.is_empty() {
        programs.push(Profile {
            command: None,
            ..shared
        });
    }
    Ok(programs)
}

/// The entries of a table in the order of the file.
fn entries<'a, 'i>(table: &'a DeTable<'i>) -> Vec<TomlEntry<'a, 'i>> {
    let mut entries: Vec<_> = table.iter().collect();
    entries.sort_by_key(|(key, _)| key.span().start);
    entries
}

impl Reader<'_> {
    fn error(&self, offset: usize, what: String) -> ProfileError {
        let mut lines = self
            .source
            .get(..offset)
            .unwrap_or(self.source)
            .rsplit('\n');
        let column = lines.next().unwrap_or_default().chars().count() + 1;
        ProfileError {
            line: lines.count() + 1,
            column,
            what,
        }
    }

    fn value<T>(
        &self,
        (key, value): TomlEntry<'_, '_>,
        read: impl FnOnce(&DeValue<'_>) -> Result<T, String>,
    ) -> Result<T, ProfileError> {
        read(value.get_ref())
            .map_err(|why| self.error(value.span().start, format!("{}: {why}", key.get_ref())))
    }

    /// The tables `[KEY.NAME]` with their names.
    fn tables<'a, 'i>(
        &self,
        parent: &'a DeTable<'i>,
        key: &str,
    ) -> Result<Vec<(&'a Spanned<DeString<'i>>, &'a DeTable<'i>)>, ProfileError> {
        let table = |value: &'a Spanned<DeValue<'i>>| {
            let other = if key == "dialect" {
                "dialects = […]"
            } else {
                "command = …"
            };
            let what = || {
                format!(
                    "{key} expects up to {MAX_ENTRIES} tables, as in [{key}.NAME]; or did you mean {other}?"
                )
            };
            let table = value
                .get_ref()
                .as_table()
                .filter(|table| table.len() <= MAX_ENTRIES);
            table.ok_or_else(|| self.error(value.span().start, what()))
        };
        let named = |(name, value): TomlEntry<'a, 'i>| {
            let what = || {
                let name = name.get_ref();
                format!(
                    "{name} stands directly in [{key}]; name that table, as in [{key}.NAME], or remove its header"
                )
            };
            let table = value.get_ref().as_table();
            Ok((
                name,
                table.ok_or_else(|| self.error(name.span().start, what()))?,
            ))
        };
        let all = parent.get(key).map(table).transpose()?;
        all.into_iter().flat_map(entries).map(named).collect()
    }

    /// Adds the keys of a table to a program.
    fn program(
        &self,
        table: &DeTable<'_>,
        mut profile: Profile,
        other_keys: &[&str],
    ) -> Result<Profile, ProfileError> {
        self.options(
            table,
            &mut profile.shared,
            &[&PROGRAM_KEYS, other_keys].concat(),
        )?;
        if let Some(entry) = table.get_key_value("command") {
            let line = self.value(entry, command_line)?;
            profile.command = Some((line, self.folder.to_owned()));
        }
        if let Some(entry) = table.get_key_value("library") {
            let paths = self.value(entry, |value| match value.as_array() {
                Some(paths) if paths.len() > MAX_ENTRIES => {
                    Err(format!("the list may have {MAX_ENTRIES} entries at most"))
                }
                Some(_) => texts(value),
                None => Ok(vec![text(value)?]),
            })?;
            profile.libraries = paths.iter().map(|path| self.folder.join(path)).collect();
        }
        if let Some(entry) = table.get_key_value("call-timeout") {
            profile.call_timeout = Some(self.value(entry, duration)?);
        }
        if let Some(entry) = table.get_key_value("runs") {
            profile.runs = Some(self.value(entry, count)?.into());
        }
        if let Some(entry) = table.get_key_value("env") {
            profile.env.extend(self.value(entry, variables)?);
        }
        if let Some(entry) = table.get_key_value("plans") {
            profile.plans = Some(self.folder.join(self.value(entry, text)?));
        }
        if let Some(entry) = table.get_key_value("dialects") {
            profile.dialects = self.value(entry, |value| match texts(value)? {
                names if names.len() > MAX_ENTRIES => {
                    Err(format!("the list may have {MAX_ENTRIES} entries at most"))
                }
                names => names
                    .iter()
                    .map(|name| (self.load)(name, self.folder))
                    .collect(),
            })?;
        }
        for (key, table) in self.tables(table, "dialect")? {
            let name = key.get_ref().as_ref();
            let is_listed = profile
                .dialects
                .iter()
                .any(|listed| listed.dialect.name() == name);
            let may_be_detected = profile.dialects.is_empty() && name.parse::<Dialect>().is_ok();
            if !is_listed && !may_be_detected {
                let what = format!(
                    "there is no dialect {name:?} in dialects; add it there, or correct the name"
                );
                return Err(self.error(key.span().start, what));
            }
            self.options(
                table,
                profile.by_dialect.entry(name.to_owned()).or_default(),
                &[],
            )?;
        }
        Ok(profile)
    }

    /// Reads the options in a table, which may have `other_keys`, too.
    fn options(
        &self,
        table: &DeTable<'_>,
        options: &mut Options,
        other_keys: &[&str],
    ) -> Result<(), ProfileError> {
        for entry in entries(table) {
            let name = entry.0.get_ref().as_ref();
            if let Some(key) = Row::keys().find(|row| row.key == name) {
                self.value(entry, |value| key.read(options, value))?;
            } else if !other_keys.contains(&name) {
                let name: String = name.chars().take(60).collect();
                let what = format!("unknown key {name:?}; {}", suggestion(&name, other_keys));
                return Err(self.error(entry.0.span().start, what));
            }
        }
        Ok(())
    }
}

/// Reads a table of environment variables.
fn variables(value: &DeValue<'_>) -> Result<Vec<(String, String)>, String> {
    let table = value
        .as_table()
        .ok_or("expected a table, as in env = { NAME = \"value\" }")?;
    let variable = |(name, value): TomlEntry<'_, '_>| {
        let name = name.get_ref().to_string();
        if name.is_empty() || name.starts_with('-') || name.contains(['=', '\0']) {
            return Err(format!("{name:?} is not the name of a variable"));
        }
        match value.get_ref().as_str() {
            Some(value) if !value.contains('\0') => Ok((name, value.to_owned())),
            _ => Err(format!(
                "the value of {name} must be a string in quotes, without NUL"
            )),
        }
    };
    table.iter().map(variable).collect()
}

/// What to write instead of an unknown key.
fn suggestion(unknown: &str, other_keys: &[&str]) -> String {
    if PROGRAM_KEYS.contains(&unknown) || FILE_KEYS.contains(&unknown) {
        return "move it above this table".to_owned();
    }
    let known: Vec<&str> = other_keys
        .iter()
        .copied()
        .chain(Row::keys().map(|row| row.key))
        .collect();
    let candidates = known.iter().map(|key| (*key, *key)).chain(SYNONYMS);
    let scored = candidates.map(|(name, key)| (strsim::jaro(&unknown.to_lowercase(), name), key));
    match scored.max_by(|one, other| one.0.total_cmp(&other.0)) {
        Some((0.8.., key)) => format!("did you mean {key}?"),
        _ => format!("the keys are {}", known.join(", ")),
    }
}
