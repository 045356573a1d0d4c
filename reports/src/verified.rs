//! The results of `sibcheck verify`, for reports.

use std::{path::PathBuf, sync::Arc};

use sibcheck_checkers::{
    AnyJudged, History, Outcome,
    by_claim::ByClaim,
    calls,
    import::{self, Fault, Note, Remark},
    registers,
    strongest::Strongest,
};

use crate::exit::Failure;

/// The result of `sibcheck verify` for one file.
#[derive(Debug)]
pub struct Verified {
    /// The file.
    pub file: PathBuf,
    /// Whether this is the only file.
    pub alone: bool,
    /// The verdict, or why there is none.
    pub judgement: Result<Judgement, Failure>,
}

/// A history with its verdict.
#[derive(Debug)]
pub struct Judgement {
    /// The history and the result.
    pub found: Found,
    /// How it was read, or `None` for a history in sibcheck's own format.
    pub source: Option<Source>,
}

/// A history and the result of judging it.
#[derive(Debug)]
pub enum Found {
    /// The verdict on one claim.
    Judged(Box<dyn AnyJudged>),
    /// The verdicts on every claim, for a history of siblings.
    Strongest {
        /// The history.
        history: Arc<History>,
        /// The verdicts.
        strongest: Box<Strongest>,
    },
    /// The verdicts on every claim, for a history of registers.
    ByClaim {
        /// The history.
        history: Arc<registers::History>,
        /// The verdicts.
        verdicts: ByClaim<registers::history::Action>,
    },
    /// The verdicts on every claim, for a history of another object.
    CallsByClaim {
        /// The history.
        history: Arc<calls::History>,
        /// The verdicts.
        verdicts: ByClaim<calls::Action>,
    },
}

/// How a file in another tool's format was read.
#[derive(Debug)]
pub struct Source {
    /// The format.
    pub format: import::Format,
    /// What was assumed, and what could therefore not be checked.
    pub notes: Vec<Note>,
    /// Where reading stopped before the end, and why.
    pub fault: Option<Fault>,
}

impl Source {
    /// The notes, and then further remarks.
    pub(super) fn remarks(&self, further: &[Remark]) -> Vec<Remark> {
        let notes = self.notes.iter().map(Remark::from);
        notes.chain(further.iter().cloned()).collect()
    }
}

impl Found {
    /// The outcome.
    pub fn outcome(&self) -> Outcome {
        match self {
            Self::Judged(judged) => judged.outcome(),
            Self::Strongest { strongest, .. } => strongest.outcome(),
            Self::ByClaim { verdicts, .. } => verdicts.outcome(),
            Self::CallsByClaim { verdicts, .. } => verdicts.outcome(),
        }
    }
}
