//! The verdicts on one history by several claims: the strongest that hold, and the weakest that fail.
//!
//! The order of the claims ([`Claim::implies`]) shows which verdicts matter: a valid claim adds nothing if a stronger
//! one is valid, and a violated claim adds nothing if a weaker one is violated.

use serde_json::{Value as Json, json};

use crate::{
    claim::Claim,
    history::History,
    object::Object,
    verdict::{Outcome, Verdict},
};

/// The verdicts on one history, each by another claim.
#[derive(Clone, Debug, PartialEq)]
pub struct ByClaim<A: Object>(Vec<Verdict<A>>);

impl<A: Object> ByClaim<A> {
    /// From the verdicts in the order of [`Claim::ALL`].
    pub const fn new(verdicts: Vec<Verdict<A>>) -> Self {
        Self(verdicts)
    }

    /// The verdict on each claim, in the order of [`Claim::ALL`].
    pub fn verdicts(&self) -> &[Verdict<A>] {
        &self.0
    }

    /// The strongest valid claims: those that no other valid claim implies.
    pub fn holding(&self) -> Vec<&Verdict<A>> {
        let valid = |verdict: &&Verdict<A>| verdict.outcome == Outcome::Valid;
        self.extreme(valid, Claim::implies)
    }

    /// The weakest violated claims: those that imply no other violated claim.
    pub fn failing(&self) -> Vec<&Verdict<A>> {
        let violated = |verdict: &&Verdict<A>| verdict.outcome == Outcome::Violated;
        self.extreme(violated, |other, claim| claim.implies(other))
    }

    /// The claims that remain undecided. A claim that implies a violated one is violated too, and a
    /// claim that a valid one implies is valid.
    pub fn undecided(&self) -> Vec<&Verdict<A>> {
        let of = |outcome, other: &Verdict<A>| other.outcome == outcome;
        let settled = |claim: Claim| {
            self.0.iter().any(|other| {
                of(Outcome::Violated, other) && claim.implies(other.claim)
                    || of(Outcome::Valid, other) && other.claim.implies(claim)
            })
        };
        let unknown = self.0.iter().filter(|v| of(Outcome::Unknown, v));
        unknown.filter(|verdict| !settled(verdict.claim)).collect()
    }

    /// The overall outcome, for scripts: `Valid` if any claim holds, else `Violated` if the one against which such histories
    /// are usually checked is.
    pub fn outcome(&self) -> Outcome {
        let of_usual = |verdict: &&Verdict<A>| verdict.claim == A::DEFAULT_CLAIM;
        // Some objects can have one claim only.
        let usual = self.0.iter().find(of_usual).or(self.0.first());
        if !self.holding().is_empty() {
            Outcome::Valid
        } else if usual.is_some_and(|verdict| verdict.outcome == Outcome::Violated) {
            Outcome::Violated
        } else {
            Outcome::Unknown
        }
    }

    /// Every verdict as JSON with names, and the lists of strongest, weakest and undecided claims.
    pub fn to_json(&self, history: &History<A>) -> Json {
        let names = |verdicts: Vec<&Verdict<A>>| -> Vec<_> {
            verdicts.into_iter().map(|v| v.claim.name()).collect()
        };
        let verdicts: Vec<_> = self.0.iter().map(|v| v.to_json(history)).collect();
        json!({
            "holding": names(self.holding()),
            "failing": names(self.failing()),
            "undecided": names(self.undecided()),
            "verdicts": verdicts,
        })
    }

    fn extreme(
        &self,
        chosen: impl Fn(&&Verdict<A>) -> bool,
        outdone: impl Fn(Claim, Claim) -> bool,
    ) -> Vec<&Verdict<A>> {
        let all: Vec<_> = self.0.iter().filter(chosen).collect();
        let mut left = all.clone();
        left.retain(|verdict| {
            let outdone = |other: &&Verdict<A>| {
                other.claim != verdict.claim && outdone(other.claim, verdict.claim)
            };
            !all.iter().any(outdone)
        });
        left
    }
}
