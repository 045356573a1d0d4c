//! Divides an open search among several targets, which take turns at all processors.

use std::time::Duration;

use crate::{Engine, Progress, StopRule, Target};

/// The longest time that a target is assumed to need for probes and a first turn.
const MAX_OPENING_TIME: Duration = Duration::from_secs(3);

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

    /// As [`Engine::conclude`].
    ///
    /// # Errors
    ///
    /// As [`Target::run`].
    fn conclude(&mut self) -> Result<(), E>;
}

impl<T: Target> Turns<T::Error> for Engine<T> {
    fn progress(&self) -> Progress {
        self.progress()
    }

    fn take_turn(&mut self, turn: Duration) -> Result<(), T::Error> {
        self.take_turn(turn)
    }

    fn conclude(&mut self) -> Result<(), T::Error> {
        self.conclude()
    }
}

/// A target that is opened when its first turn comes.
#[derive(Clone, Copy, Debug)]
pub struct Slot {
    /// Its time is inversely proportional to this.
    pub rank: usize,
    /// Whether it gets a turn however short the time is.
    pub is_required: bool,
}

/// Searches until the rule holds or all targets are finished. `open` creates the engine of a slot, and these are added
/// to `engines` in order. So required slots come first, and ranks do not fall. `show` gets the progress after each turn.
///
/// # Errors
///
/// When a target cannot be opened or run. `engines` keeps what was found until then.
pub fn take_turns<E, T: Turns<E> + ?Sized>(
    rule: &StopRule,
    slots: &[Slot],
    engines: &mut Vec<Box<T>>,
    mut open: impl FnMut(usize) -> Result<Box<T>, E>,
    mut show: impl FnMut(&[Progress]),
) -> Result<(), E> {
    let mut all = Vec::new();
    while let Some(at) = next_slot(rule, slots, &all) {
        if at == engines.len() {
            engines.push(open(at)?);
        }
        let engine = &mut engines[at];
        engine.take_turn((rule.started.elapsed() / 4).clamp(MIN_TURN, MAX_TURN))?;
        // A search with a limit concludes at its end, where that takes no time from the random runs.
        if !rule.has_limit && engine.progress().is_covered {
            engine.conclude()?;
        }
        all = engines.iter().map(|engine| engine.progress()).collect();
        show(&all);
        let has_found = all[at].has_certain_finding || !rule.has_limit && all[at].findings > 0;
        if has_found && rule.stops_at_first {
            break;
        }
    }
    for at in 0..engines.len() {
        let mut all = engines.iter();
        if !(rule.stops_at_first && all.any(|engine| engine.progress().has_certain_finding)) {
            engines[at].conclude()?;
        }
    }
    Ok(())
}

/// The slot whose turn it is, given the progress of those that are open.
fn next_slot(rule: &StopRule, slots: &[Slot], open: &[Progress]) -> Option<usize> {
    if slots.get(open.len()).is_some_and(|slot| slot.is_required) {
        return Some(open.len());
    }
    let limit = rule.duration;
    let opening = limit.map_or(MAX_OPENING_TIME, |limit| MAX_OPENING_TIME.min(limit / 20));
    // The last quarter of the time opens no target, and goes first to those that would be inconclusive.
    let is_late = rule
        .time_left()
        .zip(limit)
        .is_some_and(|(left, limit)| left <= limit / 4);
    let is_active = |at: &usize| open.get(*at).map_or(!is_late, |target| !target.is_finished);
    let next = (0..slots.len()).filter(is_active).min_by_key(|at| {
        let target = open.get(*at);
        let elapsed = target.map_or(Duration::ZERO, |target| target.elapsed);
        let weighted = (elapsed + opening).as_nanos() * slots[*at].rank as u128;
        // A search without a limit may end at any time.
        let is_urgent =
            (is_late || limit.is_none()) && target.is_some_and(|target| !target.is_covered);
        (!is_urgent, weighted)
    });
    next.filter(|_| !rule.is_over())
}
