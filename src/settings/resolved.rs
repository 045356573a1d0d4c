//! The settings of a campaign, as a pure function of the facts.

use sibcheck_base::sorting::Order;
use sibcheck_campaign::{
    Assumptions, FaultLevel, WantedFaults, add_disk_levels, fault_levels, single_level,
};
use sibcheck_checkers::Claim;
use sibcheck_engine::SearchPolicy;
use sibcheck_simulator::{
    plans::{Guarantee, Shape},
    simulation::FaultName,
    workloads::Dialect,
};

use super::{
    bounds::can_recover,
    facts::Facts,
    rules::{Rule, RuleInput},
};

/// All that decides the plans of a campaign, apart from its seed and the subject's schedule.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Settings {
    pub(crate) shape: Shape,
    /// The faults to inject.
    pub(crate) faults: Vec<FaultName>,
    /// Whether some plans of a search replace a disk.
    pub(crate) replaces_disks: bool,
    /// Whether runs end with the check that the nodes serve again.
    pub(crate) checks_recovery: bool,
    /// The reasons for the guarantees that were not declared.
    pub(crate) inferred: Vec<&'static Rule>,
    has_levels: bool,
    bursts: bool,
}

impl Settings {
    /// The settings for a program.
    pub(super) fn new(facts: &Facts, dialect: &Dialect, policy: SearchPolicy) -> Self {
        let options = &facts.options;
        let mut shape = facts.shape.clone();
        let experiment = &mut |experiment| facts.experiments.get(&experiment) == Some(&Ok(true));
        let inferred = RuleInput {
            options,
            dialect,
            is_detected: facts.has_detected_dialects(),
            shape: &shape,
            experiment,
        }
        .infer(policy.inference);
        let wanted = options.listed_faults();
        let mut faults = wanted.unwrap_or(&WantedFaults::Usual).of(&shape.faults);
        let mut replaces_disks = options.replace_disks == Some(true)
            && shape.nodes > 1
            && !options.declines_disk_losses();
        let mut checks_recovery = options.recovers == Some(true) && can_recover(&shape);
        for rule in &inferred {
            match rule.guarantee {
                Guarantee::Recovery => checks_recovery = true,
                Guarantee::Quorum => shape.claim = Claim::Quorum,
                Guarantee::Isolation | Guarantee::PastDate => {}
                Guarantee::Decrements => shape.program = Some(Dialect::PN_COUNTER),
                Guarantee::ReplacedDisks => replaces_disks = true,
                Guarantee::Survives(fault) => faults.push(fault),
            }
        }
        faults.extend(&options.changes.added);
        faults.extend(options.upgrades());
        faults.extend(options.wanted_internal_faults());
        faults.order();
        faults.dedup();
        shape
            .faults
            .extend(faults.iter().filter(|fault| !fault.is_internal()));
        shape.faults.order();
        shape.faults.dedup();
        Self {
            shape,
            faults,
            replaces_disks,
            checks_recovery,
            inferred,

            has_levels: !options.all_faults_at_once && !policy.mixes_faults,
            bursts: options.bursts,
        }
    }

    /// The fault levels, without any runs.
    pub(crate) fn levels(&self) -> Vec<FaultLevel> {
        let mut levels = if self.has_levels {
            fault_levels(
                &WantedFaults::Named(self.faults.clone()),
                &self.faults,
                self.bursts,
            )
        } else {
            let mut faults = self.faults.clone();
            faults.retain(|fault| !fault.is_internal());
            single_level(faults, self.bursts)
        };
        add_disk_levels(&mut levels, &self.faults, self.has_levels);
        levels
    }

    /// The faults that are neither declared nor defaults.
    pub(crate) fn inferred_faults(&self) -> Vec<FaultName> {
        let is_inferred = |fault: &FaultName| {
            self.inferred
                .iter()
                .any(|rule| rule.guarantee.permits(*fault))
        };
        self.faults.iter().copied().filter(is_inferred).collect()
    }

    /// The guarantees that a verdict must not rest on.
    pub(crate) fn guesses(&self) -> Vec<Guarantee> {
        self.inferred
            .iter()
            .filter(|rule| rule.is_guess)
            .map(|rule| rule.guarantee)
            .collect()
    }

    /// The same settings without any guess.
    pub(crate) fn certain(&self) -> Self {
        self.without(&self.guesses())
    }

    /// The guesses, and the faults that remain without them.
    pub(crate) fn assumptions(&self) -> Assumptions {
        let (guarantees, certain) = (self.guesses(), self.certain());
        let disks = [FaultName::DiskLoss, FaultName::OldDisk]
            .into_iter()
            .filter(|_| certain.replaces_disks);
        Assumptions {
            certain_faults: certain.faults.iter().copied().chain(disks).collect(),
            guarantees,
        }
    }

    /// The same settings without those of these guarantees that were guessed.
    pub(crate) fn without(&self, refuted: &[Guarantee]) -> Self {
        let mut narrowed = self.clone();
        // A store that does not survive a restart survives no harsher one.
        let restarts = FaultName::RESTARTS.map(Guarantee::Survives);
        let implied: Vec<_> = restarts
            .iter()
            .skip_while(|restart| !refuted.contains(restart))
            .collect();
        for rule in narrowed.inferred.extract_if(.., |rule| {
            rule.is_guess
                && (refuted.contains(&rule.guarantee) || implied.contains(&&rule.guarantee))
        }) {
            match rule.guarantee {
                Guarantee::Quorum => narrowed.shape.claim = narrowed.shape.usual_claim(),
                Guarantee::Isolation | Guarantee::PastDate => {}
                Guarantee::Decrements => narrowed.shape.program = Some(Dialect::G_COUNTER),
                Guarantee::ReplacedDisks => narrowed.replaces_disks = false,
                Guarantee::Recovery => narrowed.checks_recovery = false,
                Guarantee::Survives(fault) => {
                    narrowed.faults.retain(|other| *other != fault);
                    narrowed.shape.faults.retain(|other| *other != fault);
                }
            }
        }
        narrowed
    }
}
