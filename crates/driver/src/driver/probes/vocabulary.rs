//! The client of a probe cluster, which writes and reads in the program's dialect.

use std::fmt;

use serde_json::{Map, Value as Json};
use sibcheck_checkers::{display, numbers::make_numbers_exact};
use sibcheck_clocks::Actor;
use sibcheck_simulator::{
    plans::{LogPattern, Table},
    protocol::ErrorCode,
    workloads::{ClientRequest, Codec, Schema as _, Workload},
};
use sibcheck_stores::{Change, Key};

use crate::driver::FailureKind;

use super::{Prober, cluster::ProbeCluster, error::ProbeError};

/// The number of attempts per node to write a plain value, for nodes that need consensus to respond.
pub(super) const ROUNDS: usize = 4;

/// The index of the first plain key that is used to probe values. Each key is used once.
const FIRST_FRESH_KEY: usize = 1_000;

/// The name of the client.
const CLIENT: &str = "c1";

/// The step of a round trip that a store need not support.
const CAS: &str = "compare-and-set";

/// What went wrong with a key, a value or a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Problem {
    /// A request got a definite error.
    Refused(String),
    /// A read lacks the value after its write was acknowledged.
    Lost,
    /// A request got no response, or an indefinite error. The protocol permits both, so a run may prove nothing.
    Indefinite(String),
    /// Anything else, such as another value or a death.
    Failed(String),
}

impl Problem {
    /// That of a request without a response.
    pub(super) fn silence() -> Self {
        Self::Indefinite("got no response".to_owned())
    }

    /// That of an error in response to a step. An error without a code is indefinite.
    pub(super) fn of_error(step: &str, code: Option<ErrorCode>) -> Self {
        let Some(code) = code else {
            return Self::Indefinite(format!("{step}: an error without a code"));
        };
        let how = format!("{step}: error {}", code.number());
        if code.is_definite() {
            Self::Refused(how)
        } else {
            Self::Indefinite(how)
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(how) | Self::Indefinite(how) | Self::Failed(how) => f.write_str(how),
            Self::Lost => f.write_str("was not returned"),
        }
    }
}

/// Describes the error with which a request ended a cluster.
pub(super) fn describe_error(error: &ProbeError) -> String {
    match error {
        ProbeError::Failed(failure) if failure.kind() == FailureKind::Death => {
            "crashed the node".to_owned()
        }
        ProbeError::Failed(failure) | ProbeError::NotStarted(failure) => {
            failure.clone().without_place().to_string()
        }
        ProbeError::Untraceable(why) => why.clone(),
        ProbeError::NeverIdle => "never becomes idle".to_owned(),
    }
}

/// A request without which a store can be checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OptionalRequest {
    Cas,
    Delete,
    Membership(Change),
}

/// A client that sends requests to one node of a probe cluster.
pub(super) struct ProbeClient<'p, W: Workload> {
    schema: &'p W::Schema,
    names: Vec<Actor>,
    values: &'p [Json],
    codec: W::Codec<'p>,
    /// The writes that were begun without waiting, and have not succeeded.
    open_writes: Vec<(u32, <W::Codec<'p> as Codec<'p, W>>::RequestContext)>,
    log_patterns: Vec<LogPattern>,
    /// The node that receives the requests.
    target: usize,
    /// The number of requests so far.
    requests: u32,
    /// Whether a round trip ends with a compare-and-set, if the dialect has one.
    pub(super) sends_cas: bool,
    /// The step of the last request, and the error code of its response.
    step: &'static str,
    error: Option<ErrorCode>,
}

/// The result of a request, or why it failed.
type ProbeResult<T> = Result<Result<T, Problem>, ProbeError>;

impl<'p, W: Workload> ProbeClient<'p, W> {
    pub(super) fn new(schema: &'p W::Schema, values: &'p [Json], prober: &Prober) -> Self {
        let names = (0..prober.nodes).map(|node| prober.program.names.of(node));
        let names: Vec<_> = names.collect();
        Self {
            schema,
            values,
            codec: W::Codec::new(schema, &names, 1, values),
            names,
            open_writes: Vec::new(),
            log_patterns: prober.setup.log_patterns.clone(),
            target: 0,
            requests: 0,
            sends_cas: true,
            step: "",
            error: None,
        }
    }

    /// Forgets what the responses of an earlier cluster have told it.
    pub(super) fn reset(&mut self) {
        self.codec = W::Codec::new(self.schema, &self.names, 1, self.values);
        self.requests = 0;
        self.open_writes.clear();
        self.step = "";
    }

    /// The number of a key that no request has used yet.
    pub(super) const fn unused_key(&self) -> usize {
        self.requests as usize
    }

    /// Whether the last request was a compare-and-set.
    pub(super) fn has_just_sent_cas(&self) -> bool {
        self.step == CAS
    }

    /// The type of compare-and-set, if the dialect has it.
    pub(super) fn cas_type(&self) -> Option<String> {
        // Encoding a request uses up a sequence number.
        let mut codec = W::Codec::new(self.schema, &self.names, 1, self.values);
        let request = self.client_request(W::plain_key(0), self.payload(CAS, 0)?);
        let (_, context) = codec.encode(&request);
        Some(codec.kind(&context).to_owned())
    }

    /// The bodies that probe an optional request on a numbered key, which has the first value.
    pub(super) fn bodies(
        &mut self,
        request: OptionalRequest,
        key: usize,
    ) -> Vec<Map<String, Json>> {
        let members = self.schema.members();
        let mut encode = |step, position| {
            let payload = self.payload(step, position)?;
            let request = self.client_request(W::plain_key(FIRST_FRESH_KEY + key), payload);
            self.requests += 1;
            Some(self.codec.encode(&request).0)
        };
        let bodies = match request {
            // The first one finds another value, which a program that acknowledges anything does not notice.
            OptionalRequest::Cas => vec![encode(CAS, 1), encode(CAS, 0)],
            // A delete is numbered like a write.
            OptionalRequest::Delete => vec![encode("write", 0).map(|mut body| {
                body.remove("value");
                body.insert("type".to_owned(), "delete".into());
                body
            })],
            OptionalRequest::Membership(change) => {
                vec![members.map(|members| members.body(change))]
            }
        };
        bodies.into_iter().flatten().collect()
    }

    /// Sends a body to the node of the last request, and returns the body of the response.
    pub(super) fn send(
        &self,
        cluster: &mut ProbeCluster,
        body: &Map<String, Json>,
    ) -> Result<Option<Map<String, Json>>, ProbeError> {
        cluster.request(self.target, body)
    }

    /// Whether that node reads the first value from a numbered key. `None` if the read fails.
    pub(super) fn has_plain_value(
        &mut self,
        cluster: &mut ProbeCluster,
        key: usize,
    ) -> Result<Option<bool>, ProbeError> {
        let Some(payload) = self.payload("read", 0) else {
            return Ok(None);
        };
        let read = self.request(
            cluster,
            "read",
            W::plain_key(FIRST_FRESH_KEY + key),
            payload,
        )?;
        let is_plain =
            |returned: Vec<Json>| check_returned::<W>(&returned, &self.values[0]).is_ok();
        Ok(read.ok().map(is_plain))
    }

    /// The payload of a step of the round trip of a value, if the dialect has that step.
    fn payload(&self, step: &str, position: u32) -> Option<W::Payload> {
        let steps = self.codec.probe_requests(position, self.requests.into());
        let found = steps.into_iter().find(|(name, _)| *name == step);
        found.map(|(_, payload)| payload)
    }

    fn client_request(&self, key: Key, payload: W::Payload) -> ClientRequest<W> {
        ClientRequest {
            id: self.requests,
            client: CLIENT.into(),
            identity: 0,
            node: u32::try_from(self.target).unwrap_or(0),
            key,
            payload,
        }
    }

    /// Tries one node after the other until one accepts a plain value.
    pub(super) fn find_target(&mut self, cluster: &mut ProbeCluster) -> ProbeResult<()> {
        let nodes = cluster.names().len();
        // Nodes that need consensus may still have to elect a leader.
        let rounds = if W::AGREES_FIRST { ROUNDS } else { 1 };
        let mut cas_failed = 0;
        for attempt in 0.. {
            self.target = attempt % nodes;
            let Err(how) = self.round_trip_fresh_key(cluster, 0)? else {
                break;
            };
            cas_failed += usize::from(self.step == CAS);
            if attempt + 1 == rounds * nodes || cas_failed > nodes || !cluster.has_budget() {
                return Ok(Err(how));
            }
            cluster.pause()?;
        }
        Ok(Ok(()))
    }

    /// Writes and reads keys or values. Returns what went wrong, if anything, and whether the cluster is still usable. A
    /// refusal of one value is returned only if nothing worse happens to the others.
    pub(super) fn try_shapes(
        &mut self,
        cluster: &mut ProbeCluster,
        table: Table,
        shapes: &[Json],
    ) -> Result<(Option<Problem>, bool), ProbeError> {
        let mut refusal = None;
        for shape in shapes {
            let key = match (table, shape) {
                (Table::Keys, Json::String(key)) => Some(Key::from(key.as_str())),
                (Table::Keys, _) => continue,
                (Table::Values, _) => None,
            };
            let position = self
                .values
                .iter()
                .position(|value| key.is_none() && value == shape);
            let position = position.unwrap_or(0);
            let log_lengths = cluster.log_lengths();
            let mut result = self.round_trip(cluster, key.clone(), position)?;
            // It may have been refused for another reason, such as an election.
            let is_indefinite = key.is_none() && matches!(result, Err(Problem::Indefinite(_)));
            if (is_indefinite || result.is_err() && W::AGREES_FIRST)
                && self.round_trip_fresh_key(cluster, 0)?.is_ok()
            {
                result = self.round_trip(cluster, key, position)?;
            }
            let Err(mut problem) = result else {
                continue;
            };
            if let Problem::Refused(how) = &problem
                && cluster.violates_since(&log_lengths, &self.log_patterns)
            {
                problem = Problem::Failed(format!("{how}, with a forbidden log line"));
            }
            // A value that it does not accept may have broken the node for later ones.
            let is_usable = self.round_trip_fresh_key(cluster, 0)?.is_ok();
            if !is_usable && let Problem::Indefinite(how) = problem {
                // The value need not be the cause.
                return Ok((Some(Problem::Failed(how)), false));
            }
            if table == Table::Keys || !is_usable || !matches!(problem, Problem::Refused(_)) {
                return Ok((Some(problem), is_usable));
            }
            refusal.get_or_insert(problem);
        }
        Ok((refusal, true))
    }

    /// A key that no request has used yet.
    pub(super) fn fresh_key(&self) -> Key {
        W::plain_key(FIRST_FRESH_KEY + self.unused_key())
    }

    /// Sends a node a write of the first value, without waiting. Returns the id of the request, if the dialect has writes.
    pub(super) fn begin_write(
        &mut self,
        cluster: &mut ProbeCluster,
        node: usize,
        key: Key,
    ) -> Option<u32> {
        self.target = node;
        let steps = self.codec.probe_requests(0, self.requests.into());
        let (_, payload) = steps.into_iter().next()?;
        let request = self.client_request(key, payload);
        let (body, context) = self.codec.encode(&request);
        self.requests += 1;
        let request = cluster.send(0, node, &body);
        self.open_writes.push((request, context));
        Some(request)
    }

    /// Returns the ids of those writes that have succeeded since the last call.
    pub(super) fn take_acknowledged(&mut self, cluster: &mut ProbeCluster) -> Vec<u32> {
        let has_succeeded = |(request, context): &mut (u32, _)| {
            let response = cluster.take_response(*request);
            let reply = response.and_then(|body| self.codec.decode(context, &body).ok());
            reply.and_then(W::Codec::probe_result).is_some()
        };
        let succeeded = self.open_writes.extract_if(.., has_succeeded);
        succeeded.map(|(request, _)| request).collect()
    }

    /// Whether one of those writes has not succeeded.
    pub(super) const fn has_open_writes(&self) -> bool {
        !self.open_writes.is_empty()
    }

    /// Writes a plain value at a node and reads. Returns whether both responses are successful and have the fields that
    /// the dialect requires, and whether the read returned something.
    pub(super) fn write_and_read(
        &mut self,
        cluster: &mut ProbeCluster,
        node: usize,
    ) -> Result<(bool, bool), ProbeError> {
        self.target = node;
        let key = self.fresh_key();
        let mut returned = Vec::new();
        for (step, payload) in self.codec.probe_requests(0, self.requests.into()) {
            if step != CAS {
                let Ok(values) = self.request(cluster, step, key.clone(), payload)? else {
                    return Ok((false, false));
                };
                returned = values;
            }
        }
        Ok((true, returned.iter().any(|value| !value.is_null())))
    }

    /// Writes a value to a numbered key or, with `is_read`, checks that it is still there. Tries one node after the other,
    /// since they may still have to elect a leader.
    pub(super) fn write_or_read_back(
        &mut self,
        cluster: &mut ProbeCluster,
        key: usize,
        is_read: bool,
    ) -> Result<bool, ProbeError> {
        let nodes = cluster.names().len();
        let first = self.target;
        for attempt in 0..ROUNDS * nodes {
            self.target = (first + attempt) % nodes;
            let steps = self.codec.probe_requests(0, key as u64);
            let Some((step, payload)) = steps
                .into_iter()
                .find(|(step, _)| (*step == "read") == is_read)
            else {
                return Ok(false);
            };
            let done = self.request(cluster, step, W::plain_key(FIRST_FRESH_KEY + key), payload)?;
            if done.is_ok_and(|returned| {
                !is_read || check_returned::<W>(&returned, &self.values[0]).is_ok()
            }) {
                return Ok(true);
            }
            if !cluster.has_budget() {
                break;
            }
            cluster.pause()?;
        }
        Ok(false)
    }

    /// Writes a value to an unused key and reads it back.
    fn round_trip_fresh_key(
        &mut self,
        cluster: &mut ProbeCluster,
        position: usize,
    ) -> ProbeResult<()> {
        self.round_trip(cluster, None, position)
    }

    /// Writes a value to a key, or to an unused one, and reads it back.
    fn round_trip(
        &mut self,
        cluster: &mut ProbeCluster,
        key: Option<Key>,
        position: usize,
    ) -> ProbeResult<()> {
        let is_plain = key.is_none() && position == 0;
        let key = key.unwrap_or_else(|| self.fresh_key());
        let value = &self.values[position];
        let position = u32::try_from(position).unwrap_or(u32::MAX);
        for (step, payload) in self.codec.probe_requests(position, self.requests.into()) {
            if step == CAS && !self.sends_cas {
                continue;
            }
            let returned = match self.request(cluster, step, key.clone(), payload)? {
                Ok(returned) => returned,
                // The program supports the request. The runs check whether it compares correctly.
                Err(_) if is_plain && self.got_mismatch() => continue,
                Err(how) => return Ok(Err(how)),
            };
            if step == "read"
                && let Err(how) = check_returned::<W>(&returned, value)
            {
                return Ok(Err(how));
            }
        }
        Ok(Ok(()))
    }

    /// Whether the last request was a compare-and-set that found another value, or none.
    fn got_mismatch(&self) -> bool {
        self.step == CAS
            && matches!(
                self.error,
                Some(ErrorCode::PreconditionFailed | ErrorCode::KeyDoesNotExist)
            )
    }

    /// Sends a request, and returns the values in the response.
    fn request(
        &mut self,
        cluster: &mut ProbeCluster,
        step: &'static str,
        key: Key,
        payload: W::Payload,
    ) -> ProbeResult<Vec<Json>> {
        let request = self.client_request(key, payload);
        let (body, context) = self.codec.encode(&request);
        self.requests += 1;
        self.step = step;
        let response = self.send(cluster, &body)?;
        self.error = response.as_ref().and_then(ErrorCode::of);
        let Some(response) = response else {
            return Ok(Err(Problem::silence()));
        };
        Ok(match self.codec.decode(&context, &response) {
            Ok(reply) => W::Codec::probe_result(reply).ok_or_else(|| self.problem_of(&response)),
            Err(why) => Err(Problem::Failed(format!("got an invalid response: {why}"))),
        })
    }

    /// Classifies the valid response to the last request, which has not succeeded.
    fn problem_of(&self, response: &Map<String, Json>) -> Problem {
        let step = self.step;
        let is_error = response.get("type").is_some_and(|kind| kind == "error");
        if self.got_mismatch() || step == CAS && !is_error {
            Problem::Failed(format!("{step} found another value"))
        } else if is_error {
            Problem::of_error(step, self.error)
        } else {
            Problem::Refused(format!("{step} refused"))
        }
    }
}

/// Fails unless a read returned exactly the written value.
fn check_returned<W: Workload>(returned: &[Json], value: &Json) -> Result<(), Problem> {
    let other = match returned {
        [one] if same::<W>(one, value) => return Ok(()),
        [] | [Json::Null] => return Err(Problem::Lost),
        [one] => display::value(one),
        several => format!("{} siblings", several.len()),
    };
    let value = display::value(value);
    Err(Problem::Failed(format!("returned {value} as {other}")))
}

/// Compares values as texts, so that 1 differs from 1.0, and 0.0 from -0.0. For workloads that compare
/// values themselves, equal numbers are equal here too.
fn same<W: Workload>(one: &Json, other: &Json) -> bool {
    let [one, other] = [one, other].map(|value| {
        let mut value = value.clone();
        if W::COMPARES_VALUES {
            make_numbers_exact(&mut value);
        }
        value.to_string()
    });
    one == other
}
