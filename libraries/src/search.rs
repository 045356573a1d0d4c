//! Runs the scripts of consecutive seeds in parallel. They are counted in order, so the number of threads changes no result.

use std::{
    collections::{BTreeSet, VecDeque},
    ops::Range,
    sync::{Arc, Mutex, PoisonError},
};

use serde::{Deserialize, Serialize};
use sibcheck_engine::{
    Progress, ShouldStop,
    pool::{self, TaskSource},
};

use crate::{
    compiled::{LibraryError, Machine},
    contract::{Contract, SEED},
    finding::{ScriptFinding, ScriptRun},
    generate::{COVERING_RUNS, Choose, DEFAULT_RUNS, EnumeratedRange, Size, generate, seeded},
    misuse::{require_change_in_place, require_empty_replicas, require_independent_copies},
};

/// What scripts have exercised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Statistics {
    /// The number of scripts.
    pub scripts: u64,
    /// The number of calls of the library.
    pub calls: u64,
    /// The number of results that were compared.
    pub comparisons: u64,
    /// The number of those that involved concurrent updates.
    pub concurrent: u64,
    /// The number of scripts in which not all results were the same.
    pub varied: u64,
    /// The number of scripts that passed with as many replicas as the contract allows.
    #[serde(default)]
    pub wide: u64,
    /// The number of scripts of the greatest length that passed.
    #[serde(default)]
    pub long: u64,
    /// The number of scripts that ended early, with a failure.
    #[serde(default)]
    pub failed: u64,
    /// The number of scripts in which the elements of a list did not come back as they were written, so that a loss would not show.
    #[serde(default)]
    pub untracked: u64,
    /// The smallest histories that have passed.
    #[serde(default)]
    enumerated: EnumeratedRange,
    /// Under `writes_on_receive`, the number of calls of `apply` between two reads. No law predicts their effect.
    #[serde(default)]
    applied: u64,
    /// The number of those that changed what was read.
    #[serde(default)]
    applied_with_effect: u64,
}

impl Statistics {
    /// Adds those of other scripts.
    pub const fn add(&mut self, other: Self) {
        self.scripts += other.scripts;
        self.calls += other.calls;
        self.comparisons += other.comparisons;
        self.concurrent += other.concurrent;
        self.varied += other.varied;
        self.wide += other.wide;
        self.long += other.long;
        self.failed += other.failed;
        self.untracked += other.untracked;
        self.enumerated.add(other.enumerated);
        self.applied += other.applied;
        self.applied_with_effect += other.applied_with_effect;
    }

    /// The number of updates up to which every history has passed, on two replicas and two keys or positions.
    pub fn complete_scope(&self) -> Option<u32> {
        self.enumerated.complete()
    }

    /// The kinds of scripts of which none has passed.
    pub fn not_reached(&self) -> Vec<&'static str> {
        let kinds = [
            (self.wide, "scripts with many replicas"),
            (self.long, "long scripts"),
        ];
        kinds
            .into_iter()
            .filter(|(passed, _)| *passed == 0)
            .map(|(_, kind)| kind)
            .collect()
    }

    /// Why passing these scripts proves nothing, if it does not.
    pub const fn gap(&self) -> Option<&'static str> {
        if self.concurrent == 0 {
            Some("no result after concurrent updates was compared")
        } else if self.varied == 0 {
            Some("no operation changed what was read")
        } else if self.applied > 0 && self.applied_with_effect == 0 {
            Some("no call of apply changed what was read")
        } else {
            None
        }
    }
}

type ScriptResult = Result<(Statistics, Option<ScriptFinding>), LibraryError>;

/// The number of seeds for the random numbers of a host.
const SEEDS: usize = 1 << 31;

fn run_script(
    machine: &mut dyn Machine,
    contract: &Contract,
    choose: Choose<'_>,
    size: Size,
) -> ScriptResult {
    let (mut script, mut compiled) = generate(contract, choose, size);
    if contract.has(SEED) {
        script.seed = u32::try_from(choose(SEEDS)).ok();
        compiled.seed = script.seed;
    }
    let run = ScriptRun::of(machine, &compiled, false)?;
    let checked = compiled.assertions.iter().take(run.results.len());
    let has_passed = run.failure.is_none();
    let statistics = Statistics {
        scripts: 1,
        calls: compiled.calls.len() as u64,
        comparisons: checked
            .filter(|(_, assertion)| assertion.is_effective())
            .count() as u64,
        concurrent: compiled.concurrent,
        varied: run.results.windows(2).any(|pair| pair[0] != pair[1]).into(),
        wide: (has_passed && matches!(size, Size::Widest { .. })).into(),
        long: (has_passed && size == Size::Longest).into(),
        failed: (!has_passed).into(),
        untracked: run.is_untracked.into(),
        enumerated: match size {
            Size::Enumerated(number) if has_passed => EnumeratedRange::of(number, contract),
            _ => EnumeratedRange::default(),
        },
        applied: compiled.around_apply.len() as u64,
        applied_with_effect: compiled
            .around_apply
            .iter()
            .filter(|(before, after)| has_passed && run.results[*before] != run.results[*after])
            .count() as u64,
    };
    Ok((statistics, ScriptFinding::new(&script, contract, run)))
}

/// Runs the script of a run. An earlier exception may have damaged the library's global state, so a failure whose cause is
/// not `confirmed` yet has to occur in a new process, too.
fn run_confirmed(
    machine: &mut dyn Machine,
    seed: u64,
    run: u64,
    confirmed: &Mutex<BTreeSet<String>>,
) -> ScriptResult {
    let contract = machine.contract().clone();
    loop {
        let is_suspect = machine.has_thrown();
        let result = run_script(
            machine,
            &contract,
            &mut seeded(seed.wrapping_add(run)),
            Size::of_run(run, &contract),
        );
        if let Ok((_, Some(finding))) = &result {
            let mut confirmed = confirmed.lock().unwrap_or_else(PoisonError::into_inner);
            if is_suspect && !confirmed.contains(&finding.cause()) {
                machine.restart();
                continue;
            }
            // A refusal confirms nothing, so every worker meets it.
            if !finding.is_hang() && !confirmed.contains(&finding.cause()) {
                require_empty_replicas(machine, &finding.script)?;
            }
            if finding.is_violation() && !confirmed.contains(&finding.cause()) {
                require_change_in_place(machine)?;
                require_independent_copies(machine)?;
            }
            confirmed.insert(finding.cause());
        }
        return result;
    }
}

/// Runs the script that any bytes stand for.
pub(crate) fn check_bytes(
    machine: &mut dyn Machine,
    bytes: &[u8],
) -> Result<Option<ScriptFinding>, LibraryError> {
    let size = Size::of_input(bytes);
    let contract = machine.contract().clone();
    let mut bytes = bytes.iter();
    contract.validate().map_err(LibraryError::Adapter)?;
    let choose = &mut |bound: usize| {
        let taken = bytes
            .by_ref()
            .take(usize::from(bound > 1) + usize::from(bound > 256));
        taken.fold(0, |number, byte| number << 8 | usize::from(*byte)) % bound
    };
    Ok(run_script(machine, &contract, choose, size)?.1)
}

/// A search that can be continued after a finding.
#[derive(Debug)]
pub struct SeedSearch {
    seed: u64,
    /// The runs that are not counted yet. Run `k` has the seed `seed + k`.
    runs: Range<u64>,
    /// The results of the first of them, which were finished after a finding.
    ahead: VecDeque<ScriptResult>,
    /// The causes of the failures that a process has shown before any of its calls had thrown.
    confirmed: Arc<Mutex<BTreeSet<String>>>,
    /// The totals of the counted runs.
    pub statistics: Statistics,
}

impl SeedSearch {
    /// The number of scripts in a default check.
    pub const DEFAULT_SCRIPTS: u64 = DEFAULT_RUNS;

    /// A search over these runs.
    pub fn new(seed: u64, runs: Range<u64>) -> Self {
        Self {
            seed,
            runs,
            ahead: VecDeque::new(),
            confirmed: Arc::default(),
            statistics: Statistics::default(),
        }
    }

    /// How far it has come.
    pub fn progress(&self) -> Progress {
        Progress {
            runs: self.statistics.scripts,
            is_covered: self.runs.start >= COVERING_RUNS,
            is_finished: self.runs.is_empty(),
            ..Progress::default()
        }
    }

    /// Runs scripts, with a thread for each machine, until one fails or `should_stop` is true.
    ///
    /// # Errors
    ///
    /// When the adapter cannot be used.
    pub fn next_finding<M: Machine + Send>(
        &mut self,
        machines: &mut [M],
        should_stop: ShouldStop<'_>,
    ) -> Result<Option<ScriptFinding>, LibraryError> {
        machines
            .iter()
            .try_for_each(|machine| machine.contract().validate())
            .map_err(LibraryError::Adapter)?;
        while let Some(result) = self.ahead.pop_front() {
            if let Some(finding) = self.count(result)? {
                return Ok(Some(finding));
            }
        }
        let seed = self.seed;
        let queue = self.runs.clone();
        let confirmed = Arc::clone(&self.confirmed);
        let mut source = UntilFinding {
            search: self,
            queue,
            should_stop,
            end: None,
        };
        pool::run(&mut source, machines, |machine, run| {
            run_confirmed(machine, seed, run, &confirmed)
        });
        source.end.transpose()
    }

    fn count(&mut self, result: ScriptResult) -> Result<Option<ScriptFinding>, LibraryError> {
        let (statistics, finding) = result?;
        self.runs.start += 1;
        self.statistics.add(statistics);
        Ok(finding.map(|finding| ScriptFinding {
            scripts: self.statistics.scripts,
            ..finding
        }))
    }
}

/// The task source of [`SeedSearch::next_finding`].
struct UntilFinding<'s> {
    search: &'s mut SeedSearch,
    /// The runs that have not started.
    queue: Range<u64>,
    should_stop: ShouldStop<'s>,
    end: Option<Result<ScriptFinding, LibraryError>>,
}

impl TaskSource for UntilFinding<'_> {
    type Task = u64;
    type Output = ScriptResult;

    fn next_task(&mut self) -> Option<u64> {
        if self.end.is_some() || (self.should_stop)() {
            return None;
        }
        self.queue.next()
    }

    fn observe(&mut self, result: ScriptResult) {
        if self.end.is_some() {
            self.search.ahead.push_back(result);
        } else {
            self.end = self.search.count(result).transpose();
        }
    }
}
