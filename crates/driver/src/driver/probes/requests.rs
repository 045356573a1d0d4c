//! Probes whether a program handles an optional request: compare-and-set, `delete`, `join` or `leave`.
//!
//! A request is unsupported only if it gets error 10, or if the program treats it exactly as it treats the same request
//! under a made-up type. Any other request is handled, however badly, and the runs show what is wrong with it.

use serde_json::{Map, Value as Json};
use sibcheck_simulator::{protocol::ErrorCode, with_schema, workloads::Workload};
use sibcheck_stores::Change;

use super::{
    Prober,
    cluster::ProbeCluster,
    error::ProbeError,
    reaction::Reaction,
    vocabulary::{OptionalRequest, ProbeClient, Problem, describe_error},
};
use crate::driver::FailureKind;

/// What a probe has seen of an optional request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Support {
    /// The program handles the request.
    Handled,
    /// The program handles the request, but failed in this way.
    Failed(Problem),
    /// The program does not know the request, by this observation.
    Unsupported(String),
    /// The probe got no answer.
    Unknown,
}

impl Support {
    /// Whether the runs have to send the request.
    pub const fn is_demanded(&self) -> bool {
        matches!(self, Self::Handled | Self::Failed(_))
    }
}

/// What became of one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Response {
        /// Whether its type is that of the request with `_ok`.
        is_acknowledged: bool,
        is_error: bool,
        code: Option<ErrorCode>,
        /// Whether the key no longer had its value afterwards.
        has_effect: bool,
    },
    Silence,
    NodeFailure,
}

impl Outcome {
    /// Whether a compare-and-set has found another value, or none.
    fn is_mismatch(self, request: OptionalRequest) -> bool {
        let Self::Response { code, .. } = self else {
            return false;
        };
        request == OptionalRequest::Cas
            && matches!(
                code,
                Some(ErrorCode::PreconditionFailed | ErrorCode::KeyDoesNotExist)
            )
    }

    /// The answer, if this outcome needs no comparison with a made-up request.
    fn decides(self, request: OptionalRequest) -> Option<Support> {
        match self {
            Self::Response {
                code: Some(ErrorCode::NotSupported),
                ..
            } => Some(Support::Unsupported("error 10".to_owned())),
            Self::Response {
                is_acknowledged: true,
                has_effect: true,
                ..
            } => Some(Support::Handled),
            _ => self.is_mismatch(request).then_some(Support::Handled),
        }
    }
}

/// What a program did with the requests of one probe.
#[derive(Default)]
struct Observation {
    /// The real type of the requests.
    kind: String,
    /// Their bodies, as they were sent.
    sent: Vec<Json>,
    outcomes: Vec<Outcome>,
    /// The responses, the log during a silence, and the failure of a node.
    text: String,
    /// The first thing that went wrong.
    failure: Option<Problem>,
}

impl Observation {
    /// Sends the requests to a node that has just accepted a write of their key. Returns whether that node still responds.
    fn record<W: Workload>(
        &mut self,
        client: &mut ProbeClient<'_, W>,
        cluster: &mut ProbeCluster,
        request: OptionalRequest,
        is_made_up: bool,
    ) -> Result<bool, ProbeError> {
        let key = client.unused_key();
        if !client.write_or_read_back(cluster, key, false)? {
            return Ok(false);
        }
        let mut had_value = client.has_plain_value(cluster, key)?;
        for mut body in client.bodies(request, key) {
            type_of(&body).clone_into(&mut self.kind);
            if is_made_up {
                body.insert("type".to_owned(), made_up(&self.kind).into());
            }
            self.sent.push(body.clone().into());
            cluster.take_log();
            let Some(response) = client.send(cluster, &body)? else {
                self.outcomes.push(Outcome::Silence);
                self.text += &cluster.take_log();
                self.failure.get_or_insert_with(Problem::silence);
                continue;
            };
            let remains = client.has_plain_value(cluster, key)?;
            let is_error = type_of(&response) == "error";
            let code = ErrorCode::of(&response);
            let outcome = Outcome::Response {
                is_acknowledged: type_of(&response).strip_suffix("_ok") == Some(type_of(&body)),
                is_error,
                code,
                has_effect: had_value == Some(true) && remains == Some(false),
            };
            had_value = remains;
            self.outcomes.push(outcome);
            self.text += &Json::Object(response).to_string();
            if is_error && !outcome.is_mismatch(request) {
                self.failure
                    .get_or_insert(Problem::of_error("response", code));
            }
            if outcome.decides(request).is_some() {
                break;
            }
        }
        Ok(had_value.is_some() && !self.outcomes.contains(&Outcome::Silence))
    }

    fn reaction(&self) -> Reaction {
        Reaction::new(&Json::from(self.sent.clone()).to_string(), &self.text)
    }

    /// The answer if a made-up request is treated in the same way.
    fn into_like_made_up(self) -> Support {
        let how = self
            .failure
            .map_or_else(|| "got a response".to_owned(), |how| how.to_string());
        Support::Unsupported(format!("{how}, like a made-up request"))
    }
}

fn type_of(body: &Map<String, Json>) -> &str {
    body.get("type").and_then(Json::as_str).unwrap_or_default()
}

/// A type that differs only in its last letter. A log line is then cut off at the same place, and an interpreter suggests
/// the same similar names.
fn made_up(kind: &str) -> String {
    let mut name = kind.to_owned();
    let other = if name.pop() == Some('q') { 'z' } else { 'q' };
    name.push(other);
    name
}

impl Prober {
    /// Whether the nodes handle the requests to join and to leave.
    pub fn accepts_membership_changes(&mut self) -> bool {
        let dialect = self.program.dialect.clone();
        let support = with_schema!(dialect.schema(), W, schema => {
            let values = [W::plain_value(0, true)];
            let mut client = ProbeClient::<W>::new(schema, &values, self);
            self.membership_support(&mut client)
        });
        self.end();
        self.remove_files();
        support.is_demanded()
    }

    /// Probes `join`, and then `leave`, since a run sends only both.
    pub(super) fn membership_support<W: Workload>(
        &mut self,
        client: &mut ProbeClient<'_, W>,
    ) -> Support {
        let join = self.support(client, OptionalRequest::Membership(Change::Join));
        if !join.is_demanded() {
            return join;
        }
        match self.support(client, OptionalRequest::Membership(Change::Leave)) {
            Support::Unsupported(how) => Support::Unsupported(format!("leave: {how}")),
            _ => join,
        }
    }

    /// Probes one request. The cluster stays if it is still usable.
    pub(super) fn support<W: Workload>(
        &mut self,
        client: &mut ProbeClient<'_, W>,
        request: OptionalRequest,
    ) -> Support {
        // The runs report the deaths that count.
        let deaths = std::mem::take(&mut self.deaths);
        let support = self.compare_with_made_up(client, request);
        self.deaths = deaths;
        support.unwrap_or(Support::Unknown)
    }

    fn compare_with_made_up<W: Workload>(
        &mut self,
        client: &mut ProbeClient<'_, W>,
        request: OptionalRequest,
    ) -> Option<Support> {
        let peer_types = self.peer_types.clone();
        let mut is_repeated = false;
        loop {
            let own = self.observe(client, request, false)?;
            let is_extension = request != OptionalRequest::Cas;
            let mut differs_only_in_words = false;
            match own.outcomes.last()?.decides(request) {
                Some(Support::Handled) => {}
                Some(support) => return Some(support),
                None if is_extension && own.failure.is_some() && peer_types.contains(&own.kind) => {
                    let how = "it is a message between the nodes";
                    return Some(Support::Unsupported(how.to_owned()));
                }
                None => {
                    let control = self.observe(client, request, true)?;
                    if own.outcomes == control.outcomes {
                        if own.reaction().is_like(&control.reaction()) {
                            return Some(own.into_like_made_up());
                        }
                        differs_only_in_words = true;
                    }
                }
            }
            // A log may have its words from earlier requests or from a timer, and an election may swallow a request.
            let is_in_doubt =
                differs_only_in_words || matches!(own.failure, Some(Problem::Indefinite(_)));
            if is_repeated || !is_in_doubt {
                return Some(own.failure.map_or(Support::Handled, Support::Failed));
            }
            is_repeated = true;
            self.end();
        }
    }

    /// Sends a request, under its own type or a made-up one. `None` if the probe did not get that far, or had no time.
    fn observe<W: Workload>(
        &mut self,
        client: &mut ProbeClient<'_, W>,
        request: OptionalRequest,
        is_made_up: bool,
    ) -> Option<Observation> {
        if self.cluster.is_none() {
            client.reset();
        }
        let mut observed = Observation::default();
        let result = self.with_cluster(|cluster| {
            observed = Observation::default();
            let is_usable = observed.record(client, cluster, request, is_made_up)?;
            Ok(cluster.has_budget().then_some(is_usable))
        });
        let may_have_left = request == OptionalRequest::Membership(Change::Leave);
        if may_have_left || !matches!(result, Ok(Some(true))) {
            self.end();
        }
        match &result {
            Ok(Some(_)) => {}
            Err(error @ ProbeError::Failed(failure))
                if failure.kind() != FailureKind::BusyMachine =>
            {
                observed.outcomes.push(Outcome::NodeFailure);
                observed.text += &failure.clone().without_place().to_string();
                observed.failure = Some(Problem::Failed(describe_error(error)));
            }
            Ok(None) | Err(_) => return None,
        }
        (!observed.sent.is_empty()).then_some(observed)
    }
}
