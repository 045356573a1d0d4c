//! What a verdict covers: a row for everything that a replicated store goes through, which was tested or says why not.

use serde::{Deserialize, Serialize};
use sibcheck_base::{
    numbers::{count, thousands},
    outside::Outside,
};
use sibcheck_campaign::{Breach, had_no_effect, logs::PatternCount};
use sibcheck_engine::{KeptResult, KeptState};
use sibcheck_simulator::{facts::Fact, runner::Shortfall, simulation::FaultName};

use crate::{Proof, SubjectResult};

/// Something that every store goes through.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aspect {
    /// Several nodes share their state.
    Replication,
    /// A kind of fault.
    Fault(FaultName),
    /// The store serves again once all faults have ended.
    Recovery,
}

impl Aspect {
    /// All of them, in the order of reports.
    pub fn all() -> impl Iterator<Item = Self> {
        let faults = FaultName::ALL.map(Self::Fault);
        [Self::Replication]
            .into_iter()
            .chain(faults)
            .chain([Self::Recovery])
    }

    /// Whether a shortfall has kept it from being tested.
    fn lacks(self, shortfall: &Shortfall) -> bool {
        shortfall.fault().map(Self::Fault) == Some(self)
    }

    /// The name of its row.
    pub fn name(self) -> &'static str {
        match self {
            Self::Replication => "replication",
            Self::Fault(fault) => fault.name(),
            Self::Recovery => "recovery",
        }
    }
}

/// Whether something was tested, or why not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RowState {
    /// Runs have exercised it.
    Passed,
    /// A finding has it.
    Failed,
    /// The subject makes no attempt at it.
    DoesNotApply,
    /// The user has declined it, or only a flag or another command adds it.
    #[serde(alias = "not-promised")]
    NotRequested,
    /// It applies, but had no effect or no time, or the machine could not do it.
    NotTested,
}

impl RowState {
    /// Its label in reports.
    const fn label(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::DoesNotApply => "does not apply",
            Self::NotRequested => "not requested",
            Self::NotTested => "not tested",
        }
    }

    /// A row in this state.
    pub fn row(self, name: impl Into<String>, detail: impl Into<String>) -> CoverageRow {
        CoverageRow {
            name: name.into(),
            state: self,
            detail: detail.into(),
        }
    }
}

/// The name of the row on whether a counter got negative numbers.
pub const NEGATIVE_ADDITIONS: &str = "negative additions";

/// One thing that a verdict covers or leaves out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoverageRow {
    /// `replication`, a kind of fault, `recovery`, `volume`, a kind of keys or values, `request TYPE`, a pattern for logs, `dialect NAME` or `kept case PATH`.
    pub name: String,
    /// `passed`, `failed`, `does-not-apply`, `not-requested` or `not-tested`.
    pub state: RowState,
    /// How often it was exercised, or else the reason and the flag that adds it.
    pub detail: String,
}

/// The reason of all that a search with a finding has not concluded.
pub(crate) const ENDED_AT_FINDING: &str = "the search ended at a finding";

impl SubjectResult {
    /// All rows of this result, with those of the kept cases of its report.
    pub fn covers(&self, kept: &[KeptResult]) -> Vec<CoverageRow> {
        // Only a program can have internal faults and upgrades.
        let is_possible = |aspect: &Aspect| {
            self.program.is_some()
                || !matches!(aspect, Aspect::Fault(fault) if fault.is_internal() || *fault == FaultName::Upgrade)
        };
        let aspects = Aspect::all()
            .filter(is_possible)
            .map(|aspect| self.row_of(aspect));
        aspects
            .chain([self.volume_row()])
            .chain(self.basis.vocabulary.iter().cloned())
            .chain(self.basis.unproven.iter().cloned())
            .chain(self.log_rows())
            .chain(self.dialect_rows())
            .chain(kept.iter().map(row_of_case))
            .collect()
    }

    /// The rows that weaken its verdict, unless it has a finding. Kept cases have lines of their own.
    pub fn omissions(&self) -> Vec<CoverageRow> {
        let mut rows = if self.proof.is_some() {
            self.basis.other_dialects.clone()
        } else {
            self.covers(&[])
        };
        rows.retain(|row| matches!(row.state, RowState::NotTested | RowState::Failed));
        rows
    }

    /// The row of an aspect.
    pub(super) fn row_of(&self, aspect: Aspect) -> CoverageRow {
        let name = aspect.name();
        if self
            .proof
            .as_ref()
            .is_some_and(|proof| has_aspect(proof, aspect))
        {
            return RowState::Failed.row(name, "the finding has it");
        }
        let mut shortfalls = self.tally.shortfalls.iter();
        if let Some(shortfall) = shortfalls.find(|shortfall| aspect.lacks(shortfall)) {
            return RowState::NotTested.row(name, shortfall.to_string());
        }
        let exercised = self.exercised(aspect);
        let excluded = self.basis.excluded.iter().find(|row| row.name == name);
        match (exercised, excluded) {
            (None, Some(excluded)) => excluded.clone(),
            _ if self.proof.is_some() => RowState::NotTested.row(name, ENDED_AT_FINDING),
            (Some(how_often), _) => RowState::Passed.row(name, how_often),
            (None, None) => self.idle_row(aspect),
        }
    }

    /// How often the runs have exercised an aspect, if at all.
    fn exercised(&self, aspect: Aspect) -> Option<String> {
        let tally = &self.tally;
        let (times, noun) = match aspect {
            Aspect::Replication
                if self.shape.nodes > 1
                    && (tally.traffic.between > 0 || self.coverage().uses_services()) =>
            {
                (tally.outcomes.values().sum(), "run")
            }
            Aspect::Replication => (0, "run"),
            Aspect::Fault(fault) => (
                tally
                    .faults
                    .get(&fault)
                    .map_or(0, |faults| faults.exercised),
                "fault",
            ),
            Aspect::Recovery => (tally.situations.facts.count(Fact::Recovered), "run"),
        };
        let is_indirect = aspect == Aspect::Replication && tally.traffic.between == 0;
        let how = if is_indirect {
            ", through a service"
        } else {
            ""
        };
        (times > 0 && tally.writes.ok > 0).then(|| count(times, noun) + how)
    }

    /// The row of an aspect that the runs were to exercise, but did not.
    fn idle_row(&self, aspect: Aspect) -> CoverageRow {
        let name = aspect.name();
        let coverage = self.coverage();
        let is_silent = coverage.has_no_peer_traffic();
        let no_messages = "no node sent a message to another";
        let has_outage = |fault: &FaultName| {
            !matches!(fault, FaultName::Reorder | FaultName::Actions)
                && self.exercised(Aspect::Fault(*fault)).is_some()
        };
        let (state, detail) = match aspect {
            _ if self.tally.outcomes.is_empty() => {
                (RowState::NotTested, "no run has ended".to_owned())
            }
            _ if self.tally.writes.ok == 0 => {
                (RowState::NotTested, "no write was acknowledged".to_owned())
            }
            Aspect::Replication if coverage.needs_no_messages() => {
                (RowState::DoesNotApply, no_messages.to_owned())
            }
            Aspect::Replication => (RowState::NotTested, no_messages.to_owned()),
            Aspect::Fault(fault)
                if is_silent && coverage.needs_no_messages() && fault.needs_peers() =>
            {
                (RowState::DoesNotApply, no_messages.to_owned())
            }
            Aspect::Fault(FaultName::Clock)
                if self.program.is_none() && !self.requested_faults.contains(&FaultName::Clock) =>
            {
                (RowState::DoesNotApply, had_no_effect(&[FaultName::Clock]))
            }
            Aspect::Fault(FaultName::Clock) => {
                (RowState::NotTested, had_no_effect(&[FaultName::Clock]))
            }
            Aspect::Fault(FaultName::Actions) => (
                RowState::NotTested,
                "no node was asked for one; a node offers them in its init_ok".to_owned(),
            ),
            Aspect::Fault(FaultName::DiskError | FaultName::Corruption) => (
                RowState::NotTested,
                "it hit no file in a node's working directory".to_owned(),
            ),
            Aspect::Fault(_) => (RowState::NotTested, "no message was affected".to_owned()),
            Aspect::Recovery if !coverage.has_shared_state() => (
                RowState::DoesNotApply,
                "the nodes have no state to share".to_owned(),
            ),
            Aspect::Recovery if !FaultName::ALL.iter().any(has_outage) => (
                RowState::DoesNotApply,
                "no run had a fault to recover from".to_owned(),
            ),
            Aspect::Recovery => {
                let why = "each run with a fault had a lost or damaged disk or a wrong clock, served no write or no read, or was cut short";
                (RowState::NotTested, why.to_owned())
            }
        };
        state.row(name, detail)
    }

    /// The rows of the patterns for logs.
    pub(super) fn log_rows(&self) -> impl Iterator<Item = CoverageRow> {
        let violated = self.proof.as_ref().and_then(Proof::log_violation);
        self.basis.log_patterns.iter().map(move |counted| {
            let PatternCount {
                pattern,
                lines,
                matches,
                ..
            } = counted;
            let name = pattern.to_string();
            match counted.why_untested() {
                _ if violated.is_some_and(|violation| violation.pattern == *pattern) => {
                    RowState::Failed.row(name, "the finding has it")
                }
                _ if self.proof.is_some() => RowState::NotTested.row(name, ENDED_AT_FINDING),
                Some(why) => RowState::NotTested.row(name, why),
                None => RowState::Passed.row(
                    name,
                    format!(
                        "{} of {} matched",
                        thousands(*matches),
                        count(*lines, "line")
                    ),
                ),
            }
        })
    }

    /// The rows of its own dialect, and of those that have no result.
    fn dialect_rows(&self) -> impl Iterator<Item = CoverageRow> {
        let own = self.program.as_ref().map(|program| {
            let name = format!("dialect {}", program.dialect);
            match (&self.proof, self.tally.writes.ok) {
                (Some(_), _) => RowState::Failed.row(name, "the finding has it"),
                (None, 0) => RowState::NotTested.row(name, "no write was acknowledged"),
                (None, _) => {
                    RowState::Passed.row(name, count(self.tally.outcomes.values().sum(), "run"))
                }
            }
        });
        own.into_iter()
            .chain(self.basis.other_dialects.iter().cloned())
    }
}

/// Whether the shrunk plan of a finding has an aspect.
fn has_aspect(proof: &Proof, aspect: Aspect) -> bool {
    let plan = &proof.shrunk.plan;
    match aspect {
        Aspect::Replication => plan.nodes > 1,
        Aspect::Fault(name) => plan.faults.iter().any(|fault| fault.what.name() == name),
        Aspect::Recovery => matches!(proof.breach, Some(Breach::Stall(_))),
    }
}

fn row_of_case(case: &KeptResult) -> CoverageRow {
    let state = match case.state {
        KeptState::Passed => RowState::Passed,
        KeptState::Violated | KeptState::Failed | KeptState::Fixed => RowState::Failed,
        // Its mark declines the promise.
        KeptState::Known => RowState::NotRequested,
        KeptState::Stale | KeptState::Untested | KeptState::Inconclusive => RowState::NotTested,
    };
    state.row(format!("kept case {}", case.path), &case.detail)
}

/// Rows as pairs of a label and a text. Those with the same state and reason share one, whose flag then adds all their faults.
pub fn grouped(rows: &[CoverageRow]) -> Vec<(&'static str, String)> {
    let mut groups: Vec<(_, Vec<&str>)> = Vec::new();
    for row in rows {
        let before_flag = row.detail.strip_suffix(&format!("+{}", row.name));
        let key = (
            row.state,
            before_flag.unwrap_or(&row.detail),
            before_flag.is_some(),
        );
        match groups.iter_mut().find(|(other, _)| *other == key) {
            Some((_, names)) => names.push(&row.name),
            None => groups.push((key, vec![&row.name])),
        }
    }
    let mut lines = Vec::new();
    for ((state, reason, adds_faults), names) in groups {
        let faults = if adds_faults {
            format!("+{}", names.join(","))
        } else {
            String::new()
        };
        let text = format!("{}: {reason}{faults}", names.join(", "));
        lines.push((state.label(), Outside(text).to_string()));
    }
    lines
}
