//! What a client does with registers in one step.

use serde::{Deserialize, Serialize};

use crate::workloads::Acts;

/// What a client does in one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Act {
    /// Read the key.
    Read,
    /// Write a value.
    Write {
        /// The value's index in the plan.
        value: u32,
    },
    /// Write a value if the key holds the expected one. A client that has seen no value to expect reads
    /// instead.
    Cas {
        /// The value that the key must hold.
        from: Expectation,
        /// The value's index in the plan.
        value: u32,
    },
    /// Read the key, and immediately compare-and-set it from the value that was read. If the key is absent, write it.
    Update {
        /// The value's index in the plan.
        value: u32,
    },
    /// Delete the key.
    Delete,
}

/// What a compare-and-set expects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Expectation {
    /// The value that the client last read from or wrote to the key.
    LastSeen,
    /// The value that the client read or wrote this many changes of the value earlier.
    Stale(u32),
    /// A value of the plan, by index, whichever client writes it.
    Value(u32),
}

impl Acts for Act {
    /// An update consists of a read and a compare-and-set.
    fn operations(self) -> u32 {
        match self {
            Self::Update { .. } => 2,
            Self::Read | Self::Write { .. } | Self::Cas { .. } | Self::Delete => 1,
        }
    }

    fn values(self) -> Vec<u32> {
        match self {
            Self::Cas {
                from: Expectation::Value(from),
                value,
            } => vec![value, from],
            Self::Write { value } | Self::Cas { value, .. } | Self::Update { value } => vec![value],
            Self::Read | Self::Delete => Vec::new(),
        }
    }

    fn with_values(mut self, remap: &dyn Fn(u32) -> u32) -> Self {
        match &mut self {
            Self::Cas { from, value } => {
                *value = remap(*value);
                if let Expectation::Value(from) = from {
                    *from = remap(*from);
                }
            }
            Self::Write { value } | Self::Update { value } => *value = remap(*value),
            Self::Read | Self::Delete => {}
        }
        self
    }

    fn plainer(self) -> Vec<Self> {
        let read = Self::Read;
        match self {
            Self::Read => Vec::new(),
            Self::Write { .. } | Self::Delete => vec![read],
            Self::Cas { from, value } => {
                let mut plainer = vec![read, Self::Write { value }];
                if from != Expectation::LastSeen {
                    plainer.push(Self::Cas {
                        from: Expectation::LastSeen,
                        value,
                    });
                }
                plainer
            }
            Self::Update { value } => vec![
                read,
                Self::Write { value },
                Self::Cas {
                    from: Expectation::LastSeen,
                    value,
                },
            ],
        }
    }

    fn alone(self) -> Option<Self> {
        match self {
            Self::Read => None,
            Self::Delete
            | Self::Cas {
                from: Expectation::Value(_),
                ..
            } => Some(self),
            Self::Write { value } | Self::Cas { value, .. } | Self::Update { value } => {
                Some(Self::Write { value })
            }
        }
    }

    fn write_in_place_of_delete(self, value: u32) -> Option<Self> {
        (self == Self::Delete).then_some(Self::Write { value })
    }

    fn varied(self, random: u32) -> Self {
        match self {
            Self::Read | Self::Delete => self,
            Self::Write { value } | Self::Cas { value, .. } | Self::Update { value } => {
                match random % 3 {
                    0 => Self::Write { value },
                    1 => Self::Update { value },
                    _ => Self::Cas {
                        from: Expectation::LastSeen,
                        value,
                    },
                }
            }
        }
    }
}
