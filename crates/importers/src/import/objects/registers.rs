//! Interprets operations as those of registers.
//!
//! A failed operation certainly took no effect. The reason is usually not recorded, so nothing is concluded from a failed
//! compare-and-set, unless its error says that the register held another value.
//!
//! In Jepsen's events, `:precondition-failed` needs a text about the value, because many stores also use this error for
//! version conflicts. Plain JSON needs no such text. A rejected compare-and-set whose `value` repeats that of its
//! invocation is not a read of that value.

use serde_json::Value as Json;
use sibcheck_checkers::{
    display,
    ending::{Ending, Rejection},
    raw_json::Raw,
    registers::history::{
        Action, Clock, Interner, RegisterHistory, RegisterOperation, Status, Time, ValueId,
    },
};

use super::{initial, keys};
use crate::import::{
    ImportError, ImportSettings, LineError, Remark,
    mapping::{
        event::Function,
        spelling::{Key, Spellings},
    },
    pairing::{self, BadEvent, Operations},
};

/// A history of registers that is built operation by operation.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
struct Registers {
    /// Whether values are pairs of a key and a value, and whether the user said so.
    are_pairs: bool,
    is_chosen: bool,
    /// Whether `1.0` is `1`.
    exact: bool,
    names: Interner,
    null: Option<ValueId>,
    operations: Vec<RegisterOperation>,
    spellings: Spellings,
    /// The number of each key that has a field of its own, by its label.
    labelled: Vec<Option<u32>>,
    /// Operations without a key that were left out.
    unplaced: u64,
    /// Failed compare-and-sets that reveal nothing, and those that reveal what the register did not hold.
    failed_swaps: u64,
    refused_swaps: u64,
    /// Refused compare-and-sets that returned the value they found. They count as reads of it.
    found: u64,
    /// The positions of the deletes that have found no key.
    missed_deletes: Vec<usize>,
    /// Whether some write was invoked, and whether one wrote several values or an object.
    has_written: bool,
    wrote_composite: bool,
    /// The first read after a write that returned several values or an object, and its line.
    composite: Option<(u64, ValueId)>,
}

/// The history of registers, and notes on what was assumed.
///
/// # Errors
///
/// When this is the history of another object.
pub(crate) fn interpret(
    operations: &mut Operations,
    are_pairs: bool,
    settings: &ImportSettings<'_>,
    remarks: &mut Vec<Remark>,
) -> Result<RegisterHistory, ImportError> {
    let new = || Registers {
        are_pairs,
        is_chosen: settings.options.keyed.is_some(),
        exact: settings.exact,
        ..Registers::default()
    };
    let mut built = operations.interpret(new, Registers::push);
    let null = built.names.value(&Json::Null);
    // Porcupine's maps of strings begin with the empty string.
    let has_list = (built.composite).is_some_and(|(_, found)| built.names.named(found).is_array());
    let of_strings = settings.is_edn
        && !has_list
        && operations.list.iter().any(|each| each.marks.of_map)
        && operations
            .list
            .iter()
            .all(|each| each.function != Function::Delete)
        && built.operations.iter().all(|each| match each.action {
            Action::CompareAndSet { expected, .. } => expected != null,
            action => action != Action::Read(Some(null)),
        });
    let given = settings
        .initial
        .clone()
        .or_else(|| of_strings.then(|| "".into()));
    // A file that says what its registers hold has registers.
    if let Some(error) = built.other_object()
        && given.is_none()
    {
        return Err(error.into());
    }
    let nulls = built.nulls(null, settings.options.null_is_unknown);
    // A history with Maelstrom's errors is of a store whose keys should start absent.
    let is_rejected = |each: &pairing::RecordedOperation| {
        each.status == Status::Fail
            && each.function != Function::Delete
            && matches!(each.marks.ending, Ending::Rejected(_))
    };
    let initial = match given {
        Some(initial) => built.names.value(&initial),
        None if settings.is_edn && operations.list.iter().any(is_rejected) => null,
        None => initial::infer(&built.operations, &built.names).unwrap_or(null),
    };
    // Another initial value may be how reads show an absent key.
    if initial == null {
        for at in &built.missed_deletes {
            let delete = &mut built.operations[*at];
            delete.action = Action::Read(Some(null));
            delete.status = Status::Ok;
        }
    }
    if initial == null && !built.missed_deletes.is_empty() {
        let count = built.missed_deletes.len();
        let text = format!("deletes that have found no key count as reads of no value: {count}");
        remarks.push(Remark::new("missed_deletes", "assumed", text));
    }
    remarks.extend(built.notes(nulls, initial));
    let history = built.names.history(
        settings.origin.to_owned(),
        Clock::Positions,
        initial,
        built.operations,
    );
    if settings.initial.is_none() {
        remarks.extend(initial::remark(&history));
    }
    remarks.extend(built.spellings.note(&history.keys));
    remarks.extend(are_pairs.then(Remark::keyed));
    let unplaced = built.unplaced;
    if unplaced > 0 {
        let text = format!(
            "{unplaced} operations without a key, which had no effect and found nothing, were left out"
        );
        remarks.push(Remark::note("unplaced", text));
    }
    Ok(history)
}

impl Registers {
    /// The notes on reads of null, on compare-and-sets that did not swap, and on the initial value.
    fn notes(&self, nulls: u64, initial: ValueId) -> Vec<Remark> {
        let failed = self.failed_swaps;
        let refused = self.refused_swaps;
        let found = self.found;
        let mut notes = Vec::new();
        if nulls > 0 {
            let text = format!(
                "reads that returned null after a write are taken to have found no value: {nulls}; if null means that nothing is known, use --null unknown"
            );
            notes.push(Remark::note(Remark::NULLS, text));
        }
        if failed > 0 {
            let text = format!(
                "failed compare-and-sets are taken to have had no effect and to have observed nothing: {failed}; if they found another value, give --outcome mismatch=FIELD=TEXT"
            );
            notes.push(Remark::limit(Remark::FAILURES_SAY_NOTHING, text));
        }
        if refused > 0 {
            let text = format!(
                "compare-and-sets that failed because the register held something else count as refused for that: {refused}"
            );
            notes.push(Remark::note("refused", text));
        }
        if found > 0 {
            let text = format!(
                "refused compare-and-sets show what they found, and count as reads of it: {found}"
            );
            notes.push(Remark::note("found", text));
        }
        let initial = self.names.named(initial);
        let text = format!(
            "registers are taken to hold {} at first; --initial sets another value",
            display::value(initial)
        );
        notes.push(Remark {
            values: vec![initial.clone()],
            ..Remark::note(Remark::INITIAL, text)
        });
        notes
    }

    fn push(
        &mut self,
        all: &Operations,
        recorded: &pairing::RecordedOperation,
    ) -> Result<(), BadEvent> {
        let mut response = recorded.response();
        let (key, arguments) = if self.are_pairs {
            let Some((key, arguments)) = keys::split(recorded) else {
                self.unplaced += 1;
                return if recorded.is_uninformative() {
                    Ok(())
                } else {
                    Err(self.no_pair(recorded))
                };
            };
            response = if recorded.function == Function::Read {
                response
            } else {
                None
            };
            if let Some(pair) = response {
                let [found, value] = pair.tuple().ok_or_else(|| {
                    let name = Key::of(key, true).name;
                    recorded.bad_response(
                        format!("expected a response for the requested key {name}"),
                        "record each response as a pair of its key and the value read",
                    )
                })?;
                all.same_key(recorded, recorded.completed, [found, key])?;
                response = Some(value);
            }
            (self.key(key, true), Some(arguments))
        } else if recorded.function == Function::CompareAndSet {
            (
                self.labelled(all, recorded.key),
                recorded.request().and_then(Raw::tuple),
            )
        } else {
            (
                self.labelled(all, recorded.key),
                recorded.request().map(|value| [value, Raw::NULL]),
            )
        };
        let action = self.request(recorded, arguments)?;
        let mut operation = all.timed(recorded, self.names.client(all.client(recorded)), action);
        operation.key = key;
        self.complete(&mut operation, recorded, response)?;
        if let (Action::Read(Some(found)), true) = (operation.action, self.has_written)
            && recorded.function == Function::Read
            && response.is_some_and(is_composite)
        {
            self.composite
                .get_or_insert((all.line(recorded.completed), found));
        }
        self.operations.push(operation);
        Ok(())
    }

    fn no_pair(&self, recorded: &pairing::RecordedOperation) -> BadEvent {
        if self.is_chosen {
            return recorded.bad_request(
                "expected the pair of a key and a value, since values are said to be such pairs",
                "give every operation its key, or leave out --keyed yes",
            );
        }
        recorded.bad_request(
            "expected the pair of a key and a value, as other operations have",
            "give every operation its key, or use --keyed no",
        )
    }

    fn key(&mut self, key: Raw<'_>, keywords: bool) -> u32 {
        let key = Key::of(key, keywords);
        let number = self.names.key(key.name.as_str());
        self.spellings.take(number, key.spelling);
        number
    }

    /// The key with a label, or the only register.
    fn labelled(&mut self, all: &Operations, label: Option<u32>) -> u32 {
        let Some(label) = label else {
            return self.names.key("register");
        };
        self.labelled.resize(all.labels.names.len(), None);
        let key = self.labelled[label as usize]
            .unwrap_or_else(|| self.key(all.label(label), all.has_keywords));
        *self.labelled[label as usize].insert(key)
    }

    fn value(&mut self, value: Raw<'_>) -> ValueId {
        if let Some(integer) = value.as_i64() {
            return self.names.integer(integer);
        }
        if value.is_null() {
            return *self
                .null
                .get_or_insert_with(|| self.names.value(&Json::Null));
        }
        self.names.value(&value.to_json_with(self.exact))
    }

    fn request(
        &mut self,
        recorded: &pairing::RecordedOperation,
        arguments: Option<[Raw<'_>; 2]>,
    ) -> Result<Action, BadEvent> {
        let (action, written) = match (recorded.function, arguments) {
            (Function::Read, _) => return Ok(Action::Read(None)),
            (Function::Delete, _) => (Action::Write(self.value(Raw::NULL)), Raw::NULL),
            (Function::Write, Some([value, _])) => (Action::Write(self.value(value)), value),
            (Function::Append, Some([value, _])) if value.as_str().is_some() => {
                self.has_written = true;
                self.wrote_composite |= value.0.contains('[');
                return Ok(Action::Append(self.value(value)));
            }
            (Function::CompareAndSet, Some([from, to])) => {
                let expected = self.value(from);
                let new = self.value(to);
                let swapped = true;
                (
                    Action::CompareAndSet {
                        expected,
                        new,
                        swapped,
                    },
                    to,
                )
            }
            (Function::Append, _) => {
                return Err(recorded.bad_request(
                    "expected an append of a string",
                    "for a list or a stream of records, give --model stream",
                ));
            }
            (Function::CompareAndSet, None) => {
                return Err(recorded.bad_request(
                    "expected a compare-and-set with the pair of what it expects and what it writes",
                    "give both values, or name their fields with --field expected=PATH and --field value=PATH",
                ));
            }
            _ => {
                return Err(recorded.bad_request(
                    "expected the value that is written",
                    "record it, or name its field with --field value=PATH",
                ));
            }
        };
        self.has_written = true;
        self.wrote_composite |= is_composite(written);
        Ok(action)
    }

    /// Adds what a read found, and whether a compare-and-set changed the register. One that failed because of what the
    /// register held is an answer.
    fn complete(
        &mut self,
        operation: &mut RegisterOperation,
        recorded: &pairing::RecordedOperation,
        response: Option<Raw<'_>>,
    ) -> Result<(), BadEvent> {
        match (&mut operation.action, recorded.status) {
            (Action::Read(returned), Status::Ok) => {
                let remedy = "record the value of each completed read, with null for an absent key, or give --outcome missing=FIELD=TEXT; if such reads have no result field, that is get:missing=result=null";
                let missing = || recorded.bad_response("expected the value that was read", remedy);
                *returned = Some(self.value(response.ok_or_else(missing)?));
            }
            (Action::Write(_), Status::Fail)
                if recorded.function == Function::Delete
                    && recorded.marks.ending == Ending::Rejected(Rejection::Missing) =>
            {
                self.missed_deletes.push(self.operations.len());
            }
            (
                Action::CompareAndSet {
                    expected, swapped, ..
                },
                Status::Fail,
            ) => {
                *swapped = match recorded.marks.ending {
                    Ending::Rejected(Rejection::Condition) => false,
                    Ending::Rejected(Rejection::Missing) => self.names.named(*expected).is_null(),
                    _ => true,
                };
                if *swapped {
                    self.failed_swaps += 1;
                } else {
                    operation.status = Status::Ok;
                    self.refused_swaps += 1;
                }
            }
            (
                Action::CompareAndSet {
                    expected,
                    new,
                    swapped,
                },
                Status::Ok,
            ) if recorded.marks.ending == Ending::Rejected(Rejection::NotSwapped) => {
                *swapped = false;
                let requested = [*expected, *new];
                // An answer may only repeat the request.
                if let Some(found) = response
                    && found
                        .tuple()
                        .is_none_or(|pair| pair.map(|value| self.value(value)) != requested)
                    && !requested.contains(&self.value(found))
                {
                    operation.action = Action::Read(Some(self.value(found)));
                    self.found += 1;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// What is wrong if reads return several values or objects, and only single values were written: then this is
    /// the history of something else.
    fn other_object(&self) -> Option<LineError> {
        if self.wrote_composite {
            return None;
        }
        let (line, found) = self.composite?;
        Some(LineError {
            line,
            problem: format!(
                "this read returned {}, and only single values were written, so this is not a register but perhaps a set or a list",
                display::value(self.names.named(found))
            ),
            remedy: "if the value is one field of this result, give --field output=PATH; for a set, name the function that adds an element \"add\", and see docs/reference/foreign-formats.md for other objects",
        })
    }

    /// Takes reads that returned null for unanswered ones if that is what null means. Otherwise returns how many did so
    /// after a write of their key had completed, unless the key is ever deleted.
    fn nulls(&mut self, null: ValueId, are_unknown: bool) -> u64 {
        let keys = self.operations.iter().map(|each| each.key as usize + 1);
        let mut written = vec![(Time::MAX, false); keys.max().unwrap_or(0)];
        for operation in &self.operations {
            if let (Action::Write(value), Some(at)) = (operation.action, operation.completed) {
                let (first, is_deleted) = &mut written[operation.key as usize];
                (*first, *is_deleted) = (at.min(*first), *is_deleted || value == null);
            }
        }
        let mut late = 0;
        let reads = self.operations.iter_mut();
        for read in reads.filter(|each| each.action == Action::Read(Some(null))) {
            let (first, is_deleted) = written[read.key as usize];
            late += u64::from(!are_unknown && !is_deleted && first < read.invoked);
            if are_unknown {
                (read.status, read.completed, read.action) =
                    (Status::Info, None, Action::Read(None));
            }
        }
        late
    }
}

/// Whether a value consists of others. In a table it may be a text.
fn is_composite(value: Raw<'_>) -> bool {
    value.is_array()
        || value.is_object()
        || matches!(value.0.as_bytes(), [b'"', b'[', .., b']', b'"'])
}
