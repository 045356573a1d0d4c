//! Checks the reads of a list or a text, which may converge and still be wrong.
//!
//! - **Local effect.** At its own replica, an operation does what it does to a plain list.
//! - **Membership.** A replica holds the elements whose insertion it has received, less those whose removal it has
//!   received. The author's reads before and after a removal show which element that was.
//! - **Order.** Two elements have one order in all reads: the weak list specification of Attiya et al. (2016).
//!
//! Only replicas that wait for no update are checked. The elements of a string are its characters. Equal elements cannot be
//! told apart, so they are counted but not ordered. The cost is O(reads² · elements).

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};

use crate::{
    assertion::{LOCAL_EFFECT, Mismatch, NO_LOST_UPDATE, Test},
    contract::Model,
    splice::{Splice, Split, characters, spliced},
    step_set::StepSet,
};

/// The law that a replica holds only what was inserted.
const GARBAGE_READ: &str = "garbage read";

/// What is known of a read before it is made.
#[derive(Clone, Debug)]
pub(crate) struct PlannedRead {
    /// The position of its result.
    pub(crate) result: usize,
    /// That of the replica's previous one.
    pub(crate) before: Option<usize>,
    pub(crate) step: usize,
    /// What the replica has done in between.
    pub(crate) splices: Vec<Splice>,
    /// Whether that must have the effect that it has on a plain list.
    pub(crate) has_local_effect: bool,
    /// The updates that it shows, if they and their effects are certain.
    pub(crate) updates: Option<StepSet>,
}

/// Why the reads of a script have not all passed.
pub(crate) enum Stop {
    /// The result at this position is wrong.
    Wrong(usize, Box<Mismatch>),
    /// Elements do not come back as they were written, so they cannot be followed.
    Untracked,
}

/// The steps that have inserted and removed an element, or one that equals it.
struct Element<'a> {
    text: &'a str,
    insertions: Vec<usize>,
    removals: Vec<usize>,
}

/// What the reads so far have shown. Elements are numbered as they are first seen.
#[derive(Default)]
struct Checker<'a> {
    numbers: BTreeMap<&'a str, usize>,
    elements: Vec<Element<'a>>,
    /// The distinct reads with their elements.
    reads: Vec<(&'a PlannedRead, Vec<usize>)>,
}

/// Checks the reads that have a result. Those with the same updates are known to be equal.
pub(crate) fn check(model: Model, reads: &[PlannedRead], results: &[Json]) -> Result<(), Stop> {
    let mut checker = Checker::default();
    let mut seen = BTreeSet::new();
    for read in reads.iter().take_while(|read| read.result < results.len()) {
        let actual = &results[read.result];
        let wrong = |mismatch| Stop::Wrong(read.result, Box::new(mismatch));
        let other_item = actual
            .as_array()
            .into_iter()
            .flatten()
            .find(|item| !item.is_string());
        if model == Model::List && has_separators(actual)
            || other_item.is_some() && checker.elements.is_empty()
        {
            return Err(Stop::Untracked);
        } else if let Some(item) = other_item {
            let why = format!("{item} is there, although only strings were inserted");
            return Err(wrong(Mismatch {
                test: Test::Count(item.clone(), 0, 0),
                ..Mismatch::new(GARBAGE_READ, why, json!({"element": item, "times": 0}))
            }));
        }
        if let Some(half) = lone_surrogate(actual) {
            let why = format!("half of a surrogate pair, {half}, is there: a character was split");
            return Err(wrong(Mismatch {
                test: Test::Lacks(half.to_owned()),
                ..Mismatch::new(GARBAGE_READ, why, json!("whole characters"))
            }));
        }
        if !read.splices.is_empty() {
            let before = read.before.map_or(&Json::Null, |at| &results[at]);
            let expected = other_plain_effect(before, &read.splices, actual);
            if read.has_local_effect
                && let Some(expected) = expected.clone()
            {
                return Err(wrong(Mismatch::new(
                    LOCAL_EFFECT,
                    "an operation does not change its own replica as it changes a plain list or text",
                    expected,
                )));
            }
            checker
                .record(read, before, actual, expected.is_none())
                .ok_or(Stop::Untracked)?;
        }
        if let Some(updates) = read.updates.filter(|updates| seen.insert(*updates)) {
            // What a replica holds before any insertion was not written by the script.
            if checker.elements.is_empty() && !elements(actual).is_empty() {
                return Err(Stop::Untracked);
            }
            let numbers: Vec<_> = elements(actual)
                .into_iter()
                .map(|text| checker.number(text))
                .collect();
            if let Some(mismatch) = checker
                .check_membership(&numbers, updates)
                .or_else(|| checker.check_order(&numbers, results))
            {
                return Err(wrong(mismatch));
            }
            checker.reads.push((read, numbers));
        }
    }
    Ok(())
}

/// Whether a list is read as a string with punctuation or white space, which none of its values has.
fn has_separators(result: &Json) -> bool {
    let is_separator = |c: char| c.is_ascii() && !c.is_ascii_alphanumeric();
    result
        .as_str()
        .is_some_and(|text| text.contains(is_separator))
}

/// The elements of a result.
fn elements(result: &Json) -> Vec<&str> {
    match result {
        Json::Array(items) => items.iter().filter_map(Json::as_str).collect(),
        other => characters(other.as_str().unwrap_or_default()),
    }
}

/// The first lone surrogate in a text, as the escape sequence that has replaced it. No script inserts a backslash.
fn lone_surrogate(result: &Json) -> Option<&str> {
    let text = result.as_str()?;
    text[text.find("\\ud")?..].get(..6)
}

/// The values that were joined to a text. Each begins with a `v`.
fn values(text: &str) -> Vec<&str> {
    let mut bounds: Vec<_> = text.match_indices('v').map(|(at, _)| at).collect();
    bounds.push(text.len());
    bounds
        .windows(2)
        .map(|pair| &text[pair[0]..pair[1]])
        .collect()
}

/// What a plain list would hold after some splices, if that is not the actual result. The positions of a list that is read
/// as a string may count its characters or its values.
fn other_plain_effect(before: &Json, splices: &[Splice], actual: &Json) -> Option<Json> {
    let Json::String(actual) = actual else {
        return Some(json!(spliced(elements(before), splices, values)))
            .filter(|plain| plain != actual);
    };
    let before = before.as_str().unwrap_or_default();
    let plain = |split: Split| spliced(split(before), splices, split).concat();
    let has_values = before.starts_with('v');
    (plain(characters) != *actual && !(has_values && plain(values) == *actual))
        .then(|| json!(plain(characters)))
}

impl<'a> Checker<'a> {
    fn number(&mut self, text: &'a str) -> usize {
        *self.numbers.entry(text).or_insert_with(|| {
            self.elements.push(Element {
                text,
                insertions: Vec::new(),
                removals: Vec::new(),
            });
            self.elements.len() - 1
        })
    }

    /// Notes what an update has inserted and removed. Returns `None` unless its author's reads show that. They do if its
    /// effect `is_plain`, or differs from that only in the place.
    fn record(
        &mut self,
        read: &'a PlannedRead,
        before: &'a Json,
        after: &'a Json,
        is_plain: bool,
    ) -> Option<()> {
        let split: Split = if after.is_string() {
            characters
        } else {
            values
        };
        let inserted: Vec<_> = read
            .splices
            .iter()
            .flat_map(|splice| split(&splice.text))
            .collect();
        let mut removed = [elements(before), inserted.clone()].concat();
        for text in elements(after) {
            removed.remove(removed.iter().position(|other| *other == text)?);
        }
        if !is_plain
            && removed.len()
                != read
                    .splices
                    .iter()
                    .map(|splice| splice.delete)
                    .sum::<usize>()
        {
            return None;
        }
        for text in inserted {
            let number = self.number(text);
            self.elements[number].insertions.push(read.step);
        }
        for text in removed {
            let number = self.number(text);
            self.elements[number].removals.push(read.step);
        }
        Some(())
    }

    fn check_membership(&self, numbers: &[usize], updates: StepSet) -> Option<Mismatch> {
        let mut counts = vec![0; self.elements.len()];
        for number in numbers {
            counts[*number] += 1;
        }
        let received =
            |steps: &[usize]| steps.iter().filter(|step| updates.contains(**step)).count();
        self.elements
            .iter()
            .zip(counts)
            .find_map(|(element, count)| {
                let insertions = received(&element.insertions);
                let removals = received(&element.removals);
                // Concurrent removals may have taken the same one.
                let least = insertions.saturating_sub(removals);
                let most = insertions.saturating_sub(removals.min(1));
                let (law, why) = match count {
                    _ if count < least => (
                        NO_LOST_UPDATE,
                        "is missing, although its insertion was received and no removal",
                    ),
                    _ if count <= most => return None,
                    _ if insertions == 0 => (
                        GARBAGE_READ,
                        "is there, although no insertion of it was received",
                    ),
                    _ if count > insertions => (
                        "duplicate element",
                        "is there more often than it was inserted",
                    ),
                    _ => (
                        NO_LOST_UPDATE,
                        "is still there, although its removal was received",
                    ),
                };
                let text = element.text;
                Some(Mismatch {
                    test: Test::Count(json!(text), least, most),
                    ..Mismatch::new(
                        law,
                        format!("{text:?} {why}"),
                        json!({"element": text, "times": count.clamp(least, most)}),
                    )
                })
            })
    }

    fn check_order(&self, numbers: &[usize], results: &[Json]) -> Option<Mismatch> {
        let mut places = vec![None; self.elements.len()];
        for (place, number) in numbers.iter().enumerate() {
            places[*number] = (self.elements[*number].insertions.len() == 1).then_some(place);
        }
        self.reads.iter().rev().find_map(|(earlier, theirs)| {
            let common = || theirs.iter().filter_map(|number| places[*number]);
            let (first, second) = common()
                .zip(common().skip(1))
                .find(|(first, second)| first > second)?;
            let [first, second] = [first, second].map(|place| self.elements[numbers[place]].text);
            let why = format!(
                "{first:?} came before {second:?} after step {}, and now comes after it",
                earlier.step + 1
            );
            Some(Mismatch {
                test: Test::SameOrder(earlier.result, [json!(first), json!(second)]),
                ..Mismatch::new("element order", why, results[earlier.result].clone())
            })
        })
    }
}
