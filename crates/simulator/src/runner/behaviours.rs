//! What a run shows of the behaviour of any nodes, as feedback for a search.
//!
//! A behaviour is a pair of consecutive events at a node: messages by type and fate, crashes, restarts and
//! pauses (after Mallory, Meng et al. 2023). Behaviours are hashed into a fixed range, so a search needs flat memory.

use fixedbitset::FixedBitSet;
use sibcheck_base::random::mixed;

use super::Recording;
use crate::{
    nodes::TraceFormat,
    simulation::{Address, NodeChange, RecordedEvent, TraceEntry},
};

/// The distinct behaviours of a run, in the order in which they first occurred.
#[derive(Clone, Debug)]
pub struct Behaviours {
    first: Vec<u16>,
    seen: FixedBitSet,
}

impl Default for Behaviours {
    fn default() -> Self {
        Self {
            first: Vec::new(),
            seen: FixedBitSet::with_capacity(Self::RANGE),
        }
    }
}

impl Behaviours {
    /// The number of behaviours that can be told apart.
    pub const RANGE: usize = 1 << u16::BITS;

    /// Adds the behaviour that these numbers describe.
    pub fn add(&mut self, parts: [u64; 3]) {
        let [low, high, ..] = parts.into_iter().fold(0, mixed).to_le_bytes();
        let id = u16::from_le_bytes([low, high]);
        if !self.seen.put(id.into()) {
            self.first.push(id);
        }
    }

    /// Each behaviour, once.
    pub fn iter(&self) -> impl Iterator<Item = usize> {
        self.first.iter().copied().map(usize::from)
    }
}

impl<M: Clone> Recording<M> {
    /// The behaviours in the trace. O(events).
    pub fn behaviours(&self, cluster_size: u32, nodes: &impl TraceFormat<M>) -> Behaviours {
        let mut behaviours = Behaviours::default();
        let mut recent = vec![0; cluster_size as usize];
        for TraceEntry { what, .. } in &self.0 {
            let (node, event) = match what {
                RecordedEvent::Message {
                    fate,
                    from,
                    to,
                    message,
                    ..
                } => {
                    let (place, peer) = if fate.is_delivery() {
                        (to, from)
                    } else {
                        (from, to)
                    };
                    let Address::Node(node) = place else {
                        continue;
                    };
                    let how = 2 * *fate as u64 + u64::from(matches!(peer, Address::Client(_)));
                    (node, mixed(nodes.message_class(message), how))
                }
                RecordedEvent::Gap(_) => continue,
                RecordedEvent::Node(node, change) => {
                    let class = match change {
                        NodeChange::Death(_) | NodeChange::Stop => 1,
                        NodeChange::Restart => 2,
                        NodeChange::Pause | NodeChange::Resume => 3,
                        NodeChange::Clock => 4,
                        NodeChange::Leave => 5,
                        NodeChange::Join => 6,
                    };
                    (node, class)
                }
            };
            if let Some(last) = recent.get_mut(*node as usize)
                && *last != event
            {
                behaviours.add([2, *last, event]);
                *last = event;
            }
        }
        behaviours
    }
}
