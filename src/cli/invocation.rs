//! Lets printed commands begin as this process was started.

use std::{
    env,
    ffi::OsString,
    path::Path,
    sync::{LazyLock, OnceLock},
};

/// The commands that reports tell people to run.
const COMMANDS: [&str; 9] = [
    "check", "conform", "dialects", "fuzz", "init", "keep", "replay", "test", "verify",
];

/// The first word of the command line.
pub(super) static ARGV0: OnceLock<OsString> = OnceLock::new();

/// The words that start this program from the same folder.
static PROGRAM: LazyLock<String> = LazyLock::new(|| {
    let started = ARGV0.get().cloned().unwrap_or_default();
    let current_executable = env::current_exe()
        .and_then(|path| path.canonicalize())
        .unwrap_or_default();
    // npm puts a project's programs into PATH only while it runs one.
    if env::var_os("npm_command").is_some()
        && current_executable.iter().any(|part| part == "node_modules")
    {
        return "npx sibcheck".to_owned();
    }
    let folders = env::var_os("PATH").unwrap_or_default();
    let in_path =
        env::split_paths(&folders).find_map(|folder| folder.join("sibcheck").canonicalize().ok());
    if in_path == Some(current_executable) || Path::new(&started).iter().count() < 2 {
        return "sibcheck".to_owned();
    }
    shell_words::quote(&started.to_string_lossy()).into_owned()
});

/// Rewrites the commands in a text for people. Those in quotes are somebody's data.
pub(super) fn rewrite_program_name(text: &str) -> String {
    let mut parts = text.split("sibcheck ");
    let mut all = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let word = part.split([' ', '\n', '`']).next().unwrap_or_default();
        let is_command = COMMANDS.contains(&word) && all.ends_with([' ', '`']);
        all.extend([if is_command { &PROGRAM } else { "sibcheck" }, " ", part]);
    }
    all
}
