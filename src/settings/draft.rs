//! What probes have found out about a program in one dialect, and the subject that follows from it.

use std::{collections::BTreeMap, rc::Rc};

use sibcheck_campaign::{
    Planner as _, Subject as _,
    schedule::{SMALL_RUN, ScheduleRequest},
};
use sibcheck_driver::{
    driver::{ProbeDeaths, Program, Support, Vocabulary},
    program_under_test::{Logging, ProgramUnderTest, has_side_channel, pace_clients},
};
use sibcheck_simulator::{
    plans::{DataKinds, Guarantee, Setup, Shape, Time},
    scenario::{Scenario, ScenarioError},
    simulation::FaultName,
    workloads::{Dialect, WorkloadName},
};

use super::{
    NamedDialect, Options,
    bounds::{can_recover, set_nodes},
    facts::{Fact, Facts, Topic},
    resolved::Settings,
    validation::has_free_values,
};

/// The numbers of operations in the small runs with which a check begins.
const SMALL_SIZES: [u32; 2] = [SMALL_RUN, Shape::OPERATIONS];

/// Such a size is used only if the later runs are so many times as large.
const MIN_GROWTH: u32 = 3;

/// What the probes have found out so far in one dialect.
#[derive(Clone)]
pub(crate) struct Draft {
    /// The options as they were declared.
    pub(crate) declared: Options,
    pub(crate) program: Program,
    pub(super) setup: Setup,
    pub(super) shape: Shape,
    pub(super) topics: BTreeMap<Topic, Fact>,
    pub(crate) vocabulary: Vocabulary,
    /// What the program does with `delete` and `join`, if these were probed.
    pub(crate) extensions: BTreeMap<&'static str, Support>,
    /// Whether the program never becomes idle, and so runs in real time.
    pub(super) is_restless: bool,
    /// Whether its period is only there to slow down clients that contend.
    pub(crate) is_paced: bool,
    /// Why its clock could not be virtualized, if that was tried.
    pub(crate) clock_refused: Option<String>,
    /// Why the program may not be meant to speak the dialect, if its detection was not certain.
    pub(crate) doubt: Option<DialectDoubt>,
    /// All dialects that the program speaks. Small runs begin before these are known, and have none.
    pub(crate) supported_dialects: Vec<Dialect>,
}

/// A reason to doubt a detected dialect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DialectDoubt {
    /// It was detected only by a handler that does not work.
    BrokenHandler,
    /// No read in it returned a written value.
    NoWrittenValue,
}

/// A program that is ready to be checked in one dialect.
pub(crate) struct PreparedProgram {
    pub(crate) subject: Rc<ProgramUnderTest>,
    pub(crate) settings: Settings,
    pub(crate) facts: Facts,
    pub(crate) details: Draft,
    /// The part of a search's request that follows from the program.
    pub(crate) request: ScheduleRequest,
}

impl Draft {
    /// Whether a probe has yet to show which keys, values and requests the program accepts.
    pub(super) fn has_unknown_values(&self) -> bool {
        !self.topics.contains_key(&Topic::Values)
            && self.declared.leave_out.is_none()
            && !self.declared.has_namespaces()
            && has_free_values(&self.program.dialect)
    }

    /// Whether it is a store that has several nodes only because a probe saw them cooperate.
    pub(crate) fn has_inferred_cluster(&self) -> bool {
        let is_observed = matches!(self.topics.get(&Topic::Nodes), Some(Fact::Observed(_)));
        is_observed && self.shape.nodes > 1
    }

    /// Whether the size of its runs may vary.
    pub(super) fn has_free_size(&self) -> bool {
        !self.declared.has_size() && !self.is_restless && self.shape.conditions.rate.is_none()
    }

    /// A subject for probes that are whole runs. Nodes that die in them are added to `deaths`.
    fn subject_of_probes(&self, deaths: &ProbeDeaths) -> ProgramUnderTest {
        let mut subject = ProgramUnderTest::new(self.program.clone());
        subject.setup = self.setup.clone();
        subject.probe_deaths = deaths.clone();
        subject
    }

    /// Probes whether its nodes share their state past the network, if its verdicts depend on that.
    pub(super) fn detect_side_channel(&mut self, deaths: &ProbeDeaths) {
        self.setup.has_side_channel = self.program.dialect.observes_replicas()
            && self.shape.nodes > 1
            && !self.setup.has_namespaces()
            && has_side_channel(&self.subject_of_probes(deaths), &self.shape);
    }

    /// Probes whether its clients have to slow down, unless the size or the time of runs is declared.
    pub(super) fn pace_clients(&mut self, deaths: &ProbeDeaths) {
        if self.has_free_size() && self.declared.time().is_none() {
            let subject = self.subject_of_probes(deaths);
            let period = self.shape.period;
            pace_clients(&subject, &mut self.shape);
            self.is_paced = self.shape.period != period;
        }
    }

    /// The same draft for each size of small runs. There are none if the options prescribe a load.
    pub(super) fn small_variants(&self) -> Vec<Self> {
        let shape = &self.shape;
        if shape.conditions.rate.is_some() || self.declared.schedule.steady_for.is_some() {
            return Vec::new();
        }
        let left_out = match shape.workload() {
            _ if !self.has_unknown_values() => shape.left_out,
            WorkloadName::Registers => DataKinds::ALL.and_cas(),
            WorkloadName::Siblings | WorkloadName::Collections => DataKinds::ALL,
        };
        // Siblings have a stronger claim on one node.
        let nodes = if self.has_inferred_cluster() && shape.workload() == WorkloadName::Siblings {
            1
        } else {
            shape.nodes
        };
        // Upgrades need the probes of restarts.
        let mut declared = self.declared.clone();
        declared.changes.declined.push(FaultName::Upgrade);
        let mut small = shape.clone();
        set_nodes(&declared, &mut small, nodes);
        let variant = |operations| Self {
            shape: Shape {
                operations,
                clients: shape.clients.min(Shape::CLIENTS),
                keys: shape.keys.min(Shape::KEYS),
                groups: 1,
                left_out,
                ..small.clone()
            },
            declared: declared.clone(),
            ..self.clone()
        };
        let first_size = if self.has_free_size() {
            Shape::OPERATIONS
        } else {
            shape.operations
        };
        SMALL_SIZES
            .into_iter()
            .filter(|size| size * MIN_GROWTH <= first_size)
            .map(variant)
            .collect()
    }

    /// The subject for a command line and a dialect, as the user gave them.
    pub(super) fn subject(
        &self,
        command: &str,
        named: &NamedDialect,
        logging: Option<Logging>,
    ) -> ProgramUnderTest {
        let mut subject = ProgramUnderTest::named(
            self.program.clone(),
            command.to_owned(),
            shell_words::quote(&named.name).into_owned(),
        )
        .annotated();
        subject
            .old_command_line
            .clone_from(&self.declared.upgrade_from);
        subject.flags = self
            .declared
            .of_nodes(&self.program.names)
            .flags()
            .to_string();
        subject.setup = self.setup.clone();
        subject.configure(self.declared.schedule, logging);
        if self.is_restless {
            subject.expect_real_time();
        }
        subject
    }

    /// Reads a scenario for the program. Its plan has all that a replay needs.
    pub(super) fn read_scenario(
        &self,
        named: &NamedDialect,
        text: &str,
        seed: u64,
    ) -> Result<Scenario, ScenarioError> {
        let nodes: Vec<_> = (0..self.shape.nodes)
            .map(|node| self.program.names.of(node))
            .collect();
        let mut scenario = Scenario::read(text, &self.shape, &nodes, seed)?;
        let subject = self.subject("", named, None);
        if self.shape.time == Time::Virtual {
            subject.fit(&mut scenario.plan, &self.shape);
        }
        scenario.plan = subject.with_setup(scenario.plan);
        let is_guessed = self.declared.recovers.is_none() && scenario.plan.faults.is_empty();
        let setup = &mut scenario.plan.setup;
        if (is_guessed || self.declared.recovers == Some(true)) && can_recover(&self.shape) {
            setup.checks_recovery = true;
            setup.needs_no_quorum = !self.shape.may_need_quorum();
            setup
                .assumes
                .extend(is_guessed.then_some(Guarantee::Recovery));
        }
        if self.declared.date.is_none() {
            setup.assumes.push(Guarantee::PastDate);
        }
        Ok(scenario)
    }
}
