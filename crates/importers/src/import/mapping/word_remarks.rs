//! Turns the unknown words of a file into remarks, with the options that would declare each.

use sibcheck_checkers::{display, ending::Ending, raw_json::Raw};

use super::{
    layout::Layout,
    outcome,
    outcome_rules::is_result_field,
    words::{MAX_WORDS, Meaning, WordCounts},
};
use crate::import::{
    FieldRole, OtherRoles, OutcomeRule, Remark, Role,
    pairing::{Operations, RecordedOperation},
};
use sibcheck_base::outside::Outside;

/// A remark for each word that the user has not declared.
pub(crate) fn remarks(all: &Operations, layout: &Layout) -> Vec<Remark> {
    let mut remarks = Vec::new();
    for ((path, meaning), texts) in &all.words.0 {
        let is_of_success = meaning.is_of_success();
        let has_role = |field: &FieldRole| {
            field.covers(path) && field.role == Role::Ignore
                || field.is_at(path) && field.role == Role::Accepted
        };
        let max_words = if *meaning == Meaning::ErrorCode {
            1
        } else {
            MAX_WORDS
        };
        if is_of_success && texts.len() > max_words || layout.declared().any(has_role) {
            continue;
        }
        let is_result = is_result_field(path) || path == "value";
        let path = path_in_file(path, layout);
        let outcomes = layout.declared().filter_map(FieldRole::outcome);
        let outcomes: Vec<_> = outcomes.filter(|rule| rule.is_at(path)).collect();
        for (text, counts) in texts {
            let json = serde_json::json!(text).to_string();
            let is_declared = outcomes.iter().any(|rule| rule.matches(Raw(&json)));
            let may_be_usual = *meaning != Meaning::Rejected || !outcomes.is_empty() || !is_result;
            let is_no_outcome = is_of_success
                && (is_result && is_data(all, text) || may_be_usual && is_usual(all, counts));
            if !is_declared && !is_no_outcome {
                remarks.push(remark(path, text, *meaning));
            }
        }
    }
    remarks
}

/// The path of a field in its file. The import has renamed a declared status or output.
fn path_in_file<'p>(name: &'p str, layout: &'p Layout) -> &'p str {
    let role = name.parse().ok();
    let path = layout.declared().find_map(|field| field.path_with(role?));
    path.unwrap_or(name)
}

/// Whether a text is a key or a written value, which a write may return.
fn is_data(all: &Operations, text: &str) -> bool {
    let is_same = |value: Raw<'_>| value.as_name() == text;
    let mut keys = all.labels.names.iter().map(|key| Raw(key.as_str()));
    let mut requests = all.list.iter().filter_map(RecordedOperation::request);
    keys.any(|key| key.is_string() && is_same(key))
        || requests.any(|request| {
            let value = request.field("value").unwrap_or(request);
            value
                .items()
                .chain([value])
                .chain(request.field("key"))
                .any(is_same)
        })
}

/// Whether every success of some functions has a word, so that it is how they report one.
fn is_usual(all: &Operations, counts: &WordCounts) -> bool {
    let successes = all
        .list
        .iter()
        .filter(|each| each.marks.ending == Ending::Succeeded);
    let total = successes
        .filter(|each| counts.contains_key(&each.function_name()))
        .count();
    counts.values().sum::<usize>() >= total
}

fn remark(path: &str, text: &str, meaning: Meaning) -> Remark {
    let rejection = OutcomeRule::rejection(path, text);
    let (assumed, other) = match meaning {
        Meaning::AbsentKey => (rejection.as_unknown(), OutcomeRule::absence(path, text)),
        Meaning::FalseCondition => (rejection.as_unknown(), rejection),
        _ if outcome::is_of_transport(text) && !text.contains("reject") => {
            (rejection.as_success(), rejection.as_unknown())
        }
        _ => (rejection.as_success(), rejection),
    };
    let (kind, effect) = match meaning {
        Meaning::AbsentKey => ("possible_absence", "shows nothing"),
        Meaning::FalseCondition => ("possible_refusal", "shows nothing"),
        _ => (Remark::UNKNOWN_RESULT, "is a success"),
    };
    let text = format!(
        "a completion with {} in {} {effect}",
        display::value(&Outside(text)),
        Outside(path)
    );
    let roles = OtherRoles {
        assumed: vec![assumed.into()],
        other: vec![other.into()],
        is_stricter: meaning != Meaning::PerhapsRejected,
    };
    Remark::assumption(kind, text, roles)
}
