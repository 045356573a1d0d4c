//! Probes whether writes are durable when nodes are killed.

use sibcheck_simulator::{with_words, workloads::Workload};

use super::{Inconclusive, Prober, vocabulary::ProbeClient};

impl Prober {
    /// Whether writes are still there after all nodes were killed and started again. A cluster that keeps
    /// everything in memory loses them, and promises nothing else.
    pub fn survives_crashes(&mut self) -> bool {
        // A store that saves in batches cannot have ended one after both numbers of writes.
        (1..=2).all(|writes| self.last_write_survives_crash(writes))
    }

    fn last_write_survives_crash(&mut self, writes: usize) -> bool {
        let dialect = self.program.dialect.clone();
        let survives = with_words!(dialect.words(), W, schema => {
            let values = [W::plain_value(0, true)];
            let mut client = ProbeClient::<W>::new(schema, &values, self);
            let written = self.with_cluster(|cluster| {
                (0..writes).try_fold(true, |ok, key| Ok(ok && client.write_or_read_back(cluster, key, false)?))
            });
            if !matches!(written, Ok(true)) {
                self.inconclusive.get_or_insert(Inconclusive::Unavailable);
            }
            // This kills the nodes. The next cluster starts in their folders.
            self.end();
            self.started = self.started.saturating_sub(1);
            matches!(written, Ok(true))
                && matches!(self.with_cluster(|cluster| client.write_or_read_back(cluster, writes - 1, true)), Ok(true))
        });
        self.end();
        self.remove_files();
        survives
    }
}
