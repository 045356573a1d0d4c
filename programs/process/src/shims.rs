//! Finds the program behind a start script of a version manager.
//!
//! pyenv, asdf and others put a folder `shims` into `PATH`. What is there are scripts, which look for the chosen
//! version at each start. That takes longer than most programs do, and a check starts hundreds of nodes. So the manager is
//! asked once which program it would start. It is asked in the user's own folder, for which another version may have been
//! chosen than for those in which nodes run.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::{Mutex, PoisonError},
};

/// The program that a start script would start; `path` itself if it is no such script.
pub(super) fn behind(path: PathBuf) -> PathBuf {
    static KNOWN: Mutex<BTreeMap<PathBuf, PathBuf>> = Mutex::new(BTreeMap::new());
    if path.parent().and_then(Path::file_name) != Some("shims".as_ref()) {
        return path;
    }
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(found) = known.get(&path) {
        return found.clone();
    }
    let found = ask(&path).unwrap_or_else(|| path.clone());
    known.insert(path, found.clone());
    found
}

/// Asks the manager that a script calls, unless the script looks through its arguments first: that of rbenv lets the folder
/// of a Ruby program choose the version.
fn ask(script: &Path) -> Option<PathBuf> {
    let text = fs::read_to_string(script).ok()?;
    if text.contains("for arg") {
        return None;
    }
    let manager = text.lines().find_map(|line| {
        let words = shell_words::split(line).ok()?;
        match words.as_slice() {
            [exec, manager, how, ..] if exec == "exec" && how == "exec" => Some(manager.clone()),
            _ => None,
        }
    })?;
    let mut which = Command::new(manager);
    which.arg("which").arg(script.file_name()?);
    let told = which.stdin(Stdio::null()).output().ok()?;
    let path = PathBuf::from(String::from_utf8(told.stdout).ok()?.trim_end());
    (told.status.success() && path.is_absolute() && path.is_file()).then_some(path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn the_manager_is_asked_for_its_program_and_other_programs_stay() {
        let folder = std::env::temp_dir().join(format!("sibcheck-shims-{}", std::process::id()));
        let write = |name: &str, text: &str| {
            let path = folder.join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, text).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
            path
        };
        let real = write("versions/python3", "");
        let told = real.display();
        let manager = write(
            "bin/manager",
            &format!("#!/bin/sh\ntest \"$*\" = 'which python3' && echo '{told}'\n"),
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
        assert_eq!(behind(known.clone()), real);
        assert_eq!(behind(known), real, "the second time");
        for path in [unknown, chooses, plain, elsewhere] {
            assert_eq!(behind(path.clone()), path);
        }
        fs::remove_dir_all(folder).unwrap();
    }
}
