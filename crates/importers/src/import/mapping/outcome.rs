//! The one place that reads how an operation has ended.
//!
//! | a completion has | ending |
//! | --- | --- |
//! | the type `info` | unknown |
//! | 404, 412 or a word such as `ErrVersion` as its type, status or error | rejected |
//! | another status, or the type `fail` | as [`EventKind::of`] says |
//! | another error | unknown |
//! | `swapped` or `acquired` false; `success` false in an event | rejected |
//! | `success` false in a record, which has no other sign of a timeout | unknown |
//!
//! Jepsen's clients decide themselves what an `:error` means, so there it only explains a failure.

use compact_str::CompactString;
use sibcheck_checkers::{
    ending::{Ending, Rejection},
    raw_json::Raw,
};

use super::{columns::Column, fields::Fields};

/// The type of an event: an invocation, or how the operation completed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EventKind {
    Invoke,
    Ok,
    Fail,
    Info,
}

impl EventKind {
    /// The type of an event, given its field for that.
    pub(crate) fn of_event(status: Raw<'_>) -> Option<Self> {
        Self::of(status).or_else(|| match &*plain(status.0) {
            "invocation" | "request" | "call" | "enter" | "start" | "begin" => Some(Self::Invoke),
            "completion" | "response" | "return" | "exit" => Some(Self::Ok),
            _ => None,
        })
    }

    /// The same for fields that may be those of a record, which may be a `request` too.
    pub(crate) fn unless_record(status: Raw<'_>, fields: &Fields) -> Option<Self> {
        let has_start = fields
            .get(Column::Start)
            .is_some_and(|start| !start.is_object());
        if has_start {
            Self::of(status)
        } else {
            Self::of_event(status)
        }
    }

    /// The type of an event, or how an operation ended, in the words and signs that people use. An error may leave the
    /// outcome open.
    pub(crate) fn of(status: Raw<'_>) -> Option<Self> {
        match status.0.as_bytes() {
            b"\"invoke\"" | b"\":invoke\"" => return Some(Self::Invoke),
            b"\"ok\"" | b"\":ok\"" => return Some(Self::Ok),
            b"\"fail\"" | b"\":fail\"" => return Some(Self::Fail),
            _ => {}
        }
        let status = status.as_name().trim_start_matches(':').to_lowercase();
        Some(match status.as_str() {
            "invoke" => Self::Invoke,
            "ok" | "true" | "success" | "succeeded" | "done" | "committed" => Self::Ok,
            "fail" | "failed" | "refused" | "rejected" | "aborted" => Self::Fail,
            "info" | "unknown" | "error" | "timeout" | "timed out" | "timedout"
            | "deadlineexceeded" | "deadline_exceeded" | "false" | "null" => Self::Info,
            // A status code of HTTP.
            code => match code.trim_end_matches(".0").parse().ok()? {
                200..=299 => Self::Ok,
                // Too late, or the server failed: it may have happened.
                408 | 500..=599 => Self::Info,
                400..=499_u64 => Self::Fail,
                _ => return None,
            },
        })
    }
}

/// Where a completion stands.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CompletionSource {
    Event,
    JepsenEvent,
    Record,
}

/// How stores say which value they found in place of the expected one.
const OF_VALUES: [&str; 5] = ["value", "but had", "but was", "but got", "but found"];

/// What else stores compare.
const OF_OTHERS: [&str; 7] = [
    "version",
    "revision",
    "etag",
    "index",
    "generation",
    "sequence",
    "epoch",
];

/// A name in small letters, without separators.
pub(crate) fn plain(name: &str) -> CompactString {
    if name.bytes().all(|byte| byte.is_ascii_lowercase()) {
        return name.into();
    }
    name.chars()
        .filter(char::is_ascii_alphanumeric)
        .map(|letter| letter.to_ascii_lowercase())
        .collect()
}

/// Whether a flag is false, as programs and spreadsheets write that.
pub(crate) fn is_false(flag: Raw<'_>) -> bool {
    ["false", "f", "0", "0.0", "no"]
        .iter()
        .any(|no| no.eq_ignore_ascii_case(flag.0.trim_matches('"')))
}

impl From<EventKind> for Ending {
    fn from(kind: EventKind) -> Self {
        match kind {
            EventKind::Ok => Self::Succeeded,
            EventKind::Fail => Self::Failed,
            EventKind::Info | EventKind::Invoke => Self::Unknown,
        }
    }
}

/// The ending of a code or a word that says more than whether something has failed.
pub(crate) fn specific(status: Raw<'_>) -> Option<Ending> {
    Some(match &*plain(status.0.trim_end_matches(".0")) {
        "404" | "410" | "404notfound" | "notfound" | "keynotfound" | "nosuchkey" | "errnokey" => {
            Ending::Rejected(Rejection::Missing)
        }
        "412" | "412preconditionfailed" | "preconditionfailed" | "errversion" => {
            Ending::Rejected(Rejection::Version)
        }
        "valuemismatch" => Ending::Rejected(Rejection::Condition),
        "errmaybe" => Ending::Executed,
        _ => return None,
    })
}

/// Whether a status says that an operation has succeeded.
pub(crate) fn is_success(status: Raw<'_>) -> bool {
    EventKind::of(status) == Some(EventKind::Ok)
}

/// Whether a status or an error says that a key does not exist.
pub(crate) fn is_not_found(status: Raw<'_>) -> bool {
    specific(status) == Some(Ending::Rejected(Rejection::Missing))
}

/// Whether an error says that no response has come.
pub(crate) fn is_of_transport(error: &str) -> bool {
    let error = plain(error);
    let parts = ["timeout", "timedout", "deadline", "connect", "unavailable"];
    parts.iter().any(|part| error.contains(part))
}

/// What the fields of a completion say, or else those of its result, as in Porcupine's operations.
pub(crate) fn find_in_completion<T>(
    fields: &Fields,
    find: impl Fn(&Fields) -> Option<T>,
) -> Option<T> {
    let result = fields
        .get(Column::Output)
        .filter(|result| result.is_object());
    find(fields).or_else(|| find(&Fields::of(result?)))
}

/// Whether the type, the status or the error of a completion says that no response has come. `is_lost` classifies an error.
pub(crate) fn has_timed_out(fields: &Fields, is_lost: impl Fn(&str) -> bool) -> bool {
    let is_open = |status: Raw<'_>| {
        EventKind::of(status) == Some(EventKind::Info)
            && !matches!(&*plain(status.0), "error" | "false" | "null")
    };
    let is_open_in = |fields: &Fields| {
        let has = |column, test: &dyn Fn(Raw<'_>) -> bool| fields.get(column).is_some_and(test);
        (has(Column::Type, &is_open)
            || has(Column::Status, &is_open)
            || has(Column::TimedOut, &|flag| flag.0 == "true")
            || has(Column::Error, &|error| is_lost(error.0)))
        .then_some(())
    };
    find_in_completion(fields, is_open_in).is_some()
}

/// Whether a flag with this name is true after a timeout, so that false is no rejection.
pub(crate) fn names_timeout(name: &str) -> bool {
    matches!(Column::named(name), Some((Column::TimedOut, _)))
}

/// Whether the name of the status is that of a flag, such as `ok`, in which 0 is false.
pub(crate) fn has_flag_as_status(fields: &Fields) -> bool {
    !matches!(fields.spelling(Column::Status), Some("status" | "outcome"))
}

/// Whether an error is one: some recorders always have the field.
pub(crate) fn is_error(error: Raw<'_>) -> bool {
    let none = [
        "", "0", "false", "null", "nil", "<nil>", "none", "ok", "no error",
    ];
    !none.contains(&&*error.as_name().trim().to_lowercase())
}

/// Parses an error as Maelstrom records it: a keyword, or a vector of a keyword and a text.
///
/// Stores that compare versions reject with the same keyword although the register holds the expected value. So in
/// Jepsen's formats a failed precondition needs a text that speaks of the value.
pub(crate) fn maelstrom_rejection(error: Raw<'_>, needs_text: bool) -> Option<Rejection> {
    let mut items = error.items();
    let name = items.next().unwrap_or(error).as_str()?;
    match name.trim_start_matches(':') {
        "precondition-failed" => {
            // In `history.txt` the text has no quotes, so each word is an item.
            let text = items
                .map(Raw::as_name)
                .collect::<Vec<_>>()
                .join(" ")
                .to_lowercase();
            let mentions = |words: &[&str]| words.iter().any(|word| text.contains(word));
            let is_of_value = !needs_text || mentions(&OF_VALUES) && !mentions(&OF_OTHERS);
            Some(if is_of_value {
                Rejection::Condition
            } else {
                Rejection::Version
            })
        }
        "key-does-not-exist" => Some(Rejection::Missing),
        "empty" | "exhausted" => Some(Rejection::Empty),
        _ => None,
    }
}

/// The ending of a completion of some `kind`, which is `Ok` for a record.
pub(crate) fn ending(kind: EventKind, fields: &Fields, source: CompletionSource) -> Ending {
    let is_jepsen = source == CompletionSource::JepsenEvent;
    let error = fields.get(Column::Error).filter(|error| is_error(*error));
    match kind {
        EventKind::Info | EventKind::Invoke => return Ending::Unknown,
        EventKind::Fail => {
            if let Some(why) = error
                .or(fields.get(Column::Value))
                .and_then(|error| maelstrom_rejection(error, is_jepsen))
            {
                return Ending::Rejected(why);
            }
        }
        // Most completions say nothing else.
        EventKind::Ok
            if error.is_none()
                && ![Column::Status, Column::Swapped, Column::TimedOut]
                    .iter()
                    .any(|column| fields.columns().has(*column)) =>
        {
            return Ending::Succeeded;
        }
        EventKind::Ok => {}
    }
    let error = error.filter(|_| {
        !is_jepsen || kind == EventKind::Fail || fields.spelling(Column::Error) != Some("error")
    });
    let status = fields
        .get(Column::Status)
        .filter(|status| source == CompletionSource::Record || !status.is_null());
    let code = fields.get(Column::Type).filter(|code| !code.is_string());
    if let Some(ending) = [code, status, error]
        .into_iter()
        .flatten()
        .find_map(specific)
    {
        return ending;
    }
    let is_declined = status.is_some_and(|status| {
        status.0 == "false" || is_false(status) && has_flag_as_status(fields)
    });
    let has_timed_out = fields.get(Column::TimedOut) == Some(Raw("true"));
    match status.and_then(EventKind::of) {
        _ if kind == EventKind::Fail => Ending::Failed,
        _ if has_timed_out
            || is_declined && (source == CompletionSource::Record || error.is_some()) =>
        {
            Ending::Unknown
        }
        _ if is_declined => Ending::Rejected(Rejection::Condition),
        Some(kind @ (EventKind::Fail | EventKind::Info)) => kind.into(),
        None if error.is_some() => Ending::Unknown,
        _ if fields.get(Column::Swapped).is_some_and(is_false) => {
            Ending::Rejected(if fields.spelling(Column::Swapped) == Some("swapped") {
                Rejection::NotSwapped
            } else {
                Rejection::Condition
            })
        }
        _ => Ending::Succeeded,
    }
}

/// Whether a response says that its key does not exist, if it is that of a read.
pub(crate) fn found_nothing(ending: Ending, fields: &Fields) -> bool {
    ending == Ending::Rejected(Rejection::Missing)
        || matches!(
            ending,
            Ending::Succeeded | Ending::Rejected(Rejection::NotSwapped)
        ) && fields.get(Column::Output) == Some(Raw("false"))
            && fields.spelling(Column::Output) == Some("found")
}

/// How a write ended that returned this word, and of which nothing else tells it. A number may also be a version.
pub(crate) fn result_ending(word: Raw<'_>) -> Option<Ending> {
    let word =
        Some(word).filter(|word| word.is_string() && word.0.contains(char::is_alphabetic))?;
    specific(word).or(EventKind::of(word)
        .filter(|kind| *kind != EventKind::Invoke)
        .map(Ending::from))
}

/// Whether the result of a write is a word that is not understood.
pub(crate) fn is_unknown_word(result: Raw<'_>) -> bool {
    result.is_string() && result.0.contains(char::is_alphabetic) && result_ending(result).is_none()
}

/// Whether the result of a write says something that is not read: no known outcome, nor the value that was written.
/// The true of a delete may say that its key existed.
pub(crate) fn is_ignored(result: Raw<'_>, fields: &Fields, is_delete: bool) -> bool {
    !matches!(result.0, "null" | "\"\"")
        && (result.0 != "true" || is_delete)
        && result_ending(result).is_none()
        && Some(result) != fields.get(Column::Value)
}

/// The ending of a response that is given as text.
pub(crate) fn response_ending(response: &str) -> Ending {
    ending(
        EventKind::Ok,
        &Fields::of(Raw(response)),
        CompletionSource::Event,
    )
}
