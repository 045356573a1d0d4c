//! Values with which a store says that a register has none, as Git does with a hash of zeros and MQTT with an empty payload.
//!
//! `--absent` names such a value. It also applies to the models `versioned` and `revisioned`.

use serde_json::Value as Json;
use sibcheck_checkers::{
    raw_json::Raw,
    registers::history::{Action, RegisterHistory, ValueId},
};

use crate::import::{FieldRole, OtherRoles};

/// The fewest zeros that look like a hash.
const MIN_ZEROS: usize = 32;

/// Whether a text is a hash of zeros.
pub(crate) fn is_zeros(text: &str) -> bool {
    text.len() >= MIN_ZEROS && text.bytes().all(|byte| byte == b'0')
}

/// Whether a value is a text with which languages print that there is none.
pub(crate) fn is_word_for_none(value: Raw<'_>) -> bool {
    let words = ["", "nil", "none", "null", "undefined"];
    value.is_string()
        && words.contains(
            &&*value
                .as_name()
                .trim_matches(['<', '>', '(', ')'])
                .to_lowercase(),
        )
}

impl OtherRoles {
    /// The reading in which a value stands for none.
    pub(crate) fn of_absent(value: Raw<'_>) -> Self {
        Self {
            assumed: vec![FieldRole::of_absent(Json::Null)],
            other: vec![FieldRole::of_absent(value.to_json())],
            is_stricter: false,
        }
    }
}

/// A text that may stand for no value.
pub(crate) fn possible_absent(history: &RegisterHistory) -> Option<&Json> {
    let mut values = history.tables.values.iter();
    let zeros = values.find(|value| value.as_str().is_some_and(is_zeros));
    zeros.or_else(|| empty_beside_deletes(history))
}

/// An empty text that is read in a history with deletes.
fn empty_beside_deletes(history: &RegisterHistory) -> Option<&Json> {
    let actions = || history.operations.iter().map(|operation| operation.action);
    let mut deletes = actions()
        .filter(|action| matches!(action, Action::Write(id) if history.value(*id).is_null()));
    deletes.next()?;
    let mut read = actions().filter_map(|action| match action {
        Action::Read(Some(id)) => Some(history.value(id)),
        _ => None,
    });
    read.find(|value| value.as_str() == Some(""))
}

/// Makes a value of an imported history the same as null.
pub(crate) fn make_absent(history: &mut RegisterHistory, absent: &Json) {
    let is_empty = absent.as_str() == Some("");
    let id_of = |wanted: &Json| {
        let mut values = (0..).zip(&history.tables.values);
        values.find_map(|(id, value): (ValueId, _)| (value == wanted).then_some(id))
    };
    let Some((absent, null)) = id_of(absent).zip(id_of(&Json::Null)) else {
        return;
    };
    // An append may produce an empty text, but never null.
    let mut actions = history.operations.iter().map(|operation| operation.action);
    let keeps_text = is_empty && actions.any(|action| matches!(action, Action::Append(_)));
    let (old, new) = if keeps_text {
        (null, absent)
    } else {
        (absent, null)
    };
    let replace = |value: &mut ValueId| {
        if *value == old {
            *value = new;
        }
    };
    replace(&mut history.tables.initial);
    for operation in &mut history.operations {
        match &mut operation.action {
            Action::Read(Some(value)) | Action::Write(value) => replace(value),
            Action::CompareAndSet { expected, new, .. } => {
                replace(expected);
                replace(new);
            }
            Action::Read(None) | Action::Append(_) => {}
        }
    }
}
