//! Scans the lines of `jepsen.log` and of `history.txt`: process, type, function, value, and perhaps an error.
//!
//! ```text
//! INFO  jepsen.util - 0   :invoke :cas    [1 2]
//! INFO [2024-05-12 13:00:04,071] jepsen worker 0 - jepsen.util 0   :invoke :write  9
//! 0   :info   :write  9   :timeout
//! ```
//!
//! A line ends with a line feed. Without one, the last line may have been cut off.

use sibcheck_checkers::raw_json::{Raw, push_string};

use super::edn::Reader;
use crate::import::{
    LineError,
    mapping::{
        batch::Batch,
        event::{Function, not_utf8},
        fields::Fields,
        moment::Moment,
        nemesis::NemesisEvent,
    },
};
use sibcheck_base::outside::Outside;

/// True when a line of a log holds an event.
pub(crate) fn is_event(line: &[u8]) -> bool {
    words(line).is_some()
}

/// Splits a line of a log that holds an event into process, type, function and the rest.
///
/// The process comes first in the line, after a time in brackets, or after the prefix of a logger. That ends in `-`, or in the
/// logger's name if the logger or its thread is Jepsen's own. So output of nodes and other programs is not mistaken for events.
fn words(line: &[u8]) -> Option<[&[u8]; 4]> {
    let mut rest = line;
    let mut word = || {
        rest = rest.trim_ascii_start();
        let end = rest.iter().position(u8::is_ascii_whitespace);
        let (word, after) = rest.split_at(end.unwrap_or(rest.len()));
        rest = after;
        (word, after)
    };
    let logger = |word: &[u8], is_of_worker: bool| {
        let word = word.strip_suffix(b":").unwrap_or(word);
        let is_time = word.ends_with(b"]")
            && word
                .iter()
                .all(|byte| byte.is_ascii_digit() || b"[]:.,+-TZms".contains(byte));
        let is_of_jepsen = is_of_worker || word.starts_with(b"jepsen.");
        is_time || word.is_empty() || word == b"-" || is_of_jepsen && is_logger_name(word)
    };
    let (mut before, mut process, mut kind) = (&b""[..], word().0, word().0);
    let mut is_of_worker = false;
    loop {
        is_of_worker |= matches!(before, b"worker" | b"[worker");
        let (function, after) = word();
        let known = [&b":invoke"[..], b":ok", b":fail", b":info"].contains(&kind);
        if known {
            let holds =
                logger(before, is_of_worker) && is_process(process) && function.starts_with(b":");
            return holds.then_some([process, kind, function, after]);
        }
        if function.is_empty() {
            return None;
        }
        (before, process, kind) = (process, kind, function);
    }
}

/// True when a word names a namespace of Clojure or a class of Java, as `jepsen.print` does.
fn is_logger_name(word: &[u8]) -> bool {
    let is_part = |part: &[u8]| {
        part.first().is_some_and(u8::is_ascii_alphabetic)
            && part
                .iter()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(byte))
    };
    word.contains(&b'.') && word.split(|byte| *byte == b'.').all(is_part)
}

/// True when a word is a number or a keyword.
fn is_process(word: &[u8]) -> bool {
    let digits = || !word.is_empty() && word.iter().all(u8::is_ascii_digit);
    word.starts_with(b":") || digits()
}

/// The last word of a line that ends in the number of a client and a keyword, as one does that was cut before its function.
fn beginning_of_event(line: &[u8]) -> Option<&str> {
    let mut words = str::from_utf8(line).ok()?.split_ascii_whitespace().rev();
    let kind = words.next().filter(|kind| {
        [":invoke", ":ok", ":fail", ":info"]
            .iter()
            .any(|whole| whole.starts_with(kind))
    })?;
    words.next()?.parse::<u64>().ok().map(|_| kind)
}

/// Scans a line. Those without an event are counted.
pub(crate) fn scan(batch: &mut Batch, text: &[u8], fields: &mut Fields) {
    let line = batch.line;
    let words = words(text);
    if let Some([b":nemesis", _, function, rest]) = words {
        let [function, rest] = [function, rest].map(String::from_utf8_lossy);
        batch
            .extras
            .nemesis
            .push(NemesisEvent::new(line, &function, &rest));
    }
    let Some(words) = words.filter(|[process, ..]| !process.starts_with(b":")) else {
        if !text.ends_with(b"\n")
            && let Some(error) =
                beginning_of_event(text).and_then(|kind| cut_off(line, "", kind, None))
        {
            return batch.push_error(error);
        }
        if let Some([process, kind, function, _]) = words {
            let words =
                [process, kind, function].map(|word| str::from_utf8(word).unwrap_or_default());
            batch.extras.note_skipped_operation(line, words);
        }
        batch.extras.skipped += u64::from(!text.trim_ascii().is_empty());
        return;
    };
    let [Ok(process), Ok(kind), Ok(function), Ok(rest)] = words.map(str::from_utf8) else {
        return batch.push_error(not_utf8(line));
    };
    fields.clear();
    let mut json = String::with_capacity(rest.len() + 32);
    for (name, word) in [("process", process), ("type", kind), ("f", function)] {
        push_string(&mut json, word);
        fields.add(name, Raw(&json));
        json.clear();
    }
    let mut reader = Reader::new(rest);
    let has_value = reader.next_form(&mut json);
    let has_value = match reader.flaw.take().map_or(has_value, Err) {
        Ok(has_value) => has_value,
        Err(error) => {
            return batch.push_error(LineError {
                line,
                ..error.at_line(line, rest.as_bytes())
            });
        }
    };
    let value = has_value.then_some(Raw(&json));
    if !text.ends_with(b"\n")
        && (reader.may_be_cut_off() || rest.is_empty())
        && let Some(error) = cut_off(line, kind, function, value)
    {
        batch.push_error(error);
        // Its function still tells the object, unless that is what was cut off.
        if !has_value {
            return;
        }
    }
    value.map(|value| fields.add("value", value));
    batch.extras.tuples |= reader.tuples;
    if reader.has_set {
        batch.extras.first_set.get_or_insert(line);
    }
    // An error may be any text.
    json.clear();
    if reader.next_form(&mut json).is_ok_and(|has_error| has_error) {
        fields.add("error", Raw(&json));
    }
    batch.push(line, fields);
    if let Some(Ok(event)) = batch.events.last_mut() {
        event.time = date(&text[..text.len() - rest.len()]);
    }
}

/// The error of the last line of a log if its last word may have been cut off in a way that matters.
fn cut_off(line: u64, kind: &str, function: &str, value: Option<Raw<'_>>) -> Option<LineError> {
    let what = match (value, Function::named(function)) {
        (None, None) => function,
        (Some(Raw("null" | "true" | "false")), _) => return None,
        (Some(value), Some((function, _))) => {
            let has_only_arguments =
                function.returns_nothing() || function == Function::CompareAndSet;
            let kind_with_value = if has_only_arguments { ":invoke" } else { ":ok" };
            (kind == kind_with_value).then_some(value.0)?
        }
        _ => return None,
    };
    Some(LineError {
        line,
        problem: format!(
            "expected a line feed after the last line: {} may be the beginning of something longer",
            Outside(what)
        ),
        remedy: "copy the file again, or end it with a line feed if it is complete",
    })
}

/// The date and time with which a logger begins a line, as in `2024-05-12 13:00:04,071`.
fn date(line: &[u8]) -> Option<Moment> {
    const FORM: &[u8] = b"0000-00-00 00:00:00";
    let fits = |text: &&[u8]| {
        let mut pairs = text.iter().zip(FORM);
        pairs.all(|(byte, form)| byte == form || byte.is_ascii_digit() && *form == b'0')
    };
    let beginning = &line[..line.len().min(64)];
    let at = beginning.windows(FORM.len()).position(|text| fits(&text))?;
    let is_part = |byte: &&u8| byte.is_ascii_digit() || matches!(byte, b',' | b'.');
    let parts = line[at + FORM.len()..].iter().take_while(is_part).count();
    let text = str::from_utf8(&line[at..at + FORM.len() + parts]).ok()?;
    Moment::of_text(&text.replace(',', "."))
}
