//! Detects which dialects a program speaks.
//!
//! A probe of one or two requests rules most dialects out. The others are *confirmed* by a write and a read whose
//! responses have the right fields. A dialect that is not confirmed counts only if no other one explains the program:
//! then the runs show what is wrong with its responses.

use std::fmt::{self, Write};

use serde_json::{Map, Value as Json};
use sibcheck_checkers_core::calls::Model;
use sibcheck_simulator::{
    plans::Shape,
    protocol::{ErrorCode, Workload, workload_probes},
    with_words,
    workloads::{Dialect, Schema as _, Topology, Workload as _},
};

use crate::driver::{FailureKind, NodeFailure, NodeNames, deviations};

use super::{Prober, Program, halt::Halt, likely, vocabulary::Talk};

/// Why no dialect was detected.
#[derive(Debug)]
pub enum Undetected {
    /// The node failed before the first request, or at every request.
    Failed(NodeFailure),
    /// The node works, but speaks a workload that cannot be judged yet.
    NotJudged(Uncheckable),
}

/// A healthy node that cannot be judged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Uncheckable {
    /// The workload that it speaks.
    workload: Workload,
}

/// The dialects that can be judged, for the message about other programs.
const JUDGED: &str = "judged are stores of siblings, in the dialects vc, vv, dvv, kv, mv, of registers, in the \
     dialect lin-kv, or in one that a file describes (docs/custom-dialects.md), and Maelstrom's other workloads \
     except those of transactions";

impl fmt::Display for Uncheckable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "this program speaks Maelstrom's workload {}, which is not judged yet; {JUDGED}",
            self.workload
        )
    }
}

/// Detects which dialect a program speaks, by asking a single node; see [`Prober::detect`].
///
/// # Errors
///
/// As [`Prober::detect`].
#[deprecated(note = "use `Trials::detect`, which asks a whole cluster")]
pub fn detect(program: &Program) -> Result<Dialect, Undetected> {
    Prober::new(program, 1).detect()
}

/// The result of asking nodes for a dialect.
enum Came {
    /// They speak it.
    Spoken,
    /// They only said that they are temporarily unavailable, as nodes of this dialect do without a leader.
    Unavailable,
    /// They gave another answer.
    Answered(Json),
    /// They gave an error without a code, and no other answer.
    Unclear(Json),
    /// Nothing came.
    Nothing,
}

/// The results of the probes so far.
#[derive(Default)]
struct Probed {
    confirmed: Vec<Dialect>,
    /// The dialects that passed their probe, and were not confirmed.
    plausible: Vec<Dialect>,
    /// The first dialect whose probe found the nodes temporarily unavailable, and that was not confirmed.
    unavailable: Option<Dialect>,
    /// The requests that were answered, but not by an error with a code. If it was one without, the dialect may be spoken.
    answered: Vec<(String, Option<Dialect>)>,
    /// Each reaction to the probes of other dialects, with the requests that caused it.
    refused: Vec<(String, Vec<String>)>,
}

/// What is said of requests without an answer.
const NOTHING: &str = "no answer came";

/// How often each node is asked in a dialect of nodes that agree with each other before they answer. They may
/// still have to elect a leader.
const ROUNDS: usize = 3;

impl Prober {
    /// Detects which dialect the program speaks. If it speaks none, the requests of Maelstrom's workloads are
    /// tried, to distinguish a healthy program from a broken one. About half of all programs crash on an
    /// unknown request, and then get a new cluster.
    ///
    /// # Errors
    ///
    /// When the program fails before the first request, speaks a workload that is not judged, or answers
    /// the read of no dialect; the last error lists the result for each dialect.
    pub fn detect(&mut self) -> Result<Dialect, Undetected> {
        self.find_dialects(false).map(|mut found| found.remove(0))
    }

    /// Detects the dialects that the program speaks, at least one: `all` of them, or the first. With `may_rename`, a
    /// program that needs a node `n0` is asked again with Maelstrom's names, which then stay set.
    #[doc(hidden)]
    pub fn dialects(&mut self, all: bool, may_rename: bool) -> Result<Vec<Dialect>, Undetected> {
        let first = self.find_dialects(all);
        let (names, nodes) = (self.program.names.clone(), self.nodes);
        let may_do_better = match &first {
            Ok(_) => self.missed_a_node,
            Err(Undetected::Failed(failure)) => {
                matches!(failure.kind(), FailureKind::Output | FailureKind::Death)
                    || self.missed_a_node
            }
            Err(Undetected::NotJudged(_)) => false,
        };
        if !may_rename || !may_do_better {
            return first;
        }
        // The folder of the first attempt is named in its failure.
        let folder = self.program.folder.with_extension("n0");
        let folder = std::mem::replace(&mut self.program.folder, folder);
        self.set_cluster(NodeNames::from_zero(), nodes.max(Shape::NODES));
        let second = self.find_dialects(all);
        self.remove_files();
        self.program.folder = folder;
        let count = |found: &Result<Vec<Dialect>, Undetected>| found.as_ref().map_or(0, Vec::len);
        if count(&second) > count(&first) {
            self.set_cluster(NodeNames::from_zero(), nodes);
            self.remove_files();
            return second;
        }
        self.set_cluster(names, nodes);
        first
    }

    fn find_dialects(&mut self, all: bool) -> Result<Vec<Dialect>, Undetected> {
        let found = self.ask_for_dialects(all);
        self.end();
        if !matches!(found, Err(Undetected::Failed(_))) {
            // The files are useful only after a failure.
            self.remove_files();
        }
        found
    }

    fn ask_for_dialects(&mut self, all: bool) -> Result<Vec<Dialect>, Undetected> {
        let mut probed = Probed::default();
        let mut left = Dialect::BUILT_IN.to_vec();
        // Whoever speaks the first of these speaks `lin-kv`, too, and the last has the words of `g-counter`.
        left.retain(|dialect| {
            !matches!(
                dialect,
                Dialect::Store(_) | Dialect::Calls(Model::PnCounter)
            )
        });
        likely::first(&mut left, &self.program);
        while !left.is_empty() && (all || probed.confirmed.is_empty()) {
            // In real time each question takes long, so Maelstrom's workloads, which are the most common, come first.
            let common = |dialect: &Dialect| matches!(dialect, Dialect::Calls(_));
            let next = left.iter().position(common).filter(|_| !self.simulated);
            self.probe(left.remove(next.unwrap_or(0)), &mut probed)
                .map_err(Undetected::Failed)?;
        }
        let Probed {
            mut confirmed,
            plausible,
            unavailable,
            answered,
            refused,
        } = probed;
        // Whoever answers one request and no other knows it.
        let only_answered = answered
            .first()
            .filter(|(kind, _)| answered.iter().all(|(other, _)| other == kind));
        let unclear = only_answered
            .and_then(|(_, dialect)| dialect.clone())
            .filter(|_| confirmed.is_empty());
        if confirmed.iter().any(Dialect::has_shared_state) {
            return Ok(confirmed);
        }
        // What a program also says to a meaningless request is no evidence.
        let suspected = !plausible.is_empty() || unavailable.is_some() || unclear.is_some();
        let control = suspected.then(|| self.send_unknown_request()).flatten();
        let control = control.unwrap_or_default();
        let accepts_anything = control
            .get("type")
            .is_some_and(|kind| kind == "no_such_request_ok");
        let refuses_anything = ErrorCode::of(&control) == Some(ErrorCode::TemporarilyUnavailable);
        let unavailable = unavailable.filter(|_| confirmed.is_empty() || !refuses_anything);
        let unconfirmed = plausible.into_iter().next().or(unavailable).or(unclear);
        confirmed.extend(unconfirmed.filter(|_| !accepts_anything));
        if !confirmed.is_empty() {
            return Ok(confirmed);
        }
        if accepts_anything {
            return Err(self.no_dialect(refused));
        }
        let not_judged = self.ask_for_workload().map_err(Undetected::Failed)?;
        if let Some(not_judged) = not_judged {
            return Err(Undetected::NotJudged(not_judged));
        }
        Err(self.no_dialect(refused))
    }

    /// Probes for one dialect, and adds the result.
    ///
    /// # Errors
    ///
    /// When no request is the cause of a failure.
    fn probe(&mut self, dialect: Dialect, probed: &mut Probed) -> Result<(), NodeFailure> {
        let kind = with_words!(dialect.words(), W, words => {
            let probe = words.probe();
            let kind = probe.first().and_then(|body| body.get("type")?.as_str());
            kind.unwrap_or_default().to_owned()
        });
        let came = self.try_dialect(&dialect);
        let is_refusal = |answer: &Json| answer.as_object().and_then(ErrorCode::of).is_some();
        let is_confirmed =
            matches!(came, Ok(Came::Spoken | Came::Unavailable)) && self.confirms(&dialect);
        // Unless it refused the request, that may have changed its state or killed a thread. In real time another start
        // for each unanswered request costs too much.
        match &came {
            Ok(Came::Answered(answer)) if is_refusal(answer) => {}
            Ok(Came::Nothing) if !self.simulated => {}
            _ => self.end(),
        }
        let came = match came {
            _ if is_confirmed => {
                probed.confirmed.push(dialect);
                return Ok(());
            }
            Ok(Came::Spoken) => {
                probed.plausible.push(dialect);
                "an answer without the fields that belong to it".to_owned()
            }
            Ok(Came::Unavailable) => {
                probed.unavailable.get_or_insert(dialect);
                "error 11 (temporarily unavailable)".to_owned()
            }
            Ok(Came::Answered(answer)) => {
                if !is_refusal(&answer) {
                    probed.answered.push((kind.clone(), None));
                }
                deviations::cut(&answer.to_string()).replace(&kind, "…")
            }
            Ok(Came::Unclear(answer)) => {
                probed.answered.push((kind.clone(), Some(dialect)));
                deviations::cut(&answer.to_string()).replace(&kind, "…")
            }
            Ok(Came::Nothing) => NOTHING.to_owned(),
            Err(Halt::NotStarted(failure)) => return Err(failure),
            Err(Halt::Failed(failure)) if failure.kind() == FailureKind::Interrupted => {
                return Err(failure);
            }
            Err(Halt::Failed(failure)) => failure.to_string().replace(&kind, "…"),
            Err(Halt::Unfit(why)) => why,
            Err(Halt::Restless) => "it never becomes idle".to_owned(),
        };
        match probed
            .refused
            .iter_mut()
            .find(|(before, _)| *before == came)
        {
            // Several workloads begin with the same request.
            Some((_, kinds)) if kinds.contains(&kind) => {}
            Some((_, kinds)) => kinds.push(kind),
            None => probed.refused.push((came, vec![kind])),
        }
        Ok(())
    }

    /// Whether some node takes a write in this dialect, and returns something to a read.
    fn confirms(&mut self, dialect: &Dialect) -> bool {
        let between = self.between_attempts();
        with_words!(dialect.words(), W, words => {
            let values = [W::plain_value(0, true)];
            let mut talk = Talk::<W>::new(words, &values, self);
            let confirmed = self.ask(|cluster| {
                let nodes = cluster.names().len();
                for attempt in 0..ROUNDS * nodes {
                    if talk.writes_and_reads(cluster, attempt % nodes)? == (true, true) {
                        return Ok(true);
                    }
                    cluster.pass(between)?;
                }
                Ok(false)
            });
            confirmed.unwrap_or(false)
        })
    }

    /// The response to a request that means nothing.
    fn send_unknown_request(&mut self) -> Option<Map<String, Json>> {
        let body = Map::from_iter([("type".to_owned(), "no_such_request".into())]);
        let patience = self.patience();
        let answer = self.ask(|cluster| cluster.ask(0, &body, patience));
        answer.ok().flatten()
    }

    /// The failure that lists what came, each with the requests that it came of.
    fn no_dialect(&self, tried: Vec<(String, Vec<String>)>) -> Undetected {
        let mut list = String::new();
        for (came, kinds) in tried {
            let came = came.trim_end().replace('\n', "\n    ");
            // Writing to a string cannot fail.
            let _ = write!(list, "\n  {}: {came}", kinds.join(", "));
        }
        Undetected::Failed(NodeFailure::new(
            FailureKind::Output,
            self.program.names.of(0).as_str(),
            "it answers the read of no dialect that is known here",
            &format!(
                "give --dialect NAME if it speaks one of them all the same, or describe its own in a \
                 file (docs/custom-dialects.md) and give --dialect FILE. What came of each:{list}"
            ),
        ))
    }

    /// Asks one node after the other in the words of a dialect, until an answer is clear.
    fn try_dialect(&mut self, dialect: &Dialect) -> Result<Came, Halt> {
        let (patience, between) = (self.patience(), self.between_attempts());
        with_words!(dialect.words(), W, words => {
            let probe = words.probe();
            self.ask(|cluster| {
                let nodes = cluster.names().len();
                cluster.greet(words.greeting(cluster.names(), Topology::default()))?;
                // Nodes that agree first may still have to elect a leader, or block each other.
                let attempts = if W::AGREES_FIRST { ROUNDS * nodes } else { 1 };
                let mut came = Came::Nothing;
                for attempt in 0..attempts {
                    for (at, body) in probe.iter().enumerate() {
                        let answer = if W::AGREES_FIRST {
                            cluster.ask(attempt % nodes, body, patience)?
                        } else {
                            cluster.ask_all(0..nodes, body, patience)?
                        };
                        let Some(answer) = answer else {
                            continue;
                        };
                        let code = ErrorCode::of(&answer);
                        // Without its number the same answer looks the same in every dialect.
                        let mut answer = answer;
                        answer.remove("in_reply_to");
                        let answer = Json::Object(answer);
                        // A node may say that it is no leader whatever it is asked.
                        if code == Some(ErrorCode::TemporarilyUnavailable) {
                            came = Came::Answered(answer);
                        } else if code.is_none() && answer["type"] == "error" {
                            came = Came::Unclear(answer);
                        } else if words.is_spoken(&answer) {
                            return Ok(Came::Spoken);
                        } else if code.is_none() && at + 1 < probe.len() {
                            // The next answer tells.
                            came = Came::Answered(answer);
                        } else {
                            return Ok(Came::Answered(answer));
                        }
                    }
                    if !cluster.goes_on() {
                        break;
                    }
                    if attempt + 1 < attempts {
                        cluster.pass(between)?;
                    }
                }
                Ok(match came {
                    // Nothing contradicts that it speaks the dialect.
                    Came::Answered(answer) if words.is_spoken(&answer) => Came::Unavailable,
                    came => came,
                })
            })
        })
    }

    /// Tries the requests of Maelstrom's workloads that cannot be judged.
    fn ask_for_workload(&mut self) -> Result<Option<Uncheckable>, NodeFailure> {
        let patience = self.patience();
        for probe in workload_probes() {
            let is_judged = |workload: &Workload| {
                let dialects = Dialect::BUILT_IN.iter();
                dialects
                    .map(Dialect::name)
                    .any(|name| workload.to_string().contains(name))
            };
            if probe.candidates().iter().any(is_judged) {
                continue;
            }
            let asked = self.ask(|cluster| {
                let mut answers = Vec::new();
                for request in probe.requests_to(cluster.names()) {
                    answers.extend(cluster.ask(0, &request, patience)?.map(Json::Object));
                }
                Ok(answers)
            });
            let answers = match asked {
                Ok(answers) => answers,
                Err(Halt::Failed(failure) | Halt::NotStarted(failure))
                    if failure.kind() == FailureKind::Interrupted =>
                {
                    return Err(failure);
                }
                Err(_) => Vec::new(),
            };
            let bodies: Vec<&Json> = answers.iter().collect();
            if let Some(workload) = probe.recognise(&bodies) {
                return Ok(Some(Uncheckable { workload }));
            }
            if answers.is_empty() && self.simulated {
                self.end();
            }
        }
        Ok(None)
    }
}
