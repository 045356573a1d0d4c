//! The nodes that have died in probes. No verdict rests on them, but they explain why a probe saw nothing.

use std::sync::{Arc, Mutex};

use sibcheck_base::registry::lock;
use sibcheck_campaign::Blame;

use super::{FailureKind, NodeFailure, deviations::excerpt};

/// The most deaths that are remembered.
const MAX_DEATHS: usize = 2;

/// The first distinct deaths in the probes of one program. Clones share one list.
#[derive(Clone, Debug, Default)]
pub struct ProbeDeaths(Arc<Mutex<Vec<Death>>>);

#[derive(Debug)]
struct Death {
    /// How the node ended, and the end of its log.
    failure: String,
    last_request: Option<String>,
}

impl ProbeDeaths {
    /// Remembers the failure of a probe, if a node has died.
    pub(crate) fn record(&self, failure: &NodeFailure, last_request: Option<String>) {
        let text = failure.clone().without_place().to_string();
        let mut deaths = lock(&self.0);
        let is_new = deaths.iter().all(|death| death.failure != text);
        let is_death = failure.kind() == FailureKind::Death && failure.blame() != Blame::Refusal;
        if is_death && is_new && deaths.len() < MAX_DEATHS {
            deaths.push(Death {
                failure: text,
                last_request,
            });
        }
    }

    /// Forgets them all.
    pub fn clear(&self) {
        lock(&self.0).clear();
    }

    /// Describes each with its request and its log, and forgets it.
    pub fn take(&self) -> Vec<String> {
        let describe = |death: Death| {
            let when = match &death.last_request {
                Some(request) => format!("after the request {}", excerpt(request)),
                None => "before its first request".to_owned(),
            };
            format!(
                "a node died while sibcheck was finding out what it supports, {when}\n{}",
                death.failure
            )
        };
        lock(&self.0).drain(..).map(describe).collect()
    }
}
