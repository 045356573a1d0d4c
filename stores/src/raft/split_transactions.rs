//! A planted bug: each operation of a transaction is submitted as a request of its own, one after the other. Other
//! requests can interleave, and if the node crashes, the remaining operations never run.

use std::collections::{BTreeMap, VecDeque};

use super::{
    Effects, Raft,
    freshness::{Answered, Because, Clock},
};
use crate::{Effect, Key, RegisterAct, RegisterAnswer, RegisterRequest, RequestId};

/// A split transaction in flight.
#[derive(Debug)]
pub(super) struct SplitTransaction {
    remaining: VecDeque<(Key, RegisterAct)>,
    responses: Vec<RegisterAnswer>,
}

/// The split transactions in flight, by request.
pub(super) type SplitTransactions = BTreeMap<RequestId, SplitTransaction>;

/// The ids of a request's parts start at the request's id times this, which keeps them in order.
const MAX_PARTS: u64 = 1 << 16;

impl Raft {
    /// Submits a client request, or only its first part if it is a transaction.
    pub(super) fn submit_split(
        &mut self,
        id: RequestId,
        request: RegisterRequest,
        wall_ns: Clock<'_>,
        effects: &mut Effects,
    ) {
        let first = id * MAX_PARTS;
        let RegisterAct::Transaction(parts) = request.act else {
            self.submit_request(first, request, None, Some(wall_ns), effects);
            return;
        };
        let transaction = SplitTransaction {
            remaining: parts.into(),
            responses: Vec::new(),
        };
        self.split_transactions.insert(id, transaction);
        self.submit_next_part(first, effects);
    }

    /// Records the response to a part and submits the next part.
    pub(super) fn complete_part(
        &mut self,
        part: RequestId,
        response: Answered,
        effects: &mut Effects,
    ) {
        let id = part / MAX_PARTS;
        let Some(transaction) = self.split_transactions.get_mut(&id) else {
            effects.push(Effect::Reply(id, response));
            return;
        };
        if matches!(
            response.answer,
            RegisterAnswer::Unavailable | RegisterAnswer::Unknown
        ) {
            self.split_transactions.remove(&id);
            effects.push(Effect::Reply(id, RegisterAnswer::Unknown.into()));
            return;
        }
        transaction.responses.push(response.answer);
        self.submit_next_part(part + 1, effects);
    }

    fn submit_next_part(&mut self, part: RequestId, effects: &mut Effects) {
        let id = part / MAX_PARTS;
        let next = self
            .split_transactions
            .get_mut(&id)
            .and_then(|transaction| transaction.remaining.pop_front());
        if let Some((key, act)) = next {
            self.submit_request(part, RegisterRequest::new(key, act), None, None, effects);
        } else if let Some(SplitTransaction { responses, .. }) = self.split_transactions.remove(&id)
        {
            let index = self.commit_index;
            let response = Answered {
                answer: RegisterAnswer::Each {
                    index,
                    answers: responses,
                },
                basis: Some(self.basis(Because::Logged)),
            };
            effects.push(Effect::Reply(id, response));
        }
    }
}
