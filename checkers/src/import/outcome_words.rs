//! The words and flags with which a store says how an operation has ended, if [`super::outcome`] does not know them.
//!
//! The user declares them. Where that has not happened, `verify` tries those that [`possible_rejections`] finds.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    columns::{Column, without_colons},
    nested_values::is_read,
    outcome::is_unknown_word,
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

/// The outcome of the completions whose field at a path has some text, such as `rejected=reply=EXISTS`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutcomeWord {
    /// An entry of [`OUTCOMES`].
    outcome: (&'static str, &'static str),
    pub(super) path: String,
    text: String,
}

impl OutcomeWord {
    /// The status that a field stands for, if it has the text as whole words.
    pub(super) fn status(&self, field: Raw<'_>) -> Option<Raw<'static>> {
        let all = field.as_name();
        let is_letter = |c: char| c.is_alphanumeric() || c == '_';
        all.match_indices(&self.text)
            .any(|(at, text)| {
                !all[..at].ends_with(is_letter) && !all[at + text.len()..].starts_with(is_letter)
            })
            .then_some(Raw(self.outcome.1))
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

/// The ways in which some of the successful operations may have been rejected. A field says so if it is a flag among the
/// `unused` ones, or a result that is one of a few unknown words. Each way takes all of its values but one for rejections.
pub fn possible_rejections(
    history: &History,
    unused: &[&str],
    declared: &[OutcomeWord],
) -> Vec<Vec<OutcomeWord>> {
    let exchanges = || history.operations.iter().map(|operation| &operation.action);
    let responses = exchanges()
        .filter(|exchange| exchange.ending == Some(Ending::Succeeded) && !is_read(exchange))
        .filter_map(|exchange| exchange.response.as_deref());
    // For each field, its values and the number of responses that have one.
    let mut fields = BTreeMap::<_, (BTreeSet<&str>, usize)>::new();
    for (name, value) in responses
        .clone()
        .flat_map(|response| Raw(response).fields())
    {
        let is_flag = matches!(value.0, "true" | "false") && unused.contains(&&*name);
        if is_flag
            || is_unknown_word(value) && matches!(Column::named(&name), Some((Column::Output, _)))
        {
            let (words, count) = fields.entry(name).or_default();
            words.extend((words.len() <= MAX_WORDS).then_some(value.0));
            *count += 1;
        }
    }
    // A write may return the value that it has replaced.
    let is_written = |word: &&str| {
        exchanges().any(|exchange| Raw(&exchange.request).field("value") == Some(Raw(word)))
    };
    fields.retain(|name, (words, _)| {
        words.len() <= MAX_WORDS
            && declared.iter().all(|word| word.path != *name)
            && !words
                .iter()
                .any(|word| word.starts_with('"') && is_written(word))
    });
    let mut ways = Vec::new();
    for (name, (words, count)) in fields.iter().take(MAX_FIELDS) {
        let some_lack_it = *count < responses.clone().count();
        for success in words.iter().map(Some).chain(some_lack_it.then_some(None)) {
            let others = words.iter().filter(|word| Some(*word) != success);
            let rejections = others.map(|word| OutcomeWord {
                outcome: OUTCOMES[1],
                path: name.to_string(),
                text: Raw(word).as_name().into_owned(),
            });
            ways.push(rejections.collect::<Vec<_>>());
        }
    }
    ways.retain(|way| !way.is_empty());
    ways
}
