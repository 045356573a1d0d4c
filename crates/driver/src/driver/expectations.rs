//! What can be expected of responses, given the plan of a run.

use sibcheck_simulator::{plans::Plan, simulation::Latency};

/// The number of unanswered requests after which a program that has never responded counts as unresponsive. If nodes
/// need consensus to respond, concurrent clients can block them.
const fn max_unanswered(needs_consensus: bool) -> u32 {
    if needs_consensus { 60 } else { 5 }
}

/// The number of sequential messages between nodes that a response takes: a follower forwards the request to its
/// leader, which contacts the others.
const HOPS_PER_RESPONSE: u64 = 4;

/// The expectations of one run. The default is to expect nothing.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Expectations {
    /// Whether nodes agree with each other before they respond.
    pub(super) needs_consensus: bool,
    /// The number of unanswered requests after which a program counts as unresponsive; `None` with faults, which can
    /// silence a correct program.
    pub(super) max_unanswered: Option<u32>,
    /// Whether every request should get a response before its timeout: there are no faults, and messages between nodes
    /// are fast enough.
    pub(super) timely_responses: bool,
    /// Whether responses should have only the fields of Maelstrom's schema, in which keys are numbers.
    pub(super) no_extra_fields: bool,
    /// Whether deviations from the protocol have the effects that they have in Maelstrom. The machine of the run decides.
    pub(super) as_maelstrom: bool,
    /// Whether the plan is known for a violation that shows without waiting for the nodes to converge.
    pub(super) fails_before_convergence: bool,
}

impl Expectations {
    /// The expectations for a plan. `needs_consensus` says whether nodes agree with each other before they respond.
    pub(super) fn of(plan: &Plan, needs_consensus: bool) -> Self {
        let is_number = |key: &str| key.parse::<u64>().is_ok();
        let is_timely =
            |latency: Latency, timeout| latency.longest().times(HOPS_PER_RESPONSE) < timeout;
        Self {
            needs_consensus,
            max_unanswered: plan
                .faults
                .is_empty()
                .then(|| max_unanswered(needs_consensus)),
            timely_responses: plan.faults.is_empty()
                && is_timely(plan.network.node_latency, plan.timeout_ns)
                && plan
                    .parts
                    .iter()
                    .all(|part| is_timely(part.node_latency, part.timeout_ns)),
            fails_before_convergence: plan
                .violated
                .is_some_and(|name| !name.0.needs_convergence()),
            as_maelstrom: false,
            no_extra_fields: plan.keys.iter().all(|key| is_number(key.as_str())),
        }
    }
}
