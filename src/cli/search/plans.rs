//! The lane of a store, or of one dialect of a program.

use std::{cell::RefCell, path::PathBuf, rc::Rc, time::Duration};

use sibcheck_campaign::{
    CampaignState, Search, Subject,
    schedule::{Request, Sizes},
};
use sibcheck_checkers::outside::Outside;
use sibcheck_reports::{Checked, words::count};
use sibcheck_search::{Job, Mode, Progress, Shard, StopRule, Turns};
use sibcheck_simulator::plans::Guarantee;

use super::{
    corpus::Corpus,
    lane::{Lane, Results},
    terminal::{self, PlanEngine},
};
use crate::{
    cli::{Failure, kept_plans::KeptPlans, output, runs, session::Session},
    observer::{Observer, SavedRuns},
    settings::Settings,
};

/// Adds what is known of the subject to a result, and returns the job that repeats it.
type Complete<'s> = Box<dyn Fn(&Search, &mut Checked) -> Job + 's>;

/// A store, or one dialect of a program.
pub(super) struct PlanTarget<'s, S: Subject> {
    pub(super) subject: &'s S,
    pub(super) settings: &'s Settings,
    pub(super) seed: u64,
    /// The name of the store or dialect.
    pub(super) name: String,
    /// That of a program; empty for a store.
    pub(super) command_line: &'s str,
    /// The guesses that findings in any dialect need.
    pub(super) refuted: Rc<RefCell<Vec<Guarantee>>>,
    pub(super) complete: Complete<'s>,
}

impl<'s, S: Subject> PlanTarget<'s, S> {
    /// Opens its lane. The session completes the request.
    pub(super) fn open(
        self,
        session: &'s Session<'s>,
        rule: &StopRule,
        mut request: Request,
        kept: KeptPlans<'s, S>,
    ) -> Result<Box<dyn Lane + 's>, Failure> {
        request.shard = session.job.share();
        request.mutates = session.mutates;
        if let Some(rounds) = request.runs.iter().max() {
            runs::share(request.shard, *rounds)?;
        } else if request.shard != Shard::WHOLE {
            return Err(Failure::usage(format!(
                "--shard {} of a program needs --runs: how many runs fit in the time limit differs from machine to machine",
                request.shard
            )));
        }
        let settings = self.settings;
        let campaign = CampaignState::new(settings.shape.clone(), settings.levels(), self.seed);
        let search = Search::new(
            self.subject,
            campaign,
            request,
            rule.clone(),
            session.budget.jobs(),
        );
        let title = match self.command_line {
            "" => self.name.clone(),
            command => format!("{} (dialect {})", Outside(command), Outside(&self.name)),
        };
        if session.job.mode == Mode::Check {
            output::tell(&format!("checking {title}: {}", announcement(&search)));
        }
        let mut lane = PlanLane {
            engine: terminal::engine(session, settings, self.subject, search, kept, title),
            target: self,
            session,
            withdrawn: Vec::new(),
            corpus: None,
            results: Vec::new(),
            repeat: None,
        };
        lane.open_files(settings)?;
        lane.withdraw()?;
        Ok(Box::new(lane))
    }
}

/// A phrase on how much a check will run.
fn announcement(search: &Search) -> String {
    let CampaignState { shape, levels, .. } = search.campaign();
    let request = search.request();
    let mut runs = match search.planned_runs() {
        runs if request.policy.is_small => count(runs, "small run"),
        _ if request.runs.is_empty() => "runs until the time is over".to_owned(),
        runs => count(runs, "run"),
    };
    if levels.len() > 1 {
        runs = format!("{runs}, at {} fault levels", levels.len());
    }
    let size = match request.sizes {
        Sizes::Fixed => format!(
            "each with {} by {}",
            count(shape.operations.into(), "operation"),
            count(shape.clients.into(), "client")
        ),
        _ => "of varying size,".to_owned(),
    };
    format!("{runs}, {size} on {}", count(shape.nodes.into(), "node"))
}

/// The engine of a target, which goes on without each guess that a finding refutes, since such findings may hide a violation.
struct PlanLane<'s, S: Subject> {
    engine: PlanEngine<'s, S>,
    target: PlanTarget<'s, S>,
    session: &'s Session<'s>,
    /// The guesses that it no longer tries.
    withdrawn: Vec<Guarantee>,
    corpus: Option<Corpus>,
    /// The results so far, and the job that repeats them.
    results: Vec<Checked>,
    repeat: Option<Job>,
}

impl<S: Subject> PlanLane<'_, S> {
    /// Opens the plan pool for these settings, and asks for the first run if that is to be saved.
    fn open_files(&mut self, settings: &Settings) -> Result<(), Failure> {
        let PlanTarget {
            subject,
            name,
            command_line,
            ..
        } = &self.target;
        let search = &mut self.engine.target.search;
        if self.session.budget.save_first {
            subject.watch(search.first_plan(*subject));
        }
        if let Some(root) = &self.session.job.corpus {
            let corpus = Corpus::open(root, (name, command_line), subject.built_in(), settings)?;
            search.pool().saved = corpus.saved_plans();
            self.corpus = Some(corpus);
        }
        Ok(())
    }

    /// Saves the plans that the pool has got.
    fn save_plans(&mut self) -> Result<(), Failure> {
        let plans = &mut self.engine.target;
        let added = std::mem::take(&mut plans.search.pool().added);
        let Some(corpus) = &self.corpus else {
            return Ok(());
        };
        added.into_iter().try_for_each(|plan| {
            let mut file = self.target.subject.plan_file(plan);
            file.setup.assumes = plans.assumptions.used_by(&file.plan);
            corpus.add(&file)
        })
    }

    /// Narrows the search if further guesses were refuted. A check has a result for the runs until then.
    fn withdraw(&mut self) -> Result<(), Failure> {
        self.target
            .refuted
            .borrow_mut()
            .append(&mut self.engine.target.refuted);
        let mut refuted = self.target.settings.guesses();
        refuted.retain(|guess| self.target.refuted.borrow().contains(guess));
        if refuted == self.withdrawn || self.session.rule.interrupt.is_raised() {
            return Ok(());
        }
        if self.session.job.mode == Mode::Check && !self.engine.groups.is_empty() {
            self.take_results();
        }
        let rest = self.target.settings.without(&refuted);
        self.withdrawn = refuted;
        self.engine.target.search.narrow(
            self.target.subject,
            &rest.shape,
            rest.levels(),
            rest.replaces_disks,
        );
        self.open_files(&rest)
    }

    fn take_results(&mut self) {
        for mut checked in terminal::take_results(&mut self.engine) {
            let search = &self.engine.target.search;
            let repeat = (self.target.complete)(search, &mut checked);
            self.repeat.get_or_insert(repeat);
            if checked.proof.is_none()
                && search.error.is_none()
                && !search.request().policy.is_small
            {
                self.complete_passed(&mut checked);
            }
            if search.request().shard == Shard::WHOLE {
                self.results.push(checked);
            } else if self.results.is_empty()
                || checked.proof.is_some() && !checked.basis.is_conditional()
            {
                // Parts are merged by their bounds, with one result for each dialect: the most severe.
                checked.shape = self.target.settings.shape.clone();
                self.results = vec![checked];
            }
        }
    }

    /// Completes the result of runs that have passed.
    fn complete_passed(&self, checked: &mut Checked) {
        let search = &self.engine.target.search;
        let left_out = search.left_out(self.target.subject);
        if !left_out.is_empty() {
            checked
                .basis
                .warnings
                .insert(0, format!("no time for: {}", left_out.join(", ")));
        }
        if !self.session.rule.interrupt.is_raised() {
            checked.basis.was_ended_by_time = search.progress().default_time.is_some();
            checked.saved_first = self.session.budget.save_first.then(|| self.save_first());
        }
    }

    /// Saves the first run of the lowest fault level.
    fn save_first(&self) -> Result<PathBuf, String> {
        let search = &self.engine.target.search;
        let (plan, observed) = search
            .first_run(self.target.subject)
            .map_err(|error| error.to_string())?;
        let seed = self
            .target
            .seed
            .wrapping_add(search.request().rounds().start);
        self.session.terminal.save(&SavedRuns::single(
            self.target.subject,
            seed,
            &plan,
            &observed,
        ))
    }
}

impl<S: Subject> Turns<Failure> for PlanLane<'_, S> {
    fn progress(&self) -> Progress {
        let mut progress = self.engine.progress();
        // It ends the check of all dialects, too.
        progress.has_certain_finding |= self.engine.target.search.error.is_some();
        progress
    }

    fn take_turn(&mut self, turn: Duration) -> Result<(), Failure> {
        self.withdraw()?;
        self.engine.take_turn(turn)?;
        self.save_plans()?;
        // Only the check of a program reports the error with its result.
        if (self.session.job.mode == Mode::Fuzz || self.target.subject.built_in().is_some())
            && let Some(why) = self.engine.target.search.error.take()
        {
            return Err(Failure::machine(why));
        }
        self.withdraw()
    }
}

impl<S: Subject> Lane for PlanLane<'_, S> {
    fn report(&mut self, results: &mut Results) {
        if self.session.job.mode == Mode::Fuzz || self.progress().is_finished {
            self.take_results();
        }
        results.report.kept.append(&mut self.engine.kept);
        results.report.checked.append(&mut self.results);
        results.repeats.extend(self.repeat.take());
    }
}
