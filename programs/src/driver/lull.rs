//! Decides when to stop waiting for gossip: after enough rounds that changed nothing.
//!
//! One round that does not change the final reads proves little: nodes may pick their peers at
//! random, and those with slow timers gossip in different rounds. So every node must have sent
//! messages in enough rounds since the last change, or much time must have passed.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The gossip rounds since the final reads last changed.
#[derive(Debug, Default)]
pub(super) struct Lull {
    rounds: u32,
    spent: Duration,
    /// For each node that sent messages, the number of rounds in which it did.
    talked: BTreeMap<u32, u32>,
}

/// The number of rounds in which every node must have sent messages. If each of three nodes picks
/// one of its two peers at random, a lagging node is picked by neither in all of these rounds only
/// once in a million times.
const ROUNDS: u32 = 10;

/// The same number for callers in a hurry, for whom a mistake costs nothing. Nodes that never send
/// are then ignored.
const ROUNDS_IN_A_HURRY: u32 = 3;

/// The minimum number of rounds.
const FEWEST: u32 = 3;

impl Lull {
    /// Adds a round with its duration and the nodes that sent messages in it.
    pub(super) fn add(&mut self, spent: Duration, talkers: impl IntoIterator<Item = u32>) {
        self.rounds += 1;
        self.spent += spent;
        let talkers: BTreeSet<u32> = talkers.into_iter().collect();
        for node in talkers {
            *self.talked.entry(node).or_default() += 1;
        }
    }

    /// True when further rounds are not expected to change anything.
    pub(super) fn is_over(&self, nodes: usize, patience: Duration, hurried: bool) -> bool {
        let (rounds, talkers) = if hurried {
            (ROUNDS_IN_A_HURRY, 1)
        } else {
            (ROUNDS, nodes)
        };
        let all_talked =
            self.talked.len() >= talkers && self.talked.values().all(|&talked| talked >= rounds);
        self.rounds >= FEWEST && (all_talked || self.spent >= patience)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT: Duration = Duration::from_millis(250);
    const PATIENCE: Duration = Duration::from_secs(12);

    /// The number of rounds until a lull of three nodes is over.
    fn rounds(spent: Duration, hurried: bool, talkers: impl Fn(u32) -> Vec<u32>) -> u32 {
        let mut lull = Lull::default();
        let mut rounds = 0;
        while !lull.is_over(3, PATIENCE, hurried) {
            lull.add(spent, talkers(rounds));
            rounds += 1;
        }
        rounds
    }

    #[test]
    fn nodes_that_talk_at_once_need_few_rounds() {
        let all = |_| vec![0, 1, 2, 1];
        assert_eq!(rounds(SHORT, false, all), ROUNDS);
        assert_eq!(rounds(SHORT, true, all), ROUNDS_IN_A_HURRY);
    }

    #[test]
    fn nodes_that_talk_in_turn_all_have_their_turns() {
        let one = |round| vec![round % 3];
        assert_eq!(rounds(SHORT, false, one), 3 * ROUNDS);
        assert_eq!(rounds(SHORT, true, one), 3 * ROUNDS_IN_A_HURRY);
    }

    #[test]
    fn a_node_that_never_talks_is_given_time() {
        let two = |_| vec![0, 1];
        assert_eq!(rounds(SHORT, false, two), 48);
        assert_eq!(rounds(SHORT, true, two), ROUNDS_IN_A_HURRY);
        assert_eq!(rounds(PATIENCE, false, two), FEWEST);
        assert_eq!(rounds(PATIENCE, true, |_| Vec::new()), FEWEST);
    }
}
