//! Registers that are read and written several at once. They start empty if any is read so, and otherwise at 0.

use std::collections::BTreeMap;

use sibcheck_checkers_core::raw_json::Raw;

use super::{
    Decode,
    event::{Event, NULL, Value, plain, unknown, value},
};
use crate::sequential::{Call, Model, Step};

#[derive(Default)]
pub(super) struct MultiRegister {
    start_empty: bool,
}

#[derive(PartialEq, Eq, Hash)]
pub(super) struct Access {
    writes: bool,
    key: Value,
    value: Value,
}

impl Model for MultiRegister {
    type State = BTreeMap<Value, Value>;
    type Request = Vec<Access>;
    type Response = ();

    fn initial(&mut self) -> Self::State {
        BTreeMap::new()
    }

    fn step(
        &mut self,
        state: &Self::State,
        accesses: &Vec<Access>,
        response: Option<&()>,
    ) -> Step<Self::State> {
        let (mut state, initial) = (
            std::borrow::Cow::Borrowed(state),
            if self.start_empty { NULL } else { "0".into() },
        );
        for Access { writes, key, value } in accesses {
            let held = state.get(key).unwrap_or(&initial);
            if *writes {
                state.to_mut().insert(key.clone(), value.clone());
            } else if response.is_some() && held != value {
                return Step::refuse(format!("{key} is {held}"));
            }
        }
        Step::Next(state.into_owned())
    }

    fn describe(&mut self, state: &Self::State) -> String {
        let entries: Vec<_> = state
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        format!("{{{}}}", entries.join(", "))
    }

    fn is_read_only(&self, accesses: &Vec<Access>, _: Option<&()>) -> Option<bool> {
        Some(accesses.iter().all(|access| !access.writes))
    }

    fn is_observation(&self, accesses: &Vec<Access>, (): &()) -> bool {
        accesses.iter().any(|access| !access.writes)
    }
}

fn access(verb: &str, key: &str, held: Raw<'_>) -> Result<Access, String> {
    let writes = match &*plain(verb) {
        "r" | "read" | "get" => false,
        "w" | "write" | "put" => true,
        _ => return unknown("txn, read and write"),
    };
    Ok(Access {
        writes,
        key: key.trim_start_matches(':').into(),
        value: value(held),
    })
}

impl Decode for MultiRegister {
    fn decode(
        &mut self,
        request: &Event<'_>,
        response: Option<&Event<'_>>,
    ) -> Result<Option<Call<Self>>, String> {
        if response.is_some_and(Event::is_rejection) {
            return Ok(None);
        }
        let (function, returned) = (
            request.function(),
            response.and_then(|response| response.given(&["value"])),
        );
        let all = returned.or(request.given(&["value"])).unwrap_or(Raw::NULL);
        let listed = all.items().map(|step| match (step.tuple(), step.tuple()) {
            (Some([verb, key, held]), _) => access(verb.0, &key.as_name(), held),
            (_, Some([key, held])) => access(&function, &key.as_name(), held),
            _ => Err("expected steps such as [\"read\", \"x\", 1]".to_owned()),
        });
        let accesses: Vec<_> = listed
            .chain(
                all.fields()
                    .map(|(key, held)| access(&function, &key, held)),
            )
            .collect::<Result<_, _>>()?;
        let mut reads = accesses
            .iter()
            .filter(|access| response.is_some() && !access.writes);
        if !all.is_array() && !all.is_object() && !all.is_null()
            || returned.is_none() && reads.clone().next().is_some()
        {
            return Err("expected a list of steps, or a map from keys to values".to_owned());
        }
        self.start_empty |= reads.any(|read| read.value == NULL);
        Ok(Some((accesses, response.map(drop))))
    }
}
