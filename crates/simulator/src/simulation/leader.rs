//! Finds the leader of a cluster from outside, without any knowledge of its protocol.
//!
//! Where nodes follow a leader, nearly every message between nodes is sent by it or to it. So the node that takes part
//! in most of the latest messages is assumed to be the leader. Only delivered messages count: a leader that is cut off
//! keeps sending, and is soon replaced by the node that the others communicate with.
//!
//! The history names the node that a fault has hit, not "the leader".

use std::collections::VecDeque;

use super::Nanos;

/// The size of the sliding window, in messages per node. It is small so that a new leader is soon detected.
const WINDOW_PER_NODE: usize = 2;

/// A message that a node sends within this time of receiving one counts as its reaction.
const MAX_REACTION_TIME: Nanos = Nanos::from_millis(5);

/// The largest sliding window of packets. It spans several heartbeats of most servers.
const PACKET_WINDOW: Nanos = Nanos::from_millis(1_000);

/// The messages that a node has sent since it last received one from another node.
#[derive(Clone, Debug, Default)]
struct Reaction {
    /// When that message arrived.
    at: Option<Nanos>,
    /// The nodes that it has sent to since then.
    recipients: Vec<u32>,
}

/// Infers the leader from a sliding window of messages between nodes.
#[derive(Clone, Debug)]
pub struct Leadership {
    /// The sender and the receiver of each message, oldest first.
    window: VecDeque<(u32, u32)>,
    /// The time, link and number of packets that nodes sent over their own sockets, oldest first.
    packets: VecDeque<(Nanos, (u32, u32), u64)>,
    /// For how long packets are counted.
    packet_window: Nanos,
    /// The number of those messages and packets that each node sent or received.
    message_counts: Vec<u64>,
    /// The current reaction of each node.
    reactions: Vec<Reaction>,
    /// The node that took over most recently.
    last_takeover: Option<u32>,
}

impl Leadership {
    /// Creates the state for a cluster of this size, before any message.
    pub fn new(nodes: u32) -> Self {
        Self {
            window: VecDeque::new(),
            packets: VecDeque::new(),
            packet_window: PACKET_WINDOW,
            message_counts: vec![0; nodes as usize],
            reactions: vec![Reaction::default(); nodes as usize],
            last_takeover: None,
        }
    }

    /// Notes that a message from one node has arrived at another at this time. O(1).
    pub fn arrive(&mut self, from: u32, to: u32, now: Nanos) {
        self.note(from, to);
        self.await_reaction(to, now);
    }

    /// Counts packets for no longer than this.
    pub(super) fn limit_packet_window(&mut self, window: Nanos) {
        self.packet_window = window.min(PACKET_WINDOW);
    }

    /// Takes the next messages of a node as its reaction to one that has arrived now.
    pub(super) fn await_reaction(&mut self, to: u32, now: Nanos) {
        let reaction = &mut self.reactions[to as usize];
        reaction.at = Some(now);
        reaction.recipients.clear();
    }

    /// Notes that one node sends a message to another. Returns true if the sender seems to take over: it reacts to
    /// another node with a broadcast, like a candidate that has just won an election, and was not the last node to do
    /// so. O(1).
    pub fn takes_over(&mut self, from: u32, to: u32, now: Nanos) -> bool {
        let reaction = &mut self.reactions[from as usize];
        let reacts = reaction
            .at
            .is_some_and(|at| now.since(at) <= MAX_REACTION_TIME);
        if !reacts || reaction.recipients.contains(&to) {
            return false;
        }
        reaction.recipients.push(to);
        let takes_over = reaction.recipients.len() + 1 == self.message_counts.len()
            && self.last_takeover != Some(from);
        if takes_over {
            self.last_takeover = Some(from);
        }
        takes_over
    }

    /// Notes that a message from one node has arrived at another. O(1).
    pub fn note(&mut self, from: u32, to: u32) {
        if self.window.len() >= WINDOW_PER_NODE * self.message_counts.len()
            && let Some((from, to)) = self.window.pop_front()
        {
            self.message_counts[from as usize] -= 1;
            self.message_counts[to as usize] -= 1;
        }
        self.window.push_back((from, to));
        self.message_counts[from as usize] += 1;
        self.message_counts[to as usize] += 1;
    }

    /// Notes that packets from one node have arrived at another since the last count. Amortized O(1).
    pub(super) fn note_packets(&mut self, (from, to): (u32, u32), count: u64, now: Nanos) {
        let is_old = |(at, ..): &mut (Nanos, _, _)| now.since(*at) > self.packet_window;
        while let Some((_, (from, to), count)) = self.packets.pop_front_if(is_old) {
            self.message_counts[from as usize] -= count;
            self.message_counts[to as usize] -= count;
        }
        self.packets.push_back((now, (from, to), count));
        self.message_counts[from as usize] += count;
        self.message_counts[to as usize] += count;
    }

    /// The leader, as inferred from the messages. `None` before any message. O(nodes).
    pub fn leader(&self) -> Option<u32> {
        let max = *self.message_counts.iter().max().filter(|max| **max > 0)?;
        // If only two nodes are connected, both take part in all messages.
        if let Some(last_takeover) = self.last_takeover
            && self.message_counts[last_takeover as usize] == max
        {
            return Some(last_takeover);
        }
        (0..)
            .zip(&self.message_counts)
            .find_map(|(node, count)| (*count == max).then_some(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_is_the_node_in_most_recent_messages() {
        let mut leadership = Leadership::new(3);
        assert_eq!(leadership.leader(), None);
        for peer in [0, 2, 0, 2] {
            leadership.note(1, peer);
            leadership.note(peer, 1);
        }
        assert_eq!(leadership.leader(), Some(1));
        // It is cut off, and another one takes over.
        for _ in 0..3 {
            leadership.note(2, 0);
            leadership.note(0, 2);
        }
        assert_ne!(leadership.leader(), Some(1));
    }
}
