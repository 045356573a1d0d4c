//! Marks the requests that show what is there in the end, in histories of which the recorder has marked none.

use sibcheck_checkers::{
    collections::{Call, CollectionOperation},
    history::{Status, TimeNs},
};

/// When the last request had ended that puts something into each object, by key. One without a response counts from its
/// invocation.
pub(crate) fn settled(operations: &[CollectionOperation]) -> Vec<TimeNs> {
    let keys = operations.iter().map(|each| each.key as usize + 1);
    let mut settled = vec![0; keys.max().unwrap_or(1)];
    let puts = operations
        .iter()
        .filter(|each| each.action.call.is_write() && each.action.call != Call::Dequeue);
    for each in puts {
        let settled = &mut settled[each.key as usize];
        *settled = each.completed.unwrap_or(each.invoked).max(*settled);
    }
    settled
}

/// Marks what shows that a queue was empty in the end: requests that found nothing after all had been put in.
pub(crate) fn mark_empty(operations: &mut [CollectionOperation]) {
    let settled = settled(operations);
    for each in operations {
        let is_empty = each.status == Status::Ok && each.action.response.is_null();
        let takes = each.action.call == Call::Dequeue;
        each.action.last = takes && is_empty && each.invoked > settled[each.key as usize];
    }
}

/// Marks the last round of reads of each key as final: the read that was invoked last, and those that were in progress
/// with it, as far as they began after all writes. If none of them was answered, no earlier read takes their place.
pub(crate) fn mark_last_reads(operations: &mut [CollectionOperation]) {
    let settled = settled(operations);
    // When the round began, by key.
    let mut rounds = vec![None; settled.len()];
    let reads = operations
        .iter_mut()
        .rev()
        .filter(|each| each.action.call == Call::Read);
    for read in reads.filter(|read| read.invoked > settled[read.key as usize]) {
        let began = *rounds[read.key as usize].get_or_insert(read.invoked);
        read.action.last = read.status == Status::Ok && read.completed >= Some(began);
    }
}
