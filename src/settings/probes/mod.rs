//! Completes a profile by probing the program. A probe runs only if its answer is needed and not declared.

mod capabilities;

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicBool},
};

use sibcheck_base::sorting::Order;
use sibcheck_campaign::{
    Breach,
    schedule::{ScheduleRequest, Sizes},
};
use sibcheck_driver::{
    driver::{DetectionError, Inconclusive, ProbeDeaths, Prober, Program, Support, Vocabulary},
    program_under_test::{Experiment, LogChecks, Logging},
};
use sibcheck_engine::{Inference, SearchPolicy};
use sibcheck_simulator::{
    plans::{Shape, Time},
    workloads::Dialect,
};

use super::{
    NamedDialect, Options, Profile, SettingsError,
    bounds::program_bounds,
    draft::{DialectDoubt, Draft, PreparedProgram},
    experiments::run_experiments,
    facts::{Fact, Facts, Topic},
    resolved::Settings,
    validation::validate_names,
};

/// Only so many dialects get small runs. Those of a dozen would use up the time that the verdicts need.
const DIALECTS_WITH_SMALL_RUNS: usize = 4;

/// Observes a capability and enters it in the draft. Returns the evidence, or `None` if nothing had to be observed.
type Probe = fn(&mut Probes, &mut Draft) -> Result<Option<String>, SettingsError>;

/// A program, and what its dialects have in common.
pub(crate) struct Probes {
    profile: Profile,
    policy: SearchPolicy,
    program: Program,
    prober: Prober,
    /// The nodes that have died since these were last reported.
    pub(crate) deaths: ProbeDeaths,
    /// What the runs in all dialects have shown of the patterns for logs.
    log_checks: LogChecks,
    /// Whether any of them has had to kill a node after the end of its input.
    ignores_eof: Arc<AtomicBool>,
    /// The dialects that it speaks, once they are known.
    pub(crate) supported_dialects: Vec<NamedDialect>,
    /// The evidence for the extensions among them.
    pub(crate) extensions: Vec<String>,
    /// What the program does with `delete` and `join`, if these were probed.
    requests: BTreeMap<&'static str, Support>,
    dialects_fact: Fact,
    /// The results of [`Probes::draft`].
    drafts: Vec<Draft>,
    /// The results of the experiments on its storage.
    storage: BTreeMap<Experiment, Result<bool, Inconclusive>>,
    /// The results of the probes of persistence that were repeated after a run had changed a new file.
    late_persistence: Vec<(Dialect, Result<bool, Inconclusive>)>,
    /// The bounds of the first dialect in which the nodes followed a leader. Their timers are the same in all dialects.
    with_leader: Option<Shape>,
    /// Whether an earlier dialect replaces disks. Later ones may have smaller quorums than the nodes are built for.
    replaces_disks: bool,
    /// Whether an earlier dialect runs in virtual time.
    has_virtual_dialect: bool,
}

impl Probes {
    /// Looks the program up.
    pub(crate) fn new(
        profile: &Profile,
        mut program: Program,
        policy: SearchPolicy,
    ) -> Result<Self, SettingsError> {
        let options = profile.options(None);
        let nodes = program_bounds(&options, None)?.nodes;
        // Otherwise the dialect may ask for more nodes.
        if options.nodes.is_some() || nodes > 1 {
            validate_names(&options, nodes)?;
        }
        options.configure(&mut program);
        program
            .look_up()
            .map_err(|failure| SettingsError::Usage(failure.to_string()))?;
        if options.has_namespaces() {
            let created = program.create_namespaces(nodes.min(2), &program.folder);
            created.map_err(|error| SettingsError::Machine(error.to_string()))?;
        }
        let deaths = ProbeDeaths::default();
        Ok(Self {
            profile: profile.clone(),
            policy,
            prober: Prober::new(&program, &options.setup(), nodes, &deaths),
            deaths,
            log_checks: LogChecks::default(),
            ignores_eof: Arc::default(),
            program,
            supported_dialects: profile
                .only_dialect
                .clone()
                .map_or_else(|| profile.dialects.clone(), |only| vec![only]),
            extensions: Vec::new(),
            requests: BTreeMap::new(),
            dialects_fact: Fact::Declared,
            storage: BTreeMap::new(),
            late_persistence: Vec::new(),
            with_leader: None,
            drafts: Vec::new(),
            replaces_disks: false,
            has_virtual_dialect: false,
        })
    }

    /// Detects dialects only up to the first with shared state, and returns it if it is sure to be among [`Probes::dialects`].
    pub(crate) fn first_dialect(&mut self) -> Option<NamedDialect> {
        let options = self.profile.options(None);
        // A claim selects among all dialects.
        if !self.supported_dialects.is_empty()
            || options.claim.is_some()
            || options.has_namespaces()
        {
            return None;
        }
        let dialect = self.prober.first_with_shared_state()?;
        // Many programs die on a request that they do not know.
        self.deaths.clear();
        program_bounds(&self.profile.options(Some(&dialect)), Some(&dialect)).ok()?;
        Some(dialect.into())
    }

    fn detect(&mut self, options: &Options) -> Result<(), SettingsError> {
        if !self.drafts.is_empty() {
            // Detection goes on with the cluster with which it began.
            self.prober.set_cluster(
                self.program.names.clone(),
                program_bounds(options, None)?.nodes,
            );
            self.prober.speak(self.program.dialect.clone());
        }
        // For real servers, each further dialect would take a new cluster.
        let prober = &mut self.prober;
        let is_cheap = !options.has_namespaces();
        let found = prober.dialects(
            is_cheap && self.policy.inference > Inference::Nothing,
            is_cheap && options.node_names.is_none(),
        );
        let mut found = found.map_err(|undetected| match undetected {
            DetectionError::Failed(failure) => SettingsError::Failed(Breach::Node(failure)),
            DetectionError::Uncheckable(why) => SettingsError::Usage(why.to_string()),
        })?;
        if is_cheap {
            prober.add_tasks(&mut found);
            if self.policy.inference == Inference::Full {
                if prober.add_retries(&mut found) {
                    let evidence = "retries: nodes validate client_id and seq";
                    self.extensions.push(evidence.to_owned());
                }
                prober.add_quorum_options(&mut found);
            }
            if self.policy.inference >= Inference::Cheap {
                self.requests = prober.add_requests(&mut found);
            }
            for (request, support) in &self.requests {
                if support.is_demanded() {
                    let evidence = format!("the request {request}: a node handles it");
                    self.extensions.push(evidence);
                }
            }
            prober.add_combined_tasks(&mut found);
        }
        // Many programs die on a request that they do not know.
        self.deaths.clear();
        // A program may fail under the names that were tried first.
        let timeout = prober
            .take_inconclusive()
            .filter(|why| *why == Inconclusive::Timeout);
        self.dialects_fact = timeout.map_or_else(
            || Fact::Observed("the nodes responded to their requests".to_owned()),
            Fact::Unknown,
        );
        self.program.names = prober.names().clone();
        self.supported_dialects = found.into_iter().map(NamedDialect::from).collect();
        // A file's claim is meant for the first dialect that it fits.
        let fits = |named: &&NamedDialect| program_bounds(options, Some(&named.dialect)).is_ok();
        self.profile.dialects = self
            .supported_dialects
            .iter()
            .filter(fits)
            .cloned()
            .collect();
        Ok(())
    }

    /// The dialects whose requests the program knows, but whose probes did not get all their responses.
    pub(crate) fn hung(&self) -> &[Dialect] {
        &self.prober.hung
    }

    /// The program, with the names under which its nodes were detected.
    pub(crate) const fn program(&self) -> &Program {
        &self.program
    }

    /// The dialects to which the options apply, at least one. An overriding claim is meant for those that promise what the
    /// first of them does. They are detected unless the profile has them.
    pub(crate) fn dialects(&mut self) -> Result<Vec<NamedDialect>, SettingsError> {
        if self.supported_dialects.is_empty() {
            self.detect(&self.profile.options(None))?;
        }
        let bounds = |named: &NamedDialect| {
            program_bounds(
                &self.profile.options(Some(&named.dialect)),
                Some(&named.dialect),
            )
        };
        let promise =
            |named: &NamedDialect| Shape::of_program(named.dialect.clone(), Shape::NODES).claim;
        // Flags may select among the declared dialects, but the file must fit each of them.
        if self.dialects_fact == Fact::Declared && self.profile.only_dialect.is_none() {
            let file = Profile {
                overrides: Options::default(),
                ..self.profile.clone()
            };
            for NamedDialect { dialect, .. } in &self.supported_dialects {
                program_bounds(&file.options(Some(dialect)), Some(dialect)).map_err(|error| {
                    SettingsError::Usage(format!(
                        "the profile does not fit its dialect {dialect}: {error}"
                    ))
                })?;
            }
        }
        let mut fitting = self.supported_dialects.clone();
        fitting.retain(|named| bounds(named).is_ok());
        let Some(first) = fitting.first().map(promise) else {
            return self
                .supported_dialects
                .iter()
                .map(bounds)
                .collect::<Result<Vec<_>, _>>()
                .map(|_| fitting);
        };
        fitting.retain(|named| self.profile.overrides.claim.is_none() || promise(named) == first);
        if self.policy.ends_at_failure {
            // A check ends at its first finding, and these have most bugs.
            fitting.order_by_key(|named| !named.dialect.has_shared_state());
        }
        Ok(fitting)
    }

    /// Runs the probes that every run of a dialect needs, unless it has had them.
    pub(super) fn draft(&mut self, dialect: &Dialect) -> Result<Draft, SettingsError> {
        if let Some(known) = self
            .drafts
            .iter()
            .find(|draft| draft.program.dialect == *dialect)
        {
            return Ok(known.clone());
        }
        let declared = self.profile.options(Some(dialect));
        let mut draft = Draft {
            program: Program {
                dialect: dialect.clone(),
                ..self.program.clone()
            },
            shape: program_bounds(&declared, Some(dialect))?,
            setup: declared.setup(),
            declared,
            topics: BTreeMap::new(),
            vocabulary: Vocabulary::default(),
            extensions: self.requests.clone(),
            is_restless: false,
            is_paced: false,
            clock_refused: None,
            doubt: if self.prober.guessed.as_ref() == Some(dialect) {
                Some(DialectDoubt::NoWrittenValue)
            } else if self.prober.seems_broken(dialect) {
                Some(DialectDoubt::BrokenHandler)
            } else {
                None
            },
            supported_dialects: Vec::new(),
        };
        draft.declared.configure(&mut draft.program);
        draft.choose_server_time()?;
        self.prober.speak(dialect.clone());
        self.observe(&mut draft, Topic::Nodes, Self::cluster)?;
        if !self.prober.has_started() {
            // Only a cluster shows whether the nodes never rest, on which their time depends.
            self.observe(&mut draft, Topic::Values, Self::values)?;
        }
        self.observe(&mut draft, Topic::Time, Self::time)?;
        draft.detect_side_channel(&self.deaths);
        if draft.shape.has_leader()
            && !draft.is_restless
            && draft.topics[&Topic::Time] != Fact::Declared
        {
            self.with_leader.get_or_insert_with(|| draft.shape.clone());
        }
        self.drafts.push(draft.clone());
        Ok(draft)
    }

    /// Runs the probe of a topic, and enters its fact in the draft.
    fn observe(
        &mut self,
        draft: &mut Draft,
        topic: Topic,
        probe: Probe,
    ) -> Result<(), SettingsError> {
        let evidence = if draft.declared.has_namespaces() {
            None
        } else {
            probe(self, draft)?
        };
        let fact = match (evidence, self.prober.take_inconclusive()) {
            (None, _) => Fact::Declared,
            (Some(_), Some(why @ Inconclusive::Timeout)) => Fact::Unknown(why),
            (Some(evidence), _) => Fact::Observed(evidence),
        };
        draft.topics.insert(topic, fact);
        Ok(())
    }

    /// Finds out only what the small runs of a dialect need, and returns their settings for each size. There are none if both
    /// the number and the size of runs are given.
    pub(crate) fn prepare_small(
        &mut self,
        named: &NamedDialect,
        has_runs: bool,
    ) -> Result<Vec<PreparedProgram>, SettingsError> {
        let is_given = has_runs && self.profile.options(Some(&named.dialect)).has_size();
        if is_given || self.drafts.len() >= DIALECTS_WITH_SMALL_RUNS {
            return Ok(Vec::new());
        }
        let variants = self.draft(&named.dialect)?.small_variants();
        let complete = |draft| self.complete(draft, named, None, SearchPolicy::SMALL_RUNS);
        Ok(variants.into_iter().map(complete).collect())
    }

    /// Finds out all that the profile leaves open in one dialect.
    pub(crate) fn prepare(
        &mut self,
        named: &NamedDialect,
        logging: Option<Logging>,
    ) -> Result<PreparedProgram, SettingsError> {
        let dialect = &named.dialect;
        let mut draft = self.draft(dialect)?;
        let supported = self.supported_dialects.iter();
        draft.supported_dialects = supported.map(|named| named.dialect.clone()).collect();
        draft
            .topics
            .insert(Topic::Dialects, self.dialects_fact.clone());
        if !draft.topics.contains_key(&Topic::Values) {
            self.prober
                .set_cluster(draft.program.names.clone(), draft.shape.nodes);
            self.prober.speak(dialect.clone());
            self.observe(&mut draft, Topic::Values, Self::values)?;
        }
        draft.pace_clients(&self.deaths);
        let prepared = self.complete(draft, named, logging, self.policy);
        self.has_virtual_dialect |= prepared.settings.shape.time == Time::Virtual;
        self.replaces_disks |= prepared.settings.replaces_disks;
        Ok(prepared)
    }

    /// Replaces the result of a dialect's probe of persistence. The dialect is then prepared again.
    pub(crate) fn revise_persistence(
        &mut self,
        dialect: &Dialect,
        persists: Result<bool, Inconclusive>,
        follows_virtual_dialect: bool,
    ) {
        self.late_persistence.push((dialect.clone(), persists));
        self.has_virtual_dialect = follows_virtual_dialect;
    }

    /// Derives the settings from a draft. Those of small runs do without experiments.
    fn complete(
        &mut self,
        draft: Draft,
        named: &NamedDialect,
        logging: Option<Logging>,
        policy: SearchPolicy,
    ) -> PreparedProgram {
        let dialect = &named.dialect;
        let mut subject = draft.subject(self.profile.command_line(), named, logging);
        subject.probe_deaths = self.deaths.clone();
        subject.share_ignores_eof(&self.ignores_eof);
        subject.log_checks = self.log_checks.with(draft.declared.log_patterns().cloned());
        let mut options = draft.declared.clone();
        let own = self.profile.by_dialect.get(dialect.name());
        options.replace_disks = self
            .replaces_disks
            .then(|| own.is_some_and(|own| own.replace_disks == Some(true)))
            .or(options.replace_disks);
        let mut facts = Facts {
            experiments: self.storage.clone(),
            options,
            shape: draft.shape.clone(),
            topics: draft.topics.clone(),
        };
        // Only dialects that share a leader's log are known to be equally durable.
        if !draft.shape.has_leader() {
            facts.experiments.clear();
        }
        if let Some((_, persists)) = self.late_persistence.iter().find(|late| late.0 == *dialect) {
            facts.experiments.insert(Experiment::Persistence, *persists);
        }
        if !policy.is_small {
            run_experiments(
                &subject,
                self.policy.inference,
                &mut facts,
                &mut self.storage,
            );
        }
        let settings = Settings::new(&facts, dialect, policy);
        subject.set_recovery_check(settings.checks_recovery);
        subject.setup.needs_no_quorum =
            settings.checks_recovery && !settings.shape.may_need_quorum();
        let mut request = ScheduleRequest::default();
        request.policy = policy;
        request.runs.extend(policy.is_small.then_some(1));
        request.replaces_disks = settings.replaces_disks;
        request.internal_faults = facts.options.wanted_internal_faults();
        request.guessed_faults.clone_from(&settings.faults);
        let certain = settings.certain().faults;
        request
            .guessed_faults
            .retain(|fault| !certain.contains(fault));
        request.follows_virtual_dialect = self.has_virtual_dialect;
        if policy.varies_size && draft.has_free_size() {
            request.sizes = Sizes::of(&subject, &settings.shape);
        }
        PreparedProgram {
            subject: subject.into(),
            settings,
            facts,
            details: draft,
            request,
        }
    }
}
