//! Suggests a filter for a file whose layout was not understood. No verdict depends on it: the user sees and corrects it.

use std::fmt;

use sibcheck_checkers::raw_json::Raw;

use super::{
    columns::Column,
    event::{EventKind, Function},
    mapped::excerpt,
    moment::Moment,
};
use crate::import::{
    FieldRole,
    syntax::{values::ValueReader, wrapped},
};
use sibcheck_base::outside::Outside;

/// The most fields that are named as left out.
const MAX_LEFT_OUT: usize = 30;
/// The filter for lines of words.
const OF_WORDS: &str =
    r#"[splits("[ \t]+")] | {client: .[0], type: .[1], f: .[2], key: .[3], value: .[4]}"#;

/// What the first record of a file has and lacks.
pub(crate) struct Advice {
    record: Outside<String>,
    /// The parts of an operation that it does not have under a known name.
    missing: Vec<String>,
    /// The paths of the fields that are named as a start, but hold no time.
    not_times: Vec<String>,
    /// The paths of its fields that the filter does not use.
    left_out: Vec<String>,
    pub(crate) filter: String,
}

/// The indented lines about the record.
impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "  first record: {}", self.record)?;
        for (label, names) in [
            ("not under a known name", &self.missing),
            ("not a time", &self.not_times),
            ("not in the filter below", &self.left_out),
        ] {
            if !names.is_empty() {
                writeln!(f, "  {label}: {}", Outside(names.join(", ")))?;
            }
        }
        Ok(())
    }
}

/// A field of the record, or of an object in it.
struct Field<'t> {
    path: String,
    column: Option<Column>,
    value: Raw<'t>,
}

impl Field<'_> {
    /// Whether it is named as a start, but holds something else, such as the first key of a range.
    fn is_false_start(&self) -> bool {
        self.column == Some(Column::Start) && Moment::of(self.value).is_none()
    }
}

/// The path of a member, in the syntax of jq.
fn path_of(name: &str) -> String {
    let is_plain = name.starts_with(|c: char| !c.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if is_plain {
        format!(".{name}")
    } else {
        format!(".{}", serde_json::json!(name))
    }
}

fn fields_of<'t>(object: Raw<'t>, outer: &str, declared: &[FieldRole]) -> Vec<Field<'t>> {
    let mut all = Vec::new();
    for (name, value) in object.fields() {
        let path = format!("{outer}{}", path_of(&name));
        if value.is_object() && outer.is_empty() {
            all.extend(fields_of(value, &path, declared));
            continue;
        }
        let role = declared.iter().find(|field| field.is_at(&path[1..]));
        let column = role.map_or_else(|| Column::named(&name), |field| field.role.column());
        all.push(Field {
            path,
            column: column.map(|(column, _)| column),
            value,
        });
    }
    all
}

impl Advice {
    /// The advice for a file that begins with this text.
    pub(crate) fn of(beginning: &[u8], declared: &[FieldRole]) -> Option<Self> {
        let text = beginning.trim_ascii_start();
        let (prefix, text) = match (wrapped::longest_list(text), text) {
            (Some((name, list)), _) => (format!("{}[] | ", path_of(&name)), &list[1..]),
            (_, [b'[', rest @ ..]) if rest.trim_ascii_start().starts_with(b"{") => {
                (".[] | ".to_owned(), rest)
            }
            _ => (String::new(), text),
        };
        let first = ValueReader::new(Box::new(text)).ok()?.next().ok()??.json;
        let mut advice = Self {
            record: excerpt(&first),
            missing: Vec::new(),
            not_times: Vec::new(),
            left_out: Vec::new(),
            filter: OF_WORDS.to_owned(),
        };
        if !Raw(&first).is_string() {
            let members = advice.members(&fields_of(Raw(&first), "", declared));
            advice.filter = format!("{prefix}{{{}}}", members.join(", "));
        }
        Some(advice)
    }

    /// The members of the filter's output. Notes those that are missing.
    fn members(&mut self, fields: &[Field<'_>]) -> Vec<String> {
        use Column::{
            Client, End, Error, Expected, Key, New, Output, Start, Status, Time, Type, Value,
        };
        let named = |column| {
            fields
                .iter()
                .filter(move |field| field.column == Some(column) && !field.is_false_start())
        };
        let kind = fields
            .iter()
            .find(|field| EventKind::of_event(field.value) == Some(EventKind::Invoke));
        let function = fields
            .iter()
            .find(|field| Function::named(&field.value.as_name()).is_some());
        let times: &[Column] = if kind.is_some() {
            &[Type, Time]
        } else if named(Type).any(|field| EventKind::of(field.value).is_some()) {
            &[Type, Start, End]
        } else {
            &[Start, End]
        };
        let columns = [
            Client,
            Column::Function,
            Key,
            Value,
            Output,
            Expected,
            New,
            Status,
            Error,
        ];

        self.left_out = fields
            .iter()
            .take(MAX_LEFT_OUT)
            .map(|field| field.path.clone())
            .collect();
        let mut members = Vec::new();
        for &column in columns.iter().chain(times) {
            let mut paths: Vec<_> = named(column).map(|field| field.path.as_str()).collect();
            if paths.is_empty() {
                let by_value = match column {
                    Column::Function => function,
                    Type => kind,
                    Client | Key | Value | Start | End => None,
                    _ => continue,
                };
                let false_starts = fields.iter().filter(|field| field.is_false_start());
                if column == Start && false_starts.clone().next().is_some() {
                    self.not_times = false_starts.map(|field| field.path.clone()).collect();
                } else {
                    self.missing.push(column.name().to_owned());
                }
                paths.push(by_value.map_or(".FIELD", |field| &field.path));
            }
            self.left_out.retain(|path| !paths.contains(&path.as_str()));
            let is_numbered = column == Column::Function
                && named(column).any(|field| field.value.as_u64().is_some());
            let source = match paths[..] {
                [path, ..] if is_numbered => format!(r#"["read", "write", "append"][{path}]"#),
                [path] => path.to_owned(),
                _ => format!("({})", paths.join(" // ")),
            };
            members.push(format!("{}: {source}", column.name()));
        }
        members
    }
}
