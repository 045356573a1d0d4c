//! A session of the demo: runs commands and answers in words.
//!
//! Each command starts one virtual millisecond after the previous command, and waits for its response. An invalid
//! command has no effect on the cluster.

use std::{io, path::Path};

use sibcheck_base::{files, outside};
use sibcheck_checkers::Outcome;
use sibcheck_clocks::Actor;
use sibcheck_simulator::{
    scenario::{Command, Grammar, Step, StepError, View},
    simulation::Nanos,
    workloads::siblings::TaggedValue,
};
use sibcheck_stores::dynamo::Dynamo;

use super::{
    cluster::{ObjectOf, RequestResult, Steppable, SteppedCluster},
    refusal::Refusal,
    words,
};

/// The client that sends requests until another one is chosen.
const FIRST_CLIENT: &str = "alice";

/// A store that takes commands.
pub trait Playable: Steppable {
    /// The names of its commands.
    const COMMANDS: &'static [&'static str];

    /// The options that may stand behind a client's request.
    const OPTIONS: &'static [&'static str];

    /// What the help says of all requests.
    const REQUESTS: &'static str;

    /// The result of a request in words, wrapped to `width` columns.
    fn describe(
        play: &SteppedCluster<Self>,
        result: &RequestResult<ObjectOf<Self>>,
        width: usize,
    ) -> String;

    /// The same for a view of the cluster, if it is among its commands.
    fn show(play: &SteppedCluster<Self>, view: &View, width: usize) -> String;

    /// The same for an operation for whose answer nobody has waited, if it has ended.
    fn describe_late(_play: &SteppedCluster<Self>, _operation: usize, _width: usize) -> String {
        String::new()
    }

    /// What its console can parse, for nodes of these names.
    fn grammar(nodes: &[Actor]) -> Grammar<'_> {
        Grammar {
            nodes,
            commands: Some(Self::COMMANDS),
            options: Self::OPTIONS,
            has_keys: true,
        }
    }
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
    NoCommand(#[from] StepError),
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
        let Some(command) = N::grammar(&self.play.node_names()).read(line)? else {
            return Ok(CommandOutput::default());
        };
        let (before, open) = (self.play.mechanisms(), self.play.open());
        let mut answer = match command {
            Command::Step(step) => self.take(step, width)?.into(),
            Command::Show(view) => N::show(&self.play, &view, width).into(),
            Command::Judge => check(&self.play, width)?,
            Command::Save(file) => save(&self.play, &file)?.into(),
            Command::Help => words::help(N::grammar(&[]).usages(), N::REQUESTS, width).into(),
            Command::Quit => CommandOutput::end(),
        };
        for operation in open {
            answer.text += &N::describe_late(&self.play, operation, width);
        }
        answer.text += &words::meanwhile(&before, &self.play.mechanisms(), width);
        Ok(answer)
    }

    /// Takes a step, and says what came of it.
    fn take(&mut self, step: Step, width: usize) -> Result<String, Refusal> {
        let play = &mut self.play;
        Ok(match step {
            Step::Request(request) => {
                let result = play.request(&self.client, &request)?;
                N::describe(play, &result, width)
            }
            Step::Repeat { requests, .. } => {
                let take = |request| self.take(Step::Request(request), width);
                requests.into_iter().map(take).collect::<Result<_, _>>()?
            }
            Step::As(name) => {
                self.client = name;
                String::new()
            }
            Step::Wait(ms) => {
                play.pass(Nanos::from_millis(ms))?;
                words::line(
                    &format!("{ms} ms have passed; it is {} now", play.now()),
                    width,
                )
            }
            Step::Change(change) => {
                play.change(&change)?;
                let sentences = words::of_change(&change);
                sentences
                    .iter()
                    .map(|sentence| words::line(sentence, width))
                    .collect()
            }
        })
    }
}

/// Checks everything so far.
fn check<N: Steppable>(play: &SteppedCluster<N>, width: usize) -> Result<CommandOutput, Refusal> {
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
fn save<N: Steppable>(play: &SteppedCluster<N>, file: &Path) -> Result<String, Wrong> {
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
