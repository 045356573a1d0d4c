//! Stores with a plain mistake are found out by every claim, in every model, and however they show tombstones.

use std::collections::BTreeSet;

use sibcheck_checkers::{
    Claim, History, ObjectModel, Outcome,
    history::{Action, OpId, Read, Status, Tombstones},
};

use crate::{
    search,
    support::model::{Dice, Shape, correct},
};

use crate::support;

/// What a store does wrong with a key. All its nodes do the same, so that they agree in the end.
#[derive(Clone, Copy, Debug)]
enum Mistake {
    /// It acknowledges a write and forgets it.
    LosesWrites,
    /// It acknowledges a delete and ignores it.
    IgnoresDeletes,
    /// It keeps what a write has replaced, beside the new value.
    KeepsReplaced,
    /// Only the node that took a write ever has it.
    ReplicatesNothing,
    /// It shows a value that nobody wrote.
    Invents,
}

/// Makes the mistake with the last write of the only key, if that was of the right kind and acknowledged before the
/// final reads. Returns whether it did.
fn make(mistake: Mistake, history: &mut History) -> bool {
    let writes = || {
        let operations = history.operations.iter().enumerate();
        operations.filter_map(|(at, op)| match &op.action {
            Action::Write(write) => Some((at, op, write.tombstone)),
            Action::Read(_) => None,
        })
    };
    let Some((last, write, deletes)) = writes().next_back() else {
        return false;
    };
    let alone = writes().all(|(at, op, _)| at == last || op.completed < Some(write.invoked));
    let client = write.client;
    let node = write.node;
    let sources: Vec<OpId> = match &write.action {
        Action::Write(write) => write.sources.iter().copied().collect(),
        Action::Read(_) => Vec::new(),
    };
    if write.status != Status::Ok || !alone || deletes != matches!(mistake, Mistake::IgnoresDeletes)
    {
        return false;
    }
    // What its client, or the node, had shown just before is what stays.
    let previous_read = (0..last).rev().find(|at| {
        let op = &history.operations[*at];
        matches!(op.action, Action::Read(_))
            && op.status == Status::Ok
            && (op.client, op.node) == (client, node)
    });
    let Some(previous_read) = previous_read else {
        return false;
    };
    let Action::Read(before) = history.operations[previous_read].action.clone() else {
        return false;
    };
    // By its context, a delete supersedes only what its client had read.
    let covers =
        history.header.model == ObjectModel::Replica || sources.contains(&OpId::new(previous_read));
    let is_value = |read: &Read| read.siblings.iter().any(|sibling| !sibling.tombstone);
    let keeps = matches!(mistake, Mistake::KeepsReplaced);
    let invents = matches!(mistake, Mistake::Invents);
    if (deletes || keeps) && !(covers && is_value(&before)) {
        return false;
    }
    let mut changed = false;
    for operation in &mut history.operations[last..] {
        if matches!(mistake, Mistake::ReplicatesNothing) && operation.node == node {
            continue;
        }
        if let Action::Read(read) = &mut operation.action
            && read.last
            && operation.status == Status::Ok
        {
            if invents {
                let Some(mut sibling) = read.siblings.iter().next().cloned() else {
                    continue;
                };
                sibling.value.tag = Some(999_999);
                read.siblings = std::iter::once(sibling).collect();
                changed = true;
                continue;
            }
            let mut stale_siblings = before.siblings.to_vec();
            if keeps {
                stale_siblings.extend(read.siblings.iter().cloned());
            }
            let stale_siblings = stale_siblings.into_iter().collect();
            changed |= read.siblings != stale_siblings;
            read.siblings = stale_siblings;
            if !keeps {
                read.context.clone_from(&before.context);
            }
        }
    }
    changed
}

#[test]
fn every_mistake_is_found_in_every_model_and_tombstone_mode() {
    let mut missed = BTreeSet::new();
    for replica in [false, true] {
        for tombstones in [Tombstones::Visible, Tombstones::Hidden, Tombstones::Reaped] {
            for mistake in [
                Mistake::LosesWrites,
                Mistake::IgnoresDeletes,
                Mistake::KeepsReplaced,
                Mistake::ReplicatesNothing,
                Mistake::Invents,
            ] {
                let mut made = 0;
                let mut found = 0;
                for seed in 0..search::quick_or_full(300, 500) {
                    let mut dice = Dice::new(seed);
                    let shape = Shape {
                        clients: 2,
                        nodes: 1 + dice.roll(2),
                        keys: 1,
                        operations: 8,
                        concurrent: false,
                        finals: true,
                        dotted: false,
                        tombstones,
                        deletes: true,
                        unknowns: false,
                        tagged: true,
                        replica,
                        sticky: true,
                        silent: 0,
                    };
                    let mut history = correct(&mut dice, shape);
                    if make(mistake, &mut history) {
                        made += 1;
                        let breaks = |claim: Claim| {
                            let verdict = support::verdict(&history, claim);
                            verdict.outcome == Outcome::Violated
                        };
                        found += u32::from(Claim::OF_SIBLINGS.into_iter().all(breaks));
                    }
                }
                assert!(made > 10, "{mistake:?} is hardly made: {made}");
                if found < made {
                    missed.insert(format!(
                        "{mistake:?}, replica {replica}, {tombstones:?}: {found} of {made}"
                    ));
                }
            }
        }
    }
    assert!(missed.is_empty(), "{missed:#?}");
}
