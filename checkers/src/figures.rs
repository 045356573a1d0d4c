//! What a checker measures besides its violations.

use std::fmt::Debug;

use serde_json::Value as Json;

use crate::history::TimeNs;

/// The figures of a verdict, as reports read them. Each object has its own, and most leave most methods as they are.
pub trait VerdictFigures: Debug + Send + Sync {
    /// The name of what the verdict is about, if the object has more claims than [`Claim`](crate::Claim) can name.
    fn claim_name(&self) -> Option<&'static str> {
        None
    }

    /// How the verdict was reached, in a few words, if that is of interest.
    fn how_decided(&self) -> Option<String> {
        None
    }

    /// For each acknowledged value, how long after that reads could still lack it, where that is measured.
    fn delays(&self) -> &[TimeNs] {
        &[]
    }

    /// The figures by name, if the verdict's JSON includes them.
    fn to_json(&self) -> Option<Json> {
        None
    }
}

impl VerdictFigures for () {}
