//! Finds a 404 that is about a bucket or a table. A store may create that with its first key, so that the key is absent, or
//! may have failed to reach it.

use std::collections::BTreeSet;

use sibcheck_checkers_core::{
    ending::{Ending, Rejection},
    raw_json::Raw,
};

use super::{
    columns::Column, outcome::plain, outcome_words::OutcomeWord, verbatim::response_or_rejection,
};
use crate::sequential::History;

/// What stores keep their keys in.
const CONTAINERS: &str = "bucket collection container database index namespace route shard table";

/// The most words that are tried.
const MAX_WORDS: usize = 4;

/// The word with which a text says that a container does not exist, as in `NoSuchBucket` or `table "users" not found`.
fn container_in(text: &str) -> Option<&str> {
    let words = text
        .split([' ', '(', ')', ',', ':'])
        .filter(|word| !word.is_empty());
    let words: Vec<_> = words
        .map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()))
        .collect();
    let is = |at: Option<usize>, names: &str| {
        let word = at.and_then(|at| words.get(at));
        word.is_some_and(|word| names.split(' ').any(|name| word.eq_ignore_ascii_case(name)))
    };
    let is_compound = |word: &str| {
        let word = plain(word);
        CONTAINERS.split(' ').any(|name| {
            word.match_indices(name).any(|(at, _)| {
                word[..at].ends_with("nosuch") || word[at + name.len()..].starts_with("notfound")
            })
        })
    };
    let is_missing = |at: usize| {
        let before = at.checked_sub(1);
        let is_denied = [at + 1, at + 2]
            .into_iter()
            .any(|next| is(Some(next), "not does"));
        is(before, "such") || is_denied && !is(before, "in of from key")
    };
    let at = (0..words.len())
        .find(|at| is_compound(words[*at]) || is(Some(*at), CONTAINERS) && is_missing(*at))?;
    Some(words[at])
}

/// The same for an error, or for the texts in an object down to the members of its members.
pub(super) fn container_word(error: Raw<'_>) -> Option<&str> {
    let members = error.fields().map(|(_, member)| member);
    let values = members.flat_map(|member| member.fields().map(|(_, inner)| inner).chain([member]));
    values
        .chain([error])
        .filter(|value| value.is_string())
        .find_map(|text| container_in(text.0))
}

/// The signs of absence that name a container, in responses which have found nothing and have no declared outcome.
pub fn missing_containers(history: &History, declared: &[OutcomeWord]) -> Vec<OutcomeWord> {
    let exchanges = history.operations.iter().map(|operation| &operation.action);
    let mut words = BTreeSet::new();
    for exchange in
        exchanges.filter(|each| each.ending == Some(Ending::Rejected(Rejection::Missing)))
    {
        let response = Raw(response_or_rejection(exchange).unwrap_or("null"));
        for (name, field) in response.fields() {
            let may_explain = matches!(
                Column::named(&name),
                None | Some((Column::Error | Column::Output, _))
            );
            if may_explain
                && !declared.iter().any(|own| own.explains(&name, field))
                && let Some(word) = container_word(field)
            {
                words.insert((name, word));
            }
        }
        if words.len() >= MAX_WORDS {
            break;
        }
    }
    words
        .iter()
        .map(|(name, word)| OutcomeWord::absence(name, word))
        .collect()
}
