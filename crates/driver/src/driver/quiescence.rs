//! Detects quiescence: gossip is no longer awaited after enough rounds that changed nothing.
//!
//! One round that does not change the final reads proves little: nodes may pick their peers at
//! random, and those with slow timers gossip in different rounds. So every node must have sent
//! messages in enough rounds since the last change, or much time must have passed.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use sibcheck_base::sorting::Gather as _;

/// The gossip rounds since the final reads last changed.
#[derive(Debug, Default)]
pub(super) struct Quiescence {
    rounds: u32,
    elapsed: Duration,
    /// For each node that sent messages, the number of rounds in which it did.
    active_rounds: BTreeMap<u32, u32>,
}

/// The number of rounds in which every node must have sent messages. If each of three nodes picks
/// one of its two peers at random, a lagging node is picked by neither in all of these rounds only
/// once in a million times.
const ROUNDS: u32 = 10;

/// The same number in quick mode, where a mistake costs nothing. Nodes that never send are then ignored.
const QUICK_ROUNDS: u32 = 3;

/// The minimum number of rounds.
const MIN_ROUNDS: u32 = 3;

impl Quiescence {
    /// Adds a round with its duration and the nodes that sent messages in it.
    pub(super) fn add(&mut self, elapsed: Duration, senders: impl IntoIterator<Item = u32>) {
        self.rounds += 1;
        self.elapsed += elapsed;
        let senders: BTreeSet<u32> = senders.into_iter().gather();
        for node in senders {
            *self.active_rounds.entry(node).or_default() += 1;
        }
    }

    /// True when further rounds are not expected to change anything.
    pub(super) fn is_reached(&self, nodes: usize, timeout: Duration, quick: bool) -> bool {
        let (rounds, senders) = if quick {
            (QUICK_ROUNDS, 1)
        } else {
            (ROUNDS, nodes)
        };
        let all_active = self.active_rounds.len() >= senders
            && self
                .active_rounds
                .values()
                .all(|&active_rounds| active_rounds >= rounds);
        self.rounds >= MIN_ROUNDS && (all_active || self.elapsed >= timeout)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT: Duration = Duration::from_millis(250);
    const TIMEOUT: Duration = Duration::from_secs(12);

    /// The number of rounds until three nodes count as quiescent.
    fn rounds(elapsed: Duration, quick: bool, senders: impl Fn(u32) -> Vec<u32>) -> u32 {
        let mut quiescence = Quiescence::default();
        let mut rounds = 0;
        while !quiescence.is_reached(3, TIMEOUT, quick) {
            quiescence.add(elapsed, senders(rounds));
            rounds += 1;
        }
        rounds
    }

    #[test]
    fn nodes_that_gossip_simultaneously_need_few_rounds() {
        let all = |_| vec![0, 1, 2, 1];
        assert_eq!(rounds(SHORT, false, all), ROUNDS);
        assert_eq!(rounds(SHORT, true, all), QUICK_ROUNDS);
    }

    #[test]
    fn nodes_that_gossip_in_turn_are_all_awaited() {
        let one = |round| vec![round % 3];
        assert_eq!(rounds(SHORT, false, one), 3 * ROUNDS);
        assert_eq!(rounds(SHORT, true, one), 3 * QUICK_ROUNDS);
    }

    #[test]
    fn a_silent_node_is_awaited_until_the_timeout() {
        let two = |_| vec![0, 1];
        assert_eq!(rounds(SHORT, false, two), 48);
        assert_eq!(rounds(SHORT, true, two), QUICK_ROUNDS);
        assert_eq!(rounds(TIMEOUT, false, two), MIN_ROUNDS);
        assert_eq!(rounds(TIMEOUT, true, |_| Vec::new()), MIN_ROUNDS);
    }
}
