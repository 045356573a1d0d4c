//! The roles of fields, and those that the user gives them.

use std::{
    fmt,
    str::FromStr,
    sync::atomic::{AtomicBool, Ordering},
};

use sibcheck_checkers_core::raw_json::Raw;
use strum::VariantNames;

use super::{
    ImportError,
    columns::{Column, Fields},
};
use crate::outside::Outside;

/// What a field says. `docs/reference/foreign-formats.md` describes each.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    strum::Display,
    strum::IntoStaticStr,
    strum::EnumString,
    VariantNames,
)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Role {
    Type,
    Client,
    #[strum(to_string = "function", serialize = "f")]
    Function,
    Key,
    Value,
    #[strum(to_string = "output", serialize = "result")]
    Output,
    Expected,
    Start,
    End,
    Time,
    Status,
    Accepted,
    Error,
    Node,
    Version,
    Etag,
    Condition,
    IfAbsent,
    Token,
    Owner,
    Amount,
    Offset,
    ExpectedLength,
    From,
    Ignore,
}

impl Role {
    /// The column, unless only models have this role.
    fn column(self) -> Option<(Column, usize)> {
        Column::named(self.into()).filter(|_| self != Self::From)
    }

    /// The role that a field has by its name, among those of all objects. `Ignore` stands for the envelope of an event.
    pub(crate) fn of_column(name: &str) -> Option<Self> {
        match Column::named(name)?.0 {
            Column::Swapped => Some(Self::Accepted),
            Column::TimedOut => Some(Self::Status),
            Column::Irrelevant => Some(Self::Ignore),
            column => column.name().parse().ok(),
        }
    }
}

/// A role and the path of the field that has it, such as `version=header.revision`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldRole {
    pub(crate) role: Role,
    pub(crate) path: String,
}

impl FieldRole {
    /// The names of all roles.
    pub const ROLES: &[&str] = Role::VARIANTS;

    /// Whether only a built-in model reads it.
    pub fn needs_model(&self) -> bool {
        self.role != Role::Ignore && self.role.column().is_none()
    }
}

impl FromStr for FieldRole {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parsed = text.split_once('=').and_then(|(role, path)| {
            Some(Self {
                role: role.parse().ok()?,
                path: path.trim_start_matches(':').to_owned(),
            })
        });
        parsed
            .filter(|field| !field.path.is_empty())
            .ok_or_else(|| {
                format!(
                    "expected ROLE=PATH, such as version=header.revision; the roles are {}",
                    Self::ROLES.join(", ")
                )
            })
    }
}

impl fmt::Display for FieldRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.role, self.path)
    }
}

/// The value at a path of names and positions.
fn find<'t>(within: Raw<'t>, path: &str) -> Option<Raw<'t>> {
    let member = |name: &str| {
        let field = within
            .fields()
            .find(|(own, _)| own.trim_start_matches(':') == name);
        field
            .map(|(_, value)| value)
            .or_else(|| within.items().nth(name.parse().ok()?))
    };
    member(path).or_else(|| {
        let (first, rest) = path.split_once('.')?;
        find(member(first)?, rest)
    })
}

/// How the fields of a file are read.
#[derive(Debug, Default)]
pub(super) struct Layout {
    /// Whether events keep all their fields, for a model.
    pub(super) is_verbatim: bool,
    /// The user's roles, each with whether an event had its field.
    declared: Vec<(FieldRole, AtomicBool)>,
}

impl Layout {
    pub(super) fn new(is_verbatim: bool, declared: &[FieldRole]) -> Self {
        Self {
            is_verbatim,
            declared: declared
                .iter()
                .map(|field| (field.clone(), false.into()))
                .collect(),
        }
    }

    /// A buffer for the fields of events.
    pub(super) fn fields(&self) -> Fields {
        Fields::new(self.is_verbatim || !self.declared.is_empty())
    }

    /// The column of a field at the top of an event.
    pub(super) fn column(&self, name: &str) -> Option<(Column, usize)> {
        let declared = self.declared.iter().find(|(field, _)| field.path == name);
        declared.map_or_else(|| Column::named(name), |(field, _)| field.role.column())
    }

    /// The fields with those that the user has named at their top, if there are such. Of several paths for one role, the
    /// first that an event has counts.
    pub(super) fn rewritten(&self, given: &Fields) -> Option<Fields> {
        self.declared.first()?;
        let text = format!("{{{}}}", given.verbatim.as_deref()?.get(1..)?);
        let objects = [
            Some(Raw(&text)),
            given.get(Column::Value),
            given.get(Column::Output),
        ];
        let mut fields = Fields::new(true);
        for (field, is_found) in &self.declared {
            let Some(value) = objects
                .into_iter()
                .flatten()
                .find_map(|object| find(object, &field.path))
            else {
                continue;
            };
            is_found.store(true, Ordering::Relaxed);
            match field.role.column() {
                Some((column, _)) if !fields.columns().has(column) => {
                    _ = fields.add(field.role.into(), value);
                }
                None if field.role != Role::Ignore => _ = fields.add_as(&field.path, None, value),
                _ => {}
            }
        }
        let taken = fields.columns();
        for (name, value) in Raw(&text).fields() {
            let is_declared = self.declared.iter().any(|(field, _)| field.path == name);
            if !is_declared && Column::named(&name).is_none_or(|(column, _)| !taken.has(column)) {
                fields.add(&name, value);
            }
        }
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

    /// Refuses a path that no event had.
    pub(super) fn demand_all(&self) -> Result<(), ImportError> {
        let Some((field, _)) = self
            .declared
            .iter()
            .find(|(_, is_found)| !is_found.load(Ordering::Relaxed))
        else {
            return Ok(());
        };
        Err(ImportError::Fault(super::Fault {
            line: 1,
            problem: format!("no event has the field of --field {}", Outside(field)),
            remedy: "join names and positions by dots, as in kvs.0.value; --explain lists the fields",
        }))
    }
}
