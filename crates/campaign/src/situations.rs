//! How often situations arose in some runs. Those that decide something are typed, and get their names only in a report.

use serde::{Deserialize, Serialize};
use sibcheck_checkers::{
    AnyCheckedHistory, Outcome,
    transactions::{Level, Transaction},
};
use sibcheck_simulator::facts::{Fact, OrderedCounts};

use crate::CheckedRun;

/// The situations of some runs. They are saved as a list of names with counts.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<(String, u64)>", into = "Vec<(&'static str, u64)>")]
pub struct Situations {
    /// The facts of the runs.
    pub facts: OrderedCounts<Fact>,
    /// The runs that keep each isolation level.
    pub kept_levels: OrderedCounts<Level>,
    /// The runs that violate each.
    pub violated_levels: OrderedCounts<Level>,
    /// The corner cases of histories and clients, and the mechanisms of stores.
    named: OrderedCounts<&'static str>,
}

impl Situations {
    /// Adds those of a history.
    pub fn add_history(&mut self, checked: &dyn AnyCheckedHistory) {
        self.named.add(checked.situations());
        self.add_levels(checked);
    }

    /// Adds those of a run and its history.
    pub(crate) fn add_run(&mut self, CheckedRun { record, history }: &CheckedRun) {
        let of_history = history.situations().into_iter();
        self.named
            .add(of_history.chain(record.situations.iter().copied()));
        self.add_levels(&**history);
        self.facts.add(record.facts.iter());
    }

    fn add_levels(&mut self, checked: &dyn AnyCheckedHistory) {
        let Some(checked) = checked.of::<Transaction>() else {
            return;
        };
        for &(level, outcome) in &checked.verdict.figures.levels {
            self.kept_levels.note(level, outcome == Outcome::Valid);
            self.violated_levels
                .note(level, outcome == Outcome::Violated);
        }
    }

    pub(crate) fn add(&mut self, other: &Self) {
        self.facts.add(other.facts.iter());
        self.kept_levels.add(other.kept_levels.iter());
        self.violated_levels.add(other.violated_levels.iter());
        self.named.add(other.named.iter());
    }

    /// The count of a corner case or a mechanism, 0 if it is missing.
    pub fn count(&self, name: &'static str) -> u64 {
        self.named.count(name)
    }

    /// Every situation by its name, with its count.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, u64)> + '_ {
        let kept = self
            .kept_levels
            .iter()
            .map(|(level, runs)| (level.situations()[0], runs));
        let violated = self
            .violated_levels
            .iter()
            .map(|(level, runs)| (level.situations()[1], runs));
        let facts = self.facts.iter().map(|(fact, count)| (fact.name(), count));
        self.named.iter().chain(kept).chain(violated).chain(facts)
    }
}

impl From<Situations> for Vec<(&'static str, u64)> {
    fn from(situations: Situations) -> Self {
        situations.iter().collect()
    }
}

/// Leaks the names that have no type, which are few.
impl From<Vec<(String, u64)>> for Situations {
    fn from(saved: Vec<(String, u64)>) -> Self {
        let mut all = Self::default();
        for (name, count) in saved {
            let level = |at: usize| {
                Level::ALL
                    .iter()
                    .copied()
                    .find(|level| level.situations()[at] == name)
            };
            if let Some(fact) = Fact::ALL.into_iter().find(|fact| fact.name() == name) {
                all.facts.note(fact, count);
            } else if let Some(level) = level(0) {
                all.kept_levels.note(level, count);
            } else if let Some(level) = level(1) {
                all.violated_levels.note(level, count);
            } else {
                all.named.add([(&*name.leak(), count)]);
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saved_names_become_types_and_are_saved_again() {
        let text = concat!(
            r#"[["aborted transactions",0],["runs that keep read-committed",2],"#,
            r#"["runs that violate serializable",3],["runs that recovered from their faults",4]]"#
        );
        let read: Situations = serde_json::from_str(text).unwrap();
        assert_eq!(read.kept_levels.count("read-committed".parse().unwrap()), 2);
        assert_eq!(
            read.violated_levels.count("serializable".parse().unwrap()),
            3
        );
        assert_eq!(read.facts.count(Fact::Recovered), 4);
        assert_eq!(serde_json::to_string(&read).unwrap(), text);
    }
}
