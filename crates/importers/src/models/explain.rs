//! Describes how a file was read: the role of each field, and one operation of each kind.

use std::{collections::BTreeSet, fmt::Display};

use sibcheck_checkers::{
    display,
    history::Operation,
    raw_json::Raw,
    sequential::{Exchange, SequentialHistory},
};

use super::{
    Options,
    event::{CanonicalValue, ModelEvent, REQUEST, RESPONSE},
    schema::{Path, Schema},
};
use crate::import::{FieldRole, Remark, mapping::roles::Role};
use sibcheck_base::{outside::Outside, sorting::Gather as _};

/// The most fields, and the most operations, that are described.
const MAX_LISTED: usize = 60;

fn field(path: &str, role: impl Display) -> Remark {
    Remark::new("field", "field", format!("{}: {role}", Outside(path)))
}

fn declared(fields: &[FieldRole]) -> impl Iterator<Item = Remark> {
    fields
        .iter()
        .map(|given| field(&given.path, format_args!("{}, as given", given.role)))
}

/// Whether the import has added a name for models, since the file has another one among `all`.
fn is_added<'a>(name: &str, mut all: impl Iterator<Item = &'a str>) -> bool {
    matches!(name, "f" | "process" | "key")
        && all.any(|other| other != name && Role::of_column(other) == Role::of_column(name))
}

/// The roles of the fields of a file that no built-in model has read, given the list of those that were not used.
pub(crate) fn explain_fields(
    history: &SequentialHistory,
    fields: &[FieldRole],
    unused: &[&str],
) -> Vec<Remark> {
    let events = history.operations.iter().flat_map(|operation| {
        operation
            .action
            .response
            .iter()
            .chain([&operation.action.request])
    });
    let names: BTreeSet<_> = events
        .flat_map(|event| Raw(event).fields().map(|(name, _)| name))
        .gather();
    let roles = names
        .iter()
        .take(MAX_LISTED)
        .filter(|name| !is_added(name, names.iter().map(|name| &**name)))
        .map(|name| match Role::of_column(name) {
            _ if unused.contains(&&**name) => field(name, "not used"),
            Some(role) => field(name, role),
            None => field(name, "used under this name"),
        });
    declared(fields).chain(roles).collect()
}

/// The first operation with each function and ending.
#[derive(Default)]
pub(super) struct Examples {
    kinds: BTreeSet<(CanonicalValue, &'static str)>,
    remarks: Vec<Remark>,
}

impl Examples {
    /// Adds an operation that its model has read.
    pub(super) fn add(&mut self, operation: &Operation<Exchange>, event: &ModelEvent<'_>) {
        let ending = event.ending.get().name();
        if self.kinds.len() >= MAX_LISTED || !self.kinds.insert((event.function(), ending)) {
            return;
        }
        let [request, response] = [REQUEST, RESPONSE].map(|side| {
            let parts = event.fields(side).filter_map(|(path, value)| {
                let role = path
                    .role
                    .filter(|role| *role != Role::Function && path.is_read[side].get())?;
                (event.peek(side, role)?.0.text == path.text)
                    .then(|| format!(", {role} {}", display::value(&value.to_json())))
            });
            parts.collect::<String>()
        });
        let line = operation.action.line.unwrap_or(0);
        self.remarks.push(Remark::new(
            "operation",
            "read as",
            format!(
                "line {line}: {}{request} → {ending}{response}",
                event.function()
            ),
        ));
    }

    pub(super) fn remarks(self, schema: &Schema<'_>, options: &Options) -> Vec<Remark> {
        let describe = |path: &Path| match path.role {
            _ if options.fields.iter().any(|given| given.path == path.text) => None,
            _ if !path.is_used() && (path.is_unused(REQUEST) || path.is_unused(RESPONSE)) => {
                Some(field(&path.text, "not used"))
            }
            _ if is_added(
                &path.text,
                schema.paths.iter().map(|path| path.text.as_str()),
            ) =>
            {
                None
            }
            role => Some(field(&path.text, role?)),
        };
        declared(&options.fields)
            .chain(schema.paths.iter().filter_map(describe).take(MAX_LISTED))
            .chain(self.remarks)
            .collect()
    }
}
