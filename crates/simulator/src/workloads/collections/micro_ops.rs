//! The micro-operations of a transaction in a plan, and how they are drawn.
//!
//! They name no values. Clients number the writes of each key from 1 as they send them, as Maelstrom's do.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use crate::{choices::Choices, simulation::Purpose};

/// The most micro-operations in a transaction. They are stored inline, because acts are `Copy`.
pub const MAX_TXN_LENGTH: u8 = 16;

/// What a micro-operation does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verb {
    /// Reads the key.
    #[serde(rename = "r")]
    Read,
    /// Writes it.
    #[serde(rename = "w")]
    Write,
    /// Appends to its list.
    #[serde(rename = "append")]
    Append,
    /// Deletes it.
    #[serde(rename = "delete")]
    Delete,
    /// Lists the regions, and splits one at the key. Like `Gc`, it stands alone.
    #[serde(rename = "split")]
    Split,
    /// Collects all garbage.
    #[serde(rename = "gc")]
    Gc,
}

impl Verb {
    pub(super) const fn is_write(self) -> bool {
        matches!(self, Self::Write | Self::Append | Self::Delete)
    }
}

/// A verb, and the position of its key in the plan.
pub(crate) type MicroOp = (Verb, u16);

/// The micro-operations of a transaction; none for any other request.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct MicroOps([Option<MicroOp>; MAX_TXN_LENGTH as usize]);

impl FromIterator<MicroOp> for MicroOps {
    /// Takes at most [`MAX_TXN_LENGTH`].
    fn from_iter<I: IntoIterator<Item = MicroOp>>(steps: I) -> Self {
        let mut steps = steps.into_iter().fuse();
        Self(std::array::from_fn(|_| steps.next()))
    }
}

impl MicroOps {
    pub(super) fn iter(self) -> impl Iterator<Item = MicroOp> + Clone {
        self.0.into_iter().map_while(|step| step)
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0[0].is_none()
    }

    pub(super) fn has_writes(self) -> bool {
        self.iter().any(|(verb, _)| verb.is_write())
    }

    /// Draws up to `max_length` verbs with these weights. The keys are left to the caller.
    pub(super) fn draw(max_length: u8, verbs: &[(Verb, u64)], choices: &mut impl Choices) -> Self {
        let weights: Vec<u64> = verbs.iter().map(|(_, weight)| *weight).collect();
        let length = choices.between(Purpose::Operations, 1, max_length.into());
        (0..length)
            .map(|_| (verbs[choices.weighted(Purpose::Operations, &weights)].0, 0))
            .collect()
    }

    /// Simpler transactions: without one micro-operation, with a write in place of a delete, or with one key replaced by the first.
    pub(super) fn plainer(self) -> Vec<Self> {
        let edited = |edit: fn(MicroOp) -> Option<MicroOp>| {
            (0..self.iter().count()).map(move |at| {
                let steps = self.iter().enumerate();
                steps
                    .filter_map(|(other, step)| if other == at { edit(step) } else { Some(step) })
                    .collect()
            })
        };
        let all = edited(|_| None)
            .chain(edited(|(verb, key)| {
                Some((
                    if verb == Verb::Delete {
                        Verb::Write
                    } else {
                        verb
                    },
                    key,
                ))
            }))
            .chain(edited(|(verb, _)| Some((verb, 0))));
        all.filter(|plainer: &Self| !plainer.is_empty() && *plainer != self)
            .collect()
    }
}

impl std::fmt::Debug for MicroOps {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl Serialize for MicroOps {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

impl<'de> Deserialize<'de> for MicroOps {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let steps = Vec::<MicroOp>::deserialize(deserializer)?;
        if steps.len() > MAX_TXN_LENGTH.into() {
            return Err(D::Error::custom(format!(
                "a transaction has at most {MAX_TXN_LENGTH} micro-operations"
            )));
        }
        Ok(steps.into_iter().collect())
    }
}
