//! Reads the bytes of a history, for an object or for a model.

use std::io::{BufRead, BufReader};

use super::{Error, Input, Options};
use crate::{
    format::{AnyHistory, read_recorded},
    import::{
        Format,
        paired::Paired,
        pipeline::{self, Read},
        sessions, write_registers,
    },
    sequential::History,
};

/// What a file has.
pub(super) enum Content {
    /// A history in sibcheck's own format.
    Own(AnyHistory),
    Foreign(Read<AnyHistory>),
}

/// Whether a text is left to the reader of sibcheck's own format.
fn is_own(beginning: &[u8], options: &Options<'_>) -> bool {
    options.fields.is_empty()
        && (beginning.is_empty() || Format::detect(beginning) == Some(Format::Sibcheck))
}

/// Reads a history as that of the object which its functions show.
pub(super) fn read_object(input: &dyn Input, options: &Options<'_>) -> Result<Content, Error> {
    let mut paired = Paired::new(false, &options.roles());
    let mut text = paired.open(BufReader::new(input.open()?))?;
    let beginning = text.fill_buf()?;
    if is_own(beginning, options) {
        return Ok(Content::Own(read_recorded(text)?));
    } else if let Some(syntax) = sessions::Syntax::detect(beginning) {
        return Ok(Content::Foreign(pipeline::read_sessions(
            text,
            syntax,
            &input.name(),
            &options.known,
        )?));
    }
    paired.add_text(text)?;
    let known = (&options.known, options.choices);
    Ok(Content::Foreign(pipeline::interpret(
        paired,
        &input.name(),
        known,
        true,
    )?))
}

/// Reads a history without interpreting its operations.
pub(super) fn read_verbatim(
    input: &dyn Input,
    options: &Options<'_>,
) -> Result<Read<History>, Error> {
    let mut paired = Paired::new(true, &options.roles());
    let mut text = paired.open(BufReader::new(input.open()?))?;
    if is_own(text.fill_buf()?, options) {
        paired.add_text(&events_of(read_recorded(text)?)?[..])?;
    } else {
        paired.add_text(text)?;
    }
    Ok(pipeline::keep_verbatim(paired, &options.known)?)
}

/// A history in sibcheck's own format as plain JSON lines.
fn events_of(history: AnyHistory) -> Result<Vec<u8>, Error> {
    let AnyHistory::Registers(history) = history else {
        return Err(Error::invalid(
            "of sibcheck's own histories, only those of registers take a model; leave --model out",
        ));
    };
    let mut events = Vec::new();
    write_registers(&history, &mut events)?;
    Ok(events)
}
