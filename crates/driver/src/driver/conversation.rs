//! Sends scripted lines to one temporary node and collects its messages.

use std::time::Duration;

use serde_json::{Map, Value as Json};
use sibcheck_process::{ExternalError, Idle, SpawnOptions, StdoutLine};

use super::failures;
use super::{
    NodeFailure, Program,
    framing::{self, Framer},
    probes::node::ProbeNode,
};

/// How long to wait after each line for a program that never becomes idle.
const BUSY_NODE_TIMEOUT: Duration = Duration::from_millis(50);

/// Sends these lines to a fresh node, one after the other, and returns its messages as soon as there are `expected` of
/// them or `timeout` expires.
///
/// # Errors
///
/// When the program cannot be started, dies, or writes nothing or something other than JSON
/// objects.
pub fn converse(
    program: &Program,
    input: &[String],
    expected: usize,
    timeout: Duration,
) -> Result<Vec<Json>, NodeFailure> {
    let name = program.names.of(0);
    let mut lines = Vec::new();
    run_script(
        program,
        name.as_str(),
        input,
        (expected, timeout),
        &mut lines,
    )?;
    let (messages, malformed) = messages(&lines);
    malformed.map_or(Ok(messages), |malformed| {
        Err(failures::of_malformed(name.as_str(), &malformed))
    })
}

fn run_script(
    program: &Program,
    name: &str,
    input: &[String],
    (expected, timeout): (usize, Duration),
    lines: &mut Vec<StdoutLine>,
) -> Result<(), NodeFailure> {
    let folder = &program.folder;
    let failed = |error: ExternalError| failures::of_process(&error);
    let launch = program
        .launch(name, folder.join(name), folder.join("stderr"))
        .map_err(failed)?;
    let mut node = ProbeNode::spawn(&launch, &SpawnOptions::default(), program.busy_timeout)
        .map_err(failed)?;
    let mut start_timeout = program.startup_timeout;
    for line in input {
        node.process.send(line, lines).map_err(failed)?;
        while let Idle::Never(_) = node.process.settle(lines).map_err(failed)? {
            if !lines.is_empty() || start_timeout.is_zero() {
                // It has started, but never becomes idle.
                node.process.set_idle_timeout(BUSY_NODE_TIMEOUT);
                break;
            }
            start_timeout = start_timeout.saturating_sub(program.busy_timeout);
        }
    }
    let has_started = |lines: &[StdoutLine]| expected == 0 || !lines.is_empty();
    node.wait_until(program.startup_timeout, lines, has_started)
        .map_err(failed)?;
    let is_done = |lines: &[StdoutLine]| {
        let (parsed, malformed) = messages(lines);
        malformed.is_some() || parsed.len() >= expected
    };
    node.wait_until(timeout, lines, is_done).map_err(failed)?;
    node.take_unfinished(lines);
    if lines.is_empty() && expected > 0 {
        let is_response = |message: &Map<String, Json>| message.contains_key("body");
        let stalled = node.process.was_held_up();
        return Err(node.silence("no response arrived", (false, stalled), is_response));
    }
    Ok(())
}

/// The messages on these lines, up to the first text that is not a message.
fn messages(lines: &[StdoutLine]) -> (Vec<Json>, Option<framing::MalformedText>) {
    let mut framer = Framer::default();
    let mut messages = Vec::new();
    for line in lines {
        match framer.push(line) {
            Ok(Some(frame)) => messages.extend(frame.objects.into_iter().map(Json::Object)),
            Ok(None) => {}
            Err(malformed) => return (messages, Some(malformed)),
        }
    }
    (messages, framer.take_incomplete())
}
