//! Runs the values of a file through the user's filter, and reads its output as events or records.
//!
//! Only one input is in memory at a time, unless the filter collects `inputs`. Without `--model`, the filter may run a
//! second time to detect a model. Nothing is checked if its output has an unknown field, function, type or status. That
//! gives exit code 2, as does a filter that fails or halts, or a syntax error in the file.

use std::{cell::RefCell, collections::BTreeMap, iter, ops::ControlFlow, sync::Arc};

use serde::de::IgnoredAny;
use sibcheck_checkers::raw_json::{Raw, push_string};

use super::{
    batch::Batch,
    columns::Column,
    event::{EventKind, Text, is_nemesis},
    fields::Fields,
    records, strict,
};
use crate::import::{
    Filter, Format, ImportError,
    pairing::paired::PairedFile,
    syntax::{
        json, plain,
        values::{LocatedValue, ValueReader},
    },
};
use sibcheck_base::outside::{self, Outside};

/// The number of events that are paired at once.
const BATCH: usize = 1_000;
/// The most bytes of an input or an output in a message, and how many of them are from its end.
const MAX_EXCERPT_BYTES: usize = 360;
const EXCERPT_END_BYTES: usize = 60;

/// Why a file could not be mapped.
pub(crate) enum MapError {
    /// The filter failed, or has returned something that is no event or record.
    Filter(String),
    Import(ImportError),
}

/// A text on one line, without the middle of a long one.
pub(crate) fn excerpt(text: &str) -> Outside<String> {
    let mut text: String = text.lines().map(str::trim).collect();
    if text.len() > MAX_EXCERPT_BYTES {
        let [start, end] = [
            MAX_EXCERPT_BYTES - EXCERPT_END_BYTES,
            text.len() - EXCERPT_END_BYTES,
        ]
        .map(|at| text.floor_char_boundary(at));
        text.replace_range(start..end, "…");
    }
    Outside(text)
}

fn failure(problem: &str, input: &LocatedValue) -> String {
    format!(
        "line {}: {problem}\n  input:  {}",
        input.line,
        excerpt(&input.json)
    )
}

/// Takes the outputs of a filter.
struct Sink<'p> {
    paired: &'p mut PairedFile,
    /// Whether unknown fields and functions are passed on, to the user's own model.
    keeps_all: bool,
    batch: Batch,
    fields: Fields,
    /// For each field so far, whether it ever had a value.
    has_value: BTreeMap<Text, bool>,
}

impl Sink<'_> {
    /// The output without the fields for which null means nothing, since a filter gives null for whatever an input lacks.
    fn checked(&mut self, output: Raw<'_>) -> Result<String, String> {
        use Column::{End, Expected, New, Output, Replaced, Start, Status, Type, Value};
        let layout = &self.paired.layout;
        let column = |name: &str| layout.column(name).map(|(column, _)| column);
        let field = |wanted| {
            output
                .fields()
                .find(|(name, _)| column(name) == Some(wanted))
                .map(|(_, value)| value)
        };
        if self.has_value.is_empty() {
            self.batch.of_records = field(Type).is_none_or(|kind| {
                field(Start).is_some() && (kind.is_null() || EventKind::of(kind).is_none())
            }) || records::is_typed_record(&Fields::of(output));
        }
        let has_responded = || {
            if self.batch.of_records {
                field(End).is_some_and(|end| !end.is_null())
            } else {
                field(Type).and_then(EventKind::of_event) == Some(EventKind::Ok)
            }
        };
        let mut text = String::with_capacity(output.0.len());
        text.push('{');
        for (name, mut value) in output.fields() {
            *self.has_value.entry(name.as_ref().into()).or_default() |= !value.is_null();
            if !self.keeps_all {
                strict::check_names(&name, value, layout)?;
            }
            match column(&name) {
                Some(Status) if value.is_null() && has_responded() => {
                    return Err(format!(
                        "`{}` is null; give each response an outcome, such as \"ok\" or \"unknown\"",
                        Outside(&name)
                    ));
                }
                Some(Type) if self.batch.of_records => {}
                Some(Type | Status) => value = strict::check_outcome(&name, value, layout)?,
                Some(Value | Output | Expected | New | Replaced) => {}
                _ if value.is_null() && !self.keeps_all => continue,
                _ => {}
            }
            text.extend((text.len() > 1).then_some(','));
            push_string(&mut text, &name);
            text.extend([":", value.0]);
        }
        Ok(text + "}")
    }

    /// Adds one output to the batch, or says what is wrong with it.
    fn add(&mut self, output: Raw<'_>) -> Result<(), String> {
        serde_json::from_str::<IgnoredAny>(output.0).map_err(|error| {
            format!(
                "the output is not JSON: {}",
                outside::json_error_message(&error)
            )
        })?;
        if !output.is_object() {
            return Err("expected an object for each event or record; `.[]` takes them out of a list, and `empty` skips an input".to_owned());
        } else if self.has_value.is_empty()
            && let Some(header) = plain::header(output.0)
        {
            self.paired.header = Some(header?);
            return Ok(());
        } else if is_of_nemesis(output) {
            self.batch.skip(self.batch.line, &Fields::of(output));
            return Ok(());
        }
        let text = self.checked(output)?;
        let before = self.batch.events.len();
        json::scan_line(&mut self.batch, text.as_bytes(), &mut self.fields);
        match self.batch.events.get(before) {
            Some(Err(ImportError::Line(error))) => {
                Err(format!("{}; {}", error.problem, error.remedy))
            }
            Some(Ok(event)) if event.kind == EventKind::Invoke && event.function.is_none() => {
                Err("expected a function `f`, found none".to_owned())
            }
            _ => Ok(()),
        }
    }

    fn take(&mut self, input: &LocatedValue, output: &str) -> Result<(), MapError> {
        self.batch.line = input.line;
        self.paired.mapped.outputs += 1;
        self.add(Raw(output)).map_err(|problem| {
            MapError::Filter(format!(
                "{}\n  output: {}",
                failure(&problem, input),
                excerpt(output)
            ))
        })?;
        if self.batch.events.len() >= BATCH {
            self.flush()
        } else {
            Ok(())
        }
    }

    fn flush(&mut self) -> Result<(), MapError> {
        let next = Batch {
            of_records: self.batch.of_records,
            layout: Arc::clone(&self.paired.layout),
            ..Batch::default()
        };
        let full = std::mem::replace(&mut self.batch, next);
        self.paired.take(full).map_err(MapError::Import)
    }
}

fn is_of_nemesis(output: Raw<'_>) -> bool {
    output.0.contains("nemesis") && is_nemesis(&Fields::of(output), false)
}

impl PairedFile {
    /// Adds the events and records that a filter makes of some values.
    pub(crate) fn add_mapped(
        &mut self,
        mut values: ValueReader<'_>,
        filter: &dyn Filter,
        keeps_all: bool,
    ) -> Result<(), MapError> {
        let mut sink = Sink {
            keeps_all,
            batch: Batch {
                layout: Arc::clone(&self.layout),
                ..Batch::default()
            },
            fields: self.layout.fields(),
            has_value: BTreeMap::new(),
            paired: self,
        };
        let latest = RefCell::new(LocatedValue::default());
        let mut read_error = None;
        let mut count = 0;
        let inputs = iter::from_fn(|| {
            let value = values
                .next()
                .map_err(|error| read_error = Some(error))
                .ok()??;
            latest.replace(value.clone());
            count += 1;
            Some(value.json)
        });
        let mut taken = Ok(());
        let ended = filter.run(&mut inputs.fuse(), &mut |output| {
            taken = sink.take(&latest.borrow(), output);
            if taken.is_ok() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        });
        read_error.map_or(taken, |error| Err(MapError::Import(error)))?;
        ended.map_err(|problem| {
            let problem = format!("the filter failed: {}", excerpt(&problem));
            MapError::Filter(failure(&problem, &latest.borrow()))
        })?;
        sink.flush()?;
        let has_value = sink.has_value;
        self.mapped.inputs += count;
        self.detected = if self.operations.are_records {
            Format::Records
        } else {
            Format::Plain
        };
        for (name, has_value) in has_value {
            *self.mapped.fields.entry(name).or_default() |= has_value;
        }
        Ok(())
    }
}
