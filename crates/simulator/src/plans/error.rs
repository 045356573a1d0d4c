//! The errors in saved plans.

use std::io;

use sibcheck_checkers::Claim;

/// Why a file is not a plan.
#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    /// The file could not be read.
    #[error("failed to read it: {0}")]
    Io(#[from] io::Error),
    /// The text is not JSON, is truncated, or lacks a plan's fields.
    #[error("line {line}, column {column}: {what}")]
    Syntax {
        /// From 1.
        line: usize,
        /// From 1.
        column: usize,
        /// What is wrong there.
        what: String,
    },
    /// The plan has an unsupported version.
    #[error(
        "it has plan version {found}, and this build reads versions 1 to {newest}: use a build of sibcheck that wrote version {found}, or save the plan again"
    )]
    Version {
        /// The version in the file.
        found: u64,
        /// The newest version that this build reads.
        newest: u32,
    },
    /// A value that the format allows but no run can have.
    #[error("{place} is {value}, but {rule}")]
    Range {
        /// Where in the plan.
        place: String,
        /// The value.
        value: u64,
        /// The allowed values.
        rule: String,
    },
    /// A key or a value that no plan can have.
    #[error("{place} {what}")]
    Table {
        /// Where in the plan.
        place: String,
        /// What is wrong with it, and what should be done.
        what: String,
    },
    /// It names neither a store nor a program.
    #[error("it names neither a store nor a program: give \"store\" or \"program\"")]
    Subject,
    /// The claim does not apply to the workload.
    #[error("claim is {claim}, but a {object} supports only {known}")]
    Claim {
        /// The claim.
        claim: Claim,
        /// The kind of object that the workload uses.
        object: &'static str,
        /// The claims that it can be checked against.
        known: String,
    },
    /// The dialect of the program cannot express a step.
    #[error("{place} is {what}, but the dialect {dialect} does not support it: drop the step")]
    Inexpressible {
        /// Where in the plan.
        place: String,
        /// What the step is.
        what: &'static str,
        /// The dialect.
        dialect: String,
    },
}
