//! Searches an order of transactions that explains what they returned.
//!
//! It goes event by event, as in `registers/search.rs`: all *configurations* are kept that some order up to this moment
//! leads to, each with the transactions in flight that it has and with the values of all keys. A transaction takes effect as
//! late as possible, but one that only reads as early as possible, since it stands in nobody's way. One whose outcome is
//! unknown counts only if something was returned that it may have left. Values that no transaction returned are all alike.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_base::sorting::Gather as _;

use crate::{history::OpId, sorting::Order};

/// The number of the value of a key that has none.
pub(super) const ABSENT: u32 = 0;

/// What a transaction does with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyAccess {
    /// It reads the key, and got this value; `None` if it got no answer.
    Read { key: usize, value: Option<u32> },
    /// It writes a value, or deletes the key.
    Write { key: usize, value: u32 },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Transaction {
    pub(super) op: OpId,
    pub(super) invoked: u64,
    /// When it had certainly ended, if it was answered.
    pub(super) acknowledged: Option<u64>,
    pub(super) steps: Vec<KeyAccess>,
}

impl KeyAccess {
    /// The key.
    pub(super) const fn key(&self) -> usize {
        match *self {
            Self::Read { key, .. } | Self::Write { key, .. } => key,
        }
    }
}

impl Transaction {
    /// Its steps, each key by itself, without those that are not wanted. A transaction has few.
    fn by_key(&self, is_wanted: impl Fn(&KeyAccess) -> bool) -> Vec<&KeyAccess> {
        let mut steps: Vec<_> = self.steps.iter().filter(|step| is_wanted(step)).collect();
        steps.order_by_key(|step| step.key());
        steps
    }

    /// Its external reads, by key: the results of gets before it wrote the key itself.
    pub(super) fn external_reads(&self) -> Vec<(usize, u32)> {
        let steps = self.by_key(|step| !matches!(step, KeyAccess::Read { value: None, .. }));
        let firsts = steps.chunk_by(|a, b| a.key() == b.key());
        let firsts = firsts.filter_map(|of_key| match *of_key[0] {
            KeyAccess::Read { key, value } => Some((key, value?)),
            KeyAccess::Write { .. } => None,
        });
        firsts.collect()
    }

    /// The last value that it writes to each key.
    pub(super) fn final_writes(&self) -> Vec<(usize, u32)> {
        let steps = self.by_key(|step| matches!(step, KeyAccess::Write { .. }));
        let lasts = steps.chunk_by(|a, b| a.key() == b.key());
        let lasts = lasts.filter_map(|of_key| match **of_key.last()? {
            KeyAccess::Write { key, value } => Some((key, value)),
            KeyAccess::Read { .. } => None,
        });
        lasts.collect()
    }

    /// Forgets what it returned, as if nobody had waited for the answer.
    pub(super) fn forget_responses(&mut self) {
        for step in &mut self.steps {
            if let KeyAccess::Read { value, .. } = step {
                *value = None;
            }
        }
    }

    pub(super) fn only_reads(&self) -> bool {
        let reads = |step: &KeyAccess| matches!(step, KeyAccess::Read { .. });
        self.steps.iter().all(reads)
    }

    /// Applies it to the values of all keys. False if it returned something else.
    pub(super) fn fits(&self, state: &mut [u32]) -> bool {
        self.steps.iter().all(|step| match *step {
            KeyAccess::Read { key, value } => value.is_none_or(|value| state[key] == value),
            KeyAccess::Write { key, value } => {
                state[key] = value;
                true
            }
        })
    }
}

/// The most transactions that may be in flight at one moment, those with an unknown outcome included.
const MAX_IN_FLIGHT: u32 = u128::BITS;

/// The most memory for the configurations of one event, in words of 4 bytes.
const MAX_WORDS: usize = 16 << 20;

/// The most work of one search, in words that are written. It takes some seconds.
const MAX_WORK: usize = 256 << 20;

/// Stands for every value that no transaction returned.
const UNSEEN: u32 = u32::MAX;

/// The result of looking for an order.
pub(super) enum OrderResult {
    Found,
    /// There is none for these transactions. The second one is the first whose answer does not fit.
    Impossible(Vec<OpId>, OpId),
    /// There are too many possibilities.
    TooMany,
}

/// Looks for an order of all transactions. If there is none, finds few that have none.
///
/// Keys that no transaction connects are searched apart from each other: if each part has an order that is consistent with
/// real time, so has the whole, as with single objects that are linearizable.
pub(super) fn search(transactions: &[Transaction], keys: usize) -> OrderResult {
    let mut ordered = OrderResult::Found;
    for (part, keys) in parts(transactions, keys) {
        match search_part(&part, keys) {
            OrderResult::Found => {}
            OrderResult::TooMany => ordered = OrderResult::TooMany,
            impossible @ OrderResult::Impossible(..) => return impossible,
        }
    }
    ordered
}

/// The transactions by the parts into which they divide the keys, and the number of keys in each part, which are numbered
/// anew.
fn parts(transactions: &[Transaction], keys: usize) -> Vec<(Vec<Transaction>, usize)> {
    // The part of each key, as the smallest key in it, once all paths are followed.
    let mut head: Vec<usize> = (0..keys).collect();
    let find = |head: &mut Vec<usize>, mut key: usize| {
        while head[key] != key {
            head[key] = head[head[key]];
            key = head[key];
        }
        key
    };
    for transaction in transactions {
        for pair in transaction.steps.windows(2) {
            let one = find(&mut head, pair[0].key());
            let other = find(&mut head, pair[1].key());
            head[one.max(other)] = one.min(other);
        }
    }
    let mut parts: BTreeMap<usize, (Vec<Transaction>, BTreeMap<usize, usize>)> = BTreeMap::new();
    for transaction in transactions {
        let Some(first) = transaction.steps.first() else {
            continue;
        };
        let (part, numbers) = parts.entry(find(&mut head, first.key())).or_default();
        let mut transaction = transaction.clone();
        for step in &mut transaction.steps {
            let next = numbers.len();
            let (KeyAccess::Read { key, .. } | KeyAccess::Write { key, .. }) = step;
            *key = *numbers.entry(*key).or_insert(next);
        }
        part.push(transaction);
    }
    let parts = parts.into_values();
    parts.map(|(part, numbers)| (part, numbers.len())).collect()
}

fn search_part(transactions: &[Transaction], keys: usize) -> OrderResult {
    let mut work = MAX_WORK;
    let stuck = match order(transactions, keys, &mut work) {
        SearchEnd::Found => return OrderResult::Found,
        SearchEnd::TooMany => return OrderResult::TooMany,
        SearchEnd::Stuck(stuck) => &transactions[stuck],
    };
    // What was answered later does not matter: there was an order until this one was answered.
    let begun = transactions
        .iter()
        .filter(|one| Some(one.invoked) <= stuck.acknowledged);
    let until = begun.map(|one| {
        let mut one = one.clone();
        if one.acknowledged > stuck.acknowledged {
            one.acknowledged = None;
            one.forget_responses();
        }
        one
    });
    let least = least(until.collect(), stuck.op, keys);
    OrderResult::Impossible(least.iter().map(|one| one.op).collect(), stuck.op)
}

/// Forgets answers, and leaves out transactions, as long as the others have no order either. The one that got stuck stays.
fn least(mut kept: Vec<Transaction>, stuck: OpId, keys: usize) -> Vec<Transaction> {
    let mut work = MAX_WORK / 8;
    kept = reduced(kept, keys, &mut work, |chosen| {
        let others = chosen.into_iter().map(|mut one| {
            if one.op != stuck {
                one.forget_responses();
            }
            one
        });
        others.collect()
    });
    let mut work = MAX_WORK / 8;
    reduced(kept, keys, &mut work, |mut chosen| {
        chosen.retain(|one| one.op == stuck);
        chosen
    })
}

/// Reduces ever smaller pieces, as long as there is no order. Later ones go first, since what they saw keeps earlier ones
/// there.
fn reduced(
    mut kept: Vec<Transaction>,
    keys: usize,
    work: &mut usize,
    reduce: impl Fn(Vec<Transaction>) -> Vec<Transaction>,
) -> Vec<Transaction> {
    let mut size = kept.len();
    loop {
        let mut end = kept.len();
        while end > 0 && *work > 0 {
            let begin = end.saturating_sub(size);
            let piece = reduce(kept[begin..end].to_vec());
            let rest = [&kept[..begin], &piece, &kept[end..]].concat();
            if rest != kept
                && is_closed(&rest, &kept)
                && matches!(order(&rest, keys, work), SearchEnd::Stuck(_))
            {
                kept = rest;
            }
            end = begin;
        }
        if size <= 1 || *work == 0 {
            return kept;
        }
        size = size.div_ceil(2);
    }
}

/// Whether some transactions have among them all that may have left what they saw. Then an order of all would also be one
/// of these.
fn is_closed(some: &[Transaction], all: &[Transaction]) -> bool {
    let external_reads: BTreeSet<(usize, u32)> =
        some.iter().flat_map(Transaction::external_reads).gather();
    let chosen: BTreeSet<OpId> = some.iter().map(|one| one.op).gather();
    let mut others = all.iter().filter(|one| !chosen.contains(&one.op));
    !others.any(|other| {
        other
            .final_writes()
            .into_iter()
            .any(|left| external_reads.contains(&left))
    })
}

/// What one search comes to.
enum SearchEnd {
    Found,
    /// There was an order until this transaction was answered, by position.
    Stuck(usize),
    TooMany,
}

/// What some order up to a moment leads to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Configuration {
    /// The transactions in flight that have taken effect: a bit for each, by its place.
    done: u128,
    /// The value of each key.
    state: Vec<u32>,
}

/// The transactions in flight, by their place among the bits of a configuration.
type InFlight = BTreeMap<u32, Transaction>;

impl Configuration {
    /// Lets all transactions take effect that only read, and returned what is there now.
    fn settled(mut self, open: &InFlight) -> Self {
        for (place, transaction) in open {
            if transaction.only_reads() && transaction.fits(&mut self.state) {
                self.done |= 1 << place;
            }
        }
        self
    }
}

/// When transactions begin and end: the moment, whether it is an end, and the position.
pub(super) fn events(
    transactions: &[Transaction],
    matters: impl Fn(&Transaction) -> bool,
) -> Vec<(u64, bool, usize)> {
    let mut events = Vec::new();
    for (at, transaction) in transactions.iter().enumerate() {
        if matters(transaction) {
            events.push((transaction.invoked, false, at));
            events.extend(transaction.acknowledged.map(|end| (end, true, at)));
        }
    }
    // Of what happens at the same time, everything begins before anything ends.
    events.sort_unstable();
    events
}

/// Looks for an order of these transactions. `work` is what may still be done.
fn order(transactions: &[Transaction], keys: usize, work: &mut usize) -> SearchEnd {
    let read = transactions.iter().flat_map(|transaction| {
        let steps = transaction.steps.iter();
        steps.filter_map(|step| match *step {
            KeyAccess::Read { key, value } => Some((key, value?)),
            KeyAccess::Write { .. } => None,
        })
    });
    let read: BTreeSet<(usize, u32)> = read.gather();
    let matters = |transaction: &Transaction| {
        let mut final_writes = transaction.final_writes().into_iter();
        transaction.acknowledged.is_some() || final_writes.any(|left| read.contains(&left))
    };
    let events = events(transactions, matters);
    let mut open = InFlight::new();
    let mut places = BTreeMap::new();
    let mut configurations = BTreeSet::from([Configuration {
        done: 0,
        state: vec![ABSENT; keys],
    }]);
    for (_, ends, at) in events {
        if !ends {
            let Some(place) = (0..MAX_IN_FLIGHT).find(|place| !open.contains_key(place)) else {
                return SearchEnd::TooMany;
            };
            let mut transaction = transactions[at].clone();
            for step in &mut transaction.steps {
                if let KeyAccess::Write { key, value } = step
                    && !read.contains(&(*key, *value))
                {
                    *value = UNSEEN;
                }
            }
            open.insert(place, transaction);
            places.insert(at, place);
            let settled = configurations.into_iter().map(|one| one.settled(&open));
            configurations = settled.gather();
            continue;
        }
        let Some(place) = places.remove(&at) else {
            continue;
        };
        let Some(after) = after(configurations, place, &open, work) else {
            return SearchEnd::TooMany;
        };
        if after.is_empty() {
            return SearchEnd::Stuck(at);
        }
        open.remove(&place);
        configurations = after;
    }
    SearchEnd::Found
}

/// All configurations in which the transaction at this place has taken effect, without its bit. `None` if there are too
/// many.
fn after(
    configurations: BTreeSet<Configuration>,
    place: u32,
    open: &InFlight,
    work: &mut usize,
) -> Option<BTreeSet<Configuration>> {
    let mut after = BTreeSet::new();
    let mut next: Vec<Configuration> = configurations.iter().cloned().collect();
    let mut known = configurations;
    while let Some(mut configuration) = next.pop() {
        // The bits take four words, and the rest some more.
        let words = configuration.state.len() + 16;
        *work = work.saturating_sub(words * open.len());
        if *work == 0 || known.len() * words > MAX_WORDS {
            return None;
        }
        if configuration.done >> place & 1 == 1 {
            configuration.done &= !(1 << place);
            after.insert(configuration);
            continue;
        }
        for (other, transaction) in open {
            let mut state = configuration.state.clone();
            if configuration.done >> other & 1 == 1 || !transaction.fits(&mut state) {
                continue;
            }
            let done = configuration.done | 1 << other;
            let one = Configuration { done, state }.settled(open);
            if known.insert(one.clone()) {
                next.push(one);
            }
        }
    }
    Some(after)
}
