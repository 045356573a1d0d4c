//! A session of the demo: runs commands and answers in words.
//!
//! Each command starts one virtual millisecond after the previous command, and waits for its response. An invalid
//! command has no effect on the cluster.

use std::{io, path::Path};

use sibcheck_base::{files, outside};
use sibcheck_checkers::Outcome;
use sibcheck_simulator::{nodes::node_name, simulation::Nanos, workloads::siblings::TaggedValue};
use sibcheck_stores::dynamo::Dynamo;

use super::{
    cluster::{Steppable, SteppedCluster},
    line::{NoCommand, Usage},
    refusal::Refusal,
    words,
};

/// The client that sends requests until another one is chosen.
const FIRST_CLIENT: &str = "alice";

/// A store that takes commands.
pub trait Playable: Steppable {
    /// A command.
    type Command;

    /// The help for every command, in the order of `help`.
    const COMMANDS: &'static [Usage];

    /// The options that may stand behind a client's request.
    const OPTIONS: &'static [&'static str];

    /// Parses a command for a cluster of `nodes` nodes. Returns `None` if the line has none.
    ///
    /// # Errors
    ///
    /// When the line is not a valid command.
    fn read(line: &str, nodes: u32) -> Result<Option<Self::Command>, NoCommand>;

    /// Runs a command, and returns its answer, wrapped to `width` columns.
    ///
    /// # Errors
    ///
    /// When it cannot be done. Then nothing has changed.
    fn execute(
        play: &mut SteppedCluster<Self>,
        client: &mut String,
        command: Self::Command,
        width: usize,
    ) -> Result<CommandOutput, Wrong>;
}

/// A cluster and its current client.
pub struct DemoSession<N: Playable = Dynamo<TaggedValue>> {
    play: SteppedCluster<N>,
    client: String,
}

/// The result of a command.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CommandOutput {
    /// The answer in words, wrapped.
    pub text: String,
    /// The verdict, if the command asked for one.
    pub outcome: Option<Outcome>,
    /// Whether the session ends.
    pub ends: bool,
}

impl CommandOutput {
    /// The answer to `quit`.
    pub(super) fn end() -> Self {
        Self {
            ends: true,
            ..Self::default()
        }
    }
}

impl From<String> for CommandOutput {
    fn from(text: String) -> Self {
        Self {
            text,
            ..Self::default()
        }
    }
}

/// Why a command was not done. A failed command changes nothing.
#[derive(Debug, thiserror::Error)]
pub enum Wrong {
    /// The line is not a valid command.
    #[error("{0}")]
    NoCommand(#[from] NoCommand),
    /// The command cannot be done now.
    #[error("{0}")]
    Refused(#[from] Refusal),
    /// A file could not be written.
    #[error("failed to write {file}: {error}; name another file")]
    File {
        /// The path, escaped for display.
        file: String,
        /// Why.
        error: io::Error,
    },
}

impl<N: Playable> DemoSession<N> {
    /// Starts a session on a cluster.
    pub fn new(play: SteppedCluster<N>) -> Self {
        Self {
            play,
            client: FIRST_CLIENT.to_owned(),
        }
    }

    /// The cluster.
    pub fn play(&self) -> &SteppedCluster<N> {
        &self.play
    }

    /// The current client.
    pub fn client(&self) -> &str {
        &self.client
    }

    /// Runs a command and returns its answer, wrapped to `width` columns.
    ///
    /// # Errors
    ///
    /// When the line is not a valid command, or it cannot be done. Then nothing has changed.
    pub fn answer(&mut self, line: &str, width: usize) -> Result<CommandOutput, Wrong> {
        let Some(command) = N::read(line, self.play.nodes())? else {
            return Ok(CommandOutput::default());
        };
        let before = self.play.mechanisms();
        let mut answer = N::execute(&mut self.play, &mut self.client, command, width)?;
        answer.text += &words::meanwhile(&before, &self.play.mechanisms(), width);
        Ok(answer)
    }
}

/// Does something to a node, and says in a sentence what became of it.
pub(super) fn change<N: Steppable>(
    play: &mut SteppedCluster<N>,
    node: u32,
    how: fn(&mut SteppedCluster<N>, u32) -> Result<(), Refusal>,
    state: &str,
) -> Result<String, Refusal> {
    how(play, node)?;
    Ok(format!("{} {state}", node_name(node)))
}

/// Splits the cluster, and says so.
pub(super) fn partition<N: Steppable>(
    play: &mut SteppedCluster<N>,
    groups: Vec<Vec<u32>>,
) -> Result<String, Refusal> {
    play.partition(groups)?;
    Ok(words::apart(play.groups()))
}

/// Ends the partition, and says so.
pub(super) fn heal<N: Steppable>(play: &mut SteppedCluster<N>) -> Result<&'static str, Refusal> {
    play.heal()?;
    Ok("all nodes reach each other")
}

/// Lets time pass, and says what time it is.
pub(super) fn step<N: Steppable>(play: &mut SteppedCluster<N>, ms: u64) -> Result<String, Refusal> {
    play.pass(Nanos::from_millis(ms))?;
    Ok(format!("{ms} ms have passed; it is {} now", play.now()))
}

/// Checks everything so far.
pub(super) fn check<N: Steppable>(
    play: &SteppedCluster<N>,
    width: usize,
) -> Result<CommandOutput, Refusal> {
    let run = play.check()?;
    let outcome = run.history.verdict().outcome;
    let report = sibcheck_reports::verdict(&*run.history, width - 2);
    let lines = report.lines().map(|line| format!("  {line}\n"));
    let mut text: String = lines.collect();
    if play.store().bug().is_some() && outcome != Outcome::Violated {
        let what = format!(
            "the planted bug has not shown here: {}. Many runs with faults find it:",
            play.store().summary()
        );
        text += &words::line(&what, width);
        let command = format!("  sibcheck check --store {}\n", play.store());
        text += &command;
    }
    Ok(CommandOutput {
        text,
        outcome: Some(outcome),
        ends: false,
    })
}

/// Saves what was played as a plan, and returns the command that runs it again. That is not wrapped, so that it can be
/// copied.
pub(super) fn save<N: Steppable>(play: &SteppedCluster<N>, file: &Path) -> Result<String, Wrong> {
    let played = play.plan()?;
    files::write(file, |writer| played.write(writer)).map_err(|error| Wrong::File {
        file: outside::path(file).to_string(),
        error,
    })?;
    let command = shell_words::quote(&file.to_string_lossy()).into_owned();
    Ok(format!(
        "  saved; run it again: sibcheck replay {}\n",
        outside::Outside(command)
    ))
}
