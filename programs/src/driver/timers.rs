//! Finds out whether and how often a program acts by itself, and whether it answers before it has heard
//! from its peers, on a temporary node with a simulated clock.
//!
//! The node gets its `init` and [`KEYS`] writes, and is then left alone for [`LEFT_ALONE`] of virtual time;
//! its messages to peers are dropped. Only written output counts as activity, not a runtime's waiting
//! threads, nor what follows a message within `REACTION`. This costs the start of one process, plus the program's own
//! work during that time.

use std::{fs, time::Duration};

use serde_json::{Map, Value as Json, json};
use sibcheck_base::time::nanos;
use sibcheck_process::{ExternalError, Idle, Launch, Line, Process, Tracing, now};
use sibcheck_simulator::{
    simulation::{Nanos, NodeClock},
    with_words,
    workloads::{Codec, Request, Schema as _, Topology, Workload},
};

use crate::services::Services;

use super::{INITIATOR, Program, envelope::MessageIds, speech};

/// The name of the writing client.
const CLIENT: &str = "c1";

/// The number of keys written. A node may have to wait for its peers for some of them only.
const KEYS: usize = 8;

/// How long the program is left alone, in virtual time.
const LEFT_ALONE: Duration = Duration::from_secs(30);

/// How long that may take in real time.
const BUDGET: Duration = Duration::from_secs(5);

/// How long after a message a runtime may still be handling it. In virtual time Go needs 3 ms to start a handler.
const REACTION: Duration = Duration::from_millis(10);

/// After so many acts the period is known.
const ENOUGH_ACTS: usize = 300;

/// The shortest and longest periods of a node's own activity for which plans are made.
pub const PERIODS: [Nanos; 2] = [Nanos::from_millis(1), Nanos::from_millis(30_000)];

/// Why some programs cannot run on a simulated clock.
const RESTLESS: &str = "a node on a clock of ours did not come to rest; it may compute all the time, or \
                        forbid others to look at it (PR_SET_DUMPABLE)";

/// The behaviour of a node that hears nothing from its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsolatedBehaviour {
    /// The median time between its own activities; `None` for a node that only reacts to messages.
    pub period: Option<Nanos>,
    /// Whether it acknowledges every write. If false, it must hear from others first, or its output did not
    /// show whether it must.
    pub answers: bool,
}

/// Finds out how a node of a cluster of `nodes` nodes behaves while it is left alone.
///
/// # Errors
///
/// When the program cannot run on a simulated clock, with the reason as a sentence.
pub fn probe_isolated(program: &Program, nodes: u32) -> Result<IsolatedBehaviour, String> {
    let folder = program.folder.join("timers");
    let found = with_words!(program.dialect.words(), W, words => {
        watch::<W>(program, words, nodes, &folder)
    });
    // The folder is useful only after a failure, and nothing here counts as one.
    let _ = fs::remove_dir_all(&folder);
    match found {
        Ok(Some(watched)) => Ok(IsolatedBehaviour {
            period: median_gap(&watched.moments),
            answers: watched.answers,
        }),
        Ok(None) => Err(RESTLESS.to_owned()),
        Err(ExternalError::System {
            action: Process::TRACE,
            source,
            remedy,
            ..
        }) => Err(format!("{source}; {remedy}")),
        // The real run will report this error.
        Err(_) => Ok(IsolatedBehaviour {
            period: None,
            answers: true,
        }),
    }
}

/// The observations of a node that was left alone.
struct Watched {
    /// The time at which it was left alone, then the times at which it wrote something by itself.
    moments: Vec<Duration>,
    /// Whether it acknowledged every write.
    answers: bool,
}

/// What stands in for the rest of the cluster.
struct Surroundings {
    services: Services,
    ids: MessageIds,
}

/// Starts a node in virtual time.
fn start(
    program: &Program,
    node: &str,
    folder: &std::path::Path,
) -> Result<Process, ExternalError> {
    let launch = Launch {
        tracing: Some(Tracing {
            seed: 0,
            stream: 0,
            clock: NodeClock::default(),
            file_operations: false,
            storage: false,
        }),
        ..program.launch(node, folder.join("data"), folder.join("stderr"))
    };
    let mut process = Process::spawn(&launch)?;
    process.set_patience(program.start_patience);
    Ok(process)
}

/// Delivers a line, and returns what the node answers; `None` when it did not become idle.
fn exchange(
    process: &mut Process,
    outside: &mut Surroundings,
    node: &str,
    (client, body): (&str, &Json),
) -> Result<Option<Vec<Line>>, ExternalError> {
    let mut lines = Vec::new();
    let line = json!({"src": client, "dest": node, "body": body}).to_string();
    if let Idle::Never(_) = process.deliver(&outside.ids.stamp(&line), &mut lines)? {
        return Ok(None);
    }
    ask_services(process, outside, node, &mut lines)?;
    // Let time pass for anything that it waits for before it answers.
    let end = process.time().unwrap_or_default() + LEFT_ALONE;
    // Nothing else is sent until the node has started.
    let is_setup = client == INITIATOR;
    let is_done = |lines: &[Line]| {
        let mut messages = lines
            .iter()
            .flat_map(|line| speech::objects(&line.bytes).unwrap_or_default());
        messages
            .any(|message| !is_setup || message.get("dest").is_none_or(|dest| dest == INITIATOR))
    };
    while !is_done(&lines) && lines.len() < ENOUGH_ACTS {
        let mut more = Vec::new();
        match act(process, end, &mut more)? {
            Acted::At(_) => {
                ask_services(process, outside, node, &mut more)?;
                lines.append(&mut more);
            }
            Acted::Nothing => break,
            Acted::Restless => return Ok(None),
        }
    }
    Ok(Some(lines))
}

/// Lets a client write to a node, then leaves it alone; `None` when the node did not become idle.
fn watch<W: Workload>(
    program: &Program,
    words: &W::Words,
    nodes: u32,
    folder: &std::path::Path,
) -> Result<Option<Watched>, ExternalError> {
    let names: Vec<_> = (0..nodes).map(|node| program.names.of(node)).collect();
    let Some(node) = names.first() else {
        return Ok(Some(Watched {
            moments: Vec::new(),
            answers: true,
        }));
    };
    let mut process = start(program, node.as_str(), folder)?;
    let values = [W::plain_value(0, true)];
    let mut speaker = W::Speaker::new(words, &names, 1, Some(&values));
    let mut questions = Vec::new();
    let init = json!({"type": "init", "msg_id": 1, "node_id": node, "node_ids": names});
    let mut said = vec![(INITIATOR, init)];
    if let Some(mut greeting) = words.greeting(&names, Topology::default()) {
        greeting.insert("msg_id".into(), 2.into());
        said.push((INITIATOR, greeting.into()));
    }
    let mut outside = Surroundings {
        services: Services::new(0),
        ids: MessageIds::new(&program.dialect, false),
    };
    for (at, id) in (0..KEYS).zip(2_u32..) {
        let Some((_, ask)) = speaker.trial(0, u64::from(id)).into_iter().next() else {
            return Ok(None);
        };
        let (mut written, question) = speaker.ask(&Request {
            id,
            client: CLIENT.into(),
            identity: 0,
            node: 0,
            key: W::plain_key(at),
            ask,
        });
        written.insert("msg_id".into(), id.into());
        questions.push((u64::from(id), question));
        said.push((CLIENT, written.into()));
    }
    let mut hear = |lines: &[Line]| {
        for body in lines.iter().flat_map(to_client) {
            let asked = speech::id(&body, "in_reply_to");
            let answered = questions.iter().position(|(id, question)| {
                let reply = speaker.understand(question, &body);
                asked.is_none_or(|asked| asked == *id)
                    && reply.is_ok_and(|reply| W::Speaker::came(reply).is_some())
            });
            answered.map(|answered| questions.swap_remove(answered));
        }
        questions.is_empty()
    };
    let mut answers = false;
    for (client, body) in said {
        let Some(lines) = exchange(&mut process, &mut outside, node.as_str(), (client, &body))?
        else {
            return Ok(None);
        };
        answers |= hear(&lines);
    }
    let moments = leave_alone(&mut process, &mut outside, node.as_str(), |lines| {
        answers |= hear(lines);
    })?;
    Ok(moments.map(|moments| Watched { moments, answers }))
}

/// Waits for what a node does by itself. Returns the moments of [`Watched`]; `None` if the node does not become idle.
fn leave_alone(
    process: &mut Process,
    outside: &mut Surroundings,
    node: &str,
    mut hear: impl FnMut(&[Line]),
) -> Result<Option<Vec<Duration>>, ExternalError> {
    let began = now();
    let alone_since = process.time().unwrap_or_default();
    let mut moments = vec![alone_since];
    let mut lines = Vec::new();
    let mut last_input = alone_since;
    while moments.len() < ENOUGH_ACTS {
        let moment = match act(process, alone_since + LEFT_ALONE, &mut lines)? {
            Acted::At(moment) => moment,
            Acted::Nothing => break,
            Acted::Restless => return Ok(None),
        };
        if !lines.is_empty() && moment > last_input + REACTION && moments.last() != Some(&moment) {
            moments.push(moment);
        }
        if lines.iter().any(is_for_services) {
            last_input = moment;
        }
        ask_services(process, outside, node, &mut lines)?;
        hear(&lines);
        lines.clear();
        if now() - began > BUDGET {
            break;
        }
    }
    Ok(Some(moments))
}

/// Whether all messages on a line are requests to services.
fn is_for_services(line: &Line) -> bool {
    let to_service = |message: &Map<String, Json>| {
        let to = message.get("dest").and_then(Json::as_str);
        to.and_then(Services::named).is_some()
    };
    speech::objects(&line.bytes).is_ok_and(|messages| messages.iter().all(to_service))
}

/// The most requests to services that are answered at once. A program may repeat one for ever.
const MOST_ASKED: usize = 100;

/// Answers what a node has asked of services, and what it asks then.
fn ask_services(
    process: &mut Process,
    outside: &mut Surroundings,
    node: &str,
    lines: &mut Vec<Line>,
) -> Result<(), ExternalError> {
    let (mut at, mut asked) = (0, 0);
    while let Some(line) = lines.get(at)
        && asked < MOST_ASKED
    {
        at += 1;
        for message in speech::objects(&line.bytes).unwrap_or_default() {
            let service = message.get("dest").and_then(Json::as_str);
            if let Some(service) = service.and_then(Services::named)
                && let Some(Json::Object(body)) = message.get("body")
            {
                asked += 1;
                let answer = outside.services.answer(service, node, body);
                process.deliver(&outside.ids.stamp(&answer), lines)?;
            }
        }
    }
    Ok(())
}

/// The bodies of the messages to the client on this line.
fn to_client(line: &Line) -> Vec<Map<String, Json>> {
    let objects = speech::objects(&line.bytes).unwrap_or_default();
    let bodies = objects.into_iter().filter_map(|mut message| {
        let to_client = message.get("dest").is_some_and(|dest| dest == CLIENT);
        match message.remove("body") {
            Some(Json::Object(body)) if to_client => Some(body),
            _ => None,
        }
    });
    bodies.collect()
}

/// The result of [`act`].
enum Acted {
    /// The program acted at this time.
    At(Duration),
    /// It does nothing by itself before the end.
    Nothing,
    /// It did not become idle afterwards.
    Restless,
}

/// Lets the program do its next own activity, if that is due by `end`.
fn act(
    process: &mut Process,
    end: Duration,
    lines: &mut Vec<Line>,
) -> Result<Acted, ExternalError> {
    let Some(due) = process.due().filter(|due| *due <= end) else {
        return Ok(Acted::Nothing);
    };
    process.pass_to(due);
    process.fire()?;
    match process.settle(lines)? {
        Idle::Reached => Ok(Acted::At(due)),
        // This node is never paused.
        Idle::Paused => Ok(Acted::Nothing),
        Idle::Never(_) => Ok(Acted::Restless),
    }
}

/// The median time between consecutive moments, rounded, within [`PERIODS`]. Moments that come in bursts, such as the
/// retries of several messages, count as one.
pub(super) fn median_gap(moments: &[Duration]) -> Option<Nanos> {
    let pairs = moments.windows(2);
    let mut gaps: Vec<Duration> = pairs.map(|pair| pair[1].saturating_sub(pair[0])).collect();
    gaps.sort_unstable();
    let (short, long) = gaps.split_at(gaps.partition_point(|gap| *gap <= REACTION));
    let are_bursts = long.iter().sum::<Duration>() > short.iter().sum();
    let gaps = if are_bursts { long } else { &gaps };
    let median = *gaps.get(gaps.len() / 2)?;
    Some(rounded(within_periods(Nanos(nanos(median)))))
}

/// The nearest time for which plans are made.
pub(super) fn within_periods(time: Nanos) -> Nanos {
    let [shortest, longest] = PERIODS;
    time.clamp(shortest, longest)
}

/// Rounds to two digits: the number is shown to people, and no timer is more exact.
pub(super) fn rounded(Nanos(nanos): Nanos) -> Nanos {
    let mut unit = 1;
    while nanos / unit >= 100 {
        unit *= 10;
    }
    Nanos((nanos + unit / 2) / unit * unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_period_is_the_usual_time_between_two_moments_of_activity() {
        let moments = |millis: &[u64]| -> Vec<Duration> {
            millis.iter().copied().map(Duration::from_millis).collect()
        };
        assert_eq!(median_gap(&moments(&[7])), None);
        assert_eq!(
            median_gap(&moments(&[0, 200, 400, 900, 1_100])),
            Some(Nanos::from_millis(200))
        );
        assert_eq!(
            median_gap(&moments(&[0, 3, 6, 1_006, 1_009, 1_012, 2_012, 2_015])),
            Some(Nanos::from_millis(1_000))
        );
        assert_eq!(
            median_gap(&[Duration::ZERO, Duration::from_nanos(5)]),
            Some(PERIODS[0])
        );
        assert_eq!(
            median_gap(&[Duration::ZERO, Duration::from_nanos(281_497_261)]),
            Some(Nanos::from_millis(280))
        );
    }
}
