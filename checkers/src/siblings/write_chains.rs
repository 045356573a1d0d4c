//! Chains of one client's writes of a key, in which each write must supersede the one before. A
//! write joins the first chain of its client that it extends (`invariants/dominance.rs`).
//!
//! If a client writes blindly, no later context covers its previous write, so nothing ever extends
//! that write's chain. A client may therefore have nearly as many chains as writes, and searching
//! all of them for each write would be quadratic. But what a client's writes cover differs little
//! from one to the next. So the first few chains are searched directly, where most writes find
//! theirs. For the other chains, the result of the last lookup is stored, and the next lookup
//! examines only the difference between the two sets.

use std::collections::BTreeSet;

use crate::{
    history::TimeNs,
    index::{Index, number},
    siblings::write_set::{BITS, NOTHING, WriteSet},
};

/// The number of chains that are searched directly.
const FEW: usize = 4;

/// The chains of a client's writes of one key.
///
/// A write costs O(log writes) for each word of 64 writes in which the set that it covers differs
/// from the one that was looked up before. At worst, where one client's successive contexts have
/// little in common, this is O(writes / 64 · log writes). O(writes) in memory.
#[derive(Default)]
pub(crate) struct WriteChains {
    /// The last write of each chain, in the order in which the chains began; `None` if nothing can
    /// cover it.
    ends: Vec<Option<Index>>,
    /// The writes that became the last of a chain beyond the first few, sorted by number, each with
    /// its chain. The chain may have been extended since.
    ended: Vec<(u32, u32)>,
    /// The set of the last full lookup.
    looked_up: WriteSet,
    /// The total size of the sets that were searched without a full lookup since then.
    looked_through: usize,
    /// The chains beyond the first few whose last write is in the looked-up set.
    covered: BTreeSet<u32>,
}

impl WriteChains {
    /// Adds the client's next write to the first chain that it extends, or begins a new chain and
    /// returns false. Writes must come in the order of their numbers; `None` is a write that
    /// nothing can cover.
    pub(crate) fn extend(&mut self, write: Option<usize>, covers: &WriteSet) -> bool {
        let end = write.map(|write| Index::new(number(write)));
        let extended = self.first_covered(covers);
        let chain = if let Some(chain) = extended {
            self.ends[chain] = end;
            chain
        } else {
            self.ends.push(end);
            self.ends.len() - 1
        };
        if chain >= FEW {
            // Among writes of one instant, a set may hold a write with a later number.
            if write.is_some_and(|write| self.looked_up.contains(write)) {
                self.covered.insert(number(chain));
            } else {
                self.covered.remove(&number(chain));
            }
            self.ended
                .extend(end.map(|end| (end.number(), number(chain))));
        }
        extended.is_some()
    }

    /// The first chain whose last write is in a set.
    fn first_covered(&mut self, covers: &WriteSet) -> Option<usize> {
        if covers.is_empty() {
            return None;
        }
        let is_covered = |end: &Option<Index>| end.is_some_and(|end| covers.contains(end.at()));
        let few = &self.ends[..self.ends.len().min(FEW)];
        if let Some(chain) = few.iter().position(is_covered) {
            return Some(chain);
        }
        if self.ended.is_empty() {
            return None;
        }
        // What a client's own write alone covers may be small, and the next set large again. The
        // small set is then searched by itself, until that has cost as much as a full lookup.
        let much = self.looked_up.len();
        if covers.len() < much / 2 && self.looked_through < much {
            self.looked_through += covers.len();
            let words = covers.difference_words(&NOTHING);
            let first = ends_in(&self.ends, &self.ended, words).min();
            return first.map(|chain| chain as usize);
        }
        self.look_up(covers);
        self.covered.first().map(|chain| *chain as usize)
    }

    /// Updates the chains that the looked-up set extends to those of another set.
    fn look_up(&mut self, covers: &WriteSet) {
        let (ends, ended) = (&self.ends, &self.ended);
        for chain in ends_in(ends, ended, covers.difference_words(&self.looked_up)) {
            self.covered.insert(chain);
        }
        for chain in ends_in(ends, ended, self.looked_up.difference_words(covers)) {
            self.covered.remove(&chain);
        }
        self.looked_up.clone_from(covers);
        self.looked_through = 0;
    }
}

/// The chains of all clients, by the time at which they begin. They bound how many siblings a read
/// may return (`invariants/dominance.rs`).
#[derive(Default)]
pub(crate) struct BegunChains {
    /// When each chain began.
    begun: Vec<TimeNs>,
    /// When a write first extended a chain.
    extended_from: Option<TimeNs>,
}

impl BegunChains {
    /// Adds the next write, which extends one of its client's chains or begins one, as described at
    /// [`WriteChains::extend`]. Writes must come in the order of invocation.
    pub(crate) fn take(
        &mut self,
        of_client: &mut WriteChains,
        invoked: TimeNs,
        write: Option<usize>,
        covers: &WriteSet,
    ) {
        if of_client.extend(write, covers) {
            self.extended_from.get_or_insert(invoked);
        } else {
            self.begun.push(invoked);
        }
    }

    /// Whether there are enough chains for the siblings of a read that completed at a time. `None`
    /// if no chain has been extended by then, so that nothing is bounded. O(1).
    pub(crate) fn allow(&self, siblings: usize, completed: TimeNs) -> Option<bool> {
        self.extended_from.filter(|from| completed >= *from)?;
        let last = siblings.checked_sub(1);
        Some(last.is_none_or(|last| {
            self.begun
                .get(last)
                .is_some_and(|begun| *begun <= completed)
        }))
    }

    /// How many chains began by a time. O(log chains).
    pub(crate) fn by(&self, time: TimeNs) -> usize {
        self.begun.partition_point(|begun| *begun <= time)
    }
}

/// The chains whose last write is in one of the given words. The words must be sorted.
fn ends_in(
    ends: &[Option<Index>],
    ended: &[(u32, u32)],
    words: impl Iterator<Item = (usize, u64)>,
) -> impl Iterator<Item = u32> {
    let mut rest = ended;
    words.flat_map(move |(at, word)| {
        let start = rest.partition_point(|(write, _)| (*write as usize) < at * BITS);
        let from_start = &rest[start..];
        let many = from_start
            .iter()
            .take_while(|(write, _)| *write as usize / BITS == at);
        let (here, later) = from_start.split_at(many.count());
        rest = later;
        let holds = move |write: u32| word >> (write as usize % BITS) & 1 == 1;
        let is_end = move |(write, chain): &&(u32, u32)| {
            holds(*write) && ends[*chain as usize] == Some(Index::new(*write))
        };
        here.iter().filter(is_end).map(|(_, chain)| *chain)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(crate::property_tests::drawing(256))]

        /// Sets that grow with gaps, with an old set repeated now and then.
        #[test]
        fn writes_join_the_first_chain_that_they_extend(
            steps in prop::collection::vec((0..8_usize, 0..200_usize, 0..400_usize), 1..120),
        ) {
            let mut chains = WriteChains::default();
            let mut plain: Vec<Option<usize>> = Vec::new();
            let (mut number, mut known) = (0, vec![WriteSet::EMPTY]);
            for (kind, gap, pick) in steps {
                let mut covers = known[known.len() - 1].clone();
                match kind {
                    0 => covers = WriteSet::EMPTY,
                    1 => covers = known[pick % known.len()].clone(),
                    // Writes that may get their number only later.
                    2 => {
                        covers.insert(number + pick % 100);
                    }
                    3 => {
                        for write in number.saturating_sub(pick)..number {
                            covers.insert(write);
                        }
                    }
                    _ => {
                        if let Some(Some(end)) = plain.get(pick % plain.len().max(1)) {
                            covers.insert(*end);
                        }
                    }
                }
                let is_covered = |end: &Option<usize>| end.is_some_and(|end| covers.contains(end));
                let expected = plain.iter().position(is_covered);
                let write = (gap % 20 != 7).then_some(number);
                match expected {
                    Some(chain) => plain[chain] = write,
                    None => plain.push(write),
                }
                prop_assert_eq!(chains.extend(write, &covers), expected.is_some());
                let ends = chains.ends.iter();
                let ends = ends.map(|end| end.map(Index::at));
                prop_assert!(ends.eq(plain.iter().copied()));
                known.push(covers);
                number += 1 + gap % 20;
            }
        }
    }
}
