//! Draws scripts. Most are short and narrow, which finds most bugs; some are long or wide, for caps and overflows.
//!
//! Each script has its own mix of steps (swarm testing), since an exchange of states repairs what a lost update broke.

mod edits;
mod orders;
mod scopes;

pub(crate) use scopes::EnumeratedRange;
use sibcheck_base::random::{Purpose, Random, hash_of_bytes};

use crate::{
    compiled::CompiledScript,
    contract::{Contract, MAX_KEYS, MAX_REPLICAS, Model, Values},
    models::Compiler,
    script::{Action, Context, FIRST_UNUSUAL_VALUE, MAX_RUN, Script, ScriptStep},
};

/// So many runs have a script of each size that a valid verdict needs.
pub(crate) const COVERING_RUNS: u64 = 20;

/// The number of runs in a default check.
pub(crate) const DEFAULT_RUNS: u64 = 2_000;

/// Only after this many runs are some random scripts wide or long, since each may take a slow library seconds. From then
/// on, compiled scripts are also [sparse](CompiledScript::is_sparse).
const SMALL_RUNS: u64 = 200;

/// The inputs of a fuzzer get at most so many drawn steps, apart from one in so many.
const SHORT_STEPS: usize = 5;
const INPUTS_PER_LARGE_SCRIPT: u64 = 32;

/// Returns a number below its argument.
pub(crate) type Choose<'a> = &'a mut dyn FnMut(usize) -> usize;

/// The choices of a seed.
pub(crate) fn seeded(seed: u64) -> impl FnMut(usize) -> usize {
    let mut random = Random::new(seed, Purpose::Operations);
    move |bound| usize::try_from(random.below(bound as u64)).unwrap_or(0)
}

/// The size of a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Size {
    /// A few replicas and dozens of steps.
    Small,
    /// Mostly small, but now and then wide or long, with a [sparse](CompiledScript::is_sparse) script.
    Sparse,
    /// Sparse, with at most so many drawn steps, and as many gathered replicas. Repetitions shrink with them.
    UpTo(usize),
    /// As many replicas as the contract allows. Their first updates are concurrent, or form a chain.
    Widest { is_chain: bool },
    /// A few actors whose clocks have about as many entries as pruning leaves.
    AtLimit,
    /// The most steps.
    Longest,
    /// A short history of a text, with long insertions and deletions.
    Pasted,
    /// A short history, which new replicas get in many orders.
    Orders,
    /// The smallest history with this number.
    Enumerated(u64),
}

impl Size {
    /// The size of the script for the input of a fuzzer. Its hash picks the few that may be large: otherwise the fuzzer
    /// would breed large scripts, which cover more of sibcheck's own code.
    pub(crate) fn of_input(bytes: &[u8]) -> Self {
        if hash_of_bytes(bytes).is_multiple_of(INPUTS_PER_LARGE_SCRIPT) {
            Self::UpTo(bytes.len() * 4)
        } else {
            Self::UpTo(bytes.len().min(SHORT_STEPS))
        }
    }

    /// The size of a run's script. The very first are small, since a bug that they find shrinks fast.
    pub(crate) fn of_run(run: u64, contract: &Contract) -> Self {
        if let Some(number) = scopes::number_of_run(run, contract) {
            return Self::Enumerated(number);
        }
        match run {
            7 => Self::Widest { is_chain: false },
            17 => Self::Widest { is_chain: true },
            9 | 19 => Self::Longest,
            _ if run % 24 == 13 && contract.model == Model::Text => Self::Pasted,
            _ if run % 8 == 6 && orders::fits(contract) => Self::Orders,
            _ if run % 8 == 3 && contract.max_entries.is_some() => Self::AtLimit,
            ..SMALL_RUNS => Self::Small,
            _ => Self::Sparse,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum StepKind {
    Update,
    Deliver,
    Merge,
    Diff,
    Export,
    Context,
    Reload,
    Decode,
    ReadAt,
    Time,
}

struct Generator<'a, 'c> {
    choose: Choose<'a>,
    contract: &'c Contract,
    compiler: Compiler<'c>,
    steps: Vec<ScriptStep>,
    replicas: usize,
    /// The first so many replicas make updates.
    authors: usize,
    keys: usize,
    /// The bound of positions and amounts.
    range: usize,
    mutators: Vec<&'c str>,
    /// How many of four writes are blind, where that is allowed.
    blind: usize,
    /// How many of four puts share a value, or of four amounts are large.
    extreme: usize,
    /// How many of four writes have an unusual value.
    unusual: usize,
    /// How many of four updates are transactions.
    transactions: usize,
    /// How many of four splices delete something.
    deletions: usize,
    /// Whether splices may be long.
    is_pasting: bool,
}

/// Draws a script, and returns it with its compiled form.
pub(crate) fn generate<'c>(
    contract: &'c Contract,
    choose: Choose<'_>,
    size: Size,
) -> (Script, CompiledScript<'c>) {
    // Each update is delivered to each replica at the end, which makes a long script longer still.
    let extra_steps = if contract.has("apply") { 90 } else { 340 };
    let is_any = matches!(size, Size::Sparse | Size::UpTo(_));
    let class = match size {
        // A fuzzer's few large scripts should be wide or long more often.
        Size::UpTo(_) => 58 + choose(6),
        _ => choose(64),
    };
    let (replicas, length) = match class {
        _ if matches!(size, Size::Widest { .. }) => (MAX_REPLICAS, 20 + choose(60)),
        _ if size == Size::AtLimit => (3, 4 + choose(16)),
        _ if size == Size::Orders => (2 + choose(3), 4 + choose(15)),
        _ if size == Size::Longest => (2 + choose(2), 59 + extra_steps),
        63 if is_any => (5 + choose(MAX_REPLICAS - 4), 20 + choose(60)),
        62 if is_any => (2 + choose(2), 60 + choose(extra_steps)),
        55..62 => (3 + choose(3), 10 + choose(40)),
        _ => (2 + choose(2), 3 + choose(24)),
    };
    let replicas = replicas.min(contract.max_replicas);
    let has_keys = matches!(contract.model, Model::Siblings | Model::Set | Model::Map);
    let mut mutators = contract.mutators();
    let main = mutators[0];
    mutators.retain(|_| choose(4) < 3);
    mutators.extend((mutators.is_empty() || contract.model != Model::Opaque).then_some(main));
    let mut generator = Generator {
        contract,
        compiler: Compiler::new(contract, is_any),
        steps: Vec::new(),
        replicas,
        authors: if choose(4) == 3 {
            1 + choose(replicas)
        } else {
            replicas
        },
        keys: if has_keys {
            [1, 1, 2, 2, MAX_KEYS][choose(5)].min(contract.max_keys)
        } else {
            1
        },
        range: [2, 4, 12, usize::try_from(MAX_RUN).unwrap_or(1)][choose(4)],
        mutators,
        blind: [0, 1, 1, 4][choose(4)],
        unusual: match contract.written_values() {
            Values::Distinct => 0,
            _ => [0, 0, 2, 4][choose(4)],
        },
        extreme: match contract.model {
            Model::Counter => [0, 0, 1, 3][choose(4)],
            Model::Map if contract.written_values() != Values::Distinct => [0, 0, 2, 4][choose(4)],
            _ => 0,
        },
        deletions: match contract.model {
            _ if size == Size::Pasted => 2,
            Model::Text => [0, 1, 2, 2][choose(4)],
            _ => 0,
        },
        is_pasting: size == Size::Pasted,
        transactions: if contract.offers("transaction") {
            [0, 1, 2, 4][choose(4)]
        } else {
            0
        },
        choose,
    };
    match size {
        Size::Orders => generator.deliver_in_orders(length),
        Size::Enumerated(number) => generator.enumerate(number),
        Size::UpTo(steps) => {
            generator.range = generator.range.min(1 + steps * steps / 4);
            generator.mix(size, length.min(steps));
        }
        _ => generator.mix(size, length),
    }
    (
        Script::new(contract.model, generator.steps),
        generator.compiler.finish(),
    )
}

impl Generator<'_, '_> {
    /// Draws so many steps of any kind, and lets the replicas converge.
    fn mix(&mut self, size: Size, length: usize) {
        let kinds = self.kinds();
        if let Size::Widest { is_chain } = size {
            self.gather(is_chain, size);
        } else if size == Size::AtLimit {
            self.fill_clocks();
        } else if self.replicas > 5 {
            let is_chain = (self.choose)(2) == 1;
            self.gather(is_chain, size);
        }
        for _ in 0..length {
            let kind = self.pick(&kinds).unwrap_or(StepKind::Update);
            let replica = (self.choose)(self.replicas);
            self.draw(kind, replica);
        }
        self.converge();
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> Option<T> {
        items.get((self.choose)(items.len().max(1))).copied()
    }

    /// The kinds of steps in this script, each as often as its weight.
    fn kinds(&mut self) -> Vec<StepKind> {
        let mut kinds = vec![StepKind::Update; [4, 4, 8, 24][(self.choose)(4)]];
        for (kind, functions, weight) in [
            (StepKind::Deliver, &["apply", "merge", "receive"][..], 4),
            (StepKind::Merge, &["state", "compare", "descends"], 3),
            (StepKind::Diff, &["diff"], 2),
            (StepKind::Export, &["state"], 1),
            (StepKind::Context, &["context", "read_at"], 2),
            (StepKind::ReadAt, &["read_at"], 1),
            (StepKind::Reload, &["load"], 1),
            (StepKind::Decode, &["from_counters", "advance"], 1),
        ] {
            if functions.iter().any(|name| self.contract.offers(name)) {
                kinds.extend(vec![kind; weight * [1, 0, 2][(self.choose)(3)]]);
            }
        }
        if self.contract.has_replica_clocks() {
            kinds.extend(vec![StepKind::Time; [4, 1, 12][(self.choose)(3)]]);
        }
        kinds
    }

    fn push(&mut self, replica: usize, key: usize, action: Action) -> bool {
        let step = ScriptStep {
            replica,
            key,
            action,
        };
        let is_allowed = self.compiler.push(&step);
        self.steps.extend(is_allowed.then_some(step));
        is_allowed
    }

    /// Draws an earlier step of some sort.
    fn earlier(&mut self, fits: impl Fn(&ScriptStep) -> bool) -> Option<usize> {
        let fitting: Vec<_> = (0..self.steps.len())
            .filter(|at| fits(&self.steps[*at]))
            .collect();
        self.pick(&fitting)
    }

    fn draw(&mut self, kind: StepKind, replica: usize) -> Option<bool> {
        let mut key = (self.choose)(self.keys);
        let is_clock = self.contract.model.is_clock();
        let peer = (replica + 1 + (self.choose)((self.replicas - 1).max(1))) % self.replicas;
        let action = match kind {
            StepKind::Update => return Some(self.update(replica % self.authors, key)),
            StepKind::Deliver => {
                let missing = self.compiler.missing(replica);
                let has_updates = self.contract.has("apply");
                let source = match (self.choose)(4) {
                    0 if has_updates => missing.first().copied(),
                    1 | 2 if has_updates => self.pick(&missing),
                    _ => self.earlier(|step| {
                        is_clock
                            || step.action == Action::Export
                            || has_updates
                                && matches!(step.action, Action::Update { .. } | Action::Edits(_))
                    }),
                }?;
                key = self.steps[source].key;
                Action::Deliver(source)
            }
            StepKind::Time => Action::Update {
                function: "set_time".to_owned(),
                n: (self.choose)(self.range) as u64,
                context: Context::Current,
            },
            StepKind::Merge => Action::Merge(peer),
            StepKind::Diff => Action::Diff(peer),
            StepKind::Export => Action::Export,
            StepKind::Context => Action::Context,
            StepKind::Reload => Action::Reload,
            StepKind::ReadAt => Action::ReadAt(
                self.earlier(|step| step.action == Action::Context && step.replica == replica)?,
            ),
            StepKind::Decode => Action::Decode(self.many_events()?),
        };
        Some(self.push(replica, key, action))
    }

    /// A number of events just below a declared limit, or below that of a usual form of counters.
    fn many_events(&mut self) -> Option<u64> {
        let limit = self.contract.max_counter;
        if limit != self.contract.model.default_max_counter() && (self.choose)(3) == 0 {
            return limit.checked_sub((self.choose)(8) as u64);
        }
        let mut bounds =
            Vec::from([0, 0, 0, 7, 8, 15, 16, 24, 31, 32, 53, 63].map(|bits| 1_u64 << bits));
        if self.contract.model == Model::ProcessClock {
            // A hybrid clock may write its counter with a fixed number of digits. Ticks alone reach the low bounds.
            bounds.extend([1_000, 10_000, 100_000, 1_000_000]);
            bounds.retain(|bound| (MAX_RUN..=limit).contains(bound));
        }
        Some(self.pick(&bounds)?.saturating_sub(2))
    }

    fn update(&mut self, replica: usize, key: usize) -> bool {
        if self.contract.model.is_replicated() {
            return self.edit(replica, key);
        }
        let function = self.mutators[(self.choose)(self.mutators.len())];
        let n = match self.contract.model {
            Model::Siblings
                if self.unusual > 0 && function != "delete" && (self.choose)(4) < self.unusual =>
            {
                // Half of them are the first, so that equal values meet.
                let count = if self.contract.written_values() == Values::Json {
                    10
                } else {
                    5
                };
                FIRST_UNUSUAL_VALUE + ((self.choose)(2) * (self.choose)(count)) as u64
            }
            Model::Siblings => 0,
            Model::Clock | Model::ProcessClock
                if function != "set_time" && (self.choose)(4) < 3 =>
            {
                0
            }
            _ => (self.choose)(self.range) as u64,
        };
        let context = match (self.choose)(4) {
            _ if self.contract.model != Model::Siblings || !self.contract.has("context") => {
                Context::Current
            }
            choice if choice < self.blind && function != "reconcile" => Context::Blind,
            3 if function != "reconcile" => Context::Current,
            _ => self
                .earlier(|step| step.action == Action::Context && step.key == key)
                .map_or(Context::Current, Context::Of),
        };
        let update = |context| Action::Update {
            function: function.to_owned(),
            n,
            context,
        };
        self.push(replica, key, update(context))
            || self.push(replica, key, update(Context::Current))
    }

    /// Lets a replica receive another one's state, by whatever the adapter has.
    fn synchronize(&mut self, replica: usize, peer: usize, key: usize) -> bool {
        self.push(replica, key, Action::Merge(peer)) || self.push(replica, key, Action::Diff(peer))
    }

    /// Gives a replica all that it lacks, in the order in which it was made.
    fn catch_up(&mut self, replica: usize) {
        for source in self.compiler.missing(replica) {
            if !self.push(replica, 0, Action::Deliver(source))
                && self.compiler.missing(replica).contains(&source)
            {
                self.synchronize(replica, self.steps[source].replica, 0);
            }
        }
    }

    /// Brings an update of every replica to the first: either all concurrent, or each after the one before.
    fn gather(&mut self, is_chain: bool, size: Size) {
        let limit = if let Size::UpTo(steps) = size {
            steps
        } else {
            MAX_REPLICAS
        };
        for replica in (1..self.replicas).rev().take(limit) {
            self.update(replica, 0);
            self.synchronize(if is_chain { replica - 1 } else { 0 }, replica, 0);
        }
    }

    /// Gives the replicas a clock of other actors, which is full or lacks up to two entries.
    fn fill_clocks(&mut self) {
        let limit = self.contract.max_entries.unwrap_or_default();
        let entries = limit.min(MAX_REPLICAS).saturating_sub((self.choose)(3));
        let others = self.replicas..self.contract.max_replicas.min(MAX_REPLICAS);
        for actor in others.take(entries) {
            self.update(actor, 0);
            self.synchronize(0, actor, 0);
        }
        for replica in 1..self.replicas {
            self.synchronize(replica, 0, 0);
        }
    }

    /// Brings everything to the first few replicas. Each missing update is delivered once, since states would repair a loss.
    fn converge(&mut self) {
        let replicas = self.replicas.min(3);
        if self.contract.has("apply") {
            for replica in 0..replicas {
                let mut missing = self.compiler.missing(replica);
                for _ in 0..missing.len() * (self.choose)(2) {
                    let source = missing.swap_remove((self.choose)(missing.len()));
                    self.push(replica, 0, Action::Deliver(source));
                }
                for source in self.compiler.missing(replica) {
                    self.push(replica, 0, Action::Deliver(source));
                }
            }
        } else {
            for key in 0..if self.contract.model == Model::Siblings {
                self.keys
            } else {
                1
            } {
                for turn in 0..2 * (replicas - 1) {
                    self.synchronize((turn + 1) % replicas, turn % replicas, key);
                }
            }
        }
        if self.contract.has_writing_receivers() {
            for peer in (1..replicas).chain(1..replicas - 1) {
                self.push(0, 0, Action::Settle(peer));
            }
        }
        for source in 0..self.steps.len() {
            if self.steps[source].action == Action::Context {
                self.push(self.steps[source].replica, 0, Action::ReadAt(source));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_input_makes_a_short_script_and_some_long_inputs_a_long_one() {
        let contract = Contract::new(Model::Clock, &[]);
        let longest = |length: usize| {
            let steps = |seed: u16| {
                let size = Size::of_input(&seed.to_le_bytes().repeat(length / 2));
                generate(&contract, &mut seeded(seed.into()), size)
                    .0
                    .steps
                    .len()
            };
            (0..1_000).map(steps).max().unwrap()
        };
        assert!(longest(2) < 30);
        assert!(longest(100) > 100);
    }
}
