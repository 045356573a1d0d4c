//! The statistics of a check: a few rows, or every count.

use std::fmt::{self, Write};

use sibcheck_base::outside::{self, Outside};
use sibcheck_campaign::{Answers, Delays, Efficiency, Tally};
use sibcheck_checkers::{Outcome, Promise};
use sibcheck_results::SubjectResult;
use sibcheck_simulator::simulation::FaultName;

use crate::phrases;

use super::text::{count, row, thousands, wrapped};

/// Writes a few rows, at most `width` columns wide.
pub(super) fn write_brief(out: &mut String, result: &SubjectResult, width: usize) -> fmt::Result {
    let tally = &result.tally;
    let mut row = |name: &str, text: &str| writeln!(out, "{}", row(name, text, width));
    write_saved_first(result, &mut row)?;
    row("runs", &runs(result))?;
    write_unknown(tally, &mut row)?;
    row("responses", &responses(tally))?;
    write_efficiency(result, &mut row)?;
    row("faults", &faults(result))
}

/// Writes what a program costs, and what of that is too much.
pub(super) fn write_efficiency(
    result: &SubjectResult,
    row: &mut impl FnMut(&str, &str) -> fmt::Result,
) -> fmt::Result {
    let efficiency = result.tally.efficiency();
    if let Some(Efficiency { messages, delays }) = efficiency
        && result.program.is_some()
    {
        let mut text = format!("{messages:.1} messages between nodes for each request");
        if let Some(delays) = delays {
            let Delays {
                median,
                most,
                nearly_all,
                longest,
            } = delays;
            let latencies = format!(
                "; an acknowledged value was everywhere after {median:.0?} (median), {most:.0?} (95 %), \
                 {nearly_all:.0?} (99 %), {longest:.0?} at most"
            );
            text.push_str(&latencies);
        }
        row("costs", &text)?;
    }
    for exceeded in result.exceeded() {
        row("over limit", &exceeded)?;
    }
    Ok(())
}

/// Writes every count, at most `width` columns wide.
pub(super) fn write_all(
    out: &mut String,
    result: &SubjectResult,
    threads: usize,
    width: usize,
) -> fmt::Result {
    let shape = &result.shape;
    let tally = &result.tally;
    let mut row = |name: &str, text: &str| writeln!(out, "{}", row(name, text, width));
    write_saved_first(result, &mut row)?;
    let cluster = format!(
        "{}, {}, {}",
        count(shape.nodes.into(), "node"),
        count(shape.clients.into(), "client"),
        count(shape.keys.into(), "key")
    );
    row("cluster", &cluster)?;
    row("runs", &runs(result))?;
    write_unknown(tally, &mut row)?;
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a figure for people"
    )]
    let speed = result.speed() as u64;
    let speed = format!(
        "{} operations a second on {}",
        thousands(speed),
        count(threads as u64, "thread")
    );
    // The time also has that of the runs whose operations are not counted.
    if result.basis.other_runs > 0 {
        let runs = result.basis.other_runs + tally.outcomes.values().sum::<u64>();
        let runs = count(runs, "run");
        let threads = count(threads as u64, "thread");
        row(
            "speed",
            &format!(
                "{runs} in {:.1} s on {threads}",
                result.elapsed.as_secs_f64()
            ),
        )?;
    } else if !result.elapsed.is_zero() {
        row("speed", &speed)?;
    }
    row("responses", &responses(tally))?;
    row("messages", &messages(tally))?;
    write_efficiency(result, &mut row)?;
    row("faults", &faults(result))?;
    if let Some(program) = result
        .program
        .as_ref()
        .filter(|program| !program.sent.is_empty())
    {
        writeln!(out, "  messages between nodes")?;
        for (kind, sent) in &program.sent {
            writeln!(out, "    {:>12}  {}", thousands(*sent), Outside(kind))?;
        }
    }
    write_counts(
        out,
        "situations",
        &phrases::situations(tally).collect::<Vec<_>>(),
        width,
    )?;
    let load = tally.load.iter();
    let load: Vec<_> = load.map(|(name, amount)| (name, amount.number())).collect();
    if !load.is_empty() {
        write_counts(out, "load of the nodes", &load, width)?;
    }
    let promise = Promise {
        claim: shape.claim,
        replica_monotonic: shape.replica_monotonic,
    };
    let tests = result.tested();
    let promised = tests.filter(|(invariant, _)| promise.includes(*invariant));
    let tests: Vec<_> = promised
        .map(|(invariant, times)| (invariant.name(), times))
        .collect();
    write_counts(out, "checks by invariant", &tests, width)
}

pub(super) fn write_saved_first(
    result: &SubjectResult,
    row: &mut impl FnMut(&str, &str) -> fmt::Result,
) -> fmt::Result {
    match &result.saved_first {
        Some(Ok(folder)) => row("first run", &format!("saved in {}", outside::path(folder))),
        Some(Err(why)) => row("first run", &format!("not saved: {}", Outside(why))),
        None => Ok(()),
    }
}

/// Why runs were inconclusive.
fn write_unknown(tally: &Tally, row: &mut impl FnMut(&str, &str) -> fmt::Result) -> fmt::Result {
    for (reason, runs) in &tally.unknown {
        let runs = count(*runs, "run");
        row("", &format!("inconclusive in {runs}: {reason}"))?;
    }
    Ok(())
}

/// The runs, for example:
/// `300 of 300: 299 valid, 1 inconclusive; 29,876 operations and 2,700 final reads on 3 nodes`
pub(crate) fn runs(result: &SubjectResult) -> String {
    let tally = &result.tally;
    let outcomes = [
        (tally.runs(Outcome::Valid), "valid"),
        (tally.runs(Outcome::Violated), "violated"),
        (tally.runs(Outcome::Unknown), "inconclusive"),
    ];
    format!(
        "{} of {}: {}; {} and {} on {}{}",
        thousands(tally.outcomes.values().sum()),
        thousands(result.runs),
        some_of(outcomes).unwrap_or_else(|| "none".to_owned()),
        count(tally.operations, "operation"),
        count(tally.final_reads, "final read"),
        count(result.shape.nodes.into(), "node"),
        phrases::and_other_runs(result),
    )
}

/// The results of reads and writes, as in `37 of 40 writes ok, 3 refused; 60 of 60 reads ok`.
pub(crate) fn responses(tally: &Tally) -> String {
    let describe = |what: &str, responses: Answers, failed: &str| {
        let ok = thousands(responses.ok);
        let all = count(responses.all(), what);
        let others = some_of([(responses.failed, failed), (responses.unknown, "unknown")]);
        match others {
            None => format!("{ok} of {all} ok"),
            Some(others) => format!("{ok} of {all} ok, {others}"),
        }
    };
    format!(
        "{}; {}",
        describe("write", tally.writes, "refused"),
        describe("read", tally.reads, "refused or unanswered")
    )
}

/// The messages, as in `99,963: 1,331 lost, 2,382 cut off`.
pub(crate) fn messages(tally: &Tally) -> String {
    let traffic = &tally.traffic;
    let fates = [
        (traffic.lost, "lost"),
        (traffic.cut, "cut off"),
        (traffic.at_dead_node, "to dead nodes"),
        (traffic.duplicated, "delivered twice"),
        (traffic.reordered, "out of order"),
    ];
    let sent = thousands(traffic.sent);
    match some_of(fates) {
        Some(fates) => format!("{sent}: {fates}"),
        None => format!("{sent}, all delivered once and in order"),
    }
}

/// The kinds of faults that had an effect: how many affected something, and how many were planned.
fn faults(SubjectResult { tally, .. }: &SubjectResult) -> String {
    let kinds: Vec<String> = FaultName::ALL
        .into_iter()
        .filter_map(|name| Some((name.name(), tally.faults.get(&name)?)))
        .filter(|(_, faults)| faults.exercised > 0)
        .map(|(name, faults)| {
            let exercised = thousands(faults.exercised);
            if faults.exercised == faults.planned {
                format!("{exercised} {name}")
            } else {
                format!("{exercised} of {} {name}", thousands(faults.planned))
            }
        })
        .collect();
    if kinds.is_empty() && tally.faults.is_empty() {
        "none".to_owned()
    } else if kinds.is_empty() {
        "none had an effect".to_owned()
    } else {
        kinds.join(", ")
    }
}

/// A table of counts. Names with a count of 0 are listed in one line below it.
fn write_counts(
    out: &mut String,
    title: &str,
    counts: &[(&'static str, u64)],
    width: usize,
) -> fmt::Result {
    writeln!(out, "  {title}")?;
    for (name, times) in counts.iter().copied() {
        if times > 0 {
            writeln!(out, "    {:>12}  {name}", thousands(times))?;
        }
    }
    let missing = nothing_of(counts.iter().copied());
    if missing.is_empty() {
        return Ok(());
    }
    let missing = format!("not seen: {}", missing.join("; "));
    writeln!(out, "{}", wrapped(&missing, "    ", "      ", width))
}

/// The names with a count of 0.
fn nothing_of(counts: impl Iterator<Item = (&'static str, u64)>) -> Vec<&'static str> {
    let zeros = counts.filter(|(_, times)| *times == 0);
    zeros.map(|(name, _)| name).collect()
}

/// The counts that are not zero, as in `3 lost, 4 cut off`, or `None` if all are.
fn some_of<const N: usize>(counts: [(u64, &str); N]) -> Option<String> {
    let some = counts.into_iter().filter(|(number, _)| *number > 0);
    let some: Vec<String> = some
        .map(|(number, what)| format!("{} {what}", thousands(number)))
        .collect();
    (!some.is_empty()).then(|| some.join(", "))
}
