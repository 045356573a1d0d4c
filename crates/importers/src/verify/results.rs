//! What [`verify`](super::verify) returns.

use std::{io, sync::Arc};

use sibcheck_checkers::{
    AnyCheckedHistory, History, Outcome, by_claim::ByClaim, collections, format::FormatError,
    registers, strongest::Strongest,
};

use super::ImportSource;
use crate::import::ImportError;

/// A history with its verdict.
#[derive(Debug)]
pub struct Verification {
    /// The history and the result.
    pub found: HistoryVerdicts,
    /// How it was read, or `None` for a history in sibcheck's own format.
    pub source: Option<ImportSource>,
}

/// A history and the result of checking it.
#[derive(Debug)]
pub enum HistoryVerdicts {
    /// The verdict on one claim.
    OneClaim(Box<dyn AnyCheckedHistory>),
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
        history: Arc<registers::RegisterHistory>,
        /// The verdicts.
        verdicts: ByClaim<registers::history::Action>,
    },
    /// The verdicts on every claim, for a history of another object.
    CollectionsByClaim {
        /// The history.
        history: Arc<collections::CollectionHistory>,
        /// The verdicts.
        verdicts: ByClaim<collections::Action>,
    },
}

impl HistoryVerdicts {
    /// The outcome.
    pub fn outcome(&self) -> Outcome {
        match self {
            Self::OneClaim(checked) => checked.verdict().outcome,
            Self::Strongest { strongest, .. } => strongest.outcome(),
            Self::ByClaim { verdicts, .. } => verdicts.outcome(),
            Self::CollectionsByClaim { verdicts, .. } => verdicts.outcome(),
        }
    }
}

/// Why a file has no verdict.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Reading its bytes failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// It is no history, or the options do not fit it.
    #[error("{0}")]
    Invalid(String),
    /// Its fields or functions are not understood.
    #[error("{0}")]
    Layout(String),
    /// It is a history, but the user has to say of what.
    #[error("{0}")]
    Unclear(String),
    /// The user's own model failed.
    #[error(transparent)]
    OwnModel(Box<dyn std::error::Error + Send + Sync>),
}

impl Error {
    /// The same error with the name of one of several files.
    pub(super) fn within(self, file: &str) -> Self {
        let message = format!("{file}: {self}");
        match self {
            Self::Io(error) => io::Error::new(error.kind(), message).into(),
            Self::Layout(_) => Self::Layout(message),
            _ => Self::Invalid(message),
        }
    }

    pub(super) fn invalid(problem: impl Into<String>) -> Self {
        Self::Invalid(problem.into())
    }
}

impl From<ImportError> for Error {
    fn from(error: ImportError) -> Self {
        match &error {
            ImportError::Io { source, .. } => io::Error::new(source.kind(), error).into(),
            ImportError::Unclear { .. } => Self::Unclear(error.to_string()),
            ImportError::NoHistory { .. } => Self::Invalid(error.to_string()),
            _ => Self::Layout(error.to_string()),
        }
    }
}

impl From<FormatError> for Error {
    fn from(error: FormatError) -> Self {
        match &error {
            FormatError::Io { source, .. } => io::Error::new(source.kind(), error).into(),
            _ => Self::Invalid(error.to_string()),
        }
    }
}
