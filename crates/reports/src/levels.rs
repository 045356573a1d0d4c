//! Which isolation levels hold and which fail, if none was claimed.

use std::sync::Arc;

use sibcheck_campaign::Tally;
use sibcheck_checkers::{
    Anomaly, AnyCheckedHistory, CheckedHistory, Outcome,
    transactions::{Level, Transaction},
    verdict::Reason,
};

/// The verdict, if it is on transactions and has not been withheld.
fn transactions(checked: &dyn AnyCheckedHistory) -> Option<&CheckedHistory<Transaction>> {
    let mut unknown = checked.verdict().unknown.iter();
    if unknown.any(|each| matches!(each.reason, Reason::Assumption(_))) {
        return None;
    }
    checked.of()
}

/// The strongest levels that hold, the weakest that fail, and the weakest that are undecided.
pub(super) struct Levels {
    pub(super) hold: Vec<Level>,
    /// Each with its anomaly, if it is of one history.
    pub(super) fail: Vec<(Level, Option<Anomaly>)>,
    pub(super) undecided: Vec<Level>,
}

impl Levels {
    fn of(
        outcomes: &[(Level, Outcome)],
        anomaly: impl Fn(Level) -> Option<Anomaly>,
    ) -> Option<Self> {
        let with = |wanted| {
            let same = outcomes.iter().filter(|(_, outcome)| *outcome == wanted);
            same.map(|(level, _)| *level).collect::<Vec<_>>()
        };
        let fail = Level::weakest(&with(Outcome::Violated)).into_iter();
        let hold = Level::strongest(&with(Outcome::Valid));
        (!hold.is_empty()).then(|| Self {
            hold,
            fail: fail.map(|level| (level, anomaly(level))).collect(),
            undecided: Level::weakest(&with(Outcome::Unknown)),
        })
    }

    /// The levels of one history.
    pub(super) fn of_history(checked: &dyn AnyCheckedHistory) -> Option<Self> {
        let figures = &transactions(checked)?.verdict.figures;
        Self::of(&figures.levels, |level| {
            let failure = figures
                .failures
                .iter()
                .find(|failure| failure.figures.level == level);
            let first = failure.and_then(|failure| failure.violations.first());
            first.map(|first| first.finding.anomaly())
        })
    }

    /// The levels of all runs of a campaign. Without an acknowledged write, nothing could have broken any.
    pub(super) fn of_runs(tally: &Tally) -> Option<Self> {
        if tally.writes.ok == 0 {
            return None;
        }
        let kept = &tally.situations.kept_levels;
        let violated = &tally.situations.violated_levels;
        let outcome = |&level: &Level| {
            if violated.has(level) {
                (level, Outcome::Violated)
            } else if kept.count(level) >= tally.runs(Outcome::Valid).max(1) {
                (level, Outcome::Valid)
            } else {
                (level, Outcome::Unknown)
            }
        };
        let outcomes: Vec<_> = Level::ALL.iter().map(outcome).collect();
        Self::of(&outcomes, |_| None)
    }

    /// The levels of each outcome that has some, with its label. What fails in runs is left to their finding.
    pub(super) fn rows(&self) -> Vec<(&'static str, String)> {
        let names = |levels: &[Level]| {
            levels
                .iter()
                .map(|level| level.name())
                .collect::<Vec<_>>()
                .join(", ")
        };
        let fail = self
            .fail
            .iter()
            .filter_map(|(level, anomaly)| Some(format!("{level} ({})", anomaly.as_ref()?)));
        let rows = [
            ("holds", names(&self.hold)),
            ("fails", fail.collect::<Vec<_>>().join(", ")),
            ("undecided", names(&self.undecided)),
        ];
        rows.into_iter()
            .filter(|(_, text)| !text.is_empty())
            .collect()
    }
}

/// What the first line must say beside a verdict of transactions that is no violation, after a comma.
pub(super) fn caveat(checked: &dyn AnyCheckedHistory) -> Option<String> {
    if transactions(checked)?.history.tables.is_bank()
        && checked.verdict().outcome != Outcome::Violated
    {
        return Some(", but only totals and balances were checked".to_owned());
    }
    if !checked.violations().is_empty() {
        return None;
    }
    let (_, levels) = Levels::of_history(checked)?
        .rows()
        .into_iter()
        .find(|(label, _)| *label == "fails")?;
    Some(format!(", but NOT {levels}"))
}

/// The verdicts on the weakest levels that a history violates, unless its own verdict has a proof.
pub(super) fn failures(checked: &dyn AnyCheckedHistory) -> Vec<CheckedHistory<Transaction>> {
    let Some(CheckedHistory { history, verdict }) = transactions(checked) else {
        return Vec::new();
    };
    if !verdict.violations.is_empty() {
        return Vec::new();
    }
    let failures = verdict.figures.failures.iter().cloned();
    failures
        .map(|verdict| CheckedHistory {
            history: Arc::clone(history),
            verdict,
        })
        .collect()
}
