//! Arranges the options of `check` and `fuzz` under headings.

use clap::Command;

/// The options by heading. The common options have none.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Profile", &["profile", "program_name", "no_profile"]),
    (
        "Runs",
        &["runs", "ops", "jobs", "shard", "shrink_for", "no_kept"],
    ),
    (
        "Workload",
        &[
            "clients",
            "keys",
            "groups",
            "rate",
            "for_time",
            "balanced",
            "max_txn_length",
            "leave_out",
            "big_values",
            "mix_contexts",
            "steady_for",
            "writes_per_key",
        ],
    ),
    (
        "Network and faults",
        &[
            "latency",
            "latency_dist",
            "topology",
            "fault_interval",
            "max_down",
            "upgrade_from",
            "replace_disks",
            "bursts",
            "all_faults_at_once",
        ],
    ),
    (
        "Further requirements",
        &[
            "replica_monotonic",
            "recovers",
            "log_never",
            "log_agree",
            "log_sometimes",
            "limits",
            "strict",
        ],
    ),
    (
        "The program's time and start",
        &[
            "period",
            "recovery",
            "agrees_first",
            "response_timeout_ms",
            "localhost_ports",
            "startup_timeout",
            "date",
            "env",
            "node_names",
            "call_timeout",
        ],
    ),
    ("Output", &["output", "diagram", "results", "save_first"]),
];

/// Sorts the options of a command that has those of `check`.
pub(in crate::cli) fn arrange(mut command: Command) -> Command {
    for id in [
        "max_down",
        "upgrade_from",
        "network",
        "localhost_ports",
        "startup_timeout",
        "date",
        "env",
        "log_never",
        "log_agree",
    ] {
        command = command.mut_arg(id, |arg| arg.group("program"));
    }
    for (heading, ids) in GROUPS {
        for (order, id) in ids.iter().enumerate() {
            command = command.mut_arg(id, |arg| arg.help_heading(heading).display_order(order));
        }
    }
    command
}
