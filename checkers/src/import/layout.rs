//! Rewrites the fields of each event by what the user has declared: roles, functions and outcomes.

use std::sync::atomic::{AtomicBool, Ordering};

use sibcheck_checkers_core::raw_json::Raw;

use super::{
    ImportError,
    columns::{Column, Fields},
    event::Function,
    outcome::Kind,
    outcome_words::{is_in_result, is_result_field},
    roles::{FieldRole, Meaning, Role, find},
};
use crate::outside::Outside;

/// All fields as a JSON object, unless there are none.
fn object_of(fields: &Fields) -> Option<String> {
    Some(format!("{{{}}}", fields.verbatim.as_deref()?.get(1..)?))
}

/// The first of the declared fields of an event that has a role.
fn declared_as<'t>(role: Role, found: &[(&FieldRole, Raw<'t>)]) -> Option<Raw<'t>> {
    let mut found = found.iter();
    found.find_map(|(field, value)| field.path_with(role).and(Some(*value)))
}

/// The type of an event; `None` for a record.
fn kind_of(given: &Fields, found: &[(&FieldRole, Raw<'_>)]) -> Option<Kind> {
    let said = declared_as(Role::Type, found).or(given.get(Column::Type))?;
    Kind::of_event(said, given)
}

/// The key of a request after its declared parts, as one JSON string.
fn whole_key(key: Option<Raw<'_>>, found: &[(&FieldRole, Raw<'_>)]) -> String {
    let parts = found
        .iter()
        .filter(|(field, _)| field.role == Role::KeyPart);
    let parts = parts.map(|(_, part)| *part).chain(key);
    let escaped = |part: Raw<'_>| part.as_name().replace('%', "%25").replace('/', "%2F");
    serde_json::json!(parts.map(escaped).collect::<Vec<_>>().join("/")).to_string()
}

/// Gives a completion the status of the first declared outcome that one of its fields has.
fn add_outcome(
    fields: &mut Fields,
    given: &Fields,
    found: &[(&FieldRole, Raw<'_>)],
    is_of_read: bool,
) {
    let status = found
        .iter()
        .find_map(|(field, value)| field.outcome()?.status(*value, is_of_read));
    let kind = kind_of(given, found);
    if let Some(status) = status.filter(|_| kind != Some(Kind::Invoke)) {
        fields.add("status", status);
        if kind.is_some() {
            fields.add("type", Raw("\"ok\""));
        }
    }
}

/// How the fields of a file are read.
#[derive(Debug, Default)]
pub(super) struct Layout {
    /// Whether events keep all their fields, for a model.
    pub(super) is_verbatim: bool,
    /// The user's roles, each with whether an event had its field.
    declared: Vec<(FieldRole, AtomicBool)>,
    /// Whether an event without a function had the field of an outcome that is declared for one.
    lacks_function: AtomicBool,
}

impl Layout {
    pub(super) fn new(is_verbatim: bool, declared: &[FieldRole]) -> Self {
        Self {
            is_verbatim,
            declared: declared
                .iter()
                .map(|field| (field.clone(), false.into()))
                .collect(),
            lacks_function: false.into(),
        }
    }

    /// A buffer for the fields of events.
    pub(super) fn fields(&self) -> Fields {
        Fields::new(self.is_verbatim || !self.declared.is_empty())
    }

    /// The column of a field at the top of an event.
    pub(super) fn column(&self, name: &str) -> Option<(Column, usize)> {
        let declared = self.declared.iter().find(|(field, _)| field.is_at(name));
        declared.map_or_else(|| Column::named(name), |(field, _)| field.role.column())
    }

    /// The fields with those that the user has named at their top, if there are such. Of several paths for one role, the
    /// first that an event has counts.
    pub(super) fn rewritten(&self, given: &Fields) -> Option<Fields> {
        self.declared.first()?;
        let text = object_of(given)?;
        let objects = [Some(Raw(&text)), given.get(Column::Value)];
        let mut fields = Fields::new(true);
        // In Porcupine's operations, the parts of the request stay within the input.
        let input = given.get(Column::Value).filter(|input| {
            input.is_object()
                && given.get(Column::Function).is_none()
                && given.spelling(Column::Value) == Some("input")
        });
        let mut request = Fields::new(true);
        let is_record = given.columns().has(Column::Start);
        let found = self.declared.iter().filter_map(|(field, is_found)| {
            let value = objects
                .into_iter()
                .chain([given
                    .get(Column::Output)
                    .filter(|_| !field.role.is_condition())])
                .flatten()
                .find_map(|object| find(object, &field.path))
                .or_else(|| {
                    let is_about_null = field.outcome()?.is_empty_result();
                    (is_record && is_about_null).then(|| "null".into())
                })?;
            is_found.store(true, Ordering::Relaxed);
            Some((field, value))
        });
        let texts: Vec<_> = found.collect();
        let mut found: Vec<_> = texts
            .iter()
            .map(|(field, text)| (*field, Raw(text)))
            .collect();
        let inner = input.map(Fields::of);
        let of_request = |role, column| {
            declared_as(role, &found).or(inner.as_ref().unwrap_or(given).get(column))
        };
        let (function, key) = (
            of_request(Role::Function, Column::Function),
            of_request(Role::Key, Column::Key),
        );
        let is_read = function.is_some_and(|name| self.is_read(name));
        found.retain(|(field, _)| self.is_for(field, function));
        add_outcome(&mut fields, given, &found, is_read);
        if self
            .declared
            .iter()
            .any(|(field, _)| field.role == Role::KeyPart)
        {
            let key = whole_key(key, &found);
            // A completion may repeat only some parts.
            let is_request = is_record || kind_of(given, &found) == Some(Kind::Invoke);
            let target = if input.is_some() {
                &mut request
            } else {
                &mut fields
            };
            target.add("key", if is_request { Raw(&key) } else { Raw::NULL });
        }
        for &(field, value) in found.iter().filter(|(field, _)| field.applies(is_read)) {
            let is_of_input = input.is_some()
                && !is_in_result(&field.path)
                && matches!(field.role, Role::Function | Role::Key | Role::Value);
            let target = if is_of_input {
                &mut request
            } else {
                &mut fields
            };
            // The result of a record comes before its value, so a part of the result has to replace that.
            let is_output = is_record && field.role == Role::Value && is_in_result(&field.path);
            let role = if is_output { Role::Output } else { field.role };
            match role.column() {
                Some((column, _)) if !target.columns().has(column) => {
                    self.add(target, role.into(), value);
                }
                None if field.needs_model() => _ = target.add_as(&field.path, None, value),
                _ => {}
            }
        }
        if let Some(input) = input {
            self.add_others(&mut request, input, is_read);
            fields.add("input", Raw(&object_of(&request)?));
        }
        let taken = fields.columns();
        self.add_others(&mut fields, Raw(&text), is_read);
        // A response leaves out a nested value that does not exist.
        let is_nested_value = |(field, _): &(FieldRole, _)| {
            matches!(field.role, Role::Value | Role::Output) && field.path.contains('.')
        };
        if self.declared.iter().any(is_nested_value)
            && !taken.has(Column::Output)
            && !fields.columns().has(Column::Value)
        {
            fields.add("value", Raw::NULL);
        }
        Some(fields)
    }

    /// The function that the user has declared a name to stand for.
    fn function(&self, name: Raw<'_>) -> Option<&str> {
        self.declared
            .iter()
            .find_map(|(field, _)| match &field.meaning {
                Some(Meaning::Function(meant))
                    if field.path == name.as_name().trim_start_matches(':') =>
                {
                    Some(&**meant)
                }
                _ => None,
            })
    }

    /// Whether a function is a read.
    fn is_read(&self, name: Raw<'_>) -> bool {
        Function::is_read(self.function(name).unwrap_or(&name.as_name()))
    }

    /// Whether a declaration applies to an event. If it is for one function, the event has to name that.
    fn is_for(&self, field: &FieldRole, function: Option<Raw<'_>>) -> bool {
        let Some(only) = field.outcome().and_then(|word| word.function.as_deref()) else {
            return true;
        };
        let Some(name) = function else {
            self.lacks_function.store(true, Ordering::Relaxed);
            return false;
        };
        name.as_name().trim_start_matches(':') == only || self.function(name) == Some(only)
    }

    /// Adds a field. A function gets the name that it stands for.
    fn add(&self, fields: &mut Fields, name: &str, value: Raw<'_>) {
        let meaning = matches!(Column::named(name), Some((Column::Function, _)))
            .then(|| self.function(value))
            .flatten()
            .map(|name| serde_json::json!(name).to_string());
        fields.add(name, meaning.as_deref().map_or(value, Raw));
    }

    /// Adds the fields of an object that have no role of the user's, nor one that another field has taken. One that says
    /// whether its operation was accepted may say more, as a token does.
    fn add_others(&self, fields: &mut Fields, object: Raw<'_>, is_read: bool) {
        let taken = fields.columns();
        for (name, value) in object.fields() {
            let column = Column::named(&name);
            let says_more = |role| role == Role::Accepted && column.is_none() && self.is_verbatim;
            let is_declared = self.declared.iter().any(|(field, _)| match &field.meaning {
                Some(Meaning::Outcome(word)) => word.explains(&name, value) && column.is_none(),
                _ => field.is_at(&name) && field.applies(is_read) && !says_more(field.role),
            });
            // An object that lacks the declared condition is none itself.
            if value.is_object()
                && matches!(column, Some((Column::Expected, _)))
                && self
                    .declared
                    .iter()
                    .any(|(field, _)| field.role == Role::Expected && field.path.contains('.'))
            {
                if !taken.has(Column::Expected) {
                    fields.add_as(&name, None, value);
                }
                continue;
            }
            // The rest of a result may have versions.
            let has_more =
                self.is_verbatim && value.is_object() && is_result_field(&name) && name != "output";
            if !is_declared && (has_more || column.is_none_or(|(column, _)| !taken.has(column))) {
                self.add(fields, &name, value);
            }
        }
    }

    /// Refuses a path that no event had, and an outcome that could not be applied.
    pub(super) fn demand_all(&self) -> Result<(), ImportError> {
        if self.lacks_function.load(Ordering::Relaxed) {
            return Err(ImportError::Fault(super::Fault {
                line: 1,
                problem: "an --outcome is for one function, but completions do not name theirs"
                    .to_owned(),
                remedy: "repeat the function in each completion",
            }));
        }
        let Some((field, _)) = self
            .declared
            .iter()
            .find(|(field, is_found)| field.meaning.is_none() && !is_found.load(Ordering::Relaxed))
        else {
            return Ok(());
        };
        Err(ImportError::Fault(super::Fault {
            line: 1,
            problem: format!("no event has the field of --field {}", Outside(field)),
            remedy: "join names and positions by dots, as in kvs.0.value or records.*.body; --explain lists the fields",
        }))
    }
}
