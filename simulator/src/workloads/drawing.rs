//! How the acts of clients are drawn for a plan.

use sibcheck_checkers_core::Claim;

use super::{Values, Workload};
use crate::choices::Choices;

/// How acts are generated for one plan.
pub trait Drawing<W: Workload> {
    /// Draws how likely each kind of act is.
    fn draw(choices: &mut impl Choices) -> Self;

    /// Whether a habit has any effect with these words of a program's dialect and this claim.
    fn suits(habit: ClientProfile, words: Option<&W::Words>, claim: Claim) -> bool;

    /// Applies a habit.
    fn lay_down(&mut self, habit: ClientProfile);

    /// Excludes acts that the dialect of a program has no words for, or that leave its claim undecided.
    fn leave_out(&mut self, words: &W::Words, claim: Claim);

    /// Replaces the drawn mix by the one under which costs are compared: half of the requests are reads.
    fn balance(&mut self) {}

    /// The next act of a client that may begin `left` more operations.
    fn act(
        &self,
        client: u32,
        left: u32,
        values: &mut Values,
        choices: &mut impl Choices,
    ) -> W::Act;

    /// The act that follows up `act` at another node, and may write this value. `None` if the answer to `act`
    /// holds nothing to follow up.
    fn passed_on(&self, act: W::Act, value: u32) -> Option<W::Act>;
}

/// A behaviour that a plan can impose on all its clients, so that it is not left to chance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientProfile {
    /// Clients take an answer from one node and use it at once at another, which may not have the same data
    /// yet.
    Outrunning,
    /// Many writes have equal values, if they can be told apart in other ways.
    Alike,
    /// Deletes are frequent, by clients that have not seen everything.
    Deleting,
    /// Deletes are frequent, by clients that have just read, so that keys often stay deleted.
    Emptying,
}
