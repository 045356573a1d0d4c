//! The flags that are also keys of a profile.

use std::{num::NonZeroU32, time::Duration};

use clap::{Args, ValueHint};
use sibcheck_driver::driver::NodeNames;
use sibcheck_simulator::{
    plans::{DataKinds, LocalhostPorts, LogPattern, LogRule, NetworkKind, Variables},
    workloads::collections::MAX_TXN_LENGTH,
};

use super::{Failure, lists};
use crate::{
    profile::values::{self, MAX_OPERATIONS},
    settings::{ClaimOrLevel, FaultChanges, NamedDialect, Options, Period, StartDate, TimeMode},
};

/// What a store or program is and promises.
#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct ProfileFlags {
    #[arg(long, group = "program", value_name = "NAME|FILE", help = lists::dialects())]
    pub(super) dialect: Option<NamedDialect>,

    /// The number of nodes.
    ///
    /// A program gets 3 by default, or 5 for broadcast and unique-ids. It gets 1 for echo, and for registers and siblings if
    /// three nodes send messages only to clients, and no thread dies. Such a program gets 3 if --faults names a network fault (`all` does
    /// not count), if --claim is weaker than linearizable, or with --network namespaces. Siblings get 1 with --claim
    /// linearizable.
    ///
    /// A built-in store gets 3, dynamo gets 5, and the txn stores get 1. With --claim linearizable, a store that promises this
    /// only on a single node gets 1.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100))]
    nodes: Option<u32>,

    #[arg(long, value_hint = ValueHint::Other, help = lists::claims(
        "Not every data type supports every claim. The default is the claim of the profile, the built-in store or the dialect. \
         Registers are checked as linearizable. Stores with siblings are checked as linearizable on one node, and as eventual \
         on several; check and fuzz may also try quorum. txn-list-append and txn-rw-register are checked as \
         strict-serializable, but an anomaly that read-uncommitted permits gives exit code 3."
    ))]
    claim: Option<ClaimOrLevel>,

    #[arg(long, value_name = "KINDS", value_delimiter = ',', allow_hyphen_values = true, help = lists::faults())]
    faults: Vec<String>,

    /// Declare that a node may restart with an empty or old disk once its writes are on other nodes
    #[arg(long, group = "program", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", hide_possible_values = true)]
    replace_disks: Option<bool>,

    /// Declare that the store serves while no fault is in place, or with =false do not test that [default: tested; for a
    /// program a failure is conditional]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", hide_possible_values = true)]
    recovers: Option<bool>,

    /// Also require that reads at one node never go back to an older state. Use this only if each node serves reads from its
    /// own copy. A store that reads from a quorum, such as dynamo, does not promise it
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", hide_possible_values = true)]
    replica_monotonic: Option<bool>,

    /// Require that some run has a line of stderr that matches this regular expression, or else the result is UNKNOWN. May be
    /// repeated
    #[arg(long, group = "program", value_name = "PATTERN", value_parser = |text: &str| LogPattern::new(LogRule::Sometimes, text))]
    log_sometimes: Option<Vec<LogPattern>>,

    /// Fail on protocol errors that are normally tolerated
    #[arg(long, group = "program", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", hide_possible_values = true)]
    strict: Option<bool>,

    /// How time passes for the program [default: auto]
    ///
    /// virtual: its clocks and timers follow the simulation (Linux only).
    ///
    /// lockstep: it handles one message at a time, and its clock is not controlled.
    ///
    /// real: it runs in the machine's time.
    ///
    /// auto: virtual if the program works in it. Otherwise lockstep, or real for servers and for a program that never becomes idle.
    #[arg(long, group = "program")]
    time: Option<TimeMode>,

    /// The period of the program's timers, as in 200ms, or none; runs are made long enough for it [default: measured by
    /// a probe]
    #[arg(long, group = "program", value_name = "TIME")]
    period: Option<Period>,

    /// How long the program takes to replace a leader, as in 300ms, or none; faults then hit the leader and last longer
    /// [default: measured in virtual time; 2s for servers]
    #[arg(long, group = "program", value_name = "TIME")]
    recovery: Option<Period>,

    /// Declare that nodes wait for their peers before they respond. Latencies then stay well below --period [default:
    /// detected in virtual time]
    #[arg(long = "needs-quorum", group = "program", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", hide_possible_values = true)]
    agrees_first: Option<bool>,

    /// How long to wait for a silent program, in real milliseconds [default: 500]
    #[arg(long, value_name = "MS", group = "program", value_parser = clap::value_parser!(u32).range(1..=600_000))]
    response_timeout_ms: Option<u32>,

    #[command(flatten)]
    network: NetworkFlags,

    /// The node ids: the first one (n0 or n1), a prefix, or a list [default: from n0 for Maelstrom's workloads and
    /// from n1 for stores, unless the program needs the other]
    #[arg(long, value_name = "NAMES", group = "program")]
    node_names: Option<NodeNames>,

    /// Client operations in each run [default: 100, or 200 for dynamo, or 600 with --network namespaces]. A program's runs
    /// vary in size, unless you give --ops, --clients, --keys or --groups
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=i64::from(MAX_OPERATIONS)))]
    ops: Option<u32>,

    /// Concurrent clients [default: 5]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    clients: Option<u32>,

    /// The number of keys [default: 3, or 6 for dynamo]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    keys: Option<u32>,

    /// Divide clients and keys into independent groups, so that one run acts as many small ones [default: 1]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    groups: Option<u32>,

    /// Kinds of unusual keys and values not to send, separated by commas. `all` sends only plain keys and values. `cas` omits
    /// compare-and-set [default: what a probe finds unsupported; all with --network namespaces]
    #[arg(long, value_name = "KINDS")]
    leave_out: Option<DataKinds>,

    /// The maximum number of reads and writes in a transaction [default: 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=i64::from(MAX_TXN_LENGTH)))]
    max_txn_length: Option<u8>,
}

/// How the nodes of a program are connected, started and watched.
#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct NetworkFlags {
    /// How nodes reach each other. simulated: through stdout and stdin. namespaces: also over their own sockets, each
    /// node in a network namespace, in real time unless --time is virtual (Linux, no root)
    /// [default: simulated, or that of a saved plan]
    #[arg(long, value_name = "KIND")]
    pub(super) network: Option<NetworkKind>,

    /// For servers that find their peers on localhost: the port of each node, as in 5001,5002,5003. Further ports go to the
    /// nodes in the same order
    #[arg(long, value_name = "PORTS")]
    pub(super) localhost_ports: Option<LocalhostPorts>,

    /// The command line of an older version of the program. In some runs the nodes begin as that, and are upgraded one after
    /// the other
    #[arg(long, value_name = "COMMAND")]
    upgrade_from: Option<String>,

    /// Declare that the cluster survives only this many nodes down at once. A node is down until it has responded to init
    /// [default: all, or as in a saved plan]
    #[arg(long, value_name = "N", hide_short_help = true, value_parser = clap::value_parser!(u32).range(1..=100))]
    max_down: Option<u32>,

    /// How long a node may take to respond to init, as in 30s. Without namespaces, a virtual clock allows at least 60s
    /// [default: 10s, or 60s in namespaces]
    #[arg(long, value_name = "TIME", value_parser = values::duration)]
    pub(super) startup_timeout: Option<Duration>,

    /// The date at which runs in virtual time begin, in UTC, as in 2030-01-31 or 2030-01-31T12:00:00Z, or now [default:
    /// 2023-11-14T22:13:20Z, or that of a saved plan]
    #[arg(long, value_name = "DATE", hide_short_help = true)]
    date: Option<StartDate>,

    /// Give nodes only these variables, besides PATH, HOME, TMPDIR and those that sibcheck sets. Separate them by commas. A name
    /// without a value is inherited [default: all are inherited, or as in a saved plan]
    #[arg(
        long,
        value_name = "NAME[=VALUE]",
        value_delimiter = ',',
        hide_short_help = true
    )]
    env: Option<Vec<String>>,

    /// Report a violation if a line of a node's stderr matches this regular expression, as in 'panicked at'. May be repeated
    #[arg(long, value_name = "PATTERN", value_parser = |text: &str| LogPattern::new(LogRule::Never, text))]
    log_never: Option<Vec<LogPattern>>,

    /// Report a violation if two lines of stderr in a run match with the same group `key`, but another group `value`. Without a
    /// group `value`, they must come from one node, as in 'leader of term (?<key>\d+)'. May be repeated
    #[arg(long, value_name = "PATTERN", value_parser = |text: &str| LogPattern::new(LogRule::Agree, text))]
    log_agree: Option<Vec<LogPattern>>,
}

impl NetworkFlags {
    pub(super) fn options(&self) -> Result<Options, Failure> {
        let variables = self.env.clone().map(|mut items| {
            items.retain(|item| !item.is_empty());
            Variables::try_from(items)
        });
        Ok(Options {
            network: self.network,
            localhost_ports: self.localhost_ports.clone(),
            startup_timeout: self.startup_timeout,
            date: self.date,
            upgrade_from: self.upgrade_from.clone(),
            max_down: self.max_down.and_then(NonZeroU32::new),
            log_never: self.log_never.clone(),
            log_agree: self.log_agree.clone(),
            only_env: variables
                .transpose()
                .map_err(|error| Failure::usage(format!("--env: {error}")))?,
            ..Options::default()
        })
    }
}

impl ProfileFlags {
    pub(super) fn options(&self) -> Result<Options, Failure> {
        let changes = FaultChanges::parse(&self.faults).map_err(Failure::usage)?;
        let mut faults = None;
        if changes == FaultChanges::default() && !self.faults.is_empty() {
            faults = Some(values::faults(&self.faults).map_err(Failure::usage)?);
        }
        Ok(Options {
            nodes: self.nodes,
            claim: self.claim,
            replace_disks: self.replace_disks,
            recovers: self.recovers,
            replica_monotonic: self.replica_monotonic,
            strict: self.strict,
            log_sometimes: self.log_sometimes.clone(),
            time: self.time,
            period: self.period,
            recovery: self.recovery,
            agrees_first: self.agrees_first,
            response_timeout_ms: self.response_timeout_ms,
            ops: self.ops,
            clients: self.clients,
            keys: self.keys,
            groups: self.groups,
            leave_out: self.leave_out,
            max_txn_length: self.max_txn_length,
            node_names: self.node_names.clone(),
            faults,
            added_faults: changes.added,
            declined_faults: changes.declined,
            ..self.network.options()?
        })
    }
}
