//! Unusual keys and values that reveal bugs in stores, by kind.
//!
//! Each [`DataKind`] is a family of keys or values that careless stores confuse with each other or change: texts
//! with a common beginning or end, texts that look like numbers, texts with two forms in Unicode, and JSON
//! numbers that some languages round. The first members ([`DataKind::shapes`]) have all peculiarities of the
//! kind; further ones repeat them with other numbers. A plan uses only a few kinds, as in swarm testing, and
//! several members of each, since stores fail when similar ones meet.

use std::{collections::BTreeSet, fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use sibcheck_base::sorting::Gather as _;

use crate::{
    simulation::Purpose,
    workloads::{Workload, with_workload},
};

use super::{Choices, Plan, strata::STRATA};

macro_rules! kinds {
    ($($variant:ident, $table:ident, $name:literal;)*) => {
        /// A kind of key or value that breaks stores.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum DataKind {
            $(#[doc = $name] $variant,)*
        }

        impl DataKind {
            /// Every kind: of keys first, then of values.
            pub const ALL: [Self; [$(Self::$variant),*].len()] = [$(Self::$variant),*];

            /// The name on the command line.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// Whether it is a kind of keys or of values.
            pub const fn table(self) -> Table {
                match self {
                    $(Self::$variant => Table::$table,)*
                }
            }
        }
    };
}

/// A table of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Table {
    /// The keys.
    Keys,
    /// The values.
    Values,
}

kinds! {
    AffixedKeys, Keys, "affixed-keys";
    PrefixKeys, Keys, "prefix-keys";
    DigitKeys, Keys, "digit-keys";
    CasedKeys, Keys, "cased-keys";
    PathKeys, Keys, "path-keys";
    SpacedKeys, Keys, "spaced-keys";
    UnicodeKeys, Keys, "unicode-keys";
    ReservedKeys, Keys, "reserved-keys";
    EmptyKeys, Keys, "empty-keys";
    LongKeys, Keys, "long-keys";
    Nulls, Values, "nulls";
    Booleans, Values, "booleans";
    Integers, Values, "integers";
    NegativeIntegers, Values, "negative-integers";
    BigIntegers, Values, "big-integers";
    Fractions, Values, "fractions";
    WholeFloats, Values, "whole-floats";
    Arrays, Values, "arrays";
    Objects, Values, "objects";
    NumberTexts, Values, "number-texts";
    PrefixTexts, Values, "prefix-texts";
    CasedTexts, Values, "cased-texts";
    SpacedTexts, Values, "spaced-texts";
    UnicodeTexts, Values, "unicode-texts";
    EmptyTexts, Values, "empty-texts";
    LongTexts, Values, "long-texts";
}

/// The length of long keys: more than file systems allow in a name, for stores that use keys as file names.
const LONG_KEY: usize = 300;
/// The length of long texts: more than the buffers of some line readers, and than most database columns.
const LONG_TEXT: usize = 5_000;

/// Texts in two Unicode forms each, and some that are equal only after case folding or normalisation.
const TWINS: [&str; 8] = [
    "caf\u{e9}",
    "cafe\u{301}",
    "\u{212b}",
    "\u{c5}",
    "\u{fb01}n",
    "fin",
    "stra\u{df}e",
    "\u{1f600}",
];

/// Texts with a special meaning in some language.
const RESERVED: [&str; 8] = [
    "__proto__",
    "constructor",
    "toString",
    "null",
    "undefined",
    "None",
    "nil",
    "${key}",
];

/// Texts that look like numbers, or like other JSON.
const NUMBERS: [&str; 10] = [
    "1", "1.0", "01", "1e0", "0", "-0", "0x1", "NaN", "true", "null",
];

/// Texts that differ only in white space.
const SPACED: [&str; 7] = ["a b", "ab", "a b ", " a b", "a  b", "a\tb", "a\nb"];

/// Texts that differ only as paths.
const PATHS: [&str; 7] = ["a/b", "a", "a/", "/a", "a//b", "a/./b", "../a"];

impl DataKind {
    /// The number of members, from the first on, that show all peculiarities of the kind.
    pub const fn shapes(self) -> usize {
        match self {
            Self::EmptyKeys | Self::EmptyTexts | Self::Nulls => 1,
            Self::AffixedKeys
            | Self::LongKeys
            | Self::LongTexts
            | Self::Booleans
            | Self::NegativeIntegers
            | Self::BigIntegers
            | Self::Fractions
            | Self::WholeFloats => 2,
            Self::PrefixKeys | Self::PrefixTexts => 3,
            Self::Integers | Self::Arrays | Self::Objects | Self::CasedKeys | Self::CasedTexts => 4,
            Self::DigitKeys => 6,
            Self::PathKeys => PATHS.len(),
            Self::SpacedKeys | Self::SpacedTexts => SPACED.len(),
            Self::UnicodeKeys | Self::UnicodeTexts => TWINS.len(),
            Self::ReservedKeys => RESERVED.len(),
            Self::NumberTexts => NUMBERS.len(),
        }
    }

    /// Its shapes, without those that are a kind of their own: negative integers among the integers.
    pub fn samples(self) -> Vec<Json> {
        let shapes = (0..self.shapes()).filter_map(|at| self.member(at));
        shapes
            .filter(|shape| self != Self::Integers || !is_negative(shape))
            .collect()
    }

    /// The plainest value of its type, which kinds of one type share. `None` for a kind of keys.
    pub fn plainest_value(self) -> Option<Json> {
        Some(match self {
            _ if self.table() == Table::Keys => return None,
            Self::Nulls => Json::Null,
            Self::Booleans => json!(true),
            Self::Integers => json!(2),
            // -1 often stands for a missing value.
            Self::NegativeIntegers => json!(-3),
            // A double holds the next one exactly.
            Self::BigIntegers => self.member(0)?,
            Self::Fractions => json!(1.5),
            Self::WholeFloats => json!(1.0),
            Self::Arrays => json!([1]),
            Self::Objects => json!({"a": 1}),
            _ => json!("v1"),
        })
    }

    /// The member at a position, or `None` if the kind has no more. All members differ.
    pub fn member(self, at: usize) -> Option<Json> {
        let number = at as u64;
        Some(match self {
            Self::AffixedKeys => format!("user:{at}:name").into(),
            Self::PrefixKeys | Self::PrefixTexts if at < 64 => "p".repeat(at + 1).into(),
            Self::DigitKeys | Self::NumberTexts => listed(&NUMBERS, at, "", ".0"),
            Self::CasedKeys | Self::CasedTexts => cased(at)?.into(),
            Self::PathKeys => listed(&PATHS, at, "a/", "/"),
            Self::SpacedKeys | Self::SpacedTexts => listed(&SPACED, at, "a ", " "),
            Self::UnicodeKeys | Self::UnicodeTexts => match TWINS.get(at) {
                Some(text) => Json::from(*text),
                // Each number in two forms.
                None => format!("{}{}", TWINS[at % 2], at / 2).into(),
            },
            Self::ReservedKeys => Json::from(*RESERVED.get(at)?),
            Self::EmptyKeys | Self::EmptyTexts if at == 0 => "".into(),
            Self::LongKeys => format!("{}{at}", "k".repeat(LONG_KEY)).into(),
            Self::LongTexts => format!("{}{at}", "x".repeat(LONG_TEXT)).into(),
            Self::Nulls if at == 0 => Json::Null,
            Self::Booleans if at < 2 => (at == 0).into(),
            Self::Integers if at.is_multiple_of(2) => number.into(),
            Self::Integers => json!(-i64::from(u32::try_from(at).ok()?)),
            Self::NegativeIntegers => Self::Integers.member(at.checked_mul(2)? + 1)?,
            // Neighbouring integers that a double cannot distinguish.
            Self::BigIntegers => json!((1_u64 << 53) + 1 + number),
            Self::Fractions => json!(f64::from(u32::try_from(at).ok()?) + 0.5),
            Self::WholeFloats => json!(f64::from(u32::try_from(at).ok()?)),
            Self::Arrays => match at % 4 {
                0 if at == 0 => json!([]),
                0 => json!([null, at]),
                1 => json!([at]),
                2 => json!([[at]]),
                _ => json!([at.to_string(), {"a": []}]),
            },
            Self::Objects => match at % 4 {
                0 if at == 0 => json!({}),
                0 => json!({"": at}),
                1 => json!({"b": {"a": at}, "a": null}),
                // This looks like an answer of a store.
                2 => json!({"value": at, "vc": {"n1": 1}, "tombstone": true}),
                _ => json!({"type": "error", "code": at}),
            },
            Self::PrefixKeys
            | Self::PrefixTexts
            | Self::EmptyKeys
            | Self::EmptyTexts
            | Self::Nulls
            | Self::Booleans => return None,
        })
    }
}

fn is_negative(value: &Json) -> bool {
    value.as_i64().is_some_and(i64::is_negative)
}

/// An entry of the list. Beyond its end, a number after the text `before`, alternately without and with
/// `ending`.
fn listed(list: &[&str], at: usize, before: &str, ending: &str) -> Json {
    let number = at / 2 * 11;
    let ending = if at % 2 == 1 { ending } else { "" };
    list.get(at).map_or_else(
        || format!("{before}{number}{ending}").into(),
        |text| Json::from(*text),
    )
}

/// One word with a different set of letters in upper case for each position.
fn cased(at: usize) -> Option<String> {
    const WORD: &str = "basket";
    if at >= 1 << WORD.len() {
        return None;
    }
    let letters = WORD.chars().enumerate();
    Some(
        letters
            .map(|(bit, letter)| {
                if at >> bit & 1 == 1 {
                    letter.to_ascii_uppercase()
                } else {
                    letter
                }
            })
            .collect(),
    )
}

impl fmt::Display for DataKind {
    /// Writes the kind in words, as in `empty keys`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.name().replace('-', " "))
    }
}

/// A set of kinds, and of requests, that are left out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DataKinds(u32);

/// The name of compare-and-sets in a set of kinds, and their place there, behind all kinds.
const CAS: &str = "cas";
const CAS_BIT: u32 = 1 << 31;

/// An unknown name of a kind of key or value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "there is no kind {name:?} of keys or values; the kinds are {}, cas (which is a request), all and none",
    known()
)]
pub struct UnknownKind {
    name: String,
}

fn known() -> String {
    DataKind::ALL.map(DataKind::name).join(", ")
}

impl DataKinds {
    /// No kind.
    pub const NONE: Self = Self(0);
    /// Every kind.
    pub const ALL: Self = Self((1 << DataKind::ALL.len()) - 1);

    /// Adds a kind. Integers include the negative ones.
    pub const fn insert(&mut self, kind: DataKind) {
        self.0 |= 1 << kind as u32;
        if matches!(kind, DataKind::Integers) {
            self.insert(DataKind::NegativeIntegers);
        }
    }

    /// Whether the set contains a kind.
    pub const fn contains(self, kind: DataKind) -> bool {
        self.0 >> kind as u32 & 1 == 1
    }

    /// The same set with compare-and-sets.
    #[must_use]
    pub const fn and_cas(self) -> Self {
        Self(self.0 | CAS_BIT)
    }

    /// Whether the set contains compare-and-sets.
    pub const fn has_cas(self) -> bool {
        self.0 & CAS_BIT != 0
    }

    /// The kinds of a table that are not in the set. Negative integers are drawn among the integers.
    pub(super) fn others_of(self, table: Table) -> Vec<DataKind> {
        let mut others = DataKind::ALL.to_vec();
        others.retain(|kind| {
            kind.table() == table && !self.contains(*kind) && *kind != DataKind::NegativeIntegers
        });
        others
    }

    /// Every member of these other kinds.
    pub(super) fn other_members_of(self, table: Table) -> impl Iterator<Item = (DataKind, Json)> {
        let kinds = self.others_of(table).into_iter();
        kinds.flat_map(|kind| {
            (0..kind.shapes()).filter_map(move |at| Some((kind, kind.member(at)?)))
        })
    }

    /// Whether a member of one of these other kinds may be sent.
    pub(super) fn permits(self, member: &Json) -> bool {
        !self.contains(DataKind::NegativeIntegers) || !is_negative(member)
    }
}

impl fmt::Display for DataKinds {
    /// Writes the set as it is given on the command line.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds = Self(self.0 & !CAS_BIT);
        let mut names = if kinds == Self::ALL {
            vec!["all"]
        } else {
            let is_implied =
                |kind| kind == DataKind::NegativeIntegers && self.contains(DataKind::Integers);
            let kinds = DataKind::ALL
                .into_iter()
                .filter(|kind| self.contains(*kind) && !is_implied(*kind));
            kinds.map(DataKind::name).collect()
        };
        names.extend(self.has_cas().then_some(CAS));
        if names.is_empty() {
            names.push("none");
        }
        f.write_str(&names.join(","))
    }
}

impl FromStr for DataKinds {
    type Err = UnknownKind;

    /// Parses names separated by commas, `all` or `none`.
    fn from_str(names: &str) -> Result<Self, Self::Err> {
        let mut kinds = Self::NONE;
        if names == "none" {
            return Ok(kinds);
        }
        for name in names.split(',') {
            let found = DataKind::ALL.into_iter().find(|kind| kind.name() == name);
            match (name, found) {
                ("all", _) => kinds.0 |= Self::ALL.0,
                (CAS, _) => kinds = kinds.and_cas(),
                (_, Some(kind)) => kinds.insert(kind),
                (_, None) => {
                    let name = name.to_owned();
                    return Err(UnknownKind { name });
                }
            }
        }
        Ok(kinds)
    }
}

/// How many plans, out of how many, have unusual keys or values. The periods are coprime with each other and
/// with the number of strata, so that all combinations occur.
const WILD_KEYS: (u64, u64) = (2, 5);
const WILD_VALUES: (u64, u64) = (3, 7);

/// In such a plan, the percentage of values that are unusual.
const WILD_VALUE_PERCENT: u64 = 75;

/// The most kinds that one table of a plan draws from.
const MAX_KINDS: u64 = 3;

/// Replaces the plain keys and values of a new plan by unusual ones, or leaves them. `always` makes every
/// plan unusual. With consecutive seeds the kinds take turns, so that few runs cover many. O(values · log
/// values).
pub(super) fn draw(plan: &mut Plan, left_out: DataKinds, always: bool, choices: &mut impl Choices) {
    let mut left_out = left_out;
    if with_workload!(plan.workload(), W => W::COMPARES_VALUES) {
        // Some languages treat these as equal to other values.
        left_out.insert(DataKind::Booleans);
        left_out.insert(DataKind::WholeFloats);
    }
    let mut keys = Deck::draw(&left_out.others_of(Table::Keys), WILD_KEYS, always, choices);
    let kinds = left_out.others_of(Table::Values);
    let mut values = Deck::draw(&kinds, WILD_VALUES, always, choices);
    if !keys.is_empty() {
        let mut taken: BTreeSet<String> =
            plan.keys.iter().map(|key| key.as_str().to_owned()).gather();
        for key in &mut plan.keys {
            if let Some(Json::String(text)) = keys.next(choices)
                && taken.insert(text.clone())
            {
                *key = text.into();
            }
        }
    }
    if !values.is_empty() {
        let mut taken: BTreeSet<String> = plan.values.iter().map(ToString::to_string).gather();
        for at in by_time(plan) {
            let value = &mut plan.values[at];
            if choices.percent(Purpose::Names, WILD_VALUE_PERCENT)
                && let Some(json) = values.next(choices)
                && left_out.permits(&json)
                && taken.insert(json.to_string())
            {
                *value = json;
            }
        }
    }
}

/// Replaces one in so many values by a text of this many bytes. O(values + bytes).
pub(super) fn enlarge(plan: &mut Plan, one_in: usize, bytes: u32) {
    let length = usize::try_from(bytes).unwrap_or(usize::MAX);
    for at in by_time(plan).into_iter().step_by(one_in) {
        let mut text = format!("big{at}");
        let missing = length.saturating_sub(text.len());
        text.extend(std::iter::repeat_n('x', missing));
        plan.values[at] = text.into();
    }
}

/// The positions of values, roughly in the order in which they are written, so that similar values are
/// written at about the same time by different clients.
fn by_time(plan: &Plan) -> Vec<usize> {
    let mut seen = vec![false; plan.values.len()];
    let longest = plan.clients.iter().map(Vec::len).max().unwrap_or(0);
    let steps = (0..longest).flat_map(|at| plan.clients.iter().filter_map(move |all| all.get(at)));
    let mut order = Vec::with_capacity(seen.len());
    for value in steps.flat_map(|step| step.act.values()) {
        let at = value as usize;
        if !std::mem::replace(&mut seen[at], true) {
            order.push(at);
        }
    }
    order
}

/// The kinds that one table of a plan draws from. Each has the first member to use and the number of members
/// used so far.
#[derive(Default)]
struct Deck(Vec<(DataKind, usize, usize)>);

impl Deck {
    /// Draws the kinds for one table of a plan. Only `some` of `of_all` plans get any, unless `always`.
    fn draw(
        kinds: &[DataKind],
        (some, of_all): (u64, u64),
        always: bool,
        choices: &mut impl Choices,
    ) -> Self {
        let mut deck = Self::default();
        let count = kinds.len() as u64;
        let first = match choices.seed() {
            _ if count == 0 => None,
            Some(seed) if always => Some(seed / STRATA % count),
            Some(seed) => {
                let round = seed / of_all;
                let turn = seed % of_all;
                (turn < some).then(|| (round % count * some + turn) % count)
            }
            None => choices
                .percent(Purpose::Names, some * 100 / of_all)
                .then(|| choices.below(Purpose::Names, count)),
        };
        let Some(first) = first else {
            return deck;
        };
        deck.add(kinds, first, choices);
        for _ in 0..choices.below(Purpose::Names, MAX_KINDS) {
            let another = choices.below(Purpose::Names, count);
            deck.add(kinds, another, choices);
        }
        deck
    }

    fn add(&mut self, kinds: &[DataKind], at: u64, choices: &mut impl Choices) {
        let at = usize::try_from(at).unwrap_or(usize::MAX);
        if let Some(&kind) = kinds.get(at)
            && self.0.iter().all(|(other, ..)| *other != kind)
        {
            let first = choices.below(Purpose::Names, kind.shapes() as u64);
            self.0.push((kind, usize::try_from(first).unwrap_or(0), 0));
        }
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The next member of one of the kinds, or `None` if that kind has no more.
    fn next(&mut self, choices: &mut impl Choices) -> Option<Json> {
        // Mostly from the first kind, since similar members reveal the bugs.
        let others = if choices.below(Purpose::Names, 3) < 2 {
            1
        } else {
            self.0.len() as u64
        };
        let which = choices.below(Purpose::Names, others);
        let (kind, first, given) = self.0.get_mut(usize::try_from(which).ok()?)?;
        let (at, shapes) = (*given, kind.shapes());
        *given += 1;
        kind.member(if at < shapes {
            (*first + at) % shapes
        } else {
            at
        })
    }
}

#[cfg(test)]
mod tests;
