//! What happened in a run that its history does not show, and on which verdicts, warnings or further runs depend.

/// Something that happened in a run. Requests, responses and writes are counted each, and anything else once for its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fact {
    /// A node sent a request to a service.
    ServiceRequest,
    /// `seq-kv` served a `read` or `cas` from a stale value of its key.
    StaleSeqKv,
    /// `lww-kv` did so.
    StaleLwwKv,
    /// Heavy traffic stopped the clients.
    Throttled,
    /// The time limit stopped the clients.
    Slow,
    /// The threads of a program were preempted.
    Preempted,
    /// A client sent a write again after a timeout.
    RetriedWrite,
    /// Several nodes of a program were down at once.
    SeveralDown,
    /// A node gave up for good after a fault of its disk.
    StayedDown,
    /// The store served again after its faults.
    Recovered,
    /// It did not, or a node failed meanwhile.
    NotRecovered,
    /// The nodes ran in lockstep and may have timers, so no stable latency is measured.
    UnseenTimers,
    /// A program's run was cut short.
    Oversized,
    /// The run is valid only by Maelstrom's rules.
    LostCommits,
    /// A replay tested the pattern which its plan once violated.
    RetestedPattern,
    /// A node knew of a write that no message had carried to it.
    SideChannel,
}

impl Fact {
    /// All facts.
    pub const ALL: [Self; 16] = [
        Self::ServiceRequest,
        Self::StaleSeqKv,
        Self::StaleLwwKv,
        Self::Throttled,
        Self::Slow,
        Self::Preempted,
        Self::RetriedWrite,
        Self::SeveralDown,
        Self::StayedDown,
        Self::Recovered,
        Self::NotRecovered,
        Self::UnseenTimers,
        Self::Oversized,
        Self::LostCommits,
        Self::RetestedPattern,
        Self::SideChannel,
    ];

    /// Its name among the situations of a report. Saved reports of shards have these names.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ServiceRequest => "requests to services",
            Self::StaleSeqKv => "old values from seq-kv",
            Self::StaleLwwKv => "old values from lww-kv",
            Self::Throttled => "runs whose clients stopped early because of heavy traffic",
            Self::Slow => {
                "runs whose clients stopped early because the program is slower than real time"
            }
            Self::Preempted => "runs with preempted threads",
            Self::RetriedWrite => "writes sent again after a timeout",
            Self::SeveralDown => "runs with several nodes down at once",
            Self::StayedDown => "runs in which a node stayed down after a disk fault",
            Self::Recovered => "runs that recovered from their faults",
            Self::NotRecovered => "runs without recovery",
            Self::UnseenTimers => "runs in lockstep whose nodes may have timers",
            Self::Oversized => "runs that ended at their limit of messages and bytes",
            Self::LostCommits => "runs that lost a committed offset",
            Self::RetestedPattern => "runs that tested the violated pattern",
            Self::SideChannel => "runs in which a write reached a node past the network",
        }
    }
}

/// Counts by key, in the order in which the keys first appeared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderedCounts<K>(Vec<(K, u64)>);

impl<K> Default for OrderedCounts<K> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K: Copy + PartialEq> OrderedCounts<K> {
    /// The count of a key, 0 if it is missing.
    pub fn count(&self, key: K) -> u64 {
        let found = self.iter().find(|(known, _)| *known == key);
        found.map_or(0, |(_, count)| count)
    }

    /// Whether the count of a key is above 0.
    pub fn has(&self, key: K) -> bool {
        self.count(key) > 0
    }

    /// Every key with its count.
    pub fn iter(&self) -> impl Iterator<Item = (K, u64)> + '_ {
        self.0.iter().copied()
    }

    /// Adds to the count of a key. A key stays unlisted while nothing is added to it.
    pub fn note(&mut self, key: K, times: impl Into<u64>) {
        let times = times.into();
        if times > 0 {
            self.add([(key, times)]);
        }
    }

    /// Adds counts. O(keys) if they always come in the same order.
    pub fn add(&mut self, counts: impl IntoIterator<Item = (K, u64)>) {
        for (position, (key, count)) in counts.into_iter().enumerate() {
            let same = |(known, _): &(K, u64)| *known == key;
            let index = match self.0.get(position) {
                Some(here) if same(here) => Some(position),
                _ => self.0.iter().position(same),
            };
            match index {
                Some(index) => self.0[index].1 += count,
                None => self.0.push((key, count)),
            }
        }
    }
}
