//! What the tasks of The Store tell besides values: version numbers, timestamps and regions.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::Interface;
use crate::display;

/// A region in a response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Region {
    /// The text of its id.
    pub(super) id: String,
    /// Its first key, and the one after its last; an empty end is that of the key space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) range: Option<(String, String)>,
}

impl Region {
    pub(super) fn excludes(&self, key: &str) -> bool {
        self.range.as_ref().is_some_and(|(start, end)| {
            key < start.as_str() || !end.is_empty() && key >= end.as_str()
        })
    }

    /// `region 2 ["g", "m")`, safe to print.
    fn describe(&self) -> String {
        let bound = |key: &String| display::value(&Json::from(key.as_str()));
        let range = self
            .range
            .as_ref()
            .map(|(start, end)| format!(" [{}, {})", bound(start), bound(end)));
        format!(
            "region {}{}",
            display::key(&self.id),
            range.unwrap_or_default()
        )
    }
}

/// What is recorded of an operation besides its micro-operations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Details {
    /// The version number that each micro-operation read.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) versions: Vec<Option<u64>>,
    /// The timestamp at which the client reads or writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) timestamp: Option<u64>,
    /// The region that served the key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) region: Option<Region>,
    /// All regions, as they were listed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) regions: Option<Vec<Region>>,
    /// The key at which the client then asked for a split.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) split: Option<String>,
    /// Whether the client asked for garbage collection.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    gc: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) interface: Option<Interface>,
    /// The first operation that was invoked after this one had taken its snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) snapshot_before: Option<u32>,
    /// How stale a follower read may be.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) max_staleness_ms: Option<u64>,
}

impl Details {
    /// Collects the details from the operations that a client recorded, and their results.
    pub(super) fn of(operations: &[Json], results: &[Json]) -> Option<Self> {
        let first = operations.first()?;
        let result = results.first().unwrap_or(&Json::Null);
        let mut details = Self {
            versions: results
                .iter()
                .map(|result| result["version"].as_u64())
                .collect(),
            timestamp: first["timestamp"].as_u64(),
            region: Region::deserialize(&result["region"]).ok(),
            regions: Vec::deserialize(&result["regions"]).ok(),
            split: if first["op"] == "split" {
                first["key"].as_str().map(str::to_owned)
            } else {
                None
            },
            gc: first["op"] == "gc",
            interface: Interface::deserialize(&first["interface"]).ok(),
            snapshot_before: u32::deserialize(&result["snapshot_before"]).ok(),
            max_staleness_ms: first["max_staleness_ms"].as_u64(),
        };
        if details.versions.iter().all(Option::is_none) {
            details.versions.clear();
        }
        (details != Self::default()).then_some(details)
    }

    /// In words, safe to print.
    pub(super) fn describe(&self) -> impl Iterator<Item = String> {
        let versions: Vec<_> = self.versions.iter().flatten().map(u64::to_string).collect();
        let list = |regions: &Vec<Region>| {
            regions
                .iter()
                .map(Region::describe)
                .collect::<Vec<_>>()
                .join(", ")
        };
        let parts = [
            self.interface.map(|interface| interface.label().to_owned()),
            self.max_staleness_ms
                .map(|most| format!("at most {most} ms stale")),
            (!versions.is_empty()).then(|| format!("versions read: {}", versions.join(" "))),
            self.timestamp
                .map(|timestamp| format!("at timestamp {timestamp}")),
            self.region
                .as_ref()
                .map(|region| format!("in {}", region.describe())),
            self.regions
                .as_ref()
                .map(|regions| format!("listed {}", list(regions))),
            self.split
                .as_ref()
                .map(|key| format!("asked for a split at {}", display::key(key))),
            self.gc.then(|| "asked for garbage collection".to_owned()),
        ];
        parts.into_iter().flatten()
    }
}
