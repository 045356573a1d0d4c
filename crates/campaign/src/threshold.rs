//! Names the threshold behind which a backlog fails.

use std::collections::BTreeSet;

use sibcheck_base::numbers::{count, thousands};
use sibcheck_simulator::plans::Plan;

/// The sizes to which a failing backlog was cut, and at which its run had no finding.
#[derive(Debug, Default)]
pub(crate) struct PassedSizes(pub(crate) BTreeSet<usize>);

impl PassedSizes {
    /// A note on the smallest failing plan, if it still has a backlog and a smaller one has passed.
    pub(crate) fn note(&self, smallest: &Plan) -> Option<String> {
        let failing = smallest.backlog_writes()?;
        let passing = *self.0.range(..failing).next_back()?;
        let bound = if passing + 1 == failing {
            ""
        } else {
            "at most "
        };
        let others = match smallest.clients.iter().map(Vec::len).sum::<usize>() - failing {
            0 => String::new(),
            others => format!(", besides {}", count(others as u64, "other request")),
        };
        Some(format!(
            "needs {bound}{}{others}; {} pass",
            count(failing as u64, "write"),
            thousands(passing as u64)
        ))
    }
}
