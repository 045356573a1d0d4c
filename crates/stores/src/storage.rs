//! The storage of a node, on a real or a simulated disk, and how a node's effects are carried out.
//!
//! Writes and removals collect in a batch until the next sync makes them durable together. A crash loses an
//! open batch, or all but a prefix of it ([`StoreNode::BATCHES_TEAR`]).

use sibcheck_base::{disk::Disk, time::Nanos};

use super::{Effect, EffectsOf, RequestId, StoreNode};

/// The durable records and their places, as a node gets them when it starts.
pub type DurableRecords<'a, P, R> = dyn Iterator<Item = (P, R)> + 'a;

/// A node's storage: a map from places to records.
pub trait Storage<P, R> {
    /// Why the storage failed. The node may acknowledge nothing after that.
    type Error;

    /// Writes a record, replacing any record at this place.
    ///
    /// # Errors
    ///
    /// When the record cannot be written.
    fn write(&mut self, place: P, record: R) -> Result<(), Self::Error>;

    /// Removes a record, if there is one.
    ///
    /// # Errors
    ///
    /// When the place cannot be encoded.
    fn remove(&mut self, place: P) -> Result<(), Self::Error>;

    /// Makes all writes and removals since the last sync durable, before it returns.
    ///
    /// # Errors
    ///
    /// When they may not be durable. Some or all of them may be durable even then.
    fn sync(&mut self) -> Result<(), Self::Error>;

    /// Passes all durable records to `start`, in an order that depends on the records only. O(records), one
    /// at a time in memory.
    ///
    /// # Errors
    ///
    /// When a record cannot be read. `start` has received the records before it by then.
    fn recover(
        &mut self,
        start: &mut dyn FnMut(&mut DurableRecords<'_, P, R>),
    ) -> Result<(), Self::Error>;
}

/// An effect that reaches beyond the node and its storage.
#[derive(Clone, Debug, PartialEq)]
pub enum Outgoing<A, M> {
    /// An answer to a request.
    Reply(RequestId, A),
    /// A message to the peer at this position.
    Send(u32, M),
    /// A request to call [`StoreNode::timer`] with this number after this span.
    SetTimer(Nanos, u32),
}

/// The [`Outgoing`] effects of a type of node.
pub type OutgoingOf<N> = Outgoing<<N as StoreNode>::Answer, <N as StoreNode>::Message>;

/// Carries out a node's effects in order. Passes each one that leaves the node to `out`, once the syncs
/// before it have returned.
///
/// # Errors
///
/// When the storage fails. The effects after the failed one are dropped.
pub fn apply_effects<N: StoreNode, S: Storage<N::Place, N::Record>>(
    effects: &mut EffectsOf<N>,
    storage: &mut S,
    out: &mut dyn FnMut(OutgoingOf<N>),
) -> Result<(), S::Error> {
    for effect in effects.drain(..) {
        match effect {
            Effect::Persist(place, record) => storage.write(place, record)?,
            Effect::Remove(place) => storage.remove(place)?,
            Effect::Sync => storage.sync()?,
            Effect::Reply(request, answer) => out(Outgoing::Reply(request, answer)),
            Effect::Send(peer, message) => out(Outgoing::Send(peer, message)),
            Effect::SetTimer(after, timer) => out(Outgoing::SetTimer(after, timer)),
        }
    }
    Ok(())
}

impl<P: Ord + Clone, R: Clone> Storage<P, R> for Disk<P, R> {
    type Error = !;

    fn write(&mut self, place: P, record: R) -> Result<(), !> {
        Self::write(self, place, record);
        Ok(())
    }

    fn remove(&mut self, place: P) -> Result<(), !> {
        Self::remove(self, place);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), !> {
        Self::sync(self);
        Ok(())
    }

    fn recover(&mut self, start: &mut dyn FnMut(&mut DurableRecords<'_, P, R>)) -> Result<(), !> {
        start(&mut Self::recover(self).map(|(place, record)| (place.clone(), record.clone())));
        Ok(())
    }
}

/// `None` keeps nothing: each time a node starts, it is empty.
impl<P, R, S: Storage<P, R>> Storage<P, R> for Option<S> {
    type Error = S::Error;

    fn write(&mut self, place: P, record: R) -> Result<(), S::Error> {
        self.as_mut()
            .map_or(Ok(()), |storage| storage.write(place, record))
    }

    fn remove(&mut self, place: P) -> Result<(), S::Error> {
        self.as_mut()
            .map_or(Ok(()), |storage| storage.remove(place))
    }

    fn sync(&mut self) -> Result<(), S::Error> {
        self.as_mut().map_or(Ok(()), Storage::sync)
    }

    fn recover(
        &mut self,
        start: &mut dyn FnMut(&mut DurableRecords<'_, P, R>),
    ) -> Result<(), S::Error> {
        if let Some(storage) = self {
            return storage.recover(start);
        }
        start(&mut std::iter::empty());
        Ok(())
    }
}

/// A storage that postpones syncs until [`GroupCommitStorage::settle`], so that several share one (group commit). The
/// caller must hold back what leaves the node until then.
#[derive(Debug)]
pub struct GroupCommitStorage<S> {
    storage: S,
    owed: bool,
}

impl<S> GroupCommitStorage<S> {
    /// Wraps a storage. No sync is postponed yet.
    pub const fn new(storage: S) -> Self {
        Self {
            storage,
            owed: false,
        }
    }

    /// Carries out the syncs that were postponed since the last call, as one sync. Does nothing if there were
    /// none.
    ///
    /// # Errors
    ///
    /// When the storage fails.
    pub fn settle<P, R>(&mut self) -> Result<(), S::Error>
    where
        S: Storage<P, R>,
    {
        if std::mem::take(&mut self.owed) {
            self.storage.sync()?;
        }
        Ok(())
    }
}

impl<P, R, S: Storage<P, R>> Storage<P, R> for GroupCommitStorage<S> {
    type Error = S::Error;

    fn write(&mut self, place: P, record: R) -> Result<(), S::Error> {
        self.storage.write(place, record)
    }

    fn remove(&mut self, place: P) -> Result<(), S::Error> {
        self.storage.remove(place)
    }

    fn sync(&mut self) -> Result<(), S::Error> {
        self.owed = true;
        Ok(())
    }

    fn recover(
        &mut self,
        start: &mut dyn FnMut(&mut DurableRecords<'_, P, R>),
    ) -> Result<(), S::Error> {
        self.storage.recover(start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{DottedStore, Replica};

    /// Records the calls that it gets. Its syncs fail if `fails` is set.
    #[derive(Default)]
    struct SpyStorage {
        done: Vec<&'static str>,
        fails: bool,
    }

    type Node = Replica<DottedStore<u32>>;
    type Place = <Node as StoreNode>::Place;
    type Record = <Node as StoreNode>::Record;

    impl Storage<Place, Record> for SpyStorage {
        type Error = &'static str;

        fn write(&mut self, _: Place, _: Record) -> Result<(), Self::Error> {
            self.done.push("write");
            Ok(())
        }

        fn remove(&mut self, _: Place) -> Result<(), Self::Error> {
            self.done.push("remove");
            Ok(())
        }

        fn sync(&mut self) -> Result<(), Self::Error> {
            self.done.push("sync");
            if self.fails { Err("full") } else { Ok(()) }
        }

        fn recover(
            &mut self,
            _: &mut dyn FnMut(&mut DurableRecords<'_, Place, Record>),
        ) -> Result<(), Self::Error> {
            Ok(())
        }
    }

    fn effects() -> EffectsOf<Node> {
        vec![
            Effect::SetTimer(Nanos(5), 3),
            Effect::Persist("a".into(), Vec::new().into()),
            Effect::Sync,
            Effect::Reply(1, crate::SiblingAnswer::Unknown),
            Effect::Remove("b".into()),
            Effect::Sync,
            Effect::Reply(2, crate::SiblingAnswer::Unknown),
        ]
    }

    fn replies(
        storage: &mut impl Storage<Place, Record, Error = &'static str>,
    ) -> (Vec<u64>, bool) {
        let mut replies = Vec::new();
        let done = apply_effects::<Node, _>(&mut effects(), storage, &mut |out| match out {
            Outgoing::Reply(id, _) => replies.push(id),
            Outgoing::SetTimer(after, timer) => assert_eq!((after, timer), (Nanos(5), 3)),
            Outgoing::Send(..) => unreachable!(),
        });
        (replies, done.is_ok())
    }

    #[test]
    fn effects_are_carried_out_in_order_and_nothing_leaves_after_a_failure() {
        let mut storage = SpyStorage::default();
        assert_eq!(replies(&mut storage), (vec![1, 2], true));
        assert_eq!(storage.done, ["write", "sync", "remove", "sync"]);
        let mut storage = SpyStorage {
            fails: true,
            ..SpyStorage::default()
        };
        assert_eq!(replies(&mut storage), (vec![], false));
        assert_eq!(storage.done, ["write", "sync"]);
    }

    #[test]
    fn syncs_that_are_put_off_become_one() {
        let mut storage = GroupCommitStorage::new(SpyStorage::default());
        assert_eq!(storage.settle(), Ok(()));
        replies(&mut storage);
        replies(&mut storage);
        assert_eq!(
            storage.storage.done,
            ["write", "remove", "write", "remove"],
            "nothing is synced yet"
        );
        assert_eq!(storage.settle(), Ok(()));
        assert_eq!(storage.settle(), Ok(()));
        assert_eq!(storage.storage.done[4..], ["sync"]);
        storage.storage.fails = true;
        replies(&mut storage);
        assert_eq!(storage.settle(), Err("full"));
    }

    #[test]
    fn a_simulated_disk_gives_back_what_was_synced() {
        let mut disk: Disk<&str, u32> = Disk::default();
        Storage::write(&mut disk, "b", 1).unwrap();
        Storage::write(&mut disk, "a", 2).unwrap();
        Storage::sync(&mut disk).unwrap();
        Storage::remove(&mut disk, "b").unwrap();
        let mut found = Vec::new();
        Storage::recover(&mut disk, &mut |records| found.extend(records)).unwrap();
        assert_eq!(found, [("a", 2), ("b", 1)]);
    }
}
