//! Faults that are aimed at the next message of a type.

use serde::{Deserialize, Serialize};

use super::{Address, FaultKind, FaultName, Simulation};

/// What happens to one message between nodes: the first that fits while the fault lasts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MessageFault {
    /// What happens to it.
    pub effect: MessageEffect,
    /// Its type.
    #[serde(rename = "type")]
    pub kind: String,
    /// The position of its sender; `None` for any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<u32>,
    /// The position of its receiver; `None` for any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<u32>,
}

/// What a [`MessageFault`] does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MessageEffect {
    /// The message arrives when the fault ends, and later ones pass it.
    Hold,
    /// It is lost.
    Drop,
    /// It arrives twice.
    Duplicate,
}

impl MessageEffect {
    /// The kind of fault.
    pub const fn name(self) -> FaultName {
        match self {
            Self::Hold => FaultName::Reorder,
            Self::Drop => FaultName::Loss,
            Self::Duplicate => FaultName::Duplicate,
        }
    }
}

impl<M: Clone> Simulation<M> {
    /// The position and the effect of the fault that waits for a message on this link, if any does. O(1) unless the plan has
    /// such faults.
    pub(crate) fn fault_for(
        &self,
        (from, to): (u32, Address),
        has_type: impl Fn(&str) -> bool,
    ) -> Option<(usize, MessageEffect)> {
        self.held.as_ref()?;
        let Address::Node(receiver) = to else {
            return None;
        };
        if receiver == from || self.network.is_cut(Address::Node(from), to) {
            return None;
        }
        self.nemesis.active().find_map(|index| {
            let FaultKind::Message(fault) = self.nemesis.kind(index) else {
                return None;
            };
            let fits = !self.nemesis.has_affected_message(index)
                && fault.from.is_none_or(|node| node == from)
                && fault.to.is_none_or(|node| node == receiver)
                && has_type(&fault.kind);
            fits.then_some((index, fault.effect))
        })
    }

    /// Delivers the message that the fault at this position has held, if any.
    pub(super) fn release_held(&mut self, index: usize) {
        if let Some(held) = &mut self.held {
            for (_, message) in held.extract_if(.., |(fault, _)| *fault == index) {
                self.queue.push(self.now, message);
            }
        }
    }
}
