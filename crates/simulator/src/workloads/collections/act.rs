//! What a client does in one step, and the weight of each request.

use serde::{Deserialize, Deserializer, Serialize, de::Error as _};
use sibcheck_checkers::{Claim, collections::Call, transactions::Interface};

use super::{
    Collections, Messages, Schema, Spec, TransactionOptions,
    micro_ops::{MicroOps, Verb},
    mixed, spec,
};
use crate::{
    choices::{Choices, narrow},
    simulation::{FaultPoint, Nanos, Purpose},
    workloads::{ActGenerator, Acts, ClientProfile, PlanValues},
};

/// What a client does in one step: it makes a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Act {
    /// The request.
    #[serde(deserialize_with = "deserialize_by_name")]
    pub(crate) call: Call,
    /// The index of the value that the request sends, if it sends one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) value: Option<u32>,
    /// How many of the following keys the request names besides its own. Only offset requests name several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) more_keys: Option<u8>,
    /// The micro-operations of a transaction.
    #[serde(default, skip_serializing_if = "MicroOps::is_empty")]
    pub(super) txn: MicroOps,
    /// The timestamp at which it reads or writes, where clients choose that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) timestamp: Option<u32>,
    /// The interface, where clients have several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) interface: Option<Interface>,
    /// Where within this commit or split a fault begins that waits for a write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) fault_point: Option<FaultPoint>,
    /// How long the client waits between the requests of an interactive transaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) pause_ns: Option<Nanos>,
}

/// Of a hundred operations, how many are splits, and how many collect garbage, in dialects that have them.
const SPLITS_AND_COLLECTIONS: [u64; 2] = [10, 5];

/// The timestamps that clients choose are multiples of ten up to this many, so that reads meet those of writes.
const TIMESTAMPS: u64 = 40;

/// A commit across three regions takes about this many broadcasts and their responses.
pub(crate) const MAX_FAULT_DELAY: u64 = 20;

fn deserialize_by_name<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Call, D::Error> {
    let name = String::deserialize(deserializer)?;
    name.parse().map_err(D::Error::custom)
}

/// Whether the request sends a value from the plan.
const fn sends_value(call: Call) -> bool {
    matches!(
        call,
        Call::Echo | Call::Broadcast | Call::Add | Call::Send | Call::Enqueue
    )
}

impl Act {
    /// Creates the act for a request. `value` is used only if the request sends one.
    pub fn of(call: Call, value: u32) -> Self {
        Self {
            call,
            value: sends_value(call).then_some(value),
            more_keys: None,
            txn: MicroOps::default(),
            timestamp: None,
            interface: None,
            fault_point: None,
            pause_ns: None,
        }
    }

    pub(crate) fn transaction(txn: MicroOps) -> Self {
        let call = if txn.has_writes() {
            Call::TxnExecute
        } else {
            Call::TxnRead
        };
        Self {
            call,
            txn,
            ..Self::of(Call::TxnRead, 0)
        }
    }

    /// A request of the same workload that sends no new value.
    pub(crate) fn as_read(self) -> Self {
        let read = match self.call {
            Call::Broadcast | Call::Add => Call::Read,
            Call::Send | Call::CommitOffsets => Call::Poll,
            Call::Enqueue => Call::Dequeue,
            _ if self.txn.is_empty() => return self,
            _ => {
                let read = self.txn.iter().take(1).map(|(_, key)| (Verb::Read, key));
                return Self {
                    fault_point: None,
                    ..self.with_steps(read.collect())
                };
            }
        };
        Self::of(read, 0)
    }

    /// The transaction of its first write or append alone, on another key.
    pub(crate) fn first_write_on(self, key: u32) -> Option<Self> {
        let (verb, _) = self
            .txn
            .iter()
            .find(|(verb, _)| matches!(verb, Verb::Write | Verb::Append))?;
        let write = (verb, u16::try_from(key).ok()?);
        Some(self.with_steps([write].into_iter().collect()))
    }

    /// The same act with other micro-operations.
    fn with_steps(self, txn: MicroOps) -> Self {
        Self {
            call: Self::transaction(txn).call,
            txn,
            ..self
        }
    }

    pub(crate) fn is_split(self) -> bool {
        self.txn.iter().any(|(verb, _)| verb == Verb::Split)
    }

    pub(crate) fn is_gc(self) -> bool {
        self.txn.iter().any(|(verb, _)| verb == Verb::Gc)
    }

    /// Its micro-operations.
    pub(crate) fn micro_operations(self) -> impl Iterator<Item = (Verb, u16)> {
        self.txn.iter()
    }

    /// The keys of its micro-operations.
    pub(crate) fn keys(self) -> impl Iterator<Item = u32> {
        self.txn.iter().map(|(_, key)| key.into())
    }

    /// Passes the key of each micro-operation through `map`, with whether it is written.
    pub(crate) fn map_keys(&mut self, mut map: impl FnMut(u32, bool) -> u32) {
        let mapped = |(verb, key): (Verb, u16)| {
            (
                verb,
                u16::try_from(map(key.into(), verb.is_write())).unwrap_or(u16::MAX),
            )
        };
        self.txn = self.txn.iter().map(mapped).collect();
    }
}

impl Acts for Act {
    fn values(self) -> Vec<u32> {
        self.value.into_iter().collect()
    }

    fn with_values(self, remap: &dyn Fn(u32) -> u32) -> Self {
        Self {
            value: self.value.map(remap),
            ..self
        }
    }

    fn plainer(self) -> Vec<Self> {
        let of_one_key = self.more_keys.map(|_| Self {
            more_keys: None,
            ..self
        });
        let transactions = self
            .txn
            .plainer()
            .into_iter()
            .map(|txn| self.with_steps(txn));
        let without_pause = self.pause_ns.map(|_| Self {
            pause_ns: None,
            ..self
        });
        of_one_key
            .into_iter()
            .chain(transactions)
            .chain(without_pause)
            .collect()
    }

    fn alone(self) -> Option<Self> {
        self.call.is_write().then_some(self)
    }

    fn write_in_place_of_delete(self, _value: u32) -> Option<Self> {
        None
    }

    fn varied(self, _random: u32) -> Self {
        self
    }
}

/// The operation mix of one plan: the weight of each request.
#[derive(Clone, Debug)]
pub struct Mix {
    /// Weight multipliers, by the index of the request in its workload.
    factors: [u64; 4],
    /// The percentage of values that were sent before.
    repeat_percent: u64,
    requests: Vec<(Call, u64)>,
    final_read: Option<Call>,
    /// Whether requests about offsets may name several logs.
    several_keys: bool,
    /// Whether writes and reads alternate.
    balanced: bool,
    transactions: Option<TransactionOptions>,
}

fn draw_transaction(
    options: TransactionOptions,
    verbs: &[(Verb, u64)],
    choices: &mut impl Choices,
) -> Act {
    let mut others = [Verb::Split, Verb::Gc]
        .into_iter()
        .zip(SPLITS_AND_COLLECTIONS);
    let other = others.find(|(verb, percent)| {
        options.allows(*verb, 1) && choices.percent(Purpose::Operations, *percent)
    });
    let mut act = Act::transaction(match other {
        Some((verb, _)) => [(verb, 0)].into_iter().collect(),
        None => MicroOps::draw(options.length(), verbs, choices),
    });
    if options.messages == Messages::Mixed && other.is_none() {
        let (interface, steps) = mixed::draw(act.txn, choices);
        act = Act {
            interface: Some(interface),
            ..Act::transaction(steps)
        };
    }
    if options.messages == Messages::Mvcc {
        act.timestamp = Some(10 * narrow(choices.between(Purpose::Operations, 1, TIMESTAMPS)));
    }
    if options.has_splits() && (act.txn.has_writes() || other.is_some()) {
        act.fault_point = Some(FaultPoint {
            delay: narrow(choices.below(Purpose::Operations, MAX_FAULT_DELAY)),
            hits_coordinator: choices.percent(Purpose::Operations, 60),
        });
    }
    act
}

impl ActGenerator<Collections> for Mix {
    fn draw(choices: &mut impl Choices) -> Self {
        let mut weight = |low, high| choices.between(Purpose::Shape, low, high);
        Self {
            factors: [weight(1, 4), weight(1, 4), weight(1, 3), weight(1, 3)],
            repeat_percent: [0, 0, 0, 10][usize::try_from(weight(0, 3)).unwrap_or(0)],
            requests: Vec::new(),
            final_read: None,
            several_keys: false,
            balanced: false,
            transactions: None,
        }
    }

    /// A response can be followed up at another node if clients can read there what was written.
    fn suits(profile: ClientProfile, schema: Option<&Schema>, _claim: Claim) -> bool {
        let spec: Option<&Spec> = schema.map(|schema| spec(schema.model));
        match profile {
            ClientProfile::Outrunning => spec.is_some_and(Spec::has_reads),
            ClientProfile::Alike => spec.is_some_and(|spec| spec.sends_unusual_values),
            ClientProfile::Deleting | ClientProfile::Emptying => false,
        }
    }

    fn apply_profile(&mut self, _profile: ClientProfile) {}

    fn restrict_to(&mut self, schema: &Schema) {
        let spec = spec(schema.model);
        let factors = self.factors.iter().copied().cycle();
        let requests = schema.requests().zip(factors);
        let weight = requests.map(|(request, factor)| (request.call, request.weight * factor));
        self.requests = weight.collect();
        self.final_read = Some(spec.final_read);
        self.several_keys = schema.is_kafka();
        self.transactions = schema.transactions;
    }

    fn balance(&mut self) {
        (self.factors, self.repeat_percent, self.balanced) = ([1; 4], 0, true);
    }

    fn act(
        &self,
        client: u32,
        remaining: u32,
        values: &mut PlanValues,
        choices: &mut impl Choices,
    ) -> Act {
        if let Some(options) = self.transactions {
            let [reads, writes, deletes, _] = self.factors;
            let deletes = if options.has_deletes() {
                deletes / 3
            } else {
                0
            };
            let verbs = [
                (Verb::Read, 4 * reads),
                (options.write_verb(), 4 * writes),
                (Verb::Delete, deletes * writes),
            ];
            return draw_transaction(options, &verbs, choices);
        }
        let weights: Vec<u64> = self.requests.iter().map(|(_, weight)| *weight).collect();
        let at = match weights.len() {
            0 | 1 => 0,
            2 if self.balanced => (client ^ remaining) as usize % 2,
            _ => choices.weighted(Purpose::Operations, &weights),
        };
        let call = self.requests.get(at).map_or(Call::Echo, |(call, _)| *call);
        if !sends_value(call) {
            let widths = [None, Some(1), Some(2)];
            let more_keys = self
                .several_keys
                .then(|| choices.pick(Purpose::Operations, &widths));
            return Act {
                more_keys: more_keys.flatten().copied().flatten(),
                ..Act::of(call, 0)
            };
        }
        let known = values.len() as u64;
        if known > 0 && choices.percent(Purpose::Operations, self.repeat_percent) {
            let repeated = choices.below(Purpose::Operations, known);
            return Act::of(call, u32::try_from(repeated).unwrap_or(0));
        }
        Act::of(call, values.position(known))
    }

    /// A write at one node is followed by a read at another, and a split by a write.
    fn follow_up_act(&self, act: Act, _value: u32) -> Option<Act> {
        let next = |(verb, key)| {
            (
                if verb == Verb::Split {
                    Verb::Write
                } else {
                    Verb::Read
                },
                key,
            )
        };
        if let Some(Interface::Register | Interface::Execute) = act.interface {
            let written = act.txn.iter().filter(|(verb, _)| verb.is_write()).last()?;
            return Some(Act {
                interface: Some(Interface::OwnWrites),
                ..Act::transaction([next(written)].into_iter().collect())
            });
        }
        if act.txn.has_writes() || act.is_split() {
            return Some(Act {
                fault_point: None,
                ..act.with_steps(act.txn.iter().map(next).collect())
            });
        }
        let read = self.final_read?;
        (act.call.is_write() && !read.is_write()).then(|| Act::of(read, 0))
    }
}
