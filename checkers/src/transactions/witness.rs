//! Guesses an order of transactions, which is quick and nearly always right for a correct store.
//!
//! Transactions take effect when they are answered, with two exceptions: one that only reads does so as soon as what it
//! returned is there, and one that is still in flight as soon as another one has returned what it writes. Where the guess is
//! wrong, `orders.rs` searches.

use super::orders::{KeyAccess, Transaction, events};

/// The values of all keys in the guessed order, and what is in flight.
struct Guess<'t> {
    transactions: &'t [Transaction],
    state: Vec<u32>,
    /// The transactions in flight that have not taken effect yet.
    open: Vec<usize>,
}

/// Whether the guessed order explains everything. O(transactions · those in flight at a time).
pub(super) fn explains(transactions: &[Transaction], keys: usize) -> bool {
    let mut guess = Guess {
        transactions,
        state: vec![super::orders::ABSENT; keys],
        open: Vec::new(),
    };
    let events = events(transactions, |_| true);
    events.into_iter().all(|(_, ends, at)| {
        if ends {
            guess.apply(at)
        } else {
            let is_over = transactions[at].only_reads() && guess.fits(at);
            if !is_over {
                guess.open.push(at);
            }
            true
        }
    })
}

impl Guess<'_> {
    /// Lets a transaction take effect if it returned what is there; else nothing changes.
    fn fits(&mut self, at: usize) -> bool {
        let mut before = Vec::new();
        for step in &self.transactions[at].steps {
            match *step {
                KeyAccess::Read { key, value } => {
                    if value.is_some_and(|value| self.state[key] != value) {
                        for (key, value) in before.into_iter().rev() {
                            self.state[key] = value;
                        }
                        return false;
                    }
                }
                KeyAccess::Write { key, value } => {
                    before.push((key, std::mem::replace(&mut self.state[key], value)));
                }
            }
        }
        true
    }

    /// Lets one of those in flight take effect if it can, and then those that only read and fit.
    fn take(&mut self, at: usize) -> bool {
        if !self.fits(at) {
            return false;
        }
        self.open.retain(|open| *open != at);
        let mut next = 0;
        while let Some(&reader) = self.open.get(next) {
            if self.transactions[reader].only_reads() && self.fits(reader) {
                self.open.remove(next);
            } else {
                next += 1;
            }
        }
        true
    }

    /// Lets a transaction take effect that is answered now, after those in flight whose values it returned.
    fn apply(&mut self, at: usize) -> bool {
        while self.open.contains(&at) {
            if self.take(at) {
                return true;
            }
            let external_reads = self.transactions[at].external_reads();
            let is_missing =
                |left: &(usize, u32)| external_reads.contains(left) && self.state[left.0] != left.1;
            let mut others = self.open.iter().copied().filter(|other| *other != at);
            let source = others.find(|other| {
                self.transactions[*other]
                    .final_writes()
                    .iter()
                    .any(is_missing)
            });
            if !source.is_some_and(|source| self.take(source)) {
                return false;
            }
        }
        true
    }
}
