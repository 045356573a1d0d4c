//! Ids: none is given out twice, at any node, before and after restarts.

use super::{Call, CollectionFinding, CollectionHistory, VerdictBuilder, identities::Identities};
use crate::{
    history::{OpId, Status},
    verdict::Invariant,
};

pub(super) fn check(history: &CollectionHistory, results: &mut VerdictBuilder) {
    let mut ids = Identities::default();
    let mut given: Vec<OpId> = Vec::new();
    for (op, operation) in history.numbered() {
        let action = &operation.action;
        if operation.status != Status::Ok || action.call != Call::Generate {
            continue;
        }
        let id = ids.number(&action.response.to_json()) as usize;
        let first = given.get(id).copied();
        if first.is_none() {
            given.push(op);
        }
        let broken = first.map(|first| {
            (
                vec![first, op],
                CollectionFinding::GivenTwice { ops: [first, op] },
            )
        });
        results.record_check(Invariant::UniqueIds, broken);
    }
}
