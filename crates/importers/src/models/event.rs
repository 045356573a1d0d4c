//! An operation as built-in models read it: its fields by their roles, and how it has ended.

use std::{
    borrow::Cow,
    cell::{Cell, LazyCell, RefCell},
    fmt,
};

use compact_str::{CompactString, ToCompactString};
use sibcheck_checkers::{
    display,
    ending::{Ending, Rejection},
    history::TimeNs,
    raw_json::Raw,
};

use super::{
    Convention, Options,
    schema::{Field, Path, Schema},
};
use crate::import::{
    FieldRole, OutcomeRule, is_result_field,
    mapping::{
        event::Function,
        outcome::plain,
        outcome_rules::DECLARED_SUCCESS,
        roles::{Role, find},
    },
};

/// A value as canonical JSON.
pub(super) type CanonicalValue = CompactString;

pub(super) const NULL: CanonicalValue = CanonicalValue::const_new("null");

/// The sides of an operation.
pub(super) const REQUEST: usize = 0;
pub(super) const RESPONSE: usize = 1;

pub(super) fn value(raw: Raw<'_>) -> CanonicalValue {
    if raw.as_i64().is_some() || raw.is_null() || raw.is_string() && !raw.0.contains('\\') {
        return raw.0.into();
    }
    raw.to_json_with(true).to_compact_string()
}

pub(super) fn integer(raw: Raw<'_>) -> Result<i128, String> {
    value(raw).trim_matches('"').parse().map_err(|_| {
        format!(
            "expected an integer, found {}",
            display::value(&raw.to_json())
        )
    })
}

/// A version or a token.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum VersionToken {
    Number(u64),
    Tag(CanonicalValue),
}

impl VersionToken {
    /// `4`, `4.0` and `"4"` are one number. A tag is the same with and without the quotes of HTTP.
    pub(super) fn of(raw: Raw<'_>) -> Self {
        if let Some(number) = raw.as_u64() {
            return Self::Number(number);
        }
        let value = value(raw);
        let text = Raw(&value).as_name();
        let text = text.strip_prefix("W/\"").unwrap_or(&text).trim_matches('"');
        text.parse()
            .map_or_else(|_| Self::Tag(text.into()), Self::Number)
    }

    /// The same, but digits with leading zeros are a tag of their own.
    pub(super) fn of_tag(raw: Raw<'_>) -> Self {
        let name = raw.as_name();
        let digits = name.trim_start_matches("W/").trim_matches('"');
        match Self::of(raw) {
            Self::Number(_) if raw.is_string() && digits.len() > 1 && digits.starts_with('0') => {
                Self::Tag(digits.into())
            }
            version => version,
        }
    }

    pub(super) const fn number(&self) -> Option<u64> {
        match self {
            Self::Number(number) => Some(*number),
            Self::Tag(_) => None,
        }
    }
}

impl fmt::Display for VersionToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Tag(tag) => write!(f, "{tag:?}"),
        }
    }
}

/// A request with its response. It notes which fields are read.
pub(super) struct ModelEvent<'a> {
    pub(super) schema: &'a Schema<'a>,
    pub(super) sides: &'a [Vec<Field<'a>>; 2],
    pub(super) options: &'a Options,
    /// The conventions that operations have given reason to consider.
    pub(super) candidate_conventions: &'a RefCell<Vec<Convention>>,
    pub(super) ending: Cell<Ending>,
    /// The number of its key.
    pub(super) key: u32,
    /// Tells apart the functions to which the user has given one name.
    pub(super) alias: u8,
    pub(super) invoked: TimeNs,
    pub(super) completed: Option<TimeNs>,
}

impl<'a> ModelEvent<'a> {
    /// The fields of one side.
    pub(super) fn fields(
        &self,
        side: usize,
    ) -> impl Iterator<Item = (&'a Path, Raw<'a>)> + use<'a> {
        let paths = &self.schema.paths;
        self.sides[side]
            .iter()
            .map(|field| (&paths[field.path], field.value))
    }

    /// The field with a role, without noting that. One that is null comes last, as does an empty condition.
    pub(super) fn peek(&self, side: usize, role: Role) -> Option<(&'a Path, Raw<'a>)> {
        // Other names of the value and the key may be those of the other side of a record.
        let is_alias = |path: &Path| {
            role == Role::Value && path.name != "value" || role == Role::Key && path.name != "key"
        };
        // A response may repeat the version of its request.
        let is_echo = |path: &Path, value: Raw<'_>| {
            let is_same =
                |(own, expected): (&Path, Raw<'_>)| own.text == path.text && expected == value;
            side == RESPONSE
                && role == Role::Version
                && path.is_argument
                && self.fields(REQUEST).any(is_same)
        };
        self.fields(side)
            .filter(|(path, value)| {
                path.has_role(role) && !is_alias(path) && !is_echo(path, *value)
            })
            .min_by_key(|(path, value)| {
                (
                    value.is_null() || role == Role::Condition && value.0 == "\"\"",
                    // A record has its condition on both sides.
                    role == Role::Version && path.has_role(Role::Condition),
                    path.rank,
                )
            })
    }

    /// The value with a role, even if it is null.
    pub(super) fn get(&self, side: usize, role: Role) -> Option<Raw<'a>> {
        let (path, value) = self.peek(side, role)?;
        path.is_read[side].set(true);
        Some(value)
    }

    /// The same, unless it is null.
    pub(super) fn get_non_null(&self, side: usize, role: Role) -> Option<Raw<'a>> {
        self.get(side, role).filter(|value| !value.is_null())
    }

    /// Whether either side has a value other than null; `None` if neither has a field for one.
    pub(super) fn has_value(&self) -> Option<bool> {
        let fields = self.fields(REQUEST).chain(self.fields(RESPONSE));
        let values = fields.filter(|(path, _)| path.has_role(Role::Value));
        values.map(|(_, value)| !value.is_null()).max()
    }

    /// The value, which must be there.
    pub(super) fn value(&self, side: usize) -> Result<Raw<'a>, String> {
        self.get(side, Role::Value)
            .ok_or_else(|| "expected a value, found none; --field value=PATH names it, and --outcome declares an error".to_owned())
    }

    /// A value, or null if the user has said that it stands for none.
    pub(super) fn null_if_absent(&self, raw: Raw<'_>) -> CanonicalValue {
        let absent = self.options.absent.as_deref().map(|text| value(Raw(text)));
        Some(value(raw))
            .filter(|own| Some(own) != absent.as_ref())
            .unwrap_or(NULL)
    }

    /// The items of the response's value, which must be a list or null.
    pub(super) fn list(&self) -> Result<impl Iterator<Item = Raw<'a>> + use<'a>, String> {
        if self.is_missing() {
            return Ok(Raw::NULL.items());
        }
        let list = Some(self.value(RESPONSE)?).filter(|list| list.is_array() || list.is_null());
        Ok(list.ok_or("expected a list as the value")?.items())
    }

    /// The plain name of its function, or the short one for a name such as `compare-and-set` or `final-read`.
    pub(super) fn function(&self) -> CompactString {
        let name = self
            .get(REQUEST, Role::Function)
            .map_or_default(Raw::as_name);
        let is_long = name.contains(['-', '_']);
        if is_long && Function::is_swap(&name) {
            "cas".into()
        } else if is_long && Function::is_read(&name) {
            "read".into()
        } else {
            plain(&name)
        }
    }

    /// Whether it was read from one record, so that each field is on both sides.
    pub(super) fn is_record(&self) -> bool {
        self.peek(REQUEST, Role::Start).is_some()
    }

    /// The name that its function has in the file.
    pub(super) fn original_function_name(&self) -> Option<Cow<'a, str>> {
        let own = FieldRole::name_with_alias(&self.options.functions, self.alias);
        let name = || Some(self.peek(REQUEST, Role::Function)?.1.as_name());
        own.map(Into::into).or_else(name)
    }

    /// Whether an option for one function applies to it.
    fn matches_function(&self, function: &str) -> bool {
        self.original_function_name()
            .is_some_and(|name| self.schema.functions.includes(function, &name))
    }

    /// The declared outcomes that are for its function.
    pub(super) fn outcomes(&self) -> impl Iterator<Item = &'a OutcomeRule> {
        let outcomes = self.options.outcomes.iter();
        outcomes.filter(|rule| {
            rule.only_function()
                .is_none_or(|only| self.matches_function(only))
        })
    }

    /// Its sides without the fields that the user ignores for its function, if it has such. The import has only left out those
    /// at the top that have no other role.
    pub(super) fn without_ignored(&self) -> Option<[Vec<Field<'a>>; 2]> {
        let fields = self.options.fields.iter();
        let mut ignored = fields
            .filter(|field| {
                field.role == Role::Ignore
                    && field
                        .only_function()
                        .is_some_and(|only| self.matches_function(only))
            })
            .peekable();
        ignored.peek()?;
        let is_kept = |field: &&Field<'a>| {
            let path = &self.schema.paths[field.path];
            // The import may have given another field that name.
            let is_renamed = path.depth == 0 && Role::of_column(&path.text).is_some();
            is_renamed || !ignored.clone().any(|field| field.is_at(&path.text))
        };
        Some(
            self.sides
                .each_ref()
                .map(|side| side.iter().filter(is_kept).copied().collect()),
        )
    }

    /// What it has returned, unless that only repeats the request's value.
    pub(super) fn result(&self) -> Option<Raw<'a>> {
        let [requested, returned] =
            [REQUEST, RESPONSE].map(|side| self.peek(side, Role::Value).map(|(_, value)| value));
        self.get(RESPONSE, Role::Output)
            .or(returned.filter(|value| returned != requested && !value.is_null()))
    }

    /// Whether it is a write that has returned a text other than its value, or a put that has returned another number.
    pub(super) fn is_write_with_result(&self) -> bool {
        let value = |side| self.peek(side, Role::Value).map(|(_, value)| value);
        let is_put = || Function::is_put(&self.function());
        let other = value(RESPONSE).filter(|other| Some(*other) != value(REQUEST));
        other.is_some_and(|other| other.is_string() || other.as_i64().is_some() && is_put())
            && !Function::observes(&self.function())
    }

    /// Its result, if that is true or false.
    pub(super) fn boolean_result(&self) -> Option<bool> {
        let flag = self.result()?.0.parse().ok()?;
        self.get(RESPONSE, Role::Value);
        Some(flag)
    }

    /// Whether the user has said that its response is a success.
    pub(super) fn is_declared_success(&self) -> bool {
        let mut fields = self.fields(RESPONSE);
        fields.any(|(path, code)| path.text == "status" && code == DECLARED_SUCCESS)
    }

    pub(super) fn is_missing(&self) -> bool {
        self.ending.get() == Ending::Rejected(Rejection::Missing)
    }

    /// Whether it had no effect because of what it found.
    pub(super) fn is_rejected(&self) -> bool {
        matches!(self.ending.get(), Ending::Rejected(_))
    }

    /// The paths that its result may have in the file. The import has renamed a declared one.
    pub(super) fn paths_of_result(&self) -> Vec<&'a str> {
        let Some((path, _)) = self.peek(RESPONSE, Role::Output) else {
            return vec!["value"];
        };
        let fields = self.options.fields.iter();
        let mut paths: Vec<_> = fields
            .filter(|field| {
                field
                    .only_function()
                    .is_none_or(|only| self.matches_function(only))
            })
            .filter_map(|field| field.path_with(Role::Output))
            .collect();
        if paths.is_empty() || path.text != "output" {
            paths = vec![&path.text];
        }
        paths
    }

    /// The first declared outcome that its result has.
    pub(super) fn outcome_of_result(&self) -> Option<&'a OutcomeRule> {
        let paths = LazyCell::new(|| self.paths_of_result());
        let mut rules = self
            .outcomes()
            .filter(|rule| paths.iter().any(|path| rule.is_at(path)));
        rules.find(|rule| self.result().is_some_and(|result| rule.matches(result)))
    }

    /// Takes a success for a rejection, by a result that only its model understands, unless the user has declared that a success.
    pub(super) fn reject_if(&self, is_rejected: bool) {
        let is_declared = || {
            self.outcome_of_result()
                .is_some_and(|rule| *rule == rule.as_success())
        };
        if is_rejected && self.ending.get() == Ending::Succeeded && !is_declared() {
            self.ending.set(Ending::Rejected(Rejection::Condition));
        }
    }

    /// Whether a read has observed something.
    pub(super) fn has_read(&self) -> bool {
        matches!(
            self.ending.get(),
            Ending::Succeeded | Ending::Rejected(Rejection::Missing | Rejection::NotSwapped)
        )
    }

    /// `Some` if it has succeeded or was rejected.
    pub(super) fn response(&self) -> Option<()> {
        matches!(self.ending.get(), Ending::Succeeded | Ending::Rejected(_)).then_some(())
    }

    /// Whether the store follows a convention, which matters for this operation.
    pub(super) fn follows(&self, convention: Convention) -> bool {
        let mut candidate_conventions = self.candidate_conventions.borrow_mut();
        if !candidate_conventions.contains(&convention) {
            candidate_conventions.push(convention);
        }
        self.options.conventions.contains(&convention)
    }

    /// Whether a field is part of the first item of a result that was read as a whole list.
    fn is_within_list(&self, path: &Path, value: Raw<'_>) -> bool {
        let Some((_, name)) = path
            .text
            .split_once(".0.")
            .filter(|(outer, _)| is_result_field(outer))
        else {
            return false;
        };
        let list = self
            .peek(RESPONSE, Role::Value)
            .filter(|(own, _)| own.is_read[RESPONSE].get());
        let first = list.and_then(|(_, list)| list.items().next());
        first
            .and_then(|first| find(first, name))
            .is_some_and(|own| own == value.0)
    }

    /// Notes the fields that say something which was not read.
    pub(super) fn note_skipped(&self) {
        use Role::{
            Accepted, Client, End, Error, Function, Ignore, Node, Output, Start, Status, Time, Type,
        };
        for side in [REQUEST, RESPONSE] {
            for (path, value) in self.fields(side) {
                let is_settled = path.is_read[side].get()
                    || path.is_skipped[side].get()
                    || matches!(
                        path.role,
                        Some(
                            Type | Client
                                | Function
                                | Output
                                | Start
                                | End
                                | Time
                                | Status
                                | Accepted
                                | Error
                                | Node
                                | Ignore
                        )
                    )
                    || matches!(value.0, "null" | "\"\"" | "\"ok\"" | "\"OK\"" | "[]")
                    || path.name == "input"
                    || self.is_within_list(path, value)
                    || self.outcomes().any(|rule| rule.explains(&path.text, value));
                let repeats = |side| {
                    self.fields(side).any(|(other, its)| {
                        other.is_read[side].get() && other.role == path.role && its == value
                    })
                };
                if !is_settled && !repeats(REQUEST) && !repeats(RESPONSE) {
                    path.is_skipped[side].set(true);
                }
            }
        }
    }
}

/// The error for a function that a model lacks.
pub(super) fn unknown_function_error<T>(functions: &str) -> Result<T, String> {
    Err(format!(
        "this model has the functions {functions}; map your name to one of them with --function FUNCTION=NAME, or choose another --model, which may be a file of your own"
    ))
}
