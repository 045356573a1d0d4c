//! Takes paired operations through the last steps of an import, up to their history.

use std::io::BufRead;

use serde_json::Value as Json;
use sibcheck_checkers::{
    collections::Model, format::AnyHistory, history::Tombstones, numbers::make_numbers_exact,
    registers::history::RegisterHistory, sequential,
};

use super::{
    Format, ImportError, LineError, Options, Remark,
    mapping::{
        columns::Column,
        event::malformed,
        hints::Hints,
        outcome_rules::is_result_field,
        records,
        roles::{FieldRole, Role},
        verbatim, word_remarks,
    },
    objects::{
        absent::make_absent,
        collections, conditions, keys,
        object::{ObjectKind, lacks_values},
        registers,
        replaced::{self, Swaps},
        siblings, transactions,
    },
    pairing::{
        Operations,
        paired::PairedFile,
        places::{OperationPlace, Places},
    },
    syntax::{
        plain::{HeaderLine, Numbers},
        sessions,
    },
};

/// How a file in another tool's format was read.
#[derive(Clone, Debug)]
pub struct ImportSource {
    /// The format.
    pub format: Format,
    /// What was assumed, and what could therefore not be checked.
    pub remarks: Vec<Remark>,
    /// Where reading stopped before the end, and why.
    pub error: Option<LineError>,
}

impl ImportSource {
    /// Puts the notes before the other remarks.
    fn new(format: Format, mut remarks: Vec<Remark>, error: Option<LineError>) -> Self {
        remarks.sort_by_key(|remark| !remark.is_note);
        Self {
            format,
            remarks,
            error,
        }
    }

    /// The first remark of a kind.
    pub fn remark(&self, kind: &str) -> Option<&Remark> {
        self.remarks.iter().find(|remark| remark.kind == kind)
    }

    /// The same without the remarks on fields and words.
    pub(crate) fn with_notes_only(mut self) -> Self {
        self.remarks.retain(|remark| remark.is_note);
        self
    }
}

/// A history, and all that its import has noticed.
pub(crate) struct ParsedFile<H> {
    pub(crate) history: H,
    pub(crate) source: ImportSource,
    pub(crate) hints: Hints,
    pub(crate) places: Places,
}

impl<H> ParsedFile<H> {
    pub(crate) fn new(history: H, source: ImportSource) -> Self {
        Self {
            history,
            source,
            hints: Hints::default(),
            places: Places::default(),
        }
    }
}

/// What the user, the header and the format say about how values are to be read.
pub(crate) struct ImportSettings<'s> {
    pub(super) origin: &'s str,
    pub(super) options: &'s Options,
    pub(super) is_edn: bool,
    /// Whether `1.0` is `1`.
    pub(super) exact: bool,
    /// Whether values are pairs of a key and a value, unless that has to be inferred.
    pub(super) are_pairs: Option<bool>,
    pub(super) initial: Option<Json>,
    pub(super) tombstones: Option<Tombstones>,
}

impl<'s> ImportSettings<'s> {
    fn of(
        origin: &'s str,
        options: &'s Options,
        header: Option<&'s HeaderLine>,
        format: Format,
        paired: &PairedFile,
    ) -> Self {
        let is_edn = matches!(format, Format::JepsenEdn | Format::JepsenLog);
        let exact = !is_edn && header.is_none_or(|header| header.numbers != Some(Numbers::Typed));
        let mut initial = header.map(|header| header.initial.clone());
        if exact {
            initial.iter_mut().for_each(make_numbers_exact);
        }
        let Operations {
            are_records, list, ..
        } = &paired.operations;
        let has_key_field = *are_records || list.iter().any(|each| each.key.is_some());
        let are_pairs = options.keyed.or(paired.extras.tuples.then_some(true));
        Self {
            origin: header
                .and_then(|header| header.origin.as_deref())
                .unwrap_or(origin),
            options,
            is_edn,
            exact,
            are_pairs: if has_key_field {
                Some(false)
            } else {
                are_pairs
            },
            initial: options.initial.clone().or(initial),
            tombstones: options
                .tombstones
                .or(header.and_then(|header| header.tombstones)),
        }
    }
}

impl PairedFile {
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
        settings: &ImportSettings<'_>,
        remarks: &mut Vec<Remark>,
    ) -> Result<RegisterHistory, ImportError> {
        let maps_replaced = self.mapped.outputs > 0 && self.extras.columns.has(Column::Replaced);
        let Self {
            operations,
            extras,
            layout,
            ..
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
        remarks.extend(conditions::apply(
            operations,
            settings.options.expects_absent,
            are_pairs,
        ));
        conditions::accept_unswapped(operations);
        if maps_replaced
            || declared
                .iter()
                .any(|field| field.role == Role::ReplacedValue)
        {
            let swaps = Swaps {
                return_values: maps_replaced || layout.swaps_return_values(),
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
        let mut history = registers::interpret(operations, are_pairs, settings, remarks)?;
        if let Some(absent) = layout.absent() {
            make_absent(&mut history, absent);
        }
        Ok(history)
    }

    /// Interprets the operations as transactions, or as those of a bank.
    fn transactions(
        &mut self,
        is_bank: bool,
        settings: &ImportSettings<'_>,
        remarks: &mut Vec<Remark>,
    ) -> sibcheck_checkers::transactions::TransactionHistory {
        if is_bank {
            transactions::unquote_balances(&mut self.operations);
        } else {
            remarks.extend(self.extras.first_set.map(Remark::sorted_sets));
        }
        transactions::interpret(&mut self.operations, is_bank, settings)
    }

    /// A remark on the fields of events that an object does not use.
    fn unused_fields(&self, object: ObjectKind) -> Option<Remark> {
        let is_used = |column: &Column| match column {
            Column::Start | Column::End => self.operations.are_records,
            Column::Time => !self.operations.are_records,
            other => object.uses(*other),
        };
        let unused = self.extras.columns.iter().filter(|column| !is_used(column));
        let mut names: Vec<String> = unused.map(|column| column.name().to_owned()).collect();
        names.extend(self.extras.unknown.iter().map(ToString::to_string));
        let has_sums = self.operations.has_sums
            && matches!(
                object,
                ObjectKind::Collections(Model::GCounter | Model::PnCounter)
            );
        names.extend(has_sums.then(|| Remark::SUMS.to_owned()));
        let has_other_values = self.operations.has_other_values
            && matches!(
                object,
                ObjectKind::Registers | ObjectKind::Collections(Model::GSet)
            )
            && !self.extras.columns.has(Column::Output);
        names.extend(has_other_values.then(|| Remark::WRITE_VALUES.to_owned()));
        Remark::unused_fields(names)
    }
}

/// Imports a text by the documented names.
pub(super) fn read(
    mut reader: impl BufRead,
    origin: &str,
    options: &Options,
) -> Result<ParsedFile<AnyHistory>, ImportError> {
    let beginning = reader
        .fill_buf()
        .map_err(|source| ImportError::Io { line: 1, source })?;
    if let Some(syntax) = sessions::Syntax::detect(beginning) {
        return read_sessions(reader, syntax, origin, options);
    }
    let mut paired = PairedFile::new(false, &[]);
    paired.add_text(reader)?;
    interpret(paired, origin, options)
}

/// Decides the object of some operations, and interprets their values.
pub(crate) fn interpret(
    mut paired: PairedFile,
    origin: &str,
    options: &Options,
) -> Result<ParsedFile<AnyHistory>, ImportError> {
    paired.layout.check_declared()?;
    let mut format = paired.detected;
    let header = paired.header.take();
    let named = ObjectKind::named(
        options.object,
        header.as_ref().and_then(|header| header.object),
    );
    if paired.operations.list.is_empty() {
        return Err(nothing(&mut paired.operations).into());
    }
    if paired.operations.are_records {
        demand_ends(&paired)?;
    } else if format == Format::Records {
        format = Format::Plain;
    }
    let settings = ImportSettings::of(origin, options, header.as_ref(), format, &paired);
    let operations = &mut paired.operations;
    let object = named.unwrap_or_else(|| {
        paired
            .functions
            .object(operations, paired.extras.columns, &settings)
    });
    let object = match object {
        // Neither fits, and the error should name the odd function, such as a cache's `add`.
        ObjectKind::Collections(_)
            if named.is_none() && paired.functions.are_nearer_to_register(object) =>
        {
            ObjectKind::Registers
        }
        object => object,
    };
    paired
        .functions
        .demand(object)
        .map_err(|error| paired.extras.in_own_words(error))?;
    let mut remarks = order(operations, format)?;
    let places = OperationPlace::of_all(operations);
    if let Some(remark) = records::no_read_values(operations)
        && object != ObjectKind::Siblings
    {
        remarks.push(remark);
    }
    remarks.extend(word_remarks::remarks(operations, &paired.layout));
    let (history, is_empty) = match object {
        ObjectKind::Registers => {
            let history = paired.registers(&settings, &mut remarks)?;
            let is_empty = history.operations.is_empty();
            (AnyHistory::Registers(history), is_empty)
        }
        ObjectKind::Siblings => {
            let history = siblings::interpret(operations, &settings, &mut remarks);
            let is_empty = history.keys.is_empty();
            (AnyHistory::Siblings(history), is_empty)
        }
        ObjectKind::Collections(model) => {
            let history = collections::interpret(operations, model, &settings, &mut remarks)?;
            (AnyHistory::Collections(history), operations.list.is_empty())
        }
        ObjectKind::Transactions | ObjectKind::Bank => {
            let history = paired.transactions(object == ObjectKind::Bank, &settings, &mut remarks);
            (
                AnyHistory::Transactions(history),
                paired.operations.list.is_empty(),
            )
        }
    };
    if is_empty {
        return Err(nothing(&mut paired.operations).into());
    }
    if settings.exact && matches!(object, ObjectKind::Registers | ObjectKind::Siblings) {
        remarks.push(Remark::note(
            "equal_numbers",
            "numbers that are equal are one value: 1.0 is 1",
        ));
    }
    remarks.extend(Remark::skipped(&paired.extras));
    remarks.extend(paired.unused_fields(object));
    remarks.extend(paired.mapped.remark());
    remarks.extend(paired.layout.number_cells.remark());
    remarks.extend(lacks_values(&history, &paired.operations).then(Remark::no_values));
    let source = ImportSource::new(
        paired.format(format),
        remarks,
        paired.operations.error.take(),
    );
    Ok(ParsedFile {
        history,
        source,
        hints: paired.extras.hints,
        places: Places::new(places, paired.operations, paired.extras.nemesis),
    })
}

/// The history of some operations that only a model interprets.
pub(crate) fn keep_verbatim(
    mut paired: PairedFile,
    options: &Options,
) -> Result<ParsedFile<sequential::SequentialHistory>, ImportError> {
    paired.layout.check_declared()?;
    if paired.operations.list.is_empty() {
        return Err(nothing(&mut paired.operations).into());
    } else if paired.operations.are_records {
        demand_ends(&paired)?;
    }
    let format = paired.format(paired.detected);
    let mut remarks = Vec::from_iter(paired.mapped.remark());
    let PairedFile {
        mut operations,
        extras,
        layout,
        ..
    } = paired;
    remarks.extend(order(&mut operations, format)?);
    let places = OperationPlace::of_all(&operations);
    remarks.extend(word_remarks::remarks(&operations, &layout));
    remarks.extend(layout.number_cells.remark());
    let are_pairs = options.keyed.unwrap_or(extras.tuples);
    let history = verbatim::interpret(&mut operations, are_pairs);
    remarks.extend(are_pairs.then(Remark::keyed));
    remarks.extend(Remark::skipped(&extras));
    let source = ImportSource::new(format, remarks, operations.error.take());
    Ok(ParsedFile {
        history,
        source,
        hints: extras.hints,
        places: Places::new(places, operations, extras.nemesis),
    })
}

/// Imports transactions that are listed by session.
pub(crate) fn read_sessions(
    reader: impl BufRead,
    syntax: sessions::Syntax,
    origin: &str,
    options: &Options,
) -> Result<ParsedFile<AnyHistory>, ImportError> {
    if options.initial.is_some() || options.null_is_unknown {
        return Err(ImportError::Line(LineError {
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
    Ok(ParsedFile::new(
        history,
        ImportSource::new(Format::Records, vec![remark], None),
    ))
}

/// Sorts the operations, and returns the notes on their order and pairing.
fn order(operations: &mut Operations, format: Format) -> Result<Vec<Remark>, LineError> {
    let mut notes = vec![if operations.sort(format == Format::JepsenLog)? {
        Remark::note(
            Remark::SORTED,
            "events were not listed in the order of their times, so they were sorted by them",
        )
    } else {
        Remark::note(
            "order_only",
            "only the order of events was used, and times in reports are their numbers",
        )
    }];
    let open = operations.abandoned;
    if open > 0 {
        let text = format!(
            "{open} operations got no response before their client's next request, so their outcome is unknown"
        );
        notes.push(Remark::limit("asked_again", text));
    }
    Ok(notes)
}

/// Why a file has no operations.
fn nothing(operations: &mut Operations) -> LineError {
    let none = || malformed(1, "expected operations of clients, found none");
    operations.error.take().unwrap_or_else(none)
}

/// Refuses records of which none has an end: its name was not understood.
fn demand_ends(paired: &PairedFile) -> Result<(), LineError> {
    if paired
        .operations
        .list
        .iter()
        .any(|each| each.completed != each.invoked)
    {
        return Ok(());
    }
    Err(LineError {
        line: paired.operations.line(0),
        problem: "expected the times at which operations ended, found none in the whole file"
            .to_owned(),
        remedy: records::REMEDY,
    })
}
