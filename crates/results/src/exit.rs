//! All exit codes of the program.
//!
//! If several codes apply, the first of these wins: 1 (a violation), 129, 130 or 143 (interrupted), 4 (the node
//! failed), 5 (the machine), 2 (usage), 3 (inconclusive), 0. So a later problem never hides a violation, and
//! an interrupted command never ends with 0.

use std::{
    io::{self, ErrorKind},
    path::Path,
    process::ExitCode,
};

use sibcheck_base::{interrupt::EndSignal, outside};
use sibcheck_campaign::RunError;
use sibcheck_checkers::Outcome;
use sibcheck_engine::KeptState;

/// How a command ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// 0: everything that was checked holds.
    Holds,
    /// 1: an invariant is violated, or a saved case did not get its verdict.
    Violation,
    /// 2: the command line or a file named on it is invalid, or the file does not exist.
    Usage,
    /// 3: inconclusive, because nothing of interest was exercised or not everything could be tested.
    Inconclusive,
    /// 4: the node under test broke the protocol, died or never answered.
    Node,
    /// 5: a bug of this program or a problem of the machine, such as a file that cannot be read or written.
    Machine,
    /// 129 after SIGHUP, 130 after Ctrl-C, 143 after SIGTERM, as in shells: the command was not finished.
    Interrupted(EndSignal),
}

impl Exit {
    /// The number that the process exits with.
    pub const fn code(self) -> u8 {
        match self {
            Self::Holds => 0,
            Self::Violation => 1,
            Self::Usage => 2,
            Self::Inconclusive => 3,
            Self::Node => 4,
            Self::Machine => 5,
            Self::Interrupted(signal) => 128 + signal.number(),
        }
    }

    /// The way to exit that has this code. An interrupted command has none, since it has nothing to say of the whole.
    pub fn of_code(code: u8) -> Option<Self> {
        let all = [
            Self::Holds,
            Self::Violation,
            Self::Usage,
            Self::Inconclusive,
            Self::Node,
            Self::Machine,
        ];
        all.into_iter().find(|exit| exit.code() == code)
    }

    /// The verdict that it stands for, unless the command failed.
    pub const fn outcome(self) -> Option<Outcome> {
        match self {
            Self::Holds => Some(Outcome::Valid),
            Self::Violation => Some(Outcome::Violated),
            Self::Inconclusive => Some(Outcome::Unknown),
            Self::Usage | Self::Node | Self::Machine | Self::Interrupted(_) => None,
        }
    }

    /// The priority of the code; a lower rank wins.
    const fn rank(self) -> u8 {
        match self {
            Self::Violation => 0,
            Self::Interrupted(_) => 1,
            Self::Node => 2,
            Self::Machine => 3,
            Self::Usage => 4,
            Self::Inconclusive => 5,
            Self::Holds => 6,
        }
    }

    /// Returns the one of two results that has priority, in the order at the head of this file.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        if other.rank() < self.rank() {
            other
        } else {
            self
        }
    }
}

impl From<Outcome> for Exit {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Valid => Self::Holds,
            Outcome::Violated => Self::Violation,
            Outcome::Unknown => Self::Inconclusive,
        }
    }
}

impl From<KeptState> for Exit {
    fn from(state: KeptState) -> Self {
        match state {
            KeptState::Passed | KeptState::Known | KeptState::Inconclusive => Self::Holds,
            KeptState::Violated | KeptState::Fixed => Self::Violation,
            KeptState::Stale | KeptState::Untested => Self::Inconclusive,
            KeptState::Failed => Self::Node,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        exit.code().into()
    }
}

/// An error message for the user, with the exit code.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The code.
    pub exit: Exit,
    /// Says what went wrong, where, and what to do about it.
    pub message: String,
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Failure {}

impl From<RunError> for Failure {
    fn from(error: RunError) -> Self {
        let exit = match error {
            RunError::Machine(_) | RunError::Interrupted => Exit::Machine,
            RunError::Refused(_) => Exit::Usage,
            RunError::OutsideState(_) => Exit::Inconclusive,
        };
        Self {
            exit,
            message: error.to_string(),
        }
    }
}

impl Failure {
    /// The same with the file that it is about before its message.
    #[must_use]
    pub fn in_file(self, path: &Path) -> Self {
        Self {
            message: format!("{}: {}", outside::path(path), self.message),
            ..self
        }
    }

    /// A failure because the command line or a file named on it is invalid.
    pub fn usage(message: impl Into<String>) -> Self {
        Self {
            exit: Exit::Usage,
            message: message.into(),
        }
    }

    /// A failure to read a file. It is a usage error if the file is missing, invalid or too long, and
    /// otherwise a problem of the machine.
    pub fn reading(error: &io::Error, message: String) -> Self {
        match error.kind() {
            ErrorKind::InvalidData
            | ErrorKind::InvalidInput
            | ErrorKind::UnexpectedEof
            | ErrorKind::FileTooLarge
            | ErrorKind::NotFound
            | ErrorKind::IsADirectory => Self::usage(message),
            _ => Self::machine(message),
        }
    }

    /// A failure of the machine.
    pub fn machine(message: impl Into<String>) -> Self {
        Self {
            exit: Exit::Machine,
            message: message.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_violation_outweighs_all_and_holding_nothing() {
        assert_eq!(Exit::Holds.and(Exit::Inconclusive), Exit::Inconclusive);
        assert_eq!(Exit::Violation.and(Exit::Node), Exit::Violation);
        assert_eq!(Exit::Machine.and(Exit::Node), Exit::Node);
        assert_eq!(Exit::Inconclusive.and(Exit::Machine), Exit::Machine);
        assert_eq!(Exit::Holds.and(Exit::Holds), Exit::Holds);
        let interrupted = Exit::Interrupted(EndSignal::Terminate);
        assert_eq!(interrupted.and(Exit::Node), interrupted);
        assert_eq!(interrupted.and(Exit::Violation), Exit::Violation);
        assert_eq!(interrupted.code(), 143);
        assert_eq!(Exit::Interrupted(EndSignal::Interrupt).code(), 130);
    }
}
