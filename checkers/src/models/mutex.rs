//! A lock that is not reentrant and does not expire, with owners and fencing tokens.

use super::{
    Decode,
    event::{Event, Value, integer, unknown, value},
};
use crate::sequential::{Call, Model, Step};

pub(super) struct Mutex {
    /// Whether a request without an owner is made for its client.
    pub(super) clients_own: bool,
    /// Whether the value that an acquisition returns is its token.
    pub(super) values_are_tokens: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    is_held: bool,
    owner: Option<Value>,
    /// The holder's token, if it is known, and the highest one so far.
    token: Option<i128>,
    highest: Option<i128>,
}

#[derive(PartialEq, Eq, Hash)]
pub(super) struct Request {
    acquires: bool,
    owner: Option<Value>,
    /// The token that an acquisition got, or that a release presents.
    token: Option<i128>,
}

fn differ<T: PartialEq>(one: Option<&T>, other: Option<&T>) -> bool {
    one.zip(other).is_some_and(|(one, other)| one != other)
}

impl Model for Mutex {
    type State = State;
    type Request = Request;
    type Response = ();

    fn initial(&mut self) -> State {
        State::default()
    }

    fn step(
        &mut self,
        state: &State,
        Request {
            acquires,
            owner,
            token,
        }: &Request,
        _: Option<&()>,
    ) -> Step<State> {
        match (acquires, state.is_held) {
            (true, true) => Step::refuse("the lock is held"),
            (true, false) if token.is_some() && *token <= state.highest => {
                Step::refuse("its token does not exceed the earlier ones")
            }
            (true, false) => Step::Next(State {
                is_held: true,
                owner: owner.clone(),
                token: *token,
                highest: token.or(state.highest),
            }),
            (false, false) => Step::refuse("the lock is free"),
            _ if differ(owner.as_ref(), state.owner.as_ref()) => {
                Step::refuse("the lock has another owner")
            }
            _ if differ(token.as_ref(), state.token.as_ref()) => {
                Step::refuse("the holder has another token")
            }
            _ => Step::Next(State {
                highest: state.highest,
                ..State::default()
            }),
        }
    }

    fn describe(&mut self, state: &State) -> String {
        let owner = state.owner.iter().map(|owner| format!(" by {owner}"));
        let token = state.highest.map(|token| format!(", token {token}"));
        owner.chain(token).fold(
            if state.is_held { "held" } else { "free" }.to_owned(),
            |all, part| all + &part,
        )
    }

    fn is_read_only(&self, _: &Request, _: Option<&()>) -> Option<bool> {
        Some(false)
    }
}

impl Decode for Mutex {
    fn decode(
        &mut self,
        request: &Event<'_>,
        response: Option<&Event<'_>>,
    ) -> Result<Option<Call<Self>>, String> {
        let acquires = match &*request.function() {
            "acquire" | "lock" | "trylock" => true,
            "release" | "unlock" => false,
            _ => return unknown("acquire and release"),
        };
        let owner = request
            .given(&["owner"])
            .or(request.given(&["process"]).filter(|_| self.clients_own))
            .map(value);
        let token = if acquires { response } else { Some(request) }
            .and_then(|event| event.given(&["token", "fence", "fencingtoken"]));
        let token = token.or_else(|| {
            response
                .filter(|it| acquires && self.values_are_tokens && it.flag().is_none())?
                .given(&["value"])
        });
        // An attempt may fail although the lock is free.
        if response.is_some_and(|response| response.rejects(request)) {
            return Ok(None);
        }
        Ok(Some((
            Request {
                acquires,
                owner,
                token: token.map(integer).transpose()?,
            },
            response.map(drop),
        )))
    }
}
