//! Tables as spreadsheets save them: a row for each operation or event, below a row with the names of the columns.
//!
//! The separator is found out, and whatever comes before the names of the columns is skipped. Empty rows are, too.
//!
//! The cells `1.1` and `1.10` are two keys, clients or contexts. Whether they are one value is a question. In an `ok` row whose `f` is a read, an
//! empty `value` is null.

use std::io;
use std::sync::Arc;

#[cfg(feature = "foreign-formats")]
use csv::{ReaderBuilder, Trim};
#[cfg(feature = "foreign-formats")]
use serde_json::{Number, Value as Json};
use sibcheck_checkers::raw_json::Raw;

use super::{encoding::foreign_line, time_cells::Notation};
use crate::import::{
    ImportError,
    mapping::{
        batch::Batch,
        columns::{Column, Columns},
        event::{EventKind, Function, not_utf8},
        fields::Fields,
        layout::Layout,
        records,
    },
};
use sibcheck_base::sorting::Order;

const SEPARATORS: [u8; 4] = *b",;\t|";

/// How many rows may come before the names of the columns, such as a title.
const MAX_ROWS_BEFORE_HEADER: usize = 10;

/// The fewest known columns by which a row with their names is recognised.
const FEWEST: usize = 3;

/// Where a table begins, and how it is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Table {
    pub(crate) separator: u8,
    /// The byte at which the row with the names of the columns begins, and its line, from 1.
    pub(crate) start: usize,
    pub(crate) line: u64,
}

impl Table {
    /// Looks for the names of columns in the first rows.
    pub(crate) fn find(beginning: &[u8], layout: &Layout) -> Option<Self> {
        let mut start = 0;
        for (line, row) in (1..)
            .zip(beginning.split(|byte| *byte == b'\n'))
            .take(MAX_ROWS_BEFORE_HEADER)
        {
            let columns = |separator: &u8| {
                let cells = cells(row, *separator);
                let mut known: Vec<_> = cells
                    .iter()
                    .filter_map(|cell| Some(layout.column(cell)?.0))
                    .filter(|column| !Columns::ASIDES.has(*column))
                    .collect();
                known.order();
                known.dedup();
                known.len()
            };
            let separator = SEPARATORS.into_iter().max_by_key(columns)?;
            if columns(&separator) >= FEWEST {
                return Some(Self {
                    separator,
                    start,
                    line,
                });
            }
            start += row.len() + 1;
        }
        None
    }

    /// The same for columns with any names. These begin with a letter, and no cell in the next rows repeats its column's.
    pub(crate) fn find_any(beginning: &[u8]) -> Option<Self> {
        const ROWS: usize = 100;
        let rows: Vec<_> = beginning
            .split_inclusive(|byte| *byte == b'\n')
            .take(ROWS)
            .collect();
        let with = |separator| {
            let all: Vec<_> = rows
                .iter()
                .map(|row| cells(row.trim_ascii_end(), separator))
                .collect();
            let is_full =
                |row: &Vec<String>| row.iter().filter(|cell| !cell.is_empty()).count() >= FEWEST;
            let at = all.iter().take(MAX_ROWS_BEFORE_HEADER).position(is_full)?;
            let next = all[at + 1..]
                .iter()
                .find(|row| row.iter().any(|cell| !cell.is_empty()));
            next.filter(|row| row.len() >= FEWEST)?;
            let is_name = |(column, name): (usize, &String)| {
                let is_repeated = all[at + 1..]
                    .iter()
                    .any(|row| row.get(column) == Some(name));
                name.is_empty()
                    || name.starts_with(|c: char| c.is_alphabetic() || c == '_')
                        && !name.contains(['=', ':'])
                        && !is_repeated
            };
            all[at].iter().enumerate().all(is_name).then(|| Self {
                separator,
                start: rows[..at].concat().len(),
                line: at as u64 + 1,
            })
        };
        Self::find(beginning, &Layout::default()).or_else(|| {
            SEPARATORS
                .into_iter()
                .filter_map(with)
                .min_by_key(|table| table.line)
        })
    }

    /// Gives the events of all rows to `take`, batch by batch. A cell that looks like a number, a truth value or a list
    /// is one, and an empty cell is left out. The first row tells whether rows are events or whole operations.
    ///
    /// # Errors
    ///
    /// When the text is not UTF-8, or `take` fails.
    #[cfg(feature = "foreign-formats")]
    pub(crate) fn scan(
        self,
        text: &[u8],
        layout: &Arc<Layout>,
        mut take: impl FnMut(Batch) -> Result<(), ImportError>,
    ) -> Result<(), ImportError> {
        const BATCH: usize = 10_000;
        if let Some(line) = foreign_line(text) {
            return Err(not_utf8(line).into());
        }
        let io = |error| ImportError::Io {
            line: self.line,
            source: io::Error::from(error),
        };
        let mut reader = ReaderBuilder::new()
            .delimiter(self.separator)
            .flexible(true)
            .trim(Trim::All)
            .from_reader(io::Cursor::new(&text[self.start..]));
        let names = reader.headers().map_err(io)?.clone();
        let columns: Vec<_> = names
            .iter()
            .map(|name| (name, layout.column(name)))
            .collect();
        let place = |wanted| {
            columns
                .iter()
                .position(|(_, column)| column.is_some_and(|(column, _)| column == wanted))
        };
        let times: Vec<_> = [
            place(Column::Start).or(place(Column::Time)),
            place(Column::End),
        ]
        .into_iter()
        .flatten()
        .collect();
        let first_row = reader.position().clone();
        let rows = reader.records().flatten().map(|record| {
            times
                .iter()
                .filter_map(|at| record.get(*at))
                .filter(|cell| !cell.is_empty())
                .map(str::to_owned)
                .collect()
        });
        let notation =
            Notation::of(rows, |cell| self.value(cell).to_string()).ok_or_else(|| {
                crate::import::LineError {
                    line: self.line,
                    problem:
                        "the order of the times depends on their notation, as in 1.250, 2/3/2024 or 00:01"
                            .to_owned(),
                    remedy: "export them without thousands separators, or as 2024-03-02 12:00:00",
                }
            })?;
        reader.seek(first_row).map_err(io)?;
        let nullable =
            [Column::Expected, Column::Replaced].map(|column| Some((column, place(column)?)));
        let has_values = layout.declared().next().is_none()
            && place(Column::Value).or(place(Column::Output)).is_some();
        let mut batch = Batch::default();
        let mut row = layout.fields();
        let mut of_records = None;
        for record in reader.records() {
            let record = record.map_err(io)?;
            if record.iter().all(str::is_empty) {
                continue;
            }
            let line = record
                .position()
                .map_or(self.line, |position| self.line_at(text, position));
            row.clear();
            let cells = columns.iter().zip(&record);
            for (at, ((name, column), cell)) in
                cells.enumerate().filter(|(_, (_, cell))| !cell.is_empty())
            {
                let time = times
                    .contains(&at)
                    .then(|| notation.rewrite(cell))
                    .flatten();
                let cell = time.as_deref().unwrap_or(cell);
                let field = self.field(column.map(|(column, _)| column), cell, layout);
                row.add_as(name, *column, Raw(&field));
            }
            // An empty old value is null, unless the value is the pair of the old and the new one.
            for (column, at) in nullable.into_iter().flatten() {
                if !row.columns().has(column)
                    && row.get(Column::Value).and_then(Raw::tuple::<2>).is_none()
                {
                    let (name, spelled) = columns[at];
                    row.add_as(name, spelled, Raw::NULL);
                }
            }
            if has_values && is_read_without_value(&row) {
                row.add("value", Raw::NULL);
            }
            batch.of_records = *of_records.get_or_insert_with(|| !records::is_event(&row));
            batch.layout = Arc::clone(layout);
            batch.push(line, &mut row);
            if batch.events.len() >= BATCH {
                take(std::mem::take(&mut batch))?;
            }
        }
        take(batch)
    }

    #[cfg(not(feature = "foreign-formats"))]
    pub(crate) fn scan(
        self,
        _: &[u8],
        _: &Arc<Layout>,
        _: impl FnMut(Batch) -> Result<(), ImportError>,
    ) -> Result<(), ImportError> {
        Err(crate::import::LineError {
            line: self.line,
            problem: "this build reads no tables".to_owned(),
            remedy: "turn on its feature `foreign-formats`",
        }
        .into())
    }

    /// The line of a row. Its position is before any empty lines, and before the second byte of a CRLF.
    #[cfg(feature = "foreign-formats")]
    fn line_at(self, text: &[u8], position: &csv::Position) -> u64 {
        let rest = text[self.start..]
            .iter()
            .skip(usize::try_from(position.byte()).unwrap_or(usize::MAX));
        let breaks = rest
            .take_while(|byte| b"\r\n".contains(byte))
            .filter(|byte| **byte == b'\n');
        self.line - 1 + position.line() + breaks.count() as u64
    }

    /// A cell as the JSON of a field. Only a clock is parsed as an object.
    #[cfg(feature = "foreign-formats")]
    fn field(self, column: Option<Column>, cell: &str, layout: &Layout) -> String {
        let is_clock = matches!(
            column,
            Some(Column::Context | Column::Clock | Column::Past | Column::Dot)
        );
        let clock = is_clock
            .then(|| serde_json::from_str(cell).ok().filter(Json::is_object))
            .flatten();
        let value = clock.unwrap_or_else(|| self.value_in(column, cell));
        if matches!(column, Some(Column::Start | Column::End | Column::Time)) {
            return json_of(cell, &value);
        }
        json_of(cell, &layout.number_cells.value(cell, value))
    }

    /// The value of a cell. In a column of names, `1.10` and `True` are text.
    #[cfg(feature = "foreign-formats")]
    pub(crate) fn value_in(self, column: Option<Column>, cell: &str) -> Json {
        let value = self.value(cell);
        let is_name = matches!(
            column,
            Some(Column::Key | Column::Client | Column::Node | Column::Context)
        );
        if is_name && (value.is_f64() || value.is_boolean()) {
            cell.into()
        } else {
            value
        }
    }

    #[cfg(feature = "foreign-formats")]
    fn value(self, cell: &str) -> Json {
        let plain = |text: &str| {
            let number: Number = text.parse().ok()?;
            // A longer integer would be rounded, and equal to others.
            let is_long = number.is_f64() && !text.contains(['.', 'e', 'E']);
            (!is_long).then_some(Json::Number(number))
        };
        // Where commas do not separate cells, they may separate decimals.
        let decimal = || {
            let (whole, rest) = cell.split_once(',').filter(|_| self.separator != b',')?;
            rest.bytes()
                .all(|byte| byte.is_ascii_digit())
                .then(|| plain(&format!("{whole}.{rest}")))?
        };
        match cell.to_lowercase().as_str() {
            "null" | "nil" | "none" => Json::Null,
            "true" => true.into(),
            "false" => false.into(),
            list if list.starts_with('[') => {
                serde_json::from_str(cell).unwrap_or_else(|_| cell.into())
            }
            _ => plain(cell).or_else(decimal).unwrap_or_else(|| cell.into()),
        }
    }
}

/// The value of a cell as JSON. A fraction keeps its digits, since it may yet become a key.
#[cfg(feature = "foreign-formats")]
pub(super) fn json_of(cell: &str, value: &Json) -> String {
    if value.is_f64() {
        cell.replace(',', ".")
    } else {
        value.to_string()
    }
}

/// Whether a row is the `ok` event of a read, and its cells for values are empty.
fn is_read_without_value(row: &Fields) -> bool {
    row.get(Column::Type).and_then(EventKind::of_event) == Some(EventKind::Ok)
        && row
            .get(Column::Function)
            .is_some_and(|name| Function::is_read(&name.as_name()))
        && row.get(Column::Value).or(row.get(Column::Output)).is_none()
}

/// The cells of a row that may be the header. A reader of CSV would take longer to build than most files to read.
fn cells(row: &[u8], separator: u8) -> Vec<String> {
    let mut quoted = false;
    let cells = row.split(|byte| {
        quoted ^= *byte == b'"';
        *byte == separator && !quoted
    });
    let text = |cell| {
        String::from_utf8_lossy(cell)
            .trim_matches(['"', '\r', ' '])
            .to_owned()
    };
    cells.map(text).collect()
}
