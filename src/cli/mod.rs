//! The command line: one file for each subcommand.

mod bin;
mod check;
mod command_line;
mod completions;
mod conform;
mod demo;
mod dialects;

mod format;
mod fuzz;
mod generate;
mod init;
mod inputs;
mod invocation;
mod keep;

mod library;
mod lists;
mod maelstrom;
mod man;
mod merge;
mod node;
mod option_flags;
mod output;
mod overview;

mod progress;
mod prompt;
mod reaper;
mod replay;

mod ring;
mod run_folder;
mod runs;

mod selection;

mod shard;
mod shim_files;
mod short_help;

mod signals;
mod status;
mod stores;
mod terminal;
#[cfg(test)]
mod tests;
mod unready;
mod verify;

use std::ffi::OsString;

use clap::{
    CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum,
    error::{ContextKind, ContextValue, ErrorKind},
};
use sibcheck_base::outside::Outside;
use sibcheck_process::{
    GUARD_COMMAND, GUARDIAN_COMMAND, NAMESPACE_COMMAND, exec_guarded, run_guardian,
    run_namespace_helper,
};

use crate::{job::flag, results};
use command_line::CommandLine;
use format::{GivenFormat, report_failure};

pub use sibcheck_results::exit::{Exit, Failure};

/// Checks whether a replicated store, a clock or a CRDT keeps its promises.
#[derive(Debug, Parser)]
#[command(version, propagate_version = true, max_term_width = 100)]
#[command(mut_subcommand("check", check::help::arrange))]
#[command(mut_subcommand("fuzz", |command| fuzz::adapt(check::help::arrange(command))))]
#[command(mut_subcommands(short_help::shorten))]
#[command(mut_subcommands(library::restrict))]
#[command(after_help = "Example: sibcheck check --bin ./my-node --nodes 3")]
#[command(after_long_help = "\
Examples:
  sibcheck check                               check the reference stores
  sibcheck check --store faulty:stale-leader   watch a planted bug being caught
  sibcheck check --bin ./my-node --nodes 3     check your own program
  sibcheck fuzz --bin ./my-node --nodes 3      search it until Ctrl-C
  sibcheck test -w broadcast --bin ./my-node   check it with Maelstrom's options
  sibcheck init --bin ./my-node --nodes 3      declare it in sibcheck.toml
  sibcheck check --library adapter.py          check a clock, store or CRDT class
  sibcheck verify history.edn                  check a recorded history
  sibcheck replay corpora/                     rerun saved cases

Exit codes: 0 valid, 1 violation, 2 usage error or bad file, 3 inconclusive,
4 a node failed, 5 sibcheck or the machine failed, 129 SIGHUP, 130 Ctrl-C, 143 SIGTERM.
If several apply, the order of precedence is 1, a signal, 4, 5, 2, 3, 0.")]
struct Arguments {
    #[command(subcommand)]
    command: Command,

    #[arg(help = "When to use colours; NO_COLOR is respected")]
    #[arg(
        long,
        global = true,
        value_name = "WHEN",
        default_value = "auto",
        hide_short_help = true
    )]
    color: Color,
}

#[derive(Debug, Subcommand)]
enum Command {
    Check(Box<check::flags::Arguments>),
    Fuzz(Box<fuzz::Arguments>),
    Init(Box<init::Arguments>),
    Test(Box<maelstrom::Arguments>),
    Conform(conform::Arguments),
    Dialects(dialects::Arguments),
    Stores(stores::Arguments),
    Node(node::Arguments),
    Verify(verify::Arguments),
    Generate(generate::Arguments),
    Replay(Box<replay::Arguments>),
    Keep(keep::Arguments),
    Merge(merge::Arguments),
    Ring(ring::Arguments),
    Demo(demo::Arguments),
    Completions(completions::Arguments),
    Man(man::Arguments),
}

impl Command {
    /// The format of the command's report, or `None` if it writes no report.
    fn format(&self) -> Option<GivenFormat> {
        match self {
            Self::Check(arguments) => Some(arguments.format.clone()),
            Self::Fuzz(arguments) => Some(arguments.check.format.clone()),
            Self::Test(arguments) => Some(arguments.format.clone()),
            Self::Conform(arguments) => Some(arguments.format.clone()),
            Self::Verify(arguments) => Some(arguments.format.clone()),
            Self::Replay(arguments) => Some(arguments.format.clone()),
            Self::Dialects(_)
            | Self::Init(_)
            | Self::Keep(_)
            | Self::Stores(_)
            | Self::Node(_)
            | Self::Generate(_)
            | Self::Merge(_)
            | Self::Ring(_)
            | Self::Demo(_)
            | Self::Completions(_)
            | Self::Man(_) => None,
        }
    }
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Color {
    /// On a terminal
    Auto,
    Always,
    Never,
}

/// Checks whether another sibcheck process started this one as a node that dies with its parent, as the
/// guardian of a process that runs nodes, or as a helper for namespaces. If so, this process takes that role and never returns.
fn become_a_node(words: &[OsString]) {
    let mut words = words.iter().skip(1).cloned();
    match words.next() {
        Some(word) if word == GUARD_COMMAND => {}
        Some(word) if word == GUARDIAN_COMMAND => {
            let token = words.next().unwrap_or_default();
            run_guardian(&token.to_string_lossy());
            std::process::exit(0);
        }
        Some(word) if word == NAMESPACE_COMMAND => {
            std::process::exit(run_namespace_helper(&words.collect::<Vec<_>>()));
        }
        _ => return,
    }
    let parent = words.next().and_then(|word| word.to_str()?.parse().ok());
    let error = exec_guarded(parent.unwrap_or(0), &words.collect::<Vec<_>>());
    output::note(&format!("sibcheck: failed to start the node: {error}"));
    // The exit code with which a shell says that a program was found but could not be executed.
    std::process::exit(126);
}

/// The definition of the whole command line.
fn command() -> clap::Command {
    overview::add(Arguments::command())
}

/// Parses a command line.
fn parse(words: &[OsString]) -> Result<(Arguments, CommandLine), clap::Error> {
    let mut command = command();
    let matches = command.try_get_matches_from_mut(words)?;
    let arguments =
        Arguments::from_arg_matches(&matches).map_err(|error| error.format(&mut command))?;
    Ok((arguments, CommandLine::new(words, &command, &matches)))
}

/// Reports why a command line was not parsed, and returns the exit code. Control characters are escaped first, because error
/// messages quote the command line.
fn report_unparsed(error: &clap::Error, words: &[OsString]) -> Exit {
    let words: Vec<String> = words
        .iter()
        .map(|word| Outside(word.to_string_lossy()).to_string())
        .collect();
    if let Err(harmless) = command().try_get_matches_from(&words) {
        return refuse(harmless, &words);
    }
    // The escaped command line is valid, so only a control character was wrong.
    let message = Outside(error.render()).to_string();
    report_failure(&words, &Failure::usage(message.as_str()));
    output::print_error(&message);
    Exit::Usage
}

/// Parses the command line of this process, runs the command, and returns how to exit.
pub fn main() -> Exit {
    let words: Vec<OsString> = std::env::args_os().collect();
    become_a_node(&words);
    reaper::run_as_init(&words);
    signals::exit_on_out_of_memory();
    invocation::ARGV0.get_or_init(|| words.first().cloned().unwrap_or_default());
    if let Err(failure) = inputs::protect(&words) {
        output::print_error(&failure.message);
        return failure.exit;
    }
    let (arguments, line) = match parse(&words) {
        Ok(parsed) => parsed,
        Err(error) => return report_unparsed(&error, &words),
    };
    match arguments.color {
        Color::Auto => {}
        Color::Always => anstream::ColorChoice::Always.write_global(),
        Color::Never => anstream::ColorChoice::Never.write_global(),
    }
    let format = arguments.command.format();
    let saves = !matches!(arguments.command, Command::Verify(_)) && format.is_some()
        || matches!(arguments.command, Command::Merge(_));
    let done = match arguments.command {
        Command::Check(arguments) => check::check(&arguments, &line),
        Command::Fuzz(arguments) => fuzz::fuzz(&arguments, &line),
        Command::Init(arguments) => init::init(&arguments),
        Command::Keep(arguments) => keep::keep(&arguments),
        Command::Test(arguments) => maelstrom::test(&arguments),
        Command::Conform(arguments) => conform::conform(&arguments, &line),
        Command::Dialects(arguments) => dialects::dialects(&arguments),
        Command::Stores(arguments) => stores::stores(&arguments),
        Command::Node(arguments) => node::node(&arguments),
        Command::Verify(arguments) => verify::verify(&arguments),
        Command::Generate(arguments) => generate::generate(&arguments),
        Command::Replay(arguments) => replay::replay(&arguments, &line),
        Command::Merge(arguments) => merge::merge(&arguments),
        Command::Ring(arguments) => ring::ring(&arguments),
        Command::Demo(arguments) => demo::demo(&arguments),
        Command::Completions(arguments) => completions::completions(&arguments),
        Command::Man(arguments) => man::man(&arguments),
    };
    if saves {
        results::ignore_in_git();
    }
    done.unwrap_or_else(|failure| {
        if let Some(format) = format {
            format.print_failure(&failure);
        }
        output::print_error(&failure.message);
        failure.exit
    })
}

/// Prints the help text that was requested, or reports what is wrong with the command line.
fn refuse(mut error: clap::Error, words: &[String]) -> Exit {
    // For a conflict with a group, clap lists a flag that was given and then all others.
    if let Some(ContextValue::Strings(flags)) = error.get(ContextKind::PriorArg)
        && let Some(given) = flags.first().cloned()
    {
        error.insert(ContextKind::PriorArg, ContextValue::String(given));
    }
    if !error.use_stderr() {
        let _ = output::print(&error.render().ansi().to_string());
        return Exit::Holds;
    }
    let unexpected = match error.get(ContextKind::InvalidArg) {
        Some(ContextValue::String(word)) if error.kind() == ErrorKind::UnknownArgument => word,
        _ => "",
    };
    let hint = maelstrom::hint(words).or_else(|| bin::hint(words, unexpected));
    if hint.is_some() {
        // Clap suggests the option with the most similar name, which would contradict the hint.
        error.remove(ContextKind::SuggestedArg);
    }
    let hint = hint.map_or_else(String::new, |hint| format!("\nhint: {hint}"));
    report_failure(words, &Failure::usage(error.render().to_string() + &hint));
    output::note((error.render().ansi().to_string() + &hint).trim_end());
    Exit::Usage
}
