//! Prepares the files and the command of a program before it starts.

use std::{
    collections::BTreeMap,
    env, fs, io,
    os::unix::process::CommandExt,
    path::{self, Path, PathBuf},
    process::{Child, Command, Stdio},
};

use super::{
    DATA_DIR_VARIABLE, ExternalError, GUARD_COMMAND, Launch, Role, StderrFile, Tap, WorkTimes,
    confinement::{ConfinedThread, NodeTemporary, TMPDIR, spawn_confined},
    files::open_for_append,
    tracer,
};

/// The variables that a program inherits even if its environment is restricted.
const ALWAYS_INHERITED: [&str; 3] = ["HOME", "PATH", TMPDIR];

/// The environment variable with the number of CPUs that a Go program uses.
const GOMAXPROCS: &str = "GOMAXPROCS";

/// How a program is started, besides what its [`Launch`] says.
#[derive(Clone, Debug, Default)]
pub struct SpawnOptions {
    /// What it is to the tracer.
    pub role: Role,
    /// Whether a power loss can leave a part of an unsynced write.
    pub tears_writes: bool,
    /// Whether the sites of its file operations are recorded.
    pub records_sites: bool,
    /// Where the use of its files is recorded, which costs a ptrace-stop at each read.
    pub file_use: Option<crate::FileUse>,
    /// Whether every line of its stderr is to be read.
    pub keeps_whole_stderr: bool,
    /// How long its calls take.
    pub work_times: WorkTimes,
    /// Its variables, if it does not inherit all. Those without a value are inherited.
    pub variables: Option<BTreeMap<String, Option<String>>>,
    /// The far end of its link, if its packets are relayed.
    pub tap: Option<Tap>,
}

impl SpawnOptions {
    fn restrict_environment(&self, command: &mut Command) {
        let Some(variables) = &self.variables else {
            return;
        };
        command.env_clear();
        let listed = variables
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_ref()));
        for (name, value) in ALWAYS_INHERITED
            .map(|name| (name, None))
            .into_iter()
            .chain(listed)
        {
            if let Some(value) = value.map(Into::into).or_else(|| env::var_os(name)) {
                command.env(name, value);
            }
        }
    }

    /// Whether the user has given a variable a value for the program.
    pub(super) fn sets_variable(&self, name: &str) -> bool {
        let variables = self.variables.as_ref();
        variables.is_some_and(|variables| variables.get(name).is_some_and(Option::is_some))
    }

    /// Whether the program gets a variable from the user.
    fn has_variable(&self, name: &str) -> bool {
        match self.variables.as_ref().map(|variables| variables.get(name)) {
            None | Some(Some(None)) => env::var_os(name).is_some(),
            Some(given) => given.is_some(),
        }
    }
}

impl Launch {
    /// Creates the program's folder and opens its stderr file. Returns the folder's absolute path, the file, and what limits its size.
    pub(super) fn create_files(&self) -> Result<(PathBuf, fs::File, StderrFile), ExternalError> {
        let create_error = |path: &Path| {
            let path = path.to_owned();
            move |source| ExternalError::Create {
                name: self.name.clone(),
                path,
                source,
            }
        };
        sibcheck_base::files::create_folder(&self.folder).map_err(create_error(&self.folder))?;
        let folder = path::absolute(&self.folder).map_err(create_error(&self.folder))?;
        let stderr = open_for_append(&self.stderr_file).map_err(create_error(&self.stderr_file))?;
        let watched =
            StderrFile::watch(&self.stderr_file).map_err(create_error(&self.stderr_file))?;
        Ok((folder, stderr, watched))
    }

    /// Creates the temporary folder of a confined program whose own folder has this absolute path.
    pub(super) fn create_temporary(
        &self,
        folder: &Path,
    ) -> Result<Option<NodeTemporary>, ExternalError> {
        let Some(confinement) = &self.confinement else {
            return Ok(None);
        };
        let created = NodeTemporary::create(&confinement.program, folder);
        created.map(Some).map_err(|source| ExternalError::Create {
            name: self.name.clone(),
            path: confinement.run_folder.clone(),
            source,
        })
    }

    /// Starts a command under the program's confinement, unless that is left to its launcher.
    pub(super) fn start(
        &self,
        mut command: Command,
    ) -> io::Result<(Child, Option<ConfinedThread>)> {
        if let Some(confinement) = &self.confinement
            && !confinement.is_left_to_launcher
            && let Some(places) = confinement.writable_places()
        {
            let (child, thread) = spawn_confined(command, &places)?;
            return Ok((child, Some(thread)));
        }
        Ok((command.spawn()?, None))
    }

    /// Builds the command that starts a program under its tracer or guard, in its own process group.
    pub(super) fn command(&self, program: &Path, folder: &Path, options: &SpawnOptions) -> Command {
        let mut command = match &self.guard {
            // A traced program dies with its tracer anyway.
            _ if self.tracing.is_some() => tracer::command(program),
            None => Command::new(program),
            Some(guard) => {
                let mut command = Command::new(guard);
                command
                    .arg(GUARD_COMMAND)
                    .arg(std::process::id().to_string())
                    .arg(program);
                command
            }
        };
        options.restrict_environment(&mut command);
        // On one CPU, Go programs repeat; its scheduler does not starve a task for that.
        if self.tracing.is_some() && !options.has_variable(GOMAXPROCS) {
            command.env(GOMAXPROCS, "1");
        }
        command
            .envs(self.variables.iter().copied())
            .current_dir(folder)
            .env(DATA_DIR_VARIABLE, folder)
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        command
    }
}
