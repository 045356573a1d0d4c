//! Phrases about reads and writes that the explanations of sibling findings share.

use super::Describer;
use crate::{
    history::{Action, OpId, Status},
    object_model::ObjectModel,
};

impl Describer<'_> {
    /// `the final read at n2` or `c1's read at n2`
    pub(super) fn reader(&self, read: OpId) -> String {
        match self.named_node(read) {
            Some(node) => format!("{} at {node}", self.read_of(read)),
            None => self.read_of(read),
        }
    }

    /// `the final read` or `c1's read`
    pub(super) fn read_of(&self, read: OpId) -> String {
        if self.answered(read).is_some_and(|read| read.last) {
            "the final read".to_owned()
        } else {
            format!("{}'s read", self.client(read))
        }
    }

    /// `no value` or `["a", "b"]`
    pub(super) fn result(&self, read: OpId) -> String {
        match self.siblings(read) {
            siblings if siblings.is_empty() => "no value".to_owned(),
            siblings => format!("[{siblings}]"),
        }
    }

    /// The proof that a write was applied, if its acknowledgement is not.
    pub(super) fn took_effect(&self, write: OpId, seen_by: Option<OpId>) -> Option<String> {
        Some(format!(
            "{} took effect, since {} returned it",
            self.value(write),
            self.read(seen_by?)
        ))
    }

    /// Why nothing in a response can have superseded a write that it lacks.
    pub(super) fn not_superseded(&self, read: OpId, write: OpId, ignored: Option<OpId>) -> String {
        let missing = self.value(write);
        let result = self.result(read);
        let response = self.answered(read).filter(|read| !read.siblings.is_empty());
        match (ignored, response, self.history.header.model) {
            (Some(sibling), ..) => format!(
                "The read returned {}, which {missing} supersedes",
                self.value(sibling)
            ),
            (None, None, _) => "The read returned no value".to_owned(),
            (None, Some(_), ObjectModel::Context) => {
                format!(
                    "The read returned {result}, none of which was written with a context that covers {missing}"
                )
            }
            (None, Some(response), ObjectModel::Replica) => {
                let returned = self
                    .history
                    .numbered()
                    .filter(|(id, _)| self.returned_as(read, response, *id).is_some());
                let reasons = returned.map(|(sibling, op)| {
                    if op.status != Status::Info
                        && op.completed.is_some_and(|at| at < self.op(write).invoked)
                    {
                        format!("{} is older", self.value(sibling))
                    } else if let Some(why) = self.why_unseen(sibling, write) {
                        why
                    } else {
                        format!(
                            "{} of {} does not dominate {}",
                            self.version(sibling),
                            self.value(sibling),
                            self.version(write)
                        )
                    }
                });
                let reasons = reasons
                    .take(super::SIBLINGS)
                    .collect::<Vec<_>>()
                    .join(", and ");
                format!("The read returned {result}, which cannot supersede {missing}: {reasons}")
            }
        }
    }

    pub(super) fn completed_before(&self, first: OpId, second: OpId) -> String {
        format!(
            "By {}, {} had completed; {} began later",
            self.completed(first),
            self.source(first),
            self.source(second)
        )
    }

    /// `c1 wrote "a" to x, then wrote "b" to y; c2 read "b" from y, then read x`
    pub(super) fn chain(&self, chain: &[OpId]) -> String {
        let steps = chain.iter().enumerate().map(|(at, op)| {
            let act = self.act(*op);
            let same = at > 0 && self.op(chain[at - 1]).client == self.op(*op).client;
            match (at, same) {
                (_, true) => format!(", then {act}"),
                (0, false) => format!("{} {act}", self.client(*op)),
                (_, false) => format!("; {} {act}", self.client(*op)),
            }
        });
        steps.collect()
    }

    fn act(&self, op: OpId) -> String {
        let key = self.key(op);
        match &self.op(op).action {
            Action::Write(write) if write.tombstone => format!("deleted {key}"),
            Action::Write(_) => format!("wrote {} to {key}", self.value(op)),
            Action::Read(read) if read.siblings.is_empty() => format!("read nothing from {key}"),
            Action::Read(_) => format!("read {} from {key}", self.siblings(op)),
        }
    }
}
