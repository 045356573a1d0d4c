//! Checks a history under another answer to a question.
//!
//! An initial value, a model and a convention are tried on the parsed history, and after a violation first on the violated
//! key alone. Any other answer changes what fields mean. Ignored fields are not kept, so the file is then read again.

use sibcheck_checkers::{History, Object, format::AnyHistory, registers::history::Action};

use super::{Error, answers::Flag, models, objects, reading::Reading};
use crate::{import::pipeline::ParsedFile, models::UntestedReason};

impl Reading<'_> {
    /// The reading under further flags, if they reverse the verdict.
    pub(super) fn reversed_by(&self, flags: &[Flag]) -> Result<Option<Self>, Error> {
        if let Some(key) = self.violated_key()
            && let Some(Ok(part)) = self.check_again(flags, Some(key))
            && part.is_violated()
        {
            return Ok(None);
        }
        let other = self.check_again(flags, None);
        match other.unwrap_or_else(|| Self::of(self.input, self.options.with(flags))) {
            Err(error @ Error::Io(_)) => Err(error),
            // A file that cannot be read in that way rules the answer out.
            other => Ok(other.ok().filter(|other| self.is_reversed_in(other))),
        }
    }

    /// Whether another reading has the opposite verdict, and not merely because it has read less.
    fn is_reversed_in(&self, other: &Self) -> bool {
        let skips_conditions = matches!(&other.model, Some((_, result)) if matches!(result.untested, Some(UntestedReason::Unread)));
        other.is_violated() != self.is_violated()
            && other.last_line() >= self.last_line()
            && !(skips_conditions && self.model.is_none())
    }

    /// The key of the first violation, if there are other keys too.
    fn violated_key(&self) -> Option<u32> {
        let checked = self
            .checked()
            .filter(|checked| checked.metadata().keys.len() > 1)?;
        let step = *checked.violations().first()?.evidence.first()?;
        Some(checked.operation(step).key)
    }

    /// Checks the parsed history, or one of its keys. `None` if the flags need the file.
    fn check_again(&self, flags: &[Flag], key: Option<u32>) -> Option<Result<Self, Error>> {
        let options = self.options.with(flags);
        let source = self.verification.source.clone()?.with_notes_only();
        if let Some((model, result)) = &self.model
            && flags
                .iter()
                .all(|flag| matches!(flag, Flag::Model(_) | Flag::Convention(_)))
        {
            let mut file = ParsedFile::new(copy(&result.checked.history, key), source);
            file.hints.clone_from(&self.hints);
            return Some(models::check(
                self.input,
                options.model.unwrap_or(*model),
                options,
                file,
            ));
        }
        let [flag @ (Flag::Initial(_) | Flag::Preloaded)] = flags else {
            return None;
        };
        let mut history = copy(&self.checked()?.of::<Action>()?.history, key);
        if let Flag::Initial(initial) = flag {
            let mut values = (0..).zip(&history.tables.values);
            history.tables.initial = values.find(|(_, value)| *value == initial)?.0;
        }
        let found = objects::check(&options, AnyHistory::Registers(history));
        Some(found.map(|found| Self::new(self.input, options, found, Some(source))))
    }
}

/// A copy of a history, or of one of its keys.
fn copy<A: Object>(history: &History<A>, key: Option<u32>) -> History<A> {
    let operations = history.operations.iter();
    let operations = operations.filter(|each| key.is_none_or(|key| each.key == key));
    History {
        header: history.header.clone(),
        clients: history.clients.clone(),
        nodes: history.nodes.clone(),
        keys: history.keys.clone(),
        operations: operations.cloned().collect(),
        faults: Vec::new(),
        tables: history.tables.clone(),
    }
}
