//! The words and flags with which a store says how an operation has ended, if [`super::outcome`] does not know them.
//!
//! The user declares them. Where that has not happened, `verify` tries those that [`possible_rejections`] and
//! [`negative_signs`] find.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    columns::{Column, without_colons},
    nested_values::is_read,
    outcome::{Kind, is_error, is_unknown_word, plain},
};
use crate::sequential::History;

/// The outcomes that can be declared, each with a status that means it.
const OUTCOMES: [(&str, &str); 5] = [
    ("ok", "200"),
    ("rejected", "412"),
    ("missing", "404"),
    ("failed", "\"fail\""),
    ("unknown", "\"info\""),
];

/// The most distinct values of a field that may be an outcome, and the most such fields.
const MAX_WORDS: usize = 4;
const MAX_FIELDS: usize = 4;

/// Words that cast no doubt on a valid history. They decide nothing else.
const SUCCESSES: [&str; 10] = [
    "acquired", "added", "appended", "created", "deleted", "inserted", "released", "replaced",
    "stored", "updated",
];

/// The outcome of the completions whose field at a path has some text, such as `rejected=reply=EXISTS`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutcomeWord {
    /// An entry of [`OUTCOMES`].
    outcome: (&'static str, &'static str),
    pub(super) path: String,
    text: String,
}

impl OutcomeWord {
    fn rejection(path: &str, value: Raw<'_>) -> Self {
        Self {
            outcome: OUTCOMES[1],
            path: path.to_owned(),
            text: value.as_name().into_owned(),
        }
    }

    /// The status that a field stands for, if it has the text as whole words. A result may hold the user's data, so there a
    /// number or null must be all of it, and says nothing of a read unless that has found nothing.
    pub(super) fn status(&self, field: Raw<'_>, is_of_read: bool) -> Option<Raw<'static>> {
        let all = field.as_name();
        let is_data = is_result_field(&self.path)
            && (self.text == "null" || self.text.parse::<i64>().is_ok());
        if is_data && (all != self.text || is_of_read && self.outcome.0 != "missing") {
            return None;
        }
        let is_letter = |c: char| c.is_alphanumeric() || c == '_';
        all.match_indices(&self.text)
            .any(|(at, text)| {
                !all[..at].ends_with(is_letter) && !all[at + text.len()..].starts_with(is_letter)
            })
            .then_some(Raw(self.outcome.1))
    }

    /// Whether it leaves no doubt about a value of a field: that has the text, or is a flag.
    pub(super) fn explains(&self, name: &str, value: Raw<'_>) -> bool {
        let is_flag = matches!(value.0, "true" | "false");
        self.path == name && (is_flag || self.status(value, false).is_some())
    }

    /// The same text as a sign of success.
    #[must_use]
    pub fn as_success(&self) -> Self {
        Self {
            outcome: OUTCOMES[0],
            ..self.clone()
        }
    }
}

impl FromStr for OutcomeWord {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, String> {
        let parse = || {
            let (name, rest) = given.split_once('=')?;
            let (path, text) = rest
                .split_once('=')
                .filter(|(path, text)| !path.is_empty() && !text.is_empty())?;
            Some(Self {
                outcome: OUTCOMES.into_iter().find(|(own, _)| *own == name)?,
                path: without_colons(path),
                text: text.to_owned(),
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

impl fmt::Display for OutcomeWord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}={}", self.outcome.0, self.path, self.text)
    }
}

/// Whether a field with this name holds the result of an operation.
fn is_result_field(name: &str) -> bool {
    matches!(Column::named(name), Some((Column::Output, _)))
}

/// Whether a word may be a refusal by its form: it is no tag or version, and no usual word for a success.
fn may_refuse(word: Raw<'_>) -> bool {
    word.is_string()
        && !word.0.contains(|c: char| c.is_ascii_digit())
        && !SUCCESSES.contains(&&*plain(word.0))
}

/// The ways in which some of the successful operations may have been rejected. A field says so if it is a flag among the
/// `unused` ones, or a result that is one of a few unknown words. Each way takes all of its values but one for rejections.
/// Unless the history `is_violated`, only a word that may be a refusal raises a doubt.
pub fn possible_rejections(
    history: &History,
    unused: &[&str],
    declared: &[OutcomeWord],
    is_violated: bool,
) -> Vec<Vec<OutcomeWord>> {
    let exchanges = || history.operations.iter().map(|operation| &operation.action);
    let successes = || exchanges().filter(|exchange| exchange.ending == Some(Ending::Succeeded));
    // For each field, its values and the number of responses that have one.
    let mut fields = BTreeMap::<_, (BTreeSet<&str>, usize)>::new();
    for exchange in successes() {
        for (name, value) in Raw(exchange.response.as_deref().unwrap_or("{}")).fields() {
            let is_flag = matches!(value.0, "true" | "false") && unused.contains(&&*name);
            if (is_flag || is_result_field(&name) && is_unknown_word(value))
                && (is_violated || may_refuse(value))
                && !is_read(exchange)
                && !declared.iter().any(|word| word.explains(&name, value))
            {
                let (words, count) = fields.entry(name).or_default();
                words.extend((words.len() <= MAX_WORDS).then_some(value.0));
                *count += 1;
            }
        }
    }
    // A write may return the value that it has replaced.
    let is_written = |word: &&str| {
        exchanges().any(|exchange| Raw(&exchange.request).field("value") == Some(Raw(word)))
    };
    fields.retain(|_, (words, _)| {
        words.len() <= MAX_WORDS
            && !words
                .iter()
                .any(|word| word.starts_with('"') && is_written(word))
    });
    let mut ways = Vec::new();
    for (name, (words, count)) in fields.iter().take(MAX_FIELDS) {
        let some_lack_it = *count < successes().filter(|exchange| !is_read(exchange)).count();
        for success in words.iter().map(Some).chain(some_lack_it.then_some(None)) {
            let others = words.iter().filter(|word| Some(*word) != success);
            let rejections = others.map(|word| OutcomeWord::rejection(name, Raw(word)));
            ways.push(rejections.collect::<Vec<_>>());
        }
    }
    ways.retain(|way| !way.is_empty());
    ways
}

/// Whether the name of a field suggests a number of changed items.
fn is_count_field(name: &str) -> bool {
    let name = plain(name);
    name.contains("count") || name.contains("rows")
}

/// Whether it suggests an error.
fn is_error_field(name: &str) -> bool {
    let name = plain(name);
    name.starts_with("err") || name == "code"
}

/// Whether it suggests anything about the outcome.
pub fn may_show_outcome(name: &str) -> bool {
    is_result_field(name) || is_count_field(name) || is_error_field(name)
}

/// The signs of a rejection in the responses to successful writes: an error or a count of 0 among the `unused` fields, and
/// a result whose JSON `is_bad_result`. A sign counts only if another response to the same function has none.
pub fn negative_signs(
    history: &History,
    unused: &[&str],
    declared: &[OutcomeWord],
    is_bad_result: fn(&str) -> bool,
) -> Vec<OutcomeWord> {
    let is_negative = |name: &str, value: Raw<'_>| {
        if is_result_field(name) {
            is_bad_result(value.0)
        } else if name == "exception" {
            is_error(value)
        } else if !unused.contains(&name) {
            false
        } else if is_error_field(name) {
            is_error(value) && Kind::of(value) != Some(Kind::Ok)
        } else {
            is_count_field(name) && value.0 == "0"
        }
    };
    // For each function, its signs and whether a response has none.
    let mut functions = BTreeMap::<_, (BTreeSet<_>, bool)>::new();
    let exchanges = history.operations.iter().map(|operation| &operation.action);
    for write in exchanges
        .filter(|exchange| exchange.ending == Some(Ending::Succeeded) && !is_read(exchange))
    {
        let function = Raw(&write.request).field("f").map(|name| name.0);
        let (signs, has_success) = functions.entry(function).or_default();
        let sign = Raw(write.response.as_deref().unwrap_or("{}"))
            .fields()
            .find(|(name, value)| {
                is_negative(name, *value)
                    && !declared.iter().any(|word| word.explains(name, *value))
            });
        match sign {
            Some((name, value)) => {
                signs.extend((signs.len() < MAX_WORDS).then_some((name, value.0)));
            }
            None => *has_success = true,
        }
    }
    let varying = functions
        .into_values()
        .filter(|(_, has_success)| *has_success);
    let signs: BTreeSet<_> = varying.flat_map(|(signs, _)| signs).collect();
    signs
        .iter()
        .map(|(name, value)| OutcomeWord::rejection(name, Raw(value)))
        .collect()
}
