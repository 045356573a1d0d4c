//! The size of a program's runs, if none is declared. It follows from the number of the run and from facts about the program.
//!
//! Small runs are quick to shrink. Large ones reach thresholds, and spend less of their time on starting the nodes. A run of
//! several [groups](Shape::groups) is like as many usual runs side by side.

use sibcheck_checkers::Claim;
use sibcheck_simulator::{
    plans::{STRATA, Shape, Time, fewest_runs},
    with_schema,
    workloads::Schema as _,
};

use crate::Subject;

/// The sizes of consecutive runs, in usual runs; 0 is a small run. Their number is coprime to that of the strata.
const SCALES: [u32; 13] = [1, 3, 3, 10, 1, 3, 0, 10, 3, 1, 3, 1, 30];

/// A size at which the requests cost about as much as the start of the nodes.
const MEDIUM: u32 = 3;

/// The number of operations in a small run.
pub const SMALL_RUN: u32 = 30;

/// How the size of runs varies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Sizes {
    /// All runs have the size of the bounds.
    #[default]
    Fixed,
    /// So have all but the first, since a start costs more than any requests.
    Servers,
    /// Runs have up to 30 groups.
    Groups,
    /// Runs are a third as large and mostly have one group, since each request waits for other nodes or in real time.
    FewGroups,
    /// Runs are longer but keep the usual clients, since more of them might starve each other.
    Contended,
    /// Some runs are three times as large: all clients use one object, and each response may hold all that was sent.
    OneObject,
    /// All runs are three times as large as usual, since a request costs next to nothing.
    Stateless,
}

impl Sizes {
    /// The sizes for a program with these bounds.
    pub fn of(subject: &impl Subject, shape: &Shape) -> Self {
        let Some(dialect) = &shape.program else {
            return Self::Fixed;
        };
        let needs_consensus = shape.nodes > 1 && subject.capabilities().may_need_consensus;
        // Without a leader, concurrent proposals abort each other.
        let has_rivals =
            needs_consensus && shape.claim == Claim::Linearizable && !shape.has_leader();
        let waits_for_peers = needs_consensus || shape.nodes > 1 && shape.agrees_first;
        if subject.capabilities().has_long_runs() {
            Self::Servers
        } else if !dialect.has_shared_state() {
            Self::Stateless
        } else if !with_schema!(dialect.schema(), W, schema => schema.has_keys()) {
            Self::OneObject
        } else if shape.time != Time::Real && has_rivals {
            Self::Contended
        } else if shape.time == Time::Real || waits_for_peers {
            Self::FewGroups
        } else {
            Self::Groups
        }
    }

    /// The number of runs that a fault level needs to vary its workload.
    pub fn fewest_runs(self, shape: &Shape) -> u64 {
        match self {
            Self::Groups | Self::FewGroups | Self::OneObject | Self::Stateless => STRATA / 2,
            Self::Fixed | Self::Servers | Self::Contended => fewest_runs(shape.groups),
        }
    }

    /// The bounds of a source's run with this number.
    pub fn of_run(self, shape: Shape, number: u64) -> Shape {
        let planned = SCALES[usize::try_from(number % SCALES.len() as u64).unwrap_or(0)];
        let scale = match self {
            Self::Servers if number == 0 => 1,
            Self::Fixed | Self::Servers => return shape,
            Self::Stateless => MEDIUM,
            Self::FewGroups => (planned / MEDIUM).max(1),
            Self::Contended => {
                let operations = (planned / MEDIUM).max(MEDIUM) * Shape::OPERATIONS;
                return Shape {
                    operations,
                    ..shape
                };
            }
            _ if planned == 0 => {
                return Shape {
                    operations: SMALL_RUN,
                    ..shape
                };
            }
            Self::Groups => planned,
            Self::OneObject => (planned / MEDIUM).clamp(1, MEDIUM),
        };
        let groups = if matches!(self, Self::OneObject | Self::Stateless) {
            1
        } else {
            scale
        };
        Shape {
            groups,
            operations: scale * Shape::OPERATIONS,
            clients: scale * Shape::CLIENTS,
            keys: groups * Shape::KEYS,
            ..shape
        }
    }
}

#[cfg(test)]
mod tests {
    use sibcheck_simulator::workloads::Dialect;
    use sibcheck_stores::Store;

    use super::*;

    #[test]
    fn nodes_that_wait_for_their_peers_get_smaller_runs() {
        let subject = sibcheck_simulator::nodes::StoreUnderTest::from(Store::DOTTED);
        let groups = |agrees_first| {
            let shape = Shape {
                agrees_first,
                time: Time::Virtual,
                ..Shape::of_program(Dialect::Dvv, 3)
            };
            let sizes = Sizes::of(&subject, &shape);
            [0, 1, 2, 3, 12].map(|number| sizes.of_run(shape.clone(), number).groups)
        };
        assert_eq!(groups(false), [1, 3, 3, 10, 30]);
        assert_eq!(groups(true), [1, 1, 1, 3, 10]);
    }

    #[test]
    fn all_runs_of_rival_proposers_are_long() {
        let shape = Shape::of_program(Dialect::LinKv, 3);
        for number in 0..STRATA {
            assert_eq!(
                Sizes::Contended.of_run(shape.clone(), number).operations,
                300
            );
        }
    }
}
