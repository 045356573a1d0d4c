//! The invariants of a claim that had nothing to test, which a VALID verdict has to name.

use sibcheck_checkers::{AnyCheckedHistory, Invariant, Outcome, Promise};
#[cfg(feature = "command-line")]
use sibcheck_checkers::{Situation, collections::Model};
#[cfg(feature = "command-line")]
use sibcheck_simulator::workloads::{AnySchema, Dialect, siblings::Contexts};

#[cfg(feature = "command-line")]
use sibcheck_results::SubjectResult;

/// The invariants that a valid result says nothing about. Empty for other outcomes.
pub(super) struct UncheckedInvariants(Vec<Invariant>);

impl UncheckedInvariants {
    fn new(
        outcome: Outcome,
        promise: Promise,
        tests: impl Iterator<Item = (Invariant, u64)>,
    ) -> Self {
        let mut tests: Vec<_> = tests.collect();
        // Transactions claim isolation levels, which the report lists by themselves.
        if outcome != Outcome::Valid
            || tests
                .iter()
                .any(|(invariant, _)| *invariant == Invariant::StrictSerializability)
        {
            tests.clear();
        }
        tests.retain(|(invariant, times)| *times == 0 && promise.includes(*invariant));
        Self(tests.into_iter().map(|(invariant, _)| invariant).collect())
    }

    pub(super) fn of_history(checked: &dyn AnyCheckedHistory) -> Self {
        Self::new(
            checked.verdict().outcome,
            checked.verdict().promise,
            checked.exercised().into_iter(),
        )
    }

    #[cfg(feature = "command-line")]
    pub(super) fn of_runs(result: &SubjectResult) -> Self {
        let shape = &result.shape;
        let of_store = shape
            .store
            .filter(|store| store.takes_transactions())
            .map(|_| Model::Transactions);
        let model = shape.program.as_ref().map_or(of_store, Dialect::model);
        let tests = result.tested().filter(|(invariant, _)| {
            model.is_none_or(|model| model.invariants().contains(invariant))
        });
        Self::new(result.outcome(), result.promise(), tests)
    }

    #[cfg(feature = "command-line")]
    pub(super) fn names(&self) -> Vec<&'static str> {
        self.0.iter().map(|invariant| invariant.name()).collect()
    }

    /// The names in one line, if there are any.
    pub(super) fn summary(&self) -> Option<String> {
        let mut of_clocks = Invariant::OF_SIBLINGS
            .into_iter()
            .filter(|invariant| invariant.is_of_clocks());
        let has_no_clocks = of_clocks.all(|invariant| self.0.contains(&invariant));
        let listed = self
            .0
            .iter()
            .filter(|invariant| !(has_no_clocks && invariant.is_of_clocks()));
        let mut names: Vec<_> = listed.map(|invariant| invariant.name()).collect();
        names.extend(has_no_clocks.then_some("all clock invariants"));
        (!names.is_empty()).then(|| names.join(", "))
    }

    /// The same without single invariants of clocks, which most dialects cannot show.
    #[cfg(feature = "command-line")]
    pub(super) fn short_summary(mut self) -> Option<String> {
        let lacks = |invariant: &Invariant| !invariant.is_of_clocks() || self.0.contains(invariant);
        if !Invariant::OF_SIBLINGS.iter().all(lacks) {
            self.0.retain(|invariant| !invariant.is_of_clocks());
        }
        self.summary()
    }

    /// The end of the verdict's first line: empty, unless sibling preservation was not checked.
    pub(super) fn headline(&self, remedy: Option<&str>) -> String {
        if !self.0.contains(&Invariant::SiblingPreservation) {
            return String::new();
        }
        let remedy = remedy.map(|remedy| format!(": {remedy}"));
        format!(
            "; sibling preservation was not checked{}",
            remedy.unwrap_or_default()
        )
    }
}

/// Why sibling preservation was not checked of a store without contexts, or how to require it.
#[cfg(feature = "command-line")]
pub(super) fn sibling_remedy(result: &SubjectResult) -> Option<&'static str> {
    let AnySchema::Siblings(schema) = result.shape.program.as_ref()?.schema() else {
        return None;
    };
    let arose = |situation: Situation| result.tally.situations.count(situation.name()) > 0;
    let has_siblings = arose(Situation::TwoSiblings) || arose(Situation::ManySiblings);
    let has_clocks = result
        .tested()
        .any(|(invariant, times)| invariant.is_of_clocks() && times > 0);
    (schema.contexts() == Contexts::Absent).then_some(match schema.siblings {
        Some(false) => "the dialect says siblings = false",
        None if !has_siblings && result.shape.nodes == 1 => {
            "require it with --nodes 3, and siblings = true in a dialect file"
        }
        None if !has_siblings => "require it with siblings = true in a dialect file",
        _ if result.shape.nodes == 1 => "it needs --nodes 3",
        _ if has_clocks => "no two writes were known to be concurrent",
_ => "no two writes were known to be concurrent; return each value's vector clock, and name it as `clock` in the dialect",
    })
}
