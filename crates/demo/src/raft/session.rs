//! The console of the Raft store.

use sibcheck_simulator::{nodes::SimulatedRegionNode, scenario::View};

use super::{costs, play::Play, tables, words};
use crate::{
    cluster::{ObjectOf, RequestResult},
    session::Playable,
};

impl Playable for SimulatedRegionNode {
    const COMMANDS: &'static [&'static str] = &[
        "write",
        "read",
        "delete",
        "cas",
        "fill",
        "as",
        "step",
        "kill",
        "restart",
        "pause",
        "resume",
        "partition",
        "heal",
        "nodes",
        "log",
        "reads",
        "history",
        "judge",
        "save",
        "quit",
        "help",
    ];
    const OPTIONS: &'static [&'static str] = &["via", "as", "nowait"];
    const REQUESTS: &'static str = "After write, read, cas, delete or fill you can add via NODE, to ask that node instead of the \
         first one that is up, and as NAME, to ask as another client. With nowait, which fill does not take, no time passes: \
         the answer is shown when it comes. Put quotes around words with spaces.";

    fn describe(play: &Play, result: &RequestResult<ObjectOf<Self>>, width: usize) -> String {
        words::describe_request(play, result, width)
    }

    fn show(play: &Play, view: &View, width: usize) -> String {
        match view {
            View::Nodes(key) => tables::nodes(play, key.as_deref(), width),
            View::Log(rows) => tables::log(play, *rows, width),
            View::Reads => costs::table(play.nodes(), play.seed(), width),
            View::History(rows) => words::history(play, *rows, width),
            View::Ring(_) | View::Siblings(_) => String::new(),
        }
    }

    fn describe_late(play: &Play, operation: usize, width: usize) -> String {
        words::answered(play, operation, width)
    }
}
