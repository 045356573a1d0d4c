//! The clients of a run on registers: what they expect, and how responses are recorded.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use sibcheck_checkers::{
    Invariant,
    history::{self, Header, OpId, Status},
    numbers::make_numbers_exact,
    registers::{
        Budget, check_claim,
        history::{Action, Interner, RegisterHistory, Tables, Time, ValueId},
    },
};
use sibcheck_stores::RegisterAct;

use super::{Act, Behaviour, Expectation, Registers, codec::max_staleness_ms};
use crate::{
    simulation::Nanos,
    workloads::{self, Call, Invocation, RetryTarget, RunSetup},
};

/// One operation, as it is recorded.
type RegisterOperation = history::Operation<Action>;

/// A node's reply.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// The value of the key; null if it is absent.
    Value(Json),
    /// The request was applied.
    Done,
    /// A compare-and-set did not find the expected value.
    Mismatch,
    /// A definite failure: the request had no effect.
    Failed,
    /// An indefinite error: the request may still take effect.
    Uncertain,
    /// A redirect: the node is not the leader and has done nothing.
    NotLeading(RetryTarget),
}

/// The clients of one run.
#[derive(Debug)]
pub struct Clients {
    values: Vec<Json>,
    interner: Interner,
    initial: ValueId,
    /// The values that each client read or wrote, oldest first, by key.
    seen: Vec<BTreeMap<u32, Vec<ValueId>>>,
    /// The value that a client will write in place of what it is reading.
    updating: BTreeMap<usize, u32>,
    final_reads: BTreeSet<OpId>,
    behaviour: Behaviour,
    bounded_reads: bool,
    staleness_bounds: BTreeMap<OpId, Time>,
    /// How many replies named another node as the leader.
    redirects: u64,
    /// How many replies said that there is no leader, or did not name it.
    leaderless_replies: u64,
}

impl workloads::Clients<Registers> for Clients {
    fn new(setup: RunSetup<'_>, behaviour: Behaviour) -> Self {
        let mut interner = Interner::default();
        Self {
            values: setup.values.to_vec(),
            initial: interner.value(&Json::Null),
            interner,
            seen: Vec::new(),
            updating: BTreeMap::new(),
            final_reads: BTreeSet::new(),
            behaviour,
            // Clocks that do not follow the simulation cannot keep a bound in its time.
            bounded_reads: behaviour.bounds && setup.clocks_agree,
            staleness_bounds: BTreeMap::new(),
            redirects: 0,
            leaderless_replies: 0,
        }
    }

    fn complete_header(&self, _header: &mut Header) {}

    fn tables(&mut self) -> Tables {
        Tables {
            values: self.interner.clone().into_values(),
            initial: self.initial,
            final_reads: self.final_reads.iter().copied().collect(),
            most_stale: self.staleness_bounds.clone(),
        }
    }

    fn begin(&mut self, call: Call, act: Act, _log: &[RegisterOperation]) -> Invocation<Registers> {
        match act {
            Act::Read => self.read(call),
            Act::Write { value } => self.write(value),
            Act::Delete => Invocation {
                action: Action::Write(self.initial),
                payload: RegisterAct::Delete,
            },
            Act::Update { value } => {
                self.updating.insert(call.client, value);
                self.read(call)
            }
            Act::Cas { from, value } => match self.expected(call, from) {
                Some(expected) => self.compare_and_set(expected, value),
                None => self.read(call),
            },
        }
    }

    fn final_read(&mut self, call: Call) -> Invocation<Registers> {
        self.final_reads.insert(call.op);
        self.read(call)
    }

    fn demote_final_read(&mut self, op: OpId, _action: &mut Action) {
        self.final_reads.remove(&op);
    }

    fn safety_violations(&mut self, history: &RegisterHistory) -> Vec<Invariant> {
        let final_reads = std::mem::take(&mut self.final_reads);
        let violated = self.violations(history);
        self.final_reads = final_reads;
        violated
            .into_iter()
            .map(|(invariant, _)| invariant)
            .collect()
    }

    fn violations(&mut self, history: &RegisterHistory) -> Vec<(Invariant, Option<u32>)> {
        /// The run goes on meanwhile, so the search has to be short.
        const MAX_STEPS: u64 = 200_000;
        let mut history = history.clone();
        history.tables = self.tables();
        let budget = Budget {
            steps: MAX_STEPS,
            ..Budget::default()
        };
        let verdict = history
            .header
            .claim
            .and_then(|claim| check_claim(&history, claim, budget).ok());
        let violations = verdict.into_iter().flat_map(|verdict| verdict.violations);
        violations
            .map(|violation| (violation.invariant, Some(violation.key)))
            .collect()
    }

    fn returns_write(&mut self, history: &RegisterHistory, write: Call) -> bool {
        let read = history.operations.last().map(|read| read.action);
        matches!(
            (history.operations[write.op.at()].action, read),
            (Action::Write(written), Some(Action::Read(Some(returned)))) if written == returned
        )
    }

    fn final_read_result(&self, action: &Action) -> String {
        match action {
            Action::Read(value) => format!("{value:?}"),
            Action::Write(_) | Action::CompareAndSet { .. } | Action::Append(_) => String::new(),
        }
    }

    fn record_reply(&mut self, call: Call, reply: Reply, action: &mut Action) -> Option<Status> {
        let current = match (reply, action) {
            (Reply::Uncertain, _) => return None,
            (Reply::Value(value), Action::Read(returned)) => {
                let value = self.intern(value);
                *returned = Some(value);
                value
            }
            (Reply::Mismatch, Action::CompareAndSet { swapped, .. }) => {
                *swapped = false;
                return Some(Status::Ok);
            }
            (Reply::Done, Action::Write(value) | Action::CompareAndSet { new: value, .. }) => {
                *value
            }
            // The request had no effect, or the response is of the wrong kind and holds nothing that could be recorded.
            (
                Reply::Failed
                | Reply::Value(_)
                | Reply::Done
                | Reply::Mismatch
                | Reply::NotLeading(_),
                _,
            ) => {
                return Some(Status::Fail);
            }
        };
        self.seen_by(call.client)
            .entry(call.key)
            .or_default()
            .push(current);
        Some(Status::Ok)
    }

    fn redirect_target(&mut self, reply: &Reply) -> Option<RetryTarget> {
        let Reply::NotLeading(target) = *reply else {
            return None;
        };
        match target {
            RetryTarget::Node(_) => self.redirects += 1,
            RetryTarget::Later => self.leaderless_replies += 1,
        }
        Some(target)
    }

    fn retries_after_timeout(&self) -> bool {
        self.behaviour.repeats
    }

    fn situations(&self) -> Vec<(&'static str, u64)> {
        let all = [
            ("requests that were sent on to the leader", self.redirects),
            (
                "requests to a node that knew no leader",
                self.leaderless_replies,
            ),
        ];
        // Most programs serve requests at every node, so a count of zero is no gap in coverage.
        all.into_iter().filter(|(_, times)| *times > 0).collect()
    }

    fn next_in_step(
        &mut self,
        call: Call,
        status: Status,
        log: &[RegisterOperation],
    ) -> Option<Invocation<Registers>> {
        let value = self.updating.remove(&call.client)?;
        let read = log.get(call.op.at())?;
        match (status, read.action) {
            (Status::Ok, Action::Read(Some(found))) if self.is_absent(found) => {
                Some(self.write(value))
            }
            (Status::Ok, Action::Read(Some(found))) => Some(self.compare_and_set(found, value)),
            _ => None,
        }
    }

    /// Works as in Jepsen: when the outcome of an operation is unknown, its process is replaced by a new one.
    fn on_indeterminate(&mut self, call: Call, action: &Action) -> bool {
        let renamed = !matches!(action, Action::Read(_));
        if renamed {
            self.seen_by(call.client).clear();
        }
        renamed
    }
}

impl workloads::ReplicaObserver<Registers> for Clients {}

impl Clients {
    fn read(&mut self, call: Call) -> Invocation<Registers> {
        if self.bounded_reads {
            let bound = Nanos::from_millis(max_staleness_ms(call.op.0));
            self.staleness_bounds.insert(call.op, bound.0);
        }
        Invocation {
            action: Action::Read(None),
            payload: RegisterAct::Read,
        }
    }

    fn seen_by(&mut self, client: usize) -> &mut BTreeMap<u32, Vec<ValueId>> {
        while self.seen.len() <= client {
            self.seen.push(BTreeMap::new());
        }
        &mut self.seen[client]
    }

    fn is_absent(&self, value: ValueId) -> bool {
        self.interner.named(value).is_null()
    }

    /// Interns a value. Equal numbers are one value, because some languages write 1 as 1.0.
    fn intern(&mut self, mut value: Json) -> ValueId {
        make_numbers_exact(&mut value);
        self.interner.value(&value)
    }

    fn plan_value(&self, position: u32) -> Json {
        self.values
            .get(position as usize)
            .cloned()
            .unwrap_or_default()
    }

    fn write(&mut self, position: u32) -> Invocation<Registers> {
        let value = self.plan_value(position);
        Invocation {
            action: Action::Write(self.intern(value.clone())),
            payload: RegisterAct::Write(value),
        }
    }

    fn compare_and_set(&mut self, expected: ValueId, position: u32) -> Invocation<Registers> {
        let from = self.interner.named(expected).clone();
        let to = self.plan_value(position);
        Invocation {
            action: Action::CompareAndSet {
                expected,
                new: self.intern(to.clone()),
                swapped: true,
            },
            payload: RegisterAct::CompareAndSet { from, to },
        }
    }

    /// Returns the value that a client expects; `None` if it has seen none.
    fn expected(&mut self, call: Call, from: Expectation) -> Option<ValueId> {
        let back = match from {
            Expectation::LastSeen => 0,
            Expectation::Stale(back) => back as usize,
            Expectation::Value(position) => {
                let value = self.plan_value(position);
                return (!value.is_null()).then(|| self.intern(value));
            }
        };
        let seen = self.seen.get(call.client)?.get(&call.key)?;
        let seen = seen
            .iter()
            .rev()
            .copied()
            .filter(|value| !self.is_absent(*value));
        let mut distinct: Vec<ValueId> = Vec::new();
        for value in seen {
            if distinct.last() != Some(&value) {
                distinct.push(value);
            }
            if distinct.len() > back {
                break;
            }
        }
        distinct.last().copied()
    }
}
