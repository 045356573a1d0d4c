//! Histories in which a value is written more than once to a key.
//!
//! Each write gets a version of its own, and each read of such a value a choice of writers. A level holds if it does under
//! some choice, and is violated if it is under all. If there are too many choices, it is violated if it is without these
//! reads.
//!
//! The choice is among the writers that had begun, or a retry would excuse the read of an aborted write. Only sequential
//! consistency, by its definition, also admits later ones.

use std::collections::BTreeMap;

use super::{
    Level, RepeatedWrite, Transaction, TransactionHistory, TransactionVerdict, check, check_all,
    history::Effect,
};
use crate::{
    CheckedHistory, Outcome,
    history::Status,
    index::number,
    verdict::{Reason, Unknown},
};

/// The number of choices that are tried, times the size of the history.
const MAX_WORK: usize = 200_000;

/// The most writers that are tried for one read.
const MAX_WRITERS: usize = 32;

/// For each repeated version, its writers in the order of invocation: the transaction, the step, and the new version.
type Writers = BTreeMap<u32, Vec<(usize, u32, u32)>>;

/// A read of a register, or an element of a list in all its reads.
struct Choice {
    /// Its positions in `Tables::observed`.
    places: Vec<usize>,
    /// The versions that it may be, the likeliest first.
    versions: Vec<u32>,
    is_complete: bool,
}

/// The writers among which a read has its choice.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Candidates {
    /// Those that had begun when it ended.
    Begun,
    /// Later ones, too.
    All,
}

fn separate_writes(history: &mut TransactionHistory) -> Writers {
    let mut writers = Writers::new();
    let tables = &mut history.tables;
    for (at, operation) in history.operations.iter().enumerate() {
        for step in operation.action.steps.clone() {
            if let Effect::Write(version) = &mut tables.steps[step as usize].effect {
                let all = writers.entry(*version).or_default();
                if !all.is_empty() {
                    tables.values.push(tables.values[*version as usize]);
                    *version = number(tables.values.len() - 1);
                }
                all.push((at, step, *version));
            }
        }
    }
    writers.retain(|_, all| all.len() > 1);
    for all in writers.values_mut() {
        all.sort_by_key(|(at, ..)| history.operations[*at].invoked);
    }
    writers
}

fn choices(
    history @ TransactionHistory {
        operations, tables, ..
    }: &TransactionHistory,
    writers: &Writers,
    candidates: Candidates,
) -> Vec<Choice> {
    // For each choice: the earliest end of a read, the first reader with its step, and the places.
    let mut reads = BTreeMap::<_, (u64, usize, u32, Vec<usize>)>::new();
    for (reader, operation) in history
        .numbered()
        .filter(|(_, operation)| operation.status == Status::Ok)
    {
        let ended = match operation.completed {
            Some(completed) if candidates == Candidates::Begun => completed,
            _ => u64::MAX,
        };
        for (step, micro) in operation
            .action
            .steps
            .clone()
            .zip(tables.steps(&operation.action))
        {
            let Effect::Read { start, end } = micro.effect else {
                continue;
            };
            let mut seen = BTreeMap::new();
            for (place, version) in (start as usize..)
                .zip(tables.observed(start, end))
                .filter(|(_, version)| writers.contains_key(version))
            {
                let nth = *seen.entry(version).and_modify(|nth| *nth += 1).or_insert(0);
                let register = (!tables.is_list[micro.key as usize]).then_some(place);
                let read = reads.entry((*version, nth, register)).or_insert((
                    ended,
                    reader.at(),
                    step,
                    Vec::new(),
                ));
                read.0 = ended.min(read.0);
                read.3.push(place);
            }
        }
    }
    let choices = reads.into_iter().map(
        |((version, nth, register), (ended, reader, step, places))| {
            let all = &writers[&version];
            let begun = Some(all.partition_point(|(at, ..)| operations[*at].invoked <= ended))
                .filter(|begun| *begun > nth)
                .unwrap_or(all.len());
            let mut likely = all[begun.saturating_sub(MAX_WRITERS)..begun].to_vec();
            let mut narrow = |fits: &dyn Fn(usize, u32) -> bool| {
                if likely
                    .iter()
                    .filter(|(at, step, _)| fits(*at, *step))
                    .count()
                    > nth
                {
                    likely.retain(|(at, step, _)| fits(*at, *step));
                }
            };
            narrow(&|at, written| at != reader || written < step);
            narrow(&|at, _| operations[at].status != Status::Fail);
            if register.is_some() {
                narrow(&|at, _| at == reader);
                likely.reverse();
            }
            let versions = likely
                .iter()
                .cycle()
                .skip(nth % likely.len())
                .take(likely.len())
                .map(|(.., version)| *version)
                .collect();
            Choice {
                places,
                versions,
                is_complete: begun <= MAX_WRITERS,
            }
        },
    );
    choices.collect()
}

/// Applies the combination of choices with this number.
fn choose(history: &mut TransactionHistory, choices: &[Choice], mut combination: usize) {
    for Choice {
        places, versions, ..
    } in choices
    {
        for place in places {
            history.tables.observed[*place] = versions[combination % versions.len()];
        }
        combination /= versions.len();
    }
}

fn drop_ambiguous_reads(
    TransactionHistory {
        operations, tables, ..
    }: &mut TransactionHistory,
    choices: &[Choice],
) {
    let mut is_ambiguous = vec![false; tables.observed.len()];
    let mut steps = Vec::new();
    for place in choices
        .iter()
        .filter(|choice| choice.versions.len() > 1 || !choice.is_complete)
        .flat_map(|choice| &choice.places)
    {
        is_ambiguous[*place] = true;
    }
    for operation in operations {
        let first = number(steps.len());
        let own = tables.steps(&operation.action).iter();
        steps.extend(own.filter(|step| !matches!(step.effect, Effect::Read { start, end } if is_ambiguous[start as usize..end as usize].contains(&true))));
        operation.action.steps = first..number(steps.len());
    }
    (tables.steps, tables.has_repeats) = (steps, true);
}

/// The outcome of a verdict, and then those of its levels.
fn outcomes(verdict: &mut TransactionVerdict) -> impl Iterator<Item = &mut Outcome> {
    std::iter::once(&mut verdict.outcome).chain(
        verdict
            .figures
            .levels
            .iter_mut()
            .map(|(_, outcome)| outcome),
    )
}

/// Checks for one level, or for all as [`check_all`] does. Values may be written more than once.
///
/// # Errors
///
/// When such a history has versions or timestamps of its own, which refer to its writes.
pub fn check_with_repeats(
    history: TransactionHistory,
    level: Option<Level>,
    max_steps: u64,
) -> Result<CheckedHistory<Transaction>, RepeatedWrite> {
    match check_level(&history, level, max_steps) {
        Err(_) if history.tables.details.is_empty() => {}
        verdict => {
            return Ok(CheckedHistory {
                verdict: verdict?,
                history: history.into(),
            });
        }
    }
    if history.tables.has_real_time {
        let checked = check_choices(history.clone(), Candidates::Begun, level, max_steps)?;
        if level != Some(Level::SEQUENTIAL) || checked.verdict.outcome != Outcome::Violated {
            return Ok(checked);
        }
    }
    check_choices(history, Candidates::All, level, max_steps)
}

/// Checks for one level, or for all.
fn check_level(
    history: &TransactionHistory,
    level: Option<Level>,
    max_steps: u64,
) -> Result<TransactionVerdict, RepeatedWrite> {
    match level {
        Some(level) => check(history, level, max_steps),
        None => check_all(history, max_steps),
    }
}

/// Checks a history with repeated values under the choices of writers that its size allows.
fn check_choices(
    mut history: TransactionHistory,
    candidates: Candidates,
    level: Option<Level>,
    max_steps: u64,
) -> Result<CheckedHistory<Transaction>, RepeatedWrite> {
    let run = |history: &TransactionHistory, steps| check_level(history, level, steps);
    let writers = separate_writes(&mut history);
    let choices = choices(&history, &writers, candidates);
    let all = choices.iter().fold(1_usize, |all, choice| {
        all.saturating_mul(choice.versions.len())
    });
    let tries =
        all.min(1 + MAX_WORK / (16 + history.tables.steps.len() + history.tables.observed.len()));
    let mut results = Vec::<Vec<Outcome>>::new();
    let mut best = (usize::MAX, 0);
    for combination in 0..tries {
        choose(&mut history, &choices, combination);
        let own: Vec<_> = outcomes(&mut run(&history, max_steps / tries as u64)?)
            .map(|outcome| *outcome)
            .collect();
        best = best.min((
            own.iter()
                .filter(|outcome| **outcome != Outcome::Valid)
                .count(),
            combination,
        ));
        results.push(own);
        if best.0 == 0 {
            break;
        }
    }
    choose(&mut history, &choices, best.1);
    if best.0 > 0 && (tries < all || choices.iter().any(|choice| !choice.is_complete)) {
        drop_ambiguous_reads(&mut history, &choices);
    }
    let mut verdict = run(&history, max_steps)?;
    for (at, outcome) in outcomes(&mut verdict).enumerate() {
        let occurs = |outcome| results.iter().any(|own| own[at] == outcome);
        *outcome = match *outcome {
            _ if occurs(Outcome::Valid) => Outcome::Valid,
            Outcome::Violated if history.tables.has_repeats || !occurs(Outcome::Unknown) => {
                Outcome::Violated
            }
            _ => Outcome::Unknown,
        };
    }
    if verdict.outcome != Outcome::Violated {
        verdict.violations.clear();
        verdict.unknown.resize(
            (verdict.outcome == Outcome::Unknown).into(),
            Unknown {
                key: None,
                reason: Reason::NothingTested,
            },
        );
        let violated = verdict
            .figures
            .levels
            .iter()
            .filter(|(_, outcome)| *outcome == Outcome::Violated);
        let weakest = Level::weakest(&violated.map(|(level, _)| *level).collect::<Vec<_>>());
        verdict.figures.failures = weakest
            .into_iter()
            .map(|level| check(&history, level, max_steps))
            .collect::<Result<_, _>>()?;
    }
    verdict.figures.decided_by = Some(match candidates {
        Candidates::Begun => {
            "by matching each read of a repeated value with the writes that had begun"
        }
        Candidates::All => "by matching each read of a repeated value with all its writes",
    });
    Ok(CheckedHistory {
        history: history.into(),
        verdict,
    })
}
