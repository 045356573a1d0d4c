//! A reference store as a Maelstrom node: JSON lines on stdin, JSON lines on stdout.
//!
//! [`Server`] is the node without its pipes. It never dies from bad input: an invalid line or request is
//! answered with an error where an answer is possible, and otherwise noted in the log; the state does not
//! change.
//!
//! Output is held back until everything that must be durable before it has been synced. Lines that are
//! waiting at the same time share one sync (group commit).
//!
//! - **Timing.** Periodic work runs in *rounds* of one eighth of `--anti-entropy-ms`. Requests to `dynamo` time out
//!   after eight rounds. This timeout must exceed a network round trip, or nodes will suspect that live peers are down.
//! - **Integers** have at most 64 bits. A request with a larger integer gets error 12, since the integer would be
//!   rounded.
//! - **Nesting.** A request field may nest 100 levels deep, which leaves 98 for a value in `txn_execute`. Deeper
//!   requests get error 12 and change nothing. This keeps messages below the 128 levels that common JSON parsers
//!   accept. Deeper values stored by earlier releases are still read and replicated.
//! - **Configuration.** A node ignores messages from a node with a different store, quorum setting or cluster, and
//!   reports this on stderr. Messages identify the cluster by a hash of its node names in order, so all nodes need the
//!   same `node_ids` order.
//! - **Storage.** If storage fails or fills up, the node sends nothing more, prints the reason and exits with code 5.
//!   If only `init` reveals that the data folder is another node's, the node first responds with error 22.
//!
//! The modules `requests` (siblings) and `registers` (`raft`) describe what clients may send.
//!
//! This crate is internal: users depend on `sibcheck`.

mod benchmark;
mod content;
mod contention;
mod data_folder;
mod node;
mod peers;
mod read_benchmarks;
mod registers;
mod requests;
#[cfg(test)]
mod tests;

use std::{
    io::{self, BufRead, Write},
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    time::{Duration, Instant},
};

use serde::Deserialize;
use serde_json::{Map, Value as Json, json};
use sibcheck_base::{outside::Outside, time::nanos, timers::Timers};
use sibcheck_clocks::Actor;
use sibcheck_simulator::{
    protocol::{
        Envelope, ErrorCode, MalformedMessage, big_integers, error_body, object, parse_line,
    },
    simulation::Nanos,
    workloads::{Registers, Siblings},
};
use sibcheck_stores::{Setting, Store, raft::configuration::Member, regions::RegionNode};

use content::Content;
pub use data_folder::{DataFolder, FolderError, FolderErrorKind};
use data_folder::{Records, nested};
use node::{NodeOutput, RunningNode, ServedStore, WireNode, wall_ns};

/// Why serving ended.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// Standard input could not be read.
    #[error("failed to read requests: {0}")]
    Input(io::Error),
    /// Standard output could not be written.
    #[error("failed to write responses: {0}")]
    Output(io::Error),
    /// The data folder was refused or failed. Nothing has been acknowledged since.
    #[error(transparent)]
    Folder(FolderError),
}

/// Longer lines are skipped, to limit the memory used. Messages of nodes are shorter, as a key has no more siblings
/// than fit (`MAX_KEY_BYTES` in `crates/stores/src/dynamo/coordinate.rs`).
const MAX_LINE_BYTES: usize = 256 << 20;

/// How many levels of arrays and objects a field of a request may have. A message between nodes adds fewer than 20, and so
/// stays within the 128 levels at which common JSON parsers stop.
const MAX_FIELD_DEPTH: usize = 100;

/// The deepest message that is read from a peer, which may hold deeper values from an earlier release.
const MAX_PEER_DEPTH: usize = 192;

/// How many lines may wait between the reading thread and the node.
const LINES_WAITING: usize = 1_024;

/// The default for the number of waiting lines that share one sync.
pub const GROUP: usize = 128;

/// Serves a store until the input ends. Errors in the input are written to `log`.
///
/// # Errors
///
/// When a pipe breaks, or the data folder is refused or fails.
#[expect(
    clippy::disallowed_methods,
    reason = "a served store lives in real time"
)]
pub fn serve(
    mut server: Server,
    input: impl BufRead + Send + 'static,
    mut output: impl Write,
    mut log: impl Write,
) -> Result<(), ServeError> {
    let (lines, arrivals) = mpsc::sync_channel(LINES_WAITING);
    // The thread is never joined: when the node fails, it may be blocked on a line that never comes.
    std::thread::spawn(move || read_lines(input, &lines));
    let begin = Instant::now();
    let now = || Nanos(nanos(begin.elapsed()));
    loop {
        let arrival = match server.next_timer() {
            Some(due) => {
                let wait = Duration::from_nanos(due.0.saturating_sub(now().0));
                arrivals.recv_timeout(wait)
            }
            None => arrivals.recv().map_err(|_| RecvTimeoutError::Disconnected),
        };
        server.advance(now());
        let ends = match arrival {
            Ok(line) => server.group(line, &arrivals),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => {
                // Sync pending writes too: losing them is unnecessary.
                server.sync();
                Some(Ok(()))
            }
        };
        let outputs = server.take_output();
        for complaint in server.complaints.drain(..) {
            // If the log is closed, the node continues without it.
            let _ = writeln!(log, "{complaint}");
        }
        for line in outputs {
            writeln!(output, "{line}").map_err(ServeError::Output)?;
        }
        output.flush().map_err(ServeError::Output)?;
        if let Some(error) = server.failed.take() {
            return Err(ServeError::Folder(error));
        }
        if let Some(end) = ends {
            return end;
        }
    }
}

enum InputLine {
    Whole(Vec<u8>),
    TooLong,
}

/// Reads lines until the input ends or the receiver is gone.
fn read_lines(mut input: impl BufRead, lines: &mpsc::SyncSender<io::Result<InputLine>>) {
    loop {
        let mut line = Vec::new();
        let read =
            io::Read::take(&mut input, MAX_LINE_BYTES as u64 + 1).read_until(b'\n', &mut line);
        let arrival = match read {
            Ok(0) => return,
            Ok(_) if line.len() > MAX_LINE_BYTES && line.last() != Some(&b'\n') => {
                match input.skip_until(b'\n') {
                    Ok(_) => Ok(InputLine::TooLong),
                    Err(error) => Err(error),
                }
            }
            Ok(_) => Ok(InputLine::Whole(line)),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => Err(error),
        };
        let ends = arrival.is_err();
        if lines.send(arrival).is_err() || ends {
            return;
        }
    }
}

/// Starts the node `name` of a cluster with what it finds in its folder, if it has one. `new` is the number of this start
/// and that of a disk, should it be a new one; `setting` needs that of the node's disk.
fn start<K: 'static, N: ServedStore<K> + 'static>(
    store: Store,
    (name, names): (&str, &[Actor]),
    folder: Option<DataFolder>,
    new: (u64, u64),
    setting: impl FnOnce(u64) -> Setting,
) -> Result<(Box<dyn RunningNode>, Vec<NodeOutput>), FolderError> {
    let records = folder
        .map(|folder| folder.open(&name.into(), names, new.1))
        .transpose()?;
    let setting = setting(records.as_ref().map_or(new.1, Records::disk));
    let here = setting.position;
    let mut node = N::build(store, setting);
    node.mark_start(new.0);
    WireNode::<K, N>::begin(node, store, (here, names.to_vec()), records)
}

/// A Maelstrom node without its pipes: lines in, lines out.
pub struct Server {
    store: Store,
    anti_entropy: Duration,
    /// Where the node will keep its records; `None` for in memory.
    folder: Option<DataFolder>,
    most_in_group: usize,
    /// Whether a new disk is known to be the node's first one.
    is_first_start: bool,
    node: Option<Box<dyn RunningNode>>,
    name: String,
    timers: Timers,
    next_msg_id: u64,
    lines: u64,
    /// Output that is held back until the node has settled.
    outbox: Vec<String>,
    complaints: Vec<String>,
    failed: Option<FolderError>,
}

impl Server {
    /// A node that waits for its `init` and keeps everything in memory. In a cluster it exchanges its
    /// state with one peer every `anti_entropy`.
    pub fn of_store(store: Store, anti_entropy: Duration) -> Self {
        Self {
            store,
            anti_entropy,
            folder: None,
            most_in_group: GROUP,
            is_first_start: false,
            node: None,
            name: String::new(),
            timers: Timers::default(),
            next_msg_id: 0,
            lines: 0,
            outbox: Vec::new(),
            complaints: Vec::new(),
            failed: None,
        }
    }

    /// Keeps the node's records in a folder, which must have been taken for the same store. Up to
    /// `most_in_group` waiting lines share one sync; 1 syncs for each line.
    #[must_use]
    pub fn durable(mut self, folder: DataFolder, most_in_group: usize) -> Self {
        self.folder = Some(folder);
        self.most_in_group = most_in_group;
        self
    }

    /// Tells a node of the store `raft` that it has never had another disk than the one that it finds. It then need not ask
    /// all others. If that is not true, the cluster may lose what it has answered.
    #[must_use]
    pub const fn for_the_first_time(mut self) -> Self {
        self.is_first_start = true;
        self
    }

    /// Handles a line and those waiting after it, as one group. Returns `Some` when serving ends with
    /// them.
    fn group(
        &mut self,
        first: io::Result<InputLine>,
        arrivals: &Receiver<io::Result<InputLine>>,
    ) -> Option<Result<(), ServeError>> {
        let waiting = std::iter::from_fn(|| arrivals.try_recv().ok());
        for line in std::iter::once(first)
            .chain(waiting)
            .take(self.most_in_group.max(1))
        {
            match line {
                Ok(InputLine::Whole(line)) => self.line(&line),
                Ok(InputLine::TooLong) => self.complain("a line longer than 256 MiB was skipped"),
                Err(error) => return Some(Err(ServeError::Input(error))),
            }
        }
        None
    }

    /// Handles one line of input.
    pub fn line(&mut self, line: &[u8]) {
        self.lines += 1;
        if line.trim_ascii().is_empty() {
            return;
        }
        let parsed = self.parse(line);
        let answered = parsed.and_then(|envelope| self.message(&envelope));
        if let Err(error) = answered {
            let MalformedMessage { what, reply_to } = error;
            match reply_to {
                Some((src, msg_id)) => {
                    let body = error_body(ErrorCode::MalformedRequest, &what);
                    self.answer(&src, Some(&msg_id), body);
                }
                None => self.complain(&format!("line {}: {what}", self.lines)),
            }
        }
    }

    /// Parses a line, and refuses a request that is nested too deeply or has an integer that would be rounded.
    fn parse(&self, line: &[u8]) -> Result<Envelope, MalformedMessage> {
        #[derive(Deserialize)]
        struct RawEnvelope<Body> {
            src: String,
            dest: String,
            body: Body,
        }
        #[derive(Deserialize)]
        struct Header {
            r#type: Option<String>,
            msg_id: Option<Json>,
        }
        // The envelope and the body are two levels.
        if nested::depth(line) <= MAX_FIELD_DEPTH + 2 {
            let envelope = parse_line(line)?;
            let is_of_peer = self
                .node
                .as_ref()
                .is_some_and(|node| node.peer_type() == envelope.kind());
            if !is_of_peer && big_integers::wrap(line).len() != line.len() {
                return Err(envelope.malformed(
                    "an integer has more than 64 bits and would be rounded; send it as a string",
                ));
            }
            return Ok(envelope);
        }
        let what = format!("a field is nested more than {MAX_FIELD_DEPTH} levels deep");
        // Fields that are skipped may have any depth.
        let Ok(RawEnvelope::<Header> { src, body, .. }) = serde_json::from_slice(line) else {
            return Err(MalformedMessage::unanswerable(what));
        };
        let peer_type = self.node.as_ref().map(|node| node.peer_type());
        if peer_type.is_none() || peer_type != body.r#type.as_deref() {
            let reply_to = body.msg_id.map(|msg_id| (src, msg_id));
            return Err(MalformedMessage { what, reply_to });
        }
        parse_line(line).or_else(|error| {
            let RawEnvelope { src, dest, body } =
                nested::parse(line, MAX_PEER_DEPTH).or(Err(error))?;
            Ok(Envelope { src, dest, body })
        })
    }

    /// Takes the output since the last call, after syncing everything that must be durable before it. If
    /// the sync fails, there is no output, and the node stops serving.
    pub fn take_output(&mut self) -> Vec<String> {
        if let Some(Err(error)) = self.node.as_mut().map(|node| node.settle()) {
            self.node = None;
            self.outbox.clear();
            self.failed = Some(error);
        }
        std::mem::take(&mut self.outbox)
    }

    /// Why the node's data folder was refused or failed, if it was.
    pub const fn failure(&self) -> Option<&FolderError> {
        self.failed.as_ref()
    }

    /// Requests a sync of everything that the node has written.
    fn sync(&mut self) {
        if let Some(node) = &mut self.node {
            node.sync();
        }
    }

    /// Takes the errors in the input since the last call that could not be sent as an answer.
    pub fn take_complaints(&mut self) -> Vec<String> {
        std::mem::take(&mut self.complaints)
    }

    fn complain(&mut self, what: &str) {
        self.complaints.push(format!("sibcheck node: {what}"));
    }

    /// When the first timer of the node is due, on the clock of [`Server::advance`].
    pub fn next_timer(&self) -> Option<Nanos> {
        self.timers.next()
    }

    /// Advances the time since the server was created, and handles the timers that are due.
    pub fn advance(&mut self, now: Nanos) {
        for timer in self.timers.advance(now) {
            if let Some(node) = &mut self.node {
                let outputs = node.timer(timer);
                self.emit(outputs);
            }
        }
    }

    fn message(&mut self, envelope: &Envelope) -> Result<(), MalformedMessage> {
        if let Some(error) = &self.failed {
            // The node must not start again without its records.
            let body = error_body(ErrorCode::TemporarilyUnavailable, &error.to_string());
            self.answer(&envelope.src, envelope.msg_id(), body);
            return Ok(());
        }
        if envelope.kind() == "init" {
            return self.init(envelope);
        }
        let Some(node) = &mut self.node else {
            // The node does not know its name yet, so it answers under the name that was addressed.
            self.name.clone_from(&envelope.dest);
            let text = "this node has not been initialised yet: send it an init first";
            let body = error_body(ErrorCode::TemporarilyUnavailable, text);
            self.answer(&envelope.src, envelope.msg_id(), body);
            return Ok(());
        };
        let Some(done) = node.handle(envelope) else {
            if envelope.body.contains_key("in_reply_to") {
                // A reply that this node does not expect.
                return Ok(());
            }
            let what = format!(
                "{:?} is not a request that this store knows",
                envelope.kind()
            );
            if envelope.msg_id().is_none() {
                return Err(envelope.malformed(what));
            }
            let body = error_body(ErrorCode::NotSupported, &what);
            self.answer(&envelope.src, envelope.msg_id(), body);
            return Ok(());
        };
        self.emit(done?);
        Ok(())
    }

    fn init(&mut self, envelope: &Envelope) -> Result<(), MalformedMessage> {
        #[derive(Deserialize)]
        struct Init {
            node_id: String,
            node_ids: Vec<String>,
        }
        let init: Init = serde_json::from_value(Json::Object(envelope.body.clone()))
            .map_err(|error| envelope.malformed(format!("init: {}", Outside(error))))?;
        if self.node.is_some() && init.node_id != self.name {
            let what = format!("this node is initialised already, as {:?}", self.name);
            return Err(envelope.malformed(what));
        }
        // Nothing else is sent before the answer to `init`.
        let mut first = Vec::new();
        if self.node.is_none() {
            self.name.clone_from(&init.node_id);
            match self.begin(&init.node_id, &init.node_ids) {
                Ok(outputs) => first = outputs,
                Err(error) => {
                    let body = error_body(ErrorCode::PreconditionFailed, &error.to_string());
                    self.answer(&envelope.src, envelope.msg_id(), body);
                    self.failed = Some(error);
                    return Ok(());
                }
            }
        }
        self.answer(
            &envelope.src,
            envelope.msg_id(),
            object(json!({"type": "init_ok"})),
        );
        self.emit(first);
        Ok(())
    }

    /// Starts the node, and returns its first output.
    fn begin(&mut self, name: &str, names: &[String]) -> Result<Vec<NodeOutput>, FolderError> {
        let mut names: Vec<Actor> = names.iter().map(Actor::from).collect();
        if names.iter().all(|other| *other != name) {
            names.push(name.into());
        }
        let position = names.iter().position(|other| *other == name);
        // Without a folder every start counts as one with a new disk.
        let now = wall_ns() / 1_000_000;
        let is_known = self.is_first_start && self.store.has_registers();
        let new = (now, if is_known { Member::FIRST_DISK } else { now });
        let setting = |disk| Setting {
            position: position.and_then(|at| u32::try_from(at).ok()).unwrap_or(0),
            cluster: names.iter().cloned().collect(),
            disk,
            anti_entropy: Nanos(nanos(self.anti_entropy)),
        };
        let folder = self.folder.take();
        let store = self.store;
        let cluster = (name, &*names);
        let (node, outputs) = sibcheck_stores::with_store!(store,
            siblings RunningNode => start::<Siblings, RunningNode<Content>>(store, cluster, folder, new, setting)?,
            registers => start::<Registers, RegionNode>(store, cluster, folder, new, setting)?,
        );
        self.node = Some(node);
        Ok(outputs)
    }

    fn emit(&mut self, outputs: Vec<NodeOutput>) {
        for output in outputs {
            match output {
                NodeOutput::Answer { to, msg_id, body } => self.answer(&to, Some(&msg_id), body),
                NodeOutput::Message { to, body } => self.write(&to, body),
                NodeOutput::Notice(notice) => self.complain(&notice),
                NodeOutput::Timer { after, timer } => self.timers.set(after, timer),
            }
        }
    }

    fn answer(&mut self, to: &str, msg_id: Option<&Json>, mut body: Map<String, Json>) {
        let Some(msg_id) = msg_id else {
            // A request without `msg_id` expects no answer.
            return;
        };
        body.insert("in_reply_to".into(), msg_id.clone());
        body.insert("msg_id".into(), self.next_msg_id.into());
        self.next_msg_id += 1;
        self.write(to, body);
    }

    fn write(&mut self, to: &str, body: Map<String, Json>) {
        let envelope = Envelope {
            src: self.name.clone(),
            dest: to.to_owned(),
            body,
        };
        self.outbox.push(envelope.to_line());
    }
}
