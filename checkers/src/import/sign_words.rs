//! What the name and the value of one field suggest about the outcome of a write. [`super::signs`] weighs that against
//! the other responses.

use std::borrow::Cow;

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    Remark,
    field_shapes::is_metadata,
    outcome::{is_error, is_of_transport, is_success, is_unknown_word, of_result, plain},
    outcome_words::{OutcomeWord, is_in_result, is_result_field},
    roles::names_field,
};

/// Words that say that something was done.
const SUCCESSES: &str = "accepted acquired added appended applied changed created deleted \
    inserted modified new ok released removed replaced saved stored succeeded success updated written";

/// Parts of words that say that it was not.
const REJECTIONS: &str =
    "abort conflict denied duplicate error exception exists fail invalid mismatch refus reject";

/// What is known about the reading that is doubted.
#[derive(Clone, Copy, Debug)]
pub struct Doubted<'a> {
    /// The fields that it has not used.
    pub unused: &'a [&'a str],
    /// The outcomes that the user has declared.
    pub declared: &'a [OutcomeWord],
    /// Whether values count too that nothing shows to be outcomes.
    pub tries_weak_signs: bool,
    /// The meaning of the numbers that writes return.
    pub numbers: Numbers,
}

impl Doubted<'_> {
    /// Whether it has not used a field, or the object that has it.
    pub(super) fn has_ignored(&self, path: &str) -> bool {
        let outermost = path.split('.').next().unwrap_or(path);
        self.unused
            .iter()
            .any(|word| *word == path || names_field(word, outermost))
            || outermost == "value" && self.unused.contains(&Remark::WRITE_VALUES)
    }

    /// Whether the user has declared some outcomes of a field, but no success.
    pub(super) fn names_only_rejections(&self, path: &str) -> bool {
        let words = || self.declared.iter().filter(|word| word.path == path);
        words().next().is_some() && words().all(|word| *word != word.as_success())
    }
}

/// What the numbers in the results of writes mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Numbers {
    /// Any may be an outcome.
    Unknown,
    /// The user has said what 0 means.
    ZeroIsKnown,
    /// They were read, as the values of a counter or as statuses.
    Known,
}

/// The form of a sign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sign {
    /// A value that successes often have too.
    Weak,
    /// A result of null.
    Empty,
    /// A count of 0, or a flag whose name says that nothing was done.
    NoEffect,
    /// A value in a field for errors.
    Error,
    /// A word for a rejection.
    Rejection,
    /// Another word without digits.
    Word,
    /// A word with digits: the code of an error, or a tag.
    Code,
    /// A number that may be an error of HTTP.
    Status,
    /// Another number.
    Other,
}

fn says_success(word: &str) -> bool {
    let word = plain(word);
    SUCCESSES.split(' ').any(|success| word == success)
}

fn says_rejection(word: &str) -> bool {
    let word = plain(word);
    word.strip_prefix("not").is_some_and(says_success)
        || word.starts_with("err")
        || REJECTIONS.split(' ').any(|part| word.contains(part))
}

/// Whether a text speaks of a timeout or a connection, and of no rejection.
pub(super) fn leaves_outcome_open(text: &str) -> bool {
    let rejections = ["conflict", "denied", "refus", "reject"];
    is_of_transport(text) && !rejections.iter().any(|part| plain(text).contains(part))
}

/// Whether the numbers of a field may be statuses of HTTP.
fn may_be_status(path: &str) -> bool {
    is_in_result(path) || plain(path).contains("status")
}

/// The form of the sign that a value is, if it is no success.
pub(super) fn sign(path: &str, value: Raw<'_>, doubted: &Doubted<'_>) -> Option<Sign> {
    let name = plain(path.rsplit('.').next()?);
    if name.starts_with("err") || name.ends_with("code") || name == "rc" || name == "exception" {
        return (is_error(value) && !is_success(value)).then_some(Sign::Error);
    }
    let is_count =
        name == "n" || name.contains("rows") || name.contains("count") && !name.contains("account");
    let (is_result, is_in_result) = (is_result_field(path), is_in_result(path));
    match value.0 {
        // A model may have read this flag.
        "false" if is_result => doubted.unused.contains(&path).then_some(Sign::Weak),
        "true" if is_result || path == "value" => None,
        "true" if says_rejection(&name) && !name.starts_with("if") => Some(Sign::NoEffect),
        "false" if says_success(&name) => Some(Sign::NoEffect),
        "true" | "false" => Some(Sign::Weak),
        "0" if is_count => Some(Sign::NoEffect),
        word if is_unknown_word(value) && !says_rejection(word) => {
            let has_digit = word.contains(|c: char| c.is_ascii_digit());
            // Some hashes have no digit.
            let is_hash = word.len() >= 8
                && word
                    .trim_matches('"')
                    .chars()
                    .all(|c| c.is_ascii_hexdigit());
            Some(if has_digit || is_hash {
                Sign::Code
            } else {
                Sign::Word
            })
        }
        _ if is_unknown_word(value) || of_result(value).is_some() => Some(Sign::Rejection),
        "null" if is_result => Some(Sign::Empty),
        _ if is_in_result && doubted.numbers == Numbers::Known => None,
        "0" if is_in_result => (doubted.numbers == Numbers::Unknown).then_some(Sign::Weak),
        _ if may_be_status(path) && matches!(value.as_u64(), Some(400..=599)) => Some(Sign::Status),
        "0" | "null" | "\"\"" if doubted.has_ignored(path) && !is_metadata(path) => {
            Some(Sign::Weak)
        }
        number if number.starts_with('-') => Some(Sign::Weak),
        _ if is_result && doubted.numbers == Numbers::ZeroIsKnown => None,
        _ => value.as_u64().map(|_| Sign::Other),
    }
}

/// Whether a value says that its write has succeeded.
pub(super) fn shows_success(path: &str, value: Raw<'_>) -> bool {
    value.is_string() && says_success(value.0)
        || of_result(value) == Some(Ending::Succeeded)
        || may_be_status(path) && value.as_u64().is_some() && is_success(value)
}

/// Whether a word only acknowledges a function, as `locked` or `PUT_OK` do. Beside other words, `locked` may be a rejection.
pub(super) fn acknowledges(word: &str, function: &str) -> bool {
    let word = plain(word);
    let rest = word.strip_prefix(&*plain(function)).unwrap_or(&word);
    matches!(
        rest,
        "" | "d" | "ed" | "ack" | "acked" | "acknowledged" | "complete" | "completed"
    ) || says_success(rest)
        || is_success(Raw(&format!("\"{rest}\"")))
}

/// The text by which a sign is declared. Of a message, these are the words before its first number or quotation.
pub(super) fn stem(value: Raw<'_>) -> Cow<'_, str> {
    let mut text = value.as_name();
    // Reports escape a line break, which would then not match.
    if text.contains(char::is_control) {
        let mut lines = text.split(char::is_control);
        text = lines
            .find(|line| !line.trim().is_empty())
            .unwrap_or_default()
            .to_owned()
            .into();
    }
    let Some((first, rest)) = text.split_once(' ') else {
        return text;
    };
    let is_plain = |word: &&str| {
        word.trim_end_matches([':', ',', '.'])
            .chars()
            .all(char::is_alphabetic)
    };
    let words = std::iter::once(first).chain(rest.split(' ').take_while(is_plain));
    words.collect::<Vec<_>>().join(" ").into()
}
