//! The passes through a history that match reads to the writes that they returned.

use fixedbitset::FixedBitSet;

use super::{
    HistoryError, LinkRange, OpRecord, Provenance, ValueOrigin, errors::validate_source, number,
    values::WriteIndex,
};
use crate::{
    history::{Action, OpId, Operation, Read, Status, TimeNs, Write},
    verdict::ThinAir,
};

/// Two passes through a history. The first indexes the values and versions of writes, and finds the
/// place of each operation among those of its key. The second
/// looks up which of them each read returned, so it must stay behind the first. It stays close
/// behind, so that the data loaded by the first pass is still in the processor's cache.
pub(super) struct Passes<'h> {
    provenance: Provenance<'h>,
    index: WriteIndex<'h>,
    /// The number of operations that the first pass has processed.
    noted: usize,
    /// For each key the position of its next operation.
    next: Vec<usize>,
    /// The writes that were acknowledged or returned, and those whose version was reported.
    traced: FixedBitSet,
}

impl<'h> Passes<'h> {
    /// Also returns the writes that left a trace.
    pub(super) fn over(
        provenance: Provenance<'h>,
    ) -> Result<(Provenance<'h>, FixedBitSet), HistoryError> {
        let history = provenance.history;
        let mut passes = Self {
            index: WriteIndex::of(history),
            noted: 0,
            next: provenance.key_starts.clone(),
            traced: FixedBitSet::with_capacity(history.operations.len()),
            provenance,
        };
        for (id, op) in history.numbered() {
            passes.take_up(id, op)?;
        }
        Ok((passes.provenance, passes.traced))
    }

    /// Advances the first pass over all operations invoked up to `time`.
    fn note_until(&mut self, time: TimeNs) -> Result<(), HistoryError> {
        let history = self.provenance.history;
        while let Some(op) = history.operations.get(self.noted)
            && op.invoked <= time
        {
            let next = &mut self.next[op.key as usize];
            self.provenance.places.push(number(*next));
            *next += 1;
            if let Action::Write(write) = &op.action {
                let id = OpId::new(self.noted);
                for &source_op in &write.sources {
                    validate_source(history, id, op, source_op)?;
                }
                self.provenance.has_tags |= write.value.tag.is_some() && !write.tombstone;
                self.index.take(id, op, write)?;
            }
            self.noted += 1;
        }
        Ok(())
    }

    /// Stores the record of an operation among those of its key, and processes its answer.
    fn take_up(&mut self, id: OpId, op: &'h Operation) -> Result<(), HistoryError> {
        self.note_until(op.completed.unwrap_or(op.invoked))?;
        let (linked, only) = match &op.action {
            Action::Write(write) => self.take_up_write(id, op, write),
            Action::Read(read) if op.status == Status::Ok => self.take_up_read(id, op, read)?,
            Action::Read(_) => ((0, 0), None),
        };
        let provenance = &mut self.provenance;
        let place = provenance.place(id);
        let link = only.map(|only| provenance.place_in(op.key, only));
        provenance.by_key[place] = id;
        provenance.records[place] = OpRecord::of(op, linked, link);
        Ok(())
    }

    /// Stores the sources of a write. Returns their range, and the only one.
    fn take_up_write(
        &mut self,
        id: OpId,
        op: &Operation,
        write: &Write,
    ) -> (LinkRange, Option<OpId>) {
        let may_be_applied = op.status != Status::Fail;
        if may_be_applied && (op.status == Status::Ok || write.version.is_some()) {
            self.traced.insert(id.at());
        }
        let sources = &mut self.provenance.sources;
        let begin = sources.len();
        sources.extend_from_slice(&write.sources);
        let only = match write.sources[..] {
            [only] => Some(only),
            _ => None,
        };
        ((begin, write.sources.len()), only)
    }

    /// Stores the origins of what a read returned. Returns their range, and the only write.
    fn take_up_read(
        &mut self,
        id: OpId,
        op: &'h Operation,
        read: &'h Read,
    ) -> Result<(LinkRange, Option<OpId>), HistoryError> {
        if read.last {
            self.provenance.final_reads_from.get_or_insert(op.invoked);
        }
        let begin = self.provenance.origins.len();
        for sibling in &*read.siblings {
            let mut origin = self.index.origin(id, op, sibling);
            if origin.is_none() {
                // The value may have been written too late, so the whole history is searched.
                self.note_until(TimeNs::MAX)?;
                origin = self.index.origin(id, op, sibling);
            }
            let origin = origin.unwrap_or(ValueOrigin::ThinAir(ThinAir::NeverWritten));
            if let ValueOrigin::Write(write) = origin {
                self.traced.insert(write.at());
            }
            self.provenance.origins.push(origin);
        }
        let only = match self.provenance.origins[begin..] {
            [ValueOrigin::Write(only)] => Some(only),
            _ => None,
        };
        Ok(((begin, read.siblings.len()), only))
    }
}
