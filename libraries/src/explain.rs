//! Explains a shrunk finding by further runs: what its clocks look like, and which option would permit it.

use std::time::Duration;

use serde_json::Value as Json;
use sibcheck_base::stopwatch::Stopwatch;

use crate::{
    contract::{Contract, MAX_REPLICAS, Model, SHOW},
    describe::{has_output, shortened},
    finding::{Finding, Run},
    generate::{COVERING_RUNS, Size, generate, seeded},
    models::{REFLEXIVITY, compile, name, output_of},
    program::{Argument, Call, Machine, Target},
    script::Action,
};

/// An option is suggested if so many scripts pass under it; once the time is over, those that cover each size suffice.
const OPTION_SCRIPTS: u64 = 200;
const OPTION_TIME: Duration = Duration::from_secs(1);

/// The most steps of a script whose objects are printed.
const MAX_STEPS_SHOWN: usize = 100;

impl Finding {
    /// Shrinks it, replays it in a new process, and explains it.
    #[must_use]
    pub fn shrunk(self, machine: &mut dyn Machine, is_over: &dyn Fn() -> bool) -> Self {
        let mut finding = self.confirmed(machine, is_over);
        if finding.replays.is_some_and(|(failed, runs)| failed == runs) {
            let mut relaxations = machine.contract().relaxations().into_iter();
            let option = relaxations.find(|(_, relaxed)| finding.is_permitted(machine, relaxed));
            finding.permitted_by = option
                .map(|(option, _)| option.to_owned())
                .or_else(|| finding.replica_limit(machine));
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
        finding.show_objects(machine);
        finding
    }

    /// Whether another contract lets this script pass, and others too.
    fn is_permitted(&self, machine: &mut dyn Machine, contract: &Contract) -> bool {
        let watch = Stopwatch::start();
        let seeds = (0..OPTION_SCRIPTS)
            .take_while(|seed| *seed < COVERING_RUNS || watch.elapsed() < OPTION_TIME);
        let others = seeds.map(|seed| generate(contract, &mut seeded(seed), Size::of_run(seed)).1);
        std::iter::once(compile(&self.script, contract))
            .chain(others)
            .all(|program| {
                Run::of(machine, &program, self.is_hang()).is_ok_and(|run| run.failure.is_none())
            })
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
        if !contract.has(SHOW) || self.script.steps.len() > MAX_STEPS_SHOWN {
            return;
        }
        let program = compile(&self.script, &contract);
        let is_shown = |step: usize| {
            has_output(&program, step)
                && (contract.model.is_clock() || self.script.steps[step].action == Action::Context)
        };
        let (mut calls, mut shown) = (Vec::new(), Vec::new());
        for own in program.calls.chunk_by(|one, next| one.step == next.step) {
            let now = own[0].step;
            if now == self.events.len() - 1 && !self.is_violation() {
                break;
            }
            calls.extend(
                own.iter()
                    .filter(|call| call.target != Target::Report)
                    .cloned(),
            );
            // Only a context may have changed since its step.
            let first = if contract.model.is_clock() || !contract.shares_objects() {
                now
            } else {
                0
            };
            for step in (first..=now).filter(|step| is_shown(*step)) {
                calls.push(Call {
                    function: SHOW,
                    target: Target::Report,
                    arguments: vec![Argument::Variable(output_of(step))],
                    step: now,
                });
                shown.push((step, now));
            }
        }
        let texts = machine
            .execute(&calls, false)
            .map(|execution| execution.results)
            .unwrap_or_default();
        let mut last = vec![None; self.events.len()];
        for ((step, now), text) in shown.into_iter().zip(texts) {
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

/// Whether merging the empty clock into another one gives a later clock.
fn merge_ticks(machine: &mut dyn Machine) -> bool {
    let contract = machine.contract();
    if contract.model != Model::Clock {
        return false;
    }
    let order = if contract.has("compare") {
        "compare"
    } else {
        "descends"
    };
    let call = |function, target, arguments: &[Argument]| Call {
        function,
        target,
        arguments: arguments.to_vec(),
        step: 0,
    };
    let [empty, clock, merged] = [0, 1, 2].map(Argument::Variable);
    let calls = [
        call("new", Target::Store(0), &[]),
        call("new", Target::Store(1), &[]),
        call(
            "increment",
            Target::Store(1),
            &[clock.clone(), Argument::Text(name('n', 0))],
        ),
        call("copy", Target::Store(2), std::slice::from_ref(&clock)),
        call("merge", Target::Store(2), &[merged.clone(), empty]),
        call(order, Target::Report, &[clock.clone(), clock.clone()]),
        call(order, Target::Report, &[clock, merged]),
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
