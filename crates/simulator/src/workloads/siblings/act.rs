//! What a client does with siblings in one step.

use serde::{Deserialize, Serialize};

use crate::workloads::Acts;

/// What a client does in one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Act {
    /// Read all siblings.
    Read,
    /// Write a value.
    Write {
        /// The value's index in the plan. Different writers may write equal values on purpose, if the store is
        /// in-process or reports versions.
        value: u32,
        /// The context to pass.
        context: ContextChoice,
    },
    /// Delete the key.
    Delete {
        /// The context to pass.
        context: ContextChoice,
    },
    /// Read all siblings and immediately write one value in their place.
    Resolve {
        /// The value's index in the plan.
        value: u32,
    },
}

/// Which context a client passes with a write. The write is blind if the client has no such context yet (or,
/// with dotted version vectors, none that covers no more than it saw).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ContextChoice {
    /// No context.
    Blind,
    /// The context of its last read of the key. In a dialect without contexts, the key is read at the node directly
    /// before and after the write.
    LastRead,
    /// The context of its last acknowledged write of the key.
    LastWrite,
    /// The context of an older response for this key: this many responses before the last one.
    Stale(u32),
    /// The merged contexts of its last two reads of the key.
    TwoReads,
    /// The context of one sibling of its last read of the key, by position modulo the number of siblings.
    /// Needs a separate opaque clock for each sibling. The write replaces this sibling and leaves the others.
    OneSibling(u32),
    /// The context of its last response for another key, as a buggy client would pass it. It says nothing about this
    /// key, so the write must be refused or replace nothing.
    OtherKey,
}

/// Returns the simpler contexts that may replace this one.
fn simpler_contexts(context: ContextChoice) -> &'static [ContextChoice] {
    match context {
        ContextChoice::Blind => &[],
        ContextChoice::LastRead | ContextChoice::OneSibling(0) => &[ContextChoice::Blind],
        ContextChoice::LastWrite => &[ContextChoice::Blind, ContextChoice::LastRead],
        ContextChoice::OneSibling(_) => &[ContextChoice::Blind, ContextChoice::OneSibling(0)],
        ContextChoice::Stale(_) | ContextChoice::TwoReads | ContextChoice::OtherKey => &[
            ContextChoice::Blind,
            ContextChoice::LastRead,
            ContextChoice::LastWrite,
        ],
    }
}

impl Act {
    /// Passes the context of another key instead, if it would pass any.
    pub(crate) fn use_other_key_context(&mut self) {
        if let Self::Write { context, .. } | Self::Delete { context } = self
            && *context != ContextChoice::Blind
        {
            *context = ContextChoice::OtherKey;
        }
    }
}

impl Acts for Act {
    /// Resolving consists of a read and a write.
    fn operations(self) -> u32 {
        match self {
            Self::Resolve { .. } => 2,
            Self::Read | Self::Write { .. } | Self::Delete { .. } => 1,
        }
    }

    fn values(self) -> Vec<u32> {
        match self {
            Self::Write { value, .. } | Self::Resolve { value } => vec![value],
            Self::Read | Self::Delete { .. } => Vec::new(),
        }
    }

    fn with_values(mut self, remap: &dyn Fn(u32) -> u32) -> Self {
        match &mut self {
            Self::Write { value, .. } | Self::Resolve { value } => *value = remap(*value),
            Self::Read | Self::Delete { .. } => {}
        }
        self
    }

    fn plainer(self) -> Vec<Self> {
        match self {
            Self::Read => Vec::new(),
            Self::Resolve { value } => {
                let write = |context| Self::Write { value, context };
                vec![
                    Self::Read,
                    write(ContextChoice::Blind),
                    write(ContextChoice::LastRead),
                    write(ContextChoice::LastWrite),
                ]
            }
            Self::Delete { context } => {
                let contexts = simpler_contexts(context).iter();
                contexts.map(|&context| Self::Delete { context }).collect()
            }
            Self::Write { value, context } => simpler_contexts(context)
                .iter()
                .map(|&context| Self::Write { value, context })
                .collect(),
        }
    }

    fn alone(self) -> Option<Self> {
        let context = ContextChoice::Blind;
        match self {
            Self::Read => None,
            Self::Write { value, .. } | Self::Resolve { value } => {
                Some(Self::Write { value, context })
            }
            Self::Delete { .. } => Some(Self::Delete { context }),
        }
    }

    fn write_in_place_of_delete(self, value: u32) -> Option<Self> {
        match self {
            Self::Delete { context } => Some(Self::Write { value, context }),
            Self::Read | Self::Write { .. } | Self::Resolve { .. } => None,
        }
    }

    fn varied(self, random: u32) -> Self {
        const CONTEXTS: [ContextChoice; 3] = [
            ContextChoice::Blind,
            ContextChoice::LastRead,
            ContextChoice::LastWrite,
        ];
        let context = CONTEXTS[random as usize % CONTEXTS.len()];
        match self {
            Self::Read => self,
            Self::Delete { .. } => Self::Delete { context },
            Self::Write { value, .. } | Self::Resolve { value } => Self::Write { value, context },
        }
    }
}
