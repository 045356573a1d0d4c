//! The events in a piece of a file, as the scanner of each syntax collects them.

use std::{collections::BTreeSet, sync::Arc};

use sibcheck_checkers::{ending::Ending, history::Name, raw_json::Raw};

use super::{
    columns::{Column, Columns},
    event::{EventKind, Function, RecordedEvent, is_nemesis},
    fields::Fields,
    hints::{HintCache, Hints},
    layout::Layout,
    nemesis::NemesisEvent,
    numbering::Numbering,
    outcome::CompletionSource,
    outcome_rules::{DECLARED_SUCCESS, is_result_field},
    records, verbatim,
    words::Word,
};
use crate::import::{ImportError, LineError};

/// The most names of unknown fields that are kept.
pub(crate) const MAX_UNKNOWN_FIELDS: usize = 20;

/// How events are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Syntax {
    Edn,
    /// Lines of `jepsen.log` or `history.txt`.
    Log,
    #[default]
    JsonLines,
    /// JSON objects that are in an array or span lines.
    Json,
}

/// What a file has besides the events of clients.
#[derive(Debug, Default)]
pub(crate) struct Extras {
    /// The number of lines and events that do not come from clients.
    pub(crate) skipped: u64,
    /// The line of the first of them that is a successful operation all the same.
    pub(crate) first_skipped_operation: Option<u64>,
    /// Those of them that come from the nemesis.
    pub(crate) nemesis: Vec<NemesisEvent>,
    /// The first line whose value has a set of several elements.
    pub(crate) first_set: Option<u64>,
    /// Whether a tag marked a value as a key and a value.
    pub(crate) tuples: bool,
    /// The known fields that events of clients have.
    pub(crate) columns: Columns,
    /// The names of their other fields.
    pub(crate) unknown: BTreeSet<Name>,
    pub(crate) hints: Hints,
    /// How each function is first spelt.
    words: Vec<(Function, Name)>,
}

impl Extras {
    pub(crate) fn add(&mut self, other: &Self) {
        self.skipped += other.skipped;
        self.first_skipped_operation = self
            .first_skipped_operation
            .or(other.first_skipped_operation);
        self.nemesis.extend_from_slice(&other.nemesis);
        self.first_set = self.first_set.or(other.first_set);
        self.tuples |= other.tuples;
        self.hints.add(&other.hints);
        for (function, word) in &other.words {
            self.add_word(*function, || word.clone());
        }
        self.columns |= other.columns;
        other.unknown.iter().for_each(|name| self.add_unknown(name));
    }

    /// Notes a skipped event with this process, type and function, if it completes an operation of some object.
    pub(crate) fn note_skipped_operation(&mut self, line: u64, words: [&str; 3]) {
        let [process, kind, function] = words.map(|word| word.trim_matches(['"', ':']));
        if process != "nemesis" && kind == "ok" && Function::named(function).is_some() {
            self.first_skipped_operation.get_or_insert(line);
        }
    }

    fn add_word(&mut self, function: Function, word: impl FnOnce() -> Name) {
        if self.words.iter().all(|(known, _)| *known != function) {
            self.words.push((function, word()));
        }
    }

    /// Lets an error quote a function as the file spells it.
    pub(crate) fn in_own_words(&self, mut error: ImportError) -> ImportError {
        if let ImportError::OtherObject { function, .. } = &mut error
            && let Some((meant, _)) = Function::named(function)
            && let Some((_, word)) = self.words.iter().find(|(known, _)| *known == meant)
        {
            word.as_str().trim_start_matches(':').clone_into(function);
        }
        error
    }

    fn add_unknown(&mut self, name: &Name) {
        if self.unknown.len() < MAX_UNKNOWN_FIELDS && !self.unknown.contains(name) {
            self.unknown.insert(name.clone());
        }
    }
}

/// The events in a piece of text.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) syntax: Syntax,
    /// Whether each object or row is a whole operation.
    pub(crate) of_records: bool,
    pub(crate) layout: Arc<Layout>,
    /// Events and what is wrong in their place. A [`LineError`] leaves the events before it valid.
    pub(crate) events: Vec<Result<RecordedEvent, ImportError>>,
    pub(crate) extras: Extras,
    /// How many bytes were scanned, and the line on which the rest begins.
    pub(crate) consumed: usize,
    pub(crate) line: u64,
    /// Whether an error of syntax makes the rest of the file unreadable.
    pub(crate) is_broken: bool,
    pub(crate) numbering: Numbering,
    pub(crate) names: HintCache,
}

impl Batch {
    pub(crate) const fn is_edn(&self) -> bool {
        matches!(self.syntax, Syntax::Edn | Syntax::Log)
    }

    /// Adds the event or the record with these fields, unless it is none of a client.
    pub(crate) fn push(&mut self, line: u64, fields: &mut Fields) {
        if let Some(client) = &self.layout.client
            && !fields.columns().has(Column::Client)
        {
            fields.add("client", Raw(client));
        }
        match self.layout.rewritten(fields) {
            Some(mut own) => self.push_as_named(line, &mut own),
            None => self.push_as_named(line, fields),
        }
    }

    /// Notes an event that does not come from a client.
    pub(super) fn skip(&mut self, line: u64, fields: &Fields) {
        self.extras.skipped += 1;
        self.extras.nemesis.extend(NemesisEvent::of(line, fields));
    }

    fn push_as_named(&mut self, line: u64, fields: &mut Fields) {
        if is_nemesis(fields, self.is_edn()) {
            let columns = [Column::Client, Column::Type, Column::Function];
            let words = columns.map(|column| fields.get(column).map_or("", |word| word.0));
            self.extras.note_skipped_operation(line, words);
            return self.skip(line, fields);
        }
        // The format of EDN does not say what its maps are.
        self.of_records |= self.syntax == Syntax::Edn
            && fields.columns().has(Column::Start)
            && records::is_record(fields)
            && !records::is_typed_record(fields);
        if self.layout.is_verbatim {
            let source = match (self.of_records, self.is_edn()) {
                (true, _) => CompletionSource::Record,
                (_, true) => CompletionSource::JepsenEvent,
                _ => CompletionSource::Event,
            };
            if let Err(error) =
                verbatim::events(line, fields, source, |event| self.events.push(Ok(event)))
            {
                self.push_error(error);
            }
            return self.note_questions(fields);
        } else if self.of_records {
            match records::events(line, fields) {
                Ok(events) => self.events.extend(events.map(Ok)),
                Err(error) => self.events.push(Err(error)),
            }
        } else {
            let event = RecordedEvent::of(line, fields, self.is_edn());
            let has_no_time = event.as_ref().is_ok_and(|event| event.time.is_none());
            if has_no_time && fields.given(Column::Time).is_some() {
                self.extras.add_unknown(&Column::Time.name().into());
            }
            self.events.push(event);
        }
        if let (
            Some(Ok(RecordedEvent {
                function: Some(function),
                ..
            })),
            Some(word),
        ) = (self.events.last(), fields.get(Column::Function))
        {
            self.extras
                .add_word(*function, || Name::from(&*word.as_name()));
        }
        if self
            .numbering
            .note_and_detect_gap(fields.get(Column::Index))
        {
            fields.ignore(Column::Index);
        }
        // That is no name of a server, and may be the entry of a tree.
        if fields.get(Column::Node).is_some_and(Raw::is_object) {
            fields.ignore(Column::Node);
        }
        self.note_questions(fields);
        self.extras.columns |= fields.columns();
        for name in fields.unknown() {
            self.extras.add_unknown(name);
        }
    }

    /// Notes what the fields of the last event leave open.
    fn note_questions(&mut self, fields: &Fields) {
        let is_jepsen = self.is_edn() && !self.of_records;
        let is_verbatim = self.layout.is_verbatim;
        let Some(Ok(event)) = self.events.last_mut() else {
            return;
        };
        let ending = event.marks.ending;
        let mut word = match ending {
            _ if event.kind == EventKind::Invoke => None,
            Ending::Succeeded if event.function == Some(Function::Read) => None,
            Ending::Succeeded => Word::of_success(fields, is_verbatim),
            // Jepsen's clients decide themselves what an error has shown.
            Ending::Unknown | Ending::Failed if !is_jepsen => Word::of_failure(fields),
            _ => None,
        };
        let mut visit = |path: &str, hint, value: Raw<'_>| {
            self.extras.hints.note(path, hint, value);
            word = word
                .take()
                .or_else(|| Word::of_hint(path, hint, value, ending));
        };
        let exception = if !is_jepsen || ending == Ending::Succeeded {
            fields.given(Column::Exception)
        } else {
            None
        };
        for (name, value) in fields
            .others()
            .chain(exception.map(|value| ("exception", value)))
        {
            self.names.visit(&[], name, value, &mut visit);
        }
        // A model has not opened the arguments and the result yet, and an object may have left the result unused.
        let has_unused_result = || {
            fields
                .unknown()
                .iter()
                .any(|name| is_result_field(name.as_str()))
        };
        for column in [Column::Value, Column::Output] {
            let object = fields.get(column).filter(|value| value.is_object());
            if let Some(object) = object
                && (is_verbatim || column == Column::Output && has_unused_result())
            {
                for (name, value) in object.fields() {
                    self.names
                        .visit(&[], name.trim_start_matches(':'), value, &mut visit);
                }
            }
        }
        let is_settled = |column| {
            matches!(
                fields.get(column),
                Some(DECLARED_SUCCESS | Raw("\"info\"" | "\":info\""))
            )
        };
        event.word = match word {
            Some(word) if !is_settled(Column::Type) && !is_settled(Column::Status) => {
                Some(Box::new(word))
            }
            _ => None,
        };
    }

    pub(crate) fn push_error(&mut self, error: LineError) {
        self.events.push(Err(error.into()));
    }

    /// Marks the text up to `end` as scanned.
    pub(crate) fn advance(&mut self, text: &[u8], end: usize) {
        self.line += memchr::memchr_iter(b'\n', &text[self.consumed..end]).count() as u64;
        self.consumed = end;
    }

    /// Gives each line to `scan`, with its line feed.
    pub(crate) fn each_line(&mut self, text: &[u8], scan: fn(&mut Self, &[u8], &mut Fields)) {
        let mut fields = self.layout.fields();
        while self.consumed < text.len() {
            let rest = &text[self.consumed..];
            let length = memchr::memchr(b'\n', rest).map_or(rest.len(), |end| end + 1);
            scan(self, &rest[..length], &mut fields);
            self.consumed += length;
            self.line += 1;
        }
    }
}
