//! The kinds of sources.

/// How the plans of a source are made. All kinds but the first two are directed: only programs get them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SourceKind {
    /// By reshaping a random plan.
    Reshaped,
    /// From the list of all short scenarios.
    Short,
    /// From a seed, for one situation.
    Directed,
    /// The same, but they find much at little cost and need no experiment, so they also follow the small runs.
    Early,
    /// From the plans of earlier runs.
    Aimed,
    /// From the cost of the source's own first run. No other source learns from them, since most dialects omit them.
    Idle,
}
