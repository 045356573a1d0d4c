//! Reports as Markdown, for the summary of a CI job or a comment.

use std::fmt::Write as _;

use sibcheck_checkers::Outcome;

use crate::{
    tree::{Case, State, summary},
    writer::{ReportContent, Writer},
};

/// The report: a table, and below it the proofs.
#[derive(Default)]
pub(super) struct MarkdownReport {
    cases: Vec<Case>,
}

impl Writer for MarkdownReport {
    fn add(&mut self, content: ReportContent<'_>) -> String {
        self.cases.extend(summary(content));
        String::new()
    }

    fn end(&mut self) -> String {
        let mut text = "| what | result | |\n| --- | --- | --- |\n".to_owned();
        for Case {
            name, state, line, ..
        } in &self.cases
        {
            let name = in_a_cell(name);
            let line = in_a_cell(line);
            // Writing to a string cannot fail.
            let _ = writeln!(text, "| {name} | {} | {line} |", state.word());
        }
        let needs_details = |case: &&Case| case.state != State::Checked(Outcome::Valid);
        for case in self.cases.iter().filter(needs_details) {
            if !case.details.is_empty() {
                let _ = write!(text, "\n{}:\n\n{}", code(&case.name), block(&case.details));
            }
        }
        text
    }
}

/// A fence that the text does not contain.
fn fence(text: &str, least: usize) -> String {
    let longest = text.split(|c| c != '`').map(str::len).max();
    "`".repeat(least.max(longest.unwrap_or(0) + 1))
}

/// Text as code in a cell of a table, where a bar would end the cell.
fn in_a_cell(text: &str) -> String {
    code(text).replace('|', "\\|")
}

/// Text as code, so that nothing in it has a meaning.
fn code(text: &str) -> String {
    if text.trim().is_empty() {
        return String::new();
    }
    let fence = fence(text, 1);
    // A space is taken off at each side, and separates backticks of the text from the fence.
    format!("{fence} {text} {fence}")
}

/// Lines as a block of code.
fn block(text: &str) -> String {
    let fence = fence(text, 3);
    format!("{fence}text\n{}\n{fence}\n", text.trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_from_outside_stays_text() {
        assert_eq!(in_a_cell("a|b"), "` a\\|b `");
        assert_eq!(in_a_cell("a``b"), "``` a``b ```");
        assert_eq!(block("```\n<b>"), "````text\n```\n<b>\n````\n");
    }
}
