//! Tells a scripted play: explanations, and commands with their answers.

use std::fmt::Write as _;

use anstyle::Style;
use sibcheck_base::outside::Outside;
use sibcheck_checkers_core::Outcome;
use sibcheck_reports::words::wrapped;

use super::session::{Playable, Session, Wrong};

const BOLD: Style = Style::new().bold();

/// Runs commands and collects the text of the play.
pub(super) struct Narrator<N: Playable> {
    pub(super) session: Session<N>,
    width: usize,
    text: String,
    scenes: usize,
    outcome: Outcome,
}

impl<N: Playable> Narrator<N> {
    /// Begins a play whose text is wrapped to `width` columns.
    pub(super) fn new(session: Session<N>, width: usize) -> Self {
        Self {
            session,
            width,
            text: String::new(),
            scenes: 0,
            outcome: Outcome::Unknown,
        }
    }

    pub(super) fn scene(&mut self, title: &str) {
        self.scenes += 1;
        let number = self.scenes;
        // Writing to a string cannot fail.
        let title = wrapped(&format!("{number}. {title}"), "", "   ", self.width);
        let _ = writeln!(self.text, "\n{BOLD}{title}{BOLD:#}");
    }

    pub(super) fn say(&mut self, words: &str) {
        let gap = if self.text.is_empty() { "" } else { "\n" };
        self.text += gap;
        self.text += &wrapped(words, "", "", self.width);
        self.text += "\n";
    }

    /// Runs commands and adds them with their answers to the text, after an empty line.
    pub(super) fn commands(&mut self, commands: &[&str]) -> Result<(), Wrong> {
        self.text += "\n";
        for command in commands {
            let _ = writeln!(self.text, "{BOLD}> {}{BOLD:#}", Outside(command));
            let answer = self.session.answer(command, self.width)?;
            self.text += &answer.text;
            self.outcome = answer.outcome.unwrap_or(self.outcome);
        }
        Ok(())
    }

    /// Names commands of the program with which readers can go on.
    pub(super) fn go_on_with(&mut self, commands: &[(&str, &str)]) {
        self.text += "\nGo on with\n";
        for (command, what) in commands {
            let what = wrapped(what, "      ", "      ", self.width);
            let _ = writeln!(self.text, "  sibcheck {command}\n{what}");
        }
    }

    /// The text of the play, and the last verdict.
    pub(super) fn end(self) -> (String, Outcome) {
        (self.text, self.outcome)
    }
}
