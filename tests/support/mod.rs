//! Helpers for tests of programs.
#![allow(dead_code, reason = "no test program needs all of it")]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

pub(crate) mod blocks;
pub(crate) mod browser;
pub(crate) mod bugs;
pub(crate) mod histories;
#[cfg(target_os = "linux")]
pub(crate) mod namespaces;
pub(crate) mod recipes;
pub(crate) mod runs;
pub(crate) mod search;
pub(crate) mod skip;
#[cfg(unix)]
pub(crate) mod tutorials;

use std::{
    env,
    ffi::{OsStr, OsString},
    fs, io,
    path::{Path, PathBuf},
    process::{Command, Output},
    sync::{
        OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

pub(crate) use skip::skip;

/// The root of the repository.
pub(crate) const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// The folder of the node programs that only tests use.
pub(crate) const TEST_NODES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/nodes");

/// Arguments that check the node that a test wrote into its folder. A seed must follow.
pub(crate) const CHECK_NODE: [&str; 6] = [
    "check",
    "--bin",
    "python3 node.py",
    "--dialect",
    "vc",
    "--seed",
];

/// Arguments for a test of how small a plan gets. Under the usual time limit, that depends on the machine's speed.
pub(crate) const SHRINK_FULLY: [&str; 2] = ["--shrink-for", "10m"];

/// [`ROOT`] as a path.
pub(crate) fn root() -> &'static Path {
    Path::new(ROOT)
}

/// An empty folder of the test's own.
pub(crate) fn empty_folder(name: &str) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    folder
}

/// A new folder with these files, each given by its path and its text.
pub(crate) fn project(name: &str, files: &[(&str, &str)]) -> PathBuf {
    let folder = empty_folder(&format!("project-{name}"));
    for (file, text) in files {
        let path = folder.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    folder
}

/// Parses a file of JSON.
pub(crate) fn read_json(path: &Path) -> serde_json::Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

/// The results in a folder of results, without its `.gitignore`.
pub(crate) fn results_in(
    folder: impl AsRef<Path>,
) -> io::Result<impl Iterator<Item = io::Result<fs::DirEntry>>> {
    let entries = fs::read_dir(folder)?;
    Ok(entries.filter(|entry| entry.as_ref().unwrap().file_name() != ".gitignore"))
}

/// The program, started by its bare name, with which printed commands then begin.
pub(crate) fn installed() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sibcheck"));
    #[cfg(unix)]
    std::os::unix::process::CommandExt::arg0(&mut command, "sibcheck");
    command
}

/// A shell script that finds the program in its `PATH`.
pub(crate) fn shell(folder: &Path, script: &str) -> Command {
    let own = Path::new(env!("CARGO_BIN_EXE_sibcheck")).parent().unwrap();
    let mut shell = Command::new("bash");
    shell
        .args(["-euo", "pipefail", "-c", script])
        .current_dir(folder)
        .env_remove("COLUMNS")
        .env("PATH", [own.as_os_str(), &path()].join(OsStr::new(":")));
    shell
}

/// The exit code.
pub(crate) fn code(output: &Output) -> i32 {
    output.status.code().unwrap()
}

/// What was written to stdout.
pub(crate) fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

/// What was written to stderr.
pub(crate) fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

/// Bytes as text, in which what is not UTF-8 is replaced.
pub(crate) fn lossy_text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Compiles a program. Without the compiler, prints a message and returns false.
#[track_caller]
pub(crate) fn compiled(compiler: &str, words: &[impl AsRef<OsStr>]) -> bool {
    let Ok(done) = Command::new(compiler).args(words).output() else {
        skip(compiler);
        return false;
    };
    let errors = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success(), "{errors}");
    true
}

/// Returns whether a program can be started. If not, prints that the test is skipped.
pub(crate) fn have(program: &str) -> bool {
    let have = Command::new(program)
        .arg("--version")
        .env("PATH", path())
        .output()
        .is_ok();
    if !have {
        skip(program);
    }
    have
}

/// Whether this machine has virtual time. If not, prints that the test is skipped.
pub(crate) fn has_virtual_time() -> bool {
    let has = sibcheck_driver::driver::why_no_virtual_time().is_none();
    if !has {
        skip("virtual time");
    }
    has
}

/// The value of `PATH` for programs. Its first folder has a Python that starts fast, since tests start it
/// thousands of times.
pub(crate) fn path() -> OsString {
    static PATH: OnceLock<OsString> = OnceLock::new();
    let path = PATH.get_or_init(|| {
        let path = env::var_os("PATH").unwrap_or_default();
        let folders = interpreters().into_iter().chain(env::split_paths(&path));
        env::join_paths(folders).unwrap()
    });
    path.clone()
}

/// The folder of a Python virtual environment. It has no packages to load at the start, and avoids the slow
/// start scripts of version managers.
#[cfg(unix)]
fn interpreters() -> Option<PathBuf> {
    let stdout_of = |python: &Path, program: &str| {
        let mut command = Command::new(python);
        let output = command.args(["-c", program]).output().ok()?;
        let text = String::from_utf8(output.stdout).ok()?;
        output.status.success().then(|| text.trim().to_owned())
    };
    let real = "import os, sys; print(os.path.realpath(sys.executable))";
    // Distributions optimise their Python by profiles, and version managers do not.
    let python = stdout_of(
        "/usr/bin/python3".as_ref(),
        &format!("{real}; assert sys.version_info >= (3, 11)"),
    );
    let python = PathBuf::from(python.or_else(|| stdout_of("python3".as_ref(), real))?);
    let environment = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("bare-python");
    let folder = environment.join("bin");
    let link = folder.join("python3");
    // Under nextest each test is a process. The lock keeps two from making the environment at once.
    let turn = fs::File::create(environment.with_extension("lock")).unwrap();
    turn.lock().unwrap();
    let stamp = environment.join("made-of");
    let made_of = python.display().to_string();
    if fs::read_to_string(&stamp).ok().as_ref() != Some(&made_of) {
        fs::create_dir_all(&folder).unwrap();
        let home = python.parent()?.display();
        let settings = format!("home = {home}\ninclude-system-site-packages = false\n");
        fs::write(environment.join("pyvenv.cfg"), settings).unwrap();
        let _ = fs::remove_file(&link);
        std::os::unix::fs::symlink(&python, &link).ok()?;
        fs::write(stamp, made_of).unwrap();
    }
    // This does not work with every installation.
    stdout_of(&link, "import json, threading").map(|_| folder)
}

#[cfg(not(unix))]
const fn interpreters() -> Option<PathBuf> {
    None
}

/// The command line of a Python program in a file, for tests that start nodes themselves.
pub(crate) fn python(file: &str, flags: &[&str]) -> Vec<String> {
    let path = path();
    let mut all = env::split_paths(&path).map(|folder| folder.join("python3"));
    let python = all.find(|python| python.exists());
    let python = python.unwrap_or_else(|| "python3".into());
    let words = [&[python.to_str().unwrap(), file], flags].concat();
    words.into_iter().map(str::to_owned).collect()
}

/// The flag `--bin` for a Python program of the repository, quoted for [`run_line`].
pub(crate) fn bin_flag(file: &str, arguments: &str) -> String {
    let command = format!(
        "python3 {} {arguments}",
        shell_words::quote(&format!("{ROOT}/{file}"))
    );
    format!("--bin {}", shell_words::quote(&command))
}

/// An example node in Rust, which is built first.
pub(crate) fn rust_example(name: &str) -> PathBuf {
    let mut build = Command::new(env!("CARGO"));
    build.args(["build", "--quiet", "--example", name]);
    let examples = Path::new(env!("CARGO_BIN_EXE_sibcheck")).with_file_name("examples");
    if examples.ends_with("release/examples") {
        build.arg("--release");
    }
    assert!(build.status().unwrap().success());
    examples.join(name)
}

/// The command that runs `sibcheck` in a folder. Unless a size is given, runs of a program get 100 operations: the
/// default has much larger ones, and is tested in `programs/search/schedule.rs`.
pub(crate) fn sibcheck(folder: &Path, arguments: &[&str]) -> Command {
    let mut command = sibcheck_as_given(folder, arguments);
    let checks_program = arguments.first() == Some(&"check") && arguments.contains(&"--bin");
    let flags = ["--ops", "--clients", "--keys", "--groups"];
    if checks_program && !flags.iter().any(|flag| arguments.contains(flag)) {
        command.args(["--ops", "100"]);
    }
    command
}

/// Checks a Python program of `tests/fixtures/nodes/`, given with its arguments, from seed 1.
pub(crate) fn check_test_node(folder: &Path, node: &str, options: &str) -> CommandOutput {
    check_test_node_from(1, folder, node, options)
}

/// As `check_test_node`, from any seed.
pub(crate) fn check_test_node_from(
    seed: u64,
    folder: &Path,
    node: &str,
    options: &str,
) -> CommandOutput {
    let seed = seed.to_string();
    let nodes = shell_words::quote(TEST_NODES);
    let bin = format!("python3 -B {nodes}/{node}");
    let mut arguments = vec!["check", "--bin", &bin, "--seed", &seed];
    arguments.extend(options.split_whitespace());
    run_args(folder, &arguments)
}

/// Replays a plan of `tests/fixtures/plans/known-bugs/` on a program. Its command line starts at the root of the repository.
pub(crate) fn replay_saved(plan: &str, bin: &str) -> CommandOutput {
    let results = empty_folder(&format!("saved-{plan}"));
    let plan = format!("tests/fixtures/plans/known-bugs/{plan}.json");
    let replay = ["replay", &plan, "--bin", bin, "--results"];
    CommandOutput::capture(sibcheck(root(), &replay).arg(results))
}

/// A Python adapter that, in quick runs, gets no scripts with many replicas. Those take most of the time of a check.
pub(crate) fn with_few_replicas(adapter: &str) -> String {
    let limit = search::quick_or_full("max_replicas = 4\n", "");
    format!("{adapter}{limit}")
}

/// A new folder with copies of `storage.py` and what it imports.
pub(crate) fn storage_project(name: &str) -> PathBuf {
    let folder = empty_folder(name);
    for file in ["storage.py", "event_loop.py"] {
        fs::copy(Path::new(TEST_NODES).join(file), folder.join(file)).unwrap();
    }
    folder
}

/// Runs the command of [`sibcheck`] to its end.
pub(crate) fn run_args(folder: &Path, arguments: &[&str]) -> CommandOutput {
    CommandOutput::capture(&mut sibcheck(folder, arguments))
}

/// As [`run_args`], with the arguments in one line. It is split at each space, and has no quoting.
pub(crate) fn run_words(folder: &Path, line: &str) -> CommandOutput {
    run_args(folder, &line.split(' ').collect::<Vec<_>>())
}

/// Runs a script of [`shell`] to its end.
pub(crate) fn run_script(folder: &Path, script: &str) -> CommandOutput {
    CommandOutput::capture(&mut shell(folder, script))
}

/// Runs `sibcheck` in a folder, with arguments as a shell would split them.
pub(crate) fn run_line(folder: &Path, line: &str) -> CommandOutput {
    let words = shell_words::split(line).unwrap();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    CommandOutput::capture(&mut sibcheck_as_given(folder, &words))
}

/// The command that runs `sibcheck` in a folder, with exactly these arguments.
pub(crate) fn sibcheck_as_given(folder: &Path, arguments: &[&str]) -> Command {
    let mut command = installed();
    command
        .args(arguments)
        .env("PATH", path())
        // With these, Node.js reads hundreds of certificates at each start.
        .env_remove("NODE_EXTRA_CA_CERTS")
        .current_dir(folder);
    command
}

/// The output of a command, and how it ended.
#[derive(Debug)]
pub(crate) struct CommandOutput {
    /// `None` if a signal ended it.
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl CommandOutput {
    pub(crate) fn new(output: Output) -> Self {
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Self {
            code: output.status.code(),
            stdout: text(output.stdout),
            stderr: text(output.stderr),
        }
    }

    /// Runs a command to its end.
    pub(crate) fn capture(command: &mut Command) -> Self {
        Self::new(command.output().unwrap())
    }

    /// The text on stdout without line breaks.
    pub(crate) fn unwrapped(&self) -> String {
        let words: Vec<_> = self.stdout.split_whitespace().collect();
        words.join(" ")
    }

    /// Asserts the exit code and that the output has these words, even across line breaks.
    #[track_caller]
    pub(crate) fn expect(self, code: i32, words: &[&str]) -> Self {
        let Self { stdout, stderr, .. } = &self;
        assert_eq!(self.code, Some(code), "{stdout}{stderr}");
        let unwrapped = self.unwrapped();
        for word in words {
            let has_word = [stdout, stderr, &unwrapped].map(|text| text.contains(word));
            assert!(
                has_word.contains(&true),
                "{word:?} is missing:\n{stdout}{stderr}"
            );
        }
        self
    }
}

/// Runs a function on each item, four at a time, since tests of programs mostly wait.
pub(crate) fn for_each_parallel<T: Sync>(all: &[T], action: impl Fn(&T) + Sync) {
    let next = AtomicUsize::new(0);
    thread::scope(|scope| {
        for _ in 0..all.len().min(4) {
            scope.spawn(|| {
                while let Some(one) = all.get(next.fetch_add(1, Ordering::Relaxed)) {
                    action(one);
                }
            });
        }
    });
}

/// The README and the pages of the manual.
pub(crate) fn manual() -> Vec<PathBuf> {
    let root = root();
    let mut pages = vec![root.join("README.md")];
    let mut folders = vec![root.join("docs")];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension() == Some("md".as_ref()) {
                pages.push(path);
            }
        }
    }
    pages.sort();
    pages
}

/// Runs a class of the tests in `tests/fixtures/stored/test_KIND.py`.
pub(crate) fn test_stored(kind: &str, class: &str) {
    if have("python3") {
        let mut python = std::process::Command::new("python3");
        python
            .args([
                "-B",
                &format!("tests/fixtures/stored/test_{kind}.py"),
                class,
            ])
            .current_dir(ROOT)
            .env("PATH", path())
            .env("SIBCHECK", env!("CARGO_BIN_EXE_sibcheck"));
        CommandOutput::capture(&mut python).expect(0, &[]);
    }
}
