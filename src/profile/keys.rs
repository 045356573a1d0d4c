//! Reads and writes the values of a profile's keys.

use std::fmt::Display;

use sibcheck_base::outside;
use toml::de::DeValue;

use crate::settings::{Form, Options, Profile, Row, values};

impl Row {
    /// Reads the value of its key into the options.
    pub(super) fn read(&self, options: &mut Options, value: &DeValue<'_>) -> Result<(), String> {
        let items = match (self.form, value.as_array()) {
            (Form::Integer, _) => {
                return (self.field.set)(options, &[integer(value)]).map_err(unquoted);
            }
            (Form::Switch | Form::Boolean, _) => {
                let is_on = value
                    .as_bool()
                    .ok_or("expected true or false, without quotes")?;
                vec![is_on.to_string()]
            }
            (Form::Command, _) => vec![command_line(value)?],
            (Form::Repeated, None) => vec![text(value)?],
            (Form::List, Some(items)) if items.iter().all(|item| item.get_ref().is_integer()) => {
                items.iter().map(|item| integer(item.get_ref())).collect()
            }
            _ => texts(value)?,
        };
        (self.field.set)(options, &items)?;
        // A profile declares what its program survives, where a flag demands faults.
        options.survives = options.faults.take().or(options.survives.take());
        Ok(())
    }

    /// Its line in a profile with these options, if they have a value for it.
    pub(super) fn line(&self, options: &Options) -> Option<String> {
        let items = self.value(options)?;
        let text = items.join(",");
        let value = match self.form {
            Form::Switch | Form::Boolean | Form::Integer => text,
            Form::Text | Form::Date | Form::Command => quoted(&text),
            Form::List | Form::OpenList | Form::SignedList => list(text.split_terminator(',')),
            Form::Repeated => format!(
                "[{}]",
                items.iter().map(quoted).collect::<Vec<_>>().join(", ")
            ),
        };
        Some(format!("{} = {value}", self.key))
    }
}

/// Rewrites a message on options for a user who has declared one of them in a profile. It then names the file, and
/// keys instead of the flags that were not given.
pub(crate) fn in_own_words(message: &str, profile: &Profile) -> String {
    let tables = || profile.by_dialect.values().chain([&profile.shared]);
    let mut is_of_file = false;
    let mut pieces = message.split("--");
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let end = piece.find(|letter: char| !letter.is_ascii_lowercase() && letter != '-');
        let (name, rest) = piece.split_at(end.unwrap_or(piece.len()));
        let key =
            Row::keys().find(|key| key.key == name && key.value(&profile.overrides).is_none());
        is_of_file |= key.is_some_and(|key| tables().any(|table| key.value(table).is_some()));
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

/// A whole number in decimal digits; empty for any other value.
fn integer(value: &DeValue<'_>) -> String {
    let number = value
        .as_integer()
        .and_then(|number| i64::from_str_radix(number.as_str(), number.radix()).ok());
    number.map_or_default(|number| number.to_string())
}

fn unquoted(error: String) -> String {
    error + ", without quotes"
}

/// Reads a whole number from 1.
pub(super) fn count(value: &DeValue<'_>) -> Result<u32, String> {
    values::count(u32::MAX)(&integer(value)).map_err(unquoted)
}

/// Reads a command line, or an array of its words.
pub(super) fn command_line(value: &DeValue<'_>) -> Result<String, String> {
    let line = if value.is_array() {
        shell_words::join(texts(value)?)
    } else {
        text(value)?
    };
    shell_words::split(&line).map_err(|error| error.to_string())?;
    Ok(line)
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

pub(super) fn duration(value: &DeValue<'_>) -> Result<std::time::Duration, String> {
    values::duration(&text(value)?)
}

/// A TOML string. Its escapes are those of JSON, and one more.
pub(super) fn quoted(value: &impl Display) -> String {
    serde_json::Value::from(value.to_string())
        .to_string()
        .replace('\x7f', "\\u007f")
}

/// A TOML array of names or numbers, which is empty for `none`.
pub(crate) fn list<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let names: Vec<_> = names
        .into_iter()
        .filter(|name| *name != "none")
        .map(|name| {
            name.parse::<u16>()
                .map_or_else(|_| quoted(&name), |number| number.to_string())
        })
        .collect();
    format!("[{}]", names.join(", "))
}

#[cfg(test)]
#[cfg(feature = "command-line")]
mod tests {
    use std::path::Path;

    use super::*;

    fn lines_of(text: &str) -> Vec<String> {
        let profiles = crate::profile::parse(text, Path::new(""), values::dialect).unwrap();
        Row::keys()
            .filter_map(|row| row.line(&profiles[0].shared))
            .collect()
    }

    #[test]
    fn each_form_of_value_is_written_so_that_it_reads_back() {
        for (typed, written) in [
            ("nodes = 0x10", "nodes = 16"),
            ("strict = false", "strict = false"),
            ("period = '1500ms'", r#"period = "1s500ms""#),
            ("date = 'now'", r#"date = "now""#),
            (
                "upgrade-from = ['./old', 'a b']",
                r#"upgrade-from = "./old 'a b'""#,
            ),
            (
                "localhost-ports = '5001, 5002'",
                "localhost-ports = [5001, 5002]",
            ),
            ("localhost-ports = []", "localhost-ports = []"),
            ("leave-out = 'none'", "leave-out = []"),
            ("only-env = 'B,A=b c'", r#"only-env = ["A=b c", "B"]"#),
            ("faults = []", "faults = []"),
            ("faults = 'all'", r#"faults = ["all"]"#),
            (
                "faults = '+pause,crash'",
                r#"faults = ["+crash", "+pause"]"#,
            ),
            ("log-never = 'a,b'", r#"log-never = ["a,b"]"#),
        ] {
            assert_eq!(lines_of(typed), [written]);
            assert_eq!(lines_of(written), [written]);
        }
    }
}
