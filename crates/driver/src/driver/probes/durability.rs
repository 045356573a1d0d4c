//! Probes whether writes are durable when nodes are killed.

use sibcheck_simulator::{with_schema, workloads::Workload};

use super::{Inconclusive, Prober, vocabulary::ProbeClient};

impl Prober {
    /// Whether writes are still there after all nodes were killed and started again.
    pub fn survives_crashes(&mut self) -> bool {
        // A store that saves in batches cannot have ended one after both numbers of writes.
        (1..=2).all(|writes| {
            let survives = self.last_write_survives_crash(writes);
            self.end();
            self.remove_files();
            survives
        })
    }

    fn last_write_survives_crash(&mut self, writes: usize) -> bool {
        let dialect = self.program.dialect.clone();
        with_schema!(dialect.schema(), W, schema => {
            let values = [W::plain_value(0, true)];
            let mut client = ProbeClient::<W>::new(schema, &values, self);
            let written = self.with_cluster(|cluster| {
                (0..writes).try_fold(true, |ok, key| Ok(ok && client.write_or_read_back(cluster, key, false)?))
            });
            // This kills the nodes. The next cluster starts in their folders.
            self.end();
            self.started = self.started.saturating_sub(1);
            if !matches!(written, Ok(true)) {
                self.inconclusive.get_or_insert(Inconclusive::Unavailable);
                return false;
            }
            let read = self.with_cluster(|cluster| client.write_or_read_back(cluster, writes - 1, true));
            // A node that cannot start again has not survived.
            self.inconclusive.take_if(|why| *why == Inconclusive::NodeFailure);
            matches!(read, Ok(true))
        })
    }
}
