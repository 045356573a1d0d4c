//! Reports as annotations, which GitHub Actions shows beside a change.

use sibcheck_checkers::Outcome;

use crate::{
    tree::{Case, State, summary},
    writer::{ReportContent, Writer},
};

/// The report: a command for each result that needs attention, and a plain line for each other one.
#[derive(Default)]
pub(super) struct GithubReport;

impl Writer for GithubReport {
    fn add(&mut self, content: ReportContent<'_>) -> String {
        summary(content).map(|case| annotation(&case)).collect()
    }

    fn end(&mut self) -> String {
        String::new()
    }
}

fn annotation(case: &Case) -> String {
    let Case {
        name,
        state,
        line,
        details,
        ..
    } = case;
    let level = match state {
        State::Checked(Outcome::Valid) => {
            let line = format!("sibcheck: {name}: valid; {line}\n");
            // Two colons are a command at the beginning of a line only, and this anywhere in it.
            return line.replace("##[", "## [");
        }
        State::Checked(Outcome::Unknown) | State::Skipped => "warning",
        State::Checked(Outcome::Violated) | State::Failed => "error",
    };
    let title = escaped(&format!("{name}: {}", state.word()));
    let title = title.replace(':', "%3A").replace(',', "%2C");
    let all = format!("{line}\n{details}");
    format!("::{level} title={title}::{}\n", escaped(all.trim_end()))
}

/// Text as the value of a command, in which a line feed would end it.
fn escaped(text: &str) -> String {
    text.replace('%', "%25")
        .replace('\r', "%0D")
        .replace('\n', "%0A")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_from_outside_begins_no_command() {
        let case = |state| Case {
            name: "a,b:\nc".to_owned(),
            line: "50 %\n::error::x".to_owned(),
            ..Case::new("", state, "", "")
        };
        assert_eq!(
            annotation(&case(State::Failed)),
            "::error title=a%2Cb%3A%0Ac%3A failed::50 %25%0A::error::x\n"
        );
    }
}
