//! A plan as a script, in which every operation has an absolute time.
//!
//! In a plan, a client's operation begins some time after its last answer. Removing one operation therefore
//! moves all later ones of its client, and the faults no longer hit the same operations. In a script, every
//! operation has its own time, which comes from a failed run or else is estimated from the latencies, so
//! removing one moves no other.

use std::collections::BTreeMap;

use sibcheck_base::sorting::Order;

use crate::simulation::{Latency, Nanos, Random};

use super::super::{Act, Plan, PlanStep, Time};
use super::ShrinkHints;

/// An operation of a script.
#[derive(Clone, Debug)]
pub(super) struct TimedLine {
    /// When the operation begins.
    pub(super) at: Nanos,
    /// How long it takes until its client is free again.
    pub(super) took: Nanos,
    /// The client. The numbers may have gaps.
    pub(super) client: usize,
    /// The step; its think time is ignored.
    pub(super) step: PlanStep,
    /// The position of the step in the plan that the script was made from.
    pub(super) origin: (usize, usize),
}

/// A plan whose operations have absolute times.
#[derive(Clone, Debug)]
pub(super) struct TimedScript {
    /// Everything but the clients.
    pub(super) plan: Plan,
    /// The operations in the order of their times.
    pub(super) lines: Vec<TimedLine>,
}

/// A way to spread operations over time, evenly and in their old order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Spacing {
    /// The time from the beginning of one operation to that of the next.
    gap: Nanos,
    /// The latency of every message.
    latency: Nanos,
}

impl Spacing {
    /// The plainest first: each operation is answered and replicated before the next one begins, in round
    /// numbers; the same, but all within less time than between two rounds of gossip; operations overlap; all
    /// begin at once.
    pub(super) const ALL: [Self; 4] = [
        Self {
            gap: Nanos::from_millis(10),
            latency: Nanos::from_millis(1),
        },
        Self {
            gap: Nanos::from_millis(1),
            latency: Nanos::from_micros(100),
        },
        Self {
            gap: Nanos::from_millis(1),
            latency: Nanos::from_millis(1),
        },
        Self {
            gap: Nanos::ZERO,
            latency: Nanos::from_millis(1),
        },
    ];
}

/// The number of successive messages between client and node that an operation needs.
fn legs(act: Act) -> u64 {
    2 * u64::from(act.operations())
}

impl TimedScript {
    /// Converts a plan into a script. O(steps × log steps).
    pub(super) fn new(plan: &Plan, sighting: &ShrinkHints) -> Self {
        // On the clock of a scenario, operations take no time.
        let (leg, times) = if plan.is_scenario() {
            (Nanos::ZERO, &BTreeMap::new())
        } else {
            (
                Nanos(plan.network.client_latency.round_trip().0 / 2),
                &sighting.times,
            )
        };
        let mut lines = Vec::with_capacity(plan.clients.iter().map(Vec::len).sum());
        for (client, steps) in plan.clients.iter().enumerate() {
            let mut free = Nanos::ZERO;
            for (position, step) in steps.iter().enumerate() {
                let origin = (client, position);
                let (at, until) = times.get(&origin).copied().unwrap_or_else(|| {
                    let at = free + step.think_ns;
                    (at, at + leg.times(legs(step.act)))
                });
                // A client that retries is busy beyond its timeout. If that time were taken for a pause,
                // each edit would lengthen the plan.
                let next = times
                    .get(&(client, position + 1))
                    .zip(steps.get(position + 1));
                let until = next.map_or(until, |((began, _), next)| {
                    until.max(began.since(next.think_ns))
                });
                free = until;
                lines.push(TimedLine {
                    at,
                    took: until.since(at),
                    client,
                    step: step.clone(),
                    origin,
                });
            }
        }
        lines.order_by_key(|line| (line.at, line.client, line.origin));
        let plan = Plan {
            clients: Vec::new(),
            ..plan.clone()
        };
        Self { plan, lines }
    }

    /// Converts the script back into a plan. Clients are ordered by their first operation. Clients without
    /// operations and unused keys and values are dropped. An operation that would begin before its client's
    /// last one has ended begins late.
    pub(super) fn to_plan(&self) -> Plan {
        let mut lines: Vec<&TimedLine> = self.lines.iter().collect();
        lines.order_by_key(|line| line.at);
        let mut places: BTreeMap<usize, usize> = BTreeMap::new();
        let mut clients: Vec<(Nanos, Vec<PlanStep>)> = Vec::new();
        for line in lines {
            let place = *places.entry(line.client).or_insert_with(|| {
                clients.push((Nanos::ZERO, Vec::new()));
                clients.len() - 1
            });
            let (free, steps) = &mut clients[place];
            let think_ns = line.at.since(*free);
            *free = *free + think_ns + line.took;
            steps.push(PlanStep {
                think_ns,
                ..line.step.clone()
            });
        }
        let mut plan = Plan {
            clients: clients.into_iter().map(|(_, steps)| steps).collect(),
            ..self.plan.clone()
        };
        plan.drop_unused_keys();
        plan.drop_unused_values();
        plan
    }

    /// Gives every message this latency. Operations that timed out still do.
    pub(super) fn set_latency(&mut self, ns: Nanos) {
        // Their operations take many messages, and pauses between these.
        let has_store_tasks = self.plan.has_store_tasks();
        for line in &mut self.lines {
            if line.took < self.plan.timeout_ns && !has_store_tasks {
                line.took = ns.times(legs(line.step.act));
            }
        }
        let latency = Latency::Constant { ns };
        self.plan.network.client_latency = latency;
        self.plan.network.node_latency = latency;
        self.plan.network.links.clear();
        self.plan.parts.clear();
        if self.plan.time == Time::Lockstep && !has_store_tasks {
            self.plan.fit_timeouts_to_network();
        }
    }

    /// Moves each operation, and the beginning and the end of each fault, by up to a quarter of the time for which
    /// clients wait.
    pub(super) fn jitter_times(&mut self, random: &mut Random) {
        let max_shift = self.plan.timeout_ns.0 / 4;
        let mut moved =
            |moment: Nanos| (moment + Nanos(random.below(2 * max_shift))).since(Nanos(max_shift));
        for line in &mut self.lines {
            line.at = moved(line.at);
        }
        for fault in &mut self.plan.faults {
            fault.begin_ns = moved(fault.begin_ns);
            fault.end_ns = moved(fault.end_ns).max(fault.begin_ns);
        }
        self.lines.order_by_key(|line| line.at);
    }

    /// Whether all messages have the same latency.
    pub(super) fn has_constant_latency(&self) -> bool {
        let network = &self.plan.network;
        matches!(network.client_latency, Latency::Constant { .. })
            && network.client_latency == network.node_latency
            && network.links.is_empty()
            && self.plan.parts.is_empty()
    }

    /// The typical latency of clients' messages.
    pub(super) fn typical_latency(&self) -> Nanos {
        Nanos(self.plan.network.client_latency.round_trip().0 / 2)
    }

    /// Spreads the operations anew. Faults still begin and end between, or during, the same operations as
    /// before, in the same order. O(n log n) for operations and faults.
    pub(super) fn respace(&mut self, spacing: Spacing) {
        let before: Vec<(Nanos, Nanos)> = self
            .lines
            .iter()
            .map(|line| (line.at, self.round_trip(line.took)))
            .collect();
        self.set_latency(spacing.latency);
        let after = |position: usize| spacing.gap.times(position as u64);
        let mut moments: Vec<Nanos> = self
            .plan
            .faults
            .iter()
            .flat_map(|fault| [fault.begin_ns, fault.end_ns])
            .collect();
        moments.order();
        moments.dedup();
        let mut moved = BTreeMap::new();
        // The operation after whose end the last moment came, and how many moments did so already.
        let mut rank = (0, 0);
        for moment in moments {
            let passed = before.partition_point(|(at, _)| *at < moment);
            let Some((at, took)) = passed.checked_sub(1).map(|last| before[last]) else {
                moved.insert(moment, Nanos::ZERO);
                continue;
            };
            let offset = moment.since(at);
            let round_trip = spacing.latency.times(2);
            let inside = if offset < took {
                // In quarters of a round trip, but never at its very beginning.
                let quarters = (offset.0 * 4).div_ceil(took.0.max(1)).clamp(1, 4);
                Nanos(round_trip.0 / 4 * quarters)
            } else {
                rank = if rank.0 == passed {
                    (passed, rank.1 + 1)
                } else {
                    (passed, 1)
                };
                round_trip + spacing.latency.times(2 * rank.1)
            };
            // The moment must stay before the next operation.
            let room = Nanos(spacing.gap.0.saturating_sub(1));
            let inside = if passed < before.len() {
                inside.min(room)
            } else {
                inside
            };
            moved.insert(moment, after(passed - 1) + inside);
        }
        let move_to = |moment: Nanos| moved.get(&moment).copied().unwrap_or(moment);
        for fault in &mut self.plan.faults {
            fault.begin_ns = move_to(fault.begin_ns);
            fault.end_ns = move_to(fault.end_ns);
        }
        for (position, line) in self.lines.iter_mut().enumerate() {
            line.at = after(position);
        }
    }

    /// The moments at which a fault may begin or end in order to affect other messages than before: the
    /// beginning of the run, and for each operation the times while its request or its answer is on its way,
    /// and after it. O(n log n).
    pub(super) fn moments(&self) -> Vec<Nanos> {
        let mut moments = vec![Nanos::ZERO];
        let nexts = self.lines.iter().skip(1).map(|next| Some(next.at));
        for (line, next) in self.lines.iter().zip(nexts.chain([None])) {
            let round_trip = self.round_trip(line.took);
            let end = line.at + round_trip;
            let after = end + round_trip;
            moments.push(line.at + Nanos(round_trip.0 / 4));
            moments.push(line.at + Nanos(round_trip.0 / 4 * 3));
            moments.push(match next {
                Some(next) if end < next && next <= after => Nanos(end.0.midpoint(next.0)),
                _ => after,
            });
        }
        moments.order();
        moments.dedup();
        moments
    }

    /// How long an operation would have taken without a timeout.
    fn round_trip(&self, took: Nanos) -> Nanos {
        if took < self.plan.timeout_ns {
            took
        } else {
            self.typical_latency().times(2)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::{SeededChoices, Shape, generate};
    use super::*;
    use sibcheck_stores::Store;

    fn script(seed: u64) -> TimedScript {
        let shape = Shape::new(Store::DOTTED);
        let plan = generate(&shape, &mut SeededChoices::new(seed), String::new());
        TimedScript::new(&plan, &ShrinkHints::default())
    }

    fn read_again(script: &TimedScript) -> TimedScript {
        TimedScript::new(&script.to_plan(), &ShrinkHints::default())
    }

    #[test]
    fn leaving_operations_out_moves_no_other() {
        for seed in 0..20 {
            let mut script = script(seed);
            let mut position = 0;
            script.lines.retain(|_| {
                position += 1;
                position % 3 != 0
            });
            let moments = |script: &TimedScript| -> Vec<Nanos> {
                script.lines.iter().map(|line| line.at).collect()
            };
            assert_eq!(moments(&read_again(&script)), moments(&script));
        }
    }

    #[test]
    fn spreading_keeps_what_comes_before_what() {
        let met = |script: &TimedScript| -> Vec<[usize; 2]> {
            let begun = |moment| script.lines.partition_point(|line| line.at < moment);
            let faults = script.plan.faults.iter();
            faults
                .map(|fault| [begun(fault.begin_ns), begun(fault.end_ns)])
                .collect()
        };
        for seed in 0..20 {
            let mut spread = script(seed);
            let before = met(&spread);
            let Some(spacing) = Spacing::ALL.first() else {
                return;
            };
            spread.respace(*spacing);
            assert_eq!(met(&spread), before);
        }
    }
}
