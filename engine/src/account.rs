//! Where the runs and the time of a command went. Nothing is decided by it.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use serde::{Deserialize, Serialize};
use sibcheck_base::registry::lock;

/// The cost of a source of plans, or of another part of a search.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Work {
    /// The name of the source, or `probes`, `kept cases`, `scripts`, `shrinking` or `other`.
    pub name: String,
    /// Its finished runs. A probe's cluster counts as one, and so does a kept case.
    pub runs: u64,
    /// Its share of the command's time, in seconds.
    pub elapsed_s: f64,
}

/// The work of a command. Clones share one list.
#[derive(Clone, Debug, Default)]
pub struct Account(Arc<Mutex<Vec<Work>>>);

impl Account {
    /// The name under which the runs after a failure are entered.
    pub const SHRINKING: &str = "shrinking";

    /// Enters runs and their time under a name.
    pub fn add(&self, name: &str, runs: u64, elapsed: Duration) {
        let mut all = lock(&self.0);
        let elapsed_s = elapsed.as_secs_f64();
        if let Some(work) = all.iter_mut().find(|work| work.name == name) {
            work.runs = work.runs.saturating_add(runs);
            work.elapsed_s += elapsed_s;
        } else {
            all.push(Work {
                name: name.to_owned(),
                runs,
                elapsed_s,
            });
        }
    }

    /// Enters what is missing of a total time.
    pub fn close(&self, total: Duration) {
        let entered = self
            .entries()
            .iter()
            .map(|work| work.elapsed_s)
            .sum::<f64>();
        self.add(
            "other",
            0,
            total.saturating_sub(Duration::from_secs_f64(entered)),
        );
    }

    /// The entries, in the order in which they began.
    pub fn entries(&self) -> Vec<Work> {
        lock(&self.0).clone()
    }
}
