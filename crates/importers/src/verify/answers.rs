//! The answers to a question, as the flags that give them.

use std::fmt;

use serde_json::Value as Json;
use sibcheck_checkers::history::Tombstones;

use super::Options;
use crate::{
    import::{FieldRole, OtherRoles, OutcomeRule, Role},
    models::{BuiltIn, Convention},
};
use sibcheck_base::outside::Outside;

/// A flag that settles a question.
#[derive(Clone)]
pub(super) enum Flag {
    ExpectsAbsent(bool),
    Revisions(bool),
    ShowsTombstones(bool),
    Keyed(bool),
    TextCells(bool),
    Initial(Json),
    Absent(Json),
    Preloaded,
    Object(&'static str),
    Model(BuiltIn),
    Convention(Convention),
    Field(FieldRole),
    Outcome(OutcomeRule),
}

impl Flag {
    pub(super) fn field(role: Role, path: &str) -> Self {
        Self::Field(FieldRole::new(role, path))
    }
}

/// A text as one word of a shell.
pub(super) fn quoted(text: &dyn fmt::Display) -> Outside<String> {
    let text = text.to_string();
    let is_plain = |c: char| c.is_alphanumeric() || "-_.:/".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        return Outside(text);
    }
    Outside(format!("'{}'", text.replace('\'', r"'\''")))
}

impl fmt::Display for Flag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = |yes: &bool| if *yes { "yes" } else { "no" };
        match self {
            Self::ExpectsAbsent(yes) => write!(f, "--expects-absent {}", word(yes)),
            Self::Revisions(yes) => write!(f, "--revisions {}", word(yes)),
            Self::ShowsTombstones(true) => f.write_str("--tombstones shown"),
            Self::ShowsTombstones(false) => f.write_str("--tombstones hidden"),
            Self::Keyed(yes) => write!(f, "--keyed {}", word(yes)),
            Self::TextCells(yes) => write!(f, "--text-cells {}", word(yes)),
            Self::Initial(value) => write!(f, "--initial {}", quoted(value)),
            Self::Absent(value) => write!(f, "--absent {}", quoted(value)),
            Self::Preloaded => f.write_str("--preloaded"),
            Self::Object(name) => write!(f, "--object {name}"),
            Self::Model(model) => write!(f, "--model {model}"),
            Self::Convention(convention) => write!(f, "--convention {convention}"),
            Self::Outcome(rule) => write!(f, "--outcome {}", quoted(rule)),
            Self::Field(field) => {
                let text = field.to_string();
                let (role, path) = text.split_once('=').unwrap_or_default();
                write!(f, "--field {}={}", quoted(&role), quoted(&path))
            }
        }
    }
}

/// Flags as they are typed.
pub(super) fn typed(flags: &[Flag]) -> String {
    let words: Vec<_> = flags.iter().map(Flag::to_string).collect();
    words.join(" ")
}

impl Options<'_> {
    /// The same options with further flags.
    pub(super) fn with(&self, flags: &[Flag]) -> Self {
        let mut all = self.clone();
        for flag in flags.iter().cloned() {
            match flag {
                Flag::ExpectsAbsent(yes) => all.import.expects_absent = Some(yes),
                Flag::Revisions(yes) => all.import.revisions = Some(yes),
                Flag::ShowsTombstones(yes) => {
                    let tombstones = if yes {
                        Tombstones::Visible
                    } else {
                        Tombstones::Hidden
                    };
                    all.import.tombstones = Some(tombstones);
                }
                Flag::Keyed(yes) => all.import.keyed = Some(yes),
                Flag::TextCells(yes) => all.text_cells = Some(yes),
                Flag::Initial(value) => all.import.initial = Some(value),
                Flag::Absent(value) => all.absent = Some(value),
                Flag::Preloaded => all.preloaded = true,
                Flag::Object(name) => all.import.object = name.parse().ok(),
                Flag::Model(model) => all.model = Some(model),
                Flag::Convention(convention) => all.conventions.push(convention),
                Flag::Field(field) => all.fields.push(field),
                Flag::Outcome(rule) => all.outcomes.push(rule),
            }
        }
        all
    }
}

/// The answer that was assumed, and another that the file allows.
pub(super) struct Alternatives {
    pub(super) assumed: Vec<Flag>,
    pub(super) other: Vec<Flag>,
}

impl Alternatives {
    pub(super) fn new(assumed: Flag, other: Flag) -> Self {
        Self {
            assumed: vec![assumed],
            other: vec![other],
        }
    }

    /// An unused field is either irrelevant, or has a role.
    pub(super) fn of_field(role: Role, path: &str) -> Self {
        Self::new(Flag::field(Role::Ignore, path), Flag::field(role, path))
    }
}

impl From<&OtherRoles> for Alternatives {
    fn from(roles: &OtherRoles) -> Self {
        let flag = |field: &FieldRole| match (field.outcome(), field.absent()) {
            (Some(rule), _) => Flag::Outcome(rule.clone()),
            (_, Some(value)) => Flag::Absent(value.clone()),
            _ => Flag::Field(field.clone()),
        };
        Self {
            assumed: roles.assumed.iter().map(flag).collect(),
            other: roles.other.iter().map(flag).collect(),
        }
    }
}
