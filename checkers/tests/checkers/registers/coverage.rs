//! What a generator of histories of registers draws, as a table: for each operation what it does,
//! what came of it and where its value is from, by where it stands among the others; and chains of
//! unknown outcomes by what they begin with.
//!
//! Histories of one operation are not counted: nothing stands beside it.

use std::{fmt, ops::AddAssign};

use serde_json::Value as Json;
use sibcheck_checkers::registers::{
    RegisterHistory, RegisterVerdict,
    history::{Action, RegisterOperation, Status, ValueId},
};

use crate::support::coverage::{Column, Decision, InvocationRank, Meets, Table, column, columns};

/// What an operation does; a compare-and-set does two things.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RegisterEffect {
    Reads,
    Expects,
    Writes,
    SwapsTo,
    Appends,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum OperationResult {
    Ok,
    Refused,
    Unknown,
    Failed,
}

/// Where a value is from that is observed, or who else has to do with one that is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ValueRole {
    // Observed.
    Unanswered,
    Never,
    WrittenByFailed,
    Initial,
    WrittenByOk,
    WrittenByUnknown,
    WrittenBySeveral,
    EndsWithAppended,
    // Written.
    Unseen,
    Seen,
    ExpectedByUnknown,
    Repeated,
    InitialAgain,
    SwappedForItself,
    // Appended, also those above.
    BeginsAnother,
    Empty,
}

type RegisterRow = (RegisterEffect, OperationResult, ValueRole);

/// What a chain of unknown outcomes begins with, that an answer shows to have taken effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Begins {
    Never,
    Initial,
    Ok,
    UnknownWrite,
    Several,
    Circle,
}

/// How the operations of a chain are listed, against the order of their effects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ListingOrder {
    Forwards,
    Backwards,
    Mixed,
}

/// What absent and nearly absent values there are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Form {
    Absent,
    Empty,
    Text,
    Number,
}

/// How often each was drawn.
#[derive(Clone, Debug, Default)]
pub(super) struct Coverage {
    places: Table<RegisterRow, Column>,
    verdicts: Table<RegisterRow, (Decision, Way)>,
    chains: Table<(usize, Begins), ListingOrder>,
    forms: Table<(RegisterEffect, OperationResult), Form>,
}

/// Every row that there can be.
fn rows() -> Vec<RegisterRow> {
    use ValueRole::*;
    let observed = [
        Never,
        WrittenByFailed,
        Initial,
        WrittenByOk,
        WrittenByUnknown,
        WrittenBySeveral,
        EndsWithAppended,
    ];
    let written = [Unseen, Seen, ExpectedByUnknown, Repeated, InitialAgain];
    let appended = [Unseen, Seen, Repeated, BeginsAnother, Empty];
    let mut rows = Vec::new();
    for outcome in [
        OperationResult::Ok,
        OperationResult::Refused,
        OperationResult::Unknown,
        OperationResult::Failed,
    ] {
        let swaps = |does, values: &[ValueRole]| {
            let row = |value: &ValueRole| (does, outcome, *value);
            values.iter().map(row).collect::<Vec<RegisterRow>>()
        };
        rows.extend(swaps(RegisterEffect::Expects, &observed));
        rows.extend(swaps(RegisterEffect::SwapsTo, &written));
        rows.extend(swaps(RegisterEffect::SwapsTo, &[SwappedForItself]));
        match outcome {
            OperationResult::Refused => continue,
            OperationResult::Ok => rows.extend(swaps(RegisterEffect::Reads, &observed)),
            _ => rows.extend(swaps(RegisterEffect::Reads, &[Unanswered])),
        }
        rows.extend(swaps(RegisterEffect::Writes, &written));
        rows.extend(swaps(RegisterEffect::Appends, &appended));
    }
    rows.sort_unstable();
    rows
}

/// What is of unknown outcome overlaps with all that comes after it.
fn possible((_, outcome, value): RegisterRow, (place, meets): Column) -> bool {
    let beside_unknown = matches!(
        value,
        ValueRole::WrittenByUnknown | ValueRole::ExpectedByUnknown
    );
    match place {
        _ if meets != Meets::Apart => true,
        InvocationRank::Last => !beside_unknown,
        _ => outcome != OperationResult::Unknown,
    }
}

/// The longest chains that are told apart.
const MAX_CHAIN_LENGTH: usize = 3;

/// How long a chain is, and what it begins with.
fn chains() -> Vec<(usize, Begins)> {
    use Begins::*;
    let begins = [Never, Initial, Ok, UnknownWrite, Several, Circle];
    let of = |length| begins.map(|begins| (length, begins));
    let mut chains: Vec<_> = (0..=MAX_CHAIN_LENGTH).flat_map(of).collect();
    chains.retain(|(length, begins)| *length > 0 || *begins != UnknownWrite);
    chains
}

fn listable((length, _): (usize, Begins), listed: ListingOrder) -> bool {
    match listed {
        ListingOrder::Forwards => true,
        ListingOrder::Backwards => length > 0,
        ListingOrder::Mixed => length > 1,
    }
}

/// By what a key was decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Way {
    Zones,
    Search,
}

const WAYS: [(Decision, Way); 4] = [
    (Decision::Violated, Way::Zones),
    (Decision::Violated, Way::Search),
    (Decision::Valid, Way::Zones),
    (Decision::Valid, Way::Search),
];

fn decidable((does, outcome, value): RegisterRow, (decision, _): (Decision, Way)) -> bool {
    let observes = matches!(does, RegisterEffect::Reads | RegisterEffect::Expects)
        && outcome == OperationResult::Ok;
    let nothing = matches!(value, ValueRole::Never | ValueRole::WrittenByFailed);
    decision == Decision::Violated || !observes || !nothing
}

const FORMS: [Form; 4] = [Form::Absent, Form::Empty, Form::Text, Form::Number];

fn writable((does, _): (RegisterEffect, OperationResult), form: Form) -> bool {
    does != RegisterEffect::Appends || matches!(form, Form::Empty | Form::Text)
}

fn doings() -> Vec<(RegisterEffect, OperationResult)> {
    let named = |row: &RegisterRow| row.2 != ValueRole::Unanswered;
    let mut doings: Vec<_> = rows()
        .iter()
        .filter(|row| named(row))
        .map(|row| (row.0, row.1))
        .collect();
    doings.dedup();
    doings
}

const LISTED: [ListingOrder; 3] = [
    ListingOrder::Forwards,
    ListingOrder::Backwards,
    ListingOrder::Mixed,
];

impl Coverage {
    /// Counts what there is in a history, and under which verdict, where one was asked for.
    pub(super) fn add(&mut self, history: &RegisterHistory, verdict: Option<&RegisterVerdict>) {
        if history.operations.len() < 2 {
            return;
        }
        let end = |op: &RegisterOperation| match op.status {
            Status::Info => None,
            _ => Some(op.completed.unwrap_or(op.invoked)),
        };
        let times = history.operations.iter().map(|op| (op.invoked, end(op)));
        let times: Vec<_> = times.collect();
        for (at, operation) in history.operations.iter().enumerate() {
            let column = column(&times, at);
            for (does, value) in named(operation) {
                let row = (does, outcome(operation), origin(history, at, does, value));
                self.places.count(row, column);
                if let Some(verdict) =
                    verdict.filter(|v| v.outcome != sibcheck_checkers::Outcome::Unknown)
                {
                    let decision = match verdict.violations.as_slice() {
                        [] => Decision::Valid,
                        _ => Decision::Violated,
                    };
                    let by_zones = verdict.figures.keys_by_zones > 0;
                    let way = if by_zones { Way::Zones } else { Way::Search };
                    self.verdicts.count(row, (decision, way));
                }
                if let Some(value) = value {
                    let form = match history.value(value) {
                        Json::Null => Form::Absent,
                        Json::String(text) if text.is_empty() => Form::Empty,
                        Json::String(_) => Form::Text,
                        _ => Form::Number,
                    };
                    self.forms.count((does, outcome(operation)), form);
                }
            }
            if let Some((length, begins, listed)) = chain(history, at) {
                self.chains.count((length, begins), listed);
            }
        }
    }

    /// What can be drawn and was not, and what was drawn though it cannot be.
    pub(super) fn holes(&self) -> Vec<String> {
        let columns: Vec<_> = columns().collect();
        let mut holes = self.places.holes(&rows(), &columns, possible);
        holes.extend(self.chains.holes(&chains(), &LISTED, listable));
        holes.extend(self.forms.holes(&doings(), &FORMS, writable));
        holes
    }

    /// The rows that were not drawn in a violated history, or in one that is not.
    pub(super) fn missing_verdicts(&self) -> Vec<String> {
        // What repeats, zones leave to the search, and need not be asked of it elsewhere.
        let [violated, _, valid, _] = WAYS;
        let holes = |decision: (Decision, Way)| {
            let either = [decision, (decision.0, Way::Search)];
            rows().into_iter().filter(move |row| {
                decidable(*row, decision) && either.iter().all(|way| !self.verdicts.has(*row, *way))
            })
        };
        let describe_holes = |decision: (Decision, Way)| {
            holes(decision).map(move |row| format!("no {row:?} {:?}", decision.0))
        };
        describe_holes(violated)
            .chain(describe_holes(valid))
            .collect()
    }
}

fn outcome(operation: &RegisterOperation) -> OperationResult {
    match (operation.status, operation.action) {
        (Status::Ok, Action::CompareAndSet { swapped: false, .. }) => OperationResult::Refused,
        (Status::Ok, _) => OperationResult::Ok,
        (Status::Info, _) => OperationResult::Unknown,
        (Status::Fail, _) => OperationResult::Failed,
    }
}

fn named(operation: &RegisterOperation) -> Vec<(RegisterEffect, Option<ValueId>)> {
    match operation.action {
        Action::Read(returned) if operation.status == Status::Ok => {
            vec![(RegisterEffect::Reads, returned)]
        }
        Action::Read(_) => vec![(RegisterEffect::Reads, None)],
        Action::Write(value) => vec![(RegisterEffect::Writes, Some(value))],
        Action::CompareAndSet { expected, new, .. } => {
            vec![
                (RegisterEffect::Expects, Some(expected)),
                (RegisterEffect::SwapsTo, Some(new)),
            ]
        }
        Action::Append(added) => vec![(RegisterEffect::Appends, Some(added))],
    }
}

/// What an operation writes if it takes effect.
fn writes(operation: &RegisterOperation, value: ValueId) -> bool {
    match operation.action {
        Action::Write(written) => written == value,
        Action::CompareAndSet { new, .. } => new == value,
        Action::Read(_) | Action::Append(_) => false,
    }
}

fn takes_effect(operation: &RegisterOperation) -> bool {
    matches!(
        outcome(operation),
        OperationResult::Ok | OperationResult::Unknown
    )
}

/// Where a value is from that operation `at` observes, or who else has to do with what it writes.
fn origin(
    history: &RegisterHistory,
    at: usize,
    does: RegisterEffect,
    value: Option<ValueId>,
) -> ValueRole {
    let Some(value) = value else {
        return ValueRole::Unanswered;
    };
    match does {
        RegisterEffect::Reads | RegisterEffect::Expects => observed(history, at, value),
        RegisterEffect::Appends => appended(history, at, value),
        RegisterEffect::Writes | RegisterEffect::SwapsTo => written(history, at, value),
    }
}

fn others(history: &RegisterHistory, at: usize) -> impl Iterator<Item = &RegisterOperation> {
    let all = history.operations.iter().enumerate();
    all.filter(move |(other, _)| *other != at).map(|(_, op)| op)
}

fn observed(history: &RegisterHistory, at: usize, value: ValueId) -> ValueRole {
    let wrote: Vec<_> = others(history, at).filter(|op| writes(op, value)).collect();
    let counted: Vec<_> = wrote.iter().filter(|op| takes_effect(op)).collect();
    let text = history.value(value).as_str().unwrap_or_default();
    let ends_with = |op: &RegisterOperation| match op.action {
        Action::Append(added) if takes_effect(op) => {
            let added = history.value(added).as_str().unwrap_or_default();
            !added.is_empty() && text.ends_with(added)
        }
        _ => false,
    };
    match (counted.as_slice(), value == history.tables.initial) {
        ([], true) => ValueRole::Initial,
        ([], false) if others(history, at).any(ends_with) => ValueRole::EndsWithAppended,
        ([], false) if !wrote.is_empty() => ValueRole::WrittenByFailed,
        ([], false) => ValueRole::Never,
        ([one], false) if one.status == Status::Ok => ValueRole::WrittenByOk,
        ([_], false) => ValueRole::WrittenByUnknown,
        _ => ValueRole::WrittenBySeveral,
    }
}

fn written(history: &RegisterHistory, at: usize, value: ValueId) -> ValueRole {
    let itself = |op: &RegisterOperation| match op.action {
        Action::CompareAndSet { expected, .. } => expected == value,
        _ => false,
    };
    let read =
        |op: &RegisterOperation| op.action == Action::Read(Some(value)) && op.status == Status::Ok;
    let again = |op: &RegisterOperation| takes_effect(op) && writes(op, value);
    if itself(&history.operations[at]) {
        ValueRole::SwappedForItself
    } else if value == history.tables.initial {
        ValueRole::InitialAgain
    } else if others(history, at).any(again) {
        ValueRole::Repeated
    } else if others(history, at).any(|op| read(op) || itself(op) && op.status == Status::Ok) {
        ValueRole::Seen
    } else if others(history, at).any(|op| itself(op) && op.status == Status::Info) {
        ValueRole::ExpectedByUnknown
    } else {
        ValueRole::Unseen
    }
}

fn appended(history: &RegisterHistory, at: usize, value: ValueId) -> ValueRole {
    let text = |value: ValueId| history.value(value).as_str().unwrap_or_default();
    let added = text(value);
    let same = |op: &RegisterOperation| op.action == Action::Append(value) && takes_effect(op);
    let begins = |op: &RegisterOperation| match op.action {
        Action::Write(other) | Action::Append(other) if takes_effect(op) => {
            text(other).starts_with(added)
        }
        _ => false,
    };
    let shows = |op: &RegisterOperation| match op.action {
        Action::Read(Some(seen)) | Action::CompareAndSet { expected: seen, .. } => {
            op.status == Status::Ok && text(seen).contains(added)
        }
        _ => false,
    };
    if added.is_empty() {
        ValueRole::Empty
    } else if others(history, at).any(same) {
        ValueRole::Repeated
    } else if others(history, at).any(begins) {
        ValueRole::BeginsAnother
    } else if others(history, at).any(shows) {
        ValueRole::Seen
    } else {
        ValueRole::Unseen
    }
}

/// The chain of unknown outcomes whose end an answer shows.
fn chain(history: &RegisterHistory, at: usize) -> Option<(usize, Begins, ListingOrder)> {
    let one = &history.operations[at];
    let mut seen = match (one.status, one.action) {
        (Status::Ok, Action::Read(Some(value))) => value,
        (
            Status::Ok,
            Action::CompareAndSet {
                expected,
                swapped: true,
                ..
            },
        ) => expected,
        _ => return None,
    };
    let mut chain = vec![at];
    let begins = loop {
        let counted = (0..history.operations.len()).filter(|op| {
            let operation = &history.operations[*op];
            takes_effect(operation) && writes(operation, seen)
        });
        let writers: Vec<usize> = counted.collect();
        break match (writers.as_slice(), seen == history.tables.initial) {
            ([], true) => Begins::Initial,
            ([], false) => Begins::Never,
            ([writer], false) if chain.contains(writer) => Begins::Circle,
            ([writer], false) => {
                let operation = &history.operations[*writer];
                if operation.status == Status::Ok {
                    break Begins::Ok;
                }
                chain.push(*writer);
                match operation.action {
                    Action::CompareAndSet { expected, .. } => {
                        seen = expected;
                        continue;
                    }
                    _ => Begins::UnknownWrite,
                }
            }
            _ => Begins::Several,
        };
    };
    let listed = if chain.is_sorted_by(|later, earlier| later > earlier) {
        ListingOrder::Forwards
    } else if chain.is_sorted() {
        ListingOrder::Backwards
    } else {
        ListingOrder::Mixed
    };
    Some(((chain.len() - 1).min(MAX_CHAIN_LENGTH), begins, listed))
}

impl AddAssign for Coverage {
    fn add_assign(&mut self, other: Self) {
        self.places += other.places;
        self.verdicts += other.verdicts;
        self.chains += other.chains;
        self.forms += other.forms;
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let columns: Vec<_> = columns().collect();
        writeln!(f, "{}", self.places.render(&rows(), &columns, possible))?;
        writeln!(f, "{}", self.verdicts.render(&rows(), &WAYS, decidable))?;
        writeln!(f, "chains of unknown outcomes that an answer shows:")?;
        writeln!(f, "{}", self.chains.render(&chains(), &LISTED, listable))?;
        writeln!(f, "{}", self.forms.render(&doings(), &FORMS, writable))
    }
}
