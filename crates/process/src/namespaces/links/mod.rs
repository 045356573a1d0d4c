//! The network of a cluster: a network namespace for each node, and a veth pair between every two nodes.
//!
//! A node has a host route to each peer and no other route, and every device ends in the cluster, so no packet can leave.
//! To cut a link, the sender's route is pointed at a gateway whose MAC address nobody has. The sender sees no error and
//! its counter still counts, but the receiver discards the frames.

mod localhost;
mod relayed;

use std::{
    fs::{self, File},
    io::{self, Read, Seek},
    net::Ipv4Addr,
    os::fd::{AsRawFd, OwnedFd},
};

use netlink_packet_core::{
    Emitable, NLM_F_ACK, NLM_F_CREATE, NLM_F_REPLACE, NLM_F_REQUEST, NetlinkMessage, NetlinkPayload,
};
use netlink_packet_route::{
    AddressFamily, RouteNetlinkMessage as Request,
    address::{AddressAttribute, AddressMessage},
    link::{
        AfSpecInet6, AfSpecUnspec, In6AddrGenMode, InfoData, InfoKind, InfoVeth, LinkAttribute,
        LinkFlags, LinkInfo, LinkMessage,
    },
    neighbour::{NeighbourAddress, NeighbourAttribute, NeighbourMessage, NeighbourState},
    route::{
        RouteAddress, RouteAttribute, RouteFlags, RouteHeader, RouteMessage, RouteMetric,
        RouteProtocol, RouteScope, RouteType,
    },
};
use netlink_sys::{Socket, SocketAddr};
use nix::{
    libc::NETLINK_ROUTE,
    sched::{CloneFlags, unshare},
};

use super::{address_of, mac_address};

/// The position of a node that does not exist. It is the gateway of cut links.
const NOBODY: u8 = 253;

/// The position of the namespace in which the links of a relayed network end.
const RELAY: u8 = 252;

/// The routing table with a namespace's own addresses.
const LOCAL_TABLE: u8 = 255;

/// The index of the loopback device.
const LOOPBACK: u32 = 1;

/// The index of the device that leads to the first node. The kernel may have put tunnel devices before it.
const FIRST_LINK: u32 = 100;

/// The column of `/proc/net/dev` with the packets sent, counted after the device's name.
const PACKETS_SENT_COLUMN: usize = 9;

/// The network namespace of one node.
pub(super) struct Host {
    position: u8,
    is_relayed: bool,
    shares_localhost: bool,
    pub(super) namespace: File,
    /// A socket and a file of `/proc` stay in the namespace in which they were opened.
    netlink: Socket,
    statistics: File,
}

/// Creates the namespaces of a cluster and their links, with the taps of relayed ones. Leaves this thread in a namespace of no
/// node.
pub(super) fn create(
    nodes: u8,
    localhost_ports: &[u16],
    is_relayed: bool,
) -> io::Result<(Vec<Host>, Vec<OwnedFd>)> {
    let mut hosts = Vec::new();
    for position in 0..nodes {
        let host = Host::create(position, is_relayed, !localhost_ports.is_empty())?;
        if is_relayed {
            host.avoid_timers()?;
        }
        if host.shares_localhost {
            host.share_localhost(localhost_ports, nodes).map_err(|error| {
let remedy = "it needs a writable /proc/sys; in Docker `--security-opt systempaths=unconfined`";
io::Error::other(format!("cannot route ports on localhost: {error}; {remedy}"))
})?;
        }
        hosts.push(host);
    }
    let (outside, mut taps) = (Host::create(RELAY, false, false)?, Vec::new());
    for (at, host) in hosts.iter().enumerate() {
        if is_relayed {
            taps.push(host.connect_to_relay(&outside, nodes)?);
            continue;
        }
        for peer in &hosts[..at] {
            host.connect(peer)?;
            for (near, far) in [(host, peer), (peer, host)] {
                near.enable_link(far.position)?;
                near.add_peer(far.position)?;
            }
        }
    }
    Ok((hosts, taps))
}

fn device_index(peer: u8) -> u32 {
    FIRST_LINK + u32::from(peer)
}

fn device_name(peer: u8) -> String {
    if peer == RELAY {
        "eth0".to_owned()
    } else {
        format!("peer{}", peer + 1)
    }
}

/// Sets a parameter of IPv4 in the network namespace of this thread.
fn set_parameter(name: &str, value: &str) -> io::Result<()> {
    fs::write(format!("/proc/sys/net/ipv4/{name}"), value)
}

fn link(index: u32, attributes: Vec<LinkAttribute>) -> LinkMessage {
    let mut message = LinkMessage::default();
    (message.header.index, message.attributes) = (index, attributes);
    message
}

impl Host {
    fn create(position: u8, is_relayed: bool, shares_localhost: bool) -> io::Result<Self> {
        unshare(CloneFlags::CLONE_NEWNET)?;
        let netlink = Socket::new(NETLINK_ROUTE)?;
        netlink.connect(&SocketAddr::new(0, 0))?;
        let host = Self {
            position,
            is_relayed,
            shares_localhost,
            namespace: File::open("/proc/self/ns/net")?,
            netlink,
            statistics: File::open("/proc/self/net/dev")?,
        };
        host.bring_up(LOOPBACK)?;
        // Servers may use any port, unless a container forbids this.
        let _ = set_parameter("ip_unprivileged_port_start", "0");
        Ok(host)
    }

    const fn address(&self) -> Ipv4Addr {
        address_of(self.position)
    }

    /// Creates the veth pair between this node and a peer.
    fn connect(&self, peer: &Self) -> io::Result<()> {
        let end = |at: &Self, to: &Self| {
            let attributes = vec![
                LinkAttribute::IfName(device_name(to.position)),
                LinkAttribute::Address(mac_address(at.position).into()),
            ];
            link(device_index(to.position), attributes)
        };
        let (mut near, mut far) = (end(self, peer), end(peer, self));
        let namespace = LinkAttribute::NetNsFd(peer.namespace.as_raw_fd());
        far.attributes.push(namespace);
        near.attributes.push(LinkAttribute::LinkInfo(vec![
            LinkInfo::Kind(InfoKind::Veth),
            LinkInfo::Data(InfoData::Veth(vec![InfoVeth::Peer(far)])),
        ]));
        self.call(Request::NewLink(near), NLM_F_CREATE)
            .map_err(|error| {
                let remedy = "the kernel needs the module veth: sudo modprobe veth";
                io::Error::other(format!("cannot create a link: {error}; {remedy}"))
            })
    }

    /// Sets up this node's end of the link to a peer. With static neighbours and without IPv6, the kernel sends no packets
    /// of its own.
    fn enable_link(&self, peer: u8) -> io::Result<()> {
        let index = device_index(peer);
        let no_ipv6 = AfSpecUnspec::Inet6(vec![AfSpecInet6::AddrGenMode(In6AddrGenMode::None)]);
        let no_ipv6 = link(index, vec![LinkAttribute::AfSpecUnspec(vec![no_ipv6])]);
        // This fails if the kernel has no IPv6 at all.
        let _ = self.call(Request::SetLink(no_ipv6), 0);
        self.bring_up(index)
    }

    /// The index of the device that leads to a peer.
    fn device_to(&self, peer: u8) -> u32 {
        device_index(if self.is_relayed { RELAY } else { peer })
    }

    /// Makes a peer reachable.
    fn add_peer(&self, peer: u8) -> io::Result<()> {
        for neighbour in [peer, NOBODY] {
            let mut message = NeighbourMessage::default();
            message.header.family = AddressFamily::Inet;
            message.header.ifindex = self.device_to(peer);
            message.header.state = NeighbourState::Permanent;
            message.attributes = vec![
                NeighbourAttribute::Destination(NeighbourAddress::Inet(address_of(neighbour))),
                NeighbourAttribute::LinkLayerAddress(mac_address(neighbour).into()),
            ];
            self.call(Request::NewNeighbour(message), NLM_F_CREATE)?;
        }
        self.route(peer, false)
    }

    /// Enables a device, and gives it the node's address.
    fn bring_up(&self, index: u32) -> io::Result<()> {
        let mut up = link(index, Vec::new());
        (up.header.flags, up.header.change_mask) = (LinkFlags::Up, LinkFlags::Up);
        self.call(Request::SetLink(up), 0)?;
        let mut address = AddressMessage::default();
        address.header.family = AddressFamily::Inet;
        address.header.prefix_len = 32;
        address.header.index = index;
        address.attributes = vec![AddressAttribute::Local(self.address().into())];
        self.call(Request::NewAddress(address), NLM_F_CREATE)
    }

    /// A route to one address.
    fn host_route(&self, source: Ipv4Addr, destination: Ipv4Addr, device: u32) -> RouteMessage {
        let mut route = RouteMessage::default();
        route.header.address_family = AddressFamily::Inet;
        route.header.destination_prefix_length = 32;
        route.header.table = RouteHeader::RT_TABLE_MAIN;
        route.header.protocol = RouteProtocol::Static;
        route.header.scope = RouteScope::Link;
        route.header.kind = RouteType::Unicast;
        route.attributes = vec![
            RouteAttribute::Destination(RouteAddress::Inet(destination)),
            RouteAttribute::PrefSource(RouteAddress::Inet(source)),
            RouteAttribute::Oif(device),
        ];
        if self.is_relayed {
            // Nagle's algorithm would wait for a delayed acknowledgement in real time.
            route
                .attributes
                .push(RouteAttribute::Metrics(vec![RouteMetric::QuickAck(1)]));
        }
        route
    }

    /// Sets the routes to a peer.
    pub(super) fn route(&self, peer: u8, is_cut: bool) -> io::Result<()> {
        let gateway = address_of(if is_cut { NOBODY } else { peer });
        let to_ports = self
            .shares_localhost
            .then_some((Ipv4Addr::LOCALHOST, localhost::table_of(peer)));
        for (destination, table) in [(address_of(peer), RouteHeader::RT_TABLE_MAIN)]
            .into_iter()
            .chain(to_ports)
        {
            let mut route = self.host_route(self.address(), destination, self.device_to(peer));
            route.header.table = table;
            if gateway != destination {
                (route.header.scope, route.header.flags) =
                    (RouteScope::Universe, RouteFlags::OnLink);
                route
                    .attributes
                    .push(RouteAttribute::Gateway(RouteAddress::Inet(gateway)));
            }
            self.call(Request::NewRoute(route), NLM_F_CREATE | NLM_F_REPLACE)?;
        }
        Ok(())
    }

    /// The number of packets that this node has sent to each of the nodes.
    pub(super) fn packets_sent(&self, nodes: u8) -> io::Result<Vec<u64>> {
        let (mut file, mut text) = (&self.statistics, String::new());
        file.rewind()?;
        file.read_to_string(&mut text)?;
        let count = |peer| {
            let label = device_name(peer) + ":";
            let mut rows = text.lines();
            let row = rows.find_map(|row| row.trim_start().strip_prefix(&label))?;
            row.split_whitespace()
                .nth(PACKETS_SENT_COLUMN)?
                .parse()
                .ok()
        };
        Ok((0..nodes).map(|peer| count(peer).unwrap_or(0)).collect())
    }

    /// Sends a request to the kernel, and waits for its acknowledgement.
    fn call(&self, request: Request, flags: u16) -> io::Result<()> {
        let mut message = NetlinkMessage::from(request);
        message.header.flags = NLM_F_REQUEST | NLM_F_ACK | flags;
        let mut bytes = Vec::new();
        message.emit(&mut bytes).map_err(io::Error::other)?;
        self.netlink.send(&bytes, 0)?;
        let (bytes, _) = self.netlink.recv_from_full()?;
        let response = NetlinkMessage::<Request>::deserialize(&bytes).map_err(io::Error::other)?;
        match response.payload {
            NetlinkPayload::Error(error) if !error.is_ack() => Err(error.to_io()),
            _ => Ok(()),
        }
    }
}
