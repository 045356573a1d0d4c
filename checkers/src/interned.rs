//! Names of a history, numbered while the history is built.

use std::hash::Hasher as _;

use hashbrown::{HashTable, hash_table::Entry};
use rustc_hash::FxHasher;

use crate::{history::Name, index};

/// The names that operations refer to, by number.
#[derive(Clone, Debug, Default)]
pub struct NameTables {
    /// The names of the clients.
    pub clients: NameTable,
    /// The names of the nodes.
    pub nodes: NameTable,
    /// The keys.
    pub keys: NameTable,
}

/// Names, numbered in the order in which they first appear.
#[derive(Clone, Debug, Default)]
pub struct NameTable {
    /// The names, in the order in which they first appeared.
    pub names: Vec<Name>,
    numbers: HashTable<u32>,
}

impl NameTable {
    /// The name that has a number. The number must have been assigned by this table.
    pub fn name(&self, number: u32) -> &Name {
        &self.names[number as usize]
    }

    /// Adds the names of another table. Returns their numbers in this one.
    pub(crate) fn join(&mut self, other: &Self) -> Vec<u32> {
        let names = other.names.iter();
        names.map(|name| self.number(name.as_str())).collect()
    }

    /// The number of a name. A new name gets the next number.
    pub fn number(&mut self, name: &str) -> u32 {
        let hash = |name: &str| {
            let mut hasher = FxHasher::default();
            hasher.write(name.as_bytes());
            hasher.finish()
        };
        let names = &self.names;
        let same = |number: &u32| names[*number as usize].is(name.as_bytes());
        let hashed = |number: &u32| hash(names[*number as usize].as_str());
        match self.numbers.entry(hash(name), same, hashed) {
            Entry::Occupied(number) => *number.get(),
            Entry::Vacant(free) => {
                let number = index::number(self.names.len());
                free.insert(number);
                self.names.push(Name::from(name));
                number
            }
        }
    }
}
