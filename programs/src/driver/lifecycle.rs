//! The life cycle of a run's nodes: spawning, sending, receiving and ending.

use std::{path::PathBuf, time::Duration};

use sibcheck_base::files;
use sibcheck_process::{ExternalError, Idle, Launch, Line, Process, Unsettled, WaitOutcome, now};
use sibcheck_simulator::{nodes::Output, simulation::Death, workloads::Workload};

use super::{
    Deviation, External, FailureKind, NodeFailure, Wire, intake::Intake, silence::Silence,
};

/// The maximum amount of a node's stderr that is kept with a finding, from its end.
const MOST_LOG_BYTES: u64 = 16 << 20;

/// How long a node may take to exit after its input was closed.
pub(super) const GRACE: Duration = Duration::from_secs(1);

impl<W: Workload> External<'_, W> {
    /// Shuts down all nodes: closes their input, and kills those that have not exited after a grace period,
    /// with all their child processes. There is no grace period if the program is known not to exit by
    /// itself.
    pub fn finish(&mut self) {
        let patient = self.failure.is_none() && !self.tolerated.stay_alive();
        let mut processes: Vec<Process> = self
            .members
            .iter_mut()
            .filter_map(|member| member.process.take())
            .collect();
        for process in &mut processes {
            process.close_input();
        }
        let deadline = now() + GRACE;
        for mut process in processes {
            let grace = if patient {
                deadline.saturating_duration_since(now())
            } else {
                Duration::ZERO
            };
            // Its remaining output is ignored.
            let ended = process.stop(grace, &mut Vec::new());
            if patient && ended.killed {
                self.note_staying(process.name());
            }
        }
    }

    /// Each node's stderr, by name; nodes that wrote none are left out.
    pub fn logs(&self) -> Vec<(String, Vec<u8>)> {
        let nodes = 0..u32::try_from(self.names.len()).unwrap_or(0);
        let logs = nodes.filter_map(|node| {
            let text = files::read_end(&self.stderr_file(node), MOST_LOG_BYTES).ok()?;
            (!text.is_empty()).then(|| (self.names[node as usize].to_string(), text))
        });
        logs.collect()
    }

    pub(super) fn stderr_file(&self, node: u32) -> PathBuf {
        let name = &self.names[node as usize];
        self.folder.join(format!("{name}.stderr"))
    }

    /// Sends a line to a node and routes its output until it is idle again.
    pub(super) fn hand_over(&mut self, node: u32, line: &str, out: &mut Vec<Output<Wire>>) {
        self.tell_time(node);
        let member = &mut self.members[node as usize];
        let Some(process) = member.process.as_mut() else {
            return;
        };
        self.delivered += 1;
        let line = &*self.ids.stamp(line);
        let mut lines = Vec::new();
        if self.together {
            member.handed = true;
            let sent = process.send(line, &mut lines);
            self.route_written(node, &lines, sent.is_err(), out);
            if let Err(error) = sent {
                self.fail_process(&error);
            }
            return;
        }
        let result = if self.time.is_real() {
            process.send(line, &mut lines).map(|()| Idle::Reached)
        } else {
            process.deliver(line, &mut lines)
        };
        self.take_in(node, &lines, result, out);
    }

    /// Routes a node's output, and handles its new state or failure.
    pub(super) fn take_in(
        &mut self,
        node: u32,
        lines: &[Line],
        result: Result<Idle, ExternalError>,
        out: &mut Vec<Output<Wire>>,
    ) {
        self.hear_time(node);
        self.route_written(node, lines, result.is_err(), out);
        let crashed = self.members[node as usize]
            .process
            .as_ref()
            .is_some_and(Process::fell);
        if result.is_err() && crashed {
            let set_back = self.end(node, self.members[node as usize].death);
            self.crashed.push((node, set_back));
            return;
        }
        match result {
            Ok(Idle::Never(why)) => self.fail_restless(node, why),
            Ok(Idle::Reached) => self.take_unfinished_line(node, !self.time.is_real(), out),
            Ok(Idle::Paused) => {}
            Err(error) => self.fail_process(&error),
        }
    }

    pub(super) fn fail_restless(&mut self, node: u32, why: Unsettled) {
        let patience = self.program.busy_patience;
        let process = self.members[node as usize].process.as_ref();
        if process.is_some_and(Process::was_starved) {
            let name = self.names[node as usize].as_str();
            let what = "a message took very long";
            self.failure
                .get_or_insert_with(|| NodeFailure::busy_machine(name, what));
            return;
        }
        let what = match why {
            Unsettled::Running => format!("it went on running for {patience:?} after a message"),
            Unsettled::Unobservable => "this system does not show whether it is at rest".to_owned(),
            Unsettled::InputUnread => {
                return self.fail(
                    FailureKind::Silence,
                    node,
                    &format!("it left input unread for {patience:?}"),
                    "it should read every line of its stdin as it comes",
                );
            }
        };
        let failure = NodeFailure::restless(self.names[node as usize].as_str(), &what);
        self.failure.get_or_insert(failure);
    }

    /// Starts a node's process.
    pub(super) fn spawn(&mut self, node: u32) -> Result<(), ExternalError> {
        self.members[node as usize].intake = Intake::default();
        self.members[node as usize].initialised = false;
        self.members[node as usize].greeting_pending = false;
        let name = &self.names[node as usize];
        let folder = self.folder.join(name.as_str());
        let launch = Launch {
            tracing: self.time.simulated_mut().map(|time| time.tracing(node)),
            ..self
                .program
                .launch(name.as_str(), folder, self.stderr_file(node))
        };
        self.members[node as usize].process = Some(Process::spawn(&launch)?);
        self.tell_time(node);
        Ok(())
    }

    /// Passes the current time to a node on a simulated clock.
    pub(super) fn tell_time(&mut self, node: u32) {
        if let Some(time) = self.time.simulated()
            && let Some(process) = self.members[node as usize].process.as_mut()
        {
            process.pass_to(time.now);
        }
    }

    /// Takes over the time of a node, which may have advanced it.
    pub(super) fn hear_time(&mut self, node: u32) {
        if let Some(time) = self.time.simulated_mut()
            && let Some(process) = &self.members[node as usize].process
        {
            time.now = time.now.max(process.time().unwrap_or_default());
            time.note(process.leaks());
        }
    }

    pub(super) fn fail_silent(&mut self, node: u32) {
        self.fail_mute(
            FailureKind::Silence,
            node,
            "no answer to its init came",
            "it should answer init with init_ok",
        );
    }

    /// Records the failure of a silent node, and includes whether it wrote anything when its input was
    /// closed.
    pub(super) fn fail_mute(&mut self, kind: FailureKind, node: u32, what: &str, duty: &str) {
        let talked = (self.members[node as usize].talked, self.were_held_up());
        let silence = match self.members[node as usize].process.take() {
            Some(mut process) => Silence::of(&mut process, talked, |message| {
                self.is_awaited(node, message)
            }),
            None => Silence::Mute,
        };
        let failure = silence.failure(kind, self.names[node as usize].as_str(), what, duty);
        self.failure.get_or_insert(failure);
    }

    /// Whether some node had no chance to answer in time, and others may have waited for it. Simulated time does not
    /// pass while a node is kept from running.
    fn were_held_up(&self) -> bool {
        let held_up = if self.time.is_real() {
            Process::was_held_up
        } else {
            Process::was_starved
        };
        super::member::processes(&self.members).any(held_up)
    }

    /// Collects what the nodes have written so far, without waiting.
    pub(super) fn collect(&mut self, all: &mut Vec<(u32, Output<Wire>)>) {
        let mut lines = Vec::new();
        let mut out = Vec::new();
        for node in 0..u32::try_from(self.members.len()).unwrap_or(0) {
            let Some(process) = self.members[node as usize].process.as_mut() else {
                continue;
            };
            let result = process.collect(&mut lines).map(|()| Idle::Reached);
            self.take_in(node, &lines, result, &mut out);
            self.welcome(node);
            all.extend(out.drain(..).map(|output| (node, output)));
            lines.clear();
        }
    }

    /// Lets real time pass for a node, and adds what it wrote. Returns false if more time would be in vain.
    pub(super) fn let_time_pass(
        &mut self,
        node: u32,
        span: Duration,
        all: &mut Vec<(u32, Output<Wire>)>,
    ) -> bool {
        let mut out = Vec::new();
        self.storm.timer(node);
        let waited = self.wait_for(node, span, &mut out);
        all.extend(out.into_iter().map(|output| (node, output)));
        waited != WaitOutcome::ForEver
    }

    /// Waits up to `span` of real time for a node's output, and routes it.
    pub(super) fn wait_for(
        &mut self,
        node: u32,
        span: Duration,
        out: &mut Vec<Output<Wire>>,
    ) -> WaitOutcome {
        let Some(process) = self.members[node as usize].process.as_mut() else {
            return WaitOutcome::ForEver;
        };
        let mut lines = Vec::new();
        let result = process.wait(span, &mut lines);
        self.route_written(node, &lines, result.is_err(), out);
        if matches!(
            result,
            Ok(WaitOutcome::Wrote | WaitOutcome::Silent | WaitOutcome::ForEver)
        ) {
            self.take_unfinished_line(node, !self.time.is_real(), out);
        }
        result.unwrap_or_else(|error| {
            self.fail_process(&error);
            WaitOutcome::ForEver
        })
    }

    /// Makes a node die in this way just before its n-th file operation; `None` cancels that. Returns false
    /// where this is not supported.
    pub(super) fn let_die_at(&mut self, node: u32, at: Option<(u32, Death)>) -> bool {
        if let Some((_, death)) = at {
            self.members[node as usize].death = death;
        }
        let process = self.members[node as usize].process.as_mut();
        // A node that is already down does no file operations.
        process.is_none_or(|process| process.doom(at.map(|(nth, _)| nth)))
    }

    /// Kills a node, if it is not dead yet, and removes the data that this kind of death loses. Returns how
    /// many of its files were set back; `None` if its machine keeps running, or it is not known.
    pub(super) fn end(&mut self, node: u32, death: Death) -> Option<u64> {
        let process = self.members[node as usize].process.take();
        self.forget(node);
        let mut process = process?;
        process.kill();
        let set_back = match death {
            // Everything written to files survives.
            Death::Kill => Ok(None),
            Death::PowerLoss { keeps_names } => process.lose_power(keeps_names),
            Death::DiskLoss => {
                self.lose_disk(node);
                Ok(None)
            }
            // Even if no file was newer, the node has lost what it had in memory.
            Death::OldDisk => Ok(self.put_old_disk_back(node).filter(|files| *files > 0)),
        };
        set_back.unwrap_or_else(|error| {
            self.fail_process(&error);
            None
        })
    }

    /// Drops the open requests of a node that has ended, since they will not be answered.
    pub(super) fn forget(&mut self, node: u32) {
        self.members[node as usize].starting = None;
        for (request, asked) in &mut self.asked {
            if asked.node == Some(node) {
                asked.waited = true;
                if let Some(open) = self.open.get_mut(&asked.client) {
                    open.retain(|open| open != request);
                }
            }
        }
    }

    /// Notes that a node had to be killed because it did not exit when its input was closed.
    pub(super) fn note_staying(&mut self, name: &str) {
        let deviation = Deviation::StaysAlive;
        self.tolerated.note(deviation, || name.to_owned());
    }
}
