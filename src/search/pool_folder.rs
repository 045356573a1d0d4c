//! The corpus of a search: a folder of plans that reached new behaviour.
//!
//! Files are written atomically and named by their content, so a corpus survives a kill, and corpora are merged by
//! copying one into the other. Each subject has a subfolder for each set of bounds, since a plan with other faults or
//! another claim could accuse it wrongly.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use sibcheck_base::{
    files::{self, FileKind},
    outside,
    random::stable_hash,
    sorting::Order,
};
use sibcheck_results::exit::Failure;
use sibcheck_simulator::{
    plans::{Plan, Shape},
    workloads::Dialect,
};
use sibcheck_stores::Store;

use crate::observer::Observer;

/// A folder of plans. As an iterator it reads those that were there at the start.
#[derive(Clone)]
pub(super) struct PoolFolder {
    folder: PathBuf,
    store: Option<Store>,
    /// The dialects of the plans that may be run.
    dialects: [Option<Dialect>; 2],
    unread: Vec<PathBuf>,
}

impl PoolFolder {
    /// Opens the subfolder of `root` for a subject and its bounds.
    pub(super) fn open(
        root: &Path,
        (name, command_line): (&str, &str),
        store: Option<Store>,
        shape: &Shape,
        replaces_disks: bool,
    ) -> Result<Self, Failure> {
        // The size of a program's runs varies, and so does the guess that a counter takes negative numbers.
        let counter = name.parse().ok().filter(Dialect::is_counter);
        let bounds = Shape {
            program: counter.or_else(|| shape.program.clone()),
            operations: 1,
            clients: 1,
            keys: 1,
            groups: 1,
            ..shape.clone()
        };
        let dialects = [shape.program.clone(), bounds.program.clone()];
        let disks = if replaces_disks { " disks" } else { "" };
        let name = name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
        let folder_of = |bounds: &serde_json::Value| {
            let id = stable_hash(&format!("{command_line}{disks} {bounds}")) >> 32;
            root.join(format!("{name}-{id:08x}"))
        };
        let mut bounds = serde_json::json!(bounds);
        let mut folder = folder_of(&bounds);
        if let Some(store) = store.filter(|store| store.bug().is_some()) {
            // Pools of version 0.1.0 may be named by the bug, and not by its base.
            bounds["store"] = store.to_string().into();
            let old = folder_of(&bounds);
            if old.is_dir() {
                folder = old;
            }
        }
        let list = || {
            files::create_folder(&folder)?;
            fs::read_dir(&folder)?
                .map(|entry| Ok(entry?.path()))
                .collect()
        };
        let listed: io::Result<Vec<PathBuf>> = list();
        let mut unread = listed.map_err(|error| failure(&folder, &error))?;
        unread.retain(|path| {
            path.extension()
                .is_some_and(|extension| extension == "json")
        });
        unread.order();
        Ok(Self {
            folder,
            store,
            dialects,
            unread,
        })
    }

    /// Announces and returns the plans that were there at the start, if any.
    pub(super) fn saved_plans(
        &self,
        observer: &dyn Observer,
    ) -> Option<Box<dyn Iterator<Item = Result<Plan, String>> + Send>> {
        if self.unread.is_empty() {
            return None;
        }
        observer.note(&format!(
            "resuming with {} plans in {}",
            self.unread.len(),
            outside::path(&self.folder)
        ));
        Some(Box::new(self.clone()))
    }

    /// Saves a plan, unless it is there already.
    pub(super) fn add(&self, plan: &Plan) -> Result<(), Failure> {
        let mut text = Vec::new();
        let saved = plan.write(&mut text).and_then(|()| {
            let id = stable_hash(&String::from_utf8_lossy(&text));
            let path = self.folder.join(format!("{id:016x}.json"));
            if path.exists() {
                return Ok(());
            }
            files::in_folder(&self.folder, || {
                files::write(&path, |out| out.write_all(&text))
            })
        });
        saved.map_err(|error| failure(&self.folder, &error))
    }
}

impl Iterator for PoolFolder {
    type Item = Result<Plan, String>;

    fn next(&mut self) -> Option<Self::Item> {
        let path = self.unread.pop()?;
        let text =
            crate::text_file::read_text(&path, FileKind::Plan).map_err(|error| error.to_string());
        let why = match text.and_then(|text| Plan::read(&text).map_err(|error| error.to_string())) {
            Ok(plan) if plan.store == self.store && self.dialects.contains(&plan.program) => {
                return Some(Ok(plan));
            }
            Ok(_) => "it is a plan for another store or dialect".to_owned(),
            Err(why) => why,
        };
        Some(Err(format!(
            "skipping {}: {}",
            outside::path(&path),
            outside::Outside(why)
        )))
    }
}

fn failure(folder: &Path, error: &io::Error) -> Failure {
    Failure::machine(format!(
        "failed to use the plan pool {}: {error}; name another folder with --corpus",
        outside::path(folder)
    ))
}
