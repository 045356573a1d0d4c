//! Probes which kinds of keys and values the runs of a program may have, and whether they have compare-and-sets.
//!
//! The shapes of each kind are written one after the other, and read back.
//!
//! - A kind of keys is unsupported if any shape fails in any way.
//! - A type of values is unsupported if its plainest value fails in any way, since Maelstrom sends only small integers.
//! - Otherwise a kind of values is unsupported only if a shape gets a definite error. Any other failure keeps the kind in the
//!   runs, which then prove it. Arrays and objects hold values of other types, so only their loss is such a failure.
//!
//! Whether two keys or values are mistaken for one another is not probed, since that is a violation.
//!
//! One cluster is used for all kinds as long as it runs, responds, and still accepts plain values, so the outcome is
//! the same for every cluster of a deterministic program. All requests go to one node that accepts them. This costs two
//! or three requests per shape, about three hundred in all, and a new cluster for each that was lost.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sibcheck_base::{sorting::Order, stopwatch::Stopwatch};
use sibcheck_simulator::{
    plans::{DataKind, Table},
    with_schema,
    workloads::Workload,
};

use super::{
    Prober,
    requests::Support,
    vocabulary::{OptionalRequest, ProbeClient, Problem, describe_error},
};

/// A kind of keys or values that the runs leave out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsupportedKind {
    /// The kind.
    pub kind: DataKind,
    /// The observation, in a few words.
    pub how: String,
    /// Whether the probe did not get as far as this kind, so that the program may accept it.
    #[serde(default)]
    pub is_untested: bool,
}

/// A request of the dialect that a program does not support. Stores can be checked without it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnknownRequest {
    /// Its type.
    pub request: String,
    /// The observation, in a few words.
    pub how: String,
}

/// The parts of its dialect's schema that a program accepts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Vocabulary {
    /// The kinds of keys and values that the runs leave out, in the order of [`DataKind::ALL`]; all kinds, if the program
    /// does not even accept plain ones.
    pub not_taken: Vec<UnsupportedKind>,
    /// The request that it does not support, if any: compare-and-set.
    pub unknown: Option<UnknownRequest>,
    /// The kinds of values that are demanded although they have failed, each with the observation.
    pub failed_kinds: Vec<(DataKind, Problem)>,
    /// How compare-and-set has failed, if it is demanded all the same.
    pub failed_cas: Option<Problem>,
}

/// After this many clusters have died, hung or become useless, no more kinds are probed.
const MAX_CLUSTERS: u32 = 5;

/// The time limit for everything; kinds that are left then are not probed.
const TIME_LIMIT: Duration = Duration::from_secs(20);

/// The reason for the kinds that are left when the time limit expires.
const OUT_OF_TIME: &str = "the probe ran out of time";

impl Prober {
    /// Probes which parts of its dialect's schema the program accepts. `should_continue` is called between kinds, and
    /// stops the probe when it returns false.
    pub fn vocabulary(&mut self, should_continue: impl Fn() -> bool) -> Vocabulary {
        let dialect = self.program.dialect.clone();
        let found = with_schema!(dialect.schema(), W, schema => {
            let values = all_values::<W>();
            let probe = KindProbe {
                client: ProbeClient::<W>::new(schema, &values, self),
                max_started: self.started + MAX_CLUSTERS,
                prober: self,
                should_continue: &should_continue,
                watch: Stopwatch::start(),
                is_connected: false,
                types: BTreeMap::new(),
                rejects_text_keys: false,
                found: Vocabulary::default(),
            };
            probe.run()
        });
        self.end();
        self.remove_files();
        found
    }
}

/// Two plain values, and then all others that are probed.
fn all_values<W: Workload>() -> Vec<Json> {
    let mut values = vec![W::plain_value(0, true), W::plain_value(1, true)];
    for kind in DataKind::ALL {
        let Some(plainest) = kind.plainest_value() else {
            continue;
        };
        for value in kind.samples().into_iter().chain([plainest]) {
            if !values.contains(&value) {
                values.push(value);
            }
        }
    }
    values
}

/// All kinds. Integers and texts come first, since each unsupported type may cost one of the few clusters.
fn kinds_in_order() -> Vec<DataKind> {
    let mut kinds = DataKind::ALL.to_vec();
    kinds.order_by_key(|kind| {
        let is_text = kind.plainest_value().is_some_and(|value| value.is_string());
        !is_text && *kind != DataKind::Integers
    });
    kinds
}

/// The probe of all kinds. Its methods fail with the reason why it cannot go on.
struct KindProbe<'a, 'p, W: Workload> {
    prober: &'a mut Prober,
    client: ProbeClient<'p, W>,
    should_continue: &'a dyn Fn() -> bool,
    watch: Stopwatch,
    /// The number of started clusters at which no further one is started.
    max_started: u32,
    /// Whether the client has a node that accepts plain values.
    is_connected: bool,
    /// What went wrong with the plainest value of each type, by the text of that value.
    types: BTreeMap<String, Option<Problem>>,
    /// Whether the plainest key that is no number has broken a node.
    rejects_text_keys: bool,
    found: Vocabulary,
}

impl<W: Workload> KindProbe<'_, '_, W> {
    fn run(mut self) -> Vocabulary {
        self.probe_cas();
        let mut end = None;
        for kind in kinds_in_order() {
            let result = end.take().map_or_else(|| self.probe_kind(kind), Err);
            end = result.clone().err();
            if let Ok(Some(how)) | Err(how) = result {
                self.found.not_taken.push(UnsupportedKind {
                    kind,
                    how,
                    is_untested: end.is_some(),
                });
            }
        }
        self.found.not_taken.order_by_key(|each| each.kind);
        self.found
    }

    fn probe_cas(&mut self) {
        let Some(request) = self.client.cas_type() else {
            return;
        };
        let started = self.prober.started;
        match self.prober.support(&mut self.client, OptionalRequest::Cas) {
            Support::Unsupported(how) => {
                self.client.sends_cas = false;
                self.found.unknown = Some(UnknownRequest { request, how });
            }
            Support::Failed(how) => self.found.failed_cas = Some(how),
            Support::Handled | Support::Unknown => {}
        }
        // The kinds go on with the last of its clusters, if that is left.
        let lost =
            (self.prober.started - started).saturating_sub(self.prober.cluster.is_some().into());
        self.max_started += lost;
    }

    /// Returns why a kind is unsupported, if it is.
    fn probe_kind(&mut self, kind: DataKind) -> Result<Option<String>, String> {
        let Some(plainest) = kind.plainest_value() else {
            return self.probe_keys(kind);
        };
        let is_left_out = |each: &UnsupportedKind| each.kind == DataKind::Integers;
        if kind == DataKind::NegativeIntegers && self.found.not_taken.iter().any(is_left_out) {
            return Ok(Some("they are integers, too".to_owned()));
        }
        let is_container = plainest.is_array() || plainest.is_object();
        let name = plainest.to_string();
        if !self.types.contains_key(&name) {
            let problem = self.round_trips(Table::Values, &[plainest])?;
            self.types.insert(name.clone(), problem);
        }
        if let Some(Some(problem)) = self.types.get(&name) {
            return Ok(Some(problem.to_string()));
        }
        Ok(match self.round_trips(Table::Values, &kind.samples())? {
            None => None,
            Some(Problem::Refused(how)) => Some(how),
            Some(Problem::Indefinite(how) | Problem::Failed(how)) if is_container => Some(how),
            Some(problem) => {
                self.found.failed_kinds.push((kind, problem));
                None
            }
        })
    }

    fn probe_keys(&mut self, kind: DataKind) -> Result<Option<String>, String> {
        if self.rejects_text_keys {
            return Ok(Some("is a text, like a key that broke the node".to_owned()));
        }
        let problem = self.round_trips(Table::Keys, &kind.samples())?;
        let has_number_keys = W::plain_key(0).as_str().parse::<u64>().is_ok();
        self.rejects_text_keys =
            has_number_keys && kind == DataKind::AffixedKeys && !self.is_connected;
        Ok(problem.map(|problem| problem.to_string()))
    }

    /// Writes and reads some keys or values, and returns what went wrong.
    fn round_trips(&mut self, table: Table, shapes: &[Json]) -> Result<Option<Problem>, String> {
        let cluster = self.prober.cluster.as_ref();
        let limit = cluster.map_or(TIME_LIMIT, |cluster| cluster.extended(TIME_LIMIT));
        if self.watch.elapsed() > limit || !(self.should_continue)() {
            return Err(OUT_OF_TIME.to_owned());
        }
        self.connect()?;
        let result = self
            .prober
            .with_cluster(|cluster| self.client.try_shapes(cluster, table, shapes));
        let (problem, is_usable) =
            result.unwrap_or_else(|error| (Some(Problem::Failed(describe_error(&error))), false));
        let cluster = self.prober.cluster.as_ref();
        if problem.is_some() && cluster.is_some_and(|cluster| !cluster.has_budget()) {
            // It may have had no time to respond.
            return Err(OUT_OF_TIME.to_owned());
        }
        if !is_usable {
            self.is_connected = false;
            self.prober.end();
        }
        Ok(problem)
    }

    /// Finds a node that accepts plain values. If only compare-and-set fails there, the probe goes on without it.
    fn connect(&mut self) -> Result<(), String> {
        while !self.is_connected {
            if self.prober.cluster.is_none() {
                if self.prober.started >= self.max_started {
                    return Err(format!("the probe had lost {MAX_CLUSTERS} clusters"));
                }
                self.client.reset();
            }
            let result = self
                .prober
                .with_cluster(|cluster| self.client.find_target(cluster));
            let how = match result {
                Ok(Ok(())) => break,
                Ok(Err(problem)) => problem,
                Err(error) => Problem::Failed(describe_error(&error)),
            };
            if !self.client.sends_cas || !self.client.has_just_sent_cas() {
                return Err(format!("a plain value failed ({how})"));
            }
            self.client.sends_cas = false;
            self.found.failed_cas = Some(how);
            self.prober.end();
        }
        self.is_connected = true;
        Ok(())
    }
}
