//! The words and flags with which a store says how an operation has ended, if [`super::outcome`] does not know them.
//!
//! The user declares them. Where that has not happened, `verify` tries those that [`super::words`] finds.
//!
//! `get:missing=result=null` also matches a read's completion event without a `result` or `value`. A rule for false or
//! null is skipped after a timeout or a lost connection, and a rule for null also after any failed read. Rules with the
//! outcome `failed` or `unknown` are never skipped.

use std::{fmt, str::FromStr};

use sibcheck_checkers::raw_json::Raw;

use super::columns::{Column, without_colons};

/// The status of a declared success. No store sends it, so that later steps can tell the two apart.
pub(crate) const DECLARED_SUCCESS: Raw<'static> = Raw("299");

/// The outcomes that can be declared, each with a status that means it.
pub(crate) const OUTCOMES: [(&str, &str); 6] = [
    ("ok", DECLARED_SUCCESS.0),
    ("rejected", "412"),
    ("missing", "404"),
    ("failed", "\"fail\""),
    ("unknown", "\"info\""),
    ("mismatch", "\"value-mismatch\""),
];

/// Whether an option for a function with this name is for its synonyms too.
pub(crate) fn has_synonyms(function: &str) -> bool {
    matches!(function, "get" | "put" | "delete" | "cas")
}

/// The outcome of the completions whose field at a path has some text, such as `rejected=reply=EXISTS`, or
/// `setnx:rejected=loaded=true` for one function.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutcomeRule {
    /// An entry of [`OUTCOMES`].
    outcome: (&'static str, &'static str),
    pub(crate) path: String,
    pub(crate) text: String,
    /// The only function to which it applies, if it has one.
    pub(crate) function: Option<String>,
}

impl OutcomeRule {
    pub(crate) fn rejection(path: &str, text: &str) -> Self {
        Self {
            outcome: OUTCOMES[1],
            path: path.to_owned(),
            text: text.to_owned(),
            function: None,
        }
    }

    pub(crate) fn absence(path: &str, text: &str) -> Self {
        Self {
            outcome: OUTCOMES[2],
            ..Self::rejection(path, text)
        }
    }

    /// The same for only one function.
    pub(crate) fn only_for(self, function: &str) -> Self {
        Self {
            function: Some(without_colons(function)),
            ..self
        }
    }

    /// The status that a field stands for, if it has the text as whole words. A result may hold the user's data, so there a
    /// number or null must be all of it, and says nothing of a read unless that has found nothing. An empty text matches only itself.
    pub(crate) fn status(&self, field: Raw<'_>, is_of_read: bool) -> Option<Raw<'static>> {
        let all = field.as_name();
        // Tables and languages spell null and flags in many ways.
        let text = match &*self.text.to_lowercase() {
            _ if field.is_string() || field.is_object() || field.is_array() => self.text.clone(),
            "nil" | "none" => "null".to_owned(),
            text => text.to_owned(),
        };
        let is_number = text.parse::<i64>().is_ok();
        let is_data = is_result_field(&self.path) && (text == "null" || is_number)
            || is_of_read && self.path == "value" && is_number;
        if text.is_empty() && !all.is_empty()
            || is_data && (all != text || is_of_read && self.outcome.0 != "missing")
        {
            return None;
        }
        let is_letter = |c: char| c.is_alphanumeric() || c == '_';
        all.match_indices(&text)
            .any(|(at, text)| {
                !all[..at].ends_with(is_letter) && !all[at + text.len()..].starts_with(is_letter)
            })
            .then_some(Raw(self.outcome.1))
    }

    /// Whether it leaves no doubt about a value of a field: that has the text, or is a flag.
    pub(crate) fn explains(&self, name: &str, value: Raw<'_>) -> bool {
        let is_flag = matches!(value.0, "true" | "false");
        self.path == name && (is_flag || self.matches(value))
    }

    /// Whether a write's field has its text.
    pub(crate) fn matches(&self, field: Raw<'_>) -> bool {
        self.status(field, false).is_some()
    }

    /// The function that it is for, unless it is for all.
    pub(crate) fn only_function(&self) -> Option<&str> {
        self.function.as_deref()
    }

    /// Whether it is a sign of a false condition.
    pub(crate) fn is_rejection(&self) -> bool {
        self.outcome == OUTCOMES[1]
    }

    /// Whether it is about the field at a path.
    pub(crate) fn is_at(&self, path: &str) -> bool {
        self.path == path
    }

    /// Whether it is about the same text as another word, but for fewer functions.
    pub(crate) fn is_exception_to(&self, other: &Self) -> bool {
        let breadth = |rule: &Self| {
            let function = rule.only_function();
            (function.is_none(), function.is_some_and(has_synonyms))
        };
        breadth(self) < breadth(other) && (&self.path, &self.text) == (&other.path, &other.text)
    }

    /// Whether it is about a result that is null, which a table leaves out.
    pub(crate) fn is_empty_result(&self) -> bool {
        self.text == "null" && is_result_field(&self.path)
    }

    /// The same text as a sign of an unknown outcome.
    pub(crate) fn as_unknown(&self) -> Self {
        Self {
            outcome: OUTCOMES[4],
            ..self.clone()
        }
    }

    /// The same text as a sign of a failure without effect.
    pub(crate) fn as_failure(&self) -> Self {
        Self {
            outcome: OUTCOMES[3],
            ..self.clone()
        }
    }

    /// The same text as a sign that a compare-and-set has found another value.
    pub(crate) fn as_mismatch(&self) -> Self {
        Self {
            outcome: OUTCOMES[5],
            ..self.clone()
        }
    }

    /// The same text as a sign of success.
    pub(crate) fn as_success(&self) -> Self {
        Self {
            outcome: OUTCOMES[0],
            ..self.clone()
        }
    }
}

impl FromStr for OutcomeRule {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, String> {
        let parse = || {
            let (name, rest) = given.split_once('=')?;
            let (function, name) = name
                .rsplit_once(':')
                .map_or((None, name), |(function, name)| (Some(function), name));
            let (path, text) = rest.split_once('=').filter(|(path, _)| !path.is_empty())?;
            Some(Self {
                outcome: OUTCOMES.into_iter().find(|(own, _)| *own == name)?,
                path: without_colons(path),
                text: text.to_owned(),
                function: function.map(without_colons),
            })
        };
        parse().ok_or_else(|| {
            format!(
                "expected OUTCOME=PATH=TEXT, such as rejected=reply=EXISTS; the outcomes are {}",
                OUTCOMES.map(|(name, _)| name).join(", ")
            )
        })
    }
}

impl fmt::Display for OutcomeRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(function) = &self.function {
            write!(f, "{function}:")?;
        }
        write!(f, "{}={}={}", self.outcome.0, self.path, self.text)
    }
}

/// Whether a field with this name holds the result of an operation.
pub(crate) fn is_result_field(name: &str) -> bool {
    matches!(Column::named(name), Some((Column::Output, _)))
}

/// Whether a path is that of a result, or of a part of one.
pub(crate) fn is_in_result(path: &str) -> bool {
    path.split('.').next().is_some_and(is_result_field)
}
