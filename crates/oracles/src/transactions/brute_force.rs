//! Tries every set of committed transactions and every commit order, without any graph.
//!
//! Serializability and snapshot isolation are replayed (Cerone, Bernardi and Gotsman 2015). The levels with sessions are
//! the axioms of Biswas and Enea (2019). Adya's two weakest levels ask for an order that agrees with ww, and with wr.

use sibcheck_checkers::{history::Status, transactions::Level};

use super::{Case, MicroOp, Transaction, written};

/// Whether a history keeps a level.
pub fn holds(case: &Case, level: Level) -> bool {
    let all = &case.transactions;
    let unknown: Vec<usize> = (0..all.len())
        .filter(|at| all[*at].status == Status::Info)
        .collect();
    (0..1_u32 << unknown.len()).any(|subset| {
        let commits = |at: &usize| {
            all[*at].status == Status::Ok
                || unknown
                    .iter()
                    .position(|other| other == at)
                    .is_some_and(|bit| subset >> bit & 1 == 1)
        };
        let mut order: Vec<usize> = (0..all.len()).filter(commits).collect();
        any_order(&mut order, 0, &|order| {
            Execution {
                case,
                order,
                level: level.name(),
            }
            .is_allowed()
        })
    })
}

fn any_order(order: &mut [usize], fixed: usize, is_allowed: &dyn Fn(&[usize]) -> bool) -> bool {
    if fixed == order.len() {
        return is_allowed(order);
    }
    (fixed..order.len()).any(|next| {
        order.swap(fixed, next);
        let found = any_order(order, fixed + 1, is_allowed);
        order.swap(fixed, next);
        found
    })
}

/// Committed transactions in a commit order. They are named by their places in it.
struct Execution<'e> {
    case: &'e Case,
    order: &'e [usize],
    level: &'static str,
}

/// A read: its key, what it returned, and the steps of its transaction before it.
type ListRead<'e> = (usize, &'e [u64], &'e [MicroOp]);

impl Execution<'_> {
    fn at(&self, place: usize) -> &Transaction {
        &self.case.transactions[self.order[place]]
    }

    fn reads(&self, place: usize) -> impl Iterator<Item = ListRead<'_>> {
        reads(self.at(place))
    }

    fn writer(&self, value: u64, key: usize) -> Option<usize> {
        (0..self.order.len()).find(|place| self.at(*place).writes(key).any(|other| other == value))
    }

    fn is_earlier_in_session(&self, first: usize, second: usize) -> bool {
        let (one, other) = (self.at(first), self.at(second));
        one.status == Status::Ok
            && one.client == other.client
            && self.order[first] < self.order[second]
    }

    /// Whether the level demands that one transaction precedes another.
    fn must_precede(&self, first: usize, second: usize) -> bool {
        let has_sessions = self.level.starts_with("str")
            || ["causal", "read-atomic", "monotonic-read-committed"].contains(&self.level);
        let has_real_time = self.level.starts_with("str") && !self.level.contains("session");
        let (one, other) = (self.at(first), self.at(second));
        has_sessions && self.is_earlier_in_session(first, second)
            || has_real_time && one.status == Status::Ok && one.completed < other.invoked
    }

    fn is_allowed(&self) -> bool {
        let mut places = 0..self.order.len();
        if places
            .clone()
            .any(|later| (0..later).any(|earlier| self.must_precede(later, earlier)))
        {
            return false;
        }
        if self.case.has_final_read && !self.ends_in_final_read() {
            return false;
        }
        match self.level {
            level if level.ends_with("read-uncommitted") => self.orders_writes(),
            "causal" | "read-atomic" | "monotonic-read-committed" => {
                places.all(|place| self.reads_committed(place) && self.keeps_axiom(place))
            }
            level if level.ends_with("read-committed") => {
                places.all(|place| self.reads_committed(place))
            }
            level if level.ends_with("snapshot-isolation") => {
                places.all(|place| self.has_snapshot(place))
            }
            _ => places.all(|place| self.reads_state(place, place)),
        }
    }

    /// Whether the final read has all successful appends, and of a register a value that no successful write follows.
    fn ends_in_final_read(&self) -> bool {
        let mut final_reads = self.case.transactions.last().into_iter().flat_map(reads);
        final_reads.all(|(key, values, _)| {
            let successful =
                (0..self.order.len()).filter(|place| self.at(*place).status == Status::Ok);
            let mut writes =
                successful.filter_map(|place| Some((place, self.at(place).writes(key).last()?)));
            match values.last() {
                Some(last) if !self.case.is_list[key] => self
                    .writer(*last, key)
                    .is_none_or(|writer| writes.all(|(place, _)| place <= writer)),
                _ => writes.all(|(_, value)| values.contains(&value)),
            }
        })
    }

    /// All values that the first transactions wrote to a key.
    fn state(&self, length: usize, key: usize) -> Vec<u64> {
        (0..length)
            .flat_map(|place| self.at(place).writes(key))
            .collect()
    }

    /// Whether a transaction reads the state after the first transactions, with its own writes.
    fn reads_state(&self, place: usize, length: usize) -> bool {
        self.reads(place).all(|(key, values, before)| {
            let mut state = self.state(length, key);
            state.extend(written(before, key));
            let hidden = if self.case.is_list[key] {
                0
            } else {
                state.len().saturating_sub(1)
            };
            state[hidden..] == *values
        })
    }

    /// Whether a transaction has a snapshot with all that must precede it, and all earlier writers of its keys.
    fn has_snapshot(&self, place: usize) -> bool {
        let writes = |place, key| self.at(place).writes(key).next().is_some();
        let conflicts = |other| {
            (0..self.case.is_list.len()).any(|key| writes(place, key) && writes(other, key))
        };
        let shortest =
            (0..place).rfind(|other| conflicts(*other) || self.must_precede(*other, place));
        (shortest.map_or(0, |last| last + 1)..=place).any(|length| self.reads_state(place, length))
    }

    /// Whether each read of a transaction returns an earlier committed state, or an earlier one of its own.
    fn reads_committed(&self, place: usize) -> bool {
        self.reads(place).all(|(key, values, before)| {
            let mut own = self.state(place, key);
            let committed = own.len();
            own.extend(written(before, key));
            let states = (0..=place).map(|length| self.state(length, key));
            let mut states =
                states.chain((committed..=own.len()).map(|length| own[..length].to_vec()));
            states.any(|state| {
                if self.case.is_list[key] {
                    state == values
                } else {
                    state.last() == values.last()
                }
            })
        })
    }

    /// The other transactions whose writes a read returned, in its order.
    fn sources(&self, place: usize, (key, values, _): ListRead<'_>) -> Vec<usize> {
        let writers = values.iter().filter_map(|value| self.writer(*value, key));
        writers.filter(|writer| *writer != place).collect()
    }

    fn sees_directly(&self, place: usize, other: usize) -> bool {
        self.is_earlier_in_session(other, place)
            || self
                .reads(place)
                .any(|read| self.sources(place, read).contains(&other))
    }

    fn sees_causally(&self, place: usize, other: usize) -> bool {
        (other..place).any(|between| {
            self.sees_directly(place, between)
                && (between == other || self.sees_causally(between, other))
        })
    }

    /// Whether a transaction reads its own writes, and misses no writer that it has seen.
    fn keeps_axiom(&self, place: usize) -> bool {
        self.reads(place)
            .enumerate()
            .all(|(nth, read @ (key, values, before))| {
                let own: Vec<u64> = written(before, key).collect();
                if !self.case.is_list[key] && !own.is_empty() {
                    return values.last() == own.last();
                }
                let has_seen = |other| match self.level {
                    "causal" => self.sees_causally(place, other),
                    "read-atomic" => self.sees_directly(place, other),
                    _ => self
                        .reads(place)
                        .take(nth)
                        .any(|earlier| self.sources(place, earlier).contains(&other)),
                };
                let after_source = self
                    .sources(place, read)
                    .last()
                    .map_or(0, |source| source + 1);
                let is_missed =
                    |other| self.at(other).writes(key).next().is_some() && has_seen(other);
                values.ends_with(&own) && !(after_source..place).any(is_missed)
            })
    }

    /// Whether all values were written, once each, and the order agrees with the longest read of each list.
    fn orders_writes(&self) -> bool {
        let all = &self.case.transactions;
        let is_possible = |key, value| {
            all.iter().any(|each| {
                each.status == Status::Fail && each.writes(key).any(|other| other == value)
            }) || self.writer(value, key).is_some()
        };
        let is_sound = |(key, values, _): ListRead<'_>| {
            (0..values.len())
                .all(|at| is_possible(key, values[at]) && !values[..at].contains(&values[at]))
        };
        let is_ordered = |key| {
            let of_key = all.iter().flat_map(reads).filter(|read| read.0 == key);
            let longest = of_key.fold(&[][..], |longest, read| {
                if read.1.len() > longest.len() {
                    read.1
                } else {
                    longest
                }
            });
            let writers: Vec<_> = longest
                .iter()
                .filter_map(|value| self.writer(*value, key))
                .collect();
            let is_unread = |place| {
                self.at(place)
                    .writes(key)
                    .last()
                    .is_some_and(|last| !longest.contains(&last))
            };
            writers.is_sorted() && !(0..writers.last().copied().unwrap_or(0)).any(is_unread)
        };
        all.iter().flat_map(reads).all(is_sound)
            && (0..self.case.is_list.len())
                .filter(|key| self.case.is_list[*key])
                .all(is_ordered)
    }
}

/// The reads of a transaction, if it succeeded.
fn reads(transaction: &Transaction) -> impl Iterator<Item = ListRead<'_>> {
    let steps: &[MicroOp] = if transaction.status == Status::Ok {
        &transaction.steps
    } else {
        &[]
    };
    steps
        .iter()
        .enumerate()
        .filter_map(|(at, step)| match step {
            MicroOp::Read(key, values) => Some((*key, &values[..], &transaction.steps[..at])),
            MicroOp::Write(..) => None,
        })
}
