//! A built-in store, as the command line, reports and saved plans name it.

use std::{fmt, str::FromStr};

use crate::{
    StoreName, UnknownStore,
    faulty::{Flaw, Mutation},
    registry::{BUGS, CORRECT, Isolation, OCC, PlantedBug, RECOVERY_BUGS, Row},
};

/// A built-in store: a correct one, or one with a planted bug. Parse it from its name.
///
/// It is the open successor of [`StoreName`], which cannot name stores that were added after its release.
#[derive(Clone, Copy, Debug)]
pub struct Store {
    profile: StoreName,
    /// `None` for a configuration that has no row of its own, such as `dynamo:5-3-3`.
    row: Option<&'static Row>,
    is_legacy: bool,
    checks_recovery: bool,
}

impl Store {
    /// Every store, the correct ones first. A store with quorums appears once, with the default ones.
    pub fn all() -> impl Iterator<Item = Self> {
        let released = Flaw::ALL.map(|flaw| StoreName::Faulty(flaw).into());
        let later = BUGS[released.len()..].iter().map(Self::of_row);
        CORRECT
            .iter()
            .map(Self::of_row)
            .chain(released)
            .chain(later)
    }

    /// The store `raft` with the clients of optimistic transactions across regions.
    pub fn of_transactions() -> Self {
        Self::of_row(&OCC)
    }

    /// The stores with a planted bug that breaks no invariant, but keeps them from recovering. [`Store::all`] does not list them.
    pub fn without_recovery() -> impl Iterator<Item = Self> {
        RECOVERY_BUGS.iter().map(|(row, _)| Self::of_row(row))
    }

    const fn of_row(row: &'static Row) -> Self {
        Self {
            profile: row.base,
            row: Some(row),
            is_legacy: false,
            checks_recovery: false,
        }
    }

    /// The store whose plans it gets, which decides the workload, the faults and the claim.
    pub const fn profile(self) -> StoreName {
        self.profile
    }

    /// Its [`StoreName`], if that enum has one for it.
    pub fn released(self) -> Option<StoreName> {
        (Self::from(self.profile) == self).then_some(self.profile)
    }

    /// The correct store that this is, or in which its bug is planted.
    pub const fn base(self) -> StoreName {
        self.profile.base()
    }

    /// What it is, or what its planted bug does, in one line. Empty for a configuration without a row.
    pub fn summary(self) -> &'static str {
        self.row.map_or("", |row| row.summary)
    }

    /// The planted bug, if there is one.
    pub fn bug(self) -> Option<PlantedBug> {
        self.row?.bug
    }

    /// The dialect whose plans it gets, if it gets those of programs.
    pub fn dialect(self) -> Option<&'static str> {
        self.row?.dialect
    }

    /// The isolation of its transactions, if it has any.
    pub fn isolation(self) -> Option<Isolation> {
        self.row?.isolation
    }

    /// Makes `raft` send the messages of the releases with plans up to version 4, whose failures depend on that timing.
    #[must_use]
    pub const fn with_legacy(self, is_legacy: bool) -> Self {
        Self { is_legacy, ..self }
    }

    /// Whether it orders its writes as for plans up to version 4.
    pub const fn is_legacy(self) -> bool {
        self.is_legacy
    }

    /// Sets whether its runs end with the check that it serves again.
    #[must_use]
    pub const fn with_recovery_check(self, checks_recovery: bool) -> Self {
        Self {
            checks_recovery,
            ..self
        }
    }

    /// Whether its runs end with the check that it serves again.
    pub const fn checks_recovery(self) -> bool {
        self.checks_recovery
    }

    pub(crate) fn mutation(self) -> Mutation {
        let name = self.row.map(|row| row.name);
        match RECOVERY_BUGS.iter().find(|(row, _)| Some(row.name) == name) {
            Some((_, omitted)) => Mutation::Omit(*omitted),
            None => self.bug().map_or(Mutation::Nothing, |bug| bug.mutation),
        }
    }
}

impl From<StoreName> for Store {
    fn from(profile: StoreName) -> Self {
        Self {
            profile,
            row: profile.flaw().map(Flaw::row),
            is_legacy: false,
            checks_recovery: false,
        }
    }
}

impl PartialEq for Store {
    fn eq(&self, other: &Self) -> bool {
        self.to_string() == other.to_string()
    }
}

impl Eq for Store {}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.row {
            Some(row) => f.pad(row.name),
            None => self.profile.fmt(f),
        }
    }
}

impl FromStr for Store {
    type Err = UnknownStore;

    fn from_str(name: &str) -> Result<Self, UnknownStore> {
        let listed = Self::all()
            .chain(Self::without_recovery())
            .find(|store| store.row.is_some_and(|row| row.name == name));
        listed.map_or_else(|| name.parse::<StoreName>().map(Self::from), Ok)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_has_a_name_of_its_own_that_parses_back() {
        let mut names = std::collections::BTreeSet::new();
        for store in Store::all() {
            let parsed: Store = store.to_string().parse().unwrap();
            assert_eq!(parsed.profile(), store.profile());
            assert!(names.insert(store.to_string()), "{store}");
        }
        assert_eq!(names.len(), CORRECT.len() + BUGS.len());
    }

    #[test]
    fn released_names_mean_the_same_stores() {
        for name in
            StoreName::all().chain(["dynamo:5-3-3", "raft:log"].map(|name| name.parse().unwrap()))
        {
            let store: Store = name.to_string().parse().unwrap();
            assert_eq!((store.released(), store), (Some(name), name.into()));
        }
    }

    #[test]
    fn a_later_bug_gets_the_plans_of_its_correct_store() {
        let store: Store = "faulty:stale-log-elected".parse().unwrap();
        assert_eq!(store.released(), None);
        assert_eq!(store.profile().to_string(), "raft");
    }
}
