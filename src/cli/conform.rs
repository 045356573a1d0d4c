//! `sibcheck conform`: checks what every store of a dialect has to do, and runs scripted cases.

use std::path::{Path, PathBuf};

use clap::Args;
use sibcheck_base::{files, outside};
use sibcheck_reports::ReportContent;
use sibcheck_simulator::{protocol::ConformanceCase, workloads::Dialect};

use super::{
    Exit, Failure, bin, command_line::CommandLine, format::GivenFormat, library::LibraryFlags,
    lists, option_flags::ConformFlags, selection::Selection, terminal::Terminal,
};
use crate::{
    conform::{self, parse},
    job::RESULTS_FOLDER,
    settings::NamedDialect,
};

/// Run a few fixed cases against a program, as a smoke test
#[derive(Debug, Args)]
#[command(after_help = "\
Without files, conform sends a few requests that every store of the dialect must handle, and checks \
the responses. If a built-in dialect has published sample messages, differences from them are only \
noted, unless you give --strict.

A case in a file lists input lines and the expected output; see corpora/conformance/. Lines are \
compared as JSON, in order for each destination. Every field must match. Further output is allowed.

Examples:
  sibcheck conform --bin 'python3 node.py'
  sibcheck conform --bin 'python3 node.py' --nodes 3
  sibcheck conform --bin 'python3 node.py' --dialect vc --strict
  sibcheck conform --bin ./node corpora/conformance/vc-write-read.txt")]
pub(super) struct Arguments {
    #[command(flatten)]
    selection: Selection,

    #[arg(long, value_name = "NAME|FILE", conflicts_with = "files", help = lists::DIALECTS)]
    dialect: Option<NamedDialect>,

    #[command(flatten)]
    declared: ConformFlags,

    #[command(flatten)]
    pub(super) format: GivenFormat,

    /// Files with cases
    #[arg(conflicts_with_all = ["nodes", "node-names"])]
    files: Vec<PathBuf>,
}

pub(super) fn conform(arguments: &Arguments, line: &CommandLine) -> Result<Exit, Failure> {
    let overrides = arguments.declared.options()?;
    // Cases from files need no dialect, so none is detected for them.
    let dialect = arguments
        .dialect
        .clone()
        .or_else(|| arguments.files.first().map(|_| Dialect::Vc.into()));
    let subjects = arguments.selection.subjects(
        &LibraryFlags::default(),
        &overrides,
        dialect.as_ref(),
        &[],
    )?;
    line.validate(&subjects)?;
    if subjects.programs.is_empty() {
        return Err(Selection::missing("conform"));
    }
    let cases = arguments.files.iter().map(|file| read(file, line));
    let cases = cases.collect::<Result<Vec<_>, _>>()?;
    let terminal = Terminal::listen(RESULTS_FOLDER)?;
    let report = conform::run(subjects.programs, &cases, &terminal)?;
    arguments
        .format
        .print(false, ReportContent::Conform(&report))?;
    Ok(report.exit())
}

fn read(file: &Path, line: &CommandLine) -> Result<(String, ConformanceCase), Failure> {
    let name = outside::path(file).to_string();

    let hint = bin::hint(&line.words, &name).map_or_else(String::new, |hint| format!("; {hint}"));
    let text = crate::text_file::read_text(file, files::FileKind::Case).map_err(|error| {
        let message = format!("failed to read {name}: {error}{hint}");
        Failure::reading(&error, message)
    })?;
    parse(&name, &text).map_err(|failure| Failure {
        message: failure.message + &hint,
        ..failure
    })
}
