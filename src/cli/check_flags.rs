//! The flags of `sibcheck check`, and the bounds of the plans that follow from them.

use std::{
    hash::{BuildHasher, RandomState},
    num::NonZeroUsize,
    path::PathBuf,
};

use clap::{ArgGroup, Args, ValueHint};
use sibcheck_base::time::nanos;
use sibcheck_campaign::{Limits, Shard};
use sibcheck_checkers::{Claim, calls::Model, transactions::Level};
use sibcheck_programs::driver::NodeNames;
use sibcheck_simulator::{
    plans::{Conditions, Kinds, Schedule, Shape},
    simulation::{Distribution, FaultName, Nanos},
    workloads::{Dialect, Topology, WorkloadName, calls::MAX_TXN_LENGTH},
};
use sibcheck_stores::{Store, StoreName};

use super::{
    Failure,
    claimed::Claimed,
    dialect::GivenDialect,
    faults::{asked_by_name, faults},
    format::GivenFormat,
    lists, network,
    time::{GivenPeriod, GivenSpan, GivenTime},
};

/// The most operations in a run.
pub(super) const MOST_OPERATIONS: u32 = 100_000;

/// Run clients against a store under faults, and check what they observe
#[derive(Debug, Args)]
// What only says something about a program.
#[command(group = ArgGroup::new("program").multiple(true).requires("bin").conflicts_with("store"))]
#[command(after_help = "\
Example: sibcheck check --bin 'python3 node.py' --nodes 3 --faults partition")]
#[command(after_long_help = "\
Examples:
  sibcheck check                                     the reference stores
  sibcheck check --seed 7 --runs 10000               more runs, repeatable
  sibcheck check --store dotted --nodes 5 --faults partition,crash
  sibcheck check --store versioned --nodes 1         one node: claim linearizable
  sibcheck check --bin 'python3 node.py' --nodes 3
  sibcheck check --store faulty:last-writer-wins     a planted bug")]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a flag of the command line"
)]
pub(super) struct Arguments {
    #[arg(long, value_name = "NAME", value_hint = ValueHint::Other, help = format!(
        "A built-in store; may be repeated: {} [default: versioned, dotted, dynamo and raft; the last two only if the other options suit them]", lists::stores(|_| true)
    ))]
    pub(super) store: Vec<Store>,

    /// The node program to check: its command line, as a shell would split it
    #[arg(long, value_name = "COMMAND", conflicts_with = "store")]
    pub(super) bin: Option<String>,

    #[arg(long, group = "program", value_name = "NAME|FILE", help = lists::dialects())]
    pub(super) dialect: Option<GivenDialect>,

    /// How time passes for the program. lockstep: it runs until it is idle, and its clock is left alone. virtual: its
    /// clocks and timers follow the simulation (Linux on x86-64). real: the machine's time. auto: virtual if the
    /// program has timers, else lockstep
    #[arg(long, group = "program", default_value_t)]
    pub(super) time: GivenTime,

    /// The period of the program's timers, as in 200ms; runs are made long enough for it [default: measured in
    /// virtual time]
    #[arg(long, group = "program", value_name = "TIME")]
    pub(super) period: Option<GivenPeriod>,

    /// How long the program takes to replace a leader, as in 300ms; faults then hit the leader and last longer
    /// [default: measured in virtual time]
    #[arg(long, group = "program", value_name = "TIME")]
    pub(super) recovery: Option<GivenPeriod>,

    /// The neighbours in the topology message: grid, line, total, tree2, tree3 or tree4
    #[arg(long, group = "program", default_value_t)]
    pub(super) topology: Topology,

    /// The latency between nodes, as in 100ms [default: random for each run]
    #[arg(long, value_name = "TIME")]
    pub(super) latency: Option<GivenPeriod>,

    /// The distribution around --latency: constant, uniform (from 0 to twice as much) or exponential
    #[arg(long, value_name = "NAME", requires = "latency", default_value_t)]
    pub(super) latency_dist: Distribution,

    /// Requests per second of all clients together [default: random for each run]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub(super) rate: Option<u32>,

    /// The simulated length of each run, as in 20s; with --rate it gives the number of operations
    #[arg(long, value_name = "TIME", requires = "rate", conflicts_with = "ops")]
    pub(super) for_time: Option<humantime::Duration>,

    /// Make half of the requests reads, so that costs can be compared; --rate and limits of costs imply it
    #[arg(long, group = "program")]
    pub(super) balanced: bool,

    /// Schedule runs as Maelstrom does, with --ops spread over this time: clients stay at their nodes, partitions
    /// come and go, and final reads follow after 10s
    #[arg(long, group = "program", value_name = "TIME", conflicts_with_all = ["rate", "groups", "bursts"])]
    pub(super) steady_for: Option<GivenSpan>,

    /// The mean time between the start of a partition and its end, and from there to the next [default: 10s]
    #[arg(long, value_name = "TIME", requires = "steady_for")]
    pub(super) fault_interval: Option<GivenSpan>,

    /// After how many writes a key is replaced by a new one [default: 16]
    #[arg(long, value_name = "N", requires = "steady_for", value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) writes_per_key: Option<u32>,

    /// Make every fourth value a string of this many bytes [default: values are short, a few have 5000]
    #[arg(long, value_name = "BYTES", group = "program", value_parser = clap::value_parser!(u32).range(1..=900_000))]
    pub(super) big_values: Option<u32>,

    /// Send some writes with the context of another key, as a buggy client does. The program must reject such a
    /// write, or let it supersede nothing
    #[arg(long, group = "program")]
    pub(super) mix_contexts: bool,

    /// Fail above these costs, as in messages=20,median=400ms,longest=600ms: messages between nodes per request, and
    /// the time until an acknowledged value is everywhere. availability=0.99 is the fraction of requests that must
    /// succeed
    #[arg(long, value_name = "LIMITS", group = "program")]
    pub(super) limits: Option<Limits>,

    /// The program's nodes wait for peers before they respond, so latencies are kept well below --period [default:
    /// detected in virtual time]
    #[arg(long, group = "program")]
    pub(super) agrees_first: bool,

    /// How long to wait for a silent program, in real milliseconds
    #[arg(long, value_name = "MS", group = "program", default_value_t = 500, value_parser = clap::value_parser!(u64).range(1..=600_000))]
    pub(super) patience_ms: u64,

    #[command(flatten)]
    pub(super) network: network::Arguments,

    /// The node ids: the first one (n0 or n1), a prefix, or a list [default: from n0 for Maelstrom's workloads and
    /// from n1 for stores, unless the program needs the other]
    #[arg(long, value_name = "NAMES", group = "program")]
    pub(super) node_names: Option<NodeNames>,

    /// Fail on protocol errors that are normally tolerated
    #[arg(long, group = "program")]
    pub(super) strict: bool,

    /// The seed of the first run; run k has the seed SEED + k [default: random]
    #[arg(long)]
    pub(super) seed: Option<u64>,

    /// The number of runs for each store [default: 2000], or for each fault level of a program [default: as many as
    /// fit in 10 s, or in 20 to 40 s if nodes elect a leader]. One number for all, or a list
    #[arg(long, value_delimiter = ',', value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) runs: Vec<u64>,

    /// How long to check, as in 30s, 10m or 2h. It changes only the number of runs; stores or fault levels share the
    /// time
    #[arg(long = "for", value_name = "DURATION", conflicts_with = "runs")]
    pub(super) duration: Option<humantime::Duration>,

    /// Do only a part of the runs, as in 2/3 for the second third; `sibcheck merge` combines the reports
    #[arg(
        long,
        value_name = "K/N",
        requires = "seed",
        conflicts_with = "duration",
        default_value_t,
        hide_default_value = true
    )]
    pub(super) shard: Shard,

    /// Client operations in each run [default: 100, or 200 for dynamo; for a program without any size option, more if
    /// it starts slowly, with clients, keys and groups in proportion]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=i64::from(MOST_OPERATIONS)))]
    pub(super) ops: Option<u32>,

    /// The number of nodes [default: 3, or 5 for dynamo; 1 for --claim linearizable, and for programs with echoes,
    /// siblings or unreplicated registers unless a claim or a network fault is given]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(super) nodes: Option<u32>,

    /// Concurrent clients [default: 5]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub(super) clients: Option<u32>,

    /// The number of keys [default: 3, or 6 for dynamo]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub(super) keys: Option<u32>,

    /// Divide clients and keys into independent groups, so that one run acts as many small ones [default: 1]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub(super) groups: Option<u32>,

    #[arg(long, value_name = "KINDS", value_delimiter = ',', help = lists::faults())]
    pub(super) faults: Vec<String>,

    /// Deliver all messages of two milliseconds at once, so that a program's handlers overlap: as a last fault level,
    /// or always with --no-ladder
    #[arg(long, group = "program")]
    pub(super) bursts: bool,

    /// Inject all faults in every run of a program, instead of adding them level by level
    #[arg(long, group = "program")]
    pub(super) no_ladder: bool,

    /// Kinds of keys and values to omit, separated by commas; all leaves only plain ones, and cas omits
    /// compare-and-set [default: none; for a program those that it rejects in a probe]
    #[arg(long, value_name = "KINDS")]
    pub(super) leave_out: Option<Kinds>,

    #[arg(long, value_hint = ValueHint::Other, help = lists::claims_and_levels("The consistency model to check", "eventual, or linearizable for one node"))]
    pub(super) claim: Option<Claimed>,

    /// The most micro-operations in a transaction [default: 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=i64::from(MAX_TXN_LENGTH)))]
    pub(super) max_txn_length: Option<u8>,

    /// Also require that no node's reads go backwards. The reference stores keep this unless they crash
    #[arg(long)]
    pub(super) replica_monotonic: bool,

    /// The time limit for shrinking, as in 30s; 0s turns it off [default: 10s, or up to 25s for a slow program]
    #[arg(long, value_name = "TIME")]
    pub(super) shrink_for: Option<humantime::Duration>,

    /// Show all statistics, every violation, and proofs in full
    #[arg(long)]
    pub(super) verbose: bool,

    #[command(flatten)]
    pub(super) format: GivenFormat,

    /// The folder in which violations are saved
    #[arg(long, value_name = "DIR", default_value = "sibcheck-results")]
    pub(super) results: PathBuf,

    /// Save plan, history and verdict of the first run even if it passes
    #[arg(long)]
    pub(super) save_first: bool,

    /// Parallel runs; results do not depend on it. Always 1 in real time [default: the number of processors]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1_024))]
    pub(super) jobs: Option<u16>,
}

impl Arguments {
    /// True when the command line sets the size of a run.
    pub(super) fn names_a_size(&self) -> bool {
        let sizes = [self.ops, self.clients, self.keys, self.groups];
        sizes.iter().any(Option::is_some) || self.for_time.is_some() || self.steady_for.is_some()
    }

    /// How requests and faults are spread over a run.
    pub(super) fn schedule(&self) -> Schedule {
        let span = |span: GivenSpan| Nanos(nanos(span.0));
        let mut schedule = Schedule::default();
        schedule.balanced =
            self.balanced || self.limits.is_some_and(|limits| limits.has_cost_limits());
        schedule.steady_for = self.steady_for.map(span);
        schedule.fault_interval = self.fault_interval.map(span);
        schedule.writes_per_key = self.writes_per_key;
        schedule.network = self.network.kind();
        schedule
    }

    /// The flag for the limits of costs, after a space, if there is one.
    pub(super) fn limits(&self) -> String {
        let limits = self.limits.as_ref();
        limits.map_or_else(String::new, |limits| format!(" --limits {limits}"))
    }
}

/// The bounds of the plans for a store or, without one, for a program of which nothing is known yet.
pub(super) fn shape(arguments: &Arguments, store: Option<StoreName>) -> Result<Shape, Failure> {
    shape_of(arguments, store, None, nodes(arguments, store)?)
}

/// The bounds of the plans for a built-in store.
pub(super) fn shape_of_store(arguments: &Arguments, store: Store) -> Result<Shape, Failure> {
    let Some(dialect) = store.dialect().and_then(|name| name.parse().ok()) else {
        return shape(arguments, Some(store.profile()));
    };
    if store.isolation().is_none() {
        return shape_of(
            arguments,
            Some(store.profile()),
            Some(dialect),
            nodes(arguments, Some(store.profile()))?,
        );
    }
    if arguments.nodes.is_some_and(|nodes| nodes > 1) {
        return Err(Failure::usage(format!(
            "the store {store} has one node; leave --nodes out"
        )));
    }
    shape_of(arguments, Some(store.profile()), Some(dialect), 1)
}

/// Puts the options for transactions into their dialect, and refuses them for any other.
fn with_options(arguments: &Arguments, dialect: Dialect) -> Result<Dialect, String> {
    let Some(mut options) = dialect.transactions() else {
        arguments.claim.map(Claimed::claim).transpose()?;
        return match arguments.max_txn_length {
            Some(_) => Err(format!(
                "--max-txn-length: the dialect {dialect} has no transactions; leave it out"
            )),
            None => Ok(dialect),
        };
    };
    if arguments.replica_monotonic && options.is_maelstrom() {
        return Err("--replica-monotonic makes no sense of transactions; leave it out".to_owned());
    }
    options.isolation = arguments.claim.map(Claimed::level).transpose()?;
    options.max_txn_length = arguments.max_txn_length.unwrap_or(options.max_txn_length);
    Ok(Dialect::of_transactions(options))
}

/// The bounds of the plans for a program that speaks a dialect. Nodes that have to agree or to replicate are three, if the
/// command line says nothing else; so are those that were seen to `cooperate`.
pub(super) fn shape_for(
    arguments: &Arguments,
    dialect: &Dialect,
    cooperate: bool,
) -> Result<Shape, Failure> {
    let nodes = match dialect.model() {
        None | Some(Model::Echo) if !cooperate => nodes(arguments, None)?,
        _ => arguments.nodes.unwrap_or(Shape::NODES),
    };
    shape_of(arguments, None, Some(dialect.clone()), nodes)
}

fn shape_of(
    arguments: &Arguments,
    store: Option<StoreName>,
    program: Option<Dialect>,
    nodes: u32,
) -> Result<Shape, Failure> {
    let program = program.map(|dialect| with_options(arguments, dialect));
    let program = program.transpose().map_err(Failure::usage)?;
    let clients = arguments.clients.unwrap_or(Shape::CLIENTS);
    let keys = store.map_or(Shape::KEYS, StoreName::keys);
    let keys = arguments.keys.unwrap_or(keys);
    let groups = arguments.groups.unwrap_or(1);
    if groups > clients.min(keys) {
        return Err(Failure::usage(format!(
            "--groups {groups}: each group needs a client and a key, and there are {clients} clients and \
             {keys} keys; add --clients and --keys"
        )));
    }
    let operations = store.map_or(Shape::OPERATIONS, StoreName::operations);
    let faults = faults(&arguments.faults, store, nodes)?;
    let mut shape = Shape {
        store,
        program,
        time: arguments.time.0.unwrap_or_default(),
        period: store.map_or(arguments.period.map(|period| period.0), StoreName::period),
        recovery: match store {
            Some(store) => store.recovery(nodes),
            None => arguments.recovery.map(|recovery| recovery.0),
        },
        agrees_first: arguments.agrees_first,
        // Which claim is usual depends on the rest.
        claim: Claim::Eventual,
        replica_monotonic: arguments.replica_monotonic,
        nodes,
        clients,
        keys,
        operations: given_operations(arguments)?.unwrap_or(operations),
        groups,
        faults,
        bursts: arguments.bursts && arguments.no_ladder,
        left_out: arguments.leave_out.unwrap_or_default(),
        conditions: Conditions {
            topology: arguments.topology,
            latency: arguments.latency.map(|latency| latency.0),
            distribution: arguments.latency_dist,
            rate: arguments.rate,
            big_values: arguments.big_values,
            mixes_contexts: arguments.mix_contexts,
        },
    };
    shape.claim = match arguments.claim {
        Some(Claimed::Claim(claim))
            if shape
                .program
                .as_ref()
                .and_then(Dialect::transactions)
                .is_none() =>
        {
            claim
        }
        _ => shape.usual_claim(),
    };
    if let (Some(store), None) = (store, &shape.program) {
        demand_claim(store, &shape)?;
        let is_its_own = |level| store.takes_transactions() && level == Level::STRICT_SERIALIZABLE;
        if matches!(arguments.claim, Some(Claimed::Level(level)) if !is_its_own(level))
            || arguments.max_txn_length.is_some()
        {
            return Err(Failure::usage(format!(
                "the store {store} takes no other isolation level and no --max-txn-length; raft:2pc and those named txn:… do"
            )));
        }
    }
    Ok(shape)
}

/// Refuses promises that make no sense of a store's object.
fn demand_claim(store: StoreName, shape: &Shape) -> Result<(), Failure> {
    let mut claims = shape.claims();
    // No client of a store in this process says how old an answer may be.
    claims.retain(|claim| *claim != Claim::BoundedStaleness);
    let monotonic = shape.replica_monotonic && shape.workload() != WorkloadName::Siblings;
    let other_object = !claims.contains(&shape.claim) || monotonic;
    if other_object {
        let object = shape.workload().object();
        let monotonic = if monotonic {
            ", and leave out --replica-monotonic"
        } else {
            ""
        };
        return Err(Failure::usage(format!(
            "the store {store} is a {object} and is judged by {}: correct --claim{monotonic}",
            claims
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(", ")
        )));
    }
    Ok(())
}

/// The number of operations on the command line, or as many as clients make in the given time.
fn given_operations(arguments: &Arguments) -> Result<Option<u32>, Failure> {
    let (Some(span), Some(rate)) = (arguments.for_time, arguments.rate) else {
        return Ok(arguments.ops);
    };
    let operations = span.as_millis() * u128::from(rate) / 1_000;
    match u32::try_from(operations) {
        Ok(operations @ 1..=MOST_OPERATIONS) => Ok(Some(operations)),
        _ => Err(Failure::usage(format!(
            "--for-time {span} with --rate {rate} gives {operations} operations, and a run has 1 to \
             {MOST_OPERATIONS}: correct one of them"
        ))),
    }
}

/// The number of nodes. One is the default for the claim `linearizable`, and for a program without a claim, unless
/// there is to be a fault between nodes.
fn nodes(arguments: &Arguments, store: Option<StoreName>) -> Result<u32, Failure> {
    match (arguments.nodes, arguments.claim) {
        // A program may use consensus, so several nodes can be linearizable.
        (Some(nodes), Some(Claimed::Claim(claim @ Claim::Linearizable)))
            if store.is_some_and(|store| store.claim(nodes) != claim) =>
        {
            Err(Failure::usage(format!(
                "--claim {claim} and --nodes {nodes} contradict each other: the reference stores promise \
                 {claim} on one node only; drop one of the two flags"
            )))
        }
        (Some(nodes), _) => Ok(nodes),
        (None, _) if arguments.network.has_namespaces() => Ok(Shape::NODES),
        (None, Some(Claimed::Claim(Claim::Linearizable)))
            if store.is_none_or(|store| store.claim(store.nodes()) != Claim::Linearizable) =>
        {
            Ok(1)
        }
        (None, None) if store.is_none() => {
            let asked = asked_by_name(&arguments.faults);
            let between_nodes = asked.into_iter().any(FaultName::needs_peers);
            Ok(if between_nodes { Shape::NODES } else { 1 })
        }
        (None, _) => Ok(store.map_or(Shape::NODES, StoreName::nodes)),
    }
}

/// Explains the default number of nodes, if the command line names a claim and no number.
pub(super) fn nodes_because(arguments: &Arguments, nodes: u32) -> Option<String> {
    let claim = arguments
        .claim
        .filter(|_| arguments.nodes.is_none() && !arguments.network.has_namespaces())?;
    Some(if nodes == 1 {
        format!("1, as --claim {claim} is tested on one node unless --nodes says otherwise")
    } else {
        format!("{nodes}, as --claim {claim} speaks of replicas; for another number: --nodes")
    })
}

/// A random seed, short enough to be typed.
pub(super) fn fresh_seed() -> u64 {
    RandomState::new().hash_one(()) % 1_000_000_000
}

/// The number of runs that go on at the same time.
pub(super) fn jobs(arguments: &Arguments) -> usize {
    arguments.jobs.map_or_else(processors, usize::from)
}

fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Arguments,
    }

    fn parse(line: &str) -> Arguments {
        let words = ["check"].into_iter().chain(line.split_whitespace());
        Line::try_parse_from(words).unwrap().arguments
    }

    const DOTTED: Option<StoreName> = Some(StoreName::Dotted);

    #[test]
    fn one_node_means_linearizable_and_the_reverse() {
        let decided = |line: &str| {
            let shape = shape(&parse(line), DOTTED).ok()?;
            Some((shape.nodes, shape.claim))
        };
        assert_eq!(decided(""), Some((3, Claim::Eventual)));
        assert_eq!(decided("--nodes 1"), Some((1, Claim::Linearizable)));
        assert_eq!(
            decided("--claim linearizable"),
            Some((1, Claim::Linearizable))
        );
        assert_eq!(
            decided("--nodes 1 --claim eventual"),
            Some((1, Claim::Eventual))
        );
        assert_eq!(decided("--nodes 2 --claim linearizable"), None);
    }

    #[test]
    fn the_flags_of_a_shape_ask_for_it() {
        let dynamo = "dynamo".parse().unwrap();
        for line in [
            "",
            "--ops 50 --nodes 5 --faults loss,crash",
            "--ops 100 --nodes 3 --keys 3",
            "--nodes 1",
            "--nodes 1 --claim eventual --faults none --clients 9 --keys 1",
            "--claim linearizable --faults pause",
            "--claim eventual",
            "--faults all",
            "--latency 50ms --latency-dist exponential --rate 20",
            "--for-time 2s --rate 20",
        ] {
            for store in [StoreName::Dotted, dynamo] {
                let asked = shape(&parse(line), Some(store)).unwrap();
                let again = shape(&parse(&asked.flags()), Some(store)).unwrap();
                assert_eq!(asked, again, "{line:?} became {:?}", asked.flags());
            }
        }
        let flags = |line: &str, store| shape(&parse(line), Some(store)).unwrap().flags();
        assert_eq!(flags("--nodes 3 --faults all", StoreName::Dotted), "");
        assert_eq!(flags("--nodes 5 --keys 6 --ops 200", dynamo), "");
    }

    #[test]
    fn a_time_and_a_rate_give_the_number_of_operations() {
        let operations = |line: &str| shape(&parse(line), DOTTED).map(|shape| shape.operations);
        assert_eq!(operations("--rate 100 --for-time 20s").unwrap(), 2_000);
        for line in ["--rate 1 --for-time 10ms", "--rate 1000000 --for-time 1h"] {
            let message = operations(line).unwrap_err().message;
            assert!(message.contains("--for-time"), "{message}");
        }
    }

    #[test]
    fn the_flags_of_several_stores_ask_for_each_of_them() {
        let stores = [StoreName::Dotted, "dynamo".parse().unwrap()];
        let shapes = |line: &str| stores.map(|store| shape(&parse(line), Some(store)).unwrap());
        for line in ["", "--nodes 3 --ops 200", "--keys 3 --claim eventual"] {
            let asked = shapes(line);
            let flags = Shape::flags_of_all(&asked);
            assert_eq!(shapes(&flags), asked, "{line:?} became {flags:?}");
        }
    }
}
