//! The built-in stores of a job.

use sibcheck_campaign::schedule::store_runs;
use sibcheck_results::{Report, exit::Failure};
use sibcheck_simulator::{nodes::StoreUnderTest, plans::Shape};
use sibcheck_stores::Store;

use super::{
    SearchContext,
    in_process::InProcessSearch,
    kept::{cases_in, not_taken},
};
use crate::{
    job::Job,
    profile::PLANS_FOLDER,
    settings::{PlanScope, store_bounds},
    subjects::AnySubject,
};

/// The stores that are checked if the job names none.
pub(super) const DEFAULT_STORES: [&str; 4] = ["versioned", "dotted", "dynamo", "raft"];

/// The stores that a job names, or else those of [`DEFAULT_STORES`] that its options apply to. The fully replicated ones are
/// always checked; the others make other promises, and cannot take every cluster size or fault.
pub(crate) fn select(job: &Job) -> Result<Vec<AnySubject>, Failure> {
    let (mut stores, options) = (job.selector.stores.clone(), &job.options);
    if stores.is_empty() {
        let has_claim = options.claim.is_some() || options.replica_monotonic == Some(true);
        let applies = |store: &Store| {
            Store::REPLICATED.contains(store) || !has_claim && store_bounds(options, *store).is_ok()
        };
        stores.extend(
            DEFAULT_STORES
                .into_iter()
                .flat_map(str::parse)
                .filter(applies),
        );
    }
    let mut subjects = Vec::new();
    for store in &stores {
        subjects.push(AnySubject::Store(
            *store,
            store_bounds(options, *store)?.into(),
        ));
    }
    job.validate_runs("stores", stores.iter())?;
    Ok(subjects)
}

/// The search in the store at this position.
pub(super) fn search<'a>(
    context: SearchContext<'a>,
    store: Store,
    shape: &'a Shape,
    position: usize,
) -> InProcessSearch<'a, StoreUnderTest> {
    let runs = context.job.runs_or(Some(store_runs(shape)));
    // The last number applies to all stores that follow.
    let runs = runs.get(position).or(runs.last()).copied();
    let store = StoreUnderTest {
        store,
        checks_recovery: context.job.options.recovers != Some(false),
    };
    let mut search = InProcessSearch::new(context, store, shape, runs, PLANS_FOLDER.as_ref());
    search.requested_faults = context.job.options.named_faults();
    search.declares_recovery = context.job.options.recovers == Some(true);
    search.excluded = PlanScope::of_store(&context.job.options, shape).exclusions();
    search.for_kept = |tested, plan| StoreUnderTest {
        checks_recovery: tested.checks_recovery && plan.setup.checks_recovery,
        ..tested
    };
    search
}

/// Adds the kept cases that are for none of the stores to a report without a finding.
pub(super) fn list_other_cases(
    report: &mut Report,
    job: &Job,
    subjects: &[AnySubject],
) -> Result<(), Failure> {
    let has_stores = subjects
        .iter()
        .any(|subject| matches!(subject, AnySubject::Store(..)));
    if has_stores
        && job.shard.number() == 1
        && report
            .subjects
            .iter()
            .all(|checked| checked.proof.is_none())
    {
        let cases = cases_in(PLANS_FOLDER.as_ref(), job)?;
        report
            .kept
            .extend(not_taken(&cases, &report.kept, "a store that was checked"));
    }
    Ok(())
}
