//! Reports for programs: one JSON object with a `schema_version`.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use serde_json::{Map, Value as Json, json};
use sibcheck_base::interrupt::EndSignal;
use sibcheck_campaign::{Answers, Efficiency, FaultCount, PERCENTILES, Shard, Tally};
use sibcheck_checkers::{Outcome, import::Remark, outside};
use sibcheck_simulator::{
    protocol::{Compared, Difference},
    simulation::{FaultName, Traffic},
};

use crate::{
    cases::{self, CaseFile},
    exit::{Exit, Failure},
    unchecked::Unchecked,
};

use crate::levels::Levels;

use super::{
    Checked, CheckedLibrary, Found, Judgement, ProgramFigures, Proof, Replayed, Report,
    SCHEMA_VERSION, Verified,
    caveats::caveats,
    conform::{self, CaseResult, Conformed, silence},
    part, situations,
    writer::{ReportContent, Writer},
};

/// The JSON report: one object, or one with an object for each file.
#[derive(Debug, Default)]
pub(super) struct JsonReport {
    files: Vec<Json>,
    alone: bool,
}

impl Writer for JsonReport {
    fn add(&mut self, content: ReportContent<'_>) -> String {
        line(&match content {
            ReportContent::Check(report) => check(report),
            ReportContent::Conform(report) => conform(report),
            ReportContent::Replay(replayed) => replay(replayed),
            ReportContent::Failure(failed) => failure(failed),
            ReportContent::Verify(verified, remarks) => {
                self.alone = verified.alone;
                self.files.push(verify(verified, remarks));
                return String::new();
            }
        })
    }

    fn end(&mut self) -> String {
        let files = std::mem::take(&mut self.files);
        match <[Json; 1]>::try_from(files) {
            Ok([only]) if self.alone => line(&only),
            Ok(files) => line(&all(&files)),
            Err(files) if files.is_empty() => String::new(),
            Err(files) => line(&all(&files)),
        }
    }
}

fn all(files: &[Json]) -> Json {
    json!({"schema_version": SCHEMA_VERSION, "files": files})
}

/// The object that replaces the report when a command fails.
fn failure(failure: &Failure) -> Json {
    json!({
        "schema_version": SCHEMA_VERSION,
        "exit_code": failure.exit.code(),
        "error": failure.message,
    })
}

fn check(report: &Report) -> Json {
    let stores = report.checked.iter();
    let stores: Vec<Json> = stores.map(|checked| store(checked, report)).collect();
    let libraries: Vec<Json> = report
        .libraries
        .iter()
        .map(CheckedLibrary::to_json)
        .collect();
    let mut object = check_of(report, report.exit(), &stores, &libraries);
    if report.shard != Shard::WHOLE {
        object["part"] = part::of_check(report);
    }
    object
}

/// The report on a check with these objects for its stores and libraries. The fields of a single library are those
/// of the report itself.
pub(super) fn check_of(report: &Report, exit: Exit, stores: &[Json], libraries: &[Json]) -> Json {
    let mut object = match (stores, libraries) {
        ([], [library]) => library.clone(),
        _ => json!({"seed": report.seed, "threads": report.threads, "stores": stores}),
    };
    if !libraries.is_empty() && stores.len() + libraries.len() > 1 {
        object["libraries"] = libraries.into();
    }
    object["schema_version"] = SCHEMA_VERSION.into();
    object["kept"] = json!(report.kept);
    object["job"] = json!(report.job);
    object["command"] = report.command.as_str().into();
    object["interrupted"] = report.interrupted.is_some().into();
    object["signal"] = report.interrupted.map(EndSignal::name).into();
    object["exit_code"] = exit.code().into();
    object
}

/// The objects of the libraries in a report on a check.
pub fn libraries(report: &Json) -> &[Json] {
    match report["libraries"].as_array() {
        Some(libraries) => libraries,
        None if report["library"].is_string() => std::slice::from_ref(report),
        None => &[],
    }
}

fn verify(verified: &Verified, remarks: &[Remark]) -> Json {
    let mut object = match &verified.judgement {
        Ok(judgement) => self::judgement(judgement, remarks),
        Err(failed) => failure(failed),
    };
    object["file"] = verified.file.to_string_lossy().into();
    object
}

/// The verdict on a history.
pub fn judgement(judgement: &Judgement, remarks: &[Remark]) -> Json {
    let (operations, what, verdict) = match &judgement.found {
        Found::Judged(judged) => (judged.operations(), "verdict", judged.to_json()),
        Found::Strongest { history, strongest } => (
            history.operations.len(),
            "strongest",
            strongest.to_json(history),
        ),
        Found::ByClaim { history, verdicts } => (
            history.operations.len(),
            "strongest",
            verdicts.to_json(history),
        ),
        Found::CallsByClaim { history, verdicts } => (
            history.operations.len(),
            "strongest",
            verdicts.to_json(history),
        ),
    };
    let mut object = json!({"schema_version": SCHEMA_VERSION, "operations": operations});
    let Some(source) = &judgement.source else {
        object[what] = verdict;
        return object;
    };
    let notes = source.remarks(remarks).into_iter();
    let note =
        |note: Remark| json!({"kind": note.kind, "limits": note.limits(), "text": note.text});
    let fault = source.fault.as_ref();
    object["format"] = source.format.name().into();
    object["notes"] = notes.map(note).collect();
    object["fault"] = fault
        .map(|fault| json!({"line": fault.line, "problem": fault.problem, "remedy": fault.remedy}))
        .into();
    object["verdict"] = verdict;
    object
}

fn replay(replayed: &Replayed) -> Json {
    let cases = replayed.judged.iter();
    let case = |(case, judged): &(CaseFile, cases::Judged)| {
        json!({
            "path": case.path.to_string_lossy(),
            "kind": case.kind.to_string(),
            "expected": judged.expected,
            "found": judged.found,
            "outcome": judged.outcome.name(),
            "as_expected": judged.as_expected,
        })
    };
    let unreadable = replayed.unreadable.iter();
    let error = |(path, failure): &(PathBuf, Failure)| json!({"path": path.to_string_lossy(), "error": failure.message});
    let mut object = json!({
        "schema_version": SCHEMA_VERSION,
        "cases": cases.map(case).collect::<Vec<_>>(),
        "caveats": replayed.caveats(),
        "unreadable": unreadable.map(error).collect::<Vec<_>>(),
    });
    if replayed.shard != Shard::WHOLE {
        object["part"] = part::of_replay(replayed);
    }
    object
}

/// The report as pretty-printed text with a final line feed. Control characters are escaped.
pub fn line(json: &Json) -> String {
    outside::json_text(&format!("{json:#}\n")).into_owned()
}

pub(super) fn store(checked: &Checked, report: &Report) -> Json {
    let (shape, tally) = (&checked.shape, &checked.tally);
    let outcomes: Map<String, Json> = Outcome::ALL
        .into_iter()
        .map(|outcome| (outcome.name().to_owned(), tally.runs(outcome).into()))
        .collect();
    let situations: Map<String, Json> = situations(tally)
        .map(|(name, times)| (name.to_owned(), times.into()))
        .collect();
    let load = tally.load.iter();
    let load: Map<String, Json> = load
        .map(|(name, amount)| (name.to_owned(), amount.number().into()))
        .collect();
    let exercised: Map<String, Json> = checked
        .tested()
        .map(|(invariant, times)| (invariant.name().to_owned(), times.into()))
        .collect();
    let of = |failure: bool| {
        let found = checked.proof.as_ref();
        found
            .filter(|found| found.is_of_a_failure() == failure && !checked.basis.is_conditional())
            .map(proof)
    };
    json!({
        "store": checked.subject(),
        "claim": checked.claim_name(),
        "isolation": Levels::of_runs(tally).map(|levels| levels.to_json()),
        "claim_because": checked.claim_because(),
        "outcome": report.outcome_of(checked).name(),
        "not_checked": Unchecked::of_runs(checked).names(),
        "untested": checked.untested(),
        "advice": checked.advice(),
        "nodes": shape.nodes,
        "clients": shape.clients,
        "keys": shape.keys,
        "left_out": shape.left_out.to_string(),
        "runs_asked": checked.runs,
        "interrupted_after": checked.interrupted_after(report),
        "runs": outcomes,
        "inconclusive": tally.unknown,
        "operations": tally.operations,
        "final_reads": tally.final_reads,
        "reads": answers(tally.reads),
        "writes": answers(tally.writes),
        "elapsed_s": checked.elapsed.as_secs_f64(),
        "operations_per_s": checked.speed(),
        "messages": messages(&tally.traffic),
        "costs": tally.efficiency().map(costs),
        "maelstrom": checked.program.as_ref().map(|_| maelstrom(tally)),
        "too_much": checked.exceeded(),
        "faults": faults(&tally.faults),
        "situations": situations,
        "load": load,
        "caveats": caveats(checked),
        "exercised": exercised,
        "program": checked.program.as_ref().map(|figures| program(figures, checked)),
        "violation": of(false),
        "failure": of(true),
        "conditional": conditional(checked),
    })
}

/// A finding that needs undeclared promises, with those.
fn conditional(checked: &Checked) -> Option<Json> {
    let mut object = proof(
        checked
            .proof
            .as_ref()
            .filter(|_| checked.basis.is_conditional())?,
    );
    object["conditions"] = json!(checked.basis.conditions);
    Some(object)
}

/// What became of the messages of all runs.
fn messages(traffic: &Traffic) -> Json {
    json!({
        "sent": traffic.sent,
        "delivered": traffic.delivered,
        "lost": traffic.lost,
        "cut": traffic.cut,
        "at_dead_node": traffic.at_dead_node,
        "duplicated": traffic.duplicated,
        "reordered": traffic.reordered,
        "between_nodes": traffic.between,
    })
}

/// Each kind of fault with what it did, since one that affected nothing has tested nothing.
fn faults(counts: &BTreeMap<FaultName, FaultCount>) -> Map<String, Json> {
    let of_kind = |count: &FaultCount| {
        json!({
            "planned": count.planned,
            "exercised": count.exercised,
            "affected": count.affected,
        })
    };
    let counts = counts.iter();
    counts
        .map(|(name, count)| (name.name().to_owned(), of_kind(count)))
        .collect()
}

/// The figures that Maelstrom reports, computed in its way.
fn maelstrom(tally: &Tally) -> Json {
    let [all, servers] = tally.messages_per_operation();
    let latencies = tally.stable_latencies().map(|latencies| {
        let millis = latencies.map(|latency| json!(u64::try_from(latency.as_millis()).ok()));
        let percentiles = PERCENTILES.map(|percent| format!("p{percent}"));
        percentiles.into_iter().zip(millis).collect::<Map<_, _>>()
    });
    json!({
        "msgs_per_op": {"all": all, "servers": servers},
        "stable_latencies_ms": latencies,
        "ok_fraction": tally.availability(),
    })
}

fn costs(efficiency: Efficiency) -> Json {
    let nanos = |span: Duration| u64::try_from(span.as_nanos()).unwrap_or(u64::MAX);
    let delays = efficiency.delays.map(|delays| {
        json!({
            "median_ns": nanos(delays.median),
            "percent_95_ns": nanos(delays.most),
            "percent_99_ns": nanos(delays.nearly_all),
            "longest_ns": nanos(delays.longest),
        })
    });
    json!({"messages_for_each_request": efficiency.messages, "delays": delays})
}

fn answers(answers: Answers) -> Json {
    json!({"ok": answers.ok, "failed": answers.failed, "unknown": answers.unknown})
}

fn program(program: &ProgramFigures, checked: &Checked) -> Json {
    let rungs: Vec<Json> = program
        .rungs
        .iter()
        .map(|rung| {
            let faults: Vec<_> = rung.faults.iter().map(|fault| fault.name()).collect();
            json!({
                "name": rung.name,
                "faults": faults,
                "planned": rung.planned,
                "held": rung.held,
                "inconclusive": rung.inconclusive,
                "not_exercised": rung.not_exercised,
                "failed": rung.failed,
            })
        })
        .collect();
    let tolerated: Map<String, Json> = program
        .tolerated
        .iter()
        .map(|oddity| (oddity.deviation.name().to_owned(), oddity.count.into()))
        .collect();
    let not_taken: Map<String, Json> = program
        .not_taken
        .iter()
        .map(|refused| (refused.kind.name().to_owned(), refused.how.clone().into()))
        .collect();
    json!({
        "command_line": program.command_line,
        "dialect": program.dialect.name(),
        "time": program.time.name(),
        "period_ns": checked.shape.period.map(|period| period.0),
        "recovery_ns": checked.shape.recovery.map(|recovery| recovery.0),
        "agrees_first": checked.shape.agrees_first,
        "clock_refused": program.clock_refused,
        "leaks": {"calls": program.leaks.calls, "crept_ns": program.leaks.crept, "storage": program.leaks.storage},
        "real_time_because": program.real_time_because,
        "nodes_because": program.nodes_because,
        "rungs": rungs,
        "messages": program.messages,
        "messages_between_nodes": program.sent,
        "not_taken": not_taken,
        "unknown_request": program.unknown_request.as_ref().map(|unknown| {
            json!({"type": unknown.request, "how": unknown.how})
        }),
        "not_exercised": program.not_exercised,
        "tolerated": tolerated,
        "failure": program.refused.clone().or_else(|| {
            let failed = checked.proof.as_ref().filter(|proof| proof.is_of_a_failure());
            failed.and_then(|proof| proof.failure.as_ref()).map(ToString::to_string)
        }),
    })
}

fn proof(proof: &Proof) -> Json {
    let (saved_in, not_saved) = match &proof.saved {
        Ok(folder) => (Some(folder.to_string_lossy().into_owned()), None),
        Err(why) => (None, Some(why)),
    };
    json!({
        "seed": proof.seed,
        "command": proof.command,
        "operations": proof.original,
        "shrunk_operations": proof.shrunk.plan.operations(),
        "shrink_tries": proof.shrunk.tries,
        "node_failure": proof.failure.as_ref().map(ToString::to_string),
        "failed_of_repeats": proof.repeats.map(|repeats| [repeats.failed, repeats.runs]),
        "notes": proof.notes,
        "saved_in": saved_in,
        "not_saved": not_saved,
        "verdict": proof.judged.told.to_json(),
    })
}

fn conform(report: &conform::Report) -> Json {
    let told = |case: &Conformed| {
        let outcome = match &case.result {
            CaseResult::Failed(_) => "node failed",
            result if result.is_met() => "passed",
            _ => "failed",
        };
        let mut told = json!({"name": case.name, "outcome": outcome});
        match &case.result {
            CaseResult::Run(ran) => {
                let said = ran.said.iter();
                let said =
                    said.map(|(from, to, body)| json!({"from": from, "to": to, "body": body}));
                told["refused"] = ran.refused.0.into();
                told["fault"] = (!ran.is_met()).then(|| ran.fault()).into();
                told["verdict"] = ran.judged.told.to_json();
                told["said"] = said.collect();
            }
            CaseResult::Lines(difference) => {
                told["same"] = difference.same().into();
                told["wrong"] = difference.wrong().into();
                told["destinations"] = destinations(difference).into();
            }
            CaseResult::Failed(how) => told["failure"] = how.as_str().into(),
        }
        told
    };
    json!({
        "schema_version": SCHEMA_VERSION,
        "exit_code": report.exit().code(),
        "dialect": report.dialect,
        "notes": report.notes,
        "cause": report.silent_nodes().map(silence),
        "cases": report.cases.iter().map(told).collect::<Vec<_>>(),
    })
}

fn destinations(difference: &Difference) -> Vec<Json> {
    let line = |line: &Compared| match line {
        Compared::Same(line) => json!({"same": line}),
        Compared::Missing(line) => json!({"missing": line}),
        Compared::Unexpected(line) => json!({"unexpected": line}),
        Compared::Other {
            expected,
            got,
            fields,
        } => {
            let fields: Vec<Json> = fields
                .iter()
                .map(|field| {
                    json!({
                        "pointer": field.pointer,
                        "expected": field.expected,
                        "got": field.got,
                    })
                })
                .collect();
            json!({"expected": expected, "got": got, "fields": fields})
        }
    };
    difference
        .destinations
        .iter()
        .map(|(to, lines)| json!({"to": to, "lines": lines.iter().map(line).collect::<Vec<_>>()}))
        .collect()
}
