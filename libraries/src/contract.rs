//! What an adapter declares: its model, its functions, and what its library promises.

use std::{fmt, str::FromStr, time::Duration};

use serde::{Deserialize, Serialize, de::IntoDeserializer};

/// The most replicas, or actors of a clock, in a script.
pub(crate) const MAX_REPLICAS: usize = 64;

/// The most keys, or elements of a set, in a script.
pub(crate) const MAX_KEYS: usize = 4;

/// The function with which a built-in host prints a value as its library does.
pub(crate) const SHOW: &str = "__show__";

/// The function with which a host seeds its language's global generator.
pub(crate) const SEED: &str = "__seed__";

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
    /// A list of strings, which may be read as one.
    List,
    /// Any replicated type, with operations of its own.
    #[default]
    Opaque,
    /// A vector, Lamport or hybrid clock that belongs to one node.
    ProcessClock,
    /// A text that is edited in ranges.
    Text,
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

/// The values that are written. Each kind includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Values {
    /// A new plain string for each write.
    Distinct,
    /// Also non-ASCII strings; for maps also equal ones, and for siblings equal and empty ones.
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

/// What the positions in a text count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Unit {
    /// Unicode code points, as in Python.
    #[serde(rename = "code-points")]
    CodePoints,
    /// UTF-16 code units, as in JavaScript and Java.
    #[serde(rename = "utf-16")]
    Utf16,
    /// Bytes of UTF-8, as in Rust and Go.
    #[serde(rename = "utf-8")]
    Utf8,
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
    /// The names of further functions that change a replica of a list, a text or an opaque type.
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
    /// The policy of a set or map. Without one, either side of a conflict may win.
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
    /// The largest counter of a clock, or the largest sum of a counter's increments or decrements.
    pub max_counter: u64,
    /// The width of the signed integer in which a counter's value wraps around, if it is meant to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wrap_bits: Option<u32>,
    /// Whether clocks, stamps and contexts are passed without a copy; by default they are.
    pub aliasing: Option<bool>,
    /// The values that are written; by default any strings.
    pub values: Option<Values>,
    /// The names of nodes and actors.
    pub names: Names,
    /// The number of entries above which a clock may be pruned.
    pub max_entries: Option<usize>,
    /// Whether the stamps of a process clock tell concurrent events from ordered ones.
    pub detects_concurrency: bool,
    /// Whether a receipt is an event of a process clock, with a stamp.
    pub receive_ticks: bool,
    /// The difference between wall clocks from which a process clock may refuse a stamp.
    pub max_drift_ms: Option<u64>,
    /// The unit to which a process clock rounds its wall time.
    pub resolution_ms: u64,
    /// Whether an operation acts on its own replica as on a plain list, text, set or map. By default it does, but a set or
    /// map with `set_time` may ignore one whose time is no later than all that its replica has seen.
    pub local_effect: Option<bool>,
    /// Whether a replica may make updates of its own when it receives something.
    pub writes_on_receive: bool,
    /// Whether it may do so only once one of the adapter's own operations has been made.
    pub writes_after_operations: bool,
    /// What the positions in a text count.
    pub unit: Option<Unit>,
    /// Whether a stamp of a process clock compares as equal to itself, and not as concurrent.
    pub detects_equality: bool,
    /// By how much the wall time of a stamp may differ from the one that was set, as after a conversion to fixed point.
    pub time_error_ms: u32,
    /// Whether an increment may add more than 1 to a counter of a clock.
    pub counters_leap: bool,
    /// The step by which wall clocks move, which may be less than a millisecond. An adapter calls it `time_resolution_ms`.
    #[serde(rename = "time_resolution_ms", with = "crate::milliseconds")]
    pub time_resolution: Option<Duration>,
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

    /// Whether its value is a function of the updates that a replica has received.
    pub(crate) const fn is_replicated(self) -> bool {
        !self.is_clock() && !matches!(self, Self::Siblings)
    }

    /// Whether it is a list or a text.
    pub(crate) const fn is_sequence(self) -> bool {
        matches!(self, Self::List | Self::Text)
    }

    /// The limit of a library that declares none. That of a counter is the largest safe integer of JavaScript.
    pub(crate) const fn default_max_counter(self) -> u64 {
        match self {
            Self::Counter => (1 << 53) - 1,
            _ => (1 << 31) - 1,
        }
    }

    /// Whether it is a set or a map.
    pub(crate) const fn has_entries(self) -> bool {
        matches!(self, Self::Set | Self::Map)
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
            max_counter: model.default_max_counter(),
            wrap_bits: None,
            aliasing: None,
            values: None,
            names: Names::Numbered,
            max_entries: None,
            detects_concurrency: true,
            receive_ticks: true,
            max_drift_ms: None,
            resolution_ms: 1,
            local_effect: None,
            writes_on_receive: false,
            writes_after_operations: false,
            unit: None,
            detects_equality: true,
            time_error_ms: 0,
            counters_leap: false,
            time_resolution: None,
        }
    }

    /// Whether the adapter has a function.
    pub(crate) fn has(&self, function: &str) -> bool {
        self.functions.iter().any(|name| name == function)
    }

    /// Whether a function is one of the adapter's own operations.
    pub(crate) fn is_operation(&self, function: &str) -> bool {
        self.operations.iter().any(|name| name == function)
    }

    /// Whether the adapter has a function with the meaning that its model gives to that name.
    pub(crate) fn offers(&self, function: &str) -> bool {
        self.has(function)
            && !self.is_operation(function)
            && self
                .model
                .signatures()
                .0
                .iter()
                .any(|(name, ..)| *name == function)
    }

    /// Whether `close` is called on the replicas of each script.
    #[cfg(feature = "hosts")]
    pub(crate) fn closes_replicas(&self) -> bool {
        self.model != Model::Clock && self.has("close") && !self.is_operation("close")
    }

    /// Whether an operation must act on its own replica as on a plain collection.
    pub(crate) fn has_local_effect(&self) -> bool {
        self.local_effect.unwrap_or(true) && (self.model.is_sequence() || self.model.has_entries())
    }

    /// Whether it is a replicated type whose wall clocks scripts can set.
    pub(crate) fn has_replica_clocks(&self) -> bool {
        self.model.is_replicated() && self.offers("set_time")
    }

    /// Whether it is a set or a map that may rightly ignore an operation with an old time.
    pub(crate) fn may_order_by_time(&self) -> bool {
        self.local_effect.is_none() && self.model.has_entries() && self.has_replica_clocks()
    }

    /// Whether a receiver may ever make updates of its own.
    pub(crate) const fn has_writing_receivers(&self) -> bool {
        self.writes_on_receive || self.writes_after_operations
    }

    /// Whether clocks, stamps and contexts are passed without a copy.
    pub(crate) fn shares_objects(&self) -> bool {
        // A change shows as an object that no longer equals its copy.
        self.aliasing.unwrap_or(true)
            && self.detects_equality
            && (self.model.is_clock() || self.model == Model::Siblings)
    }

    /// The values that operations get.
    pub(crate) fn written_values(&self) -> Values {
        if self.model.is_clock() || self.model == Model::Counter {
            return Values::Distinct;
        }
        self.values.unwrap_or(Values::Strings)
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
            Model::Text => &["splice"],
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
            model if model.is_replicated() && self.writes_on_receive => {
                Some("exact values and lost updates (writes_on_receive)")
            }
            model if model.is_replicated() && self.writes_after_operations => Some(
                "elements, and what only an exchange of states repairs, after the adapter's own operations",
            ),
            Model::List | Model::Text => (!self.operations.is_empty())
                .then_some("elements after the adapter's own operations"),
            Model::Set | Model::Map if self.policy.is_none() => Some(if self.has_local_effect() {
                "the winner of a conflict (no policy)"
            } else {
                "exact values (no policy)"
            }),
            Model::Opaque => Some("exact values"),
            _ => None,
        };
        let functions = self.model.signatures().0.into_iter().map(|(name, ..)| name);
        // Either of these two gives the order.
        let is_missing = |name: &&str| !self.has(name) && !["descends", "compare"].contains(name);
        let effects = if self.may_order_by_time() {
            Some("operations at the same or an earlier time (unless local_effect = true)")
        } else {
            (self.local_effect == Some(false)).then_some("local effects")
        };
        values
            .into_iter()
            .chain(functions.filter(is_missing))
            .chain(effects)
            .chain(
                self.max_entries
                    .map(|_| "the exact order of clocks beyond max_entries"),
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
                return None;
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
        needed.extend(self.offers("read_at").then_some("version"));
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
                !self.detects_equality && self.model != Model::ProcessClock,
                "detects_equality is for the model process-clock; a clock can have descends instead of compare",
            ),
            (
                self.max_entries
                    .is_some_and(|max| max == 0 || self.model != Model::Clock),
                "max_entries is for the model clock, and at least 1",
            ),
            (
                self.values == Some(Values::Json) && self.model != Model::Siblings,
                "values = \"json\" is for the model siblings",
            ),
            (
                self.unit.is_none() && self.model == Model::Text,
                "a text needs the unit of its positions: unit = \"code-points\", \"utf-16\" or \"utf-8\"",
            ),
            (
                self.has_writing_receivers() && self.model.is_replicated() && !self.has("merge"),
                "a receiver that writes needs state or diff, and merge, which carry what it has written",
            ),
            (
                self.writes_after_operations && self.operations.is_empty(),
                "writes_after_operations needs operations; without them, use writes_on_receive",
            ),
            (
                self.mutators().is_empty(),
                "an opaque type needs operations, as in operations = [\"insert_node\"]",
            ),
            (
                !self.operations.is_empty()
                    && !matches!(self.model, Model::List | Model::Text | Model::Opaque),
                "operations are for the models list, text and opaque; remove them",
            ),
            (
                self.policy.is_some() && !matches!(self.model, Model::Set | Model::Map),
                "policy is for the models set and map; remove it",
            ),
            (
                self.wrap_bits
                    .is_some_and(|bits| self.model != Model::Counter || !(2..=64).contains(&bits)),
                "wrap_bits is for the model counter, and is from 2 to 64",
            ),
            (
                self.max_replicas == 0 || self.max_keys == 0,
                "max_replicas and max_keys are at least 1",
            ),
            (
                !(1..=86_400_000).contains(&self.resolution_ms),
                "resolution_ms is at least 1, and at most a day",
            ),
            (
                self.resolution().is_zero() || self.resolution() > Duration::from_hours(24),
                "time_resolution_ms is at least 0.000001, and at most a day",
            ),
            (
                self.time_resolution.is_some() && self.resolution_ms != 1,
                "time_resolution_ms replaces resolution_ms; remove one of them",
            ),
        ];
        errors
            .into_iter()
            .find(|(is_wrong, _)| *is_wrong)
            .map_or(Ok(()), |(_, what)| Err(what.to_owned()))
    }
}
