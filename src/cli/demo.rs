//! `sibcheck demo`: shows a store at work, or takes commands for it.

use std::io::{self, IsTerminal};

use sibcheck_checkers::{Outcome, outside::Outside};
use sibcheck_demo::{
    COMMANDS, MOST_NODES, Play, Playable, Session, SteppedCluster, Usage, Wrong, play_script, raft,
};
use sibcheck_reports::words::wrapped;
use sibcheck_stores::Store;

use super::{
    Exit, Failure, output,
    prompt::{Line, Lines},
};

fn after_help() -> String {
    let names = |commands: &[Usage]| {
        let names: Vec<&str> = commands.iter().map(|usage| usage.name).collect();
        names.join(", ")
    };
    let about = format!(
        "The nodes are the reference store's own, in the simulation in which it is checked: time is virtual, \
         and the same commands always give the same answers.\n\n\
         --interactive takes {} and help. With --store raft it takes {} and help. Where standard input is no \
         terminal, commands are read from it, and one that is wrong makes the exit code 2.",
        names(&COMMANDS),
        names(&raft::COMMANDS)
    );
    format!("{about}\n\n{EXAMPLES}")
}

const EXAMPLES: &str = "\
Examples:
  sibcheck demo                                    a scripted play, with what there is to see
  sibcheck demo --store dynamo:3-1-1 --nodes 4     the same with other quorums
  sibcheck demo --store raft                       how nodes elect a leader and agree on a log
  sibcheck demo --interactive                      your own
  sibcheck demo --interactive --store faulty:hint-written-anew
  sibcheck demo --interactive < commands.txt";

/// Watch the store `dynamo` or `raft` at work, or play with it
#[derive(Debug, clap::Args)]
#[command(after_help = after_help())]
pub(super) struct Arguments {
    /// Take commands instead of playing the script
    #[arg(long, short)]
    interactive: bool,

    /// Nodes of the cluster: n1, n2 and so on
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=i64::from(MOST_NODES)))]
    nodes: u32,

    /// The store: dynamo, dynamo:N-R-W with -sloppy, -background, -blocking or -swim behind it, raft, raft:log,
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
    let unplayable = || {
        Failure::usage(format!(
            "the demo cannot play {store}; try `sibcheck check --store {store}`"
        ))
    };
    let store = store.released().ok_or_else(unplayable)?;
    if store.has_registers() {
        let play = raft::Play::new(store, nodes, seed).map_err(|refused| usage(&refused))?;
        return show(arguments, play, raft::play_script);
    }
    let play = Play::new(store, nodes, seed).map_err(|refused| usage(&refused))?;
    show(arguments, play, play_script)
}

fn usage(wrong: &dyn std::fmt::Display) -> Failure {
    Failure::usage(wrong.to_string())
}

/// Plays a script on a cluster and returns its text and the verdict.
type Script<N> = fn(SteppedCluster<N>, usize) -> Result<(String, Outcome), Wrong>;

/// Takes commands for a cluster, or plays its script.
fn show<N: Playable>(
    arguments: &Arguments,
    play: SteppedCluster<N>,
    script: Script<N>,
) -> Result<Exit, Failure> {
    if arguments.interactive {
        return converse(Session::new(play));
    }
    let (text, outcome) = script(play, output::width()).map_err(|wrong| usage(&wrong))?;
    output::print(&text)?;
    Ok(outcome.into())
}

/// Answers commands until the input ends or `quit`.
fn converse<N: Playable>(mut session: Session<N>) -> Result<Exit, Failure> {
    let play = session.play();
    output::print(&format!(
        "{} of the store {}; help tells the commands, quit ends it\n",
        match play.nodes() {
            1 => "the node n1".to_owned(),
            nodes => format!("nodes n1 to n{nodes}"),
        },
        play.store()
    ))?;
    let typed = io::stdin().is_terminal() && io::stdout().is_terminal();
    let mut lines = Lines::open(typed)?;
    let mut exit = Exit::Holds;
    loop {
        let prompt = format!("{}> ", Outside(session.client()));
        let answer = match lines.next(&prompt, session.play())? {
            Line::Of(line) => {
                if !typed {
                    output::print(&format!("{prompt}{}\n", Outside(&line)))?;
                }
                let answer = session.answer(&line, output::width());
                answer.map_err(|wrong| wrong.to_string())
            }
            Line::Wrong(what) => Err(what),
            Line::Dropped => continue,
            Line::End => return Ok(exit),
        };
        match answer {
            Ok(answer) => {
                output::print(&answer.text)?;
                exit = answer
                    .outcome
                    .map_or(exit, |outcome| exit.and(outcome.into()));
                if answer.ends {
                    return Ok(exit);
                }
            }
            Err(wrong) => {
                let told = format!("error: {}", Outside(wrong));
                let told = wrapped(&told, "  ", "      ", output::width());
                let error = output::bold_red("error");
                output::print(&(told.replacen("error", &error, 1) + "\n"))?;
                if !typed {
                    exit = exit.and(Exit::Usage);
                }
            }
        }
    }
}
