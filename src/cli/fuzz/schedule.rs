//! The schedule of `fuzz` for plans: first those of the corpus, then new ones, without the guesses that were refuted.

use std::{cell::RefCell, time::Duration};

use sibcheck_campaign::{
    CampaignOn, FirstFailure, RunError, Search, Subject, target::PlanSchedule,
};
use sibcheck_search::{Progress, ShouldStop};
use sibcheck_simulator::plans::{Guarantee, fewest_runs};

use super::corpus::Corpus;
use crate::{
    cli::{Failure, output, session::Session},
    settings::Settings,
};

/// How long after the end of `--for` an unfinished run is abandoned.
const OVERTIME: Duration = Duration::from_secs(20);

/// The open search in one store, or in one dialect of a program.
pub(super) struct OpenSearch<'s, S: Subject> {
    pub(super) search: Search<'s, S>,
    session: &'s Session<'s>,
    settings: &'s Settings,
    /// The guesses that findings in any dialect of the program need.
    refuted: &'s RefCell<Vec<Guarantee>>,
    /// Those that this search no longer tries.
    withdrawn: Vec<Guarantee>,
    corpus: Option<Corpus>,
}

impl<'s, S: Subject> OpenSearch<'s, S> {
    /// Opens the corpus of a store, or of a dialect of a program, by its name and the program's command line.
    pub(super) fn new(
        session: &'s Session<'s>,
        (subject, settings): (&'s S, &'s Settings),
        seed: u64,
        names: (&str, &str),
        refuted: &'s RefCell<Vec<Guarantee>>,
    ) -> Result<Self, Failure> {
        let mut campaign =
            CampaignOn::new(subject, settings.shape.clone(), settings.levels(), seed);
        campaign.jobs = session.budget.jobs();
        let open = |root| Corpus::open(root, names, subject.built_in(), settings);
        let mut search = Search::new(campaign);
        search.replaces_disks = settings.replaces_disks;
        Ok(Self {
            search,
            session,
            settings,
            refuted,
            withdrawn: Vec::new(),
            corpus: session.job.corpus.as_deref().map(open).transpose()?,
        })
    }

    /// Searches on without guesses that a finding has refuted, since more such findings would hide violations.
    fn withdraw(&mut self) -> Result<(), Failure> {
        let mut refuted = self.settings.guesses();
        refuted.retain(|guess| self.refuted.borrow().contains(guess));
        if refuted == self.withdrawn {
            return Ok(());
        }
        let rest = self.settings.without(&refuted);
        self.withdrawn = refuted;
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

    /// The number of runs after which it is finished.
    fn max_runs(&self) -> u64 {
        self.session.job.runs.first().copied().unwrap_or(u64::MAX)
    }

    /// Gives a failure the command of the whole search, since no seed alone gives its plan.
    fn with_command(&self, failure: FirstFailure) -> FirstFailure {
        FirstFailure {
            command: self.session.job.to_string(),
            ..failure
        }
    }
}

impl<'s, S: Subject> PlanSchedule<'s> for OpenSearch<'s, S> {
    type Subject = S;
    type Error = Failure;

    fn campaign(&self) -> &CampaignOn<'s, S> {
        &self.search.campaign
    }

    fn campaign_mut(&mut self) -> &mut CampaignOn<'s, S> {
        &mut self.search.campaign
    }

    /// Executes a batch, and saves its new plans.
    fn run(&mut self, should_stop: ShouldStop<'_>) -> Result<Vec<FirstFailure>, Failure> {
        self.withdraw()?;
        let (rule, subject, limit) = (&self.session.rule, self.campaign().subject, self.max_runs());
        let mut saved = self.corpus.iter_mut().flatten();
        let mut run = || self.search.run_batch(&mut saved, limit, should_stop);
        let batch = match rule.time_left().filter(|_| !subject.has_long_runs()) {
            Some(left) => rule.interrupt.within(left.saturating_add(OVERTIME), run),
            None => run(),
        };
        let batch = batch.map_err(|error| Failure::machine(error.to_string()))?;
        let saved = self.corpus.iter().try_for_each(|corpus| {
            batch.kept.iter().try_for_each(|plan| {
                let mut file = subject.plan_file(plan.clone());
                file.setup.assumes = self.settings.assumptions().used_by(plan);
                corpus.add(&file)
            })
        });
        match saved {
            Err(failure) if batch.failures.is_empty() => return Err(failure),
            // The findings come first. An error that lasts will recur in the next batch.
            Err(failure) => output::complain(&failure.message),
            Ok(()) => {}
        }
        Ok(batch
            .failures
            .into_iter()
            .map(|failure| self.with_command(failure))
            .collect())
    }

    fn run_last(&mut self) -> Result<Option<FirstFailure>, Failure> {
        self.withdraw()?;
        match self.search.campaign.run_directed() {
            Ok(found) => Ok(found.map(|failure| self.with_command(failure))),
            Err(RunError::Interrupted) => Ok(None),
            Err(RunError::Machine(why)) => Err(Failure::machine(why)),
        }
    }

    fn refute(&mut self, guesses: &[Guarantee]) {
        self.refuted.borrow_mut().extend(guesses);
        if let Err(failure) = self.withdraw() {
            output::complain(&failure.message);
        }
    }

    fn progress(&self) -> Progress {
        let (runs, campaign) = (self.search.runs(), self.campaign());
        // The first run of a program has no faults.
        let fewest = fewest_runs(campaign.shape.groups) + 1;
        Progress {
            runs,
            behaviours: self.search.behaviours(),
            is_covered: runs >= 4 * fewest
                || runs >= fewest && campaign.coverage().gaps().is_empty(),
            is_finished: self.search.new_runs() >= self.max_runs(),
            ..Progress::default()
        }
    }
}
