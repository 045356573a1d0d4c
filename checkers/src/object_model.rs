//! Object models: what a write supersedes.
//!
//! Two models exist and are never mixed in one history.
//!
//! **Context** (Dynamo, Riak): a write supersedes what its client's context covers, and nothing
//! else. Where each context came from is recorded, so causality is known from provenance.
//!
//! **Replica** (Burckhardt, Gotsman, Yang, Zawirski 2014): writes carry no context, and a write
//! supersedes everything visible at the replica that accepts it. Clients cannot see what was
//! visible there, so nothing *must* supersede anything. `w` *may* supersede `s` if both conditions
//! hold:
//!
//! - `s` was not invoked after `w` completed, for then it was certainly not there yet (a write with
//!   an unknown outcome never completes, and may supersede anything);
//! - if the store reported clocks of both, `clock(s) < clock(w)`: a store that says that `w` did
//!   not replace `s`, and returns `w` without `s`, has lost `s`.
//!
//! A read certainly holds what it returned; it may also hold whatever that may supersede.
//!
//! A harness that controls the network knows more, and records it as an
//! [`Observation`](crate::history::Observation) of each write. In a history with observations, a
//! write must supersede what its sources saw, and all invariants apply. Sibling preservation and the
//! observed upper bounds apply only if the store declares that it keeps siblings or, without a
//! declaration, returns some. In a history without observations, sources are ignored.
//!
//! What is promised under each model, without observations:
//!
//! | invariant | context | replica |
//! | --- | --- | --- |
//! | no thin air | yes | the same |
//! | no duplicate sibling | yes | the same |
//! | dominance | yes | no: needs provenance |
//! | sibling preservation | yes | no: without clocks no two writes are known to be concurrent; with them it is a lost update |
//! | no lost update | yes | a due write is in every final read, or something returned there may supersede it |
//! | no resurrection | yes | no: needs provenance |
//! | convergence | yes | the same |
//! | clock soundness | yes | no: needs provenance |
//! | clock precision | yes | `clock(s) < clock(w)` only if `s` was invoked before `w` completed |
//! | clock advance | yes | no: writes carry no context |
//! | clock identity | yes | the same |
//! | answer is an antichain of clocks | yes | the same |
//! | context covers | yes | the same: it compares answers only |
//! | dot discipline | yes | the same |
//! | bounded siblings | yes | no: needs provenance |
//! | linearizability | multi-value register | atomic register: every write supersedes all before it |
//!
//! An invariant that is not promised is neither reported nor counted as exercised.

use crate::invariant::Invariant;

/// What a write supersedes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ObjectModel {
    /// The writes that its client's context covers.
    #[default]
    Context,
    /// Everything visible at the replica that accepts it.
    Replica,
}

impl ObjectModel {
    /// Whether the invariant applies to histories of this model that have no observations.
    pub const fn has(self, invariant: Invariant) -> bool {
        match self {
            Self::Context => true,
            Self::Replica => !matches!(
                invariant,
                Invariant::Dominance
                    | Invariant::SiblingPreservation
                    | Invariant::NoResurrection
                    | Invariant::ClockSoundness
                    | Invariant::ClockAdvance
                    | Invariant::BoundedSiblings
            ),
        }
    }
}
