//! `sibcheck test`: the options of `maelstrom test`, translated into those of `sibcheck check`.

use std::{
    fmt::Write as _,
    path::{Path, PathBuf},
    str::FromStr,
    time::Duration,
};

use clap::{Args, Command, FromArgMatches as _, ValueEnum, value_parser};
use sibcheck_base::{
    files,
    outside::{self, Outside},
};
use sibcheck_campaign::Tally;
use sibcheck_checkers::transactions::Level;
use sibcheck_driver::program_under_test::Logging;
use sibcheck_simulator::{durations, simulation::Distribution, workloads::Topology};

use super::{
    Exit, Failure, check::flags, check::print_report, command_line::CommandLine,
    format::GivenFormat, output, runs::fresh_seed,
};
use crate::{profile, settings::values::MAX_OPERATIONS};

/// The number of nodes if neither their number nor their names are given. They are then called `n1`, `n2`, …
const DEFAULT_NODES: u32 = 5;

/// The number of logs, or of the keys of transactions, in use at a time.
const DEFAULT_KEYS: u32 = 10;

/// Check a program with the options of `maelstrom test`
#[derive(Debug, Args)]
#[command(
    args_override_self = true,
    after_help = "\
The options have Maelstrom's defaults and meaning. Time is virtual, so a test mostly takes less \
than its limit. The equivalent `sibcheck check` line is printed first. Options for SSH and for logs \
in JSON are accepted, and have no effect.

Examples:
  sibcheck test -w echo --bin ./node --node-count 1 --time-limit 10
  sibcheck test -w broadcast --bin ./node --rate 10 --nemesis partition
  sibcheck test -w lin-kv --bin python3 --concurrency 2n -- raft.py
  sibcheck test -w txn-rw-register --bin ./node --consistency-models serializable"
)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a flag of the command line"
)]
pub(super) struct Arguments {
    /// The workload
    #[arg(short, long, value_name = "NAME", default_value = "lin-kv")]
    workload: MaelstromWorkload,

    /// The program that runs a node
    #[arg(long, value_name = "FILE")]
    bin: String,

    /// Arguments of the program
    #[arg(value_name = "ARGUMENT")]
    argv: Vec<String>,

    /// How many nodes, called n0, n1, … [default: five, called n1 to n5]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=100))]
    node_count: Option<u32>,

    /// The names of the nodes, separated by commas
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    nodes: Vec<String>,

    /// The name of a node; may be given several times
    #[arg(short, long, value_name = "NAME")]
    node: Vec<String>,

    /// A file with the name of a node on each line
    #[arg(long, value_name = "FILE")]
    nodes_file: Option<PathBuf>,

    /// How many clients; 2n means two for each node
    #[arg(long, value_name = "N", default_value = "1n")]
    concurrency: Concurrency,

    /// For how long clients make requests
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = value_parser!(u32).range(1..=1_200))]
    time_limit: u32,

    /// How many requests all clients together make in a second
    #[arg(long, default_value_t = 5.0, value_parser = between(0.0, 1e6))]
    rate: f64,

    /// The mean latency between nodes, and to services
    #[arg(long, value_name = "MILLIS", default_value_t = 0, value_parser = value_parser!(u32).range(..=30_000))]
    latency: u32,

    /// The distribution of latencies: constant, uniform or exponential
    #[arg(long, value_name = "NAME", default_value_t)]
    latency_dist: Distribution,

    /// The topology sent to broadcast nodes: grid, line, total, tree, tree2, tree3 or tree4
    #[arg(long, value_name = "NAME", default_value_t)]
    topology: Topology,

    /// The faults to inject
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = ["partition"])]
    nemesis: Vec<String>,

    /// The mean length of a partition, and of the time between two partitions
    #[arg(long, value_name = "SECONDS", default_value_t = 10.0, value_parser = between(0.01, 1_200.0))]
    nemesis_interval: f64,

    /// The fraction of requests that has to succeed: from 0 to 1, or total
    #[arg(long, value_name = "FRACTION", value_parser = availability)]
    availability: Option<f64>,

    /// How many keys of transactions, or logs of kafka, are in use at a time [default: 10]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=10_000))]
    key_count: Option<u32>,

    /// After how many writes a key is replaced by a new one [default: 16]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    max_writes_per_key: Option<u32>,

    /// The isolation level that transactions must keep; of several, one must imply the others
    #[arg(long, value_name = "LEVELS", default_value = "strict-serializable")]
    consistency_models: String,

    /// The most micro-operations in a transaction [default: 4]
    #[arg(long, value_name = "N")]
    max_txn_length: Option<u32>,

    /// How many tests, each with the next seed
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u64).range(1..))]
    test_count: u64,

    /// Print what nodes wrote to stderr, after each test
    #[arg(long)]
    log_stderr: bool,

    /// Print each message that was sent, after each test
    #[arg(long)]
    log_net_send: bool,

    /// Print each message that was received, after each test
    #[arg(long)]
    log_net_recv: bool,

    #[command(flatten)]
    ignored: IgnoredFlags,

    /// The seed of the first test [default: a fresh one]
    #[arg(long)]
    seed: Option<u64>,

    /// Where plan, history and verdict of a violation are saved [default: sibcheck-results]
    #[arg(long, value_name = "DIR")]
    results: Option<String>,

    /// Let nodes change this file or folder, besides their own folders, temporary files and caches; may be given several times
    #[arg(long, value_name = "PATH")]
    writable: Vec<String>,

    /// Show all statistics, every violation, and proofs in full
    #[arg(long)]
    verbose: bool,

    /// The time limit for shrinking a finding, such as 30s; 0s keeps it as it was found
    #[arg(long, value_name = "TIME", value_parser = durations::parse)]
    shrink_for: Option<Duration>,

    #[command(flatten)]
    pub(super) format: GivenFormat,
}

/// Options that mean nothing to the workloads here, or to Maelstrom itself.
#[derive(Debug, Args)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a flag of the command line"
)]
struct IgnoredFlags {
    #[arg(long, hide = true)]
    username: Option<String>,
    #[arg(long, hide = true)]
    password: Option<String>,
    #[arg(long, hide = true)]
    ssh_private_key: Option<String>,
    #[arg(long, hide = true)]
    strict_host_key_checking: bool,
    #[arg(long, hide = true)]
    no_ssh: bool,
    #[arg(long, hide = true)]
    leave_db_running: bool,
    #[arg(long, hide = true)]
    logging_json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum MaelstromWorkload {
    Echo,
    UniqueIds,
    Broadcast,
    GSet,
    GCounter,
    PnCounter,
    Kafka,
    LinKv,
    TxnListAppend,
    TxnRwRegister,
}

/// The number of clients: in all, or for each node.
#[derive(Clone, Copy, Debug)]
struct Concurrency {
    clients: u32,
    per_node: bool,
}

impl FromStr for Concurrency {
    type Err = &'static str;

    fn from_str(given: &str) -> Result<Self, Self::Err> {
        let per_node = given.strip_suffix('n');
        match per_node.unwrap_or(given).parse() {
            Ok(clients @ 1..) => Ok(Self {
                clients,
                per_node: per_node.is_some(),
            }),
            _ => Err("expected a number of clients such as 10, or 2n for two at each node"),
        }
    }
}

/// A parser of numbers within bounds.
fn between(min: f64, max: f64) -> impl Fn(&str) -> Result<f64, String> + Clone {
    move |given| {
        let number = given
            .parse()
            .ok()
            .filter(|number| (min..=max).contains(number));
        number.ok_or_else(|| format!("expected a number from {min} to {max}"))
    }
}

fn availability(given: &str) -> Result<f64, String> {
    let fraction = if given == "total" { "1" } else { given };
    between(0.0, 1.0)(fraction).map_err(|range| format!("{range}, or total"))
}

impl Arguments {
    /// The arguments of the equivalent `sibcheck check`.
    fn translate(&self) -> Result<Vec<String>, Failure> {
        let workload = self
            .workload
            .to_possible_value()
            .unwrap_or_else(|| "".into());
        let dialect = workload.get_name();
        let has_transactions = matches!(
            self.workload,
            MaelstromWorkload::TxnListAppend | MaelstromWorkload::TxnRwRegister
        );
        let level = has_transactions.then(|| self.level()).transpose()?;
        let (nodes, names) = self.cluster()?;
        let Concurrency { clients, per_node } = self.concurrency;
        let clients = clients.saturating_mul(if per_node { nodes } else { 1 });
        if clients > 1_000 {
            return Err(Failure::usage(format!(
                "--concurrency gives {clients} clients, and a test has 1000 at most"
            )));
        }
        let keys = match self.workload {
            MaelstromWorkload::Kafka
            | MaelstromWorkload::TxnListAppend
            | MaelstromWorkload::TxnRwRegister => Some(self.key_count.unwrap_or(DEFAULT_KEYS)),
            // Two clients of each node share a key.
            MaelstromWorkload::LinKv => Some((clients / (2 * nodes)).max(1)),
            _ => None,
        };
        let partitions = !self.nemesis.is_empty() && nodes > 1;
        let interval = durations::format(Duration::from_secs_f64(self.nemesis_interval));
        let has_latency = self.latency > 0;
        let text = |value: &dyn ToString| Some(value.to_string());
        let options = [
            ("bin", Some(self.command_line())),
            ("dialect", text(&dialect)),
            ("nodes", text(&nodes)),
            ("node-names", Some(names)),
            ("clients", text(&clients)),
            ("keys", keys.map(|keys| keys.to_string())),
            ("claim", level.map(|level| level.to_string())),
            (
                "max-txn-length",
                level
                    .and(self.max_txn_length)
                    .map(|length| length.to_string()),
            ),
            ("ops", text(&self.operations()?)),
            ("steady-for", Some(format!("{}s", self.time_limit))),
            (
                "writes-per-key",
                self.max_writes_per_key.map(|writes| writes.to_string()),
            ),
            (
                "latency",
                has_latency.then(|| format!("{}ms", self.latency)),
            ),
            (
                "latency-dist",
                (has_latency && !self.latency_dist.is_usual())
                    .then(|| self.latency_dist.to_string()),
            ),
            (
                "topology",
                (!self.topology.is_usual()).then(|| self.topology.to_string()),
            ),
            (
                "faults",
                text(&if partitions { "partition" } else { "none" }),
            ),
            ("fault-interval", partitions.then_some(interval)),
            (
                "limits",
                self.availability.map(|min| format!("availability={min}")),
            ),
            ("leave-out", text(&"all")),
            ("runs", text(&self.test_count)),
            ("seed", text(&self.seed.unwrap_or_else(fresh_seed))),
            ("results", self.results.clone()),
            ("shrink-for", self.shrink_for.map(durations::format)),
        ];
        let given = options
            .into_iter()
            .filter_map(|(name, value)| Some([format!("--{name}"), value?]));
        let mut words: Vec<_> = given.flatten().collect();
        words.extend(
            self.writable
                .iter()
                .map(|path| format!("--writable={path}")),
        );
        words.push("--all-faults-at-once".to_owned());
        words.extend(profile::find().map(|_| "--no-profile".to_owned()));
        Ok(words)
    }

    /// The strongest of the consistency models.
    fn level(&self) -> Result<Level, Failure> {
        let usage_error =
            |problem: String| Failure::usage(format!("--consistency-models: {problem}"));
        let levels = self
            .consistency_models
            .split(',')
            .map(|name| name.trim().parse::<Level>());
        let levels: Vec<Level> = levels
            .collect::<Result<_, _>>()
            .map_err(|error| usage_error(error.to_string()))?;
        match Level::strongest(&levels)[..] {
            [one, other, ..] => Err(usage_error(format!(
                "neither {one} nor {other} implies the other; run a test for each"
            ))),
            [level] => Ok(level),
            [] => Ok(Level::STRICT_SERIALIZABLE),
        }
    }

    /// The program with its arguments. As in Maelstrom, a file name without a folder means the working folder.
    fn command_line(&self) -> String {
        let program = match (Path::new(&self.bin).is_file(), self.bin.contains('/')) {
            (true, true) => shell_words::quote(&self.bin).into_owned(),
            (true, false) => shell_words::quote(&format!("./{}", self.bin)).into_owned(),
            (false, _) => self.bin.clone(),
        };
        let line = format!("{program} {}", shell_words::join(&self.argv));
        line.trim_end().to_owned()
    }

    /// The number of nodes, and the value of `--node-names`.
    fn cluster(&self) -> Result<(u32, String), Failure> {
        if let Some(count) = self.node_count {
            return Ok((count, "n0".to_owned()));
        }
        let file = self.nodes_file.as_deref().map(|file| {
            crate::text_file::read_text(file, files::FileKind::Programs).map_err(|error| {
                Failure::reading(
                    &error,
                    format!("--nodes-file {}: {error}", outside::path(file)),
                )
            })
        });
        let file = file.transpose()?.unwrap_or_default();
        let listed = self.nodes.iter().chain(&self.node).map(String::as_str);
        let names: Vec<&str> = file
            .lines()
            .chain(listed)
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .collect();
        Ok(match u32::try_from(names.len()).unwrap_or(u32::MAX) {
            0 => (DEFAULT_NODES, "n1".to_owned()),
            count => (count, names.join(",")),
        })
    }

    /// The number of requests in a test. There is one even at the rate 0, so that the test lasts as long as it should.
    fn operations(&self) -> Result<f64, Failure> {
        let (rate, seconds) = (self.rate, self.time_limit);
        let operations = (rate * f64::from(seconds)).round().max(1.0);
        if operations > f64::from(MAX_OPERATIONS) {
            return Err(Failure::usage(format!(
                "--rate {rate} with --time-limit {seconds} gives {operations} requests, and a test has \
                 {MAX_OPERATIONS} at most: lower one of them, and add --test-count"
            )));
        }
        Ok(operations)
    }

    fn logging(&self) -> Option<Logging> {
        (self.log_stderr || self.log_net_send || self.log_net_recv).then_some(Logging {
            stderr: self.log_stderr,
            sent: self.log_net_send,
            delivered: self.log_net_recv,
            print: output::note,
        })
    }
}

pub(super) fn test(arguments: &Arguments) -> Result<Exit, Failure> {
    let words = arguments.translate()?;
    let line = format!(
        "equivalent to: sibcheck check {}",
        Outside(shell_words::join(&words))
    );
    if arguments.format.is_text_on_stdout() {
        output::print(&(line + "\n"))?;
    } else {
        output::note(&line);
    }
    let command =
        flags::Arguments::augment_args(Command::new("sibcheck check").no_binary_name(true));
    let mut check = command
        .try_get_matches_from(words)
        .and_then(|matches| flags::Arguments::from_arg_matches(&matches))
        .map_err(|error| {
            let text = outside::OutsideLines(error.render()).to_string();
            Failure::usage(text.trim_start_matches("error: ").to_owned())
        })?;
    // Maelstrom's verdict depends on no earlier failure.
    check.budget.no_kept = true;
    let mut report = super::check::run(
        &check,
        check.job()?,
        &CommandLine::default(),
        arguments.logging(),
    )?;
    let exit = print_report(&mut report, &arguments.format, arguments.verbose)?;
    if let Some(checked) = report
        .subjects
        .first()
        .filter(|checked| checked.proof.is_none() && !checked.tally.outcomes.is_empty())
        && arguments.format.is_text_on_stdout()
    {
        output::print(&figures(&checked.tally))?;
    }
    Ok(exit)
}

/// The figures that exercises ask for, under Maelstrom's names.
fn figures(tally: &Tally) -> String {
    let [all, servers] = tally.messages_per_operation();
    let mut text = format!(
        "\nok-fraction       {:.3}\nmsgs-per-op       all {all:.2}, servers {servers:.2}\n",
        tally.availability()
    );
    if let Some(latencies) = tally.stable_latencies() {
        let [min, median, p95, p99, max] = latencies.map(|latency| latency.as_millis());
        // Writing to a string cannot fail.
        let _ = writeln!(
            text,
            "stable-latencies  {{0 {min}, 0.5 {median}, 0.95 {p95}, 0.99 {p99}, 1 {max}}} ms"
        );
    }
    text
}

/// Maelstrom's options that `check` does not have, each with what takes its place.
const COUNTERPARTS: [(&str, &str); 15] = [
    ("--consistency-models", "--claim LEVEL"),
    ("-w", "--dialect NAME"),
    ("--workload", "--dialect NAME"),
    ("--node-count", "--nodes N"),
    ("--node", "--nodes N, or --node-names NAMES"),
    ("--concurrency", "--clients N"),
    (
        "--time-limit",
        "--for-time 20s with --rate, or --for 20s for the whole check",
    ),
    ("--nemesis", "--faults partition"),
    (
        "--nemesis-interval",
        "--fault-interval 10s with --steady-for",
    ),
    ("--availability", "--limits availability=1"),
    ("--test-count", "--runs N"),
    ("--key-count", "--keys N"),
    (
        "--max-writes-per-key",
        "--writes-per-key N with --steady-for",
    ),
    (
        "--log-stderr",
        "--save-first, which saves the nodes' stderr",
    ),
    (
        "--log-net",
        "--save-first, which saves a trace of all messages",
    ),
];

/// A hint for a `check` line with one of Maelstrom's options.
pub(super) fn hint(words: &[String]) -> Option<String> {
    let mut after_check = words.iter().skip_while(|word| *word != "check");
    after_check.find_map(|word| {
        let option = word.split('=').next()?;
        let name = option.trim_end_matches("-send").trim_end_matches("-recv");
        let (_, counterpart) = COUNTERPARTS.iter().find(|(known, _)| *known == name)?;
        Some(format!(
            "{option} is Maelstrom's: `sibcheck test` takes it, and `check` has {counterpart}"
        ))
    })
}
