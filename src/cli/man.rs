//! `sibcheck man`: writes the manual pages.

use std::{fs, path::PathBuf};

use clap::Args;
use sibcheck_base::outside;

use super::{Exit, Failure};

/// Write the manual pages, one for each command
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  sibcheck man ~/.local/share/man/man1 && man sibcheck-check")]
pub(super) struct Arguments {
    /// The output folder, created if it is missing
    #[arg(value_name = "DIR")]
    folder: PathBuf,
}

pub(super) fn man(arguments: &Arguments) -> Result<Exit, Failure> {
    let folder = &arguments.folder;
    fs::create_dir_all(folder)
        .and_then(|()| clap_mangen::generate_to(super::command(), folder))
        .map_err(|error| {
            let folder = outside::path(folder);
            Failure::machine(format!("failed to write the pages into {folder}: {error}"))
        })?;
    Ok(Exit::Holds)
}
