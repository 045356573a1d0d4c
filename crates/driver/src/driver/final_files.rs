//! Reads what the nodes of a run have in their folders at its end, for the folder of a finding.

use std::{fs::File, io::Read, path::Path};

use sibcheck_base::{outside, secrets};
use sibcheck_process::node_folder;

use super::Program;

/// The most bytes and files that are kept of one node.
const MAX_BYTES: u64 = 4 << 20;
const MAX_FILES: usize = 100;

/// The extension of the folder with a node's files.
pub const FILES_EXTENSION: &str = "files";

/// The list of the files that are beyond these limits, or cannot be read.
const LEFT_OUT: &str = "sibcheck-left-out.txt";

impl Program {
    /// The regular files that the nodes in a run's folder have written, without secrets, the smallest first, by their paths in a finding's folder.
    pub(crate) fn final_files(&self, run: &Path, nodes: u32) -> Vec<(String, Vec<u8>)> {
        let mut all = Vec::new();
        for name in (0..nodes).map(|node| self.names.of(node)) {
            let files = self.files_in(&run.join(name.as_str())).into_iter();
            all.extend(
                files.map(|(path, content)| (format!("{name}.{FILES_EXTENSION}/{path}"), content)),
            );
        }
        all
    }

    fn files_in(&self, folder: &Path) -> Vec<(String, Vec<u8>)> {
        // They only help to explain a finding, which an error here must not cost.
        let mut written = Vec::from_iter(node_folder::list(folder).unwrap_or_default());
        written.retain(|(path, file)| file.is_file() && !self.files.is_intact_copy(path, file));
        written.sort_by_key(|(_, file)| file.len());
        let mut kept = Vec::new();
        let mut left_out = Vec::new();
        let mut room = MAX_BYTES;
        for (path, file) in written {
            let mut content = Vec::new();
            let mut read = || {
                File::open(folder.join(&path))?
                    .take(room)
                    .read_to_end(&mut content)
            };
            if kept.len() < MAX_FILES && file.len() <= room && read().is_ok() {
                room -= content.len() as u64;
                let content = secrets::masked_bytes(&content).into_owned();
                kept.push((path.to_string_lossy().into_owned(), content));
            } else {
                left_out.push(format!("{}: {} bytes\n", outside::path(&path), file.len()));
            }
        }
        if !left_out.is_empty() {
            kept.push((LEFT_OUT.to_owned(), left_out.concat().into_bytes()));
        }
        kept
    }
}
