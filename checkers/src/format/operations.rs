//! Reads the operations of a history in pieces.
//!
//! Each piece is parsed by itself, with its own numbers for names and values. Joined in their order, the pieces get the
//! numbers that reading line by line gives. A piece with an error, or one that contradicts what came before, is read
//! again line by line after all that came before. So errors are the same, too.

use std::io::BufRead;

use serde::Deserialize;

use super::{
    FormatError,
    faults::FaultLine,
    text::{Line, Lines},
};
use crate::{
    history::{Actions, Header, History, Operation},
    interned::NameTables,
    pieces::Piece,
};

/// An object each of whose operations is a line.
pub(super) trait LineFormat: Actions {
    /// What is kept from line to line, besides names.
    type ParserState: Default + Send;

    /// Parses the line of the operation number `expected`.
    fn operation(
        line: &Line<'_>,
        expected: u64,
        names: &mut NameTables,
        state: &mut Self::ParserState,
    ) -> Result<Operation<Self>, FormatError>;

    /// Joins what was kept of the next piece, and changes its operations accordingly. Returns false, and changes
    /// nothing, if the piece contradicts what came before.
    fn join(
        state: &mut Self::ParserState,
        next: Self::ParserState,
        operations: &mut [Operation<Self>],
    ) -> bool;
}

/// The operations of some lines.
pub(super) struct Operations<A: LineFormat> {
    /// The number of the first one.
    first: u64,
    pub(super) list: Vec<Operation<A>>,
    pub(super) names: NameTables,
    pub(super) state: A::ParserState,
}

impl<A: LineFormat> Operations<A> {
    /// No operations yet.
    pub(super) fn after(first: u64, names: NameTables, state: A::ParserState) -> Self {
        Self {
            first,
            list: Vec::new(),
            names,
            state,
        }
    }

    /// The history of these operations. `tables` converts what was kept from line to line.
    pub(super) fn into_history(
        self,
        header: Header,
        faults: Vec<FaultLine>,
        tables: impl FnOnce(A::ParserState) -> A::Tables,
    ) -> History<A> {
        let mut names = self.names;
        let faults = faults.into_iter().map(|line| line.fault(&mut names));
        History {
            header,
            faults: faults.collect(),
            clients: names.clients.names,
            nodes: names.nodes.names,
            keys: names.keys.names,
            operations: self.list,
            tables: tables(self.state),
        }
    }

    /// Reads the lines that are left, which must be as many as were announced. Operations before an error are kept.
    pub(super) fn read_all(
        &mut self,
        lines: Lines<impl BufRead>,
        announced: u64,
    ) -> Result<(), FormatError> {
        let mut pieces = lines.pieces();
        pieces.parse(Self::of, |piece, next| {
            if !next.is_some_and(|next| self.join(next)) {
                cov_mark::hit!(a_piece_is_read_again);
                self.read(&piece)?;
            }
            let failed = |(line, source)| Err(FormatError::Io { line, source });
            piece.failure.map_or(Ok(()), failed)
        })?;
        let line = pieces.line;
        let found = self.first + self.list.len() as u64;
        if found == announced {
            return Ok(());
        }
        Err(FormatError::WrongCount {
            line,
            announced,
            found,
        })
    }

    /// The operations of a piece, unless it contains an error.
    fn of(piece: &Piece) -> Option<Self> {
        #[derive(Deserialize)]
        struct OperationNumber {
            op: u64,
        }
        let first: OperationNumber = Line::all(piece).next()?.parse().ok()?;
        let mut operations =
            Self::after(first.op, NameTables::default(), A::ParserState::default());
        operations.read(piece).ok()?;
        Some(operations)
    }

    fn read(&mut self, piece: &Piece) -> Result<(), FormatError> {
        for line in Line::all(piece) {
            let expected = self.first + self.list.len() as u64;
            let operation = A::operation(&line, expected, &mut self.names, &mut self.state)?;
            self.list.push(operation);
        }
        Ok(())
    }

    fn join(&mut self, mut next: Self) -> bool {
        let expected = self.first + self.list.len() as u64;
        if next.first != expected || !A::join(&mut self.state, next.state, &mut next.list) {
            return false;
        }
        let clients = self.names.clients.join(&next.names.clients);
        let nodes = self.names.nodes.join(&next.names.nodes);
        let keys = self.names.keys.join(&next.names.keys);
        for operation in &mut next.list {
            operation.client = clients[operation.client as usize];
            // Operations without nodes have a number all the same.
            let node = nodes.get(operation.node as usize);
            operation.node = node.copied().unwrap_or(operation.node);
            operation.key = keys[operation.key as usize];
        }
        self.list.append(&mut next.list);
        true
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write;

    use super::*;
    use crate::{history::Action, registers::history::Action as OfRegisters};

    /// Lines with new names and values up to the end.
    fn lines(action: impl Fn(u64) -> String) -> String {
        let mut text = String::new();
        for op in 0..60_000 {
            let client = op % 7 + op / 10_000;
            let key = op % 100 + op / 20_000;
            let action = action(op);
            let times = format!("\"invoked_ns\":{op},\"completed_ns\":{op},\"status\":\"ok\"");
            writeln!(
                text,
                "{{\"op\":{op},\"client\":\"c{client}\",\"node\":\"n{}\",\"key\":\"{key}\",{times},{action}}}",
                op % 3,
            )
            .unwrap();
        }
        text
    }

    /// The operations and their error, read in pieces and line by line.
    fn read<A: LineFormat>(text: &str) -> [(Operations<A>, Option<String>); 2] {
        let none = || Operations::after(0, NameTables::default(), A::ParserState::default());
        let mut pieces = none();
        let mut lines = none();
        let whole = Piece {
            is_last: false,
            text: text.into(),
            line: 0,
            failure: None,
        };
        let in_pieces = pieces.read_all(Lines::new(text.as_bytes()), 60_000).err();
        let by_line = lines.read(&whole).err();
        [(pieces, in_pieces), (lines, by_line)]
            .map(|(read, error)| (read, error.map(|error| error.to_string())))
    }

    fn assert_equal<A: LineFormat>(text: &str) -> [A::ParserState; 2] {
        let [(pieces, in_pieces), (lines, by_line)] = read::<A>(text);
        assert_eq!(in_pieces, by_line);
        assert!(pieces.list == lines.list, "the operations differ");
        assert_eq!(pieces.names.clients.names, lines.names.clients.names);
        assert_eq!(pieces.names.nodes.names, lines.names.nodes.names);
        assert_eq!(pieces.names.keys.names, lines.names.keys.names);
        [pieces.state, lines.state]
    }

    #[test]
    fn pieces_are_read_as_line_by_line() {
        cov_mark::check!(a_piece_is_read_again);
        let siblings = lines(|op| format!("\"write\":{{\"value\":{op}}}"));
        let registers = lines(|op| match op % 3 {
            0 => format!("\"write\":{{\"value\":{op}}}"),
            1 => format!("\"cas\":{{\"from\":{},\"to\":\"{op}\"}}", op - 1),
            _ => format!("\"read\":{{\"value\":\"{}\"}}", op - 1),
        });
        assert!(siblings.len() > 5 << 20, "{} bytes", siblings.len());
        for op in crate::property_tests::search::sample(3, [30_000, 0, 59_999]) {
            let line = format!("{{\"op\":{op},");
            for (old, new) in [
                (line.clone(), line.clone()),
                (line.clone(), line.replace(':', ": ")),
                (line.clone(), format!("\n\n{line}")),
                (line.clone(), format!("{{\"op\":{},", op + 1)),
                (format!("\"invoked_ns\":{op},"), String::new()),
            ] {
                assert_equal::<Action>(&siblings.replacen(&old, &new, 1));
                let values = assert_equal::<OfRegisters>(&registers.replacen(&old, &new, 1));
                let [pieces, lines] =
                    values.map(super::super::registers::RegisterParserState::into_values);
                assert!(pieces == lines, "the values differ");
            }
        }
    }
}
