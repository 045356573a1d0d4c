//! A register with a version. A put or a delete may name the version that it expects; an absent key has version 0.

use std::collections::BTreeSet;

use sibcheck_checkers_core::raw_json::Raw;

use super::{
    Decode,
    event::{Event, NULL, Value, plain, unknown, value},
};
use crate::{
    import::is_not_found,
    sequential::{Call, Model, Step},
};

/// The names of a condition, and those of the version in a response.
pub(super) const CONDITIONS: &[&str] = &[
    "expectedversion",
    "expectedrevision",
    "ifmatch",
    "ifversion",
    "prevrevision",
    "expected",
];
const VERSIONS: &[&str] = &["modrevision", "version", "revision", "etag"];

pub(super) struct Versioned {
    /// Whether each put adds 1. Otherwise numbers increase, and tags change with the value.
    pub(super) counts: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Version {
    Number(u64),
    Tag(Value),
}

const ABSENT: Version = Version::Number(0);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct State {
    value: Value,
    version: Version,
    /// If there were puts since `version` was seen: the value that it had.
    outdated: Option<Value>,
    /// While the version is unknown: those that rejected conditions have ruled out.
    excluded: BTreeSet<Version>,
}

/// What an operation found, and what it wrote.
#[derive(Default, PartialEq, Eq, Hash)]
pub(super) struct Request {
    value: Option<Value>,
    version: Option<Version>,
    other_than: Option<Version>,
    put: Option<(Value, Option<Version>)>,
    /// Whether it may have been rejected, as with `ErrMaybe`.
    is_uncertain: bool,
}

impl State {
    fn may_have(&self, version: &Version) -> bool {
        match (&self.outdated, &self.version, version) {
            _ if self.excluded.contains(version) => false,
            (None, ..) => self.version == *version,
            (_, Version::Number(old), Version::Number(new)) => new > old,
            (Some(value), ..) => {
                *version != ABSENT && (self.version != *version || *value == self.value)
            }
        }
    }

    fn seen_as(self, version: Option<&Version>) -> Self {
        match version {
            Some(version) => Self {
                version: version.clone(),
                outdated: None,
                excluded: BTreeSet::new(),
                ..self
            },
            None => self,
        }
    }
}

impl Versioned {
    fn apply(&mut self, state: &State, request: &Request) -> Result<State, &'static str> {
        if request
            .version
            .as_ref()
            .is_some_and(|version| !state.may_have(version))
        {
            return Err("the key has another version");
        } else if request
            .value
            .as_ref()
            .is_some_and(|value| *value != state.value)
        {
            return Err("the key has another value");
        } else if state.outdated.is_none() && request.other_than.as_ref() == Some(&state.version) {
            return Err("its condition gives the opposite result");
        }
        let mut old = state.clone().seen_as(request.version.as_ref());
        let Some((value, version)) = request.put.clone() else {
            let ruled_out = request
                .other_than
                .clone()
                .filter(|version| old.may_have(version));
            old.excluded.extend(ruled_out);
            return Ok(old);
        };
        let new = match old.version {
            _ if value == NULL => return Ok(self.initial()),
            Version::Number(number) if self.counts => State {
                value,
                version: Version::Number(number + 1),
                outdated: None,
                excluded: BTreeSet::new(),
            },
            version => State {
                value,
                version,
                outdated: old.outdated.or(Some(old.value)),
                excluded: BTreeSet::new(),
            },
        };
        let fits = version.as_ref().is_none_or(|version| new.may_have(version));
        fits.then(|| new.seen_as(version.as_ref()))
            .ok_or("its new version cannot follow the old one")
    }
}

impl Model for Versioned {
    type State = State;
    type Request = Request;
    type Response = ();

    fn initial(&mut self) -> State {
        State {
            value: NULL,
            version: ABSENT,
            outdated: None,
            excluded: BTreeSet::new(),
        }
    }

    fn step(&mut self, state: &State, request: &Request, _: Option<&()>) -> Step<State> {
        match self.apply(state, request) {
            next if request.is_uncertain => {
                Step::OneOf(next.into_iter().chain([state.clone()]).collect())
            }
            next => next.map_or_else(Step::refuse, Step::Next),
        }
    }

    fn describe(
        &mut self,
        State {
            value,
            version,
            outdated,
            ..
        }: &State,
    ) -> String {
        let relation = if outdated.is_some() { "after" } else { "at" };
        match version {
            Version::Number(number) => format!("{value} {relation} version {number}"),
            Version::Tag(tag) => format!("{value} {relation} version {tag}"),
        }
    }

    fn is_read_only(&self, request: &Request, _: Option<&()>) -> Option<bool> {
        // A read may reveal a version, or a rejection rule one out, and that changes the state.
        (self.counts
            || request.put.is_some()
            || request.version.is_none() && request.other_than.is_none())
        .then_some(request.put.is_none())
    }

    fn is_observation(&self, request: &Request, (): &()) -> bool {
        !request.is_uncertain
            && (request.version.is_some() || !matches!(request.put, Some((_, None))))
    }
}

/// The version in one of these fields. A number may be a string, unless it is an entity tag.
fn version(event: &Event<'_>, names: &[&str]) -> Option<Version> {
    let raw = event
        .given(names)
        .filter(|raw| !matches!(raw.0, "\"\"" | "\"*\""))?;
    let number = raw
        .as_name()
        .parse()
        .ok()
        .filter(|_| !raw.is_string() || event.get(&["etag", "ifmatch"]).is_none());
    Some(number.map_or_else(|| Version::Tag(value(raw)), Version::Number))
}

impl Decode for Versioned {
    fn decode(
        &mut self,
        request: &Event<'_>,
        response: Option<&Event<'_>>,
    ) -> Result<Option<Call<Self>>, String> {
        let error = response
            .and_then(|response| {
                response.given(&["err", "error"]).or(response
                    .given(&["result"])
                    .filter(|word| word.0.starts_with("\"Err")))
            })
            .map(|error| {
                if is_not_found(error) {
                    "errnokey".into()
                } else {
                    plain(error.0)
                }
            })
            .unwrap_or_default();
        let response = response
            .filter(|_| matches!(&*error, "" | "ok" | "errnokey" | "errversion" | "errmaybe"));
        let returned = response.and_then(|response| version(response, VERSIONS));
        let written = match (&*request.function(), response) {
            ("get" | "read" | "0", None) => return Ok(None),
            ("get" | "read" | "0", Some(response)) => {
                let is_absent = error == "errnokey"
                    || returned == Some(ABSENT) && response.value()?.0 == "\"\"";
                let found = if is_absent {
                    NULL
                } else {
                    value(response.value()?)
                };
                return Ok(Some((
                    Request {
                        version: returned.filter(|_| found != NULL),
                        value: Some(found),
                        ..Request::default()
                    },
                    Some(()),
                )));
            }
            ("put" | "write" | "set" | "cas" | "1", _) => value(request.value()?),
            ("delete", _) => NULL,
            _ => return unknown("get, put and delete"),
        };
        let named = version(request, CONDITIONS).or(request
            .given(&["ifnonematch"])
            .filter(|tag| tag.0 == "\"*\"")
            .map(|_| ABSENT));
        let bare = version(request, &["version"]).filter(|_| self.counts && named.is_none());
        // With a bare condition, a response may repeat it or leave the field at 0.
        let returned =
            returned.filter(|new| bare.as_ref().is_none_or(|old| new != old && *new != ABSENT));
        let (expected, mut call) = (named.or(bare), Request::default());
        if error == "errnokey"
            || error == "errversion"
            || response.is_some_and(|response| response.rejects(request))
        {
            (call.other_than, call.value) = (expected, (error == "errnokey").then_some(NULL));
        } else {
            call.other_than = (request.get(&["ifmatch"]) == Some(Raw("\"*\""))).then_some(ABSENT);
            (call.version, call.put, call.is_uncertain) =
                (expected, Some((written, returned)), error == "errmaybe");
        }
        Ok(Some((call, response.map(drop))))
    }
}
