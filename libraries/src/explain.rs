//! Explains a shrunk finding by further runs: what its clocks look like, and which option would permit it.

use serde_json::Value as Json;

use crate::{
    compiled::{AdapterCall, Argument, CompiledScript, Machine, ResultUse},
    contract::{Contract, MAX_REPLICAS, Model, SHOW},
    describe::{has_output, shortened},
    finding::{ScriptFinding, ScriptRun},
    generate::{DEFAULT_RUNS, Size, generate, seeded},
    misuse::order_function,
    models::{REFLEXIVITY, compile, name, output_of},
    relaxations::COUNTERS_LEAP,
    script::{Action, Context, Script, ScriptStep},
};

/// The fewest scripts that must pass under an option before it is suggested. A rare failure needs more, since it could be
/// absent by chance: this many times as many as it took to find it, up to those of a default check.
/// These scripts have no time limit, so they can delay the report for a slow library.
const OPTION_SCRIPTS: u64 = 200;
const OPTION_FACTOR: u64 = 5;

/// A difference between wall clocks that every library accepts.
const SMALL_DRIFT_MS: u64 = 10;

/// The most steps of a script whose objects are printed.
const MAX_DISPLAYED_STEPS: usize = 100;

impl ScriptFinding {
    /// Shrinks it, replays it in a new process, and explains it.
    #[must_use]
    pub fn shrunk(self, machine: &mut dyn Machine, is_over: &dyn Fn() -> bool) -> Self {
        let scripts = self.scripts;
        let mut finding = Self {
            scripts,
            ..self.confirmed(machine, is_over)
        };
        // Few scripts that pass say nothing about a failure that took more to find.
        if scripts <= DEFAULT_RUNS && finding.replays.is_some_and(|(failed, runs)| failed == runs) {
            let mut relaxations = machine.contract().relaxations().into_iter();
            let option = relaxations.find(|(option, relaxed)| {
                (*option != COUNTERS_LEAP || counters_leap(machine))
                    && finding.is_permitted(machine, relaxed)
            });
            finding.permitted_by = option
                .map(|(option, _)| option.to_owned())
                .or_else(|| finding.replica_limit(machine));
            finding
                .notes
                .extend(finding.precondition(machine).map(str::to_owned));
            if machine.contract().model == Model::Text
                && finding
                    .permitted_by
                    .as_ref()
                    .is_some_and(|option| option.starts_with("values"))
            {
                finding.notes.push(
                    "ASCII texts pass; check that unit is what the library's positions count"
                        .to_owned(),
                );
            }
            if finding.is_violation() && merge_ticks(machine) {
                finding.notes.push("its merge adds an event; if a receipt is meant to be one, use model = \"process-clock\"".to_owned());
            }
        }
        if finding.summary.contains(REFLEXIVITY.1)
            && machine.contract().model == Model::Clock
            && machine.contract().has("compare")
        {
            finding.notes.push(
                "if the library has no result for equal clocks, define descends instead of compare"
                    .to_owned(),
            );
        }
        let advances = |step: &ScriptStep| matches!(step.action, Action::Decode(_));
        if machine.contract().model == Model::ProcessClock
            && finding.script.steps.iter().any(advances)
        {
            finding
                .notes
                .push("if the counter has a limit, declare max_counter".to_owned());
        }
        if machine.contract().has_replica_clocks() {
            let note = "all wall clocks show the same time, until a step calls set_time";
            finding.notes.push(note.to_owned());
        }
        finding.show_objects(machine);
        finding
    }

    /// Whether another contract lets this script pass, and others too.
    fn is_permitted(&self, machine: &mut dyn Machine, contract: &Contract) -> bool {
        let scripts = (self.scripts * OPTION_FACTOR).clamp(OPTION_SCRIPTS, DEFAULT_RUNS);
        let others = (0..scripts)
            .map(|seed| generate(contract, &mut seeded(seed), Size::of_run(seed, contract)).1);
        std::iter::once(compile(&self.script, contract))
            .chain(others)
            .all(|compiled| self.is_absent_from(machine, &compiled))
    }

    /// Whether a compiled script passes.
    fn is_absent_from(&self, machine: &mut dyn Machine, compiled: &CompiledScript<'_>) -> bool {
        ScriptRun::of(machine, compiled, self.is_hang()).is_ok_and(|run| run.failure.is_none())
    }

    /// A note, if the script passes under a condition that libraries often set, and that only their user can spell out.
    fn precondition(&self, machine: &mut dyn Machine) -> Option<&'static str> {
        let mut contract = machine.contract().clone();
        if contract.offers("set_time") {
            let is_refusal = !self.is_violation() && self.call.starts_with("receive");
            contract.max_drift_ms = Some(if is_refusal { 0 } else { SMALL_DRIFT_MS });
            let compiled = compile(&self.script, &contract);
            // Other scripts tell a limit from a clock that mishandles all skew.
            if self.is_absent_from(machine, &compiled)
                && (is_refusal || self.is_permitted(machine, &contract))
            {
                return Some(
                    "it passes if wall clocks stay close; if the library limits their difference, declare max_drift_ms",
                );
            }
            contract = machine.contract().clone();
        }
        let mut compiled = compile(&self.script, &contract);
        let mut unused = MAX_REPLICAS;
        for call in &mut compiled.calls {
            if let ("load", [node, _]) = (call.function, &mut call.arguments[..]) {
                *node = Argument::Text(name('n', unused));
                unused += 1;
            }
        }
        (unused > MAX_REPLICAS && self.is_absent_from(machine, &compiled)).then_some("it passes if load gets a new name; if the library needs a new id at each start, make one in load")
    }

    /// For an index error, the option with the most replicas under which it does not occur.
    fn replica_limit(&self, machine: &mut dyn Machine) -> Option<String> {
        let (contract, message) = (machine.contract().clone(), self.summary.to_lowercase());
        if self.is_violation()
            || !["index", "range", "bounds"]
                .iter()
                .any(|word| message.contains(word))
        {
            return None;
        }
        let limits: Vec<_> = (2..contract.max_replicas.min(MAX_REPLICAS)).collect();
        let permitted = limits.partition_point(|limit| {
            self.is_permitted(
                machine,
                &Contract {
                    max_replicas: *limit,
                    ..contract.clone()
                },
            )
        });
        Some(format!(
            "max_replicas = {}",
            limits[permitted.checked_sub(1)?]
        ))
    }

    /// Adds to the steps how the library prints their clocks, stamps and contexts, and notes a context that changes.
    pub fn show_objects(&mut self, machine: &mut dyn Machine) {
        let contract = machine.contract().clone();
        // They come from another run, which may be one that passes.
        let is_erratic = self.replays.is_some_and(|(failed, runs)| failed < runs);
        if is_erratic
            || !contract.has(SHOW)
            || contract.model.is_replicated()
            || self.script.steps.len() > MAX_DISPLAYED_STEPS
        {
            return;
        }
        let compiled = compile(&self.script, &contract);
        let is_displayed = |step: usize| {
            has_output(&compiled, step)
                && (contract.model.is_clock() || self.script.steps[step].action == Action::Context)
        };
        let mut calls = Vec::new();
        let mut displayed = Vec::new();
        for own in compiled.calls.chunk_by(|one, next| one.step == next.step) {
            let now = own[0].step;
            if now == self.events.len() - 1 && !self.is_violation() {
                break;
            }
            calls.extend(
                own.iter()
                    .filter(|call| call.target != ResultUse::Report)
                    .cloned(),
            );
            // Only a context may have changed since its step.
            let first = if contract.model.is_clock() || !contract.shares_objects() {
                now
            } else {
                0
            };
            for step in (first..=now).filter(|step| is_displayed(*step)) {
                calls.push(AdapterCall {
                    function: SHOW,
                    target: ResultUse::Report,
                    arguments: vec![Argument::Variable(output_of(step))],
                    step: now,
                });
                displayed.push((step, now));
            }
        }
        let texts = machine
            .execute(&calls, false)
            .map_or_default(|execution| execution.results);
        let mut last = vec![None; self.events.len()];
        for ((step, now), text) in displayed.into_iter().zip(texts) {
            let text = shortened(text.as_str().unwrap_or_default());
            match (
                last[step].replace(text.clone()),
                &mut self.events[step].result,
            ) {
                (None, Some(name)) => *name = format!("{name} = {text}"),
                (None, result) => *result = Some(text),
                (Some(old), _) if old != text => {
                    self.notes.push(format!(
                        "step {} has changed the context of step {} from {old} to {text}",
                        now + 1,
                        step + 1
                    ));
                }
                (Some(_), _) => {}
            }
        }
    }
}

/// Whether an increment adds more than 1 to a counter: the first one of a clock, or one that follows a merge.
fn counters_leap(machine: &mut dyn Machine) -> bool {
    let contract = machine.contract().clone();
    let step = |replica, action| ScriptStep {
        replica,
        key: 0,
        action,
    };
    let increment = |replica| {
        let action = Action::Update {
            function: "increment".to_owned(),
            n: 0,
            context: Context::Current,
        };
        step(replica, action)
    };
    let merge = || step(1, Action::Merge(0));
    // The last step compares the clock with the one that `from_counters` makes of its events.
    let mut differs = |mut steps: Vec<ScriptStep>| {
        steps.push(step(1, Action::Decode(0)));
        let compiled = compile(&Script::new(Model::Clock, steps), &contract);
        ScriptRun::of(machine, &compiled, false).is_ok_and(|run| run.failure.is_some())
    };
    differs(vec![increment(1)])
        || differs(vec![increment(0), merge(), increment(1)])
            && !differs(vec![increment(0), increment(1), merge()])
}

/// Whether merging the empty clock into another one gives a later clock.
fn merge_ticks(machine: &mut dyn Machine) -> bool {
    let Some(order) = order_function(machine.contract()) else {
        return false;
    };
    let call = AdapterCall::new;
    let [empty, clock, merged] = [0, 1, 2].map(Argument::Variable);
    let calls = [
        call("new", ResultUse::Store(0), &[]),
        call("new", ResultUse::Store(1), &[]),
        call(
            "increment",
            ResultUse::Store(1),
            &[clock.clone(), Argument::Text(name('n', 0))],
        ),
        call("copy", ResultUse::Store(2), std::slice::from_ref(&clock)),
        call("merge", ResultUse::Store(2), &[merged.clone(), empty]),
        call(order, ResultUse::Report, &[clock.clone(), clock.clone()]),
        call(order, ResultUse::Report, &[clock, merged]),
    ];
    let is_before = |result: &Json| {
        *result == false
            || result
                .as_str()
                .is_some_and(|order| order.eq_ignore_ascii_case("before"))
    };
    // Some libraries call equal clocks "before".
    machine.execute(&calls, false).is_ok_and(|execution| {
        matches!(&execution.results[..], [same, later] if !is_before(same) && is_before(later))
    })
}
