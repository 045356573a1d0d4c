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
    /// Its finished runs. A probe's cluster counts as one, and so do a kept case and a chain of runs on one cluster.
    pub runs: u64,
    /// Its share of the command's time, in seconds.
    pub elapsed_s: f64,
    /// Its runs that have failed. Only small runs, random runs and the sources of plans count them.
    #[serde(default)]
    pub failures: u64,
}

/// The work of a command. Clones share one list.
#[derive(Clone, Debug, Default)]
pub struct Account(Arc<Mutex<Vec<Work>>>);

impl Account {
    /// The name under which the runs after a failure are entered.
    pub const SHRINKING: &str = "shrinking";

    /// Enters runs and their time under a name.
    pub fn add(&self, name: &str, runs: u64, elapsed: Duration) {
        self.change(name, |work| {
            work.runs = work.runs.saturating_add(runs);
            work.elapsed_s += elapsed.as_secs_f64();
        });
    }

    /// Enters failed runs under a name.
    pub fn add_failures(&self, name: &str, failures: u64) {
        self.change(name, |work| work.failures += failures);
    }

    fn change(&self, name: &str, change: impl FnOnce(&mut Work)) {
        let mut all = lock(&self.0);
        let position = all.iter().position(|work| work.name == name);
        let work = match position {
            Some(at) => &mut all[at],
            None => all.push_mut(Work {
                name: name.to_owned(),
                ..Work::default()
            }),
        };
        change(work);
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
