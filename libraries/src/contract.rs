//! What an adapter declares: its model, its functions, and what its library promises.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize, de::IntoDeserializer};

/// The most replicas, or actors of a clock, in a script.
pub(crate) const MAX_REPLICAS: usize = 64;

/// The most keys, or elements of a set, in a script.
pub(crate) const MAX_KEYS: usize = 4;

/// The options that only adapters of edition 2 have. An older one may use these names for something else.
#[cfg(feature = "hosts")]
pub(crate) const OPTIONS_OF_EDITION_2: [&str; 8] = [
    "aliasing",
    "values",
    "names",
    "max_entries",
    "detects_concurrency",
    "receive_ticks",
    "max_drift_ms",
    "resolution_ms",
];

/// The function with which a built-in host prints a value as its library does.
pub(crate) const SHOW: &str = "__show__";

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
    /// A vector, Lamport or hybrid clock that belongs to one node.
    ProcessClock,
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

/// The values that are written to a store with siblings. Each kind includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Values {
    /// A new plain string for each write.
    Distinct,
    /// Also equal, empty and non-ASCII strings.
    Strings,
    /// Also numbers, booleans, lists and objects.
    Json,
}

/// The names of nodes and actors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Names {
    /// `n1` to `n64`.
    Numbered,
    /// Addresses, UUIDs, and names that are prefixes of each other.
    Any,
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
    /// 1 or 2. Edition 2 turns on the checks that could accuse an older adapter wrongly.
    pub edition: u32,
    /// Whether clocks, stamps and contexts are passed without a copy; by default from edition 2 on.
    pub aliasing: Option<bool>,
    /// The values of siblings; by default distinct ones, and any strings from edition 2 on.
    pub values: Option<Values>,
    /// The names of nodes and actors.
    pub names: Names,
    /// The number of entries above which a clock may be pruned.
    pub max_entries: Option<usize>,
    /// Whether the stamps of a process clock tell concurrent events from ordered ones.
    pub detects_concurrency: bool,
    /// Whether a receipt is an event of a process clock, with a stamp.
    pub receive_ticks: bool,
    /// The greatest difference between wall clocks that a process clock accepts.
    pub max_drift_ms: Option<u64>,
    /// The unit to which a process clock rounds its wall time.
    pub resolution_ms: u64,
}

impl Default for Contract {
    fn default() -> Self {
        Self::new(Model::default(), &[])
    }
}

impl FromStr for Model {
    type Err = serde::de::value::Error;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        Self::deserialize(name.into_deserializer())
    }
}

impl Model {
    /// Whether it is one of the two models of clocks.
    pub(crate) const fn is_clock(self) -> bool {
        matches!(self, Self::Clock | Self::ProcessClock)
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
            // No older adapter has this model.
            edition: if model == Model::ProcessClock { 2 } else { 1 },
            aliasing: None,
            values: None,
            names: Names::Numbered,
            max_entries: None,
            detects_concurrency: true,
            receive_ticks: true,
            max_drift_ms: None,
            resolution_ms: 1,
        }
    }

    /// Whether the adapter has a function, and may get calls of it.
    pub(crate) fn has(&self, function: &str) -> bool {
        let defines = |function| self.functions.iter().any(|name| name == function);
        defines(function)
            && (self.edition >= 2
                || !self.model.needs_edition_2(function)
                || function == "descends" && !defines("compare"))
    }

    /// Whether clocks, stamps and contexts are passed without a copy.
    pub(crate) fn shares_objects(&self) -> bool {
        self.aliasing.unwrap_or(self.edition >= 2)
            && (self.model.is_clock() || self.model == Model::Siblings)
    }

    /// The values that writes of siblings get.
    pub(crate) fn sibling_values(&self) -> Values {
        match self.values {
            _ if self.model != Model::Siblings => Values::Distinct,
            Some(values) => values,
            None if self.edition >= 2 => Values::Strings,
            None => Values::Distinct,
        }
    }

    /// The functions that change a replica, the model's main one first.
    pub(crate) fn mutators(&self) -> Vec<&str> {
        let own: &[&str] = match self.model {
            Model::Clock => &["increment"],
            Model::ProcessClock => &["tick", "set_time"],
            Model::Siblings => &["write", "delete", "reconcile"],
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
        let values = match self.model {
            Model::Set | Model::Map if self.policy.is_none() => Some("exact values (no policy)"),
            Model::List | Model::Opaque => Some("exact values"),
            _ => None,
        };
        let functions = self.model.signatures().0.into_iter().map(|(name, ..)| name);
        // Either of these two gives the order.
        let is_missing = |name: &&str| {
            !self.has(name)
                && !["descends", "compare"].contains(name)
                && (self.edition >= 2 || !self.model.needs_edition_2(name))
        };
        let of_edition = match self.model {
            _ if self.edition >= 2 => None,
            Model::Clock => Some("shared objects, equality and hashes (edition = 2)"),
            Model::Siblings => Some("shared contexts and unusual values (edition = 2)"),
            _ => None,
        };
        values
            .into_iter()
            .chain(functions.filter(is_missing))
            .chain(of_edition)
            .chain(
                self.max_entries
                    .map(|_| "the order of clocks beyond max_entries"),
            )
            .collect()
    }

    /// The adapter's functions that are never called although they resemble one that it lacks, a phrase each.
    pub fn unused(&self) -> Vec<String> {
        let known: Vec<_> = self
            .model
            .signatures()
            .0
            .into_iter()
            .map(|(name, ..)| name)
            .collect();
        let plain = |name: &str| name.to_lowercase().replace('_', "");
        let describe = |own: &String| {
            if known.contains(&own.as_str()) {
                return (!self.has(own)).then(|| format!("{own} (needs edition = 2)"));
            }
            let is_lacking = |name: &&&str| {
                !self.functions.iter().any(|other| other == **name) && **name != "compare"
            };
            let meant = known
                .iter()
                .filter(is_lacking)
                .find(|name| plain(own).contains(&plain(name)))?;
            // A capital letter marks a class.
            (own.starts_with(char::is_lowercase) && !self.operations.contains(own))
                .then(|| format!("{own} (is it {meant}?)"))
        };
        self.functions.iter().filter_map(describe).collect()
    }

    /// Checks that no function is missing and no option is out of place.
    pub(crate) fn validate(&self) -> Result<(), String> {
        let (signatures, required) = self.model.signatures();
        let mut needed: Vec<&str> = signatures[..required]
            .iter()
            .map(|(name, ..)| *name)
            .collect();
        needed.retain(|name| {
            *name != "compare" || self.model != Model::Clock || !self.has("descends")
        });
        if self.model == Model::Siblings {
            needed.extend(self.has("reconcile").then_some("context"));
            needed.extend(self.has("clock_of").then_some("compare"));
        }
        needed.extend(
            (self.model == Model::ProcessClock && self.has("physical")).then_some("set_time"),
        );
        needed.extend(self.operations.iter().map(String::as_str));
        if self.has("save") || self.has("load") {
            needed.extend(["save", "load"]);
        }
        let has_states = match self.model {
            Model::Clock | Model::ProcessClock => false,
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
                !(1..=2).contains(&self.edition),
                "this build knows the editions 1 and 2",
            ),
            (
                self.max_entries
                    .is_some_and(|max| max == 0 || self.model != Model::Clock),
                "max_entries is for the model clock, and at least 1",
            ),
            (
                self.values.is_some() && self.model != Model::Siblings,
                "values is for the model siblings; remove or rename it",
            ),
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
            (
                !(1..=86_400_000).contains(&self.resolution_ms),
                "resolution_ms is at least 1, and at most a day",
            ),
        ];
        errors
            .into_iter()
            .find(|(is_wrong, _)| *is_wrong)
            .map_or(Ok(()), |(_, what)| Err(what.to_owned()))
    }

    /// The same contract with the values that the options of edition 2 have for its model.
    fn in_effect(&self) -> Self {
        Self {
            aliasing: Some(self.shares_objects()),
            values: Some(self.sibling_values()),
            detects_concurrency: self.detects_concurrency || self.model != Model::ProcessClock,
            receive_ticks: self.receive_ticks || self.model != Model::ProcessClock,
            ..self.clone()
        }
    }

    /// The contracts that promise one thing less, the mildest first, each with its option and that option's value.
    pub(crate) fn relaxations(&self) -> Vec<(&'static str, Self)> {
        type Relax = fn(&mut Contract);
        let all: [(&str, Relax); 18] = [
            ("aliasing = false", |it| it.aliasing = Some(false)),
            ("values = \"strings\"", |it| {
                it.values = Some(it.sibling_values().min(Values::Strings));
            }),
            ("values = \"distinct\"", |it| {
                it.values = Some(Values::Distinct);
            }),
            ("names = \"numbered\"", |it| it.names = Names::Numbered),
            ("detects_concurrency = false", |it| {
                it.detects_concurrency = false;
            }),
            ("receive_ticks = false", |it| it.receive_ticks = false),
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
        relaxed
            .filter(|(_, contract)| contract.in_effect() != self.in_effect())
            .collect()
    }
}
