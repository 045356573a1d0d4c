//! Finds the write of which a garbage value is a mangled copy. This adds to a proof, and decides no verdict.

use std::collections::BTreeSet;

use sibcheck_base::sorting::Gather as _;

use crate::history::{Data, History, OpId, Status, Value};

/// How many operations before the read are searched for a write to another key.
const MAX_LOOKBACK: usize = 1_000;

/// The delete whose marker a returned sibling is, or a recent write of it to another key. Otherwise, among `operations`, those
/// of the read's key: the write whose value most resembles the sibling, or else the only acknowledged one that no read returned.
/// Linear in the size of their values.
pub(crate) fn mangled_write(
    history: &History,
    operations: &[OpId],
    read: OpId,
    sibling: usize,
) -> Option<OpId> {
    let operation = |id: &OpId| &history.operations[id.at()];
    let returned_by = |id: &OpId| {
        let siblings = operation(id).read().siblings.iter();
        siblings.map(|sibling| text(&sibling.value.data))
    };
    let garbage = returned_by(&read).nth(sibling)?;
    let tag = Value::tag_of_marker(&garbage);
    let is_its_delete = |id: &&OpId| {
        let write = operation(id).write();
        tag.is_some() && write.tombstone && write.value.tag == tag
    };
    if let Some(delete) = operations.iter().find(is_its_delete) {
        return Some(*delete);
    }
    let intact: BTreeSet<String> = returned_by(&read).gather();
    let is_earlier_write = |id: &&OpId| {
        let op = operation(id);
        op.is_write() && !op.write().tombstone && Some(op.invoked) <= operation(&read).completed
    };
    let mut to_any_key = (0..read.0)
        .rev()
        .map(OpId)
        .take(MAX_LOOKBACK)
        .filter(|id| is_earlier_write(&id));
    let value = &operation(&read).read().siblings[sibling].value;
    if let Some(write) = to_any_key.find(|id| operation(id).write().value == *value) {
        return Some(write);
    }
    let mut candidates: Vec<(OpId, String)> = operations
        .iter()
        .filter(is_earlier_write)
        .map(|id| (*id, text(&operation(id).write().value.data)))
        .filter(|(_, written)| !intact.contains(written))
        .collect();
    let scores = candidates
        .iter()
        .filter_map(|(id, written)| Some((overlap(written, &garbage)?, *id)));
    scores.max().map(|(_, id)| id).or_else(|| {
        let returned: BTreeSet<String> = operations.iter().flat_map(returned_by).gather();
        candidates.retain(|(id, written)| {
            operation(id).status == Status::Ok && !returned.contains(written)
        });
        (candidates.len() == 1).then(|| candidates[0].0)
    })
}

/// A value as JSON, without the quotes of a string.
fn text(value: &Data) -> String {
    value.to_string().trim_matches('"').to_owned()
}

/// The number of bytes that two texts share, if one contains the other or they mostly agree at their ends.
fn overlap(a: &str, b: &str) -> Option<usize> {
    let (short, long) = if a.len() <= b.len() { (a, b) } else { (b, a) };
    if !short.is_empty() && long.contains(short) {
        return Some(short.len());
    }
    let is_equal = |(a, b): &(u8, u8)| a == b;
    let prefix = a.bytes().zip(b.bytes()).take_while(is_equal).count();
    let suffix = a
        .bytes()
        .rev()
        .zip(b.bytes().rev())
        .take_while(is_equal)
        .count();
    Some((prefix + suffix).min(short.len())).filter(|shared| 2 * shared > long.len())
}
