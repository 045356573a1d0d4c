//! The header of a data folder, which says which node owns it. It is read first and never changed.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use serde::{Deserialize, Serialize};
use sibcheck_clocks::Actor;
use sibcheck_stores::{
    Base, Store,
    dynamo::{Detector, Quorums},
};

use super::{FolderErrorKind, HEADER, printable};

/// The format of the folder. Each version of this program reads and writes only one.
const FORMAT: u64 = 2;

/// The maximum length of a header.
const MAX_HEADER_BYTES: u64 = 1 << 20;

/// Identifies the node that owns the folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Header {
    /// See [`FORMAT`].
    sibcheck_node_format: u64,
    /// The store, including its planted bug if it has one.
    store: String,
    /// N, R and W, if the store has quorums.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    quorums: Option<String>,
    /// The node's name.
    node: String,
    /// The names of the cluster's nodes, in order.
    cluster: Vec<String>,
    /// Identifies the node's disk: the time when the folder was created, in milliseconds since
    /// 1970.
    pub(super) disk: u64,
}

impl Header {
    pub(super) fn of(store: Store, node: &Actor, cluster: &[Actor], disk: u64) -> Self {
        Self {
            sibcheck_node_format: FORMAT,
            store: kind(store),
            quorums: quorums(store),
            node: node.as_str().to_owned(),
            cluster: cluster
                .iter()
                .map(|name| name.as_str().to_owned())
                .collect(),
            disk,
        }
    }

    /// Reads the header from this file; `None` if there is no file.
    pub(super) fn read(path: &Path) -> Result<Option<Self>, FolderErrorKind> {
        /// The field that every format has.
        #[derive(Deserialize)]
        struct AnyFormat {
            sibcheck_node_format: u64,
        }
        let mut text = Vec::new();
        let read =
            File::open(path).and_then(|file| file.take(MAX_HEADER_BYTES).read_to_end(&mut text));
        match read {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(FolderErrorKind::failed("read its header"))?,
        };
        let damaged = |error: serde_json::Error| FolderErrorKind::Damaged {
            file: HEADER,
            what: printable(error),
        };
        let AnyFormat {
            sibcheck_node_format: theirs,
        } = serde_json::from_slice(&text).map_err(damaged)?;
        if theirs != FORMAT {
            return Err(FolderErrorKind::Version {
                theirs,
                ours: FORMAT,
            });
        }
        serde_json::from_slice(&text).map(Some).map_err(damaged)
    }

    pub(super) fn to_text(&self) -> String {
        let mut text = serde_json::to_string(self).unwrap_or_default();
        text.push('\n');
        text
    }

    /// Fails unless the folder belongs to a node of this store.
    pub(super) fn serves(&self, store: Store) -> Result<(), FolderErrorKind> {
        same("the store", &self.store, &kind(store))?;
        let text = |quorums: &Option<String>| quorums.clone().unwrap_or_else(|| "none".to_owned());
        same("the quorums", &text(&self.quorums), &text(&quorums(store)))
    }

    /// Fails unless both headers are equal, apart from the disk.
    pub(super) fn is(&self, ours: &Self) -> Result<(), FolderErrorKind> {
        same("the node", &self.node, &ours.node)?;
        same(
            "the cluster",
            &self.cluster.join(" "),
            &ours.cluster.join(" "),
        )?;
        let ours = Self {
            disk: self.disk,
            ..ours.clone()
        };
        // Also catches names with blanks, which can look equal when joined.
        same("the header", &self.to_text(), &ours.to_text())
    }
}

fn same(what: &'static str, theirs: &str, ours: &str) -> Result<(), FolderErrorKind> {
    if theirs == ours {
        return Ok(());
    }
    Err(FolderErrorKind::Foreign {
        what,
        theirs: printable(theirs),
        ours: printable(ours),
    })
}

fn kind(store: Store) -> String {
    match (store.breaks(), store.base()) {
        (None, base @ (Base::Dynamo(_) | Base::Raft(_) | Base::RaftTransactions)) => {
            base.family().to_owned()
        }
        _ => store.to_string(),
    }
}

fn quorums(store: Store) -> Option<String> {
    // The same data serves with any failure detector.
    let quorums = Quorums {
        detector: Detector::default(),
        ..store.quorums()
    };
    matches!(store.base(), Base::Dynamo(_)).then(|| quorums.to_string())
}
