//! What an adapter declares: its model, its functions, and what its library promises.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize, de::IntoDeserializer};

/// The most replicas, or actors of a clock, in a script.
pub(crate) const MAX_REPLICAS: usize = 64;

/// The most keys, or elements of a set, in a script.
pub(crate) const MAX_KEYS: usize = 4;

/// The kind of data type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Model {
    /// A vector clock.
    Clock,
    /// A store that keeps concurrent writes of a key.
    Siblings,
    /// A counter.
    Counter,
    /// A set of strings.
    Set,
    /// A map from strings to strings.
    Map,
    /// A list or a text.
    #[serde(alias = "text")]
    List,
    /// Any replicated type, with operations of its own.
    #[default]
    Opaque,
}

impl fmt::Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// The order in which a library accepts updates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Delivery {
    /// Only after all that their author had received.
    Causal,
    /// Any. An early update may be buffered, or include earlier ones.
    Any,
    /// Any, and replicas with the same updates agree even while earlier ones are missing.
    Independent,
}

/// The contexts that writes may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Contexts {
    /// None, or any earlier one of any replica.
    Any,
    /// None, or any earlier one of the same replica.
    Local,
    /// Only the current one of the same replica.
    Fresh,
}

/// What wins if an element or key is added and removed concurrently.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Policy {
    /// The addition.
    AddWins,
    /// The removal.
    RemoveWins,
}

/// What a library offers and promises. Each field is a variable of the same name in an adapter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
#[expect(
    clippy::struct_excessive_bools,
    reason = "they are independent options"
)]
pub struct Contract {
    /// The kind of data type.
    pub model: Model,
    /// The names of the functions that are implemented.
    pub functions: Vec<String>,
    /// The names of further functions that change a replica of a list or an opaque type.
    pub operations: Vec<String>,
    /// The order in which updates may be applied.
    pub delivery: Delivery,
    /// Whether an update may be applied twice.
    pub duplicates: bool,
    /// Whether states and diffs include updates that arrived early.
    pub exports_pending: bool,
    /// Whether a saved replica includes them.
    pub saves_pending: bool,
    /// Whether an absent element or key may be removed.
    pub removes_absent: bool,
    /// The policy of a set or map. Without one, its values are only compared between replicas.
    pub policy: Option<Policy>,
    /// The contexts that writes of siblings may have.
    pub contexts: Contexts,
    /// Whether a state of siblings holds all keys.
    pub whole_state: bool,
    /// Whether writes of siblings get their client's name.
    pub client_names: bool,
    /// Whether a clock may be built from counters that are zero.
    pub zero_counters: bool,
    /// The most replicas, or actors of a clock.
    pub max_replicas: usize,
    /// The most keys, or elements of a set.
    pub max_keys: usize,
    /// The largest counter of a clock.
    pub max_counter: u64,
}

impl Default for Contract {
    fn default() -> Self {
        Self::new(Model::default(), &[])
    }
}

/// A function of a model: its name, its parameters, and what it does.
type Signature = (&'static str, &'static str, &'static str);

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

impl FromStr for Model {
    type Err = serde::de::value::Error;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        Self::deserialize(name.into_deserializer())
    }
}

impl Model {
    /// Its functions, of which the first so many are required.
    pub(crate) fn signatures(self) -> (Vec<Signature>, usize) {
        let (own, required) = match self {
            Self::Clock => return (CLOCK.to_vec(), 4),
            Self::Siblings => return ([&REPLICA[..1], SIBLINGS, &REPLICA[1..]].concat(), 3),
            Self::Counter => (COUNTER, 3),
            Self::Set => (SET, 3),
            Self::Map => (MAP, 3),
            Self::List => (LIST, 3),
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
            None if function == "copy" => "copy(value) returns a deep copy".to_owned(),
            None => {
                format!("{function}(replica, n, value) changes the replica, and returns the update")
            }
        }
    }
}

impl Contract {
    /// The default contract of a library with these functions besides those that its model requires.
    pub fn new(model: Model, optional: &[&str]) -> Self {
        let (signatures, required) = model.signatures();
        let required = signatures[..required].iter().map(|(name, ..)| name);
        Self {
            model,
            functions: required.chain(optional).map(ToString::to_string).collect(),
            operations: Vec::new(),
            delivery: Delivery::Any,
            duplicates: true,
            exports_pending: false,
            saves_pending: false,
            removes_absent: true,
            policy: None,
            contexts: Contexts::Any,
            whole_state: false,
            client_names: false,
            zero_counters: true,
            max_replicas: MAX_REPLICAS,
            max_keys: MAX_KEYS,
            max_counter: (1 << 31) - 1,
        }
    }

    pub(crate) fn has(&self, function: &str) -> bool {
        self.functions.iter().any(|name| name == function)
    }

    /// The functions that change a replica, the model's main one first.
    pub(crate) fn mutators(&self) -> Vec<&str> {
        let own: &[&str] = match self.model {
            Model::Clock => &["increment"],
            Model::Siblings => &["write", "delete"],
            Model::Counter => &["increment", "decrement"],
            Model::Set => &["add", "remove"],
            Model::Map => &["put", "remove"],
            Model::List => &["insert", "remove"],
            Model::Opaque => &[],
        };
        let all = own
            .iter()
            .copied()
            .chain(self.operations.iter().map(String::as_str));
        all.filter(|name| self.has(name)).collect()
    }

    /// What a valid result says nothing about, since the adapter leaves it out.
    pub fn not_checked(&self) -> Vec<&'static str> {
        let functions = self.model.signatures().0.into_iter().map(|(name, ..)| name);
        let values = match self.model {
            Model::Set | Model::Map if self.policy.is_none() => Some("exact values (no policy)"),
            Model::List | Model::Opaque => Some("exact values"),
            _ => None,
        };
        values
            .into_iter()
            .chain(functions.filter(|name| !self.has(name)))
            .collect()
    }

    /// Checks that no function is missing and no option is out of place.
    pub(crate) fn validate(&self) -> Result<(), String> {
        let (signatures, required) = self.model.signatures();
        let mut needed: Vec<&str> = signatures[..required]
            .iter()
            .map(|(name, ..)| *name)
            .collect();
        needed.extend(self.operations.iter().map(String::as_str));
        if self.has("save") || self.has("load") {
            needed.extend(["save", "load"]);
        }
        let has_states = match self.model {
            Model::Clock => false,
            Model::Siblings => self.max_replicas > 1,
            _ => {
                self.has("state") || !self.has("diff") && (self.has("merge") || !self.has("apply"))
            }
        };
        needed.extend(has_states.then_some("state"));
        needed.extend((has_states || self.has("diff")).then_some("merge"));
        if let Some(missing) = needed.into_iter().find(|name| !self.has(name)) {
            return Err(format!(
                "the function {missing} is missing: {}",
                self.model.describe(missing)
            ));
        }
        let errors = [
            (
                self.mutators().is_empty(),
                "an opaque type needs operations, as in operations = [\"insert_node\"]",
            ),
            (
                !self.operations.is_empty() && !matches!(self.model, Model::List | Model::Opaque),
                "operations are for the models list and opaque; remove them",
            ),
            (
                self.policy.is_some() && !matches!(self.model, Model::Set | Model::Map),
                "policy is for the models set and map; remove it",
            ),
            (
                self.max_replicas == 0 || self.max_keys == 0,
                "max_replicas and max_keys are at least 1",
            ),
        ];
        errors
            .into_iter()
            .find(|(is_wrong, _)| *is_wrong)
            .map_or(Ok(()), |(_, what)| Err(what.to_owned()))
    }

    /// The contracts that promise one thing less, the mildest first, each with its option and that option's value.
    pub(crate) fn relaxations(&self) -> Vec<(&'static str, Self)> {
        type Relax = fn(&mut Contract);
        let all: [(&str, Relax); 12] = [
            ("zero_counters = false", |it| it.zero_counters = false),
            ("saves_pending = false", |it| it.saves_pending = false),
            ("exports_pending = false", |it| it.exports_pending = false),
            ("removes_absent = false", |it| it.removes_absent = false),
            ("duplicates = false", |it| it.duplicates = false),
            ("delivery = \"any\"", |it| it.delivery = Delivery::Any),
            ("delivery = \"causal\"", |it| it.delivery = Delivery::Causal),
            ("delivery = \"causal\" and duplicates = false", |it| {
                (it.delivery, it.duplicates) = (Delivery::Causal, false);
            }),
            ("contexts = \"local\"", |it| it.contexts = Contexts::Local),
            ("contexts = \"fresh\"", |it| it.contexts = Contexts::Fresh),
            ("whole_state = true", |it| {
                it.whole_state = it.model == Model::Siblings;
            }),
            ("policy = null", |it| it.policy = None),
        ];
        let relaxed = all.into_iter().map(|(option, relax)| {
            let mut contract = self.clone();
            relax(&mut contract);
            (option, contract)
        });
        relaxed.filter(|(_, contract)| contract != self).collect()
    }
}
