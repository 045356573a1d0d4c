//! Statistics over the runs of a campaign.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sibcheck_checkers_core::{Outcome, history::Status, judged::Operation, verdict::Exercised};
use sibcheck_simulator::{
    plans::Plan,
    simulation::{FaultName, Traffic},
    with_words,
    workloads::Schema as _,
};
use sibcheck_stores::Load;

use super::CheckedRun;

/// The situation of a request from a node to a service. It is listed only if it arose.
pub const SERVICE_REQUESTS: &str = "requests to services";

/// The situation of a run whose clients were stopped by heavy traffic. It is listed only if it arose.
pub const THROTTLED_RUNS: &str = "runs whose clients stopped early because of heavy traffic";

/// The situation of a run whose clients were stopped by the time limit. It is listed only if it arose.
pub const SLOW_RUNS: &str =
    "runs whose clients stopped early because the program is slower than real time";

/// The statistics of a campaign.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Tally {
    /// Runs by outcome.
    pub outcomes: BTreeMap<Outcome, u64>,
    /// Client operations that the plans asked for.
    pub operations: u64,
    /// Final reads, made after each run had settled.
    pub final_reads: u64,
    /// What happened to messages in the network.
    pub traffic: Traffic,
    /// Faults by kind.
    pub faults: BTreeMap<FaultName, FaultCount>,
    /// Situations that arose, by their names, in the order of the workload.
    pub situations: Counts,
    /// The load on the nodes.
    pub load: Load,
    /// Writes that were in progress during a partition.
    pub writes_during_partition: u64,
    /// How often each invariant had something to test.
    pub exercised: Exercised,
    /// Why runs were inconclusive.
    pub unknown: BTreeMap<String, u64>,
    /// How reads ended, final reads included.
    pub reads: Answers,
    /// How writes and deletes ended.
    pub writes: Answers,
    /// How writes of the longest values ended, of programs.
    pub big_writes: Answers,
    /// How many values had each stable latency, in whole milliseconds, where that is measured.
    pub delays: BTreeMap<u64, u64>,
    /// How many operations were answered after a time from this power of two nanoseconds to the next.
    pub latencies: BTreeMap<u32, u64>,
}

/// Counts by name, in the order in which the names first appeared.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(String, u64)>")]
pub struct Counts(Vec<(&'static str, u64)>);

/// The names are kept for as long as the process runs: they are few.
impl From<Vec<(String, u64)>> for Counts {
    fn from(read: Vec<(String, u64)>) -> Self {
        let kept = read.into_iter().map(|(name, count)| (&*name.leak(), count));
        Self(kept.collect())
    }
}

impl Counts {
    /// The count of a name, 0 if it is missing.
    pub fn count(&self, name: &str) -> u64 {
        let found = self.0.iter().find(|(known, _)| *known == name);
        found.map_or(0, |(_, count)| *count)
    }

    /// Every name with its count.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, u64)> + '_ {
        self.0.iter().copied()
    }

    /// Adds counts. O(names) if they always come in the same order.
    fn add(&mut self, counts: impl IntoIterator<Item = (&'static str, u64)>) {
        for (position, (name, count)) in counts.into_iter().enumerate() {
            let same = |(known, _): &(&'static str, u64)| *known == name;
            let place = match self.0.get(position) {
                Some(here) if same(here) => Some(position),
                _ => self.0.iter().position(same),
            };
            match place {
                Some(place) => self.0[place].1 += count,
                None => self.0.push((name, count)),
            }
        }
    }
}

/// How many faults of a kind there were, and what they did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultCount {
    /// How many the plans contain.
    pub planned: u64,
    /// How many affected something. The others count as not exercised, however long they lasted.
    pub exercised: u64,
    /// How many messages and records they affected.
    pub affected: u64,
}

/// How operations of a kind ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answers {
    /// Answered.
    pub ok: u64,
    /// Refused, or, for reads, never answered.
    pub failed: u64,
    /// It is not known whether they took effect.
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

    /// How many there were.
    pub fn all(self) -> u64 {
        self.ok + self.failed + self.unknown
    }
}

/// Adds counts to others by their names.
pub fn add_counts<K: Clone + Ord>(all: &mut BTreeMap<K, u64>, more: &BTreeMap<K, u64>) {
    for (name, count) in more {
        *all.entry(name.clone()).or_default() += count;
    }
}

impl Tally {
    /// How many runs ended with this outcome.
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

    pub(crate) fn count(&mut self, plan: &Plan, judged: &CheckedRun) {
        let CheckedRun { run, told } = judged;
        *self.outcomes.entry(told.outcome()).or_default() += 1;
        self.operations += run.planned as u64;
        self.final_reads += (told.operations() - run.planned) as u64;
        self.traffic.add(&run.traffic);
        let situations = told.situations().into_iter();
        self.situations
            .add(situations.chain(run.situations.iter().copied()));
        self.load.add(&run.load);
        let vacuous = |invariant| {
            plan.program.as_ref().is_some_and(
                |dialect| with_words!(dialect.words(), W, words => words.cannot_break(invariant)),
            )
        };
        for (invariant, count) in told.exercised() {
            if count > 0 && !vacuous(invariant) {
                self.exercised.add(invariant, count);
            }
        }
        if told.outcome() == Outcome::Unknown {
            let reasons = told
                .unknown()
                .iter()
                .map(|unknown| told.why_briefly(unknown));
            for reason in reasons.collect::<BTreeSet<_>>() {
                *self.unknown.entry(reason).or_default() += 1;
            }
        }
        for operation in judged.operations() {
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
            self.count_big_writes(plan, judged);
        }
        for delay in told.delays() {
            *self.delays.entry(delay / 1_000_000).or_default() += 1;
        }
        self.count_faults(plan, judged);
    }

    /// Counts the writes of the longest texts.
    fn count_big_writes(&mut self, plan: &Plan, judged: &CheckedRun) {
        let length = |value: &Json| value.as_str().map_or(0, str::len);
        let longest = plan.values.iter().map(length).max().unwrap_or(0);
        let steps = judged.run.steps.iter();
        for ((client, step), operation) in steps.zip(judged.operations()) {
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

    fn count_faults(&mut self, plan: &Plan, judged: &CheckedRun) {
        let run = &judged.run;
        for (fault, record) in plan.faults.iter().zip(&run.faults) {
            let count = self.faults.entry(fault.what.name()).or_default();
            count.planned += 1;
            let affected = record.affected();
            if affected == 0 {
                continue;
            }
            count.exercised += 1;
            count.affected += affected;
            if let (FaultName::Partition, Some(began)) = (fault.what.name(), record.began) {
                let ended = record.ended.unwrap_or(run.healed);
                let under_way = |operation: &Operation<'_>| {
                    let completed = operation.completed;
                    operation.is_write
                        && operation.invoked <= ended.0
                        && completed.is_none_or(|completed| completed >= began.0)
                };
                let planned = judged.operations().take(run.planned);
                self.writes_during_partition += planned.filter(under_way).count() as u64;
            }
        }
    }

    #[doc(hidden)]
    pub fn add(&mut self, other: &Self) {
        add_counts(&mut self.outcomes, &other.outcomes);
        self.operations += other.operations;
        self.final_reads += other.final_reads;
        self.traffic.add(&other.traffic);
        for (name, count) in &other.faults {
            let sum = self.faults.entry(*name).or_default();
            sum.planned += count.planned;
            sum.exercised += count.exercised;
            sum.affected += count.affected;
        }
        self.situations.add(other.situations.iter());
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
    }
}
