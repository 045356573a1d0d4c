//! Searches the alternatives of a reading for one that reverses its verdict.

use std::{cell::LazyCell, cmp::Reverse, collections::BTreeMap};

use sibcheck_checkers::{
    AnyJudged, Outcome,
    history::{Name, OpId},
    import::Remark,
    sequential::Exchange,
};

use super::{
    Arguments, ModelReading, Reading,
    alternatives::{Alternative, Flag, of_model, of_object, of_remarks, typed},
    input::Input,
    of_fields::{is_lock, of_containers, of_fields, of_rejected_reads},
    prefix::Prefix,
};
use crate::cli::{Exit, Failure};

/// How many operations must fit a violated reading that nothing else suggests.
const MIN_EVIDENCE: usize = 12;

/// The most fields that are tried as the key together with another alternative.
const MAX_KEYS: usize = 3;

/// The most alternatives that are taken one after the other, as long as each explains more operations.
const MAX_ROUNDS: usize = 3;

/// The reading under other flags, if the file allows it.
pub(super) fn attempt(arguments: &Arguments, input: &Input) -> Result<Option<Reading>, Failure> {
    match Reading::of(arguments, input) {
        Err(failure) if failure.exit == Exit::Machine => Err(failure),
        result => Ok(result.ok()),
    }
}

/// The alternatives that could reverse the verdict of a reading.
fn alternatives(arguments: &Arguments, input: &Input, reading: &Reading) -> Vec<Alternative> {
    let is_violated = reading.headline().is_some();
    let mut all = match (&reading.model, reading.judged()) {
        (Some(model), _) => of_model(arguments, model, is_violated),
        (None, Some(judged)) => of_object(arguments, reading, judged),
        (None, None) => Vec::new(),
    };
    // Two assumptions may each explain the violation of one operation. A model has too many for all pairs.
    let of_import: Vec<_> = of_remarks(arguments, reading).collect();
    let pairs = all
        .iter()
        .filter(|_| is_violated && reading.model.is_none())
        .flat_map(|first| of_import.iter().map(|next| first.and(next)));
    let pairs: Vec<_> = pairs.collect();
    all.extend(of_import.into_iter().chain(pairs));
    all.extend(of_containers(arguments, input, reading));
    all.extend(of_rejected_reads(arguments, input, reading));
    all.extend(of_fields(arguments, input, reading));
    if !is_violated {
        return all;
    }
    let mut all = with_keys(all);
    // A flag beside a 0 shows absence more surely.
    all.sort_by_key(Alternative::takes_zero_for_none);
    all
}

/// Adds the combinations of a key with another alternative: if keys are mixed up, no other helps by itself. Outcomes that
/// nothing suggests come last, since the values of a key would do as such, and after them preloaded keys, which explain the most.
fn with_keys(all: Vec<Alternative>) -> Vec<Alternative> {
    let is_guess = |each: &Alternative| each.needs_evidence && !each.names_key();
    let (guesses, mut all): (Vec<_>, Vec<_>) = all.into_iter().partition(is_guess);
    all.sort_by_key(|each| each.needs_evidence);
    let (mut keys, others): (Vec<_>, Vec<_>) =
        all.iter().cloned().partition(Alternative::names_key);
    keys.truncate(MAX_KEYS);
    for (at, key) in keys.iter().enumerate() {
        let later = keys[at + 1..].iter();
        all.extend(later.map(|next| key.and(&next.as_key_part())));
        let others = others.iter().filter(|other| !other.contradicts(key));
        all.extend(others.map(|other| key.and(other)));
    }
    all.extend_from_slice(&guesses);
    for key in &keys {
        let others = guesses.iter().filter(|guess| !guess.contradicts(key));
        all.extend(others.map(|guess| key.and(guess)));
    }
    all.sort_by_key(Alternative::guesses_preloaded_keys);
    all
}

/// The result of trying the alternatives of one reading.
enum Round {
    /// This alternative reverses the verdict, and this is the violation under one of its two readings.
    Reversed(Alternative, String),
    /// All are violated, and this one latest.
    Further(Alternative, Box<Reading>),
    Unchanged,
}

/// Tries the alternatives of `base`, which is the reading under those that were `taken`.
fn round(
    arguments: &Arguments,
    input: &Input,
    (taken, base): (&Alternative, &Reading),
    violation: Option<&str>,
) -> Result<Round, Failure> {
    let (mut result, mut best) = (Round::Unchanged, None);
    // For each assumption, a replacement that is violated too, but later. The report then shows that one.
    let mut rivals = BTreeMap::new();
    let of_base = arguments.with(&taken.other);
    let prefix = LazyCell::new(|| violation.and_then(|_| Prefix::of(&of_base, input, base)));
    for next in &alternatives(&of_base, input, base) {
        let mut alternative = taken.and(next);
        // Keys with values of their own and few operations each would explain any read.
        if base.model.is_none() && alternative.guesses_preloaded_keys() {
            continue;
        }
        let arguments = arguments.with(&alternative.other);
        if next.needs_evidence
            && prefix
                .as_ref()
                .is_some_and(|prefix| prefix.rules_out(&arguments))
        {
            continue;
        }
        let changed = attempt(&arguments, input)?;
        let Some(changed) = changed.filter(|changed| {
            changed.last_line() >= base.last_line() && changed.supports(next, base)
        }) else {
            continue;
        };
        let question = typed(&alternative.assumed);
        match (violation, changed.headline()) {
            (None, Some(found)) => return Ok(Round::Reversed(alternative, found)),
            (Some(first), None) => {
                let rival = rivals.remove(&question);
                let (flags, found) = rival.unwrap_or((alternative.assumed, first.to_owned()));
                alternative.assumed = flags;
                return Ok(Round::Reversed(alternative, found));
            }
            (Some(_), Some(found)) if changed.progress() > base.progress() => {
                let is_plausible = changed.is_plausible(&alternative);
                if is_plausible {
                    rivals.insert(question, (alternative.other.clone(), found));
                }
                if Some((is_plausible, changed.progress())) > best {
                    best = Some((is_plausible, changed.progress()));
                    result = Round::Further(alternative, Box::new(changed));
                }
            }
            _ => {}
        }
    }
    Ok(result)
}

/// An alternative that reverses a verdict, and the violation under one of the two readings. If all are violated, the
/// alternatives of that which explains the most operations are tried next. For a model, that one may become the reading.
pub(super) fn reversal(
    arguments: &Arguments,
    input: &Input,
    reading: &mut Reading,
) -> Result<Option<(Alternative, String)>, Failure> {
    let (violation, none) = (reading.headline(), Alternative::default());
    let mut steps = Vec::new();
    for _ in 0..MAX_ROUNDS {
        let start = match steps.last() {
            Some((taken, base)) => (taken, base),
            None => (&none, &*reading),
        };
        match round(arguments, input, start, violation.as_deref())? {
            Round::Reversed(alternative, found) => return Ok(Some((alternative, found))),
            Round::Further(alternative, changed) => steps.push((alternative, *changed)),
            Round::Unchanged => break,
        }
    }
    let best = steps
        .into_iter()
        .rfind(|(taken, found)| found.is_plausible(taken));
    if let Some((alternative, changed)) = best {
        let flags = typed(&alternative.other);
        // In a file that the user describes, a guess must not hide that a field lacks a role.
        let is_complete =
            |model: &ModelReading| !arguments.describes_file() || model.unread.is_empty();
        let text = if reading.model.as_ref().is_some_and(is_complete) {
            *reading = changed;
            if let Some(model) = &mut reading.model {
                let named = [Flag::Model(model.model)]
                    .into_iter()
                    .chain(alternative.other);
                model.chosen = Some(typed(&named.collect::<Vec<_>>()));
            }
            format!("{flags}; the other readings are violated sooner")
        } else {
            format!("the proof is for this reading; {flags} gives another violation")
        };
        let remark = Remark::new("assumed_reading", "assumed", text);
        reading.remarks.push(remark);
    }
    Ok(None)
}

/// Whether clients take turns on the keys. Each holder of a lock would pass with a key of its own, and may get a new name
/// after a timeout.
fn clients_share_keys<'j>(judged: &'j dyn AnyJudged) -> bool {
    let client = |name: &'j Name| name.as_str().split('~').next();
    // Records may have no clients.
    if judged
        .clients()
        .iter()
        .all(|name| client(name) == client(&judged.clients()[0]))
    {
        return true;
    }
    let operations = (0..).take(judged.operations());
    let operations = operations.map(|at| judged.operation(OpId(at)));
    let (mut last_clients, mut turns) = (BTreeMap::new(), 0);
    // The first key also has all operations without effect.
    for operation in operations.filter(|operation| operation.key > 0) {
        let client = client(&judged.clients()[operation.client as usize]);
        let last = last_clients.insert(operation.key, client);
        turns += usize::from(last.is_some_and(|last| last != client));
    }
    turns * MIN_EVIDENCE >= judged.operations()
}

impl Reading {
    /// The line up to which the file was read.
    pub(super) fn last_line(&self) -> u64 {
        let source = self.judgement.source.as_ref();
        let fault = source.and_then(|source| source.fault.as_ref());
        fault.map_or(u64::MAX, |fault| fault.line)
    }

    /// How far a violated reading has come: the fewer violations and the more operations before them, the further.
    fn progress(&self) -> Option<(Reverse<usize>, usize)> {
        let judged = self.judged()?;
        let lengths: Vec<_> = if let Some(model) = judged.of::<Exchange>() {
            let violations = model.verdict.violations.iter();
            violations.map(|each| each.finding.length).collect()
        } else {
            let last = |evidence: &[OpId]| evidence.last().map_or(0, |op| op.0 as usize);
            let violations = judged.violations().into_iter();
            violations.map(|each| last(each.evidence)).collect()
        };
        (!lengths.is_empty()).then(|| (Reverse(lengths.len()), lengths.iter().sum()))
    }

    /// How many operations fit it, on average before each violation.
    fn explained(&self) -> usize {
        match self.progress() {
            Some((Reverse(violations), length)) => length / violations,
            None => self.judged().map_or(0, AnyJudged::operations),
        }
    }

    /// Whether something suggests an alternative, or many operations fit this reading under it.
    fn is_plausible(&self, alternative: &Alternative) -> bool {
        !alternative.needs_evidence || self.explained() >= MIN_EVIDENCE
    }

    /// Whether many more operations fit another reading.
    pub(super) fn is_refuted_by(&self, other: &Self) -> bool {
        other.explained() >= self.explained() + MIN_EVIDENCE
    }

    /// Whether it counts, as the reading under an alternative to `base`.
    fn supports(&self, alternative: &Alternative, base: &Self) -> bool {
        let Some(judged) = self.judged().filter(|_| alternative.needs_evidence) else {
            return !alternative.needs_evidence;
        };
        // Reads of the first state fit any results of writes.
        let has_moved = || {
            let model = judged.of::<Exchange>().into_iter();
            let mut violations = model.flat_map(|model| &model.verdict.violations);
            violations.any(|each| {
                each.finding
                    .order
                    .iter()
                    .any(|(_, state)| *state != each.finding.state)
            })
        };
        let fits =
            base.outcome() == Outcome::Violated || self.is_plausible(alternative) && has_moved();
        fits && (!is_lock(self) || !alternative.names_key() || clients_share_keys(judged))
    }
}
