//! The helper processes of a cluster in namespaces: its owner, its supervisor, and the launcher of each node.

use std::{
    collections::BTreeSet,
    env,
    ffi::{OsStr, OsString},
    fs::{self, File},
    io::{self, BufRead, IoSlice, Write},
    mem::MaybeUninit,
    os::{
        fd::{AsFd, AsRawFd},
        unix::{fs::MetadataExt, process::ExitStatusExt},
    },
    path::Path,
    process::Command,
    thread,
    time::Duration,
};

use nix::{
    mount::{MsFlags, mount},
    sched::{CloneFlags, setns, unshare},
};
use rustix::{
    net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg},
    process::{Signal, WaitOptions, getegid, geteuid, pidfd_send_signal, wait},
    thread::{CapabilitySet, capabilities, configure_capability_in_ambient_set, set_capabilities},
};

use super::{
    END_OF_PLACES, EXIT_TIMEOUT, NAMESPACE_COMMAND, PRIVATE_FOLDER,
    links::{self, Host},
    mounts,
};
use crate::{confinement::restrict_this_thread, now, threads::numeric_entries};

/// The environment variable with a node's own address.
const ADDRESS_VARIABLE: &str = "SIBCHECK_ADDRESS";

/// The environment variable with the addresses of all nodes, as in `n1=10.77.0.1,n2=10.77.0.2`.
const ADDRESSES_VARIABLE: &str = "SIBCHECK_ADDRESSES";

/// The user and group as which root appears in the cluster, since some servers refuse to run as root.
const NOBODY: u32 = 65_534;

/// The supervisor's exit code if its stdin closed without a request to quit.
const ABANDONED: i32 = 3;

/// The exit code with which a shell says that a program could not be executed.
const NOT_EXECUTED: i32 = 126;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

const HOW_TO_ALLOW: &str = "user namespaces are switched off or used up. To allow them: `sudo sysctl \
    user.max_user_namespaces=10000`; on Ubuntu also `kernel.apparmor_restrict_unprivileged_userns=0`, on older Debian \
    `kernel.unprivileged_userns_clone=1`; in Docker `--security-opt seccomp=unconfined --security-opt apparmor=unconfined \
    --security-opt systempaths=unconfined`. Root also needs the capability CAP_SETFCAP (`--cap-add SETFCAP`)";

/// Takes the helper role that the arguments name, and returns the exit code. The process must not have started a thread.
pub fn run_namespace_helper(arguments: &[OsString]) -> i32 {
    let result = match arguments {
        [role, folder] if role == "own" => own(folder.as_ref()),
        [role] if role == "supervise" => supervise(),
        [
            role,
            host_name,
            supervisor,
            network,
            address,
            addresses,
            rest @ ..,
        ] if role == "launch"
            && let Some(end) = rest.iter().position(|word| word == END_OF_PLACES)
            && let (places, [_, program, arguments @ ..]) = rest.split_at(end) =>
        {
            let mut command = Command::new(program);
            command.args(arguments);
            command.envs([(ADDRESS_VARIABLE, address), (ADDRESSES_VARIABLE, addresses)]);
            return launch(supervisor, network, host_name, places, command).unwrap_or_else(
                |error| {
                    // This is the node's log.
                    let _ = writeln!(io::stderr(), "sibcheck: failed to start the node: {error}");
                    NOT_EXECUTED
                },
            );
        }
        _ => Err(io::ErrorKind::InvalidInput.into()),
    };
    result.unwrap_or_else(|error| {
        respond(Err(error));
        1
    })
}

fn respond(result: io::Result<String>) {
    // If nobody reads this any more, stdin is closed as well.
    let _ = match result {
        Ok(words) => writeln!(io::stdout(), "ok {words}"),
        Err(error) => writeln!(io::stdout(), "error {error}"),
    };
}

/// Creates the cluster's namespaces, starts the supervisor in them, and responds with its pid.
fn own(folder: &Path) -> io::Result<i32> {
    create_namespaces().map_err(|error| io::Error::other(format!("{error}; {HOW_TO_ALLOW}")))?;
    // Only ambient capabilities survive the `exec` of a user other than root.
    let mut sets = capabilities(None)?;
    let needed = CapabilitySet::SYS_ADMIN
        | CapabilitySet::NET_ADMIN
        | CapabilitySet::NET_RAW
        | CapabilitySet::SYS_PTRACE;
    sets.inheritable = needed;
    set_capabilities(None, sets)?;
    for capability in needed {
        configure_capability_in_ambient_set(capability, true)?;
    }
    let mut supervisor = Command::new(env::current_exe()?)
        .args([NAMESPACE_COMMAND, "supervise"])
        .spawn()?;
    respond(Ok(supervisor.id().to_string()));
    // This returns only when all processes of the cluster are gone.
    if supervisor.wait()?.code() == Some(ABANDONED) {
        let _ = fs::remove_dir_all(folder);
        let _ = folder.parent().map(fs::remove_dir);
    }
    Ok(0)
}

fn create_namespaces() -> io::Result<()> {
    let (user, group) = (geteuid().as_raw(), getegid().as_raw());
    unshare(
        CloneFlags::CLONE_NEWUSER
            | CloneFlags::CLONE_NEWPID
            | CloneFlags::CLONE_NEWNS
            | CloneFlags::CLONE_NEWIPC
            | CloneFlags::CLONE_NEWNET,
    )?;
    let map = |id| format!("{} {id} 1", if id == 0 { NOBODY } else { id });
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", map(user))?;
    fs::write("/proc/self/gid_map", map(group))
}

/// Serves requests as process 1 of the cluster.
fn supervise() -> io::Result<i32> {
    // Containers that mask parts of `/proc` forbid this. Then `/proc` shows the pids of the host, which few servers notice.
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    let _ = mount(Some("proc"), "/proc", Some("proc"), flags, None::<&str>);
    // Orphans are reaped, since a zombie would keep the lock of a pid file.
    thread::Builder::new().spawn(|| {
        loop {
            if wait(WaitOptions::empty()).is_err() {
                thread::sleep(POLL_INTERVAL * 10);
            }
        }
    })?;
    let mut hosts = Vec::new();
    for line in io::stdin().lock().lines() {
        match line?.as_str() {
            "quit" => return Ok(0),
            request => respond(serve(&mut hosts, request)),
        }
    }
    Ok(ABANDONED)
}

fn serve(hosts: &mut Vec<Host>, request: &str) -> io::Result<String> {
    let invalid = || io::Error::other(format!("invalid request {request:?}"));
    let mut words = request.split(' ');
    let verb = words.next().unwrap_or_default();
    if let ("create", [is_relayed, ports, names @ ..]) =
        (verb, &words.clone().collect::<Vec<_>>()[..])
    {
        let ports: Vec<u16> = ports.split(',').flat_map(str::parse).collect();
        *hosts = create(names, &ports, *is_relayed == "true")?;
        let descriptors: Vec<_> = hosts
            .iter()
            .map(|host| host.namespace.as_raw_fd().to_string())
            .collect();
        return Ok(descriptors.join(" "));
    }
    let numbers: Result<Vec<u8>, _> = words.map(str::parse).collect();
    let mut response = Vec::new();
    let host = |node: u8| hosts.get(usize::from(node)).ok_or_else(invalid);
    match (verb, numbers.as_deref()) {
        ("cut" | "heal", Ok(&[from, to])) => host(from)?.route(to, verb == "cut")?,
        ("count", Ok([])) => {
            let nodes = u8::try_from(hosts.len()).map_err(io::Error::other)?;
            for host in &*hosts {
                response.extend(host.packets_sent(nodes)?.iter().map(u64::to_string));
            }
        }
        ("signal", Ok(&[node, signal])) => {
            let signal = Signal::from_named_raw(signal.into()).ok_or_else(invalid)?;
            signal_all(host(node)?, signal)?;
            // In virtual time the node may restart at once.
            while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
        }
        _ => return Err(invalid()),
    }
    Ok(response.join(" "))
}

/// Builds the network, and sends the taps of a relayed one through stdin, which is a socket.
fn create(names: &[&str], localhost_ports: &[u16], is_relayed: bool) -> io::Result<Vec<Host>> {
    // Where mounts are forbidden, nodes still have their addresses.
    let _ = mounts::name_hosts(names, is_relayed);
    let nodes = u8::try_from(names.len()).map_err(io::Error::other)?;
    let (hosts, taps) = links::create(nodes, localhost_ports, is_relayed)?;
    for tap in taps {
        let descriptors = [tap.as_fd()];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(&descriptors));
        sendmsg(
            io::stdin(),
            &[IoSlice::new(&[0])],
            &mut control,
            SendFlags::empty(),
        )?;
    }
    Ok(hosts)
}

/// Sends a signal to all processes of a node, including those that are forked meanwhile. After SIGKILL it waits until they
/// are gone.
fn signal_all(host: &Host, signal: Signal) -> io::Result<()> {
    let namespace = host.namespace.metadata()?.ino();
    let deadline = now() + EXIT_TIMEOUT;
    let mut signalled = BTreeSet::new();
    while now() < deadline {
        let mut is_done = true;
        for pid in numeric_entries("/proc")? {
            // The folder identifies the process, whichever namespace `/proc` belongs to.
            let Ok(folder) = File::open(format!("/proc/{pid}")) else {
                continue;
            };
            if network_of(pid) == Some(namespace) && pidfd_send_signal(folder, signal).is_ok() {
                is_done &= !signalled.insert(pid) && signal != Signal::KILL;
            }
        }
        if is_done {
            break;
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// The inode of the network namespace of a process; `None` once all its threads have exited.
fn network_of(pid: u32) -> Option<u64> {
    let threads = numeric_entries(&format!("/proc/{pid}/task")).ok()?;
    let namespace = |thread| fs::metadata(format!("/proc/{pid}/task/{thread}/ns/net")).ok();
    Some(threads.into_iter().find_map(namespace)?.ino())
}

/// Runs a node's program in the namespaces of the cluster, and in the network namespace that the supervisor has open under
/// this descriptor. The program may write only in the `places`, if there are any. Returns its exit code as a shell does.
fn launch(
    supervisor: &OsStr,
    network: &OsStr,
    host_name: &OsStr,
    places: &[OsString],
    mut command: Command,
) -> io::Result<i32> {
    let supervisor = Path::new("/proc").join(supervisor);
    // The user namespace comes first, since it grants the right to enter the others.
    let paths = ["user", "ipc", "pid", "mnt"].map(|kind| supervisor.join("ns").join(kind));
    let paths = paths
        .into_iter()
        .chain([supervisor.join("fd").join(network)]);
    let namespaces = paths.map(File::open).collect::<io::Result<Vec<_>>>()?;
    // Entering a mount namespace resets it.
    let folder = env::current_dir()?;
    for namespace in namespaces {
        setns(namespace, CloneFlags::empty())?;
    }
    env::set_current_dir(folder)?;
    if !host_name.is_empty() {
        mounts::hide_machine(&host_name.to_string_lossy(), &mut command)?;
    }
    if !places.is_empty() {
        let mut places: Vec<&Path> = places.iter().map(Path::new).collect();
        places.extend((!host_name.is_empty()).then_some(Path::new(PRIVATE_FOLDER)));
        restrict_this_thread(&places)?;
    }
    let status = command.status()?;
    Ok(status.code().unwrap_or(128 + status.signal().unwrap_or(0)))
}
