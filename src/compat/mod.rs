//! Released paths of the internal crates. They stay reachable, and are hidden from the documentation.

#[cfg(feature = "command-line")]
mod frozen_reports;

#[doc(hidden)]
pub use sibcheck_base::{interrupt, stopwatch};
#[cfg(feature = "programs")]
#[doc(hidden)]
pub use sibcheck_programs::services;
#[doc(hidden)]
pub use sibcheck_reports::picture;
#[doc(hidden)]
pub use sibcheck_simulator::{choices, plans, protocol, runner, simulation};
#[cfg(feature = "command-line")]
#[doc(hidden)]
pub use {sibcheck_demo as demo, sibcheck_reports::exit};

/// Campaigns.
pub mod campaign {
    pub use sibcheck_campaign::*;
    #[deprecated = "renamed"]
    pub use sibcheck_campaign::{
        CheckedRun as JudgedRun, FaultLevel as Rung, FirstFailure as FirstSighting,
        MAX_SHRINK_TIME as LONGEST_SHRINKING, Reproduction as Again, WantedFaults as Wanted,
        fault_levels as ladder, reproduce_and_shrink as look_again, single_level as without_ladder,
    };
}

/// A program as the subject of a campaign.
#[cfg(feature = "programs")]
pub mod program_under_test {
    #[deprecated = "renamed"]
    pub use sibcheck_campaign::{
        FaultLevel as Rung, FirstFailure as FirstSighting, Reproduction as Again,
        WantedFaults as Wanted, fault_levels as ladder, reproduce_and_shrink as look_again,
        single_level as without_ladder,
    };
    pub use sibcheck_programs::program_under_test::*;
}

/// Saved cases of the corpus.
#[cfg(feature = "command-line")]
pub mod cases {
    pub use sibcheck_reports::cases::{Judged, Kind};

    pub use crate::corpus::Saved;
}

/// Reports on campaigns and verdicts.
pub mod reports {
    pub use sibcheck_reports::{kept, verdict};

    #[cfg(feature = "command-line")]
    pub use super::frozen_reports::*;
}

/// Bounded reads and atomic writes of files.
#[cfg(feature = "programs")]
pub mod files {
    pub use sibcheck_base::files::*;

    pub use crate::text_file::read_text;
}

/// Nodes in this process, programs, and the server of the reference stores.
pub mod nodes {
    pub use sibcheck_campaign::{FailureKind, NodeFailure};
    #[cfg(feature = "command-line")]
    pub use sibcheck_server::*;
    pub use sibcheck_simulator::nodes::*;

    /// The driver of programs.
    #[cfg(feature = "programs")]
    pub mod external {
        use sibcheck_simulator::workloads::Dialect;

        /// Detects which dialect a single node of a program speaks.
        ///
        /// # Errors
        ///
        /// As [`Prober::detect`].
        #[deprecated = "use `Prober::detect`, which probes a whole cluster"]
        pub fn detect(program: &Program) -> Result<Dialect, Undetected> {
            Prober::new(program, 1).detect()
        }

        /// The kinds of keys and values that a single node of a program does not accept.
        #[deprecated = "use `Prober::vocabulary`, which probes a whole cluster"]
        pub fn kinds_not_taken(
            program: &Program,
            go_on: impl Fn() -> bool,
        ) -> Vec<UnsupportedKind> {
            Prober::new(program, 1).vocabulary(go_on).not_taken
        }

        pub use sibcheck_programs::driver::*;
        #[deprecated = "renamed"]
        pub use sibcheck_programs::driver::{
            IsolatedBehaviour as Alone, Prober as Trials, Uncheckable as NotJudged,
            UnsupportedKind as NotTaken, probe_isolated as left_alone,
        };
    }

    /// Process control.
    #[cfg(feature = "programs")]
    pub mod process {
        pub use sibcheck_process::*;
        #[deprecated = "renamed"]
        pub use sibcheck_process::{
            DEFAULT_IDLE_TIMEOUT as DEFAULT_PATIENCE, StderrTail as LastWords,
            WaitOutcome as Waited, await_startup as let_start_together, run_guardian as guard_over,
        };
    }
}
