//! What an import assumed about a file, or could not check.

use std::fmt;

use super::{
    OtherRoles,
    mapping::{batch::Extras, columns::Column, roles::is_old_field},
};

/// Something that a report says about a file besides its verdict.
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
    pub values: Vec<serde_json::Value>,
    /// Whether it is one of the notes that files commonly get. Reports list them first, and they alone raise no question.
    pub(crate) is_note: bool,
}

impl Remark {
    /// The kind of the note on what registers hold at first.
    pub const INITIAL: &str = "initial";
    /// The kind of the note that reads returned null after a write, which some recorders write where nothing is known.
    pub const NULLS: &str = "nulls";
    /// The kind of the note that events were not listed in the order of their times.
    pub(crate) const SORTED: &str = "sorted";
    /// The kind of the note that values were read as pairs of a key and a value.
    pub(crate) const KEYED: &str = "keyed";
    /// The kind of the remarks that nothing was concluded from failed operations.
    pub(crate) const FAILURES_SAY_NOTHING: &str = "failures_say_nothing";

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
    /// The kind of the remark that different cells of a table were read as one number.
    pub(crate) const NUMBER_CELLS: &str = "number_cells";
    /// The kind of the remark that the conditions of puts were not checked.
    pub const IGNORED_CONDITIONS: &str = "ignored_conditions";

    /// The kind of the remark that a write was accepted although it has replaced another value than it expected.
    pub(crate) const IGNORED_MISMATCH: &str = "ignored_mismatch";
    /// The kind of the remark that a rejected write has found a value which no operation writes.
    pub(crate) const UNWRITTEN_REJECTION: &str = "unwritten_refusal";

    /// The kind of the remarks that operations of clients were not checked.
    const LEFT_OUT: &str = "left_out";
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

    /// A note on how a file was read.
    pub(super) fn note(kind: &'static str, text: impl Into<String>) -> Self {
        Self {
            is_note: true,
            ..Self::new(kind, "assumed", text.into())
        }
    }

    /// A note on what a file leaves unchecked.
    pub(super) fn limit(kind: &'static str, text: impl Into<String>) -> Self {
        Self {
            label: Self::NOT_CHECKED,
            ..Self::note(kind, text)
        }
    }

    pub(super) fn keyed() -> Self {
        Self::note(Self::KEYED, "values are pairs of a key and a value")
    }

    pub(super) fn no_nodes() -> Self {
        Self::limit(
            "no_nodes",
            "no operation names a node, so reads were not tracked per node",
        )
    }

    /// The remarks on the events that do not come from clients.
    pub(super) fn skipped(extras: &Extras) -> impl Iterator<Item = Self> {
        let events = extras.skipped;
        let text = format!("{events} lines or events that are not a client's were skipped");
        let operation = extras.first_skipped_operation.map(|line| {
            Self::left_out(format!(
                "the operation in line {line} was not checked, since its process is a keyword; give that process a number, or remove its events"
            ))
        });
        let note = (events > 0).then(|| Self::note("skipped", text));
        note.into_iter().chain(operation)
    }

    /// The remark that operations of clients were not checked, with the reason and the remedy.
    pub(super) const fn left_out(text: String) -> Self {
        Self::new(Self::LEFT_OUT, Self::NOT_CHECKED, text)
    }

    /// Whether operations of clients were not checked for this reason, so that the history is not known to be valid.
    pub(crate) fn leaves_operations_out(&self) -> bool {
        [Self::LEFT_OUT, Self::UNRECORDED_POLLS].contains(&self.kind)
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
            is_note: false,
        }
    }

    /// True when something could not be checked for this reason.
    pub fn limits(&self) -> bool {
        self.label == Self::NOT_CHECKED
    }
}
