//! Collects the words in completions that may report an outcome, but that [`super::outcome`] does not know.
//!
//! Nothing here decides an outcome. Each word becomes a remark with the options that would declare it.
//!
//! A field with many different words is treated as data, and raises no question.

use std::collections::BTreeMap;

use compact_str::CompactString as Text;
use sibcheck_checkers::{ending::Ending, raw_json::Raw};

use super::{
    columns::Column,
    fields::Fields,
    hints::Hint,
    outcome::{self, plain},
};

/// The most words of one field. A result with more holds data, such as tags.
pub(crate) const MAX_WORDS: usize = 4;
/// The most fields with such words.
const MAX_FIELDS: usize = 8;

/// The results of writes that are understood as a success, also after the name of the function, as in `PUT_DONE`.
const SUCCESSES: &str = "accepted ack acked acknowledged acquired added appended applied changed complete completed \
    created d deleted done ed inserted modified new ok released removed replaced saved stored succeeded success \
    updated written";
/// Parts of the errors that may mean an absent key.
const ABSENCES: &str = "absent cachemiss enoent keyerror nosuch notbefound notexist notfound";
/// Parts of the errors that may mean a false condition.
const REJECTIONS: &str = "already concurrency condition conflict duplicate mismatch wrongexpected";

/// What a word may mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Meaning {
    /// A write that was read as a success was rejected. Correct stores also send such a word with a success.
    PerhapsRejected,
    /// The same, for a text with digits. If a field has several such texts, they are tags.
    ErrorCode,
    /// The same, for a word that is unusual in a success.
    Rejected,
    /// An error that has shown nothing says that the key is absent.
    AbsentKey,
    /// Such an error says that a condition was false.
    FalseCondition,
}

impl Meaning {
    /// Whether the completion was read as a success.
    pub(crate) const fn is_of_success(self) -> bool {
        !matches!(self, Self::AbsentKey | Self::FalseCondition)
    }
}

/// A word in a field of one completion.
#[derive(Clone, Debug)]
pub(crate) struct Word {
    path: Text,
    text: Text,
    pub(crate) meaning: Meaning,
}

/// The text by which a value is declared. Of a message, these are the words before its first number or quotation.
fn stem(value: Raw<'_>) -> Text {
    let text = value.as_name();
    let mut words = text.trim().lines().take(1).flat_map(|line| line.split(' '));
    let first = words.next();
    let is_plain = |word: &&str| word.chars().all(|c| c.is_alphabetic() || ":,.".contains(c));
    let words: Vec<_> = first
        .into_iter()
        .chain(words.take_while(is_plain))
        .collect();
    words.join(" ").into()
}

/// The fewest words of a message that contain one of some parts. The rest of the message may name a key.
fn phrase_with(message: &str, parts: &str) -> Option<Text> {
    let has_part = |text: &str| {
        let text = plain(text);
        parts.split(' ').any(|part| text.contains(part))
    };
    if !has_part(message) {
        return None;
    }
    let words: Vec<_> = message
        .split(|c: char| !c.is_alphanumeric() && !"_-".contains(c))
        .collect();
    let phrases = (1..=3).flat_map(|length| words.windows(length));
    phrases
        .map(|phrase| Text::from(phrase.join(" ")))
        .find(|phrase| has_part(phrase))
}

impl Word {
    fn new(path: &str, value: Raw<'_>, meaning: Meaning) -> Self {
        Self {
            path: path.into(),
            text: stem(value),
            meaning,
        }
    }

    /// The word in an unused field whose name suggests an outcome.
    pub(crate) fn of_hint(path: &str, hint: Hint, value: Raw<'_>, ending: Ending) -> Option<Self> {
        let is_unusual = match (hint, ending) {
            (Hint::Code, Ending::Unknown | Ending::Failed) => return Self::of_error(path, value),
            (Hint::Code, Ending::Succeeded) => {
                outcome::is_error(value) && !outcome::is_success(value)
            }
            (Hint::Applied, Ending::Succeeded) => value.0 == "false",
            (Hint::Count, Ending::Succeeded) => value.0 == "0",
            (Hint::Refused, Ending::Succeeded) => value.0 == "true",
            _ => false,
        };
        is_unusual.then(|| Self::new(path, value, Meaning::Rejected))
    }

    /// The word in the error of a completion that has shown nothing.
    fn of_error(path: &str, error: Raw<'_>) -> Option<Self> {
        let message = error.as_name();
        let (text, meaning) = match phrase_with(&message, ABSENCES) {
            Some(phrase) => (phrase, Meaning::AbsentKey),
            None if message == "404" => (message.into(), Meaning::AbsentKey),
            None if message == "412" => (message.into(), Meaning::FalseCondition),
            None if outcome::is_of_transport(&message) => return None,
            None => (phrase_with(&message, REJECTIONS)?, Meaning::FalseCondition),
        };
        let path = path.into();
        Some(Self {
            path,
            text,
            meaning,
        })
    }

    /// The word in the error, the status or the result of a completion that has shown nothing.
    pub(crate) fn of_failure(fields: &Fields) -> Option<Self> {
        outcome::find_in_completion(fields, |fields| {
            let columns = [Column::Error, Column::Status, Column::Output];
            columns.into_iter().find_map(|column| {
                Self::of_error(
                    fields.spelling(column)?,
                    fields
                        .get(column)
                        .filter(|value| column == Column::Error || !value.is_object())?,
                )
            })
        })
    }

    /// The word in the status or the result of a success. A model reads flags and numbers itself.
    pub(crate) fn of_success(fields: &Fields, is_for_model: bool) -> Option<Self> {
        let word = |column, meaning| {
            Some(Self::new(
                fields.spelling(column)?,
                fields.get(column)?,
                meaning,
            ))
        };
        if fields
            .get(Column::Status)
            .is_some_and(outcome::is_unknown_word)
        {
            return word(Column::Status, Meaning::PerhapsRejected);
        } else if fields.get(Column::Value) == Some(Raw("false")) && !is_for_model {
            return word(Column::Value, Meaning::PerhapsRejected);
        }
        let result = fields.given(Column::Output)?;
        let meaning = if outcome::is_unknown_word(result) {
            let text = stem(result);
            let is_code = text.contains(|c: char| c.is_ascii_digit())
                || text.chars().all(|c| c.is_ascii_hexdigit());
            if is_code {
                Meaning::ErrorCode
            } else {
                Meaning::Rejected
            }
        } else if matches!(result.0, "false" | "0" | "409" | "412") && !is_for_model {
            Meaning::PerhapsRejected
        } else {
            return None;
        };
        word(Column::Output, meaning).filter(|word| word.path != "found")
    }
}

fn is_success(word: &str, function: &str) -> bool {
    let word = plain(word);
    let rest = [function, "put", "set"]
        .iter()
        .find_map(|name| word.strip_prefix(name));
    rest == Some("")
        || SUCCESSES
            .split(' ')
            .any(|known| known == word || Some(known) == rest)
}

/// How many completions of each function have a word.
pub(crate) type WordCounts = BTreeMap<Text, usize>;

/// The words of a file, by their field and meaning.
#[derive(Debug, Default)]
pub(crate) struct Words(pub(crate) BTreeMap<(Text, Meaning), BTreeMap<Text, WordCounts>>);

impl Words {
    /// Notes a word in the completion of a function.
    pub(crate) fn note(&mut self, word: Word, function: Text) {
        let is_understood = word.meaning.is_of_success() && is_success(&word.text, &function);
        let is_declined_swap = word.text == "false" && function == "compare-and-set";
        let field = (
            word.path,
            if is_declined_swap {
                Meaning::Rejected
            } else {
                word.meaning
            },
        );
        if is_understood || self.0.len() >= MAX_FIELDS && !self.0.contains_key(&field) {
            return;
        }
        let texts = self.0.entry(field).or_default();
        if texts.len() <= MAX_WORDS || texts.contains_key(&word.text) {
            *texts
                .entry(word.text)
                .or_default()
                .entry(function)
                .or_default() += 1;
        }
    }
}
