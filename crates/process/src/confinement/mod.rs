//! What a node may change: the folder of its run, temporary files, caches, and the paths that the user allows.
//!
//! The kernel refuses every other change ([`kernel`]), whatever starts the node. The shared places outlive a run, so the
//! tracer reports how nodes use the files there ([`shared_files`]).

#[cfg(target_os = "linux")]
mod kernel;
#[cfg(not(target_os = "linux"))]
#[path = "absent.rs"]
mod kernel;
mod places;
mod refusals;
mod shared_files;
mod temporary;

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, OnceLock},
};

use sibcheck_base::{registry::lock, temporary::Temporary};

#[allow(unused_imports, reason = "some builds have no namespaces")]
pub(crate) use kernel::restrict_this_thread;
pub(crate) use kernel::{ConfinedThread, spawn_confined};
pub use refusals::Refusal;
#[allow(unused_imports, reason = "some builds have no tracer")]
pub(crate) use refusals::is_optional;
pub(crate) use refusals::{Refusals, mentions_denial};
use shared_files::SharedFileUse;
pub(crate) use temporary::NodeTemporary;

/// The environment variable with the folder for temporary files.
pub(crate) const TMPDIR: &str = "TMPDIR";

/// Whether this system can confine nodes.
pub fn can_confine() -> bool {
    kernel::is_available()
}

/// Where the nodes of one program may write, and what they have done outside their folders.
#[derive(Debug, Default)]
pub struct Confinement {
    /// The paths that the user has made writable.
    writable: Vec<PathBuf>,
    /// The paths in the program's command line, near which caches are looked for.
    named: Vec<PathBuf>,
    places: OnceLock<BTreeSet<PathBuf>>,
    /// The folder with the short names of the nodes' temporary folders; `None` if it cannot be created.
    links: OnceLock<Option<Temporary>>,
    refusals: Mutex<refusals::KnownRefusals>,
    shared_files: Mutex<SharedFileUse>,
}

impl Confinement {
    /// The confinement of a program whose command line has the `named` paths, and which may also change the `writable` ones.
    pub fn new(writable: Vec<PathBuf>, named: Vec<PathBuf>) -> Self {
        Self {
            writable,
            named,
            ..Self::default()
        }
    }

    /// The canonical paths below which every node may write.
    fn shared_places(&self) -> &BTreeSet<PathBuf> {
        self.places.get_or_init(|| {
            let mut places = places::usual(&self.named);
            places.extend(self.writable.iter().flat_map(|path| path.canonicalize()));
            places
        })
    }

    /// Whether an absolute path is in a place where every node may write.
    pub(crate) fn is_shared(&self, path: &Path) -> bool {
        let places = self.shared_places();
        path.ancestors().any(|folder| places.contains(folder))
    }

    /// Whether the kernel refuses any change. It does not if it is too old, or if everything is writable.
    pub(crate) fn is_enforced(&self) -> bool {
        can_confine() && !self.is_shared(Path::new("/"))
    }

    /// The first file that has carried state from one run into another, if there is one.
    pub fn outside_state(&self) -> Option<PathBuf> {
        lock(&self.shared_files).state.clone()
    }

    /// The first path in the working directory that a node could not change, without failing for it.
    pub fn harmless_refusal(&self) -> Option<PathBuf> {
        let here = places::working_directory();
        let known = lock(&self.refusals);
        let mut paths = known.harmless.iter();
        paths.find(|path| path.starts_with(&here)).cloned()
    }
}

/// The confinement of one node.
#[derive(Clone, Debug)]
pub struct NodeConfinement {
    pub(crate) program: Arc<Confinement>,
    /// The canonical path of the folder of its run, which holds its own folder and its log.
    pub(crate) run_folder: PathBuf,
    /// Whether the node's launcher applies it. A confined launcher could neither enter namespaces nor mount.
    pub(crate) is_left_to_launcher: bool,
}

impl NodeConfinement {
    /// The confinement of a node of this program, in a run whose folder exists.
    ///
    /// # Errors
    ///
    /// When the path of that folder cannot be resolved.
    pub fn new(program: &Arc<Confinement>, run_folder: &Path) -> std::io::Result<Self> {
        Ok(Self {
            program: Arc::clone(program),
            run_folder: run_folder.canonicalize()?,
            is_left_to_launcher: false,
        })
    }

    /// The paths below which the node may write; `None` if the kernel is to refuse nothing.
    pub(crate) fn writable_places(&self) -> Option<Vec<&Path>> {
        let shared = self.program.shared_places().iter();
        let all = shared.chain([&self.run_folder]).map(PathBuf::as_path);
        self.program.is_enforced().then(|| all.collect())
    }
}
