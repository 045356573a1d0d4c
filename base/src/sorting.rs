//! Sorting that is compiled once, for lists that are short, nearly always in order, or seldom sorted.
//!
//! The standard library compiles its sort anew for each type and closure, some 9 kB each time. Here it sorts
//! positions through a `dyn` comparison instead. That is slower for long lists
//! in disorder, which should get the standard sort. [`Gather`] fills a B-tree without any sort.

use std::cmp::Ordering;

/// Stable sorts of a slice. They take O(n) and allocate nothing if it is in order already.
pub trait Order<T> {
    /// As [`slice::sort_by`].
    fn order_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);

    /// As [`slice::sort_by_key`].
    fn order_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        self.order_by(|a, b| key(a).cmp(&key(b)));
    }

    /// As [`slice::sort`].
    fn order(&mut self)
    where
        T: Ord,
    {
        self.order_by(T::cmp);
    }
}

impl<T> Order<T> for [T] {
    fn order_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        let mut sources = sorted_positions(self.len(), &|a, b| compare(&self[a], &self[b]));
        // Follows each cycle of the permutation. A position that is done becomes its own source.
        for first in 0..sources.len() {
            let mut at = first;
            loop {
                let source = std::mem::replace(&mut sources[at], at);
                if source == first {
                    break;
                }
                self.swap(at, source);
                at = source;
            }
        }
    }
}

/// Fills a B-tree item by item. [`Iterator::collect`] sorts the items first, and compiles a sort for each call.
pub trait Gather: Iterator + Sized {
    /// As [`Iterator::collect`].
    fn gather<C: Default + Extend<Self::Item>>(self) -> C {
        let mut all = C::default();
        all.extend(self);
        all
    }
}

impl<I: Iterator> Gather for I {}

/// The positions of a list in the order of their items; none if that is the order that they have.
fn sorted_positions(length: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    if (1..length).all(|at| compare(at - 1, at).is_le()) {
        return Vec::new();
    }
    let mut positions: Vec<usize> = (0..length).collect();
    positions.sort_by(|a, b| compare(*a, *b));
    positions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_list_is_sorted_as_by_the_standard_library() {
        for length in 0..=6_u32 {
            for number in 0..length.pow(length) {
                let digit = |at| (number / length.pow(at) % length, at);
                let mut ours: Vec<_> = (0..length).map(digit).collect();
                let mut theirs = ours.clone();
                ours.order_by_key(|(key, _)| *key);
                theirs.sort_by_key(|(key, _)| *key);
                assert_eq!(ours, theirs);
            }
        }
    }
}
