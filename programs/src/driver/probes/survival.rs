//! Finds out whether nodes keep what was written when they are killed.

use sibcheck_simulator::{with_words, workloads::Workload};

use super::{Prober, vocabulary::Talk};

impl Prober {
    /// Whether a value is still there after all nodes were killed and started again. A cluster that keeps
    /// everything in memory forgets it, and promises nothing else.
    pub fn survives_crashes(&mut self) -> bool {
        let dialect = self.program.dialect.clone();
        let survives = with_words!(dialect.words(), W, words => {
            let values = [W::plain_value(0, true)];
            let mut talk = Talk::<W>::new(words, &values, self);
            let written = self.ask(|cluster| talk.keeps_one(cluster, false));
            // This kills the nodes. The next cluster starts in their folders.
            self.end();
            self.started = self.started.saturating_sub(1);
            matches!(written, Ok(true))
                && matches!(self.ask(|cluster| talk.keeps_one(cluster, true)), Ok(true))
        });
        self.end();
        self.remove_files();
        survives
    }
}
