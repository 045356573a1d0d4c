//! The suite of `replay`.

use sibcheck_base::{numbers::thousands, outside::path};
use sibcheck_checkers::Outcome;
use sibcheck_results::ReplayResult;

use super::{
    Case, State, Suite, first_line,
    proofs::{describe, verdict},
};
use crate::phrases;

/// A case for each saved one. In the summary, those that are as expected are one.
pub(super) fn suite(replayed: &ReplayResult) -> Suite {
    let mut suite = Suite::new("replay");
    suite.add_rows(replayed.caveats().iter().map(|caveat| ("caveat", caveat)));
    let mut as_expected = 0;
    for (case, result) in &replayed.cases {
        let name = path(&case.path).to_string();
        let evidence = result.evidence.as_deref();
        if result.is_known_bug {
            suite.cases.push(Case::skipped(&name, &result.found));
            suite.summary.push(Case::skipped(name, &result.found));
            continue;
        }
        if result.as_expected {
            as_expected += 1;
            suite.cases.push(match (evidence, result.outcome) {
                (None, Outcome::Unknown) => Case::skipped(name, &result.found),
                _ => Case::passed(name),
            });
            continue;
        }
        let state = State::Checked(result.standing());
        let expected = result.expected.as_ref();
        let expected = expected.map_or_default(|what| format!("; expected: {what}"));
        let found = format!("{}{expected}", result.found);
        let proof = evidence.map_or_else(|| phrases::script_proof(replayed, case), verdict);
        let summary = Case::new(&name, state, first_line(&found), &proof);
        suite.summary.push(summary);
        let mut all = vec![found];
        all.extend(replayed.scripts.get(&case.path).map(ToString::to_string));
        if let Some(evidence) = evidence {
            all.extend(evidence.violations().iter().map(describe));
            let unknown = evidence.verdict().unknown.iter();
            all.extend(unknown.map(|each| format!("not tested: {}", evidence.why(each))));
        }
        let case = Case::of_text(name, state, &all.join("\n\n"));
        suite.cases.push(case);
    }
    for (file, failure) in &replayed.unreadable {
        suite.cases.push(Case::of_failure(path(file), failure));
        let summary = Case::quoting(path(file), State::Failed, &failure.message);
        suite.summary.push(summary);
    }
    if as_expected > 0 {
        let line = format!("{} as expected", thousands(as_expected));
        let summary = Case::of_text("saved cases", State::Checked(Outcome::Valid), &line);
        suite.summary.push(summary);
    }
    if let Some(last) = suite.summary.last_mut() {
        last.warn(&replayed.caveats());
    }
    suite
}
