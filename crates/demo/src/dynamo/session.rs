//! The console of the Dynamo-style store.

use sibcheck_simulator::{scenario::View, workloads::siblings::TaggedValue};
use sibcheck_stores::dynamo::Dynamo;

use super::{play::Play, words};
use crate::{cluster::RequestResult, session::Playable, words::line};

impl Playable for Dynamo<TaggedValue> {
    const COMMANDS: &'static [&'static str] = &[
        "put",
        "get",
        "delete",
        "resolve",
        "as",
        "step",
        "kill",
        "restart",
        "leave",
        "remove",
        "join",
        "partition",
        "heal",
        "ring",
        "siblings",
        "judge",
        "save",
        "quit",
        "help",
    ];
    const OPTIONS: &'static [&'static str] = &["via", "as", "blind"];
    const REQUESTS: &'static str = "After put, get, delete or resolve you can add via NODE, to ask that node instead of the key's \
         first owner that is up, and as NAME, to ask as another client. Put quotes around words with spaces.";

    fn describe(play: &Play, result: &RequestResult, width: usize) -> String {
        words::describe_request(play, result, width)
    }

    fn show(play: &Play, view: &View, width: usize) -> String {
        match view {
            View::Ring(None) => words::nodes(play, width),
            View::Ring(Some(key)) => line(&words::owners(play, key), width),
            View::Siblings(key) => words::siblings(play, key, width),
            _ => String::new(),
        }
    }
}
