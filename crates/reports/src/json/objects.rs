//! The objects of the JSON reports. `docs/report.schema.json` is generated from these types and their comments.

#![expect(clippy::struct_field_names, reason = "the manual shows the names")]

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::Value as Json;
use sibcheck_engine::{KeptResult, Work};
use sibcheck_libraries::{ReportedStep, Statistics};
use sibcheck_results::{Condition, CoverageRow, JobRecord};

/// The report of `check`, `fuzz` and `test`.
#[derive(Serialize)]
pub(crate) struct CheckReport {
    /// The version of this layout.
    pub(crate) schema_version: u32,
    /// The exit code of the command.
    pub(crate) exit_code: u8,
    /// The command that repeats all runs.
    pub(crate) command: String,
    /// What was asked for.
    pub(crate) job: Option<JobRecord>,
    /// The kept cases, which ran first.
    pub(crate) kept: Vec<KeptResult>,
    /// Whether a signal ended the command.
    pub(crate) interrupted: bool,
    /// The name of that signal.
    pub(crate) signal: Option<&'static str>,
    /// The seed of the first run.
    pub(crate) seed: u64,
    /// The number of workers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) threads: Option<usize>,
    /// The runs and the time of each source of plans, of probes and of shrinking. The times add up to that of the search.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) work: Option<Vec<Work>>,
    /// A [`StoreRecord`] for each store, and for each dialect of a program.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) stores: Option<Vec<Json>>,
    /// A [`Library`] for each adapter, if there are several subjects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) libraries: Option<Vec<Json>>,
    /// The fields of a [`Library`] that is the only subject, instead of `threads`, `work` and `stores`.
    #[serde(flatten)]
    pub(crate) library: Option<Json>,
}

/// The result for a store or a program.
#[derive(Serialize)]
pub(crate) struct StoreRecord {
    /// The name of the store, or `program`.
    pub(crate) store: String,
    /// `valid`, `violated` or `unknown`.
    pub(crate) outcome: &'static str,
    /// The claim or isolation level that was checked.
    pub(crate) claim: &'static str,
    /// Why, if that follows from the quorums.
    pub(crate) claim_because: Option<String>,
    /// The isolation levels, if none was claimed.
    pub(crate) isolation: Option<Isolation>,
    /// The first violation.
    pub(crate) violation: Option<FindingRecord>,
    /// The failure of a node, if nothing was violated.
    pub(crate) failure: Option<FindingRecord>,
    /// A finding that needs an undeclared promise.
    pub(crate) conditional: Option<FindingRecord>,
    /// The limits that were exceeded, a sentence each.
    pub(crate) too_much: Vec<String>,
    /// What was requested but not exercised, a sentence each.
    pub(crate) untested: Vec<String>,
    /// How to exercise it.
    pub(crate) advice: Option<String>,
    /// The invariants that were not checked.
    pub(crate) not_checked: Vec<&'static str>,
    /// What limits the verdict, a sentence each.
    pub(crate) caveats: Vec<String>,
    /// A row for replication, each kind of fault, recovery, each dialect and each kept case.
    pub(crate) covers: Vec<CoverageRow>,
    /// How often each invariant was tested.
    pub(crate) exercised: BTreeMap<&'static str, u64>,
    /// How often each situation arose.
    pub(crate) situations: BTreeMap<&'static str, u64>,
    /// The faults of each kind.
    pub(crate) faults: BTreeMap<&'static str, Faults>,
    /// The most nodes of a run.
    pub(crate) nodes: u32,
    /// The most clients of a run.
    pub(crate) clients: u32,
    /// The most keys of a run.
    pub(crate) keys: u32,
    /// What the plans did not use, as for `--leave-out`.
    pub(crate) left_out: String,
    /// The planned number of runs.
    pub(crate) runs_asked: u64,
    /// The number of runs with each outcome.
    pub(crate) runs: BTreeMap<&'static str, u64>,
    /// The number of unknown runs for each reason.
    pub(crate) inconclusive: BTreeMap<String, u64>,
    /// The number of runs before a signal.
    pub(crate) interrupted_after: Option<u64>,
    /// The number of operations, without final reads.
    pub(crate) operations: u64,
    /// The number of final reads.
    pub(crate) final_reads: u64,
    /// The outcomes of all reads.
    pub(crate) reads: Outcomes,
    /// The outcomes of writes and deletes.
    pub(crate) writes: Outcomes,
    /// The seconds of the search, without shrinking.
    pub(crate) elapsed_s: f64,
    /// The operations in each of those seconds.
    pub(crate) operations_per_s: f64,
    /// What became of the messages.
    pub(crate) messages: Messages,
    /// The cost of replication, if nodes sent each other messages.
    pub(crate) costs: Option<Costs>,
    /// The figures that the nodes of a built-in store count themselves.
    pub(crate) load: BTreeMap<String, u64>,
    /// For a program, the figures that Maelstrom would report.
    pub(crate) maelstrom: Option<Maelstrom>,
    /// How a program was run.
    pub(crate) program: Option<ProgramRecord>,
}

/// The results for isolation levels.
#[derive(Serialize)]
pub(crate) struct Isolation {
    /// The strongest levels that hold.
    pub(crate) holds: Vec<&'static str>,
    /// The weakest levels that are violated.
    pub(crate) fails: Vec<&'static str>,
    /// The weakest levels that were not decided.
    pub(crate) undecided: Vec<&'static str>,
}

/// A failing run, after shrinking.
#[derive(Serialize)]
pub(crate) struct FindingRecord {
    /// The seed of the run.
    pub(crate) seed: u64,
    /// The command that repeats only this run.
    pub(crate) command: String,
    /// The [verdict](../verdict.schema.json) on the shrunk run.
    pub(crate) verdict: Json,
    /// How a node failed in it.
    pub(crate) node_failure: Option<String>,
    /// The undeclared promises that a conditional finding needs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) conditions: Option<Vec<Condition>>,
    /// The number of operations before shrinking.
    pub(crate) operations: usize,
    /// The number of operations after it.
    pub(crate) shrunk_operations: usize,
    /// The number of plans that shrinking tried.
    pub(crate) shrink_tries: u64,
    /// The numbers of failed replays and of all, unless every run was the same.
    pub(crate) failed_of_repeats: Option<[u32; 2]>,
    /// Further remarks.
    pub(crate) notes: Vec<String>,
    /// The result folder.
    pub(crate) saved_in: Option<String>,
    /// Why there is none.
    pub(crate) not_saved: Option<String>,
}

/// The faults of one kind.
#[derive(Serialize)]
pub(crate) struct Faults {
    /// How many the plans had.
    pub(crate) planned: u64,
    /// How many affected something.
    pub(crate) exercised: u64,
    /// How many messages and records they affected.
    pub(crate) affected: u64,
}

/// The numbers of operations with each outcome.
#[derive(Serialize)]
pub(crate) struct Outcomes {
    /// Succeeded.
    pub(crate) ok: u64,
    /// Refused, or a read without a response.
    pub(crate) failed: u64,
    /// May or may not have taken effect.
    pub(crate) unknown: u64,
}

/// The numbers of messages.
#[derive(Serialize)]
pub(crate) struct Messages {
    /// Sent, without copies.
    pub(crate) sent: u64,
    /// Sent from one node to another.
    pub(crate) between_nodes: u64,
    /// Delivered, with copies.
    pub(crate) delivered: u64,
    /// Lost at random.
    pub(crate) lost: u64,
    /// Lost in a partition.
    pub(crate) cut: u64,
    /// Lost at a node that was down.
    pub(crate) at_dead_node: u64,
    /// Delivered twice.
    pub(crate) duplicated: u64,
    /// Delivered after a later one.
    pub(crate) reordered: u64,
}

/// The cost of replication.
#[derive(Serialize)]
pub(crate) struct Costs {
    /// The messages between nodes for each request of a client.
    pub(crate) messages_for_each_request: f64,
    /// The stable latencies, if they were measured.
    pub(crate) delays: Option<Delays>,
}

/// How long after its acknowledgement reads could still miss a value, in nanoseconds.
#[derive(Serialize)]
pub(crate) struct Delays {
    /// The median.
    pub(crate) median_ns: u64,
    /// The 95th percentile.
    pub(crate) percent_95_ns: u64,
    /// The 99th percentile.
    pub(crate) percent_99_ns: u64,
    /// The maximum.
    pub(crate) longest_ns: u64,
}

/// Figures as Maelstrom computes them.
#[derive(Serialize)]
pub(crate) struct Maelstrom {
    /// The messages for each operation: `all`, and those among `servers`.
    pub(crate) msgs_per_op: BTreeMap<&'static str, f64>,
    /// The stable latencies at `p0`, `p50`, `p95`, `p99` and `p100`.
    pub(crate) stable_latencies_ms: Option<BTreeMap<String, u64>>,
    /// The fraction of requests that succeeded.
    pub(crate) ok_fraction: f64,
}

/// How a program was run.
#[derive(Serialize)]
pub(crate) struct ProgramRecord {
    /// The command of a node.
    pub(crate) command_line: String,
    /// The name of its dialect.
    pub(crate) dialect: String,
    /// `virtual`, `lockstep` or `real`.
    pub(crate) time: &'static str,
    /// The period of its timers, in nanoseconds.
    pub(crate) period_ns: Option<u64>,
    /// The time that it got to recover from faults, in nanoseconds.
    pub(crate) recovery_ns: Option<u64>,
    /// Whether its nodes exchange messages before they respond, as for a quorum.
    pub(crate) agrees_first: bool,
    /// Why its clock could not be replaced.
    pub(crate) clock_refused: Option<String>,
    /// Why it ran in real time instead of virtual time.
    pub(crate) real_time_because: Option<String>,
    /// What escaped from virtual time.
    pub(crate) leaks: Leaks,
    /// Why this number of nodes was chosen, if none was given.
    pub(crate) nodes_because: Option<String>,
    /// The fault levels.
    pub(crate) rungs: Vec<FaultLevel>,
    /// The number of its distinct file operations in runs with crashes or power losses.
    pub(crate) file_operations: usize,
    /// How many of them a crash or a power loss hit.
    pub(crate) file_operations_hit: usize,
    /// The stronger promises that probes saw broken, with the flags that demand them.
    pub(crate) broken_promises: Option<String>,
    /// The number of messages that it got.
    pub(crate) messages: u64,
    /// The number of messages of each type between its nodes.
    pub(crate) messages_between_nodes: BTreeMap<String, u64>,
    /// The kinds of keys and values that it refuses, each with its response.
    pub(crate) not_taken: BTreeMap<&'static str, String>,
    /// The `type` of a request that it does not know, and `how` that showed.
    pub(crate) unknown_request: Option<BTreeMap<&'static str, String>>,
    /// What its dialect cannot express, a sentence each.
    pub(crate) not_exercised: Vec<String>,
    /// How often each deviation from the protocol was tolerated.
    pub(crate) tolerated: BTreeMap<&'static str, u64>,
    /// How a node or the machine failed.
    pub(crate) failure: Option<String>,
}

/// What escaped from virtual time.
#[derive(Serialize)]
pub(crate) struct Leaks {
    /// The system calls that waited in real time.
    pub(crate) calls: BTreeSet<&'static str>,
    /// The most nanoseconds that passed because a thread never blocked.
    pub(crate) crept_ns: u64,
    /// Why a power loss could not drop unsynced data.
    pub(crate) storage: BTreeSet<String>,
}

/// The runs with one set of faults.
#[derive(Serialize)]
pub(crate) struct FaultLevel {
    /// Its name in reports.
    pub(crate) name: String,
    /// Its kinds of faults.
    pub(crate) faults: Vec<&'static str>,
    /// The planned number of runs.
    pub(crate) planned: u64,
    /// The number of valid runs in which its faults affected something.
    pub(crate) held: u64,
    /// The number of unknown runs.
    pub(crate) inconclusive: u64,
    /// The number of other valid runs.
    pub(crate) not_exercised: u64,
    /// Whether a run failed.
    pub(crate) failed: bool,
}

/// The result for a library.
#[derive(Serialize)]
pub(crate) struct Library {
    /// The path of the adapter.
    pub(crate) library: String,
    /// Its model.
    pub(crate) model: String,
    /// The seed of the first script.
    pub(crate) seed: u64,
    /// The exit code for this library.
    pub(crate) exit_code: u8,
    /// One finding for each cause.
    pub(crate) findings: Vec<LibraryFinding>,
    /// What the adapter leaves out.
    pub(crate) not_checked: Vec<&'static str>,
    /// The kinds of scripts of which none has passed.
    pub(crate) not_reached: Vec<&'static str>,
    /// The functions that were not called, although they resemble one of the model.
    pub(crate) unused: Vec<String>,
    /// The number of updates up to which every history has passed.
    pub(crate) complete_scope: Option<u32>,
    /// What the scripts have exercised.
    pub(crate) statistics: Statistics,
}

/// A failing script, after shrinking.
#[derive(Serialize)]
pub(crate) struct LibraryFinding {
    /// The violated law, or how the call failed.
    pub(crate) kind: &'static str,
    /// The same, or the type and the place of an exception.
    pub(crate) cause: String,
    /// What is wrong, in a sentence.
    pub(crate) summary: String,
    /// The steps up to the failure.
    pub(crate) steps: Vec<ReportedStep>,
    /// The failing call.
    pub(crate) call: String,
    /// Its right result, or null if it did not return.
    pub(crate) expected: Json,
    /// Its actual result, or null if it did not return.
    pub(crate) actual: Json,
    /// The traceback, if it did not return.
    pub(crate) traceback: String,
    /// Further remarks.
    pub(crate) notes: Vec<String>,
    /// The option under which the script passes.
    pub(crate) permitted_by: Option<String>,
    /// The script, as it is saved.
    pub(crate) script: Json,
    /// The result folder.
    pub(crate) saved_in: Option<String>,
}

/// The report of `replay`.
#[derive(Serialize)]
pub(crate) struct ReplayReport {
    /// The version of this layout.
    pub(crate) schema_version: u32,
    /// The cases that were run.
    pub(crate) cases: Vec<CaseRecord>,
    /// The `path` and the `error` of each case that could not be checked.
    pub(crate) unreadable: Vec<BTreeMap<&'static str, String>>,
    /// What limits the result, a sentence each.
    pub(crate) caveats: Vec<&'static str>,
}

/// A replayed case.
#[derive(Serialize)]
pub(crate) struct CaseRecord {
    /// Its file.
    pub(crate) path: String,
    /// The kind of that file.
    pub(crate) kind: String,
    /// The verdict that the file names; without one, it has to be valid.
    pub(crate) expected: Option<String>,
    /// The actual verdict, in words.
    pub(crate) found: String,
    /// `valid`, `violated` or `unknown`.
    pub(crate) outcome: &'static str,
    /// Whether the verdict is the expected one.
    pub(crate) as_expected: bool,
    /// The folder in which its run was saved, if it was.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) saved: Option<String>,
}

/// The report of `verify` on one file.
#[derive(Serialize)]
pub(crate) struct VerifyReport {
    /// The version of this layout.
    pub(crate) schema_version: u32,
    /// The path of the history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) file: Option<String>,
    /// Its number of operations.
    pub(crate) operations: usize,
    /// The [verdict](../verdict.schema.json), unless all claims were checked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) verdict: Option<Json>,
    /// Instead, under `--strongest` and in sibcheck's own format, the results for all claims.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) strongest: Option<Json>,
    /// For a foreign format, the fields of an [`Import`].
    #[serde(flatten)]
    pub(crate) import: Option<Import>,
}

/// The report of `verify` on several files.
#[derive(Serialize)]
pub(crate) struct VerifyFilesReport {
    /// The version of this layout.
    pub(crate) schema_version: u32,
    /// A [`VerifyReport`] or an [`ErrorReport`] for each file.
    pub(crate) files: Vec<Json>,
}

/// How a file in a foreign format was read.
#[derive(Serialize)]
pub(crate) struct Import {
    /// The name of its format.
    pub(crate) format: &'static str,
    /// What was assumed, ignored or not checked.
    pub(crate) notes: Vec<Note>,
    /// The error at which reading stopped.
    pub(crate) fault: Option<InputError>,
}

/// A remark on a file.
#[derive(Serialize)]
pub(crate) struct Note {
    /// A stable name.
    pub(crate) kind: &'static str,
    /// Whether something was not checked for this reason.
    pub(crate) limits: bool,
    /// The remark.
    pub(crate) text: String,
}

/// An error in a file.
#[derive(Serialize)]
pub(crate) struct InputError {
    /// Its line, from 1.
    pub(crate) line: u64,
    /// What is wrong.
    pub(crate) problem: String,
    /// How to correct it.
    pub(crate) remedy: &'static str,
}

/// The report of `conform`.
#[derive(Serialize)]
pub(crate) struct ConformReport {
    /// The version of this layout.
    pub(crate) schema_version: u32,
    /// The exit code of the command.
    pub(crate) exit_code: u8,
    /// The dialect that was tested, unless cases were given.
    pub(crate) dialect: Option<String>,
    /// The tests, in order.
    pub(crate) cases: Vec<ProtocolTest>,
    /// The allowed differences from the samples, a sentence each.
    pub(crate) notes: Vec<String>,
    /// A likely cause of the failures.
    pub(crate) cause: Option<String>,
}

/// A test of the protocol.
#[derive(Default, Serialize)]
pub(crate) struct ProtocolTest {
    /// What is demanded, or the name of the sample.
    pub(crate) name: String,
    /// `passed`, `failed` or `node failed`.
    pub(crate) outcome: &'static str,
    /// How the node failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) failure: Option<String>,
    /// If operations were run, the fields of a [`ProtocolRun`].
    #[serde(flatten)]
    pub(crate) run: Option<ProtocolRun>,
    /// If lines were compared, the fields of a [`Comparison`].
    #[serde(flatten)]
    pub(crate) comparison: Option<Comparison>,
}

/// The operations of a test of the protocol.
#[derive(Serialize)]
pub(crate) struct ProtocolRun {
    /// Why it failed.
    pub(crate) fault: Option<String>,
    /// The number of refused writes.
    pub(crate) refused: usize,
    /// The [verdict](../verdict.schema.json) on its history.
    pub(crate) verdict: Json,
    /// The messages between clients and nodes, each with `from`, `to` and `body`.
    pub(crate) said: Vec<Json>,
}

/// The lines of a node, compared with those of a sample.
#[derive(Serialize)]
pub(crate) struct Comparison {
    /// The number of right lines.
    pub(crate) same: usize,
    /// The number of wrong lines.
    pub(crate) wrong: usize,
    /// For each recipient, `to` and its `lines`. A line is `same`, `missing` or `unexpected`, or has `expected`, `got` and
    /// the `fields` that differ.
    pub(crate) destinations: Vec<Json>,
}

/// The report of any command that could not do its work.
#[derive(Serialize)]
pub(crate) struct ErrorReport {
    /// The version of this layout.
    pub(crate) schema_version: u32,
    /// The exit code of the command.
    pub(crate) exit_code: u8,
    /// The message.
    pub(crate) error: String,
    /// The history that `verify` could not check.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) file: Option<String>,
}
