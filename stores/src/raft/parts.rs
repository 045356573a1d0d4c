//! A planted bug: the operations of a transaction are requests of their own, one after the other. What others do comes
//! between them, and if the node dies, the rest is never done.

use std::collections::{BTreeMap, VecDeque};

use super::{
    Effects, Raft,
    freshness::{Answered, Because, Clock},
};
use crate::{Effect, Key, RegisterAct, RegisterAnswer, RegisterRequest, RequestId};

/// A transaction that is under way.
#[derive(Debug)]
pub(super) struct Parts {
    left: VecDeque<(Key, RegisterAct)>,
    answers: Vec<RegisterAnswer>,
}

/// The transactions that are under way, by request.
pub(super) type InParts = BTreeMap<RequestId, Parts>;

/// The numbers of a request's parts begin with the request's own number times this, so that they are in order.
const MOST: u64 = 1 << 16;

impl Raft {
    /// Takes a client's request, and begins with its first part if it is a transaction.
    pub(super) fn ask_in_parts(
        &mut self,
        id: RequestId,
        what: RegisterRequest,
        wall_ns: Clock<'_>,
        effects: &mut Effects,
    ) {
        let first = id * MOST;
        let RegisterAct::Transaction(parts) = what.act else {
            self.pass_on(first, what, None, Some(wall_ns), effects);
            return;
        };
        let parts = Parts {
            left: parts.into(),
            answers: Vec::new(),
        };
        self.parts.insert(id, parts);
        self.go_on_with_parts(first, effects);
    }

    /// Takes the answer to a part, and goes on with the next one.
    pub(super) fn answer_part(
        &mut self,
        part: RequestId,
        answered: Answered,
        effects: &mut Effects,
    ) {
        let id = part / MOST;
        let Some(parts) = self.parts.get_mut(&id) else {
            effects.push(Effect::Reply(id, answered));
            return;
        };
        if matches!(
            answered.answer,
            RegisterAnswer::Unavailable | RegisterAnswer::Unknown
        ) {
            self.parts.remove(&id);
            effects.push(Effect::Reply(id, RegisterAnswer::Unknown.into()));
            return;
        }
        parts.answers.push(answered.answer);
        self.go_on_with_parts(part + 1, effects);
    }

    fn go_on_with_parts(&mut self, part: RequestId, effects: &mut Effects) {
        let id = part / MOST;
        let next = self
            .parts
            .get_mut(&id)
            .and_then(|parts| parts.left.pop_front());
        if let Some((key, act)) = next {
            self.pass_on(part, RegisterRequest::new(key, act), None, None, effects);
        } else if let Some(Parts { answers, .. }) = self.parts.remove(&id) {
            let index = self.committed;
            let answered = Answered {
                answer: RegisterAnswer::Each { index, answers },
                basis: Some(self.basis(Because::Logged)),
            };
            effects.push(Effect::Reply(id, answered));
        }
    }
}
