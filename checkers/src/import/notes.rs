//! What an import assumed about a file, or could not check.

use std::fmt;

use super::{
    OtherRoles,
    mapping::{columns::Column, roles::is_old_field},
};
use crate::{history::Name, shown};

/// Something that a report says about a file besides its verdict. It succeeds [`Note`], which cannot grow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remark {
    /// A stable name for programs.
    pub kind: &'static str,
    /// What the text begins with in reports, such as `assumed`.
    pub label: &'static str,
    /// The text.
    pub text: String,
    /// The fields that it lists as unused.
    pub unused: Vec<String>,
    /// The other reading, if it is about an assumption that roles can replace.
    pub other_roles: Option<OtherRoles>,
    /// The assumed value and the other possible ones, if it is about the initial value.
    pub(crate) values: Vec<serde_json::Value>,
}

impl Remark {
    /// The kind of the remark that lists ignored fields.
    pub const UNUSED_FIELDS: &str = "unused_fields";
    /// The kind of the remark that another initial value is possible.
    pub const ASSUMED_INITIAL: &str = "assumed_initial";
    /// The kind of the remark that tombstones in responses were not used.
    pub const DROPPED_TOMBSTONES: &str = "dropped_tombstones";
    /// The kind of the remark that puts with an empty condition were taken to expect an absent key.
    pub const EXPECTS_ABSENT: &str = "expects_absent";
    /// The kind of the remark that a write and a read of several siblings returned the same context.
    pub const SHARED_CONTEXTS: &str = "shared_contexts";
    /// The kind of the remark that the conditions of puts were not checked.
    pub const IGNORED_CONDITIONS: &str = "ignored_conditions";

    /// The kind of the remark that a write was accepted although it has replaced another value than it expected.
    pub(crate) const IGNORED_MISMATCH: &str = "ignored_mismatch";
    /// The kind of the remark that a rejected write has found a value which no operation writes.
    pub(crate) const UNWRITTEN_REJECTION: &str = "unwritten_refusal";

    /// The kind of the remark that an unknown word was taken for a success.
    pub(crate) const UNKNOWN_RESULT: &str = "unknown_result";
    /// The kind of the remark that no value was written or read.
    pub(crate) const NO_VALUES: &str = "no_values";
    /// The kind of the remark that the sets in transactions were read as sorted lists.
    pub(crate) const SORTED_SETS: &str = "sorted_sets";
    /// The kind of the remarks on the events of Jepsen's nemesis near a proof.
    pub const NEMESIS: &str = "nemesis";
    /// How the list of ignored fields names the numbers that the additions of a counter return.
    pub(crate) const SUMS: &str = "the results of additions";
    /// How it names other values than their own in the completions of writes.
    pub(super) const WRITE_VALUES: &str = "the values that writes return";

    /// Those of its unused fields that no function uses, and that an option can name.
    pub(crate) fn unknown_fields(&self) -> impl Iterator<Item = &str> {
        let names = self.unused.iter().map(String::as_str);
        names.filter(|name| {
            let column = Column::named(name);
            !["", Self::SUMS, Self::WRITE_VALUES].contains(name)
                && column.is_none_or(|(column, _)| {
                    matches!(column, Column::Index | Column::Amount)
                        || Column::OF_VERSIONS.contains(&column)
                        || is_old_field(name)
                })
        })
    }

    /// The remark on ignored fields, if there are any.
    pub fn unused_fields(names: impl IntoIterator<Item = impl fmt::Display>) -> Option<Self> {
        let names: Vec<_> = names.into_iter().map(|name| name.to_string()).collect();
        let text = format!("these fields were not used: {}", names.join(", "));
        (!names.is_empty()).then(|| Self {
            unused: names,
            ..Self::new(Self::UNUSED_FIELDS, "ignored", text)
        })
    }

    pub(crate) fn no_values() -> Self {
        let text = "all values are null".to_owned();
        Self::new(Self::NO_VALUES, Self::NOT_CHECKED, text)
    }

    pub(crate) fn sorted_sets(line: u64) -> Self {
        let text = format!("sets, as in line {line}, were read as sorted lists");
        Self::new(Self::SORTED_SETS, "assumed", text)
    }

    /// The remark on an assumption, with the reading that could replace it.
    pub(super) fn assumption(kind: &'static str, text: String, other_roles: OtherRoles) -> Self {
        Self {
            other_roles: Some(other_roles),
            ..Self::new(kind, "assumed", text)
        }
    }

    /// The label of remarks that limit what was checked.
    pub const NOT_CHECKED: &str = "not checked";

    /// The kind of the remark that a file lacks the results of polls.
    pub const UNRECORDED_POLLS: &str = "unrecorded_polls";

    /// A remark with these parts.
    pub const fn new(kind: &'static str, label: &'static str, text: String) -> Self {
        Self {
            kind,
            label,
            text,
            unused: Vec::new(),
            other_roles: None,
            values: Vec::new(),
        }
    }

    /// True when something could not be checked for this reason.
    pub fn limits(&self) -> bool {
        self.label == Self::NOT_CHECKED
    }
}

impl From<&Note> for Remark {
    fn from(note: &Note) -> Self {
        let label = if note.limits() {
            Self::NOT_CHECKED
        } else {
            "assumed"
        };
        Self::new(note.kind(), label, note.to_string())
    }
}

/// Something that was assumed about a file, or could not be checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// Only the order of events is used; recorded times are ignored.
    OrderOnly,
    /// A failed operation took no effect, but the reason is unknown, so nothing is concluded from a
    /// failed compare-and-set.
    FailuresSayNothing {
        /// The number of failed compare-and-sets.
        failed: u64,
    },
    /// Events were not listed in the order of their times, and have been sorted.
    Sorted,
    /// Reads returned null after a write of their key, which some recorders write where nothing is known.
    Nulls {
        /// The number of these reads.
        reads: u64,
    },
    /// The initial value was inferred: from the names of functions, or from what was read before any write.
    Initial {
        /// The value.
        value: String,
    },
    /// Values were read as pairs of a key and a value.
    Keyed,
    /// Refused compare-and-sets that returned the value they found count as reads of it.
    Found {
        /// The number of these operations.
        operations: u64,
    },
    /// Failed compare-and-sets that reveal a value which the register did not hold.
    Refused {
        /// The number of these operations.
        operations: u64,
    },
    /// Keys that are written in different ways, such as the number 1 and the text "1", were taken
    /// as one.
    AlikeKeys {
        /// The first such key.
        key: Name,
        /// The number of such keys.
        keys: u64,
    },
    /// Equal numbers count as one value, however they are written.
    EqualNumbers,
    /// The file does not say whether reads show tombstones.
    Tombstones,
    /// Operations without a key were left out, since they had no effect and observed nothing.
    Unplaced {
        /// The number of these operations.
        operations: u64,
    },
    /// Lines without an event, and events that do not come from clients, were skipped.
    Skipped {
        /// The number of these lines and events.
        events: u64,
    },
    /// Clients invoked another operation before the previous one was answered, so that one has an
    /// unknown outcome.
    AskedAgain {
        /// The number of operations without an answer.
        operations: u64,
    },
    /// Provenance was not recorded, so contexts were matched to earlier answers of their key.
    Matched {
        /// The number of contexts that a single answer carried.
        carried: u64,
        /// The number of contexts that are the join of several answers.
        joined: u64,
    },
    /// A context matches no answers, so its key cannot be judged and was left out.
    LeftOut {
        /// The key.
        key: Name,
        /// The line of the context.
        line: u64,
    },
    /// No operation names a node, so guarantees about the answers of a single node are not checked.
    NoNodes,
    /// No answer carries a clock or a dot, so nothing about clocks is checked.
    NoClocks,
    /// No read is marked as final, so guarantees that hold only after the store has settled are not
    /// checked.
    NoFinalReads,
}

impl Note {
    /// A stable name for programs.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::OrderOnly => "order_only",
            Self::FailuresSayNothing { .. } => "failures_say_nothing",
            Self::Sorted => "sorted",
            Self::Nulls { .. } => "nulls",
            Self::Initial { .. } => "initial",
            Self::Keyed => "keyed",
            Self::Found { .. } => "found",
            Self::Refused { .. } => "refused",
            Self::AlikeKeys { .. } => "alike_keys",
            Self::EqualNumbers => "equal_numbers",
            Self::Tombstones => "tombstones",
            Self::Unplaced { .. } => "unplaced",
            Self::Skipped { .. } => "skipped",
            Self::AskedAgain { .. } => "asked_again",
            Self::Matched { .. } => "matched",
            Self::LeftOut { .. } => "left_out",
            Self::NoNodes => "no_nodes",
            Self::NoClocks => "no_clocks",
            Self::NoFinalReads => "no_final_reads",
        }
    }

    /// True when something could not be checked for this reason.
    pub const fn limits(&self) -> bool {
        !matches!(
            self,
            Self::OrderOnly
                | Self::Sorted
                | Self::Nulls { .. }
                | Self::Initial { .. }
                | Self::Keyed
                | Self::Found { .. }
                | Self::Refused { .. }
                | Self::AlikeKeys { .. }
                | Self::EqualNumbers
                | Self::Unplaced { .. }
                | Self::Skipped { .. }
        )
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OrderOnly => {
                f.write_str("only the order of events was used, and times in reports are their numbers")
            }
            Self::FailuresSayNothing { failed } => write!(
                f,
                "failed compare-and-sets are taken to have had no effect and to have observed nothing: {failed}; if they found another value, give --outcome mismatch=FIELD=TEXT"
            ),
            Self::Sorted => f.write_str(
                "events were not listed in the order of their times, so they were sorted by them",
            ),
            Self::Nulls { reads } => write!(
                f,
                "reads that returned null after a write are taken to have found no value: {reads}; if null means that nothing is known, use --null unknown"
            ),
            Self::Initial { value } => write!(f, "registers are taken to hold {value} at first; --initial sets another value"),
            Self::Keyed => f.write_str("values are pairs of a key and a value"),
            Self::Found { operations } => write!(
                f,
                "refused compare-and-sets show what they found, and count as reads of it: {operations}"
            ),
            Self::Refused { operations } => write!(
                f,
                "compare-and-sets that failed because the register held something else count as refused for that: {operations}"
            ),
            Self::AlikeKeys { key, keys } => write!(
                f,
                "keys that are written in several ways, as a number, a text or a keyword, are each taken for one: {keys}, of which the first is {}",
                shown::key(key.as_str())
            ),
            Self::EqualNumbers => f.write_str("numbers that are equal are one value: 1.0 is 1"),
            Self::Tombstones => f.write_str(
                "nothing says whether reads show tombstones, so the checks that need tombstones were skipped; if reads always show them, use --tombstones shown",
            ),
            Self::Unplaced { operations } => write!(
                f,
                "{operations} operations without a key, which had no effect and found nothing, were left out"
            ),
            Self::Skipped { events } => {
                write!(f, "{events} lines or events that are not a client's were skipped")
            }
            Self::AskedAgain { operations } => write!(
                f,
                "{operations} operations got no response before their client's next request, so their outcome is unknown"
            ),
            Self::Matched { carried, joined } => write!(
                f,
                "provenance is not recorded: {carried} contexts were matched to an earlier response that carried them, and {joined} to several whose join they are; a client that used another response with the same context cannot be told apart"
            ),
            Self::LeftOut { key, line } => write!(
                f,
                "key {} was not checked: the context in line {line} matches neither an earlier response nor a join of several",
                shown::key(key.as_str())
            ),
            Self::NoNodes => f.write_str(
                "no operation names a node, so reads were not tracked per node",
            ),
            Self::NoClocks => f.write_str("no response carries a clock or a dot, so nothing about clocks was checked"),
            Self::NoFinalReads => f.write_str(
                "no read is marked as final, so the final state was not checked",
            ),
        }
    }
}
