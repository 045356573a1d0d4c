//! Takes a file through the first steps of an import, up to its paired operations.

use std::{collections::BTreeMap, io::BufRead, sync::Arc};

use sibcheck_checkers::bounded;

use super::Operations;
use crate::import::{
    FieldRole, Format, ImportError, Remark,
    mapping::{
        batch::{Batch, Extras, Syntax},
        event::{Text, has_steps, malformed},
        layout::Layout,
        records,
    },
    objects::object::Functions,
    syntax::{
        edn, encoding, json,
        number_cells::NumberCells,
        plain::{self, HeaderLine},
        scan::scan,
        table::Table,
    },
};
use sibcheck_base::outside::Outside;

/// What a filter has done with a file, if there is one.
#[derive(Default)]
pub(crate) struct FilterSummary {
    pub(crate) inputs: u64,
    pub(crate) outputs: u64,
    /// The fields that it has returned, each with whether it ever had a value.
    pub(crate) fields: BTreeMap<Text, bool>,
}

impl FilterSummary {
    /// The remark from which a user can tell that inputs were skipped, or that a path has a mistake.
    pub(crate) fn remark(&self) -> Option<Remark> {
        let null = self.fields.iter().filter(|(_, has_value)| !**has_value);
        let names: Vec<_> = null.map(|(name, _)| name.as_str()).collect();
        let separator = if names.is_empty() {
            ""
        } else {
            "; only null for: "
        };
        let text = format!(
            "inputs {}, outputs {}{separator}{}",
            self.inputs,
            self.outputs,
            Outside(names.join(", "))
        );
        (self.inputs > 0).then(|| Remark::new("filter", "filter", text))
    }
}

/// The operations of a file, whose values are still as they were recorded.
pub(crate) struct PairedFile {
    pub(crate) layout: Arc<Layout>,
    /// The format that the beginning of the file has.
    pub(crate) detected: Format,
    pub(crate) header: Option<HeaderLine>,
    pub(crate) operations: Operations,
    pub(crate) functions: Functions,
    pub(crate) extras: Extras,
    pub(crate) mapped: FilterSummary,
}

impl PairedFile {
    /// No operations yet. If `is_verbatim`, they keep all their fields, for a model.
    pub(crate) fn new(is_verbatim: bool, declared: &[FieldRole]) -> Self {
        Self {
            layout: Arc::new(Layout::new(is_verbatim, declared)),
            detected: Format::Plain,
            header: None,
            operations: Operations::default(),
            functions: Functions::default(),
            extras: Extras::default(),
            mapped: FilterSummary::default(),
        }
    }

    /// Sets whether the cells of a table that have a fraction or an exponent are text, if the user has said so.
    pub(crate) fn with_text_cells(mut self, are_text: Option<bool>) -> Self {
        if let Some(layout) = Arc::get_mut(&mut self.layout) {
            layout.number_cells = Arc::new(NumberCells::new(are_text));
        }
        self
    }

    /// Starts the next of several files that are one history.
    pub(crate) fn start_file(&mut self, name: String) {
        // No batch holds the layout between files.
        if let Some(layout) = Arc::get_mut(&mut self.layout) {
            layout.client = Some(serde_json::json!(name).to_string());
        }
        self.operations.start_file(name);
    }

    /// Ends such a file, and returns its format. A part of a file cannot be joined, since the others go on.
    pub(crate) fn end_file(&mut self) -> Result<Format, ImportError> {
        let error = self
            .operations
            .error
            .take()
            .or(self.operations.backwards.take());
        error.map_or(Ok(self.detected), |error| Err(error.into()))
    }

    /// Decodes a file, and finds its list of operations by the names that the user has declared.
    pub(crate) fn open<'r>(
        &self,
        bytes: impl BufRead + 'r,
    ) -> Result<Box<dyn BufRead + 'r>, ImportError> {
        encoding::open_with(bytes, &|object| {
            described_format(object, &self.layout).is_some()
        })
    }

    /// Adds the events of a text that [`Self::open`] has decoded.
    pub(crate) fn add_text(&mut self, mut reader: impl BufRead) -> Result<(), ImportError> {
        let io = |source| ImportError::Io { line: 1, source };
        let layout = Arc::clone(&self.layout);
        let mut lines = 0;
        let beginning = reader.fill_buf().map_err(io)?;
        let format = detect(beginning, &layout)?;
        self.detected = format;
        let is_json = matches!(beginning.trim_ascii_start().first(), Some(b'{' | b'['));
        let syntax = match format {
            Format::JepsenEdn => Syntax::Edn,
            Format::JepsenLog => Syntax::Log,
            _ => json::syntax(beginning),
        };
        let has_records = format == Format::Records
            || format == Format::JepsenEdn && begins_with_typed_record(beginning, &layout);
        if format == Format::Records
            && !is_json
            && let Some(table) = Table::find(beginning, &layout)
        {
            let mut text = Vec::new();
            bounded::read_whole(&mut reader, &mut text).map_err(io)?;
            return table.scan(&text, &layout, |batch| self.take(batch));
        }
        let start = json::between(beginning);
        if let Some(object) =
            json::first_object(&beginning[start..]).filter(|_| format == Format::Plain)
            && let Some(header) = plain::header(object)
        {
            let end = start + object.len();
            lines = memchr::memchr_iter(b'\n', &beginning[..end]).count() as u64;
            self.header = Some(header.map_err(|problem| malformed(lines + 1, problem))?);
            reader.consume(end);
        }
        scan((reader, lines), (syntax, has_records, &layout), |batch| {
            self.take(batch)
        })
    }

    pub(crate) fn take(&mut self, batch: Batch) -> Result<(), ImportError> {
        self.operations.are_records |= batch.of_records;
        self.operations.has_keywords |= batch.of_records || batch.is_edn();
        self.extras.add(&batch.extras);
        for event in batch.events {
            match event {
                // A single operation of another object makes every verdict wrong, also after an error.
                Ok(event) => {
                    self.functions.add(&event);
                    self.operations.push(event);
                }
                Err(ImportError::Line(error)) => {
                    self.operations.error.get_or_insert(error);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Whether the first map of some EDN has the type of a completion, and also the start and the end of its operation. Elle's
/// transactions need no invocations, and so remain events.
fn begins_with_typed_record(beginning: &[u8], layout: &Layout) -> bool {
    let start = memchr::memchr(b'{', beginning).unwrap_or(0);
    let Ok(Some((first, _))) = edn::split(&beginning[start..], 1, true) else {
        return false;
    };
    let mut fields = layout.fields();
    fields.read_json(&first).is_ok() && records::is_typed_record(&fields) && !has_steps(&fields)
}

/// The format that a JSON object shows in the roles that the user gives to its fields.
fn described_format(object: &str, layout: &Layout) -> Option<Format> {
    let mut fields = layout.fields();
    fields.read_json(object).ok()?;
    let fields = layout.rewritten(&fields)?;
    records::is_record(&fields)
        .then_some(Format::Records)
        .or(records::is_event(&fields).then_some(Format::Plain))
}

/// The format of a file, whose fields may show it only in the roles that the user gives them.
fn detect(beginning: &[u8], layout: &Layout) -> Result<Format, ImportError> {
    json::first_object(&beginning[json::between(beginning)..])
        .and_then(|first| described_format(first, layout))
        .or(Format::detect(beginning).filter(|format| *format != Format::Sibcheck))
        .or_else(|| {
            Table::find(beginning, layout)
                .filter(|_| !beginning.starts_with(b"{"))
                .map(|_| Format::Records)
        })
        .ok_or_else(|| unrecognised(beginning))
}

fn unrecognised(beginning: &[u8]) -> ImportError {
    if memchr::memmem::find(beginning, b"] jepsen.").is_some() {
        return ImportError::NoHistory {
            found: "a log of Jepsen without an operation in its first megabyte".to_owned(),
            remedy: "give the history.edn beside it, if the test made any operations".to_owned(),
        };
    }
    let line = beginning.split(|byte| *byte == b'\n').next();
    let text: String = String::from_utf8_lossy(line.unwrap_or_default())
        .chars()
        .take(60)
        .collect();
    let found = if text.is_empty() {
        "an empty line".to_owned()
    } else {
        format!("{text:?}")
    };
    ImportError::Unrecognised { found }
}
