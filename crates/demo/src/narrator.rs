//! Tells a scripted play: explanations, and commands with their answers.

use std::fmt::Write as _;

use anstyle::Style;
use sibcheck_base::outside::Outside;
use sibcheck_checkers::Outcome;
use sibcheck_reports::words::wrapped;

use super::{
    cluster::SteppedCluster,
    session::{DemoSession, Playable, Wrong},
};

const BOLD: Style = Style::new().bold();

/// Runs commands and collects the text of the play.
pub(super) struct Narrator<N: Playable> {
    pub(super) session: DemoSession<N>,
    /// The subcommand that starts the same demo interactively.
    interactive: String,
    width: usize,
    text: String,
    scenes: usize,
    outcome: Outcome,
}

impl<N: Playable> Narrator<N> {
    /// Begins a play with its introduction. The text is wrapped to `width` columns.
    pub(super) fn new(play: SteppedCluster<N>, interactive: &str, width: usize) -> Self {
        let store = play.store();
        let mut narrator = Self {
            session: DemoSession::new(play),
            interactive: interactive.to_owned(),
            width,
            text: String::new(),
            scenes: 0,
            outcome: Outcome::Unknown,
        };
        narrator.say(&format!(
            "These are the nodes of the store {store} that sibcheck checks, in the simulation in which it does so. \
             Only the commands are scripted: sibcheck {interactive} takes them from you."
        ));
        narrator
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

    /// Adds text that is wrapped already.
    pub(super) fn add(&mut self, text: &str) {
        self.text += text;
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

    /// Ends the play with the verdict, an `explanation` of the checker, and subcommands to try next, among them the
    /// store's `extra` one with its purpose. Returns the text of the play and the verdict.
    pub(super) fn finish(
        mut self,
        explanation: &str,
        extra: Option<(&str, &str)>,
    ) -> Result<(String, Outcome), Wrong> {
        self.scene("The verdict");
        self.say(&format!(
            "All requests and responses were recorded. {explanation}"
        ));
        self.commands(&["judge"])?;
        self.text += "\nGo on with\n";
        let check = format!("check --store {}", self.session.play().store());
        let suggestions = [
            (self.interactive.as_str(), "to try it yourself"),
            (&check, "for thousands of runs like this, drawn at random"),
        ];
        for (command, what) in suggestions.into_iter().chain(extra) {
            let what = wrapped(what, "      ", "      ", self.width);
            let _ = writeln!(self.text, "  sibcheck {command}\n{what}");
        }
        Ok((self.text, self.outcome))
    }
}
