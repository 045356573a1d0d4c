//! The interface for generating the acts of a plan at random.

use sibcheck_checkers::Claim;

use super::{PlanValues, Workload};
use crate::choices::Choices;

/// How acts are generated for one plan.
pub trait ActGenerator<W: Workload> {
    /// Draws the weight of each kind of act.
    fn draw(choices: &mut impl Choices) -> Self;

    /// Whether `profile` has any effect with a program's `schema` and this claim.
    fn suits(profile: ClientProfile, schema: Option<&W::Schema>, claim: Claim) -> bool;

    /// Applies a client profile.
    fn apply_profile(&mut self, profile: ClientProfile);

    /// Excludes acts that a program's dialect does not support.
    fn restrict_to(&mut self, schema: &W::Schema);

    /// Excludes acts that may leave a program's claim undecided.
    fn keep_decidable(&mut self, _schema: &W::Schema, _claim: Claim) {}

    /// Replaces the drawn mix by the one under which costs are compared: half of the requests are reads.
    fn balance(&mut self) {}

    /// Draws the next act of a client that may begin `remaining` more operations.
    fn act(
        &self,
        client: u32,
        remaining: u32,
        values: &mut PlanValues,
        choices: &mut impl Choices,
    ) -> W::Act;

    /// Returns the act that follows up `act` at another node, and may write `value`. `None` if the response to `act`
    /// holds nothing to follow up.
    fn follow_up_act(&self, act: W::Act, value: u32) -> Option<W::Act>;
}

/// A behaviour that a plan can impose on all its clients, so that it is not left to chance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientProfile {
    /// Clients take a response from one node and immediately use it at another, which may not have the same data yet.
    Outrunning,
    /// Many writes have equal values, if they can be told apart in other ways.
    Alike,
    /// Deletes are frequent, by clients that have not seen everything.
    Deleting,
    /// Deletes are frequent, by clients that have just read, so that keys often stay deleted.
    Emptying,
}
