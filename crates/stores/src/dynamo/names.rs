//! The names of a node in its dots, so that it never gives a dot out twice.
//!
//! A name must change when the node may have forgotten dots: because it forgot a key that it had written, because its disk
//! was lost, or because the disk is an old copy. Only the others can tell the latter, if one of them knows a dot that the
//! node does not.

use std::sync::Arc;

use sibcheck_clocks::{Actor, DvvSet};

use crate::{Effect, StoredValue};

use super::{
    Dynamo, Effects, Message, Place, Record,
    message::Body,
    record::{Dots, Identity, Incarnation},
    rules::{ActorNames, Disks},
};

/// Nodes give out fewer dots than this. A message with more is wrong.
const MAX_DOTS: u64 = 1 << 53;

impl<V: StoredValue> Dynamo<V> {
    /// Its present incarnation.
    pub(super) const fn incarnation(&self) -> Incarnation {
        let disk = if self.identity.disk > self.disk {
            self.identity.disk
        } else {
            self.disk
        };
        Incarnation {
            disk,
            number: self.identity.life,
        }
    }

    /// Takes in how many dots each node has given out, as far as the sender of a message knows. If that are more of this
    /// node's than it remembers, its disk is an old copy.
    pub(super) fn compare_dots(
        &mut self,
        from: u32,
        message: &Message<V>,
        effects: &mut Effects<V>,
    ) {
        for (node, dots) in (0..).zip(message.dots.iter()) {
            let known = self.dots.get(node as usize);
            if known.is_some_and(|known| dots > known) && dots.1 < MAX_DOTS {
                if node == self.position {
                    cov_mark::hit!(others_know_dots_that_a_node_forgot);
                    // Durable first: after another restart it would not notice again.
                    self.is_outdated = true;
                    self.renew_names(effects);
                }
                self.know_dots(node, *dots, effects);
            }
        }
        let has_all_counts = message.dots.len() == self.dots.len();
        if has_all_counts
            && message.to_life == Some(self.incarnation())
            && message.view == self.view.version
        {
            self.confirmed.insert(from);
        }
    }

    /// Notes how many dots a node has given out. What is written later is not durable before this is.
    pub(super) fn know_dots(&mut self, node: u32, dots: Dots, effects: &mut Effects<V>) {
        Arc::make_mut(&mut self.dots)[node as usize] = dots;
        effects.push(Effect::Persist(Place::DotsOf(node), Record::Dots(dots)));
    }

    /// Counts a dot of this node, before anybody hears of it. A dot under a name that it has only for this start need not
    /// be counted, and must not: the count would hide those that the node has forgotten.
    pub(super) fn count_dot(&mut self, effects: &mut Effects<V>) {
        if !self.remembers_its_dots() {
            return;
        }
        let Dots(_, count) = self.dots[self.position as usize];
        self.know_dots(
            self.position,
            Dots(self.incarnation().disk, count + 1),
            effects,
        );
    }

    /// Whether it remembers all dots that it has given out under its names: on a new disk, if all names are new, or as soon
    /// as all other members have told how many dots they know of. Until then the disk may be an old copy.
    fn remembers_its_dots(&self) -> bool {
        let has_new_names = self.start != 0 && self.identity.start == self.start;
        let is_confirmed = |node: &u32| *node == self.position || self.confirmed.contains(node);
        // Looked at last: most nodes are on a new disk, and each write asks.
        self.is_new_disk
            || has_new_names
            || self.rules.names == ActorNames::Kept
            || self.view.involved().iter().all(is_confirmed)
    }

    /// The actor of its dots for keys that it has not written before.
    pub(super) fn actor(&self) -> Actor {
        self.actor_if(self.remembers_its_dots())
    }

    /// A node that may have forgotten dots uses a name that it has only since this start.
    fn actor_if(&self, remembers_its_dots: bool) -> Actor {
        let disk = match self.rules.disks {
            Disks::Distinct => self.disk,
            Disks::TakenForOne => 0,
        };
        let mut identity = self.identity;
        if !remembers_its_dots {
            identity.start = self.start;
        }
        identity.actor(&self.name, disk)
    }

    /// Whether it has written a key under one of its present names.
    pub(super) fn has_written(&self, set: &DvvSet<V>) -> bool {
        let mut names = [true, false]
            .map(|remembers| self.actor_if(remembers))
            .into_iter();
        names.any(|actor| set.count(&actor) > 0)
    }

    /// The actor of its next dot for a key that it has written under this name before.
    pub(super) fn actor_after(&self, before: Option<&Actor>) -> Actor {
        let usable =
            |actor: &&Actor| self.remembers_its_dots() && self.identity.may_use(actor, &self.name);
        before
            .filter(usable)
            .cloned()
            .unwrap_or_else(|| self.actor())
    }

    /// What is left of a key without the values that it had when the node started. What these had replaced stays known.
    pub(super) fn since_start(&self, set: &DvvSet<V>) -> DvvSet<V> {
        let rows = set.rows().map(|(actor, count, values)| {
            if Identity::start_of(actor, &self.name) == self.start {
                let own = set.values().filter(|(dot, _)| dot.actor() == actor);
                return (
                    actor.clone(),
                    count,
                    own.map(|(_, value)| value.clone()).collect(),
                );
            }
            (actor.clone(), count - values as u64, Vec::new())
        });
        // The rows of a set are valid, and so are shorter ones.
        DvvSet::from_rows(rows).unwrap_or_else(|_| DvvSet::empty())
    }

    /// Begins an incarnation after one that others know of and that this node does not remember: its disk is an old copy, or was
    /// made by a clock that was behind. They would take its messages for those of an earlier incarnation.
    pub(super) fn start_later_incarnation(&mut self, known: Incarnation, effects: &mut Effects<V>) {
        cov_mark::hit!(others_know_a_later_incarnation);
        self.identity.disk = known.disk;
        self.identity.life = known.number.saturating_add(1);
        self.keep_identity(effects);
        for &peer in &self.peers {
            self.send(peer, Body::View(self.view.clone()), effects);
        }
        // What it sent in the earlier incarnation was not heard.
        self.resend_pending(effects);
    }

    /// Takes a new actor name for keys that it has not written before.
    pub(super) fn take_new_name(&mut self, effects: &mut Effects<V>) {
        self.identity.epoch += 1;
        self.mechanisms.renamed += 1;
        self.keep_identity(effects);
    }

    /// If others know dots of this node that it does not remember, gives up all its actor names: it may have forgotten
    /// dots of any key.
    pub(super) fn renew_names(&mut self, effects: &mut Effects<V>) {
        if std::mem::take(&mut self.is_outdated) && self.rules.names == ActorNames::Renewed {
            self.identity.oldest = self.identity.epoch + 1;
            self.identity.start = self.start;
            self.take_new_name(effects);
        }
    }

    pub(super) fn keep_identity(&self, effects: &mut Effects<V>) {
        let identity = Record::Identity(self.identity);
        effects.push(Effect::Persist(Place::Identity, identity));
        effects.push(Effect::Sync);
    }
}
