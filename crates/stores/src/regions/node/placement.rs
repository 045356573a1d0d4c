//! The life of regions on a node: it creates those that were split off, splits large ones, and leads its share of them.

use super::{Effects, RegionNode};
use crate::{
    Key,
    raft::{FIRST_GROUP, GroupId, Host},
    regions::{coordinator::target, operation::Op},
};

/// Whether a node should lead a region, so that leaders are spread evenly. Any node may lead the first.
pub(super) fn should_lead(host: Host, region: GroupId) -> bool {
    region != FIRST_GROUP && (region - FIRST_GROUP) % u64::from(host.nodes) == u64::from(host.me)
}

impl RegionNode {
    /// Gives the regions that were split off a region their initial snapshots.
    pub(super) fn create_children(&mut self, parent: GroupId, effects: &mut Effects) {
        for snapshot in self.groups[&parent].state().children.clone() {
            let id = snapshot.state.descriptor.id;
            if self
                .groups
                .get(&id)
                .is_none_or(|child| child.commit_index() < snapshot.last.index)
            {
                let (host, changes) = (self.host, self.groups[&parent].pending_changes().clone());
                self.step(id, effects, |child, effects| {
                    child.restore(snapshot, effects);
                    child.inherit_pending_changes(changes, effects);
                    if should_lead(host, id) && child.leader().is_none() {
                        child.stand_in_term(0, effects);
                    }
                });
            }
        }
    }

    /// At a region's leader: drops the initial snapshot of a child that has committed an entry, which a majority then
    /// has, or else splits the region if it is too large.
    pub(super) fn maintain(&mut self, id: GroupId) {
        let (group, state) = (&self.groups[&id], self.groups[&id].state());
        if !group.is_leader() || self.coordinator.shared().maintained.contains(&id) {
            return;
        }
        let children = state
            .children
            .iter()
            .map(|child| (child.state.descriptor.id, child.last.index));
        let established = children
            .filter(|(child, first)| self.groups[child].commit_index() > *first)
            .map(|(child, _)| child)
            .next();
        let median = (established.is_none() && state.mvcc.bytes() > super::SPLIT_SIZE)
            .then(|| state.mvcc.median())
            .flatten();
        if established.is_none() && median.is_none() {
            return;
        }
        self.coordinator.shared().maintained.insert(id);
        let task = self.coordinator.task(async move |node| {
            let is_done = match (established, median) {
                (Some(child), _) => node
                    .send((id, 0), target(&Key::default()), Op::ForgetChild(child))
                    .await
                    .is_ok(),
                (None, Some(key)) => node.split(id, &key).await.is_ok(),
                (None, None) => true,
            };
            if !is_done {
                node.sleep().await;
            }
            node.shared().maintained.remove(&id);
        });
        self.spawned.push_back(task);
    }
}
