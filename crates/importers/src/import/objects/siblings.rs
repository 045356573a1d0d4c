//! Interprets operations as those of a store with siblings.

use std::collections::BTreeSet;

use sibcheck_checkers::{
    display,
    history::{
        Action, Clock, Data, Header, History, NAMELESS, Name, Operation, Read, ReportedClock,
        Sibling, Sources, Status, Tombstones, Value, Version, Write,
    },
    interned::NameTables,
    raw_json::Raw,
};

use super::{
    provenance::{self, Clocks, Context, OperationContexts},
    unmatched,
};
use crate::import::{
    ImportSettings, Remark,
    mapping::{
        batch::MAX_UNKNOWN_FIELDS,
        columns::Column,
        event::Function,
        fields::Fields,
        spelling::{Key, Spellings},
    },
    pairing::{self, BadEvent, Operations, places::BODY_SUFFIX},
};

/// A history of siblings that is built operation by operation.
#[derive(Default)]
struct SiblingHistoryBuilder {
    /// Whether `1.0` is `1`.
    exact: bool,
    names: NameTables,
    clocks: Clocks,
    operations: Vec<Operation>,
    /// What each operation sent and what it was answered.
    carried: Vec<OperationContexts>,
    spellings: Spellings,
    /// The first unknown fields of siblings.
    unused: BTreeSet<Name>,
}

const REMEDY: &str = "docs/reference/foreign-formats.md has the fields of the plain form";

impl SiblingHistoryBuilder {
    fn push(
        &mut self,
        all: &Operations,
        recorded: &pairing::RecordedOperation,
    ) -> Result<(), BadEvent> {
        let [sent, mut response] = [0, 1].map(|event| {
            let versions = recorded
                .versions
                .as_ref()
                .and_then(|both| both[event].as_deref());
            Fields::of(versions.map_or(Raw::NULL, Raw))
        });
        if recorded.marks.is_missing && response.given(Column::Siblings).is_none() {
            response.add("siblings", Raw("[]"));
        }
        let wrong = |problem: String| recorded.bad_request(problem, REMEDY);
        let key = recorded
            .key
            .ok_or_else(|| wrong("expected a \"key\"".to_owned()))?;
        let key = Key::of(all.label(key), all.has_keywords);
        let node = recorded.node.map(|node| all.label(node));
        node.map_or(Ok(()), Key::check).map_err(wrong)?;
        let mut action = self.request(recorded, &sent).map_err(wrong)?;
        let bad_response = |problem| recorded.bad_response(problem, REMEDY);
        let is_ok = recorded.status == Status::Ok;
        let context = is_ok.then(|| self.complete(&mut action, &response));
        let context = context.transpose().map_err(bad_response)?;
        // Typed languages fill in an empty list.
        let has_body = is_ok
            && matches!(action, Action::Write(_))
            && response
                .get(Column::Siblings)
                .is_some_and(|list| list.items().next().is_some());
        let mut operation = all.timed(
            recorded,
            self.names.clients.number(all.client(recorded)),
            action,
        );
        let node = node.map_or(NAMELESS.clone(), |node| {
            Key::of(node, all.has_keywords).name
        });
        operation.node = self.names.nodes.number(node.as_str());
        operation.key = self.names.keys.number(key.name.as_str());
        self.spellings.take(operation.key, key.spelling);
        self.operations.push(operation);
        self.carried.push(OperationContexts {
            line: all.line(recorded.invoked),
            sent: sent
                .given(Column::Context)
                .map(|context| self.clocks.context(context)),
            response: context.flatten(),
            is_body_of_write: false,
        });
        if has_body {
            self.push_body(all, recorded, &response)
                .map_err(bad_response)?;
        }
        Ok(())
    }

    /// Adds the siblings in the response to the last write as a read. The store has read them at some time during the write, so
    /// the read has the times of the write, and therefore a client of its own.
    fn push_body(
        &mut self,
        all: &Operations,
        recorded: &pairing::RecordedOperation,
        response: &Fields,
    ) -> Result<(), String> {
        let mut action = Action::Read(Read::default());
        let context = self.complete(&mut action, response)?;
        let client = format!("{}{BODY_SUFFIX}", all.client(recorded));
        let mut read = all.timed(recorded, self.names.clients.number(&client), action);
        if let Some(write) = self.operations.last() {
            (read.node, read.key) = (write.node, write.key);
        }
        self.operations.push(read);
        self.carried.push(OperationContexts {
            line: all.line(recorded.invoked),
            sent: None,
            response: context,
            is_body_of_write: true,
        });
        Ok(())
    }

    fn data(&self, value: Raw<'_>) -> Data {
        value.to_json_with(self.exact).into()
    }

    fn request(
        &self,
        recorded: &pairing::RecordedOperation,
        sent: &Fields,
    ) -> Result<Action, String> {
        let data = match recorded.function {
            Function::Read => {
                let last = recorded.marks.is_final;
                return Ok(Action::Read(Read {
                    last,
                    ..Read::default()
                }));
            }
            Function::Delete => Data::NULL,
            _ => self.data(
                recorded
                    .request()
                    .ok_or("expected the \"value\" that is written")?,
            ),
        };
        let tag = sent.typed(Column::Tag)?;
        Ok(Action::Write(Box::new(Write {
            value: Value { tag, data },
            tombstone: recorded.function == Function::Delete,
            sources: Sources::NONE,
            context: None,
            version: None,
        })))
    }

    /// Adds the answer to an action. Returns the context of the answer, or the one that results from its clocks.
    fn complete(
        &mut self,
        action: &mut Action,
        response: &Fields,
    ) -> Result<Option<Context>, String> {
        let context = response
            .given(Column::Context)
            .map(|context| self.clocks.context(context));
        let read = match action {
            Action::Write(write) => {
                write.value.tag = write.value.tag.or(response.typed(Column::Tag)?);
                write.version = self.version(response)?;
                return Ok(
                    context.or_else(|| Some(Context::Clock(self.covers(write.version.as_ref()?)?)))
                );
            }
            Action::Read(read) => read,
        };
        let list = response
            .get(Column::Siblings)
            .filter(|list| list.is_array());
        let mut siblings = Vec::new();
        for sibling in list
            .ok_or("expected the \"siblings\" that were returned")?
            .items()
        {
            let bare = sibling;
            let mut sibling = Fields::of(sibling);
            if bare.is_null() {
                sibling.add("tombstone", Raw("true"));
            } else if !bare.is_object() {
                sibling.add("value", bare);
            }
            self.unused.extend(
                sibling
                    .unknown()
                    .iter()
                    .take(MAX_UNKNOWN_FIELDS - self.unused.len())
                    .cloned(),
            );
            let data = sibling.get(Column::Value).map(|value| self.data(value));
            let tombstone = sibling.typed(Column::Tombstone)?.unwrap_or(false);
            let data = data.or(tombstone.then_some(Data::NULL));
            let data =
                data.ok_or("expected a sibling to have a \"value\" or \"tombstone\":true")?;
            let tag = sibling.typed(Column::Tag)?;
            siblings.push(Sibling {
                value: Value { tag, data },
                tombstone,
                version: self.version(&sibling)?,
            });
        }
        read.siblings = siblings.into();
        read.context = context.as_ref().and_then(Context::clock).cloned();
        Ok(context.or_else(|| {
            let all = read
                .siblings
                .iter()
                .try_fold(ReportedClock::default(), |all, sibling| {
                    Some(provenance::join(
                        &all,
                        &self.covers(sibling.version.as_ref()?)?,
                    ))
                });
            Some(Context::Clock(self.clocks.share(all?)))
        }))
    }

    /// The version that the fields of an answer or of a sibling report.
    fn version(&mut self, fields: &Fields) -> Result<Option<Version>, String> {
        let mut clock = |column| match fields
            .given(column)
            .and_then(|clock| self.clocks.parse(clock))
        {
            // This says what is wrong with it.
            None => fields.typed(column),
            clock => Ok(clock),
        };
        let (clock, past) = (clock(Column::Clock)?, clock(Column::Past)?);
        sibcheck_checkers::format::version(clock, fields.typed(Column::Dot)?, past)
            .map_err(|(problem, _)| problem.to_owned())
    }

    /// The context that a version covers. `None` for a dot whose past is unknown, or that does not directly follow its
    /// past.
    fn covers(&mut self, version: &Version) -> Option<ReportedClock> {
        match version {
            Version::Clock(clock) => Some(clock.clone()),
            Version::Dotted {
                actor,
                counter,
                past,
            } => {
                let past = past
                    .as_ref()
                    .filter(|past| past.get(actor.as_str()) == counter - 1)?;
                let dot = ReportedClock::from_entries([(actor.clone(), *counter)]);
                Some(self.clocks.share(provenance::join(past, &dot)))
            }
        }
    }
}

/// The history of siblings, and notes on what was assumed.
///
/// If the file does not say whether reads show tombstones, they are taken as hidden, and tombstones that do occur in
/// answers are dropped. Some stores show them only beside other siblings; assuming that they are always shown could only
/// cause false alarms.
pub(crate) fn interpret(
    recorded: &mut Operations,
    settings: &ImportSettings<'_>,
    remarks: &mut Vec<Remark>,
) -> History {
    let new = || SiblingHistoryBuilder {
        exact: settings.exact,
        ..SiblingHistoryBuilder::default()
    };
    let SiblingHistoryBuilder {
        names,
        mut operations,
        carried,
        spellings,
        unused,
        ..
    } = recorded.interpret(new, SiblingHistoryBuilder::push);
    let names_nodes = std::mem::take(&mut recorded.list)
        .iter()
        .any(|each| each.node.is_some());
    remarks.extend(spellings.note(&names.keys.names));
    let revisions = settings.options.revisions;
    let matched = provenance::resolve(&mut operations, &carried, revisions == Some(true));
    if matched.may_be_revisions && revisions.is_none() {
        let text = "a context covers all siblings of a read that returned it, even if a write had returned it too";
        remarks.push(Remark::new(
            Remark::SHARED_CONTEXTS,
            "assumed",
            text.to_owned(),
        ));
    }
    remarks.extend(Remark::unused_fields(
        unused.iter().map(|name| format!("siblings.{name}")),
    ));
    if matched.carried + matched.joined > 0 {
        let carried = matched.carried;
        let joined = matched.joined;
        let text = format!(
            "provenance is not recorded: {carried} contexts were matched to an earlier response that carried them, and {joined} to several whose join they are; a client that used another response with the same context cannot be told apart"
        );
        remarks.push(Remark::limit("matched", text));
    }
    for (key, write) in &matched.unmatched {
        let key = display::key(names.keys.name(*key).as_str());
        let line = carried[write.at()].line;
        remarks.push(Remark::left_out(format!(
            "key {key} was not checked from line {line} on, whose context matches neither an earlier response nor a join of several; record the response that had it"
        )));
    }
    if carried.iter().any(|contexts| contexts.is_body_of_write) {
        let text = format!(
            "the siblings that a write returned are a read by CLIENT{BODY_SUFFIX}, at the same time"
        );
        remarks.push(Remark::note("bodies_of_writes", text));
    }
    remarks.extend((!names_nodes).then(Remark::no_nodes));
    remarks.extend(gaps(&operations));
    unmatched::truncate(&mut operations, &matched.unmatched);
    let is_delete =
        |each: &Operation| matches!(&each.action, Action::Write(write) if write.tombstone);
    let mut assumed = Tombstones::Visible;
    if settings.tombstones.is_none() && operations.iter().any(is_delete) {
        let text = "nothing says whether reads show tombstones, so the checks that need tombstones were skipped; if reads always show them, use --tombstones shown";
        remarks.push(Remark::limit("tombstones", text));
        if leave_tombstones_out(&mut operations) {
            remarks.push(Remark::new(
                Remark::DROPPED_TOMBSTONES,
                "ignored",
                "the tombstones that reads returned".to_owned(),
            ));
        }
        assumed = Tombstones::Hidden;
    }
    History {
        header: Header {
            origin: settings.origin.to_owned(),
            clock: Clock::Positions,
            tombstones: settings.tombstones.unwrap_or(assumed),
            ..Header::default()
        },
        clients: names.clients.names,
        nodes: names.nodes.names,
        keys: names.keys.names,
        operations,
        faults: Vec::new(),
        tables: (),
    }
}

/// The notes that clocks or final reads are missing.
fn gaps(operations: &[Operation]) -> Vec<Remark> {
    let has_version = |each: &Operation| match &each.action {
        Action::Write(write) => write.version.is_some(),
        Action::Read(read) => read
            .siblings
            .iter()
            .any(|sibling| sibling.version.is_some()),
    };
    let is_final = |each: &Operation| matches!(&each.action, Action::Read(read) if read.last);
    let mut notes = Vec::new();
    if !operations.iter().any(has_version) {
        let text = "no response carries a clock or a dot, so nothing about clocks was checked";
        notes.push(Remark::limit("no_clocks", text));
    }
    if !operations.iter().any(is_final) {
        let text = "no read is marked as final, so the final state was not checked";
        notes.push(Remark::limit("no_final_reads", text));
    }
    notes
}

/// Returns whether there were any.
fn leave_tombstones_out(operations: &mut [Operation]) -> bool {
    let mut has_any = false;
    for operation in operations {
        if let Action::Read(read) = &mut operation.action
            && read.siblings.iter().any(|sibling| sibling.tombstone)
        {
            let values = read.siblings.iter().filter(|sibling| !sibling.tombstone);
            read.siblings = values.cloned().collect::<Vec<_>>().into();
            has_any = true;
        }
    }
    has_any
}
