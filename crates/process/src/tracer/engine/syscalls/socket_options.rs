//! Syscalls that create and configure sockets, and what the tracer keeps of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    ops::Range,
    os::fd::AsFd,
};

use nix::{
    libc,
    sys::socket::{getsockopt, sockopt::PeerCredentials},
};
use rustix::net::{AddressFamily, SocketType, getpeername, getsockname, sockopt};
use sibcheck_base::random::mixed;
use sibcheck_ptrace::take_dropped_packets;

use super::{
    super::{
        Tracer,
        descriptors::{self, Descriptor},
        memory::{BorrowedMemory, TimeValue},
        processor::{Registers, Syscall},
        thread::Channel,
    },
    Call, Decision, EntryAction, socket_filter,
};
use crate::Tap;

const TIMEOUT_OPTIONS: [i32; 2] = [libc::SO_RCVTIMEO, libc::SO_SNDTIMEO];

/// The ports that sockets get in turn. They are below those that gRPC servers usually listen on.
const PORTS: Range<u64> = 32_768..49_152;

/// The socket option `IP_LOCAL_PORT_RANGE` of Linux 6.3.
const LOCAL_PORT_RANGE: u64 = 51;

/// The state of a program's sockets.
#[derive(Debug)]
pub(in super::super) struct Sockets {
    /// Chooses the first port. Peers may still have connections to the node's previous start.
    port_seed: u64,
    /// The number of internet sockets so far.
    count: u64,
    /// Timeouts in nanoseconds, by the inode of their socket and by `SO_RCVTIMEO` or `SO_SNDTIMEO`.
    timeouts: BTreeMap<(u64, i32), u64>,
    /// The threads that wait for a connection on a socket with a timeout, and the inode of that socket.
    accepting: BTreeMap<i32, u64>,
    /// The threads that have sent an acknowledgement, and repeat their read next.
    acknowledged: BTreeSet<i32>,
    /// Whether a connected socket leads to the same node, by its inode.
    is_local: BTreeMap<u64, bool>,
    /// The processes that have installed the filter for sockets.
    filtered: BTreeSet<i32>,
    /// Whether any process ever has.
    pub(super) are_filtered: bool,
    tap: Option<Tap>,
    /// The program has written to a socket since it was last idle.
    has_sent: bool,
    /// Whether it has sent anything to a server outside it; `None` unless that is watched.
    pub(in super::super) has_called_outside: Option<bool>,
    /// The ports on which it has listened since then.
    listening_ports: BTreeSet<u16>,
}

impl Sockets {
    /// The sockets of the start of a node that has this random stream.
    pub(in super::super) fn new(stream: u64, tap: Option<Tap>) -> Self {
        Self {
            port_seed: mixed(0, stream),
            count: 0,
            timeouts: BTreeMap::new(),
            accepting: BTreeMap::new(),
            acknowledged: BTreeSet::new(),
            is_local: BTreeMap::new(),
            filtered: BTreeSet::new(),
            are_filtered: false,
            tap,
            has_sent: false,
            has_called_outside: None,
            listening_ports: BTreeSet::new(),
        }
    }

    pub(in super::super) fn remove_thread(&mut self, tid: i32) {
        self.accepting.remove(&tid);
        self.acknowledged.remove(&tid);
        self.filtered.remove(&tid);
    }

    /// Makes room in the tap for the packets of the next call.
    pub(super) fn before_output(&mut self) {
        if let Some(tap) = &self.tap
            && std::mem::replace(&mut self.has_sent, true)
        {
            // The driver reports a link that is gone.
            let _ = tap.drain();
        }
    }

    /// Whether the tap has overflowed since the program was last idle.
    pub(in super::super) fn take_overflow(&mut self) -> bool {
        std::mem::take(&mut self.has_sent)
            && self
                .tap
                .as_ref()
                .is_some_and(|tap| take_dropped_packets(tap.as_fd()).is_ok_and(|count| count > 0))
    }

    /// The timeout that an option gives a socket, in nanoseconds.
    pub(super) fn timeout(&self, inode: u64, option: i32) -> Option<u64> {
        self.timeouts
            .get(&(inode, option))
            .copied()
            .filter(|timeout| *timeout > 0)
    }

    /// Notes that a thread accepts a connection. Returns whether that will inherit a timeout.
    pub(super) fn on_accept(&mut self, tid: i32, listener: u64) -> bool {
        let inherits = TIMEOUT_OPTIONS
            .iter()
            .any(|option| self.timeout(listener, *option).is_some());
        if inherits {
            self.accepting.insert(tid, listener);
        }
        inherits
    }

    /// Passes the timeouts on, if the wait of a thread has ended with such a connection.
    pub(super) fn on_wait_end(&mut self, tid: i32) -> nix::Result<()> {
        if let Some(listener) = self.accepting.remove(&tid)
            && let Ok(number) = u32::try_from(Registers::of(tid)?.result())
            && let Descriptor::Socket(accepted) = Descriptor::of(tid, number)
        {
            for option in TIMEOUT_OPTIONS {
                self.timeouts.insert(
                    (accepted, option),
                    self.timeout(listener, option).unwrap_or(0),
                );
            }
        }
        Ok(())
    }

    /// Whether the socket of a call leads to the same node. Without a tap, all do.
    pub(super) fn query_local(&mut self, call: &Call, inode: u64) -> bool {
        let query = || {
            let socket = descriptors::duplicate(call.process, call.syscall.int(0))?;
            let own = getsockname(&socket).ok()?;
            let peer = getpeername(&socket).ok()??;
            Some(
                own.address_family() == AddressFamily::UNIX
                    || SocketAddr::try_from(own).ok()?.ip()
                        == SocketAddr::try_from(peer).ok()?.ip(),
            )
        };
        self.tap.is_none()
            || *self
                .is_local
                .entry(inode)
                .or_insert_with(|| query().unwrap_or(false))
    }

    /// The port for the next socket. Once all were used, the kernel has to find a free one.
    fn next_port(&mut self) -> Option<u64> {
        let ports = PORTS.end - PORTS.start;
        self.count += 1;
        (self.count <= ports).then(|| PORTS.start + (self.port_seed % ports + self.count) % ports)
    }
}

/// Whether the socket of a call is a stream to a process outside the program. `None` if that is unknown.
pub(super) fn leads_outside(tracer: &mut Tracer, call: &Call) -> Option<bool> {
    if let Some(ports) = tcp_ports(tracer, call) {
        let listening = &tracer.sockets.listening_ports;
        return Some(!ports.iter().any(|port| listening.contains(port)));
    }
    let socket = descriptors::duplicate(call.process, call.syscall.int(0))?;
    if sockopt::socket_type(&socket).ok()? != SocketType::STREAM
        || getsockname(&socket).ok()?.address_family() != AddressFamily::UNIX
    {
        return Some(false);
    }
    let peer = getsockopt(&socket, PeerCredentials).ok()?.pid();
    Some(tracer.threads.state(peer).is_none())
}

/// The local and remote port of a call's TCP socket. They come from `/proc`, since containers refuse to duplicate it.
fn tcp_ports(tracer: &mut Tracer, call: &Call) -> Option<[u16; 2]> {
    match tracer.descriptor(call) {
        Descriptor::Socket(inode) => crate::namespaces::ports(call.process.cast_unsigned(), inode),
        _ => None,
    }
}

/// Makes sure that the calls on a new socket are traced, and chooses the port that it gets unless it is bound to another.
pub(super) fn socket(tracer: &mut Tracer, call: &Call) -> Decision {
    let is_internet = matches!(
        call.syscall.int(0).cast_signed(),
        libc::AF_INET | libc::AF_INET6
    );
    let port = is_internet.then(|| tracer.sockets.next_port()).flatten();
    if !tracer.rules.strict_turns && tracer.sockets.filtered.insert(call.process) {
        tracer.sockets.are_filtered = true;
        return Ok(EntryAction::inspect(call, |tracer, call| {
            if !tracer.add_filter(call, &socket_filter())? {
                tracer.leaks.calls.insert("sockets");
            }
            Ok(None)
        }));
    }
    if !tracer.rules.fixed_ports {
        return Ok(EntryAction::Pass);
    }
    let Some(port) = port else {
        return Ok(EntryAction::Pass);
    };
    Ok(EntryAction::inspect(call, move |tracer, call| {
        if let Ok(socket) = u64::try_from(call.registers.result())
            && let Ok(range) = BorrowedMemory::new(
                call.memory,
                &call.registers,
                &(port << 16 | port).to_le_bytes(),
            )
        {
            let arguments = [
                socket,
                libc::IPPROTO_IP as u64,
                LOCAL_PORT_RANGE,
                range.address,
                4,
            ];
            tracer.inject(
                call.tid,
                call.registers.syscall_address(),
                Syscall::new(libc::SYS_setsockopt, arguments),
            )?;
        }
        Ok(None)
    }))
}

/// Records a timeout in place of the kernel.
pub(super) fn set(tracer: &mut Tracer, call: &Call) -> Decision {
    let option = call.syscall.int(2).cast_signed();
    if call.syscall.int(1).cast_signed() == libc::SOL_SOCKET
        && TIMEOUT_OPTIONS.contains(&option)
        && let Some(timeout) = TimeValue::timeval(call.syscall.arguments[3]).read(call.memory)
        && let Descriptor::Socket(inode) = tracer.descriptor(call)
    {
        tracer.sockets.timeouts.insert((inode, option), timeout);
        return Ok(EntryAction::Return(0));
    }
    // Some options release data that was held back.
    tracer.wakeups.on_io(Channel::Sockets);
    Ok(EntryAction::Pass)
}

/// Returns a timeout that was recorded.
pub(super) fn get(tracer: &mut Tracer, call: &Call) -> Decision {
    let [.., value, length, _] = call.syscall.arguments;
    let size = call.memory.read(length).map_or(0, u32::from_le_bytes) as usize;
    if call.syscall.int(1).cast_signed() == libc::SOL_SOCKET
        && size >= size_of::<libc::timeval>()
        && let Descriptor::Socket(inode) = tracer.descriptor(call)
        && let Some(timeout) = tracer
            .sockets
            .timeout(inode, call.syscall.int(2).cast_signed())
    {
        return Ok(EntryAction::inspect(call, move |_, call| {
            if call.registers.result() == 0 {
                TimeValue::timeval(value).write(call.memory, timeout);
            }
            Ok(None)
        }));
    }
    Ok(EntryAction::Pass)
}

/// Asks for the longest backlog. The kernel would repeat the handshake for a full one by its own clock.
pub(super) fn listen(_: &mut Tracer, call: &Call) -> Decision {
    let record_port = |tracer: &mut Tracer, call: &Call| {
        if tracer.sockets.has_called_outside.is_some()
            && let Some([port, _]) = tcp_ports(tracer, call)
        {
            tracer.sockets.listening_ports.insert(port);
        }
    };
    Ok(EntryAction::with_argument_then(
        call,
        1,
        i32::MAX as u64,
        record_port,
    ))
}

/// Lets a thread send a delayed acknowledgement before it reads a socket, since the peer may hold data back until then.
/// `None` if it has just done so, or need not.
pub(super) fn acknowledge(tracer: &mut Tracer, call: &Call) -> Option<EntryAction> {
    let sockets = &mut tracer.sockets;
    if !tracer.rules.acknowledges_at_reads
        || sockets.count == 0
        || sockets.acknowledged.remove(&call.tid)
    {
        return None;
    }
    let on = BorrowedMemory::new(call.memory, &call.registers, &1_i32.to_le_bytes()).ok()?;
    let arguments = [
        call.syscall.arguments[0],
        libc::IPPROTO_TCP as u64,
        libc::TCP_QUICKACK as u64,
        on.address,
        4,
    ];
    sockets.acknowledged.insert(call.tid);
    Some(EntryAction::repeat_after(
        call,
        Syscall::new(libc::SYS_setsockopt, arguments),
        Some(on),
    ))
}
