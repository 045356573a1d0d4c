//! Finds out which kinds of keys and values a program accepts, and whether it knows all requests.
//!
//! For each kind, all its shapes are written one after the other, and read back. A kind counts as not
//! accepted when one of them is refused, not answered, or returned as something else: tests for
//! siblings need not care about such values, which would only hide real findings. Whether two keys or
//! values are mistaken for one another is *not* tried here, since that is a violation.
//!
//! One cluster is used for all kinds as long as it lives, answers, and still accepts plain values, so
//! the outcome is the same for every cluster of a deterministic program. All requests go to one node that
//! accepts them. This costs two requests per shape, about two hundred in all, and a new cluster for each that
//! was lost.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_checkers_core::{numbers::make_numbers_exact, shown};
use sibcheck_simulator::{
    plans::{Kind, Table},
    with_words,
    workloads::{Codec, Request, Workload},
};
use sibcheck_stores::Key;

use crate::driver::FailureKind;

use super::{BETWEEN_ATTEMPTS, Prober, Program, cluster::Cluster, halt::Halt};

/// A kind of keys or values that a program does not accept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsupportedKind {
    /// The kind.
    pub kind: Kind,
    /// The result, in a few words.
    pub how: String,
}

/// A request of the dialect that a program does not know. Stores can be checked without it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnknownRequest {
    /// Its type.
    pub request: String,
    /// The result, in a few words.
    pub how: String,
}

/// What a program accepts of the words of its dialect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Vocabulary {
    /// The kinds of keys and values that it does not accept, in the order of [`Kind::ALL`]; all kinds, if it
    /// does not even accept plain ones.
    pub not_taken: Vec<UnsupportedKind>,
    /// The request that it does not know, if any: compare-and-set.
    pub unknown: Option<UnknownRequest>,
}

/// After this many clusters have died, hung or become useless, no more kinds are tried.
const MOST_CLUSTERS: u32 = 5;

/// The time limit for everything; kinds that are left then are not tried.
const BUDGET: Duration = Duration::from_secs(20);

/// What is said of kinds that are left when the time is over.
const NO_TIME: &str = "not tried for want of time";

/// How often each node is asked for a plain value before nodes that agree first are given up.
pub(super) const ROUNDS: usize = 4;

/// The first of the plain keys that are used for values, each key once.
const OWN_KEYS: usize = 1_000;

/// The name of the client.
const CLIENT: &str = "c1";

/// The step of a trial that a store need not know.
const OPTIONAL: &str = "compare-and-set";

/// The kinds of keys and values that a program does not accept when a single node of it is asked; see
/// [`Prober::vocabulary`].
#[deprecated(note = "use `Trials::vocabulary`, which asks a whole cluster")]
pub fn kinds_not_taken(program: &Program, go_on: impl Fn() -> bool) -> Vec<UnsupportedKind> {
    Prober::new(program, 1).vocabulary(go_on).not_taken
}

impl Prober {
    /// Finds out what the program accepts of the words of its dialect. `go_on` is called between kinds, and
    /// stops the search when it returns false.
    pub fn vocabulary(&mut self, go_on: impl Fn() -> bool) -> Vocabulary {
        let dialect = self.program.dialect.clone();
        let found = with_words!(dialect.words(), W, words => {
            self.vocabulary_of::<W>(words, go_on)
        });
        self.end();
        // Nothing here counts as a failure.
        self.remove_files();
        found
    }

    fn vocabulary_of<W: Workload>(
        &mut self,
        words: &W::Words,
        go_on: impl Fn() -> bool,
    ) -> Vocabulary {
        let shapes = Kind::ALL.into_iter().flat_map(shapes);
        let mut values = vec![W::plain_value(0, true)];
        values
            .extend(shapes.filter_map(|(table, shape)| (table == Table::Values).then_some(shape)));
        let watch = Stopwatch::start();
        let most = self.started + MOST_CLUSTERS;
        let mut vocabulary = Vocabulary::default();
        let mut talk = None;
        let mut given_up = None;
        for kind in Kind::ALL {
            if given_up.is_none() && (watch.elapsed() > BUDGET || !go_on()) {
                given_up = Some(NO_TIME.to_owned());
            }
            if given_up.is_none() && talk.is_none() {
                match self.begin_talk::<W>(words, &values, most, &mut vocabulary.unknown) {
                    Ok(begun) => talk = Some(begun),
                    Err(why) => given_up = Some(why),
                }
            }
            let how = match (&given_up, &mut talk) {
                (None, Some(speaking)) => {
                    let tried = self.ask(|cluster| speaking.try_kind(cluster, kind));
                    let (how, of_use) = match tried {
                        Ok(tried) => tried,
                        Err(halt) => (Some(died(&halt)), false),
                    };
                    let over = self
                        .cluster
                        .as_ref()
                        .is_some_and(|cluster| !cluster.goes_on());
                    if over && how.is_some() {
                        // It may have had no time to answer.
                        given_up = Some(NO_TIME.to_owned());
                    } else if !of_use {
                        talk = None;
                        self.end();
                    }
                    given_up.clone().or(how)
                }
                (why, _) => why.clone(),
            };
            vocabulary
                .not_taken
                .extend(how.map(|how| UnsupportedKind { kind, how }));
        }
        vocabulary
    }

    /// Finds a node that accepts plain values. Notes if it knows all requests but one.
    ///
    /// # Errors
    ///
    /// With the reason why none of them does, or why no more clusters are started.
    fn begin_talk<'p, W: Workload>(
        &mut self,
        words: &'p W::Words,
        values: &'p [Json],
        most: u32,
        unknown: &mut Option<UnknownRequest>,
    ) -> Result<Talk<'p, W>, String> {
        let between = self.between_attempts();
        loop {
            if self.started >= most && self.cluster.is_none() {
                return Err(format!(
                    "not tried after {MOST_CLUSTERS} clusters were lost"
                ));
            }
            let mut talk = Talk::<W>::new(words, values, self);
            talk.knows_all = unknown.is_none();
            let how = match self.ask(|cluster| talk.find_home(cluster, between)) {
                Ok(Ok(())) => return Ok(talk),
                Ok(Err(how)) => how,
                Err(halt) => died(&halt),
            };
            if talk.knows_all && talk.step == OPTIONAL {
                let request = std::mem::take(&mut talk.request);
                *unknown = Some(UnknownRequest { request, how });
                self.end();
                continue;
            }
            return Err(format!("not tried, as a plain value {how}"));
        }
    }
}

fn shapes(kind: Kind) -> impl Iterator<Item = (Table, Json)> {
    (0..kind.shapes()).filter_map(move |at| Some((kind.table(), kind.member(at)?)))
}

/// The result of a request that ended a cluster.
fn died(halt: &Halt) -> String {
    match halt {
        Halt::Failed(failure) if failure.kind() == FailureKind::Death => "died of it".to_owned(),
        Halt::Failed(failure) | Halt::NotStarted(failure) => {
            failure.clone().without_place().to_string()
        }
        Halt::Unfit(why) => why.clone(),
        Halt::Restless => "never becomes idle".to_owned(),
    }
}

/// The requests to one node of a cluster.
pub(super) struct Talk<'p, W: Workload> {
    values: &'p [Json],
    speaker: W::Speaker<'p>,
    patience: Duration,
    /// The node that is asked.
    home: usize,
    /// The number of requests so far.
    asked: u32,
    /// Whether the optional request is made, too.
    knows_all: bool,
    /// The step of the last request, and its type.
    step: &'static str,
    request: String,
}

/// The result of a request, or in a few words why it is none.
type Tried<T> = Result<Result<T, String>, Halt>;

impl<'p, W: Workload> Talk<'p, W> {
    pub(super) fn new(words: &'p W::Words, values: &'p [Json], trials: &Prober) -> Self {
        let names = (0..trials.nodes).map(|node| trials.program.names.of(node));
        let names: Vec<_> = names.collect();
        Self {
            values,
            speaker: W::Speaker::new(words, &names, 1, Some(values)),
            patience: trials.patience(),
            home: 0,
            asked: 0,
            knows_all: true,
            step: "",
            request: String::new(),
        }
    }

    /// Asks one node after the other until one accepts a plain value.
    fn find_home(&mut self, cluster: &mut Cluster, between: Duration) -> Tried<()> {
        let nodes = cluster.names().len();
        // Nodes that agree first may still have to elect a leader.
        let rounds = if W::AGREES_FIRST { ROUNDS } else { 1 };
        let mut optional_failed = 0;
        for attempt in 0.. {
            self.home = attempt % nodes;
            let Err(how) = self.round_trip_alone(cluster, 0)? else {
                break;
            };
            optional_failed += usize::from(self.step == OPTIONAL);
            if attempt + 1 == rounds * nodes || optional_failed > nodes || !cluster.goes_on() {
                return Ok(Err(how));
            }
            cluster.pass(between)?;
        }
        Ok(Ok(()))
    }

    /// Writes and reads all shapes of a kind. Returns what is wrong with it, if anything, and whether the
    /// cluster is still of use.
    fn try_kind(
        &mut self,
        cluster: &mut Cluster,
        kind: Kind,
    ) -> Result<(Option<String>, bool), Halt> {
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
            let mut tried = self.round_trip(cluster, key.clone(), position)?;
            // It may have been refused for another reason, such as an election.
            if tried.is_err() && W::AGREES_FIRST && self.round_trip_alone(cluster, 0)?.is_ok() {
                tried = self.round_trip(cluster, key, position)?;
            }
            if let Err(how) = tried {
                // A value that it does not accept may have broken the node for later ones.
                let of_use = self.round_trip_alone(cluster, 0)?.is_ok();
                return Ok((Some(how), of_use));
            }
        }
        Ok((None, true))
    }

    /// Whether a node accepts a plain write.
    pub(super) fn writes_plainly(
        &mut self,
        cluster: &mut Cluster,
        node: usize,
        patience: Duration,
    ) -> Result<bool, Halt> {
        (self.home, self.patience) = (node, patience);
        let key = W::plain_key(OWN_KEYS + self.asked as usize);
        let Some((what, ask)) = self.speaker.trial(0, self.asked.into()).into_iter().next() else {
            return Ok(false);
        };
        Ok(self.try_one(cluster, what, key, ask)?.is_ok())
    }

    /// Writes a plain value at a node and reads. Returns whether both responses are successful and have the fields that
    /// the dialect asks for, and whether the read returned something.
    pub(super) fn writes_and_reads(
        &mut self,
        cluster: &mut Cluster,
        node: usize,
    ) -> Result<(bool, bool), Halt> {
        self.home = node;
        let key = W::plain_key(OWN_KEYS + self.asked as usize);
        let mut returned = Vec::new();
        for (what, ask) in self.speaker.trial(0, self.asked.into()) {
            if what != OPTIONAL {
                let Ok(values) = self.try_one(cluster, what, key.clone(), ask)? else {
                    return Ok((false, false));
                };
                returned = values;
            }
        }
        Ok((true, returned.iter().any(|value| !value.is_null())))
    }

    /// Writes a value to a certain key, or reads whether it is still there. Asks one node after the other, since
    /// they may still have to elect a leader.
    pub(super) fn keeps_one(&mut self, cluster: &mut Cluster, later: bool) -> Result<bool, Halt> {
        let nodes = cluster.names().len();
        for attempt in 0..ROUNDS * nodes {
            self.home = attempt % nodes;
            let asks = self.speaker.trial(0, 0);
            let Some((what, ask)) = asks
                .into_iter()
                .find(|(what, _)| (*what == "read") == later)
            else {
                return Ok(false);
            };
            let done = self.try_one(cluster, what, W::plain_key(OWN_KEYS), ask)?;
            if done.is_ok_and(|returned| !later || returns::<W>(&returned, &self.values[0]).is_ok())
            {
                return Ok(true);
            }
            if !cluster.goes_on() {
                break;
            }
            cluster.pass(BETWEEN_ATTEMPTS)?;
        }
        Ok(false)
    }

    /// Writes a value to an unused key and reads it back.
    fn round_trip_alone(&mut self, cluster: &mut Cluster, position: usize) -> Tried<()> {
        self.round_trip(cluster, None, position)
    }

    /// Writes a value to a key, or to an unused one, and reads it back.
    fn round_trip(
        &mut self,
        cluster: &mut Cluster,
        key: Option<Key>,
        position: usize,
    ) -> Tried<()> {
        let key = key.unwrap_or_else(|| W::plain_key(OWN_KEYS + self.asked as usize));
        let value = &self.values[position];
        let position = u32::try_from(position).unwrap_or(u32::MAX);
        for (what, ask) in self.speaker.trial(position, self.asked.into()) {
            if what == OPTIONAL && !self.knows_all {
                continue;
            }
            let returned = match self.try_one(cluster, what, key.clone(), ask)? {
                Ok(returned) => returned,
                Err(how) => return Ok(Err(how)),
            };
            if what == "read"
                && let Err(how) = returns::<W>(&returned, value)
            {
                return Ok(Err(how));
            }
        }
        Ok(Ok(()))
    }

    /// Sends a request, and returns the values in the answer.
    fn try_one(
        &mut self,
        cluster: &mut Cluster,
        what: &'static str,
        key: Key,
        ask: W::Ask,
    ) -> Tried<Vec<Json>> {
        let (body, question) = self.speaker.ask(&Request {
            id: self.asked,
            client: CLIENT.into(),
            identity: 0,
            node: u32::try_from(self.home).unwrap_or(0),
            key,
            ask,
        });
        self.asked += 1;
        self.step = what;
        self.speaker.kind(&question).clone_into(&mut self.request);
        let Some(answer) = cluster.ask(self.home, &body, self.patience)? else {
            return Ok(Err("got no answer".to_owned()));
        };
        Ok(match self.speaker.understand(&question, &answer) {
            Ok(reply) => W::Speaker::came(reply).ok_or_else(|| refused(what, &answer)),
            Err(why) => Err(format!("got an answer without sense: {why}")),
        })
    }
}

/// Fails unless a read returned exactly the written value.
fn returns<W: Workload>(returned: &[Json], value: &Json) -> Result<(), String> {
    match returned {
        [one] if same::<W>(one, value) => Ok(()),
        [] => Err("was not returned".to_owned()),
        [one] => Err(format!(
            "returned {} as {}",
            shown::value(value),
            shown::value(one)
        )),
        several => Err(format!(
            "returned {} as {} siblings",
            shown::value(value),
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

fn refused(what: &str, body: &Map<String, Json>) -> String {
    let code = body.get("code").filter(|code| code.is_number());
    match code {
        Some(code) => format!("{what}: error {code}"),
        None => format!("{what} refused"),
    }
}
