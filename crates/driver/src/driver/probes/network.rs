//! The messages in flight in a probe cluster.
//!
//! Messages beyond the limits below are dropped. That ends a message storm; reporting it is left to the runs.

use std::{collections::BTreeMap, time::Duration};

/// The longest chain of messages between nodes in which each causes the next.
const MAX_HOPS: u32 = 200;

/// The maximum number of messages between nodes that are delivered in one [`WINDOW`] without a new request.
const RATE_LIMIT: u32 = 1_000;
const WINDOW: Duration = Duration::from_millis(200);

/// A message to a node.
pub(super) struct Packet {
    /// `None` for a message of a client or service.
    pub(super) from: Option<usize>,
    pub(super) to: usize,
    pub(super) line: String,
}

/// A network without random faults.
#[derive(Default)]
pub(super) struct Network {
    /// The messages with their hops, ordered by arrival time and then by send order.
    in_flight: BTreeMap<(Duration, u64), (Packet, u32)>,
    /// The hop of the message that is being handled; 0 for a request or timer.
    pub(super) hop: u32,
    /// The number of messages so far.
    pub(super) sent: u64,
    /// The node that is partitioned from its peers.
    pub(super) isolated: Option<usize>,
    window_start: Duration,
    in_window: u32,
}

impl Network {
    pub(super) fn send(&mut self, arrival: Duration, packet: Packet) {
        self.sent += 1;
        self.in_flight
            .insert((arrival, self.sent), (packet, self.hop + 1));
    }

    pub(super) fn next_arrival(&self) -> Option<Duration> {
        self.in_flight.keys().next().map(|(at, _)| *at)
    }

    /// Starts a new window of the rate limit.
    pub(super) const fn restart_window(&mut self, now: Duration) {
        (self.window_start, self.in_window) = (now, 0);
    }

    /// Takes the next message. Returns `None` if there is none, or if it is dropped.
    pub(super) fn receive(&mut self, now: Duration) -> Option<Packet> {
        let (_, (packet, hop)) = self.in_flight.pop_first()?;
        self.hop = packet.from.map_or(0, |_| hop);
        let Some(from) = packet.from else {
            return Some(packet);
        };
        if self
            .isolated
            .is_some_and(|node| node == from || node == packet.to)
        {
            return None;
        }
        if now >= self.window_start + WINDOW {
            self.restart_window(now);
        }
        self.in_window += 1;
        (self.in_window <= RATE_LIMIT && hop <= MAX_HOPS).then_some(packet)
    }
}
