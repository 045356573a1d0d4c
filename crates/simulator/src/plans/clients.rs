//! Draws how the clients of a plan behave, and their steps.

use sibcheck_checkers::Claim;

use super::{PlanStep, Shape, Stratum, Time};
use crate::{
    choices::{Choices, narrow},
    simulation::{FaultName, Nanos, Purpose},
    workloads::{
        Act, ActGenerator, Acts, Dialect, PlanValues, Workload, collections::TransactionOptions,
    },
};

/// How many periods the operations of a plan take in real time. Some of them then follow a round of gossip.
const REAL_PERIODS: u64 = 2;

/// The behaviour of the clients in one plan.
pub(super) struct ClientStyle {
    /// The percentage of operations that a client sends to another node than its own.
    roaming_percent: u64,
    /// The percentage of operations on the hot key.
    hot_key_percent: u64,
    /// The longest pause between two operations of a client.
    pub(super) think_ns: u64,
    /// The longest pause after half of the operations, if it differs: clients then do several things in a row.
    in_a_row_ns: Option<u64>,
    /// The percentage of operations after which the client immediately uses the answer's context at another
    /// node, if the operation allows it.
    passing_on_percent: u64,
}

impl ClientStyle {
    fn draw(choices: &mut impl Choices) -> Self {
        let mut weight = |low, high| choices.between(Purpose::Shape, low, high);
        Self {
            roaming_percent: [0, 0, 20, 60][usize::try_from(weight(0, 3)).unwrap_or(0)],
            hot_key_percent: weight(20, 80),
            think_ns: [2_000_000, 200_000, 10_000_000][usize::try_from(weight(0, 2)).unwrap_or(0)],
            in_a_row_ns: None,
            passing_on_percent: 0,
        }
    }

    /// Draws a pause.
    fn think(&self, choices: &mut impl Choices) -> Nanos {
        let longest = match self.in_a_row_ns {
            Some(short) if choices.percent(Purpose::Operations, 50) => short,
            Some(_) => 2 * self.think_ns,
            None => self.think_ns,
        };
        Nanos(choices.below(Purpose::Operations, longest))
    }

    /// Applies the behaviour that a stratum prescribes.
    fn impose(&mut self, stratum: Stratum) {
        match stratum {
            Stratum::Free | Stratum::Alike => {}
            Stratum::Staying => self.roaming_percent = 0,
            Stratum::Roaming => self.roaming_percent = 80,
            Stratum::Outrunning => {
                self.passing_on_percent = 60;
                self.think_ns = 1_000_000;
            }
            Stratum::HotKey => self.hot_key_percent = 95,
            Stratum::Deleting | Stratum::Emptying => self.hot_key_percent = 80,
        }
    }

    /// Lengthens the pauses of clients so that timers with this period fire between their operations: rarely,
    /// a few times, or often.
    fn stretch(&mut self, period: Nanos) {
        self.think_ns = match self.think_ns {
            200_000 => period.0 / 4,
            10_000_000 => period.times(3).0 / 2,
            _ => period.0,
        };
    }

    /// Lengthens the pauses of clients so that their operations take about this long in all.
    fn span(&mut self, length: Nanos, shape: &Shape) {
        let steps = shape.operations.div_ceil(shape.clients.max(1)).max(1);
        self.think_ns = self.think_ns.max(length.times(2).0 / u64::from(steps));
    }

    /// Lengthens the pauses of clients so that several leaders follow one another during their operations, and
    /// each client does something while there are two. In between, requests come so close together that the
    /// next one arrives while nodes still agree on the one before.
    fn stretch_over_leaders(&mut self, recovery: Nanos) {
        self.in_a_row_ns = Some(recovery.0 / 30);
        self.think_ns = match self.think_ns {
            200_000 => recovery.0 / 2,
            10_000_000 => 2 * recovery.0,
            _ => recovery.0,
        };
    }
}

/// Whether the run with this seed has only acts that leave its claim decidable. Two of three runs do, since a check in which most
/// are inconclusive has no verdict.
const fn must_be_decidable(seed: u64) -> bool {
    !seed.is_multiple_of(3)
}

/// The behaviour of a group of clients.
pub(super) struct Group<W: Workload> {
    pub(super) style: ClientStyle,
    generator: W::ActGenerator,
}

impl<W: Workload> Group<W> {
    pub(super) fn draw(
        (stratum, balanced): (Stratum, bool),
        shape: &Shape,
        schema: Option<&W::Schema>,
        choices: &mut impl Choices,
    ) -> Self {
        let mut generator = W::ActGenerator::draw(choices);
        let mut style = ClientStyle::draw(choices);
        style.impose(stratum);
        if shape.binds_clients() {
            style.impose(Stratum::Staying);
            // Only a stronger claim says what a read at another node shows right after a write.
            if shape.claim == Claim::Eventual {
                style.passing_on_percent = 0;
            }
        }
        if let Some(profile) = stratum.client_profile() {
            generator.apply_profile(profile);
        }
        if balanced {
            generator.balance();
            style.passing_on_percent = 0;
        }
        if let Some(schema) = schema {
            generator.restrict_to(schema);
            if choices.seed().is_some_and(must_be_decidable) {
                generator.keep_decidable(schema, shape.claim);
            }
        }
        match (shape.recovery, shape.period) {
            (Some(recovery), _) => style.stretch_over_leaders(recovery),
            (None, Some(period)) if shape.time == Time::Real => {
                style.span(period.times(REAL_PERIODS), shape);
            }
            (None, Some(period)) => style.stretch(period),
            (None, None) => {}
        }
        // Without failovers to outlast, long pauses only cost a program many timer events.
        if shape.store.is_none()
            && shape.has_leader()
            && shape
                .faults
                .iter()
                .all(|fault| *fault == FaultName::Reorder)
        {
            style.think_ns /= 4;
        }
        if let Some(rate) = shape.conditions.rate {
            // Each client pauses for half of this on average.
            let between = 1_000_000_000 / u64::from(rate.max(1));
            (style.think_ns, style.in_a_row_ns) = (2 * between * u64::from(shape.clients), None);
            // What follows at once would come on top.
            style.passing_on_percent = 0;
        }
        Self { style, generator }
    }
}

/// Draws the steps of each client.
pub(super) fn clients<W: Workload>(
    shape: &Shape,
    (nodes, keys): (u32, u32),
    groups: &[Group<W>],
    values: &mut PlanValues,
    choices: &mut impl Choices,
) -> Vec<Vec<PlanStep>> {
    let clients = shape.clients.max(1);
    let options = shape.program.as_ref().and_then(Dialect::transactions);
    let is_interactive = options.is_some_and(TransactionOptions::is_interactive);
    // The first key of a group, right after the keys of the group before.
    let begin = |group: usize| (group as u64 * u64::from(keys)) / groups.len() as u64;
    let hot_keys: Vec<u64> = (0..groups.len())
        .map(|group| {
            let keys = begin(group + 1) - begin(group);
            begin(group) + choices.below(Purpose::Shape, keys)
        })
        .collect();
    (0..clients)
        .map(|client| {
            let group = (client as usize * groups.len()) / clients as usize;
            let Group { style, generator } = &groups[group];
            let keys = begin(group)..begin(group + 1);
            let home = (u64::from(client) + choices.below(Purpose::Shape, 2)) % u64::from(nodes);
            let mut left =
                shape.operations / clients + u32::from(client < shape.operations % clients);
            let mut steps = Vec::with_capacity(left as usize);
            while left > 0 {
                let act = generator.act(client, left, values, choices);
                left -= act.operations();
                let mut step = PlanStep {
                    think_ns: style.think(choices),
                    node: narrow(
                        if choices.percent(Purpose::Operations, style.roaming_percent) {
                            choices.below(Purpose::Operations, u64::from(nodes))
                        } else {
                            home
                        },
                    ),
                    key: 0,
                    act: act.into(),
                    nowait: false,
                };
                step.map_keys(|_, _| {
                    narrow(
                        if choices.percent(Purpose::Operations, style.hot_key_percent) {
                            hot_keys[group]
                        } else {
                            keys.start + choices.below(Purpose::Operations, keys.end - keys.start)
                        },
                    )
                });
                if let (true, Act::Collections(act)) = (is_interactive, &mut step.act) {
                    // Clients spend their time within transactions, so that these overlap.
                    act.pause_ns = Some(Nanos(style.think(choices).0 / 3));
                    step.think_ns = Nanos(step.think_ns.0 / 4);
                }
                let act = step.act.try_into().unwrap_or(act);
                steps.push(step.clone());
                // Choices are only drawn if they can have an effect, so that other plans stay the same.
                let passes_on = left > 0
                    && style.passing_on_percent > 0
                    && generator.follow_up_act(act, 0).is_some()
                    && choices.percent(Purpose::Operations, style.passing_on_percent);
                let value = passes_on
                    .then(|| values.position(choices.below(Purpose::Operations, u64::MAX)));
                if let Some(follow_up_act) =
                    value.and_then(|value| generator.follow_up_act(act, value))
                {
                    left -= 1;
                    let further = choices.between(Purpose::Operations, 1, u64::from(nodes) - 1);
                    steps.push(PlanStep {
                        think_ns: Nanos::ZERO,
                        node: narrow((u64::from(step.node) + further) % u64::from(nodes)),
                        act: follow_up_act.into(),
                        ..step
                    });
                }
            }
            steps
        })
        .collect()
}
