//! A recorded history: the requests that clients sent to a store, when, and the responses.
//!
//! A [`History`] is plain data. It holds no verdict and no clock arithmetic: reported clocks are
//! carried as they were reported ([`ReportedClock`]), and causality is recomputed from provenance
//! (which answer each context came from), so that a store's own `merge` can never vouch for itself.

mod clock;
mod data;
mod fault;
mod observation;
mod shared;

use std::fmt::{self, Debug, Display, Formatter};

use serde::{Deserialize, Serialize};
use strum::VariantArray;

pub(crate) use self::data::Content;
pub use self::{
    clock::{ClockPool, Entries, ReportedClock},
    data::Data,
    fault::{AffectedMessage, FaultKind, FaultRecord, Party},
    observation::Observation,
    shared::{Siblings, Sources},
};
pub use crate::outside::Name;
use crate::{
    claim::Claim,
    index::{Index, number},
    invariant::{Invariant, Outcome},
    names::variants,
    object_model::ObjectModel,
};

/// The position of an operation in [`History::operations`]; operations are ordered by invocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct OpId(pub u32);

impl OpId {
    /// The most operations that a history can have.
    pub(crate) const MAX_COUNT: usize = u32::MAX as usize - 1;

    /// The operation at a position.
    pub fn new(at: usize) -> Self {
        Self(number(at))
    }

    /// The operations of a history that has so many.
    pub fn all(operations: usize) -> impl Iterator<Item = Self> {
        (0..operations).map(Self::new)
    }

    /// The position of the operation in a slice.
    pub const fn at(self) -> usize {
        self.0 as usize
    }
}

impl From<Index> for OpId {
    fn from(index: Index) -> Self {
        Self(index.number())
    }
}

impl From<OpId> for Index {
    fn from(op: OpId) -> Self {
        Self::new(op.0)
    }
}

impl Display for OpId {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        Display::fmt(&self.0, f)
    }
}

/// Virtual or real time in nanoseconds since the start of the run.
pub type TimeNs = u64;

/// What the times of a history mean.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Clock {
    /// Nanoseconds since the start of the run.
    #[default]
    Nanoseconds,
    /// Line or event numbers in the file that the history was read from: only the order of events
    /// is known, not their time.
    Positions,
}

/// The kind of actions that the operations of a history have: one type for each object.
pub trait Actions: Clone + Debug + PartialEq + Send + Sync + Sized + 'static {
    /// Tables, besides those of names, that actions refer to by number.
    type Tables: Clone + Debug + Default + PartialEq + Send + Sync;

    /// True when the action may change what is stored.
    fn is_write(&self) -> bool;

    /// The earlier operations whose answers the action's context was made of.
    fn sources(&self) -> &[OpId] {
        &[]
    }
}

impl Actions for Action {
    type Tables = ();

    fn is_write(&self) -> bool {
        matches!(self, Self::Write(_))
    }

    fn sources(&self) -> &[OpId] {
        match self {
            Self::Write(write) => &write.sources,
            Self::Read(_) => &[],
        }
    }
}

/// Everything that was recorded about one run. The object is a store of siblings unless `A` names
/// another.
#[derive(Clone, Debug, PartialEq)]
pub struct History<A: Actions = Action> {
    /// What the file says about itself.
    pub header: Header,
    /// Client names; [`Operation::client`] indexes them.
    pub clients: Vec<Name>,
    /// Node names; [`Operation::node`] indexes them.
    pub nodes: Vec<Name>,
    /// Key names; [`Operation::key`] indexes them.
    pub keys: Vec<Name>,
    /// The operations, ordered by invocation time.
    pub operations: Vec<Operation<A>>,
    /// The faults during the run, as far as they were recorded. No verdict depends on them.
    pub faults: Vec<FaultRecord>,
    /// The tables that actions refer to by number.
    pub tables: A::Tables,
}

/// A history in which nothing happened. A derived one would ask the same of `A`.
impl<A: Actions> Default for History<A> {
    fn default() -> Self {
        Self {
            header: Header::default(),
            clients: Vec::new(),
            nodes: Vec::new(),
            keys: Vec::new(),
            operations: Vec::new(),
            faults: Vec::new(),
            tables: A::Tables::default(),
        }
    }
}

impl<A: Actions> History<A> {
    /// All operations with their numbers, in the order of invocation.
    pub fn numbered(&self) -> impl Iterator<Item = (OpId, &Operation<A>)> + Clone {
        (0..).map(OpId).zip(&self.operations)
    }

    /// The name of a key; `?` for a number that has none.
    pub fn key_name(&self, key: u32) -> &Name {
        self.keys.get(key as usize).unwrap_or(&NAMELESS)
    }

    /// The name of a client; `?` for a number that has none.
    pub fn client_name(&self, client: u32) -> &Name {
        self.clients.get(client as usize).unwrap_or(&NAMELESS)
    }
}

/// What a history says about itself, apart from its operations.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Header {
    /// Where the history came from: a command, a paper, a bug report.
    pub origin: String,
    /// What the times mean.
    pub clock: Clock,
    /// The claim that the store makes, where the history names one.
    pub claim: Option<Claim>,
    /// Whether reads show tombstones.
    pub tombstones: Tombstones,
    /// What a write supersedes.
    pub model: ObjectModel,
    /// The verdict that a saved regression expects.
    pub expect: Option<Expectation>,
}

/// Whether a read shows the tombstones among its siblings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, VariantArray)]
pub enum Tombstones {
    /// A deleted sibling is returned, marked as a tombstone.
    #[default]
    Visible,
    /// A deleted sibling is left out: a read's visible set is then known only as an interval.
    Hidden,
    /// A deleted sibling is returned as a tombstone until the store removes the tombstone. A
    /// returned tombstone was seen; if a delete's tombstone is missing, nothing is known, as in
    /// `Hidden`.
    Reaped,
}

impl Tombstones {
    /// Every mode, in the order of its declaration.
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();

    /// Whether reads ever return tombstones, so that each one must identify its delete.
    pub const fn are_returned(self) -> bool {
        match self {
            Self::Visible | Self::Reaped => true,
            Self::Hidden => false,
        }
    }

    /// Whether a read may leave out the tombstone of a delete that its replica holds or held.
    pub const fn may_be_left_out(self) -> bool {
        match self {
            Self::Visible => false,
            Self::Hidden | Self::Reaped => true,
        }
    }
}

/// The verdict that a saved history is expected to get.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expectation {
    /// `valid`, `violated` or `unknown`.
    pub outcome: Outcome,
    /// Invariants that must be among the violated ones.
    pub invariants: Vec<Invariant>,
    /// Why: the cause in a sentence or two.
    pub why: String,
}

/// One operation of one client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation<A = Action> {
    /// Index into [`History::clients`].
    pub client: u32,
    /// Index into [`History::nodes`]: where the client sent it. Meaningless if the history names no
    /// nodes.
    pub node: u32,
    /// Index into [`History::keys`].
    pub key: u32,
    /// When the client sent it.
    pub invoked: TimeNs,
    /// When the client learnt the outcome; `None` when it never did (`info`).
    pub completed: Option<TimeNs>,
    /// The outcome that the client learnt.
    pub status: Status,
    /// What was requested and answered.
    pub action: A,
}

impl<A> Operation<A> {
    /// When it had certainly ended, if it succeeded.
    pub(crate) fn acknowledged(&self) -> Option<TimeNs> {
        if self.status == Status::Ok {
            self.completed
        } else {
            None
        }
    }
}

/// What a client knows of its operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// Acknowledged.
    Ok,
    /// Certainly not applied.
    Fail,
    /// Unknown: it may take effect at any time after its invocation, or never.
    Info,
}

/// The request of an operation, and its answer.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// A write, or a delete (a write of a tombstone).
    Write(Box<Write>),
    /// A read of all siblings.
    Read(Read),
}

/// A write and its acknowledgement.
#[derive(Clone, Debug, PartialEq)]
pub struct Write {
    /// What was written. [`Data::NULL`] for a delete.
    pub value: Value,
    /// True for a delete.
    pub tombstone: bool,
    /// Provenance of the context: the earlier operations of this key from whose answers it was
    /// made. Empty for a blind write.
    pub sources: Sources,
    /// The context as it was sent, where it is readable.
    pub context: Option<ReportedClock>,
    /// The clock or dot that the acknowledgement reported.
    pub version: Option<Version>,
}

/// A read's answer.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Read {
    /// The siblings in the order of the answer. Empty when the read did not complete `ok`.
    pub siblings: Siblings,
    /// The context that the answer carried for the whole key (dotted version vectors).
    pub context: Option<ReportedClock>,
    /// True for the reads made after all faults healed and the cluster settled.
    pub last: bool,
}

/// One returned sibling.
#[derive(Clone, Debug, PartialEq)]
pub struct Sibling {
    /// What was returned.
    pub value: Value,
    /// True when it is a tombstone.
    pub tombstone: bool,
    /// Its clock or dot, where the answer gives one.
    pub version: Option<Version>,
}

/// A value and, where the harness could attach one, the tag that tells equal values apart.
#[derive(Clone, Debug, PartialEq)]
pub struct Value {
    /// Unique over the history; identifies the write. Without tags, values must be unique per key.
    pub tag: Option<u64>,
    /// The value itself.
    pub data: Data,
}

impl Value {
    /// The text that a delete with this tag sends as its value, by which its tombstone is recognized.
    pub fn delete_marker(tag: u64) -> String {
        format!("deleted-{tag}")
    }

    /// The tag of the delete that has this marker.
    pub fn tag_of_marker(marker: &str) -> Option<u64> {
        marker.strip_prefix("deleted-")?.parse().ok()
    }
}

/// What a store reported as the version of one value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Version {
    /// A vector clock.
    Clock(ReportedClock),
    /// A dot, and its version vector if that was reported.
    Dotted {
        /// The clock entry that created the event.
        actor: Name,
        /// The event's number, 1 or more.
        counter: u64,
        /// The causal past of the dot; reads of the `dvv` dialect leave it out.
        past: Option<ReportedClock>,
    },
}

/// The name used for a number that has no name in the history.
pub static NAMELESS: Name = Name::constant("?");

/// The empty write that stands for a read's `Write`.
static NOT_A_WRITE: Write = Write {
    value: Value {
        tag: None,
        data: Data::NULL,
    },
    tombstone: false,
    sources: Sources::NONE,
    context: None,
    version: None,
};

/// The empty answer that stands for a write's `Read`.
static NOT_A_READ: Read = Read {
    siblings: Siblings::NONE,
    context: None,
    last: false,
};

impl Operation {
    /// True for writes and deletes.
    pub const fn is_write(&self) -> bool {
        matches!(self.action, Action::Write(_))
    }

    /// The answer of a read; an empty one for a write.
    pub(crate) const fn read(&self) -> &Read {
        match &self.action {
            Action::Read(read) => read,
            Action::Write(_) => &NOT_A_READ,
        }
    }

    /// What was written; nothing for a read.
    pub(crate) const fn write(&self) -> &Write {
        match &self.action {
            Action::Write(write) => write,
            Action::Read(_) => &NOT_A_WRITE,
        }
    }
}
