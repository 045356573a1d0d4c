//! The list of commands in `--help`, by groups.

use std::fmt::Write;

use clap::Command;

/// The commands under each heading. The others come last.
const GROUPS: [(&str, &[&str]); 3] = [
    (
        "Everyday commands",
        &["check", "fuzz", "verify", "init", "keep", "replay"],
    ),
    ("Compatibility", &["test", "conform", "dialects"]),
    ("Reference stores", &["stores", "demo", "node", "ring"]),
];

/// The template of the help of a command with these subcommands.
pub(super) fn template(all: &Command) -> String {
    let names = all.get_subcommands().map(Command::get_name);
    let others: Vec<_> = names
        .filter(|name| GROUPS.iter().all(|(_, names)| !names.contains(name)))
        .collect();
    let header = all.get_styles().get_header();
    let literal = all.get_styles().get_literal();
    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS.into_iter().chain([("Other commands", &others[..])]) {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "\n{header}{heading}:{header:#}");
        for command in names.iter().filter_map(|name| all.find_subcommand(name)) {
            let _ = writeln!(
                text,
                "  {literal}{:<12}{literal:#} {}",
                command.get_name(),
                command.get_about().unwrap_or_default()
            );
        }
    }
    format!("{text}\n{header}Options:{header:#}\n{{options}}{{after-help}}")
}
