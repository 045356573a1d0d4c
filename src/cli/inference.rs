//! Infers which faults a program is built for, and which claim, where the command line does not say it.
//!
//! A finding may rest on an inference, so each is reported with its evidence and the option that turns it off.

use sibcheck_campaign::WantedFaults;
use sibcheck_checkers::{Claim, sorting::Order};
use sibcheck_programs::{
    driver::{Prober, Program},
    program_under_test::{ProgramUnderTest, experiments},
};
use sibcheck_reports::Proof;
use sibcheck_simulator::{
    plans::{Shape, Time},
    simulation::{FaultKind, FaultName},
    workloads::WorkloadName,
};

use super::{check_flags::Arguments, output};

/// How much is inferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Depth {
    /// What a short check has time for.
    Check,
    /// Everything.
    Fuzz,
}

/// What is known of a program's storage, which is the same in all its dialects.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Storage {
    is_persistent: Option<bool>,
    is_synced: Option<bool>,
    /// Whether disks are replaced in an earlier dialect. Later ones may have smaller quorums than the nodes are built for.
    was_replaced: bool,
}

impl Storage {
    /// The faults that the program's storage is built for, each with its reason. Without a `depth` no new experiment is run.
    fn faults(
        &mut self,
        depth: Option<Depth>,
        (subject, program): (&ProgramUnderTest, &Program),
        shape: &Shape,
    ) -> Vec<(FaultName, &'static str)> {
        let survives = |known: &mut Option<bool>, wanted: bool, fault: fn(u32) -> FaultKind| {
            if known.is_none() && wanted {
                *known = Some(experiments::survives(subject, shape, fault));
            }
            *known == Some(true)
        };
        let (has_leader, is_fuzz) = (shape.recovery.is_some(), depth == Some(Depth::Fuzz));
        let stop = |node| FaultKind::Stop { node };
        let is_persistent = survives(&mut self.is_persistent, depth.is_some(), stop)
            || has_leader && Prober::new(program, shape.nodes).survives_crashes();
        if !is_persistent {
            // Consensus needs all of its state to be durable, or none.
            let is_partly_durable = is_fuzz
                && has_leader
                && shape.workload() == WorkloadName::Registers
                && experiments::syncs_files(subject, shape);
            let crash = (FaultName::Crash, "nodes with a leader sync files");
            return Vec::from_iter(is_partly_durable.then_some(crash));
        }
        let power_loss = |node| FaultKind::PowerLoss {
            node,
            nth: None,
            keeps_names: true,
        };
        let mut faults = vec![(FaultName::Crash, "a write survived a restart of all nodes")];
        if shape.time == Time::Virtual && survives(&mut self.is_synced, is_fuzz, power_loss) {
            faults.push((
                FaultName::PowerLoss,
                "a write survived a power loss of all nodes",
            ));
        } else if shape.time == Time::Virtual && is_fuzz && has_leader {
            faults.push((
                FaultName::PowerLoss,
                "nodes with a leader persist their state, which consensus needs synced",
            ));
        }
        faults
    }
}

/// The faults and the claim that were inferred for one dialect.
#[derive(Clone, Debug, Default)]
pub(super) struct Inferred {
    /// The faults besides the default ones, each with its reason.
    faults: Vec<(FaultName, &'static str)>,
    /// The claim, if it is stronger than the default one, with its reason.
    claim: Option<(Claim, &'static str)>,
    /// The faults that replace a disk. They are not part of the bounds, since only certain plans may have them.
    disks: Vec<(FaultName, &'static str)>,
}

/// The reason for faults that make a request arrive twice.
const DEDUPLICATES: &str = "nodes deduplicate retried writes";

/// The reason for faults that need no support from a program.
const ANY_NETWORK: &str = "any deployment can suffer it";

/// The faults that replace a disk in a persistent cluster that nodes can join, each with its reason.
fn replaced_disks(subject: &ProgramUnderTest, shape: &Shape) -> Vec<(FaultName, &'static str)> {
    if shape.workload() == WorkloadName::Siblings {
        let why = "nodes can join, so machines get replaced";
        return vec![(FaultName::DiskLoss, why), (FaultName::OldDisk, why)];
    }
    // No consensus protocol can notice a disk from a backup.
    let is_repaired = shape.recovery.is_some()
        && shape.nodes > 2
        && experiments::repairs_lost_disks(subject, shape);
    let why = "nodes can join, and a write survived the loss of each disk in turn";
    Vec::from_iter(is_repaired.then_some((FaultName::DiskLoss, why)))
}

/// Runs the experiments, and widens the bounds by their results.
pub(super) fn infer(
    arguments: &Arguments,
    depth: Depth,
    (subject, program): (&ProgramUnderTest, &Program),
    storage: &mut Storage,
    shape: &mut Shape,
) -> Inferred {
    let mut inferred = Inferred::default();
    let is_given = !arguments.faults.is_empty()
        || arguments.no_ladder
        || arguments.runs.len() > 1
        || arguments.steady_for.is_some();
    let dialect = &program.dialect;
    let is_fuzz = depth == Depth::Fuzz;
    // A check with a fixed number of runs is meant to repeat, and one with limits to measure.
    let experiments = (is_fuzz || arguments.runs.is_empty() && arguments.limits.is_none())
        && subject.real_time_because().is_none()
        && shape.time != Time::Real
        && shape.workload() != WorkloadName::Calls;
    let has_siblings = shape.workload() == WorkloadName::Siblings;
    if !is_given {
        let mut add = |fault: FaultName, holds: bool, why| {
            if holds
                && arguments.network.kind().supports(fault)
                && (shape.nodes > 1 || !fault.needs_peers())
            {
                inferred.faults.push((fault, why));
            }
        };
        let is_virtual = shape.time == Time::Virtual;
        if !arguments.network.has_namespaces() {
            let probes = experiments.then_some(depth);
            for (fault, why) in storage.faults(probes, (subject, program), shape) {
                add(fault, true, why);
            }
        }
        add(
            FaultName::ClientLoss,
            dialect.retries_writes(),
            DEDUPLICATES,
        );
        // Leases may rely on clocks, versions may not.
        let reads_clock =
            experiments && has_siblings && is_virtual && experiments::reads_clock(subject, shape);
        add(
            FaultName::Clock,
            reads_clock,
            "a node read its clock during a write",
        );
        let has_members = experiments
            && shape.nodes > 1
            && Prober::new(program, shape.nodes).accepts_membership_changes();
        add(
            FaultName::Leave,
            has_members,
            "a node accepted the request to join",
        );
        // Stronger claims, which are never inferred, may rely on a node's own disk.
        if is_fuzz
            && has_members
            && is_virtual
            && storage.is_persistent == Some(true)
            && arguments.claim.is_none()
            && !shape.replica_monotonic
            && !std::mem::replace(&mut storage.was_replaced, true)
        {
            inferred.disks = replaced_disks(subject, shape);
        }
        // Maelstrom has neither, and programs for its workloads rely on that.
        if is_fuzz {
            add(
                FaultName::Duplicate,
                !dialect.is_maelstrom_workload(),
                ANY_NETWORK,
            );
        } else {
            add(FaultName::Duplicate, dialect.retries_writes(), DEDUPLICATES);
        }
        add(
            FaultName::Loss,
            is_fuzz && !dialect.is_maelstrom_workload(),
            ANY_NETWORK,
        );
        add(FaultName::Pause, is_fuzz, ANY_NETWORK);
    }
    let may_claim = experiments && has_siblings && shape.nodes > 1 && arguments.claim.is_none();
    let loses_disks = shape.faults.iter().any(|fault| fault.loses_disks());
    // A check must not fail a store with sloppy quorums, which keeps the claim without faults, too.
    if may_claim
        && !loses_disks
        && experiments::keeps(subject, shape, Claim::Quorum)
        && (is_fuzz || experiments::keeps_when_split(subject, shape, Claim::Quorum))
    {
        let why = if is_fuzz {
            "it held without faults"
        } else {
            "it held without faults and in a partition"
        };
        (shape.claim, inferred.claim) = (Claim::Quorum, Some((Claim::Quorum, why)));
    }
    if experiments::timed_out(subject) {
        output::tell(
            "warning: a probe timed out, so fewer faults or a weaker claim may be checked; \
             give --faults and --claim, or raise --start-patience",
        );
    }
    shape
        .faults
        .extend(inferred.faults.iter().map(|(fault, _)| *fault));
    shape.faults.order();
    shape.faults.dedup();
    inferred
}

impl Inferred {
    /// Whether some plans replace a disk.
    pub(super) const fn replaces_disks(&self) -> bool {
        !self.disks.is_empty()
    }

    /// The value of `--faults` that names the default faults and the inferred ones; that of the command line if none
    /// were inferred.
    pub(super) fn fault_names(&self, arguments: &Arguments, shape: &Shape) -> Vec<String> {
        if self.faults.is_empty() {
            return arguments.faults.clone();
        }
        let mut faults = WantedFaults::Usual.of(&shape.faults);
        faults.extend(self.faults.iter().map(|(fault, _)| *fault));
        faults.iter().map(|fault| fault.name().to_owned()).collect()
    }

    /// A line for each inference.
    pub(super) fn lines(&self) -> impl Iterator<Item = String> {
        self.lines_about(|_| true)
    }

    /// Adds the inferences that a finding may rest on to its notes.
    pub(super) fn annotate(&self, proof: &mut Proof) {
        let faults = &proof.shrunk.plan.faults;
        let lines = self.lines_about(|name| faults.iter().any(|fault| fault.what.name() == name));
        proof.notes.extend(lines);
    }

    fn lines_about(&self, is_relevant: impl Fn(FaultName) -> bool) -> impl Iterator<Item = String> {
        let faults = self.faults.iter().chain(&self.disks);
        let faults = faults.filter(move |(fault, _)| is_relevant(*fault));
        let faults = faults.map(|(fault, why)| {
            format!(
                "inferred the fault {}: {why}; --faults replaces it",
                fault.name()
            )
        });
        let claim = self.claim.map(|(claim, why)| {
            format!("inferred the claim {claim}: {why}; --claim eventual replaces it")
        });
        faults.chain(claim)
    }
}
