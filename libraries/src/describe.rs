//! Describes the steps, calls and values of a script.

use serde_json::{Value as Json, json};
use sibcheck_base::readable;

use crate::{
    compiled::{AdapterCall, Argument, CompiledScript, ReportedStep, ResultUse},
    contract::{MAX_REPLICAS, Model},
    models::{TEMPORARY, live_of, name, output_of, shared_variable},
    script::{Action, Context, Script},
};

/// The most characters of a value in a message.
const MAX_EXCERPT_CHARS: usize = 200;

/// A value as JSON, cut off if it is long.
pub(crate) fn excerpt(value: &Json) -> String {
    shortened(&value.to_string())
}

/// A text, cut off if it is long.
pub(crate) fn shortened(text: &str) -> String {
    readable::shortened(text, MAX_EXCERPT_CHARS)
}

/// The step that has set a variable, unless that holds a replica or is temporary.
fn step_of(variable: usize) -> Option<usize> {
    let first = if variable > TEMPORARY {
        shared_variable(0)
    } else {
        MAX_REPLICAS
    };
    variable
        .checked_sub(first)
        .filter(|_| variable != TEMPORARY && variable < live_of(0))
}

/// The name of a variable: that of a replica, or one with the number of the step that set it.
pub(crate) fn variable_name(variable: usize, model: Model) -> String {
    let noun = match model {
        Model::Clock => "clock",
        Model::ProcessClock => "stamp",
        _ => "step",
    };
    match step_of(variable) {
        Some(step) if variable > TEMPORARY && !model.is_clock() => format!("from_step{}", step + 1),
        Some(step) if variable > TEMPORARY => format!("shared_{noun}{}", step + 1),
        Some(step) => format!("{noun}{}", step + 1),
        None if variable == TEMPORARY => "received".to_owned(),
        None if variable >= live_of(0) => format!("n{}", variable - live_of(0) + 1),
        None if model == Model::Clock => "empty".to_owned(),
        None => format!("n{}", variable + 1),
    }
}

/// A call as source code, given how values are written.
pub(crate) fn source(
    call: &AdapterCall<'_>,
    model: Model,
    literal: &dyn Fn(&Json) -> String,
) -> String {
    let arguments: Vec<_> = call
        .arguments
        .iter()
        .map(|argument| argument_source(argument, model, literal))
        .collect();
    format!("{}({})", call.function, arguments.join(", "))
}

/// An argument as source code. The body of a transaction is the list of its calls.
pub(crate) fn argument_source(
    argument: &Argument,
    model: Model,
    literal: &dyn Fn(&Json) -> String,
) -> String {
    let list = |items: Vec<String>| format!("[{}]", items.join(", "));
    match argument {
        Argument::Variable(variable) => variable_name(*variable, model),
        Argument::Text(text) => json!(text).to_string(),
        Argument::List { variables } => list(
            variables
                .iter()
                .map(|variable| variable_name(*variable, model))
                .collect(),
        ),
        Argument::Body { calls } => list(
            calls
                .iter()
                .map(|(function, arguments)| {
                    source(
                        &AdapterCall::new(function, ResultUse::Discard, arguments),
                        model,
                        literal,
                    )
                })
                .collect(),
        ),
        Argument::Value([value]) => literal(value),
        Argument::Offset(_) => "…".to_owned(),
    }
}

/// Whether a step leaves an object in its variable.
pub(crate) fn has_output(compiled: &CompiledScript<'_>, step: usize) -> bool {
    let first = compiled.calls.partition_point(|call| call.step < step);
    let mut own = compiled.calls[first..]
        .iter()
        .take_while(|call| call.step == step);
    own.any(|call| call.target == ResultUse::Store(output_of(step)))
}

/// Names the contexts of the write in a step, of which the first is that of `source`.
fn contexts(compiled: &CompiledScript<'_>, at: usize, source: usize) -> String {
    let arguments = compiled
        .calls
        .iter()
        .filter(|call| call.step == at)
        .flat_map(|call| &call.arguments);
    let lists = arguments.filter_map(|argument| match argument {
        Argument::List { variables } => Some(variables),
        _ => None,
    });
    let steps: Vec<_> = lists
        .flatten()
        .filter_map(|variable| step_of(*variable))
        .map(|step| (step + 1).to_string())
        .collect();
    if steps.len() > 1 {
        return format!("the contexts of steps {}", steps.join(", "));
    }
    format!("the context of step {}", source + 1)
}

/// Describes a step.
pub(crate) fn event(script: &Script, at: usize, compiled: &CompiledScript<'_>) -> ReportedStep {
    let step = &script.steps[at];
    let model = script.model;
    let of_key = if model == Model::Siblings {
        format!(" of {}", name('k', step.key))
    } else {
        String::new()
    };
    let values_of = |function: &str| {
        let call = compiled.calls.iter().rfind(|call| {
            call.step == at && call.function == function && call.target != ResultUse::Report
        });
        call.cloned().map_or_else(String::new, |mut call| {
            call.arguments.retain(|argument| {
                !matches!(
                    argument,
                    Argument::Variable(_) | Argument::List { .. } | Argument::Value([Json::Null])
                )
            });
            source(&call, model, &Json::to_string)
        })
    };
    let text = match &step.action {
        _ if compiled.skipped.contains(&at) => "(not allowed by the adapter)".to_owned(),
        Action::Update {
            function,
            n: n @ 1..,
            ..
        } if model.is_clock() && function != "set_time" => {
            format!("{function} {} times", n + 1)
        }
        Action::Update {
            function, context, ..
        } => match context {
            Context::Current => values_of(function),
            Context::Blind => format!("{} with no context", values_of(function)),
            Context::Of(source) => format!(
                "{} with {}",
                values_of(function),
                contexts(compiled, at, *source)
            ),
        },
        Action::Edits(edits) => values_of(if let [edit] = &edits[..] {
            &edit.function
        } else {
            "transaction"
        }),
        Action::ReadAt(source) => format!("read the version of step {}", source + 1),
        Action::Settle(peer) => format!("exchange states with n{} until they settle", peer + 1),
        Action::Context if model.is_replicated() => "take the version".to_owned(),
        Action::Context => format!("take the context{of_key}"),
        Action::Export => format!("take the state{of_key}"),
        Action::Deliver(source) if model == Model::ProcessClock => {
            format!("receive stamp{}", source + 1)
        }
        Action::Merge(peer) if model == Model::ProcessClock => {
            format!("receive n{}'s latest stamp", peer + 1)
        }
        Action::Deliver(source) if model == Model::Clock => format!("merge clock{}", source + 1),
        Action::Deliver(source) if script.steps[*source].action == Action::Export => {
            format!("merge the state of step {}", source + 1)
        }
        Action::Deliver(source) => format!("apply the update of step {}", source + 1),
        Action::Merge(peer) if model == Model::Clock => format!("merge n{}'s clock", peer + 1),
        Action::Merge(peer) => format!("merge n{}'s state{of_key}", peer + 1),
        Action::Diff(peer) => format!("merge a diff from n{}", peer + 1),
        Action::Reload => "save and load".to_owned(),
        Action::Decode(_) if model == Model::ProcessClock => {
            format!("{}, then tick", values_of("advance"))
        }
        Action::Decode(_) => values_of("from_counters"),
    };
    let source = match step.action {
        Action::Deliver(source)
        | Action::Update {
            context: Context::Of(source),
            ..
        } => Some((script.steps[source].replica, source)),
        Action::Merge(peer) | Action::Diff(peer) | Action::Settle(peer) => Some((peer, at)),
        _ => None,
    };
    ReportedStep {
        replica: step.replica,
        text,
        source,
        result: (model.is_clock() && has_output(compiled, at))
            .then(|| variable_name(output_of(at), model)),
    }
}
