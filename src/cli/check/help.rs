//! Arranges the options of `check` and `fuzz` under headings, and says which need or exclude each other.

use clap::Command;

use crate::settings::{HEADINGS, ROWS};

/// Sorts the options of a command that has those of `check`.
pub(in crate::cli) fn arrange(mut command: Command) -> Command {
    for row in ROWS.iter().filter(|row| row.is_of_programs) {
        command = command.mut_arg(row.name, |arg| arg.group("program"));
    }
    for (heading, others) in HEADINGS {
        let rows = ROWS.iter().filter(|row| row.heading == heading);
        let ids = rows.map(|row| row.name).chain(others.iter().copied());
        for (order, id) in ids.enumerate() {
            command = command.mut_arg(id, |arg| arg.help_heading(heading).display_order(order));
        }
    }
    command
        .mut_arg("latency-dist", |arg| arg.requires("latency"))
        .mut_arg("fault-interval", |arg| arg.requires("steady-for"))
        .mut_arg("writes-per-key", |arg| arg.requires("steady-for"))
        .mut_arg("steady-for", |arg| {
            arg.conflicts_with_all(["rate", "groups", "bursts"])
        })
}
