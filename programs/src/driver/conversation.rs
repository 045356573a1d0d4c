//! A conversation with one temporary node: sends scripted lines and collects its messages.

use std::time::Duration;

use serde_json::{Map, Value as Json};
use sibcheck_process::{ExternalError, Idle, Line, Process, WaitOutcome};

use super::failures;
use super::{
    FailureKind, NodeFailure, Program,
    intake::{self, Intake},
    silence::Silence,
    speech,
};

/// How long to wait after each line for a program that never becomes idle.
const RESTLESS_TURN: Duration = Duration::from_millis(50);

/// Lets real time pass until `enough` holds or `patience` is over.
fn wait_for(
    process: &mut Process,
    patience: Duration,
    lines: &mut Vec<Line>,
    enough: impl Fn(&[Line]) -> bool,
) -> Result<(), ExternalError> {
    const SLICE: Duration = Duration::from_millis(20);
    let mut left = patience;
    while !enough(lines) && !left.is_zero() {
        let slice = SLICE.min(left);
        if process.wait(slice, lines)? == WaitOutcome::ForEver {
            break;
        }
        left -= slice;
    }
    Ok(())
}

/// Sends these lines to a fresh node, one after the other, and returns its messages as soon as
/// there are `expected` of them or `patience` is over.
///
/// # Errors
///
/// When the program cannot be started, dies, or writes nothing or something other than JSON
/// objects.
pub fn converse(
    program: &Program,
    input: &[String],
    expected: usize,
    patience: Duration,
) -> Result<Vec<Json>, NodeFailure> {
    let name = program.names.of(0);
    let mut lines = Vec::new();
    talk(
        program,
        name.as_str(),
        input,
        (expected, patience),
        &mut lines,
    )?;
    let (messages, garbage) = messages(&lines);
    garbage.map_or(Ok(messages), |garbage| {
        Err(failures::no_message(name.as_str(), &garbage))
    })
}

fn talk(
    program: &Program,
    name: &str,
    input: &[String],
    (expected, patience): (usize, Duration),
    lines: &mut Vec<Line>,
) -> Result<(), NodeFailure> {
    let folder = &program.folder;
    let launch = program.launch(name, folder.join(name), folder.join("stderr"));
    let failed = |error: ExternalError| failures::of_process(&error);
    let mut process = Process::spawn(&launch).map_err(failed)?;
    process.set_patience(program.busy_patience);
    let mut start_patience = program.start_patience;
    for line in input {
        process.send(line, lines).map_err(failed)?;
        while let Idle::Never(_) = process.settle(lines).map_err(failed)? {
            if !lines.is_empty() || start_patience.is_zero() {
                // It has started, but never becomes idle.
                process.set_patience(RESTLESS_TURN);
                break;
            }
            start_patience = start_patience.saturating_sub(program.busy_patience);
        }
    }
    let start = |lines: &[Line]| expected == 0 || !lines.is_empty();
    wait_for(&mut process, program.start_patience, lines, start).map_err(failed)?;
    let enough = |lines: &[Line]| {
        let (some, garbage) = messages(lines);
        garbage.is_some() || some.len() >= expected
    };
    wait_for(&mut process, patience, lines, enough).map_err(failed)?;
    if speech::objects(process.unfinished()).is_ok_and(|objects| !objects.is_empty()) {
        process.take_unfinished(lines);
    }
    if lines.is_empty() && expected > 0 {
        let is_answer = |message: &Map<String, Json>| message.contains_key("body");
        let held_up = process.was_held_up();
        let silence = Silence::of(&mut process, (false, held_up), is_answer);
        let duty = "it should answer init with init_ok";
        return Err(silence.failure(FailureKind::Silence, name, "no answer came", duty));
    }
    Ok(())
}

/// The messages on these lines, up to the first text that is not a message.
fn messages(lines: &[Line]) -> (Vec<Json>, Option<intake::Garbage>) {
    let mut intake = Intake::default();
    let mut messages = Vec::new();
    for line in lines {
        match intake.push(line) {
            Ok(Some(taken)) => messages.extend(taken.objects.into_iter().map(Json::Object)),
            Ok(None) => {}
            Err(garbage) => return (messages, Some(garbage)),
        }
    }
    (messages, intake.rest())
}
