//! Writes histories, as a whole or operation by operation.

use std::io::{self, Write as IoWrite};

use serde::Serialize;

use super::{
    faults::FaultLine,
    lines::{HeaderLine, OperationLine},
};
use crate::history::{Actions, FaultRecord, Header, History, Name, OpId, Operation};

/// The size of the blocks that are written, in bytes.
const BLOCK: usize = 1 << 16;

/// Writes a history in the oldest version that can express it. The same history always gives the
/// same bytes.
///
/// # Errors
///
/// When the writer fails, or an operation or fault refers to a name that the history does not have.
pub fn write_history(history: &History, writer: impl IoWrite) -> io::Result<()> {
    let operations = history.operations.len() as u64;
    let names = Names::of(history);
    let faults = history.faults.as_slice();
    let mut header = HeaderLine::of(&history.header, operations, faults.len() as u64);
    if history.observations().next().is_some() {
        header.allow_observations();
    }
    let mut writer = HistoryWriter::begin(writer, &header, names, faults, operations)?;
    for operation in &history.operations {
        writer.write(names, operation)?;
    }
    writer.finish()
}

/// The names that an operation refers to by number.
#[derive(Clone, Copy, Debug)]
pub struct Names<'n> {
    /// The client names, which [`Operation::client`] indexes.
    pub clients: &'n [Name],
    /// The node names, which [`Operation::node`] indexes.
    pub nodes: &'n [Name],
    /// The key names, which [`Operation::key`] indexes.
    pub keys: &'n [Name],
}

impl<'n> Names<'n> {
    pub(super) fn of<A: Actions>(history: &'n History<A>) -> Self {
        Self {
            clients: &history.clients,
            nodes: &history.nodes,
            keys: &history.keys,
        }
    }
}

/// Writes one line of JSON.
pub(super) fn line(writer: &mut (impl IoWrite + ?Sized), line: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut *writer, line)?;
    writer.write_all(b"\n")
}

/// Writes the lines of the faults, which follow the header in every version of the format.
pub(super) fn write_faults(
    writer: &mut dyn IoWrite,
    names: Names<'_>,
    faults: &[FaultRecord],
) -> io::Result<()> {
    (0..).zip(faults).try_for_each(|(number, fault)| {
        let fault = FaultLine::of(names, number, fault).ok_or_else(|| {
            let problem = format!("fault {number} refers to a client or node without a name");
            io::Error::new(io::ErrorKind::InvalidInput, problem)
        })?;
        line(writer, &fault)
    })
}

/// Writes a history operation by operation. Without a call of [`finish`](Self::finish) the file is
/// truncated, which readers detect.
pub struct HistoryWriter<W> {
    writer: W,
    block: Vec<u8>,
    announced: u64,
    written: OpId,
}

impl<W: IoWrite> HistoryWriter<W> {
    /// Begins a history with this number of operations.
    ///
    /// # Errors
    ///
    /// When the writer fails.
    pub fn new(writer: W, header: &Header, operations: u64) -> io::Result<Self> {
        let names = Names {
            clients: &[],
            nodes: &[],
            keys: &[],
        };
        Self::with_faults(writer, header, names, &[], operations)
    }

    /// Begins a history with this number of operations and these faults.
    ///
    /// # Errors
    ///
    /// When the writer fails, or a fault refers to a name that there is not.
    pub fn with_faults(
        writer: W,
        header: &Header,
        names: Names<'_>,
        faults: &[FaultRecord],
        operations: u64,
    ) -> io::Result<Self> {
        let header = HeaderLine::of(header, operations, faults.len() as u64);
        Self::begin(writer, &header, names, faults, operations)
    }

    fn begin(
        writer: W,
        header: &HeaderLine,
        names: Names<'_>,
        faults: &[FaultRecord],
        operations: u64,
    ) -> io::Result<Self> {
        let mut begun = Self {
            writer,
            block: Vec::with_capacity(2 * BLOCK),
            announced: operations,
            written: OpId(0),
        };
        begun.line(header)?;
        write_faults(&mut begun.block, names, faults)?;
        Ok(begun)
    }

    /// Writes the next operation.
    ///
    /// # Errors
    ///
    /// When the writer fails, or the operation refers to a name that there is not.
    pub fn write(&mut self, names: Names<'_>, operation: &Operation) -> io::Result<()> {
        let op = self.written;
        let line = OperationLine::of(names, op, operation).ok_or_else(|| {
            let problem = format!("operation {op} refers to a client, node or key without a name");
            io::Error::new(io::ErrorKind::InvalidInput, problem)
        })?;
        self.line(&line)?;
        self.written.0 += 1;
        Ok(())
    }

    /// Ends the history and writes the remaining bytes.
    ///
    /// # Errors
    ///
    /// When the writer fails, or there are fewer or more operations than were announced.
    pub fn finish(mut self) -> io::Result<()> {
        self.writer.write_all(&self.block)?;
        self.writer.flush()?;
        if u64::from(self.written.0) != self.announced {
            let announced = self.announced;
            let written = self.written;
            let problem = format!("announced {announced} operations and wrote {written}");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, problem));
        }
        Ok(())
    }

    fn line(&mut self, line: &impl Serialize) -> io::Result<()> {
        self::line(&mut self.block, line)?;
        if self.block.len() >= BLOCK {
            self.writer.write_all(&self.block)?;
            self.block.clear();
        }
        Ok(())
    }
}
