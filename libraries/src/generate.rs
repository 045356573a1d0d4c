//! Draws scripts. Most are short and narrow, which finds most bugs; some are long or wide, for caps and overflows.
//!
//! Each script has its own mix of steps (swarm testing), since an exchange of states repairs what a lost update broke.

use sibcheck_base::random::{Purpose, Random};

use crate::{
    contract::{Contract, MAX_KEYS, MAX_REPLICAS, Model, Values},
    models::Compiler,
    program::Program,
    script::{Action, Context, FIRST_UNUSUAL_VALUE, MAX_RUN, Script, Step},
};

/// So many runs have a script of each size that a valid verdict needs.
pub(crate) const COVERING_RUNS: u64 = 20;

/// So many runs come before the large scripts that are left to chance, since each may take a slow library seconds.
const SMALL_RUNS: u64 = 200;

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
    /// Mostly small, but now and then wide or long.
    Any,
    /// As many replicas as the contract allows. Their first updates are concurrent, or form a chain.
    Widest { is_chain: bool },
    /// The most steps.
    Longest,
}

impl Size {
    /// The size of a run's script. The very first are small, since a bug that they find shrinks fast.
    pub(crate) const fn of_run(run: u64) -> Self {
        match run {
            7 => Self::Widest { is_chain: false },
            17 => Self::Widest { is_chain: true },
            9 | 19 => Self::Longest,
            ..SMALL_RUNS => Self::Small,
            _ => Self::Any,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Update,
    Deliver,
    Merge,
    Diff,
    Export,
    Context,
    Reload,
    Decode,
}

struct Generator<'a, 'c> {
    choose: Choose<'a>,
    contract: &'c Contract,
    compiler: Compiler<'c>,
    steps: Vec<Step>,
    replicas: usize,
    /// The first so many replicas make updates.
    authors: usize,
    keys: usize,
    /// The bound of positions and amounts.
    range: usize,
    mutators: Vec<&'c str>,
    /// How many of four writes are blind, where that is allowed.
    blind: usize,
    /// How many of four writes have an unusual value.
    unusual: usize,
}

/// Draws a script, and returns it with its program.
pub(crate) fn generate<'c>(
    contract: &'c Contract,
    choose: Choose<'_>,
    size: Size,
) -> (Script, Program<'c>) {
    // Each update is delivered to each replica at the end, which makes a long script longer still.
    let extra_steps = if contract.has("apply") { 90 } else { 340 };
    let (replicas, length) = match choose(64) {
        _ if matches!(size, Size::Widest { .. }) => (MAX_REPLICAS, 20 + choose(60)),
        _ if size == Size::Longest => (2 + choose(2), 59 + extra_steps),
        63 if size == Size::Any => (5 + choose(MAX_REPLICAS - 4), 20 + choose(60)),
        62 if size == Size::Any => (2 + choose(2), 60 + choose(extra_steps)),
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
        compiler: Compiler::new(contract),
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
        unusual: match contract.sibling_values() {
            Values::Distinct => 0,
            _ => [0, 0, 2, 4][choose(4)],
        },
        choose,
    };
    let kinds = generator.kinds();
    if let Size::Widest { is_chain } = size {
        generator.gather(is_chain);
    } else if replicas > 5 {
        let is_chain = (generator.choose)(2) == 1;
        generator.gather(is_chain);
    }
    for _ in 0..length {
        let (kind, replica) = (generator.pick(&kinds), (generator.choose)(replicas));
        generator.draw(kind.unwrap_or(Kind::Update), replica);
    }
    generator.converge();
    (
        Script::new(contract.model, generator.steps),
        generator.compiler.finish(),
    )
}

impl Generator<'_, '_> {
    fn pick<T: Copy>(&mut self, items: &[T]) -> Option<T> {
        items.get((self.choose)(items.len().max(1))).copied()
    }

    /// The kinds of steps in this script, each as often as its weight.
    fn kinds(&mut self) -> Vec<Kind> {
        let mut kinds = vec![Kind::Update; [4, 4, 8, 24][(self.choose)(4)]];
        for (kind, functions, weight) in [
            (Kind::Deliver, &["apply", "merge", "receive"][..], 4),
            (Kind::Merge, &["state", "compare", "descends"], 3),
            (Kind::Diff, &["diff"], 2),
            (Kind::Export, &["state"], 1),
            (Kind::Context, &["context"], 2),
            (Kind::Reload, &["load"], 1),
            (Kind::Decode, &["from_counters", "advance"], 1),
        ] {
            if functions.iter().any(|name| self.uses(name)) {
                kinds.extend(vec![kind; weight * [1, 0, 2][(self.choose)(3)]]);
            }
        }
        kinds
    }

    /// Whether the adapter has a function, and not only a helper with a name that another model gives meaning to.
    fn uses(&self, function: &str) -> bool {
        let own = match function {
            "receive" | "advance" => Model::ProcessClock,
            "descends" => Model::Clock,
            _ => self.contract.model,
        };
        own == self.contract.model && self.contract.has(function)
    }

    fn push(&mut self, replica: usize, key: usize, action: Action) -> bool {
        let step = Step {
            replica,
            key,
            action,
        };
        let is_allowed = self.compiler.push(&step);
        self.steps.extend(is_allowed.then_some(step));
        is_allowed
    }

    /// Draws an earlier step of some sort.
    fn earlier(&mut self, fits: impl Fn(&Step) -> bool) -> Option<usize> {
        let fitting: Vec<_> = (0..self.steps.len())
            .filter(|at| fits(&self.steps[*at]))
            .collect();
        self.pick(&fitting)
    }

    fn draw(&mut self, kind: Kind, replica: usize) -> Option<bool> {
        let (mut key, is_clock) = ((self.choose)(self.keys), self.contract.model.is_clock());
        let peer = (replica + 1 + (self.choose)((self.replicas - 1).max(1))) % self.replicas;
        let action = match kind {
            Kind::Update => return Some(self.update(replica % self.authors, key)),
            Kind::Deliver => {
                let (missing, has_updates) =
                    (self.compiler.missing(replica), self.contract.has("apply"));
                let source = match (self.choose)(4) {
                    0 if has_updates => missing.first().copied(),
                    1 | 2 if has_updates => self.pick(&missing),
                    _ => self.earlier(|step| {
                        is_clock
                            || step.action == Action::Export
                            || has_updates && matches!(step.action, Action::Update { .. })
                    }),
                }?;
                key = self.steps[source].key;
                Action::Deliver(source)
            }
            Kind::Merge => Action::Merge(peer),
            Kind::Diff => Action::Diff(peer),
            Kind::Export => Action::Export,
            Kind::Context => Action::Context,
            Kind::Reload => Action::Reload,
            // Just below the limits of the usual number types.
            Kind::Decode => Action::Decode(
                (1_u64 << self.pick(&[0, 0, 0, 7, 8, 15, 16, 24, 31, 32, 53, 63])?)
                    .saturating_sub(2),
            ),
        };
        Some(self.push(replica, key, action))
    }

    fn update(&mut self, replica: usize, key: usize) -> bool {
        let function = self.mutators[(self.choose)(self.mutators.len())];
        let n = match self.contract.model {
            Model::Siblings
                if self.unusual > 0 && function != "delete" && (self.choose)(4) < self.unusual =>
            {
                // Half of them are the first, so that equal values meet.
                let count = if self.contract.sibling_values() == Values::Json {
                    7
                } else {
                    3
                };
                FIRST_UNUSUAL_VALUE + ((self.choose)(2) * (self.choose)(count)) as u64
            }
            Model::Siblings | Model::Set | Model::Map => 0,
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
            choice if choice < self.blind => Context::Blind,
            3 => Context::Current,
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

    /// Brings an update of every replica to the first: either all concurrent, or each after the one before.
    fn gather(&mut self, is_chain: bool) {
        for replica in (1..self.replicas).rev() {
            self.update(replica, 0);
            self.synchronize(if is_chain { replica - 1 } else { 0 }, replica, 0);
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
    }
}
