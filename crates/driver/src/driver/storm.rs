//! Detects a message storm: messages between nodes that keep causing more messages.
//!
//! The usual causes are a node that forwards a value every time it receives it, and two nodes that answer each other's
//! responses. Such a run would take hours to reach its limit of events. Two measures show it:
//!
//! - **Hops.** A message that a node sends while it handles another is one hop further from the request or timer that
//!   started the chain. Few messages of a correct program are many hops away.
//! - **Rate.** Some runtimes, such as Go's, start every handler from a timer, which hides the chain. Then the number of
//!   messages in a second is used instead, with a much higher limit.
//!
//! Heavy traffic alone proves nothing, since a wasteful program may still be right. So when a limit is exceeded the
//! clients stop, and only traffic that exceeds it again is a storm. The exchanges that their requests have begun may
//! still finish.
//!
//! In lockstep, timers follow the machine's clock and may send faster than their messages are delivered, which looks the same. So
//! there a storm also needs nodes that have sent nothing on their own since the clients stopped.

use sibcheck_simulator::simulation::Nanos;

/// From this hop on a message counts as relayed. An exchange of digest, values and acknowledgements stays below.
const RELAYED_FROM: u32 = 4;

/// The number of relayed messages that any run allows.
const BASE_RELAYED: u64 = 1_500;

/// The number of messages that any run allows in one window.
const BASE_RATE: u64 = 15_000;

/// How many more messages each request allows for each pair of nodes, by either measure.
const PER_REQUEST_AND_PAIR: u64 = 4;

/// The shortest window. It ends at the first request or timer after this time.
const WINDOW: Nanos = Nanos::from_millis(1_000);

/// Counts the messages between nodes.
#[derive(Debug, Default)]
pub(super) struct StormDetector {
    pairs: u64,
    requests: u64,
    /// The number of messages that timers have sent.
    from_timers: u64,
    /// Whether some of them came after the clients had stopped.
    have_timers_gone_on: bool,
    /// The number of messages that nodes have sent while they handled requests.
    from_requests: u64,
    /// The number of messages that have passed as part of their exchanges, since the clients stopped.
    excused: u64,
    /// For each node, the hop of the message that it is handling: 0 for a request, `None` for a timer.
    current_hop: Vec<Option<u32>>,
    relayed: u64,
    now: Nanos,
    window_start: Nanos,
    in_window: u64,
    clients_stopped: Option<Nanos>,
}

impl StormDetector {
    pub(super) fn new(nodes: u32) -> Self {
        Self {
            pairs: u64::from(nodes).pow(2),
            current_hop: vec![None; nodes as usize],
            ..Self::default()
        }
    }

    pub(super) const fn set_time(&mut self, now: Nanos) {
        self.now = now;
    }

    /// Lets clients begin no further request.
    pub(super) fn stop_clients(&mut self) {
        self.clients_stopped.get_or_insert(self.now);
    }

    /// Records that a node receives a client's request.
    pub(super) fn on_request(&mut self, node: u32) {
        self.requests += 1;
        self.on_timer(node);
        self.current_hop[node as usize] = Some(0);
    }

    /// Records that a node's next output is not caused by a message from a peer.
    pub(super) fn on_timer(&mut self, node: u32) {
        self.current_hop[node as usize] = None;
        if self.now.since(self.window_start) >= WINDOW {
            (self.window_start, self.in_window) = (self.now, 0);
        }
    }

    /// Records that a node sends a message to a peer, and returns its hop.
    pub(super) fn on_send(&mut self, node: u32) -> u32 {
        let cause = self.current_hop[node as usize];
        self.from_timers += u64::from(cause.is_none());
        self.have_timers_gone_on |= cause.is_none() && self.clients_stopped.is_some();
        self.from_requests += u64::from(cause == Some(0));
        cause.unwrap_or(0).saturating_add(1)
    }

    /// Records that a node receives a message. Returns true if it is part of a storm.
    pub(super) fn on_delivery(&mut self, node: u32, hop: Option<u32>) -> bool {
        self.current_hop[node as usize] = hop;
        let Some(hop) = hop else {
            return false;
        };
        self.relayed += u64::from(hop >= RELAYED_FROM);
        let begun = u64::from(RELAYED_FROM) * self.from_requests;
        if self.clients_stopped.is_some() && self.excused < begun {
            self.excused += 1;
        } else {
            self.in_window += 1;
        }
        let for_requests = PER_REQUEST_AND_PAIR * self.pairs * self.requests;
        if self.relayed <= BASE_RELAYED + for_requests + self.pairs * self.from_timers
            && self.in_window <= BASE_RATE + for_requests
        {
            return false;
        }
        (self.window_start, self.in_window, self.relayed) = (self.now, 0, 0);
        self.clients_stopped.replace(self.now).is_some()
    }

    /// Whether a timer has sent a message since the clients stopped.
    pub(super) const fn have_timers_gone_on(&self) -> bool {
        self.have_timers_gone_on
    }

    /// The time after which clients must make no more requests, if traffic was that heavy.
    pub(super) const fn clients_stopped(&self) -> Option<Nanos> {
        self.clients_stopped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether 100,000 messages of one node, which `cause` makes it send at once, and their responses are called a storm.
    fn is_storm(cause: fn(&mut StormDetector, u32)) -> bool {
        let mut detector = StormDetector::new(2);
        cause(&mut detector, 0);
        let hops: Vec<_> = (0..100_000).map(|_| detector.on_send(0)).collect();
        let mut is_storm = false;
        for hop in hops {
            is_storm |= detector.on_delivery(1, Some(hop));
            let response = detector.on_send(1);
            is_storm |= detector.on_delivery(0, Some(response));
        }
        assert!(detector.clients_stopped().is_some());
        is_storm
    }

    #[test]
    fn what_requests_have_sent_before_the_clients_stop_is_no_storm() {
        assert!(!is_storm(StormDetector::on_request));
        assert!(is_storm(StormDetector::on_timer));
    }

    #[test]
    fn timers_have_gone_on_only_if_they_send_after_the_clients_stop() {
        let mut detector = StormDetector::new(2);
        let hop = detector.on_send(0);
        detector.stop_clients();
        detector.on_delivery(1, Some(hop));
        detector.on_send(1);
        detector.on_timer(1);
        assert!(!detector.have_timers_gone_on());
        detector.on_send(1);
        assert!(detector.have_timers_gone_on());
    }

    #[test]
    fn requests_excuse_later_traffic_only_once() {
        let mut detector = StormDetector::new(2);
        detector.on_request(0);
        for _ in 0..10_000 {
            detector.on_send(0);
        }
        detector.stop_clients();
        let storms = [1, 2].map(|second| {
            detector.set_time(WINDOW.times(second));
            detector.on_timer(0);
            (0..40_000).any(|_| detector.on_delivery(1, Some(1)))
        });
        assert_eq!(storms, [false, true]);
    }
}
