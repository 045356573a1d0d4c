//! Turns the operations of replicated types into calls.

use std::rc::Rc;

use super::{Emitter, name};
use crate::{
    compiled::Argument,
    contract::{Contract, Model, Values},
    script::Edit,
    splice::{Offset, Splice},
};

/// The ASCII characters of texts, with equal neighbours, white space and markup. A `v` would look like the start of a value.
const LETTERS: &[u8] = b"abcdefgg h\nij,<&\"\\klmnopqrstuwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";

/// The first of [`BLOCK_SIZE`] characters with 2, 3 and 4 bytes. Each is visible, and none combines with another.
const BLOCKS: [char; 3] = ['é', '中', '🐀'];
const BLOCK_SIZE: usize = 200;

/// The value that several puts write. No step has this number.
const SHARED_VALUE: &str = "v0";

/// What an operation does to a counter, a set or a map.
pub(super) struct Effect {
    pub(super) key: usize,
    /// What it adds to a counter. Negative for a removal, too.
    pub(super) amount: i64,
    pub(super) value: Rc<str>,
    /// Whether other operations may have the same value.
    pub(super) is_shared: bool,
}

/// The operations of one step.
#[derive(Default)]
pub(super) struct Operations {
    /// Their functions and arguments.
    pub(super) calls: Vec<(String, Vec<Argument>)>,
    pub(super) effects: Vec<Effect>,
    /// What they do to a list or a text.
    pub(super) splices: Vec<Splice>,
}

/// The name of an element of a set, or of a key of a map.
pub(super) fn key_name(key: usize, contract: &Contract) -> Rc<str> {
    match key {
        2 if contract.written_values() != Values::Distinct => "k3é🐀".into(),
        _ => name('k', key),
    }
}

/// Gives operations their arguments. Values are new unless they are shared, and few characters repeat.
#[derive(Default)]
pub(super) struct Editor {
    /// The number of characters so far with each length.
    used: [usize; 4],
}

impl Editor {
    fn character(&mut self, width: usize) -> Option<char> {
        let used = self.used[width - 1];
        self.used[width - 1] += 1;
        match width {
            1 => Some(LETTERS[used % LETTERS.len()].into()),
            _ => (BLOCKS[width - 2]..).nth(used % BLOCK_SIZE),
        }
    }

    /// The operations of the current step. `before` is the position of their replica's latest result.
    pub(super) fn operations(
        &mut self,
        edits: &[Edit],
        replica: usize,
        before: Option<usize>,
        out: &mut Emitter<'_>,
    ) -> Operations {
        let contract = out.contract;
        let mut all = Operations::default();
        for (edit, letter) in edits.iter().zip('a'..) {
            let is_negative = matches!(edit.function.as_str(), "remove" | "decrement")
                && !matches!(contract.model, Model::Opaque | Model::Text);
            let unit = contract
                .unit
                .filter(|_| contract.model == Model::Text && edit.function == "splice");
            let mut value = String::new();
            if edit.shared {
                value.push_str(SHARED_VALUE);
            } else if !is_negative {
                if unit.is_none() {
                    value.push_str(&name('v', out.step));
                    value.extend((edits.len() > 1).then_some(letter));
                }
                value.extend(
                    edit.widths
                        .iter()
                        .filter_map(|width| self.character(*width)),
                );
            }
            let value: Rc<str> = value.into();
            let splice = Splice {
                n: usize::try_from(edit.n).unwrap_or_default(),
                delete: unit.map_or(is_negative.into(), |_| edit.delete),
                text: value.clone(),
            };
            let amount = edit.amount().cast_signed();
            let mut arguments = vec![out.replica(replica)];
            match (contract.model, unit) {
                (Model::Counter, _) => arguments.push(Argument::value(amount)),
                (Model::Set | Model::Map, _) => {
                    arguments.push(Argument::Text(key_name(edit.key, contract)));
                }
                (_, None) => arguments.push(Argument::value(edit.n)),
                (_, Some(unit)) => arguments.extend([false, true].map(|is_length| {
                    Argument::Offset(Rc::new(Offset {
                        before,
                        earlier: all.splices.clone(),
                        splice: splice.clone(),
                        unit,
                        is_length,
                    }))
                })),
            }
            if !is_negative && !matches!(contract.model, Model::Counter | Model::Set) {
                arguments.push(Argument::Text(value.clone()));
            }
            all.calls.push((edit.function.clone(), arguments));
            all.effects.push(Effect {
                key: edit.key,
                amount: if is_negative { -amount } else { amount },
                value,
                is_shared: edit.shared,
            });
            all.splices.push(splice);
        }
        all
    }
}
