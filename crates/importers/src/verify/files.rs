//! Reads the bytes of a history, for an object or for a model.

use std::io::{BufRead, BufReader};

use sibcheck_checkers::{
    format::{AnyHistory, read_recorded},
    sequential::SequentialHistory,
};

use super::{Error, Input, Options};
use crate::import::{
    Format,
    pairing::paired::PairedFile,
    pipeline::{self, ParsedFile},
    syntax::{encoding::decode, sessions},
    write_registers,
};

/// What a file has.
pub(super) enum FileContent {
    /// A history in sibcheck's own format.
    Own(AnyHistory),
    Foreign(ParsedFile<AnyHistory>),
}

/// Whether a text is left to the reader of sibcheck's own format, which also recognises plans and a missing header.
fn is_own(beginning: &[u8], options: &Options<'_>) -> bool {
    let has = |word: &str| memchr::memmem::find(beginning, word.as_bytes()).is_some();
    let has_own_names = || has("\"sibcheck_") || has("\"invoked_ns\"");
    options.fields.is_empty()
        && (beginning.is_empty()
            || Format::detect(beginning) == Some(Format::Sibcheck) && has_own_names())
}

/// Adds the events of a file. Returns the whole history instead if its format has no events.
fn add(
    paired: &mut PairedFile,
    input: &dyn Input,
    options: &Options<'_>,
) -> Result<Option<FileContent>, Error> {
    let bytes = BufReader::new(input.open()?);
    #[cfg(feature = "foreign-formats")]
    if let Some(filter) = options.filter {
        use crate::import::{mapping::mapped::MapError, syntax::values::ValueReader};
        let text = decode(bytes)?;
        let values = if options.has_raw_input {
            ValueReader::lines(text)
        } else {
            ValueReader::new(text)?.with_number_cells(&paired.layout.number_cells)
        };
        return match paired.add_mapped(values, filter, options.own_model.is_some()) {
            Ok(()) if paired.mapped.outputs == 0 && options.joined.is_none() => {
                Err(Error::invalid(
                    "the filter has returned nothing; `--map error` shows its first input",
                ))
            }
            Ok(()) => Ok(None),
            Err(MapError::Filter(problem)) => Err(Error::Invalid(problem)),
            Err(MapError::Import(error)) => Err(error.into()),
        };
    }
    let mut text = paired.open(bytes)?;
    let beginning = text.fill_buf()?;
    if is_own(beginning, options) {
        return Ok(Some(FileContent::Own(read_recorded(text)?)));
    } else if let Some(syntax) = sessions::Syntax::detect(beginning) {
        let file = pipeline::read_sessions(text, syntax, &input.name(), &options.import)?;
        return Ok(Some(FileContent::Foreign(file)));
    }
    paired.add_text(text)?;
    Ok(None)
}

/// The same for all files of a history.
fn add_all(
    paired: &mut PairedFile,
    first: &dyn Input,
    options: &Options<'_>,
) -> Result<Option<FileContent>, Error> {
    if options.joined.is_none() {
        return add(paired, first, options);
    }
    let mut format = None;
    for input in all(first, options) {
        join(paired, input, options, &mut format).map_err(|error| error.within(&input.name()))?;
    }
    Ok(None)
}

/// The files of a history.
pub(super) fn all<'a>(
    first: &'a dyn Input,
    options: &Options<'a>,
) -> impl Iterator<Item = &'a dyn Input> {
    [first]
        .into_iter()
        .chain(options.joined.unwrap_or_default().iter().copied())
}

/// Adds one of several files, which must have the `format` of the earlier ones.
fn join(
    paired: &mut PairedFile,
    input: &dyn Input,
    options: &Options<'_>,
    format: &mut Option<Format>,
) -> Result<(), Error> {
    paired.start_file(input.name());
    // A client may have made no request.
    if matches!(
        decode(BufReader::new(input.open()?))?
            .fill_buf()?
            .trim_ascii(),
        b"" | b"[]"
    ) {
        return Ok(());
    }
    if add(paired, input, options)?.is_some() {
        return Err(Error::invalid(
            "this format holds a whole history; leave --join out",
        ));
    }
    let own = paired.end_file()?;
    match *format.get_or_insert(own) {
        other if other == own => Ok(()),
        other => Err(Error::invalid(format!(
            "this file has {own}, but the earlier ones have {other}; give them one format, perhaps with --map"
        ))),
    }
}

/// Reads a history as that of the object which its functions show.
pub(super) fn read_object(input: &dyn Input, options: &Options<'_>) -> Result<FileContent, Error> {
    let mut paired = PairedFile::new(false, &options.roles()).with_text_cells(options.text_cells);
    if let Some(content) = add_all(&mut paired, input, options)? {
        return Ok(content);
    }

    let read = pipeline::interpret(paired, &input.name(), &options.import)?;
    Ok(FileContent::Foreign(read))
}

/// Reads a history without interpreting its operations.
pub(super) fn read_verbatim(
    input: &dyn Input,
    options: &Options<'_>,
) -> Result<ParsedFile<SequentialHistory>, Error> {
    let mut paired = PairedFile::new(true, &options.roles()).with_text_cells(options.text_cells);
    match add_all(&mut paired, input, options)? {
        Some(FileContent::Own(history)) => paired.add_text(&events_of(history)?[..])?,
        Some(FileContent::Foreign(_)) => {
            return Err(Error::invalid(
                "transactions without times take no model; leave --model out",
            ));
        }
        None => {}
    }
    Ok(pipeline::keep_verbatim(paired, &options.import)?)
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

/// Adds the first record of a file and a filter to start from, if its layout was not understood.
#[cfg(feature = "foreign-formats")]
pub(super) fn with_advice(error: Error, input: &dyn Input, options: &Options<'_>) -> Error {
    let advice = || {
        let mut text = decode(BufReader::new(input.open().ok()?)).ok()?;
        crate::import::mapping::advice::Advice::of(text.fill_buf().ok()?, &options.fields)
    };
    match error {
        Error::Layout(problem)
            if options.filter.is_none()
                && (options.joined.is_none() || problem.starts_with(&input.name()))
                && let Some(advice) = advice() =>
        {
            let filter = super::answers::quoted(&advice.filter);
            Error::Layout(format!(
                "{problem}\n{advice}  a filter to start from: --map {filter}"
            ))
        }
        other => other,
    }
}
