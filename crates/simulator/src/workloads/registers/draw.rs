//! Generates random acts on registers.

use sibcheck_checkers::Claim;

use super::{Act, Expectation, Registers, Schema};
use crate::{
    choices::Choices,
    simulation::Purpose,
    workloads::{ActGenerator, ClientProfile, PlanValues},
};

/// The operation mix of one plan: the weight of each kind of operation.
#[derive(Clone, Debug)]
pub struct Mix {
    read: u64,
    write: u64,
    cas: u64,
    update: u64,
    delete: u64,
    /// The weights of what a compare-and-set expects: the value last seen, one seen earlier, or one that some
    /// client writes.
    expectations: [u64; 3],
    /// The percentage of writes that repeat an earlier value, so that the key looks as if it had not changed
    /// (the ABA problem).
    repeat_percent: u64,
}

/// The maximum number of changes by which an expected value is out of date.
const MAX_STALENESS: u64 = 3;

/// How many of the latest values may be expected or written again.
const RECENT_VALUES: u64 = 6;

impl ActGenerator<Registers> for Mix {
    fn draw(choices: &mut impl Choices) -> Self {
        let mut weight = |low, high| choices.between(Purpose::Shape, low, high);
        Self {
            read: weight(2, 8),
            write: weight(1, 5),
            cas: weight(1, 6),
            update: weight(0, 4),
            delete: weight(0, 2),
            expectations: [weight(2, 6), weight(0, 3), weight(0, 4)],
            repeat_percent: [0, 0, 0, 30][usize::try_from(weight(0, 3)).unwrap_or(0)],
        }
    }

    /// False for the deleting profiles if the dialect has no deletes.
    fn suits(profile: ClientProfile, schema: Option<&Schema>, _claim: Claim) -> bool {
        match profile {
            ClientProfile::Outrunning | ClientProfile::Alike => true,
            ClientProfile::Deleting | ClientProfile::Emptying => {
                schema.is_some_and(|schema| schema.delete.is_some())
            }
        }
    }

    fn apply_profile(&mut self, profile: ClientProfile) {
        match profile {
            ClientProfile::Outrunning => {}
            ClientProfile::Alike => self.repeat_percent = 40,
            ClientProfile::Deleting | ClientProfile::Emptying => {
                self.delete = self.write.div_ceil(2);
            }
        }
    }

    fn restrict_to(&mut self, schema: &Schema) {
        if schema.delete.is_none() {
            self.delete = 0;
        }
        if schema.cas.is_none() {
            (self.cas, self.update) = (0, 0);
        }
    }

    fn act(
        &self,
        client: u32,
        remaining: u32,
        values: &mut PlanValues,
        choices: &mut impl Choices,
    ) -> Act {
        let update = if remaining >= 2 { self.update } else { 0 };
        let weights = [self.read, self.write, self.cas, update, self.delete];
        match choices.weighted(Purpose::Operations, &weights) {
            0 => Act::Read,
            1 => Act::Write {
                value: self.value(client, values, choices),
            },
            2 => {
                // The expected value is drawn first, because it must exist before the written one.
                let from = self.expectation(values, choices);
                let value = self.value(client, values, choices);
                Act::Cas { from, value }
            }
            3 => Act::Update {
                value: self.value(client, values, choices),
            },
            _ => Act::Delete,
        }
    }

    /// A value that was read is replaced at the other node; a value that was written is read there.
    fn follow_up_act(&self, act: Act, value: u32) -> Option<Act> {
        Some(match act {
            Act::Read if self.cas > 0 => Act::Cas {
                from: Expectation::LastSeen,
                value,
            },
            Act::Read => Act::Write { value },
            Act::Write { .. } | Act::Cas { .. } | Act::Update { .. } | Act::Delete => Act::Read,
        })
    }
}

impl Mix {
    fn value(&self, client: u32, values: &mut PlanValues, choices: &mut impl Choices) -> u32 {
        if choices.percent(Purpose::Operations, self.repeat_percent)
            && let Some(recent) = recent(values, choices)
        {
            return recent;
        }
        let number = u64::from(client + 1) * 1_000 + choices.below(Purpose::Operations, 1_000);
        values.position(number)
    }

    fn expectation(&self, values: &PlanValues, choices: &mut impl Choices) -> Expectation {
        match choices.weighted(Purpose::Operations, &self.expectations) {
            0 => Expectation::LastSeen,
            1 => {
                let back = choices.between(Purpose::Operations, 1, MAX_STALENESS);
                Expectation::Stale(u32::try_from(back).unwrap_or(1))
            }
            _ => recent(values, choices).map_or(Expectation::LastSeen, Expectation::Value),
        }
    }
}

/// Picks one of the most recently drawn values.
fn recent(values: &PlanValues, choices: &mut impl Choices) -> Option<u32> {
    let back = choices.below(Purpose::Operations, RECENT_VALUES.min(values.len() as u64));
    let last = values.len().checked_sub(1)?;
    u32::try_from(last.saturating_sub(usize::try_from(back).ok()?)).ok()
}
