//! Interprets operations as those of a store with siblings.

use std::collections::BTreeSet;

use sibcheck_checkers_core::{interned::Interned, raw_json::Raw};

use super::provenance::{self, Carried, Clocks, Context};
use crate::{
    history::{
        Action, Data, Header, History, NAMELESS, Name, OpId, Operation, Read, ReportedClock,
        Sibling, Sources, Status, Tombstones, Value, Version, Write,
    },
    import::{
        Note, Remark, Settings,
        mapping::{
            batch::MOST_UNKNOWN,
            columns::Column,
            event::Function,
            fields::Fields,
            spelling::{Key, Spellings},
        },
        pairing::{self, BadEvent, Operations},
    },
};

/// A history of siblings that is built operation by operation.
#[derive(Default)]
struct Siblings {
    /// Whether `1.0` is `1`.
    exact: bool,
    names: Interned,
    clocks: Clocks,
    operations: Vec<Operation>,
    /// What each operation sent and what it was answered.
    carried: Vec<Carried>,
    spellings: Spellings,
    /// The first unknown fields of siblings.
    unused: BTreeSet<Name>,
}

const REMEDY: &str = "docs/reference/foreign-formats.md has the fields of the plain form";

impl Siblings {
    fn push(&mut self, all: &Operations, recorded: &pairing::Operation) -> Result<(), BadEvent> {
        let [sent, mut answered] = [0, 1].map(|event| {
            let versions = recorded
                .versions
                .as_ref()
                .and_then(|both| both[event].as_deref());
            Fields::of(versions.map_or(Raw::NULL, Raw))
        });
        if recorded.marks.is_missing && answered.given(Column::Siblings).is_none() {
            answered.add("siblings", Raw("[]"));
        }
        let wrong = |problem: String| recorded.bad_request(problem, REMEDY);
        let key = recorded
            .key
            .ok_or_else(|| wrong("expected a \"key\"".to_owned()))?;
        let key = Key::of(all.label(key), all.has_keywords);
        let node = recorded.node.map(|node| all.label(node));
        node.map_or(Ok(()), Key::check).map_err(wrong)?;
        let mut action = self.request(recorded, &sent).map_err(wrong)?;
        let answered =
            (recorded.status == Status::Ok).then(|| self.complete(&mut action, &answered));
        let answered = answered
            .transpose()
            .map_err(|problem| recorded.bad_response(problem, REMEDY))?;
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
        self.carried.push(Carried {
            line: all.line(recorded.invoked),
            sent: sent
                .given(Column::Context)
                .map(|context| self.clocks.context(context)),
            answered: answered.flatten(),
        });
        Ok(())
    }

    fn data(&self, value: Raw<'_>) -> Data {
        value.to_json_with(self.exact).into()
    }

    fn request(&self, recorded: &pairing::Operation, sent: &Fields) -> Result<Action, String> {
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
                    .asked()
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
        answered: &Fields,
    ) -> Result<Option<Context>, String> {
        let context = answered
            .given(Column::Context)
            .map(|context| self.clocks.context(context));
        let read = match action {
            Action::Write(write) => {
                write.value.tag = write.value.tag.or(answered.typed(Column::Tag)?);
                write.version = self.version(answered)?;
                return Ok(
                    context.or_else(|| Some(Context::Clock(self.covers(write.version.as_ref()?)?)))
                );
            }
            Action::Read(read) => read,
        };
        let list = answered
            .get(Column::Siblings)
            .filter(|list| list.is_array());
        let mut siblings = Vec::new();
        for sibling in list
            .ok_or("expected the \"siblings\" that were returned")?
            .items()
        {
            let (bare, mut sibling) = (sibling, Fields::of(sibling));
            if bare.is_null() {
                sibling.add("tombstone", Raw("true"));
            } else if !bare.is_object() {
                sibling.add("value", bare);
            }
            self.unused.extend(
                sibling
                    .unknown()
                    .iter()
                    .take(MOST_UNKNOWN - self.unused.len())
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
        crate::format::version(clock, fields.typed(Column::Dot)?, past)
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
    settings: &Settings<'_>,
    revisions: Option<bool>,
    remarks: &mut Vec<Remark>,
) -> (History, Vec<Note>) {
    let new = || Siblings {
        exact: settings.exact,
        ..Siblings::default()
    };
    let Siblings {
        names,
        mut operations,
        carried,
        spellings,
        unused,
        ..
    } = recorded.interpret(new, Siblings::push);
    let names_nodes = std::mem::take(&mut recorded.list)
        .iter()
        .any(|each| each.node.is_some());
    let mut notes = Vec::from_iter(spellings.note(&names.keys.names));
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
        let (carried, joined) = (matched.carried, matched.joined);
        notes.push(Note::Matched { carried, joined });
    }
    let left_out = matched.unmatched;
    notes.extend(left_out.iter().map(|(key, line)| Note::LeftOut {
        key: names.keys.name(*key).clone(),
        line: *line,
    }));
    if !left_out.is_empty() {
        leave_out(&mut operations, |key| left_out.contains_key(&key));
    }
    let (mut has_versions, mut has_final_reads, mut has_deletes) = (false, false, false);
    for operation in &operations {
        match &operation.action {
            Action::Write(write) => {
                has_versions |= write.version.is_some();
                has_deletes |= write.tombstone;
            }
            Action::Read(read) => {
                has_versions |= read
                    .siblings
                    .iter()
                    .any(|sibling| sibling.version.is_some());
                has_final_reads |= read.last;
            }
        }
    }
    notes.extend((!names_nodes).then_some(Note::NoNodes));
    notes.extend((!has_versions).then_some(Note::NoClocks));
    notes.extend((!has_final_reads).then_some(Note::NoFinalReads));
    let mut assumed = Tombstones::Shown;
    if settings.tombstones.is_none() && has_deletes {
        notes.push(Note::Tombstones);
        if leave_tombstones_out(&mut operations) {
            remarks.push(Remark::new(
                Remark::DROPPED_TOMBSTONES,
                "ignored",
                "the tombstones that reads returned".to_owned(),
            ));
        }
        assumed = Tombstones::Hidden;
    }
    let history = History {
        header: Header {
            origin: settings.origin.to_owned(),
            tombstones: settings.tombstones.unwrap_or(assumed),
            ..Header::default()
        },
        clients: names.clients.names,
        nodes: names.nodes.names,
        keys: names.keys.names,
        operations,
        faults: Vec::new(),
        tables: (),
    };
    (history, notes)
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

/// Removes the operations of some keys. Sources belong to the same key, so they only need new
/// numbers.
fn leave_out(operations: &mut Vec<Operation>, left_out: impl Fn(u32) -> bool) {
    let mut numbers = Vec::with_capacity(operations.len());
    let mut kept = OpId(0);
    for operation in operations.iter() {
        numbers.push(kept);
        kept.0 += u32::from(!left_out(operation.key));
    }
    operations.retain(|operation| !left_out(operation.key));
    for operation in operations {
        if let Action::Write(write) = &mut operation.action {
            let sources = write.sources.iter();
            write.sources = sources.map(|source| numbers[source.at()]).collect();
        }
    }
}
