//! Finds the leader of a cluster from outside, without any knowledge of its protocol.
//!
//! Where nodes follow a leader, nearly every message between nodes is sent by it or to it. So the node
//! that takes part in most of the latest messages is taken for the leader. Only messages that arrive count:
//! a leader that is cut off goes on sending, and is soon replaced by the node that the others talk to.
//!
//! The history names the node that a fault has hit, not "the leader".

use std::collections::VecDeque;

use super::Nanos;

/// How many of the latest messages count, for each node: few, so that a new leader is soon noticed.
const MESSAGES_EACH: usize = 2;

/// Within this time, what a node sends is its reaction to what it received.
const REACTION: Nanos = Nanos::from_millis(5);

/// What a node has done since the latest message of another node reached it.
#[derive(Clone, Debug, Default)]
struct Reaction {
    /// When that message came.
    at: Option<Nanos>,
    /// Whom it has sent something.
    recipients: Vec<u32>,
}

/// The latest messages between nodes.
#[derive(Clone, Debug)]
pub struct Leadership {
    /// The sender and the receiver of each, the latest last.
    latest: VecDeque<(u32, u32)>,
    /// In how many of them each node takes part.
    shares: Vec<u32>,
    /// What each node does at the moment.
    reactions: Vec<Reaction>,
    /// The node that took over most recently.
    newest: Option<u32>,
}

impl Leadership {
    /// For a cluster of this size, before any message.
    pub fn new(nodes: u32) -> Self {
        Self {
            latest: VecDeque::new(),
            shares: vec![0; nodes as usize],
            reactions: vec![Reaction::default(); nodes as usize],
            newest: None,
        }
    }

    /// Notes that a message from one node has arrived at another at this time. O(1).
    pub fn arrive(&mut self, from: u32, to: u32, now: Nanos) {
        self.note(from, to);
        let reaction = &mut self.reactions[to as usize];
        reaction.at = Some(now);
        reaction.recipients.clear();
    }

    /// Notes that one node sends a message to another. True if the sender seems to take over: it reacts to
    /// another node by telling all others something, as one does that has just got the last vote it needed,
    /// and was not the last one to do so. O(1).
    pub fn takes_over(&mut self, from: u32, to: u32, now: Nanos) -> bool {
        let reaction = &mut self.reactions[from as usize];
        let reacts = reaction.at.is_some_and(|at| now.since(at) <= REACTION);
        if !reacts || reaction.recipients.contains(&to) {
            return false;
        }
        reaction.recipients.push(to);
        let takes_over =
            reaction.recipients.len() + 1 == self.shares.len() && self.newest != Some(from);
        if takes_over {
            self.newest = Some(from);
        }
        takes_over
    }

    /// Notes that a message from one node has arrived at another. O(1).
    pub fn note(&mut self, from: u32, to: u32) {
        if self.latest.len() >= MESSAGES_EACH * self.shares.len()
            && let Some((from, to)) = self.latest.pop_front()
        {
            self.shares[from as usize] -= 1;
            self.shares[to as usize] -= 1;
        }
        self.latest.push_back((from, to));
        self.shares[from as usize] += 1;
        self.shares[to as usize] += 1;
    }

    /// The node that the others follow, as far as their messages tell. `None` before any message. O(nodes).
    pub fn leader(&self) -> Option<u32> {
        let most = *self.shares.iter().max().filter(|most| **most > 0)?;
        // If only two nodes hear each other, both take part in all messages.
        if let Some(newest) = self.newest
            && self.shares[newest as usize] == most
        {
            return Some(newest);
        }
        (0..)
            .zip(&self.shares)
            .find_map(|(node, share)| (*share == most).then_some(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_is_the_node_that_the_others_talk_to() {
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
