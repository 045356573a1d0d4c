//! The ports on localhost of a cluster that expects to run on one machine.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// The most ports of a cluster.
const MAX_PORTS: usize = 256;

/// Distinct ports that belong to the nodes in turn: the first to the first node, the second to the second, and so on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<u16>")]
pub struct LocalhostPorts(Vec<u16>);

/// A list that is no [`LocalhostPorts`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected up to {MAX_PORTS} different ports from 1 to 65534, as in 5001,5002,5003")]
pub struct InvalidPorts;

impl LocalhostPorts {
    /// The ports in order.
    pub fn as_slice(&self) -> &[u16] {
        &self.0
    }

    /// Whether each node has localhost to itself.
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl TryFrom<Vec<u16>> for LocalhostPorts {
    type Error = InvalidPorts;

    fn try_from(ports: Vec<u16>) -> Result<Self, InvalidPorts> {
        // Routing rules cannot name the last port.
        let is_valid = |(at, port)| (1..u16::MAX).contains(port) && !ports[..at].contains(port);
        if ports.len() > MAX_PORTS || !ports.iter().enumerate().all(is_valid) {
            return Err(InvalidPorts);
        }
        Ok(Self(ports))
    }
}

impl FromStr for LocalhostPorts {
    type Err = InvalidPorts;

    fn from_str(list: &str) -> Result<Self, InvalidPorts> {
        let ports: Result<Vec<u16>, _> = list.split(',').map(|port| port.trim().parse()).collect();
        ports.map_err(|_| InvalidPorts)?.try_into()
    }
}

impl fmt::Display for LocalhostPorts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ports: Vec<String> = self.0.iter().map(u16::to_string).collect();
        f.write_str(&ports.join(","))
    }
}
