//! How many owners a key has, and how many of them a read or a write waits for.

use std::{fmt, str::FromStr};

use sibcheck_base::claim::Claim;

/// How nodes find out which others have failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detector {
    /// A node suspects those that did not answer its requests in time.
    #[default]
    Requests,
    /// They also probe each other, and pass on what they find (SWIM).
    Swim,
}

/// N, R and W, and how owners that miss requests are dealt with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Quorums {
    /// How many nodes own a key.
    pub owners: u8,
    /// How many answers a read waits for.
    pub reads: u8,
    /// How many nodes have a write on storage before it is acknowledged.
    pub writes: u8,
    /// Other nodes stand in for owners that seem to have failed (DeCandia et al. 2007, §4.6). If false, only
    /// owners count.
    pub sloppy: bool,
    /// Only anti-entropy, in the background, repairs an owner that has missed something: there are neither
    /// hints nor read repair.
    pub background: bool,
    /// Blocking read repair: a read is answered only when as many nodes have its result on storage as a write
    /// needs. Nodes that lack the result are sent it first.
    pub blocking: bool,
    /// How nodes find out which others have failed.
    pub detector: Detector,
}

impl Default for Quorums {
    /// Three owners, of which two answer a read and two a write, without stand-ins.
    fn default() -> Self {
        Self {
            owners: 3,
            reads: 2,
            writes: 2,
            sloppy: false,
            background: false,
            blocking: false,
            detector: Detector::Requests,
        }
    }
}

impl Quorums {
    /// These quorums in a cluster of this size: lowered if it has fewer nodes than a key should have owners.
    #[must_use]
    pub fn among(self, nodes: usize) -> Self {
        let most = u8::try_from(nodes).unwrap_or(u8::MAX).max(1);
        let owners = self.owners.min(most);
        Self {
            owners,
            reads: self.reads.min(owners),
            writes: self.writes.min(owners),
            ..self
        }
    }

    /// What a cluster of this size promises: `linearizable` for a single node; `quorum` if only owners count
    /// and every read quorum overlaps every write quorum (R + W > N); else `eventual`.
    pub fn claim(self, nodes: usize) -> Claim {
        let Self {
            owners,
            reads,
            writes,
            sloppy,
            ..
        } = self.among(nodes);
        if nodes <= 1 {
            Claim::Linearizable
        } else if !sloppy && reads + writes > owners {
            Claim::Quorum
        } else {
            Claim::Eventual
        }
    }

    /// Why a cluster of this size promises that, in a few words.
    pub fn claim_because(self, nodes: usize) -> String {
        let Self {
            owners: n,
            reads: r,
            writes: w,
            ..
        } = self.among(nodes);
        match self.claim(nodes) {
            Claim::Linearizable => "a single node puts all writes in one order".to_owned(),
            Claim::Quorum => format!("R + W > N ({r} + {w} > {n})"),
            _ if self.sloppy => "other nodes may stand in for a key's owners".to_owned(),
            _ => format!("R + W ≤ N ({r} + {w} ≤ {n})"),
        }
    }
}

/// `3-2-2`, `3-2-2-sloppy`, `3-2-2-background`, `3-2-2-blocking` or `3-2-2-sloppy-blocking`, each perhaps with `-swim`.
impl fmt::Display for Quorums {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.owners, self.reads, self.writes)?;
        f.write_str(if self.sloppy { "-sloppy" } else { "" })?;
        f.write_str(if self.background { "-background" } else { "" })?;
        f.write_str(if self.blocking { BLOCKING } else { "" })?;
        f.write_str(match self.detector {
            Detector::Requests => "",
            Detector::Swim => SWIM,
        })
    }
}

const BLOCKING: &str = "-blocking";
const SWIM: &str = "-swim";

/// A text does not name valid quorums.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} does not name quorums: use OWNERS-READS-WRITES, as in 3-2-2, where 1 ≤ READS, WRITES ≤ OWNERS ≤ 16, followed by nothing, -sloppy, -background, -blocking or -sloppy-blocking, and then perhaps by -swim"
)]
pub struct UnknownQuorums(String);

impl FromStr for Quorums {
    type Err = UnknownQuorums;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (rest, detector) = match text.strip_suffix(SWIM) {
            Some(rest) => (rest, Detector::Swim),
            None => (text, Detector::Requests),
        };
        let (rest, blocking) = match rest.strip_suffix(BLOCKING) {
            Some(rest) => (rest, true),
            None => (rest, false),
        };
        let without = |suffix| rest.strip_suffix(suffix);
        let (numbers, sloppy, background) = match (without("-sloppy"), without("-background")) {
            (Some(numbers), _) => (numbers, true, false),
            // A stand-in may keep the only copy, so a sloppy quorum needs hints.
            (None, Some(numbers)) => (numbers, false, true),
            (None, None) => (rest, false, false),
        };
        let wrong = || UnknownQuorums(text.to_owned());
        let numbers: Result<Vec<u8>, _> = numbers.split('-').map(str::parse).collect();
        match numbers.map_err(|_| wrong())?.as_slice() {
            &[owners @ 1..=16, reads, writes]
                if (1..=owners).contains(&reads)
                    && (1..=owners).contains(&writes)
                    // Blocking reads repair nodes, and `background` rules that out.
                    && !(background && blocking) =>
            {
                Ok(Self {
                    owners,
                    reads,
                    writes,
                    sloppy,
                    background,
                    blocking,
                    detector,
                })
            }
            _ => Err(wrong()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_follow_from_the_numbers() {
        for (quorums, nodes, claim) in [
            ("3-2-2", 5, Claim::Quorum),
            ("3-2-2-sloppy", 5, Claim::Eventual),
            ("3-1-3", 5, Claim::Quorum),
            ("3-1-2", 5, Claim::Eventual),
            // Two nodes have two owners, and both reads and writes wait for both.
            ("3-2-2", 2, Claim::Quorum),
            ("5-2-3", 2, Claim::Quorum),
            ("3-2-2-background", 5, Claim::Quorum),
            ("3-1-1", 1, Claim::Linearizable),
        ] {
            let quorums: Quorums = quorums.parse().unwrap();
            assert_eq!(quorums.claim(nodes), claim, "{quorums} on {nodes}");
        }
        let because = |quorums: &str| quorums.parse::<Quorums>().unwrap().claim_because(5);
        assert_eq!(because("3-2-2"), "R + W > N (2 + 2 > 3)");
        assert_eq!(because("3-1-2"), "R + W ≤ N (1 + 2 ≤ 3)");
    }

    #[test]
    fn what_cannot_be_is_refused() {
        for text in [
            "",
            "3",
            "3-2",
            "3-4-1",
            "3-0-2",
            "0-0-0",
            "17-2-2",
            "3-2-2-strict",
            "3-2-2-sloppy-background",
            "3-2-2-background-blocking",
            "3-2-2-blocking-sloppy",
            "3-2-2-swim-blocking",
            "a-b-c",
        ] {
            let message = text.parse::<Quorums>().unwrap_err().to_string();
            assert!(message.contains("3-2-2"), "{message}");
        }
        assert_eq!("3-2-2".parse(), Ok(Quorums::default()));
        assert_eq!(Quorums::default().to_string(), "3-2-2");
        assert_eq!(
            "5-1-1-sloppy".parse::<Quorums>().unwrap().to_string(),
            "5-1-1-sloppy"
        );
        let both = "5-1-1-sloppy-blocking";
        assert_eq!(both.parse::<Quorums>().unwrap().to_string(), both);
    }
}
