//! The links of a relayed network: each node has one, whose far end only a packet socket reads.
//!
//! A TUN device would do the same, but containers and some machines do not let users open `/dev/net/tun`.

use std::{
    io,
    net::Ipv4Addr,
    os::fd::{AsRawFd, OwnedFd},
    thread,
    time::Duration,
};

use netlink_packet_core::NLM_F_REPLACE;
use netlink_packet_route::{
    RouteNetlinkMessage as Request,
    link::LinkAttribute,
    route::{RouteScope, RouteType},
};
use nix::{ifaddrs::getifaddrs, net::if_::InterfaceFlags, sys::socket::bind};
use rustix::net::{AddressFamily, SocketFlags, SocketType, eth, socket_with, sockopt};

use super::{Host, LOCAL_TABLE, LOOPBACK, RELAY, device_index, device_name, link, set_parameter};
use crate::{
    namespaces::{EXIT_TIMEOUT, MTU},
    now,
};

/// Parameters with which TCP does not depend on the machine's clock.
const PARAMETERS: [(&str, &str); 10] = [
    // BBR paces packets by a timer.
    ("tcp_congestion_control", "reno"),
    ("tcp_autocorking", "0"),
    ("tcp_slow_start_after_idle", "0"),
    // A handshake waits for as long as a partition lasts.
    ("tcp_syn_retries", "127"),
    ("tcp_synack_retries", "127"),
    // A closed connection frees its port at once.
    ("tcp_max_tw_buckets", "0"),
    // The sizes of buffers do not follow measured speeds.
    ("tcp_moderate_rcvbuf", "0"),
    ("tcp_rmem", "4096 1048576 1048576"),
    ("tcp_wmem", "4096 1048576 1048576"),
    ("tcp_no_metrics_save", "1"),
];

/// Room for all that a node sends in one call. The kernel lowers it to `net.core.rmem_max`.
const TAP_BUFFER_BYTES: usize = 16 << 20;

impl Host {
    /// Keeps the kernel's timers out of a node's connections. This thread must be in the node's namespace.
    pub(super) fn avoid_timers(&self) -> io::Result<()> {
        for (name, value) in PARAMETERS {
            // Containers may forbid this. Runs then still work, but repeat less reliably.
            let _ = set_parameter(name, value);
        }
        // The routes between a shim and its server.
        for own in [Ipv4Addr::LOCALHOST, self.address()] {
            let mut route = self.host_route(own, own, LOOPBACK);
            route.header.table = LOCAL_TABLE;
            (route.header.kind, route.header.scope) = (RouteType::Local, RouteScope::Host);
            self.call(Request::NewRoute(route), NLM_F_REPLACE)?;
        }
        Ok(())
    }

    /// Links a node to the namespace of the relay, in which this thread must be. Returns the socket at the far end.
    pub(super) fn connect_to_relay(&self, relay: &Self, nodes: u8) -> io::Result<OwnedFd> {
        self.connect(relay)?;
        for (host, peer) in [(relay, self.position), (self, RELAY)] {
            // No datagram has to be fragmented, and those of one call with `UDP_SEGMENT` stay apart.
            let sizes = vec![LinkAttribute::Mtu(MTU.into()), LinkAttribute::GsoMaxSegs(1)];
            host.call(Request::SetLink(link(device_index(peer), sizes)), 0)?;
            host.enable_link(peer)?;
        }
        for peer in (0..nodes).filter(|peer| *peer != self.position) {
            self.add_peer(peer)?;
        }
        open_tap(&device_name(self.position))
    }
}

/// Opens a packet socket on a device, once the kernel has noticed its carrier. It would drop packets before.
fn open_tap(name: &str) -> io::Result<OwnedFd> {
    let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
    let socket = socket_with(AddressFamily::PACKET, SocketType::RAW, flags, Some(eth::IP))?;
    sockopt::set_socket_recv_buffer_size(&socket, TAP_BUFFER_BYTES)?;
    let deadline = now() + EXIT_TIMEOUT;
    while now() < deadline {
        let address = getifaddrs()?
            .filter(|device| {
                device.interface_name == name && device.flags.contains(InterfaceFlags::IFF_RUNNING)
            })
            .find_map(|device| device.address?.as_link_addr().copied());
        if let Some(address) = address {
            bind(socket.as_raw_fd(), &address)?;
            return Ok(socket);
        }
        thread::sleep(Duration::from_millis(1));
    }
    Err(io::Error::other("a link did not come up"))
}
