//! The proof of a violation on the page: its picture, its steps as a table, and how the siblings came to be.

use std::sync::Arc;

use maud::{Html, html};
use sibcheck_base::{
    numbers::{count, thousands},
    outside::Outside,
};
use sibcheck_campaign::Situations;
use sibcheck_checkers::{
    AnyCheckedHistory, CheckedHistory, History, Object, Outcome, by_claim::ByClaim,
    checked_history::ViolationRef, explanation::MomentKind,
};
use sibcheck_simulator::trace::TraceEvent;

use crate::{
    levels::{self, Levels},
    picture::{Picture, Scope, States, Trace, Versions, Way},
};

use super::{
    cycle::cycle,
    diagram::diagram,
    events::{events, step_id},
    graph::graph,
    legend::legend,
    plot,
    timeline::timeline,
    title,
};

/// The most violations that get a picture of their own.
const MAX_PICTURES: usize = 6;

/// What a trace adds to a history.
struct RunTrace {
    trace: Trace,
    states: States,
    /// Whether there is no trace, because the history comes from a file.
    is_recorded: bool,
    /// The name of the proof whose steps the timeline has.
    linked_proof: Option<String>,
}

impl RunTrace {
    fn read(checked: &dyn AnyCheckedHistory, trace: &[TraceEvent]) -> Self {
        Self {
            trace: Trace::read(trace, checked),
            states: States::read(trace),
            is_recorded: trace.is_empty(),
            linked_proof: None,
        }
    }

    fn picture(
        &self,
        checked: &dyn AnyCheckedHistory,
        violation: Option<usize>,
        scope: Scope,
    ) -> Picture {
        Picture::of(checked, violation, (&self.trace, &self.states), scope)
    }
}

/// A checked history: its violations, or what was tested. `at` tells apart the sections of a page.
pub(super) fn checked_history(
    checked: &dyn AnyCheckedHistory,
    trace: &[TraceEvent],
    at: usize,
) -> Html {
    let run = RunTrace {
        linked_proof: (!trace.is_empty()).then(|| format!("p{at}")),
        ..RunTrace::read(checked, trace)
    };
    let violations = checked.violations();
    let lead = checked.lead();
    html! {
        @if lead < violations.len() {
            (violation(checked, lead, &run, &format!("p{at}")))
            (origins(checked, &run.trace))
            (others(checked, &violations, &run, at))
        } @else if let Some(levels) = Levels::of_history(checked) {
            ul { @for (label, text) in levels.rows() { li { (label) ": " (text) } } }
            @for (nth, failure) in levels::failures(checked).iter().enumerate() {
                h2 { "Not " (failure.verdict().claim_name) ". " (title(failure).unwrap_or_default()) }
                (violation(failure, 0, &run, &format!("p{at}-level{nth}")))
            }
        } @else {
            (without_violation(checked, &run, at))
        }
        @if !run.is_recorded { (events(checked, trace, &format!("p{at}"))) }
        (untested(checked))
        (history(checked))
    }
}

/// The details of a violation, its pictures and its steps.
fn violation(checked: &dyn AnyCheckedHistory, at: usize, run: &RunTrace, name: &str) -> Html {
    let violations = checked.violations();
    let Some(violated) = violations.get(at) else {
        return html! {};
    };
    let explanation = violated.explanation();
    let [proof, around] =
        [Scope::Proof, Scope::Around].map(|scope| run.picture(checked, Some(at), scope));
    html! {
        @for detail in &explanation.details { p { (detail) } }
        @if !explanation.usual_cause.is_empty() { p { strong { "Usual cause: " } (explanation.usual_cause) } }
        p.subject { "Violation: " strong { (violated.anomaly) } " (claim " (checked.verdict().claim_name) "). The rule: " (violated.anomaly.statement) "." }
        (legend())
        @if let Some(cycle) = cycle(checked, at, name) { (cycle) }
        (figure(&proof, name, "The steps of the proof, in order of time"))
        (steps(checked, at, &proof, name, run.linked_proof.as_deref() == Some(name)))
        @if run.is_recorded && at == checked.lead() { (timeline(checked, at, &around)) }
        @if around.left_out != proof.left_out {
            details.around {
                summary { "More operations and messages around the proof" }
                (figure(&around, &format!("{name}-around"), "The operations and messages around the proof"))
            }
        }
    }
}

fn figure(picture: &Picture, name: &str, label: &str) -> Html {
    let Picture { bars, left_out, .. } = picture;
    let share = |drawn: usize, all: usize, what| {
        format!("{} of {}", thousands(drawn as u64), count(all as u64, what))
    };
    html! {
        figure {
            div.scroll tabindex="0" role="group" aria-label=(label) { (diagram(picture, name, label)) }
            figcaption {
                "Time runs down, not to scale. Drawn: " (share(bars.len(), bars.len() + left_out.operations, "operation"))
                @if picture.messages > 0 { " and " (share(picture.messages - left_out.messages, picture.messages, "message")) " between nodes" }
                "."
            }
        }
    }
}

/// The steps and faults of a proof as a table, with all of their text. If it `is_linked`, they lead to the timeline.
fn steps(
    checked: &dyn AnyCheckedHistory,
    at: usize,
    picture: &Picture,
    name: &str,
    is_linked: bool,
) -> Html {
    let link = |step: usize, text: &str| {
        html! {
            @if is_linked { a.moment href={ "#" (step_id(name, step)) } title="Show it in the timeline" { (text) } } @else { (text) }
        }
    };
    let timeline = checked.violation(at).timeline();
    let party = |lane: usize| picture.lanes.get(lane).map(|lane| Outside(&lane.name));
    html! {
        div.scroll tabindex="0" role="group" aria-label="The steps as a table" { table.steps {
            thead { tr {
                th scope="col" { "Step" } th scope="col" { "Time" } th scope="col" { "Who" }
                th scope="col" { "Request" } th scope="col" { "Response" } th scope="col" { "It should" }
            } }
            tbody { @for (step, moment) in timeline.moments.iter().enumerate() {
                @match (&moment.what, picture.bars.iter().find(|bar| moment.what == MomentKind::Operation(bar.op))) {
                    (MomentKind::Operation(_), Some(bar)) => {
                        tr id={ (name) "-" (bar.number.unwrap_or(0)) } class=[bar.expected.as_ref().map(|_| "wrong")]
                            data-find=(moment.text) {
                            th scope="row" { (link(step, &moment.label)) }
                            td { (link(step, &picture.time(bar.begin))) }
                            td {
                                @if let Some(client) = party(bar.lane) { (client) }
                                @if let Some(node) = bar.node.and_then(party) { " at " (node) }
                            }
                            td { code { (bar.request) } }
                            td { code { (bar.response) } }
                            td { @if let Some(expected) = &bar.expected { (expected) } }
                        }
                    }
                    (MomentKind::LeftOut(_), _) => tr { td colspan="6" { (moment.text) } },
                    _ => tr.fault data-find=(moment.text) {
                        th scope="row" { (link(step, &moment.label)) }
                        td colspan="5" { (moment.text) }
                    }
                }
            } }
        } }
        @if !picture.relations.is_empty() {
            ul.relations { @for relation in &picture.relations {
                li { (relation.describe()) @if relation.in_cycle { ", in a cycle" } }
            } }
        }
    }
}

/// How the siblings of the key came to be, or how a value got through the nodes.
fn origins(checked: &dyn AnyCheckedHistory, trace: &Trace) -> Html {
    let versions = Versions::of(checked, 0);
    let way = Way::of(checked, 0, trace);
    html! {
        @if let Some(versions) = versions.filter(|versions| versions.stored.len() > 1) {
            h2 { "The versions of " code { (versions.key) } }
            @match &versions.disagreement {
                Some(found) => p.wrong {
                    "The store's clocks disagree with what the writers had seen, first at the versions with a red edge"
                    ". " (found.explanation)
                },
                None if versions.stored.iter().any(|stored| stored.version.is_some()) => {
                    p { "The store's clocks agree with what the writers had seen." }
                }
                None => {}
            }
            div.scroll tabindex="0" role="group" aria-label="Versions" { (graph(&versions)) }
            @if versions.left_out > 0 { p { "Not drawn: " (count(versions.left_out as u64, "more version")) "." } }
        }
        @if let Some(way) = way {
            h2 { "How " code { (way.value) } " spread" }
            ol.way {
                li { (Outside(&way.first)) " got it from a client" }
                @for hop in &way.hops { li { (Outside(&hop.from)) " → " (Outside(&hop.to)) } }
                @for (node, fates) in &way.missed {
                    li.wrong {
                        (Outside(node)) " never got it"
                        @if !fates.is_empty() {
                            ": " (count(fates.len() as u64, "message")) " with it did not arrive ("
                            (fates[0].name()) ")"
                        }
                    }
                }
            }
        }
    }
}

fn others(
    checked: &dyn AnyCheckedHistory,
    violations: &[ViolationRef<'_>],
    run: &RunTrace,
    at: usize,
) -> Html {
    let others = violations
        .iter()
        .enumerate()
        .filter(|(place, _)| *place != checked.lead());
    html! {
        @if violations.len() > 1 {
            h2 { "Also violated" }
            @for (place, other) in others {
                details {
                    summary { (other.explanation()) }
                    @if place <= MAX_PICTURES {
                        (violation(checked, place, run, &format!("p{at}v{place}")))
                    } @else {
                        p { "Only the first violations are drawn." }
                    }
                }
            }
        }
    }
}

fn without_violation(checked: &dyn AnyCheckedHistory, run: &RunTrace, at: usize) -> Html {
    let picture = run.picture(checked, None, Scope::Proof);
    html! {
        p.subject { "claim " (checked.verdict().claim_name) }
        @if !picture.is_empty() {
            (legend())
            (figure(&picture, &format!("p{at}"), "The first operations, in order of time"))
        }
    }
}

fn untested(checked: &dyn AnyCheckedHistory) -> Html {
    html! {
        @if !checked.verdict().unknown.is_empty() {
            h2 { "Not tested" }
            ul { @for unknown in checked.verdict().unknown { li { (checked.why(unknown)) } } }
        }
    }
}

/// What the history exercised.
fn history(checked: &dyn AnyCheckedHistory) -> Html {
    let exercised = checked.exercised();
    let mut situations = Situations::default();
    situations.add_history(checked);
    html! {
        details {
            summary { "What this history tested: " (count(checked.metadata().operation_count as u64, "operation")) }
            (plot::counts("Tests of each invariant", exercised.iter().map(|(invariant, times)| (invariant.name(), *times))))
            (plot::counts("Situations", situations.iter()))
            (plot::latencies(checked))
        }
    }
}

/// The claims that hold for a history, and those that fail, each with its proof.
pub(super) fn by_claim<A: Object>(
    history: &Arc<History<A>>,
    verdicts: &ByClaim<A>,
    at: usize,
) -> Html {
    let failing = verdicts.failing();
    html! {
        ul {
            @for verdict in verdicts.holding() { li { "holds: " (verdict.claim) " (" (A::summary(verdict.claim)) ")" } }
            @for verdict in verdicts.undecided() { li { "undecided: " (verdict.claim) } }
        }
        @for (place, verdict) in failing.into_iter().enumerate() {
            @let checked = CheckedHistory { history: Arc::clone(history), verdict: verdict.clone() };
            @let title = title(&checked);
            h2 { "fails: " (verdict.claim) " (" (A::summary(verdict.claim)) ")" }
            @if checked.verdict().outcome == Outcome::Violated {
                @if let Some(title) = title { p { (title) } }
                (violation(&checked, checked.lead(), &RunTrace::read(&checked, &[]), &format!("p{at}s{place}")))
            }
        }
    }
}
