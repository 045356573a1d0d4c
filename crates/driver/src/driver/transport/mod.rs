//! How the nodes of a run reach each other. Clients always use stdin and stdout.

mod relayed;
mod routed;

use std::{io, path::Path};

use serde_json::{Value as Json, json};
use sibcheck_clocks::Actor;
use sibcheck_process::{Namespaces, Tap};
use sibcheck_simulator::plans::{LocalhostPorts, Plan, Time};

use super::{External, FailureKind, NodeFailure, Program};
use relayed::RelayedNetwork;
use routed::RoutedNetwork;

/// What carries the messages between nodes.
pub(super) enum Transport {
    /// Their stdin and stdout, and the simulated network.
    Pipes,
    /// Their sockets and the kernel's routes, in real time.
    Routed(RoutedNetwork),
    /// Their sockets, the relay and the simulated network, in virtual time.
    Relayed(RelayedNetwork),
}

impl Transport {
    pub(super) const fn is_routed(&self) -> bool {
        matches!(self, Self::Routed(_))
    }

    pub(super) const fn is_relayed(&self) -> bool {
        self.relayed().is_some()
    }

    const fn relayed(&self) -> Option<&RelayedNetwork> {
        match self {
            Self::Relayed(relayed) => Some(relayed),
            _ => None,
        }
    }

    pub(super) const fn relayed_mut(&mut self) -> Option<&mut RelayedNetwork> {
        match self {
            Self::Relayed(relayed) => Some(relayed),
            _ => None,
        }
    }

    pub(super) const fn namespaces(&self) -> Option<&Namespaces> {
        match self {
            Self::Pipes => None,
            Self::Routed(routed) => Some(&routed.namespaces),
            Self::Relayed(relayed) => Some(&relayed.namespaces),
        }
    }
}

impl Program {
    /// Creates the namespaces for a cluster whose files are in `folder`.
    ///
    /// # Errors
    ///
    /// When the system does not allow it. The message has the remedy.
    pub fn create_namespaces(&self, nodes: u32, folder: &Path) -> io::Result<Namespaces> {
        Ok(self
            .create_network(nodes, folder, &LocalhostPorts::default(), Time::Real)?
            .0)
    }

    /// The same with ports on localhost. In virtual time it also returns the taps of the nodes.
    pub(super) fn create_network(
        &self,
        nodes: u32,
        folder: &Path,
        ports: &LocalhostPorts,
        time: Time,
    ) -> io::Result<(Namespaces, Vec<Tap>)> {
        let names = (0..nodes).map(|node| self.names.of(node).to_string());
        Namespaces::create(
            self.guard.as_deref(),
            names.collect(),
            folder,
            ports.as_slice(),
            time == Time::Virtual,
        )
    }
}

/// The body of a node's `init`.
pub(super) fn init_body(name: &Actor, names: &[Actor], namespaces: Option<&Namespaces>) -> Json {
    let mut body = json!({"type": "init", "msg_id": 1, "node_id": name, "node_ids": names});
    if let Some(namespaces) = namespaces {
        let addresses = namespaces.addresses();
        let addresses = addresses.map(|(name, address)| (name, address.to_string()));
        body["addresses"] = addresses.collect();
    }
    body
}

impl External {
    /// Makes the nodes of a plan start in namespaces.
    pub(crate) fn use_namespaces(&mut self, plan: &Plan, ports: &LocalhostPorts) -> io::Result<()> {
        let (namespaces, taps) =
            self.program
                .create_network(plan.nodes, &self.folder, ports, plan.time)?;
        self.transport = match plan.time {
            Time::Virtual => Transport::Relayed(RelayedNetwork::new(namespaces, taps, plan)),
            Time::Real | Time::Lockstep => Transport::Routed(RoutedNetwork::new(namespaces, plan)),
        };
        Ok(())
    }

    fn fail_network(&mut self, error: &io::Error) {
        let what = format!("its network namespace failed: {error}");
        let failure =
            NodeFailure::with_message(FailureKind::Start, what + "; run the check again", None);
        self.failure.get_or_insert(failure.of_machine());
    }
}
