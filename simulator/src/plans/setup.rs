//! The part of a saved plan that says how its nodes and clients are set up.

use std::{fmt, marker::PhantomData, num::NonZeroU32};

use serde::{
    Deserialize, Deserializer, Serialize,
    de::{
        DeserializeSeed, IgnoredAny, IntoDeserializer, MapAccess, Visitor,
        value::MapAccessDeserializer,
    },
};

use super::{LocalhostPorts, LogPattern, Machine, NetworkKind, separate_faults::SeparateFault};
use crate::simulation::FaultName;

/// What a replay needs besides the [`Plan`](super::Plan).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Setup {
    /// How the messages between nodes travel.
    pub network: NetworkKind,
    /// In namespaces, the ports on localhost that lead to one node.
    #[serde(skip_serializing_if = "LocalhostPorts::is_empty")]
    pub localhost_ports: LocalhostPorts,
    /// The names of a program's nodes, as for `--node-names`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_names: Option<String>,
    /// Whether the clients of a built-in store retry at another node after a timeout.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) client_retries: bool,
    /// Old files may have this key. It has no effect.
    #[serde(skip_serializing, deserialize_with = "ignored")]
    pub(super) legacy_timestamps: (),
    /// Whether the seed preempts the threads of a program.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub preempts_threads: bool,
    /// Whether its faults had no effect in the run that was saved with it, so that its failure does not need one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub idle_faults: bool,
    /// Whether its run ends with the check that the store serves again. Only a plan that has failed there has it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub checks_recovery: bool,
    /// The most nodes of a program that are down at once, as for `--max-down`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_down: Option<NonZeroU32>,
    /// The machine of a program.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub machine: Option<Machine>,
    /// Whether it was read from a file that was saved under other rules of virtual time, so that its run may differ.
    #[serde(skip)]
    pub had_other_rules: bool,
    /// The internal faults of a plan that version 0.1 has saved. Reading moves them among its other faults.
    #[serde(rename = "extra_faults", skip_serializing)]
    pub(super) separate_faults: Vec<SeparateFault>,
    /// The Rust test whose nodes the plan is for. The plan's store then only selects the workload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub test: Option<String>,
    /// The undeclared guarantees without which the plan does not fail.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub assumes: Vec<Guarantee>,
    /// The patterns that the logs of a program must not violate.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub log_patterns: Vec<LogPattern>,
    /// The pattern that the saved run has violated. A replay passes if it tests this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub violated_pattern: Option<LogPattern>,
}

fn ignored<'de, D: Deserializer<'de>>(deserializer: D) -> Result<(), D::Error> {
    IgnoredAny::deserialize(deserializer).map(drop)
}

impl Setup {
    /// Adds those of the patterns that a run can violate, unless it has them.
    pub fn add_log_patterns<'a>(&mut self, patterns: impl IntoIterator<Item = &'a LogPattern>) {
        for pattern in patterns {
            if pattern.can_fail() && !self.log_patterns.contains(pattern) {
                self.log_patterns.push(pattern.clone());
            }
        }
    }
}

/// Something that a store may promise beyond the defaults of its dialect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Guarantee {
    /// It keeps the claim `quorum`.
    Quorum,
    /// It survives the replacement of a disk whose acknowledged writes are on other nodes, too.
    ReplacedDisks,
    /// It survives a fault.
    Survives(FaultName),
    /// It serves again once all faults have ended.
    Recovery,
}

impl Guarantee {
    /// Whether it permits a fault.
    pub fn permits(self, fault: FaultName) -> bool {
        self == Self::Survives(fault) || self == Self::ReplacedDisks && fault.loses_disks()
    }
}

impl fmt::Display for Guarantee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Quorum => f.write_str("the claim quorum"),
            Self::ReplacedDisks => f.write_str("the fault disk-loss or old-disk"),
            Self::Recovery => f.write_str("the promise to recover"),
            Self::Survives(fault) => write!(f, "the fault {}", fault.name()),
        }
    }
}

/// Deserializes an object without its field `setup`. Unlike `#[serde(flatten)]`, it keeps unknown fields an error, and
/// errors keep their place.
pub(super) struct WithoutSetup<T>(pub(super) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for WithoutSetup<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer
            .deserialize_map(WithoutSetup(PhantomData))
            .map(Self)
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for WithoutSetup<PhantomData<T>> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a plan")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<T, A::Error> {
        T::deserialize(MapAccessDeserializer::new(WithoutSetup(map)))
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for WithoutSetup<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, A::Error> {
        while let Some(key) = self.0.next_key::<String>()? {
            if key != "setup" {
                return seed.deserialize(key.into_deserializer()).map(Some);
            }
            self.0.next_value::<IgnoredAny>()?;
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.0.next_value_seed(seed)
    }
}
