//! Finds signs that a read has failed or found nothing, or that a rejection was a timeout. Each could explain a violation.

use std::collections::BTreeSet;

use sibcheck_checkers_core::{
    ending::{Ending, Rejection},
    raw_json::Raw,
};

use super::{
    nested_values::written_values,
    outcome_words::{OutcomeWord, is_result_field},
    sign_words::{Doubted, Sign, leaves_outcome_open, sign, stem},
    signs::OtherOutcomes,
    verbatim::{is_read, response_or_rejection},
};
use crate::sequential::History;

/// The most errors, and the most values of flags, that are tried.
const MAX_TRIED: usize = 4;

/// Values with which stores say that there is none.
const SENTINELS: [&str; 8] = ["", "-1", "0", "nil", "(nil)", "none", "null", "undefined"];

/// The other outcomes of reads: all their errors as unknown ones, and then each value of a flag as absence.
pub fn other_read_outcomes(history: &History, doubted: Doubted<'_>) -> Vec<OtherOutcomes> {
    let (mut errors, mut flags) = (BTreeSet::new(), BTreeSet::new());
    let exchanges = history.operations.iter().map(|operation| &operation.action);
    for read in exchanges.filter(|each| each.ending == Some(Ending::Succeeded) && is_read(each)) {
        let response = Raw(read.response.as_deref().unwrap_or("null"));
        let is_empty = response.field("value").is_none_or(Raw::is_null);
        for (name, value) in response.fields().filter(|(name, _)| name != "value") {
            let is_unused = doubted.has_ignored(&name);
            let is_flag = value.0 == "false" && is_result_field(&name)
                || is_unused && matches!(value.0, "true" | "false");
            let is_error = || {
                let form = sign(&name, value, &doubted);
                matches!(form, Some(Sign::Error | Sign::Rejection | Sign::Status))
            };
            if doubted
                .declared
                .iter()
                .any(|word| word.path == name && word.status(value, true).is_some())
            {
                continue;
            }
            if is_flag && flags.len() < MAX_TRIED {
                let function = response.field("f").map(Raw::as_name);
                flags.insert((name, value.0, function));
            } else if is_unused && is_empty && errors.len() < MAX_TRIED && is_error() {
                errors.insert((name, stem(value)));
            }
        }
    }
    let errors = errors
        .iter()
        .map(|(name, text)| OutcomeWord::rejection(name, text).as_unknown());
    let mut all = vec![OtherOutcomes {
        words: errors.collect(),
        is_guess: false,
    }];
    all.retain(|errors| !errors.words.is_empty());
    for (name, value, function) in flags {
        let mut word = OutcomeWord::absence(&name, value);
        word.function = function.map(Into::into);
        all.push(OtherOutcomes {
            words: vec![word],
            is_guess: true,
        });
    }
    all
}

/// The outcomes under which a value such as -1 stands for absence, if nobody wrote it and no read returns null. `paths` are
/// those that the user has named for values; in the usual fields, it is rather garbage.
pub fn absence_by_value(history: &History, paths: &[&str]) -> Vec<OtherOutcomes> {
    let exchanges = || history.operations.iter().map(|operation| &operation.action);
    let reads = || {
        let succeeded = exchanges().filter(|each| each.ending == Some(Ending::Succeeded));
        succeeded.filter(|each| is_read(each)).filter_map(|each| {
            let response = Raw(each.response.as_deref()?);
            Some((response, response.field("value")?))
        })
    };
    let is_sentinel = |value: Raw<'_>| {
        SENTINELS
            .iter()
            .any(|own| own.eq_ignore_ascii_case(&value.as_name()))
    };
    let first = paths
        .first()
        .and_then(|_| reads().find(|(_, value)| is_sentinel(*value)));
    let Some((response, value)) = first else {
        return Vec::new();
    };
    let writes: Vec<_> = exchanges().filter(|each| !is_read(each)).collect();
    if written_values(&writes).contains(value.0) || reads().any(|(_, value)| value.is_null()) {
        return Vec::new();
    }
    paths
        .iter()
        .map(|path| {
            let mut word = OutcomeWord::absence(path, &value.as_name());
            word.function = response.field("f").map(|name| name.as_name().into());
            OtherOutcomes {
                words: vec![word],
                is_guess: true,
            }
        })
        .collect()
}

/// The texts in unused fields of rejections that speak of a timeout or a connection, as signs of a rejection.
pub fn doubtful_rejections(history: &History, doubted: Doubted<'_>) -> Vec<OutcomeWord> {
    let exchanges = || history.operations.iter().map(|operation| &operation.action);
    let rejected = exchanges().filter(|each| matches!(each.ending, Some(Ending::Rejected(_))));
    let responses = rejected.filter_map(response_or_rejection);
    let mut words = Vec::new();
    for (name, text) in responses.flat_map(|response| Raw(response).fields()) {
        let is_doubtful = text.is_string()
            && words.len() < MAX_TRIED
            && doubted.has_ignored(&name)
            && leaves_outcome_open(text.0)
            && !doubted.declared.iter().any(|own| own.explains(&name, text));
        let word = is_doubtful.then(|| OutcomeWord::rejection(&name, &stem(text)));
        words.extend(word.filter(|word| !words.contains(word)));
    }
    // A text that successes have too may name a connection.
    let responses = exchanges()
        .filter(|each| each.ending == Some(Ending::Succeeded))
        .filter_map(|each| each.response.as_deref());
    let is_usual = |word: &OutcomeWord| {
        responses.clone().any(|response| {
            Raw(response)
                .field(&word.path)
                .is_some_and(|text| leaves_outcome_open(text.0))
        })
    };
    words.retain(|word| !is_usual(word));
    words
}

/// The declared rejections for all functions as signs of absence, if a read has one. It has no condition to be rejected for.
pub fn rejections_of_reads(history: &History, declared: &[OutcomeWord]) -> Vec<OutcomeWord> {
    let mut exchanges = history.operations.iter().map(|operation| &operation.action);
    let has_any = exchanges.any(|each| {
        matches!(each.ending, Some(Ending::Rejected(why)) if why != Rejection::Missing)
            && is_read(each)
    });
    let words = declared
        .iter()
        .filter(|word| has_any && word.is_rejection() && word.only_function().is_none());
    words
        .map(|word| OutcomeWord::absence(&word.path, &word.text).only_for("get"))
        .collect()
}
