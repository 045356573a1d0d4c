//! Records the annotations of a trace, and has the logs checked if there are patterns.
//!
//! Most runs pass and need none. So a run only notes how long each log was after each step, and text is made on demand.

mod log_lines;
mod log_reader;

use std::{collections::BTreeMap, sync::Arc};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use sibcheck_base::secrets;
use sibcheck_base::time::nanos;
use sibcheck_campaign::logs::{LogLine, LogViolation, PatternCount};
use sibcheck_clocks::Actor;
use sibcheck_process::{Process, StderrFile};
use sibcheck_simulator::{
    plans::LogPattern,
    runner::Shortfall,
    simulation::Nanos,
    trace::{Annotation, AnnotationKind, TraceEvent},
};

use super::{External, Packet};
use crate::{
    log_checker::{LineOrigin, PatternViolation},
    relay::RelayMessage,
};
use log_reader::LogReader;

/// How much of the traffic of sockets is kept whole.
const MAX_TRAFFIC_BYTES: usize = 32 << 20;
/// What a message adds to that besides its data.
const HEADER_BYTES: usize = 64;
/// How much of the messages for starting nodes is shown.
const MAX_STARTUP_BYTES: usize = 8 << 20;

/// Something that the simulation does not see.
enum SideEvent {
    /// The node's log has reached this length.
    Logged(u64),
    /// The starting node got a message, from this peer if from any.
    Startup(Option<u32>, Packet),
    /// The node sent something over a socket.
    Sent(Arc<RelayMessage>),
    Text(AnnotationKind, String),
}

struct TimedEvent {
    /// The number of events in the trace before it.
    position: usize,
    ns: i64,
    node: u32,
    event: SideEvent,
}

/// The annotations of one run.
#[derive(Default)]
pub(super) struct Recorder {
    entries: Vec<TimedEvent>,
    /// The number of entries that have their place in the trace; `None` until the clients begin.
    placed: Option<usize>,
    /// The log of each node, and its length at its latest entry.
    logs: BTreeMap<u32, (StderrFile, u64)>,
    /// `None` without patterns.
    reader: Option<LogReader>,
    traffic_bytes: usize,
    /// The latest time of the trace.
    now: Nanos,
}

impl Recorder {
    /// Follows the log of a node that has been started.
    pub(super) fn on_spawn(&mut self, node: u32, process: &Process) {
        self.logs
            .entry(node)
            .or_insert_with(|| (process.stderr(), 0));
    }

    /// Whether the logs are checked against patterns.
    pub(super) const fn has_patterns(&self) -> bool {
        self.reader.is_some()
    }

    /// Whether the logs have violated a pattern so far.
    pub(super) fn has_violation(&self) -> bool {
        self.reader
            .as_ref()
            .is_some_and(|reader| reader.checker.violation.is_some())
    }

    /// Puts all entries before the trace, which begins at this time of the nodes.
    pub(super) fn begin(&mut self, now: Nanos) {
        for entry in &mut self.entries {
            entry.ns -= now.0.cast_signed();
        }
        self.placed = Some(self.entries.len());
    }

    /// Puts the new entries at this position and time of the trace. In real time, those made earlier keep their time.
    pub(super) fn place(&mut self, position: usize, now: Nanos, is_real_time: bool) {
        self.now = now;
        if let Some(placed) = &mut self.placed {
            for entry in &mut self.entries[*placed..] {
                let now = now.0.cast_signed();
                entry.position = position;
                entry.ns = if is_real_time { entry.ns.min(now) } else { now };
            }
            *placed = self.entries.len();
        }
    }

    /// The annotations, each with its position.
    fn annotations(&self, names: &[Actor]) -> Vec<(usize, Annotation)> {
        let mut logs = log_lines::read(&self.logs);
        let mut all = Vec::new();
        let mut startup_bytes = 0;
        for entry in &self.entries {
            let TimedEvent { position, ns, .. } = *entry;
            let name = &names[entry.node as usize];
            let sender = match entry.event {
                SideEvent::Startup(Some(peer), _) => Some(&names[peer as usize]),
                _ => None,
            };
            let mut add = |kind, text| {
                let node = name.to_string();
                let sender = sender.map(Actor::to_string);
                all.push((
                    position,
                    Annotation {
                        kind,
                        ns,
                        node,
                        sender,
                        text,
                    },
                ));
            };
            match &entry.event {
                SideEvent::Logged(length) => {
                    let Some(log) = logs.get_mut(&entry.node) else {
                        continue;
                    };
                    for phrase in log.omissions.drain(..) {
                        add(
                            AnnotationKind::Limit,
                            format!("the log of {name} was cut: {phrase}"),
                        );
                    }
                    log.take_before(*length)
                        .for_each(|line| add(AnnotationKind::Log, line));
                }
                SideEvent::Startup(..) if startup_bytes > MAX_STARTUP_BYTES => {}
                SideEvent::Startup(_, message) => {
                    let json = message.to_json(names);
                    startup_bytes += json.len();
                    add(AnnotationKind::Startup, json);
                    if startup_bytes > MAX_STARTUP_BYTES {
                        add(
                            AnnotationKind::Limit,
                            format!(
                                "the messages for starting nodes were cut after {} MiB",
                                MAX_STARTUP_BYTES >> 20
                            ),
                        );
                    }
                }
                SideEvent::Sent(message) => {
                    for packet in message.packets() {
                        add(AnnotationKind::Packet, BASE64_STANDARD.encode(packet));
                    }
                }
                SideEvent::Text(kind, text) => add(*kind, text.clone()),
            }
        }
        all
    }
}

impl External {
    fn record(&mut self, node: u32, event: SideEvent) {
        let ns = nanos(self.time.now()).cast_signed();
        self.recorder.entries.push(TimedEvent {
            position: 0,
            ns,
            node,
            event,
        });
    }

    /// Records what a node has logged since the last call.
    pub(super) fn record_log(&mut self, node: u32) {
        let Recorder {
            logs,
            reader,
            entries,
            ..
        } = &mut self.recorder;
        let Some((file, known)) = logs.get_mut(&node) else {
            return;
        };
        let length = file.written();
        if std::mem::replace(known, length) == length {
            return;
        }
        if let Some(reader) = reader {
            let stamp = u32::try_from(entries.len()).unwrap_or(u32::MAX);
            reader.read(LineOrigin { node, stamp }, file, length);
        }
        self.record(node, SideEvent::Logged(length));
    }

    /// Has the logs of the run checked against these patterns.
    pub(crate) fn check_logs(&mut self, patterns: &[LogPattern]) {
        self.recorder.reader = (!patterns.is_empty()).then(|| LogReader::new(patterns));
    }

    /// Checks the rest of a node's log, so that its next process begins a new line.
    pub(super) fn end_log(&mut self, node: u32) {
        if self.recorder.reader.is_some() {
            self.record_log(node);
        }
        if let Some(reader) = &mut self.recorder.reader {
            // A log may have lost lines although its length is the same.
            if let Some((file, _)) = self.recorder.logs.get(&node) {
                reader.check_loss(file);
            }
            reader.end_line(node);
        }
    }

    /// Checks the rest of all logs.
    pub(super) fn end_all_logs(&mut self) {
        for node in (0..).take(self.names.len()) {
            self.end_log(node);
        }
    }

    /// Returns how far each pattern was tested, and the first violation, once the nodes have finished.
    pub(crate) fn log_results(&mut self) -> (Vec<PatternCount>, Option<LogViolation>) {
        let Some(LogReader { checker, .. }) = self.recorder.reader.take() else {
            return (Vec::new(), None);
        };
        self.shortfalls.extend(checker.loss.map(Shortfall::Log));
        self.recorder
            .place(usize::MAX, self.recorder.now, self.time.is_real());
        let line = |(LineOrigin { node, stamp }, text): (_, Option<Box<str>>)| LogLine {
            node: self.names[node as usize].to_string(),
            ns: self.recorder.entries[stamp as usize].ns,
            text: text.map(String::from),
        };
        let violation = checker.violation.map(
            |PatternViolation {
                 pattern,
                 key,
                 lines,
             }| LogViolation {
                pattern,
                key,
                lines: lines.into_iter().map(line).collect(),
            },
        );
        (checker.counts, violation)
    }

    /// Records a message that a starting node gets directly.
    pub(super) fn record_startup(&mut self, node: u32, sender: Option<u32>, message: Packet) {
        self.record_log(node);
        self.record(node, SideEvent::Startup(sender, message));
    }

    /// Records what a fault has done to a node, as a phrase that follows its name.
    pub(super) fn record_fault(&mut self, node: u32, phrase: String) {
        self.record(node, SideEvent::Text(AnnotationKind::Files, phrase));
    }

    /// Records the file operation at which a dead process crashed, and what it lost with its power.
    pub(super) fn record_death(&mut self, node: u32, process: &Process) {
        self.record_log(node);
        if let Some(call) = process.crashed_call() {
            let phrase = format!("crashed just before {call}");
            self.record(node, SideEvent::Text(AnnotationKind::CrashPoint, phrase));
        }
        let files = process.reverted_files();
        if !files.is_empty() {
            self.record_fault(node, format!("lost power: {}", files.join("; ")));
        }
    }

    /// Records what a node sends over a socket. Beyond the limit, the message keeps only the start of its data.
    pub(super) fn record_sent(
        &mut self,
        node: u32,
        mut message: RelayMessage,
    ) -> Arc<RelayMessage> {
        if self.recorder.traffic_bytes > MAX_TRAFFIC_BYTES {
            message.truncate();
            return Arc::new(message);
        }
        self.recorder.traffic_bytes += HEADER_BYTES + message.length;
        let message = Arc::new(message);
        self.record(node, SideEvent::Sent(Arc::clone(&message)));
        if self.recorder.traffic_bytes > MAX_TRAFFIC_BYTES {
            let text = format!(
                "payloads and traffic.pcap were cut after {} MiB of traffic",
                MAX_TRAFFIC_BYTES >> 20
            );
            self.record(node, SideEvent::Text(AnnotationKind::Limit, text));
        }
        message
    }

    /// Each node's stderr without secrets, by name; nodes that wrote none are left out.
    pub fn logs(&self) -> Vec<(String, Vec<u8>)> {
        let logs = self.recorder.logs.iter();
        let logs = logs.map(|(node, (file, _))| {
            let log = secrets::masked_bytes(&file.read().1).into_owned();
            (self.names[*node as usize].to_string(), log)
        });
        logs.filter(|(_, text)| !text.is_empty()).collect()
    }

    /// Adds the annotations to the trace of a finished run.
    pub(crate) fn annotate(&mut self, trace: Vec<TraceEvent>) -> Vec<TraceEvent> {
        for node in (0..).take(self.names.len()) {
            self.record_log(node);
        }
        self.recorder
            .place(usize::MAX, self.recorder.now, self.time.is_real());
        let length = trace.len();
        let mut events = trace.into_iter();
        let mut annotated = Vec::new();
        let mut written = 0;
        for (position, annotation) in self.recorder.annotations(&self.names) {
            // The trace does not have the events of a successful recovery.
            if self.fault_rules.checks_recovery && position > length && position != usize::MAX {
                continue;
            }
            annotated.extend(events.by_ref().take(position - written));
            written = position;
            annotated.push(TraceEvent::Annotation(annotation));
        }
        annotated.extend(events);
        annotated
    }
}
