//! What the plan of a run allows to demand of answers.

use sibcheck_simulator::plans::Plan;

/// After how many unanswered requests a program that has never answered one counts as mute. If nodes agree with
/// each other before they answer, several clients at once can block them.
const fn mute_after(agree_first: bool) -> u32 {
    if agree_first { 60 } else { 5 }
}

/// How many messages between nodes, one after the other, an answer takes: a follower asks its leader, which asks the others.
const MESSAGES_TO_ANSWER: u64 = 4;

/// What can be demanded in a run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Demands {
    /// The number of unanswered requests after which a program counts as mute; `None` with faults, which can silence a
    /// correct program.
    pub(super) mute_after: Option<u32>,
    /// Whether every request should be answered while its client waits: there are no faults, and messages between nodes
    /// are fast enough.
    pub(super) answers_in_time: bool,
    /// Whether answers should have no more fields than those of Maelstrom, whose keys are numbers.
    pub(super) plain_answers: bool,
}

impl Demands {
    /// The demands of a plan. `agree_first` says whether nodes agree with each other before they answer.
    pub(super) fn of(plan: &Plan, agree_first: bool) -> Self {
        let is_number = |key: &str| key.parse::<u64>().is_ok();
        Self {
            mute_after: plan.faults.is_empty().then(|| mute_after(agree_first)),
            answers_in_time: plan.faults.is_empty()
                && plan
                    .network
                    .node_latency
                    .longest()
                    .times(MESSAGES_TO_ANSWER)
                    < plan.timeout_ns,
            plain_answers: plan.keys.iter().all(|key| is_number(key.as_str())),
        }
    }
}
