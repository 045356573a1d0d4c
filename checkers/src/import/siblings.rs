//! Builds a history of siblings from invocations and completions.

use serde_json::Value as Json;

use super::{
    Fault, ImportError, Note,
    columns::{Column, Parts},
    event::{Function, Kind},
    event_line::EventLine,
    provenance::{self, Carried, clock},
    spelling::{Key, Spellings},
    times::Times,
    under_way::{Asked, UnderWay},
};
use crate::{
    history::{
        Action, Data, Header, History, NAMELESS, OpId, Operation, Read, ReportedClock, Sibling,
        Sources, Status, TimeNs, Tombstones, Value, Version, Write,
    },
    interned::Interned,
    sorting::Order,
};

/// A history of siblings that is built event by event.
#[derive(Default)]
pub(super) struct Siblings {
    names: Interned,
    operations: Vec<Operation>,
    /// What each operation sent and what it was answered.
    carried: Vec<Carried>,
    under_way: UnderWay,
    spellings: Spellings,
    events: TimeNs,
    names_nodes: bool,
    times: Times,
}

const REMEDY: &str = "docs/history-format.md has the fields of the plain form";

impl Siblings {
    pub(super) fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }

    /// Adds the next event in order.
    pub(super) fn push(
        &mut self,
        line: u64,
        function: Option<Function>,
        event: EventLine,
    ) -> Result<(), ImportError> {
        self.events += 1;
        self.times.take(line, &event.client.name, event.time);
        let fault = |problem: String| {
            ImportError::Fault(Fault {
                line,
                problem,
                remedy: REMEDY,
            })
        };
        if let Some(Function::CompareAndSet | Function::Append) = function {
            return Err(ImportError::OtherObject {
                line,
                function: event.f.unwrap_or_default().as_str().to_owned(),
            });
        }
        if event.kind == Kind::Invoke {
            return self.invoke(line, function, event).map_err(fault);
        }
        let key = event.key.as_ref().map(|key| &key.name);
        let name = function.map(Function::name);
        match self.under_way.complete(&event.client.name, name, key) {
            Ok(op) => self.complete(op, event).map_err(|problem| {
                // An answer that was not understood says nothing, not even that its operation was answered.
                self.forget_answers(&[op]);
                fault(problem)
            }),
            Err(astray) => {
                self.forget_answers(&astray.operations);
                Err(fault(astray.problem))
            }
        }
    }

    fn invoke(
        &mut self,
        line: u64,
        function: Option<Function>,
        event: EventLine,
    ) -> Result<(), String> {
        let (client, mut parts) = (event.client.name, event.parts);
        let Some(Key { name, spelling }) = event.key else {
            return Err("expected a \"key\"".to_owned());
        };
        let tag = parts.typed(Column::Tag)?;
        let write = |data, tombstone| {
            Action::Write(Box::new(Write {
                value: Value { tag, data },
                tombstone,
                sources: Sources::NONE,
                context: None,
                version: None,
            }))
        };
        let Some(function) = function else {
            return Err("expected \"f\" to be read, write or delete".to_owned());
        };
        let action = match function {
            Function::Read => Action::Read(Read {
                last: parts.typed(Column::Final)?.unwrap_or(false),
                ..Read::default()
            }),
            Function::Write => match parts.asked(Some(function)) {
                Some(value) => write(value.into(), false),
                None => return Err("expected the \"value\" that is written".to_owned()),
            },
            Function::Delete => write(Data::NULL, true),
            Function::CompareAndSet | Function::Append => {
                return Err("expected \"f\" to be read, write or delete".to_owned());
            }
        };
        let node = parts.take(Column::Node).filter(|node| !node.is_null());
        self.names_nodes |= node.is_some();
        let node = match node {
            Some(node) => Key::named(&node)?.name,
            None => NAMELESS.clone(),
        };
        let op = OpId::new(self.operations.len());
        let asked = Asked {
            op,
            line,
            function: function.name(),
            key: Some(name.clone()),
        };
        self.under_way.ask(&client, asked);
        let key = self.names.keys.number(name.as_str());
        self.spellings.take(key, spelling);
        self.operations.push(Operation {
            client: self.names.clients.number(client.as_str()),
            node: self.names.nodes.number(node.as_str()),
            key,
            invoked: self.events,
            completed: None,
            status: Status::Info,
            action,
        });
        self.carried.push(Carried {
            line,
            sent: parts.take(Column::Context).unwrap_or_default(),
            tag,
            answered: None,
        });
        Ok(())
    }

    fn complete(&mut self, op: OpId, event: EventLine) -> Result<(), String> {
        let operation = &mut self.operations[op.at()];
        operation.status = match event.kind {
            Kind::Info | Kind::Invoke => return Ok(()),
            Kind::Fail => Status::Fail,
            Kind::Ok => Status::Ok,
        };
        operation.completed = Some(self.events);
        if operation.status == Status::Fail {
            return Ok(());
        }
        let carried = &mut self.carried[op.at()];
        let mut parts = event.parts;
        let context = parts
            .take(Column::Context)
            .filter(|context| !context.is_null());
        match &mut operation.action {
            Action::Write(write) => {
                write.value.tag = write.value.tag.or(parts.typed(Column::Tag)?);
                write.version = version(&mut parts)?;
                carried.answered = write
                    .version
                    .as_ref()
                    .and_then(covers)
                    .map(|clock| clock_json(&clock));
                carried.answered = context.or(carried.answered.take());
            }
            Action::Read(read) => {
                read.last |= parts.typed(Column::Final)?.unwrap_or(false);
                let siblings: Vec<Parts> = parts
                    .typed(Column::Siblings)?
                    .ok_or("expected the \"siblings\" that were returned")?;
                let mut returned = Vec::with_capacity(siblings.len());
                let mut all = Some(ReportedClock::default());
                for mut sibling in siblings {
                    let data = sibling.take(Column::Value);
                    let tombstone = sibling.typed(Column::Tombstone)?.unwrap_or(false);
                    if data.is_none() && !tombstone {
                        return Err(
                            "expected a sibling to have a \"value\" or \"tombstone\":true"
                                .to_owned(),
                        );
                    }
                    let version = version(&mut sibling)?;
                    let clock = version.as_ref().and_then(covers);
                    all = all
                        .zip(clock)
                        .map(|(all, clock)| provenance::join(&all, &clock));
                    let value = Value {
                        tag: sibling.typed(Column::Tag)?,
                        data: data.map_or(Data::NULL, Data::from),
                    };
                    returned.push(Sibling {
                        value,
                        tombstone,
                        version,
                    });
                }
                read.siblings = returned.into();
                carried.answered = all.map(|clock| clock_json(&clock));
                if let Some(context) = context {
                    read.context = clock(&context);
                    carried.answered = Some(context);
                }
            }
        }
        Ok(())
    }

    /// Sets the outcome of some operations to unknown.
    fn forget_answers(&mut self, operations: &[OpId]) {
        for op in operations {
            let operation = &mut self.operations[op.at()];
            operation.status = Status::Info;
            operation.completed = None;
            match &mut operation.action {
                Action::Write(write) => {
                    write.value.tag = self.carried[op.at()].tag;
                    write.version = None;
                }
                Action::Read(read) => {
                    *read = Read {
                        last: read.last,
                        ..Read::default()
                    }
                }
            }
            self.carried[op.at()].answered = None;
        }
    }

    /// Puts operations at the times of their events, if these are listed in another order. Returns a note that says which
    /// order counts.
    fn sort(&mut self) -> Result<Note, Fault> {
        let Some(places) = std::mem::take(&mut self.times).places()? else {
            return Ok(Note::OrderOnly);
        };
        let both = std::mem::take(&mut self.operations).into_iter();
        let mut both: Vec<_> = both.zip(std::mem::take(&mut self.carried)).collect();
        for (operation, _) in &mut both {
            operation.invoked = places.of(operation.invoked);
            operation.completed = operation.completed.map(|at| places.of(at));
        }
        both.order_by_key(|(operation, _)| operation.invoked);
        (self.operations, self.carried) = both.into_iter().unzip();
        Ok(Note::Sorted)
    }

    /// The history, and notes on what was assumed.
    ///
    /// If the file does not say whether reads show tombstones, they are taken as hidden, and
    /// tombstones that do occur in answers are dropped. Some stores show them only beside other
    /// siblings; assuming that they are always shown could only cause false alarms.
    pub(super) fn finish(
        mut self,
        origin: String,
        tombstones: Option<Tombstones>,
    ) -> Result<(History, Vec<Note>), Fault> {
        let mut notes = vec![self.sort()?];
        if self.under_way.asked_again > 0 {
            let operations = self.under_way.asked_again;
            notes.push(Note::AskedAgain { operations });
        }
        notes.extend(self.spellings.note(&self.names.keys.names));
        let matched = provenance::resolve(&mut self.operations, &self.carried);
        if matched.carried + matched.joined > 0 {
            let (carried, joined) = (matched.carried, matched.joined);
            notes.push(Note::Matched { carried, joined });
        }
        let left_out = matched.unmatched;
        notes.extend(left_out.iter().map(|(key, line)| Note::LeftOut {
            key: self.names.keys.name(*key).clone(),
            line: *line,
        }));
        if !left_out.is_empty() {
            leave_out(&mut self.operations, |key| left_out.contains_key(&key));
        }
        let reports = |action: &Action| match action {
            Action::Write(write) => write.version.is_some(),
            Action::Read(read) => read
                .siblings
                .iter()
                .any(|sibling| sibling.version.is_some()),
        };
        if !self.names_nodes {
            notes.push(Note::NoNodes);
        }
        if !self.operations.iter().any(|op| reports(&op.action)) {
            notes.push(Note::NoClocks);
        }
        let last = |op: &Operation| matches!(&op.action, Action::Read(read) if read.last);
        if !self.operations.iter().any(last) {
            notes.push(Note::NoFinalReads);
        }
        let deletes =
            |op: &Operation| matches!(&op.action, Action::Write(write) if write.tombstone);
        let mut assumed = Tombstones::Shown;
        if tombstones.is_none() && self.operations.iter().any(deletes) {
            notes.push(Note::Tombstones);
            leave_tombstones_out(&mut self.operations);
            assumed = Tombstones::Hidden;
        }
        let history = History {
            header: Header {
                origin,
                tombstones: tombstones.unwrap_or(assumed),
                ..Header::default()
            },
            clients: self.names.clients.names,
            nodes: self.names.nodes.names,
            keys: self.names.keys.names,
            operations: self.operations,
            faults: Vec::new(),
            tables: (),
        };
        Ok((history, notes))
    }
}

fn leave_tombstones_out(operations: &mut [Operation]) {
    for operation in operations {
        if let Action::Read(read) = &mut operation.action
            && read.siblings.iter().any(|sibling| sibling.tombstone)
        {
            let values = read.siblings.iter().filter(|sibling| !sibling.tombstone);
            read.siblings = values.cloned().collect::<Vec<_>>().into();
        }
    }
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

fn clock_json(clock: &ReportedClock) -> Json {
    let entries = clock.entries().iter();
    let entries = entries.map(|(name, counter)| (name.as_str().to_owned(), Json::from(*counter)));
    Json::Object(entries.collect())
}

/// The context that a version covers. `None` for a dot whose past is unknown, or that does not
/// directly follow its past.
fn covers(version: &Version) -> Option<ReportedClock> {
    match version {
        Version::Clock(clock) => Some(clock.clone()),
        Version::Dotted {
            actor,
            counter,
            past,
        } => {
            let past = past.as_ref()?;
            let dot = ReportedClock::from_entries([(actor.clone(), *counter)]);
            (past.get(actor.as_str()) + 1 == *counter).then(|| provenance::join(past, &dot))
        }
    }
}

/// The version that the parts of an answer or of a sibling report.
fn version(parts: &mut Parts) -> Result<Option<Version>, String> {
    let clock = parts.typed(Column::Clock)?;
    let (dot, past) = (parts.typed(Column::Dot)?, parts.typed(Column::Past)?);
    crate::format::version(clock, dot, past).map_err(|(problem, _)| problem.to_owned())
}
