//! Reads histories of any object and version, as their header declares.

use std::io::BufRead;

use super::{
    FormatError, VERSION_OF_COLLECTIONS, VERSION_OF_TRANSACTIONS, collections,
    reader::{HistoryReader, read_header},
    registers,
    text::Lines,
    transactions,
};
use crate::{
    collections::history::{CollectionHistory, Model},
    history::History,
    registers::history::RegisterHistory,
    transactions::version_4,
};

/// A history of any object.
#[derive(Debug, PartialEq)]
pub enum AnyHistory {
    /// A history of siblings.
    Siblings(History),
    /// A history of registers.
    Registers(RegisterHistory),
    /// A history of an echo, of ids, a set, a counter or logs.
    Collections(CollectionHistory),
    /// A history of transactions.
    Transactions(crate::transactions::history::TransactionHistory),
}

/// Reads a history of any object and any version that this build knows.
///
/// # Errors
///
/// As [`read_history`](super::read_history).
pub fn read_recorded(reader: impl BufRead) -> Result<AnyHistory, FormatError> {
    let mut lines = Lines::new(reader);
    let first = lines.first()?;
    if first.version() == Some(VERSION_OF_COLLECTIONS) {
        let header = first.parse()?;
        let history = collections::read(header, lines)?;
        return Ok(match history.tables.model {
            Model::Transactions => AnyHistory::Transactions(version_4::read(&history)?),
            _ => AnyHistory::Collections(history),
        });
    }
    if first.version() == Some(VERSION_OF_TRANSACTIONS) {
        let header = first.parse()?;
        return transactions::read(header, lines).map(AnyHistory::Transactions);
    }
    if first.object()?.is_some() {
        let header = first.parse()?;
        return registers::read(header, lines).map(AnyHistory::Registers);
    }
    let header = read_header(&first)?;
    let read = HistoryReader::after(header, lines)?.read_all();
    read.error
        .map_or(Ok(AnyHistory::Siblings(read.history)), Err)
}
