//! A node's own temporary folder.
//!
//! It lies beside the node's folder, so it survives restarts and ends with the run. The node reaches it through a short link
//! in the system's temporary folder, because the path of a socket cannot exceed 107 bytes.

use std::{
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use sibcheck_base::{files::create_folder, random::stable_hash, temporary::Temporary};

use super::Confinement;

/// The temporary folder of a running node. Dropping it removes only the link.
#[derive(Debug)]
pub(crate) struct NodeTemporary {
    folder: PathBuf,
    link: Option<PathBuf>,
}

impl NodeTemporary {
    /// Creates the temporary folder of the node whose own folder has this absolute path, unless it exists.
    pub(crate) fn create(program: &Confinement, node_folder: &Path) -> io::Result<Self> {
        let folder = node_folder.with_added_extension("tmp");
        create_folder(&folder)?;
        let name = format!("{:016x}", stable_hash(&folder.to_string_lossy()));
        let links = program.links.get_or_init(|| Temporary::new("tmp").ok());
        let link = links.as_ref().map(|links| links.path().join(name));
        let link = link.and_then(|link| std::path::absolute(link).ok());
        Ok(Self {
            link: link.filter(|link| symlink(&folder, link).is_ok()),
            folder,
        })
    }

    /// The value of the node's `TMPDIR`.
    pub(crate) fn path(&self) -> &Path {
        self.link.as_ref().unwrap_or(&self.folder)
    }
}

impl Drop for NodeTemporary {
    fn drop(&mut self) {
        if let Some(link) = &self.link {
            // A link that stays goes with the folder of all links.
            let _ = fs::remove_file(link);
        }
    }
}
