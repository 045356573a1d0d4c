//! Which nodes take part in a read or a write, and when enough of them have answered.

use std::sync::Arc;

use crate::{Key, StoredValue, safeguards::Safeguard};

use super::{Dynamo, Ring, rules::Views};

/// The owners for which a node answers: one on the ring of the members, one on the ring after a pending
/// change. An owner answers for itself.
pub(super) type InPlaceOf = [Option<u32>; 2];

impl<V: StoredValue> Dynamo<V> {
    /// The nodes to ask for a key, each with the owners for which it answers. In a sloppy quorum the next
    /// nodes of the preference list stand in for suspected owners. Nobody answers for a removed owner, which still
    /// counts as one until it has left.
    pub(super) fn participants(&self, key: &Key) -> Vec<(u32, InPlaceOf)> {
        let sloppy = self.quorums.sloppy;
        let mut participants: Vec<(u32, InPlaceOf)> = Vec::new();
        for (ring, number) in self.rings().zip(0..) {
            let mut preference = ring.preference(key.as_str().as_bytes());
            let owners = self.quorums.among(ring.nodes()).owners;
            let owners: Vec<u32> = preference.by_ref().take(owners.into()).collect();
            let removed = &self.view.removed;
            let mut stand_ins = preference
                .filter(|node| sloppy && !self.suspected.contains(node) && !removed.contains(node));
            for owner in owners {
                if removed.contains(&owner) {
                    continue;
                }
                let failed = self.suspected.contains(&owner);
                if failed && !self.safeguards.has(Safeguard::SuspicionEnds) {
                    continue;
                }
                let stand_in = if failed { stand_ins.next() } else { None };
                let node = stand_in.unwrap_or(owner);
                let place = participants.iter().position(|(other, _)| *other == node);
                let place = place.unwrap_or_else(|| {
                    participants.push((node, InPlaceOf::default()));
                    participants.len() - 1
                });
                let places: &mut InPlaceOf = &mut participants[place].1;
                places[number] = Some(owner);
            }
        }
        participants
    }

    /// The ring of the members, and the one after the pending change.
    fn rings(&self) -> impl Iterator<Item = &Ring> {
        let ring = match (&self.next_ring, self.rules.views) {
            (Some(next), Views::Disagreeing) => next,
            _ => &self.ring,
        };
        let next = self.next_ring.iter();
        let next = next.filter(|_| self.rules.views == Views::Agreed);
        std::iter::once(ring).chain(next).map(Arc::as_ref)
    }

    /// How many nodes own a key on each ring; 0 if there is no such ring.
    pub(super) fn owners_on_rings(&self) -> [u8; 2] {
        let mut owners = [0; 2];
        for (owners, ring) in owners.iter_mut().zip(self.rings()) {
            *owners = self.quorums.among(ring.nodes()).owners;
        }
        owners
    }

    /// Like `participants`, but this node stands in for the owner `instead_of`, which the node that forwarded the
    /// write suspects. A node that is not a member stands in for nobody: nobody would wait for it to hand
    /// over what it got.
    pub(super) fn participants_instead_of(
        &self,
        key: &Key,
        instead_of: Option<u32>,
    ) -> Vec<(u32, InPlaceOf)> {
        let mut nodes = self.participants(key);
        if self.view.involved().contains(&self.position)
            && nodes.iter().all(|(node, _)| *node != self.position)
            && let Some(place) = nodes
                .iter_mut()
                .find(|(_, places)| instead_of.is_some() && places.contains(&instead_of))
        {
            place.0 = self.position;
        }
        nodes
    }
}

/// The owners for which a node answers, except itself.
pub(super) fn others(node: u32, places: InPlaceOf) -> impl Iterator<Item = u32> {
    let [now, next] = places;
    let next = next.filter(|_| next != now);
    now.into_iter()
        .chain(next)
        .filter(move |owner| *owner != node)
}

/// Whether enough nodes have answered on each ring.
pub(super) fn are_enough<'p>(
    answered: impl Iterator<Item = &'p InPlaceOf>,
    enough: [u8; 2],
) -> bool {
    let mut count = [0; 2];
    for places in answered {
        for (count, place) in count.iter_mut().zip(places) {
            *count += u8::from(place.is_some());
        }
    }
    count
        .iter()
        .zip(enough)
        .all(|(count, enough)| *count >= enough)
}
