//! The sockets of servers in virtual time, whose packets go through the relay.
//!
//! A node gets one packet at a time, and only while it is idle. So the machine's load does not decide what it reads together.

use std::{collections::BTreeSet, io, net::SocketAddrV4, time::Duration};

use sibcheck_process::{ExternalError, Idle, Namespaces, Process, Tap};
use sibcheck_simulator::{
    nodes::{Grace, Output},
    plans::Plan,
    simulation::{Address, Death, Nanos},
};

use super::super::{External, FailureKind, Packet};
use crate::relay::{HostState, Relay, RelayMessage};

/// How long final reads are repeated at least while they differ or fail. Anti-entropy may run only every few minutes.
const MIN_CONVERGENCE_TIMEOUT: Nanos = Nanos::from_millis(360_000);

/// The same as a multiple of a plan's time to settle, which grows with the failover time.
const SETTLE_TIMES: u64 = 360;

/// The first pause between two rounds of final reads. Each further one is as long as all before it.
const FIRST_ROUND: Nanos = Nanos::from_millis(20_000);

/// The relayed network of a run.
pub(in crate::driver) struct RelayedNetwork {
    taps: Vec<Tap>,
    pub(in crate::driver) namespaces: Namespaces,
    pub(in crate::driver) relay: Relay,
    /// The addresses that have refused a connection although their node was ready.
    refused: BTreeSet<SocketAddrV4>,
    convergence_timeout: Nanos,
    /// The sum of the pauses between final reads.
    waited: Nanos,
}

impl RelayedNetwork {
    pub(in crate::driver) fn new(namespaces: Namespaces, taps: Vec<Tap>, plan: &Plan) -> Self {
        Self {
            relay: Relay::new(taps.len()),
            taps,
            namespaces,
            refused: BTreeSet::new(),
            convergence_timeout: MIN_CONVERGENCE_TIMEOUT.max(plan.settle_ns.times(SETTLE_TIMES)),
            waited: Nanos::ZERO,
        }
    }

    /// The time until the next round of final reads; `None` when the nodes have had enough.
    pub(in crate::driver) fn next_round(&mut self) -> Option<Grace<Packet>> {
        let settle = self
            .waited
            .max(FIRST_ROUND)
            .min(self.convergence_timeout.since(self.waited));
        self.waited = self.waited + settle;
        (settle > Nanos::ZERO).then(|| Grace {
            outputs: Vec::new(),
            settle,
        })
    }

    fn read_packets(&mut self, node: u32) -> io::Result<()> {
        for (peer, packet) in self.taps[node as usize].take_packets()? {
            self.relay.on_packet(node, peer, &packet);
        }
        Ok(())
    }

    /// Reads all packets of a node, and gives it one. Returns false if there was none for it.
    fn step(&mut self, node: u32) -> io::Result<bool> {
        self.read_packets(node)?;
        let packet = self.relay.next_packet(node);
        packet.map_or(Ok(false), |packet| {
            self.taps[node as usize].write(&packet).map(|()| true)
        })
    }
}

impl External {
    /// Acts on the run's sockets, if it has any, and passes the current time. An error ends the run.
    fn with_sockets<T>(
        &mut self,
        action: impl FnOnce(&mut RelayedNetwork, Duration) -> io::Result<T>,
    ) -> Option<T> {
        let result = action(self.transport.relayed_mut()?, self.time.now());
        result.map_err(|error| self.fail_network(&error)).ok()
    }

    /// Exchanges packets with a node in this state until it is idle, and routes what it has sent. Returns its new state.
    pub(in crate::driver) fn exchange_packets(
        &mut self,
        node: u32,
        mut state: Result<Idle, ExternalError>,
        out: &mut Vec<Output<Packet>>,
    ) -> Result<Idle, ExternalError> {
        while matches!(state, Ok(Idle::Reached)) {
            if self.with_sockets(|sockets, _| sockets.step(node)) != Some(true) {
                self.send_messages(node, out);
                break;
            }
            self.push_time(node);
            if let Some(process) = &mut self.members[node as usize].process {
                let mut lines = Vec::new();
                process.on_packet();
                state = process.settle(&mut lines);
                self.pull_time(node);
                self.route_output(node, &lines, state.is_err(), out);
            }
        }
        state
    }

    fn send_messages(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        let messages = self.with_sockets(|sockets, now| Ok(sockets.relay.take_messages(node, now)));
        for message in messages.unwrap_or_default() {
            if let Some(address) = message.refused {
                self.check_refusal(node, address);
            }
            *self.sent.entry(message.kind.to_owned()).or_default() += 1;

            out.push(Output::Send(
                Address::Node(message.to),
                Packet {
                    relayed: Some(self.record_sent(node, message)),
                    ..Packet::of_line("")
                },
            ));
        }
    }

    /// Ends the run if a ready node listens on a port, but not at the address that its peers use.
    fn check_refusal(&mut self, node: u32, address: SocketAddrV4) {
        let member = &self.members[node as usize];
        if member.initialised
            && self
                .transport
                .relayed_mut()
                .is_some_and(|sockets| sockets.refused.insert(address))
            && let Some(mut listeners) = member.process.as_ref().and_then(Process::listeners)
        {
            listeners.retain(|listener| listener.port() == address.port());
            if let Some(listener) = listeners.first()
                && !listeners
                    .iter()
                    .any(|listener| listener.ip().is_unspecified() || *listener == address.into())
            {
                let what =
                    format!("a peer cannot reach it at {address}, since it listens on {listener}");
                self.fail(FailureKind::Start, node, &what, "let it listen on 0.0.0.0, or address peers as localhost and list their ports in --localhost-ports");
            }
        }
    }

    /// Gives a node what a peer has sent over a socket.
    pub(in crate::driver) fn deliver_relayed(
        &mut self,
        node: u32,
        message: &RelayMessage,
        out: &mut Vec<Output<Packet>>,
    ) {
        if let Some(sockets) = self.transport.relayed_mut() {
            sockets.relay.on_arrival(message, self.time.now());
            self.delivered += 1;
            self.handle_output(node, &[], Ok(Idle::Reached), out);
        }
    }

    /// Asks a server to shut down.
    pub(in crate::driver) fn begin_shutdown(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        self.abandon_requests(node);
        let member = &mut self.members[node as usize];
        member.process.iter_mut().for_each(Process::close_input);
        (member.is_stopping, member.needs_settling) = (true, true);
        self.end_burst(node, out);
    }

    /// Kills a server that has not shut down by the time of its restart.
    pub(in crate::driver) fn end_shutdown(&mut self, node: u32) {
        let member = &mut self.members[node as usize];
        if std::mem::take(&mut member.is_stopping) && member.process.is_some() {
            self.record_no_exit(self.names[node as usize].clone().as_str());
            self.kill(node, Death::Kill);
        }
    }

    /// Ends the connections of a node whose processes have ended, and has their zombies reaped.
    pub(in crate::driver) fn disconnect(&mut self, node: u32, death: Death) {
        let state = match death {
            Death::PowerLoss { .. } => HostState::Off,
            Death::Kill | Death::DiskLoss | Death::OldDisk => HostState::Killed,
        };
        self.with_sockets(|sockets, _| {
            sockets.namespaces.kill(node)?;
            let last_packets = sockets.taps[node as usize].take_packets()?;
            sockets.relay.set_down(node, state, last_packets);
            Ok(())
        });
    }

    /// Lets a server that starts receive again, and returns its tap. Peers with keepalive learn of the connections that it has lost.
    pub(in crate::driver) fn reconnect(&mut self, node: u32) -> Option<Tap> {
        let sockets = self.transport.relayed_mut()?;
        sockets.relay.set_up(node, |peer| {
            let process = self.members[peer as usize].process.as_ref();
            process.map_or_default(Process::keepalive_ports)
        });
        Some(sockets.taps[node as usize].clone())
    }

    /// When the relay has work for a node next.
    pub(in crate::driver) fn relay_due(&self, node: u32) -> Option<Duration> {
        self.transport
            .relayed()
            .filter(|_| !self.members[node as usize].paused)?
            .relay
            .due(node)
    }

    /// Does the relay's work for a node. Returns false if none is due.
    pub(in crate::driver) fn fire_relay(
        &mut self,
        node: u32,
        out: &mut Vec<Output<Packet>>,
    ) -> bool {
        let now = self.time.now();
        match (self.relay_due(node), self.transport.relayed_mut()) {
            (Some(due), Some(sockets)) if due <= now => sockets.relay.retry(node, now),
            _ => return false,
        }
        self.handle_output(node, &[], Ok(Idle::Reached), out);
        true
    }
}
