//! The result of a library as rows and as JSON.

use std::fmt::Write as _;

use serde::Deserialize;
use serde_json::{Value as Json, json};
use sibcheck_base::{numbers::count, outside::Outside};
use sibcheck_libraries::{Model, Statistics, target::LibraryVerdict};
use sibcheck_results::{LibraryFinding, LibraryResult, exit::Exit};

use crate::json::objects;

/// The proof and the rows as text.
pub(super) fn details(found: &LibraryFinding, verbose: bool) -> String {
    let mut text = if verbose {
        found.finding.to_string()
    } else {
        format!("{:#}", found.finding)
    };
    for (label, row) in &found.rows {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "  {label:<12}{}", Outside(row));
    }
    text
}

fn to_object(found: &LibraryFinding) -> objects::LibraryFinding {
    let finding = &found.finding;
    let (expected, actual) = finding.values.clone().unwrap_or_default();
    objects::LibraryFinding {
        kind: finding.kind,
        cause: finding.cause(),
        summary: finding.summary.clone(),
        steps: finding.events.clone(),
        call: finding.call.clone(),
        expected,
        actual,
        traceback: finding.traceback.clone(),
        notes: finding.notes.clone(),
        permitted_by: finding.permitted_by.clone(),
        script: json!(finding.script),
        saved_in: found
            .folder
            .as_ref()
            .map(|folder| folder.to_string_lossy().into_owned()),
    }
}

/// What was and was not checked, as labelled rows.
pub(super) fn rows(result: &LibraryResult) -> Vec<(&'static str, String)> {
    let Statistics {
        scripts,
        calls,
        comparisons,
        ..
    } = result.statistics;
    let counts = [
        count(scripts, "script"),
        count(calls, "call"),
        count(comparisons, "comparison"),
    ];
    // A kept script that fails ends the search before its first script.
    let amount = if scripts == 0 && !result.findings.is_empty() {
        "only kept scripts".to_owned()
    } else {
        counts.join(", ")
    };
    let mut rows = vec![("checked", amount)];
    let unused = result.contract.unused();
    rows.extend((!unused.is_empty()).then(|| ("unused", Outside(unused.join(", ")).to_string())));
    if result.findings.is_empty() {
        let excused = result.statistics.failed;
        rows.extend((excused > 0).then(|| {
            (
                "excused",
                format!(
                    "{} ended early, at a known exception",
                    count(excused, "script")
                ),
            )
        }));
        let places = match result.contract.model {
            Model::Set | Model::Map if result.contract.max_keys == 1 => "1 key",
            _ => "2 keys or positions",
        };
        rows.extend(result.statistics.complete_scope().map(|updates| {
            (
                "complete",
                format!("every history of up to {updates} updates, on 2 replicas and {places}"),
            )
        }));
        let names = result.not_checked().join(", ");
        rows.extend((!names.is_empty()).then_some(("not checked", names)));
        let mut kinds = result.statistics.not_reached();
        kinds.extend(
            (kinds.is_empty() && result.is_cut_short).then_some("some of the first scripts"),
        );
        let remedy = if result.statistics.failed == 0 {
            "; allow at least 20 scripts"
        } else {
            ""
        };
        rows.extend((!kinds.is_empty()).then(|| ("not reached", kinds.join(", ") + remedy)));
        rows.extend(
            result
                .statistics
                .gap()
                .map(|why| ("not tested", why.to_owned())),
        );
    }
    rows
}

pub(super) fn to_json(result: &LibraryResult) -> Json {
    json!(objects::Library {
        library: result.adapter.clone(),
        model: result.contract.model.to_string(),
        seed: result.seed,
        exit_code: result.exit().code(),
        findings: result.findings.iter().map(to_object).collect(),
        not_checked: result.not_checked(),
        not_reached: result.statistics.not_reached(),
        unused: result.contract.unused(),
        complete_scope: result.statistics.complete_scope(),
        statistics: result.statistics,
    })
}

/// Combines the objects of a library in the reports of all parts, up to the first finding.
pub(super) fn merge<'a>(parts: impl Iterator<Item = &'a Json>) -> (Json, Exit) {
    let mut whole = json!({});
    let mut statistics = Statistics::default();
    let mut found = None;
    for part in parts {
        for field in [
            "seed",
            "library",
            "model",
            "not_checked",
            "unused",
            "findings",
        ] {
            whole[field] = part[field].clone();
        }
        statistics.add(Statistics::deserialize(&part["statistics"]).unwrap_or_default());
        if !part["findings"][0].is_null() {
            let is_violation = part["exit_code"] == Exit::Violation.code();
            found = Some(if is_violation {
                Exit::Violation
            } else {
                Exit::Node
            });
            break;
        }
    }
    let exit = found.unwrap_or(LibraryVerdict::of(&statistics, false, []).into());
    whole["not_reached"] = statistics.not_reached().into();
    whole["statistics"] = json!(statistics);
    whole["complete_scope"] = statistics.complete_scope().into();
    whole["exit_code"] = exit.code().into();
    (whole, exit)
}
