//! The traits by which Rust types become libraries under test.

use std::{cmp::Ordering, fmt::Debug, time::Duration};

use serde::Serialize;

use crate::contract::{Contract, Model};

/// A change of a replica. Which fields matter depends on the model.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Operation<'a> {
    /// `increment`, `decrement`, `add`, `put`, `insert`, `remove`, `splice`, or one of [`Contract::operations`].
    pub name: &'a str,
    /// The element of a set, or the key of a map.
    pub key: &'a str,
    /// The amount for a counter, or the position of a splice. Otherwise any number, to be taken modulo a length.
    pub n: usize,
    /// A value. Only the puts of a map may share one.
    pub value: &'a str,
    /// The length of what a splice replaces by its value, in [`Contract::unit`].
    pub count: usize,
}

/// A replicated counter, set, map, list, text or other type. Only the methods that its contract names are called.
#[allow(unused_variables, reason = "the names document the parameters")]
pub trait Crdt: Sized + 'static {
    /// What an operation sends to other replicas; `()` if only states are exchanged.
    type Update: Clone + 'static;
    /// A state or a diff; `()` if only updates are exchanged.
    type State: Clone + 'static;

    /// The model, the optional operations and methods, and the options.
    fn contract() -> Contract;
    /// An empty replica for a name such as `n1`.
    fn new(node: &str) -> Self;
    /// Changes the replica.
    fn update(&mut self, operation: Operation<'_>) -> Self::Update;
    /// The value: a number, a list of elements, a map, or any other data.
    fn read(&self) -> impl Serialize;
    /// Applies another replica's update.
    fn apply(&mut self, update: Self::Update) {
        unimplemented!("the contract names apply")
    }
    /// All that is replicated.
    fn state(&self) -> Self::State {
        unimplemented!("the contract names state")
    }
    /// What the other replica lacks.
    fn diff(&self, other: &Self) -> Self::State {
        unimplemented!("the contract names diff")
    }
    /// Makes several operations one update.
    fn transaction(&mut self, operations: &[Operation<'_>]) -> Self::Update {
        unimplemented!("the contract names transaction")
    }
    /// Names the present version.
    fn version(&mut self) -> Vec<u8> {
        unimplemented!("the contract names version")
    }
    /// What [`Crdt::read`] has returned at an earlier version.
    fn read_at(&mut self, version: &[u8]) -> serde_json::Value {
        unimplemented!("the contract names read_at")
    }
    /// Sets the wall clock that it reads, as the time since 1970.
    fn set_time(&mut self, time: Duration) {
        unimplemented!("the contract names set_time")
    }
    /// Merges a state or a diff.
    fn merge(&mut self, state: Self::State) {
        unimplemented!("the contract names merge")
    }
    /// Serializes the replica.
    fn save(&self) -> Vec<u8> {
        unimplemented!("the contract names save")
    }
    /// The replica that was saved.
    fn load(node: &str, saved: &[u8]) -> Self {
        unimplemented!("the contract names load")
    }
}

/// A store that keeps concurrent writes of a key. Only the methods that its contract names are called.
#[allow(unused_variables, reason = "the names document the parameters")]
pub trait SiblingStore: Sized + 'static {
    /// What is replicated of a key.
    type State: Clone + 'static;
    /// What a client passes to a later write; `()` if a write supersedes all that its replica holds.
    type Context: Clone + 'static;

    /// The optional methods and the options. By default there are no contexts, deletes or saves.
    fn contract() -> Contract {
        Contract::new(Model::Siblings, &["state", "merge"])
    }
    /// An empty replica for a name such as `n1`.
    fn new(node: &str) -> Self;
    /// Writes a value, or deletes if there is none. The client's name is empty without [`Contract::client_names`].
    fn write(
        &mut self,
        key: &str,
        value: Option<&str>,
        context: Option<Self::Context>,
        client: &str,
    );
    /// The values of a key.
    fn read(&self, key: &str) -> Vec<String>;
    /// What is replicated of a key.
    fn state(&self, key: &str) -> Self::State;
    /// Merges another replica's state.
    fn merge(&mut self, key: &str, state: Self::State);
    /// The context of a key's values.
    fn context(&self, key: &str) -> Self::Context {
        unimplemented!("the contract names context")
    }
    /// Writes a value that supersedes what several contexts cover.
    fn reconcile(&mut self, key: &str, value: &str, contexts: Vec<Self::Context>, client: &str) {
        unimplemented!("the contract names reconcile")
    }
    /// The clock of the sibling with this value.
    fn clock_of(&self, key: &str, value: &str) -> Self::Context {
        unimplemented!("the contract names clock_of")
    }
    /// `Less` if the first such clock is before the second, and `None` if they are concurrent.
    fn compare(a: &Self::Context, b: &Self::Context) -> Option<Ordering> {
        unimplemented!("the contract names compare")
    }
    /// Serializes the replica.
    fn save(&self) -> Vec<u8> {
        unimplemented!("the contract names save")
    }
    /// The replica that was saved.
    fn load(node: &str, saved: &[u8]) -> Self {
        unimplemented!("the contract names load")
    }
}

/// A vector, Lamport or hybrid clock that belongs to one node. Only the methods that its contract names are called.
#[allow(unused_variables, reason = "the names document the parameters")]
pub trait ProcessClock: Sized + 'static {
    /// The time of an event.
    type Stamp: Clone + Debug + 'static;

    /// Whether it has [`ProcessClock::receive`]. If not, it is a source of ordered ids, whose stamps must be unique.
    const RECEIVES: bool = true;

    /// The optional methods and the options. By default stamps detect concurrency, and there is no wall clock.
    fn contract() -> Contract {
        Contract::new(Model::ProcessClock, &[])
    }
    /// The clock of a node with a name such as `n1`.
    fn new(node: &str) -> Self;
    /// Adds a local event, and returns its stamp.
    fn tick(&mut self) -> Self::Stamp;
    /// Adds the receipt of a stamp, and returns that event's own. Without [`Contract::receive_ticks`] the result is ignored.
    fn receive(&mut self, stamp: &Self::Stamp) -> Self::Stamp {
        unimplemented!("implement receive, or set RECEIVES to false")
    }
    /// `Less` if the first stamp is before the second, and `None` if they are concurrent.
    fn compare(a: &Self::Stamp, b: &Self::Stamp) -> Option<Ordering>;
    /// Sets the wall clock that it reads.
    fn set_time(&mut self, milliseconds: u64) {
        unimplemented!("the contract names set_time")
    }
    /// Replaces [`ProcessClock::set_time`] if [`Contract::time_resolution`] is less than a millisecond.
    fn set_exact_time(&mut self, time: Duration) {
        self.set_time(time.as_millis().try_into().unwrap_or(u64::MAX));
    }
    /// Replaces [`ProcessClock::physical`] in the same way.
    fn exact_physical(stamp: &Self::Stamp) -> Duration {
        Duration::from_millis(Self::physical(stamp))
    }
    /// Adds a large number to its own counter, as so many ticks would.
    fn advance(&mut self, events: u64) {
        unimplemented!("the contract names advance")
    }
    /// The wall time of a stamp in milliseconds.
    fn physical(stamp: &Self::Stamp) -> u64 {
        unimplemented!("the contract names physical")
    }
    /// Serializes the clock.
    fn save(&self) -> Vec<u8> {
        unimplemented!("the contract names save")
    }
    /// The clock that was saved.
    fn load(node: &str, saved: &[u8]) -> Self {
        unimplemented!("the contract names load")
    }
}
