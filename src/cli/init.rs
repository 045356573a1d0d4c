//! `sibcheck init`: probes a program once, and writes its profile.

use std::path::{Path, PathBuf};

use clap::Args;
use sibcheck_base::{
    outside::{self, Outside},
    secrets,
    temporary::Temporary,
};
use sibcheck_simulator::plans::Variables;

use sibcheck_engine::SearchPolicy;
use sibcheck_libraries::Model;

use super::{Exit, Failure, lists, option_flags::ProfileFlags, output, terminal::Terminal};
use crate::{
    job::{RESULTS_FOLDER, flag},
    observer::Observer,
    profile::{FILE_NAME, Template},
    settings::{NamedDialect, Options, Profile, values::is_dialect_file},
    subjects::{library::library_flag, program},
};

/// The heading of the options.
const DECLARATIONS: &str = "Declarations, which are not probed";

/// Write sibcheck.toml for a program, or an adapter or shim to edit
#[derive(Debug, Args)]
#[command(after_help = "Example: sibcheck init --bin 'python3 node.py' --nodes 3")]
pub(super) struct Arguments {
    /// The node program: its command line, as a shell would split it
    #[arg(long, value_name = "COMMAND", required_unless_present_any = ["library", "shim"])]
    bin: Option<String>,

    /// Write a template of a library's adapter into this file: .py, .mjs, .go, .java or .rs
    #[arg(long, value_name = "FILE", value_parser = adapter_file)]
    library: Option<PathBuf>,

    /// The adapter's data type: clock, process-clock, siblings, counter, set, map, list, text, opaque
    #[arg(long, default_value = "clock", conflicts_with = "bin")]
    model: Model,

    /// Write a template of a shim for an HTTP server into this file (.py): for siblings, or with --dialect lin-kv for registers
    #[arg(long, value_name = "FILE", value_parser = super::format::file, conflicts_with_all = ["bin", "library", "model", "profile"])]
    shim: Option<PathBuf>,

    /// The file to write
    #[arg(long, value_name = "FILE", default_value = FILE_NAME, value_parser = super::format::file)]
    profile: PathBuf,

    /// Overwrite the file if it exists
    #[arg(long)]
    force: bool,

    #[arg(long, value_name = "NAME|FILE", help = lists::DIALECTS, help_heading = DECLARATIONS)]
    dialect: Option<NamedDialect>,

    #[command(flatten, next_help_heading = DECLARATIONS)]
    declared: ProfileFlags,
}

/// A command line as the profile at `path` has it: without secrets, and with paths from its folder. `used` has the words that
/// started the program.
fn command_in(path: &Path, command: &str, used: &[String]) -> String {
    let words = shell_words::split(command).unwrap_or_default();
    // Paths are the words that starting the program has made absolute.
    let words = words.into_iter().zip(used).map(|(word, used)| {
        if word == *used {
            word
        } else {
            from_folder_of(path, &word)
        }
    });
    secrets::masked(&shell_words::join(without_secret_variables(
        words.collect(),
    )))
}

/// The given options as the profile at `path` has them: without secrets, and with paths from its folder.
fn declared_in(path: &Path, given: &Options) -> Options {
    let mut declared = given.clone();
    declared.only_env = given.only_env.as_ref().map(Variables::without_secrets);
    declared.upgrade_from = given.upgrade_from.as_deref().map(secrets::masked);
    for writable in declared.writable.iter_mut().flatten() {
        *writable = from_folder_of(path, &writable.to_string_lossy()).into();
    }
    declared
}

/// The words of a command without the secrets that its `env` sets. The program then inherits these variables.
fn without_secret_variables(mut words: Vec<String>) -> Vec<String> {
    if words
        .first()
        .is_some_and(|first| Path::new(first).ends_with("env"))
    {
        let count = words[1..]
            .iter()
            .take_while(|word| word.contains('='))
            .count();
        let is_secret = |word: &mut String| {
            word.split_once('=')
                .is_some_and(|(name, value)| secrets::is_secret(name, value))
        };
        words.extract_if(1..=count, is_secret).for_each(drop);
    }
    words
}

pub(super) fn init(arguments: &Arguments) -> Result<Exit, Failure> {
    if let Some(adapter) = &arguments.library {
        return write_adapter(adapter, arguments.model, arguments.force);
    }
    if let Some(shim) = &arguments.shim {
        let dialect = arguments.dialect.as_ref().map(|named| named.name.as_str());
        return super::shim_files::write(shim, dialect, arguments.force).map(|()| Exit::Holds);
    }
    let mut shared = arguments.declared.options()?;
    let command = arguments.bin.clone().unwrap_or_default();
    let path = &arguments.profile;
    let file = outside::path(path);
    let refuse_existing = || match path.symlink_metadata() {
        Ok(_) if !arguments.force => Err(Failure::usage(format!(
            "{file} exists; edit it, add --force to overwrite it, or name another with --profile"
        ))),
        _ => Ok(()),
    };
    refuse_existing()?;
    shared.survives = shared.faults.take();
    let profile = Profile {
        command: Some((command.clone(), PathBuf::new())),
        only_dialect: arguments.dialect.clone(),
        shared,
        ..Profile::default()
    };
    // The folder stays if a node has failed in it.
    let folder = Temporary::new("init")
        .map_err(|error| Failure::machine(error.to_string()))?
        .keeping_content();
    let terminal = Terminal::listen(RESULTS_FOLDER)?;

    let mut probes = program::probes(&profile, folder.path(), SearchPolicy::CHECK, &terminal)?;
    let mut names = Vec::new();
    let mut prepared = Vec::new();
    for dialect in program::dialects(&mut probes, &profile, &terminal)? {
        output::note(&format!("probing the dialect {}", Outside(&dialect.name)));
        prepared.push(program::probing(
            &mut probes,
            &dialect,
            &terminal,
            |probes| probes.prepare(&dialect, None),
        )?);
        if let [first] = &prepared[..]
            && (profile.only_dialect.is_some() || profile.shared.has_namespaces())
        {
            program::require_start(first, &terminal)?;
        }
        names.push(if is_dialect_file(&dialect.name) {
            from_folder_of(path, &dialect.name)
        } else {
            dialect.name
        });
        if let Some(signal) = terminal.interrupt().signal() {
            return Err(Failure {
                exit: Exit::Interrupted(signal),
                message: format!("interrupted; {file} was not written"),
            });
        }
    }
    let declared = declared_in(path, &profile.shared);
    let template = Template {
        command: command_in(path, &command, &probes.program().argv),
        declared: &declared,
        has_declared_dialect: profile.only_dialect.is_some(),
        dialects: names,
        prepared: &prepared,
    };
    let text = template.text();
    refuse_existing()?;
    output::write_file(path, &text)?;
    output::print_with_commands(&text)?;
    let given = format!("{command}{}", profile.shared.flags());
    if secrets::masked(&given) != given {
        output::note(&format!(
            "\nwarning: {file} has no secrets; export the variables that hold them, and replace any *** by a way to read them"
        ));
    }
    let selection = if path == Path::new(FILE_NAME) {
        String::new()
    } else {
        flag("profile", &path.to_string_lossy())
    };
    output::note(&format!(
        "\nwrote {file}; review its faults and any TODO, then run: sibcheck check{}",
        Outside(selection)
    ));
    Ok(Exit::Holds)
}

/// Accepts the path of a new adapter. That of a Rust test gets its folder later.
fn adapter_file(path: &str) -> Result<PathBuf, String> {
    if Path::new(path).extension() == Some("rs".as_ref()) {
        return Ok(path.into());
    }
    super::format::file(path)
}

/// Writes an adapter to fill in.
fn write_adapter(path: &Path, model: Model, overwrites: bool) -> Result<Exit, Failure> {
    if path.extension() == Some("rs".as_ref()) {
        return super::library::rust_files::write(path, model, overwrites).map(|()| Exit::Holds);
    }
    let file = outside::path(path);
    let text = sibcheck_libraries::template(path, model).ok_or_else(|| {
        Failure::usage(format!(
            "{file}: the name of a new adapter ends in .py, .mjs, .go, .java or .rs"
        ))
    })?;
    if path.symlink_metadata().is_ok() && !overwrites {
        return Err(Failure::usage(format!(
            "{file} exists; name a new file, or add --force to replace it with a template. To check it, run: sibcheck check{}",
            Outside(library_flag(path))
        )));
    }
    output::write_file(path, &text)?;
    output::note(&format!(
        "wrote {file} for --model {model}\nfill it in, then run: sibcheck check{}",
        Outside(library_flag(path))
    ));
    Ok(Exit::Holds)
}

/// Rewrites a path from the working directory as one from the folder of a file.
fn from_folder_of(file: &Path, path: &str) -> String {
    let real = |folder: &Path| {
        Path::new(".")
            .join(folder)
            .canonicalize()
            .unwrap_or_default()
    };
    let (here, there) = (real(Path::new("")), real(file.parent().unwrap_or(file)));
    let common = here
        .iter()
        .zip(&there)
        .take_while(|(one, other)| one == other)
        .count();
    let up = there.iter().skip(common).map(|_| "..".as_ref());
    let way: PathBuf = up.chain(here.iter().skip(common)).collect();
    way.join(path).to_string_lossy().into_owned()
}
