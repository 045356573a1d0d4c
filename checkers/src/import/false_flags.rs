//! Finds flags such as `ok` that are false without an error. They were read as timeouts, but Go's maps report an absent key
//! so, and one structure for all results has the flag for writes too.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_checkers_core::{
    ending::{Ending, Rejection},
    raw_json::Raw,
};

use super::{
    FieldRole, OtherRoles, OutcomeWord, Remark,
    access::{Access, suggested_absence},
    columns::{Column, Fields},
    event::Function,
    outcome::{Kind, has_flag_as_status, is_error, is_false, said_within},
    pairing::{Operation, Operations},
};
use crate::outside::Outside;

/// The most flags that are kept.
const MAX_FLAGS: usize = 64;

/// The false flags of a file.
#[derive(Debug, Default)]
pub(super) struct FalseFlags {
    /// The first such flags by their lines, each as a sign of absence.
    first: BTreeMap<u64, OutcomeWord>,
    /// The first false `swapped`, as a sign of a rejection.
    not_swapped: Option<OutcomeWord>,
}

fn false_flag(fields: &Fields) -> Option<OutcomeWord> {
    let has_error = |fields: &Fields| {
        let is_timeout = fields.get(Column::TimedOut) == Some(Raw("true"));
        (is_timeout || fields.get(Column::Error).is_some_and(is_error)).then_some(())
    };
    let is_open = |said: Raw<'_>| !is_false(said) && Kind::of(said) == Some(Kind::Info);
    let is_declared = [Column::Type, Column::Status]
        .iter()
        .any(|column| fields.get(*column).is_some_and(is_open));
    if is_declared || said_within(fields, has_error).is_some() {
        return None;
    }
    said_within(fields, |fields| {
        let flag = fields.get(Column::Status).filter(|flag| is_false(*flag))?;
        let name = fields.spelling(Column::Status)?;
        has_flag_as_status(fields).then(|| OutcomeWord::absence(name, &flag.as_name()))
    })
}

impl FalseFlags {
    /// Notes the flag of a completion that has shown nothing.
    pub(super) fn note(&mut self, line: u64, fields: &Fields, ending: Ending) {
        if ending == Ending::Rejected(Rejection::NotSwapped) && self.not_swapped.is_none() {
            let flag = fields.get(Column::Swapped);
            self.not_swapped = flag.map(|flag| OutcomeWord::rejection("swapped", &flag.as_name()));
        }
        let is_open = matches!(
            ending,
            Ending::Unknown | Ending::Rejected(Rejection::Condition)
        );
        if is_open && self.first.len() < MAX_FLAGS {
            self.first
                .extend(false_flag(fields).map(|word| (line, word)));
        }
    }

    /// Adds those of a later part of the file.
    pub(super) fn add(&mut self, later: &Self) {
        self.not_swapped = self
            .not_swapped
            .take()
            .or_else(|| later.not_swapped.clone());
        let first = later.first.iter().take(MAX_FLAGS - self.first.len());
        self.first
            .extend(first.map(|(line, word)| (*line, word.clone())));
    }

    /// Lets puts and deletes succeed in spite of a false `swapped`, which typed languages fill in for all functions.
    /// Returns the other reading for each such function, unless all have the flag and reads show that they have written.
    /// That is stricter if its own flags differ, or if neither a read nor a compare-and-set shows that the flag is filled in.
    pub(super) fn accept_unswapped(
        &self,
        operations: &mut Operations,
        declared: &[FieldRole],
    ) -> Vec<Remark> {
        let Some(word) = &self.not_swapped else {
            return Vec::new();
        };
        let names = declared
            .iter()
            .filter(|field| field.meant_function().is_some());
        let names: Vec<_> = names.cloned().collect();
        let (mut unswapped, mut swapped) = (BTreeSet::new(), BTreeSet::new());
        let not_swapped = Ending::Rejected(Rejection::NotSwapped);
        let is_filled = operations.list.iter().any(|each| match each.function {
            Function::Read => each.marks.ending == not_swapped,
            function => function == Function::CompareAndSet,
        });
        let has_values = operations.list.iter().any(|each| {
            let found = Access::of(operations, each).found;
            each.function == Function::Read && found.is_some_and(|value| !value.is_null())
        });
        for Operation {
            function, marks, ..
        } in &mut operations.list
        {
            let usual = match function {
                Function::Write => "put",
                Function::Delete => "delete",
                _ => continue,
            };
            let name = FieldRole::name_with_alias(&names, marks.alias).unwrap_or(usual);
            if marks.ending == not_swapped {
                marks.ending = Ending::Succeeded;
                unswapped.insert(name);
            } else if marks.ending == Ending::Succeeded {
                swapped.insert(name);
            }
        }
        if swapped.is_empty() && is_filled && has_values {
            return Vec::new();
        }
        let remark = |name: &str| {
            let rejection = word.clone().only_for(name);
            let text = format!("a {} has written although swapped is false", Outside(name));
            let roles = OtherRoles {
                assumed: vec![rejection.as_success().into()],
                other: vec![rejection.into()],
                is_stricter: swapped.contains(name) || !is_filled,
            };
            Remark::assumption("filled_flag", text, roles)
        };
        unswapped.into_iter().map(remark).collect()
    }

    /// The remark on the first that was read as a timeout.
    pub(super) fn remark(&self, operations: &Operations) -> Option<Remark> {
        self.first.first_key_value()?;
        let mut unknown = operations
            .list
            .iter()
            .filter(|each| each.marks.ending == Ending::Unknown);
        let word = unknown.find_map(|each| self.first.get(&operations.line(each.completed)))?;
        let [path, text] = [&word.path, &word.text].map(Outside);
        let text = format!(
            "{path} {text} without an error is a timeout; confirm that with --outcome unknown={path}={text}, or say for each function what it means, as in --outcome get:missing={path}={text} (also ok, rejected)"
        );
        Some(Remark::new(Remark::FALSE_FLAG, "assumed", text))
    }

    /// What they may say, unless only some puts have one: that reads have found nothing, and that writes leave it unset.
    pub(super) fn other_outcomes(&self, operations: &Operations) -> Vec<OutcomeWord> {
        if self.first.is_empty() {
            return Vec::new();
        }
        let (mut of_reads, mut of_writes, mut flagged_puts) = (Vec::new(), Vec::new(), 0);
        let (mut has_found_nothing, mut has_put) = (false, false);
        for operation in &operations.list {
            let Access {
                function, found, ..
            } = Access::of(operations, operation);
            let ending = operation.marks.ending;
            let flag = self.first.get(&operations.line(operation.completed));
            let Some(flag) = flag.filter(|_| ending != Ending::Succeeded) else {
                has_found_nothing |= function == Some(Function::Read) && found == Some(Raw::NULL);
                has_put |= function == Some(Function::Write) && ending == Ending::Succeeded;
                continue;
            };
            flagged_puts += usize::from(function == Some(Function::Write));
            let is_unknown = ending == Ending::Unknown;
            let (words, word) = match function {
                Some(Function::Read) => (&mut of_reads, flag.clone().only_for("get")),
                Some(Function::Write) if is_unknown => {
                    (&mut of_writes, flag.as_success().only_for("put"))
                }
                Some(Function::Delete) if is_unknown => {
                    (&mut of_writes, flag.as_success().only_for("delete"))
                }
                _ => continue,
            };
            if !words.contains(&word) {
                words.push(word);
            }
        }
        if !has_put && flagged_puts > 1 {
            of_writes.extend(of_reads.into_iter().filter(|_| !has_found_nothing));
            of_writes
        } else if flagged_puts == 0 && suggested_absence(&self.first, operations).is_some() {
            of_reads
        } else {
            Vec::new()
        }
    }
}
