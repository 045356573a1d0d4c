//! The rules by which undeclared promises are inferred. The manual's table is generated from them.
//!
//! Session guarantees are never inferred: quorum stores usually keep them without faults, but do not promise them.
//! A probe that times out or whose node fails is no evidence. An inferred fault that affects no run only
//! causes a warning, whereas a declared one makes the check inconclusive.

use sibcheck_driver::program_under_test::Experiment;
use sibcheck_engine::Inference::{self, Cheap, Full, Neutral};
use sibcheck_simulator::{
    plans::{
        Guarantee::{self, Quorum, Recovery, ReplacedDisks, Survives},
        Shape, Time,
    },
    simulation::FaultName::{
        ClientLoss, Clock, Crash, Duplicate, Leave, Loss, Pause, PowerLoss, Stop,
    },
    workloads::{
        Dialect,
        WorkloadName::{self, Registers, Siblings},
    },
};

use super::{
    bounds::{can_occur, can_recover},
    options::Options,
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

/// The evidence that a store means to be durable, whether or not it is.
const SYNCS: &str = "a file or folder was synced before each write was acknowledged";

/// For each guarantee, the first rule that applies counts.
#[rustfmt::skip]
const RULES: &[Rule] = &[
    Rule {
        guarantee: Survives(Crash), is_guess: false, level: Neutral,
        evidence: "writes survived a kill of all nodes right after their acknowledgement",
        applies: |input| input.is_durable(),
    },
    Rule {
        guarantee: Survives(Crash), is_guess: true, level: Cheap,
        evidence: "a write survived a clean restart of all nodes, but some writes did not survive a kill",
        applies: |input| input.is_persistent(),
    },
    Rule {
        guarantee: Survives(Crash), is_guess: true, level: Cheap,
        evidence: SYNCS,
        applies: |input| input.passes(Experiment::SyncsFiles),
    },
    Rule {
        guarantee: Survives(Stop), is_guess: false, level: Cheap,
        evidence: "writes survived a clean restart right after their acknowledgement, but did not survive a kill",
        applies: |input| !input.is_durable() && input.is_persistent() && input.passes(Experiment::Restart),
    },
    Rule {
        guarantee: Survives(PowerLoss), is_guess: false, level: Full,
        evidence: "writes survived a power loss of all nodes right after their acknowledgement",
        applies: |input| input.is_durable() && input.passes(Experiment::PowerLoss),
    },
    Rule {
        guarantee: Survives(PowerLoss), is_guess: false, level: Cheap,
        evidence: "a file or folder was synced before each write was acknowledged, and writes survived a power loss",
        applies: |input| input.is_durable() && input.passes(Experiment::PowerLoss) && input.passes(Experiment::SyncsFiles),
    },
    Rule {
        guarantee: Survives(PowerLoss), is_guess: true, level: Cheap,
        evidence: SYNCS,
        applies: |input| input.passes(Experiment::SyncsFiles),
    },
    Rule {
        guarantee: Survives(PowerLoss), is_guess: true, level: Full,
        evidence: "the nodes follow a leader and persist their state, and consensus is safe only if that state is synced",
        applies: |input| input.shape.has_leader() && !input.options.has_namespaces() && input.is_persistent(),
    },
    Rule {
        guarantee: Survives(PowerLoss), is_guess: true, level: Full,
        evidence: "a write survived a power loss long after its acknowledgement",
        applies: |input| input.is_persistent() && input.passes(Experiment::LatePowerLoss),
    },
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
        guarantee: Recovery, is_guess: true, level: Cheap,
        evidence: "a store is expected to serve while no fault is in place",
        applies: |input| input.options.schedule.steady_for.is_none(),
    },
];

/// A program in one dialect, to which the rules are applied.
pub(super) struct RuleInput<'a> {
    pub(super) options: &'a Options,
    pub(super) dialect: &'a Dialect,
    pub(super) shape: &'a Shape,
    /// Returns whether the program passes an experiment. It is called only for those that a rule depends on.
    pub(super) experiment: &'a mut dyn FnMut(Experiment) -> bool,
}

impl RuleInput<'_> {
    /// The rules that apply.
    pub(super) fn infer(mut self, level: Inference) -> Vec<&'static Rule> {
        let mut inferred: Vec<&Rule> = Vec::new();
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

    /// Whether a guarantee can be tested, and the options neither declare nor disclaim it.
    fn is_open(&self, guarantee: Guarantee) -> bool {
        let Self { options, shape, .. } = *self;
        let has_open_faults =
            options.faults.is_none() && options.survives.is_none() && !options.all_faults_at_once;
        let is_virtual = shape.time == Time::Virtual;
        match guarantee {
            Survives(fault) => {
                has_open_faults
                    && !options.added_faults.contains(&fault)
                    && can_occur(fault, options, shape)
                    && (is_virtual || fault.in_virtual_time().is_none())
            }
            // Stronger claims may rely on a node's own disk.
            ReplacedDisks => {
                has_open_faults
                    && is_virtual
                    && can_occur(Leave, options, shape)
                    && options.replace_disks.is_none()
                    && shape.claim == shape.usual_claim()
                    && !shape.replica_monotonic
            }
            Recovery => options.recovers.is_none() && can_recover(shape),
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

    fn is_durable(&mut self) -> bool {
        (self.shape.has_leader()
            || self.options.has_namespaces()
            || self.passes(Experiment::LateRestart))
            && self.passes(Experiment::Kill)
    }

    fn is_persistent(&mut self) -> bool {
        self.is_durable() || self.passes(Experiment::LateRestart)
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
