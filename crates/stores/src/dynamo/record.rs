//! A node's records on storage, and the actor names of its dots.

use std::{collections::BTreeSet, fmt};

use serde::{Deserialize, Serialize};
use sibcheck_clocks::{Actor, DvvSet};

#[cfg(doc)]
use crate::StoreNode;
use crate::{Change, Key};

use super::view::View;

/// The place of a record on storage.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Place {
    /// The identity of the node.
    Identity,
    /// The members of the cluster, and whether the node was told to join or to leave.
    Membership,
    /// How many dots the node at this position has given out.
    DotsOf(u32),
    /// A key.
    Key(Key),
}

/// A record on storage.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Record<V> {
    /// The identity of the node.
    Identity(Identity),
    /// The node's view of the members, and the change that it was last told to make, to join or to leave.
    Membership(View, Option<Change>),
    /// How many dots a node has given out, as far as this one knows.
    Dots(Dots),
    /// The node's data for a key.
    Kept(KeyRecord<V>),
}

/// How many dots a node has given out: the number of its disk, and the number of dots on it. Greater ones are later.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Dots(pub u64, pub u64);

/// One incarnation of a node: from a start to the next one. Later ones are greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Incarnation {
    /// The number of the disk.
    pub disk: u64,
    /// How often the node has started on this disk.
    pub number: u64,
}

// Message traces hold this output, so it keeps the name that saved traces have.
impl fmt::Debug for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Life")
            .field("disk", &self.disk)
            .field("number", &self.number)
            .finish()
    }
}

impl Incarnation {
    /// The first incarnation on the first disk.
    pub const FIRST: Self = Self { disk: 0, number: 1 };
}

/// The identity of a node.
///
/// Its numbers only grow on a disk, and are durable before they are used. So an answer to an operation of an
/// earlier incarnation is never taken for an answer to a later operation, and no dot is given out twice: a node that
/// forgets a key that it has written takes a new actor name (the actor epochs of Riak, pull request 1027 of
/// its `riak_kv`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// How often the node has started on its disk.
    pub life: u64,
    /// The number of the actor name for keys that the node has not written before.
    pub epoch: u64,
    /// Actor names with a smaller number are not used any more, even for keys that were written under them.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub oldest: u64,
    /// The number that others know as that of its disk, if it is greater than the disk's own: disks are numbered by
    /// the time at which they were made, and that clock may have been ahead before.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub disk: u64,
    /// The number of the start, see [`StoreNode::mark_start`], in which others knew dots that this node did not
    /// remember; 0 if they never did. Actor names of other starts are not used any more.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub start: u64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
const fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl Identity {
    /// Whether a key that was written under this actor name may be written under it again.
    pub fn may_use(self, actor: &Actor, node: &Actor) -> bool {
        part(actor, node, '+') >= self.oldest && Self::start_of(actor, node) == self.start
    }

    /// The number of the start in an actor name; 0 if there is none.
    pub fn start_of(actor: &Actor, node: &Actor) -> u64 {
        part(actor, node, '@')
    }

    /// The actor of new dots in this epoch on this disk: the name of the node itself in the first epoch on
    /// its first disk.
    pub fn actor(self, node: &Actor, disk: u64) -> Actor {
        let part = |sign: char, number: u64| match number {
            0 => String::new(),
            number => format!("{sign}{number:x}"),
        };
        if disk == 0 && self.epoch == 0 && self.start == 0 {
            return node.clone();
        }
        let (disk, epoch) = (part('~', disk), part('+', self.epoch));
        let start = part('@', self.start);
        compact_str::format_compact!("{}{disk}{start}{epoch}", node.as_str()).into()
    }
}

/// The number behind this sign in an actor name of a node.
fn part(actor: &Actor, node: &Actor, sign: char) -> u64 {
    let rest = actor.as_str().strip_prefix(node.as_str());
    let number = rest.and_then(|rest| {
        let (_, rest) = rest.rsplit_once(sign)?;
        let end = rest.find('+').unwrap_or(rest.len());
        u64::from_str_radix(&rest[..end], 16).ok()
    });
    number.unwrap_or(0)
}

/// A node's data for a key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct KeyRecord<V> {
    /// All siblings, and all events that the node knows of.
    pub set: DvvSet<V>,
    /// The actor under which the node has coordinated writes of this key. The next write gets this actor's
    /// next dot.
    pub actor: Option<Actor>,
    /// Owners that must still get this data: they could not be reached, or this node stands in for them.
    pub hints: BTreeSet<u32>,
}

impl<V> Default for KeyRecord<V> {
    fn default() -> Self {
        Self {
            set: DvvSet::empty(),
            actor: None,
            hints: BTreeSet::new(),
        }
    }
}
