//! The search in one store, or in one dialect of a program, with its corpus and its findings.

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_campaign::{CampaignOn, FirstFailure, Observed, RunError, Search, Subject};
use sibcheck_reports::Checked;
use sibcheck_simulator::plans::{Guarantee, fewest_runs};

use super::{Session, corpus::Corpus};
use crate::{
    cli::{
        Failure,
        conduct::{add_finding, summarize},
        finding::{Finding, Handling},
        runs::Budget,
    },
    settings::Settings,
};

/// The cause of all failures of nodes.
const NODE_FAILURE: &str = "node failure";

/// How long after the end of `--for` an unfinished run is abandoned.
const OVERTIME: Duration = Duration::from_secs(20);

/// A search with what it has found.
pub(super) struct Target<'s, S: Subject> {
    search: Search<'s, S>,
    settings: &'s Settings,
    /// The guesses that are no longer tried.
    pub(super) refuted: Vec<Guarantee>,
    corpus: Option<Corpus>,
    findings: Vec<Group>,
    has_run_directed: bool,
    /// The time spent in runs.
    elapsed: Duration,
}

/// The failing runs with one cause. Only the first is shrunk and saved.
struct Group {
    /// The anomalies that the first run showed, before and after shrinking.
    causes: Vec<&'static str>,
    runs: u64,
    finding: Finding,
}

impl Group {
    fn is_certain(&self) -> bool {
        self.finding.needs.guarantees.is_empty()
    }
}

/// The anomalies of a run.
fn causes(observed: &Observed) -> Vec<&'static str> {
    let violations = observed.judged.told.violations();
    let causes = violations.iter().map(|violation| violation.anomaly.name);
    causes
        .chain(observed.failure.as_ref().map(|_| NODE_FAILURE))
        .collect()
}

impl<'s, S: Subject> Target<'s, S> {
    /// Opens the corpus of a store, or of a dialect of a program, by its name and the program's command line.
    pub(super) fn new(
        session: &Session<'_>,
        (subject, settings): (&'s S, &'s Settings),
        seed: u64,
        names: (&str, &str),
    ) -> Result<Self, Failure> {
        let mut campaign =
            CampaignOn::new(subject, settings.shape.clone(), settings.levels(), seed);
        campaign.jobs = session.budget.jobs();
        let open = |root| Corpus::open(root, names, subject.built_in(), settings);
        let mut search = Search::new(campaign);
        (search.has_feedback, search.replaces_disks) = (session.mutates, settings.replaces_disks);
        Ok(Self {
            search,
            settings,
            refuted: Vec::new(),
            corpus: session.corpus.as_deref().map(open).transpose()?,
            findings: Vec::new(),
            has_run_directed: false,
            elapsed: Duration::ZERO,
        })
    }

    /// Searches on without guesses that a finding has refuted, since more such findings would hide violations.
    pub(super) fn withdraw(&mut self, refuted: &[Guarantee]) -> Result<(), Failure> {
        let is_new = |guess: &Guarantee| refuted.contains(guess) && !self.refuted.contains(guess);
        let new: Vec<_> = self.settings.guesses().into_iter().filter(is_new).collect();
        if new.is_empty() {
            return Ok(());
        }
        self.refuted.extend(new);
        let rest = self.settings.without(&self.refuted);
        self.search.discard_plans();
        self.search.replaces_disks = rest.replaces_disks;
        self.search.campaign.shape.claim = rest.shape.claim;
        let level = &mut self.search.campaign.rungs[0];
        (level.own, level.faults) = (rest.faults.clone(), rest.faults.clone());
        if let Some(corpus) = &mut self.corpus {
            *corpus = corpus.with_settings(&rest)?;
        }
        Ok(())
    }

    pub(super) const fn campaign(&self) -> &CampaignOn<'s, S> {
        &self.search.campaign
    }

    pub(super) const fn elapsed(&self) -> Duration {
        self.elapsed
    }

    /// The numbers of runs, behaviours and findings.
    pub(super) fn counts(&self) -> [u64; 3] {
        [
            self.search.runs(),
            self.search.behaviours() as u64,
            self.findings.len() as u64,
        ]
    }

    /// Whether it has had the runs that a verdict needs, or so many that more would hardly help.
    pub(super) fn has_minimum_runs(&self) -> bool {
        let (runs, campaign) = (self.search.runs(), self.campaign());
        // The first run of a program has no faults.
        let fewest = fewest_runs(campaign.shape.groups) + 1;
        runs >= 4 * fewest || runs >= fewest && campaign.coverage().gaps().is_empty()
    }

    /// Whether all its runs are done, or a node has failed. Each further failure would leave the node's folder behind.
    pub(super) fn is_finished(&self, session: &Session<'_>) -> bool {
        let mut findings = self.findings.iter();
        self.search.runs() >= session.max_runs()
            || findings.any(|group| group.is_certain() && group.causes.contains(&NODE_FAILURE))
    }

    /// Executes a batch, and saves its new plans and findings. Returns whether it reached new behaviour.
    pub(super) fn run_batch(&mut self, session: &Session<'_>) -> Result<bool, Failure> {
        let watch = Stopwatch::start();
        let (limit, turn) = (session.max_runs(), session.turn());
        let should_stop = || watch.elapsed() >= turn || session.is_over();
        let time_left = session
            .time_left()
            .filter(|_| !self.campaign().subject.has_long_runs());
        let mut saved = self.corpus.iter_mut().flatten();
        let mut run = || self.search.run_batch(&mut saved, limit, &should_stop);
        let batch = match time_left {
            Some(left) => session
                .listening
                .interrupt
                .within(left.saturating_add(OVERTIME), run),
            None => run(),
        };
        let batch = batch.map_err(|error| Failure::machine(error.to_string()))?;
        let saved = self.corpus.iter().try_for_each(|corpus| {
            batch.kept.iter().try_for_each(|plan| {
                let mut file = self.campaign().subject.plan_file(plan.clone());
                file.setup.assumes = self.settings.assumptions().used_by(plan);
                corpus.add(&file)
            })
        });
        self.elapsed += watch.elapsed();
        for failure in batch.failures {
            if !(session.stops_at_first && self.has_certain_finding()) {
                self.add_failure(session, failure)?;
            }
        }
        saved.map(|()| !batch.kept.is_empty())
    }

    /// Makes the directed runs once, unless it has a finding. A valid verdict needs them however late it is.
    pub(super) fn run_directed(&mut self, session: &Session<'_>) -> Result<(), Failure> {
        if std::mem::replace(&mut self.has_run_directed, true) || self.has_certain_finding() {
            return Ok(());
        }
        match self.search.campaign.run_directed() {
            Ok(Some(failure)) => self.add_failure(session, failure),
            Ok(None) | Err(RunError::Interrupted) => Ok(()),
            Err(RunError::Machine(why)) => Err(Failure::machine(why)),
        }
    }

    /// Whether it has a finding that needs no guess.
    pub(super) fn has_certain_finding(&self) -> bool {
        self.findings.iter().any(Group::is_certain)
    }

    /// Counts a failure with the finding that shares an anomaly with it, or shrinks and saves it as a new one.
    fn add_failure(
        &mut self,
        session: &Session<'_>,
        mut failure: FirstFailure,
    ) -> Result<(), Failure> {
        let subject = self.campaign().subject;
        let needs = self.settings.assumptions().needed_by(
            subject,
            &mut failure.plan,
            &mut failure.observed,
        );
        let mut causes = causes(&failure.observed);
        let is_known = |group: &&mut Group| {
            group.is_certain() && causes.iter().any(|cause| group.causes.contains(cause))
                || group
                    .finding
                    .needs
                    .guarantees
                    .iter()
                    .any(|guess| needs.guarantees.contains(guess))
        };
        if let Some(known) = self.findings.iter_mut().find(is_known) {
            known.runs += 1;
            return Ok(());
        }
        let handling = Handling {
            results: &session.budget.results,
            shrink_for: session.budget.shrink_for.map(Into::into),
            listening: &session.listening,
        };
        failure.command.clone_from(&session.command);
        let finding = handling.follow_up(subject, failure, needs);
        self.withdraw(&finding.needs.guarantees)?;
        causes.extend(
            finding
                .proof
                .judged
                .told
                .violations()
                .iter()
                .map(|violation| violation.anomaly.name),
        );
        self.findings.push(Group {
            causes,
            runs: 1,
            finding,
        });
        Ok(())
    }

    /// The results for the report: one entry for each finding, or one if there is none.
    pub(super) fn take_results(&mut self, budget: &Budget) -> Vec<Checked> {
        let summary = || summarize(&self.search.campaign, self.elapsed, budget);
        if self.findings.is_empty() {
            return vec![summary()];
        }
        let result = |Group {
                          runs, mut finding, ..
                      }| {
            let mut checked = summary();
            finding
                .proof
                .notes
                .extend((runs > 1).then(|| format!("{runs} runs showed this anomaly")));
            add_finding(&mut checked, finding, self.settings);
            checked
        };
        self.findings.drain(..).map(result).collect()
    }
}
