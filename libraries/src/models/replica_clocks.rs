//! The wall clocks of a replicated type that has `set_time`.
//!
//! All of them start at the same time, and stand still between the steps that move them. So updates often tie.

use super::Emitter;
use crate::contract::{Contract, MAX_REPLICAS};

/// What the wall clock of each replica shows, whether or not that exists yet.
pub(super) struct ReplicaClocks {
    times: [u64; MAX_REPLICAS],
    /// The greatest time that each has shown.
    peaks: [u64; MAX_REPLICAS],
    /// The greatest time that any has shown.
    now: u64,
}

impl ReplicaClocks {
    pub(super) fn new(contract: &Contract) -> Self {
        let now = contract.present();
        Self {
            times: [now; MAX_REPLICAS],
            peaks: [now; MAX_REPLICAS],
            now,
        }
    }

    /// What the clock of a replica shows.
    pub(super) const fn time(&self, replica: usize) -> u64 {
        self.times[replica]
    }

    /// The greatest time that it has shown, to which a library may hold on when the clock goes back.
    pub(super) fn peak(&self, replica: usize) -> u64 {
        self.peaks[replica].max(self.times[replica])
    }
}

impl Emitter<'_> {
    /// Tells a replica its time, after it was created or loaded.
    pub(super) fn start_replica_clock(&mut self, replica: usize) {
        if self.contract.has_replica_clocks() {
            self.set_time(replica, self.replica_clocks.times[replica]);
        }
    }

    /// Moves a replica's clock as the number of a step says. Clocks that would lag by more than the drift follow it.
    pub(super) fn move_replica_clock(&mut self, replica: usize, n: u64) {
        self.replica(replica);
        let time = self.contract.next_wall_time(self.replica_clocks.now, n);
        self.replica_clocks.now = self.replica_clocks.now.max(time);
        let earliest = self
            .replica_clocks
            .now
            .saturating_sub(self.contract.max_drift());
        for other in (0..MAX_REPLICAS).filter(|other| *other != replica) {
            if self.replica_clocks.times[other] < earliest {
                self.replica_clocks.times[other] = earliest;
                if self.created[other] {
                    self.set_time(other, earliest);
                }
            }
        }
        self.replica_clocks.peaks[replica] = self.replica_clocks.peak(replica);
        self.replica_clocks.times[replica] = time;
        self.set_time(replica, time);
    }
}
