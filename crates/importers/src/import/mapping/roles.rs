//! The roles of fields, and those that the user gives them.

use std::{borrow::Cow, fmt, str::FromStr};

use serde_json::Value as Json;
use sibcheck_checkers::raw_json::Raw;
use strum::VariantNames;

use super::{
    columns::{Column, without_colons},
    outcome::plain,
    outcome_rules::OutcomeRule,
};

/// What a field says. `docs/reference/field-options.md` describes each.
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
pub enum Role {
    /// Whether the event is an invocation or a completion.
    Type,
    /// The client.
    Client,
    /// The name of the operation.
    #[strum(to_string = "function", serialize = "f")]
    Function,
    /// The key.
    Key,
    /// One of several fields that make up the key.
    KeyPart,
    /// The value that is written or read.
    Value,
    /// The result.
    #[strum(to_string = "output", serialize = "result")]
    Output,
    /// The value that a compare-and-set expects.
    Expected,
    /// The value that a write has replaced.
    ReplacedValue,
    /// When the operation began.
    Start,
    /// When it ended.
    End,
    /// When the event happened.
    Time,
    /// How the operation ended.
    Status,
    /// Whether a conditional operation took effect.
    Accepted,
    /// The error.
    Error,
    /// The node.
    Node,
    /// The causal context.
    Context,
    /// The version of a value.
    Version,
    /// The entity tag of a value.
    Etag,
    /// The version that a write requires.
    Condition,
    /// Whether a write requires that its key is missing.
    IfAbsent,
    /// Whether a write requires that its key exists.
    IfPresent,
    /// Whether the operation ignores its conditions.
    Force,
    /// The fencing token.
    Token,
    /// The owner of a lock.
    Owner,
    /// The amount.
    Amount,
    /// The position in a log.
    Offset,
    /// The length of a log that an append requires.
    ExpectedLength,
    /// The first position of a read.
    From,
    /// The most entries of a read.
    Limit,
    /// A field that is not used.
    Ignore,
}

impl Role {
    /// The column, unless only models have this role.
    pub(crate) fn column(self) -> Option<(Column, usize)> {
        Column::named(self.into()).filter(|_| !matches!(self, Self::From | Self::Amount))
    }

    /// Whether it is part of what a write demands, which its result cannot say.
    pub(crate) const fn is_condition(self) -> bool {
        matches!(
            self,
            Self::Expected
                | Self::Condition
                | Self::IfAbsent
                | Self::IfPresent
                | Self::ExpectedLength
        )
    }

    /// Whether it is an argument or a result, which each function may have in another place.
    const fn is_of_data(self) -> bool {
        matches!(
            self,
            Self::Value | Self::Output | Self::Expected | Self::ReplacedValue
        )
    }

    /// The role that a field has by its name, among those of all objects. `Ignore` stands for the envelope of an event.
    pub(crate) fn of_column(name: &str) -> Option<Self> {
        match Column::named(name)?.0 {
            Column::Swapped => Some(Self::Accepted),
            Column::TimedOut => Some(Self::Status),
            Column::Index | Column::Irrelevant => Some(Self::Ignore),
            column => column.name().parse().ok(),
        }
    }
}

/// A role and the path of the field that has it, such as `version=header.revision`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldRole {
    pub(crate) role: Role,
    pub(crate) path: String,
    /// The only text with which a flag is set, as in `if-absent=mode=add`.
    pub(crate) when: Option<String>,
    /// The only function for which it has the role, as in `getset:replaced-value=reply`.
    pub(crate) function: Option<String>,
    /// What some value of the field means, if that is all that is said.
    pub(crate) meaning: Option<Meaning>,
}

/// What a value means.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    /// The function that is named by the path stands for this one.
    Function(String),
    Outcome(OutcomeRule),
    /// This value of a register stands for none.
    Absent(Json),
}

impl From<OutcomeRule> for FieldRole {
    fn from(rule: OutcomeRule) -> Self {
        Self {
            meaning: Some(Meaning::Outcome(rule.clone())),
            ..Self::new(Role::Status, &rule.path)
        }
    }
}

impl FieldRole {
    /// The names of all roles.
    pub const ROLES: &[&str] = Role::VARIANTS;

    /// Gives a role to the field at a path.
    pub fn new(role: Role, path: &str) -> Self {
        Self {
            role,
            path: path.to_owned(),
            when: None,
            function: None,
            meaning: None,
        }
    }

    /// The same for one function.
    pub(crate) fn only_for(self, function: &str) -> Self {
        if let Some(rule) = self.outcome() {
            return rule.clone().only_for(function).into();
        }
        Self {
            function: Some(function.to_owned()),
            ..self
        }
    }

    /// The role that its field keeps, if it makes the name of a function a condition, as in `if-present=op=replace`.
    pub(crate) fn kept_function(&self) -> Option<Self> {
        (self.when.is_some() && Role::of_column(&self.path) == Some(Role::Function))
            .then(|| Self::new(Role::Function, &self.path))
    }

    /// Whether a field has its text, if it names one. Tables and languages spell null and flags in many ways.
    pub(crate) fn has_text(&self, field: Raw<'_>) -> Option<bool> {
        let (text, own) = (
            self.when.as_deref()?.trim_start_matches(':'),
            field.as_name(),
        );
        let own = own.trim_start_matches(':');
        let is = |word: &str| word.eq_ignore_ascii_case(text);
        Some(match field.0 {
            "null" => ["null", "nil", "none"].into_iter().any(is),
            "true" | "false" => is(own),
            _ => own == text,
        })
    }

    /// Whether it gives a role to an empty text, which a file may leave out.
    pub(crate) fn names_empty_text(&self) -> bool {
        self.when.as_deref() == Some("")
    }

    /// The function that its name stands for, if it declares one.
    pub(crate) fn meant_function(&self) -> Option<&str> {
        match &self.meaning {
            Some(Meaning::Function(meant)) => Some(meant),
            _ => None,
        }
    }

    /// The name that a function has in its file, given the declared `functions` and the alias of an operation.
    pub(crate) fn name_with_alias(functions: &[Self], alias: u8) -> Option<&str> {
        let declared = functions.get(usize::from(alias).checked_sub(1)?)?;
        Some(&declared.path)
    }

    /// Gives a role to one text of a field.
    pub(crate) fn of_text(role: Role, path: &str, text: &str) -> Self {
        Self {
            when: Some(text.to_owned()),
            ..Self::new(role, path)
        }
    }

    /// Declares a value that stands for none.
    pub(crate) fn of_absent(value: Json) -> Self {
        Self {
            meaning: Some(Meaning::Absent(value)),
            ..Self::new(Role::Value, "")
        }
    }

    /// The value that it declares to stand for none.
    pub(crate) const fn absent(&self) -> Option<&Json> {
        match &self.meaning {
            Some(Meaning::Absent(value)) => Some(value),
            _ => None,
        }
    }

    /// Reads the other name of a function, such as `put=PutObject`.
    ///
    /// # Errors
    ///
    /// When it has another form.
    pub fn of_function(text: &str) -> Result<Self, String> {
        let (meaning, name) = text
            .split_once('=')
            .ok_or("expected FUNCTION=NAME, such as put=PutObject")?;
        Ok(Self::of_name(meaning, name))
    }

    /// Declares that a name stands for a function.
    pub(crate) fn of_name(function: &str, name: &str) -> Self {
        Self {
            meaning: Some(Meaning::Function(function.to_owned())),
            ..Self::new(Role::Function, name)
        }
    }

    /// The path of the field, if that is given this role.
    pub(crate) fn path_with(&self, role: Role) -> Option<&str> {
        (self.meaning.is_none() && self.role == role).then_some(&self.path)
    }

    /// The outcome, if it declares one.
    pub(crate) const fn outcome(&self) -> Option<&OutcomeRule> {
        match &self.meaning {
            Some(Meaning::Outcome(rule)) => Some(rule),
            _ => None,
        }
    }

    /// The only function to which it applies, if it has one.
    pub(crate) fn only_function(&self) -> Option<&str> {
        let of_outcome = self.outcome().and_then(|rule| rule.function.as_deref());
        self.function.as_deref().or(of_outcome)
    }

    /// Whether it is about the field at a path.
    pub(crate) fn is_at(&self, path: &str) -> bool {
        self.meaning.is_none() && names_field(&self.path, path)
    }

    /// Whether the import has read or ignored the field at a path, or the one that contains it.
    pub(crate) fn covers(&self, path: &str) -> bool {
        let begins = |own: &str| {
            let mut names = path.split('.');
            own.split('.').all(|own| {
                let name = names.next();
                name.is_some_and(|name| own == "*" || names_field(own, name))
            })
        };
        self.meaning.is_none()
            && !self.needs_model()
            && (begins(&self.path) || self.inner_path().is_some_and(begins))
    }

    /// Its path within the input or the output of Porcupine's operations, whose members reports name by themselves.
    pub(crate) fn inner_path(&self) -> Option<&str> {
        let (outer, rest) = self.path.split_once('.')?;
        matches!(&*plain(outer), "input" | "output").then_some(rest)
    }

    /// Whether it gives a role to the field of an operation. Where a write has a value that it has found, a read may have its result.
    pub(crate) fn applies(&self, is_read: bool) -> bool {
        self.meaning.is_none()
            && !(is_read && matches!(self.role, Role::Expected | Role::ReplacedValue))
    }

    /// Whether only a built-in model reads it.
    pub(crate) fn needs_model(&self) -> bool {
        !matches!(self.role, Role::Ignore | Role::KeyPart) && self.role.column().is_none()
    }
}

impl FromStr for FieldRole {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parsed = text.split_once('=').and_then(|(role, path)| {
            let (function, role) = role
                .rsplit_once(':')
                .map_or((None, role), |(function, role)| (Some(function), role));
            let role = role.parse().ok().filter(|role: &Role| {
                function.is_none() || role.is_of_data() || *role == Role::Ignore
            })?;
            let flag = path
                .split_once('=')
                .filter(|_| matches!(role, Role::IfAbsent | Role::IfPresent | Role::Force));
            Some(Self {
                when: flag.map(|(_, text)| text.to_owned()),
                function: function.map(without_colons),
                ..Self::new(role, &without_colons(flag.map_or(path, |(path, _)| path)))
            })
        });
        parsed
            .filter(|field| !field.path.is_empty())
            .ok_or_else(|| {
                format!(
                    "expected ROLE=PATH, such as version=header.revision; the roles are {}; value, output, expected, replaced-value and ignore may follow FUNCTION:",
                    Self::ROLES.join(", ")
                )
            })
    }
}

impl fmt::Display for FieldRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(function) = self.meant_function() {
            return write!(f, "{function}={}", self.path);
        }
        if let Some(function) = &self.function {
            write!(f, "{function}:")?;
        }
        write!(f, "{}={}", self.role, self.path)?;
        self.when.iter().try_for_each(|text| write!(f, "={text}"))
    }
}

/// Other roles for some fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherRoles {
    /// The roles that confirm the present reading.
    pub assumed: Vec<FieldRole>,
    /// Those that replace it.
    pub other: Vec<FieldRole>,
    /// Whether they check something that is not checked now.
    pub is_stricter: bool,
}

/// Whether a field with this name has what a compare-and-set expects, but is no condition of another write. There it may
/// have the replaced value.
pub(crate) fn is_old_field(name: &str) -> bool {
    Role::of_column(name) == Some(Role::Expected)
        && !matches!(&*plain(name), "expected" | "expect" | "compare")
}

/// Whether the user's word is the name of a field. Reports name known fields in small letters, without separators.
pub(crate) fn names_field(word: &str, field: &str) -> bool {
    word == field || plain(field) == word && Column::named(field).is_some()
}

/// The value at a path of names and positions. A `*` stands for each item of a list, and gives a list.
pub(crate) fn find<'t>(within: Raw<'t>, path: &str) -> Option<Cow<'t, str>> {
    if let Some(rest) = path.strip_prefix("*.").filter(|_| within.is_array()) {
        let items: Option<Vec<_>> = within.items().map(|item| find(item, rest)).collect();
        return Some(format!("[{}]", items?.join(",")).into());
    }
    let member = |name: &str| {
        let field = within
            .fields()
            .find(|(own, _)| own.trim_start_matches(':') == name);
        field
            .or_else(|| within.fields().find(|(own, _)| names_field(name, own)))
            .map(|(_, value)| value)
            .or_else(|| within.items().nth(name.parse().ok()?))
    };
    member(path).map(|value| value.0.into()).or_else(|| {
        let (first, rest) = path.split_once('.')?;
        find(member(first)?, rest)
    })
}
