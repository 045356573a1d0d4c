//! Resolves the shim of a version manager to the program that it starts.
//!
//! pyenv, asdf and others put a folder `shims` into `PATH`. It holds scripts that look up the selected version at each
//! start. That takes longer than most programs do, and a check starts hundreds of nodes. So the manager is queried once
//! for the program that it would start. The query runs in the user's working folder, which may select another version
//! than the folders in which nodes run.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::{Mutex, PoisonError},
};

/// Returns the program that a shim would start; `path` itself if it is not a shim.
pub(super) fn resolve(path: PathBuf) -> PathBuf {
    static CACHE: Mutex<BTreeMap<PathBuf, PathBuf>> = Mutex::new(BTreeMap::new());
    if path.parent().and_then(Path::file_name) != Some("shims".as_ref()) {
        return path;
    }
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(found) = cache.get(&path) {
        return found.clone();
    }
    let found = query_manager(&path).unwrap_or_else(|| path.clone());
    cache.insert(path, found.clone());
    found
}

/// Queries the manager that a shim calls, unless the shim inspects its arguments first: that of rbenv lets the folder
/// of a Ruby program select the version.
fn query_manager(script: &Path) -> Option<PathBuf> {
    let text = fs::read_to_string(script).ok()?;
    if text.contains("for arg") {
        return None;
    }
    let manager = text.lines().find_map(|line| {
        let words = shell_words::split(line).ok()?;
        match words.as_slice() {
            [exec, manager, subcommand, ..] if exec == "exec" && subcommand == "exec" => {
                Some(manager.clone())
            }
            _ => None,
        }
    })?;
    let mut which = Command::new(manager);
    which.arg("which").arg(script.file_name()?);
    let output = which.stdin(Stdio::null()).output().ok()?;
    let path = PathBuf::from(String::from_utf8(output.stdout).ok()?.trim_end());
    (output.status.success() && path.is_absolute() && path.is_file()).then_some(path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn shims_are_resolved_and_other_programs_are_unchanged() {
        let folder = std::env::temp_dir().join(format!("sibcheck-shims-{}", std::process::id()));
        let write = |name: &str, text: &str| {
            let path = folder.join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, text).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
            path
        };
        let real = write("versions/python3", "");
        let real_path = real.display();
        let manager = write(
            "bin/manager",
            &format!("#!/bin/sh\ntest \"$*\" = 'which python3' && echo '{real_path}'\n"),
        );
        let exec = format!(
            "#!/bin/sh\nexec \"{}\" exec \"$program\" \"$@\"\n",
            manager.display()
        );
        let known = write("shims/python3", &exec);
        let unknown = write("shims/ruby", &exec);
        let chooses = write(
            "shims/ruby3",
            &exec.replace("exec", "for arg; do :; done\nexec"),
        );
        let plain = write("shims/plain", "#!/bin/sh\nexec other \"$@\"\n");
        let elsewhere = write("other/python3", &exec);
        assert_eq!(resolve(known.clone()), real);
        assert_eq!(resolve(known), real, "the second time");
        for path in [unknown, chooses, plain, elsewhere] {
            assert_eq!(resolve(path.clone()), path);
        }
        fs::remove_dir_all(folder).unwrap();
    }
}
