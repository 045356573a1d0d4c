//! This process's end of a node's only link, in a network whose packets it relays.

use std::{
    collections::VecDeque,
    fs::File,
    io::{self, IoSlice, IoSliceMut, Read, Write},
    mem::MaybeUninit,
    os::{
        fd::{AsFd, BorrowedFd},
        unix::net::UnixStream,
    },
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};

use super::{MTU, mac_address};

/// An Ethernet header has the receiver's address, the sender's, and the protocol.
const HEADER_BYTES: usize = 14;
const IPV4: [u8; 2] = [8, 0];

/// The most bytes that are kept of a node that sends without ever becoming idle.
const MAX_BUFFERED_BYTES: usize = 64 << 20;

/// Reads the IP packets that a node sends, and writes those that it receives. Clones share the packets.
#[derive(Clone, Debug)]
pub struct Tap {
    node: u8,
    socket: Arc<File>,
    buffer: Arc<Mutex<Buffer>>,
}

#[derive(Debug)]
struct Buffer {
    frame: Box<[u8]>,
    /// The packets that were taken from the kernel, each with the position of its receiver.
    packets: VecDeque<(u32, Vec<u8>)>,
    bytes: usize,
}

impl AsFd for Tap {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl Tap {
    /// Takes over the packet socket that the supervisor has sent next.
    pub(super) fn from_supervisor(node: u8, supervisor: &UnixStream) -> io::Result<Self> {
        #[cfg(target_os = "linux")]
        let flags = RecvFlags::CMSG_CLOEXEC;
        #[cfg(not(target_os = "linux"))]
        let flags = RecvFlags::empty();
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        recvmsg(
            supervisor,
            &mut [IoSliceMut::new(&mut [0])],
            &mut control,
            flags,
        )?;
        let socket = control.drain().find_map(|message| match message {
            RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
            _ => None,
        });
        let socket = socket
            .ok_or_else(|| io::Error::other("no file descriptor is left; raise `ulimit -n`"))?;
        Ok(Self {
            node,
            socket: Arc::new(socket.into()),
            buffer: Arc::new(Mutex::new(Buffer {
                frame: vec![0; HEADER_BYTES + usize::from(MTU)].into(),
                packets: VecDeque::new(),
                bytes: 0,
            })),
        })
    }

    /// Takes the packets that the node has sent, each with the position of its receiver, without waiting.
    ///
    /// # Errors
    ///
    /// When the link is gone.
    pub fn take_packets(&self) -> io::Result<VecDeque<(u32, Vec<u8>)>> {
        self.drain()?;
        let mut buffer = self.buffer();
        buffer.bytes = 0;
        Ok(std::mem::take(&mut buffer.packets))
    }

    /// Moves packets from the kernel's buffer, whose size `net.core.rmem_max` limits, to ours.
    pub(crate) fn drain(&self) -> io::Result<()> {
        let Buffer {
            frame,
            packets,
            bytes,
        } = &mut *self.buffer();
        while *bytes < MAX_BUFFERED_BYTES {
            let length = match (&*self.socket).read(frame) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                length => length?,
            };
            let receiver = frame[5].wrapping_sub(1);
            packets.push_back((
                receiver.into(),
                frame.get(HEADER_BYTES..length).unwrap_or_default().to_vec(),
            ));
            *bytes += length;
        }
        Ok(())
    }

    fn buffer(&self) -> MutexGuard<'_, Buffer> {
        self.buffer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives the node's kernel a packet.
    ///
    /// # Errors
    ///
    /// When the link is gone.
    pub fn write(&self, packet: &[u8]) -> io::Result<()> {
        // The node's neighbours are static, so the sender's address does not matter.
        let address = mac_address(self.node);
        let frame = [&address[..], &address, &IPV4, packet].map(IoSlice::new);
        (&*self.socket).write_vectored(&frame).map(drop)
    }
}
