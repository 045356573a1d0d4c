//! Carries the TCP and UDP traffic of servers as messages of the simulated network.
//!
//! ```text
//! socket ──packets──▶ endpoint ──messages, with faults──▶ endpoint ──packets──▶ socket
//! ```
//!
//! Each connection ends right next to its node (`endpoint`), so no kernel ever waits for its own timers. What does not arrive
//! is announced again in virtual time (`stream`). The relay does no I/O: the driver passes packets and messages in and out.

mod capture;
mod endpoint;
mod message;
mod packet;
mod stream;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use endpoint::Endpoint;
use message::Payload;
pub(crate) use message::RelayMessage;
use packet::{Flow, PacketContent, Segment};

/// The time until the first retransmission, as in Linux. It doubles up to the maximum.
const FIRST_RETRY: Duration = Duration::from_millis(200);
const MAX_RETRY: Duration = Duration::from_millis(3_200);

/// Identifies one end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct EndId {
    connection: u64,
    is_server: bool,
}

impl EndId {
    const fn other(self) -> Self {
        Self {
            is_server: !self.is_server,
            ..self
        }
    }
}

/// When an end retransmits, and how long it has waited for that.
#[derive(Clone, Copy, Debug)]
struct Retry {
    at: Duration,
    interval: Duration,
}

/// What the peers of a node can get from it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum HostState {
    #[default]
    Up,
    /// Its processes are gone, but its kernel closes their connections, and refuses new ones.
    Killed,
    /// It has no power, and is silent.
    Off,
}

/// The pending work for one node.
#[derive(Debug, Default)]
struct Host {
    state: HostState,
    /// The ends that may have a packet for the node or a message for a peer.
    changed: BTreeSet<EndId>,
    /// The ends that wait for an arrival or an acknowledgement.
    retries: BTreeMap<EndId, Retry>,
    /// Packets for the node, and messages from it, that belong to no connection.
    packets: VecDeque<Vec<u8>>,
    messages: Vec<RelayMessage>,
}

/// The client's and the server's end of each connection, by its number.
#[derive(Debug, Default)]
struct Connections(BTreeMap<u64, [Endpoint; 2]>);

impl Connections {
    /// Returns an end, and the other one.
    fn ends(&mut self, id: EndId) -> Option<(&mut Endpoint, &mut Endpoint)> {
        let [client, server] = self.0.get_mut(&id.connection)?;
        Some(if id.is_server {
            (server, client)
        } else {
            (client, server)
        })
    }
}

/// The connections between the nodes of a run.
#[derive(Debug)]
pub(crate) struct Relay {
    hosts: Vec<Host>,
    connections: Connections,
    /// The ends that are not gone.
    by_flow: BTreeMap<Flow, EndId>,
    opened: u64,
}

impl Relay {
    pub(crate) fn new(nodes: usize) -> Self {
        Self {
            hosts: (0..nodes).map(|_| Host::default()).collect(),
            connections: Connections::default(),
            by_flow: BTreeMap::new(),
            opened: 0,
        }
    }

    /// Takes a packet that a node has sent to a peer.
    pub(crate) fn on_packet(&mut self, node: u32, peer: u32, packet: &[u8]) {
        // Broadcasts and multicasts have no single receiver.
        if peer as usize >= self.hosts.len() {
            return;
        }
        match packet::decode(node, peer, packet) {
            Some((flow, PacketContent::Tcp(mut segment))) => {
                // The real kernel closes the sockets of a node that has lost power.
                let is_off = self.hosts[node as usize].state == HostState::Off;
                segment.fin &= !is_off;
                if !(is_off && segment.reset) {
                    self.on_segment(flow, &segment);
                }
            }
            Some((flow, PacketContent::Udp(data))) => self.hosts[node as usize]
                .messages
                .push(RelayMessage::datagram(flow, data)),
            None => {}
        }
    }

    fn on_segment(&mut self, flow: Flow, segment: &Segment) {
        let known = self
            .by_flow
            .get(&flow)
            .and_then(|id| self.connections.ends(*id));
        if segment.syn
            && segment.ack.is_none()
            && known.is_none_or(|(end, _)| end.initial_sequence != Some(segment.sequence))
        {
            self.open(flow);
        }
        let host = &mut self.hosts[flow.node as usize];
        if let Some(&id) = self.by_flow.get(&flow)
            && let Some((end, other)) = self.connections.ends(id)
            && !end.is_gone()
            && !end.is_forgotten()
        {
            end.on_segment(segment, &mut other.outgoing);
            host.changed.insert(id);
            if other.can_resume() {
                self.hosts[flow.peer as usize].changed.insert(id.other());
            }
        } else if let Some(sequence) = segment.ack
            && !segment.reset
        {
            host.packets
                .extend(flow.encode(&PacketContent::Tcp(Segment {
                    sequence,
                    reset: true,
                    ..Segment::default()
                })));
        }
    }

    /// Adds a connection. It replaces an earlier one between the same ports.
    fn open(&mut self, flow: Flow) {
        self.opened += 1;
        let client = EndId {
            connection: self.opened,
            is_server: false,
        };
        self.connections
            .0
            .insert(self.opened, [flow, flow.reversed()].map(Endpoint::new));
        for (flow, id) in [(flow, client), (flow.reversed(), client.other())] {
            if let Some(earlier) = self.by_flow.insert(flow, id) {
                self.abort(earlier);
            }
        }
        if self.hosts[flow.peer as usize].state == HostState::Killed {
            self.abort(client.other());
        }
    }

    fn abort(&mut self, id: EndId) {
        if let Some((end, _)) = self.connections.ends(id) {
            end.abort();
            self.hosts[end.flow.node as usize].changed.insert(id);
        }
    }

    /// Returns the next packet for a node.
    pub(crate) fn next_packet(&mut self, node: u32) -> Option<Vec<u8>> {
        let host = &mut self.hosts[node as usize];
        host.packets.pop_front().or_else(|| {
            host.changed.iter().find_map(|id| {
                let (end, other) = self.connections.ends(*id)?;
                end.flow
                    .encode(&PacketContent::Tcp(end.next_segment(&other.outgoing)?))
            })
        })
    }

    /// Returns what a node has sent, with one message for each socket. The node must have got all its packets.
    pub(crate) fn take_messages(&mut self, node: u32, now: Duration) -> Vec<RelayMessage> {
        let host = &mut self.hosts[node as usize];
        for id in std::mem::take(&mut host.changed) {
            let Some((end, other)) = self.connections.ends(id) else {
                host.retries.remove(&id);
                continue;
            };
            let stream = &end.outgoing;
            let is_in_flight = stream.arrived < stream.written && !other.is_gone();
            if is_in_flight && stream.sent < stream.written {
                host.messages
                    .push(RelayMessage::of_stream(id, end, other.outgoing.arrived));
                end.outgoing.sent = end.outgoing.written;
            }
            if is_in_flight && !end.is_forgotten() || end.is_stalled() {
                host.retries.entry(id).or_insert(Retry {
                    at: now + FIRST_RETRY,
                    interval: FIRST_RETRY,
                });
            } else {
                host.retries.remove(&id);
            }
            if end.is_forgotten() && other.is_gone() {
                end.abort();
            }
            if end.is_gone() && self.by_flow.get(&end.flow) == Some(&id) {
                self.by_flow.remove(&end.flow);
            }
            if end.is_gone() && other.is_gone() {
                self.connections.0.remove(&id.connection);
            }
        }
        let messages = std::mem::take(&mut host.messages);
        for message in &messages {
            // The simulated network delivers nothing to a dead node, but its kernel has to respond.
            if self.hosts[message.to as usize].state == HostState::Killed
                && matches!(message.payload, Payload::Stream(..))
            {
                self.on_arrival(message, now);
            }
        }
        messages
    }

    /// Takes a message that has reached its receiver.
    pub(crate) fn on_arrival(&mut self, message: &RelayMessage, now: Duration) {
        let host = &mut self.hosts[message.to as usize];
        match &message.payload {
            Payload::Datagram => host.packets.extend(
                message
                    .flow
                    .reversed()
                    .encode(&PacketContent::Udp(message.data.clone())),
            ),
            Payload::Stream(id, position) => {
                let Some((sender, receiver)) = self.connections.ends(*id) else {
                    return;
                };
                if receiver.is_forgotten() && host.state != HostState::Off {
                    receiver.abort();
                }
                host.changed.insert(id.other());
                // A power loss may have taken its bytes back.
                if position.bytes <= sender.outgoing.written.bytes {
                    sender.outgoing.arrived = sender.outgoing.arrived.max(*position);
                }
                let retries = &mut self.hosts[sender.flow.node as usize].retries;
                if sender.outgoing.arrived < sender.outgoing.written || sender.is_stalled() {
                    retries.insert(
                        *id,
                        Retry {
                            at: now + FIRST_RETRY,
                            interval: FIRST_RETRY,
                        },
                    );
                } else {
                    retries.remove(id);
                }
            }
        }
    }

    /// Takes a message that was lost at random. That resets its connection, since TCP would hide the loss.
    pub(crate) fn on_loss(&mut self, message: &RelayMessage) {
        if let Payload::Stream(id, _) = message.payload {
            self.abort(id);
            self.abort(id.other());
        }
    }

    /// Notes that a node has died, and takes the packets that it has sent last, each with its receiver.
    pub(crate) fn set_down(
        &mut self,
        node: u32,
        state: HostState,
        last_packets: impl IntoIterator<Item = (u32, Vec<u8>)>,
    ) {
        self.hosts[node as usize].state = state;
        for (peer, packet) in last_packets {
            self.on_packet(node, peer, &packet);
        }
        for (flow, id) in self.ends_of(node) {
            if state == HostState::Off
                && let Some(reset) = self.connections.ends(id).and_then(|(end, _)| end.forget())
            {
                let host = &mut self.hosts[node as usize];
                host.packets.extend(flow.encode(&PacketContent::Tcp(reset)));
                host.changed.insert(id);
            }
        }
    }

    /// Notes that a node starts. Each peer probes the connections that `keepalive_ports` returns for it, by local and remote port.
    pub(crate) fn set_up(
        &mut self,
        node: u32,
        keepalive_ports: impl Fn(u32) -> BTreeSet<(u16, u16)>,
    ) {
        self.hosts[node as usize].state = HostState::Up;
        let mut probed = BTreeMap::new();
        for (flow, id) in self.ends_of(node) {
            if self
                .connections
                .ends(id)
                .is_some_and(|(end, _)| end.is_forgotten())
                && probed
                    .entry(flow.peer)
                    .or_insert_with(|| keepalive_ports(flow.peer))
                    .contains(&(flow.remote.port(), flow.local.port()))
            {
                self.abort(id);
            }
        }
    }

    fn ends_of(&self, node: u32) -> Vec<(Flow, EndId)> {
        let own = self.by_flow.iter().filter(|(flow, _)| flow.node == node);
        own.map(|(flow, id)| (*flow, *id)).collect()
    }

    /// When there is work for a node next. A time in the past means now.
    pub(crate) fn due(&self, node: u32) -> Option<Duration> {
        let host = &self.hosts[node as usize];
        if host.changed.is_empty() && host.messages.is_empty() {
            host.retries.values().map(|retry| retry.at).min()
        } else {
            Some(Duration::ZERO)
        }
    }

    /// Begins the retransmissions of a node that are due.
    pub(crate) fn retry(&mut self, node: u32, now: Duration) {
        let host = &mut self.hosts[node as usize];
        for (id, retry) in host.retries.iter_mut().filter(|(_, retry)| retry.at <= now) {
            retry.interval = MAX_RETRY.min(retry.interval * 2);
            retry.at = now + retry.interval;
            host.changed.insert(*id);
            if let Some((end, _)) = self.connections.ends(*id)
                && !end.is_forgotten()
            {
                end.outgoing.sent = end.outgoing.arrived;
                end.rewind();
            }
        }
    }
}
