//! What nodes see of the machine: the host names of their peers, and in virtual time a folder with a fixed path.

use std::{env, fmt::Write, fs, io, process::Command};

use nix::{
    mount::{MntFlags, MsFlags, mount, umount2},
    sched::{CloneFlags, unshare},
    unistd::sethostname,
};

use super::{NODE_FOLDER, PRIVATE_FOLDER, address_of};
use crate::{DATA_DIR_VARIABLE, confinement::TMPDIR, guardian::RUN_VARIABLE};

const HOSTS: &str = "/etc/hosts";

/// Where a node in virtual time keeps temporary files.
const TEMPORARY_FOLDER: &str = "/dev/shm/tmp";

fn mount_private_folder() -> nix::Result<()> {
    mount(
        Some("tmpfs"),
        PRIVATE_FOLDER,
        Some("tmpfs"),
        MsFlags::empty(),
        None::<&str>,
    )
}

fn bind(source: &str, target: &str) -> nix::Result<()> {
    mount(
        Some(source),
        target,
        None::<&str>,
        MsFlags::MS_BIND,
        None::<&str>,
    )
}

/// Makes the names of the nodes their host names, within the cluster's mount namespace.
pub(super) fn name_hosts(names: &[&str], hides_machine: bool) -> io::Result<()> {
    let mut hosts = String::new();
    for (node, name) in (0..).zip(names) {
        let _ = writeln!(hosts, "{} {name}", address_of(node));
    }
    hosts += &if hides_machine {
        "127.0.0.1 localhost\n".to_owned()
    } else {
        fs::read_to_string(HOSTS)?
    };
    let file = format!("{PRIVATE_FOLDER}/hosts");
    mount_private_folder()?;
    let bound = fs::write(&file, hosts).and_then(|()| Ok(bind(&file, HOSTS)?));
    umount2(PRIVATE_FOLDER, MntFlags::MNT_DETACH)?;
    bound
}

/// Gives a node's program the same host name, folder and variables in every run. The working directory must be the node's
/// folder.
pub(super) fn hide_machine(name: &str, command: &mut Command) -> io::Result<()> {
    unshare(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWUTS)?;
    sethostname(name).or_else(|_| sethostname("localhost"))?;
    mount_private_folder()?;
    fs::create_dir(NODE_FOLDER)?;
    bind(".", NODE_FOLDER)?;
    fs::create_dir(TEMPORARY_FOLDER)?;
    command
        .env(TMPDIR, TEMPORARY_FOLDER)
        .env(DATA_DIR_VARIABLE, NODE_FOLDER)
        .env("PWD", NODE_FOLDER)
        .env_remove("OLDPWD")
        .env_remove(RUN_VARIABLE);
    env::set_current_dir(NODE_FOLDER)
}
