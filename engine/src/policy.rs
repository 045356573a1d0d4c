//! All that differs between the commands that probe or search. Other code asks for a field, and never for the command.

use serde::{Deserialize, Serialize};

/// The command that searches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// A planned amount of work, up to the first finding. Shards divide it.
    #[default]
    Check,
    /// An open search, for all findings. Shards have different seeds.
    Fuzz,
    /// A check from a Rust test, which writes no report.
    #[serde(skip)]
    RustTest,
}

/// How much is inferred about a program that nobody has declared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Inference {
    /// Nothing.
    Nothing,
    /// What does not distort a measurement of costs.
    Neutral,
    /// What a short check has time for.
    Cheap,
    /// Everything, including optional requests.
    Full,
}

/// How a command probes and searches.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct SearchPolicy {
    /// What the probes of a program infer.
    pub inference: Inference,
    /// Whether a store with siblings gets three nodes if these cooperate. Registers always do.
    pub grows_clusters: bool,
    /// Whether each fault level is to get a number of random runs, which has a default and which shards divide. Otherwise the
    /// search is open: scenarios count like random runs, and each shard and dialect has seeds of its own.
    pub plans_runs: bool,
    /// Whether each plan has its own mix of the faults, instead of those of a fault level.
    pub mixes_faults: bool,
    /// Whether a failure ends the search in its subject. Subjects are then searched one after the other.
    pub ends_at_failure: bool,
    /// Whether the runs that a verdict lacks are made even after the time is over.
    pub needs_verdict: bool,
    /// Whether the behaviours of runs are recorded for the plan pool.
    pub records_behaviours: bool,
    /// Whether the runs of a program vary in size, unless one is declared.
    pub varies_size: bool,
    /// Whether the search in a program begins with small runs.
    pub begins_small: bool,
    /// Whether these are the small runs: one at each level, and the early directed runs. Only a failure gives them a result.
    pub is_small: bool,
    /// Whether all kept plans in its folder are its own, although no profile says so.
    pub has_own_cases: bool,
}

impl SearchPolicy {
    /// That of `check` and `test`, and of the probes of `init`.
    pub const CHECK: Self = Self {
        inference: Inference::Cheap,
        grows_clusters: true,
        plans_runs: true,
        mixes_faults: false,
        ends_at_failure: true,
        needs_verdict: true,
        records_behaviours: false,
        varies_size: true,
        begins_small: true,
        is_small: false,
        has_own_cases: false,
    };

    /// That of the small runs with which they begin.
    pub const SMALL_RUNS: Self = Self {
        needs_verdict: false,
        varies_size: false,
        is_small: true,
        ..Self::CHECK
    };

    /// That of `check --limits`, whose measurements need runs of one size.
    pub const MEASURE: Self = Self {
        inference: Inference::Neutral,
        varies_size: false,
        begins_small: false,
        ..Self::CHECK
    };

    /// That of a Rust test. Its runs have one size, so that a seed alone repeats one.
    pub const RUST_TEST: Self = Self {
        varies_size: false,
        has_own_cases: true,
        ..Self::CHECK
    };

    /// That of the probes of `conform`.
    pub const CONFORM: Self = Self {
        inference: Inference::Nothing,
        grows_clusters: false,
        ends_at_failure: false,
        ..Self::MEASURE
    };

    /// That of `fuzz`.
    pub const FUZZ: Self = Self {
        inference: Inference::Full,
        grows_clusters: true,
        plans_runs: false,
        mixes_faults: true,
        ends_at_failure: false,
        needs_verdict: false,
        records_behaviours: true,
        varies_size: true,
        begins_small: false,
        is_small: false,
        has_own_cases: false,
    };
}

impl Default for SearchPolicy {
    fn default() -> Self {
        Self::CHECK
    }
}
