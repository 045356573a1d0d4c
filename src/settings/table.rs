//! The options, and their rows.

use std::{num::NonZeroU32, path::PathBuf, time::Duration};

use sibcheck_base::time::Nanos;
use sibcheck_campaign::WantedFaults;
use sibcheck_driver::driver::NodeNames;
use sibcheck_simulator::{
    plans::{
        Conditions, DataKinds, LocalhostPorts, LogPattern, LogRule, NetworkKind, Pacing, Variables,
    },
    workloads::collections::MAX_TXN_LENGTH,
};

use super::{
    ClaimOrLevel, FaultChanges, Period, StartDate, TimeMode,
    row::{Field, Form, Row, Scope},
    values::{self, MAX_OPERATIONS, count, parsed, time},
};

/// The options that shape plans. Each has the meaning of the flag of its name; `None` leaves it to a probe or a default.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Options {
    pub(crate) nodes: Option<u32>,
    pub(crate) node_names: Option<NodeNames>,
    pub(crate) network: Option<NetworkKind>,
    pub(crate) localhost_ports: Option<LocalhostPorts>,
    pub(crate) date: Option<StartDate>,
    /// The flag `--env`.
    pub(crate) only_env: Option<Variables>,
    pub(crate) writable: Option<Vec<PathBuf>>,
    pub(crate) time: Option<TimeMode>,
    pub(crate) period: Option<Period>,
    pub(crate) recovery: Option<Period>,
    pub(crate) agrees_first: Option<bool>,
    pub(crate) ops: Option<u32>,
    pub(crate) clients: Option<u32>,
    pub(crate) keys: Option<u32>,
    pub(crate) groups: Option<u32>,
    pub(crate) leave_out: Option<DataKinds>,
    pub(crate) max_txn_length: Option<u8>,
    pub(crate) claim: Option<ClaimOrLevel>,
    pub(crate) replica_monotonic: Option<bool>,
    /// The faults that a profile declares. Unlike `faults`, they are injected only where they can occur.
    pub(crate) survives: Option<WantedFaults>,
    pub(crate) replace_disks: Option<bool>,
    pub(crate) recovers: Option<bool>,
    pub(crate) upgrade_from: Option<String>,
    pub(crate) max_down: Option<NonZeroU32>,
    pub(crate) converges_within: Option<Nanos>,
    pub(crate) strict: Option<bool>,
    pub(crate) log_never: Option<Vec<LogPattern>>,
    pub(crate) log_agree: Option<Vec<LogPattern>>,
    pub(crate) log_sometimes: Option<Vec<LogPattern>>,
    pub(crate) response_timeout_ms: Option<u32>,
    pub(crate) startup_timeout: Option<Duration>,
    // The rest describes a check rather than a program, so a profile does not have it.
    pub(crate) faults: Option<WantedFaults>,
    /// The faults that are injected besides those that would be chosen, and those of them that are not.
    pub(crate) changes: FaultChanges,
    pub(crate) conditions: Conditions,
    pub(crate) schedule: Pacing,
    pub(crate) bursts: bool,
    pub(crate) all_faults_at_once: bool,
}

const COMMON: &str = "";
const RUNS: &str = "Runs";
const WORKLOAD: &str = "Workload";
const NETWORK: &str = "Network and faults";
const REQUIREMENTS: &str = "Further requirements";
const START: &str = "The program's time and start";

/// The headings of `check --help`, each with the ids of those of its flags that have no row.
pub(crate) const HEADINGS: [(&str, &[&str]); 7] = [
    ("Profile", &["profile", "program_name", "no_profile"]),
    (RUNS, &["runs", "jobs", "shard", "shrink_for", "no_kept"]),
    (WORKLOAD, &["for_time"]),
    (NETWORK, &[]),
    (REQUIREMENTS, &["limits"]),
    (START, &["call_timeout"]),
    ("Output", &["output", "diagram", "results", "save_first"]),
];

/// The largest value of `max-down`.
const MAX_DOWN: NonZeroU32 = NonZeroU32::new(100).unwrap();

/// An optional field, with the parser and the printer of its items.
macro_rules! list {
    ($($path:ident).+, $parse:expr, $print:expr) => {
        Field {
            set: |options, items| $parse(items).map(|value| options.$($path).+ = Some(value)),
            get: |options| options.$($path).+.as_ref().map($print),
            inherit: |options, base| {
                if options.$($path).+.is_none() {
                    options.$($path).+.clone_from(&base.$($path).+);
                }
            },
        }
    };
}

/// An optional field, with the parser of its text, and its printer unless that is `Display`.
macro_rules! field {
    ($($path:ident).+, $parse:expr) => {
        field!($($path).+, $parse, ToString::to_string)
    };
    ($($path:ident).+, $parse:expr, $print:expr) => {
        list!($($path).+, |items| $parse(&values::joined(items)), |value| vec![$print(value)])
    };
}

/// The patterns of a rule for logs.
macro_rules! patterns {
    ($field:ident, $rule:expr) => {
        list!($field, |items| values::patterns($rule, items), |patterns| {
            patterns
                .iter()
                .map(|pattern| pattern.text().to_owned())
                .collect()
        })
    };
}

/// A field that always has a value, which is printed unless it is the default.
macro_rules! plain {
    ($($path:ident).+) => {
        Field {
            set: |options, items| parsed(&values::joined(items)).map(|value| options.$($path).+ = value),
            get: |options| {
                let value = options.$($path).+;
                (value != Options::default().$($path).+).then(|| vec![value.to_string()])
            },
            inherit: |_, _| {},
        }
    };
}

/// The faults: a list that replaces the default, or one of changes to the default. Its help lists the names of faults.
pub(crate) const FAULTS: Row = Row::new(
    "faults",
    Form::SignedList,
    "KINDS",
    Field {
        set: |options, names| {
            let changes = FaultChanges::parse(names)?;
            if changes == FaultChanges::default() {
                options.faults = Some(values::faults(names)?);
            }
            options.changes = changes;
            Ok(())
        },
        get: |options| match options.listed_faults() {
            Some(WantedFaults::All) => Some(vec!["all".to_owned()]),
            Some(WantedFaults::Named(faults)) => Some(vec![values::fault_names(faults).join(",")]),
            _ => Some(options.changes.names()).filter(|names| !names.is_empty()),
        },
        inherit: |options, base| {
            options.changes = options.changes.or(&base.changes);
            options.faults = options.faults.take().or_else(|| base.faults.clone());
            options.survives = options.survives.take().or_else(|| base.survives.clone());
        },
    },
)
.also(&[(
    Scope::Replay,
    "+NAME demands that a program survives a fault that was only guessed; -NAME takes the fault out of its plans",
)]);

/// All options, in the order in which commands and profiles are printed.
#[rustfmt::skip]
pub(crate) static ROWS: &[Row] = &[
    Row::new("all-faults-at-once", Form::Switch, "", plain!(all_faults_at_once))
        .scope(Scope::Search).of_programs()
        .help(NETWORK, "Inject all faults in every run of a program, instead of adding them level by level"),
    Row::new("ops", Form::Integer, "OPS", field!(ops, count(MAX_OPERATIONS)))
        .help(RUNS, "Client operations in each run [default: 100, or 200 for dynamo, or 600 with --network namespaces]. A \
            program's runs vary in size, unless you give --ops, --clients, --keys or --groups"),
    Row::new("nodes", Form::Integer, "NODES", field!(nodes, count(100)))
        .also(&[(Scope::Replay, "The number of nodes [default: as for check]"),
            (Scope::Conform, "The number of nodes; clients are spread over them [default: 1]")])
        .help(COMMON, "The number of nodes.\n\n\
            A program gets 3 by default, or 5 for broadcast and unique-ids. It gets 1 for echo, and for registers and \
            siblings if three nodes send messages only to clients, and no thread dies. Such a program gets 3 if \
            --faults names a network fault (`all` does not count), if --claim is weaker than linearizable, or with \
            --network namespaces. Siblings get 1 with --claim linearizable.\n\n\
            A built-in store gets 3, dynamo gets 5, and the txn stores get 1. With --claim linearizable, a store that \
            promises this only on a single node gets 1."),
    Row::new("clients", Form::Integer, "CLIENTS", field!(clients, count(1_000)))
        .help(WORKLOAD, "Concurrent clients [default: 5]"),
    Row::new("keys", Form::Integer, "KEYS", field!(keys, count(10_000)))
        .help(WORKLOAD, "The number of keys [default: 3, or 6 for dynamo]"),
    Row::new("groups", Form::Integer, "GROUPS", field!(groups, count(1_000)))
        .help(WORKLOAD, "Divide clients and keys into independent groups, so that one run acts as many small ones [default: 1]"),
    FAULTS,
    Row::new("leave-out", Form::List, "KINDS", field!(leave_out, parsed))
        .help(WORKLOAD, "Kinds of unusual keys and values not to send, separated by commas. `all` sends only plain keys and \
            values. `cas` omits compare-and-set [default: what a probe finds unsupported; all with --network \
            namespaces]"),
    Row::new("time", Form::Text, "TIME", field!(time, parsed))
        .also(&[(Scope::Replay, "How time passes for programs: virtual, real or lockstep [default: as in the plan, but real if \
            this machine has no virtual time]")])
        .of_programs()
        .help(COMMON, "How time passes for the program [default: auto]\n\n\
            virtual: its clocks and timers follow the simulation (Linux only).\n\n\
            lockstep: it handles one message at a time, and its clock is not controlled.\n\n\
            real: it runs in the machine's time.\n\n\
            auto: virtual if the program works in it. Otherwise lockstep, or real for servers and for a program that \
            never becomes idle."),
    Row::new("topology", Form::Text, "TOPOLOGY", plain!(conditions.topology))
        .scope(Scope::Search).of_programs()
        .help(NETWORK, "The neighbours in the topology message: grid, line, total, tree2, tree3 or tree4 [default: grid]"),
    Row::new("rate", Form::Integer, "RATE", field!(conditions.rate, count(1_000_000)))
        .scope(Scope::Search)
        .help(WORKLOAD, "Requests per second of all clients together [default: random for each run]"),
    Row::new("big-values", Form::Integer, "BYTES", field!(conditions.big_values, count(900_000)))
        .scope(Scope::Search).of_programs()
        .help(WORKLOAD, "Make every fourth value a string of this many bytes [default: values are short, a few have 5000]"),
    Row::new("latency", Form::Text, "TIME", field!(conditions.latency, values::period, time))
        .scope(Scope::Search)
        .help(NETWORK, "The latency between nodes, as in 100ms [default: random for each run]"),
    Row::new("period", Form::Text, "TIME", field!(period, parsed))
        .of_programs()
        .help(START, "The period of the program's timers, as in 200ms, or none; runs are made long enough for it [default: \
            measured by a probe]"),
    Row::new("recovery", Form::Text, "TIME", field!(recovery, parsed))
        .of_programs()
        .help(START, "How long the program takes to replace a leader, as in 300ms, or none; faults then hit the leader and last \
            longer [default: measured in virtual time; 2s for servers]"),
    Row::new("latency-dist", Form::Text, "NAME", plain!(conditions.distribution))
        .scope(Scope::Search)
        .help(NETWORK, "The distribution around --latency: constant, uniform (from 0 to twice as much) or exponential [default: \
            constant]"),
    Row::new("claim", Form::Text, "CLAIM", field!(claim, parsed))
        .also(&[(Scope::Replay, "The claim to check [default: as for check, but none is guessed]")])
        .help(COMMON, "Not every data type supports every claim. The default is the claim of the profile, the built-in store or \
            the dialect. Registers are checked as linearizable. Stores with siblings are checked as linearizable on \
            one node, and as eventual on several; check and fuzz may also try quorum. txn-list-append and \
            txn-rw-register are checked as strict-serializable, but an anomaly that read-uncommitted permits gives \
            exit code 3."),
    Row::new("max-txn-length", Form::Integer, "N", field!(max_txn_length, count(MAX_TXN_LENGTH)))
        .help(WORKLOAD, "The maximum number of reads and writes in a transaction [default: 4]"),
    Row::new("needs-quorum", Form::Boolean, "BOOL", field!(agrees_first, parsed))
        .of_programs()
        .help(START, "Declare that nodes wait for their peers before they respond. Latencies then stay well below --period \
            [default: detected in virtual time]"),
    Row::new("bursts", Form::Switch, "", plain!(bursts))
        .scope(Scope::Search).of_programs()
        .help(NETWORK, "Deliver the messages of every two milliseconds together, so that a program's handlers overlap. In virtual \
            time, also preempt its threads. This adds a last fault level, or applies to every run with \
            --all-faults-at-once"),
    Row::new("mix-contexts", Form::Switch, "", plain!(conditions.mixes_contexts))
        .scope(Scope::Search).of_programs()
        .help(WORKLOAD, "Send some writes with the context of another key, as a buggy client does. The program must reject such a \
            write, or let it supersede nothing"),
    Row::new("replica-monotonic", Form::Boolean, "BOOL", field!(replica_monotonic, parsed))
        .help(REQUIREMENTS, "Also require that reads at one node never go back to an older state. Use this only if each node serves \
            reads from its own copy. A store that reads from a quorum, such as dynamo, does not promise it"),
    Row::new("node-names", Form::Text, "NAMES", field!(node_names, parsed))
        .also(&[(Scope::Replay, "What the program's nodes are called [default: as in the plan]"),
            (Scope::Conform, "What the program's nodes are called: the first name, as in n0 or n1, a prefix, or a list \
            [default: n1, unless the program needs n0]")])
        .of_programs()
        .help(START, "The node ids: the first one (n0 or n1), a prefix, or a list [default: from n0 for Maelstrom's workloads \
            and from n1 for stores, unless the program needs the other]"),
    Row::new("strict", Form::Boolean, "BOOL", field!(strict, parsed))
        .also(&[(Scope::Conform, "Fail on protocol errors that are normally tolerated, and on differences from the published \
            samples, such as a node's own `msg_id`s")])
        .of_programs()
        .help(REQUIREMENTS, "Fail on protocol errors that are normally tolerated"),
    Row::new("localhost-ports", Form::List, "PORTS", list!(localhost_ports, values::ports, |ports| vec![ports.to_string()]))
        .scope(Scope::Replay).of_programs()
        .help(START, "For servers that find their peers on localhost: the port of each node, as in 5001,5002,5003. Further \
            ports go to the nodes in the same order"),
    Row::new("date", Form::Date, "DATE", field!(date, parsed))
        .scope(Scope::Replay).of_programs()
        .help(START, "The date at which runs in virtual time begin, in UTC, as in 2030-01-31 or 2030-01-31T12:00:00Z, or now \
            [default: 2023-11-14T22:13:20Z, or that of a saved plan]"),
    Row::new("env", Form::OpenList, "NAME[=VALUE]", list!(only_env, values::variables, |all| all.clone().into()))
        .key("only-env").scope(Scope::Keep).of_programs()
        .help(START, "Give nodes only these variables, besides PATH, HOME, TMPDIR and those that sibcheck sets. Separate them \
            by commas. A name without a value is inherited [default: all are inherited, or as in a saved plan]"),
    Row::new("writable", Form::Repeated, "PATH", list!(writable, values::paths, |paths| values::path_texts(paths)))
        .scope(Scope::Conform).of_programs()
        .help(START, "Let nodes change this file or folder, besides their own folders, temporary files and caches. All nodes \
            and runs share it. May be repeated"),
    Row::new("balanced", Form::Switch, "", plain!(schedule.balanced))
        .scope(Scope::Search).of_programs()
        .help(WORKLOAD, "Make half of the requests reads, so that costs can be compared; --rate, and --limits on messages or \
            latency, turn this on"),
    Row::new("steady-for", Form::Text, "TIME", field!(schedule.steady_for, values::span, time))
        .scope(Scope::Search).of_programs()
        .help(WORKLOAD, "Schedule runs as Maelstrom does, with --ops spread over this time: clients stay at their nodes, \
            partitions come and go, and final reads follow after 10s. In its dialects, messages have to follow its \
            protocol"),
    Row::new("fault-interval", Form::Text, "TIME", field!(schedule.fault_interval, values::span, time))
        .scope(Scope::Search)
        .help(NETWORK, "The mean length of a partition, and of the time between two partitions [default: 10s]"),
    Row::new("writes-per-key", Form::Integer, "N", field!(schedule.writes_per_key, count(u32::MAX)))
        .scope(Scope::Search)
        .help(WORKLOAD, "After how many writes a key is replaced by a new one [default: 16]"),
    Row::new("upgrade-from", Form::Command, "COMMAND", field!(upgrade_from, parsed))
        .scope(Scope::Keep).of_programs()
        .help(NETWORK, "The command line of an older version of the program. In some runs the nodes begin as that, and are \
            upgraded one after the other"),
    Row::new("max-down", Form::Integer, "N", field!(max_down, count(MAX_DOWN)))
        .scope(Scope::Replay).of_programs()
        .help(NETWORK, "Declare that the cluster survives only this many nodes down at once. A node is down until it has \
            responded to init [default: all, or as in a saved plan]"),
    Row::new("network", Form::Text, "KIND", field!(network, parsed))
        .scope(Scope::Replay).of_programs()
        .help(COMMON, "How nodes reach each other. simulated: through stdout and stdin. namespaces: also over their own sockets, \
            each node in a network namespace, in real time unless --time is virtual (Linux, no root) [default: \
            simulated, or that of a saved plan]"),
    Row::new("replace-disks", Form::Boolean, "BOOL", field!(replace_disks, parsed))
        .of_programs()
        .help(NETWORK, "Declare that a node may restart with an empty or old disk once its writes are on other nodes"),
    Row::new("recovers", Form::Boolean, "BOOL", field!(recovers, parsed))
        .help(REQUIREMENTS, "Declare that the store serves while no fault is in place, or with =false do not test that [default: \
            tested; for a program a failure is conditional]"),
    Row::new("converges-within", Form::Text, "TIME", field!(converges_within, values::wait, time))
        .scope(Scope::Replay).of_programs()
        .help(REQUIREMENTS, "Declare how long the nodes may take to agree once all faults have ended, as in 30m. They get at \
            least the usual wait, which is 10s or more [default: 10m in virtual time, or less if waiting is costly]"),
    Row::new("log-never", Form::Repeated, "PATTERN", patterns!(log_never, LogRule::Never))
        .scope(Scope::Replay).of_programs()
        .help(REQUIREMENTS, "Report a violation if a line of a node's stderr matches this regular expression, as in 'panicked at'. May \
            be repeated"),
    Row::new("log-agree", Form::Repeated, "PATTERN", patterns!(log_agree, LogRule::Agree))
        .scope(Scope::Replay).of_programs()
        .help(REQUIREMENTS, "Report a violation if two lines of stderr in a run match with the same group `key`, but another group \
            `value`. Without a group `value`, they must come from one node, as in 'leader of term (?<key>\\d+)'. May \
            be repeated"),
    Row::new("log-sometimes", Form::Repeated, "PATTERN", patterns!(log_sometimes, LogRule::Sometimes))
        .of_programs()
        .help(REQUIREMENTS, "Require that some run has a line of stderr that matches this regular expression, or else the result is \
            UNKNOWN. May be repeated"),
    Row::new("response-timeout-ms", Form::Integer, "MS", field!(response_timeout_ms, count(600_000)))
        .of_programs()
        .help(START, "How long to wait for a silent program, in real milliseconds [default: 500]"),
    Row::new("startup-timeout", Form::Text, "TIME", field!(startup_timeout, values::duration, time))
        .scope(Scope::Keep).of_programs()
        .help(START, "How long a node may take to respond to init, as in 30s. Without namespaces, a virtual clock allows at \
            least 60s [default: 10s, or 60s in namespaces]"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_has_the_keys_of_all_options() {
        let keys = ROWS
            .iter()
            .filter(|row| row.scope >= Scope::Profile && row.key == row.name);
        let keys: Vec<_> = keys.map(|row| format!("`{}`", row.key)).collect();
        let line = format!(
            "| {} | The same as the flags with these names. |",
            keys.join(", ")
        );
        let manual = std::fs::read_to_string(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/docs/reference/profiles.md"
        ));
        assert!(
            manual.unwrap().contains(&line),
            "docs/reference/profiles.md should have:\n{line}"
        );
    }
}
