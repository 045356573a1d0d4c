//! What generators draw, as tables: a row for what an operation does and came to, a column for
//! where it stands among the others.
//!
//! Histories of one operation are not counted: nothing stands beside it.

use std::{
    collections::BTreeMap,
    fmt::{self, Debug},
    ops::AddAssign,
};

use sibcheck_checkers::{
    Claim, History, Outcome,
    history::{Action, OpId, Operation, Sibling, Status, Tombstones, Write},
    strongest::Strongest,
};

/// Where an operation stands in the order of invocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum InvocationRank {
    First,
    Middle,
    Last,
}

/// How its time meets those of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Meets {
    Apart,
    Overlapping,
    AtEqualTimes,
}

pub(crate) type Column = (InvocationRank, Meets);

pub(crate) fn columns() -> impl Iterator<Item = Column> {
    let meets = [Meets::Apart, Meets::Overlapping, Meets::AtEqualTimes];
    let places = [
        InvocationRank::First,
        InvocationRank::Middle,
        InvocationRank::Last,
    ];
    let of = move |place| meets.map(|meets| (place, meets));
    places.into_iter().flat_map(of)
}

/// Where operation `at` stands; each has the time of its invocation, and of its end if it has one.
pub(crate) fn column(times: &[(u64, Option<u64>)], at: usize) -> Column {
    let (invoked, end) = times[at];
    let others = || {
        let all = times.iter().enumerate();
        all.filter(move |(other, _)| *other != at)
            .map(|(_, times)| *times)
    };
    let place = match others().filter(|other| other.0 < invoked).count() {
        0 => InvocationRank::First,
        before if before + 1 == times.len() => InvocationRank::Last,
        _ => InvocationRank::Middle,
    };
    let mine = [Some(invoked), end];
    let equal = |(from, to): (u64, Option<u64>)| {
        let mut known = mine.iter().filter(|time| time.is_some());
        known.any(|time| *time == Some(from) || *time == to)
    };
    let apart = |(from, to): (u64, Option<u64>)| {
        to.is_some_and(|to| to < invoked) || end.is_some_and(|end| end < from)
    };
    let meets = if others().any(equal) {
        Meets::AtEqualTimes
    } else if others().all(apart) {
        Meets::Apart
    } else {
        Meets::Overlapping
    };
    (place, meets)
}

/// How often each was drawn.
#[derive(Clone, Debug)]
pub(crate) struct Table<SiblingRow, Column>(BTreeMap<(SiblingRow, Column), u64>);

impl<SiblingRow, Column> Default for Table<SiblingRow, Column> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<SiblingRow: Copy + Ord + Debug, Column: Copy + Ord + Debug> Table<SiblingRow, Column> {
    pub(crate) fn count(&mut self, row: SiblingRow, column: Column) {
        *self.0.entry((row, column)).or_default() += 1;
    }

    pub(crate) fn has(&self, row: SiblingRow, column: Column) -> bool {
        self.0.contains_key(&(row, column))
    }

    /// What can be drawn and was not, and what was drawn though it cannot be.
    pub(crate) fn holes(
        &self,
        rows: &[SiblingRow],
        columns: &[Column],
        possible: impl Fn(SiblingRow, Column) -> bool,
    ) -> Vec<String> {
        let cells = rows
            .iter()
            .flat_map(|row| columns.iter().map(|c| (*row, *c)));
        let cells: Vec<_> = cells.filter(|(row, c)| possible(*row, *c)).collect();
        let missing = cells.iter().filter(|cell| !self.0.contains_key(cell));
        let strange = self.0.keys().filter(|cell| !cells.contains(cell));
        missing
            .map(|cell| format!("no {cell:?}"))
            .chain(strange.map(|cell| format!("{cell:?} cannot be")))
            .collect()
    }

    /// The table as text; `-` is what cannot be.
    pub(crate) fn render(
        &self,
        rows: &[SiblingRow],
        columns: &[Column],
        possible: impl Fn(SiblingRow, Column) -> bool,
    ) -> String {
        let mut lines = vec![format!("{:42}", "")];
        for column in columns {
            let heading = format!("{column:?}").replace(['(', ')', ','], "");
            lines[0].extend([format!(" {heading:>19}")]);
        }
        for row in rows {
            let label = format!("{row:?}").replace(['(', ')', ','], "");
            let mut line = format!("{label:42}");
            for column in columns {
                let count = self.0.get(&(*row, *column)).copied().unwrap_or(0);
                let cell = match count {
                    0 if !possible(*row, *column) => "-".to_owned(),
                    count => count.to_string(),
                };
                line.extend([format!(" {cell:>19}")]);
            }
            lines.push(line);
        }
        lines.join("\n")
    }
}

impl<SiblingRow: Ord, Column: Ord> AddAssign for Table<SiblingRow, Column> {
    fn add_assign(&mut self, other: Self) {
        for (cell, count) in other.0 {
            *self.0.entry(cell).or_default() += count;
        }
    }
}

/// What an operation on siblings does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SiblingFunction {
    Reads,
    ReadsLast,
    Writes,
    Deletes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Completion {
    Ok,
    Unknown,
    Failed,
}

impl From<Status> for Completion {
    fn from(status: Status) -> Self {
        match status {
            Status::Ok => Self::Ok,
            Status::Info => Self::Unknown,
            Status::Fail => Self::Failed,
        }
    }
}

/// What there is about an answer, or about a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Detail {
    // Of an answer.
    Unanswered,
    Nothing,
    One,
    Several,
    NeverWritten,
    WrittenByFailed,
    WrittenByUnknown,
    Twice,
    BesideItsSuccessor,
    WrittenLater,
    Tombstone,
    /// A tombstone of a store that removes them.
    NotYetReaped,
    /// Nothing of a delete that was acknowledged before, of such a store.
    Reaped,
    // Of a write.
    Blind,
    AfterRead,
    AfterWrite,
    AfterSeveral,
    AfterUnknown,
    Unseen,
    Seen,
    EqualData,
}

/// A verdict that is not unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Decision {
    Violated,
    Valid,
}

type SiblingRow = (SiblingFunction, Completion, Detail);

/// What generators of histories of siblings draw.
#[derive(Clone, Debug, Default)]
pub(crate) struct Coverage {
    places: Table<SiblingRow, Column>,
    verdicts: Table<SiblingRow, (Claim, Decision)>,
}

fn rows() -> Vec<SiblingRow> {
    use Detail::*;
    let answers = [
        Nothing,
        One,
        Several,
        NeverWritten,
        WrittenByFailed,
        WrittenByUnknown,
        Twice,
        BesideItsSuccessor,
        WrittenLater,
        Tombstone,
        NotYetReaped,
        Reaped,
    ];
    let writes = [
        Blind,
        AfterRead,
        AfterWrite,
        AfterSeveral,
        AfterUnknown,
        Unseen,
        Seen,
        EqualData,
    ];
    let mut rows = Vec::new();
    for does in [SiblingFunction::Reads, SiblingFunction::ReadsLast] {
        rows.extend(answers.map(|detail| (does, Completion::Ok, detail)));
        rows.extend(
            [Completion::Unknown, Completion::Failed]
                .map(|completion| (does, completion, Unanswered)),
        );
    }
    for does in [SiblingFunction::Writes, SiblingFunction::Deletes] {
        for completion in [Completion::Ok, Completion::Unknown, Completion::Failed] {
            rows.extend(writes.map(|detail| (does, completion, detail)));
        }
    }
    // All tombstones are equal.
    rows.retain(|(does, _, detail)| *does != SiblingFunction::Deletes || *detail != EqualData);
    rows
}

fn possible((_, completion, detail): SiblingRow, (place, meets): Column) -> bool {
    use Detail::*;
    let after = matches!(detail, AfterRead | AfterWrite | AfterSeveral | AfterUnknown);
    match (place, meets) {
        (InvocationRank::First, _) if detail == Reaped => false,
        // What it comes after was invoked before it, or takes no time.
        (InvocationRank::First, Meets::Apart | Meets::Overlapping) if after => false,
        (InvocationRank::First | InvocationRank::Middle, Meets::Apart) => {
            completion != Completion::Unknown
        }
        // What is of unknown outcome overlaps with all that comes after it.
        (InvocationRank::Last, Meets::Apart) => {
            !matches!(detail, WrittenByUnknown | AfterUnknown | WrittenLater)
        }
        (InvocationRank::Last, _) => detail != WrittenLater,
        // What takes no time is invoked together with what comes after it.
        _ => true,
    }
}

/// What no claim allows.
fn never_valid(detail: Detail) -> bool {
    use Detail::*;
    matches!(
        detail,
        NeverWritten | WrittenByFailed | Twice | BesideItsSuccessor | WrittenLater
    )
}

impl Coverage {
    /// Counts what there is in a history.
    pub(crate) fn add(&mut self, history: &History) {
        self.add_with(history, None);
    }

    /// Also under which verdicts.
    pub(crate) fn add_with_verdicts(&mut self, history: &History, all_claims: &Strongest) {
        self.add_with(history, Some(all_claims));
    }

    fn add_with(&mut self, history: &History, all_claims: Option<&Strongest>) {
        if history.operations.len() < 2 {
            return;
        }
        let end = |op: &Operation| {
            if op.status == Status::Info {
                None
            } else {
                op.completed
            }
        };
        let times = history.operations.iter().map(|op| (op.invoked, end(op)));
        let times: Vec<_> = times.collect();
        for (at, operation) in history.operations.iter().enumerate() {
            let column = column(&times, at);
            let (does, details) = match &operation.action {
                Action::Read(read) => {
                    let does = if read.last {
                        SiblingFunction::ReadsLast
                    } else {
                        SiblingFunction::Reads
                    };
                    (does, answer(history, operation, &read.siblings))
                }
                Action::Write(write) => {
                    let deletes = write.tombstone;
                    let does = if deletes {
                        SiblingFunction::Deletes
                    } else {
                        SiblingFunction::Writes
                    };
                    (does, written(history, at, write))
                }
            };
            for detail in details {
                let row = (does, operation.status.into(), detail);
                self.places.count(row, column);
                for verdict in all_claims
                    .iter()
                    .flat_map(|all_claims| all_claims.verdicts())
                {
                    let decision = match verdict.outcome {
                        Outcome::Violated => Decision::Violated,
                        Outcome::Valid => Decision::Valid,
                        Outcome::Unknown => continue,
                    };
                    self.verdicts.count(row, (verdict.claim, decision));
                }
            }
        }
    }

    /// The holes in what is drawn where.
    pub(crate) fn holes(&self) -> Vec<String> {
        let columns: Vec<_> = columns().collect();
        self.places.holes(&rows(), &columns, possible)
    }

    /// The rows that were not drawn in a violated history, or in one that is not, for a claim.
    pub(crate) fn missing_verdicts(&self) -> Vec<String> {
        self.verdicts
            .holes(&rows(), &verdicts(), verdict_is_possible)
    }
}

fn verdicts() -> Vec<(Claim, Decision)> {
    let of = |claim| [(claim, Decision::Violated), (claim, Decision::Valid)];
    Claim::OF_SIBLINGS.into_iter().flat_map(of).collect()
}

fn verdict_is_possible(
    (_, completion, detail): SiblingRow,
    (_, decision): (Claim, Decision),
) -> bool {
    let seen_though_failed = completion == Completion::Failed && detail == Detail::Seen;
    decision == Decision::Violated || !never_valid(detail) && !seen_though_failed
}

fn writes(history: &History, key: u32) -> impl Iterator<Item = (usize, &Operation, &Write)> {
    let all = history.operations.iter().enumerate();
    all.filter_map(move |(at, op)| match &op.action {
        Action::Write(write) if op.key == key => Some((at, op, &**write)),
        _ => None,
    })
}

/// The writes of a sibling.
fn origins<'h>(
    history: &'h History,
    key: u32,
    sibling: &'h Sibling,
) -> impl Iterator<Item = (usize, &'h Operation, &'h Write)> {
    writes(history, key).filter(move |(_, _, write)| write.value == sibling.value)
}

fn answer(history: &History, read: &Operation, siblings: &[Sibling]) -> Vec<Detail> {
    use Detail::*;
    if read.status != Status::Ok {
        return vec![Unanswered];
    }
    let mut details = vec![match siblings.len() {
        0 => Nothing,
        1 => One,
        _ => Several,
    }];
    let key = read.key;
    let mut notes = |detail: Detail, there: bool| {
        if there {
            details.push(detail);
        }
    };
    let all = || siblings.iter().flat_map(|s| origins(history, key, s));
    let unwritten = |s: &Sibling| origins(history, key, s).next().is_none();
    notes(NeverWritten, siblings.iter().any(unwritten));
    notes(
        WrittenByFailed,
        all().any(|(_, op, _)| op.status == Status::Fail),
    );
    notes(
        WrittenByUnknown,
        all().any(|(_, op, _)| op.status == Status::Info),
    );
    let twice = |s: &Sibling| siblings.iter().filter(|t| t.value == s.value).count() > 1;
    notes(Twice, siblings.iter().any(twice));
    let returned_writes: Vec<usize> = all().map(|(at, _, _)| at).collect();
    let superseded = |(at, _, write): (usize, &Operation, &Write)| {
        let reveals = |source: &OpId| {
            returned_writes
                .iter()
                .any(|other| *other != at && revealed(history, *source).contains(other))
        };
        write.sources.iter().any(reveals)
    };
    notes(BesideItsSuccessor, all().any(superseded));
    notes(
        WrittenLater,
        all().any(|(_, op, _)| Some(op.invoked) > read.completed),
    );
    notes(Tombstone, siblings.iter().any(|s| s.tombstone));
    if history.header.tombstones == Tombstones::Reaped {
        notes(NotYetReaped, siblings.iter().any(|s| s.tombstone));
        let gone = |(at, op, write): (usize, &Operation, &Write)| {
            let before = op.status == Status::Ok && op.completed < Some(read.invoked);
            before && write.tombstone && !returned_writes.contains(&at)
        };
        notes(Reaped, writes(history, key).any(gone));
    }
    details
}

/// The writes that an answer showed: those of its siblings, or the one that it acknowledged.
fn revealed(history: &History, source: OpId) -> Vec<usize> {
    let operation = &history.operations[source.at()];
    match &operation.action {
        Action::Write(_) => vec![source.at()],
        Action::Read(read) => {
            let of = |s| origins(history, operation.key, s).map(|(at, _, _)| at);
            read.siblings.iter().flat_map(of).collect()
        }
    }
}

fn written(history: &History, at: usize, write: &Write) -> Vec<Detail> {
    use Detail::*;
    let is_write = |source: &OpId| history.operations[source.at()].is_write();
    let mut details = vec![match &*write.sources {
        [] => Blind,
        [source] if is_write(source) => AfterWrite,
        [_] => AfterRead,
        _ => AfterSeveral,
    }];
    let unknown = |op: &usize| *op != at && history.operations[*op].status == Status::Info;
    let shows_unknown = |source: &OpId| revealed(history, *source).iter().any(unknown);
    if write.sources.iter().any(shows_unknown) {
        details.push(AfterUnknown);
    }
    let key = history.operations[at].key;
    let shows = |op: &Operation| match &op.action {
        Action::Read(read) if op.status == Status::Ok && op.key == key => {
            read.siblings.iter().any(|s| s.value == write.value)
        }
        _ => false,
    };
    let seen = history.operations.iter().any(shows);
    details.push(if seen { Seen } else { Unseen });
    let equal = |(other, _, one): (usize, &Operation, &Write)| {
        other != at && one.value.data == write.value.data
    };
    if !write.tombstone && writes(history, key).any(equal) {
        details.push(EqualData);
    }
    details
}

impl AddAssign for Coverage {
    fn add_assign(&mut self, other: Self) {
        self.places += other.places;
        self.verdicts += other.verdicts;
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let columns: Vec<_> = columns().collect();
        writeln!(f, "{}", self.places.render(&rows(), &columns, possible))?;
        writeln!(
            f,
            "{}",
            self.verdicts
                .render(&rows(), &verdicts(), verdict_is_possible)
        )
    }
}
