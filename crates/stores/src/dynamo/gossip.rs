//! Failure detection by gossip: SWIM (Das, Gupta, Motivala 2002), as the crate `foca` implements it.
//!
//! The nodes probe each other in turn, let others probe whoever does not answer, and pass on what they find. `foca` does
//! no I/O: it gets packets and timers from here, and randomness from a generator that is seeded with the node's incarnation. So
//! a run still depends only on its plan. A node that is found failed is suspected like one that has not answered a
//! request: it is heard again as soon as it sends anything.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    num::NonZeroUsize,
    time::Duration,
};

use sibcheck_base::{
    random::{Purpose, Random},
    sorting::{Gather as _, Order},
};

use foca::{AccumulatingRuntime, Foca, Identity, NoCustomBroadcast, PostcardCodec, State, Timer};
use serde::{Deserialize, Serialize};

use crate::StoredValue;

use super::{Dynamo, Effects, Incarnation, message::Body, quorums::Detector};

/// Rounds between two probes of a node, as milliseconds: `foca` sees a round as one.
const PROBES: u64 = 8;

/// Rounds between two attempts to reach a node that is taken for failed or has not been heard of yet.
const ANNOUNCES: u64 = 16;

/// A node, as the others know it. One that was taken for failed comes back under another number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct GossipIdentity {
    node: u32,
    life: Incarnation,
    number: u32,
}

impl Identity for GossipIdentity {
    type Addr = u32;

    fn renew(&self) -> Option<Self> {
        let number = self.number.checked_add(1)?;
        Some(Self { number, ..*self })
    }

    fn addr(&self) -> u32 {
        self.node
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        (self.life, self.number) > (other.life, other.number)
    }
}

/// What a node has found out by gossip.
pub(super) struct Gossip {
    swim: Foca<GossipIdentity, PostcardCodec, Random, NoCustomBroadcast>,
    /// Its timers, by the round in which they are due.
    timers: BTreeMap<u64, Vec<Timer<GossipIdentity>>>,
    /// Nodes that are taken for failed.
    failed: BTreeSet<u32>,
    /// Whom the others suspected when they last sent a packet.
    pub(super) suspects: BTreeMap<u32, Vec<u32>>,
}

impl fmt::Debug for Gossip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gossip")
            .field("failed", &self.failed)
            .field("suspects", &self.suspects)
            .finish_non_exhaustive()
    }
}

impl Gossip {
    fn new(node: u32, life: Incarnation) -> Self {
        let config = foca::Config {
            probe_period: Duration::from_millis(PROBES),
            probe_rtt: Duration::from_millis(PROBES / 2),
            suspect_to_down_after: Duration::from_millis(4 * PROBES),
            max_packet_size: NonZeroUsize::MIN.saturating_add(4095),
            notify_down_members: true,
            ..foca::Config::simple()
        };
        let known = GossipIdentity {
            node,
            life,
            number: 0,
        };
        let seed = u64::from(node) ^ life.number.rotate_left(32) ^ life.disk.rotate_left(16);
        Self {
            swim: Foca::new(
                known,
                config,
                Random::new(seed, Purpose::Probes),
                PostcardCodec,
            ),
            timers: BTreeMap::new(),
            failed: BTreeSet::new(),
            suspects: BTreeMap::new(),
        }
    }
}

impl<V: StoredValue> Dynamo<V> {
    /// Begins to probe, if the store does, and tells all other nodes.
    pub(super) fn begin_gossip(&mut self, effects: &mut Effects<V>) {
        if self.quorums.detector == Detector::Swim {
            self.gossip = Some(Box::new(Gossip::new(self.position, self.incarnation())));
            self.announce(effects);
        }
    }

    /// Tells the nodes that do not count as alive here that this one is.
    fn announce(&mut self, effects: &mut Effects<V>) {
        let mut runtime = AccumulatingRuntime::new();
        let Some(gossip) = &mut self.gossip else {
            return;
        };
        let alive = gossip.swim.iter_members().map(|member| member.id().node);
        let alive: BTreeSet<u32> = alive.gather();
        for &node in self.peers.iter().filter(|node| !alive.contains(node)) {
            let anybody = GossipIdentity {
                node,
                life: Incarnation::FIRST,
                number: 0,
            };
            // A packet that cannot be written is like one that is lost, here and below.
            let _ = gossip.swim.announce(anybody, &mut runtime);
        }
        self.apply_gossip_output(runtime, effects);
    }

    /// Does what is due in this round.
    pub(super) fn gossip(&mut self, effects: &mut Effects<V>) {
        let mut runtime = AccumulatingRuntime::new();
        let Some(gossip) = &mut self.gossip else {
            return;
        };
        let later = gossip.timers.split_off(&(self.round + 1));
        for (_, mut due) in std::mem::replace(&mut gossip.timers, later) {
            // `foca` relies on the order of timers that are due together.
            due.order();
            for timer in due {
                let _ = gossip.swim.handle_timer(timer, &mut runtime);
            }
        }
        self.apply_gossip_output(runtime, effects);
        if self.round.is_multiple_of(ANNOUNCES) {
            self.announce(effects);
        }
    }

    /// Handles a packet of another node, and whom that one suspects.
    pub(super) fn take_gossip(
        &mut self,
        from: u32,
        packet: &[u8],
        suspects: &[u32],
        effects: &mut Effects<V>,
    ) {
        let mut runtime = AccumulatingRuntime::new();
        if let Some(gossip) = &mut self.gossip {
            gossip.suspects.insert(from, suspects.to_vec());
            let _ = gossip.swim.handle_data(packet, &mut runtime);
        }
        self.apply_gossip_output(runtime, effects);
    }

    /// Sends the packets of `foca`, keeps its timers, and suspects whom it has found failed since the last time.
    fn apply_gossip_output(
        &mut self,
        mut runtime: AccumulatingRuntime<GossipIdentity>,
        effects: &mut Effects<V>,
    ) {
        let Some(gossip) = &mut self.gossip else {
            return;
        };
        while let Some((after, timer)) = runtime.to_schedule() {
            let rounds = u64::try_from(after.as_millis()).unwrap_or(u64::MAX).max(1);
            let due = self.round.saturating_add(rounds);
            gossip.timers.entry(due).or_default().push(timer);
        }
        let members = gossip.swim.iter_membership_state();
        let failed = members.filter(|member| member.state() != State::Alive);
        let failed = failed.map(|member| member.id().node);
        let failed: BTreeSet<u32> = failed.filter(|node| self.peers.contains(node)).gather();
        let before = std::mem::replace(&mut gossip.failed, failed.clone());
        for node in failed.difference(&before) {
            self.mechanisms.found += u64::from(self.suspected.insert(*node));
        }
        for node in before.difference(&failed) {
            self.suspected.remove(node);
        }
        while let Some((to, packet)) = runtime.to_send() {
            if self.peers.contains(&to.node) {
                let body = Body::Gossip {
                    packet: packet.to_vec(),
                    suspects: self.suspected.iter().copied().collect(),
                };
                self.send(to.node, body, effects);
            }
        }
    }
}
