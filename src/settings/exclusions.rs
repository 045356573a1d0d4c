//! Why the plans of a search leave something out. The report adds what became of the rest.

use sibcheck_campaign::Planner as _;
use sibcheck_driver::program_under_test::Experiment;
use sibcheck_results::{
    Aspect, CoverageRow,
    RowState::{self, DoesNotApply, Failed, NotRequested, NotTested},
};
use sibcheck_simulator::{
    plans::{Guarantee, Shape, Time},
    simulation::FaultName,
    workloads::Dialect,
};

use super::{Fact, Options, PreparedProgram, Topic, validation::validate_fault};

/// A state, and its reason.
type Reason = (RowState, String);

/// The reason of a guess that a finding has refuted.
const CONDITIONAL: &str = "a conditional finding needs it";

/// A subject, and what its plans have.
pub(crate) struct PlanScope<'a> {
    options: &'a Options,
    shape: &'a Shape,
    faults: Vec<FaultName>,
    checks_recovery: bool,
    /// For a program, what its probes have found and the guesses that findings have refuted.
    program: Option<(&'a PreparedProgram, &'a [Guarantee])>,
}

impl<'a> PlanScope<'a> {
    /// That of a built-in store.
    pub(crate) fn of_store(options: &'a Options, shape: &'a Shape) -> Self {
        Self {
            options,
            shape,
            faults: shape.faults.clone(),
            checks_recovery: options.recovers != Some(false),
            program: None,
        }
    }

    /// That of a program in one dialect, without some of its guesses.
    pub(crate) fn of_program(prepared: &'a PreparedProgram, refuted: &'a [Guarantee]) -> Self {
        let settings = prepared.settings.without(refuted);
        let disks = FaultName::ALL
            .into_iter()
            .filter(|fault| fault.loses_disks() && settings.replaces_disks);
        Self {
            options: &prepared.details.declared,
            shape: &prepared.settings.shape,
            faults: settings.faults.iter().copied().chain(disks).collect(),
            checks_recovery: settings.checks_recovery,
            program: Some((prepared, refuted)),
        }
    }

    /// A row for each aspect that the plans do not have.
    pub(crate) fn exclusions(&self) -> Vec<CoverageRow> {
        let row = |aspect: Aspect| {
            let (state, detail) = match aspect {
                Aspect::Replication => (self.shape.nodes == 1).then(|| self.why_one_node()),
                Aspect::Fault(FaultName::Actions) if self.lacks_actions() => {
                    Some((DoesNotApply, "no node offers any".to_owned()))
                }
                Aspect::Fault(fault) => {
                    (!self.faults.contains(&fault)).then(|| self.why_no_fault(fault))
                }
                Aspect::Recovery => (!self.checks_recovery).then(|| self.why_no_recovery()),
            }?;
            Some(state.row(aspect.name(), detail))
        };
        Aspect::all().filter_map(row).collect()
    }

    fn has_shared_state(&self) -> bool {
        self.shape
            .program
            .as_ref()
            .is_none_or(Dialect::has_shared_state)
    }

    fn is_refuted(&self, is_meant: impl Fn(&Guarantee) -> bool) -> bool {
        self.program
            .is_some_and(|(_, refuted)| refuted.iter().any(is_meant))
    }

    fn why_one_node(&self) -> Reason {
        let fact = self.program.map(|(prepared, _)| {
            (
                &prepared.facts.topics[&Topic::Nodes],
                prepared.request.policy.is_small,
            )
        });
        match fact {
            _ if !self.has_shared_state() => {
                (DoesNotApply, "the nodes have no state to share".to_owned())
            }
            Some((Fact::Observed(_), false)) => (
                DoesNotApply,
                "three nodes sent no message to each other".to_owned(),
            ),
            Some((Fact::Unknown(why), _)) => (NotTested, format!("{why}; to test it: --nodes 3")),
            Some((Fact::Declared | Fact::Observed(_), _)) | None => {
                (NotRequested, "to test it: --nodes 3".to_owned())
            }
        }
    }

    fn why_no_fault(&self, fault: FaultName) -> Reason {
        let (shape, name) = (self.shape, fault.name());
        if fault.needs_peers() && shape.nodes == 1 {
            return (DoesNotApply, "there is one node".to_owned());
        }
        if shape.store.is_some() && validate_fault(fault, self.options, shape).is_err() {
            return (DoesNotApply, "this store is not built for it".to_owned());
        }
        if fault == FaultName::Leave
            && shape.store.is_none()
            && !shape.program.as_ref().is_some_and(Dialect::has_membership)
        {
            return (
                DoesNotApply,
                "the dialect has no request to leave".to_owned(),
            );
        }
        if fault == FaultName::Upgrade && self.options.upgrade_from.is_none() {
            return (
                DoesNotApply,
                "there is no old program; to test it: --upgrade-from COMMAND".to_owned(),
            );
        }
        let needs_virtual = shape.time != Time::Virtual
            && shape.store.is_none()
            && (fault.in_virtual_time().is_some() || !self.options.supports(fault));
        let flags = format!(
            "{}--faults +{name}",
            if needs_virtual { "--time virtual " } else { "" }
        );
        if self.is_refuted(|guess| guess.permits(fault)) {
            return (Failed, format!("{CONDITIONAL}; to demand it: {flags}"));
        }
        let (state, why) = if self.options.changes.declined.contains(&fault) {
            (NotRequested, "it was declined".to_owned())
        } else if let Some(reason) = self.why_no_restart(fault) {
            reason
        } else {
            return (NotRequested, format!("to test it: {flags}"));
        };
        (state, format!("{why}; to test it: {flags}"))
    }

    /// Whether no node of a program offers actions, and nobody has requested them.
    fn lacks_actions(&self) -> bool {
        let offers_none =
            |(prepared, _): (&PreparedProgram, _)| prepared.subject.offered_actions().is_empty();
        self.program.is_some_and(offers_none)
            && !self
                .options
                .named_internal_faults()
                .contains(&FaultName::Actions)
    }

    /// Why a program does not get a kind of restart, if probes have decided that.
    fn why_no_restart(&self, fault: FaultName) -> Option<Reason> {
        let (prepared, _) = self.program?;
        if !FaultName::RESTARTS.contains(&fault) || self.options.listed_faults().is_some() {
            return None;
        }
        let result = |experiment| prepared.facts.experiments.get(&experiment).copied();
        let is_traced = self.shape.time == Time::Virtual;
        let (state, why) = match (result(Experiment::Persistence), result(Experiment::Kill)) {
            _ if prepared.settings.faults.contains(&fault) => {
                (NotTested, "a conditional finding needs a milder restart")
            }
            (Some(Ok(true)), _) | (_, Some(Ok(true)))
                if fault.in_virtual_time().is_some() && !is_traced =>
            {
                (NotTested, "it needs virtual time")
            }
            (Some(Ok(true)), _) | (_, Some(Ok(true))) | (None, None) => return None,
            (Some(Ok(false)), _) if is_traced => (
                DoesNotApply,
                "no file that changes with writes is synced, or read at a restart",
            ),
            (Some(Ok(false)), _) | (None, Some(Ok(false))) => {
                (DoesNotApply, "no write survived a restart")
            }
            (Some(Err(why)), _) | (None, Some(Err(why))) => {
                return Some((NotTested, why.to_string()));
            }
        };
        Some((state, why.to_owned()))
    }

    fn why_no_recovery(&self) -> Reason {
        if self.is_refuted(|guess| *guess == Guarantee::Recovery) {
            (Failed, format!("{CONDITIONAL}; to demand it: --recovers"))
        } else if !self.has_shared_state() {
            (DoesNotApply, "the nodes have no state to share".to_owned())
        } else if self.shape.time == Time::Lockstep && self.options.recovers != Some(false) {
            let mut programs = self.program.iter();
            let why = if programs.any(|(program, _)| program.subject.real_time_because().is_some())
            {
                "it needs virtual time, in which the nodes never became idle"
            } else {
                "no timer fires in lockstep; to test it: --time virtual"
            };
            (NotTested, why.to_owned())
        } else {
            (NotRequested, "to test it: --recovers".to_owned())
        }
    }
}
