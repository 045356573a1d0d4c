//! Finds the Python that has the packages of an adapter.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

/// The packages of a virtual environment that was made only to run sibcheck, as by `uvx` and `pipx run`.
const TOOLS: [&str; 5] = ["sibcheck", "pip", "setuptools", "pkg_resources", "wheel"];

/// The interpreter of the first virtual environment of these: that of `ENV/bin/sibcheck` if it has other packages, the
/// active one, the active one of conda, the project's, and that of sibcheck in any case.
pub(crate) fn python_for(adapter: &Path) -> PathBuf {
    // Not the resolved path: pipx links to an environment without the user's packages.
    let started = env::args_os().next().map_or_default(PathBuf::from);
    let own = started.ancestors().nth(2).map(Path::to_owned);
    let active = env::var_os("VIRTUAL_ENV").map(PathBuf::from);
    let of_project = project_folders(adapter)
        .into_iter()
        .flat_map(|folder| [".venv", "venv"].map(|name| folder.join(name)));
    let chosen = own
        .clone()
        .into_iter()
        .chain(active)
        .filter(|folder| has_other_packages(folder));
    // Conda activates its base in every shell, so that says nothing about a project.
    let conda = env::var_os("CONDA_PREFIX")
        .map(PathBuf::from)
        .filter(|_| env::var_os("CONDA_DEFAULT_ENV").is_none_or(|name| name != "base"));
    chosen
        .chain(conda.clone())
        .chain(of_project)
        .chain(own)
        .filter(|folder| folder.join("pyvenv.cfg").is_file() || Some(folder) == conda.as_ref())
        .map(|folder| folder.join("bin/python3"))
        .find(|python| python.is_file())
        .unwrap_or_else(|| "python3".into())
}

/// The adapter's folder, those above it up to the root of its repository or package, and the working directory.
fn project_folders(adapter: &Path) -> Vec<PathBuf> {
    let adapter = adapter.canonicalize().unwrap_or_default();
    let mut folders: Vec<_> = adapter.ancestors().skip(1).map(Path::to_owned).collect();
    let root = [".git", "pyproject.toml"]
        .into_iter()
        .find_map(|name| folders.iter().position(|folder| folder.join(name).exists()));
    folders.truncate(root.unwrap_or(0) + 1);
    folders.push(".".into());
    folders
}

fn has_other_packages(environment: &Path) -> bool {
    let entries = |folder: PathBuf| fs::read_dir(folder).into_iter().flatten().flatten();
    let mut installed = entries(environment.join("lib"))
        .flat_map(|version| entries(version.path().join("site-packages")));
    installed.any(|entry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        name.ends_with(".dist-info") && !TOOLS.contains(&name.split('-').next().unwrap_or_default())
    })
}
