//! Why the steps of a proof are in their order, as the checkers know it.

use std::collections::BTreeSet;

use sibcheck_checkers::{AnyCheckedHistory, history::Action, verdict::SiblingFinding};

use super::steps::Steps;

/// One step comes before another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Relation {
    /// The number of the step that comes first.
    pub from: usize,
    /// The number of the other one.
    pub to: usize,
    /// Why.
    pub reason: Reason,
    /// Whether the relations lead from the later step back to the first one, which is what is wrong.
    pub in_cycle: bool,
}

/// Why one step comes before another.
pub use sibcheck_checkers::relations::Relation as Reason;

impl Relation {
    /// The relation in a few words, as in `3 read what 1 wrote`.
    pub fn describe(&self) -> String {
        self.reason.describe(self.from, self.to)
    }
}

/// The relations between the steps of the violation at a position, by the later step.
pub(super) fn of(
    checked: &dyn AnyCheckedHistory,
    violation: usize,
    steps: &Steps,
) -> Vec<Relation> {
    let mut found: BTreeSet<(usize, usize, Reason)> = BTreeSet::new();
    for link in checked.violation(violation).links() {
        if let (Some(from), Some(to)) = (steps.number(link.from), steps.number(link.to)) {
            found.insert((to, from, link.relation));
        }
    }
    // A proof names the sources of its contexts, too.
    for &op in &steps.drawn {
        for &source in checked.operation(op).sources {
            if let (Some(from), Some(to)) = (steps.number(source), steps.number(op)) {
                found.insert((to, from, Reason::Context));
            }
        }
    }
    // The steps of such a circle are in the order of real time, and each value had to be there before the next.
    if let Some(checked) = checked.of::<Action>()
        && let SiblingFinding::RegisterCircle { steps: pairs } =
            &checked.verdict.violations[violation].finding
    {
        for [from, to] in pairs {
            if let (Some(from), Some(to)) = (steps.number(*from), steps.number(*to)) {
                found.insert((to, from, Reason::RealTime));
            }
        }
    }
    let pairs: Vec<(usize, usize)> = found.iter().map(|(to, from, _)| (*from, *to)).collect();
    let relation = |(to, from, reason)| Relation {
        from,
        to,
        reason,
        in_cycle: leads(&pairs, to, from),
    };
    found.into_iter().map(relation).collect()
}

/// Whether a chain of pairs leads from one step to another. O(pairs²).
fn leads(pairs: &[(usize, usize)], from: usize, to: usize) -> bool {
    let (mut reached, mut next) = (BTreeSet::from([from]), vec![from]);
    while let Some(step) = next.pop() {
        let after = pairs.iter().filter(|(before, _)| *before == step);
        next.extend(after.filter_map(|(_, after)| reached.insert(*after).then_some(*after)));
    }
    reached.contains(&to)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chain_is_found_and_no_other() {
        let pairs = [(1, 2), (2, 3), (4, 1)];
        assert!(leads(&pairs, 1, 3) && leads(&pairs, 4, 3));
        assert!(!leads(&pairs, 3, 1) && !leads(&pairs, 2, 4));
    }
}
