//! Histories of collections, as data.

use serde_json::Value as Json;
use strum::{IntoStaticStr, VariantArray};

use crate::{
    claim::Claim,
    history::{self, Actions, Content, Data},
    invariant::Invariant,
    names::{named, variants},
};

/// An object.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr, VariantArray,
)]
#[strum(serialize_all = "kebab-case")]
pub enum Model {
    /// Sends back what it gets.
    #[default]
    Echo,
    /// Gives out ids.
    UniqueIds,
    /// Spreads messages to all nodes.
    Broadcast,
    /// A set that only grows.
    GSet,
    /// A sum that only grows.
    GCounter,
    /// A sum that may shrink.
    PnCounter,
    /// Logs of messages, one for each key.
    Kafka,
    /// Keys and their values, several of which one request can read and write.
    Transactions,
    /// What is put in is taken out again.
    Queue,
}

impl Model {
    /// Every object.
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();

    /// The name in files, on the command line and in reports.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Whether it collects distinct elements, all of which a read returns.
    pub const fn is_set(self) -> bool {
        matches!(self, Self::Broadcast | Self::GSet)
    }

    /// Whether it has a log for each key, although a history has them all as one object.
    pub const fn has_logs(self) -> bool {
        matches!(self, Self::Kafka)
    }

    /// The claims that it can be checked against, the weakest first.
    pub const fn claims(self) -> &'static [Claim] {
        match self {
            Self::Transactions => &[Claim::Linearizable],
            Self::UniqueIds => &[Claim::Eventual, Claim::Quorum, Claim::Linearizable],
            _ => &[Claim::Eventual, Claim::Quorum],
        }
    }

    /// The invariants that its histories are tested for.
    pub const fn invariants(self) -> &'static [Invariant] {
        use Invariant::{
            CommittedOffsets, CompletePolls, ExactSum, Linearizability, MonotonicWrites,
            NoLostUpdate, NoRepeatedElement, NoThinAir, RegularReads, ReplicaMonotonicity,
            StableOffsets, StrictSerializability, UniqueIds,
        };
        match self {
            Self::Echo => &[NoThinAir],
            Self::UniqueIds => &[UniqueIds, Linearizability],
            Self::Broadcast | Self::GSet => &[
                NoThinAir,
                NoLostUpdate,
                RegularReads,
                ReplicaMonotonicity,
                NoRepeatedElement,
            ],
            Self::GCounter | Self::PnCounter => {
                &[NoThinAir, RegularReads, ReplicaMonotonicity, ExactSum]
            }
            Self::Kafka => &[
                NoThinAir,
                NoLostUpdate,
                RegularReads,
                MonotonicWrites,
                NoRepeatedElement,
                StableOffsets,
                CompletePolls,
                CommittedOffsets,
            ],
            Self::Transactions => &[NoThinAir, StrictSerializability],
            Self::Queue => &[NoThinAir, NoLostUpdate, NoRepeatedElement],
        }
    }

    /// The requests that it knows.
    pub const fn calls(self) -> &'static [Call] {
        match self {
            Self::Echo => &[Call::Echo],
            Self::UniqueIds => &[Call::Generate],
            Self::Broadcast => &[Call::Broadcast, Call::Read],
            Self::GSet | Self::GCounter | Self::PnCounter => &[Call::Add, Call::Read],
            Self::Kafka => &[
                Call::Send,
                Call::Poll,
                Call::CommitOffsets,
                Call::ListCommittedOffsets,
            ],
            Self::Transactions => &[Call::TxnExecute, Call::TxnRead],
            Self::Queue => &[Call::Enqueue, Call::Dequeue],
        }
    }
}

/// A request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum Call {
    /// Send something back.
    Echo,
    /// Give out an id.
    Generate,
    /// Spread a message.
    Broadcast,
    /// Add an element or a number.
    Add,
    /// Show everything.
    Read,
    /// Append a message to a log.
    Send,
    /// Show logs from some offsets on.
    Poll,
    /// Remember how far logs were processed.
    CommitOffsets,
    /// Show how far logs were processed.
    ListCommittedOffsets,
    /// Read and write several keys at once.
    TxnExecute,
    /// Read several keys at once.
    TxnRead,
    /// Put an element into a queue.
    Enqueue,
    /// Take an element out of a queue.
    Dequeue,
}

impl Call {
    /// Every request.
    pub const ALL: [Self; Self::VARIANTS.len()] = variants();

    /// The name in files.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// The type of the request in messages.
    pub fn message(self) -> &'static str {
        match self {
            Self::TxnRead => Self::TxnExecute.name(),
            other => other.name(),
        }
    }

    /// False for requests that only show something.
    pub const fn is_write(self) -> bool {
        !matches!(
            self,
            Self::Read | Self::Poll | Self::ListCommittedOffsets | Self::TxnRead
        )
    }
}

named!(Model, "object");
named!(Call, "request");

/// A request and its answer.
#[derive(Clone, Debug, PartialEq)]
pub struct Action {
    /// What was requested.
    pub call: Call,
    /// The argument; null if there is none.
    pub request: Data,
    /// The content of the answer; null if there is none, or no answer.
    pub response: Data,
    /// True for the requests made after all faults had healed and the cluster had settled.
    pub last: bool,
}

/// What a history says of its operations as a whole.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tables {
    /// The object.
    pub model: Model,
}

impl Actions for Action {
    type Tables = Tables;

    fn is_write(&self) -> bool {
        self.call.is_write()
    }
}

/// A history of a collection.
pub type CollectionHistory = history::History<Action>;

impl Model {
    /// Whether a history may have several such objects, each with a key. The keys of logs and transactions belong to the
    /// requests.
    pub const fn is_keyed(self) -> bool {
        matches!(
            self,
            Self::Broadcast | Self::GSet | Self::GCounter | Self::PnCounter | Self::Queue
        )
    }
}

/// Whether a history has several objects, each with a key.
pub(crate) fn is_keyed(history: &CollectionHistory) -> bool {
    history.tables.model.is_keyed() && history.keys.len() > 1
}

/// One operation.
pub type CollectionOperation = history::Operation<Action>;

/// A whole number.
pub(super) fn whole(data: &Data) -> Option<i64> {
    match data.content() {
        Content::Whole(_) => data.to_json().as_i64(),
        #[expect(clippy::cast_possible_truncation, reason = "it is whole, and in range")]
        Content::Fraction(number) if number.fract() == 0.0 && number.abs() < 9e15 => {
            Some(number as i64)
        }
        _ => None,
    }
}

/// Some languages write an empty list as null.
pub(super) fn is_list(data: &Data) -> bool {
    data.is_null() || matches!(data.content(), Content::Other(Json::Array(_)))
}

/// The items of a list.
pub(crate) fn items(data: &Data) -> &[Json] {
    match data.content() {
        Content::Other(Json::Array(items)) => items,
        _ => &[],
    }
}

/// A field of an object.
pub(crate) fn field<'d>(data: &'d Data, name: &str) -> Option<&'d Json> {
    match data.content() {
        Content::Other(Json::Object(object)) => object.get(name),
        _ => None,
    }
}

/// The fields of an object.
pub(super) fn fields(data: &Data) -> impl Iterator<Item = (&str, &Json)> {
    let object = match data.content() {
        Content::Other(Json::Object(object)) => Some(object),
        _ => None,
    };
    let fields = object.into_iter().flatten();
    fields.map(|(name, value)| (name.as_str(), value))
}
