//! Reports as `JUnit` XML, which CI servers read.

use quick_junit::{
    NonSuccessKind, Property, Report as Document, TestCase, TestCaseStatus, TestSuite,
};
use sibcheck_base::outside::Outside;
use sibcheck_checkers::Outcome;

use crate::{
    tree::{Case, State, Suite, suites},
    writer::{ReportContent, Writer},
};

/// The report: one XML document for all results.
#[derive(Default)]
pub(super) struct JunitReport {
    suites: Vec<Suite>,
    strict: bool,
}

impl JunitReport {
    /// A report for the schema of Jenkins's xUnit plugin, which has neither `assertions`, nor `skipped` at the root.
    pub(super) fn strict() -> Self {
        Self {
            strict: true,
            ..Self::default()
        }
    }

    fn test_suite(&self, suite: &Suite) -> TestSuite {
        let mut tests = TestSuite::new(&*suite.name);
        tests.time = suite.time;
        tests.add_properties(
            suite
                .rows
                .iter()
                .map(|(label, text)| Property::new(label, text)),
        );
        for case in &suite.cases {
            let mut test = TestCase::new(&*case.name, status(case));
            // CI servers group test cases by class name.
            test.set_classname(&*suite.name);
            if let Some(times) = case.tests {
                let label = format!("checks of {}", case.name);
                tests.add_property(Property::new(label, times.to_string()));
                test.assertions = usize::try_from(times).ok().filter(|_| !self.strict);
            }
            tests.add_test_case(test);
        }
        tests
    }
}

impl Writer for JunitReport {
    fn add(&mut self, content: ReportContent<'_>) -> String {
        self.suites.extend(suites(content));
        String::new()
    }

    fn end(&mut self) -> String {
        let mut document = Document::new("sibcheck");
        document.add_test_suites(self.suites.iter().map(|suite| self.test_suite(suite)));
        // Writing to a string cannot fail.
        let xml = document.to_string().unwrap_or_default();
        if self.strict {
            xml.replacen(&format!(" skipped=\"{}\"", document.skipped), "", 1)
        } else {
            xml
        }
    }
}

fn status(case: &Case) -> TestCaseStatus {
    let text = case.text();
    let mut status = TestCaseStatus::non_success(match case.state {
        State::Checked(Outcome::Valid) => return TestCaseStatus::success(),
        State::Skipped => {
            let mut status = TestCaseStatus::skipped();
            status.set_message(Outside(text).to_string());
            return status;
        }
        State::Checked(Outcome::Violated) => NonSuccessKind::Failure,
        State::Checked(Outcome::Unknown) | State::Failed => NonSuccessKind::Error,
    });
    let mut message = case.line.trim().to_owned();
    // A line that ends with a colon says nothing without the next one.
    if let Some(next) = case
        .details
        .lines()
        .next()
        .filter(|_| message.ends_with(':'))
    {
        message = format!("{message} {}", next.trim());
    }
    status.set_type(&*case.kind);
    status.set_message(message);
    status.set_description(text);
    status
}
