//! Rewrites the fields of each event by what the user has declared: roles, functions and outcomes.
//!
//! With `--field output=result.body`, a read whose `result` has no `body` found the key absent. A field with the role
//! `ignore` need not occur in the file. An `index` that numbers the events is always ignored.

use std::{
    borrow::Cow,
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use serde_json::Value as Json;
use sibcheck_checkers::raw_json::Raw;

use super::{
    columns::Column,
    declared_event::DeclaredEvent,
    event::Function,
    fields::Fields,
    function_names::FunctionNames,
    members::{DeclaredPaths, is_data},
    micro_ops::first_verb,
    misfits::Misfits,
    outcome::{CompletionSource, EventKind, plain},
    outcome_rules::{OutcomeRule, is_in_result, is_result_field},
    roles::{FieldRole, Meaning, Role, find, names_field},
};
use crate::import::{
    LineError,
    objects::replaced::{Replacing, omission},
    syntax::number_cells::NumberCells,
};

/// All fields as a JSON object, unless there are none.
fn object_of(fields: &Fields) -> Option<String> {
    Some(format!("{{{}}}", fields.verbatim.as_deref()?.get(1..)?))
}

/// The input of one of Porcupine's operations, within which the parts of the request stay.
fn input_of(given: &Fields) -> Option<Raw<'_>> {
    given.get(Column::Value).filter(|input| {
        input.is_object()
            && given.get(Column::Function).is_none()
            && given.spelling(Column::Value) == Some("input")
    })
}

/// Whether a field with this name has the arguments of its operation, and never its result.
pub(crate) fn is_arguments(name: &str) -> bool {
    matches!(&*plain(name), "input" | "arg" | "args" | "argument")
}

/// Whether a value is declared within another field.
fn is_nested_value(field: &FieldRole) -> bool {
    matches!(field.role, Role::Value | Role::Output) && field.path.contains('.')
}

/// How the fields of a file are read.
#[derive(Debug, Default)]
pub(crate) struct Layout {
    /// Whether events keep all their fields, for a model.
    pub(crate) is_verbatim: bool,
    /// The user's roles, each with whether an event had its field.
    declared: Vec<(FieldRole, AtomicBool)>,
    /// The function that each client has last invoked, as JSON, if [`Self::needs_order`].
    invoked: Mutex<BTreeMap<String, String>>,
    names: FunctionNames,
    /// The client of events that name none, as JSON: the file that is being joined.
    pub(crate) client: Option<String>,
    misfits: Misfits,
    pub(crate) replacing: Replacing,
    pub(crate) number_cells: Arc<NumberCells>,
}

impl Layout {
    pub(crate) fn new(is_verbatim: bool, declared: &[FieldRole]) -> Self {
        // A field that has a role for some functions does not have it for the others.
        let is_narrowed = |field: &FieldRole| {
            let is_narrower = |other: &FieldRole| {
                (other.role, &other.path) == (field.role, &field.path) && other.function.is_some()
            };
            field.function.is_none() && declared.iter().any(is_narrower)
        };
        let (of_one, of_all): (Vec<_>, Vec<_>) =
            declared.iter().partition(|field| field.function.is_some());
        Self {
            is_verbatim,
            declared: of_one
                .into_iter()
                .chain(of_all.into_iter().filter(|field| !is_narrowed(field)))
                .map(|field| (field.clone(), false.into()))
                .collect(),
            names: FunctionNames::new(declared),
            ..Self::default()
        }
    }

    pub(crate) fn declared(&self) -> impl Iterator<Item = &FieldRole> {
        self.declared.iter().map(|(field, _)| field)
    }

    /// A buffer for the fields of events.
    pub(crate) fn fields(&self) -> Fields {
        Fields::new(self.is_verbatim || !self.declared.is_empty())
    }

    /// The column of a field at the top of an event.
    pub(crate) fn column(&self, name: &str) -> Option<(Column, usize)> {
        let declared = self.declared.iter().find(|(field, _)| field.is_at(name));
        declared.map_or_else(|| Column::named(name), |(field, _)| field.role.column())
    }

    /// The fields with those that the user has named at their top, if there are such. Of several paths for one role, the
    /// first that an event has counts.
    pub(crate) fn rewritten(&self, given: &Fields) -> Option<Fields> {
        self.declared.first()?;
        let text = object_of(given)?;
        let values = self.declared_values(given, Raw(&text));
        let input = input_of(given);
        let inner = input.map(Fields::of);
        let mut event = DeclaredEvent::new(given, inner.as_ref().unwrap_or(given), &values);
        let invoked = self.track_function(&event);
        let function = event.function.or(invoked.as_deref().map(Raw));
        event.function = function;
        event.is_read = function.is_some_and(|name| self.names.is_read(&name.as_name()));
        event
            .found
            .retain(|(field, _)| self.names.is_for(field, function));
        let mut fields = Fields::new(true);
        let mut request = input.map(|_| Fields::new(true));
        if let Some(name) = function {
            fields.alias = self.names.alias(name);
        }
        event.add_outcome(&mut fields);
        self.add_rest_of_result(&mut fields, &event);
        if let Some(name) = function
            && invoked.is_some()
            && input.is_none()
        {
            self.add(&mut fields, "f", name);
        }
        if self.declared().any(|field| field.role == Role::KeyPart) {
            let target = request.as_mut().unwrap_or(&mut fields);
            target.add("key", Raw(&event.whole_key()));
        }
        self.note_unknown_status(&fields, &event);
        for &(field, value) in &event.found {
            let read = event.value_read(field);
            let value = read.as_deref().map_or(value, Raw);
            let is_of_request = !event.is_of_result(field)
                && matches!(field.role, Role::Function | Role::Key | Role::Value);
            let target = if is_of_request {
                request.as_mut()
            } else {
                None
            };
            self.add_declared(target.unwrap_or(&mut fields), &event, field, value);
        }
        if let Some((input, mut request)) = input.zip(request) {
            self.add_others(&mut request, input, &event);
            fields.add("input", Raw(&object_of(&request)?));
        }
        let taken = fields.columns();
        self.add_others(&mut fields, Raw(&text), &event);
        // A response leaves out a nested value that does not exist.
        if self
            .declared()
            .any(|field| is_nested_value(field) && self.names.is_for(field, function))
            && !taken.has(Column::Output)
            && !fields.columns().has(Column::Value)
        {
            fields.add("value", Raw::NULL);
        }
        self.add_omission(&mut fields, &event);
        Some(fields)
    }

    /// Marks the completion of a write that lacks the declared field for its replaced value.
    fn add_omission(&self, fields: &mut Fields, event: &DeclaredEvent<'_>) {
        let applies = |field: &FieldRole| {
            field.role == Role::ReplacedValue && self.names.is_for(field, event.function)
        };
        if !self.is_verbatim
            && !event.is_read
            && event.kind() != Some(EventKind::Invoke)
            && !fields.columns().has(Column::Replaced)
            && self.declared().any(applies)
            && let Some(function) = event.function
        {
            fields.add(Role::ReplacedValue.into(), Raw(&omission(function)));
        }
    }

    /// Notes a declared status of a completion that means nothing. Those of records are refused when they are read.
    fn note_unknown_status(&self, fields: &Fields, event: &DeclaredEvent<'_>) {
        if event.kind() == Some(EventKind::Ok)
            && !fields.columns().has(Column::Status)
            && let Some(status) = event.declared_as(Role::Status)
        {
            self.misfits.note_status(status);
        }
    }

    /// The field of a read that has a name for values, such as `data`, if the path of a declared output begins there.
    fn container_of_output<'e>(&self, event: &DeclaredEvent<'e>) -> Option<Raw<'e>> {
        let name = event.given.spelling(Column::Value)?;
        let begins_there = |field: &FieldRole| {
            let path = field
                .path_with(Role::Output)
                .and_then(|path| path.split_once('.'));
            path.is_some_and(|(first, _)| names_field(name, first))
                && self.names.is_for(field, event.function)
        };
        let has_result = event.is_read && event.kind() != Some(EventKind::Invoke);
        let container = event.given.get(Column::Value)?;
        (has_result && self.declared().any(begins_there)).then_some(container)
    }

    /// Adds what a result says besides its declared part: that it reports an error, or that a read has found nothing.
    fn add_rest_of_result(&self, fields: &mut Fields, event: &DeclaredEvent<'_>) {
        let container = self.container_of_output(event);
        let result = event.given.get(Column::Output).or(container);
        let Some(result) = result.filter(|result| result.is_object() || result.is_array()) else {
            return;
        };
        // Only Porcupine's output is known to have outcomes beside a value, and not the user's data.
        let is_porcupine = input_of(event.given).is_some();
        // The path of an output may leave out the name of the result.
        let leads_in = |field: &FieldRole| {
            let first = field.path.split('.').next().unwrap_or_default();
            field.role == Role::Output
                && (container.is_some()
                    || result.field(first).is_some()
                    || is_porcupine && !Fields::of(result).columns().has(Column::Value))
        };
        let is_part = |field: &FieldRole| {
            is_nested_value(field)
                && (is_in_result(&field.path) || leads_in(field))
                && self.names.is_for(field, event.function)
        };
        let is_value = |field: &FieldRole| {
            is_part(field)
                || field.path_with(Role::Output).is_some()
                || field.role == Role::Value && event.is_of_result(field)
        };
        let has_value = event.found.iter().any(|(field, _)| is_value(field));
        let lacks_part = event.is_read && !has_value && self.declared().any(is_part);
        if !(lacks_part || is_porcupine && has_value) {
            return;
        }
        let members = Fields::of(result);
        // Porcupine's output may in turn have a result. In a result, a false flag may say that nothing was found.
        let has_failed = if is_porcupine {
            let inner = if lacks_part {
                members.get(Column::Output)
            } else {
                None
            };
            event.add_failure(fields, &members, CompletionSource::Record)
                || inner.is_some_and(|inner| {
                    event.add_failure(fields, &Fields::of(inner), CompletionSource::Event)
                })
        } else {
            event.add_failure(fields, &members, CompletionSource::Event)
        };
        if lacks_part && !has_failed {
            let beside = members
                .get(Column::Value)
                .filter(|value| is_porcupine && !value.is_object() && !value.is_array());
            let mut others = event.declared_as(Role::Value).into_iter().chain(beside);
            // Typed languages fill a field that has no value.
            let other = others.find(|value| !matches!(value.0, "null" | "0" | "\"\""));
            fields.add("output", other.unwrap_or(Raw::NULL));
        }
    }

    /// Whether a path that a model reads, such as that of a version, is declared as a condition too.
    fn is_also_condition(&self, field: &FieldRole) -> bool {
        let is_condition =
            |other: &FieldRole| other.role.is_condition() && other.is_at(&field.path);
        field.needs_model() && self.declared().any(is_condition)
    }

    /// The declared fields that an event has, at its top or within its value or output.
    fn declared_values<'t>(
        &self,
        given: &'t Fields,
        object: Raw<'t>,
    ) -> Vec<(&FieldRole, Cow<'t, str>)> {
        let is_record = given.columns().has(Column::Start);
        let values = self.declared.iter().filter_map(|(field, is_found)| {
            let output = given.get(Column::Output);
            let output = output.filter(|_| !field.role.is_condition());
            let within = |object: Option<Raw<'t>>| find(object?, &field.path);
            // Arguments may have the path of an output too.
            let is_of_output = field.role == Role::Output && within(output).is_some();
            let outside = within(Some(object))
                .or_else(|| within(given.get(Column::Value).filter(|_| !is_of_output)));
            let in_result = outside.is_none().then(|| within(output)).flatten();
            // A record has a declared field on both sides, where this one would be its own condition.
            if in_result.is_some() && is_record && self.is_also_condition(field) {
                is_found.store(true, Ordering::Relaxed);
                // Each side of Porcupine's operations keeps its members, unless a declared output replaces them.
                let keeps_members = input_of(given).is_some()
                    && self.declared().all(|other| other.role != Role::Output);
                if !keeps_members {
                    self.misfits.note_mixed_sides();
                }
                return None;
            }
            let by_role = || self.error(field.outcome()?, given, object);
            let value = outside.or(in_result).or_else(by_role).or_else(|| {
                let rule = field.outcome().filter(|rule| rule.is_empty_result())?;
                // Other events lack a result anyway, or have it as their value.
                let is_of_reads = |name| self.names.is_read(name);
                let is_left_out = rule.function.as_deref().is_some_and(is_of_reads)
                    && !given.columns().has(Column::Value);
                (is_record || is_left_out).then(|| "null".into())
            })?;
            if field.has_text(Raw(&value)) != Some(false) || field.names_empty_text() {
                is_found.store(true, Ordering::Relaxed);
            }
            Some((field, value))
        });
        values.collect()
    }

    /// The error that an outcome is about, if reports name it otherwise than by its path: a declared one as `error`, and one
    /// in a result within Porcupine's output by its own name.
    fn error<'t>(
        &self,
        rule: &OutcomeRule,
        given: &'t Fields,
        object: Raw<'t>,
    ) -> Option<Cow<'t, str>> {
        Column::named(&rule.path).filter(|(column, _)| *column == Column::Error)?;
        let output = given.get(Column::Output);
        let mut paths = self
            .declared()
            .filter_map(|field| field.path_with(Role::Error));
        let declared = paths.find_map(|path| find(object, path).or_else(|| find(output?, path)));
        declared.or_else(|| {
            let mut members = input_of(given).and(output)?.fields();
            let (_, result) = members.find(|(name, _)| is_result_field(name))?;
            find(result, &rule.path)
        })
    }

    /// Whether events must be read in their order, because a completion need not repeat the function that decides its roles.
    pub(crate) fn needs_order(&self) -> bool {
        self.declared().any(|field| {
            field.only_function().is_some()
                || matches!(field.role, Role::Output | Role::ReplacedValue)
        })
    }

    /// Notes the function of an invocation, and returns it for a completion that has none.
    fn track_function(&self, event: &DeclaredEvent<'_>) -> Option<String> {
        if !self.needs_order() {
            return None;
        }
        let client = event.declared_as(Role::Client);
        let client = client.or(event.given.get(Column::Client))?.as_name();
        let mut invoked = self.invoked.lock().ok()?;
        if event.kind()? == EventKind::Invoke {
            invoked.insert(client.into(), event.function?.0.to_owned());
            return None;
        }
        let pending = invoked.remove(&*client);
        if event.function.is_none() {
            pending
        } else {
            None
        }
    }

    /// Adds a declared field under the name of its role, unless another has taken that.
    fn add_declared(
        &self,
        fields: &mut Fields,
        event: &DeclaredEvent<'_>,
        field: &FieldRole,
        value: Raw<'_>,
    ) {
        if !field.applies(event.is_read) {
            return;
        }
        if let (Role::ReplacedValue, Some(name)) = (field.role, event.function) {
            self.replacing.note(name, value);
        }
        // The result of a record comes before its value, so a part of the result has to replace that.
        let is_output = event.is_record() && field.role == Role::Value && event.is_of_result(field);
        let role = if is_output { Role::Output } else { field.role };
        match role.column() {
            Some((column, _)) if !fields.columns().has(column) => {
                self.add(fields, role.into(), value);
            }
            None if field.needs_model() => _ = fields.add_as(&field.path, None, value),
            _ => {}
        }
    }

    /// The value that the user has declared to stand for none.
    pub(crate) fn absent(&self) -> Option<&Json> {
        self.declared().find_map(FieldRole::absent)
    }

    /// Whether the user has said that a compare-and-set returns the value that it has found.
    pub(crate) fn swaps_return_values(&self) -> bool {
        let fields = self
            .declared()
            .filter(|field| field.role == Role::ReplacedValue);
        let mut names = fields.filter_map(|field| field.function.as_deref());
        names.any(|name| Function::is_swap(self.names.resolve(name)))
    }

    /// Adds a field. A function gets the name that it stands for.
    fn add(&self, fields: &mut Fields, name: &str, value: Raw<'_>) {
        let meaning = matches!(Column::named(name), Some((Column::Function, _)))
            .then(|| self.names.meaning(&value.as_name()))
            .flatten()
            .map(|name| serde_json::json!(name).to_string());
        fields.add(name, meaning.as_deref().map_or(value, Raw));
    }

    /// Adds the fields of an object that have no role of the user's, nor one that another field has taken. One that says
    /// whether its operation was accepted may say more, as a token does.
    fn add_others(&self, fields: &mut Fields, object: Raw<'_>, event: &DeclaredEvent<'_>) {
        let taken = fields.columns();
        let paths = self.paths(event);
        let input = input_of(event.given);
        let is_result =
            |output| event.is_read || event.function.is_none() || first_verb(output).is_some();
        let has_own_output = event.declared_as(Role::Output).is_some_and(is_result)
            && event.kind().is_some_and(|kind| kind != EventKind::Invoke);
        for (name, value) in object.fields() {
            let column = Column::named(&name);
            let adds_meaning =
                |role| role == Role::Accepted && column.is_none() && self.is_verbatim;
            let is_declared = self.declared.iter().any(|(field, _)| match &field.meaning {
                // A model gets all fields.
                Some(Meaning::Outcome(rule)) => {
                    rule.explains(&name, value)
                        && column.is_none()
                        && !self.is_verbatim
                        && self.names.is_for(field, event.function)
                }
                // A table has its columns in all rows.
                _ if value.is_null()
                    && (column.is_none() || field.role == Role::ReplacedValue)
                    && !adds_meaning(field.role) =>
                {
                    field.is_at(&name)
                }
                _ => {
                    field.is_at(&name)
                        && field.applies(event.is_read)
                        && self.names.is_for(field, event.function)
                        && !adds_meaning(field.role)
                }
            });
            // Beside a declared output, the arguments or the empty value of a read only repeat its request.
            let is_empty = value.is_null() && matches!(column, Some((Column::Value, _)));
            if has_own_output && (is_empty || is_arguments(&name)) {
                continue;
            }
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
            // The rest of a result may have versions. A model opens it itself, unless it is Porcupine's output.
            let has_more = self.is_verbatim
                && value.is_object()
                && is_result_field(&name)
                && name != "output"
                && input.is_none();
            match column {
                _ if is_declared => {}
                // Only a model opens objects itself.
                None | Some((Column::Node, _)) if !self.is_verbatim && paths.lead_into(&name) => {
                    paths.add_other_members(fields, &name, value);
                }
                // A read has no value of its own, only arguments.
                _ if event.is_read
                    && value.is_object()
                    && ((event.kind() == Some(EventKind::Invoke)
                        || self.container_of_output(event).is_some())
                        && is_data(column)
                        || event.is_record() && is_arguments(&name) && input != Some(value))
                    && paths.lead_into(&name) =>
                {
                    paths.add_other_members(fields, &name, value);
                }
                _ if has_more || column.is_none_or(|(column, _)| !taken.has(column)) => {
                    self.add(fields, &name, value);
                }
                _ if is_data(column) && input != Some(value) => {
                    paths.add_other_members(fields, &name, value);
                }
                _ => {}
            }
        }
    }

    /// The declared paths that apply to an event.
    fn paths(&self, event: &DeclaredEvent<'_>) -> DeclaredPaths<'_> {
        let fields = self.declared();
        DeclaredPaths::of(fields.filter(|field| self.names.is_for(field, event.function)))
    }

    /// Refuses declarations that do not fit the file.
    pub(crate) fn check_declared(&self) -> Result<(), LineError> {
        let declared = self.declared.iter();
        let seen = || {
            declared
                .clone()
                .filter(|(_, is_found)| is_found.load(Ordering::Relaxed))
        };
        // A run need not have all texts of one field.
        let has_other_text = |field: &FieldRole| {
            field.when.is_some()
                && seen().any(|(other, _)| other.when.is_some() && other.path == field.path)
        };
        let unseen = declared.clone().filter(|(field, is_found)| {
            !is_found.load(Ordering::Relaxed) && !has_other_text(field)
        });
        self.misfits.check(unseen.map(|(field, _)| field))
    }
}
