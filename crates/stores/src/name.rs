//! The names of the built-in stores, as the command line, reports and saved plans have them.

use std::{fmt, str::FromStr};

use super::{Base, Store, dynamo::UnknownQuorums, raft::UnknownReads};

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.row, self.base()) {
            (Some(row), _) => f.pad(row.name),
            (None, Base::Dynamo(quorums)) => f.pad(&format!("dynamo:{quorums}")),
            (None, Base::Raft(reads)) => f.pad(&format!("raft:{reads}")),
            (None, base) => f.pad(base.family()),
        }
    }
}

impl FromStr for Store {
    type Err = UnknownStore;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        if let Some(listed) =
            Self::all().find(|store| store.row.is_some_and(|row| row.name == name))
        {
            return Ok(listed);
        }
        let base = match name.split_once(':') {
            Some(("dynamo", quorums)) => {
                Base::Dynamo(quorums.parse().map_err(UnknownStore::Quorums)?)
            }
            Some(("raft", reads)) => Base::Raft(reads.parse().map_err(UnknownStore::Reads)?),
            _ => return Err(UnknownStore::Name(name.to_owned())),
        };
        Ok(base.into())
    }
}

/// The name of a store is not known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnknownStore {
    /// The name itself.
    Name(String),
    /// Its quorums.
    Quorums(UnknownQuorums),
    /// The way in which it is read.
    Reads(UnknownReads),
}

impl fmt::Display for UnknownStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self {
            Self::Name(name) => name,
            Self::Quorums(unknown) => return unknown.fmt(f),
            Self::Reads(unknown) => return unknown.fmt(f),
        };
        write!(f, "there is no store {name:?}")?;
        let mut known = Store::all().map(|store| store.to_string());
        if let Some(closest) =
            known.find(|known| known.contains(name.trim_start_matches("faulty:")))
        {
            write!(f, " (did you mean {closest}?)")?;
        }
        write!(f, "; `sibcheck stores` lists them")
    }
}

impl std::error::Error for UnknownStore {}

#[cfg(test)]
mod tests {
    use sibcheck_base::claim::Claim;

    use super::*;

    #[test]
    fn names_round_trip_and_unknown_ones_get_suggestions() {
        let mut names = std::collections::BTreeSet::new();
        for store in Store::all() {
            assert_eq!(store.to_string().parse(), Ok(store));
            assert!(names.insert(store.to_string()), "{store}");
        }
        assert_eq!("dynamo:3-2-2".parse(), Ok(Store::DYNAMO));
        let quorums = "dynamo:5-1-2-sloppy".parse::<Store>().unwrap();
        assert_eq!(quorums.to_string(), "dynamo:5-1-2-sloppy");
        assert_eq!(quorums.claim(5), Claim::Eventual);
        let quorums = "dynamo:3-1-1-background".parse::<Store>().unwrap();
        assert_eq!(quorums.to_string(), "dynamo:3-1-1-background");
        let error = "dynamo:3-9-2".parse::<Store>().unwrap_err();
        assert!(error.to_string().contains("3-2-2"), "{error}");
        for name in ["raft:log", "raft:lease"] {
            assert_eq!(name.parse::<Store>().unwrap().to_string(), name);
        }
        assert_eq!("raft:index".parse(), Ok(Store::RAFT));
        let error = "raft:follower".parse::<Store>().unwrap_err();
        assert!(error.to_string().contains("raft:lease"), "{error}");
        let error = "riak".parse::<Store>().unwrap_err().to_string();
        assert!(error.contains("\"riak\"") && error.contains("sibcheck stores"));
        let error = "stale-leader".parse::<Store>().unwrap_err().to_string();
        assert!(
            error.contains("did you mean faulty:stale-leader?"),
            "{error}"
        );
    }
}
