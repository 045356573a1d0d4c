//! Divides a search among several targets, which take turns at all processors.
//!
//! Subjects share the time equally. The dialects of one subject take turns by their numbers of runs, so the order of its runs
//! does not depend on the machine's speed.

use std::time::Duration;

use crate::{Engine, Mode, Progress, Shard, StopRule, Target};

/// The number of runs that the probes of a dialect are assumed to cost.
const OPENING_RUNS: u64 = 8;

/// The bounds of a turn, which grows with the search. Some processors are idle during its last runs.
const MIN_TURN: Duration = Duration::from_millis(100);
const MAX_TURN: Duration = Duration::from_secs(5);

/// An [`Engine`] of any target with this error.
pub trait Turns<E> {
    /// As [`Engine::progress`].
    fn progress(&self) -> Progress;

    /// As [`Engine::take_turn`].
    ///
    /// # Errors
    ///
    /// As [`Target::run`].
    fn take_turn(&mut self, turn: Duration) -> Result<(), E>;
}

impl<T: Target> Turns<T::Error> for Engine<T> {
    fn progress(&self) -> Progress {
        self.progress()
    }

    fn take_turn(&mut self, turn: Duration) -> Result<(), T::Error> {
        self.take_turn(turn)
    }
}

/// A target that is opened when its first turn comes.
#[derive(Clone, Copy, Debug)]
pub struct Slot {
    /// The position of its store, library or program.
    pub subject: usize,
    /// Its position among the dialects of that subject.
    pub dialect: usize,
    /// Its runs are inversely proportional to this.
    rank: u64,
    /// Whether it is covered before others get a turn, and has no time limit once it has begun.
    is_required: bool,
    /// Whether it begins even if the time is over.
    begins_after_limit: bool,
}

impl Slot {
    /// The slot of a subject's dialect. A check treats all dialects alike. An open search has many more, of which the first
    /// few cover most of the others. All shards of a check have to list the same dialects.
    pub fn new(mode: Mode, shard: Shard, subject: usize, dialect: usize) -> Self {
        let is_required = mode == Mode::Check || dialect == 0;
        let rank = match dialect {
            _ if is_required => 1,
            ..5 => 2,
            later => 2 * later as u64,
        };
        Self {
            subject,
            dialect,
            rank,
            is_required,
            begins_after_limit: dialect == 0 || is_required && shard != Shard::WHOLE,
        }
    }
}

/// Searches until the rule holds or all targets are finished. `engines` has a place for each slot, which `open` fills.
/// `show` gets the progress of the open ones after each turn.
///
/// # Errors
///
/// When a target cannot be opened or run. `engines` keeps what was found until then.
pub fn take_turns<E, T: Turns<E> + ?Sized>(
    rule: &StopRule,
    slots: &[Slot],
    engines: &mut [Option<Box<T>>],
    mut open: impl FnMut(Slot) -> Result<Box<T>, E>,
    mut show: impl FnMut(&[Progress]),
) -> Result<(), E> {
    while let Some(at) = next_slot(rule, slots, &progress(engines)) {
        let engine = match &mut engines[at] {
            Some(engine) => engine,
            place if slots[at].is_required => place.insert(open(slots[at])?),
            place => {
                let opened = rule.abandoning(Duration::ZERO, || open(slots[at]));
                if rule.is_over() {
                    continue;
                }
                place.insert(opened?)
            }
        };
        engine.take_turn((rule.started.elapsed() / 4).clamp(MIN_TURN, MAX_TURN))?;
        let own = engine.progress();
        let all: Vec<_> = progress(engines)
            .into_iter()
            .map(Option::unwrap_or_default)
            .collect();
        rule.observe(&all);
        show(&all);
        let has_found = own.has_certain_finding || !rule.has_limit && own.findings > 0;
        if has_found && rule.stops_at_first {
            break;
        }
    }
    Ok(())
}

/// The progress of each target that is open.
fn progress<E, T: Turns<E> + ?Sized>(engines: &[Option<Box<T>>]) -> Vec<Option<Progress>> {
    engines
        .iter()
        .map(|engine| engine.as_deref().map(T::progress))
        .collect()
}

/// The slot whose turn it is. Required targets are covered before any other gets a turn.
fn next_slot(rule: &StopRule, slots: &[Slot], targets: &[Option<Progress>]) -> Option<usize> {
    let is_active = |at: &usize| match targets[*at] {
        Some(target) => !target.is_finished,
        None if rule.interrupt.signal().is_some() => slots[*at].dialect == 0,
        None => slots[*at].begins_after_limit || !rule.is_over(),
    };
    let time_of = |subject| -> Duration {
        let own = slots
            .iter()
            .zip(targets)
            .filter(|(slot, _)| slot.subject == subject);
        own.filter_map(|(_, target)| Some(target.as_ref()?.elapsed))
            .sum()
    };
    (0..slots.len()).filter(is_active).min_by_key(|at| {
        let slot = slots[*at];
        let target = targets[*at].unwrap_or_default();
        let can_wait = target.is_covered || !slot.is_required;
        (
            can_wait,
            time_of(slot.subject),
            (target.runs + OPENING_RUNS) * slot.rank,
        )
    })
}

#[cfg(test)]
mod tests {
    use sibcheck_base::interrupt::Interrupt;

    use super::*;

    #[test]
    fn the_second_dialect_of_an_open_search_begins_after_a_few_runs_of_the_first() {
        let rule = StopRule::until_finding(Interrupt::default());
        let slots = [0, 1].map(|dialect| Slot::new(Mode::Fuzz, Shard::WHOLE, 0, dialect));
        let next = |runs, is_covered| {
            let first = Progress {
                runs,
                is_covered,
                ..Progress::default()
            };
            next_slot(&rule, &slots, &[Some(first), None])
        };
        assert_eq!(next(8, true), Some(0));
        assert_eq!(next(9, true), Some(1));
        assert_eq!(next(100, false), Some(0));
    }
}
