//! A private network for a cluster of real servers, made without privileges.
//!
//! A cluster has a user, PID, mount and IPC namespace, and each node has a network namespace. This process cannot enter
//! them, since it has threads, so the `sibcheck` binary is started in three helper roles:
//!
//! - The *owner* creates the cluster's namespaces, and waits for the supervisor.
//! - The *supervisor* is process 1 of the cluster. It builds the network (`links`), and serves the requests of
//!   [`Namespaces`], one line each. When its stdin closes or it is killed, the kernel kills all processes of the cluster.
//! - A *launcher* enters the namespaces of one node, starts the node's program without any capability, and waits for it.
//!
//! A node's processes are those in its network namespace, whatever their parent, session or environment.

#[cfg(all(target_os = "linux", feature = "namespaces"))]
mod helpers;
#[cfg(all(target_os = "linux", feature = "namespaces"))]
mod links;
mod listeners;
#[cfg(all(target_os = "linux", feature = "namespaces"))]
mod mounts;
mod tap;

#[cfg(all(target_os = "linux", feature = "namespaces"))]
pub use helpers::run_namespace_helper;
#[allow(unused_imports, reason = "some platforms lack the tracer")]
pub(crate) use listeners::ports;
pub(crate) use listeners::{keepalive_ports, listeners};
pub use tap::Tap;

use std::{
    io::{self, BufRead, BufReader, Write},
    net::Ipv4Addr,
    os::{
        fd::OwnedFd,
        unix::{net::UnixStream, process::CommandExt},
    },
    path::Path,
    process::{Child, ChildStdout, Command, Stdio},
    thread,
    time::Duration,
};

use rustix::process::Signal;

use super::{ExternalError, Launch, locate, now};

/// The hidden subcommand of all helper roles.
pub const NAMESPACE_COMMAND: &str = "__namespaces";

/// The folder that each node in virtual time has for itself, in memory.
#[allow(dead_code, reason = "some builds have neither helpers nor a tracer")]
pub(crate) const PRIVATE_FOLDER: &str = "/dev/shm";

/// Where such a node sees its own files.
#[allow(dead_code, reason = "some builds have neither helpers nor a tracer")]
pub(crate) const NODE_FOLDER: &str = "/dev/shm/node";

/// The argument of a launcher that follows the places where its node may write. Without any, the node is not confined.
const END_OF_PLACES: &str = "--";

/// The largest packet on a relayed link.
const MTU: u16 = u16::MAX;

/// The maximum time for the processes of a cluster to die.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Stands in for the helper roles where there are no namespaces, and returns the exit code.
#[cfg(not(all(target_os = "linux", feature = "namespaces")))]
pub fn run_namespace_helper(_arguments: &[std::ffi::OsString]) -> i32 {
    let _ = writeln!(io::stdout(), "error they exist on Linux only");
    1
}

/// The namespaces of one cluster. Dropping this kills all its processes.
#[derive(Debug)]
pub struct Namespaces {
    helper: String,
    owner: Child,
    requests: UnixStream,
    responses: BufReader<ChildStdout>,
    /// The supervisor's pid, as seen from here.
    supervisor: String,
    /// The supervisor's file descriptor for each node's network namespace.
    descriptors: Vec<String>,
    names: Vec<String>,
}

impl Namespaces {
    /// The most nodes of a cluster. Each pair has a link of its own.
    pub const MAX_NODES: u32 = 16;

    /// Creates the network for nodes with these names. `helper` is a program that passes the arguments after
    /// [`NAMESPACE_COMMAND`] to [`run_namespace_helper`]. `folder` is removed if this process dies first.
    /// The ports on localhost belong to the nodes in turn. If the network `is_relayed`, no link joins two nodes, and the
    /// caller gets a tap for each.
    ///
    /// # Errors
    ///
    /// When the system does not allow it. The message has the remedy.
    pub fn create(
        helper: Option<&Path>,
        names: Vec<String>,
        folder: &Path,
        localhost_ports: &[u16],
        is_relayed: bool,
    ) -> io::Result<(Self, Vec<Tap>)> {
        let created = Self::start(helper, names, folder).and_then(|mut namespaces| {
            let taps = namespaces.connect(localhost_ports, is_relayed)?;
            Ok((namespaces, taps))
        });
        created.map_err(|error| {
            io::Error::new(
                error.kind(),
                format!("failed to create network namespaces: {error}"),
            )
        })
    }

    fn start(helper: Option<&Path>, names: Vec<String>, folder: &Path) -> io::Result<Self> {
        if names.len() > Self::MAX_NODES as usize {
            let limit = Self::MAX_NODES;
            return Err(io::Error::other(format!("at most {limit} nodes fit")));
        }
        let helper = helper.and_then(Path::to_str).ok_or_else(|| {
            io::Error::other("they need the sibcheck binary, at a path that is valid UTF-8")
        })?;
        let (requests, input) = UnixStream::pair()?;
        let mut owner = Command::new(helper)
            .args([NAMESPACE_COMMAND, "own"])
            .arg(std::path::absolute(folder)?)
            // Ctrl-C must not reach it before this process has handled it.
            .process_group(0)
            .stdin(OwnedFd::from(input))
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let Some(responses) = owner.stdout.take() else {
            return Err(io::ErrorKind::BrokenPipe.into());
        };
        let mut namespaces = Self {
            helper: helper.to_owned(),
            owner,
            requests,
            responses: BufReader::new(responses),
            supervisor: String::new(),
            descriptors: Vec::new(),
            names,
        };
        namespaces.supervisor = namespaces.receive()?.concat();
        Ok(namespaces)
    }

    /// Has the supervisor build the network.
    fn connect(&mut self, localhost_ports: &[u16], is_relayed: bool) -> io::Result<Vec<Tap>> {
        let ports: Vec<String> = localhost_ports.iter().map(u16::to_string).collect();
        self.descriptors = self.call(&format!(
            "create {is_relayed} {} {}",
            ports.join(","),
            self.names.join(" ")
        ))?;
        let tapped = (0..).take(if is_relayed { self.names.len() } else { 0 });
        tapped
            .map(|node| Tap::from_supervisor(node, &self.requests))
            .collect()
    }

    /// The name and the address of each node.
    pub fn addresses(&self) -> impl Iterator<Item = (&str, Ipv4Addr)> {
        (self.names.iter().map(String::as_str)).zip((0..).map(address_of))
    }

    /// Changes a launch so that its program runs in the namespaces of a node.
    ///
    /// # Errors
    ///
    /// When the program does not exist.
    pub fn wrap(&self, node: usize, mut launch: Launch) -> Result<Launch, ExternalError> {
        if let Some(program) = launch.argv.first_mut() {
            *program = locate(&launch.name, program)?
                .to_string_lossy()
                .into_owned();
        }
        let addresses = self.addresses();
        let addresses = addresses.map(|(name, address)| format!("{name}={address}"));
        let addresses: Vec<String> = addresses.collect();
        let own = self.addresses().nth(node).map(|(_, own)| own.to_string());
        let launcher = [
            self.helper.clone(),
            NAMESPACE_COMMAND.to_owned(),
            "launch".to_owned(),
            // The host name, for a program from which the machine is hidden.
            launch.tracing.map_or_default(|_| self.names[node].clone()),
            self.supervisor.clone(),
            self.descriptors[node].clone(),
            own.unwrap_or_default(),
            addresses.join(","),
        ];
        let mut places = Vec::new();
        if let Some(confinement) = &mut launch.confinement {
            confinement.is_left_to_launcher = true;
            let paths = confinement.writable_places().into_iter().flatten();
            places.extend(paths.filter_map(Path::to_str).map(str::to_owned));
        }
        places.push(END_OF_PLACES.to_owned());
        launch.argv.splice(..0, launcher.into_iter().chain(places));
        Ok(launch)
    }

    /// Cuts or heals the link from one node to another, in this direction only.
    ///
    /// # Errors
    ///
    /// When the supervisor has failed.
    pub fn set_cut(&mut self, from: u32, to: u32, is_cut: bool) -> io::Result<()> {
        let verb = if is_cut { "cut" } else { "heal" };
        self.call(&format!("{verb} {from} {to}")).map(drop)
    }

    /// The number of packets sent on each link so far, cut or not, at the index sender × nodes + receiver.
    ///
    /// # Errors
    ///
    /// When the supervisor has failed.
    pub fn packets_sent(&mut self) -> io::Result<Vec<u64>> {
        let counts = self.call("count")?.into_iter();
        counts
            .map(|count| count.parse().map_err(io::Error::other))
            .collect()
    }

    /// Kills all processes of a node, and waits until they are gone.
    ///
    /// # Errors
    ///
    /// When the supervisor has failed.
    pub fn kill(&mut self, node: u32) -> io::Result<()> {
        self.signal(node, Signal::KILL)
    }

    /// Stops or continues all processes of a node.
    ///
    /// # Errors
    ///
    /// When the supervisor has failed.
    pub fn set_paused(&mut self, node: u32, is_paused: bool) -> io::Result<()> {
        self.signal(
            node,
            if is_paused {
                Signal::STOP
            } else {
                Signal::CONT
            },
        )
    }

    fn signal(&mut self, node: u32, signal: Signal) -> io::Result<()> {
        self.call(&format!("signal {node} {}", signal.as_raw()))
            .map(drop)
    }

    fn call(&mut self, request: &str) -> io::Result<Vec<String>> {
        self.requests.write_all(format!("{request}\n").as_bytes())?;
        self.receive()
    }

    /// Reads a response: `ok` and some words, or `error` and a message.
    fn receive(&mut self) -> io::Result<Vec<String>> {
        let mut line = String::new();
        self.responses.read_line(&mut line)?;
        match line.split_once(' ') {
            Some(("ok", words)) => Ok(words.split_whitespace().map(str::to_owned).collect()),
            Some((_, message)) => Err(io::Error::other(message.trim_end())),
            None => Err(io::Error::other("their helper process has died")),
        }
    }
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        // If this fails, the supervisor is gone already.
        let _ = self.requests.write_all(b"quit\n");
        let deadline = now() + EXIT_TIMEOUT;
        while matches!(self.owner.try_wait(), Ok(None)) && now() < deadline {
            thread::sleep(Duration::from_millis(2));
        }
    }
}

/// The address of the node at a position, from 0.
const fn address_of(node: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, node + 1)
}

/// The MAC address of the node at a position.
const fn mac_address(node: u8) -> [u8; 6] {
    [2, 0, 0, 0, 0, node + 1]
}
