//! Finds errors that may be a store's way to say that a key does not exist, or that a condition was false. Such a response
//! could show a violation, while an operation that has timed out shows nothing.

use std::collections::BTreeMap;

use sibcheck_checkers_core::{
    ending::{Ending, Rejection},
    raw_json::Raw,
};

use super::{
    FieldRole, OtherRoles, OutcomeWord, Remark, Role,
    access::suggested_absence,
    columns::{Column, Fields},
    containers::container_word,
    false_flags::FalseFlags,
    outcome::{has_timed_out, is_error, is_of_transport, plain, said_within, specific},
    outcome_words::is_result_field,
    pairing::Operations,
    sign_words::stem,
};
use crate::shown;

/// The most errors that are kept. Keys are absent at the beginning of a history.
const MAX_ERRORS: usize = 64;

/// The most words for absence that are kept, and the most for rejections.
const MAX_WORDS: usize = 4;

/// Parts of the words for rejections.
const REJECTIONS: &str = "already concurrency condition conflict duplicate mismatch wrongexpected";

/// The errors of a file whose meaning is not known.
#[derive(Debug, Default)]
pub(super) struct OpenErrors {
    /// The first that have words for absence. They may also be about a host or a table.
    absences: Vec<OutcomeWord>,
    /// The first that have words for a rejection, and have left the outcome open.
    rejections: Vec<OutcomeWord>,
    /// Whether one that was read as absence names a container.
    lacks_container: bool,
    /// The first others, by their lines.
    others: BTreeMap<u64, OutcomeWord>,
    /// The first that has left its outcome open, without speaking of a timeout.
    unexplained: Option<OutcomeWord>,
    pub(super) flags: FalseFlags,
}

fn words(error: &str) -> impl Iterator<Item = &str> {
    error.split(|c: char| !c.is_alphanumeric() && c != '_')
}

/// The word of an error that speaks of a false condition.
fn word_of_rejection(error: &str) -> Option<&str> {
    words(error).find(|word| {
        let word = plain(word);
        REJECTIONS.split(' ').any(|part| word.contains(part))
    })
}

/// The words of an error that speak of absence.
fn words_of_absence(error: &str) -> Option<&str> {
    let phrases = [
        "not found",
        "Not Found",
        "not be found",
        "not exist",
        "no such",
    ];
    let is_name = |word: &&str| {
        let word = plain(word);
        matches!(&*word, "miss" | "absent" | "enoent" | "keyerror")
            || ["notfound", "notexist", "nosuch", "cachemiss"]
                .iter()
                .any(|part| word.contains(part))
    };
    let phrase = phrases.into_iter().find(|phrase| error.contains(phrase));
    phrase.or_else(|| words(error).find(is_name))
}

/// The name and the text of the error of a completion. A model gets Porcupine's output whole, so it may be in there.
fn error_within(fields: &Fields) -> Option<(&'static str, String)> {
    said_within(fields, |fields| {
        let error = fields.get(Column::Error).filter(|error| is_error(*error))?;
        Some((fields.spelling(Column::Error)?, error.0.to_owned()))
    })
}

/// The outcome that a field of a failure may give as its reason: 404 or 412 as a code, or such words.
fn reason(path: &str, value: Raw<'_>) -> Option<OutcomeWord> {
    let name = plain(path);
    let is_of_codes = ["code", "err", "http", "status"]
        .iter()
        .any(|part| name.contains(part));
    if !value.is_string() && !is_of_codes && !is_result_field(path) {
        return None;
    }
    match specific(value) {
        Some(Ending::Rejected(Rejection::Missing)) => {
            Some(OutcomeWord::absence(path, &value.as_name()))
        }
        Some(Ending::Rejected(_)) => Some(OutcomeWord::rejection(path, &value.as_name())),
        _ => Some(OutcomeWord::absence(
            path,
            words_of_absence(value.is_string().then_some(value.0)?)?,
        )),
    }
}

/// The same for a field and its members.
fn reasons<'f>((name, value): (&'f str, Raw<'f>)) -> impl Iterator<Item = OutcomeWord> + 'f {
    let members = value.fields().filter_map(move |(member, value)| {
        reason(&format!("{name}.{}", member.trim_start_matches(':')), value)
    });
    reason(name, value).into_iter().chain(members)
}

/// Whether the user or the recorder has said that the outcome of a completion is unknown.
fn is_declared_unknown(fields: &Fields) -> bool {
    [Column::Type, Column::Status]
        .iter()
        .any(|column| matches!(fields.get(*column), Some(Raw("\"info\"" | "\":info\""))))
}

/// An error as a sign of an unknown outcome, if it has words.
fn unexplained((name, error): (&str, Raw<'_>)) -> Option<OutcomeWord> {
    let word = OutcomeWord::rejection(name, &stem(error));
    (error.is_string() && !word.text.is_empty()).then(|| word.as_unknown())
}

impl OpenErrors {
    /// Notes the error of a completion, unless its meaning was declared or understood.
    pub(super) fn note(&mut self, line: u64, fields: &Fields, ending: Ending) {
        self.flags.note(line, fields, ending);
        if !matches!(ending, Ending::Unknown | Ending::Failed) {
            return;
        }
        let error = error_within(fields).filter(|_| !is_declared_unknown(fields));
        let error = error.as_ref().map(|(name, text)| (*name, Raw(text)));
        if ending == Ending::Unknown
            && self.unexplained.is_none()
            && !has_timed_out(fields, is_of_transport)
        {
            self.unexplained = error.and_then(unexplained);
        }
        // Some stores answer so for a key that does not exist.
        let code = fields.get(Column::Status);
        let code = code.filter(|code| matches!(code.as_u64(), Some(400 | 403)));
        let Some((name, error)) = error.or(fields.spelling(Column::Status).zip(code)) else {
            return;
        };
        let is_open = ending == Ending::Unknown && !is_of_transport(error.0);
        let rejection = word_of_rejection(error.0).filter(|_| is_open);
        self.add_words(rejection.map(|word| OutcomeWord::rejection(name, word)));
        if let Some(words) = words_of_absence(error.0) {
            self.add_words([OutcomeWord::absence(name, words)]);
        } else if self.others.len() < MAX_ERRORS && !is_of_transport(error.0) {
            let word = OutcomeWord::absence(name, &stem(error));
            self.others.insert(line, word);
        }
    }

    /// Notes what the other fields of a completion that has shown nothing say. Jepsen's clients decide themselves what an
    /// error has shown.
    pub(super) fn note_reasons(&mut self, fields: &Fields, ending: Ending, is_jepsen: bool) {
        if !matches!(ending, Ending::Unknown | Ending::Failed) || is_declared_unknown(fields) {
            return;
        }
        let named = |column| fields.spelling(column).zip(fields.get(column));
        let errors = [Column::Error, Column::Exception, Column::Value]
            .into_iter()
            .filter(|_| !is_jepsen);
        let known = errors
            .chain([Column::Status, Column::Output])
            .filter_map(named);
        self.add_words(known.chain(fields.others()).flat_map(reasons).next());
    }

    /// Notes whether the error of a completion that has found nothing names a container.
    pub(super) fn note_container(&mut self, fields: &Fields, ending: Ending) {
        self.lacks_container = self.lacks_container
            || ending == Ending::Rejected(Rejection::Missing)
                && fields
                    .get(Column::Error)
                    .is_some_and(|error| container_word(error).is_some());
    }

    fn add_words(&mut self, words: impl IntoIterator<Item = OutcomeWord>) {
        for word in words {
            let kept = if word.is_rejection() {
                &mut self.rejections
            } else {
                &mut self.absences
            };
            if kept.len() < MAX_WORDS && !kept.contains(&word) {
                kept.push(word);
            }
        }
    }

    /// Adds those of a later part of the file.
    pub(super) fn add(&mut self, later: &Self) {
        self.unexplained = self
            .unexplained
            .take()
            .or_else(|| later.unexplained.clone());
        self.lacks_container |= later.lacks_container;
        self.add_words(later.rejections.iter().chain(&later.absences).cloned());
        self.flags.add(&later.flags);
        let room = MAX_ERRORS - self.others.len();
        let others = later.others.iter().take(room);
        self.others
            .extend(others.map(|(line, word)| (*line, word.clone())));
    }

    /// The remarks on errors that may say more than a timeout.
    pub(super) fn remarks(&self, operations: &Operations, declared: &[FieldRole]) -> Vec<Remark> {
        // The import has renamed these fields, but options name those of the file.
        let in_file = |word: &OutcomeWord| {
            let moved = declared.iter().find_map(|field| {
                let mut roles = [Role::Status, Role::Output, Role::Value].into_iter();
                roles.find_map(|role| word.moved(role.into(), field.path_with(role)?))
            });
            moved.unwrap_or_else(|| word.clone())
        };
        let suggested = self
            .absences
            .is_empty()
            .then(|| suggested_absence(&self.others, operations));
        let absences = self.absences.iter().chain(suggested.flatten());
        let absences = absences.filter_map(|word| remark("possible_absence", &[in_file(word)]));
        let rejections = remark(
            "possible_refusal",
            &self.rejections.iter().map(in_file).collect::<Vec<_>>(),
        );
        let container = self.lacks_container.then(|| {
            let text = "a 404 about a bucket or the like shows an absent key".to_owned();
            Remark::new(Remark::MISSING_CONTAINER, "assumed", text)
        });
        let unexplained = self.unexplained.as_ref().map(|word| {
            let text = format!(
                "errors such as {} leave the outcome open",
                shown::value(&serde_json::json!(word.text).to_string())
            );
            let roles = OtherRoles {
                assumed: vec![word.clone().into()],
                other: Vec::new(),
                is_stricter: false,
            };
            Remark::assumption(Remark::UNEXPLAINED_ERROR, text, roles)
        });
        rejections
            .into_iter()
            .chain(absences)
            .chain(remark(
                "possible_answer",
                &self.flags.other_outcomes(operations),
            ))
            .chain(self.flags.remark(operations))
            .chain(unexplained)
            .chain(container)
            .collect()
    }
}

impl OtherRoles {
    /// The reading in which responses that have shown nothing have these outcomes.
    pub(crate) fn of_open_errors(words: &[OutcomeWord]) -> Self {
        Self {
            assumed: words.iter().map(|word| word.as_unknown().into()).collect(),
            other: words.iter().cloned().map(Into::into).collect(),
            is_stricter: true,
        }
    }
}

fn remark(kind: &'static str, words: &[OutcomeWord]) -> Option<Remark> {
    let text = format!(
        "a failure shows nothing, although it may mean {}",
        words.first()?
    );
    Some(Remark::assumption(
        kind,
        text,
        OtherRoles::of_open_errors(words),
    ))
}
