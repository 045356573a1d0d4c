//! `sibcheck completions`: writes the script by which a shell completes command lines.

use std::io::{self, Write as _};

use clap::Args;

use super::{Exit, Failure};

/// Write a script that completes command lines in a shell
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  source <(sibcheck completions bash)
  sibcheck completions zsh > ~/.zfunc/_sibcheck
  sibcheck completions fish > ~/.config/fish/completions/sibcheck.fish")]
pub(super) struct Arguments {
    /// The shell
    shell: clap_complete::Shell,
}

pub(super) fn completions(arguments: &Arguments) -> Result<Exit, Failure> {
    let mut script = Vec::new();
    let mut command = super::command();
    clap_complete::generate(arguments.shell, &mut command, "sibcheck", &mut script);
    match io::stdout().write_all(&script) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(Failure::machine(format!(
            "failed to write the script to standard output: {error}"
        ))),
        _ => Ok(Exit::Holds),
    }
}
