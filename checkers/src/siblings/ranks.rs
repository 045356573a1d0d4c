//! Ranks: the position of a key's operations in any linearization, given what its reads saw.
//!
//! What the reads saw has to nest. Reads that saw the same writes form a class. The reads of class
//! `c` have rank `2c + 1`, and the writes that they were the first to see have rank `2c`.
//! Acknowledged writes that no read saw come after all classes.

use crate::{
    history::Status,
    index::{Index, number},
    siblings::{
        pending::Pending,
        provenance::{OpRecord, Place},
        write_set::{NOTHING, WriteSet},
    },
};

/// The ranks of one key's writes and reads.
pub(crate) struct Ranks {
    writes: Vec<Option<Index>>,
    reads: Vec<Option<Index>>,
    /// One read of each class.
    classes: Vec<Index>,
}

impl Ranks {
    /// Ranks the operations, given the reads with what they saw, in an order in which these sets
    /// nest. O(differences between neighbours).
    pub(crate) fn of<'s>(
        ordered: impl Iterator<Item = (usize, &'s WriteSet)>,
        [writes, reads]: [usize; 2],
        is_acknowledged: impl Fn(usize) -> bool,
    ) -> Self {
        let mut ranks = Self {
            writes: vec![None; writes],
            reads: vec![None; reads],
            classes: Vec::new(),
        };
        let mut last = &NOTHING;
        for (read, seen) in ordered {
            if ranks.classes.is_empty() || seen.len() != last.len() {
                let rank = ranks.next();
                for write in seen.difference(last) {
                    ranks.writes[write] = Some(rank);
                }
                ranks.classes.push(Index::new(number(read)));
            }
            ranks.reads[read] = Some(Index::new(2 * number(ranks.classes.len()) - 1));
            last = seen;
        }
        let rank = ranks.next();
        for (write, place) in ranks.writes.iter_mut().enumerate() {
            if is_acknowledged(write) {
                place.get_or_insert(rank);
            }
        }
        ranks
    }

    /// The rank of a write that no read has seen so far.
    fn next(&self) -> Index {
        Index::new(2 * number(self.classes.len()))
    }

    /// The rank of a write; `None` if it may never have happened.
    pub(crate) fn write(&self, write: usize) -> Option<Index> {
        self.writes[write]
    }

    /// The rank of a read; `None` if it is not part of the order.
    pub(crate) fn read(&self, read: usize) -> Option<Index> {
        self.reads[read]
    }

    /// One of the reads that were the first to see a write.
    pub(crate) fn first_to_see(&self, write: usize) -> Option<usize> {
        let class = self.writes[write]?.at() / 2;
        self.classes.get(class).map(|read| read.at())
    }
}

/// Finds contradictions between ranks and real time: pairs of an operation and a later one with a
/// smaller rank, where the first completed before the second was invoked.
///
/// `nearby` gives the operations that precede an operation although their times do not show it: its
/// sources, and, of the same client's operations that completed at the instant of its invocation,
/// one with the largest rank. It is called once for each operation with a rank, in the order of
/// invocation. O(n log n), plus the cost of `nearby`.
pub(crate) fn conflicts<'o, N: Iterator<Item = Place>>(
    ops: &'o [OpRecord],
    rank: &'o impl Fn(Place) -> Option<Index>,
    mut nearby: impl FnMut(Place) -> N + 'o,
) -> impl Iterator<Item = (Place, Place)> + 'o {
    let mut pending: Pending<(Index, Place)> = Pending::default();
    let mut latest = None;
    let ranked = move |before: Place| Some((rank(before)?, before));
    (0..)
        .map(Place::of_number)
        .zip(ops)
        .filter_map(move |(place, op)| {
            let own = rank(place)?;
            while let Some(done) = pending.over_before(op.invoked) {
                latest = latest.max(Some(done));
            }
            let before = nearby(place).filter_map(ranked);
            let mut before = latest.into_iter().chain(before);
            let first = before.find(|(before, _)| *before > own);
            if op.status == Status::Ok {
                pending.push(op.over, (own, place));
            }
            first.map(|(_, first)| (first, place))
        })
}
