//! Statistics over the runs of a campaign.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::{
    Outcome, checked_history::OperationSummary, history::Status, verdict::ExerciseCounts,
};
use sibcheck_simulator::{
    facts::Fact,
    plans::Plan,
    runner::Shortfall,
    simulation::{FaultName, Traffic},
    with_schema,
    workloads::Schema as _,
};
use sibcheck_stores::Load;

use super::{CheckedRun, Situations, Volume};

/// The statistics of a campaign.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Tally {
    /// Runs by outcome.
    pub outcomes: BTreeMap<Outcome, u64>,
    /// Client operations of the plans.
    pub operations: u64,
    /// Final reads, made after each run had settled.
    pub final_reads: u64,
    /// The short scenarios that have passed.
    #[serde(default)]
    pub short_scenarios: u64,
    /// The most data that a run has held.
    #[serde(default)]
    pub volume: Volume,
    /// The message counts of the network.
    pub traffic: Traffic,
    /// Faults by kind.
    pub faults: BTreeMap<FaultName, FaultCount>,
    /// The situations that arose.
    pub situations: Situations,
    /// The load on the nodes.
    pub load: Load,
    /// Writes that were in flight during a partition.
    pub writes_during_partition: u64,
    /// How often each invariant had something to test.
    pub exercised: ExerciseCounts,
    /// Inconclusive runs by reason.
    pub unknown: BTreeMap<String, u64>,
    /// What this machine could not do in any run, even in one that is not counted otherwise.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub shortfalls: BTreeSet<Shortfall>,
    /// The outcomes of reads, final reads included.
    pub reads: Answers,
    /// The outcomes of writes and deletes.
    pub writes: Answers,
    /// The outcomes of writes of the longest values, for programs only.
    pub big_writes: Answers,
    /// A histogram of the stable latencies of values, in whole milliseconds, where they are measured.
    pub delays: BTreeMap<u64, u64>,
    /// A histogram of response times: bucket `k` counts operations that took from 2^k to 2^(k+1) nanoseconds.
    pub latencies: BTreeMap<u32, u64>,
}

/// Statistics of one kind of fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultCount {
    /// The number of faults in the plans.
    pub planned: u64,
    /// The number that affected something. The others count as not exercised, however long they lasted.
    pub exercised: u64,
    /// The number of messages and records that they affected.
    pub affected: u64,
}

/// Operations of one kind, counted by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answers {
    /// Succeeded.
    pub ok: u64,
    /// Refused, or, for reads, without a response.
    pub failed: u64,
    /// Indeterminate: they may or may not have taken effect.
    pub unknown: u64,
}

impl Answers {
    fn count(&mut self, status: Status) {
        match status {
            Status::Ok => self.ok += 1,
            Status::Fail => self.failed += 1,
            Status::Info => self.unknown += 1,
        }
    }

    fn add(&mut self, other: Self) {
        self.ok += other.ok;
        self.failed += other.failed;
        self.unknown += other.unknown;
    }

    /// The total number of operations.
    pub fn all(self) -> u64 {
        self.ok + self.failed + self.unknown
    }
}

/// Adds each count in `more` to the count with the same key in `all`.
pub fn add_counts<K: Clone + Ord>(all: &mut BTreeMap<K, u64>, more: &BTreeMap<K, u64>) {
    for (name, count) in more {
        *all.entry(name.clone()).or_default() += count;
    }
}

impl Tally {
    /// The number of runs with this outcome.
    pub fn runs(&self, outcome: Outcome) -> u64 {
        self.outcomes.get(&outcome).copied().unwrap_or(0)
    }

    /// The verdict on the whole campaign. One violation is enough for `Violated`. Runs in which
    /// nothing of interest happened prove nothing, so a campaign with only such runs is `Unknown`.
    pub fn outcome(&self) -> Outcome {
        if self.runs(Outcome::Violated) > 0 {
            Outcome::Violated
        } else if self.runs(Outcome::Valid) > 0 {
            Outcome::Valid
        } else {
            Outcome::Unknown
        }
    }

    /// Counts a run.
    pub fn count(&mut self, plan: &Plan, run: &CheckedRun) {
        self.count_as(run.history.verdict().outcome, plan, run);
    }

    /// Counts the messages and the faults of a run that the failure of a node has ended. It has no outcome.
    pub(crate) fn count_failed(&mut self, plan: &Plan, run: &CheckedRun) {
        self.traffic.add(&run.record.traffic);
        self.count_faults(plan, run, |_| true);
    }

    /// Counts a run with this outcome, which may follow from its logs.
    pub(crate) fn count_as(&mut self, outcome: Outcome, plan: &Plan, run: &CheckedRun) {
        let CheckedRun { record, history } = run;
        *self.outcomes.entry(outcome).or_default() += 1;
        self.operations += record.planned as u64;
        self.final_reads += (history.metadata().operation_count - record.planned) as u64;
        self.traffic.add(&record.traffic);
        self.situations.add_run(run);
        self.load.add(&record.load);
        let vacuous = |invariant| {
            plan.program.as_ref().is_some_and(
                |dialect| with_schema!(dialect.schema(), W, schema => schema.cannot_break(invariant)),
            )
        };
        for (invariant, count) in history.exercised() {
            if count > 0 && !vacuous(invariant) {
                self.exercised.add(invariant, count);
            }
        }
        if outcome == Outcome::Unknown {
            let reasons = history
                .verdict()
                .unknown
                .iter()
                .map(|unknown| history.why_briefly(unknown));
            for reason in reasons.gather::<BTreeSet<_>>() {
                *self.unknown.entry(reason).or_default() += 1;
            }
        }
        for operation in run.operations() {
            if let Some(power) = operation.latency_power() {
                *self.latencies.entry(power).or_default() += 1;
            }
            if operation.is_write {
                self.writes.count(operation.status);
            } else {
                self.reads.count(operation.status);
            }
        }
        if plan.program.is_some() {
            self.count_big_writes(plan, run);
        }
        if !record.facts.has(Fact::UnseenTimers) {
            for delay in history.verdict().figures.delays() {
                *self.delays.entry(delay / 1_000_000).or_default() += 1;
            }
        }
        self.count_faults(plan, run, |_| true);
    }

    /// Lets the result of its only run, a chain, stand for so many further parts too.
    pub(crate) fn count_later_parts(&mut self, parts: u64) {
        for runs in self.outcomes.values_mut() {
            *runs += parts;
        }
        let situations = &mut self.situations;
        // A level holds only if it was kept by as many runs as are valid.
        for (level, _) in situations.kept_levels.clone().iter() {
            situations.kept_levels.note(level, parts);
        }
        if situations.facts.has(Fact::Recovered) {
            situations.facts.note(Fact::Recovered, parts);
        }
    }

    /// Counts the writes of the longest strings.
    fn count_big_writes(&mut self, plan: &Plan, run: &CheckedRun) {
        let length = |value: &Json| value.as_str().map_or(0, str::len);
        let longest = plan.values.iter().map(length).max().unwrap_or(0);
        let steps = run.record.steps.iter();
        for ((client, step), operation) in steps.zip(run.operations()) {
            let act = plan.clients[*client][*step].act;
            let value = act
                .values()
                .first()
                .map(|value| &plan.values[*value as usize]);
            if operation.is_write && value.is_some_and(|value| length(value) == longest) {
                self.big_writes.count(operation.status);
            }
        }
    }

    /// Counts the faults of a run that are of the wanted kinds.
    pub(crate) fn count_faults(
        &mut self,
        plan: &Plan,
        run: &CheckedRun,
        is_wanted: fn(FaultName) -> bool,
    ) {
        let mut partitions = Vec::new();
        for (fault, effects) in plan.faults.iter().zip(&run.record.faults) {
            if !is_wanted(fault.what.name()) {
                continue;
            }
            let count = self.faults.entry(fault.what.name()).or_default();
            count.planned += 1;
            let affected = effects.affected();
            if affected == 0 {
                continue;
            }
            count.exercised += 1;
            count.affected += affected;
            if let (FaultName::Partition, Some(began)) = (fault.what.name(), effects.began) {
                partitions.push((began.0, effects.ended.unwrap_or(run.record.healed).0));
            }
        }
        self.writes_during_partition += writes_during(&partitions, run);
    }

    /// Adds the statistics of other runs.
    pub fn add(&mut self, other: &Self) {
        add_counts(&mut self.outcomes, &other.outcomes);
        self.operations += other.operations;
        self.final_reads += other.final_reads;
        self.short_scenarios += other.short_scenarios;
        self.volume.add(other.volume);
        self.traffic.add(&other.traffic);
        for (name, count) in &other.faults {
            let sum = self.faults.entry(*name).or_default();
            sum.planned += count.planned;
            sum.exercised += count.exercised;
            sum.affected += count.affected;
        }
        self.situations.add(&other.situations);
        self.load.add(&other.load);
        self.writes_during_partition += other.writes_during_partition;
        for (invariant, count) in other.exercised.iter() {
            self.exercised.add(invariant, count);
        }
        self.reads.add(other.reads);
        self.writes.add(other.writes);
        self.big_writes.add(other.big_writes);
        add_counts(&mut self.delays, &other.delays);
        add_counts(&mut self.latencies, &other.latencies);
        add_counts(&mut self.unknown, &other.unknown);
        self.shortfalls.extend(other.shortfalls.iter().cloned());
    }
}

/// The number of a plan's writes that were in flight during each of these times, summed up.
fn writes_during(times: &[(u64, u64)], run: &CheckedRun) -> u64 {
    if times.is_empty() {
        return 0;
    }
    let (mut begins, mut ends): (Vec<u64>, Vec<u64>) = times.iter().copied().unzip();
    begins.sort_unstable();
    ends.sort_unstable();
    let overlapping = |write: OperationSummary<'_>| {
        let completed = write.completed.unwrap_or(u64::MAX);
        let begun = begins.partition_point(|began| *began <= completed);
        begun.saturating_sub(ends.partition_point(|ended| *ended < write.invoked)) as u64
    };
    let planned = run.operations().take(run.record.planned);
    planned.filter(|op| op.is_write).map(overlapping).sum()
}
