//! Turns the text of a file into events, piece by piece and on all cores.
//!
//! Each piece is scanned as if it began with an event. If the previous piece turns out to end within one, that result is
//! discarded, and both are scanned together. If the layout needs the order of events, one piece is scanned after the other.

use std::{io::BufRead, sync::Arc};

use sibcheck_checkers::{
    bounded,
    pieces::{Piece, Pieces},
};

use super::{edn, json, log_lines};
use crate::import::{
    ImportError,
    mapping::{
        batch::{Batch, Syntax},
        layout::Layout,
    },
};

/// Gives all events of a text to `take`, batch by batch. `lines` have been read before it.
///
/// # Errors
///
/// When reading fails, or `take` does.
pub(crate) fn scan(
    (reader, lines): (impl BufRead, u64),
    (syntax, of_records, layout): (Syntax, bool, &Arc<Layout>),
    mut take: impl FnMut(Batch) -> Result<(), ImportError>,
) -> Result<(), ImportError> {
    let scan = |text: &[u8], line, is_last| {
        let mut batch = Batch {
            syntax,
            of_records,
            layout: Arc::clone(layout),
            line,
            events: Vec::with_capacity(text.len() / 64),
            ..Batch::default()
        };
        match syntax {
            Syntax::Edn => edn::scan(&mut batch, text, is_last),
            Syntax::Json => json::scan(&mut batch, text, is_last),
            Syntax::Log => batch.each_line(text, log_lines::scan),
            Syntax::JsonLines => batch.each_line(text, json::scan_line),
        }
        batch
    };
    let mut pieces = Pieces::after(lines, reader);
    pieces.splits_long_lines = matches!(syntax, Syntax::Edn | Syntax::Json);
    // The beginning of an event, its line, and how long it has to get before it is scanned again.
    let (mut rest, mut line, mut enough) = (Vec::new(), lines + 1, 0);
    let is_parallel = !layout.needs_order();
    // An error of `None` only ends the reading.
    let join = |piece: Piece, scanned: Option<Batch>| {
        let io = |(line, source)| Some(ImportError::Io { line, source });
        let batch = if let Some(batch) = scanned.filter(|_| rest.is_empty()) {
            rest.extend_from_slice(&piece.text[batch.consumed..]);
            batch
        } else {
            rest.extend_from_slice(&piece.text);
            bounded::check_whole(rest.len()).map_err(|source| io((line, source)))?;
            if rest.len() < enough && !piece.is_last {
                return Ok(());
            }
            let batch = scan(&rest, line, piece.is_last);
            rest.drain(..batch.consumed);
            batch
        };
        let is_broken = batch.is_broken;
        (line, enough) = (batch.line, 2 * rest.len());
        take(batch)?;
        match piece.failure {
            Some(failure) => Err(io(failure)),
            None if is_broken => Err(None),
            None => Ok(()),
        }
    };
    let ended = pieces.parse(
        |piece| is_parallel.then(|| scan(&piece.text, piece.line + 1, piece.is_last)),
        join,
    );
    ended.or_else(|error| error.map_or(Ok(()), Err))
}
