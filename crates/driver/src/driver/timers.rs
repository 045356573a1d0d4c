//! Probes one isolated node on a simulated clock: whether and how often its timers produce output, and whether it
//! responds before it has received anything from its peers.
//!
//! The node gets its `init` and [`KEYS`] writes, and is then observed for [`OBSERVATION_TIME`] of virtual time; its
//! messages to peers are dropped. Only output and an exit count as activity, not a runtime's waiting threads, nor output
//! within `MAX_REACTION_TIME` of a message. This costs the start of one process, plus the program's own work during
//! that time.

use std::{sync::OnceLock, time::Duration};

use serde_json::{Map, Value as Json, json};
use sibcheck_base::time::nanos;
use sibcheck_base::{files::remove_folder, temporary::Temporary};
use sibcheck_process::{ExternalError, Idle, Launch, Process, StdoutLine, now};
use sibcheck_simulator::{
    plans::Machine,
    simulation::Nanos,
    with_schema,
    workloads::{ClientRequest, Codec, Dialect, Schema as _, Topology, Workload},
};

use crate::services::Services;

use super::{
    INITIATOR, Program,
    envelope::MessageIds,
    machine::{probe_tracing, spawn_options},
    parse,
    probes::node::ProbeNode,
    startup::virtual_init_timeout,
    status::StatusWriter,
};

/// The name of the writing client.
const CLIENT: &str = "c1";

/// The number of keys written. A node may have to wait for its peers for some of them only.
const KEYS: usize = 8;

/// How long the node is observed without requests, in virtual time.
const OBSERVATION_TIME: Duration = Duration::from_secs(30);

/// The longest time for which nodes are left idle. A node that has done nothing is observed for so long, unless its runtime
/// wakes up more than [`MAX_SILENT_WAKEUPS`] times.
pub(crate) const MAX_IDLE_PERIOD: Nanos = Nanos::from_millis(610_000);
const MAX_SILENT_WAKEUPS: u32 = 2_000;

/// The real-time limit of that observation.
const MAX_REAL_TIME: Duration = Duration::from_secs(5);

/// The timestamps that are collected on the machine's clock.
const REAL_SAMPLES: usize = 4;

/// How long a response is awaited in real time, if the node is not seen to be idle.
const RESPONSE_TIME: Duration = Duration::from_millis(200);

/// How long after a message a runtime may still be handling it. In virtual time Go needs 3 ms to start a handler.
const MAX_REACTION_TIME: Duration = Duration::from_millis(10);

/// This many samples of activity suffice to determine the period.
const MAX_SAMPLES: usize = 300;

/// The shortest and longest periods of a node's own activity for which plans are made.
pub const PERIODS: [Nanos; 2] = [Nanos::from_millis(1), Nanos::from_millis(30_000)];

/// Why some programs cannot run on a simulated clock.
const NEVER_IDLE: &str = "a node in virtual time never became idle; it may be in a busy loop";

/// Probes how one node of a cluster of `nodes` nodes behaves in isolation.
///
/// # Errors
///
/// When the program cannot run on a simulated clock, with the reason as a sentence.
pub(crate) fn observe_isolated(
    program: &Program,
    machine: &Machine,
    nodes: u32,
) -> Result<Observation, String> {
    let folder = program.folder.join("timers");
    let found = with_schema!(program.dialect.schema(), W, schema => {
        observe::<W>(program, machine, schema, nodes, &folder, true)
    });
    // The folder is useful only after a failure, and nothing here counts as one.
    let _ = remove_folder(&folder);
    match found {
        Ok(observation) => observation.ok_or_else(|| NEVER_IDLE.to_owned()),
        Err(ExternalError::System {
            action: Process::TRACE,
            source,
            remedy,
            ..
        }) => Err(format!("{source}; {remedy}")),
        // The real run will report this error.
        Err(_) => Ok(Observation::NONE),
    }
}

/// Why this machine cannot run programs in virtual time, if it cannot. That is tried once, on a shell.
pub fn why_no_virtual_time() -> Option<&'static str> {
    static REASON: OnceLock<Option<String>> = OnceLock::new();
    let reason = REASON.get_or_init(|| {
        let folder = Temporary::new("tracer").ok()?;
        let shell = Program::new(
            vec!["/bin/sh".to_owned()],
            Dialect::Vc,
            folder.path().to_owned(),
        );
        match start(&shell, &Machine::default(), "n1", folder.path(), true) {
            Err(ExternalError::System {
                action: Process::TRACE,
                source,
                ..
            }) => Some(source.to_string()),
            _ => None,
        }
    });
    reason.as_deref()
}

/// Observes an isolated node on the machine's clock. `None` if its dialect has no write.
pub(crate) fn observe_in_real_time(
    program: &Program,
    machine: &Machine,
    nodes: u32,
) -> Option<Observation> {
    let folder = program.folder.join("timers");
    let found = with_schema!(program.dialect.schema(), W, schema => observe::<W>(program, machine, schema, nodes, &folder, false));
    let _ = remove_folder(&folder);
    found.unwrap_or(Some(Observation::NONE))
}

/// The observations of an isolated node.
pub(crate) struct Observation {
    /// The start of the observation, then the times at which a timer made the node write something.
    timestamps: Vec<Duration>,
    /// Whether it acknowledged every write.
    pub(crate) acknowledged: bool,
    /// Whether it sent a message to a peer or a service while it handled a write.
    pub(crate) sends_messages: bool,
    /// Whether it sent anything to a server outside it meanwhile.
    pub(crate) calls_outside: bool,
}

impl Observation {
    const NONE: Self = Self {
        timestamps: Vec::new(),
        acknowledged: true,
        sends_messages: false,
        calls_outside: false,
    };

    /// Whether it has acknowledged every write and stayed alive.
    pub(crate) const fn has_served(&self) -> bool {
        self.acknowledged && !self.timestamps.is_empty()
    }

    /// The median time between its own activities; `None` for a node that only reacts to messages.
    pub(crate) fn period(&self) -> Option<Nanos> {
        median_gap(&self.timestamps)
    }
}

/// A stub for the rest of the cluster.
struct Environment {
    services: Services,
    ids: MessageIds,
}

/// Starts a node.
fn start(
    program: &Program,
    machine: &Machine,
    node: &str,
    folder: &std::path::Path,
    is_virtual: bool,
) -> Result<ProbeNode, ExternalError> {
    let launch = Launch {
        tracing: is_virtual.then(|| probe_tracing(machine, 0)),
        ..program.launch(node, folder.join("data"), folder.join("stderr"))?
    };
    let timeout = if is_virtual {
        program.startup_timeout
    } else {
        RESPONSE_TIME
    };
    ProbeNode::spawn(&launch, &spawn_options(machine), timeout)
}

/// Delivers a request and returns the node's output; `None` when it did not become idle.
fn exchange(
    node: &mut ProbeNode,
    environment: &mut Environment,
    (client, body): (&str, &Json),
    timeout: Duration,
) -> Result<Option<Vec<StdoutLine>>, ExternalError> {
    let mut lines = Vec::new();
    let line = json!({"src": client, "dest": node.name, "body": body}).to_string();
    match node
        .process
        .deliver(&environment.ids.stamp(&line), &mut lines)?
    {
        Idle::Never(_) if node.process.is_traced() => return Ok(None),
        Idle::Never(_) if lines.is_empty() => {
            node.process.wait(
                if client == INITIATOR {
                    timeout
                } else {
                    RESPONSE_TIME
                },
                &mut lines,
            )?;
        }
        Idle::Never(_) | Idle::Reached | Idle::Paused => {}
    }
    serve_requests(node, environment, &mut lines)?;
    // Advance the time, in case the node waits for a timer before it responds.
    let end = node.process.time().unwrap_or_default() + timeout;
    // Nothing else is sent until the node has started.
    let is_setup = client == INITIATOR;
    let is_done = |lines: &[StdoutLine]| {
        let mut messages = lines
            .iter()
            .flat_map(|line| parse::objects(&line.bytes).unwrap_or_default());
        messages
            .any(|message| !is_setup || message.get("dest").is_none_or(|dest| dest == INITIATOR))
    };
    while !is_done(&lines) && lines.len() < MAX_SAMPLES {
        let mut more = Vec::new();
        match fire_next_timer(node, end, &mut more)? {
            TimerOutcome::Fired(_) => {
                serve_requests(node, environment, &mut more)?;
                lines.append(&mut more);
            }
            TimerOutcome::NoneDue => break,
            TimerOutcome::NeverIdle => return Ok(None),
        }
    }
    Ok(Some(lines))
}

/// Sends writes to a node, then observes its timers; `None` when the node did not become idle.
fn observe<W: Workload>(
    program: &Program,
    machine: &Machine,
    schema: &W::Schema,
    nodes: u32,
    folder: &std::path::Path,
    is_virtual: bool,
) -> Result<Option<Observation>, ExternalError> {
    let names: Vec<_> = (0..nodes).map(|node| program.names.of(node)).collect();
    let Some(name) = names.first() else {
        return Ok(Some(Observation::NONE));
    };
    let mut node = start(program, machine, name.as_str(), folder, is_virtual)?;
    let status = StatusWriter::new(None, is_virtual);
    status.on_spawn(name.as_str(), folder.join("stderr"));
    let values = [W::plain_value(0, true)];
    let mut codec = W::Codec::new(schema, &names, 1, &values);
    let mut pending = Vec::new();
    let init = json!({"type": "init", "msg_id": 1, "node_id": name, "node_ids": names});
    let mut requests = vec![(INITIATOR, init)];
    if let Some(mut greeting) = schema.greeting(&names, Topology::default()) {
        greeting.insert("msg_id".into(), 2.into());
        requests.push((INITIATOR, greeting.into()));
    }
    let mut environment = Environment {
        services: Services::new(0),
        ids: MessageIds::new(&program.dialect, false),
    };
    for (at, id) in (0..KEYS).zip(2_u32..) {
        let Some((_, payload)) = codec.probe_requests(0, u64::from(id)).into_iter().next() else {
            return Ok(None);
        };
        let (mut body, context) = codec.encode(&ClientRequest {
            id,
            client: CLIENT.into(),
            identity: 0,
            node: 0,
            key: W::plain_key(at),
            payload,
        });
        body.insert("msg_id".into(), id.into());
        pending.push((u64::from(id), context));
        requests.push((CLIENT, body.into()));
    }
    let mut handle_responses = |lines: &[StdoutLine]| {
        for body in lines.iter().flat_map(client_responses) {
            let reply_to = parse::id(&body, "in_reply_to");
            let answered = pending.iter().position(|(id, context)| {
                let reply = codec.decode(context, &body);
                reply_to.is_none_or(|reply_to| reply_to == *id)
                    && reply.is_ok_and(|reply| W::Codec::probe_result(reply).is_some())
            });
            answered.map(|answered| pending.swap_remove(answered));
        }
        pending.is_empty()
    };
    let mut found = Observation {
        acknowledged: false,
        ..Observation::NONE
    };
    node.process.take_outside_call();
    for (client, body) in requests {
        let timeout = if body["type"] == "init" {
            virtual_init_timeout(program)
        } else {
            OBSERVATION_TIME
        };
        let Some(lines) = exchange(&mut node, &mut environment, (client, &body), timeout)? else {
            return Ok(None);
        };
        status.end_start(name.as_str());
        status.on_request(&body.to_string());
        found.acknowledged |= handle_responses(&lines);
        // Many programs look up a user or a host when they start.
        found.calls_outside |= node.process.take_outside_call() && client == CLIENT;
        found.sends_messages |= client == CLIENT && lines.iter().any(is_for_others);
    }
    let timestamps = observe_timers(&mut node, &mut environment, |lines| {
        found.acknowledged |= handle_responses(lines);
    })?;
    Ok(timestamps.map(|timestamps| Observation {
        timestamps,
        ..found
    }))
}

/// Fires a node's timers. Returns the timestamps of [`Observation`]; `None` if the node does not become idle.
fn observe_timers(
    node: &mut ProbeNode,
    environment: &mut Environment,
    mut handle_responses: impl FnMut(&[StdoutLine]),
) -> Result<Option<Vec<Duration>>, ExternalError> {
    let began = now();
    let idle_since = node.process.time().unwrap_or_default();
    let mut timestamps = vec![idle_since];
    let mut lines = Vec::new();
    if !node.process.is_traced() {
        while timestamps.len() < REAL_SAMPLES
            && let Some(left) = MAX_REAL_TIME.checked_sub(now() - began)
        {
            node.process.wait(left, &mut lines)?;
            if lines.is_empty() {
                break;
            }
            let timestamp = now() - began;
            if timestamps
                .last()
                .is_some_and(|last| timestamp > *last + MAX_REACTION_TIME)
            {
                timestamps.push(timestamp);
            }
            handle_responses(&lines);
            lines.clear();
        }
        return Ok(Some(timestamps));
    }
    let mut last_input = idle_since;
    let mut wakeups = 0;
    while timestamps.len() < MAX_SAMPLES {
        wakeups += 1;
        let length = if timestamps.len() == 1 && wakeups <= MAX_SILENT_WAKEUPS {
            Duration::from_nanos(MAX_IDLE_PERIOD.0)
        } else {
            OBSERVATION_TIME
        };
        let timestamp = match fire_next_timer(node, idle_since + length, &mut lines) {
            Ok(TimerOutcome::Fired(timestamp)) => timestamp,
            Ok(TimerOutcome::NoneDue) => break,
            Ok(TimerOutcome::NeverIdle) => return Ok(None),
            // Only runs in which timers fire can report this.
            Err(ExternalError::Died { .. }) => {
                timestamps.extend(node.process.time());
                break;
            }
            Err(error) => return Err(error),
        };
        if !lines.is_empty()
            && timestamp > last_input + MAX_REACTION_TIME
            && timestamps.last() != Some(&timestamp)
        {
            timestamps.push(timestamp);
        }
        if lines.iter().any(is_for_services) {
            last_input = timestamp;
        }
        serve_requests(node, environment, &mut lines)?;
        handle_responses(&lines);
        lines.clear();
        if now() - began > MAX_REAL_TIME + node.process.extension(MAX_REAL_TIME) {
            break;
        }
    }
    Ok(Some(timestamps))
}

/// Whether a line has a message that is not for a client.
fn is_for_others(line: &StdoutLine) -> bool {
    let messages = parse::objects(&line.bytes).unwrap_or_default();
    let mut receivers = messages.iter().filter_map(|message| message.get("dest"));
    receivers.any(|receiver| receiver != CLIENT && receiver != INITIATOR)
}

/// Whether all messages on a line are requests to services.
fn is_for_services(line: &StdoutLine) -> bool {
    let to_service = |message: &Map<String, Json>| {
        let to = message.get("dest").and_then(Json::as_str);
        to.and_then(Services::named).is_some()
    };
    parse::objects(&line.bytes).is_ok_and(|messages| messages.iter().all(to_service))
}

/// The maximum number of service requests that are handled in one call. A program may repeat one forever.
const MAX_SERVICE_REQUESTS: usize = 100;

/// Responds to a node's service requests, and to those that the responses trigger.
fn serve_requests(
    node: &mut ProbeNode,
    environment: &mut Environment,
    lines: &mut Vec<StdoutLine>,
) -> Result<(), ExternalError> {
    let mut at = 0;
    let mut served = 0;
    while let Some(line) = lines.get(at)
        && served < MAX_SERVICE_REQUESTS
    {
        at += 1;
        for message in parse::objects(&line.bytes).unwrap_or_default() {
            let service = message.get("dest").and_then(Json::as_str);
            if let Some(service) = service.and_then(Services::named)
                && let Some(Json::Object(body)) = message.get("body")
            {
                served += 1;
                let response = environment.services.answer(service, &node.name, body);
                node.process
                    .deliver(&environment.ids.stamp(&response), lines)?;
            }
        }
    }
    Ok(())
}

/// The bodies of the messages to the client on this line.
fn client_responses(line: &StdoutLine) -> Vec<Map<String, Json>> {
    let objects = parse::objects(&line.bytes).unwrap_or_default();
    let bodies = objects.into_iter().filter_map(|mut message| {
        let to_client = message.get("dest").is_some_and(|dest| dest == CLIENT);
        match message.remove("body") {
            Some(Json::Object(body)) if to_client => Some(body),
            _ => None,
        }
    });
    bodies.collect()
}

/// The result of [`fire_next_timer`].
enum TimerOutcome {
    /// A timer fired at this time.
    Fired(Duration),
    /// No timer is due by the deadline.
    NoneDue,
    /// The node did not become idle afterwards.
    NeverIdle,
}

/// Fires the node's next timer, if it is due by `end`.
fn fire_next_timer(
    node: &mut ProbeNode,
    end: Duration,
    lines: &mut Vec<StdoutLine>,
) -> Result<TimerOutcome, ExternalError> {
    let Some(due) = node.process.due().filter(|due| *due <= end) else {
        return Ok(TimerOutcome::NoneDue);
    };
    match node.fire_timer(due, lines)? {
        Idle::Reached => Ok(TimerOutcome::Fired(due)),
        // This node is never paused.
        Idle::Paused => Ok(TimerOutcome::NoneDue),
        Idle::Never(_) => Ok(TimerOutcome::NeverIdle),
    }
}

/// The median gap between consecutive timestamps, rounded and clamped to [`PERIODS`]. A burst of timestamps, such as
/// the retries of several messages, counts as one.
pub(super) fn median_gap(timestamps: &[Duration]) -> Option<Nanos> {
    let pairs = timestamps.windows(2);
    let mut gaps: Vec<Duration> = pairs.map(|pair| pair[1].saturating_sub(pair[0])).collect();
    gaps.sort_unstable();
    let (short, long) = gaps.split_at(gaps.partition_point(|gap| *gap <= MAX_REACTION_TIME));
    let are_bursts = long.iter().sum::<Duration>() > short.iter().sum();
    let gaps = if are_bursts { long } else { &gaps };
    let median = *gaps.get(gaps.len() / 2)?;
    Some(round_to_two_digits(clamp_period(Nanos(nanos(median)))))
}

/// Clamps a time to [`PERIODS`].
pub(super) fn clamp_period(time: Nanos) -> Nanos {
    let [shortest, longest] = PERIODS;
    time.clamp(shortest, longest)
}

/// Rounds to two digits: the number is shown to people, and no timer is more exact.
pub(super) fn round_to_two_digits(Nanos(nanos): Nanos) -> Nanos {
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
    fn the_period_is_the_median_gap_between_activities() {
        let timestamps = |millis: &[u64]| -> Vec<Duration> {
            millis.iter().copied().map(Duration::from_millis).collect()
        };
        assert_eq!(median_gap(&timestamps(&[7])), None);
        assert_eq!(
            median_gap(&timestamps(&[0, 200, 400, 900, 1_100])),
            Some(Nanos::from_millis(200))
        );
        assert_eq!(
            median_gap(&timestamps(&[0, 3, 6, 1_006, 1_009, 1_012, 2_012, 2_015])),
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
