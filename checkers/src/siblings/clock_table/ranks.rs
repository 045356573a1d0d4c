//! Counts how many of a set of counters are smaller than a given one, in O(1) where counters are
//! dense.

/// A set of counters that can tell how many of them are smaller than a given one.
pub(crate) enum Ranks {
    /// For each possible counter, how many are smaller. Used when the largest counter is not much
    /// larger than the number of counters.
    Dense(Vec<u32>),
    Sorted(Vec<u32>),
}

impl Ranks {
    /// The ranks of the counters of each entry.
    pub(super) fn of_each(
        entries: usize,
        counters: impl Iterator<Item = (u32, u32)> + Clone,
    ) -> Vec<Self> {
        let mut sizes = vec![CounterStats::default(); entries];
        for (entry, counter) in counters.clone() {
            sizes[entry as usize].add(counter);
        }
        let mut ranks: Vec<_> = sizes.iter().map(Self::for_size).collect();
        for (entry, counter) in counters {
            ranks[entry as usize].add(counter);
        }
        ranks.into_iter().map(Self::finish).collect()
    }

    fn for_size(size: &CounterStats) -> Self {
        if size.largest > 4 * size.count + 64 {
            Self::Sorted(Vec::with_capacity(size.count))
        } else {
            Self::Dense(vec![0; size.largest + 2])
        }
    }

    fn add(&mut self, counter: u32) {
        match self {
            Self::Dense(smaller) => smaller[counter as usize + 1] += 1,
            Self::Sorted(counters) => counters.push(counter),
        }
    }

    fn finish(mut self) -> Self {
        match &mut self {
            Self::Dense(smaller) => {
                for counter in 1..smaller.len() {
                    smaller[counter] += smaller[counter - 1];
                }
            }
            Self::Sorted(counters) => counters.sort_unstable(),
        }
        self
    }

    /// The number of counters.
    pub(super) fn len(&self) -> usize {
        match self {
            Self::Dense(smaller) => smaller.last().map_or(0, |all| *all as usize),
            Self::Sorted(counters) => counters.len(),
        }
    }

    /// The number of counters smaller than `counter`.
    pub(crate) fn below(&self, counter: u32) -> usize {
        match self {
            Self::Dense(smaller) => smaller[(counter as usize).min(smaller.len() - 1)] as usize,
            Self::Sorted(counters) => counters.partition_point(|known| *known < counter),
        }
    }

    /// The number of counters not larger than `counter`.
    pub(crate) fn up_to(&self, counter: u32) -> usize {
        self.below(counter + 1)
    }
}

/// The number of counters, and the largest.
#[derive(Clone, Copy, Default)]
struct CounterStats {
    count: usize,
    largest: usize,
}

impl CounterStats {
    fn add(&mut self, counter: u32) {
        self.count += 1;
        self.largest = self.largest.max(counter as usize);
    }
}
