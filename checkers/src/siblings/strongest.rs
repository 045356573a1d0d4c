//! The strongest claims that a history of siblings supports, and the weakest that it refutes.
//!
//! One analysis of the history checks every claim.

use serde_json::Value as Json;

use crate::{
    by_claim::ByClaim,
    claim::{Claim, Promise},
    history::{Action, History},
    siblings::{analysis::SiblingAnalysis, provenance::HistoryError},
    verdict::{Outcome, Verdict},
};

/// The verdicts on one history under every claim.
#[derive(Clone, Debug, PartialEq)]
pub struct Strongest {
    by_claim: ByClaim<Action>,
    replica_monotonic: Verdict,
}

/// Checks a history under every claim.
///
/// # Errors
///
/// When the history contradicts itself, so that no verdict on the store would mean anything.
pub fn strongest(history: &History) -> Result<Strongest, HistoryError> {
    let switched = Promise {
        claim: Claim::Eventual,
        replica_monotonic: true,
    };
    let mut promises = Claim::OF_SIBLINGS.map(Promise::from).to_vec();
    promises.push(switched);
    let analysis = SiblingAnalysis::of(history, &promises)?;
    let verdicts = Claim::OF_SIBLINGS.map(|claim| analysis.verdict(claim.into()));
    Ok(Strongest {
        by_claim: ByClaim::new(verdicts.to_vec()),
        replica_monotonic: analysis.verdict(switched),
    })
}

impl Strongest {
    /// The verdicts on the claims.
    pub const fn by_claim(&self) -> &ByClaim<Action> {
        &self.by_claim
    }

    /// The verdict on each claim, in the order of [`Claim::OF_SIBLINGS`].
    pub fn verdicts(&self) -> &[Verdict] {
        self.by_claim.verdicts()
    }

    /// The verdict on `eventual` combined with the promise that nodes never go backwards.
    pub fn replica_monotonic(&self) -> &Verdict {
        &self.replica_monotonic
    }

    /// The strongest valid claims: those that no other valid claim implies.
    pub fn holding(&self) -> Vec<&Verdict> {
        self.by_claim.holding()
    }

    /// The weakest violated claims: those that imply no other violated claim.
    pub fn failing(&self) -> Vec<&Verdict> {
        self.by_claim.failing()
    }

    /// The claims that remain undecided. A claim that implies a violated one is violated too, and a
    /// claim that a valid one implies is valid.
    pub fn undecided(&self) -> Vec<&Verdict> {
        self.by_claim.undecided()
    }

    /// The overall outcome, for scripts: `Violated` if even `eventual` is, `Valid` if any claim
    /// holds.
    pub fn outcome(&self) -> Outcome {
        self.by_claim.outcome()
    }

    /// Every verdict as JSON with names, and the lists of strongest, weakest and undecided claims.
    pub fn to_json(&self, history: &History) -> Json {
        let mut json = self.by_claim.to_json(history);
        json["replica_monotonic"] = self.replica_monotonic.to_json(history);
        json
    }
}
