//! Takes a file through the steps of an import.

use std::{io::BufRead, sync::Arc};

use serde_json::Value as Json;
use sibcheck_checkers_core::{bounded, numbers::make_numbers_exact};

use super::{
    Choices, Fault, Format, ImportError, Known, Note, Remark,
    absent::make_absent,
    batch::{Batch, Extras, Syntax},
    calls,
    columns::Column,
    conditions,
    event::malformed,
    hints::Hints,
    json, keys,
    layout::Layout,
    object::{Functions, Object, lacks_values},
    outcome_words::is_result_field,
    pairing::Operations,
    plain::{self, HeaderLine, Numbers},
    records, registers,
    replaced::{self, Swaps},
    roles::{FieldRole, Role},
    scan::scan,
    sessions, siblings,
    table::Table,
    transactions, verbatim, word_remarks,
};
use crate::{
    calls::Model, format::AnyHistory, history::Tombstones, registers::history::History, sequential,
};

/// How a file in another tool's format was read.
#[derive(Clone, Debug)]
pub struct Source {
    /// The format.
    pub format: Format,
    /// What was assumed, and what could therefore not be checked.
    pub notes: Vec<Note>,
    /// Where reading stopped before the end, and why.
    pub fault: Option<Fault>,
}

impl Source {
    /// The notes, and then further remarks.
    #[doc(hidden)]
    pub fn remarks(&self, further: &[Remark]) -> Vec<Remark> {
        let notes = self.notes.iter().map(Remark::from);
        notes.chain(further.iter().cloned()).collect()
    }
}

/// A history, and all that its import has noticed.
pub(crate) struct Read<H> {
    pub(crate) history: H,
    pub(crate) source: Source,
    pub(crate) remarks: Vec<Remark>,
    pub(crate) hints: Hints,
}

impl<H> Read<H> {
    pub(crate) fn new(history: H, source: Source) -> Self {
        Self {
            history,
            source,
            remarks: Vec::new(),
            hints: Hints::default(),
        }
    }
}

/// What the user, the header and the format say about how values are to be read.
pub(super) struct Settings<'s> {
    pub(super) origin: &'s str,
    pub(super) known: &'s Known,
    pub(super) is_edn: bool,
    /// Whether `1.0` is `1`.
    pub(super) exact: bool,
    /// Whether values are pairs of a key and a value, unless that has to be inferred.
    pub(super) are_pairs: Option<bool>,
    pub(super) initial: Option<Json>,
    pub(super) tombstones: Option<Tombstones>,
}

impl<'s> Settings<'s> {
    fn of(
        (origin, known): (&'s str, &'s Known),
        header: Option<&'s HeaderLine>,
        format: Format,
        paired: &Paired,
    ) -> Self {
        let is_edn = matches!(format, Format::JepsenEdn | Format::JepsenLog);
        let exact = !is_edn && header.is_none_or(|header| header.numbers != Some(Numbers::Typed));
        let mut initial = header.map(|header| header.initial.clone());
        initial
            .iter_mut()
            .filter(|_| exact)
            .for_each(make_numbers_exact);
        let Operations {
            are_records, list, ..
        } = &paired.operations;
        let has_key_field = *are_records || list.iter().any(|each| each.key.is_some());
        let are_pairs = known.options.keyed.or(paired.extras.tuples.then_some(true));
        Self {
            origin: header
                .and_then(|header| header.origin.as_deref())
                .unwrap_or(origin),
            known,
            is_edn,
            exact,
            are_pairs: if has_key_field {
                Some(false)
            } else {
                are_pairs
            },
            initial: known.initial.clone().or(initial),
            tombstones: known
                .options
                .tombstones
                .or(header.and_then(|header| header.tombstones)),
        }
    }
}

/// A file after the first two steps.
#[derive(Default)]
struct Paired {
    header: Option<HeaderLine>,
    operations: Operations,
    functions: Functions,
    extras: Extras,
}

impl Paired {
    fn read(
        mut reader: impl BufRead,
        format: Format,
        layout: &Arc<Layout>,
    ) -> Result<Self, ImportError> {
        let io = |source| ImportError::Io { line: 1, source };
        let (mut paired, mut lines) = (Self::default(), 0);
        let beginning = reader.fill_buf().map_err(io)?;
        let is_json = matches!(beginning.trim_ascii_start().first(), Some(b'{' | b'['));
        let syntax = match format {
            Format::JepsenEdn => Syntax::Edn,
            Format::JepsenLog => Syntax::Log,
            _ => json::syntax(beginning),
        };
        if format == Format::Records
            && !is_json
            && let Some(table) = Table::find(beginning, layout)
        {
            let mut text = Vec::new();
            bounded::read_whole(&mut reader, &mut text).map_err(io)?;
            table.scan(&text, layout, |batch| paired.take(batch))?;
            layout.check_declared()?;
            return Ok(paired);
        }
        let start = json::between(beginning);
        if let Some(object) =
            json::first_object(&beginning[start..]).filter(|_| format == Format::Plain)
            && let Some(header) = plain::header(object)
        {
            let end = start + object.len();
            lines = memchr::memchr_iter(b'\n', &beginning[..end]).count() as u64;
            paired.header = Some(header.map_err(|problem| malformed(lines + 1, problem))?);
            reader.consume(end);
        }
        scan(
            (reader, lines),
            (syntax, format == Format::Records, layout),
            |batch| paired.take(batch),
        )?;
        layout.check_declared()?;
        Ok(paired)
    }

    fn take(&mut self, batch: Batch) -> Result<(), ImportError> {
        self.operations.are_records |= batch.of_records;
        self.operations.has_keywords |= batch.of_records || batch.is_edn();
        self.extras.add(&batch.extras);
        for event in batch.events {
            match event {
                // A single operation of another object makes every verdict wrong, also after a fault.
                Ok(event) => {
                    self.functions.add(&event);
                    self.operations.push(event);
                }
                Err(ImportError::Fault(fault)) => {
                    self.operations.fault.get_or_insert(fault);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// The format that reports name. Records may also be EDN.
    const fn format(&self, detected: Format) -> Format {
        if self.operations.are_records {
            Format::Records
        } else {
            detected
        }
    }

    /// Applies results, conditions and replaced values, and interprets the operations as those of registers.
    fn registers(
        &mut self,
        layout: &Layout,
        settings: &Settings<'_>,
        expects_absent: Option<bool>,
        remarks: &mut Vec<Remark>,
    ) -> Result<(History, Vec<Note>), ImportError> {
        let Self {
            operations, extras, ..
        } = self;
        if records::settle_results(operations) {
            extras
                .unknown
                .retain(|name| !is_result_field(name.as_str()));
        }
        let are_pairs = settings
            .are_pairs
            .map_or_else(|| keys::are_pairs(operations), Ok)?;
        let declared: Vec<_> = layout.declared().cloned().collect();
        remarks.extend(conditions::apply(operations, expects_absent, are_pairs));
        conditions::accept_unswapped(operations);
        if declared
            .iter()
            .any(|field| field.role == Role::ReplacedValue)
        {
            let swaps = Swaps {
                return_values: layout.swaps_return_values(),
                absent: layout.absent(),
                initial: settings.initial.as_ref(),
                outcomes: declared.iter().filter_map(FieldRole::outcome).collect(),
                have_flags: extras.columns.has(Column::Swapped),
            };
            remarks.extend(swaps.read_rejections(&mut operations.list, are_pairs));
            remarks.extend(swaps.apply(operations, are_pairs));
            replaced::apply(operations, &layout.replacing, are_pairs);
        } else if extras.columns.has(Column::Replaced) {
            extras.unknown.insert(Column::Replaced.name().into());
        }
        let (mut history, notes) = registers::interpret(operations, are_pairs, settings, remarks)?;
        if let Some(absent) = layout.absent() {
            make_absent(&mut history, absent);
        }
        Ok((history, notes))
    }

    /// A remark on the fields of events that an object does not use.
    fn unused_fields(&self, object: Object) -> Option<Remark> {
        let is_used = |column: &Column| match column {
            Column::Start | Column::End => self.operations.are_records,
            Column::Type | Column::Time => !self.operations.are_records,
            other => object.uses(*other),
        };
        let unused = self.extras.columns.iter().filter(|column| !is_used(column));
        let mut names: Vec<String> = unused.map(|column| column.name().to_owned()).collect();
        names.extend(self.extras.unknown.iter().map(ToString::to_string));
        let has_sums = self.operations.has_sums
            && matches!(object, Object::Calls(Model::GCounter | Model::PnCounter));
        names.extend(has_sums.then(|| Remark::SUMS.to_owned()));
        let has_other_values = self.operations.has_other_values
            && matches!(object, Object::Registers | Object::Calls(Model::GSet))
            && !self.extras.columns.has(Column::Output);
        names.extend(has_other_values.then(|| Remark::WRITE_VALUES.to_owned()));
        Remark::unused_fields(names)
    }
}

/// Imports a text that [`super::open`] has decoded. Without `any_object` it has to be about registers or siblings.
pub(crate) fn read(
    mut reader: impl BufRead,
    origin: &str,
    (known, choices): (&Known, Choices),
    declared: &[FieldRole],
    any_object: bool,
) -> Result<Read<AnyHistory>, ImportError> {
    let beginning = reader
        .fill_buf()
        .map_err(|source| ImportError::Io { line: 1, source })?;
    if let Some(syntax) = sessions::Syntax::detect(beginning).filter(|_| any_object) {
        return read_sessions(reader, syntax, origin, known);
    }
    let layout = Arc::new(Layout::new(false, declared));
    let mut format = detect(beginning, &layout)?;
    let mut paired = Paired::read(reader, format, &layout)?;
    let header = paired.header.take();
    let named = Object::named(
        known.object.filter(|_| any_object),
        header.as_ref().and_then(|header| header.object),
    );
    if paired.operations.list.is_empty() {
        if !any_object {
            paired.functions.demand(Object::Registers)?;
        }
        return Err(nothing(&mut paired.operations).into());
    }
    if paired.operations.are_records {
        demand_ends(&paired)?;
    } else if format == Format::Records {
        format = Format::Plain;
    }
    let settings = Settings::of((origin, known), header.as_ref(), format, &paired);
    let operations = &mut paired.operations;
    let object = named.unwrap_or_else(|| {
        paired
            .functions
            .object(operations, paired.extras.columns, &settings)
    });
    let object = match object {
        Object::Calls(_) | Object::Transactions | Object::Bank if !any_object => Object::Registers,
        // Neither fits, and the error should name the odd function, such as a cache's `add`.
        Object::Calls(_) if named.is_none() && paired.functions.are_nearer_to_register(object) => {
            Object::Registers
        }
        object => object,
    };
    paired
        .functions
        .demand(object)
        .map_err(|error| paired.extras.in_own_words(error))?;
    let mut notes = order(operations, format)?;
    let mut remarks = Vec::from_iter(records::no_read_values(operations));
    remarks.extend(word_remarks::remarks(operations, declared));
    let (history, is_empty) = match object {
        Object::Registers => {
            let expects_absent = choices.expects_absent;
            let (history, more) =
                paired.registers(&layout, &settings, expects_absent, &mut remarks)?;
            notes.extend(more);
            let is_empty = history.operations.is_empty();
            (AnyHistory::Registers(history), is_empty)
        }
        Object::Siblings => {
            let (history, more) =
                siblings::interpret(operations, &settings, choices.revisions, &mut remarks);
            notes.extend(more);
            let is_empty = history.keys.is_empty();
            (AnyHistory::Siblings(history), is_empty)
        }
        Object::Calls(model) => {
            let (history, more) = calls::interpret(operations, model, &settings, &mut remarks)?;
            notes.extend(more);
            (AnyHistory::Calls(history), operations.list.is_empty())
        }
        Object::Transactions | Object::Bank => {
            let history = transactions::interpret(operations, object == Object::Bank, &settings);
            (
                AnyHistory::Transactions(history),
                operations.list.is_empty(),
            )
        }
    };
    if is_empty {
        return Err(nothing(&mut paired.operations).into());
    }
    notes.extend(
        (settings.exact && matches!(object, Object::Registers | Object::Siblings))
            .then_some(Note::EqualNumbers),
    );
    let events = paired.extras.skipped;
    notes.extend((events > 0).then_some(Note::Skipped { events }));
    remarks.extend(paired.unused_fields(object));
    remarks.extend(lacks_values(&history, &paired.operations).then(Remark::no_values));
    let source = Source {
        format: paired.format(format),
        notes,
        fault: paired.operations.fault,
    };
    Ok(Read {
        history,
        source,
        remarks,
        hints: paired.extras.hints,
    })
}

/// Imports a decoded text without interpreting its operations.
pub(crate) fn read_verbatim(
    mut reader: impl BufRead,
    known: &Known,
    declared: &[FieldRole],
) -> Result<Read<sequential::History>, ImportError> {
    let beginning = reader
        .fill_buf()
        .map_err(|source| ImportError::Io { line: 1, source })?;
    let layout = Arc::new(Layout::new(true, declared));
    let format = detect(beginning, &layout)?;
    let mut paired = Paired::read(reader, format, &layout)?;
    if paired.operations.list.is_empty() {
        return Err(nothing(&mut paired.operations).into());
    } else if paired.operations.are_records {
        demand_ends(&paired)?;
    }
    let format = paired.format(format);
    let Paired {
        mut operations,
        extras,
        ..
    } = paired;
    let mut notes = order(&mut operations, format)?;
    let remarks = word_remarks::remarks(&operations, declared);
    let are_pairs = known.options.keyed.unwrap_or(extras.tuples);
    let history = verbatim::interpret(&mut operations, are_pairs);
    notes.extend(are_pairs.then_some(Note::Keyed));

    notes.extend((extras.skipped > 0).then_some(Note::Skipped {
        events: extras.skipped,
    }));
    let source = Source {
        format,
        notes,
        fault: operations.fault,
    };
    Ok(Read {
        history,
        source,
        remarks,
        hints: extras.hints,
    })
}

/// Imports transactions that are listed by session.
fn read_sessions(
    reader: impl BufRead,
    syntax: sessions::Syntax,
    origin: &str,
    known: &Known,
) -> Result<Read<AnyHistory>, ImportError> {
    if known.initial.is_some() || known.null_is_unknown {
        return Err(ImportError::Fault(Fault {
            line: 1,
            problem: format!("{} defines the initial value itself", syntax.name()),
            remedy: "leave --initial and --null out",
        }));
    }
    let history = AnyHistory::Transactions(syntax.read(reader, origin)?);
    let remark = Remark::new(
        "sessions",
        "format",
        format!("{}, which has sessions and no times", syntax.name()),
    );
    let source = Source {
        format: Format::Records,
        notes: Vec::new(),
        fault: None,
    };
    Ok(Read {
        remarks: vec![remark],
        ..Read::new(history, source)
    })
}

/// Sorts the operations, and returns the notes on their order and pairing.
fn order(operations: &mut Operations, format: Format) -> Result<Vec<Note>, Fault> {
    let mut notes = vec![operations.sort(format == Format::JepsenLog)?];
    let operations = operations.asked_again;
    notes.extend((operations > 0).then_some(Note::AskedAgain { operations }));
    Ok(notes)
}

/// Why a file has no operations.
fn nothing(operations: &mut Operations) -> Fault {
    let none = || malformed(1, "expected operations of clients, found none");
    operations.fault.take().unwrap_or_else(none)
}

/// Refuses records of which none has an end: its name was not understood.
fn demand_ends(paired: &Paired) -> Result<(), Fault> {
    if paired
        .operations
        .list
        .iter()
        .any(|each| each.completed != each.invoked)
    {
        return Ok(());
    }
    Err(Fault {
        line: paired.operations.line(0),
        problem: "expected the times at which operations ended, found none in the whole file"
            .to_owned(),
        remedy: records::REMEDY,
    })
}

/// The format of a file, whose fields may show it only in the roles that the user gives them.
fn detect(beginning: &[u8], layout: &Layout) -> Result<Format, ImportError> {
    let of_json = || {
        let mut first = layout.fields();
        first
            .read_json(json::first_object(&beginning[json::between(beginning)..])?)
            .ok()?;
        let first = layout.rewritten(&first)?;
        records::is_record(&first)
            .then_some(Format::Records)
            .or(records::is_event(&first).then_some(Format::Plain))
    };
    of_json()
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
