//! The check as a whole on the page: levels of faults, what was exercised and what was not, and what it cost.

use crate::{
    human::figures::{messages, responses, runs},
    levels::Levels,
    phrases, timeline,
    unchecked_invariants::UncheckedInvariants,
};
use maud::{Html, html};
use sibcheck_base::{
    numbers::thousands,
    outside::{self, Outside, OutsideLines},
};
use sibcheck_campaign::FaultLevel;
use sibcheck_checkers::Outcome;
use sibcheck_results::{Proof, SubjectResult, caveats::caveats};
use sibcheck_simulator::simulation::FaultName;

use super::{Section, log_title, plot, proof, text, title};

/// A store or program: what was found, and how it was checked.
pub(super) fn subject_section(result: &SubjectResult, outcome: Outcome, at: usize) -> Section {
    let subject = result.subject();
    let proof = result.proof.as_ref();
    let sentence =
        proof.and_then(|proof| title(&*proof.run.history).or(proof.log_violation().map(log_title)));
    let title = sentence.unwrap_or_else(|| match outcome {
        _ if result.failed() || proof.is_some() => format!("{subject}: a node failed"),
        Outcome::Valid => format!(
            "{subject} holds: no violation of {} was found",
            result.claim_name()
        ),
        Outcome::Violated => format!("{subject} is violated"),
        Outcome::Unknown => format!("{subject}: inconclusive, since not everything was exercised"),
    });
    Section {
        subject: result.program.as_ref().map_or(subject, |program| {
            Outside(&program.command_line).to_string()
        }),
        title,
        outcome: Some(outcome),
        content: html! {
            @if let Some(proof) = proof { (found(result, proof, at)) }
            (whole(result))
        },
    }
}

fn found(result: &SubjectResult, proof: &Proof, at: usize) -> Html {
    let causes_of_run = timeline::causes(&*proof.run.history, &proof.trace);
    html! {
        @if result.basis.is_conditional() { (text(&phrases::conditions_text(&result.basis))) }
        @if let Some(breach) = &proof.breach { (text(&breach.to_string())) }
        (super::causes(causes_of_run.iter().cloned().chain(phrases::slow_links(proof))))
        (proof::checked_history(&*proof.run.history, &proof.trace, at))
        h2 { "Reproduce it" }
        p {
            @if proof.shrunk.tries > 0 && proof.shrunk.plan.operations() > 0 {
                "Shrunk " (phrases::how_far_shrunk(proof)) "."
            }
            @if let Some(repeats) = proof.repeats { " Reproduced in " (repeats.failed) " of " (repeats.runs) " replays." }
        }
        @if let Some(replay) = phrases::replay_command(proof, result) {
            p { "Run the saved plan:" }
            p.command { code { (Outside(replay)) } }
        }
        p { "Repeat the run that found it:" }
        p.command { code { (Outside(&proof.command)) } }
        @match &proof.saved {
            Ok(folder) => p { "Plan, history, timeline and verdict are in " code { (outside::path(folder)) } "." },
            Err(why) => p { "It was not saved: " (Outside(why)) },
        }
        @for note in proof.notes.iter().filter(|note| !causes_of_run.contains(note)) {
            @if note.contains('\n') { (text(note)) } @else { p { (Outside(note)) } }
        }
    }
}

/// The statistics over all runs.
fn whole(result: &SubjectResult) -> Html {
    let tally = &result.tally;
    let caveats = caveats(result);
    let efficiency = tally.efficiency();
    html! {
        h2 { "The check as a whole: " (result.subject()) }
        @if let Some(program) = &result.program {
            p.command { code { (Outside(&program.command_line)) } " (dialect " (program.dialect) ")" }
            (level_table(&program.levels))
            @if let Some(refused) = &program.refused { pre { (OutsideLines(refused)) } }
        }
        table.figures { tbody {
            tr { th scope="row" { "claim" } td { (result.claim_name()) } }
            @for (label, text) in Levels::of_runs(&result.tally).iter().flat_map(Levels::rows) {
                tr { th scope="row" { (label) } td { (text) } }
            }
            tr { th scope="row" { "runs" } td { (runs(result)) } }
            tr { th scope="row" { "responses" } td { (responses(tally)) } }
            tr { th scope="row" { "messages" } td { (messages(tally)) } }
            @if let Some(efficiency) = efficiency {
                tr { th scope="row" { "costs" } td {
                    (format!("{:.1}", efficiency.messages)) " messages between nodes for each request"
                } }
            }
            @if let Some(names) = UncheckedInvariants::of_runs(result).summary() { tr { th scope="row" { "not checked" } td { (names) } } }
            @for untested in result.untested() { tr.wrong { th scope="row" { "not tested" } td { (untested) } } }
            @for exceeded in result.exceeded() { tr.wrong { th scope="row" { "over limit" } td { (exceeded) } } }
            @if let Some(advice) = result.advice() { tr { th scope="row" { "hint" } td { (advice) } } }
            @for caveat in &caveats { tr { th scope="row" { "warning" } td { (caveat) } } }
        } }
        (faults(result))
        (plot::response_times(&tally.latencies))
        (plot::delays(&tally.delays))
        details {
            summary { "Situations and tests" }
            (plot::counts("Situations", phrases::situations(tally)))
            (plot::counts("Tests of each invariant", result.tested().map(|(invariant, times)| (invariant.name(), times))))
        }
    }
}

/// The levels of faults, with what held on each and what was not exercised.
fn level_table(levels: &[FaultLevel]) -> Html {
    html! {
        table.levels {
            caption { "Each level adds a kind of fault to those above" }
            thead { tr {
                th scope="col" { "Faults" } th scope="col" { "Result" } th scope="col" { "Held" }
                th scope="col" { "Inconclusive" } th scope="col" { "Not exercised" }
            } }
            tbody { @for level in levels {
                @let result = if level.failed { "✗ failed" } else if level.held > 0 { "✓ held" } else { "– not tested" };
                tr class=[level.failed.then_some("wrong")] {
                    th scope="row" { (level.name) }
                    td { (result) }
                    td { (thousands(level.held)) }
                    td { (thousands(level.inconclusive)) }
                    td { (thousands(level.not_exercised)) }
                }
            } }
        }
    }
}

/// The faults by kind: how many were planned, and how many affected something.
fn faults(result: &SubjectResult) -> Html {
    let faults = &result.tally.faults;
    html! {
        @if !faults.is_empty() {
            table.levels {
                caption { "Faults: a fault that affected nothing was not exercised" }
                thead { tr {
                    th scope="col" { "Fault" } th scope="col" { "Planned" } th scope="col" { "Exercised" }
                    th scope="col" { "Messages and records hit" }
                } }
                tbody { @for (name, times) in FaultName::ALL.into_iter().filter_map(|name| Some((name, faults.get(&name)?))) {
                    tr class=[(times.exercised == 0).then_some("wrong")] {
                        th scope="row" { (name.name()) }
                        td { (thousands(times.planned)) }
                        td { (thousands(times.exercised)) }
                        td { (thousands(times.affected)) }
                    }
                } }
            }
        }
    }
}
