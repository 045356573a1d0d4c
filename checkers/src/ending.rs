//! How a recorded operation has ended.

/// What a completion says about its operation, in every format and for every object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Ending {
    /// It did what was asked.
    Succeeded,
    /// It had no effect because of what it found, which is an observation.
    Rejected(Rejection),
    /// It had no effect, and observed nothing.
    Failed,
    /// It was executed before its completion, but its result was lost: `ErrMaybe` of MIT 6.5840.
    Executed,
    /// It may take effect at any time after its invocation, or never.
    #[default]
    Unknown,
}

/// Why an operation was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// Its own condition was false.
    Condition,
    /// The same, by a flag that some recorders also write for operations without a condition.
    NotSwapped,
    /// A version did not match. The value may still have been the expected one.
    Version,
    /// The key does not exist.
    Missing,
    /// A queue is empty.
    Empty,
}

impl Ending {
    /// Its name in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Rejected(Rejection::Missing) => "found nothing",
            Self::Rejected(_) => "rejected",
            Self::Failed => "failed without effect",
            Self::Executed => "executed, result unknown",
            Self::Unknown => "unknown",
        }
    }
}
