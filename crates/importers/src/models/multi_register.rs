//! Registers that are read and written several at once, as in Knossos's `multi-register`.
//!
//! All have the same initial value. That is 0, unless one is read as empty and none as a 0 that nobody wrote.

use sibcheck_checkers::{
    history::TimeNs,
    interned::NameTable,
    raw_json::Raw,
    sequential::{Call, Model, Step},
};

use super::{
    Convention, Decode,
    event::{ModelEvent, REQUEST, RESPONSE, unknown_function_error, value},
    shared_array::{Array, SharedArrays},
    written::ValueUses,
};
use crate::import::mapping::{outcome::plain, roles::Role};

/// A state has, for each register, the number of its value plus 1, or 0 until it is written.
#[derive(Default)]
pub(super) struct MultiRegister {
    registers: NameTable,
    values: NameTable,
    states: SharedArrays,
    written: ValueUses<(u32, u32)>,
    is_read_as_empty: bool,
    /// The number of the initial value, once all operations are read.
    initial: Option<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Access {
    writes: bool,
    register: u32,
    value: u32,
}

impl Access {
    /// Its register and its value as one number.
    fn entry(self) -> u64 {
        u64::from(self.register) << u32::BITS | u64::from(self.value)
    }
}

impl Model for MultiRegister {
    type State = Array;
    type Request = Vec<Access>;
    type Response = ();

    fn initial(&mut self) -> Array {
        let zero = self.values.number("0");
        let mut zeros = (0..)
            .take(self.registers.names.len())
            .map(|register| self.written.of(&(register, zero)));
        self.initial.get_or_insert_with(|| {
            if self.is_read_as_empty
                && !zeros.any(|uses| uses.writes == 0 && uses.read_by.is_some())
            {
                self.values.number("null")
            } else {
                zero
            }
        });
        0
    }

    fn step(&mut self, state: &Array, accesses: &Vec<Access>, _: Option<&()>) -> Step<Array> {
        if self.wrong_read(*state, accesses).is_some() {
            return Step::refuse("a register has another value");
        }
        let writes = accesses.iter().filter(|access| access.writes);
        Step::Next(writes.fold(*state, |state, write| {
            self.states.with(state, write.register, write.value + 1)
        }))
    }

    fn refusal(&self, state: &Array, accesses: &Vec<Access>) -> Option<String> {
        let (read, held) = self.wrong_read(*state, accesses)?;
        Some(format!(
            "{} is {}",
            self.registers.name(read.register).as_str(),
            self.values.name(held).as_str()
        ))
    }

    fn describe(&mut self, state: &Array) -> String {
        let entries = self
            .registers
            .names
            .iter()
            .zip(0..)
            .filter_map(|(name, register)| {
                let value = self
                    .values
                    .name(self.states.get(*state, register).checked_sub(1)?);
                Some(format!("{}={}", name.as_str(), value.as_str()))
            });
        format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
    }

    fn is_read_only(&self, accesses: &Vec<Access>, _: Option<&()>) -> Option<bool> {
        Some(accesses.iter().all(|access| !access.writes))
    }

    fn is_observation(&self, accesses: &Vec<Access>, (): &()) -> bool {
        accesses.iter().any(|access| !access.writes)
    }

    fn lacks(&self, state: &Array, accesses: &Vec<Access>) -> Option<u64> {
        Some(self.wrong_read(*state, accesses)?.0.entry())
    }

    fn supplies(&self, accesses: &Vec<Access>, entry: u64) -> bool {
        let mut writes = accesses.iter().filter(|access| access.writes);
        writes.any(|write| write.entry() == entry)
    }

    fn deadline(&self, writes: &Vec<Access>) -> Option<TimeNs> {
        writes
            .iter()
            .filter(|write| Some(write.value) != self.initial)
            .filter_map(|write| self.written.of(&(write.register, write.value)).deadline())
            .min()
    }

    fn shared_bytes(&self) -> u64 {
        self.states.bytes()
    }
}

impl MultiRegister {
    /// The first read of a register that has another value, and that value.
    fn wrong_read(&self, state: Array, accesses: &[Access]) -> Option<(Access, u32)> {
        let mut reads = accesses
            .iter()
            .enumerate()
            .filter(|(_, access)| !access.writes);
        reads.find_map(|(at, read)| {
            let own = accesses[..at]
                .iter()
                .rfind(|other| other.register == read.register);
            let held = own
                .map(|own| own.value)
                .or(self.states.get(state, read.register).checked_sub(1))
                .or(self.initial)?;
            (held != read.value).then_some((*read, held))
        })
    }

    fn access(&mut self, verb: &str, key: &str, held: Raw<'_>) -> Result<Access, String> {
        let writes = match &*plain(verb) {
            "r" | "read" | "get" => false,
            "w" | "write" | "put" => true,
            _ => return unknown_function_error("txn, read and write"),
        };
        let register = self.registers.number(key.trim_start_matches(':'));
        self.states.allow(register);
        Ok(Access {
            writes,
            register,
            value: self.values.number(&value(held)),
        })
    }

    /// The steps in the value of one side.
    fn accesses(&mut self, side: usize, event: &ModelEvent<'_>) -> Result<Vec<Access>, String> {
        let function = event.function();
        let all = event.get(side, Role::Value).unwrap_or(Raw::NULL);
        let wrong = || {
            "expected a list of steps such as [\"read\", \"x\", 1], or a map from keys to values"
                .to_owned()
        };
        if all.is_object() {
            return all
                .fields()
                .map(|(key, held)| self.access(&function, &key, held))
                .collect();
        } else if !all.is_array() && !all.is_null() {
            return Err(wrong());
        }
        let steps = all.items().map(|step| match (step.tuple(), step.tuple()) {
            (Some([verb, key, held]), _) => self.access(verb.0, &key.as_name(), held),
            (_, Some([key, held])) => self.access(&function, &key.as_name(), held),
            _ => Err(wrong()),
        });
        steps.collect()
    }
}

impl Decode for MultiRegister {
    fn decode(&mut self, event: &ModelEvent<'_>) -> Result<Option<Call<Self>>, String> {
        if event.is_rejected() {
            return Ok(None);
        }
        let mut accesses = self.accesses(RESPONSE, event)?;
        // A read may be asked for by its keys alone.
        let mut requested = self.accesses(REQUEST, event).or_else(|why| {
            if accesses.is_empty() {
                Err(why)
            } else {
                Ok(Vec::new())
            }
        })?;
        let writes = |all: &[Access]| all.iter().any(|access| access.writes);
        if event.response().is_none() {
            requested.retain(|access| access.writes);
            accesses = requested;
        } else if accesses.is_empty() || writes(&requested) && !writes(&accesses) {
            // The response lists only the reads.
            let mut reads = accesses.into_iter();
            for read in requested.iter_mut().filter(|access| !access.writes) {
                *read = reads
                    .next()
                    .filter(|its| its.register == read.register)
                    .ok_or("expected the result of each read, in their order")?;
            }
            accesses = requested;
        }
        let null = self.values.number("null");
        for access in &accesses {
            if access.writes {
                self.written.write((access.register, access.value));
            } else {
                self.written
                    .read((access.register, access.value), event.completed);
                self.is_read_as_empty |=
                    access.value == null && !event.follows(Convention::StartsAtZero);
            }
        }
        Ok(Some((accesses, event.response())))
    }

    /// Drops a transaction that timed out if none of its values is read: it could only hide others.
    fn refine(&mut self, call: &mut Option<Call<Self>>) {
        let is_unread = |write: &Access| {
            self.written
                .of(&(write.register, write.value))
                .read_by
                .is_none()
        };
        call.take_if(|(writes, response)| response.is_none() && writes.iter().all(is_unread));
    }
}
