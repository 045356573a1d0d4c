//! The search in a built-in store.

use std::rc::Rc;

use sibcheck_campaign::{
    Search,
    schedule::{Request, store_runs},
};
use sibcheck_reports::Checked;
use sibcheck_search::{Job, StopRule};
use sibcheck_simulator::{plans::Shape, simulation::FaultName};
use sibcheck_stores::{Store, StoreName};

use super::{
    lane::{Lane, Searched},
    plans::PlanTarget,
};
use crate::{
    cli::{Failure, flag, kept_plans::KeptPlans, selection::no_profile_flag, session::Session},
    settings::{Options, Settings, store_bounds},
};

/// The stores that are checked if the command line names none.
const DEFAULT_STORES: [&str; 4] = ["versioned", "dotted", "dynamo", "raft"];

/// A store with its settings.
pub(super) struct StoreSearch {
    pub(super) store: Store,
    position: usize,
    settings: Settings,
    /// The faults that the command line names.
    asked: Vec<FaultName>,
}

/// The named stores with their settings, or else those of [`DEFAULT_STORES`] that the options apply to. The fully replicated
/// ones are always checked; the others make other promises, and cannot take every cluster size or fault.
pub(super) fn select(named: &[Store], options: &Options) -> Result<Vec<StoreSearch>, Failure> {
    let has_claim = options.claim.is_some() || options.replica_monotonic == Some(true);
    let is_default = |store: &Store| {
        named.is_empty()
            && (StoreName::CORRECT.contains(&store.base())
                || !has_claim && store_bounds(options, *store).is_ok())
    };
    let defaults = DEFAULT_STORES
        .into_iter()
        .flat_map(str::parse)
        .filter(is_default);
    let stores = named.iter().copied().chain(defaults);
    let search = |(position, store)| {
        Ok(StoreSearch {
            store,
            position,
            settings: Settings::of_store(store_bounds(options, store)?),
            asked: options.named_faults().to_vec(),
        })
    };
    stores.enumerate().map(search).collect()
}

/// The job that repeats the checks of all stores, from the job of each.
pub(super) fn repeat(
    session: &Session<'_>,
    named: &[Store],
    searches: &[StoreSearch],
    jobs: &[Job],
) -> Job {
    let subject = if named.is_empty() && searches.len() == DEFAULT_STORES.len() {
        no_profile_flag().to_owned()
    } else {
        searches
            .iter()
            .map(|search| flag("store", &search.store.to_string()))
            .collect()
    };
    let shapes: Vec<_> = searches
        .iter()
        .map(|search| search.settings.shape.clone())
        .collect();
    Job {
        subject,
        options: Shape::flags_of_all(&shapes),
        runs: jobs.iter().flat_map(|job| job.runs.clone()).collect(),
        ..session.job.clone()
    }
}

impl Searched for StoreSearch {
    fn open<'s>(
        &'s self,
        session: &'s Session<'s>,
        rule: &StopRule,
        _: usize,
    ) -> Result<Box<dyn Lane + 's>, Failure> {
        let runs = session.runs_or(Some(store_runs(&self.settings.shape)));
        let mut request = Request::default();
        request.policy = session.policy();
        // The last number applies to all stores that follow.
        request.runs.extend(runs.get(self.position).or(runs.last()));
        let complete = |search: &Search, checked: &mut Checked| {
            checked.asked.clone_from(&self.asked);
            Job {
                runs: search.runs_to_repeat(),
                ..Job::default()
            }
        };
        let target = PlanTarget {
            subject: &self.store,
            settings: &self.settings,
            seed: session.job.first_seed(),
            name: self.store.to_string(),
            command_line: "",
            refuted: Rc::default(),
            complete: Box::new(complete),
        };
        target.open(
            session,
            rule,
            request,
            KeptPlans::of_store(session, self.store)?,
        )
    }
}
