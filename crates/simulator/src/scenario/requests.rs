//! Turns a request into the acts of a plan's workload.

use std::collections::BTreeMap;

use serde_json::Value as Json;
use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::collections::{Call, Model};
use sibcheck_stores::Key;

use super::step::{Operation, StepError, wrong};
use crate::{
    choices::narrow,
    plans::{Act, Plan},
    workloads::{
        AnySchema, Dialect, WorkloadName,
        collections::{self, Messages},
        registers::{self, Expectation},
        siblings::{self, ContextChoice, Contexts},
    },
};

/// The position of each key and of each text among the values of a plan.
#[derive(Debug, Default)]
pub struct Places {
    keys: BTreeMap<String, u32>,
    values: BTreeMap<String, u32>,
    /// The length of the words that were added.
    pub(super) bytes: u64,
}

impl Places {
    /// Indexes the tables of a plan.
    pub fn of(plan: &Plan) -> Self {
        let keys = plan.keys.iter().map(|key| key.as_str().to_owned());
        let texts = plan.values.iter().zip(0..);
        let texts = texts.filter_map(|(value, at)| Some((value.as_str()?.to_owned(), at)));
        Self {
            keys: keys.zip(0..).gather(),
            values: texts.gather(),
            bytes: 0,
        }
    }
}

impl Plan {
    /// The position of a key, which is added if it is new.
    pub fn place_key(&mut self, word: &str, places: &mut Places) -> u32 {
        *places.keys.entry(word.to_owned()).or_insert_with(|| {
            places.bytes += word.len() as u64;
            self.keys.push(Key::from(word));
            narrow(self.keys.len() as u64 - 1)
        })
    }

    /// The same for a value, which is a text.
    fn place_value(&mut self, word: &str, places: &mut Places) -> u32 {
        *places.values.entry(word.to_owned()).or_insert_with(|| {
            places.bytes += word.len() as u64;
            self.values.push(Json::from(word));
            narrow(self.values.len() as u64 - 1)
        })
    }

    /// The acts of an operation, which follow each other at once. Its values are added to the plan.
    ///
    /// # Errors
    ///
    /// When the workload or the dialect has no such operation.
    pub fn acts_of(
        &mut self,
        operation: &Operation,
        places: &mut Places,
    ) -> Result<Vec<Act>, StepError> {
        if let Operation::Fill(count) = operation {
            let write = |number: u64| {
                let value = number.to_string();
                self.acts_of(
                    &Operation::Write {
                        value,
                        blind: false,
                    },
                    places,
                )
            };
            return Ok((1..=*count)
                .map(write)
                .collect::<Result<Vec<_>, _>>()?
                .concat());
        }
        let act = match self.workload() {
            WorkloadName::Siblings => self.act_on_siblings(operation, places).map(Act::from),
            WorkloadName::Registers => self.act_on_registers(operation, places).map(Act::from),
            WorkloadName::Collections => self.act_on_collections(operation, places).map(Act::from),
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

    fn act_on_siblings(
        &mut self,
        operation: &Operation,
        places: &mut Places,
    ) -> Option<siblings::Act> {
        let usual = self.usual_context();
        let context = |blind: bool| if blind { ContextChoice::Blind } else { usual };
        Some(match operation {
            Operation::Read => siblings::Act::Read,
            Operation::Write { value, blind } => siblings::Act::Write {
                value: self.place_value(value, places),
                context: context(*blind),
            },
            Operation::Delete { blind } => siblings::Act::Delete {
                context: context(*blind),
            },
            Operation::Resolve(value) if usual != ContextChoice::LastRead => {
                siblings::Act::Resolve {
                    value: self.place_value(value, places),
                }
            }
            _ => return None,
        })
    }

    fn act_on_registers(
        &mut self,
        operation: &Operation,
        places: &mut Places,
    ) -> Option<registers::Act> {
        Some(match operation {
            Operation::Read => registers::Act::Read,
            Operation::Write { value, .. } => registers::Act::Write {
                value: self.place_value(value, places),
            },
            Operation::Delete { .. } => registers::Act::Delete,
            Operation::Resolve(value) => registers::Act::Update {
                value: self.place_value(value, places),
            },
            Operation::Cas { from, to } => registers::Act::Cas {
                from: Expectation::Value(self.place_value(from, places)),
                value: self.place_value(to, places),
            },
            _ => return None,
        })
    }

    fn act_on_collections(
        &mut self,
        operation: &Operation,
        places: &mut Places,
    ) -> Option<collections::Act> {
        let only_grows = self.program.as_ref().and_then(Dialect::model) == Some(Model::GCounter);
        Some(match operation {
            Operation::Read => collections::Act::of(Call::Read, 0),
            Operation::Call(_, Some(value)) if only_grows && value.starts_with('-') => return None,
            Operation::Call(call, value) => collections::Act::of(
                *call,
                value
                    .as_ref()
                    .map_or(0, |value| self.place_value(value, places)),
            ),
            // These also need timestamps and interfaces, which the language lacks.
            Operation::Transaction(steps)
                if !matches!(
                    self.transactions()?.messages,
                    Messages::Mvcc | Messages::Mixed
                ) =>
            {
                let step = |(verb, key): &(_, String)| {
                    Some((*verb, u16::try_from(self.place_key(key, places)).ok()?))
                };
                collections::Act::transaction(steps.iter().map(step).collect::<Option<_>>()?)
            }
            _ => return None,
        })
    }
}
