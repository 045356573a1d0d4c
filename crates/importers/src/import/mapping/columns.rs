//! The names under which people record the parts of an operation or an event: one table for the fields of JSON, the
//! keys of EDN and the columns of a spreadsheet.

use std::{ops::BitOrAssign, sync::LazyLock};

use compact_str::CompactString;
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

/// A part of an operation or of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Column {
    /// Whether an event is an invocation or a completion.
    Type,
    Client,
    Function,
    Key,
    /// What was written, or what a read returned.
    Value,
    /// What was answered, where that has a column of its own.
    Output,
    Expected,
    New,
    /// The value that a write has replaced.
    Replaced,
    /// What an addition to a counter adds, if it has no value.
    Amount,
    Start,
    End,
    /// The time of an event.
    Time,
    Status,
    /// Whether a compare-and-set took effect.
    Swapped,
    /// Whether its outcome is unknown.
    TimedOut,
    /// Why an operation failed.
    Error,
    Node,
    Tag,
    Context,
    Clock,
    Dot,
    Past,
    Siblings,
    Tombstone,
    /// Whether a read was made after all faults had ended.
    Final,
    /// Whether a client begins with its logs anew.
    FromStart,
    /// What a client has caught. It is not read, but casts doubt on a success.
    Exception,
    /// The number of an event, unless [`super::numbering`] finds otherwise.
    Index,
    /// What Jepsen records besides, and no verdict depends on.
    Irrelevant,
}

/// The spellings of each column, in small letters and without anything but letters and digits. If an object uses
/// several spellings of one column, the first one here counts.
pub(super) const SPELLINGS: [(Column, &str); 30] = [
    (Column::Type, "type event eventtype"),
    (
        Column::Client,
        "client process clientid processid proc thread threadid session worker user",
    ),
    (
        Column::Function,
        "f fn func function op operation action method command cmd verb",
    ),
    (Column::Key, "key k register object item"),
    (
        Column::Value,
        "value val v input arg args argument data written txn ops mops",
    ),
    (
        Column::Output,
        "output out result returned response answer reply found",
    ),
    (
        Column::Expected,
        "expected expect from old oldvalue compare",
    ),
    (Column::New, "new newvalue to swap"),
    (Column::Replaced, "replacedvalue"),
    (Column::Amount, "amount delta"),
    (
        Column::Start,
        "start started startedat begin began call called invoke invoked invokedat invocation inv sent sentat requested \
         requesttime since",
    ),
    (
        Column::End,
        "end ended endedat finish finished finishedat complete completed completedat completion return returnedat \
         received receivedat answered responded respondedat stop stopped until",
    ),
    (Column::Time, "time timestamp ts at"),
    (
        Column::Status,
        "status outcome ok success succeeded committed",
    ),
    (Column::Swapped, "swapped acquired accepted"),
    (Column::TimedOut, "timedout unknown"),
    (Column::Error, "error err"),
    (Column::Node, "node"),
    (Column::Tag, "tag"),
    (Column::Context, "context"),
    (Column::Clock, "clock"),
    (Column::Dot, "dot"),
    (Column::Past, "past"),
    (Column::Siblings, "siblings"),
    (Column::Tombstone, "tombstone"),
    (Column::Final, "final"),
    (Column::FromStart, "seektobeginning"),
    (Column::Exception, "exception"),
    (Column::Index, "index"),
    (Column::Irrelevant, "pollms"),
];

/// The place of the first spelling of a value that is only for a list of micro-operations.
pub(super) const FIRST_OF_TRANSACTIONS: usize = 9;

/// Units and other words that may follow the name of a time.
const UNITS: [&str; 13] = [
    "timestamp",
    "time",
    "ts",
    "nanoseconds",
    "nanos",
    "ns",
    "micros",
    "us",
    "millis",
    "ms",
    "seconds",
    "sec",
    "s",
];

/// A column, and the place of the spelling that was used among those of the column.
pub(super) type ColumnSpelling = (Column, usize);

static BY_SPELLING: LazyLock<HashMap<&str, ColumnSpelling, FxBuildHasher>> = LazyLock::new(|| {
    let columns = SPELLINGS.iter().flat_map(|(column, spellings)| {
        let places = spellings.split(' ').zip(0..);
        places.map(|(spelling, place)| (spelling, (*column, place)))
    });
    columns.collect()
});

impl Column {
    /// The fields that only siblings have.
    pub(crate) const OF_VERSIONS: [Self; 6] = [
        Self::Tag,
        Self::Context,
        Self::Clock,
        Self::Dot,
        Self::Past,
        Self::Siblings,
    ];

    /// The column with a name, whatever its letter case and separators.
    #[inline]
    pub(crate) fn named(name: &str) -> Option<ColumnSpelling> {
        Self::usual(name).or_else(|| Self::look_up(name))
    }

    /// The same for the names that nearly all fields have.
    #[inline]
    pub(super) fn usual(name: &str) -> Option<ColumnSpelling> {
        Some(match name.as_bytes() {
            b"type" | b":type" => (Self::Type, 0),
            b"client" => (Self::Client, 0),
            b"process" | b":process" => (Self::Client, 1),
            b"f" | b":f" => (Self::Function, 0),
            b"key" | b":key" => (Self::Key, 0),
            b"value" | b":value" => (Self::Value, 0),
            b"time" | b":time" => (Self::Time, 0),
            b"index" | b":index" => (Self::Index, 0),
            _ => return None,
        })
    }

    pub(super) fn look_up(name: &str) -> Option<ColumnSpelling> {
        let name = name.strip_prefix(':').unwrap_or(name);
        BY_SPELLING.get(name).copied().or_else(|| {
            let letters = name.chars().filter(|char| char.is_alphanumeric());
            let name: CompactString = letters.map(|char| char.to_ascii_lowercase()).collect();
            let known = BY_SPELLING.get(name.as_str()).copied();
            known.or_else(|| Self::time(&name))
        })
    }

    /// The time with a name that ends in units and the like.
    fn time(name: &str) -> Option<ColumnSpelling> {
        let mut shorter = UNITS.iter().filter_map(|unit| name.strip_suffix(unit));
        shorter.find_map(|name| {
            let known = BY_SPELLING.get(name).copied();
            let is_time = |(column, _): &ColumnSpelling| {
                matches!(column, Self::Start | Self::End | Self::Time)
            };
            known.filter(is_time).or_else(|| Self::time(name))
        })
    }

    pub(crate) fn all() -> impl Iterator<Item = Self> {
        SPELLINGS.iter().map(|(column, _)| *column)
    }

    /// The first of its names.
    pub(crate) fn name(self) -> &'static str {
        let of_column = SPELLINGS.iter().find(|(column, _)| *column == self);
        let mut names = of_column.map_or("", |(_, names)| names).split(' ');
        names.next().unwrap_or_default()
    }
}

/// A path as fields are looked up: their names lose a leading colon.
pub(crate) fn without_colons(path: &str) -> String {
    path.trim_start_matches(':').replace(".:", ".")
}

/// A set of columns.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Columns(pub(super) u32);

impl Columns {
    /// What recorders add, and no check reads.
    pub(crate) const ASIDES: Self = Self(
        1 << Column::Exception as u32 | 1 << Column::Index as u32 | 1 << Column::Irrelevant as u32,
    );

    pub(crate) const fn has(self, column: Column) -> bool {
        self.0 >> column as u32 & 1 == 1
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = Column> {
        Column::all().filter(move |column| self.has(*column))
    }
}

impl BitOrAssign for Columns {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_known_in_any_form() {
        for (name, column) in [
            ("ClientId", Some(Column::Client)),
            ("client_id", Some(Column::Client)),
            (":process", Some(Column::Client)),
            ("START TIME", Some(Column::Start)),
            ("start_ms", Some(Column::Start)),
            ("Call", Some(Column::Start)),
            ("start_ts", Some(Column::Start)),
            ("complete_time", Some(Column::End)),
            ("endTimeNs", Some(Column::End)),
            ("response_time", None),
            ("ts", Some(Column::Time)),
            ("Return", Some(Column::End)),
            ("end-ns", Some(Column::End)),
            ("values", None),
            ("ms", None),
        ] {
            let named = Column::named(name).map(|(column, _)| column);
            assert_eq!(named, column, "{name}");
        }
    }
}
