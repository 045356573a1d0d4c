//! Probes whether writes are durable when nodes are killed, and whether they are meant to be.

use std::time::Duration;

use sibcheck_simulator::{
    with_schema,
    workloads::{Schema as _, Topology, Workload},
};

use super::{Inconclusive, Prober, vocabulary::ProbeClient};

/// The number of writes that must each be synced. An earlier one may have created the files.
const SYNCED_WRITES: u32 = 3;

/// The pause before each. It outlasts the work on the previous write, but not the interval of a lazy sync.
const PAUSE: Duration = Duration::from_millis(3);

impl Prober {
    /// Whether some node syncs one of its files or folders between each write and its acknowledgement.
    pub(crate) fn syncs_before_acknowledging(&mut self) -> bool {
        self.end();
        self.watches_syncs = true;
        let dialect = self.program.dialect.clone();
        let syncs = with_schema!(dialect.schema(), W, schema => {
            let values: Vec<_> = (0..=SYNCED_WRITES as usize).map(|at| W::plain_value(at, true)).collect();
            let mut client = ProbeClient::<W>::new(schema, &values, self);
            self.once(|cluster| {
                cluster.send_greeting(schema.greeting(cluster.names(), Topology::default()))?;
                if !cluster.is_simulated() || !client.write_or_read_back(cluster, 0, false)? {
                    return Ok(false);
                }
                for value in 1..=SYNCED_WRITES {
                    cluster.run_for(PAUSE)?;
                    let before = cluster.file_syncs();
                    if !client.write(cluster, value)? || cluster.file_syncs() == before {
                        return Ok(false);
                    }
                }
                Ok(true)
            })
        });
        self.watches_syncs = false;
        syncs == Some(true)
    }

    /// Whether writes are still there after all nodes were killed and started again. A cluster that keeps
    /// everything in memory loses them, and promises nothing else.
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
