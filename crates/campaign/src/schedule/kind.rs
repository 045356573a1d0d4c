//! The kinds of sources.

/// How the plans of a source are made. All kinds but the first three are directed: only programs get them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SourceKind {
    /// By reshaping a random plan.
    Reshaped,
    /// From the list of all short scenarios.
    Short,
    /// From the scenarios with much data.
    Large,
    /// From a seed, for one situation.
    Directed,
    /// The same, but they find much at little cost and need no experiment, so they also follow the small runs.
    Early,
    /// From the plans of earlier runs.
    Aimed,
    /// From the cost of the source's own first run. No other source learns from them, since most dialects omit them.
    Idle,
}

impl SourceKind {
    /// Whether only programs get its plans.
    pub(super) const fn is_directed(self) -> bool {
        !matches!(self, Self::Reshaped | Self::Short | Self::Large)
    }
}
