//! What a plan says about its network.

use serde::{Deserialize, Serialize};
use sibcheck_base::time::Nanos;

use super::latency::Latency;

/// The network of a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NetworkPlan {
    /// Seeds latencies, losses and duplicates.
    pub seed: u64,
    /// Latency between a client and a node, one way.
    pub client_latency: Latency,
    /// Latency between two nodes, one way, unless `links` says otherwise.
    pub node_latency: Latency,
    /// Links between nodes that have their own latency, by sender and receiver (positions, from 0). A node's link to
    /// itself leads to the services, and otherwise has the latency of clients. A link to a peer that is
    /// [seldom late](Latency::SeldomLate) holds single messages back while reordering is on, and later messages pass them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<Link>,
    /// If not zero, messages reach nodes only at multiples of this time, so that several arrive at once:
    /// a program receives them together and becomes idle only after all of them.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub together_ns: Nanos,
    /// Whether the fate of a message is a function of its send time and its link. Otherwise it also depends on all
    /// earlier messages, and removing one request from a plan gives a very different run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub steady: bool,
}

impl NetworkPlan {
    /// A network on which all messages of clients take one time, and all between nodes another.
    pub const fn constant(seed: u64, of_clients: Nanos, of_nodes: Nanos) -> Self {
        Self {
            seed,
            client_latency: Latency::Constant { ns: of_clients },
            node_latency: Latency::Constant { ns: of_nodes },
            links: Vec::new(),
            together_ns: Nanos::ZERO,
            steady: false,
        }
    }
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "the signature that serde calls"
)]
fn is_zero(span: &Nanos) -> bool {
    *span == Nanos::ZERO
}

/// A directed link between nodes that has its own latency.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Link {
    /// The sending node's position.
    pub from: u32,
    /// The receiving node's position.
    pub to: u32,
    /// The latency in this direction.
    pub latency: Latency,
}
