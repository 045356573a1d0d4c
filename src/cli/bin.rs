//! The program given with `--bin`: splits its command line, looks it up, and detects its dialect.

use std::path::Path;

use sibcheck_base::interrupt::Interrupt;
use sibcheck_programs::driver::{FailureKind, NodeFailure, Prober, Program, Undetected};
use sibcheck_simulator::workloads::Dialect;

use super::{Exit, Failure};

/// The words of a command line, as a shell splits them.
pub(super) fn words(command_line: &str) -> Result<Vec<String>, Failure> {
    let words = shell_words::split(command_line)
        .map_err(|error| Failure::usage(format!("--bin {command_line:?}: {error}")))?;
    let Some(first) = words.first() else {
        return Err(Failure::usage(
            "--bin is empty: give the program and its arguments",
        ));
    };
    if let Some((name, _)) = first.split_once('=')
        && !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        && !Path::new(first).exists()
    {
        let command = shell_words::quote(&format!("env {command_line}")).into_owned();
        return Err(Failure::usage(format!(
            "--bin: {name}=… sets a variable only in a shell, and there is none: write --bin {command}"
        )));
    }
    // A node runs in its own folder, so paths of existing files are made absolute. A first word without a
    // slash is left alone, since it is searched in `PATH`.
    let absolute = |(index, word): (usize, String)| {
        let path = Path::new(&word);
        let names_a_file = path.exists() && (index > 0 || path.components().count() > 1);
        match std::path::absolute(path) {
            Ok(absolute) if names_a_file => absolute.to_string_lossy().into_owned(),
            _ => word,
        }
    };
    Ok(words.into_iter().enumerate().map(absolute).collect())
}

/// Checks that the program exists and can be started. If not, that is a usage error and not a failed node.
pub(super) fn look_up(program: &Program) -> Result<(), Failure> {
    let found = program.look_up();
    found.map_err(|failure| Failure::usage(failure.to_string()))
}

/// Detects the dialects that a program speaks; see [`Prober::dialects`].
pub(super) fn found_out(
    trials: &mut Prober,
    all: bool,
    may_rename: bool,
    interrupt: &Interrupt,
) -> Result<Vec<Dialect>, Failure> {
    trials
        .dialects(all, may_rename)
        .map_err(|undetected| match (undetected, interrupt.signal()) {
            (Undetected::Failed(failure), Some(signal))
                if failure.kind() == FailureKind::Interrupted =>
            {
                Failure {
                    exit: Exit::Interrupted(signal),
                    message: "interrupted before the first run".to_owned(),
                }
            }
            (Undetected::Failed(failure), _) => failed(&failure),
            (Undetected::NotJudged(what), _) => Failure::usage(what.to_string()),
        })
}

fn failed(failure: &NodeFailure) -> Failure {
    Failure {
        exit: match failure.kind() {
            FailureKind::BusyMachine => Exit::Inconclusive,
            _ => Exit::Node,
        },
        message: failure.to_string(),
    }
}

/// A hint for a word that was probably meant as the value of `--bin` or as a part of it, as in `check ./node`
/// and `--bin python3 node.py`.
pub(super) fn hint(arguments: &[String], word: &str) -> Option<String> {
    let has_bin = |argument: &String| argument == "--bin" || argument.starts_with("--bin=");
    let Some(at) = arguments.iter().position(has_bin) else {
        let at = arguments.iter().position(|argument| argument == word)?;
        let checks = arguments
            .iter()
            .take(at)
            .any(|word| word == "check" || word == "conform");
        let command: Vec<&str> = arguments[at..]
            .iter()
            .map(String::as_str)
            .take_while(|argument| !argument.starts_with("--"))
            .collect();
        let command = command.join(" ");
        let command = shell_words::quote(&command);
        return (checks && !word.starts_with('-'))
            .then(|| format!("a program is given with --bin {command}"));
    };
    let (program, rest) = match arguments[at].strip_prefix("--bin=") {
        Some(program) => (program, &arguments[at + 1..]),
        None => (arguments.get(at + 1)?.as_str(), arguments.get(at + 2..)?),
    };
    let behind: Vec<&str> = rest
        .iter()
        .map(String::as_str)
        .take_while(|argument| !argument.starts_with("--"))
        .collect();
    behind.contains(&word).then(|| {
        let command = [vec![program], behind].concat().join(" ");
        let command = shell_words::quote(&command);
        format!("a command of several words is given in quotes: --bin {command}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_behind_the_program_are_taken_for_its_arguments() {
        let hint = |line: &str, word: &str| {
            let arguments = shell_words::split(line).unwrap();
            hint(&arguments, word)
        };
        let told = hint("sibcheck check --bin python3 x.py --seed 1", "x.py").unwrap();
        assert!(told.ends_with("--bin 'python3 x.py'"), "{told}");
        let told = hint("sibcheck conform --bin=node x.js y", "y").unwrap();
        assert!(told.ends_with("--bin 'node x.js y'"), "{told}");
        assert_eq!(hint("sibcheck check --bin x --seed 1 y", "y"), None);
        assert_eq!(hint("sibcheck check x --bin", "x"), None);
        let told = hint("sibcheck check ./node -v --seed 1", "./node").unwrap();
        assert!(told.ends_with("--bin './node -v'"), "{told}");
        assert_eq!(hint("sibcheck verify x y", "y"), None);
    }
}
