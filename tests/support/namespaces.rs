//! Network namespaces for tests of servers.
#![allow(clippy::panic, reason = "a panic fails the test")]

use std::path::Path;

use sibcheck_process::Namespaces;

use super::skip;

/// A cluster of three nodes; `None` if this machine allows none.
pub(crate) fn cluster() -> Option<Namespaces> {
    let names = ["n1", "n2", "n3"].map(str::to_owned).to_vec();
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("no-such-folder/cluster");
    let program = env!("CARGO_BIN_EXE_sibcheck");
    match Namespaces::create(Some(program.as_ref()), names, &folder, &[], false) {
        Ok((cluster, _)) => Some(cluster),
        Err(error) if error.to_string().contains("sudo") && std::env::var_os("CI").is_none() => {
            skip(&format!("network namespaces: {error}"));
            None
        }
        Err(error) => panic!("{error}"),
    }
}
