//! The functions of each model.

use crate::contract::Model;

/// A function of a model: its name, its parameters, and what it does.
pub(crate) type Signature = (&'static str, &'static str, &'static str);

const CLOCK: &[Signature] = &[
    ("new", "", "returns an empty clock"),
    (
        "increment",
        "clock, actor",
        "returns the clock with one more event of the actor",
    ),
    ("merge", "a, b", "returns the clock with the events of both"),
    (
        "compare",
        "a, b",
        "returns \"before\", \"after\", \"equal\" or \"concurrent\"",
    ),
    (
        "from_counters",
        "counters",
        "returns the clock of a map from actors to counters",
    ),
    ("save", "clock", "returns the serialized clock"),
    ("load", "saved", "returns the clock that was saved"),
    (
        "descends",
        "a, b",
        "returns whether a has all events of b; it may replace compare",
    ),
    ("equal", "a, b", "returns whether the clocks are equal"),
    ("hash_of", "clock", "returns the clock's hash"),
];

const PROCESS_CLOCK: &[Signature] = &[
    (
        "new",
        "node",
        "returns the clock of a node with a name such as \"n1\"",
    ),
    (
        "tick",
        "clock",
        "changes the clock by a local event, and returns the event's stamp",
    ),
    (
        "compare",
        "a, b",
        "returns \"before\", \"after\", \"equal\" or \"concurrent\" for two stamps; or a signed number, if detects_concurrency is false",
    ),
    (
        "receive",
        "clock, stamp",
        "changes the clock by the receipt of a stamp, and returns that event's stamp, unless receive_ticks is false",
    ),
    (
        "set_time",
        "clock, ms",
        "sets the wall clock that this clock reads",
    ),
    (
        "physical",
        "stamp",
        "returns the stamp's wall time in milliseconds",
    ),
    (
        "advance",
        "clock, events",
        "adds a large number to the clock's own counter, as so many ticks would",
    ),
    ("save", "clock", "returns the serialized clock"),
    ("load", "node, saved", "returns the clock that was saved"),
];

const SIBLINGS: &[Signature] = &[
    (
        "write",
        "replica, key, value, context",
        "changes the replica; a blind write has a null context",
    ),
    (
        "read",
        "replica, key",
        "returns the list of the key's values, as in [\"v1\", \"v2\"]",
    ),
    (
        "state",
        "replica, key",
        "returns what is replicated of the key",
    ),
    (
        "merge",
        "replica, key, state",
        "changes the replica by another one's state",
    ),
    (
        "context",
        "replica, key",
        "returns what a client passes to a later write",
    ),
    (
        "delete",
        "replica, key, context",
        "supersedes values as a write does",
    ),
    (
        "reconcile",
        "replica, key, value, contexts",
        "writes a value that supersedes what a list of contexts covers",
    ),
    (
        "clock_of",
        "replica, key, value",
        "returns the clock of the sibling with this value",
    ),
    (
        "compare",
        "a, b",
        "returns \"before\", \"after\", \"equal\" or \"concurrent\" for two such clocks",
    ),
];

const COUNTER: &[Signature] = &[
    (
        "increment",
        "replica, amount",
        "adds to the counter, and returns the update",
    ),
    ("read", "replica", "returns a number"),
    (
        "decrement",
        "replica, amount",
        "subtracts from the counter, and returns the update",
    ),
];

const SET: &[Signature] = &[
    (
        "add",
        "replica, element",
        "adds a string, and returns the update",
    ),
    (
        "read",
        "replica",
        "returns the list of elements, as in [\"k1\"]",
    ),
    (
        "remove",
        "replica, element",
        "removes it, and returns the update",
    ),
];

const MAP: &[Signature] = &[
    (
        "put",
        "replica, key, value",
        "sets a key, and returns the update",
    ),
    (
        "read",
        "replica",
        "returns a map from keys to values, as in {\"k1\": \"v1\"}",
    ),
    (
        "remove",
        "replica, key",
        "removes a key, and returns the update",
    ),
];

const LIST: &[Signature] = &[
    (
        "read",
        "replica",
        "returns the value as plain data that JSON can hold",
    ),
    (
        "insert",
        "replica, n, value",
        "inserts at n modulo (length + 1), and returns the update",
    ),
    (
        "remove",
        "replica, n",
        "removes the item at n modulo length, if any, and returns the update",
    ),
];

const TEXT: &[Signature] = &[
    ("read", "replica", "returns the text as a string"),
    (
        "splice",
        "replica, at, count, text",
        "replaces count units from a position by a text, and returns the update; either may be empty",
    ),
];

const REPLICATION: &[Signature] = &[
    ("state", "replica", "returns all that is replicated"),
    (
        "merge",
        "replica, state",
        "changes the replica by another one's state or diff",
    ),
    (
        "apply",
        "replica, update",
        "changes the replica by what an operation has returned",
    ),
    (
        "diff",
        "replica, other",
        "returns what the other replica lacks",
    ),
    (
        "transaction",
        "replica, body",
        "calls body(), which makes several operations, and returns them as one update",
    ),
    (
        "version",
        "replica",
        "returns what names the replica's present version",
    ),
    (
        "read_at",
        "replica, version",
        "returns what read has returned at that version",
    ),
    (
        "set_time",
        "replica, ms",
        "sets the wall clock that this replica reads",
    ),
];

const REPLICA: &[Signature] = &[
    (
        "new",
        "node",
        "returns an empty replica for a name such as \"n1\"",
    ),
    ("save", "replica", "returns the serialized replica"),
    ("load", "node, saved", "returns the replica that was saved"),
];

impl Model {
    /// Its functions, of which the first so many are required.
    pub(crate) fn signatures(self) -> (Vec<Signature>, usize) {
        let (own, required) = match self {
            Self::Clock => return (CLOCK.to_vec(), 4),
            Self::ProcessClock => return (PROCESS_CLOCK.to_vec(), 3),
            Self::Siblings => return ([&REPLICA[..1], SIBLINGS, &REPLICA[1..]].concat(), 3),
            Self::Counter => (COUNTER, 3),
            Self::Set => (SET, 3),
            Self::Map => (MAP, 3),
            Self::List => (LIST, 3),
            Self::Text => (TEXT, 3),
            Self::Opaque => (&LIST[..1], 2),
        };
        (
            [&REPLICA[..1], own, REPLICATION, &REPLICA[1..]].concat(),
            required,
        )
    }

    /// Describes a right function of this name.
    pub(crate) fn describe(self, function: &str) -> String {
        match self
            .signatures()
            .0
            .into_iter()
            .find(|(name, ..)| *name == function)
        {
            Some((name, parameters, what)) => format!("{name}({parameters}) {what}"),
            None if function == "copy" => "copy(value) returns a deep copy of a clock, stamp, context, state or update; add it to the adapter if the language's own does not suit".to_owned(),
            None => {
                format!("{function}(replica, n, value) changes the replica, and returns the update")
            }
        }
    }
}
