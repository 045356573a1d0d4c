//! Reports for programs: one JSON object with a `schema_version`.

pub mod fuzz_merge;
pub(crate) mod objects;

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use serde_json::{Value as Json, json};
use sibcheck_base::{interrupt::EndSignal, outside, sorting::Gather as _};
use sibcheck_campaign::{
    Answers, Breach, CheckedRun, Efficiency, FaultCount, PERCENTILES, Shard, Tally,
    logs::anomaly_of,
};
use sibcheck_checkers::Outcome;
use sibcheck_importers::import::Remark;
use sibcheck_results::{
    Basis, HistoryVerdicts, ProgramFigures, Proof, ReplayResult, Report, SubjectResult,
    Verification, VerifyResult,
    cases::{self, CaseFile},
    caveats::caveats,
    conform::{self, CaseResult, ConformCase},
    exit::{Exit, Failure},
};
use sibcheck_simulator::{
    protocol::{Difference, LineComparison},
    simulation::Traffic,
};

use crate::{
    SCHEMA_VERSION,
    levels::Levels,
    part, phrases,
    unchecked_invariants::UncheckedInvariants,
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
            ReportContent::Failure(failed) => failure(failed, None),
            ReportContent::Verify(verified) => {
                self.alone = verified.alone;
                self.files.push(verify(verified));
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
    json!(objects::VerifyFilesReport {
        schema_version: SCHEMA_VERSION,
        files: files.to_vec(),
    })
}

/// The object that replaces the report when a command fails.
fn failure(failure: &Failure, file: Option<String>) -> Json {
    json!(objects::ErrorReport {
        schema_version: SCHEMA_VERSION,
        exit_code: failure.exit.code(),
        error: failure.message.clone(),
        file,
    })
}

fn check(report: &Report) -> Json {
    let stores = report.subjects.iter();
    let stores: Vec<Json> = stores.map(|result| store(result, report)).collect();
    let libraries: Vec<Json> = report
        .libraries
        .iter()
        .map(crate::library::to_json)
        .collect();
    let mut object = check_of(report, report.exit(), &stores, &libraries);
    if report.shard != Shard::WHOLE {
        object["part"] = part::check_fields(report);
    }
    object
}

/// The report on a check with these objects for its stores and libraries. The fields of a single library are those
/// of the report itself.
pub(super) fn check_of(report: &Report, exit: Exit, stores: &[Json], libraries: &[Json]) -> Json {
    let library = match (stores, libraries) {
        ([], [library]) => Some(library.clone()),
        _ => None,
    };
    let has_lists = library.is_none();
    let mut object = json!(objects::CheckReport {
        schema_version: SCHEMA_VERSION,
        exit_code: exit.code(),
        command: report.command.clone(),
        job: report.job.clone(),
        kept: report.kept.clone(),
        interrupted: report.interrupted.is_some(),
        signal: report.interrupted.map(EndSignal::name),
        seed: report.seed,
        threads: has_lists.then_some(report.threads),
        work: has_lists.then(|| report.work.clone()),
        stores: has_lists.then(|| stores.to_vec()),
        libraries: (has_lists && !libraries.is_empty()).then(|| libraries.to_vec()),
        library,
    });
    // A library's own exit code does not count kept cases and signals.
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

fn verify(verified: &VerifyResult) -> Json {
    let file = Some(verified.file.to_string_lossy().into_owned());
    match &verified.verification {
        Ok(verification) => json!(objects::VerifyReport {
            file,
            ..verify_report(verification)
        }),
        Err(failed) => failure(failed, file),
    }
}

/// The verdict on a history.
pub fn verification(verification: &Verification) -> Json {
    json!(verify_report(verification))
}

fn verify_report(verification: &Verification) -> objects::VerifyReport {
    let (operations, verdict) = match &verification.found {
        HistoryVerdicts::OneClaim(checked) => {
            (checked.metadata().operation_count, checked.to_json())
        }
        HistoryVerdicts::Strongest { history, strongest } => {
            (history.operations.len(), strongest.to_json(history))
        }
        HistoryVerdicts::ByClaim { history, verdicts } => {
            (history.operations.len(), verdicts.to_json(history))
        }
        HistoryVerdicts::CollectionsByClaim { history, verdicts } => {
            (history.operations.len(), verdicts.to_json(history))
        }
    };
    let note = |note: &Remark| objects::Note {
        kind: note.kind,
        limits: note.limits(),
        text: note.text.clone(),
    };
    let import = verification.source.as_ref().map(|source| objects::Import {
        format: source.format.name(),
        notes: source.remarks.iter().map(note).collect(),
        fault: source.error.as_ref().map(|error| objects::InputError {
            line: error.line,
            problem: error.problem.clone(),
            remedy: error.remedy,
        }),
    });
    let (verdict, strongest) =
        if import.is_some() || matches!(verification.found, HistoryVerdicts::OneClaim(_)) {
            (Some(verdict), None)
        } else {
            (None, Some(verdict))
        };
    objects::VerifyReport {
        schema_version: SCHEMA_VERSION,
        file: None,
        operations,
        verdict,
        strongest,
        import,
    }
}

fn replay(replayed: &ReplayResult) -> Json {
    let case = |(case, result): &(CaseFile, cases::CaseVerdict)| objects::CaseRecord {
        path: case.path.to_string_lossy().into_owned(),
        kind: case.kind.to_string(),
        expected: result.expected.clone(),
        found: result.found.clone(),
        outcome: result.outcome.name(),
        as_expected: result.as_expected,
        saved: replayed
            .runs
            .get(&case.path)
            .and_then(|run| Some(run.saved.as_ref()?.to_string_lossy().into_owned())),
    };
    let error = |(path, failure): &(PathBuf, Failure)| {
        BTreeMap::from([
            ("path", path.to_string_lossy().into_owned()),
            ("error", failure.message.clone()),
        ])
    };
    let mut object = json!(objects::ReplayReport {
        schema_version: SCHEMA_VERSION,
        cases: replayed.cases.iter().map(case).collect(),
        unreadable: replayed.unreadable.iter().map(error).collect(),
        caveats: replayed.caveats(),
    });
    if replayed.shard != Shard::WHOLE {
        object["part"] = part::replay_fields(replayed);
    }
    object
}

/// The report as pretty-printed text with a final line feed. Control characters are escaped.
pub fn line(json: &Json) -> String {
    outside::json_text(&format!("{json:#}\n")).into_owned()
}

pub(super) fn store(result: &SubjectResult, report: &Report) -> Json {
    let shape = &result.shape;
    let tally = &result.tally;
    let finding = |is_wanted: fn(&Proof) -> bool, is_conditional: bool| {
        let proof = result.proof.as_ref().filter(|proof| is_wanted(proof))?;
        (result.basis.is_conditional() == is_conditional).then(|| finding(proof, &result.basis))
    };
    let store = objects::StoreRecord {
        store: result.subject(),
        outcome: report.outcome_of(result).name(),
        claim: result.claim_name(),
        claim_because: result.claim_because(),
        isolation: Levels::of_runs(tally).as_ref().map(isolation),
        violation: finding(|proof| !proof.is_of_a_failure(), false),
        failure: finding(Proof::is_of_a_failure, false),
        conditional: finding(|_| true, true),
        too_much: result.exceeded(),
        untested: result.untested(),
        advice: result.advice(),
        not_checked: UncheckedInvariants::of_runs(result).names(),
        caveats: caveats(result),
        covers: result.covers(&report.kept),
        exercised: result
            .tested()
            .map(|(invariant, times)| (invariant.name(), times))
            .gather(),
        situations: phrases::situations(tally).gather(),
        faults: tally
            .faults
            .iter()
            .map(|(name, count)| (name.name(), faults(count)))
            .gather(),
        nodes: shape.nodes,
        clients: shape.clients,
        keys: shape.keys,
        left_out: shape.left_out.to_string(),
        runs_asked: result.runs,
        runs: Outcome::ALL
            .map(|outcome| (outcome.name(), tally.runs(outcome)))
            .into(),
        inconclusive: tally.unknown.clone(),
        interrupted_after: result.interrupted_after(report),
        operations: tally.operations,
        final_reads: tally.final_reads,
        reads: outcomes(tally.reads),
        writes: outcomes(tally.writes),
        elapsed_s: result.elapsed.as_secs_f64(),
        operations_per_s: result.speed(),
        messages: messages(&tally.traffic),
        costs: tally.efficiency().map(costs),
        load: tally
            .load
            .iter()
            .map(|(name, amount)| (name.to_owned(), amount.number()))
            .gather(),
        maelstrom: result.program.as_ref().map(|_| maelstrom(tally)),
        program: result
            .program
            .as_ref()
            .map(|figures| program(figures, result)),
    };
    json!(store)
}

fn isolation(levels: &Levels) -> objects::Isolation {
    objects::Isolation {
        holds: levels.hold.iter().map(|level| level.name()).collect(),
        fails: levels.fail.iter().map(|(level, _)| level.name()).collect(),
        undecided: levels.undecided.iter().map(|level| level.name()).collect(),
    }
}

const fn messages(traffic: &Traffic) -> objects::Messages {
    objects::Messages {
        sent: traffic.sent,
        between_nodes: traffic.between,
        delivered: traffic.delivered,
        lost: traffic.lost,
        cut: traffic.cut,
        at_dead_node: traffic.at_dead_node,
        duplicated: traffic.duplicated,
        reordered: traffic.reordered,
    }
}

const fn faults(count: &FaultCount) -> objects::Faults {
    objects::Faults {
        planned: count.planned,
        exercised: count.exercised,
        affected: count.affected,
    }
}

fn maelstrom(tally: &Tally) -> objects::Maelstrom {
    let [all, servers] = tally.messages_per_operation();
    let latencies = tally.stable_latencies().map(|latencies| {
        let millis =
            latencies.map(|latency| u64::try_from(latency.as_millis()).unwrap_or(u64::MAX));
        let percentiles = PERCENTILES.map(|percent| format!("p{percent}"));
        percentiles.into_iter().zip(millis).gather()
    });
    objects::Maelstrom {
        msgs_per_op: [("all", all), ("servers", servers)].into(),
        stable_latencies_ms: latencies,
        ok_fraction: tally.availability(),
    }
}

fn costs(efficiency: Efficiency) -> objects::Costs {
    let nanos = |span: Duration| u64::try_from(span.as_nanos()).unwrap_or(u64::MAX);
    objects::Costs {
        messages_for_each_request: efficiency.messages,
        delays: efficiency.delays.map(|delays| objects::Delays {
            median_ns: nanos(delays.median),
            percent_95_ns: nanos(delays.most),
            percent_99_ns: nanos(delays.nearly_all),
            longest_ns: nanos(delays.longest),
        }),
    }
}

const fn outcomes(
    Answers {
        ok,
        failed,
        unknown,
    }: Answers,
) -> objects::Outcomes {
    objects::Outcomes {
        ok,
        failed,
        unknown,
    }
}

fn program(program: &ProgramFigures, result: &SubjectResult) -> objects::ProgramRecord {
    let levels = program.levels.iter().map(|level| objects::FaultLevel {
        name: level.name.to_string(),
        faults: level.faults.iter().map(|fault| fault.name()).collect(),
        planned: level.planned,
        held: level.held,
        inconclusive: level.inconclusive,
        not_exercised: level.not_exercised,
        failed: level.failed,
    });
    let failed = result
        .proof
        .as_ref()
        .filter(|proof| proof.is_of_a_failure());
    let node_failure = failed.and_then(|proof| proof.breach.as_ref());
    objects::ProgramRecord {
        command_line: program.command_line.clone(),
        dialect: program.dialect.name().to_owned(),
        time: program.time.name(),
        period_ns: result.shape.period.map(|period| period.0),
        recovery_ns: result.shape.recovery.map(|recovery| recovery.0),
        agrees_first: result.shape.agrees_first,
        clock_refused: program.clock_refused.clone(),
        real_time_because: program.real_time_because.clone(),
        leaks: objects::Leaks {
            calls: program.leaks.calls.clone(),
            crept_ns: program.leaks.crept,
            storage: program.leaks.storage.clone(),
        },
        nodes_because: program.nodes_because.clone(),
        rungs: levels.collect(),
        file_operations: result.basis.crash_sites.len(),
        file_operations_hit: result.basis.crash_sites_hit(),
        broken_promises: result.basis.broken_promises.clone(),
        messages: program.messages,
        messages_between_nodes: program.sent.clone(),
        not_taken: program
            .not_taken
            .iter()
            .map(|refused| (refused.kind.name(), refused.how.clone()))
            .gather(),
        unknown_request: program
            .unknown_request
            .clone()
            .map(|unknown| [("type", unknown.request), ("how", unknown.how)].into()),
        not_exercised: program.not_exercised.clone(),
        tolerated: program
            .tolerated
            .iter()
            .map(|tolerated| (tolerated.deviation.name(), tolerated.count))
            .gather(),
        failure: program
            .refused
            .clone()
            .or(node_failure.map(ToString::to_string)),
    }
}

/// The verdict on a run: that on its history, with the violation in its logs if it has one.
pub fn verdict_of_run(run: &CheckedRun, breach: Option<&Breach>) -> Json {
    let mut verdict = run.history.to_json();
    if let Some(Breach::Log(violation)) = breach {
        verdict["outcome"] = Outcome::Violated.name().into();
        verdict["log_violation"] = json!({
            "anomaly": anomaly_of(&violation.pattern),
            "rule": violation.pattern.rule(),
            "pattern": violation.pattern.text(),
            "key": violation.key,
            "lines": violation.lines,
        });
    }
    verdict
}

fn finding(proof: &Proof, basis: &Basis) -> objects::FindingRecord {
    let saved = proof.saved.as_ref();
    objects::FindingRecord {
        seed: proof.seed,
        command: proof.command.clone(),
        verdict: verdict_of_run(&proof.run, proof.breach.as_ref()),
        node_failure: proof
            .breach
            .as_ref()
            .filter(|breach| breach.is_breakdown())
            .map(ToString::to_string),
        conditions: basis.is_conditional().then(|| basis.conditions.clone()),
        operations: proof.original,
        shrunk_operations: proof.shrunk.plan.operations(),
        shrink_tries: proof.shrunk.tries,
        failed_of_repeats: proof.repeats.map(|repeats| [repeats.failed, repeats.runs]),
        notes: proof.notes.clone(),
        saved_in: saved
            .ok()
            .map(|folder| folder.to_string_lossy().into_owned()),
        not_saved: saved.err().cloned(),
    }
}

fn conform(report: &conform::ConformResult) -> Json {
    json!(objects::ConformReport {
        schema_version: SCHEMA_VERSION,
        exit_code: report.exit().code(),
        dialect: report.dialect.clone(),
        cases: report.cases.iter().map(protocol_test).collect(),
        notes: report.notes.clone(),
        cause: report.silent_nodes().map(phrases::silence),
    })
}

fn protocol_test(case: &ConformCase) -> objects::ProtocolTest {
    let mut test = objects::ProtocolTest {
        name: case.name.clone(),
        outcome: match &case.result {
            CaseResult::Failed(_) => "node failed",
            result if result.is_met() => "passed",
            _ => "failed",
        },
        ..objects::ProtocolTest::default()
    };
    match &case.result {
        CaseResult::Run(demand) => {
            let messages = demand.client_messages.iter();
            test.run = Some(objects::ProtocolRun {
                fault: (!demand.is_met()).then(|| demand.why_unmet()),
                refused: demand.refused.0,
                verdict: demand.run.history.to_json(),
                said: messages
                    .map(|(from, to, body)| json!({"from": from, "to": to, "body": body}))
                    .collect(),
            });
        }
        CaseResult::Lines(difference) => {
            test.comparison = Some(objects::Comparison {
                same: difference.same(),
                wrong: difference.wrong(),
                destinations: destinations(difference),
            });
        }
        CaseResult::Failed(how) => test.failure = Some(how.clone()),
    }
    test
}

fn destinations(difference: &Difference) -> Vec<Json> {
    let line = |line: &LineComparison| match line {
        LineComparison::Same(line) => json!({"same": line}),
        LineComparison::Missing(line) => json!({"missing": line}),
        LineComparison::Unexpected(line) => json!({"unexpected": line}),
        LineComparison::Other {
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
