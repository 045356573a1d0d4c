//! Runs the commands for the Dynamo-style store.

use sibcheck_simulator::workloads::siblings::TaggedValue;
use sibcheck_stores::dynamo::Dynamo;

use crate::{
    line::{NoCommand, Usage},
    session::{self, CommandOutput, Playable, Wrong},
    words::{help, line, listed},
};

use super::{
    command::{COMMANDS, Command},
    play::Play,
    words,
};

/// What the help says of all requests.
const REQUESTS: &str = "After put, get, delete or resolve you can add via NODE, to ask that node instead of the key's \
     first owner that is up, and as NAME, to ask as another client. Put quotes around words with spaces.";

impl Playable for Dynamo<TaggedValue> {
    type Command = Command;

    const COMMANDS: &'static [Usage] = &COMMANDS;
    const OPTIONS: &'static [&'static str] = &["via", "as", "blind"];

    fn read(line: &str, nodes: u32) -> Result<Option<Command>, NoCommand> {
        Command::read(line, nodes)
    }

    fn execute(
        play: &mut Play,
        client: &mut String,
        command: Command,
        width: usize,
    ) -> Result<CommandOutput, Wrong> {
        let line = |text: &str| line(text, width);
        let text = match command {
            Command::Request {
                what,
                key,
                via,
                client: other,
            } => {
                let client = other.as_deref().unwrap_or(client);
                let result = play.request(client, &key, via, &what)?;
                words::describe_request(play, &result, width)
            }
            Command::As(name) => {
                *client = name;
                String::new()
            }
            Command::Kill(node) => line(&session::change(play, node, Play::kill, "is down")?),
            Command::Restart(node) => line(&session::change(play, node, Play::restart, "is up")?),
            Command::Leave(node) => line(&session::change(
                play,
                node,
                Play::leave,
                "is told to leave",
            )?),
            Command::Remove(node) => {
                play.remove(node)?;
                line(&format!(
                    "the others are told to go on without {}",
                    listed([node])
                ))
            }
            Command::Join(node) => {
                line(&session::change(play, node, Play::join, "is told to join")?)
            }
            Command::Partition(groups) => line(&session::partition(play, groups)?),
            Command::Heal => line(session::heal(play)?),
            Command::Ring(None) => words::nodes(play, width),
            Command::Ring(Some(key)) => line(&words::owners(play, &key)),
            Command::Siblings(key) => words::siblings(play, &key, width),
            Command::Step(ms) => line(&session::step(play, ms)?),
            Command::Check => return Ok(session::check(play, width)?),
            Command::Save(file) => session::save(play, &file)?,
            Command::Help => help(&COMMANDS, REQUESTS, width),
            Command::Quit => return Ok(CommandOutput::end()),
        };
        Ok(text.into())
    }
}
