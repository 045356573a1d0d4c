//! Checks that reports on hostile histories, and errors about hostile files, contain no control characters.
//!
//! The bytes choose names, values and fields, with many control characters. Reports and errors must contain
//! none of these except line feeds and the colours of reports. The JSON report must still give the recorded
//! text exactly.

use std::sync::Arc;

use arbitrary::{Arbitrary, Unstructured};
use serde_json::{Map, Value as Json, json};
use sibcheck_checkers::{
    CheckedHistory, Claim, History,
    format::{AnyHistory, read_recorded},
    judge, registers, strongest,
};
use sibcheck_fuzzing::{
    harmless::{assert_harmless, assert_harmless_line},
    histories::BUDGET,
};
use sibcheck_importers::import::{Options, import};
use sibcheck_reports::{FORMATS, Page, ReportContent, json as json_report};
use sibcheck_results::{HistoryVerdicts, ImportSource, Verification, VerifyResult};
use sibcheck_simulator::{
    plans::Plan,
    protocol::{ConformanceCase, parse_line},
    workloads::Dialect,
};

/// Control and format characters, and characters that end or escape quotes.
const HOSTILE: [&str; 16] = [
    "\u{1b}[2J",
    "\u{1b}[32m",
    "\u{9b}31m",
    "\n",
    "\r",
    "\t",
    "\0",
    "\u{7f}",
    "\u{85}",
    "\u{202e}",
    "\u{2066}",
    "\u{2028}",
    "\u{200b}",
    "\u{feff}",
    "\"",
    "\\",
];

/// Uses the bytes as files of every kind, and also as choices that generate hostile histories.
///
/// # Panics
///
/// When a report or an error contains control characters.
pub fn run(data: &[u8]) {
    files(data);
    let mut bytes = Unstructured::new(data);
    if let Ok(text) = siblings(&mut bytes) {
        files(text.as_bytes());
    }
    if let Ok(text) = events(&mut bytes) {
        files(text.as_bytes());
    }
}

fn files(data: &[u8]) {
    match read_recorded(data) {
        Ok(AnyHistory::Siblings(history)) => report(&history),
        Ok(AnyHistory::Registers(history)) => {
            if let Some(found) = check_registers(history) {
                let source = None;
                check_reports(Verification { found, source });
            }
        }
        Ok(AnyHistory::Collections(_) | AnyHistory::Transactions(_)) => {}
        Err(error) => assert_harmless_line(&error.to_string()),
    }
    match import(data, "bytes of a fuzzer", &Options::default()) {
        Ok(import) => {
            let found = match import.history {
                AnyHistory::Registers(history) => check_registers(history),
                AnyHistory::Siblings(history) => {
                    report(&history);
                    let verdict = judge(&history, Claim::Eventual).ok();
                    let history = Arc::new(history);
                    verdict.map(|verdict| {
                        HistoryVerdicts::OneClaim(Box::new(CheckedHistory { history, verdict }))
                    })
                }
                AnyHistory::Collections(_) | AnyHistory::Transactions(_) => None,
            };
            let source = Some(ImportSource {
                format: import.format,
                remarks: import.remarks,
                error: import.error,
            });
            if let Some(found) = found {
                check_reports(Verification { found, source });
            }
        }
        Err(error) => assert_harmless_line(&error.to_string()),
    }
    if let Err(error) = parse_line(data) {
        assert_harmless_line(&error.to_string());
    }
    let Ok(text) = std::str::from_utf8(data) else {
        return;
    };
    if let Err(error) = Plan::read(text) {
        assert_harmless_line(&error.to_string());
    }
    if let Err(error) = ConformanceCase::parse(text) {
        assert_harmless_line(&error.to_string());
    }
    // This error quotes the faulty line of the file on separate lines.
    if let Err(error) = Dialect::from_toml(text) {
        assert_harmless(&error.to_string());
    }
}

fn check_registers(history: registers::RegisterHistory) -> Option<HistoryVerdicts> {
    let verdict = registers::check(&history, BUDGET).ok()?;
    let history = Arc::new(history);
    Some(HistoryVerdicts::OneClaim(Box::new(CheckedHistory {
        history,
        verdict,
    })))
}

/// Checks every report on a history.
fn report(history: &History) {
    for claim in Claim::OF_SIBLINGS {
        match judge(history, claim) {
            Ok(verdict) => {
                for violation in &verdict.violations {
                    assert_harmless_line(&violation.sentence(history));
                    for step in violation.steps(history) {
                        assert_harmless_line(&step.text);
                    }
                    for moment in violation.timeline(history).moments {
                        assert_harmless_line(&moment.line());
                    }
                }
                let checked = CheckedHistory {
                    history: Arc::new(history.clone()),
                    verdict,
                };
                check_reports(Verification {
                    found: HistoryVerdicts::OneClaim(Box::new(checked)),
                    source: None,
                });
            }
            Err(error) => assert_harmless_line(&error.to_string()),
        }
    }
    if let Ok(strongest) = strongest(history) {
        let found = HistoryVerdicts::Strongest {
            history: Arc::new(history.clone()),
            strongest: strongest.into(),
        };
        check_reports(Verification {
            found,
            source: None,
        });
    }
}

/// Checks that the reports in all formats are harmless, and that the JSON report loses nothing.
fn check_reports(verification: Verification) {
    let report = json_report::verification(&verification);
    let text = json_report::line(&report);
    let again = serde_json::from_str::<Json>(&text).ok();
    assert!(again.as_ref() == Some(&report), "{text} is not {report}");
    let verified = VerifyResult {
        file: "bytes of a fuzzer".into(),
        alone: true,
        verification: Ok(verification),
    };
    let page = Page {
        width: 60,
        verbose: false,
    };
    for format in FORMATS {
        let text = format.write(page, ReportContent::Verify(&verified));
        assert_harmless(&uncoloured(&text));
    }
}

/// A report for people without its colours.
fn uncoloured(report: &str) -> String {
    let styles = ["1", "0", "31", "32", "33"].map(|style| format!("\u{1b}[{style}m"));
    let mut text = report.to_owned();
    for style in styles {
        text = text.replace(&style, "");
    }
    text
}

/// A random text of hostile parts and arbitrary characters.
fn text(bytes: &mut Unstructured<'_>) -> arbitrary::Result<String> {
    let mut text = String::new();
    for _ in 0..bytes.int_in_range(1..=4)? {
        match bytes.int_in_range(0..=3)? {
            0 => text.push(char::arbitrary(bytes)?),
            _ => text += *bytes.choose(&HOSTILE)?,
        }
    }
    Ok(text)
}

/// The names that a history uses.
struct HostileNames([String; 3]);

impl HostileNames {
    fn draw(bytes: &mut Unstructured<'_>) -> arbitrary::Result<Self> {
        Ok(Self([text(bytes)?, text(bytes)?, "c".to_owned()]))
    }

    fn any<'n>(&'n self, bytes: &mut Unstructured<'_>) -> arbitrary::Result<&'n str> {
        Ok(bytes.choose(&self.0)?)
    }

    fn clock(&self, bytes: &mut Unstructured<'_>) -> arbitrary::Result<Json> {
        let mut clock = Map::new();
        for _ in 0..bytes.int_in_range(0..=2)? {
            clock.insert(
                self.any(bytes)?.to_owned(),
                bytes.int_in_range(0..=3_u8)?.into(),
            );
        }
        Ok(clock.into())
    }
}

/// A history of siblings in the project's own format, often with violations.
fn siblings(bytes: &mut Unstructured<'_>) -> arbitrary::Result<String> {
    let names = HostileNames::draw(bytes)?;
    let count = bytes.int_in_range(2..=6_u64)?;
    let header = json!({
        "sibcheck_history": 2,
        "origin": names.any(bytes)?,
        "tombstones": "shown",
        "operations": count,
        "faults": 1,
    });
    let node = names.any(bytes)?;
    let other = names.any(bytes)?;
    let fault = json!({
        "fault": 0, "kind": "partition", "links": [[node, other]], "began_ns": 0, "ended_ns": 90,
        "affected": 1, "messages": [{"ns": 1, "from": node, "to": other}],
    });
    let mut lines = vec![header, fault];
    for op in 0..count {
        let mut line = json!({
            "op": op,
            "client": names.any(bytes)?,
            "node": names.any(bytes)?,
            "key": names.any(bytes)?,
            "invoked_ns": op * 10,
            "completed_ns": op * 10 + bytes.int_in_range(1..=25)?,
            "status": "ok",
        });
        let value = |bytes: &mut Unstructured<'_>| -> arbitrary::Result<Json> {
            let number = bytes.int_in_range(0..=count)?;
            Ok(json!(format!("{}{number}", names.0[0])))
        };
        match bytes.int_in_range(0..=3)? {
            0 | 1 => {
                line["write"] =
                    json!({"value": format!("{}{op}", names.0[0]), "clock": names.clock(bytes)?});
                if bool::arbitrary(bytes)? {
                    line["write"]["context"] = names.clock(bytes)?;
                }
            }
            2 => {
                line["delete"] = json!({"dot": [names.any(bytes)?, bytes.int_in_range(1..=3_u8)?]});
            }
            _ => {
                let mut siblings = Vec::new();
                for _ in 0..bytes.int_in_range(0..=2)? {
                    siblings.push(json!({"value": value(bytes)?, "clock": names.clock(bytes)?}));
                }
                line["read"] = json!({"siblings": siblings, "final": bool::arbitrary(bytes)?});
            }
        }
        if bytes.ratio(1, 16)? {
            line[names.any(bytes)?] = json!(names.any(bytes)?);
        }
        lines.push(line);
    }
    let lines: Vec<String> = lines.iter().map(Json::to_string).collect();
    Ok(lines.join("\n") + "\n")
}

/// Events of registers or of siblings, in the plain format.
fn events(bytes: &mut Unstructured<'_>) -> arbitrary::Result<String> {
    let names = HostileNames::draw(bytes)?;
    let mut lines = Vec::new();
    for _ in 0..bytes.int_in_range(2..=6)? {
        let client = names.any(bytes)?;
        let key = names.any(bytes)?;
        let f = *bytes.choose(&["read", "write", "cas", "append", "?"])?;
        let f = if f == "?" { names.any(bytes)? } else { f };
        let kind = *bytes.choose(&["ok", "ok", "fail", "info"])?;
        let value = names.any(bytes)?;
        let other = names.any(bytes)?;
        let value = match bytes.int_in_range(0..=3)? {
            0 => json!([key, value]),
            1 => json!({"value": value, "clock": names.clock(bytes)?}),
            _ => json!(value),
        };
        let invocation = json!({"type": "invoke", "client": client, "key": key, "f": f, "value": value, "expected": other});
        let completion =
            json!({"type": kind, "client": client, "key": key, "f": f, "value": value});
        lines.extend([invocation.to_string(), completion.to_string()]);
    }
    Ok(lines.join("\n") + "\n")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::property_tests::drawing(crate::property_tests::search::quick_or_full(25, 100)))]

        #[test]
        fn no_report_acts(data in proptest::collection::vec(any::<u8>(), 0..300)) {
            super::run(&data);
        }
    }

    #[test]
    fn hostile_histories_are_often_read_and_violated() {
        let mut violated = 0;
        let mut read = 0;
        for seed in 0..400_u64 {
            let data: Vec<u8> = (0..60)
                .flat_map(|at| {
                    (seed * 977 + at)
                        .wrapping_mul(0x9e37_79b9_7f4a_7c15)
                        .to_be_bytes()
                })
                .collect();
            let text = super::siblings(&mut arbitrary::Unstructured::new(&data)).unwrap();
            if let Ok(history) = sibcheck_checkers::format::read_history(text.as_bytes()) {
                read += 1;
                let verdict = sibcheck_checkers::judge(&history, sibcheck_checkers::Claim::Causal);
                violated += u32::from(verdict.is_ok_and(|verdict| !verdict.violations.is_empty()));
            }
        }
        assert!(
            read > 200 && violated > 100,
            "{read} read, {violated} violated"
        );
    }
}
