//! The sources of plans besides the fault levels. The manual's table is generated from them.
//!
//! A source may use what earlier runs have shown, but it starts no run and reads no clock.

use sibcheck_base::fault_name::FaultName::{Actions, DiskError};
use sibcheck_simulator::{
    plans::{
        Plan, Time, condense, delay_retries, directed, hold_messages, piled_up_input,
        race_for_new_keys, replace_disk, schedule_leaders, stall_commits, takeover_reads,
        values_across_restart,
    },
    scenario::{short::ShortScenarios, sweep::overtaken_messages},
    simulation::{
        FaultName::{ClientLoss, DiskLoss, Partition, Pause},
        Nanos,
    },
};

use super::{
    kind::SourceKind::{self, Aimed, Directed, Early, Idle, Large, Reshaped, Short},
    large,
    request::FIRST_ROUNDS,
    source_input::{SourceInput, with_mixed_faults},
};

/// The number of rounds whose calls of sources even a search of one run gets.
pub(super) const MIN_ROUNDS: u64 = 3;

/// The calls for short scenarios in each of the first rounds.
const SHORT_CALLS_PER_ROUND: u64 = 2;

/// The most runs of short scenarios in the first pass, apart from those with upgrades.
const FIRST_SHORT_RUNS: u64 = 5;

/// The same if nodes follow a leader, whose heartbeats make long faults expensive.
const FIRST_SHORT_RUNS_WITH_LEADER: u64 = 2;

/// The length of the first idle period, which also shows what a longer one costs.
const MIN_IDLE_PERIOD: Nanos = Nanos::from_millis(10_000);

/// The number of timers and messages for which the second one lasts in a search of very few runs, and any other later one.
const IDLE_EVENTS: u64 = 1_000;
const LONG_IDLE_EVENTS: u64 = 10_000;

/// What the runs at crash sites may cost in each of the first calls. Later calls have one run each.
const FIRST_CRASHES_COST: u64 = 28_000;

/// The same for a lone node, whose other runs are cheap and whose files are its only copy of the data.
const FIRST_LONE_CRASHES_COST: u64 = 56_000;

/// The same with a leader, whose first pass has many other sources, or with threads, which make starts and messages slow.
const FIRST_SLOW_CRASHES_COST: u64 = 7_000;

/// A supplier of plans.
#[cfg_attr(
    not(test),
    expect(dead_code, reason = "a test writes the manual's table")
)]
pub(crate) struct PlanSource {
    pub(crate) name: &'static str,
    pub(crate) kind: SourceKind,
    /// Its calls in each of the first rounds. A seed repeats a failure only if one of them is within [`MIN_ROUNDS`].
    pub(super) first_calls: [u64; 4],
    /// What its runs may cost after the first pass, in percent of the cost of the random runs.
    pub(super) weight: u64,
    effect: &'static str,
    needs: &'static str,
    /// Tests what `plans` does not test itself, or only at the cost of a plan.
    pub(super) applies: fn(&SourceInput<'_>) -> bool,
    /// The plans of a call; none if it has nothing new.
    pub(super) plans: fn(&SourceInput<'_>) -> Vec<Plan>,
}

/// All sources, in the order of a round. Those that find the most for their cost have the earliest calls.
#[rustfmt::skip]
pub(crate) const SOURCES: &[PlanSource] = &[
    PlanSource {
        name: "short scenarios", kind: Short, first_calls: [SHORT_CALLS_PER_ROUND; 4], weight: 30,
        effect: "One short list of faults meets every short script of requests, each on a key of its own.",
        needs: "siblings, registers, a set or a counter; runs of at least the usual size; neither real time nor `--rate`",
        applies: |input| !input.bounds.is_restricted(),
        plans: short_scenarios,
    },
    PlanSource {
        name: "contention", kind: Reshaped, first_calls: [1, 0, 0, 0], weight: 50,
        effect: "There are no faults, and clients hardly pause.",
        needs: "transactions with a leader",
        applies: |input| input.bounds.has_leader() && input.bounds.has_transactions(),
        plans: |input| input.reshape(|plan, bounds, _| condense(plan, bounds)),
    },
    PlanSource {
        name: "slow writer", kind: Early, first_calls: [1, 0, 0, 0], weight: 10,
        effect: "One writer's messages to the services stall, so that others meet its writes half done. With `reorder`, the last writes at each node then overtake each other.",
        needs: "a service, several nodes and clients, neither `--latency` nor `--rate`",
        applies: |input| input.features.uses_services,
        plans: |input| [directed::slow_writer, directed::overtaken_writes].into_iter().flat_map(|plan| input.directed(plan)).collect(),
    },
    PlanSource {
        name: "bursts", kind: Early, first_calls: [1, 0, 0, 0], weight: 20,
        effect: "All clients use one key at one node, which shows a missing lock.",
        needs: "several threads and clients, a machine with virtual time, neither `--time real` nor `--rate`",
        applies: |input| input.features.has_threads,
        plans: |input| input.directed(directed::bursts),
    },
    PlanSource {
        name: "isolated reads", kind: Early, first_calls: [0, 0, 1, 0], weight: 2,
        effect: "Each node in turn is isolated. Reads come to it, and to the others while one of them takes over.",
        needs: "a leader, at least three nodes, `partition`, virtual time, a claim other than `eventual`",
        applies: |_| true,
        plans: isolated_reads,
    },
    PlanSource {
        name: "leader schedule", kind: Reshaped, first_calls: [5, 0, 0, 4], weight: 120,
        effect: "Faults choose each leader, to stage cases such as figure 8 of the Raft paper.",
        needs: "registers with a leader, at least three nodes, `partition` and `pause`",
        applies: |input| input.bounds.has_leader() && !input.bounds.has_transactions(),
        plans: |input| input.reshape(|plan, bounds, random| schedule_leaders(plan, bounds, input.seed, random)),
    },
    PlanSource {
        name: "unusual values", kind: Directed, first_calls: [0, 0, 1, 0], weight: 1,
        effect: "Each value gets its own key, which shows a lost `0` or `false`. Each optional request is sent. In a second run, all nodes then restart.",
        needs: "values that `--leave-out` does not exclude",
        applies: |_| true,
        plans: unusual_values,
    },
    PlanSource {
        name: "piled-up input", kind: Directed, first_calls: [0, 0, 1, 0], weight: 1,
        effect: "80 requests wait for one node at once, and then twice as many, as long as they stay cheap.",
        needs: "runs of at least the usual size, no `--rate`",
        applies: |input| !input.bounds.is_restricted(),
        plans: |input| input.directed(|bounds, seed| piled_up_input(bounds, seed, input.number)),
    },
    PlanSource {
        name: "new keys", kind: Reshaped, first_calls: [0, 1, 0, 1], weight: 70,
        effect: "Transactions race for two new keys, without faults.",
        needs: "a program whose transactions get new keys",
        applies: |input| input.capabilities.is_program && input.bounds.has_transactions(),
        plans: |input| input.reshape(race_for_new_keys),
    },
    PlanSource {
        name: "stalled commits", kind: Reshaped, first_calls: [0, 1, 0, 1], weight: 100,
        effect: "Clients hardly pause, while one node after the other is briefly paused.",
        needs: "transactions with a leader, `pause`",
        applies: |input| input.bounds.has_leader() && input.bounds.has_transactions() && input.allows(Pause),
        plans: |input| input.reshape(stall_commits),
    },
    PlanSource {
        name: "actions", kind: Reshaped, first_calls: [0, 2, 1, 1], weight: 60,
        effect: "Nodes are asked for their actions in a random run, and may crash during them.",
        needs: "a node that offers actions",
        applies: |input| input.wants(Actions),
        plans: actions,
    },
    PlanSource {
        name: "restarts", kind: Directed, first_calls: [1, 0, 0, 0], weight: 25,
        effect: "Single nodes, and then all nodes, restart quickly after a run without other faults.",
        needs: "`stop`, `crash` or `power-loss`, virtual time",
        applies: |_| true,
        plans: |input| input.directed(|bounds, seed| directed::restarts(bounds, seed, input.number)),
    },
    PlanSource {
        name: "overtaken messages", kind: Aimed, first_calls: [0, 0, 1, 0], weight: 5,
        effect: "A message of each type that was seen is held while a key is written. The leader is cut off when it has arrived.",
        needs: "registers with a leader, `reorder` and `partition`, virtual time",
        applies: |input| input.bounds.time == Time::Virtual,
        plans: |input| input.directed(|bounds, seed| overtaken_messages(bounds, seed, &input.subject.message_types())),
    },
    PlanSource {
        name: "held messages", kind: Reshaped, first_calls: [0, 0, 1, 0], weight: 40,
        effect: "Single messages are delayed until a later term.",
        needs: "a leader, `reorder`, no `--latency`",
        applies: |input| input.bounds.has_leader(),
        plans: |input| input.reshape(hold_messages),
    },
    PlanSource {
        name: "late retries", kind: Reshaped, first_calls: [0, 0, 1, 0], weight: 50,
        effect: "Clients retry after many other writes, and after a failover or a restart of all nodes.",
        needs: "registers with a leader and retries, `client-loss`",
        applies: |input| input.bounds.has_leader() && !input.bounds.has_transactions() && input.allows(ClientLoss),
        plans: |input| input.reshape(delay_retries),
    },
    PlanSource {
        name: "lost disk", kind: Reshaped, first_calls: [0, 0, 1, 0], weight: 40,
        effect: "A node loses its disk while another node lags and the leader is cut off.",
        needs: "a leader, `--replace-disks`",
        applies: |input| input.request.replaces_disks && input.bounds.has_leader(),
        plans: lost_disk,
    },
    PlanSource {
        name: "replaced disk", kind: Reshaped, first_calls: [0, 0, 1, 1], weight: 50,
        effect: "A node with an empty or old disk takes writes before it hears from the others.",
        needs: "neither a leader nor transactions, `--replace-disks`",
        applies: |input| input.request.replaces_disks && !input.bounds.has_leader() && !input.bounds.has_transactions(),
        plans: |input| input.reshape(|plan, _, random| replace_disk(plan, random)),
    },
    PlanSource {
        name: "crash sites", kind: Aimed, first_calls: [0, 1, 0, 1], weight: 50,
        effect: "Nodes crash at the distinct file operations of earlier runs, or these fail, until none is left.",
        needs: "`crash`, `power-loss` or `disk-error`, virtual time",
        applies: |_| true,
        plans: crash_sites,
    },
    PlanSource {
        name: "idle periods", kind: Idle, first_calls: [0, 1, 1, 0], weight: 1,
        effect: "The nodes get no request for a long time, so that slow timers fire.",
        needs: "virtual time; only a program's first such dialect",
        applies: |input| !input.request.follows_virtual_dialect,
        plans: idle_period,
    },
    PlanSource {
        name: large::VALUES, kind: Large, first_calls: [0, 0, 1, 1], weight: 1,
        effect: "Values of 70 KB and 1 MB are written, and all nodes restart.",
        needs: "siblings or registers with long texts; runs of at least the usual size; neither real time nor `--rate`",
        applies: |input| !input.bounds.is_restricted(),
        plans: large::large_values,
    },
    PlanSource {
        name: large::BACKLOGS, kind: Large, first_calls: [0, 0, 0, large::FIRST_BACKLOGS], weight: 30,
        effect: "One node is cut off, down or not yet started, while another gets thousands of writes.",
        needs: "a workload whose state grows; runs of at least the usual size; neither real time nor `--rate`",
        applies: |input| !input.bounds.is_restricted(),
        plans: large::backlog,
    },
];

/// The names of all sources.
pub fn source_names() -> impl Iterator<Item = &'static str> {
    SOURCES.iter().map(|source| source.name)
}

fn short_scenarios(input: &SourceInput<'_>) -> Vec<Plan> {
    let Some(all) = ShortScenarios::of(input.bounds, input.capabilities.max_down) else {
        return Vec::new();
    };
    let first_calls = SHORT_CALLS_PER_ROUND * FIRST_ROUNDS;
    let rounds = input.request.first_rounds();
    let without_upgrades = if input.bounds.has_leader() {
        FIRST_SHORT_RUNS_WITH_LEADER
    } else {
        FIRST_SHORT_RUNS
    };
    let first_runs =
        (without_upgrades + all.lists_with_upgrades()).min(SHORT_CALLS_PER_ROUND * rounds);
    // The first pass has each scenario once. Later calls go on where it has ended, until each node has been hit.
    let (number, end) = match input.number.checked_sub(first_calls) {
        None => (input.number, first_runs.min(all.runs())),
        Some(later) => (
            first_runs.min(all.runs()) + later,
            all.runs() * u64::from(input.bounds.nodes),
        ),
    };
    let first_seed = input.seed.wrapping_sub(input.number);
    input.directed(|_, _| {
        (number < end)
            .then(|| all.plan(number, first_seed))
            .flatten()
    })
}

fn actions(input: &SourceInput<'_>) -> Vec<Plan> {
    let offered = input.subject.offered_actions();
    let random = &mut input.random();
    if offered.is_empty() {
        return Vec::new();
    }
    let shape = with_mixed_faults(input.bounds.clone(), input.request.policy, random);
    let mut plan = input.subject.plan(input.seed, &shape);
    plan.add_actions(&offered, input.bounds, random);
    vec![plan]
}

fn lost_disk(input: &SourceInput<'_>) -> Vec<Plan> {
    // Another disk has each acknowledged write only as long as all nodes are members.
    let mut shape = input.bounds.clone();
    shape.faults.retain(|fault| *fault == Partition);
    shape.faults.push(DiskLoss);
    vec![input.subject.plan(input.seed, &shape)]
}

fn crash_sites(input: &SourceInput<'_>) -> Vec<Plan> {
    let is_slow = input.bounds.has_leader() || input.features.has_threads;
    let budget = match (input.is_first_call, is_slow) {
        (false, _) => 0,
        (true, false) if input.bounds.nodes == 1 => FIRST_LONE_CRASHES_COST,
        (true, false) => FIRST_CRASHES_COST,
        (true, true) => FIRST_SLOW_CRASHES_COST,
    };
    let of_errors = input
        .wants(DiskError)
        .then(|| input.request.without_guesses(input.bounds));
    input
        .subject
        .next_aimed_plans(input.bounds, of_errors.as_ref(), budget)
}

fn unusual_values(input: &SourceInput<'_>) -> Vec<Plan> {
    [
        directed::unusual_values,
        values_across_restart,
        directed::membership_change,
    ]
    .into_iter()
    .flat_map(|plan| input.directed(plan))
    .collect()
}

fn isolated_reads(input: &SourceInput<'_>) -> Vec<Plan> {
    [directed::isolated_reads, takeover_reads]
        .into_iter()
        .flat_map(|plan| input.directed(plan))
        .collect()
}

fn idle_period(input: &SourceInput<'_>) -> Vec<Plan> {
    let lasting = |events: u64| {
        let factor = events
            .checked_div(input.first_events.unwrap_or(0))
            .unwrap_or(0);
        MIN_IDLE_PERIOD
            .times(factor.max(1))
            .min(input.capabilities.max_idle_period)
    };
    let length = match input.number {
        0 => MIN_IDLE_PERIOD,
        1 if input.request.first_rounds() < FIRST_ROUNDS => lasting(IDLE_EVENTS),
        _ => lasting(LONG_IDLE_EVENTS),
    };
    if input.number == 1 && length == MIN_IDLE_PERIOD {
        return Vec::new();
    }
    input.directed(|bounds, seed| directed::idle_period(bounds, seed, length))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_has_the_table_of_sources() {
        let row = |source: &PlanSource| {
            let PlanSource {
                name,
                weight,
                effect,
                needs,
                ..
            } = source;
            let kind = if source.kind == Reshaped {
                "reshaped"
            } else {
                "directed"
            };
            format!("| {name} | {kind} | {weight} | {needs} | {effect} |\n")
        };
        let table = format!("--- |\n{}\n", SOURCES.iter().map(row).collect::<String>());
        let manual = std::fs::read_to_string(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../docs/development/schedule.md"
        ));
        assert!(
            manual.unwrap().contains(&table),
            "docs/development/schedule.md should have:\n{table}"
        );
    }
}
