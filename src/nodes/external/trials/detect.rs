//! Detects which dialect a program speaks.

use std::fmt::{self, Write};

use serde_json::Value as Json;

use crate::{
    nodes::external::{FailureKind, NodeFailure, deviations},
    protocol::{ErrorCode, Workload, workload_probes},
    workloads::{Dialect, Topology, Wording as _, Workload as _, with_words},
};

use super::{Program, Trials, cluster::Halt, likely};

/// Why no dialect was detected.
#[derive(Debug)]
pub enum Undetected {
    /// The node failed before the first request, or at every request.
    Failed(NodeFailure),
    /// The node works, but speaks a workload that cannot be judged yet.
    NotJudged(NotJudged),
}

/// A healthy node that cannot be judged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotJudged {
    /// The workload that it speaks.
    workload: Workload,
}

/// The dialects that can be judged, for the message about other programs.
const JUDGED: &str = "judged are stores of siblings, in the dialects vc, vv, dvv, kv, mv, of registers, in the \
     dialect lin-kv, or in one that a file describes (docs/custom-dialects.md), and Maelstrom's other workloads \
     except those of transactions";

impl fmt::Display for NotJudged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "this program speaks Maelstrom's workload {}, which is not judged yet; {JUDGED}",
            self.workload
        )
    }
}

/// Detects which dialect a program speaks, by asking a single node; see [`Trials::detect`].
///
/// # Errors
///
/// As [`Trials::detect`].
#[deprecated(note = "use `Trials::detect`, which asks a whole cluster")]
pub fn detect(program: &Program) -> Result<Dialect, Undetected> {
    Trials::new(program, 1).detect()
}

/// The result of asking nodes for a dialect.
enum Came {
    /// They speak it.
    Spoken,
    /// They gave another answer.
    Answered(Json),
    /// They gave an error without a code, and no other answer.
    Unclear(Json),
    /// Nothing came.
    Nothing,
}

/// What is said of requests without an answer.
const NOTHING: &str = "no answer came";

/// How often each node is asked in a dialect of nodes that agree with each other before they answer. They may
/// still have to elect a leader.
const ROUNDS: usize = 3;

impl Trials {
    /// Detects which dialect the program speaks. If it speaks none, the requests of Maelstrom's workloads are
    /// tried, to distinguish a healthy program from a broken one. About half of all programs crash on an
    /// unknown request, and then get a new cluster.
    ///
    /// # Errors
    ///
    /// When the program fails before the first request, speaks a workload that is not judged, or answers
    /// the read of no dialect; the last error lists the result for each dialect.
    pub fn detect(&mut self) -> Result<Dialect, Undetected> {
        let found = self.ask_for_dialect();
        self.end();
        if !matches!(found, Err(Undetected::Failed(_))) {
            // The files are useful only after a failure.
            self.remove_files();
        }
        found
    }

    fn ask_for_dialect(&mut self) -> Result<Dialect, Undetected> {
        let mut tried: Vec<(String, Vec<String>)> = Vec::new();
        // The requests that were answered, but not by an error with a code. If it was one without, the dialect may be spoken.
        let mut answered: Vec<(String, Option<Dialect>)> = Vec::new();
        let mut left = Dialect::BUILT_IN.to_vec();
        // Whoever speaks these speaks `lin-kv`, too.
        left.retain(|dialect| !matches!(dialect, Dialect::Store(_)));
        likely::first(&mut left, &self.program);
        while !left.is_empty() {
            // In real time each question takes long, so Maelstrom's workloads, which are the most common, come first.
            let common = |dialect: &Dialect| matches!(dialect, Dialect::Calls(_));
            let next = left.iter().position(common).filter(|_| !self.simulated);
            let dialect = left.remove(next.unwrap_or(0));
            let kind = with_words!(dialect.words(), W, words => {
                let probe = words.probe();
                let kind = probe.first().and_then(|body| body.get("type")?.as_str());
                kind.unwrap_or_default().to_owned()
            });
            let came = match self.try_dialect(&dialect) {
                Ok(Came::Spoken) => return Ok(dialect),
                Ok(Came::Answered(answer)) => {
                    if answer.as_object().and_then(ErrorCode::of).is_none() {
                        answered.push((kind.clone(), None));
                    }
                    deviations::cut(&answer.to_string()).replace(&kind, "…")
                }
                Ok(Came::Unclear(answer)) => {
                    answered.push((kind.clone(), Some(dialect)));
                    deviations::cut(&answer.to_string()).replace(&kind, "…")
                }
                Ok(Came::Nothing) => {
                    // A thread of it may have died of the request. In real time another start costs too much.
                    if self.simulated {
                        self.end();
                    }
                    NOTHING.to_owned()
                }
                // No request is the cause: report this once.
                Err(Halt::NotStarted(failure)) => return Err(Undetected::Failed(failure)),
                Err(Halt::Failed(failure)) if failure.kind() == FailureKind::Interrupted => {
                    return Err(Undetected::Failed(failure));
                }
                Err(Halt::Failed(failure)) => failure.to_string().replace(&kind, "…"),
                Err(Halt::Unfit(why)) => why,
                Err(Halt::Restless) => "it never becomes idle".to_owned(),
            };
            match tried.iter_mut().find(|(before, _)| *before == came) {
                // Several workloads begin with the same request.
                Some((_, kinds)) if kinds.contains(&kind) => {}
                Some((_, kinds)) => kinds.push(kind),
                None => tried.push((came, vec![kind])),
            }
        }
        // Whoever answers one request and no other knows it.
        if let Some((kind, Some(dialect))) = answered.first()
            && answered.iter().all(|(other, _)| other == kind)
        {
            return Ok(dialect.clone());
        }
        let not_judged = self.ask_for_workload().map_err(Undetected::Failed)?;
        if let Some(not_judged) = not_judged {
            return Err(Undetected::NotJudged(not_judged));
        }
        Err(self.no_dialect(tried))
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
                cluster.greet(words.greeting(cluster.names(), Topology::default()));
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
                    Came::Answered(answer) if words.is_spoken(&answer) => Came::Spoken,
                    came => came,
                })
            })
        })
    }

    /// Tries the requests of Maelstrom's workloads that cannot be judged.
    fn ask_for_workload(&mut self) -> Result<Option<NotJudged>, NodeFailure> {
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
                return Ok(Some(NotJudged { workload }));
            }
            if answers.is_empty() && self.simulated {
                self.end();
            }
        }
        Ok(None)
    }
}
