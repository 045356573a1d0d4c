//! Arrays that share their equal parts, as the states of a search. A change costs O(log length), and equal arrays have
//! equal numbers.

use std::hash::BuildHasher;

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;
use sibcheck_checkers::index::number;

/// The number of an array. That of all zeros is 0.
pub(super) type Array = u32;

/// A node has four children. Those of the lowest nodes are the entries.
type ArrayNode = [u32; 4];

/// Trees whose nodes are stored once.
#[derive(Default)]
pub(super) struct SharedArrays {
    height: u32,
    nodes: Vec<ArrayNode>,
    numbers: HashTable<u32>,
}

impl SharedArrays {
    /// Makes room for an index. It has to be called before the first change.
    pub(super) fn allow(&mut self, index: u32) {
        self.height = self.height.max(index.bit_width().div_ceil(2));
    }

    pub(super) fn bytes(&self) -> u64 {
        2 * size_of_val(&self.nodes[..]) as u64
    }

    fn node(&self, number: u32) -> ArrayNode {
        number
            .checked_sub(1)
            .map_or([0; 4], |at| self.nodes[at as usize])
    }

    pub(super) fn get(&self, array: Array, index: u32) -> u32 {
        (0..self.height).rev().fold(array, |node, level| {
            self.node(node)[(index >> (2 * level)) as usize % 4]
        })
    }

    /// The array with another entry.
    pub(super) fn with(&mut self, array: Array, index: u32, entry: u32) -> Array {
        self.replace(array, self.height, index, entry)
    }

    fn replace(&mut self, tree: u32, height: u32, index: u32, entry: u32) -> u32 {
        let Some(level) = height.checked_sub(1) else {
            return entry;
        };
        let mut node = self.node(tree);
        let child = &mut node[(index >> (2 * level)) as usize % 4];
        *child = self.replace(*child, level, index, entry);
        if node == [0; 4] {
            return 0;
        }
        let nodes = &mut self.nodes;
        let known = self.numbers.entry(
            FxBuildHasher.hash_one(node),
            |at| nodes[*at as usize - 1] == node,
            |at| FxBuildHasher.hash_one(nodes[*at as usize - 1]),
        );
        *known
            .or_insert_with(|| {
                nodes.push(node);
                number(nodes.len())
            })
            .get()
    }
}
