//! Turns a request into the acts of a plan's workload.

use serde_json::Value as Json;
use sibcheck_checkers::collections::{Call, Model};
use sibcheck_stores::Key;

use super::step::{Operation, StepError, wrong};
use crate::{
    plans::{Act, Plan},
    workloads::{
        AnySchema, Dialect, WorkloadName,
        collections::{self, Messages},
        registers::{self, Expectation},
        siblings::{self, ContextChoice, Contexts},
    },
};

/// The position of an entry in a table. Adds the entry if it is missing. O(table).
fn place<T: PartialEq>(table: &mut Vec<T>, entry: T) -> u32 {
    let at = table.iter().position(|other| *other == entry);
    let at = at.unwrap_or_else(|| {
        table.push(entry);
        table.len() - 1
    });
    u32::try_from(at).unwrap_or(u32::MAX)
}

impl Plan {
    /// The position of a key, which is added if it is new.
    pub fn place_key(&mut self, word: &str) -> u32 {
        place(&mut self.keys, Key::from(word))
    }

    /// The same for a value, which is a text.
    fn place_value(&mut self, word: &str) -> u32 {
        place(&mut self.values, Json::from(word))
    }

    /// The acts of an operation, which follow each other at once. Its values are added to the plan.
    ///
    /// # Errors
    ///
    /// When the workload or the dialect has no such operation.
    pub fn acts_of(&mut self, operation: &Operation) -> Result<Vec<Act>, StepError> {
        if let Operation::Fill(count) = operation {
            let write = |number: u64| {
                let value = number.to_string();
                self.acts_of(&Operation::Write {
                    value,
                    blind: false,
                })
            };
            return Ok((1..=*count)
                .map(write)
                .collect::<Result<Vec<_>, _>>()?
                .concat());
        }
        let act = match self.workload() {
            WorkloadName::Siblings => self.act_on_siblings(operation).map(Act::from),
            WorkloadName::Registers => self.act_on_registers(operation).map(Act::from),
            WorkloadName::Collections => self.act_on_collections(operation).map(Act::from),
        };
        match (act, &self.program) {
            (Some(act), dialect) if dialect.iter().all(|dialect| dialect.lacks(act).is_none()) => {
                Ok(vec![act])
            }
            (_, Some(dialect)) => wrong(format!(
                "the dialect {dialect} has no such request: leave this step out, or give a --dialect that has it"
            )),
            (_, None) => wrong("this store has no such request: leave it out"),
        }
    }

    /// The context of a write that supersedes what its client has seen.
    pub(super) fn usual_context(&self) -> ContextChoice {
        match self.program.as_ref().map(Dialect::schema) {
            Some(AnySchema::Siblings(schema)) if schema.contexts() == Contexts::Absent => {
                ContextChoice::LastRead
            }
            // That of its last response for the key.
            _ => ContextChoice::Stale(0),
        }
    }

    fn act_on_siblings(&mut self, operation: &Operation) -> Option<siblings::Act> {
        let usual = self.usual_context();
        let context = |blind: bool| if blind { ContextChoice::Blind } else { usual };
        Some(match operation {
            Operation::Read => siblings::Act::Read,
            Operation::Write { value, blind } => siblings::Act::Write {
                value: self.place_value(value),
                context: context(*blind),
            },
            Operation::Delete { blind } => siblings::Act::Delete {
                context: context(*blind),
            },
            Operation::Resolve(value) if usual != ContextChoice::LastRead => {
                siblings::Act::Resolve {
                    value: self.place_value(value),
                }
            }
            _ => return None,
        })
    }

    fn act_on_registers(&mut self, operation: &Operation) -> Option<registers::Act> {
        Some(match operation {
            Operation::Read => registers::Act::Read,
            Operation::Write { value, .. } => registers::Act::Write {
                value: self.place_value(value),
            },
            Operation::Delete { .. } => registers::Act::Delete,
            Operation::Resolve(value) => registers::Act::Update {
                value: self.place_value(value),
            },
            Operation::Cas { from, to } => registers::Act::Cas {
                from: Expectation::Value(self.place_value(from)),
                value: self.place_value(to),
            },
            _ => return None,
        })
    }

    fn act_on_collections(&mut self, operation: &Operation) -> Option<collections::Act> {
        let only_grows = self.program.as_ref().and_then(Dialect::model) == Some(Model::GCounter);
        Some(match operation {
            Operation::Read => collections::Act::of(Call::Read, 0),
            Operation::Call(_, Some(value)) if only_grows && value.starts_with('-') => return None,
            Operation::Call(call, value) => collections::Act::of(
                *call,
                value.as_ref().map_or(0, |value| self.place_value(value)),
            ),
            // These also need timestamps and interfaces, which the language lacks.
            Operation::Transaction(steps)
                if !matches!(
                    self.transactions()?.messages,
                    Messages::Mvcc | Messages::Mixed
                ) =>
            {
                let step = |(verb, key): &(_, String)| {
                    Some((*verb, u16::try_from(self.place_key(key)).ok()?))
                };
                collections::Act::transaction(steps.iter().map(step).collect::<Option<_>>()?)
            }
            _ => return None,
        })
    }
}
