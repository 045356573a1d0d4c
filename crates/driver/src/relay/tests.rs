//! Tests of the relay between two simple kernels. `tests/programs/servers/sockets.rs` has those with Linux.

use std::net::{Ipv4Addr, SocketAddrV4};

use proptest::{collection::vec, prelude::*, test_runner::RngSeed};

use super::{endpoint::WINDOW, stream::CAPACITY, *};

const FLOW: Flow = Flow {
    node: 0,
    local: SocketAddrV4::new(Ipv4Addr::new(10, 77, 0, 1), 40_000),
    peer: 1,
    remote: SocketAddrV4::new(Ipv4Addr::new(10, 77, 0, 2), 80),
};

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
struct Socket {
    sequence: u32,
    expected: u32,
    window: u16,
    sent: Vec<u8>,
    received: Vec<u8>,
    is_open: bool,
    has_closed: bool,
    got_end: bool,
    got_reset: bool,
    ignores_next: bool,
}

struct Pair {
    relay: Relay,
    sockets: [Socket; 2],
    in_flight: Vec<RelayMessage>,
    now: Duration,
}

#[derive(Clone, Debug)]
enum PairEvent {
    Write(u32, usize),
    Close(u32),
    Deliver(usize),
    Duplicate(usize),
    Cut(usize),
    Lose(usize),
    Crash(u32),
    PowerLoss(u32),
    IgnorePacket(u32),
    Wait,
}

impl Pair {
    fn connecting() -> Self {
        // The sequence numbers soon wrap.
        let sockets = [(); 2].map(|()| Socket {
            sequence: u32::MAX - 100,
            ..Socket::default()
        });
        let mut pair = Self {
            relay: Relay::new(2),
            sockets,
            in_flight: Vec::new(),
            now: Duration::ZERO,
        };
        pair.send(
            0,
            Segment {
                syn: true,
                ..Segment::default()
            },
        );
        pair.settle();
        pair
    }

    /// Sends each segment twice, as a kernel does on a slow machine.
    fn send(&mut self, node: u32, segment: Segment) {
        let socket = &mut self.sockets[node as usize];
        let segment = Segment {
            sequence: socket.sequence,
            ack: (socket.expected > 0).then_some(socket.expected),
            window: 1_000,
            ..segment
        };
        socket.sequence = socket.sequence.wrapping_add(length(&segment));
        let to_peer = if node == 0 { FLOW.reversed() } else { FLOW };
        let packet = to_peer.encode(&PacketContent::Tcp(segment)).unwrap();
        for _ in 0..2 {
            self.relay.on_packet(node, 1 - node, &packet);
        }
    }

    fn receive(&mut self, node: u32, segment: &Segment) {
        let socket = &mut self.sockets[node as usize];
        socket.got_reset |= segment.reset;
        if socket.got_reset
            || length(segment) > 0 && std::mem::take(&mut socket.ignores_next)
            || segment.sequence != socket.expected
        {
            return;
        }
        assert!(!socket.got_end || length(segment) == 0);
        socket.expected += length(segment);
        socket.received.extend(&segment.data);
        socket.got_end |= segment.fin;
        (socket.is_open, socket.window) = (segment.ack.is_some(), segment.window);
        if length(segment) > 0 {
            self.send(
                node,
                Segment {
                    syn: segment.ack.is_none(),
                    ..Segment::default()
                },
            );
        }
    }

    fn settle(&mut self) {
        while let Some(node) =
            (0..2).find(|node| self.relay.due(*node).is_some_and(|due| due <= self.now))
        {
            self.relay.retry(node, self.now);
            while let Some(packet) = self.relay.next_packet(node) {
                if let Some((_, PacketContent::Tcp(segment))) = packet::decode(0, 0, &packet) {
                    self.receive(node, &segment);
                }
            }
            self.in_flight
                .extend(self.relay.take_messages(node, self.now));
        }
    }

    fn can_send(&self, node: u32) -> bool {
        let socket = &self.sockets[node as usize];
        socket.is_open && !socket.has_closed && !socket.got_reset
    }

    fn apply(&mut self, event: &PairEvent) {
        let count = self.in_flight.len();
        match *event {
            PairEvent::Write(node, bytes) if self.can_send(node) => {
                let Socket { sent, window, .. } = &mut self.sockets[node as usize];
                let data: Vec<u8> = (0..251)
                    .cycle()
                    .skip(sent.len() % 251)
                    .take(bytes.min((*window).into()))
                    .collect();
                sent.extend(&data);
                self.send(
                    node,
                    Segment {
                        data,
                        ..Segment::default()
                    },
                );
            }
            PairEvent::Close(node) if self.can_send(node) => {
                self.sockets[node as usize].has_closed = true;
                self.send(
                    node,
                    Segment {
                        fin: true,
                        ..Segment::default()
                    },
                );
            }
            PairEvent::Deliver(at) if count > 0 => self
                .relay
                .on_arrival(&self.in_flight.remove(at % count), self.now),
            PairEvent::Duplicate(at) if count > 0 => {
                self.relay.on_arrival(&self.in_flight[at % count], self.now);
            }
            PairEvent::Cut(at) if count > 0 => drop(self.in_flight.remove(at % count)),
            PairEvent::Lose(at) if count > 0 => {
                self.relay.on_loss(&self.in_flight.remove(at % count));
            }
            PairEvent::Crash(node) => {
                self.relay.set_down(node, HostState::Killed, []);
                // Its kernel resets its connections.
                for (_, id) in self.relay.ends_of(node) {
                    self.relay.abort(id);
                }
            }
            PairEvent::PowerLoss(node) => {
                self.relay.set_down(node, HostState::Off, []);
                self.settle();
                self.relay
                    .set_up(node, |_| [(80, 40_000), (40_000, 80)].into());
            }
            PairEvent::IgnorePacket(node) => self.sockets[node as usize].ignores_next = true,
            PairEvent::Wait => self.now += MAX_RETRY,
            _ => {}
        }
        self.settle();
    }

    fn heal(&mut self) {
        for _ in 0..5 {
            self.apply(&PairEvent::Wait);
            while !self.in_flight.is_empty() {
                self.apply(&PairEvent::Deliver(0));
            }
        }
        assert_eq!((self.relay.due(0), self.relay.due(1)), (None, None));
    }
}

fn length(segment: &Segment) -> u32 {
    u32::try_from(segment.data.len()).unwrap() + u32::from(segment.syn || segment.fin)
}

fn event() -> impl Strategy<Value = PairEvent> {
    prop_oneof![
        40 => (0..2_u32, 1..3_000_usize).prop_map(|(node, bytes)| PairEvent::Write(node, bytes)),
        3 => (0..2_u32).prop_map(PairEvent::Close),
        40 => (0..9_usize).prop_map(PairEvent::Deliver),
        10 => (0..9_usize).prop_map(PairEvent::Duplicate),
        15 => (0..9_usize).prop_map(PairEvent::Cut),
        1 => (0..9_usize).prop_map(PairEvent::Lose),
        1 => (0..2_u32).prop_map(PairEvent::Crash),
        1 => (0..2_u32).prop_map(PairEvent::PowerLoss),
        5 => (0..2_u32).prop_map(PairEvent::IgnorePacket),
        15 => Just(PairEvent::Wait),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_stream_delivers_a_prefix_under_any_faults_and_everything_unless_it_is_reset(events in vec(event(), 0..100)) {
        let mut pair = Pair::connecting();
        for event in &events {
            pair.apply(event);
        }
        for node in 0..2 {
            pair.heal();
            pair.apply(&PairEvent::Close(node));
        }
        pair.heal();
        let may_reset = events.iter().any(|event| matches!(event, PairEvent::Lose(_) | PairEvent::Crash(_) | PairEvent::PowerLoss(_)));
        let [client, server] = &pair.sockets;
        for (sender, receiver) in [(client, server), (server, client)] {
            prop_assert!(sender.sent.starts_with(&receiver.received));
            prop_assert!(!receiver.got_end || sender.has_closed && sender.sent == receiver.received);
            prop_assert!(may_reset || receiver.got_end && !receiver.got_reset);
        }
        prop_assert!(client.got_end || client.got_reset);
        prop_assert!(pair.relay.connections.0.is_empty() && pair.relay.by_flow.is_empty());
    }
}

#[test]
fn a_connection_stays_pending_across_a_partition() {
    let mut pair = Pair::connecting();
    for _ in 0..10 {
        pair.apply(&PairEvent::Cut(0));
        pair.apply(&PairEvent::Wait);
    }
    assert!(
        pair.sockets
            .iter()
            .all(|socket| !socket.is_open && !socket.got_reset)
    );
    pair.heal();
    assert!(pair.sockets.iter().all(|socket| socket.is_open));
}

#[test]
fn after_a_power_loss_the_peer_hears_nothing_until_it_sends() {
    let mut pair = Pair::connecting();
    pair.heal();
    pair.apply(&PairEvent::Write(1, 10));
    pair.apply(&PairEvent::Cut(0));
    pair.relay.set_down(1, HostState::Off, []);
    pair.heal();
    pair.relay.set_up(1, |_| BTreeSet::new());
    pair.heal();
    assert!(pair.can_send(0) && !pair.sockets[0].got_end);
    pair.apply(&PairEvent::Write(0, 1));
    pair.heal();
    assert!(pair.sockets[0].got_reset && pair.sockets[0].received.is_empty());
    assert!(pair.relay.connections.0.is_empty());
}

#[test]
fn a_sender_waits_while_its_buffer_is_full() {
    let mut pair = Pair::connecting();
    pair.heal();
    for _ in 0..100 {
        pair.apply(&PairEvent::Write(0, 10_000));
    }
    assert!((CAPACITY..CAPACITY + 10_000).contains(&pair.sockets[0].sent.len()));
    pair.heal();
    assert_eq!(pair.sockets[0].window, WINDOW);
    assert_eq!(pair.sockets[0].sent, pair.sockets[1].received);
}

#[test]
fn a_message_is_named_by_its_first_line_if_that_is_text() {
    let name = |data: &[u8]| RelayMessage::datagram(FLOW, data.to_vec()).body()["type"].take();
    assert_eq!(name(b"GET /a HTTP/1.1\r\nHost: n2\r\n"), "GET /a HTTP/1.1");
    assert_eq!(name(&[b'x'; 999]), "x".repeat(40));
    for binary in [&b"\x1b[2J"[..], b"\xff\xfe", b"3\r\n\0\0\0", b"\r\n"] {
        assert_eq!(name(binary), "data");
    }
}
