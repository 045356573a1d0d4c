//! The rules by which undeclared promises are inferred. The manual's table is generated from those that are not on restarts.
//!
//! Session guarantees are never inferred: quorum stores usually keep them without faults, but do not promise them.
//! A probe that times out or whose node fails is no evidence. An inferred fault that affects no run only
//! causes a warning, whereas a declared one makes the check inconclusive.

use sibcheck_driver::program_under_test::Experiment;
use sibcheck_engine::Inference::{self, Cheap, Full, Neutral};
use sibcheck_simulator::{
    plans::{
        Guarantee::{
            self, Decrements, Isolation, PastDate, Quorum, Recovery, ReplacedDisks, Survives,
        },
        Shape, Time,
    },
    simulation::FaultName::{
        self, ClientLoss, Clock, Crash, Duplicate, Leave, Loss, Pause, PowerLoss, Stop,
    },
    workloads::{
        Dialect,
        WorkloadName::{self, Registers, Siblings},
    },
};

use super::{
    Options,
    bounds::{can_occur, can_recover},
};

/// A reason to demand a guarantee that was not declared.
#[derive(Debug)]
pub(crate) struct Rule {
    pub(crate) guarantee: Guarantee,
    /// Whether correct stores often show the evidence without giving the guarantee. A failure that needs it is then
    /// conditional.
    pub(crate) is_guess: bool,
    pub(crate) evidence: &'static str,
    /// The lowest level of inference that has it.
    level: Inference,
    applies: fn(&mut RuleInput<'_>) -> bool,
}

/// How a program that persists its state gets one kind of restart.
struct Restart {
    /// The experiment that shows whether the program survives it.
    experiment: Experiment,
    /// The rule if the program was seen or declared to survive it, or a harsher one.
    promised: Rule,
    /// The rule otherwise.
    guessed: Rule,
}

impl Restart {
    const fn new(fault: FaultName, experiment: Experiment) -> Self {
        let guessed = Rule {
            guarantee: Survives(fault),
            is_guess: true,
            evidence: "the program persists its state: it syncs or reloads a file, or a write survived a restart",
            level: Cheap,
            applies: |input| input.is_persistent(),
        };
        Self {
            experiment,
            promised: Rule {
                is_guess: false,
                evidence: "writes survived such a restart or a harsher one in a probe, or a harsher one is declared",
                ..guessed
            },
            guessed,
        }
    }
}

/// The harshest comes first, since a program that survives it needs no further experiment.
static RESTART_RULES: [Restart; 3] = [
    Restart::new(PowerLoss, Experiment::PowerLoss),
    Restart::new(Crash, Experiment::Kill),
    Restart::new(Stop, Experiment::Restart),
];

/// For each guarantee, the first rule that applies counts.
#[rustfmt::skip]
const RULES: &[Rule] = &[
    Rule {
        guarantee: Survives(ClientLoss), is_guess: false, level: Neutral,
        evidence: "nodes deduplicate retried writes",
        applies: |input| input.dialect.retries_writes(),
    },
    Rule {
        guarantee: Survives(Duplicate), is_guess: false, level: Neutral,
        evidence: "nodes deduplicate retried writes",
        applies: |input| input.dialect.retries_writes(),
    },
    Rule {
        guarantee: Survives(Clock), is_guess: false, level: Cheap,
        evidence: "the store keeps siblings, and a node read its clock during a write",
        applies: |input| input.is(Siblings) && input.passes(Experiment::ReadsClock),
    },
    Rule {
        guarantee: Survives(Leave), is_guess: false, level: Cheap,
        evidence: "a node accepted the request to join",
        applies: |input| input.passes(Experiment::Join),
    },
    Rule {
        guarantee: Survives(Duplicate), is_guess: false, level: Full,
        evidence: "real networks lose and duplicate messages, and this dialect is not a Maelstrom workload",
        applies: |input| !input.dialect.is_maelstrom_workload(),
    },
    Rule {
        guarantee: Survives(Loss), is_guess: false, level: Full,
        evidence: "real networks lose and duplicate messages, and this dialect is not a Maelstrom workload",
        applies: |input| !input.dialect.is_maelstrom_workload(),
    },
    Rule {
        guarantee: Survives(Pause), is_guess: false, level: Full,
        evidence: "any process can be paused",
        applies: |_| true,
    },
    Rule {
        guarantee: Survives(Pause), is_guess: false, level: Cheap,
        evidence: "any process can be paused, and pauses can choose the leader of these registers",
        applies: |input| input.is(Registers) && input.shape.has_leader() && input.shape.nodes > 2
            && input.shape.time == Time::Virtual && !input.options.has_namespaces(),
    },
    Rule {
        guarantee: ReplacedDisks, is_guess: true, level: Full,
        evidence: "the store persists siblings, and new nodes can join",
        applies: |input| input.is(Siblings) && input.is_persistent() && input.passes(Experiment::Join),
    },
    Rule {
        guarantee: ReplacedDisks, is_guess: true, level: Full,
        evidence: "the nodes follow a leader, new nodes can join, and a write survived the loss of each disk in turn",
        applies: |input| input.shape.has_leader() && input.shape.nodes > 2 && input.is_persistent()
            && input.passes(Experiment::Join) && input.passes(Experiment::DiskLosses),
    },
    Rule {
        guarantee: Quorum, is_guess: true, level: Cheap,
        evidence: "reads saw all acknowledged writes, both without faults and in a partition",
        applies: |input| input.passes(Experiment::Quorum) && input.passes(Experiment::QuorumInPartition),
    },
    Rule {
        guarantee: Quorum, is_guess: true, level: Full,
        evidence: "reads saw all acknowledged writes without faults, though not in a partition",
        applies: |input| input.passes(Experiment::Quorum),
    },
    Rule {
        guarantee: Isolation, is_guess: true, level: Neutral,
        evidence: "transactions default to strict serializability, as in Maelstrom",
        applies: |_| true,
    },
    Rule {
        guarantee: Decrements, is_guess: true, level: Cheap,
        evidence: "every node of a detected g-counter showed a subtraction, after all had agreed on an addition",
        applies: |input| input.passes(Experiment::Decrement),
    },
    Rule {
        guarantee: Recovery, is_guess: true, level: Cheap,
        evidence: "a store is expected to serve while no fault is in place",
        applies: |input| input.options.schedule.steady_for.is_none(),
    },
];

/// The guess behind every run in virtual time that has no declared date. Only a finding that needs it mentions it.
pub(crate) const DATE_RULE: Rule = Rule {
    guarantee: PastDate,
    is_guess: true,
    level: Neutral,
    evidence: "runs begin in 2023 by default. The failure goes away at today's date",
    applies: |_| false,
};

/// A program in one dialect, to which the rules are applied.
pub(super) struct RuleInput<'a> {
    pub(super) options: &'a Options,
    pub(super) dialect: &'a Dialect,
    /// Whether the dialect was detected, and not declared.
    pub(super) is_detected: bool,
    pub(super) shape: &'a Shape,
    /// Returns whether the program passes an experiment. It is called only for those that a rule depends on.
    pub(super) experiment: &'a mut dyn FnMut(Experiment) -> bool,
}

impl RuleInput<'_> {
    /// The rules that apply.
    pub(super) fn infer(mut self, level: Inference) -> Vec<&'static Rule> {
        let mut inferred = self.restarts(level);
        for rule in RULES.iter().filter(|rule| rule.level <= level) {
            let is_new = inferred
                .iter()
                .all(|earlier| earlier.guarantee != rule.guarantee);
            if is_new && self.is_open(rule.guarantee) && (rule.applies)(&mut self) {
                inferred.push(rule);
            }
        }
        inferred
    }

    /// The rules on restarts, the mildest first. How well a program survives them decides only whether a failure is certain.
    fn restarts(&mut self, level: Inference) -> Vec<&'static Rule> {
        let mut rules = Vec::new();
        let mut is_promised = false;
        for restart in &RESTART_RULES {
            let guarantee = restart.guessed.guarantee;
            let added = &self.options.changes.added;
            is_promised |= added.iter().any(|fault| guarantee.permits(*fault));
            // Restarts distort a measurement of costs, unless these include the failovers of a leader anyway.
            let is_wanted = level >= restart.guessed.level
                || level == Neutral && guarantee == Survives(Crash) && self.shape.has_leader();
            if is_wanted && self.is_open(guarantee) && (restart.guessed.applies)(self) {
                is_promised = is_promised || self.passes(restart.experiment);
                rules.push(if is_promised {
                    &restart.promised
                } else {
                    &restart.guessed
                });
            }
        }
        rules.reverse();
        rules
    }

    /// Whether a guarantee can be tested, and the options neither declare nor disclaim it.
    fn is_open(&self, guarantee: Guarantee) -> bool {
        let Self { options, shape, .. } = *self;
        let has_open_faults =
            options.faults.is_none() && options.survives.is_none() && !options.all_faults_at_once;
        let is_virtual = shape.time == Time::Virtual;
        match guarantee {
            Survives(fault) => {
                has_open_faults
                    && !options.changes.added.contains(&fault)
                    && !options.changes.declined.contains(&fault)
                    && can_occur(fault, options, shape)
                    && (is_virtual || fault.in_virtual_time().is_none())
            }
            // Stronger claims may rely on a node's own disk.
            ReplacedDisks => {
                has_open_faults
                    && is_virtual
                    && can_occur(Leave, options, shape)
                    && options.replace_disks.is_none()
                    && !options.declines_disk_losses()
                    && shape.claim == shape.usual_claim()
                    && !shape.replica_monotonic
            }
            // A counter that decreases is not monotonic.
            Decrements => {
                self.is_detected && *self.dialect == Dialect::G_COUNTER && !shape.replica_monotonic
            }
            PastDate => options.date.is_none(),
            Recovery => options.recovers.is_none() && can_recover(shape),
            Isolation => {
                let transactions = shape.program.as_ref().and_then(Dialect::transactions);
                transactions.is_some_and(|options| options.level().is_none())
            }
            Quorum => {
                self.is(Siblings)
                    && shape.nodes > 1
                    && options.claim.is_none()
                    && !shape.faults.iter().any(|fault| fault.loses_disks())
            }
        }
    }

    fn is(&self, workload: WorkloadName) -> bool {
        self.shape.workload() == workload
    }

    fn passes(&mut self, experiment: Experiment) -> bool {
        (self.experiment)(experiment)
    }

    /// Whether the program tries to keep its state across restarts. The kill is tried only if the first experiment has no answer.
    fn is_persistent(&mut self) -> bool {
        self.passes(Experiment::Persistence) || self.passes(Experiment::Kill)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_has_the_table_of_rules() {
        let row = |rule: &Rule| {
            let by = if rule.level < Full { "both" } else { "`fuzz`" };
            let failure = if rule.is_guess {
                "conditional"
            } else {
                "violation"
            };
            format!(
                "| {} | {} | {by} | {failure} |\n",
                rule.guarantee, rule.evidence
            )
        };
        let table = format!("--- |\n{}\n", RULES.iter().map(row).collect::<String>());
        let manual = std::fs::read_to_string(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/docs/reference/search.md"
        ));
        assert!(
            manual.unwrap().contains(&table),
            "docs/reference/search.md should have:\n{table}"
        );
    }
}
