//! The suite of a file that `verify` has checked.

use std::sync::Arc;

use sibcheck_base::outside::path;
use sibcheck_checkers::{
    AnyCheckedHistory, CheckedHistory, History, Object, Outcome, Verdict, by_claim::ByClaim,
    verdict::Reason,
};
use sibcheck_results::{HistoryVerdicts, Verification, VerifyResult};

use super::{
    Case, State, Suite,
    proofs::{claim, describe, headline, invariants, verdict},
};
use crate::levels::Levels;

/// A case for each invariant or claim.
pub(super) fn suite(verified: &VerifyResult) -> Suite {
    let mut suite = Suite::new(path(&verified.file));
    let summary = match &verified.verification {
        Ok(verification) => {
            add_verification(&mut suite, verification);
            summary(&suite.name, verification)
        }
        Err(failure) => {
            suite.cases.push(Case::of_failure("readable", failure));
            Case::quoting(&suite.name, State::Failed, &failure.message)
        }
    };
    suite.summary.push(summary);
    suite
}

fn summary(name: &str, verification: &Verification) -> Case {
    let outcome = verification.found.outcome();
    let source = verification.source.as_ref();
    if let Some(error) = source.and_then(|source| source.error.as_ref())
        && outcome != Outcome::Violated
    {
        return Case::quoting(name, State::Failed, &error.to_string());
    }
    let (line, details) = match &verification.found {
        HistoryVerdicts::OneClaim(checked) => {
            let claim = claim(checked.verdict().claim_name, Levels::of_history(&**checked));
            let caveat = crate::levels::caveat(&**checked)
                .map(|caveat| format!("claim {}{caveat}", checked.verdict().claim_name));
            let line = headline(&**checked).or(caveat).unwrap_or(claim);
            (line, verdict(&**checked))
        }
        HistoryVerdicts::Strongest { strongest, .. } => by_claim(strongest.by_claim()),
        HistoryVerdicts::ByClaim { verdicts, .. } => by_claim(verdicts),
        HistoryVerdicts::CollectionsByClaim { verdicts, .. } => by_claim(verdicts),
    };
    Case::new(name, State::Checked(outcome), &line, &details)
}

/// The strongest claims that hold, and the verdict on each.
fn by_claim<A: Object>(verdicts: &ByClaim<A>) -> (String, String) {
    let holding: Vec<&str> = verdicts
        .holding()
        .iter()
        .map(|verdict| verdict.claim.name())
        .collect();
    let line = match holding.as_slice() {
        [] => "no claim is known to hold".to_owned(),
        holding => format!("holds: {}", holding.join(", ")),
    };
    let each = verdicts.verdicts().iter();
    let each = each.map(|verdict| format!("{}: {}", verdict.claim, verdict.outcome.name()));
    (line, each.collect::<Vec<_>>().join("\n"))
}

fn add_verification(suite: &mut Suite, verification: &Verification) {
    suite.add_row("outcome", verification.found.outcome().name());
    match &verification.found {
        HistoryVerdicts::OneClaim(checked) => {
            suite.add_row("claim", checked.verdict().claim_name);
            suite.add_rows(Levels::of_history(&**checked).iter().flat_map(Levels::rows));
            suite.cases.extend(cases_of_history(&**checked));
            if let Some(caveat) = crate::levels::caveat(&**checked) {
                let name = format!("{}{caveat}", checked.verdict().claim_name);
                let proofs = crate::levels::failures(&**checked)
                    .into_iter()
                    .filter_map(|failure| failure.violations().first().map(describe));
                suite.cases.push(Case::skipped(
                    &name,
                    &proofs.fold(name.clone(), |all, proof| {
                        all + "; " + &proof.replace('\n', " ")
                    }),
                ));
            }
        }
        HistoryVerdicts::Strongest { history, strongest } => {
            suite.cases.extend(claims(history, strongest.by_claim()));
            let backwards = strongest.replica_monotonic();
            suite.cases.push(match backwards.outcome {
                Outcome::Valid => Case::passed("nodes never go backwards"),
                other => Case::skipped("nodes never go backwards", other.name()),
            });
        }
        HistoryVerdicts::ByClaim { history, verdicts } => {
            suite.cases.extend(claims(history, verdicts));
        }
        HistoryVerdicts::CollectionsByClaim { history, verdicts } => {
            suite.cases.extend(claims(history, verdicts));
        }
    }
    let Some(source) = &verification.source else {
        return;
    };
    suite.add_row("format", source.format);
    suite.add_rows(
        source
            .remarks
            .iter()
            .map(|remark| (remark.label, &remark.text)),
    );
    if let Some(error) = &source.error {
        suite
            .cases
            .push(Case::inconclusive("whole file", &error.to_string()));
    }
}

/// Cases for the promised invariants, and for what was not decided.
fn cases_of_history(checked: &dyn AnyCheckedHistory) -> Vec<Case> {
    let violations = checked.violations();
    if let (Some(proof), [unknown]) = (violations.first(), checked.verdict().unknown)
        && unknown.reason == Reason::UndeclaredLevel
    {
        let why = format!("{}\n{}", describe(proof), checked.why(unknown));
        return vec![Case::inconclusive(proof.anomaly.name, &why)];
    }
    let mut cases = invariants(
        checked.verdict().promise,
        checked.exercised().into_iter(),
        Some(&violations),
    );
    let unknown = checked.verdict().unknown.iter();
    cases.extend(unknown.map(|unknown| Case::inconclusive("decided", &checked.why(unknown))));
    cases
}

/// Cases for the claims. The store did not promise them, so a violated claim is a failure only if no
/// claim holds, and an undecided one is an error only then. Otherwise they are skipped, with the reason.
fn claims<A: Object>(history: &Arc<History<A>>, verdicts: &ByClaim<A>) -> Vec<Case> {
    let outcome = verdicts.outcome();
    let case = |verdict: &Verdict<A>| {
        let name = verdict.claim.to_string();
        let checked = CheckedHistory {
            history: Arc::clone(history),
            verdict: verdict.clone(),
        };
        let all: Vec<String> = checked.violations().iter().map(describe).collect();
        let all = all.join("\n\n");
        let unknown = verdict.unknown.iter();
        let why: Vec<String> = unknown.map(|each| each.sentence(history)).collect();
        let why = why.join("\n");
        match (verdict.outcome, outcome) {
            (Outcome::Valid, _) => Case::passed(&name),
            (Outcome::Violated, Outcome::Violated) => Case::violated(&name, "fails", &all),
            (Outcome::Violated, _) => Case::skipped(&name, &format!("fails: {all}")),
            (Outcome::Unknown, Outcome::Unknown) => Case::inconclusive(&name, &why),
            (Outcome::Unknown, _) => Case::skipped(&name, &format!("undecided: {why}")),
        }
    };
    verdicts.verdicts().iter().map(case).collect()
}
