//! The search in one store, or in one dialect of a program, with its corpus and its findings.

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_campaign::{CampaignOn, FirstFailure, Observed, Search, Subject};
use sibcheck_reports::{Checked, ProgramFigures, Proof};
use sibcheck_simulator::plans::fewest_runs;

use super::{Session, corpus::Corpus};
use crate::cli::{
    Failure,
    check_flags::{Arguments, jobs},
    conduct::summarize,
    sighting::{Handling, follow_up},
};

/// The cause of all failures of nodes.
const NODE_FAILURE: &str = "node failure";

/// How long after the end of `--for` an unfinished run is abandoned.
const OVERTIME: Duration = Duration::from_secs(20);

/// A search with what it has found.
pub(super) struct Target<'s, S: Subject> {
    pub(super) search: Search<'s, S>,
    corpus: Option<Corpus>,
    findings: Vec<Finding>,
    /// The time spent in runs.
    elapsed: Duration,
}

/// The failing runs with one cause. Only the first is shrunk and saved.
struct Finding {
    /// The anomalies that the first run showed, before and after shrinking.
    causes: Vec<&'static str>,
    runs: u64,
    proof: Proof,
}

/// What a batch has changed.
#[derive(Clone, Copy)]
pub(super) struct Progress {
    pub(super) has_new_behaviour: bool,
    pub(super) has_finding: bool,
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
    /// Opens the corpus of a store, or of a dialect of a program. `identity` tells programs and their bounds apart.
    pub(super) fn new(
        session: &Session<'_>,
        mut campaign: CampaignOn<'s, S>,
        name: &str,
        identity: &str,
    ) -> Result<Self, Failure> {
        let arguments = session.arguments;
        campaign.jobs = jobs(&arguments.check);
        let root = arguments
            .corpus
            .clone()
            .unwrap_or_else(|| arguments.check.results.join("corpus"));
        let store = campaign.subject.built_in();
        let open = || Corpus::open(&root, (name, identity), store, &campaign.shape);
        let corpus = (!arguments.no_feedback).then(open).transpose()?;
        let mut search = Search::new(campaign);
        search.has_feedback = arguments.mutate;
        Ok(Self {
            search,
            corpus,
            findings: Vec::new(),
            elapsed: Duration::ZERO,
        })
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
            || findings.any(|finding| finding.causes.contains(&NODE_FAILURE))
    }

    /// Executes a batch, and saves its new plans and findings.
    pub(super) fn run_batch(&mut self, session: &Session<'_>) -> Result<Progress, Failure> {
        let watch = Stopwatch::start();
        let (limit, turn) = (session.max_runs(), session.turn());
        let should_stop = || watch.elapsed() >= turn || session.is_over();
        let time_left = session
            .time_left()
            .filter(|_| !self.campaign().subject.has_long_runs());
        let mut run = || {
            self.search
                .run_batch(&mut self.corpus.iter_mut().flatten(), limit, &should_stop)
        };
        let batch = match time_left {
            Some(left) => session
                .listening
                .interrupt
                .within(left.saturating_add(OVERTIME), run),
            None => run(),
        };
        let batch = batch.map_err(|error| Failure::machine(error.to_string()))?;
        if let Some(corpus) = &self.corpus {
            batch.kept.iter().try_for_each(|plan| corpus.add(plan))?;
        }
        self.elapsed += watch.elapsed();
        let progress = Progress {
            has_new_behaviour: !batch.kept.is_empty(),
            has_finding: !batch.failures.is_empty(),
        };
        let wanted = if session.arguments.first {
            1
        } else {
            usize::MAX
        };
        for failure in batch.failures.into_iter().take(wanted) {
            self.add_failure(session, failure);
        }
        Ok(progress)
    }

    /// Counts a failure with the finding that shares an anomaly with it, or shrinks and saves it as a new one.
    fn add_failure(&mut self, session: &Session<'_>, mut failure: FirstFailure) {
        let causes = causes(&failure.observed);
        let is_known =
            |finding: &&mut Finding| causes.iter().any(|cause| finding.causes.contains(cause));
        if let Some(known) = self.findings.iter_mut().find(is_known) {
            known.runs += 1;
            return;
        }
        let check = &session.arguments.check;
        let handling = Handling {
            results: &check.results,
            shrink_for: check.shrink_for.map(Into::into),
        };
        failure.command.clone_from(&session.command);
        let proof = follow_up(
            self.campaign().subject,
            handling,
            &session.listening,
            failure,
        );
        let shrunk = proof.judged.told.violations();
        let causes = causes
            .into_iter()
            .chain(shrunk.iter().map(|violation| violation.anomaly.name))
            .collect();
        self.findings.push(Finding {
            causes,
            runs: 1,
            proof,
        });
    }

    /// The results for the report: one entry for each finding, or one if there is none.
    pub(super) fn results(
        self,
        arguments: &Arguments,
        program: Option<&ProgramFigures>,
    ) -> Vec<Checked> {
        let checked = |proof| Checked {
            program: program.cloned(),
            proof,
            ..summarize(&self.search.campaign, self.elapsed, arguments)
        };
        if self.findings.is_empty() {
            return vec![checked(None)];
        }
        let results = self.findings.into_iter().map(
            |Finding {
                 runs, mut proof, ..
             }| {
                proof
                    .notes
                    .extend((runs > 1).then(|| format!("{runs} runs showed this anomaly")));
                checked(Some(proof))
            },
        );
        results.collect()
    }
}
