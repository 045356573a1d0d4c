//! Sends scripted lines to one temporary node and collects its messages.
//!
//! A script has its own `init` and envelopes, and expects the exact messages. So it gets a process, and no cluster.

use std::time::Duration;

use serde_json::{Map, Value as Json};
use sibcheck_process::{ExternalError, Idle, Process, SpawnOptions, StdoutLine, WaitOutcome};

use super::failures;
use super::{
    FailureKind, NodeFailure, Program,
    framing::{self, Framer},
    parse,
    silence::Silence,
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
    let mut process = Process::spawn(&launch, &SpawnOptions::default()).map_err(failed)?;
    process.set_idle_timeout(program.busy_timeout);
    let mut start_timeout = program.startup_timeout;
    for line in input {
        process.send(line, lines).map_err(failed)?;
        while let Idle::Never(_) = process.settle(lines).map_err(failed)? {
            if !lines.is_empty() || start_timeout.is_zero() {
                // It has started, but never becomes idle.
                process.set_idle_timeout(BUSY_NODE_TIMEOUT);
                break;
            }
            start_timeout = start_timeout.saturating_sub(program.busy_timeout);
        }
    }
    let has_started = |lines: &[StdoutLine]| expected == 0 || !lines.is_empty();
    wait_until(&mut process, program.startup_timeout, lines, has_started).map_err(failed)?;
    let is_done = |lines: &[StdoutLine]| {
        let (parsed, malformed) = messages(lines);
        malformed.is_some() || parsed.len() >= expected
    };
    wait_until(&mut process, timeout, lines, is_done).map_err(failed)?;
    if parse::objects(process.unfinished()).is_ok_and(|objects| !objects.is_empty()) {
        process.take_unfinished(lines);
    }
    if lines.is_empty() && expected > 0 {
        let is_response = |message: &Map<String, Json>| message.contains_key("body");
        let stalled = process.was_held_up();
        let silence = Silence::diagnose(&mut process, (false, stalled), is_response);
        let expectation = "it should answer init with init_ok";
        return Err(silence.failure(
            FailureKind::Silence,
            name,
            "no response arrived",
            expectation,
        ));
    }
    Ok(())
}

/// Waits in real time until `is_done` holds or `timeout` expires.
fn wait_until(
    process: &mut Process,
    timeout: Duration,
    lines: &mut Vec<StdoutLine>,
    is_done: impl Fn(&[StdoutLine]) -> bool,
) -> Result<(), ExternalError> {
    const POLL_INTERVAL: Duration = Duration::from_millis(20);
    let mut left = timeout;
    while !is_done(lines) && !left.is_zero() {
        let slice = POLL_INTERVAL.min(left);
        if process.wait(slice, lines)? == WaitOutcome::ForEver {
            break;
        }
        left -= slice;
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
