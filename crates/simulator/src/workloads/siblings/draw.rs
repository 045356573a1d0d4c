//! Generates random acts on siblings.

use sibcheck_checkers::Claim;

use super::{Act, ContextChoice, Contexts, Schema, Siblings};
use crate::{
    choices::Choices,
    simulation::Purpose,
    workloads::{ActGenerator, ClientProfile, PlanValues},
};

/// The operation mix of one plan: the weight of each kind of operation.
#[derive(Clone, Debug)]
pub struct Mix {
    read: u64,
    resolve: u64,
    delete: u64,
    write: u64,
    contexts: ContextWeights,
    /// The percentage of writes whose value other clients write too.
    equal_values_percent: u64,
    /// Whether clients pass back the clock of one sibling instead of joining two reads.
    clocks_apart: bool,
}

/// The weight of each context that a write or a delete may pass.
#[derive(Clone, Copy, Debug, Default)]
struct ContextWeights {
    blind: u64,
    last_read: u64,
    last_write: u64,
    stale: u64,
    two_reads: u64,
}

impl ContextWeights {
    /// The weights in the order of [`CONTEXTS`].
    const fn to_array(self) -> [u64; 5] {
        [
            self.blind,
            self.last_read,
            self.last_write,
            self.stale,
            self.two_reads,
        ]
    }
}

const CONTEXTS: [ContextChoice; 5] = [
    ContextChoice::Blind,
    ContextChoice::LastRead,
    ContextChoice::LastWrite,
    ContextChoice::Stale(0),
    ContextChoice::TwoReads,
];

/// Whether a program can delete keys and its claim stays decidable.
fn can_delete(schema: &Schema, claim: Claim) -> bool {
    let undecidable = schema.tombstones().may_be_left_out() && claim == Claim::Linearizable;
    schema.delete.is_some() && !undecidable
}

impl ActGenerator<Siblings> for Mix {
    fn draw(choices: &mut impl Choices) -> Self {
        let mut weight = |low, high| choices.between(Purpose::Shape, low, high);
        Self {
            read: weight(2, 8),
            write: weight(2, 8),
            resolve: weight(0, 4),
            delete: weight(0, 2),
            contexts: ContextWeights {
                blind: weight(1, 4),
                last_read: weight(1, 6),
                last_write: weight(0, 3),
                stale: weight(0, 3),
                two_reads: weight(0, 2),
            },
            equal_values_percent: weight(0, 30),
            clocks_apart: false,
        }
    }

    /// False if a profile would change nothing: using contexts at other nodes if writes carry none, and deleting if the
    /// dialect has no deletes or they would make linearizability undecidable.
    fn suits(profile: ClientProfile, schema: Option<&Schema>, claim: Claim) -> bool {
        match profile {
            ClientProfile::Outrunning => {
                schema.is_none_or(|schema| schema.contexts() != Contexts::Absent)
            }
            ClientProfile::Alike => true,
            ClientProfile::Deleting | ClientProfile::Emptying => {
                schema.is_none_or(|schema| can_delete(schema, claim))
            }
        }
    }

    fn apply_profile(&mut self, profile: ClientProfile) {
        match profile {
            ClientProfile::Outrunning => {}
            ClientProfile::Alike => self.equal_values_percent = 60,
            ClientProfile::Deleting => {
                self.delete = self.write.div_ceil(2);
                self.contexts = ContextWeights {
                    blind: 1,
                    last_read: 1,
                    last_write: 5,
                    stale: 2,
                    two_reads: 0,
                };
            }
            ClientProfile::Emptying => {
                self.delete = self.write;
                self.contexts = ContextWeights {
                    blind: 1,
                    last_read: 8,
                    last_write: 1,
                    stale: 0,
                    two_reads: 0,
                };
            }
        }
    }

    fn keep_decidable(&mut self, schema: &Schema, claim: Claim) {
        if !can_delete(schema, claim) {
            self.delete = 0;
        }
    }

    fn restrict_to(&mut self, schema: &Schema) {
        // Equal values for programs are drawn with the whole plan.
        self.equal_values_percent = 0;
        if schema.delete.is_none() {
            self.delete = 0;
        }
        match schema.contexts() {
            Contexts::Absent => {
                // A blind write may supersede nearly anything, which hides earlier losses. But a read may repair.
                // The drawn weight of blind writes serves as a die: they are absent, half of the writes, or all of them.
                let die = self.contexts.blind;
                self.contexts = ContextWeights {
                    blind: u64::from(!matches!(die, 1 | 2)),
                    last_read: u64::from(matches!(die, 1..=3)),
                    ..ContextWeights::default()
                };
                self.resolve = 0;
            }
            Contexts::Carried if schema.has_clocks_apart() => {
                self.clocks_apart = true;
                self.contexts.two_reads = self.contexts.two_reads.max(1) * 3;
            }
            Contexts::Carried if schema.is_opaque() => self.contexts.two_reads = 0,
            Contexts::Carried | Contexts::Made => {}
        }
    }

    fn act(
        &self,
        client: u32,
        remaining: u32,
        values: &mut PlanValues,
        choices: &mut impl Choices,
    ) -> Act {
        let resolve = if remaining >= 2 { self.resolve } else { 0 };
        let weights = [self.read, self.write, resolve, self.delete];
        match choices.weighted(Purpose::Operations, &weights) {
            0 => Act::Read,
            1 => Act::Write {
                value: values.position(self.value(client, choices)),
                context: self.context(choices),
            },
            2 => Act::Resolve {
                value: values.position(self.value(client, choices)),
            },
            _ => Act::Delete {
                context: self.context(choices),
            },
        }
    }

    fn follow_up_act(&self, act: Act, value: u32) -> Option<Act> {
        let context = match act {
            Act::Read => ContextChoice::LastRead,
            Act::Write { .. } | Act::Resolve { .. } => ContextChoice::LastWrite,
            Act::Delete { .. } => return None,
        };
        Some(Act::Write { value, context })
    }
}

impl Mix {
    /// Values below 3 are shared by all clients; the others identify their writer.
    fn value(&self, client: u32, choices: &mut impl Choices) -> u64 {
        if choices.percent(Purpose::Operations, self.equal_values_percent) {
            choices.below(Purpose::Operations, 3)
        } else {
            u64::from(client + 1) * 1_000 + choices.below(Purpose::Operations, 1_000)
        }
    }

    fn context(&self, choices: &mut impl Choices) -> ContextChoice {
        let chosen = CONTEXTS[choices.weighted(Purpose::Operations, &self.contexts.to_array())];
        let mut small = |low, high| {
            let drawn = choices.between(Purpose::Operations, low, high);
            u32::try_from(drawn).unwrap_or(u32::MAX)
        };
        match chosen {
            ContextChoice::Stale(_) => ContextChoice::Stale(small(1, 4)),
            ContextChoice::TwoReads if self.clocks_apart => ContextChoice::OneSibling(small(0, 3)),
            other => other,
        }
    }
}
