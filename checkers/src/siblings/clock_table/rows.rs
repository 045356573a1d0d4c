//! Sparse rows of counters.
//!
//! A row is cut into blocks of a few counters, and stores only the blocks that are not all zero, in
//! order. A key with few clock entries needs one block per row. Where each of many clients has its
//! own entry and clocks hold few of them, space is about one block per entry of each clock, instead
//! of one counter per clock and client. Two rows are compared in O(blocks).

use std::cmp::Ordering;

/// The number of counters in a block.
const LANES: u32 = 8;

type Block = [u32; LANES as usize];

/// All rows, numbered in the order in which they were added.
pub(super) struct ClockRows {
    /// The start of each row's blocks, and the end of the last row.
    starts: Vec<usize>,
    /// The position of each block within its full row.
    places: Vec<u32>,
    blocks: Vec<Block>,
}

impl ClockRows {
    pub(super) fn with_capacity(rows: usize) -> Self {
        let mut starts = Vec::with_capacity(rows + 1);
        starts.push(0);
        Self {
            starts,
            places: Vec::with_capacity(rows),
            blocks: Vec::with_capacity(rows),
        }
    }

    /// Adds a row from pairs of entry and counter, sorted by entry.
    pub(super) fn push(&mut self, counters: impl Iterator<Item = (u32, u32)>) {
        let start = self.places.len();
        for (entry, counter) in counters.filter(|(_, counter)| *counter > 0) {
            let (place, lane) = place(entry);
            if self.places[start..].last() != Some(&place) {
                self.places.push(place);
                self.blocks.push(Block::default());
            }
            if let Some(block) = self.blocks.last_mut() {
                block[lane] = counter;
            }
        }
        self.starts.push(self.places.len());
    }

    pub(super) fn get(&self, row: usize) -> ClockRow<'_> {
        let blocks = self.starts[row]..self.starts[row + 1];
        ClockRow {
            places: &self.places[blocks.clone()],
            blocks: &self.blocks[blocks],
        }
    }
}

/// The block of an entry, and its position in that block.
fn place(entry: u32) -> (u32, usize) {
    (entry / LANES, (entry % LANES) as usize)
}

/// A row. Rows compare as if all their zeros were written out.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct ClockRow<'r> {
    places: &'r [u32],
    blocks: &'r [Block],
}

impl<'r> ClockRow<'r> {
    pub(super) const EMPTY: Self = Self {
        places: &[],
        blocks: &[],
    };

    /// The counter of an entry.
    pub(super) fn get(self, entry: u32) -> u32 {
        let (place, lane) = place(entry);
        // If no earlier block is left out, a block's index is its position.
        let at = if self.places.get(place as usize) == Some(&place) {
            Ok(place as usize)
        } else {
            self.places.binary_search(&place)
        };
        at.map_or(0, |at| self.blocks[at][lane])
    }

    /// The non-zero counters with their entries, sorted by entry.
    pub(super) fn counters(self) -> impl Iterator<Item = (u32, u32)> + Clone + use<'r> {
        let blocks = self.places.iter().zip(self.blocks);
        let counters = blocks.flat_map(|(place, block)| (place * LANES..).zip(*block));
        counters.filter(|(_, counter)| *counter > 0)
    }

    /// True when no counter is larger than the same counter of the other row.
    pub(super) fn is_at_most(self, other: Self) -> bool {
        // Counts without branches, so that all lanes are compared at once.
        let no_larger = |low: &Block, up: &Block| {
            let larger = low.iter().zip(up).map(|(low, up)| u32::from(low > up));
            larger.sum::<u32>() == 0
        };
        if self.places == other.places {
            let mut blocks = self.blocks.iter().zip(other.blocks);
            return blocks.all(|(low, up)| no_larger(low, up));
        }
        let mut others = other.places.iter().zip(other.blocks);
        let mut blocks = self.places.iter().zip(self.blocks);
        blocks.all(|(place, low)| {
            let other = others.find(|(other, _)| *other >= place);
            other.is_some_and(|(other, up)| other == place && no_larger(low, up))
        })
    }
}

impl Ord for ClockRow<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        let blocks = |row: &Self| row.places.iter().zip(row.blocks);
        let mut both = blocks(self).zip(blocks(other));
        // A row that has a block where the other has only zeros is the larger one.
        let first = both.find_map(|((place, block), (other_place, other))| {
            let order = other_place.cmp(place).then_with(|| block.cmp(other));
            Some(order).filter(|order| order.is_ne())
        });
        first.unwrap_or_else(|| self.places.len().cmp(&other.places.len()))
    }
}

impl PartialOrd for ClockRow<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::ClockRows;

    #[test]
    fn rows_are_what_they_would_be_with_all_zeros() {
        let mut state = 1_u64;
        let mut roll = |below: u64| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (state >> 33) % below
        };
        let full: Vec<Vec<u32>> = (0..60)
            .map(|row| {
                let often = 1 + row % 6;
                (0..40)
                    .map(|_| {
                        if roll(often) == 0 {
                            u32::try_from(roll(3)).unwrap()
                        } else {
                            0
                        }
                    })
                    .collect()
            })
            .collect();
        let mut rows = ClockRows::with_capacity(full.len());
        for row in &full {
            rows.push((0..).zip(row.iter().copied()));
        }
        let mut at_most = 0;
        for (a, one) in full.iter().enumerate() {
            for (b, other) in full.iter().enumerate() {
                let row = rows.get(a);
                let second = rows.get(b);
                assert_eq!(row.cmp(&second), one.cmp(other));
                assert_eq!(row == second, one == other);
                let expected = one.iter().zip(other).all(|(low, up)| low <= up);
                assert_eq!(row.is_at_most(second), expected);
                at_most += u32::from(expected && a != b);
            }
            let row = rows.get(a);
            assert!(
                (0..)
                    .zip(one)
                    .all(|(entry, counter)| row.get(entry) == *counter)
            );
            let counters = (0..).zip(one.iter().copied());
            assert!(
                row.counters()
                    .eq(counters.filter(|(_, counter)| *counter > 0))
            );
        }
        assert!(at_most > 10, "{at_most}");
    }
}
