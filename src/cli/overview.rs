//! The list of commands in `-h` and `--help`, by groups.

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

/// The layout of the program's own help, which has the list of commands in place of `before-help`.
const TEMPLATE: &str =
    "{about-with-newline}\n{usage-heading} {usage}\n\n{before-help}Options:\n{options}{after-help}";

/// Puts the list of its commands into the program's help.
pub(super) fn add(program: Command) -> Command {
    let short = commands(&program, false);
    let full = commands(&program, true);
    program
        .help_template(TEMPLATE)
        .before_help(short)
        .before_long_help(full)
}

/// Lists the commands. Unless the list is `full`, only those of the first group are described.
fn commands(all: &Command, full: bool) -> String {
    let names = all.get_subcommands().map(Command::get_name);
    let others: Vec<_> = names
        .filter(|name| GROUPS.iter().all(|(_, names)| !names.contains(name)))
        .collect();
    let header = all.get_styles().get_header();
    let literal = all.get_styles().get_literal();
    let mut lines = Vec::new();
    for (heading, names) in GROUPS.into_iter().chain([("Other commands", &others[..])]) {
        if !full && !lines.is_empty() {
            lines.push(format!("{heading}: {}", names.join(", ")));
            continue;
        }
        lines.push(format!("{header}{heading}:{header:#}"));
        for command in names.iter().filter_map(|name| all.find_subcommand(name)) {
            lines.push(format!(
                "  {literal}{:<12}{literal:#} {}",
                command.get_name(),
                command.get_about().unwrap_or_default()
            ));
        }
        lines.push(String::new());
    }
    lines.join("\n").trim_end().to_owned()
}
