//! Network topologies: the neighbours that are announced to nodes, as in Maelstrom.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use sibcheck_base::names::variants;
use strum::{IntoStaticStr, VariantArray};

/// Which nodes are neighbours.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr, VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Topology {
    /// A square grid: each node with its horizontal and vertical neighbours.
    #[default]
    Grid,
    /// A line: each node with the next one.
    Line,
    /// A full mesh.
    Total,
    /// A tree with up to two children per node.
    Tree2,
    /// A tree with up to three children per node.
    Tree3,
    /// A tree with up to four children per node.
    Tree4,
}

/// An unknown topology.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there is no topology {0:?}; use grid, line, total, tree2, tree3 or tree4")]
pub struct UnknownTopology(String);

impl Topology {
    /// Every topology.
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();

    /// The name on the command line and in plans.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Whether this is the default.
    pub fn is_usual(&self) -> bool {
        *self == Self::default()
    }

    /// Whether the nodes at two indices are neighbours in a cluster of `nodes`.
    pub fn joins(self, one: usize, other: usize, nodes: usize) -> bool {
        let (low, high) = (one.min(other), one.max(other));
        let is_child = |width: usize| high > 0 && (high - 1) / width == low;
        low != high
            && match self {
                Self::Grid => {
                    let width = nodes.isqrt();
                    let width = width + usize::from(width * width < nodes);
                    let same_row = high - low == 1 && high / width == low / width;
                    same_row || high - low == width
                }
                Self::Line => high - low == 1,
                Self::Total => true,
                Self::Tree2 => is_child(2),
                Self::Tree3 => is_child(3),
                Self::Tree4 => is_child(4),
            }
    }
}

impl fmt::Display for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Topology {
    type Err = UnknownTopology;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        // Maelstrom has two names for this one.
        let name = if name == "tree" { "tree2" } else { name };
        let found = Self::ALL.into_iter().find(|known| known.name() == name);
        found.ok_or_else(|| UnknownTopology(name.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_topology_has_the_expected_edges() {
        let edges = |topology: Topology, nodes: usize| -> Vec<(usize, usize)> {
            let pairs = (0..nodes).flat_map(|one| (one..nodes).map(move |other| (one, other)));
            pairs
                .filter(|(one, other)| topology.joins(*one, *other, nodes))
                .collect()
        };
        assert_eq!(
            edges(Topology::Grid, 5),
            [(0, 1), (0, 3), (1, 2), (1, 4), (3, 4)]
        );
        assert_eq!(edges(Topology::Line, 4), [(0, 1), (1, 2), (2, 3)]);
        assert_eq!(edges(Topology::Total, 3), [(0, 1), (0, 2), (1, 2)]);
        assert_eq!(
            edges(Topology::Tree2, 6),
            [(0, 1), (0, 2), (1, 3), (1, 4), (2, 5)]
        );
        for topology in Topology::ALL {
            assert_eq!(edges(topology, 1), []);
            assert!(edges(topology, 25).len() >= 24, "{topology}");
        }
    }
}
