//! How a node under test failed.

use std::path::{Path, PathBuf};

use sibcheck_base::outside::{self, OutsideLines};

/// The kind of a node's failure, without details that differ from run to run: two runs with the
/// same kind count as the same failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// It could not be started, or the machine refused something.
    Start,
    /// It died by itself or closed a pipe.
    Death,
    /// It violated the protocol.
    Output,
    /// It did not answer, or left its input unread.
    Silence,
    /// It answered no request at all, whatever was asked.
    Mute,
    /// It wrote to a service that does not exist here, which is not its fault.
    Service,
    /// It cannot be observed to become idle, so it can only be judged in real time.
    Restless,
    /// This process was asked to end, which is not the node's fault.
    Interrupted,
    /// It had no chance, since other programs kept this machine busy.
    BusyMachine,
}

/// A node violated the protocol, died by itself or never answered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{}", OutsideLines(what), shown_place(what, log.as_deref()))]
pub struct NodeFailure {
    kind: FailureKind,
    what: String,
    /// The file with its stderr.
    log: Option<PathBuf>,
    restless: Option<String>,
}

fn shown_place(what: &str, log: Option<&Path>) -> String {
    log.map_or_else(String::new, |log| {
        let before = if what.ends_with('\n') { "" } else { "; " };
        format!("{before}all of its stderr is in {}", outside::path(log))
    })
}

impl NodeFailure {
    /// A failure with a complete message, and the file with the node's stderr.
    #[doc(hidden)]
    pub fn with_message(kind: FailureKind, what: String, log: Option<PathBuf>) -> Self {
        Self {
            kind,
            what,
            log,
            restless: None,
        }
    }

    /// A failure with what the node did, and the remedy.
    #[doc(hidden)]
    pub fn new(kind: FailureKind, node: &str, what: &str, remedy: &str) -> Self {
        Self::with_message(kind, format!("node {node}: {what}; {remedy}"), None)
    }

    /// What did not happen in time, although the node may be right: others kept it from running.
    #[doc(hidden)]
    pub fn busy_machine(node: &str, what: &str) -> Self {
        Self::new(
            FailureKind::BusyMachine,
            node,
            &format!("this machine was busy: {what}, but nodes could not run for most of the time"),
            "run it again with fewer programs beside it, or with --jobs 1",
        )
    }

    /// The failure of a node that cannot be observed to become idle, so that it can only be judged
    /// in real time.
    #[doc(hidden)]
    pub fn restless(node: &str, what: &str) -> Self {
        Self {
            restless: Some(format!("node {node}: {what}")),
            ..Self::new(
                FailureKind::Restless,
                node,
                what,
                "judge it in real time: --time real",
            )
        }
    }

    /// The same failure without the path of its stderr, for runs whose folders are not kept.
    #[must_use]
    pub fn without_place(self) -> Self {
        Self { log: None, ..self }
    }

    /// The kind of failure.
    pub fn kind(&self) -> FailureKind {
        self.kind
    }

    /// For [`FailureKind::Restless`], the reason why the node can only be judged in real time.
    pub fn why_restless(&self) -> Option<&str> {
        self.restless.as_deref()
    }
}
