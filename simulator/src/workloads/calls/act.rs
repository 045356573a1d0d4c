//! What a client does in one step, and how likely each request is.

use serde::{Deserialize, Deserializer, Serialize, de::Error as _};
use sibcheck_checkers_core::{Claim, calls::Call};

use super::{Calls, Schema, Spec, spec};
use crate::{
    choices::Choices,
    simulation::Purpose,
    workloads::{Acts, ClientProfile, Drawing, Values},
};

/// What a client does in one step: it makes a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Act {
    /// The request.
    #[serde(deserialize_with = "by_name")]
    pub(super) call: Call,
    /// What it sends, by position from 0, if it sends anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) value: Option<u32>,
    /// How many of the keys after its own it names, too. Only requests about offsets name several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) more_keys: Option<u8>,
}

fn by_name<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Call, D::Error> {
    let name = String::deserialize(deserializer)?;
    name.parse().map_err(D::Error::custom)
}

/// Whether the request sends something that the plan has to give.
const fn sends(call: Call) -> bool {
    matches!(
        call,
        Call::Echo | Call::Broadcast | Call::Add | Call::Send | Call::Enqueue | Call::TxnExecute
    )
}

impl Act {
    /// A request. The value is used only if it sends one.
    pub fn of(call: Call, value: u32) -> Self {
        Self {
            call,
            value: sends(call).then_some(value),
            more_keys: None,
        }
    }
}

impl Acts for Act {
    fn values(self) -> Vec<u32> {
        self.value.into_iter().collect()
    }

    fn with_values(self, moved: &dyn Fn(u32) -> u32) -> Self {
        Self {
            value: self.value.map(moved),
            ..self
        }
    }

    fn plainer(self) -> Vec<Self> {
        let of_one_key = self.more_keys.map(|_| Self {
            more_keys: None,
            ..self
        });
        of_one_key.into_iter().collect()
    }

    fn alone(self) -> Option<Self> {
        self.call.is_write().then_some(self)
    }

    fn written_instead(self, _value: u32) -> Option<Self> {
        None
    }

    fn varied(self, _drawn: u32) -> Self {
        self
    }
}

/// How likely each request is in one plan.
#[derive(Clone, Debug)]
pub struct Mix {
    /// By the position of the request in its workload.
    factors: [u64; 4],
    /// The percentage of values that were sent before.
    again_percent: u64,
    requests: Vec<(Call, u64)>,
    last: Option<Call>,
    /// Whether requests about offsets may name several logs.
    several_keys: bool,
    /// Whether writes and reads alternate.
    balanced: bool,
}

impl Drawing<Calls> for Mix {
    fn draw(choices: &mut impl Choices) -> Self {
        let mut weight = |low, high| choices.between(Purpose::Shape, low, high);
        Self {
            factors: [weight(1, 4), weight(1, 4), weight(1, 3), weight(1, 3)],
            again_percent: [0, 0, 0, 10][usize::try_from(weight(0, 3)).unwrap_or(0)],
            requests: Vec::new(),
            last: None,
            several_keys: false,
            balanced: false,
        }
    }

    /// An answer can be followed up at another node if clients can see there what was done.
    fn suits(habit: ClientProfile, words: Option<&Schema>, _claim: Claim) -> bool {
        let spec: Option<&Spec> = words.map(|words| spec(words.model));
        match habit {
            ClientProfile::Outrunning => spec.is_some_and(Spec::shows),
            ClientProfile::Alike => spec.is_some_and(|spec| spec.sends_anything),
            ClientProfile::Deleting | ClientProfile::Emptying => false,
        }
    }

    fn lay_down(&mut self, _habit: ClientProfile) {}

    fn leave_out(&mut self, words: &Schema, _claim: Claim) {
        let spec = spec(words.model);
        let factors = self.factors.iter().copied().cycle();
        let requests = words.requests().zip(factors);
        let weight = requests.map(|(words, factor)| (words.call, words.weight * factor));
        self.requests = weight.collect();
        self.last = Some(spec.last);
        self.several_keys = words.is_kafka();
    }

    fn balance(&mut self) {
        (self.factors, self.again_percent, self.balanced) = ([1; 4], 0, true);
    }

    fn act(&self, client: u32, left: u32, values: &mut Values, choices: &mut impl Choices) -> Act {
        let weights: Vec<u64> = self.requests.iter().map(|(_, weight)| *weight).collect();
        let at = match weights.len() {
            0 | 1 => 0,
            2 if self.balanced => (client ^ left) as usize % 2,
            _ => choices.weighted(Purpose::Operations, &weights),
        };
        let call = self.requests.get(at).map_or(Call::Echo, |(call, _)| *call);
        if !sends(call) {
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
        if known > 0 && choices.percent(Purpose::Operations, self.again_percent) {
            let again = choices.below(Purpose::Operations, known);
            return Act::of(call, u32::try_from(again).unwrap_or(0));
        }
        Act::of(call, values.position(known))
    }

    /// What was sent to one node is looked for at another.
    fn passed_on(&self, act: Act, _value: u32) -> Option<Act> {
        let last = self.last.filter(|last| !last.is_write());
        last.filter(|_| act.call.is_write())
            .map(|last| Act::of(last, 0))
    }
}
