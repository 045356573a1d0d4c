//! The table of commands, for scenarios and consoles.

use sibcheck_base::disk_error::DiskError;
use sibcheck_checkers::collections::Call;

use super::{
    MAX_REQUESTS,
    line::{Grammar, Line, bounded, words},
    repeat,
    step::{Change, Command, Operation, Step, StepError, Target, View, wrong},
};
use crate::{
    plans::MAX_SUSPENSION,
    simulation::{FaultKind, LeaderFault, MessageEffect, MessageFault, Nanos, Outage},
    workloads::collections::{MAX_TXN_LENGTH, Verb},
};

/// The time that `step` lets pass by default, and the most that any step may name, in milliseconds.
const STEP_MS: u64 = 50;
pub(super) const MAX_STEP_MS: u64 = 600_000;

/// How many entries and operations a console shows by default, and at most.
const ROWS: u64 = 10;
const MAX_ROWS: u64 = 1_000;

/// How long a disk stays full, or a sync stalls.
const DISK_ERROR_TIME: Nanos = Nanos::from_millis(1_000);

/// The names of the micro-operations of a transaction.
pub(super) const VERBS: [(&str, Verb); 4] = [
    ("r", Verb::Read),
    ("w", Verb::Write),
    ("append", Verb::Append),
    ("delete", Verb::Delete),
];

/// The names of the errors of a disk.
const DISK_ERRORS: [(&str, DiskError); 4] = [
    ("io", DiskError::Io),
    ("no-space", DiskError::NoSpace),
    ("short-write", DiskError::ShortWrite),
    ("stall", DiskError::Stall),
];

type Parsed = Result<Command, StepError>;

/// A command, with its help.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    /// The command with its arguments.
    pub form: &'static str,
    /// What it does.
    pub about: &'static str,
    parse: fn(&Line<'_>) -> Parsed,
}

impl Usage {
    /// Its first word.
    pub fn name(&self) -> &'static str {
        self.form.split(' ').next().unwrap_or_default()
    }
}

const fn usage(form: &'static str, about: &'static str, parse: fn(&Line<'_>) -> Parsed) -> Usage {
    Usage { form, about, parse }
}

/// Every command: requests, faults of nodes, faults of the network, and then what only consoles have.
#[rustfmt::skip]
pub const COMMANDS: [Usage; 56] = [
    usage("put KEY VALUE", "write a value that supersedes what the client has seen of the key; with blind it supersedes nothing", write),
    usage("get KEY", "read all siblings of the key", read),
    usage("write KEY VALUE", "write a value", write),
    usage("read KEY", "read the value", read),
    usage("delete KEY", "delete the key; among siblings, write a tombstone", delete),
    usage("resolve KEY VALUE", "read the key, and write a value in place of what was read", resolve),
    usage("cas KEY FROM TO", "compare and set: write TO if the value is FROM", cas),
    usage("fill KEY COUNT", "write 1, 2 and so on up to COUNT, one after the other: the log gets long", fill),
    usage("txn r KEY w KEY", "a transaction of the micro-operations r, w, append and delete; sibcheck chooses the values", transaction),
    usage("add VALUE", "add to a set or a counter", |line| call(line, Call::Add)),
    usage("broadcast VALUE", "broadcast a message", |line| call(line, Call::Broadcast)),
    usage("send KEY VALUE", "append to a log", |line| call(line, Call::Send)),
    usage("poll KEY", "read a log from where the client left it", |line| call(line, Call::Poll)),
    usage("commit-offsets KEY", "commit what the client has polled", |line| call(line, Call::CommitOffsets)),
    usage("list-committed-offsets KEY", "read the committed offset", |line| call(line, Call::ListCommittedOffsets)),
    usage("enqueue VALUE", "add to a queue", |line| call(line, Call::Enqueue)),
    usage("dequeue", "take from a queue", |line| call(line, Call::Dequeue)),
    usage("generate", "request a unique id", |line| call(line, Call::Generate)),
    usage("echo VALUE", "request an echo", |line| call(line, Call::Echo)),
    usage("repeat COUNT REQUEST", "send the request so many times, with its number in place of {n}; COUNT may be a range such as 5..9", repeat::parse),
    usage("as NAME", "switch to this client; each knows only its own responses", |line| Ok(Step::As(line.one()?).into())),
    usage("step [TIME]", "advance time by this many milliseconds (default: 50), or by a time such as 5s", step),
    usage("suspend TIME", "a time such as 30d passes at once, which only the wall clocks show", suspend),
    usage("kill NODE...", "the nodes die and lose what was not on their storage", |line| outage(line, Outage::Crash)),
    usage("stop NODE...", "they shut down cleanly", |line| outage(line, Outage::Stop)),
    usage("power-loss NODE...", "they die and lose what was not synced", |line| outage(line, Outage::PowerLoss)),
    usage("disk-loss NODE...", "they die and lose their disks", |line| each_node(line, |node| FaultKind::DiskLoss { node })),
    usage("old-disk NODE MS", "the node dies, and its disk is as it was so many milliseconds of step ago", old_disk),
    usage("restart NODE...", "nodes that are down start again", |line| Ok(Change::Restart(line.targets()?).into())),
    usage("upgrade NODE...", "the nodes shut down cleanly, and start as the new program", |line| each_node(line, |node| FaultKind::Upgrade { node })),
    usage("pause NODE", "suspend the node until it is resumed", pause),
    usage("resume NODE", "resume a paused node", |line| Ok(Change::Resume(line.target(&line.one()?)?).into())),
    usage("leave NODE", "the node hands off its keys and leaves the cluster", |line| begin(FaultKind::Leave { node: line.one_node()? })),
    usage("remove NODE", "remove a node that is down; data that only it had is lost, even if it comes back", |line| begin(FaultKind::Remove { node: line.one_node()? })),
    usage("join NODE", "it becomes a member again", |line| Ok(Change::Join(line.one_node()?).into())),
    usage("clock NODE MS", "the node's wall clock is ahead by so many milliseconds, or behind if they are negative", clock),
    usage("disk-error NODE ERROR", "a file operation soon has the error io, no-space, short-write or stall, and the node restarts", disk_error),
    usage("corrupt NODE NUMBER", "the node restarts with a flipped bit, which the number chooses", corrupt),
    usage("action NODE NAME", "ask the node for an action that it offers", action),
    usage("partition A B | C D E", "nodes reach only their own group; one group alone is cut off from all others", partition),
    usage("hold TYPE", "the next message of this type is held back, and later ones pass it", |line| message(line, MessageEffect::Hold)),
    usage("drop TYPE", "it is lost", |line| message(line, MessageEffect::Drop)),
    usage("duplicate TYPE", "it arrives twice", |line| message(line, MessageEffect::Duplicate)),
    usage("release", "the messages that are held arrive", |line| line.alone(Change::Release.into())),
    usage("network FAULT [PERCENT]", "so many messages have the fault loss, client-loss, service-loss or duplicate; reorder takes no number", network),
    usage("heal", "all faults of the network end", |line| line.alone(Change::Heal.into())),
    usage("ring [KEY]", "the state of each node, or the owners of a key", |line| Ok(Command::Show(View::Ring(line.optional_key()?)))),
    usage("siblings KEY", "what each node has of the key: values with their dots, the events it knows, and hints", |line| Ok(Command::Show(View::Siblings(line.key()?)))),
    usage("nodes [KEY]", "who leads, who follows, how far each log goes, and what each node has of the key", |line| Ok(Command::Show(View::Nodes(line.optional_key()?)))),
    usage("log [COUNT]", "the latest entries, and which node has them", |line| Ok(Command::Show(View::Log(rows(line, "entries")?)))),
    usage("reads", "the cost of each read strategy, on a cluster like this one", |line| line.alone(Command::Show(View::Reads))),
    usage("history [COUNT]", "the latest requests and their answers", |line| Ok(Command::Show(View::History(rows(line, "requests")?)))),
    usage("judge", "heal everything in a copy of the run, read all keys everywhere, and check the history", |line| line.alone(Command::Judge)),
    usage("save FILE", "write it all as a plan, which sibcheck replay runs", |line| Ok(Command::Save(line.one()?.into()))),
    usage("quit", "end it; so does Ctrl-D", |line| line.alone(Command::Quit)),
    usage("help", "list the commands", |_| Ok(Command::Help)),
];

/// Other names of commands.
const ALIASES: [(&str, &str); 3] = [("check", "judge"), ("exit", "quit"), ("?", "help")];

impl Grammar<'_> {
    /// Its commands, in the order of the table.
    pub fn usages(&self) -> impl Iterator<Item = &'static Usage> {
        let is_own = |usage: &&Usage| {
            self.commands
                .is_none_or(|names| names.contains(&usage.name()))
        };
        COMMANDS.iter().filter(is_own)
    }

    /// Parses a line. Returns `None` for an empty line and for a comment.
    ///
    /// # Errors
    ///
    /// When the line is not a valid command. The message shows the right form.
    pub fn read(&self, line: &str) -> Result<Option<Command>, StepError> {
        self.read_words(&words(line)?)
    }

    /// Parses a line that was split into words.
    pub(super) fn read_words(&self, words: &[String]) -> Result<Option<Command>, StepError> {
        let Some((word, rest)) = words.split_first() else {
            return Ok(None);
        };
        let lower_case = word.to_lowercase();
        let alias = ALIASES.iter().find(|(alias, _)| *alias == lower_case);
        let name = alias.map_or(lower_case.as_str(), |(_, name)| name);
        let Some(usage) = self.usages().find(|usage| usage.name() == name) else {
            return self.unknown(word, self.usages().map(Usage::name).collect());
        };
        let line = Line {
            name: word,
            form: usage.form,
            rest,
            grammar: self,
        };
        (usage.parse)(&line).map(Some)
    }
}

impl From<Step> for Command {
    fn from(step: Step) -> Self {
        Self::Step(step)
    }
}

impl From<Change> for Command {
    fn from(change: Change) -> Self {
        Step::Change(change).into()
    }
}

#[expect(clippy::unnecessary_wraps, reason = "it ends the parser of a command")]
fn begin(fault: FaultKind) -> Parsed {
    Ok(Change::Begin(vec![fault]).into())
}

fn write(line: &Line<'_>) -> Parsed {
    line.request(2, &["blind", "nowait"], |words, blind| {
        let value = words[1].clone();
        Ok(Operation::Write { value, blind })
    })
}

fn read(line: &Line<'_>) -> Parsed {
    line.request(line.grammar.has_keys.into(), &["nowait"], |_, _| {
        Ok(Operation::Read)
    })
}

fn delete(line: &Line<'_>) -> Parsed {
    line.request(1, &["blind", "nowait"], |_, blind| {
        Ok(Operation::Delete { blind })
    })
}

fn resolve(line: &Line<'_>) -> Parsed {
    line.request(2, &["nowait"], |words, _| {
        Ok(Operation::Resolve(words[1].clone()))
    })
}

fn cas(line: &Line<'_>) -> Parsed {
    line.request(3, &["nowait"], |words, _| {
        let (from, to) = (words[1].clone(), words[2].clone());
        Ok(Operation::Cas { from, to })
    })
}

fn fill(line: &Line<'_>) -> Parsed {
    line.request(2, &[], |words, _| {
        bounded(&words[1], MAX_REQUESTS, "number of writes").map(Operation::Fill)
    })
}

/// A request whose form names its arguments: a key, a value, both or none.
fn call(line: &Line<'_>, call: Call) -> Parsed {
    line.request(line.form.split(' ').count() - 1, &["nowait"], |words, _| {
        let value = words.last().filter(|_| line.form.ends_with("VALUE"));
        Ok(Operation::Call(call, value.cloned()))
    })
}

fn transaction(line: &Line<'_>) -> Parsed {
    let verb = |word: &str| {
        VERBS
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(word))
            .map(|(_, verb)| *verb)
    };
    let (pairs, _) = line.rest.as_chunks();
    let steps: Vec<_> = pairs
        .iter()
        .map_while(|[word, key]| Some((verb(word)?, key.clone())))
        .collect();
    if !(1..=MAX_TXN_LENGTH.into()).contains(&steps.len()) {
        return wrong(format!(
            "txn needs 1 to {MAX_TXN_LENGTH} micro-operations, each r, w, append or delete with a key: {}",
            line.form
        ));
    }
    line.request(2 * steps.len(), &["nowait"], |_, _| {
        Ok(Operation::Transaction(steps))
    })
}

fn step(line: &Line<'_>) -> Parsed {
    let has_unit = |word: &String| word.ends_with(char::is_alphabetic);
    if !line.rest.iter().any(has_unit) {
        return Ok(Step::Wait(line.number(STEP_MS, MAX_STEP_MS, "number of milliseconds")?).into());
    }
    match u64::try_from(line.duration()?.as_millis()) {
        Ok(millis @ 1..=MAX_STEP_MS) => Ok(Step::Wait(millis).into()),
        _ => wrong("a step lasts from 1ms to 10m; in a scenario, suspend TIME skips more"),
    }
}

fn suspend(line: &Line<'_>) -> Parsed {
    if line.some()?.iter().any(|word| line.node(word).is_ok()) {
        return wrong("suspend TIME affects all nodes: to stop one, write pause NODE");
    }
    match u64::try_from(line.duration()?.as_nanos()).map(Nanos) {
        Ok(duration_ns) if duration_ns <= MAX_SUSPENSION => {
            begin(FaultKind::Suspend { duration_ns })
        }
        _ => wrong("suspend skips at most 3650d: name a shorter time"),
    }
}

fn rows(line: &Line<'_>, what: &str) -> Result<usize, StepError> {
    let rows = line.number(ROWS, MAX_ROWS, &format!("number of {what}"))?;
    Ok(usize::try_from(rows).unwrap_or(usize::MAX))
}

fn outage(line: &Line<'_>, outage: Outage) -> Parsed {
    let fault = |target| match (target, outage) {
        (Target::Node(node), _) => Ok(outage.of(node, None)),
        (Target::Leader, Outage::Crash) => Ok(FaultKind::Leader(LeaderFault::Crash)),
        (Target::Leader, Outage::Stop) => Ok(FaultKind::Leader(LeaderFault::Stop)),
        (Target::Leader, _) => wrong(format!("{} cannot hit the leader: name a node", line.name)),
    };
    let faults: Result<_, _> = line.targets()?.into_iter().map(fault).collect();
    Ok(Change::Begin(faults?).into())
}

fn each_node(line: &Line<'_>, fault: fn(u32) -> FaultKind) -> Parsed {
    let nodes = line.some()?.iter().map(|word| line.node(word).map(fault));
    Ok(Change::Begin(nodes.collect::<Result<_, _>>()?).into())
}

fn pause(line: &Line<'_>) -> Parsed {
    begin(match line.target(&line.one()?)? {
        Target::Node(node) => FaultKind::Pause { node },
        Target::Leader => FaultKind::Leader(LeaderFault::Pause),
    })
}

fn old_disk(line: &Line<'_>) -> Parsed {
    let (node, age) = line.node_and_word()?;
    let age_ns = Nanos::from_millis(bounded(age, MAX_STEP_MS, "number of milliseconds")?);
    begin(FaultKind::OldDisk { node, age_ns })
}

fn clock(line: &Line<'_>) -> Parsed {
    let (node, word) = line.node_and_word()?;
    let (sign, digits) = word
        .strip_prefix('-')
        .map_or((1, word), |digits| (-1, digits));
    let millis = match digits {
        "0" => 0,
        _ => bounded(digits, MAX_STEP_MS, "number of milliseconds")?,
    };
    begin(FaultKind::Clock {
        node,
        jump_ns: sign * Nanos::from_millis(millis).0.cast_signed(),
        drift_ppm: 0,
    })
}

fn disk_error(line: &Line<'_>) -> Parsed {
    let (node, word) = line.node_and_word()?;
    let Some(&(_, error)) = DISK_ERRORS
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(word))
    else {
        return wrong("the errors of a disk are io, no-space, short-write and stall: name one");
    };
    begin(FaultKind::DiskError {
        node,
        error,
        nth: 1,
        duration_ns: DISK_ERROR_TIME,
        outage: Outage::Stop,
    })
}

fn corrupt(line: &Line<'_>) -> Parsed {
    let (node, word) = line.node_and_word()?;
    begin(FaultKind::Corruption {
        node,
        choice: bounded(word, u64::MAX, "number")?,
        outage: Outage::Stop,
    })
}

fn action(line: &Line<'_>) -> Parsed {
    let (node, name) = line.node_and_word()?;
    begin(FaultKind::Action {
        node,
        name: name.to_owned(),
    })
}

fn partition(line: &Line<'_>) -> Parsed {
    match line.rest {
        [word] if line.target(word) == Ok(Target::Leader) => {
            begin(FaultKind::Leader(LeaderFault::Partition))
        }
        _ => Ok(Change::Partition(line.groups()?).into()),
    }
}

fn message(line: &Line<'_>, effect: MessageEffect) -> Parsed {
    let words = line.some()?;
    let mut fault = MessageFault {
        effect,
        kind: words[0].clone(),
        from: None,
        to: None,
    };
    for option in words[1..].chunks(2) {
        match option {
            [word, node] if word.eq_ignore_ascii_case("from") => {
                fault.from = Some(line.node(node)?);
            }
            [word, node] if word.eq_ignore_ascii_case("to") => fault.to = Some(line.node(node)?),
            _ => {
                return wrong(format!(
                    "write it as {}, then from NODE or to NODE",
                    line.form
                ));
            }
        }
    }
    begin(FaultKind::Message(fault))
}

fn network(line: &Line<'_>) -> Parsed {
    let words = line.some()?;
    let name = words[0].to_lowercase();
    let probability_ppm = match &words[1..] {
        [] if name == "reorder" => return begin(FaultKind::Reorder),
        [percent] => u32::try_from(bounded(percent, 100, "percentage")?).unwrap_or(0) * 10_000,
        _ => 0,
    };
    begin(match (name.as_str(), probability_ppm) {
        ("loss", 1..) => FaultKind::Loss { probability_ppm },
        ("client-loss", 1..) => FaultKind::ClientLoss { probability_ppm },
        ("service-loss", 1..) => FaultKind::ServiceLoss { probability_ppm },
        ("duplicate", 1..) => FaultKind::Duplication { probability_ppm },
        _ => {
            return wrong(
                "write network reorder, or network with loss, client-loss, service-loss or duplicate and a percentage",
            );
        }
    })
}
