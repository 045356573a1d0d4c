//! Finds signs that a write which was read as a success may have had another outcome. `verify` tries each such reading.
//!
//! A sign is a value in the response to a write, either in its result or in a field that no check has used. It counts only if
//! it sets some writes apart from others, or is a result that names a refusal. Nothing here decides an outcome.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    columns::Column,
    outcome::{Kind, is_error, is_unknown_word, of_result, plain},
    outcome_words::{OutcomeWord, is_in_result, is_result_field},
    verbatim::write_function,
};
use crate::sequential::History;

/// The most distinct signs of one form in a field of outcomes, and the most such fields.
const MAX_SIGNS: usize = 4;
const MAX_FIELDS: usize = 4;

/// The most paths that are examined, and the most names in one.
const MAX_PATHS: usize = 100;
const MAX_DEPTH: usize = 4;

/// Words that say that something was done.
const SUCCESSES: &str = "accepted acquired added appended applied changed created deleted \
    inserted modified new released removed replaced saved stored updated written";

/// Parts of words that say that it was not.
const REFUSALS: &str =
    "abort conflict denied duplicate error exception exists fail invalid mismatch refus reject";

/// What is known about the reading that is doubted.
#[derive(Clone, Copy, Debug)]
pub struct Doubted<'a> {
    /// The fields that it has not used.
    pub unused: &'a [&'a str],
    /// The outcomes that the user has declared.
    pub declared: &'a [OutcomeWord],
    /// Whether values always count that successes often have too: any flag, null, 0, or a negative number.
    pub tries_weak_signs: bool,
    /// The meaning of the numbers that writes return.
    pub numbers: Numbers,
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
enum Sign {
    /// A value that successes often have too.
    Weak,
    /// A result of null.
    Empty,
    /// A count of 0, or a flag whose name says that nothing was done.
    NoEffect,
    /// A value in a field for errors.
    Error,
    /// A word for a refusal.
    Refusal,
    /// Another word without digits.
    Word,
    /// A word with digits: the code of an error, or a tag.
    Code,
    /// A number that may be an error of HTTP.
    Status,
}

fn says_success(word: &str) -> bool {
    let word = plain(word);
    SUCCESSES.split(' ').any(|success| word == success)
}

fn says_refusal(word: &str) -> bool {
    let word = plain(word);
    word.strip_prefix("not").is_some_and(says_success)
        || word.starts_with("err")
        || REFUSALS.split(' ').any(|part| word.contains(part))
}

/// The form of the sign that a value is, if it is no success.
fn sign(path: &str, value: Raw<'_>, doubted: &Doubted<'_>) -> Option<Sign> {
    let name = plain(path.rsplit('.').next()?);
    if name.starts_with("err") || name.ends_with("code") || name == "rc" || name == "exception" {
        return (is_error(value) && Kind::of(value) != Some(Kind::Ok)).then_some(Sign::Error);
    }
    let is_count =
        name == "n" || name.contains("rows") || name.contains("count") && !name.contains("account");
    let (is_result, is_in_result) = (is_result_field(path), is_in_result(path));
    match value.0 {
        // A model may have read this flag.
        "false" if is_result => doubted.unused.contains(&path).then_some(Sign::Weak),
        "true" if is_result => None,
        "true" if says_refusal(&name) && !name.starts_with("if") => Some(Sign::NoEffect),
        "false" if says_success(&name) => Some(Sign::NoEffect),
        "true" | "false" => Some(Sign::Weak),
        "0" if is_count => Some(Sign::NoEffect),
        word if is_unknown_word(value) && !says_refusal(word) => {
            let has_digit = word.contains(|c: char| c.is_ascii_digit());
            Some(if has_digit { Sign::Code } else { Sign::Word })
        }
        _ if is_unknown_word(value) || of_result(value).is_some() => Some(Sign::Refusal),
        "null" => is_result.then_some(Sign::Empty),
        _ if is_in_result && doubted.numbers == Numbers::Known => None,
        "0" => (is_in_result && doubted.numbers == Numbers::Unknown).then_some(Sign::Weak),
        _ if is_in_result && matches!(value.as_u64(), Some(400..=599)) => Some(Sign::Status),
        number => number.starts_with('-').then_some(Sign::Weak),
    }
}

/// A number of responses for each function.
type Counts<'h> = BTreeMap<&'h str, usize>;

/// The values of one field in the responses to successful writes.
#[derive(Default)]
struct Field<'h> {
    /// Whether one is a word for a success, which shows that the field holds outcomes.
    has_success: bool,
    /// The first signs of each form, with the responses that have them.
    signs: BTreeMap<&'h str, (Sign, Counts<'h>)>,
    /// The first two values that are no signs.
    others: BTreeSet<&'h str>,
    /// The responses that have any sign but an empty result.
    marked: Counts<'h>,
}

impl<'h> Field<'h> {
    fn count(&self, form: Sign) -> usize {
        self.signs.values().filter(|(own, _)| *own == form).count()
    }

    fn add(&mut self, function: &'h str, value: Raw<'h>, form: Sign) {
        if form != Sign::Empty {
            *self.marked.entry(function).or_default() += 1;
        }
        if self.signs.contains_key(value.0) || self.count(form) <= MAX_SIGNS {
            let (_, counts) = self.signs.entry(value.0).or_insert((form, Counts::new()));
            *counts.entry(function).or_default() += 1;
        }
    }
}

/// The responses to the successful writes of a history.
struct Responses<'h> {
    doubted: Doubted<'h>,
    /// Whether operations are records, which have each field on both sides.
    are_records: bool,
    /// The name of the field for results, if a write has one.
    result: Option<String>,
    writes: Counts<'h>,
    fields: BTreeMap<String, Field<'h>>,
    /// The values that were written. A write may return the one that it has replaced.
    written: BTreeSet<&'h str>,
}

impl<'h> Responses<'h> {
    fn of(history: &'h History, doubted: Doubted<'h>) -> Self {
        let exchanges = || history.operations.iter().map(|operation| &operation.action);
        let writes = || {
            let succeeded = exchanges().filter(|each| each.ending == Some(Ending::Succeeded));
            succeeded.filter_map(|each| {
                let response = Raw(each.response.as_deref()?);
                Some((write_function(each)?, Raw(&each.request), response))
            })
        };
        let is_start = |name: &str| matches!(Column::named(name), Some((Column::Start, _)));
        let are_records = writes()
            .next()
            .is_some_and(|(_, request, _)| request.fields().any(|(name, _)| is_start(&name)));
        let mut names = writes().flat_map(|(.., response)| response.fields().map(|(name, _)| name));
        let values = exchanges().filter_map(|exchange| Raw(&exchange.request).field("value"));
        let mut responses = Self {
            doubted,
            are_records,
            result: names.find(|name| is_result_field(name)).map(Into::into),
            writes: Counts::new(),
            fields: BTreeMap::new(),
            written: values.map(|value| value.0).collect(),
        };
        for (function, request, response) in writes() {
            responses.add(function, request, response);
        }
        responses
    }

    fn add(&mut self, function: &'h str, request: Raw<'h>, response: Raw<'h>) {
        *self.writes.entry(function).or_default() += 1;
        let unused = self.doubted.unused;
        for (name, value) in response.fields().filter(|(name, _)| name != "value") {
            let is_within = |path: &&str| *path == name || path.split('.').next() == Some(&*name);
            let is_echo = || !self.are_records && request.field(&name) == Some(value);
            if is_result_field(&name) || unused.iter().any(is_within) && !is_echo() {
                self.add_value(function, &name, value);
            }
        }
        // A table has no empty cells.
        let missing = self.result.as_ref();
        let missing = missing.filter(|name| self.are_records && response.field(name).is_none());
        if let Some(name) = missing.cloned() {
            self.add_value(function, &name, Raw::NULL);
        }
    }

    fn add_value(&mut self, function: &'h str, path: &str, value: Raw<'h>) {
        if value.is_object() && path.split('.').count() < MAX_DEPTH {
            for (name, inner) in value.fields() {
                let path = format!("{path}.{}", name.trim_start_matches(':'));
                self.add_value(function, &path, inner);
            }
            return;
        }
        let is_success = value.is_string() && says_success(value.0)
            || of_result(value) == Some(Ending::Succeeded)
            || is_in_result(path) && matches!(value.0, "200" | "201" | "202" | "204");
        let mut declared = self.doubted.declared.iter();
        let is_settled = is_success || declared.any(|word| word.explains(path, value));
        let form = sign(path, value, &self.doubted).filter(|_| !is_settled);
        if !self.fields.contains_key(path) && self.fields.len() < MAX_PATHS {
            self.fields.insert(path.to_owned(), Field::default());
        }
        if let Some(field) = self.fields.get_mut(path) {
            field.has_success |= is_success;
            match form {
                Some(form) => field.add(function, value, form),
                None if field.others.len() < 2 => _ = field.others.insert(value.0),
                None => {}
            }
        }
    }

    /// Whether some function has other responses than these.
    fn has_others(&self, counts: &Counts<'_>) -> bool {
        let mut counts = counts.iter();
        counts.any(|(function, count)| self.writes.get(function) > Some(count))
    }

    /// The signs of a field that count, if there are any.
    fn signs<'s>(&self, path: &'s str, field: &Field<'s>) -> Option<Signs<'s>> {
        let is_declared = self.doubted.declared.iter().any(|word| word.path == path);
        let has_outcomes = field.has_success || is_declared;
        let is_result = is_result_field(path);
        // A result that has two values, such as 1 and 0, says yes or no.
        let is_answer = is_result
            && field.signs.len() + field.others.len() == 2
            && !field.signs.keys().any(|value| self.written.contains(value));
        let tries_weak = self.doubted.tries_weak_signs || is_answer;
        let counts = |form, responses: &Counts<'_>| {
            let sets_apart = self.has_others(responses);
            match form {
                Sign::Weak => sets_apart && tries_weak,
                Sign::Empty => sets_apart && (has_outcomes || self.doubted.tries_weak_signs),
                Sign::NoEffect | Sign::Error => sets_apart,
                Sign::Refusal => sets_apart || is_result,
                Sign::Word => has_outcomes || is_result && sets_apart,
                // A store that returns tags does so for each success.
                Sign::Code => has_outcomes || is_result && self.has_others(&field.marked),
                Sign::Status => has_outcomes,
            }
        };
        let (mut all, mut marked) = (Vec::new(), Counts::new());
        for (value, (form, responses)) in &field.signs {
            if counts(*form, responses)
                && field.count(*form) <= MAX_SIGNS
                && !(Raw(value).is_string() && self.written.contains(value))
            {
                all.push((Raw(value), *form));
                for (function, count) in responses {
                    *marked.entry(function).or_default() += count;
                }
            }
        }
        let may_all_refuse = has_outcomes
            || self.has_others(&marked)
            || all.iter().all(|(_, form)| *form == Sign::Refusal);
        (!all.is_empty()).then_some(Signs {
            path,
            all,
            may_all_refuse,
        })
    }
}

/// The signs of one field.
struct Signs<'s> {
    path: &'s str,
    all: Vec<(Raw<'s>, Sign)>,
    /// Whether they may all be refusals. Otherwise one of them is how the store reports a success.
    may_all_refuse: bool,
}

impl Signs<'_> {
    fn rejections(&self, keep: impl Fn(Raw<'_>, Sign) -> bool) -> Vec<OutcomeWord> {
        let kept = self.all.iter().filter(|(value, form)| keep(*value, *form));
        kept.map(|(value, _)| OutcomeWord::rejection(self.path, *value))
            .collect()
    }

    /// The sets of signs that may be the rejections: all, or all but one.
    fn choices(&self) -> impl Iterator<Item = Vec<OutcomeWord>> {
        let all = self.may_all_refuse.then(|| self.rejections(|_, _| true));
        let others = |(success, _): &(Raw<'_>, _)| self.rejections(|value, _| value != *success);
        all.into_iter().chain(self.all.iter().map(others))
    }
}

/// The sets of other outcomes that the successful writes of a history may have had, the smallest changes first.
pub fn other_outcomes(history: &History, doubted: Doubted<'_>) -> Vec<Vec<OutcomeWord>> {
    let responses = Responses::of(history, doubted);
    let fields = responses.fields.iter();
    let mut fields: Vec<_> = fields
        .filter_map(|(path, field)| responses.signs(path, field))
        .collect();
    fields.sort_by_key(|signs| signs.all.iter().all(|(_, form)| *form == Sign::Weak));
    fields.truncate(MAX_FIELDS);
    let of_all_fields = |keep: fn(Sign) -> bool| -> Vec<_> {
        let fields = fields.iter().filter(|signs| signs.may_all_refuse);
        fields
            .flat_map(|signs| signs.rejections(|_, form| keep(form)))
            .collect()
    };
    let strong = of_all_fields(|form| form != Sign::Weak);
    let single = || fields.iter().flat_map(Signs::choices);
    let with_strong = single().filter_map(|mut choice| {
        let path = choice.first()?.path.clone();
        choice.extend(strong.iter().filter(|word| word.path != path).cloned());
        Some(choice)
    });
    // After an error such as a timeout, some writes have taken effect and others have not.
    let errors = of_all_fields(|form| !matches!(form, Sign::Weak | Sign::Empty | Sign::NoEffect));
    let unknown = errors.iter().map(OutcomeWord::as_unknown).collect();
    let mut sets = Vec::new();
    for set in single().chain(with_strong).chain([unknown]) {
        if !set.is_empty() && !sets.contains(&set) {
            sets.push(set);
        }
    }
    sets
}
