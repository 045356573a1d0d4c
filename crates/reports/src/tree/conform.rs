//! The suite of `conform`.

use sibcheck_base::{
    numbers::{count, thousands},
    outside::Outside,
};
use sibcheck_results::conform::{CaseResult, ConformResult};
use sibcheck_simulator::protocol::{Difference, LineComparison};

use super::{Case, State, Suite, proofs::describe};
use crate::phrases;

/// A case for each demand.
pub(super) fn suite(report: &ConformResult) -> Suite {
    let dialect = report.dialect.as_deref();
    let name = dialect.map_or_else(|| "conform".to_owned(), |name| format!("conform {name}"));
    let mut suite = Suite::new(name);
    for case in &report.cases {
        let name = &case.name;
        suite.cases.push(match &case.result {
            result if result.is_met() => Case::passed(name),
            CaseResult::Run(demand) => {
                let all: Vec<String> = demand
                    .run
                    .history
                    .violations()
                    .iter()
                    .map(describe)
                    .collect();
                let all = [vec![demand.why_unmet()], all].concat().join("\n\n");
                Case::violated(name, "demand", &all)
            }
            CaseResult::Lines(difference) => Case::violated(name, "lines", &lines(difference)),
            CaseResult::Failed(how) => Case::failed(name, "node failed", how),
        });
    }
    suite.add_rows(report.notes.iter().map(|note| ("not demanded", note)));
    if let Some(nodes) = report.silent_nodes() {
        suite.add_row("cause", phrases::silence(nodes));
    }
    suite.summary.push(summary(report));
    suite
}

fn summary(report: &ConformResult) -> Case {
    let name = format!(
        "conform {}",
        report.dialect.as_deref().unwrap_or("given cases")
    );
    let unmet = report.cases.iter().filter(|case| !case.result.is_met());
    let unmet: Vec<_> = unmet.map(|case| Outside(&case.name).to_string()).collect();
    let all = report.cases.len() as u64;
    let met = thousands(all - unmet.len() as u64);
    let line = format!("{met} of {} met", count(all, "demand"));
    let state = report
        .exit()
        .outcome()
        .map_or(State::Failed, State::Checked);
    Case::new(name, state, &line, &unmet.join("\n"))
}

/// The lines that differ from the expected ones: `-` expected, `+` got.
fn lines(difference: &Difference) -> String {
    let mut text = vec![format!(
        "{} not as expected",
        count(difference.wrong() as u64, "line")
    )];
    for (to, lines) in &difference.destinations {
        for line in lines {
            match line {
                LineComparison::Same(_) => {}
                LineComparison::Missing(line) => text.push(format!("to {to}\n- {line}")),
                LineComparison::Unexpected(line) => text.push(format!("to {to}\n+ {line}")),
                LineComparison::Other { expected, got, .. } => {
                    text.push(format!("to {to}\n- {expected}\n+ {got}"));
                }
            }
        }
    }
    text.join("\n")
}
