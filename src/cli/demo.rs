//! `sibcheck demo`: shows a store at work, or takes commands for it.

use std::{
    fmt::Display,
    io::{self, IsTerminal},
};

use clap::builder::PossibleValuesParser;
use sibcheck_base::outside::Outside;
use sibcheck_checkers::Outcome;
use sibcheck_demo::{
    CommandOutput, DYNAMO_COMMANDS, DemoSession, MAX_NODES, Play, Playable, RAFT_COMMANDS,
    SteppedCluster, Wrong, play_script, raft,
    transactions::{self, Console, SCENES},
};
use sibcheck_reports::words::wrapped;
use sibcheck_stores::Store;

use super::{
    Exit, Failure, output,
    prompt::{Completions, InputLine, LineReader},
};

fn console_commands() -> Vec<&'static str> {
    transactions::COMMANDS
        .iter()
        .filter_map(|(usage, _)| usage.split(' ').next())
        .collect()
}

fn after_help() -> String {
    let about = format!(
        "The demo runs the reference store in the simulator. Time is virtual, \
         so the same commands always give the same results.\n\n\
         --interactive takes {}. With --store raft it takes {}, \
         and after the command transactions {}. If \
         standard input is not a terminal, commands are read from it, and an invalid one makes the exit code 2.",
        DYNAMO_COMMANDS.join(", "),
        RAFT_COMMANDS.join(", "),
        console_commands().join(", ")
    );
    format!("{about}\n\n{EXAMPLES}")
}

const EXAMPLES: &str = "\
Examples:
  sibcheck demo                                    a scripted demo with explanations
  sibcheck demo --store dynamo:3-1-1 --nodes 4     the same with other quorums
  sibcheck demo --store raft                       how nodes elect a leader and agree on a log
  sibcheck demo --store raft --scene write-skew    one scene of transactions and regions
  sibcheck demo --interactive                      your own
  sibcheck demo --interactive --store faulty:hint-written-anew
  sibcheck demo --interactive < commands.txt";

/// Watch the store `dynamo` or `raft` at work, or play with it
#[derive(Debug, clap::Args)]
#[command(after_help = after_help())]
pub(super) struct Arguments {
    /// Read commands instead of running the script
    #[arg(long, short)]
    interactive: bool,

    /// Play one scene of transactions and regions on the store raft; --interactive then goes on from its end
    #[arg(long, value_name = "NAME", value_parser = PossibleValuesParser::new(SCENES.iter().map(|scene| scene.name)))]
    scene: Option<String>,

    /// Nodes of the cluster: n1, n2 and so on
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=i64::from(MAX_NODES)))]
    nodes: u32,

    /// The store: dynamo, dynamo:N-R-W with -sloppy, -background, -blocking or -swim appended, raft, raft:log,
    /// raft:lease, or a planted bug of one
    #[arg(long, value_name = "NAME", value_hint = clap::ValueHint::Other, default_value = "dynamo")]
    store: Store,

    /// The seed of the latencies
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

pub(super) fn demo(arguments: &Arguments) -> Result<Exit, Failure> {
    let Arguments {
        store, nodes, seed, ..
    } = *arguments;
    if arguments.scene.is_some() || store.dialect().is_some() && store.isolation().is_none() {
        return show_transactions(arguments);
    }
    if store.has_registers() {
        let play = raft::Play::new(store, nodes, seed).map_err(|refused| usage(&refused))?;
        return show(arguments, play, raft::play_script);
    }
    let play = Play::new(store, nodes, seed).map_err(|refused| usage(&refused))?;
    show(arguments, play, play_script)
}

fn usage(error: &dyn std::fmt::Display) -> Failure {
    Failure::usage(error.to_string())
}

/// Plays scenes of transactions, or takes their commands.
fn show_transactions(arguments: &Arguments) -> Result<Exit, Failure> {
    let Arguments {
        store,
        nodes,
        interactive,
        ..
    } = *arguments;
    if !store.has_registers() {
        return Err(Failure::usage(format!(
            "the store {store} has no scenes; add --store raft"
        )));
    }
    // A planted bug of Raft itself needs faults that these scenes do not have.
    let store = if store.dialect().is_some() {
        store
    } else {
        Store::OCC
    };
    let is_chosen = |name: &str| {
        arguments
            .scene
            .as_ref()
            .map_or(!interactive, |chosen| chosen == name)
    };
    let mut last = None;
    for scene in SCENES.iter().filter(|scene| is_chosen(scene.name)) {
        if nodes < 3 {
            return Err(Failure::usage(
                "a scene needs at least 3 nodes; correct --nodes",
            ));
        }
        let gap = if last.is_some() { "\n" } else { "" };
        let text = scene
            .play(last.insert(Console::new(store, nodes)), output::width())
            .map_err(Failure::usage)?;
        output::print(&format!("{gap}{}\n{text}", scene.title))?;
    }
    if !interactive {
        return Ok(Exit::Holds);
    }
    let mut prompt = Prompt::open()?;
    prompt.run_console(last.unwrap_or_else(|| Console::new(store, nodes)))
}

/// Plays a script on a cluster and returns its text and the verdict.
type ScriptPlayer<N> = fn(SteppedCluster<N>, usize) -> Result<(String, Outcome), Wrong>;

/// Takes commands for a cluster, or plays its script.
fn show<N: Playable>(
    arguments: &Arguments,
    play: SteppedCluster<N>,
    script: ScriptPlayer<N>,
) -> Result<Exit, Failure> {
    if arguments.interactive {
        return run_session(DemoSession::new(play));
    }
    let (text, outcome) = script(play, output::width()).map_err(|error| usage(&error))?;
    output::print(&text)?;
    Ok(outcome.into())
}

/// Answers commands until the input ends or `quit`.
fn run_session<N: Playable>(mut session: DemoSession<N>) -> Result<Exit, Failure> {
    let store = session.play().store();
    let nodes = session.play().nodes();
    let has_transactions = store.has_registers();
    let names = match nodes {
        1 => "the node n1".to_owned(),
        nodes => format!("nodes n1 to n{nodes}"),
    };
    output::print(&format!(
        "{names} of the store {store}; help lists the commands, quit ends it\n"
    ))?;
    if has_transactions {
        output::print("transactions switches to the commands of transactions and regions\n")?;
    }
    let mut prompt = Prompt::open()?;
    while let Some(line) = prompt.next(session.client(), || Completions::of(session.play()))? {
        if has_transactions && line.trim() == "transactions" {
            return prompt.run_console(Console::correct(nodes));
        }
        let answer = session.answer(&line, output::width());
        if prompt.show(answer.map_err(|error| error.to_string()))? {
            break;
        }
    }
    Ok(prompt.exit)
}

/// Reads commands and shows their answers.
struct Prompt {
    lines: LineReader,
    is_typed: bool,
    exit: Exit,
}

impl Prompt {
    fn open() -> Result<Self, Failure> {
        let is_typed = io::stdin().is_terminal() && io::stdout().is_terminal();
        Ok(Self {
            lines: LineReader::open(is_typed)?,
            is_typed,
            exit: Exit::Holds,
        })
    }

    /// The next command; `None` at the end of the input.
    fn next(
        &mut self,
        name: impl Display,
        words: impl Fn() -> Completions,
    ) -> Result<Option<String>, Failure> {
        let prompt = format!("{}> ", Outside(name));
        loop {
            match self.lines.next(&prompt, &words)? {
                InputLine::Text(line) => {
                    if !self.is_typed {
                        output::print(&format!("{prompt}{}\n", Outside(&line)))?;
                    }
                    return Ok(Some(line));
                }
                InputLine::Invalid(what) => _ = self.show(Err(what))?,
                InputLine::Cancelled => {}
                InputLine::End => return Ok(None),
            }
        }
    }

    /// Shows an answer or an error. Returns whether the session ends.
    fn show(&mut self, answer: Result<CommandOutput, String>) -> Result<bool, Failure> {
        match answer {
            Ok(answer) => {
                output::print(&answer.text)?;
                self.exit = answer
                    .outcome
                    .map_or(self.exit, |outcome| self.exit.and(outcome.into()));
                Ok(answer.ends)
            }
            Err(error) => {
                let message = format!("error: {}", Outside(error));
                let message = wrapped(&message, "  ", "      ", output::width());
                let label = output::bold_red("error");
                output::print(&(message.replacen("error", &label, 1) + "\n"))?;
                if !self.is_typed {
                    self.exit = self.exit.and(Exit::Usage);
                }
                Ok(false)
            }
        }
    }

    fn run_console(&mut self, mut console: Console) -> Result<Exit, Failure> {
        output::print(
            "transactions and regions, on a cluster of their own; help lists the commands\n",
        )?;
        while let Some(line) = self.next("", || Completions::of_commands(console_commands()))? {
            if self.show(console.answer(&line, output::width()))? {
                break;
            }
        }
        Ok(self.exit)
    }
}
