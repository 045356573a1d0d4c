//! Syscalls on sockets and pipes, through which threads wait for and wake each other.

use std::{collections::BTreeMap, ops::Range};

use nix::{errno::Errno, libc};
use sibcheck_base::random::mixed;

use super::{
    super::{
        Tracer,
        descriptors::Descriptor,
        memory::{Borrowed, TimeValue},
        thread::{Channel, Wait, Waker},
        timeout::{Kind, Timeout},
        x86_64::Syscall,
    },
    Action, Call, Decision, waits,
};

/// The ports that sockets get in turn. They are below those that gRPC servers usually listen on.
const PORTS: Range<u64> = 32_768..49_152;

/// The socket option `IP_LOCAL_PORT_RANGE` of Linux 6.3.
const LOCAL_PORT_RANGE: u64 = 51;

/// An event loop is woken by a write of at most this many bytes to its `eventfd`, pipe or socket.
const MAX_WAKEUP_BYTES: u64 = 8;

/// The ports and timeouts of a program's sockets.
#[derive(Debug)]
pub(in super::super) struct Sockets {
    /// Chooses the first port. Peers may still have connections to the node's previous start.
    port_seed: u64,
    /// The number of internet sockets so far.
    count: u64,
    /// Timeouts in nanoseconds, by the inode of their socket and by `SO_RCVTIMEO` or `SO_SNDTIMEO`.
    timeouts: BTreeMap<(u64, i32), u64>,
}

impl Sockets {
    /// The sockets of the start of a node that has this random stream.
    pub(in super::super) fn new(stream: u64) -> Self {
        Self {
            port_seed: mixed(0, stream),
            count: 0,
            timeouts: BTreeMap::new(),
        }
    }

    /// The port for the next socket. Once all were used, the kernel has to find a free one.
    fn next_port(&mut self) -> Option<u64> {
        let ports = PORTS.end - PORTS.start;
        self.count += 1;
        (self.count <= ports).then(|| PORTS.start + (self.port_seed % ports + self.count) % ports)
    }
}

/// Chooses the port that a new socket gets unless it is bound to another.
pub(super) fn socket(tracer: &mut Tracer, call: &Call) -> Decision {
    let is_internet = matches!(
        call.syscall.int(0).cast_signed(),
        libc::AF_INET | libc::AF_INET6
    );
    let Some(port) = is_internet.then(|| tracer.sockets.next_port()).flatten() else {
        return Ok(Action::Pass);
    };
    Ok(Action::inspect(call, move |tracer, call| {
        if let Ok(socket) = u64::try_from(call.registers.result())
            && let Ok(range) = Borrowed::new(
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
pub(super) fn setsockopt(tracer: &mut Tracer, call: &Call) -> Decision {
    let option = call.syscall.int(2).cast_signed();
    if call.syscall.int(1).cast_signed() == libc::SOL_SOCKET
        && matches!(option, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO)
        && let Some(timeout) = TimeValue::timeval(call.syscall.arguments[3]).read(call.memory)
        && let Descriptor::Socket(inode) = tracer.descriptor(call)
    {
        tracer.sockets.timeouts.insert((inode, option), timeout);
        return Ok(Action::Return(0));
    }
    // Some options release data that was held back.
    tracer.wakeups.on_io(Channel::Sockets);
    Ok(Action::Pass)
}

/// A call that waits for input.
pub(super) fn receive(tracer: &mut Tracer, call: &Call) -> Decision {
    input(tracer, call, 0)
}

pub(super) fn recvfrom(tracer: &mut Tracer, call: &Call) -> Decision {
    input(tracer, call, call.syscall.int(3).cast_signed())
}

pub(super) fn recvmsg(tracer: &mut Tracer, call: &Call) -> Decision {
    input(tracer, call, call.syscall.int(2).cast_signed())
}

pub(super) fn recvmmsg(tracer: &mut Tracer, call: &Call) -> Decision {
    let has_own_timeout = call.syscall.arguments[4] != 0;
    if has_own_timeout && timeout(tracer, call, libc::SO_RCVTIMEO, Errno::EAGAIN).is_none() {
        tracer.wakeups.on_io(Channel::Other);
        return waits::in_real_time(tracer, call);
    }
    input(tracer, call, libc::MSG_WAITALL)
}

fn input(tracer: &mut Tracer, call: &Call, flags: i32) -> Decision {
    if !tracer.rules.strict_turns {
        return Ok(Action::Pass);
    }
    if !tracer.descriptor(call).is_on_disk() {
        // It makes room.
        tracer.wakeups.on_io(Channel::Other);
    }
    let waker = if flags & libc::MSG_DONTWAIT != 0 || never_blocks(tracer, call) {
        Waker::NonBlocking
    } else if flags & libc::MSG_WAITALL != 0 || tracer.descriptor(call) == Descriptor::Unknown {
        // It may take data, and so wake a sender, without coming to a stop.
        Waker::Unknown
    } else {
        Waker::Io(Channel::of(tracer.descriptor(call)))
    };
    let timeout = timeout(tracer, call, libc::SO_RCVTIMEO, Errno::EAGAIN);
    Ok(Action::Block(call.syscall, Wait::new(waker, timeout)))
}

/// Whether a `write` or `sendto` affects the order of threads, unless it goes to a file.
pub(super) fn is_scheduled_output(tracer: &Tracer, call: &Call) -> bool {
    let length = call.syscall.arguments[2];
    tracer.rules.strict_turns || tracer.rules.woken_runs_first && length <= MAX_WAKEUP_BYTES
}

/// A call that sends one buffer.
pub(super) fn sendto(tracer: &mut Tracer, call: &Call) -> Decision {
    if tracer.rules.strict_turns {
        send(tracer, call)
    } else if is_scheduled_output(tracer, call) {
        waits::wake(tracer, call)
    } else {
        Ok(Action::Pass)
    }
}

/// A call that wakes the other end, and may wait for it.
pub(super) fn send(tracer: &mut Tracer, call: &Call) -> Decision {
    output(tracer, call, Errno::EAGAIN)
}

pub(super) fn connect(tracer: &mut Tracer, call: &Call) -> Decision {
    output(tracer, call, Errno::EINPROGRESS)
}

/// A call that wakes those who wait for its descriptor or the other end, without waiting itself.
pub(super) fn notify(tracer: &mut Tracer, call: &Call) -> Decision {
    if !tracer.run_queue.admit_output() {
        return Ok(Action::Defer);
    }
    let channel = Channel::of(tracer.descriptor(call));
    tracer.wakeups.on_output(channel);
    Ok(Action::Pass)
}

fn output(tracer: &mut Tracer, call: &Call, at_timeout: Errno) -> Decision {
    if matches!(notify(tracer, call)?, Action::Defer) {
        return Ok(Action::Defer);
    }
    // A blocked sender goes on whenever there is room, without coming to a stop.
    let waker = if never_blocks(tracer, call) {
        Waker::NonBlocking
    } else {
        Waker::Unknown
    };
    let timeout = timeout(tracer, call, libc::SO_SNDTIMEO, at_timeout);
    Ok(Action::Block(call.syscall, Wait::new(waker, timeout)))
}

/// Whether no call on the descriptor waits for another thread or node.
fn never_blocks(tracer: &mut Tracer, call: &Call) -> bool {
    tracer.descriptor(call).is_on_disk()
        || tracer
            .descriptors
            .is_non_blocking(call.process, call.tid, call.syscall.int(0))
}

/// The timeout that an option of its socket gives a call, which then fails with this error.
fn timeout(tracer: &mut Tracer, call: &Call, option: i32, error: Errno) -> Option<Timeout> {
    let Descriptor::Socket(inode) = tracer.descriptor(call) else {
        return None;
    };
    let duration = *tracer.sockets.timeouts.get(&(inode, option))?;
    (duration > 0).then(|| Timeout {
        deadline: tracer.clock.after(tracer.now, duration),
        started: tracer.now,
        kind: Kind::Fails(error),
        syscall: call.syscall,
        is_poll: false,
    })
}
