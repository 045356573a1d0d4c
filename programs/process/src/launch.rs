//! Prepares the files and the command of a program before it starts.

use std::{
    fs,
    os::unix::process::CommandExt,
    path::{self, Path, PathBuf},
    process::{Command, Stdio},
};

use super::{
    DATA_DIR_VARIABLE, ExternalError, GUARD_COMMAND, Launch, files::open_for_append, tracer,
};

impl Launch {
    /// Creates the program's folder and opens its stderr file. Returns the folder's absolute path and the file.
    pub(super) fn create_files(&self) -> Result<(PathBuf, fs::File), ExternalError> {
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
        Ok((folder, stderr))
    }

    /// Builds the command that starts a program under its tracer or guard, in its own process group.
    pub(super) fn command(&self, program: &Path, folder: &Path) -> Command {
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
        command
            .current_dir(folder)
            .env(DATA_DIR_VARIABLE, folder)
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        command
    }
}
