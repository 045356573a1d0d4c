//! Finds the workloads that a program has beside working ones, although their probes fail.
//!
//! A program has a handler for a request type if it reacts to no other type in the same way, not even to a made-up one.

use std::collections::BTreeSet;

use serde_json::{Map, Value as Json};
use sibcheck_base::sorting::Gather as _;
use sibcheck_simulator::{
    plans::{Setup, Shape},
    with_schema,
    workloads::{Dialect, Schema as _, Topology},
};

use super::{Prober, cluster::ProbeCluster, error::ProbeError, reaction::Reaction};
use crate::driver::{FailureKind, ProbeDeaths};

/// A dialect whose probe has failed, and not with the error "not supported".
pub(super) struct UnconfirmedDialect {
    pub(super) dialect: Dialect,
    /// The type of the probe's first request.
    pub(super) kind: String,
    pub(super) reaction: Reaction,
    /// Whether the probe's requests succeeded, so that only the read after them has failed.
    pub(super) is_plausible: bool,
    /// Whether the nodes accepted the dialect's greeting, and then died or stayed silent.
    pub(super) failed_after_greeting: bool,
    /// Whether some request got no response.
    pub(super) has_hung: bool,
}

impl UnconfirmedDialect {
    /// Whether a probe with another request type got the same reaction.
    pub(super) fn has_common_reaction(&self, all: &[Self]) -> bool {
        all.iter()
            .any(|other| other.kind != self.kind && other.reaction.is_like(&self.reaction))
    }
}

/// The types of a dialect's messages.
fn message_types(dialect: &Dialect) -> BTreeSet<String> {
    let messages = with_schema!(dialect.schema(), W, schema => schema.messages());
    messages.into_iter().map(|(kind, _)| kind).gather()
}

impl Prober {
    /// Whether a dialect was detected only by a handler that does not work.
    pub fn seems_broken(&self, dialect: &Dialect) -> bool {
        self.broken.contains(dialect)
    }

    /// Adds the broken dialects to those that were `found`, so that their runs report what is wrong.
    pub(super) fn add_broken(&mut self, found: &mut Vec<Dialect>, all: &[UnconfirmedDialect]) {
        let mut stateful = found.clone();
        stateful.retain(Dialect::has_shared_state);
        let (plausible, others): (Vec<_>, Vec<_>) = all.iter().partition(|one| one.is_plausible);
        for one in plausible.into_iter().chain(others) {
            // The requests of a known dialect, such as its `read`, are not meant for this one.
            let taken: BTreeSet<_> = found.iter().flat_map(message_types).gather();
            if taken.contains(&one.kind)
                || one.is_plausible && !taken.is_disjoint(&message_types(&one.dialect))
            {
                continue;
            }
            // Counters and logs often grow out of a broadcast, and keep its `topology`.
            let has_handler = one.failed_after_greeting && stateful.is_empty()
                || !one.has_common_reaction(all) && self.differs_from_made_up(one) == Some(true);
            if has_handler
                && !stateful
                    .iter()
                    .any(|known| self.is_sent_to_peers(known, &one.kind))
            {
                found.push(one.dialect.clone());
                self.broken.push(one.dialect.clone());
            }
        }
        let taken: BTreeSet<_> = found.iter().flat_map(message_types).gather();
        let hung = all
            .iter()
            .filter(|one| one.has_hung)
            .map(|one| &one.dialect);
        self.hung = hung
            .filter(|dialect| !found.contains(dialect) && message_types(dialect).is_subset(&taken))
            .cloned()
            .collect();
    }

    /// Whether the program treats the first requests of a probe otherwise than the same under made-up types.
    fn differs_from_made_up(&mut self, one: &UnconfirmedDialect) -> Option<bool> {
        let names: Vec<_> = (0..self.nodes)
            .map(|node| self.program.names.of(node))
            .collect();
        let (greeting, probe) = with_schema!(one.dialect.schema(), W, schema => {
            (schema.greeting(&names, Topology::default()), schema.probe())
        });
        let mut bodies: Vec<_> = greeting
            .into_iter()
            .chain(probe.into_iter().next())
            .collect();
        let (last, own) = self.react(&bodies)?;
        // A log line that is cut off must end at the same place.
        let kind = &mut bodies[last]["type"];
        *kind = "x".repeat(kind.as_str()?.len()).into();
        Some(!own.is_like(&self.react(&bodies[..=last])?.1))
    }

    /// Sends requests to a new cluster, until a node fails. Returns the position of the last one, and the reaction to it.
    /// `None` if the probe is inconclusive.
    fn react(&mut self, bodies: &[Map<String, Json>]) -> Option<(usize, Reaction)> {
        let mut last = 0;
        self.end();
        let result = self.with_cluster(|cluster| {
            let mut response = None;
            for (at, body) in bodies.iter().enumerate() {
                last = at;
                response = cluster.request(0, body)?;
            }
            Ok(response)
        });
        let description = match result {
            Ok(Some(response)) => Json::Object(response).to_string(),
            Ok(None) => self
                .cluster
                .as_mut()
                .filter(|cluster| cluster.has_budget())
                .map(ProbeCluster::take_log)?,
            Err(ProbeError::Failed(failure)) if failure.kind() != FailureKind::BusyMachine => {
                failure.without_place().to_string()
            }
            Err(_) => return None,
        };
        Some((
            last,
            Reaction::new(&Json::from(bodies).to_string(), &description),
        ))
    }

    /// Whether nodes send each other messages of this type in a dialect. Their handler is then not for clients.
    fn is_sent_to_peers(&self, dialect: &Dialect, kind: &str) -> bool {
        let mut program = self.program.clone();
        program.dialect = dialect.clone();
        let nodes = self.nodes.max(Shape::NODES);
        let mut prober = Self::new(&program, &Setup::default(), nodes, &ProbeDeaths::default());
        prober.choose_names();
        prober.peer_types.contains(kind)
    }
}
