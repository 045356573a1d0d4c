//! Gives nodes their own copies of the working directory, if they do not start in an empty folder.
//!
//! Each time a program dies at its start, its nodes get the next [`FolderStage`]. The first death is tried again with the same
//! files: if the program then starts, it lacked no file, and the death counts.
//!
//! A copy that a node changes is that program's data from some earlier use. Later nodes do not get it, unless they cannot start
//! without it.

mod entries;

use std::{
    collections::BTreeSet,
    env,
    fs::{self, Metadata},
    io,
    path::{Path, PathBuf},
    sync::{Mutex, OnceLock},
};

use sibcheck_base::{outside, registry::lock};
use sibcheck_process::node_folder::NodeFolder;

use entries::{INITIAL_SIZE_LIMIT, MAX_SIZE_LIMIT, WorkingEntry};

/// Python would write its compiled modules beside the copies, where disk faults would damage them.
const VARIABLES: &[(&str, &str)] = &[("PYTHONDONTWRITEBYTECODE", "1")];

/// The most names in a message.
const MAX_LISTED: usize = 5;

/// What is in a node's folder at its first start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum FolderStage {
    #[default]
    Empty,
    /// Copies of the smallest entries.
    Small,
    /// Also links to the folders of packages and builds.
    Linked,
    /// Also copies of larger entries.
    Large,
}

/// What the runs of a program have shown it to need.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Needs {
    stage: FolderStage,
    /// Whether the program has died at every stage, so that none is tried again.
    is_final: bool,
    /// The entries in which a node has changed a file.
    data: BTreeSet<PathBuf>,
    /// Whether the program has died without those.
    keeps_data: bool,
}

/// The files that the nodes of a program get from the working directory.
#[derive(Debug, Default)]
pub struct WorkingFiles {
    /// The folder whose entries are copied, if not the working directory.
    project: Option<PathBuf>,
    /// The folders that the command line names without a path.
    named: Vec<PathBuf>,
    entries: OnceLock<Vec<WorkingEntry>>,
    needs: Mutex<Needs>,
    /// The first stage at which the program has started.
    sufficient: OnceLock<FolderStage>,
}

impl WorkingFiles {
    /// The files of a program whose command line has the names of these folders, or that would run in the folder of a
    /// `project` if it found that one above its own. In both cases its nodes get copies from their first start on.
    pub fn new(named: Vec<PathBuf>, project: Option<PathBuf>) -> Self {
        let mut needs = Needs::default();
        if !named.is_empty() || project.is_some() {
            needs.stage = FolderStage::Small;
        }
        Self {
            project,
            named,
            needs: Mutex::new(needs),
            ..Self::default()
        }
    }

    fn needs(&self) -> Needs {
        lock(&self.needs).clone()
    }

    fn all_entries(&self) -> &[WorkingEntry] {
        self.entries.get_or_init(|| {
            let folder = self.project.clone().or_else(|| env::current_dir().ok());
            entries::read(&folder.unwrap_or_default(), &self.named)
        })
    }

    fn entries_at(&self, stage: FolderStage) -> Vec<&WorkingEntry> {
        match stage {
            FolderStage::Empty => Vec::new(),
            FolderStage::Small | FolderStage::Linked => {
                entries::entries_within_limit(self.all_entries(), INITIAL_SIZE_LIMIT).collect()
            }
            FolderStage::Large => {
                entries::entries_within_limit(self.all_entries(), MAX_SIZE_LIMIT).collect()
            }
        }
    }

    /// The links of a stage, each with its target.
    fn links_at(&self, stage: FolderStage) -> Vec<(&Path, PathBuf)> {
        let mut links = Vec::new();
        for entry in self.entries_at(stage) {
            if stage >= FolderStage::Linked || entry.is_in_command_line {
                let folders = entry.tool_folders.iter();
                links.extend(folders.map(|path| (path.as_path(), entry.parent.join(path))));
            }
        }
        links
    }

    /// Fills the folder of a node, if that is missing or empty. Returns the variables that the node then needs.
    pub(super) fn provide(
        &self,
        path: &Path,
    ) -> io::Result<&'static [(&'static str, &'static str)]> {
        let needs = self.needs();
        if needs.stage == FolderStage::Empty {
            return Ok(&[]);
        }
        if fs::read_dir(path).is_ok_and(|mut names| names.next().is_some()) {
            return Ok(VARIABLES);
        }
        let folder = NodeFolder::emptied(path)?;
        for entry in self.entries_at(needs.stage) {
            let mut listing = entry.listing.clone();
            if needs.data.contains(&entry.name) && !needs.keeps_data {
                listing.retain(|_, metadata| metadata.is_dir());
            }
            folder.copy_from(&entry.parent, &listing)?;
        }
        // Opening it again makes the copies of read-only folders writable.
        let folder = NodeFolder::open(path)?;
        for (link, target) in self.links_at(needs.stage) {
            folder.create_symlink(link, &target)?;
        }
        Ok(VARIABLES)
    }

    /// Whether a file in a node's folder is a copy that the node has not changed.
    pub(super) fn is_intact_copy(&self, path: &Path, copy: &Metadata) -> bool {
        let entries = self.entries_at(self.needs().stage);
        let mut sources = entries.iter().filter_map(|entry| entry.listing.get(path));
        sources.any(|source| is_intact(source, copy))
    }

    /// Notes the copies that a node has changed in its folder. Returns whether later nodes get fewer for that.
    pub(super) fn find_data(&self, folder: &Path) -> bool {
        let needs = self.needs();
        if needs.keeps_data {
            return false;
        }
        let is_changed = |(path, source): (&PathBuf, &Metadata)| {
            source.is_file()
                && fs::symlink_metadata(folder.join(path))
                    .is_ok_and(|copy| !is_intact(source, &copy))
        };
        let mut has_found = false;
        for entry in self.entries_at(needs.stage) {
            if !needs.data.contains(&entry.name) && entry.listing.iter().any(is_changed) {
                lock(&self.needs).data.insert(entry.name.clone());
                has_found = true;
            }
        }
        has_found
    }

    /// Gives later nodes copies after a refusal, if they have none: a launcher that finds the user's project above a node's
    /// folder runs the node there. Returns whether that has changed anything.
    pub(crate) fn try_copies(&self) -> bool {
        let mut needs = lock(&self.needs);
        let is_untried = needs.stage == FolderStage::Empty && !needs.is_final;
        if is_untried {
            needs.stage = FolderStage::Small;
        }
        is_untried
    }

    /// Starts nodes with `attempt`, and again whenever that changes which files they get. Returns the last result, or a
    /// death that did not repeat with the same files.
    pub(crate) fn until_started<T>(
        &self,
        mut attempt: impl FnMut() -> T,
        has_died: impl Fn(&T) -> bool,
    ) -> T {
        let mut first_death = None;
        let mut has_died_twice = false;
        loop {
            let tried = self.needs();
            let result = attempt();
            let mut needs = lock(&self.needs);
            if *needs != tried {
                // The nodes had the user's data, or another thread has gone on to the next stage.
                first_death = None;
                continue;
            }
            if !has_died(&result) {
                self.sufficient.get_or_init(|| needs.stage);
                return first_death.unwrap_or(result);
            }
            let lacks_data = !needs.data.is_empty() && !needs.keeps_data;
            if needs.is_final && !lacks_data {
                return result;
            }
            let next = self.stage_after(needs.stage);
            has_died_twice |= first_death.take().is_some();
            if !has_died_twice && (lacks_data || next.is_some()) {
                first_death = Some(result);
                continue;
            }
            if lacks_data {
                needs.keeps_data = true;
                continue;
            }
            let Some(next) = next else {
                // If it has never started, the copies stay: later runs then show its real error, not a missing file.
                let fallback = needs.stage.min(FolderStage::Small);
                needs.stage = self.sufficient.get().copied().unwrap_or(fallback);
                needs.is_final = true;
                return result;
            };
            needs.stage = next;
        }
    }

    /// The next stage that gives a node more.
    fn stage_after(&self, stage: FolderStage) -> Option<FolderStage> {
        let content = |stage| (self.entries_at(stage).len(), self.links_at(stage).len());
        let stages = [FolderStage::Small, FolderStage::Linked, FolderStage::Large];
        stages
            .into_iter()
            .find(|next| *next > stage && content(*next) != content(stage))
    }

    /// Advice for a program that has died at its start, if some entries were too large to be tried.
    pub(super) fn advice(&self) -> Option<String> {
        let copied = self.entries_at(FolderStage::Large);
        let all = self.all_entries().iter();
        let missing = all.filter(|entry| !copied.iter().any(|other| std::ptr::eq(*other, *entry)));
        let missing = listed(missing.map(|entry| entry.name.as_path()))?;
        Some(format!(
            "too large to be copied into its folder (over {} MiB or {} files in all): {missing}; if the node needs that, give it an absolute path",
            MAX_SIZE_LIMIT.bytes >> 20,
            MAX_SIZE_LIMIT.entry_count
        ))
    }

    /// What the nodes get, for reports. `None` if their folders are empty, or they have never started.
    pub fn description(&self) -> Option<String> {
        self.sufficient.get()?;
        let needs = self.needs();
        let is_data = |name: &Path| needs.data.contains(name) && !needs.keeps_data;
        let mut entries = self.entries_at(needs.stage);
        entries.retain(|entry| !entry.listing.is_empty());
        let names = entries.iter().map(|entry| entry.name.as_path());
        let links = self.links_at(needs.stage);
        let parts = [
            listed(names.clone().filter(|name| !is_data(name)))
                .map(|names| format!("its own copy of {names}")),
            listed(links.iter().map(|(link, _)| *link)).map(|names| format!("a link to {names}")),
            listed(names.filter(|name| is_data(name)))
                .map(|names| format!("no old data from {names}")),
        ];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        (!parts.is_empty()).then(|| format!("each node gets {}", parts.join("; ")))
    }
}

/// Whether a copy has the length and the time of its source.
fn is_intact(source: &Metadata, copy: &Metadata) -> bool {
    source.len() == copy.len() && source.modified().ok() == copy.modified().ok()
}

/// The first of some names in a sentence. `None` if there are none.
fn listed<'a>(names: impl Iterator<Item = &'a Path>) -> Option<String> {
    let mut names: Vec<String> = names.map(|name| outside::path(name).to_string()).collect();
    names.sort();
    let further = names.len().saturating_sub(MAX_LISTED);
    names.truncate(MAX_LISTED);
    match further {
        _ if names.is_empty() => None,
        0 => Some(names.join(", ")),
        _ => Some(format!("{} and {further} more", names.join(", "))),
    }
}
