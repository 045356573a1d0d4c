//! Runs the commands for the Raft store.

use sibcheck_simulator::nodes::SimulatedRegionNode;

use crate::{
    line::{NoCommand, Usage},
    session::{self, CommandOutput, Playable, Wrong},
    words::{help, line},
};

use super::{
    command::{COMMANDS, Command},
    costs,
    play::Play,
    tables, words,
};

/// What the help says of all requests.
const REQUESTS: &str = "After write, read, cas, delete or fill you can add via NODE, to ask that node instead of the \
     first one that is up, and as NAME, to ask as another client. With nowait, which fill does not take, no time passes: \
     the answer is shown when it comes. Put quotes around words with spaces.";

impl Playable for SimulatedRegionNode {
    type Command = Command;

    const COMMANDS: &'static [Usage] = &COMMANDS;
    const OPTIONS: &'static [&'static str] = &["via", "as", "nowait"];

    fn read(line: &str, nodes: u32) -> Result<Option<Command>, NoCommand> {
        Command::read(line, nodes)
    }

    /// Also shows the answers for which nobody has waited.
    fn execute(
        play: &mut Play,
        client: &mut String,
        command: Command,
        width: usize,
    ) -> Result<CommandOutput, Wrong> {
        let open = play.open();
        let mut answer = execute(play, client, command, width)?;
        for operation in open {
            answer.text += &words::answered(play, operation, width);
        }
        Ok(answer)
    }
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
            waits,
        } => {
            let client = other.as_deref().unwrap_or(client);
            let result = play.request(client, &key, via, (&what, waits))?;
            words::describe_request(play, &result, width)
        }
        Command::As(name) => {
            *client = name;
            String::new()
        }
        Command::Nodes(key) => tables::nodes(play, key.as_deref(), width),
        Command::Log(rows) => tables::log(play, rows, width),
        Command::Reads => costs::table(play.nodes(), play.seed(), width),
        Command::History(rows) => words::history(play, rows, width),
        Command::Kill(node) => line(&session::change(play, node, Play::kill, "is down")?),
        Command::Restart(node) => line(&session::change(play, node, Play::restart, "is up")?),
        Command::Pause(node) => line(&session::change(play, node, Play::pause, "is paused")?),
        Command::Resume(node) => line(&session::change(play, node, Play::resume, "resumes")?),
        Command::Partition(groups) => line(&session::partition(play, groups)?),
        Command::Heal => line(session::heal(play)?),
        Command::Step(ms) => line(&session::step(play, ms)?),
        Command::Check => return Ok(session::check(play, width)?),
        Command::Save(file) => session::save(play, &file)?,
        Command::Help => help(&COMMANDS, REQUESTS, width),
        Command::Quit => return Ok(CommandOutput::end()),
    };
    Ok(text.into())
}
