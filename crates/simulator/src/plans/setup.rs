//! The part of a plan that says how its nodes and clients are set up.

use std::{fmt, num::NonZeroU32};

use serde::{Deserialize, Serialize};

use super::{LocalhostPorts, LogPattern, Machine, NetworkKind};
use crate::simulation::{FaultName, Nanos};

/// How the nodes and clients of a plan are set up, and what its saved run has shown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Setup {
    /// How the messages between nodes travel.
    pub network: NetworkKind,
    /// In namespaces, the ports on localhost that lead to one node.
    #[serde(skip_serializing_if = "LocalhostPorts::is_empty")]
    pub localhost_ports: LocalhostPorts,
    /// The names of a program's nodes, as for `--node-names`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_names: Option<String>,
    /// Whether the clients of a built-in store retry at another node after a timeout.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub client_retries: bool,
    /// Whether the seed preempts the threads of a program.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub preempts_threads: bool,
    /// Whether the nodes of a program share their state past the simulated network, so that their replicas cannot be observed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_side_channel: bool,
    /// Whether its faults had no effect in the run that was saved with it, so that its failure does not need one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub idle_faults: bool,
    /// Whether its run ends with the check that the store serves again. Only a plan that has failed there has it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub checks_recovery: bool,
    /// Whether that check demands a response to every request, since the nodes need no quorum.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_no_quorum: bool,
    /// The most nodes of a program that are down at once, as for `--max-down`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_down: Option<NonZeroU32>,
    /// How long the healed nodes of a program may take, as for `--converges-within`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub converges_within_ns: Option<Nanos>,
    /// The longest wait beyond the usual one that had helped the program when the plan was saved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed_wait_ns: Option<Nanos>,
    /// Whether the healed nodes get no more time than Maelstrom gives them, unless that is declared.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_maelstrom_wait: bool,
    /// The machine of a program.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub machine: Option<Machine>,
    /// Whether it was read from a file that was saved under other rules of virtual time, so that its run may differ.
    #[serde(skip)]
    pub had_other_rules: bool,
    /// The Rust test whose nodes the plan is for. The plan's store then only selects the workload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub test: Option<String>,
    /// The undeclared guarantees without which the plan does not fail.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub assumes: Vec<Guarantee>,
    /// The patterns that the logs of a program must not violate.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub log_patterns: Vec<LogPattern>,
    /// The pattern that the saved run has violated. A replay passes if it tests this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub violated_pattern: Option<LogPattern>,
}

impl Setup {
    /// That of a program's new plans, before any option is applied.
    pub fn of_program() -> Self {
        Self {
            preempts_threads: true,
            machine: Some(Machine::default()),
            ..Self::default()
        }
    }

    /// The part that applies to any plan, without what one plan and its saved run have added.
    #[must_use]
    pub fn without_results(&self) -> Self {
        Self {
            client_retries: false,
            idle_faults: false,
            checks_recovery: false,
            had_other_rules: false,
            test: None,
            assumes: Vec::new(),
            violated_pattern: None,
            ..self.clone()
        }
    }

    /// Its machine, or else the default one.
    pub fn machine(&self) -> Machine {
        self.machine.clone().unwrap_or_default()
    }

    /// Whether each node is in a network namespace.
    pub fn has_namespaces(&self) -> bool {
        self.network == NetworkKind::Namespaces
    }

    /// Adds those of the patterns that a run can violate, unless it has them.
    pub fn add_log_patterns<'a>(&mut self, patterns: impl IntoIterator<Item = &'a LogPattern>) {
        for pattern in patterns {
            if pattern.can_fail() && !self.log_patterns.contains(pattern) {
                self.log_patterns.push(pattern.clone());
            }
        }
    }
}

/// Something that a store may promise beyond the defaults of its dialect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Guarantee {
    /// It keeps the claim `quorum`.
    Quorum,
    /// Its transactions keep an isolation level above read uncommitted.
    Isolation,
    /// It survives the replacement of a disk whose acknowledged writes are on other nodes, too.
    ReplacedDisks,
    /// It survives a fault.
    Survives(FaultName),
    /// It serves while no fault is in place: without faults, and once all have ended.
    Recovery,
    /// It is a counter that can also decrease.
    Decrements,
    /// It works at the date at which runs begin by default, which is in the past.
    PastDate,
}

impl Guarantee {
    /// Whether it permits a fault.
    pub fn permits(self, fault: FaultName) -> bool {
        self == Self::Survives(fault) || self == Self::ReplacedDisks && fault.loses_disks()
    }
}

impl fmt::Display for Guarantee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Quorum => f.write_str("the claim quorum"),
            Self::Isolation => f.write_str("a level above read-uncommitted"),
            Self::ReplacedDisks => f.write_str("the fault disk-loss or old-disk"),
            Self::Recovery => f.write_str("the promise to recover and respond"),
            Self::Decrements => f.write_str("negative additions"),
            Self::PastDate => f.write_str("a date in the past"),
            Self::Survives(fault) => write!(f, "the fault {}", fault.name()),
        }
    }
}
