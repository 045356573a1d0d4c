//! Transactions and their anomalies in words. `T2` is the second transaction of a proof.

use super::{
    bank,
    finding::{Dependency, Edge, Local, Proof},
    history::{Effect, MicroOp, Transaction, TransactionHistory},
    level::{Isolation, Level},
};
use crate::{
    claim::Claim,
    display,
    explanation::{Explanation, FindingKind, kinds},
    history::{OpId, Status},
    verdict::Violation,
};

/// How many of a list's last elements are shown.
const MAX_ELEMENTS: usize = 5;

/// How many micro-operations of a transaction are shown.
const MAX_STEPS: usize = 12;

fn steps(history: &TransactionHistory, op: OpId) -> &[MicroOp] {
    history.tables.steps(&history.operations[op.at()].action)
}

fn key(history: &TransactionHistory, key: u32) -> String {
    let name = display::key(history.key_name(key).as_str());
    // A bare number would look like a value.
    let prefix = if name.parse::<i64>().is_ok() {
        "key "
    } else {
        ""
    };
    format!("{prefix}{name}")
}

/// A micro-operation in the past tense: `read x = [1 2]`, `appended 3 to x`.
fn describe_step(history: &TransactionHistory, step: MicroOp) -> String {
    let tables = &history.tables;
    let name = key(history, step.key);
    let is_list = tables.is_list[step.key as usize];
    match step.effect {
        Effect::Write(version) if is_list => {
            format!("appended {} to {name}", tables.version_text(version))
        }
        Effect::Write(version) if tables.is_delete(version) => format!("deleted {name}"),
        Effect::Write(version) => format!("wrote {name} = {}", tables.version_text(version)),
        Effect::Read { start, end } => {
            let versions = tables.observed(start, end);
            let cut = versions.len().saturating_sub(MAX_ELEMENTS);
            let values: Vec<_> = versions[cut..]
                .iter()
                .map(|version| tables.version_text(*version))
                .collect();
            match (is_list, values.join(" ")) {
                (true, values) => format!(
                    "read {name} = [{}{values}]",
                    if cut > 0 { "… " } else { "" }
                ),
                (false, value) if value.is_empty() => format!("read {name} = nil"),
                (false, value) => format!("read {name} = {value}"),
            }
        }
    }
}

/// The micro-operations of a transaction, and its outcome.
pub(super) fn transaction(history: &TransactionHistory, op: OpId) -> [String; 2] {
    let status = history.operations[op.at()].status;
    let is_known =
        |step: &&MicroOp| status == Status::Ok || matches!(step.effect, Effect::Write(_));
    let known: Vec<_> = steps(history, op).iter().filter(is_known).collect();
    let mut parts: Vec<_> = known
        .iter()
        .take(MAX_STEPS)
        .map(|step| describe_step(history, **step))
        .collect();
    if known.len() > MAX_STEPS {
        parts.push(format!("and {} more", known.len() - MAX_STEPS));
    }
    if let Some(details) = history.tables.details.get(&op.0) {
        parts.extend(details.describe());
    }
    let has_no_result = parts.is_empty() && status != Status::Ok;
    if has_no_result {
        let reads = steps(history, op).iter().take(MAX_STEPS);
        parts.extend(reads.map(|step| format!("read {}", key(history, step.key))));
    }
    let outcome = match status {
        Status::Ok if steps(history, op).is_empty() => "done",
        Status::Fail if has_no_result || steps(history, op).is_empty() => "no result",
        Status::Ok if history.operations[op.at()].action.is_final => "final read",
        Status::Ok => "committed",
        Status::Fail => "aborted",
        Status::Info => "outcome unknown",
    };
    [parts.join(", "), outcome.to_owned()]
}

/// The name of a transaction in the proof of a violation: `T2` for the second.
pub fn label_in_proof(violation: &Violation<Transaction>, op: OpId) -> String {
    let at = violation.evidence.partition_point(|earlier| *earlier < op);
    format!("T{}", at + 1)
}

#[expect(clippy::too_many_lines, reason = "an arm for each anomaly")]
pub(super) fn explain(
    history: &TransactionHistory,
    violation: &Violation<Transaction>,
) -> Explanation {
    let (kind, op, step, other, version) = match &violation.finding.0 {
        Proof::NoOrder {
            stuck,
            transactions,
        } => {
            return kinds::NOT_SERIALIZABLE.explain(format!(
                "no order of these {} transactions explains what {} read",
                transactions.len(),
                label_in_proof(violation, *stuck)
            ));
        }
        Proof::Cycle {
            edges, forced_by, ..
        } => {
            let names = edges
                .iter()
                .chain(edges.first())
                .map(|edge| label_in_proof(violation, edge.from));
            let names = names.collect::<Vec<_>>().join(" → ");
            let kind = forced_by.map_or_else(|| cycle_kind(edges), forced_kind);
            return kind.explain(format!(
                "the transactions {names} form a cycle in which each must precede the next"
            ));
        }
        Proof::Local {
            kind,
            transaction,
            step,
            other,
            version,
        } => (*kind, *transaction, *step, *other, *version),
    };
    let total = |op: OpId| bank::total(history, &history.operations[op.at()].action);
    let this = label_in_proof(violation, op);
    let read = steps(history, op)
        .get(step as usize)
        .map_or(String::new(), |step| {
            format!("{this} {}", describe_step(history, *step))
        });
    let that = other.map_or(String::new(), |other| label_in_proof(violation, other));
    let value = version.map_or(String::new(), |version| {
        history.tables.version_text(version)
    });
    let (finding, summary) = match kind {
        Local::MismatchedResponse => (
            kinds::MISMATCHED_RESPONSE,
            format!("the response to {this} has other micro-operations than its request"),
        ),
        Local::GarbageRead => (
            kinds::GARBAGE_READ,
            format!("{read}, but nobody wrote {value}"),
        ),
        Local::DuplicateElements => (
            kinds::DUPLICATE_ELEMENT,
            format!("{read}, which has {value} twice"),
        ),
        Local::Divergence => {
            let theirs = other.and_then(|other| {
                steps(history, other)
                    .iter()
                    .find(|step| step.key == violation.key)
            });
            let theirs = theirs.map_or(String::new(), |step| describe_step(history, *step));
            (
                kinds::DIVERGENCE,
                format!("after all faults had healed, {read}, but {that} {theirs}"),
            )
        }
        Local::LostWrite => (
            kinds::LOST_WRITE,
            format!(
                "{that} committed {value} to {}, but after all faults had healed, {read}",
                key(history, violation.key)
            ),
        ),
        Local::DirtyUpdate => (
            kinds::ABORTED_READ,
            format!(
                "{read}, in which the committed {value} follows an element of the aborted {that}"
            ),
        ),
        Local::AbortedRead => (
            kinds::ABORTED_READ,
            format!("{read}, although {that}, which wrote {value}, aborted"),
        ),
        Local::IntermediateRead => (
            kinds::INTERMEDIATE_READ,
            format!("{read}, but {that} wrote that key again after {value}"),
        ),
        Local::FutureRead => (
            kinds::FUTURE_READ,
            format!("{read} before it wrote {value} itself"),
        ),
        Local::IncompatibleOrder if version.is_some() => (
            kinds::INCOMPATIBLE_ORDER,
            format!("{read}, in which {value} does not follow the earlier append of {that}"),
        ),
        Local::IncompatibleOrder => (
            kinds::INCOMPATIBLE_ORDER,
            format!("{read}, which is not a prefix of what {that} read"),
        ),
        Local::MissedOwnWrite => (
            kinds::INTERNAL_INCONSISTENCY,
            format!("{read} after its own write of {value}"),
        ),
        Local::NonRepeatableRead => (
            kinds::INTERNAL_INCONSISTENCY,
            format!("{read}, although its earlier read of that key returned something else"),
        ),
        Local::LostUpdate => (
            kinds::LOST_UPDATE,
            format!("{read}, {that} read the same, and both then wrote that key"),
        ),
        Local::WrongTotal => (
            kinds::READ_SKEW,
            format!(
                "{this} read balances with a total of {}, and {that} with a total of {}",
                total(op),
                other.map_or(0, total)
            ),
        ),
        Local::NegativeBalance => (
            kinds::NEGATIVE_BALANCE,
            format!("{read}, but no balance may be negative"),
        ),
        Local::VersionReused => (
            kinds::REUSED_VERSION,
            format!("{read} with the version number that {that} got for another value"),
        ),
        Local::VersionRegression => (
            kinds::VERSION_REGRESSION,
            format!(
                "{read} with a version number no greater than the one that its writer {that} had read"
            ),
        ),
        Local::StaleVersion => (
            kinds::WRONG_VERSION,
            format!(
                "{read}, although {value} of {that} is a later version up to the read's timestamp"
            ),
        ),
        Local::FutureVersion => (
            kinds::WRONG_VERSION,
            format!("{read}, which {that} wrote at a later timestamp or time"),
        ),
        Local::RegionGap => (
            kinds::BROKEN_REGION_MAP,
            format!("the regions that {this} listed do not cover all keys"),
        ),
        Local::RegionOverlap => (
            kinds::BROKEN_REGION_MAP,
            format!("the regions that {this} listed overlap"),
        ),
        Local::WrongRegion if other.is_some() => (
            kinds::BROKEN_REGION_MAP,
            format!("{read} in a region that did not hold this key when {that} listed it"),
        ),
        Local::WrongRegion => (
            kinds::BROKEN_REGION_MAP,
            format!("{read} in a region whose range does not hold this key"),
        ),
    };
    let garbage = steps(history, op).get(step as usize).zip(version);
    let garbage = garbage.filter(|_| matches!(kind, Local::GarbageRead));
    // Maelstrom has no workloads whose transactions carry details.
    let needs_final_reads = matches!(kind, Local::Divergence | Local::LostWrite);
    finding
        .explain(summary)
        .with_all(garbage.and_then(|(read, version)| retyped_write(history, read.key, version)))
        .stricter_than_maelstrom(needs_final_reads && history.tables.details.is_empty())
}

/// A sentence on a write to a key whose value differs from that of a version only in its type.
fn retyped_write(history: &TransactionHistory, key: u32, version: u32) -> Option<String> {
    let tables = &history.tables;
    let read = tables.json(version);
    history.operations.iter().find_map(|operation| {
        let write = tables.steps(&operation.action).iter().find(|step| {
            matches!(step.effect, Effect::Write(written)
                if step.key == key && display::is_retyped(&read, &tables.json(written)))
        })?;
        let client = display::client(history.client_name(operation.client));
        let what = describe_step(history, *write);
        Some(display::retyped(&format!(
            "the value with which {client} {what}"
        )))
    })
}

/// The name by which a shape of cycle is usually known.
fn cycle_kind(edges: &[Edge]) -> FindingKind {
    use Dependency::{Process, Realtime, Rw, Wr, Ww};
    let all = edges.iter().map(|edge| edge.dependency);
    let data: Vec<_> = all
        .filter(|edge| !matches!(edge, Process | Realtime))
        .collect();
    let has_order = data.len() < edges.len();
    let count = |wanted| data.iter().filter(|edge| **edge == wanted).count();
    match data[..] {
        _ if edges
            .iter()
            .any(|edge| edge.dependency == Realtime && edge.reader.is_some()) =>
        {
            kinds::WRONG_VERSION
        }
        [Rw] => kinds::STALE_READ,
        [Wr] => kinds::FUTURE_READ,
        [Rw, Rw] if !has_order => kinds::WRITE_SKEW,
        [Wr, Rw] | [Rw, Wr]
            if edges.iter().all(|edge| {
                edge.key.is_none() || edge.key == edges.iter().find_map(|edge| edge.key)
            }) && has_order =>
        {
            kinds::NON_MONOTONIC_READ
        }
        [Wr, Rw] | [Rw, Wr] => kinds::FRACTURED_READ,
        [Wr, Rw, Wr, Rw] | [Rw, Wr, Rw, Wr] => kinds::LONG_FORK,
        _ if count(Ww) == data.len() => kinds::WRITE_CYCLE,
        _ => match count(Rw) {
            0 => kinds::CIRCULAR_INFORMATION_FLOW,
            1 => kinds::READ_SKEW,
            _ => kinds::NOT_SERIALIZABLE,
        },
    }
}

/// The name of a cycle with an edge that the rule of this level forced.
fn forced_kind(level: Level) -> FindingKind {
    match (level.guarantees, level.isolation) {
        (Some(Claim::ReadYourWrites), _) => kinds::STALE_READ,
        (Some(Claim::MonotonicWrites), _) => kinds::REORDERED_WRITES,
        (Some(Claim::MonotonicReads), _) | (None, Isolation::MonotonicReadCommitted) => {
            kinds::NON_MONOTONIC_READ
        }
        (None, Isolation::ReadAtomic) => kinds::FRACTURED_READ,
        _ => kinds::CAUSALITY_VIOLATION,
    }
}

/// The edges of a cycle, a line each.
pub(super) fn cycle(history: &TransactionHistory, violation: &Violation<Transaction>) -> String {
    let Proof::Cycle { edges, seen, .. } = &violation.finding.0 else {
        return String::new();
    };
    let lines = edges.iter().chain(seen).map(|edge| {
        let name = |op| label_in_proof(violation, op);
        let on_key = |op: OpId| {
            steps(history, op)
                .iter()
                .copied()
                .filter(|step| Some(step.key) == edge.key)
        };
        let is_write = |step: &MicroOp| matches!(step.effect, Effect::Write(_));
        let describe = |op: OpId, step: Option<MicroOp>| {
            format!(
                "{} {}",
                name(op),
                step.map_or(String::new(), |step| describe_step(history, step))
            )
        };
        let first_write = |op| describe(op, on_key(op).find(is_write));
        let last_write = |op| describe(op, on_key(op).rfind(is_write));
        // The read of `op` that returned a write of `writer`, or else its first one.
        let read = |op, writer: Option<OpId>| {
            let returns_it = |step: &MicroOp| {
                let Effect::Read { start, end } = step.effect else {
                    return false;
                };
                let mut versions = history.tables.observed(start, end).iter().rev();
                writer.is_none_or(|writer| {
                    versions.any(|version| {
                        on_key(writer).any(|step| step.effect == Effect::Write(*version))
                    })
                })
            };
            describe(op, on_key(op).find(returns_it))
        };
        let from = name(edge.from);
        let to = name(edge.to);
        let why = match edge.dependency {
            Dependency::Ww => {
                let stayed = edge.reader.map_or(String::new(), |reader| {
                    format!("; in the end {}", read(reader, Some(edge.to)))
                });
                format!(
                    "{}, and over that {}{stayed}",
                    last_write(edge.from),
                    first_write(edge.to)
                )
            }
            Dependency::Wr => format!(
                "{}, and {}",
                last_write(edge.from),
                read(edge.to, Some(edge.from))
            ),
            Dependency::Rw => format!(
                "{}, so it did not see that {}",
                read(edge.from, None),
                first_write(edge.to)
            ),
            Dependency::Process => "one client ran them in this order".to_owned(),
            Dependency::Realtime if edge.reader.is_some() => {
                format!("{from} took its snapshot before {to} began")
            }
            Dependency::Realtime => format!("{from} completed before {to} began"),
            Dependency::Forced => {
                let read = read(edge.reader.unwrap_or(edge.to), Some(edge.to));
                format!(
                    "{}, and {read} from {to} although it had seen {from}",
                    last_write(edge.from)
                )
            }
        };
        let inferred = if edge.is_inferred {
            " (inferred: the other order of these writes also ends in a cycle)"
        } else {
            ""
        };
        format!(
            "{from} → {to} ({}): {why}{inferred}.",
            edge.dependency.name()
        )
    });
    let mut lines: Vec<String> = lines.collect();
    if !seen.is_empty() {
        lines.insert(edges.len(), "It had seen that through:".to_owned());
    }
    lines.join("\n")
}
