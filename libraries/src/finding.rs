//! Runs a script, and turns a failing one into a small, explained finding.

use std::{fmt, time::Duration};

use serde_json::Value as Json;
use sibcheck_base::outside::{Outside, OutsideLines};

use sibcheck_engine::{FailureClass, Identity};

use crate::{
    assertion::{Mismatch, Test, check_distinct, normalize},
    compiled::{
        AdapterCall, Argument, CompiledScript, Crash, ExceptionOrigin, LibraryError, Machine,
        ReportedStep,
    },
    contract::Contract,
    describe::{event, excerpt, source},
    models::{compile, compile_as, name},
    script::Script,
    sequence::{self, Stop},
    shrink::shrink,
};

/// How often a shrunk script is run again, since libraries use time and randomness.
const REPLAYS: u32 = 5;

/// A script loses its seed if it fails alike in so many runs without it.
const UNSEEDED_RUNS: u32 = 10;

/// How often a script is run before it is kept, to measure how often it fails.
const MEASURED_RUNS: u16 = 50;

/// A script that fails only sometimes is repeated so often that this many failures are expected.
const EXPECTED_FAILURES: u16 = 20;

/// What went wrong in a call.
#[derive(Clone, Debug)]
pub(crate) enum CallFailure {
    Mismatch(Mismatch),
    Crash(Crash),
}

impl CallFailure {
    pub(crate) const fn kind(&self) -> &'static str {
        match self {
            Self::Mismatch(mismatch) => mismatch.law,
            Self::Crash(crash) => crash.kind,
        }
    }

    const fn origin(&self) -> Option<&ExceptionOrigin> {
        match self {
            Self::Mismatch(_) => None,
            Self::Crash(crash) => crash.origin.as_ref(),
        }
    }
}

/// The results of a compiled script, up to its first failure.
#[derive(Clone, Debug)]
pub(crate) struct ScriptRun {
    pub(crate) results: Vec<Json>,
    /// With the position of its call.
    pub(crate) failure: Option<(usize, CallFailure)>,
    /// Whether the elements of a list could not be followed.
    pub(crate) is_untracked: bool,
    /// Whether its compiled script was [sparse](CompiledScript::is_sparse).
    is_sparse: bool,
}

impl ScriptRun {
    pub(crate) fn of(
        machine: &mut dyn Machine,
        compiled: &CompiledScript<'_>,
        expects_hang: bool,
    ) -> Result<Self, LibraryError> {
        machine.seed(compiled.seed);
        let execution = machine.execute(&compiled.calls, expects_hang)?;
        let mut results = execution.results;
        let model = machine.contract().model;
        for (at, (call, assertion)) in compiled.assertions.iter().enumerate().take(results.len()) {
            let function = compiled.calls[*call].function;
            if !normalize(machine.contract(), function, &mut results[at]) {
                return Err(LibraryError::Adapter(format!(
                    "{function} returned {}, but {}",
                    excerpt(&results[at]),
                    model.describe(function)
                )));
            }
            if let Some(mismatch) = check_distinct(model, &results[at])
                .or_else(|| assertion.check(&results[at], &results))
            {
                results.truncate(at + 1);
                return Ok(Self {
                    results,
                    failure: Some((*call, CallFailure::Mismatch(mismatch))),
                    is_untracked: false,
                    is_sparse: compiled.is_sparse,
                });
            }
        }
        let mut failure = execution
            .crash
            .map(|crash| (crash.call, CallFailure::Crash(crash)));
        let checked = sequence::check(model, &compiled.sequence, &results);
        let is_untracked = matches!(checked, Err(Stop::Untracked));
        if let Err(Stop::Wrong(at, mismatch)) = checked {
            results.truncate(at + 1);
            failure = Some((compiled.assertions[at].0, CallFailure::Mismatch(*mismatch)));
        }
        Ok(Self {
            results,
            failure,
            is_untracked,
            is_sparse: compiled.is_sparse,
        })
    }
}

/// A wrong result, or a call that did not return.
#[derive(Clone, Debug)]
pub struct ScriptFinding {
    /// The violated law, or how the call failed.
    pub kind: &'static str,
    /// What is wrong, in a sentence.
    pub summary: String,
    /// The script that shows it.
    pub script: Script,
    /// Its steps, up to the failing one.
    pub events: Vec<ReportedStep>,
    /// The failing call.
    pub call: String,
    /// The expected and the actual result, if the call returned.
    pub values: Option<(Json, Json)>,
    /// The library's traceback, if it did not.
    pub traceback: String,
    /// The option of the contract under which the script passes.
    pub permitted_by: Option<String>,
    /// What else may help to understand it.
    pub notes: Vec<String>,
    /// The number of steps before shrinking.
    pub original_steps: usize,
    /// In how many of how many replays it occurred again.
    pub replays: Option<(u32, u32)>,
    /// The position of the failing call, and what went wrong.
    pub(crate) failure: (usize, CallFailure),
    /// The number of scripts that it took to find it.
    pub(crate) scripts: u64,
    /// The results up to the failure.
    #[cfg_attr(
        not(feature = "hosts"),
        allow(dead_code, reason = "only adapters get standalone tests")
    )]
    pub(crate) results: Vec<Json>,
    /// Whether they are those of a [sparse](CompiledScript::is_sparse) script.
    #[cfg(feature = "hosts")]
    pub(crate) is_sparse: bool,
}

/// The result of a saved script.
#[derive(Debug)]
pub enum Replay {
    /// All of its steps ran and passed.
    Passed,
    /// Nothing failed, but it proves nothing, for this reason.
    Inconclusive(String),
    /// It failed.
    Failed(Box<ScriptFinding>),
}

impl From<Replay> for sibcheck_engine::Replay<ScriptFinding> {
    fn from(replay: Replay) -> Self {
        match replay {
            Replay::Passed => Self::Passed,
            Replay::Inconclusive(why) => Self::Stale(why),
            Replay::Failed(finding) => Self::Failed(*finding),
        }
    }
}

/// Runs a saved script.
///
/// # Errors
///
/// When the adapter has another model, or cannot be used.
pub fn replay(machine: &mut dyn Machine, script: &Script) -> Result<Replay, LibraryError> {
    let contract = machine.contract().clone();
    contract.validate().map_err(LibraryError::Adapter)?;
    if script.model != contract.model {
        return Err(LibraryError::Adapter(format!(
            "the script is for the model {}, and the adapter has {}",
            script.model, contract.model
        )));
    }
    // A script may have been saved before the adapter had `set_time`. Its operations then tie, which excuses them.
    let rising = script.with_rising_times();
    let rising = rising.filter(|_| contract.may_order_by_time());
    for script in [script].into_iter().chain(&rising) {
        let compiled = compile(script, &contract);
        for _ in 0..script.repeats.unwrap_or(1).max(1) {
            let run = ScriptRun::of(machine, &compiled, false)?;
            if let Some(finding) = ScriptFinding::new(script, &contract, run) {
                return Ok(Replay::Failed(Box::new(finding)));
            }
        }
    }
    Ok(why_stale(script, &contract).map_or(Replay::Passed, Replay::Inconclusive))
}

/// Why a script that has passed proves nothing, if it does not.
fn why_stale(script: &Script, contract: &Contract) -> Option<String> {
    if script.steps.is_empty() {
        return Some("it has no steps".to_owned());
    }
    let step = *compile(script, contract).skipped.first()?;
    let edits = script.steps[step].edits();
    let lacking = edits
        .iter()
        .map(|edit| &*edit.function)
        .find(|function| !contract.mutators().contains(function) && !contract.offers(function));
    let number = step + 1;
    Some(match lacking {
        Some(function) => {
            format!("step {number} calls {function}, which the adapter no longer has")
        }
        None => format!("the adapter's functions and options do not allow step {number}"),
    })
}

impl Script {
    /// The script with as many repeats as it takes to fail in every replay.
    #[must_use]
    pub fn with_measured_repeats(mut self, machine: &mut dyn Machine) -> Self {
        // A replay begins in a new process, whose first calls may be much slower.
        machine.restart();
        let contract = machine.contract().clone();
        let compiled = compile(&self, &contract);
        let mut failed = 0;
        let mut runs = 0;
        while runs < MEASURED_RUNS
            && let Ok(run) = ScriptRun::of(machine, &compiled, false)
        {
            runs += 1;
            failed += u16::from(run.failure.is_some());
            // Each hang or exit costs a timeout or a new process.
            if matches!(
                run.failure,
                Some((_, CallFailure::Crash(Crash { origin: None, .. })))
            ) {
                break;
            }
        }
        let repeats = if failed < runs {
            (EXPECTED_FAILURES * runs).checked_div(failed)
        } else {
            None
        };
        self.repeats = repeats.max(self.repeats);
        self
    }
}

impl ScriptFinding {
    /// Describes the failure of a run, if it has one.
    pub(crate) fn new(script: &Script, contract: &Contract, run: ScriptRun) -> Option<Self> {
        let (at, failure) = run.failure?;
        let compiled = compile_as(script, contract, run.is_sparse).resolved(&run.results);
        let call = &compiled.calls[at];
        let mut events: Vec<_> = (0..=call.step)
            .map(|step| event(script, step, &compiled))
            .collect();
        for ((read, _), result) in compiled.assertions.iter().zip(&run.results) {
            let AdapterCall {
                function,
                step,
                arguments,
                ..
            } = &compiled.calls[*read];
            let key = Argument::Text(name('k', script.steps[*step].key));
            if *function == "read_at"
                || *function == "read" && arguments.get(1).is_none_or(|own| *own == key)
            {
                events[*step].result = Some(excerpt(result));
            }
        }
        let (summary, values, traceback) = match &failure {
            CallFailure::Mismatch(Mismatch {
                why,
                expected,
                test,
                ..
            }) => {
                let summary = match test {
                    Test::SameAs(other) => format!(
                        "{why}, after steps {} and {}",
                        compiled.calls[compiled.assertions[*other].0].step + 1,
                        call.step + 1
                    ),
                    _ => why.clone(),
                };
                (
                    summary,
                    Some((expected.clone(), run.results.last()?.clone())),
                    String::new(),
                )
            }
            CallFailure::Crash(crash) => (crash.message.clone(), None, crash.traceback.clone()),
        };
        Some(Self {
            kind: failure.kind(),
            summary,
            script: script.filtered(|step, _| step <= call.step),
            events,
            call: source(call, script.model, &Json::to_string),
            values,
            traceback,
            permitted_by: None,
            notes: Vec::new(),
            original_steps: call.step + 1,
            replays: None,
            failure: (at, failure),
            scripts: 0,
            results: run.results,
            #[cfg(feature = "hosts")]
            is_sparse: run.is_sparse,
        })
    }

    /// The usual time limit for shrinking.
    pub const SHRINK_TIME: Duration = Duration::from_secs(10);

    /// Runs the allowed steps of another script, and returns its finding if that has the same cause.
    fn attempt(
        &self,
        machine: &mut dyn Machine,
        script: &Script,
        expects_hang: bool,
    ) -> Result<Option<Self>, LibraryError> {
        let contract = machine.contract().clone();
        let skipped = compile(script, &contract).skipped;
        let script = script.filtered(|at, _| !skipped.contains(&at));
        let run = ScriptRun::of(machine, &compile(&script, &contract), expects_hang)?;
        Ok(Self::new(&script, &contract, run).filter(|finding| finding.cause() == self.cause()))
    }

    /// Shrinks it until nothing helps or the time is over.
    #[must_use]
    pub fn minimized(&self, machine: &mut dyn Machine, is_over: &dyn Fn() -> bool) -> Self {
        let mut smallest = self.clone();
        let fails = &mut |script: &Script| {
            smallest = self.attempt(machine, script, self.is_hang()).ok()??;
            Some(smallest.script.clone())
        };
        shrink(self.script.clone(), fails, is_over);
        Self {
            original_steps: self.original_steps,
            ..smallest
        }
    }

    /// Whether so many runs of a script all fail as this finding does, with the same last result.
    fn repeats_as(&self, machine: &mut dyn Machine, script: &Script, runs: u32) -> bool {
        (0..runs).all(|_| {
            let again = self.attempt(machine, script, false).ok().flatten();
            again.is_some_and(|again| again.results.last() == self.results.last())
        })
    }

    /// Shrinks it, and replays it in a new process.
    #[must_use]
    pub(crate) fn confirmed(self, machine: &mut dyn Machine, is_over: &dyn Fn() -> bool) -> Self {
        let is_hang = self.is_hang();
        let runs = if is_hang { 1 } else { REPLAYS };
        let mut first = self.clone();
        // A seed is of no use with other randomness, and does harm if it names storage that a second run finds in use.
        if !is_hang && self.script.seed.is_some() && !self.repeats_as(machine, &self.script, 1) {
            first.script.seed = None;
        }
        let mut smallest = first.minimized(machine, is_over);
        machine.restart();
        let mut unseeded = smallest.script.clone();
        if unseeded.seed.take().is_some()
            && !is_hang
            && smallest.repeats_as(machine, &unseeded, UNSEEDED_RUNS)
        {
            smallest.script = unseeded;
        }
        let again =
            (0..runs).filter_map(|_| self.attempt(machine, &smallest.script, false).transpose());
        let Ok(again) = again.collect::<Result<Vec<_>, _>>() else {
            return smallest;
        };
        let failed = u32::try_from(again.len()).unwrap_or(runs);
        // A short wait may have taken a slow call for a hang.
        let mut finding =
            again
                .into_iter()
                .next()
                .unwrap_or(if is_hang { self.clone() } else { smallest });
        (finding.original_steps, finding.replays) = (self.original_steps, Some((failed, runs)));
        finding
    }

    /// Gives its script the repeats that a replay needs. A hang is not measured, since each run costs a timeout.
    #[doc(hidden)]
    pub fn measure_repeats(&mut self, machine: &mut dyn Machine) {
        if !self.is_hang() {
            self.script = self.script.clone().with_measured_repeats(machine);
        }
    }

    /// Whether the library returned a wrong result, as opposed to none.
    pub const fn is_violation(&self) -> bool {
        self.values.is_some()
    }

    /// The violated law, how a process failed, or the type and the function of an exception. Edits of other code do
    /// not change it.
    pub fn label(&self) -> String {
        self.failure.1.origin().map_or_else(
            || self.kind.to_owned(),
            |ExceptionOrigin {
                 type_name, place, ..
             }| format!("{type_name} in {place}"),
        )
    }

    /// The label, with the line of an exception.
    pub fn cause(&self) -> String {
        let line = self.failure.1.origin().and_then(|origin| origin.line);
        self.label() + &line.map_or_else(String::new, |line| format!(", line {line}"))
    }

    /// What tells it from the findings of other bugs.
    pub fn identity(&self) -> Identity {
        let class = match self.failure.1.origin() {
            _ if self.is_violation() => FailureClass::Violation,
            Some(_) => FailureClass::Exception,
            None => FailureClass::Breakdown,
        };
        Identity {
            class,
            causes: vec![self.cause()],
            labels: vec![self.label()],
        }
    }

    /// Whether a call did not return in time.
    pub fn is_hang(&self) -> bool {
        self.kind == "hang"
    }

    /// The kind and the summary.
    pub fn headline(&self) -> String {
        let (first, rest) = self.kind.split_at(1);
        format!(
            "{}{rest}: {}.",
            first.to_uppercase(),
            Outside(self.summary.trim_end_matches('.'))
        )
    }
}

/// The steps and the failing call, without the headline. The alternate form leaves out how far it was shrunk.
impl fmt::Display for ScriptFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, event) in (1..).zip(&self.events) {
            let result = event.result.as_ref().map(|result| format!(" → {result}"));
            writeln!(
                f,
                "    {number}. n{}: {}{}",
                event.replica + 1,
                Outside(&event.text),
                Outside(result.unwrap_or_default())
            )?;
        }
        writeln!(f, "  call        {}", Outside(&self.call))?;
        if let Some((expected, actual)) = &self.values {
            writeln!(
                f,
                "  expected    {}\n  actual      {}",
                Outside(excerpt(expected)),
                Outside(excerpt(actual))
            )?;
        }
        for line in self.traceback.lines() {
            writeln!(f, "    {}", OutsideLines(line))?;
        }
        if let Some(option) = &self.permitted_by {
            writeln!(f, "  permitted   by {option}, if the library means that")?;
        }
        for note in &self.notes {
            writeln!(f, "  note        {}", Outside(note))?;
        }
        if self.original_steps > self.events.len() && !f.alternate() {
            writeln!(
                f,
                "  shrunk      from {} steps to {}",
                self.original_steps,
                self.events.len()
            )?;
        }
        if let Some((failed, runs)) = self.replays.filter(|(failed, runs)| failed < runs) {
            writeln!(
                f,
                "  reproduced  in {failed} of {runs} replays (time, randomness or global state)"
            )?;
        }
        Ok(())
    }
}
