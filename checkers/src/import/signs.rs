//! Finds signs that a write which was read as a success may have had another outcome. `verify` tries each such reading.
//!
//! A sign is a value in the response to a write, either in its result or in a field that no check has used. Nothing here
//! decides an outcome, and the two verdicts need different signs to be doubted:
//!
//! - A violation could be explained by any of a field's few values that sets some writes apart from others.
//! - In a valid history the writes have taken effect, which suggests that their values mean success. So a value counts only
//!   if it is a result that is not understood, or if a name or a word shows that its field holds outcomes.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    columns::Column,
    event::Function,
    field_shapes::is_metadata,
    outcome::plain,
    outcome_words::{OutcomeWord, is_result_field},
    roles::names_field,
    sign_words::{Doubted, Sign, acknowledges, leaves_outcome_open, shows_success, sign, stem},
    verbatim::write_function,
};
use crate::sequential::History;

/// The most distinct signs of one form in a field of outcomes, and the most such fields.
const MAX_SIGNS: usize = 4;
const MAX_FIELDS: usize = 4;

/// The most functions of writes that are also examined one by one.
const MAX_FUNCTIONS: usize = 6;

/// How many writes with a weak sign must have been read to show that it is no rejection. Fewer may be the violation.
const MIN_REFUTATIONS: usize = 3;

/// The most paths that are examined, and the most names in one.
const MAX_PATHS: usize = 100;
const MAX_DEPTH: usize = 4;

/// A number of responses for each function.
type Counts<'h> = BTreeMap<&'h str, usize>;

/// A successful write.
#[derive(Clone, Copy)]
struct Write<'h> {
    function: &'h str,
    /// Whether a read has returned its value, which no other write has.
    was_read: bool,
}

/// The responses that have one sign.
struct Marked<'h> {
    form: Sign,
    responses: Counts<'h>,
    /// How many of their writes were read.
    refutations: usize,
    /// Whether it is also a key or a value, which a write may return.
    is_data: bool,
}

/// The values of one field in the responses to successful writes.
#[derive(Default)]
struct Field<'h> {
    /// Whether one is a word for a success, which shows that the field holds outcomes.
    has_success: bool,
    /// The first signs of each form.
    signs: BTreeMap<Cow<'h, str>, Marked<'h>>,
    /// The first two values that are no signs.
    others: BTreeSet<&'h str>,
    /// The responses that have a word or a code.
    worded: Counts<'h>,
}

impl<'h> Field<'h> {
    fn count(&self, form: Sign) -> usize {
        self.signs.values().filter(|own| own.form == form).count()
    }

    fn add(&mut self, write: Write<'h>, value: Raw<'h>, form: Sign, data: &BTreeSet<&str>) {
        if !matches!(form, Sign::Empty | Sign::Other) {
            *self.worded.entry(write.function).or_default() += 1;
        }
        let text = stem(value);
        if self.signs.contains_key(&text) || self.count(form) <= MAX_SIGNS {
            let marked = self.signs.entry(text).or_insert_with(|| Marked {
                form,
                responses: Counts::new(),
                refutations: 0,
                is_data: data.contains(value.0),
            });
            *marked.responses.entry(write.function).or_default() += 1;
            marked.refutations += usize::from(write.was_read);
        }
    }

    /// Whether its numbers or codes may be outcomes. Versions and ids are neither 0 nor repeated.
    fn has_codes(&self) -> bool {
        self.signs.iter().any(|(text, marked)| {
            matches!(&**text, "0" | "null") || marked.responses.values().any(|count| *count > 1)
        })
    }
}

/// The values that one operation has written, and a read has returned.
fn values_read(history: &History) -> BTreeSet<&str> {
    let (mut writers, mut read) = (BTreeMap::new(), BTreeSet::new());
    let exchanges = || history.operations.iter().map(|operation| &operation.action);
    for write in exchanges().filter(|each| write_function(each).is_some()) {
        if let Some(value) = Raw(&write.request).field("value") {
            *writers.entry(value.0).or_insert(0) += 1;
        }
    }
    let reads = exchanges().filter(|each| write_function(each).is_none());
    for value in reads.filter_map(|each| Raw(each.response.as_deref()?).field("value")) {
        let values = value
            .items()
            .chain([value])
            .filter(|value| !value.is_null());
        read.extend(
            values
                .map(|value| value.0)
                .filter(|value| writers.get(value) == Some(&1)),
        );
    }
    read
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
    /// The keys and values of requests.
    data: BTreeSet<&'h str>,
}

impl<'h> Responses<'h> {
    /// Those of all functions, or of only one.
    fn of(history: &'h History, doubted: Doubted<'h>, only: Option<&str>) -> Self {
        let exchanges = || history.operations.iter().map(|operation| &operation.action);
        let writes = || {
            let succeeded = exchanges().filter(|each| each.ending == Some(Ending::Succeeded));
            succeeded.filter_map(|each| {
                let response = Raw(each.response.as_deref()?);
                let function =
                    write_function(each).filter(|own| only.is_none_or(|only| only == *own))?;
                Some((function, Raw(&each.request), response))
            })
        };
        let is_start = |name: &str| matches!(Column::named(name), Some((Column::Start, _)));
        let are_records = writes()
            .next()
            .is_some_and(|(_, request, _)| request.fields().any(|(name, _)| is_start(&name)));
        let mut names = writes().flat_map(|(.., response)| response.fields().map(|(name, _)| name));
        let asked = exchanges().flat_map(|exchange| Raw(&exchange.request).fields());
        let data =
            asked.filter(|(name, value)| name == "value" || name == "key" && value.is_string());
        let mut responses = Self {
            doubted,
            are_records,
            result: names.find(|name| is_result_field(name)).map(Into::into),
            writes: Counts::new(),
            fields: BTreeMap::new(),
            data: data.map(|(_, value)| value.0).collect(),
        };
        let read = doubted.tries_weak_signs.then(|| values_read(history));
        for (function, request, response) in writes() {
            let was_read = read.as_ref().is_some_and(|read| {
                request
                    .field("value")
                    .is_some_and(|value| read.contains(value.0))
            });
            responses.add(Write { function, was_read }, request, response);
        }
        responses
    }

    fn add(&mut self, write: Write<'h>, request: Raw<'h>, response: Raw<'h>) {
        *self.writes.entry(write.function).or_default() += 1;
        let unused = self.doubted.unused;
        for (name, value) in response.fields().filter(|(name, _)| name != "value") {
            let is_within =
                |path: &&str| names_field(path, &name) || path.split('.').next() == Some(&*name);
            let is_echo = || !self.are_records && request.field(&name) == Some(value);
            if is_result_field(&name) || unused.iter().any(is_within) && !is_echo() {
                self.add_value(write, &name, value);
            }
        }
        // An event may have its result in the place of its value. Models read flags and numbers there.
        let own = response.field("value").filter(|value| {
            // Another request may have 0 or 1 as its value.
            let is_count = matches!(value.0, "0" | "1") && request.field("value") != Some(*value);
            !self.are_records
                && self.result.is_none()
                && !value.is_null()
                && (is_count || !self.data.contains(value.0))
        });
        if let Some(value) =
            own.filter(|value| value.is_string() || self.doubted.has_ignored("value"))
        {
            self.add_value(write, "value", value);
        }
        // A table has no empty cells.
        let missing = self.result.as_ref();
        let missing = missing.filter(|name| self.are_records && response.field(name).is_none());
        if let Some(name) = missing.cloned() {
            self.add_value(write, &name, Raw::NULL);
        }
    }

    fn add_value(&mut self, write: Write<'h>, path: &str, value: Raw<'h>) {
        if value.is_object() && path.split('.').count() < MAX_DEPTH {
            for (name, inner) in value.fields() {
                let path = format!("{path}.{}", name.trim_start_matches(':'));
                self.add_value(write, &path, inner);
            }
            return;
        }
        // A list of errors is empty after a success.
        if let Some(first) = value.items().next()
            && (plain(path).contains("error") || first.is_object() && self.doubted.tries_weak_signs)
            && !is_metadata(path)
            && path.split('.').count() < MAX_DEPTH
        {
            return self.add_value(write, &format!("{path}.0"), first);
        }
        let is_success = shows_success(path, value);
        let mut declared = self.doubted.declared.iter();
        let is_settled = is_success || declared.any(|word| word.explains(path, value));
        let is_own = is_result_field(path) || path == "value";
        let form = match sign(path, value, &self.doubted) {
            _ if is_settled => None,
            Some(_)
                if is_own
                    && value.0 == "false"
                    && Function::is_swap(&Raw(write.function).as_name()) =>
            {
                Some(Sign::Rejection)
            }
            form => form,
        };
        if !self.fields.contains_key(path) && self.fields.len() < MAX_PATHS {
            self.fields.insert(path.to_owned(), Field::default());
        }
        if let Some(field) = self.fields.get_mut(path) {
            field.has_success |= is_success;
            match form {
                Some(form) => field.add(write, value, form, &self.data),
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

    /// The form with which a sign counts, if it does.
    fn weigh(
        &self,
        path: &str,
        field: &Field<'_>,
        text: &str,
        marked: &Marked<'_>,
    ) -> Option<Sign> {
        let has_outcomes = self.has_outcomes(path, field);
        let is_result = is_result_field(path);
        let is_own = is_result || path == "value";
        let sets_apart = self.has_others(&marked.responses);
        // The value of a delete says whether its key existed, which a model checks.
        let is_delete = |function: &&str| Function::covers("delete", &Raw(function).as_name());
        // A result that has two values, such as 1 and 0, says yes or no.
        let is_answer = (is_result || is_own && !marked.responses.keys().all(is_delete))
            && field.signs.len() + field.others.len() == 2
            && !field
                .signs
                .values()
                .any(|marked| marked.is_data && marked.form != Sign::Other);
        let is_understood = || {
            marked
                .responses
                .keys()
                .all(|function| acknowledges(text, function))
        };
        let is_strong = match marked.form {
            Sign::Weak => sets_apart && is_answer,
            Sign::Empty => sets_apart && has_outcomes,
            Sign::NoEffect | Sign::Error => sets_apart,
            Sign::Rejection => sets_apart || is_own,
            // If the user has named the rejections, what all other writes say is the success.
            Sign::Word
                if !sets_apart
                    && !field.has_success
                    && self.doubted.names_only_rejections(path) =>
            {
                false
            }
            Sign::Word => has_outcomes || is_result && (sets_apart || !is_understood()),
            // A store that returns tags does so for each success.
            Sign::Code => has_outcomes || is_result && self.has_others(&field.worded),
            Sign::Status => has_outcomes,
            Sign::Other => false,
        };
        let is_weak = match marked.form {
            Sign::Weak | Sign::Empty => true,
            _ if is_metadata(path) || !is_own && !self.doubted.has_ignored(path) => false,
            Sign::Word => true,
            _ => field.has_codes() || marked.form == Sign::Code && self.has_others(&field.worded),
        };
        let is_text = matches!(marked.form, Sign::Rejection | Sign::Word | Sign::Code);
        if field.count(marked.form) > MAX_SIGNS || is_text && marked.is_data {
            None
        } else if is_strong {
            Some(marked.form)
        } else {
            let may_explain =
                self.doubted.tries_weak_signs && sets_apart && marked.refutations < MIN_REFUTATIONS;
            (is_weak && may_explain).then_some(Sign::Weak)
        }
    }

    /// The signs of a field that count, if there are any.
    fn signs<'s>(&self, path: &'s str, field: &'s Field<'_>) -> Option<Signs<'s>> {
        let (mut all, mut responses) = (Vec::new(), Counts::new());
        for (text, marked) in &field.signs {
            if let Some(form) = self.weigh(path, field, text, marked) {
                all.push((&**text, form));
                for (function, count) in &marked.responses {
                    *responses.entry(function).or_default() += count;
                }
            }
        }
        let may_all_reject = self.has_outcomes(path, field)
            || self.has_others(&responses)
            || all.len() == 1
            || all.iter().all(|(_, form)| *form == Sign::Rejection);
        let frequency = |text: &&str| field.signs[*text].responses.values().sum::<usize>();
        Some(Signs {
            path,
            rarest: all.iter().map(|(text, _)| *text).min_by_key(frequency)?,
            all,
            may_all_reject,
        })
    }

    /// Whether a word or the user has shown that a field holds outcomes.
    fn has_outcomes(&self, path: &str, field: &Field<'_>) -> bool {
        field.has_success || self.doubted.declared.iter().any(|word| word.path == path)
    }
}

/// The signs of one field.
struct Signs<'s> {
    path: &'s str,
    all: Vec<(&'s str, Sign)>,
    rarest: &'s str,
    /// Whether they may all be rejections. Otherwise one of them is how the store reports a success.
    may_all_reject: bool,
}

impl Signs<'_> {
    fn rejections(&self, keep: impl Fn(&str, Sign) -> bool) -> Vec<OutcomeWord> {
        let kept = self.all.iter().filter(|(text, form)| keep(text, *form));
        kept.map(|(text, _)| self.outcome(text)).collect()
    }

    /// What a sign means, if it is no success.
    fn outcome(&self, text: &str) -> OutcomeWord {
        let rejection = OutcomeWord::rejection(self.path, text);
        if leaves_outcome_open(text) {
            rejection.as_unknown()
        } else {
            rejection
        }
    }

    /// The sets of signs that may be the rejections: all, all but one, or one.
    fn choices(&self) -> impl Iterator<Item = Vec<OutcomeWord>> {
        let all = self.may_all_reject.then(|| self.rejections(|_, _| true));
        let texts = || self.all.iter().map(|(text, _)| *text);
        let but_one = texts().map(|success| self.rejections(|text, _| text != success));
        let one = texts().map(|rejection| self.rejections(|text, _| text == rejection));
        // One of several values that nothing marks is probably the success.
        let is_guess = self.all.iter().all(|(_, form)| *form == Sign::Weak);
        let (first, last) = if is_guess { (None, all) } else { (all, None) };
        first.into_iter().chain(but_one).chain(one).chain(last)
    }
}

/// Other outcomes for some writes.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct OtherOutcomes {
    /// The texts that show them.
    pub words: Vec<OutcomeWord>,
    /// Whether nothing suggests that some of these texts are outcomes.
    pub is_guess: bool,
}

/// The sets of other outcomes that the successful writes of a history may have had, the smallest changes first.
pub fn other_outcomes(history: &History, doubted: Doubted<'_>) -> Vec<OtherOutcomes> {
    let responses = Responses::of(history, doubted, None);
    let mut all = outcomes_of(&responses);
    // A value that several functions return may be a rejection of only one.
    let is_shared = |word: &OutcomeWord| {
        let marked = responses
            .fields
            .get(&word.path)
            .and_then(|field| field.signs.get(&*word.text));
        marked.is_some_and(|marked| marked.responses.len() > 1)
    };
    let has_several =
        doubted.tries_weak_signs && (2..=MAX_FUNCTIONS).contains(&responses.writes.len());
    for function in responses.writes.keys().filter(|_| has_several) {
        let own = outcomes_of(&Responses::of(history, doubted, Some(function)));
        for OtherOutcomes { mut words, .. } in own
            .into_iter()
            .filter(|own| own.words.iter().any(is_shared))
        {
            for word in &mut words {
                word.function = Some(Raw(function).as_name().into());
            }
            all.push(OtherOutcomes {
                words,
                is_guess: true,
            });
        }
    }
    all
}

/// The same for some responses.
fn outcomes_of(responses: &Responses<'_>) -> Vec<OtherOutcomes> {
    let fields = responses.fields.iter();
    let mut fields: Vec<_> = fields
        .filter_map(|(path, field)| responses.signs(path, field))
        .collect();
    fields.sort_by_key(|signs| signs.all.iter().all(|(_, form)| *form == Sign::Weak));
    fields.truncate(MAX_FIELDS);
    let of_all_fields = |keep: fn(Sign) -> bool| -> Vec<_> {
        let has_success = |signs: &Signs<'_>| signs.all.iter().any(|(_, form)| !keep(*form));
        let fields = fields
            .iter()
            .filter(|signs| signs.may_all_reject || has_success(signs));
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
    // A flag such as `existed` may be a rejection of only those writes that have a condition.
    let open = strong.iter().filter(|_| responses.doubted.tries_weak_signs);
    let open = open.map(OutcomeWord::as_unknown).collect();
    // Each kind of rejection may have a flag of its own.
    let rarest = fields.iter().map(|signs| signs.outcome(signs.rarest));
    let mut sets = Vec::new();
    for set in single()
        .chain(with_strong)
        .chain([unknown, rarest.collect(), open])
    {
        if !set.is_empty() && !sets.contains(&set) {
            sets.push(set);
        }
    }
    let guesses = fields
        .iter()
        .flat_map(|signs| signs.rejections(|_, form| form == Sign::Weak));
    let guesses: Vec<_> = guesses.collect();
    let weighed = sets.into_iter().map(|words| OtherOutcomes {
        is_guess: responses.doubted.tries_weak_signs
            && words.iter().any(|word| guesses.contains(word)),
        words,
    });
    weighed.collect()
}
