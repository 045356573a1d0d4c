//! The search in a library.

use std::time::Duration;

use sibcheck_checkers::outside;
use sibcheck_libraries::Search;
use sibcheck_reports::words::count;
use sibcheck_search::{Account, Mode, Progress, StopRule, Turns};

use super::lane::{Lane, Results, Searched};
use crate::cli::{
    Failure,
    library::target::{LibraryRun, ScriptEngine},
    output,
    progress::RunCounter,
    session::Session,
};
use crate::subjects::library::SelectedLibrary;

/// The engine of a library.
struct LibraryLane<'s> {
    engine: ScriptEngine<'s>,
    counter: RunCounter,
    account: Account,
}

impl Searched for SelectedLibrary {
    fn open<'s>(
        &'s self,
        session: &'s Session<'s>,
        rule: &StopRule,
        _: usize,
    ) -> Result<Box<dyn Lane + 's>, Failure> {
        let planned = match session.runs_or(self.runs.or(Some(Search::DEFAULT_SCRIPTS)))[..] {
            [] => None,
            [scripts] => Some(scripts),
            _ => {
                return Err(Failure::usage(
                    "--runs takes one number for a library; give the number of scripts, as in --runs 2000",
                ));
            }
        };
        let engine = LibraryRun::engine(session, self.clone(), planned, rule.clone())?;
        let name = outside::path(&self.adapter.path).to_string();
        let share = planned
            .map(|all| session.job.share().share(all))
            .map(|share| share.end - share.start);
        if session.job.mode == Mode::Check {
            let work = share.map_or_else(
                || "scripts until its time is over".to_owned(),
                |scripts| count(scripts, "script"),
            );
            output::tell(&format!("checking {name}: {work}"));
        }
        Ok(Box::new(LibraryLane {
            engine,
            counter: RunCounter::new(name, share),
            account: rule.account.clone(),
        }))
    }
}

impl Turns<Failure> for LibraryLane<'_> {
    fn progress(&self) -> Progress {
        self.engine.progress()
    }

    fn take_turn(&mut self, turn: Duration) -> Result<(), Failure> {
        self.counter.update(self.progress().runs, 0);
        self.engine.take_turn(turn)
    }
}

impl Lane for LibraryLane<'_> {
    fn report(&mut self, results: &mut Results) {
        let Progress { runs, elapsed, .. } = self.progress();
        self.account.add("scripts", runs, elapsed);
        results
            .repeats
            .push(LibraryRun::report(&mut self.engine, &mut results.report));
    }
}
