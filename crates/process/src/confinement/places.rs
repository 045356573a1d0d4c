//! Finds the places where any node may write: devices, temporary folders and caches.

use std::{
    collections::BTreeSet,
    env, fs,
    path::{Path, PathBuf},
};

/// Devices, the settings of processes, and the temporary folders that programs use whatever `TMPDIR` says.
const SYSTEM_PLACES: [&str; 4] = ["/dev", "/proc", "/tmp", "/var/tmp"];

/// The file by which a tool marks a folder as its cache (<https://bford.info/cachedir/>).
const CACHE_TAG: &str = "CACHEDIR.TAG";

/// The names that mark an environment of installed packages. Some tools tag that as a cache, but users need it.
const ENVIRONMENT_MARKERS: [&str; 2] = ["pyvenv.cfg", "conda-meta"];

/// The canonical path of the working directory.
pub(super) fn working_directory() -> PathBuf {
    fs::canonicalize(".").unwrap_or_default()
}

/// The canonical paths of the usual places, for a program whose command line has the `named` paths.
pub(super) fn usual(named: &[PathBuf]) -> BTreeSet<PathBuf> {
    let here = working_directory();
    let mut places = Vec::from(SYSTEM_PLACES.map(PathBuf::from));
    places.push(env::temp_dir());
    places.extend(user_cache());
    places.extend(tagged_caches(named.iter().chain([&here])));
    let canonical = places.iter().flat_map(|place| place.canonicalize());
    canonical
        .flat_map(|place| apart_from(place, &here))
        .collect()
}

/// Whether a folder is one of the temporary folders of the system.
pub(super) fn is_temporary(folder: &Path) -> bool {
    folder == env::temp_dir() || SYSTEM_PLACES.iter().any(|place| folder == Path::new(place))
}

/// Whether a folder is an environment of installed packages.
pub(super) fn is_environment(folder: &Path) -> bool {
    ENVIRONMENT_MARKERS
        .iter()
        .any(|name| folder.join(name).exists())
}

/// The XDG cache. It is created if it is missing, since a node could not do that.
fn user_cache() -> Option<PathBuf> {
    let given = env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let cache = match given.filter(|path| path.is_absolute()) {
        Some(cache) => cache,
        None => env::home_dir()?.join(".cache"),
    };
    // This fails if it exists.
    let _ = fs::create_dir(&cache);
    Some(cache)
}

/// The tagged caches in these folders and their parents, and those that a variable names, as `CARGO_TARGET_DIR` does.
fn tagged_caches<'a>(folders: impl Iterator<Item = &'a PathBuf>) -> Vec<PathBuf> {
    let parents: BTreeSet<&Path> = folders.flat_map(|folder| folder.ancestors()).collect();
    let entries = parents.into_iter().flat_map(fs::read_dir).flatten();
    let mut caches: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    caches.extend(env::vars_os().map(|(_, value)| PathBuf::from(value)));
    caches.retain(|folder| folder.join(CACHE_TAG).exists() && !is_environment(folder));
    caches
}

/// A place itself, or if it holds the user's project, its entries other than the one with the project.
fn apart_from(place: PathBuf, project: &Path) -> Vec<PathBuf> {
    if !project.starts_with(&place) {
        return vec![place];
    }
    if project == place {
        return Vec::new();
    }
    let entries = fs::read_dir(place).into_iter().flatten().flatten();
    // A link may lead anywhere.
    let entries = entries.filter(|entry| entry.file_type().is_ok_and(|kind| !kind.is_symlink()));
    let paths = entries.map(|entry| entry.path());
    paths.filter(|path| !project.starts_with(path)).collect()
}

#[cfg(test)]
mod tests {
    use sibcheck_base::temporary::Temporary;

    use super::*;

    #[test]
    fn a_place_that_holds_the_project_is_writable_only_beside_it() {
        let folder = Temporary::new("places").unwrap();
        let place = folder.path().join("place");
        let project = place.join("repository/store");
        fs::create_dir_all(&project).unwrap();
        fs::create_dir(place.join("other")).unwrap();
        std::os::unix::fs::symlink(&project, place.join("link")).unwrap();
        assert_eq!(apart_from(place.clone(), &project), [place.join("other")]);
        assert!(apart_from(place.clone(), &place).is_empty());
        assert_eq!(apart_from(project.clone(), &place), [project]);
    }

    #[test]
    fn a_tag_makes_a_cache_of_any_folder_but_an_environment() {
        let folder = Temporary::new("places").unwrap();
        let root = folder.path();
        for file in [
            "target/CACHEDIR.TAG",
            "crate/.venv/CACHEDIR.TAG",
            "crate/.venv/pyvenv.cfg",
            "crate/target/data.log",
        ] {
            fs::create_dir_all(root.join(file).parent().unwrap()).unwrap();
            fs::write(root.join(file), "").unwrap();
        }
        let mut caches = tagged_caches([root.join("crate")].iter());
        caches.retain(|cache| cache.starts_with(root));
        assert_eq!(caches, [root.join("target")]);
    }
}
