//! A lock that does not expire, as in Knossos's `mutex`, with owners and fencing tokens (Kleppmann 2016).
//!
//! It is acquired only while it is free, and released only by its holder. Each acquisition has a greater token than those
//! before it, whether its response shows that, its release, or nothing. A token that is no number only names its holder. An
//! attempt may fail although the lock is free, unless the user rules that out.

use std::collections::BTreeSet;

use sibcheck_checkers::{
    ending::Ending,
    raw_json::Raw,
    sequential::{Call, Model, Step},
};

use super::{
    BuiltIn, Convention, Decode, UntestedReason,
    event::{
        CanonicalValue, ModelEvent, REQUEST, RESPONSE, VersionToken, unknown_function_error, value,
    },
    schema::Schema,
};
use crate::import::{
    FieldRole, OtherRoles, is_result_field,
    mapping::{outcome::is_false, roles::Role},
};

pub(super) struct Mutex {
    kind: BuiltIn,
    /// Whether some acquisition has returned something.
    has_results: bool,
    /// Whether some operation has its client as its owner, for lack of another.
    has_client_owners: bool,
    /// Whether some operation needs an owner, and has not even a client.
    lacks_owners: bool,
    /// The owners or clients whose last operation is an attempt with an unknown outcome. They may release a lock just in case.
    in_doubt: BTreeSet<CanonicalValue>,
}

/// Who holds a lock, or asks for it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Owner {
    /// The one that the request names.
    name: Option<CanonicalValue>,
    /// The client, if that is the default.
    client: Option<CanonicalValue>,
}

impl Owner {
    /// Whether another is known to be someone else. A name is never compared with a client.
    fn differs(&self, other: &Self) -> bool {
        match (&self.name, &other.name) {
            (Some(one), Some(other)) => one != other,
            _ => differ(self.client.as_ref(), other.client.as_ref()),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct MutexState {
    /// How often it is held.
    depth: u32,
    owner: Owner,
    /// The holder's token, if it is known.
    token: Option<VersionToken>,
    /// The least that the latest token can be, once one was seen.
    floor: Option<u64>,
}

#[derive(PartialEq, Eq, Hash)]
pub(super) struct MutexRequest {
    acquires: bool,
    /// Whether it is an attempt that has found the lock held.
    is_rejected: bool,
    /// Whether it is a release that does nothing unless its owner holds the lock.
    may_be_idle: bool,
    /// By how much the holder's acquisition raises the depth, if it is allowed.
    reentry: Option<u32>,
    owner: Owner,
    /// The token that an acquisition got, or that a release presents.
    token: Option<VersionToken>,
}

fn differ<T: PartialEq>(one: Option<&T>, other: Option<&T>) -> bool {
    one.zip(other).is_some_and(|(one, other)| one != other)
}

/// Whether a response has a value or a result, or a part of one.
fn has_result(event: &ModelEvent<'_>) -> bool {
    event.fields(RESPONSE).any(|(path, value)| {
        let outermost = path.text.split('.').next().unwrap_or_default();
        !value.is_null() && (outermost == "value" || is_result_field(outermost))
    })
}

impl Mutex {
    pub(super) const fn new(kind: BuiltIn) -> Self {
        Self {
            kind,
            has_results: false,
            has_client_owners: false,
            lacks_owners: false,
            in_doubt: BTreeSet::new(),
        }
    }

    /// See [`MutexRequest::may_be_idle`]. Only a release without a flag after an attempt in doubt suggests the convention.
    fn may_be_idle(
        &mut self,
        event: &ModelEvent<'_>,
        acquires: bool,
        owner: Option<Raw<'_>>,
    ) -> bool {
        let client = || {
            let client = event.peek(REQUEST, Role::Client).map(|(_, client)| client);
            owner.or(client).map(value)
        };
        let was_in_doubt = !self.in_doubt.is_empty()
            && client().is_some_and(|client| self.in_doubt.remove(&client));
        if acquires && event.response().is_none() {
            self.in_doubt.extend(client());
        }
        let convention = Convention::IgnoresOtherReleases;
        !acquires
            && (was_in_doubt && event.boolean_result().is_none() && event.follows(convention)
                || event.options.conventions.contains(&convention))
    }
}

impl Model for Mutex {
    type State = MutexState;
    type Request = MutexRequest;
    type Response = ();

    fn initial(&mut self) -> MutexState {
        MutexState::default()
    }

    fn step(
        &mut self,
        state: &MutexState,
        request: &MutexRequest,
        _: Option<&()>,
    ) -> Step<MutexState> {
        let is_other = state.depth == 0
            || request.owner.differs(&state.owner)
            || differ(request.token.as_ref(), state.token.as_ref());
        if request.may_be_idle && is_other {
            return Step::Next(state.clone());
        }
        let mut next = match (request.acquires, state.depth) {
            (_, 0) if request.is_rejected => return Step::refuse("the lock is free"),
            _ if request.is_rejected => return Step::Next(state.clone()),
            (true, 0) => MutexState {
                depth: 1,
                owner: request.owner.clone(),
                token: None,
                floor: state.floor.map(|floor| floor.saturating_add(1)),
            },
            (true, depth) if request.reentry.is_some() && !request.owner.differs(&state.owner) => {
                MutexState {
                    depth: depth + request.reentry.unwrap_or(0),
                    // A renewal may get a new token.
                    token: if request.reentry != Some(0) || request.token.is_none() {
                        state.token.clone()
                    } else {
                        None
                    },
                    ..state.clone()
                }
            }
            (true, _) => return Step::refuse("the lock is held"),
            (false, 0) => return Step::refuse("the lock is free"),
            _ if request.owner.differs(&state.owner) => {
                return Step::refuse("the lock has another owner");
            }
            (false, depth) => MutexState {
                depth: depth - 1,
                ..state.clone()
            },
        };
        let number = request.token.as_ref().and_then(VersionToken::number);
        if differ(request.token.as_ref(), next.token.as_ref()) {
            return Step::refuse("the holder has another token");
        } else if number.is_some() && number < next.floor {
            return Step::refuse("its token does not exceed the earlier ones");
        }
        next.floor = number.or(next.floor);
        next.token = next.token.or_else(|| request.token.clone());
        Step::Next(if next.depth == 0 {
            MutexState {
                floor: next.floor,
                ..MutexState::default()
            }
        } else {
            next
        })
    }

    fn describe(&mut self, state: &MutexState) -> String {
        let owner = state.owner.name.as_ref().or(state.owner.client.as_ref());
        let owner = owner.into_iter().map(|owner| format!(" by {owner}"));
        let token = state.floor.map(|token| format!(", token {token}"));
        let depth = (state.depth > 1).then(|| format!(", {} times", state.depth));
        owner.chain(depth).chain(token).fold(
            if state.depth > 0 { "held" } else { "free" }.to_owned(),
            |all, part| all + &part,
        )
    }

    fn is_read_only(&self, request: &MutexRequest, _: Option<&()>) -> Option<bool> {
        Some(request.is_rejected)
    }

    fn is_too_late(&self, state: &MutexState, request: &MutexRequest, _: Option<&()>) -> bool {
        let token = request.token.as_ref().and_then(VersionToken::number);
        !request.may_be_idle && token.is_some_and(|token| Some(token) < state.floor)
    }
}

/// The owner that a request names. Within an object of a record, one may rather be part of the response.
fn named_owner<'a>(event: &ModelEvent<'a>) -> Option<Raw<'a>> {
    let (path, _) = event.peek(REQUEST, Role::Owner)?;
    let is_of_request = path.depth == 0
        || path.text.starts_with("value.")
        || !event.is_record()
        || event.schema.declares(Role::Owner);
    is_of_request.then(|| event.get_non_null(REQUEST, Role::Owner))?
}

impl Decode for Mutex {
    fn decode(&mut self, event: &ModelEvent<'_>) -> Result<Option<Call<Self>>, String> {
        let acquires = match &*event.function() {
            "acquire" | "lock" | "trylock" => true,
            "release" | "unlock" => false,
            _ => return unknown_function_error("acquire and release"),
        };
        let [counts, renews] =
            [Convention::Reentrant, Convention::Renewable].map(|each| event.follows(each));
        let reentry = (counts || renews).then_some(u32::from(!renews));
        let clients_own = reentry.is_some() || self.kind == BuiltIn::OwnedMutex;
        let named = named_owner(event);
        self.has_client_owners |= clients_own && named.is_none();
        let client = clients_own
            .then(|| event.get_non_null(REQUEST, Role::Client))
            .flatten();
        self.lacks_owners |= clients_own && named.or(client).is_none();
        let mut token = event.get_non_null(if acquires { RESPONSE } else { REQUEST }, Role::Token);
        let returned = event.peek(RESPONSE, Role::Value).map(|(_, value)| value);
        if let Some(flag @ Raw("true" | "false" | "\"t\"" | "\"f\"")) = returned {
            event.get(RESPONSE, Role::Value);
            event.reject_if(is_false(flag));
        } else if acquires && self.kind == BuiltIn::FencedMutex {
            token = token.or(event.get_non_null(RESPONSE, Role::Value));
        } else {
            event.reject_if(event.get(RESPONSE, Role::Output).is_some_and(|result| {
                matches!(result.0, "false" | "\"f\"")
                    || is_false(result) && event.follows(Convention::ZeroIsFalse)
            }));
        }
        event.reject_if(
            acquires && token == Some(Raw("0")) && event.follows(Convention::ZeroIsFalse),
        );
        if acquires && event.ending.get() == Ending::Succeeded {
            let has_output = token.is_some() || has_result(event);
            self.has_results |= has_output;
            let mut roles = [Role::Value, Role::Output, Role::Token].into_iter();
            let is_null = !has_output && roles.any(|role| event.peek(RESPONSE, role).is_some());
            event.reject_if(is_null && event.follows(Convention::NullIsFalse));
        }
        let is_rejected = event.is_rejected();
        if is_rejected
            && !(acquires && !event.is_missing() && event.follows(Convention::FailsOnlyIfHeld))
        {
            return Ok(None);
        }
        let request = MutexRequest {
            acquires,
            is_rejected,
            may_be_idle: self.may_be_idle(event, acquires, named),
            reentry,
            owner: Owner {
                name: named.map(value),
                client: client.map(value),
            },
            token: if is_rejected {
                None
            } else {
                token.map(VersionToken::of)
            },
        };
        Ok(Some((request, event.response())))
    }

    fn other_roles(&self, schema: &Schema<'_>) -> impl IntoIterator<Item = OtherRoles> {
        let mut paths = schema.paths.iter();
        let path = paths.find(|path| path.role == Some(Role::Owner) && path.depth > 0)?;
        // The value may have another name in the file, and a declared path may leave it out.
        let declared = path.text.strip_prefix("value.").unwrap_or(&path.text);
        let named = vec![FieldRole::new(Role::Owner, declared)];
        let ignored = vec![FieldRole::new(Role::Ignore, &path.text)];
        let is_stricter = path.is_unused(REQUEST);
        let (assumed, other) = if is_stricter {
            (ignored, named)
        } else {
            (named, ignored)
        };
        (is_stricter || self.has_client_owners && path.is_used()).then_some(OtherRoles {
            assumed,
            other,
            is_stricter,
        })
    }

    fn untested(&self) -> Option<UntestedReason> {
        self.lacks_owners.then_some(UntestedReason::NoOwners)
    }

    fn allows(&self, convention: Convention) -> bool {
        convention != Convention::NullIsFalse || self.has_results
    }
}
