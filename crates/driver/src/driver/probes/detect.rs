//! Detects which dialects a program speaks.
//!
//! A probe of one or two requests rules most dialects out. The others are *confirmed* by a write and a read whose
//! responses have the right fields. A dialect that is not confirmed counts if no other one explains the program, or if
//! the program has a handler for it (`broken.rs`). Then the runs show what is wrong.

use std::{fmt, time::Duration};

use serde_json::{Map, Value as Json};
use sibcheck_base::sorting::Order;
use sibcheck_checkers::collections::Model;
use sibcheck_simulator::{
    plans::Shape,
    protocol::ErrorCode,
    with_schema,
    workloads::{Dialect, Schema as _, Topology, Workload as _, collections::TransactionOptions},
};

use crate::driver::{FailureKind, NodeFailure, NodeNames, Program, deviations};

use super::{
    Prober, broken::UnconfirmedDialect, cluster::ProbeCluster, error::ProbeError, guess,
    reaction::Reaction, refusals::Refusals, vocabulary::ProbeClient,
};

/// Why no dialect was detected.
#[derive(Debug)]
pub enum DetectionError {
    /// The node failed before the first request, or at every request.
    Failed(NodeFailure),
    /// Not returned any more: all of Maelstrom's workloads can be checked.
    Uncheckable(Uncheckable),
}

/// A healthy node that cannot be checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Uncheckable;

impl fmt::Display for Uncheckable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this program speaks a workload that cannot be checked")
    }
}

/// The outcome of probing a cluster for a dialect.
enum DialectSupport {
    /// The nodes speak the dialect.
    Supported,
    /// The nodes only reported being temporarily unavailable, as nodes of this dialect do without a leader.
    Unavailable,
    /// The nodes sent some other response.
    OtherResponse(Json),
    /// The nodes sent an error without a code, and no other response.
    UncodedError(Json),
    /// No response arrived.
    NoResponse,
}

/// The results of the probes so far.
#[derive(Default)]
struct ProbeResults {
    confirmed: Vec<Dialect>,
    /// The dialects that passed their probe, and were not confirmed.
    plausible: Vec<Dialect>,
    /// A dialect of transactions whose probe got well-formed responses with wrong results.
    well_formed: Option<Dialect>,
    /// The first dialect whose probe found the nodes temporarily unavailable, and that was not confirmed.
    unavailable: Option<Dialect>,
    /// The request types whose response was not an error with a code. After an error without a code the dialect is
    /// included, since the program may speak it.
    answered: Vec<(String, Option<Dialect>)>,
    /// The reactions to the probes of other dialects.
    refused: Refusals,
    unconfirmed: Vec<UnconfirmedDialect>,
    /// A request that the nodes have refused with a code.
    refused_request: Option<Map<String, Json>>,
}

/// A detection that has begun.
pub(super) struct Detection {
    /// The dialects, in the order in which they are reported.
    order: Vec<Dialect>,
    /// Those that are still to be probed.
    remaining: Vec<Dialect>,
    results: ProbeResults,
}

impl Detection {
    fn new(program: &Program) -> Self {
        let mut remaining = Dialect::all().to_vec();
        // A program that speaks the first of these also speaks `lin-kv`, and the last has the schema of `g-counter`.
        remaining.retain(|dialect| {
            !matches!(
                dialect,
                Dialect::Store(_) | Dialect::Collections(Model::PnCounter)
            )
        });
        remaining.retain(|dialect| {
            !dialect
                .transactions()
                .is_some_and(TransactionOptions::combines_tasks)
        });
        // It comes last, since many other stores have a `get`, too.
        remaining.retain(|dialect| *dialect != Dialect::DvvFull);
        let likely = guess::sort_by_likelihood(&mut remaining, program);
        let order = [&remaining[..], &[Dialect::DvvFull]].concat();
        // Without a hint, Maelstrom's broadcasts, counters and logs are the most common.
        remaining[likely..].order_by_key(|dialect| {
            !(dialect.is_maelstrom_workload()
                && dialect.has_shared_state()
                && dialect.transactions().is_none())
        });
        Self {
            order,
            remaining,
            results: ProbeResults::default(),
        }
    }
}

/// The description of requests without a response.
const NO_RESPONSE: &str = "no response arrived";

/// The number of attempts per node in a dialect whose nodes need consensus to respond. They may still have to elect a
/// leader.
const ROUNDS: usize = 3;

/// The age of a cluster by which its nodes have elected a leader, on a simulated clock.
const ELECTION_TIME: Duration = Duration::from_secs(10);

/// Whether an error may only mean that the node knows no leader, although its code does not say so.
fn may_lack_leader(code: ErrorCode) -> bool {
    !matches!(
        code,
        ErrorCode::NotSupported
            | ErrorCode::MalformedRequest
            | ErrorCode::TemporarilyUnavailable
            | ErrorCode::KeyDoesNotExist
            | ErrorCode::PreconditionFailed
    )
}

/// Whether a response has the form of a committed transaction of Maelstrom.
fn is_transaction(response: &Json) -> bool {
    response["type"] == "txn_ok" && response["txn"][0].is_array()
}

/// Whether a response is an error with a code.
fn is_refusal(response: &Json) -> bool {
    response.as_object().and_then(ErrorCode::of).is_some()
}

impl ProbeResults {
    /// Adds the outcome of a probe that has not confirmed its dialect, and describes it.
    ///
    /// # Errors
    ///
    /// When a failure was not caused by a request.
    fn add(
        &mut self,
        dialect: Dialect,
        kind: &str,
        outcome: Result<DialectSupport, ProbeError>,
    ) -> Result<String, NodeFailure> {
        Ok(match outcome {
            Ok(DialectSupport::Supported) => {
                self.plausible.push(dialect);
                "a response without the required fields".to_owned()
            }
            Ok(DialectSupport::Unavailable) => {
                self.unavailable.get_or_insert(dialect);
                "error 11 (temporarily unavailable)".to_owned()
            }
            Ok(DialectSupport::OtherResponse(response)) => {
                // Either dialect reads null for a lost write, but only lists can be empty.
                let has_lists = dialect
                    .transactions()
                    .is_some_and(TransactionOptions::appends_to_lists);
                let fits = response["txn"][0][2].is_array() == has_lists;
                if kind == "txn"
                    && is_transaction(&response)
                    && (fits || self.well_formed.is_none())
                {
                    self.well_formed = Some(dialect);
                }
                if !is_refusal(&response) {
                    self.answered.push((kind.to_owned(), None));
                }
                deviations::excerpt(&response.to_string())
            }
            Ok(DialectSupport::UncodedError(response)) => {
                self.answered.push((kind.to_owned(), Some(dialect)));
                deviations::excerpt(&response.to_string())
            }
            Ok(DialectSupport::NoResponse) => NO_RESPONSE.to_owned(),
            Err(ProbeError::NotStarted(failure)) => return Err(failure),
            Err(ProbeError::Failed(failure))
                if failure.kind() == FailureKind::Interrupted || failure.as_error().is_some() =>
            {
                return Err(failure);
            }
            Err(ProbeError::Failed(failure)) => failure.to_string(),
            Err(ProbeError::Untraceable(why)) => why,
            Err(ProbeError::NeverIdle) => "it never becomes idle".to_owned(),
        })
    }
}

impl Prober {
    /// Detects which dialect the program speaks. About half of all programs crash on an unknown request, and then get a new
    /// cluster.
    ///
    /// # Errors
    ///
    /// When the program fails before the first request, or responds to the read of no dialect; the last error lists the result
    /// for each dialect.
    pub fn detect(&mut self) -> Result<Dialect, DetectionError> {
        self.find_dialects(false).map(|mut found| found.remove(0))
    }

    /// Detects the dialects that the program speaks, at least one: `all` of them, or the first. With `may_rename`, a
    /// program that needs a node `n0` is probed again with Maelstrom's names, which then stay set.
    ///
    /// # Errors
    ///
    /// As [`Prober::detect`].
    pub fn dialects(
        &mut self,
        all: bool,
        may_rename: bool,
    ) -> Result<Vec<Dialect>, DetectionError> {
        let first = self.find_dialects(all);
        let names = self.program.names.clone();
        let nodes = self.nodes;
        let may_do_better = match &first {
            Ok(_) => self.misaddressed,
            Err(DetectionError::Failed(failure)) => {
                matches!(failure.kind(), FailureKind::Output | FailureKind::Death)
                    || self.misaddressed
            }
            Err(DetectionError::Uncheckable(_)) => false,
        };
        if !may_rename || !may_do_better {
            return first;
        }
        let guessed = self.guessed.take();
        // The folder of the first attempt is named in its failure.
        let folder = self.program.folder.with_extension("n0");
        let folder = std::mem::replace(&mut self.program.folder, folder);
        self.set_cluster(NodeNames::from_zero(), nodes.max(Shape::NODES));
        let second = self.find_dialects(all);
        self.remove_files();
        self.program.folder = folder;
        let count =
            |found: &Result<Vec<Dialect>, DetectionError>| found.as_ref().map_or(0, Vec::len);
        if count(&second) > count(&first) {
            self.set_cluster(NodeNames::from_zero(), nodes);
            self.remove_files();
            return second;
        }
        self.set_cluster(names, nodes);
        self.guessed = guessed;
        first
    }

    fn find_dialects(&mut self, all: bool) -> Result<Vec<Dialect>, DetectionError> {
        let found = match self.probe_dialects(all) {
            Err(DetectionError::Failed(failure)) => Err(DetectionError::Failed(
                failure.unless_disk_is_full(&self.program.folder),
            )),
            found => found,
        };
        self.end();
        if !matches!(found, Err(DetectionError::Failed(_))) {
            // The files are useful only after a failure.
            self.remove_files();
        }
        found
    }

    /// Begins the detection, and pauses it at the first dialect with shared state. Returns that, unless a probe leaves a doubt.
    pub fn first_with_shared_state(&mut self) -> Option<Dialect> {
        let detection = self.probe_until(Dialect::has_shared_state);
        let last = self
            .paused
            .insert(detection)
            .as_ref()
            .ok()?
            .results
            .confirmed
            .last()?
            .clone();
        if !last.has_shared_state() || self.misaddressed || self.inconclusive.is_some() {
            return None;
        }
        self.remove_files();
        Some(last)
    }

    /// Begins or resumes the detection, and probes until a dialect is confirmed that `is_enough`.
    fn probe_until(
        &mut self,
        is_enough: impl Fn(&Dialect) -> bool,
    ) -> Result<Detection, NodeFailure> {
        let mut detection = self
            .paused
            .take()
            .unwrap_or_else(|| Ok(Detection::new(&self.program)))?;
        let Detection {
            remaining, results, ..
        } = &mut detection;
        while !remaining.is_empty() && !results.confirmed.iter().any(&is_enough) {
            // In real time each probe is slow, so Maelstrom's workloads, which are the most common, come first.
            let common = |dialect: &Dialect| dialect.model().is_some();
            let next = remaining
                .iter()
                .position(common)
                .filter(|_| !self.simulated);
            let dialect = remaining.remove(next.unwrap_or(0));
            self.probe_dialect(dialect.clone(), results)?;
            if dialect == Dialect::Dvv && results.confirmed.contains(&dialect) {
                remaining.push(Dialect::DvvFull);
            } else if remaining.is_empty()
                && !results.confirmed.iter().any(Dialect::has_shared_state)
            {
                // Without `dvv`, only responses with all their fields are evidence.
                let mut own = ProbeResults::default();
                self.probe_dialect(Dialect::DvvFull, &mut own)?;
                results.confirmed.append(&mut own.confirmed);
            }
        }
        Ok(detection)
    }

    fn probe_dialects(&mut self, all: bool) -> Result<Vec<Dialect>, DetectionError> {
        let Detection {
            order, mut results, ..
        } = self.probe_until(|_| !all).map_err(DetectionError::Failed)?;
        results
            .confirmed
            .order_by_key(|dialect| order.iter().position(|other| other == dialect));
        let unconfirmed = std::mem::take(&mut results.unconfirmed);
        let mut found = self.choose_dialects(results)?;
        if all {
            self.add_broken(&mut found, &unconfirmed);
        }
        Ok(found)
    }

    /// The confirmed dialects. If none of them has shared state, the likeliest other one is added.
    fn choose_dialects(&mut self, results: ProbeResults) -> Result<Vec<Dialect>, DetectionError> {
        let ProbeResults {
            mut confirmed,
            plausible,
            well_formed,
            unavailable,
            answered,
            refused,
            ..
        } = results;
        // A program that responds to only one request type is taken to support it.
        let only_answered = answered
            .first()
            .filter(|(kind, _)| answered.iter().all(|(other, _)| other == kind));
        let uncoded = if confirmed.is_empty() {
            only_answered.and_then(|(_, dialect)| dialect.clone())
        } else {
            None
        };
        self.guessed = None;
        if confirmed.iter().any(Dialect::has_shared_state) {
            return Ok(confirmed);
        }
        // A response that the program also gives to a meaningless request is no evidence.
        let suspected = !plausible.is_empty() || unavailable.is_some() || uncoded.is_some();
        let control = suspected.then(|| self.send_unknown_request()).flatten();
        let control = control.unwrap_or_default();
        let accepts_anything = control
            .get("type")
            .is_some_and(|kind| kind == "no_such_request_ok");
        let refuses_anything = ErrorCode::of(&control) == Some(ErrorCode::TemporarilyUnavailable);
        let unavailable = if confirmed.is_empty() || !refuses_anything {
            unavailable
        } else {
            None
        };
        // A right result is better evidence than a wrong one, whatever came after it.
        let unconfirmed = if accepts_anything {
            well_formed
        } else {
            let right = plausible.into_iter().next();
            right.or(well_formed).or(unavailable).or(uncoded)
        };
        self.guessed.clone_from(&unconfirmed);
        confirmed.extend(unconfirmed);
        if !confirmed.is_empty() {
            return Ok(confirmed);
        }
        Err(DetectionError::Failed(
            refused.into_failure(self.program.names.of(0).as_str()),
        ))
    }

    /// Probes for one dialect, and adds the result.
    ///
    /// # Errors
    ///
    /// When a failure was not caused by a request.
    fn probe_dialect(
        &mut self,
        dialect: Dialect,
        results: &mut ProbeResults,
    ) -> Result<(), NodeFailure> {
        let (greeting, probe) = with_schema!(dialect.schema(), W, schema => {
            (schema.greeting(&[], Topology::default()), schema.probe())
        });
        let kind = probe.first().and_then(|body| body.get("type")?.as_str());
        let kind = kind.unwrap_or_default().to_owned();
        let mut was_greeted = false;
        let mut has_hung = false;
        let outcome = self.try_dialect(&dialect, &mut was_greeted, &mut has_hung);
        let is_silent = matches!(outcome, Ok(DialectSupport::NoResponse));
        let log = if is_silent {
            self.cluster.as_mut().map(ProbeCluster::take_log)
        } else {
            None
        };
        let has_logged = log.as_ref().is_some_and(|log| !log.is_empty());
        let is_confirmed = matches!(
            outcome,
            Ok(DialectSupport::Supported | DialectSupport::Unavailable)
        ) && self.confirms(&dialect);
        if is_confirmed {
            self.end();
            results.confirmed.push(dialect);
            return Ok(());
        }
        let is_refused =
            matches!(&outcome, Ok(DialectSupport::OtherResponse(response)) if is_refusal(response));
        let is_unsupported = matches!(&outcome, Ok(DialectSupport::OtherResponse(Json::Object(body))) if ErrorCode::of(body) == Some(ErrorCode::NotSupported));
        let is_plausible = matches!(outcome, Ok(DialectSupport::Supported));
        let failed_after_greeting = was_greeted && (is_silent || outcome.is_err());
        let description = results.add(dialect.clone(), &kind, outcome)?;
        results.refused.add(kind.clone(), &description);
        let requests = serde_json::json!([greeting, probe]).to_string();
        let reaction = Reaction::new(&requests, &log.unwrap_or(description));
        let one = UnconfirmedDialect {
            dialect,
            kind,
            reaction,
            is_plausible,
            failed_after_greeting,
            has_hung,
        };
        // Unless the program refused or ignored the request, that may have changed its state or killed a thread. In real time a
        // restart for each unanswered request costs too much.
        let is_ignored = is_silent
            && (!self.simulated
                || !was_greeted
                    && (!has_logged || one.has_common_reaction(&results.unconfirmed))
                    && self.still_responds(results));
        if is_refused && results.refused_request.is_none() {
            results.refused_request = probe.first().cloned();
        }
        if !is_refused && !is_ignored {
            self.end();
        }
        results.unconfirmed.extend((!is_unsupported).then_some(one));
        Ok(())
    }

    /// Whether the cluster still serves a confirmed dialect, or else responds to a request that it has refused before.
    fn still_responds(&mut self, results: &ProbeResults) -> bool {
        if let Some(known) = results.confirmed.last() {
            return self.confirms(known);
        }
        let refused = results.refused_request.as_ref();
        refused.is_some_and(|body| self.responds_to(body))
    }

    /// Whether some node accepts a write in this dialect, and returns a value for a read.
    fn confirms(&mut self, dialect: &Dialect) -> bool {
        with_schema!(dialect.schema(), W, schema => {
            let values = [W::plain_value(0, true)];
            let mut client = ProbeClient::<W>::new(schema, &values, self);
            let confirmed = self.with_cluster(|cluster| {
                let nodes = cluster.names().len();
                for attempt in 0..ROUNDS * nodes {
                    if client.write_and_read(cluster, attempt % nodes)? == (true, true) {
                        return Ok(true);
                    }
                    cluster.pause()?;
                }
                Ok(false)
            });
            confirmed.unwrap_or(false)
        })
    }

    /// Sends a meaningless request and returns the response.
    fn send_unknown_request(&mut self) -> Option<Map<String, Json>> {
        let body = Map::from_iter([("type".to_owned(), "no_such_request".into())]);
        let response = self.with_cluster(|cluster| cluster.request(0, &body));
        response.ok().flatten()
    }

    /// Sends a dialect's probe to one node after the other, until a response is conclusive.
    /// Sets `was_greeted` if the nodes accept its greeting, and `has_hung` if a request gets no response.
    fn try_dialect(
        &mut self,
        dialect: &Dialect,
        was_greeted: &mut bool,
        has_hung: &mut bool,
    ) -> Result<DialectSupport, ProbeError> {
        with_schema!(dialect.schema(), W, schema => {
            let probe = schema.probe();
            self.with_cluster(|cluster| {
                let nodes = cluster.names().len();
                cluster.take_log();
                if let Some(greeting) = schema.greeting(cluster.names(), Topology::default()) {
                    let accepts = |response: &Map<String, Json>| response.get("type").is_some_and(|kind| kind != "error");
                    *was_greeted = cluster.request_all(&greeting, nodes)?.iter().any(accepts);
                }
                // Nodes that need consensus may still have to elect a leader, or block each other.
                let attempts = if W::AGREES_FIRST { ROUNDS * nodes } else { 1 };
                let mut outcome = DialectSupport::NoResponse;
                for attempt in 0..attempts {
                    for (at, body) in probe.iter().enumerate() {
                        let mut response = None;
                        // A store may abort any transaction, and copies of one at several nodes may conflict.
                        for round in 0..ROUNDS {
                            response = if W::AGREES_FIRST || round > 0 {
                                cluster.request(attempt % nodes, body)?
                            } else {
                                cluster.request_all(body, 1)?.into_iter().next()
                            };
                            let code = response.as_ref().and_then(ErrorCode::of);
                            if matches!(code, Some(ErrorCode::Abort | ErrorCode::TxnConflict)) {
                                continue;
                            }
                            // Nodes may still be creating their keys, or applying the probe's write.
                            let is_early = !W::AGREES_FIRST && response.clone().map(Json::Object).is_some_and(|response| {
                                let is_stale = at + 1 == probe.len() && is_transaction(&response);
                                (is_stale || code == Some(ErrorCode::KeyDoesNotExist)) && !schema.shows_support(&response)
                            });
                            if !is_early {
                                break;
                            }
                            cluster.pause()?;
                        }
                        let Some(response) = response else {
                            *has_hung = true;
                            continue;
                        };
                        let code = ErrorCode::of(&response);
                        // Without `in_reply_to`, equal responses compare equal across dialects.
                        let mut response = response;
                        response.remove("in_reply_to");
                        let response = Json::Object(response);
                        // A node that is not the leader may send this error for any request.
                        if code == Some(ErrorCode::TemporarilyUnavailable) {
                            outcome = DialectSupport::OtherResponse(response);
                        } else if W::AGREES_FIRST && code.is_some_and(may_lack_leader) {
                            outcome = DialectSupport::OtherResponse(response);
                            if cluster.is_simulated() {
                                cluster.run_for(ELECTION_TIME.saturating_sub(cluster.time()))?;
                            }
                        } else if code.is_none() && response["type"] == "error" {
                            outcome = DialectSupport::UncodedError(response);
                        } else if schema.shows_support(&response) {
                            return Ok(DialectSupport::Supported);
                        } else if code.is_none() && at + 1 < probe.len() {
                            // The next response decides.
                            outcome = DialectSupport::OtherResponse(response);
                        } else {
                            return Ok(DialectSupport::OtherResponse(response));
                        }
                    }
                    if !cluster.has_budget() {
                        break;
                    }
                    if attempt + 1 < attempts {
                        cluster.pause()?;
                    }
                }
                Ok(match outcome {
                    // Nothing contradicts that it speaks the dialect.
                    DialectSupport::OtherResponse(response) if schema.shows_support(&response) => DialectSupport::Unavailable,
                    outcome => outcome,
                })
            })
        })
    }
}
