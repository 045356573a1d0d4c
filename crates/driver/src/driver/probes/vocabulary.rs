//! Probes which kinds of keys and values a program accepts, and whether it supports all requests.
//!
//! For each kind, all its shapes are written one after the other, and read back. A kind counts as not
//! accepted when one of them is refused, not answered, or returned as something else: tests for
//! siblings need not care about such values, which would only hide real findings. Whether two keys or
//! values are mistaken for one another is *not* tried here, since that is a violation. So is a value that is acknowledged
//! and then lost: its kind stays in the runs, unless the program keeps no value of that JSON type.
//!
//! One cluster is used for all kinds as long as it runs, responds, and still accepts plain values, so the outcome is
//! the same for every cluster of a deterministic program. All requests go to one node that accepts them. This costs two
//! requests per shape, about two hundred in all, and a new cluster for each that was lost.

use std::{
    mem::{Discriminant, discriminant},
    time::Duration,
};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_checkers::{display, numbers::make_numbers_exact};
use sibcheck_simulator::{
    plans::{DataKind, Table},
    protocol::ErrorCode,
    with_schema,
    workloads::{ClientRequest, Codec, Workload},
};
use sibcheck_stores::Key;

use crate::driver::FailureKind;

use super::{Prober, RETRY_INTERVAL, cluster::ProbeCluster, error::ProbeError};

/// A kind of keys or values that a program does not accept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsupportedKind {
    /// The kind.
    pub kind: DataKind,
    /// The result, in a few words.
    pub how: String,
}

impl UnsupportedKind {
    /// Whether the probe got as far as this kind. If not, it is left out although the program may accept it.
    pub fn was_tried(&self) -> bool {
        !self.how.starts_with("not tried")
    }
}

/// A request of the dialect that a program does not support. Stores can be checked without it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnknownRequest {
    /// Its type.
    pub request: String,
    /// The result, in a few words.
    pub how: String,
}

/// The parts of its dialect's schema that a program accepts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Vocabulary {
    /// The kinds of keys and values that it does not accept, in the order of [`DataKind::ALL`]; all kinds, if it
    /// does not even accept plain ones.
    pub not_taken: Vec<UnsupportedKind>,
    /// The request that it does not support, if any: compare-and-set.
    pub unknown: Option<UnknownRequest>,
}

/// After this many clusters have died, hung or become useless, no more kinds are tried.
const MAX_CLUSTERS: u32 = 5;

/// The time limit for everything; kinds that are left then are not tried.
const TIME_LIMIT: Duration = Duration::from_secs(20);

/// The description of kinds that are left when the time limit expires.
const OUT_OF_TIME: &str = "not tried, as time ran out";

/// The description of a value that a read lacks after its write was acknowledged.
const LOST: &str = "was not returned";

/// The number of attempts per node to write a plain value, for nodes that need consensus to respond.
pub(super) const ROUNDS: usize = 4;

/// The index of the first plain key that is used to probe values. Each key is used once.
const FIRST_FRESH_KEY: usize = 1_000;

/// The name of the client.
const CLIENT: &str = "c1";

/// The step of a probe that a store need not support.
const OPTIONAL: &str = "compare-and-set";

impl Prober {
    /// Probes which parts of its dialect's schema the program accepts. `should_continue` is called between kinds, and
    /// stops the probe when it returns false.
    pub fn vocabulary(&mut self, should_continue: impl Fn() -> bool) -> Vocabulary {
        let dialect = self.program.dialect.clone();
        let found = with_schema!(dialect.schema(), W, schema => {
            self.vocabulary_of::<W>(schema, should_continue)
        });
        self.end();
        // Nothing here counts as a failure.
        self.remove_files();
        found
    }

    fn vocabulary_of<W: Workload>(
        &mut self,
        schema: &W::Schema,
        should_continue: impl Fn() -> bool,
    ) -> Vocabulary {
        let shapes = DataKind::ALL.into_iter().flat_map(shapes);
        let mut values = vec![W::plain_value(0, true)];
        values
            .extend(shapes.filter_map(|(table, shape)| (table == Table::Values).then_some(shape)));
        let watch = Stopwatch::start();
        let max_started = self.started + MAX_CLUSTERS;
        let mut vocabulary = Vocabulary::default();
        let mut client = None;
        let mut skip_reason = None;
        let mut kept_types = vec![discriminant(&values[0])];
        let has_number_keys = W::plain_key(0).as_str().parse::<u64>().is_ok();
        let mut rejects_text_keys = false;
        for kind in DataKind::ALL {
            if rejects_text_keys && kind.table() == Table::Keys {
                let how = "is a text, like a key that broke the node".to_owned();
                vocabulary.not_taken.push(UnsupportedKind { kind, how });
                continue;
            }
            if skip_reason.is_none() && (watch.elapsed() > TIME_LIMIT || !should_continue()) {
                skip_reason = Some(OUT_OF_TIME.to_owned());
            }
            if skip_reason.is_none() && client.is_none() {
                match self.connect::<W>(schema, &values, max_started, &mut vocabulary.unknown) {
                    Ok(connected) => client = Some(connected),
                    Err(why) => skip_reason = Some(why),
                }
            }
            let how = match (&skip_reason, &mut client) {
                (None, Some(connected)) => {
                    let result = self
                        .with_cluster(|cluster| connected.try_kind(cluster, kind, &mut kept_types));
                    let (how, is_usable) = match result {
                        Ok(result) => result,
                        Err(error) => (Some(describe_error(&error)), false),
                    };
                    let exhausted = self
                        .cluster
                        .as_ref()
                        .is_some_and(|cluster| !cluster.has_budget());
                    if exhausted && how.is_some() {
                        // It may have had no time to respond.
                        skip_reason = Some(OUT_OF_TIME.to_owned());
                    } else if !is_usable {
                        // This is the plainest key that is no number.
                        rejects_text_keys |= has_number_keys && kind == DataKind::AffixedKeys;
                        client = None;
                        self.end();
                    }
                    skip_reason.clone().or(how)
                }
                (why, _) => why.clone(),
            };
            vocabulary
                .not_taken
                .extend(how.map(|how| UnsupportedKind { kind, how }));
        }
        vocabulary
            .not_taken
            .retain(|UnsupportedKind { kind, how }| {
                let keeps_type = kind
                    .member(0)
                    .is_some_and(|value| kept_types.contains(&discriminant(&value)));
                !(how == LOST && kind.table() == Table::Values && keeps_type)
            });
        vocabulary
    }

    /// Returns a client for a node that accepts plain values. Sets `unknown` if only the optional request fails.
    ///
    /// # Errors
    ///
    /// With the reason why none of them does, or why no more clusters are started.
    fn connect<'p, W: Workload>(
        &mut self,
        schema: &'p W::Schema,
        values: &'p [Json],
        max_started: u32,
        unknown: &mut Option<UnknownRequest>,
    ) -> Result<ProbeClient<'p, W>, String> {
        let interval = self.retry_interval();
        loop {
            if self.started >= max_started && self.cluster.is_none() {
                return Err(format!("not tried after {MAX_CLUSTERS} clusters were lost"));
            }
            let mut client = ProbeClient::<W>::new(schema, values, self);
            client.sends_optional = unknown.is_none();
            let how = match self.with_cluster(|cluster| client.find_target(cluster, interval)) {
                Ok(Ok(())) => return Ok(client),
                Ok(Err(how)) => how,
                Err(error) => describe_error(&error),
            };
            if client.sends_optional && client.step == OPTIONAL {
                let request = std::mem::take(&mut client.request_type);
                *unknown = Some(UnknownRequest { request, how });
                self.end();
                continue;
            }
            return Err(format!("not tried, as a plain value {how}"));
        }
    }
}

fn shapes(kind: DataKind) -> impl Iterator<Item = (Table, Json)> {
    (0..kind.shapes()).filter_map(move |at| Some((kind.table(), kind.member(at)?)))
}

/// Describes the error with which a request ended a cluster.
fn describe_error(error: &ProbeError) -> String {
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

/// A client that sends requests to one node of a probe cluster.
pub(super) struct ProbeClient<'p, W: Workload> {
    values: &'p [Json],
    codec: W::Codec<'p>,
    timeout: Duration,
    /// The node that receives the requests.
    target: usize,
    /// The number of requests so far.
    requests: u32,
    /// Whether the optional request is made, too.
    sends_optional: bool,
    /// The step of the last request, its type, and the error code of its response.
    step: &'static str,
    request_type: String,
    error: Option<ErrorCode>,
}

/// The result of a request, or a short description of why it failed.
type ProbeResult<T> = Result<Result<T, String>, ProbeError>;

impl<'p, W: Workload> ProbeClient<'p, W> {
    pub(super) fn new(schema: &'p W::Schema, values: &'p [Json], prober: &Prober) -> Self {
        let names = (0..prober.nodes).map(|node| prober.program.names.of(node));
        let names: Vec<_> = names.collect();
        Self {
            values,
            codec: W::Codec::new(schema, &names, 1, values),
            timeout: prober.response_timeout(),
            target: 0,
            requests: 0,
            sends_optional: true,
            step: "",
            request_type: String::new(),
            error: None,
        }
    }

    /// Tries one node after the other until one accepts a plain value.
    fn find_target(&mut self, cluster: &mut ProbeCluster, interval: Duration) -> ProbeResult<()> {
        let nodes = cluster.names().len();
        // Nodes that need consensus may still have to elect a leader.
        let rounds = if W::AGREES_FIRST { ROUNDS } else { 1 };
        let mut optional_failed = 0;
        for attempt in 0.. {
            self.target = attempt % nodes;
            let Err(how) = self.round_trip_fresh_key(cluster, 0)? else {
                break;
            };
            optional_failed += usize::from(self.step == OPTIONAL);
            if attempt + 1 == rounds * nodes || optional_failed > nodes || !cluster.has_budget() {
                return Ok(Err(how));
            }
            cluster.run_for(interval)?;
        }
        Ok(Ok(()))
    }

    /// Writes and reads all shapes of a kind. Returns what is wrong with it, if anything, and whether the
    /// cluster is still usable. Adds the JSON types of the values that were read back to `kept_types`.
    fn try_kind(
        &mut self,
        cluster: &mut ProbeCluster,
        kind: DataKind,
        kept_types: &mut Vec<Discriminant<Json>>,
    ) -> Result<(Option<String>, bool), ProbeError> {
        let mut first_problem = None;
        for (table, shape) in shapes(kind) {
            let key = match (table, &shape) {
                (Table::Keys, Json::String(key)) => Some(Key::from(key.as_str())),
                (Table::Keys, _) => continue,
                (Table::Values, _) => None,
            };
            let position = self
                .values
                .iter()
                .position(|value| key.is_none() && *value == shape);
            let position = position.unwrap_or(0);
            let mut result = self.round_trip(cluster, key.clone(), position)?;
            // It may have been refused for another reason, such as an election.
            if result.is_err() && W::AGREES_FIRST && self.round_trip_fresh_key(cluster, 0)?.is_ok()
            {
                result = self.round_trip(cluster, key, position)?;
            }
            let Err(how) = result else {
                kept_types.push(discriminant(&self.values[position]));
                continue;
            };
            // A value that it does not accept may have broken the node for later ones.
            let is_usable = self.round_trip_fresh_key(cluster, 0)?.is_ok();
            // After a loss, the other shapes show whether it keeps any value of the type.
            if first_problem.get_or_insert(how) != LOST || !is_usable {
                return Ok((first_problem, is_usable));
            }
        }
        Ok((first_problem, true))
    }

    /// Whether a node accepts a plain write.
    pub(super) fn write_plain(
        &mut self,
        cluster: &mut ProbeCluster,
        node: usize,
        timeout: Duration,
    ) -> Result<bool, ProbeError> {
        (self.target, self.timeout) = (node, timeout);
        self.write(cluster, 0)
    }

    /// Whether the node of the last request accepts the value at this position for a new key.
    pub(super) fn write(
        &mut self,
        cluster: &mut ProbeCluster,
        position: u32,
    ) -> Result<bool, ProbeError> {
        let key = W::plain_key(FIRST_FRESH_KEY + self.requests as usize);
        let Some((step, payload)) = self
            .codec
            .probe_requests(position, self.requests.into())
            .into_iter()
            .next()
        else {
            return Ok(false);
        };
        Ok(self.request(cluster, step, key, payload)?.is_ok())
    }

    /// Writes a plain value at a node and reads. Returns whether both responses are successful and have the fields that
    /// the dialect requires, and whether the read returned something.
    pub(super) fn write_and_read(
        &mut self,
        cluster: &mut ProbeCluster,
        node: usize,
    ) -> Result<(bool, bool), ProbeError> {
        self.target = node;
        let key = W::plain_key(FIRST_FRESH_KEY + self.requests as usize);
        let mut returned = Vec::new();
        for (step, payload) in self.codec.probe_requests(0, self.requests.into()) {
            if step != OPTIONAL {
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
            cluster.run_for(RETRY_INTERVAL)?;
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
        let key = key.unwrap_or_else(|| W::plain_key(FIRST_FRESH_KEY + self.requests as usize));
        let value = &self.values[position];
        let position = u32::try_from(position).unwrap_or(u32::MAX);
        for (step, payload) in self.codec.probe_requests(position, self.requests.into()) {
            if step == OPTIONAL && !self.sends_optional {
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
        self.step == OPTIONAL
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
        let (body, context) = self.codec.encode(&ClientRequest {
            id: self.requests,
            client: CLIENT.into(),
            identity: 0,
            node: u32::try_from(self.target).unwrap_or(0),
            key,
            payload,
        });
        self.requests += 1;
        self.step = step;
        self.codec.kind(&context).clone_into(&mut self.request_type);
        let response = cluster.request(self.target, &body, self.timeout)?;
        self.error = response.as_ref().and_then(ErrorCode::of);
        let Some(response) = response else {
            return Ok(Err("got no response".to_owned()));
        };
        Ok(match self.codec.decode(&context, &response) {
            Ok(reply) => {
                W::Codec::probe_result(reply).ok_or_else(|| describe_refusal(step, &response))
            }
            Err(why) => Err(format!("got an invalid response: {why}")),
        })
    }
}

/// Fails unless a read returned exactly the written value.
fn check_returned<W: Workload>(returned: &[Json], value: &Json) -> Result<(), String> {
    match returned {
        [one] if same::<W>(one, value) => Ok(()),
        [] | [Json::Null] => Err(LOST.to_owned()),
        [one] => Err(format!(
            "returned {} as {}",
            display::value(value),
            display::value(one)
        )),
        several => Err(format!(
            "returned {} as {} siblings",
            display::value(value),
            several.len()
        )),
    }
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

fn describe_refusal(step: &str, body: &Map<String, Json>) -> String {
    let code = body.get("code").filter(|code| code.is_number());
    match code {
        Some(code) => format!("{step}: error {code}"),
        None => format!("{step} refused"),
    }
}
