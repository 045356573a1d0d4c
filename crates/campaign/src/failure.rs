//! What makes a run fail besides its history: its logs, a stall, or the failure of a node.

use std::path::{Path, PathBuf};

use sibcheck_base::{
    files,
    outside::{self, OutsideLines},
};
use sibcheck_simulator::runner::Stall;

use crate::{
    CheckedRun, RunError,
    logs::{LogViolation, anomaly_of},
};

/// The label of all failures of nodes.
pub const NODE_FAILURE: &str = "node failure";

/// What has made a run fail, although its history may be right.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Breach {
    /// The logs violate a pattern.
    #[error("{}", OutsideLines(.0))]
    Log(Box<LogViolation>),
    /// The cluster did not serve, although no fault was in place.
    #[error("{0}")]
    Stall(Stall),
    /// A node failed.
    #[error(transparent)]
    Node(NodeFailure),
}

impl Breach {
    /// The breach of a run in which the cluster stalled, unless the run has a violation or the machine was busy.
    pub fn of_recovery(run: &CheckedRun) -> Option<Self> {
        if run.record.machine_was_busy || run.violates(None) {
            return None;
        }
        run.record.stall.clone().map(Self::Stall)
    }

    /// The violation in the logs, if it is one.
    pub fn log_violation(&self) -> Option<&LogViolation> {
        match self {
            Self::Log(violation) => Some(violation),
            Self::Stall(_) | Self::Node(_) => None,
        }
    }

    /// The failure of a node, if it is one.
    pub const fn node_failure(&self) -> Option<&NodeFailure> {
        match self {
            Self::Node(failure) => Some(failure),
            Self::Log(_) | Self::Stall(_) => None,
        }
    }

    /// Whether the cluster has broken down, and not violated something. Reports have its text as `node_failure`.
    pub const fn is_breakdown(&self) -> bool {
        matches!(self, Self::Stall(_) | Self::Node(_))
    }

    /// Its name in progress lines and in the marks of known bugs.
    pub fn label(&self) -> &'static str {
        match self {
            Self::Log(violation) => anomaly_of(&violation.pattern),
            Self::Stall(stall) => stall.label(),
            Self::Node(_) => NODE_FAILURE,
        }
    }

    /// The same without the path of a node's stderr, for runs whose folders are not kept.
    #[must_use]
    pub fn without_place(self) -> Self {
        match self {
            Self::Node(failure) => Self::Node(failure.without_place()),
            other => other,
        }
    }
}

/// The kind of a node's failure, without details that differ from run to run: two runs with the
/// same kind count as the same failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// It could not be started, or an operating system call failed.
    Start,
    /// It exited on its own or closed a pipe.
    Death,
    /// It violated the protocol.
    Output,
    /// It did not respond, or left its input unread.
    Silence,
    /// It responded to no request of any kind.
    Mute,
    /// It sent to a service that sibcheck does not provide, which is not the node's error.
    Service,
    /// It is never observed to be idle, so it can only be checked in real time.
    Restless,
    /// This process was interrupted, which is not the node's error.
    Interrupted,
    /// It was starved of CPU time by other programs on this machine.
    BusyMachine,
}

/// A node violated the protocol, exited on its own or never responded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{}", OutsideLines(message), log_location_suffix(message, log.as_deref()))]
pub struct NodeFailure {
    kind: FailureKind,
    message: String,
    /// The file with its stderr.
    log: Option<PathBuf>,
    never_idle_reason: Option<String>,
    blame: Blame,
}

/// What has caused the failure of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blame {
    /// The node itself.
    Node,
    /// This machine, or a bug of sibcheck.
    Machine,
    /// A change of a file that sibcheck has refused.
    Refusal,
    /// Perhaps a file that another run has left.
    OutsideState,
}

fn log_location_suffix(message: &str, log: Option<&Path>) -> String {
    log.map_or_else(String::new, |log| {
        let separator = if message.ends_with('\n') { "" } else { "; " };
        format!("{separator}its stderr is in {}", outside::path(log))
    })
}

impl NodeFailure {
    /// A failure with a complete message, and the file with the node's stderr.
    pub fn with_message(kind: FailureKind, message: String, log: Option<PathBuf>) -> Self {
        Self {
            kind,
            message,
            log,
            never_idle_reason: None,
            blame: Blame::Node,
        }
    }

    /// A failure with what the node did, and the remedy.
    pub fn new(kind: FailureKind, node: &str, what: &str, remedy: &str) -> Self {
        Self::with_message(kind, format!("node {node}: {what}; {remedy}"), None)
    }

    /// A timeout that the node may not be to blame for: other programs starved it of CPU time.
    pub fn busy_machine(node: &str, what: &str) -> Self {
        Self::new(
            FailureKind::BusyMachine,
            node,
            &format!("this machine was busy: {what}, but nodes could not run for most of the time"),
            "run it again under less load, or with --jobs 1",
        )
    }

    /// The failure of a node that is never observed to be idle, so that it can only be checked in real time.
    pub fn restless(node: &str, what: &str) -> Self {
        Self {
            never_idle_reason: Some(format!("node {node}: {what}")),
            ..Self::new(
                FailureKind::Restless,
                node,
                what,
                "check it in real time: --time real",
            )
        }
    }

    /// The same failure without the path of its stderr, for runs whose folders are not kept.
    #[must_use]
    pub fn without_place(self) -> Self {
        Self { log: None, ..self }
    }

    /// Appends an excerpt of the node's log.
    #[must_use]
    pub fn with_log(mut self, excerpt: &str) -> Self {
        self.message += excerpt;
        self
    }

    /// Marks it as caused by this machine or by sibcheck, and not by the node.
    #[must_use]
    pub fn of_machine(self) -> Self {
        self.blaming(Blame::Machine)
    }

    /// Sets what has caused it.
    #[must_use]
    pub fn blaming(self, blame: Blame) -> Self {
        Self { blame, ..self }
    }

    /// Adds a line to its message.
    #[must_use]
    pub fn with_note(self, note: &str) -> Self {
        Self {
            message: format!("{}\n{note}\n", self.message.trim_end()),
            ..self
        }
    }

    /// Blames the machine if the disk of the node's folder is full.
    #[must_use]
    pub fn unless_disk_is_full(self, folder: &Path) -> Self {
        if self.kind == FailureKind::Interrupted || !files::is_disk_full(folder) {
            return self;
        }
        let message = format!(
            "the disk of {} is full; free some space, or name another folder with --results\n{}",
            outside::path(folder),
            self.message
        );
        Self {
            message,
            ..self.of_machine()
        }
    }

    /// What has caused it.
    pub const fn blame(&self) -> Blame {
        self.blame
    }

    /// The error that it is, unless it is the node's own failure.
    pub fn as_error(&self) -> Option<RunError> {
        let text = || self.clone().without_place().to_string();
        match self.blame {
            Blame::Node => None,
            Blame::Machine => Some(RunError::Machine(text())),
            Blame::Refusal => Some(RunError::Refused(text())),
            Blame::OutsideState => Some(RunError::OutsideState(text())),
        }
    }

    /// The kind of failure.
    pub fn kind(&self) -> FailureKind {
        self.kind
    }

    /// For [`FailureKind::Restless`], the reason why the node can only be checked in real time.
    pub fn why_restless(&self) -> Option<&str> {
        self.never_idle_reason.as_deref()
    }
}
