//! The jobs that repeat a search, or a part of it. None of them declares what was only guessed.

use sibcheck_base::fault_name::FaultName;
use sibcheck_campaign::{Campaign, Planner as _, WantedFaults, schedule::Sizes};
use sibcheck_engine::Shard;
use sibcheck_results::{Report, SubjectResult};
use sibcheck_simulator::{
    plans::{Guarantee, Shape, Time},
    workloads::WorkloadName,
};

use crate::{
    job::{Job, Selector},
    profile,
    settings::{NamedDialect, Options, Period, PreparedProgram},
    subjects::{AnySubject, program::SelectedProgram},
};

/// Adds the job to its report, and the command that repeats all runs. `repeats` has the jobs for single targets.
#[cfg(feature = "command-line")]
pub(super) fn add_commands(
    report: &mut Report,
    job: &Job,
    subjects: &[AnySubject],
    mut repeats: Vec<Job>,
) {
    let job = job.as_reported();
    let is_one_library = matches!(subjects, [AnySubject::Library(_)]);
    if let [AnySubject::Store(..), ..] = subjects {
        repeats = vec![of_stores(&job, subjects, &repeats)];
    }
    // A job that repeats all subjects needs no other beside it.
    if !job.policy().plans_runs && !is_one_library || repeats.contains(&job) {
        repeats = vec![job.clone()];
    }
    let command = |repeat| {
        Job {
            no_kept: job.no_kept,
            ..repeat
        }
        .to_string()
    };
    report.command = repeats
        .into_iter()
        .map(command)
        .collect::<Vec<_>>()
        .join(" && ");
    report.job = Some(sibcheck_results::JobRecord {
        mode: job.mode,
        subject: job.selector.to_string(),
        options: job.other_flags().concat(),
        seed: job.seed,
        corpus: job.pool_folder(),
        shard: job.shard,
        runs: job.runs,
    });
}

/// A job with the mode, the seed, the runs and the shard of another, and with nothing else.
fn bare(job: &Job) -> Job {
    Job {
        mode: job.mode,
        seed: job.seed,
        runs: job.runs.clone(),
        shard: job.shard,
        ..Job::default()
    }
}

/// The job that repeats the checks of all stores, from the job of each.
#[cfg(feature = "command-line")]
fn of_stores(job: &Job, subjects: &[AnySubject], repeats: &[Job]) -> Job {
    let mut whole = bare(job);
    whole.runs = repeats
        .iter()
        .flat_map(|repeat| repeat.runs.clone())
        .collect();
    for subject in subjects {
        if let AnySubject::Store(store, shape) = subject {
            whole.selector.stores.push(*store);
            whole.options = Options::of_bounds(shape).or(&whole.options);
        }
    }
    whole.options.recovers = job.options.recovers;
    if job.selector.stores.is_empty() && subjects.len() == super::stores::DEFAULT_STORES.len() {
        whole.selector = Selector {
            no_profile: profile::find().is_some(),
            ..Selector::default()
        };
    }
    whole
}

/// Returns the job that repeats the search in a dialect, and gives its finding a command.
pub(super) fn of_dialect(
    job: &Job,
    program: &SelectedProgram,
    dialect: &NamedDialect,
    prepared: &PreparedProgram,
    campaign: &Campaign,
    checked: &mut SubjectResult,
) -> Job {
    let policy = prepared.request.policy;
    // Small runs alone would be a much weaker check.
    if !policy.plans_runs || policy.is_small && checked.proof.is_none() {
        return job.as_reported();
    }
    let mut base = if program.has_file {
        job.runs_only()
    } else {
        bare(job)
    };
    base.selector = program.selector.clone();
    base.selector.no_profile = !program.has_file && profile::find().is_some();
    // A counter gets negative numbers only if its dialect is detected.
    let has_decrements = prepared.settings.guesses().contains(&Guarantee::Decrements);
    base.dialect = (!has_decrements).then(|| dialect.clone());
    base.limits = None;
    base.no_kept = job.no_kept;
    base.runs = campaign.runs_to_repeat();
    // Each small run has a seed of its own.
    if let Some(proof) = &checked.proof
        && policy.is_small
    {
        base.seed = proof.seed;
    }
    let shape = &campaign.state().shape;
    let excuses_faults = checked.excuses_faults();
    let with_size = |size: Option<&Shape>| {
        if program.has_file {
            over_profile(&job.options, prepared, size)
        } else {
            with_capabilities(prepared, shape, size, excuses_faults)
        }
    };
    let whole = Job {
        options: with_size((prepared.request.sizes == Sizes::Fixed).then_some(shape)),
        ..base.clone()
    };
    if let (Some(proof), Some(origin)) = (&mut checked.proof, &campaign.origin) {
        let single_run = |options| Job {
            options,
            seed: proof.seed,
            runs: vec![1],
            shard: Shard::WHOLE,
            ..base
        };
        let has_guessed_plans = prepared
            .settings
            .guesses()
            .iter()
            .any(|guess| *guess != Guarantee::Recovery);
        let repeat = match &origin.bounds {
            None => whole.clone(),
            Some(bounds) if program.has_file || has_guessed_plans => {
                single_run(with_size(Some(bounds)))
            }
            Some(bounds) => single_run(Options {
                all_faults_at_once: true,
                ..of_program(prepared, bounds)
            }),
        };
        proof.command = repeat.to_string();
    }
    Job {
        limits: job.limits,
        ..whole
    }
}

/// The options that were given beside a profile, for runs of one size if that is given.
fn over_profile(given: &Options, prepared: &PreparedProgram, size: Option<&Shape>) -> Options {
    let is_small = prepared.request.policy.is_small;
    let declared = &prepared.details.declared;
    let mut options = Options {
        date: declared.date,
        ..given.clone()
    };
    if is_small {
        options.leave_out = Some(prepared.settings.shape.left_out);
        if declared.nodes.is_none() {
            options.nodes = Some(prepared.settings.shape.nodes);
        }
    }
    if let Some(size) = size
        && (is_small || !declared.has_size())
    {
        options.ops = Some(size.operations);
        options.clients = Some(size.clients);
        options.keys = Some(size.keys);
        options.groups = Some(size.groups);
        // With a given size, no probe paces the clients.
        if prepared.details.is_paced && size.period.is_some() {
            options.period = Some(Period(size.period));
        }
    }
    options
}

/// The options that give all capabilities, so that no probe is needed. `shape` has the bounds after the runs.
fn with_capabilities(
    prepared: &PreparedProgram,
    shape: &Shape,
    size: Option<&Shape>,
    excuses_faults: bool,
) -> Options {
    let settings = &prepared.settings;
    let declared = &prepared.details.declared;
    let shape = Shape {
        bursts: declared.bursts,
        claim: settings.certain().shape.claim,
        clients: size.map_or(Shape::CLIENTS, |size| size.clients),
        keys: size.map_or(Shape::KEYS, |size| size.keys),
        groups: size.map_or(1, |size| size.groups),
        ..shape.clone()
    };
    let is_fault = |guarantee| matches!(guarantee, Guarantee::Survives(_));
    // A fault that is named must have an effect, or the result is inconclusive.
    let is_known = declared.faults.is_some()
        || !excuses_faults
            && settings
                .inferred
                .iter()
                .any(|rule| is_fault(rule.guarantee));
    // A list of faults turns the actions off unless it has them.
    let internal = declared.named_internal_faults();
    let mut all = settings.faults.clone();
    if prepared.subject.offered_actions().is_empty() && !internal.contains(&FaultName::Actions) {
        all.retain(|fault| *fault != FaultName::Actions);
    }
    let mut changes = declared.changes.clone();
    changes.added.retain(|fault| !fault.is_internal());
    changes.added.extend(internal);
    let faults = match &declared.faults {
        Some(WantedFaults::All) => Some(WantedFaults::All),
        _ if !is_known || settings.guesses().into_iter().any(is_fault) => None,
        _ if declared
            .named_faults()
            .iter()
            .all(|fault| fault.is_internal()) =>
        {
            Some(WantedFaults::Named(all))
        }
        named => named.clone(),
    };
    let mut options = Options {
        // Without a number of operations, the size varies.
        ops: size.map(|size| size.operations),
        faults,
        changes,
        all_faults_at_once: declared.all_faults_at_once,
        ..of_program(prepared, &shape)
    };
    if excuses_faults && prepared.details.has_inferred_cluster() {
        options.nodes = None;
    }
    if declared.period == Some(Period(None)) && shape.time == Time::Real {
        options.period = declared.period;
    }
    options
}

/// The options that give a program these bounds. Defaults are left out, unless an inference could change them.
fn of_program(prepared: &PreparedProgram, bounds: &Shape) -> Options {
    let settings = &prepared.settings;
    let declared = &prepared.details.declared;
    let mut options = Options {
        schedule: declared.schedule,
        upgrade_from: declared.upgrade_from.clone(),
        replace_disks: settings.replaces_disks.then_some(true),
        recovers: declared.recovers,
        ..Options::of_bounds(bounds).or(&declared.of_nodes(&prepared.details.program.names))
    };
    let shape = &settings.shape;
    if shape.workload() == WorkloadName::Siblings
        && shape.nodes > 1
        && shape.claim == shape.usual_claim()
    {
        options.claim = options.claim.or(declared.claim);
    }
    options
}
