//! Sends hostile messages to a node of the Dynamo-style store.
//!
//! The peers send any message of the right form: sets with arbitrary rows, views with unknown nodes, answers
//! to requests that were never sent. Such peers can make a node lose what they claim to supersede. They must
//! not make it panic, answer a request twice, send to a node that does not exist, adopt a view with unknown
//! nodes, or assign a dot twice, even across restarts.

use std::collections::{BTreeMap, BTreeSet};

use arbitrary::{Arbitrary, Result, Unstructured};
use serde::Serialize;
use sibcheck_base::sorting::Gather as _;
use sibcheck_clocks::{Actor, Dot, DottedVersionVector, DvvSet, VectorClock};
use sibcheck_simulator::simulation::{Disk, Nanos};
use sibcheck_stores::{
    Change, Effect, EffectsOf, Key, MaybeTombstone, RequestId, Setting, SiblingAnswer,
    SiblingRequest, Store, StoreNode,
    dynamo::{
        Body, Dots, Dynamo, Incarnation, Message, OpId, Part, Place, Record, View, Write,
        WriteOutcome,
    },
};

/// A value; 0 is a tombstone.
#[derive(Clone, Copy, Debug, PartialEq, Arbitrary, Serialize)]
struct ByteValue(u8);

impl MaybeTombstone for ByteValue {
    fn is_tombstone(&self) -> bool {
        self.0 == 0
    }
}

const NODES: u32 = 4;

/// Runs a node through the steps that the bytes encode.
///
/// # Panics
///
/// When the node breaks one of the laws above.
pub fn run(data: &[u8]) {
    let mut bytes = Unstructured::new(data);
    let stores = [
        "dynamo",
        "dynamo:3-1-1-sloppy-swim",
        "dynamo:2-2-1-background",
    ];
    let store = bytes.choose(&stores).copied().unwrap_or("dynamo");
    let mut node = NodeHarness::new(store.parse().expect("it is one"));
    while !bytes.is_empty() {
        if node.step(&mut bytes).is_err() {
            return;
        }
    }
}

/// The node under test, and what the checks need to remember.
struct NodeHarness {
    store: Store,
    node: Dynamo<ByteValue>,
    disk: Disk<Place, Record<ByteValue>>,
    lost_disks: u64,
    /// The requests without an answer yet, each with its key if it is a write.
    pending: BTreeMap<RequestId, Option<Key>>,
    requests: RequestId,
    dots: BTreeSet<(Key, Dot)>,
}

fn incarnation(bytes: &mut Unstructured<'_>) -> Result<Incarnation> {
    Ok(Incarnation {
        disk: bytes.int_in_range(0..=1)?,
        number: bytes.int_in_range(0..=3)?,
    })
}

fn setting(disk: u64) -> Setting {
    Setting {
        disk,
        position: 0,
        cluster: (1..=NODES).map(|node| format!("n{node}").into()).collect(),
        anti_entropy: Nanos::from_millis(8),
    }
}

impl NodeHarness {
    fn new(store: Store) -> Self {
        let mut harness = Self {
            store,
            node: Dynamo::build(store, setting(0)),
            disk: Disk::default(),
            lost_disks: 0,
            pending: BTreeMap::new(),
            requests: 0,
            dots: BTreeSet::new(),
        };
        harness.start();
        harness
    }

    fn start(&mut self) {
        self.node = Dynamo::build(self.store, setting(self.lost_disks));
        self.pending.clear();
        let mut effects = Vec::new();
        let found = self.disk.recover();
        let found: Vec<_> = found
            .map(|(place, record)| (place.clone(), record.clone()))
            .collect();
        self.node.start(&mut found.into_iter(), &mut effects);
        self.apply(effects);
    }

    fn step(&mut self, bytes: &mut Unstructured<'_>) -> Result<()> {
        let mut effects = Vec::new();
        match bytes.int_in_range(0..=15u8)? {
            0 => {
                if bytes.ratio(1, 4)? {
                    self.disk = Disk::default();
                    self.lost_disks += 1;
                } else {
                    // A part of the unsynced records may survive the crash.
                    self.disk.crash(bytes.int_in_range(0..=5)?);
                }
                self.start();
            }
            1 | 2 => self.node.timer(0, &mut effects),
            3 => {
                self.node.change_members(change(bytes)?, &mut effects);
                if bytes.ratio(1, 4)? {
                    self.node.remove_member(node(bytes)?, &mut effects);
                }
            }
            4..=6 => {
                self.requests += 1;
                let key = key(bytes)?;
                let quorum = Option::<u8>::arbitrary(bytes)?.map(|quorum| quorum % 5);
                let (written_key, request) = if bool::arbitrary(bytes)? {
                    (None, SiblingRequest::Get { key, quorum })
                } else {
                    let put = SiblingRequest::Put {
                        client: "c".into(),
                        key: key.clone(),
                        parents: vec![clock(bytes)?],
                        value: ByteValue::arbitrary(bytes)?,
                        quorum,
                    };
                    (Some(key), put)
                };
                self.pending.insert(self.requests, written_key);
                let id = self.requests;
                self.node.request(id, request, &mut || 0, &mut effects);
            }
            _ => {
                let from = bytes.int_in_range(1..=NODES - 1)?;
                let message = Message {
                    life: incarnation(bytes)?,
                    to_life: Option::<u8>::arbitrary(bytes)?
                        .map(|_| incarnation(bytes))
                        .transpose()?,
                    dots: several(bytes, dots)?.into(),
                    view: bytes.int_in_range(0..=6)?,
                    body: body(bytes)?,
                };
                self.node.message(from, &message, &mut effects);
            }
        }
        self.apply(effects);
        Ok(())
    }

    fn apply(&mut self, effects: EffectsOf<Dynamo<ByteValue>>) {
        for effect in effects {
            match effect {
                Effect::Persist(place, record) => {
                    if let Record::Membership(view, _) = &record {
                        assert!(
                            view.is_of(NODES as usize),
                            "a view names strangers: {view:?}"
                        );
                    }
                    self.disk.write(place, record);
                }
                Effect::Remove(place) => self.disk.remove(place),
                Effect::Sync => self.disk.sync(),
                Effect::Send(to, _) => {
                    assert!((1..NODES).contains(&to), "a message goes to {to}");
                }
                Effect::Reply(id, answer) => {
                    let written_key = self.pending.remove(&id).expect("nothing is answered twice");
                    if let (Some(key), SiblingAnswer::Written { stamp, .. }) = (written_key, answer)
                    {
                        let dot = stamp.dot().clone();
                        // Another node can claim any dot for a write that was forwarded to it, so only the
                        // node's own dots are checked.
                        if dot.actor().as_str().starts_with("n1") {
                            let message = format!("{dot:?} of {key:?} was given out twice");
                            assert!(self.dots.insert((key, dot)), "{message}");
                        }
                    }
                }
                Effect::SetTimer(..) => {}
            }
        }
    }
}

fn key(bytes: &mut Unstructured<'_>) -> Result<Key> {
    let keys = ["a", "b", "c", "d"];
    bytes.choose(&keys).map(|key| (*key).into())
}

fn actor(bytes: &mut Unstructured<'_>) -> Result<Actor> {
    let actors = ["n1", "n2", "n3", "n2+1", "n1+1", ""];
    bytes.choose(&actors).map(|actor| (*actor).into())
}

fn counter(bytes: &mut Unstructured<'_>) -> Result<u64> {
    Ok(match bytes.int_in_range(0..=20u64)? {
        20 => u64::MAX,
        counter => counter,
    })
}

fn clock(bytes: &mut Unstructured<'_>) -> Result<VectorClock> {
    let mut clock = VectorClock::new();
    for _ in 0..bytes.int_in_range(0..=3)? {
        clock = clock.with_entry(&actor(bytes)?, counter(bytes)?);
    }
    Ok(clock)
}

fn set(bytes: &mut Unstructured<'_>) -> Result<DvvSet<ByteValue>> {
    let mut set = DvvSet::empty();
    for _ in 0..bytes.int_in_range(0..=3)? {
        let row = (
            actor(bytes)?,
            counter(bytes)?,
            <Vec<ByteValue>>::arbitrary(bytes)?,
        );
        if let Ok(row) = DvvSet::from_rows([row]) {
            set = set.sync(&row);
        }
    }
    Ok(set)
}

fn op(bytes: &mut Unstructured<'_>) -> Result<OpId> {
    Ok(OpId {
        life: incarnation(bytes)?,
        number: bytes.int_in_range(0..=30)?,
    })
}

fn several<T>(
    bytes: &mut Unstructured<'_>,
    one: impl Fn(&mut Unstructured<'_>) -> Result<T>,
) -> Result<Vec<T>> {
    (0..bytes.int_in_range(0..=3)?)
        .map(|_| one(bytes))
        .collect()
}

fn node(bytes: &mut Unstructured<'_>) -> Result<u32> {
    bytes.int_in_range(0..=NODES + 1)
}

fn view(bytes: &mut Unstructured<'_>) -> Result<View> {
    let nodes = |bytes: &mut Unstructured<'_>| -> Result<BTreeSet<u32>> {
        Ok(several(bytes, node)?.into_iter().gather())
    };
    // Views of a real cluster, or those in which versions end.
    let version = if bytes.ratio(1, 16)? {
        (1 << 53) - bytes.int_in_range(0..=3)?
    } else {
        bytes.int_in_range(0..=8)?
    };
    let (claimant, members) = (node(bytes)?, nodes(bytes)?);
    let next = if bool::arbitrary(bytes)? {
        Some(nodes(bytes)?)
    } else {
        None
    };
    let leaving = nodes(bytes)?;
    Ok(View {
        version,
        claimant,
        members,
        next,
        // Takes no bytes of its own, so that saved inputs keep their meaning.
        removed: if version % 3 == 2 {
            leaving.clone()
        } else {
            BTreeSet::new()
        },
        leaving,
        reaped: several(bytes, |bytes| Ok((key(bytes)?, clock(bytes)?)))?,
    })
}

fn part(bytes: &mut Unstructured<'_>) -> Result<Part> {
    Ok(Part {
        range: bytes.int_in_range(0..=300)?,
        bits: u8::arbitrary(bytes)?,
        prefix: u64::arbitrary(bytes)?,
    })
}

fn dots(bytes: &mut Unstructured<'_>) -> Result<Dots> {
    Ok(Dots(bytes.int_in_range(0..=1)?, bytes.int_in_range(0..=6)?))
}

/// A key with its siblings.
fn stored(bytes: &mut Unstructured<'_>) -> Result<(Key, DvvSet<ByteValue>)> {
    Ok((key(bytes)?, set(bytes)?))
}

/// A key whose siblings are all deleted, with their hash and their context.
fn tombstone(bytes: &mut Unstructured<'_>) -> Result<(Key, u64, VectorClock)> {
    Ok((key(bytes)?, u64::arbitrary(bytes)?, clock(bytes)?))
}

fn write(bytes: &mut Unstructured<'_>) -> Result<Write<ByteValue>> {
    Ok(Write {
        key: key(bytes)?,
        context: clock(bytes)?,
        value: ByteValue::arbitrary(bytes)?,
        quorum: Option::arbitrary(bytes)?,
    })
}

fn change(bytes: &mut Unstructured<'_>) -> Result<Change> {
    Ok(if bool::arbitrary(bytes)? {
        Change::Join
    } else {
        Change::Leave
    })
}

fn body(bytes: &mut Unstructured<'_>) -> Result<Body<ByteValue>> {
    Ok(match bytes.int_in_range(0..=16u8)? {
        0 => Body::Store {
            op: op(bytes)?,
            key: key(bytes)?,
            set: set(bytes)?,
            instead_of: several(bytes, node)?,
        },
        1 => Body::HandOff {
            op: op(bytes)?,
            sets: several(bytes, stored)?,
        },
        2 => Body::Stored {
            op: op(bytes)?,
            ahead: clock(bytes)?,
        },
        3 => Body::Fetch {
            op: op(bytes)?,
            key: key(bytes)?,
        },
        4 => Body::Fetched {
            op: op(bytes)?,
            set: set(bytes)?,
        },
        5 => Body::Forward {
            op: op(bytes)?,
            to_life: incarnation(bytes)?,
            write: write(bytes)?,
            instead_of: Some(node(bytes)?),
        },
        6 => Body::Forwarded {
            op: op(bytes)?,
            outcome: outcome(bytes)?,
        },
        7 => Body::CompareAll {
            hash: u64::arbitrary(bytes)?,
        },
        8 => Body::Compare {
            parts: several(bytes, |bytes| Ok((part(bytes)?, u64::arbitrary(bytes)?)))?,
        },
        9 => Body::CompareKeys {
            part: Part::whole(bytes.int_in_range(0..=300)?),
            keys: several(bytes, |bytes| Ok((key(bytes)?, u64::arbitrary(bytes)?)))?,
        },
        10 => Body::Differ {
            sets: several(bytes, stored)?,
            wanted: several(bytes, key)?,
        },
        11 | 12 => Body::View(view(bytes)?),
        13 => Body::Wish {
            change: change(bytes)?,
        },
        14 if bytes.ratio(1, 2)? => Body::Gossip {
            packet: Vec::arbitrary(bytes)?,
            suspects: several(bytes, node)?,
        },
        14 => Body::WishReaping,
        15 if bytes.ratio(1, 2)? => Body::Remove {
            nodes: several(bytes, node)?,
        },
        15 => Body::Empty,
        _ => Body::Ready {
            tombstones: several(bytes, tombstone)?,
            held: several(bytes, key)?,
        },
    })
}

fn outcome(bytes: &mut Unstructured<'_>) -> Result<WriteOutcome> {
    Ok(match bytes.int_in_range(0..=2u8)? {
        0 => WriteOutcome::Unknown,
        1 => WriteOutcome::Refused("why not".to_owned()),
        _ => {
            let dot = Dot::new("n2".into(), bytes.int_in_range(1..=9)?).expect("it counts");
            let stamp = DottedVersionVector::new(dot, VectorClock::new());
            WriteOutcome::Written(stamp.expect("nothing is covered"))
        }
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::property_tests::drawing(200))]

        #[test]
        fn no_message_does_harm_on_random_inputs(data in proptest::collection::vec(any::<u8>(), 0..512)) {
            super::run(&data);
        }
    }
}
