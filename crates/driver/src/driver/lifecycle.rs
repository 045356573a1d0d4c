//! The life cycle of a run's nodes: spawning, sending, receiving and ending.

use std::{path::PathBuf, sync::atomic::Ordering, time::Duration};

use sibcheck_process::{
    ExternalError, Idle, Launch, NotIdleReason, Process, Role, StdoutLine, WaitOutcome, now,
};
use sibcheck_simulator::{nodes::Output, runner::Shortfall, simulation::Death};

use super::{
    Deviation, External, FailureKind, NodeFailure, Packet, Transport, failures, framing::Framer,
    silence::Silence, state_files::StateFiles,
};

/// How long a node may take to exit after its input was closed.
pub(super) const GRACE: Duration = Duration::from_secs(1);

/// The same for a real server.
const SERVER_GRACE: Duration = Duration::from_secs(5);

/// How long a node that is known not to exit may take to log something about the end of its input.
const LOG_GRACE: Duration = Duration::from_millis(20);

impl External {
    /// Shuts down all nodes: closes their input, and kills those that have not exited after a grace period,
    /// with all their child processes. There is no grace period if the program is known not to exit by
    /// itself. The logs are checked to their end, unless the nodes lose their network or get no time to exit.
    pub fn finish(&mut self) {
        let has_patterns = self.recorder.has_patterns();
        let must_exit = self.failure.is_none()
            && !self.transport.is_relayed()
            && (!self.usage.needs_only_verdict || has_patterns);
        let checks_exit = must_exit && has_patterns && !self.transport.is_routed();
        if !checks_exit {
            self.end_all_logs();
        }
        // Servers take seconds to shut down, and nothing depends on it any more.
        if self.transport.is_routed() {
            self.transport = Transport::Pipes;
        }
        let mut graceful = must_exit && !self.tolerated.ignores_eof.load(Ordering::Relaxed);
        let mut processes: Vec<Process> = self
            .members
            .iter_mut()
            .filter_map(|member| member.process.take())
            .collect();
        for process in &mut processes {
            process.close_input();
        }
        // Traced nodes only run while they are awaited, which on a busy machine may take all of the grace period.
        for process in processes.iter_mut().filter(|process| process.is_traced()) {
            graceful = graceful
                && !matches!(
                    process.settle_until(now() + GRACE, &mut Vec::new()),
                    Ok(Idle::Never(_))
                );
        }
        let deadline = now() + GRACE;
        for mut process in processes {
            let grace = if graceful {
                deadline.saturating_duration_since(now())
            } else if checks_exit {
                LOG_GRACE
            } else {
                Duration::ZERO
            };
            // Its remaining output is ignored.
            let ended = process.stop(grace, &mut Vec::new());
            if must_exit && ended.killed {
                self.record_no_exit(process.name());
            }
        }
        if checks_exit {
            self.end_all_logs();
        }
    }

    /// Shuts a node down cleanly, and kills what is left of it after a grace period.
    pub(super) fn shut_down(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        if let Some(files) = self.state_files.get_mut(node as usize) {
            files.on_stop();
        }
        if self.transport.is_relayed() {
            return self.begin_shutdown(node, out);
        }
        if let Some(mut process) = self.members[node as usize].process.take() {
            let resumed = self.with_network(|network| network.namespaces.set_paused(node, false));
            let mut lines = Vec::new();
            let ended = process.stop(resumed.map_or(GRACE, |()| SERVER_GRACE), &mut lines);
            self.with_network(|network| network.namespaces.kill(node));
            if ended.killed {
                self.record_no_exit(process.name());
            }
            self.route_output(node, &lines, true, out);
        }
        self.abandon_requests(node);
    }

    /// Stops or continues the processes of a node, without waiting for its output.
    pub(super) fn set_paused(&mut self, node: u32, is_paused: bool) {
        if self.transport.is_routed() {
            self.with_network(|network| network.namespaces.set_paused(node, is_paused));
        } else if let Some(process) = &mut self.members[node as usize].process
            && let Err(error) = if is_paused {
                process.pause()
            } else {
                process.resume()
            }
        {
            self.fail_process(&error);
        }
    }

    /// Lets a paused node go on.
    pub(super) fn end_pause(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        self.members[node as usize].paused = false;
        if self.time.is_real() {
            return self.set_paused(node, false);
        }
        self.push_time(node);
        let Some(process) = self.members[node as usize].process.as_mut() else {
            return;
        };
        let mut lines = Vec::new();
        let result = process.resume().and_then(|()| process.settle(&mut lines));
        self.handle_output(node, &lines, result, out);
    }

    /// The first time at which one of these nodes has a timer or a retransmission. Ties go to the lower position.
    pub(super) fn next_due(&self, nodes: impl Iterator<Item = u32>) -> Option<(Duration, u32)> {
        let due = |node: u32| {
            let timer = self.members[node as usize]
                .process
                .as_ref()
                .and_then(Process::due);
            Some((timer.into_iter().chain(self.relay_due(node)).min()?, node))
        };
        nodes.filter_map(due).min()
    }

    /// Fires the first timer of a node.
    pub(super) fn fire_timer(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        self.push_time(node);
        let Some(process) = self.members[node as usize].process.as_mut() else {
            return;
        };
        let mut lines = Vec::new();
        let settled = process.fire().and_then(|()| process.settle(&mut lines));
        self.usage.timers += 1;
        self.storm.on_timer(node);
        self.as_own_output(node, |this| this.handle_output(node, &lines, settled, out));
    }

    pub(super) fn stderr_file(&self, node: u32) -> PathBuf {
        let name = &self.names[node as usize];
        self.folder.join(format!("{name}.stderr"))
    }

    /// Sends a line to a node and routes its output until it is idle again.
    pub(super) fn send_line(&mut self, node: u32, line: &str, out: &mut Vec<Output<Packet>>) {
        self.push_time(node);
        let member = &mut self.members[node as usize];
        let Some(process) = member.process.as_mut() else {
            return;
        };
        self.delivered += 1;
        let line = &*self.ids.stamp(line);
        member.longest_input = member.longest_input.max(line.len() as u64);
        self.usage.longest_line = self.usage.longest_line.max(member.longest_input);
        let mut lines = Vec::new();
        if self.batched {
            member.needs_settling = true;
            member.burst.push(line.to_owned());
            return;
        }
        let result = if self.time.is_real() {
            process.send(line, &mut lines).map(|()| Idle::Reached)
        } else {
            process.deliver(line, &mut lines)
        };
        self.handle_output(node, &lines, result, out);
    }

    /// Routes a node's output, and handles its new state or failure.
    pub(super) fn handle_output(
        &mut self,
        node: u32,
        lines: &[StdoutLine],
        result: Result<Idle, ExternalError>,
        out: &mut Vec<Output<Packet>>,
    ) {
        self.pull_time(node);
        self.route_output(node, lines, result.is_err(), out);
        let result = self.exchange_packets(node, result, out);
        // A node that was killed at its crash point may seem idle before its exit is seen.
        if self.reap_crashed(node) {
            return;
        }
        match result {
            Ok(Idle::Never(NotIdleReason::Running)) if self.may_still_start(node) => {
                self.members[node as usize].needs_settling = true;
            }
            Ok(Idle::Never(why)) => self.fail_never_idle(node, why),
            Ok(Idle::Reached) => self.take_unfinished_line(node, !self.time.is_real(), out),
            Ok(Idle::Paused) => {}
            Err(ExternalError::Died { .. }) if self.members[node as usize].is_stopping => {
                self.kill(node, Death::Kill);
            }
            Err(error) if failures::is_exit(&error) && self.excuse_by_disk_fault(node) => {}
            Err(error) => self.fail_process(&error),
        }
        self.continue_restart(node, out);
    }

    /// Ends a node that has reached its crash point, and returns whether it has.
    pub(super) fn reap_crashed(&mut self, node: u32) -> bool {
        if !self.members[node as usize]
            .process
            .as_ref()
            .is_some_and(Process::has_hit_crash_point)
        {
            return false;
        }
        self.pull_time(node);
        self.file_operations.on_crash(node);
        self.members[node as usize].crash_point = None;
        let rolled_back = self.kill(node, self.members[node as usize].death);
        self.crashed.push((node, rolled_back));
        true
    }

    /// Whether a node has not responded to `init`, and has real time left for its start.
    fn may_still_start(&self, node: u32) -> bool {
        let member = &self.members[node as usize];
        let timeout = self.program.startup_timeout;
        let has_time = |process: &Process| process.age() < timeout + process.extension(timeout);
        !member.initialised && member.process.as_ref().is_some_and(has_time)
    }

    /// How long a node may be busy at a time. A shim starts its server while it handles `init`.
    pub(super) const fn busy_timeout(&self) -> Duration {
        if self.transport.is_relayed() {
            self.program.startup_timeout
        } else {
            self.program.busy_timeout
        }
    }

    pub(super) fn fail_never_idle(&mut self, node: u32, why: NotIdleReason) {
        let timeout = self.busy_timeout();
        let process = self.members[node as usize].process.as_ref();
        if process.is_some_and(Process::was_starved) {
            let name = self.names[node as usize].as_str();
            let what = "a message took very long";
            self.failure
                .get_or_insert_with(|| NodeFailure::busy_machine(name, what));
            return;
        }
        let what = match why {
            NotIdleReason::Running => format!("it was still busy {timeout:?} after a message"),
            NotIdleReason::Unobservable => {
                "this system does not show whether it is idle".to_owned()
            }
            NotIdleReason::InputUnread => {
                return self.fail(
                    FailureKind::Silence,
                    node,
                    &format!("it left input unread for {timeout:?}"),
                    "it should read every line of its stdin as it comes",
                );
            }
        };
        let failure = NodeFailure::restless(self.names[node as usize].as_str(), &what);
        self.failure.get_or_insert(failure);
    }

    /// Starts a node's process.
    pub(super) fn spawn(&mut self, node: u32) -> Result<(), ExternalError> {
        self.end_log(node);
        self.corrupt_before_start(node);
        self.members[node as usize].framer = Framer::default();
        self.members[node as usize].initialised = false;
        self.members[node as usize].greeting_pending = false;
        let name = &self.names[node as usize];
        let folder = self.folder.join(name.as_str());
        let mut launch = Launch {
            tracing: self.time.simulated_mut().map(|time| time.tracing(node)),
            ..self
                .program
                .launch(name.as_str(), folder, self.stderr_file(node))?
        };
        if self.members[node as usize].is_old
            && let Some(argv) = &self.program.old_argv
        {
            launch.argv.clone_from(argv);
        }
        if let Some(namespaces) = self.transport.namespaces() {
            launch = namespaces.wrap(node as usize, launch)?;
        }
        let mut options = self.spawn_options.clone();
        options.keeps_whole_stderr = self.recorder.has_patterns();
        options.file_use = self
            .state_files
            .get_mut(node as usize)
            .map(StateFiles::on_spawn);
        options.tap = self.reconnect(node);
        options.role = match options.tap {
            Some(_) => Role::Server,
            None if self.setup.preempts_threads => Role::PreemptibleNode,
            None => Role::Node,
        };
        self.members[node as usize].longest_input = 0;
        let mut process = Process::spawn(&launch, &options)?;
        self.status.on_spawn(&launch.name, launch.stderr_file);
        self.recorder.on_spawn(node, &process);
        process.open_log(&launch.folder)?;
        process.set_crash_point(self.members[node as usize].crash_point);
        self.starts += 1;
        self.file_operations.on_spawn(node);
        self.members[node as usize].process = Some(process);
        self.carry_disk_error_over(node);
        self.push_time(node);
        Ok(())
    }

    /// Advances a node's simulated clock to the run's current time.
    pub(super) fn push_time(&mut self, node: u32) {
        if let Some(time) = self.time.simulated()
            && let Some(process) = self.members[node as usize].process.as_mut()
        {
            process.pass_to(time.now);
            self.status.set_time(time.now);
        }
    }

    /// Advances the run's time to that of a node, which may be ahead, and takes what its tracer has recorded.
    pub(super) fn pull_time(&mut self, node: u32) {
        let member = &mut self.members[node as usize];
        if let Some(time) = self.time.simulated_mut()
            && let Some(process) = &mut member.process
        {
            time.now = time.now.max(process.time().unwrap_or_default());
            time.add_leaks(process.leaks());
            for site in process.take_sites() {
                self.file_operations.record(node, member, site, time.get());
            }
        }
        self.take_disk_error(node);
    }

    pub(super) fn fail_init_timeout(&mut self, node: u32) {
        if self.excuse_by_disk_fault(node) {
            return;
        }
        self.fail_unresponsive(
            FailureKind::Silence,
            node,
            "it did not respond to init",
            "it should answer init with init_ok",
        );
    }

    /// Records the failure of a silent node, and includes whether it wrote anything when its input was
    /// closed.
    pub(super) fn fail_unresponsive(
        &mut self,
        kind: FailureKind,
        node: u32,
        what: &str,
        expectation: &str,
    ) {
        let evidence = (self.members[node as usize].sent_to_peer, self.any_stalled());
        let has_started = self.members[node as usize].is_ready();
        let mut silence = match self.members[node as usize].process.take() {
            Some(mut process) => Silence::diagnose(&mut process, evidence, |message| {
                self.is_awaited(node, message)
            }),
            None => Silence::default(),
        };
        silence.has_started = has_started;
        let failure = silence.failure(kind, self.names[node as usize].as_str(), what, expectation);
        self.failure.get_or_insert(failure);
    }

    /// Whether some node was kept from running and could not respond in time, so that others may have waited for it.
    /// Simulated time does not pass during such a stall.
    fn any_stalled(&self) -> bool {
        let was_stalled = if self.time.is_real() {
            Process::was_held_up
        } else {
            Process::was_starved
        };
        super::member::processes(&self.members).any(was_stalled)
    }

    /// Collects what the nodes have written so far, without waiting.
    pub(super) fn collect(&mut self, all: &mut Vec<(u32, Output<Packet>)>) {
        let mut lines = Vec::new();
        let mut out = Vec::new();
        for node in 0..u32::try_from(self.members.len()).unwrap_or(0) {
            let Some(process) = self.members[node as usize].process.as_mut() else {
                continue;
            };
            let result = process.collect(&mut lines).map(|()| Idle::Reached);
            self.as_own_output(node, |this| {
                this.handle_output(node, &lines, result, &mut out);
            });
            all.extend(out.drain(..).map(|output| (node, output)));
            lines.clear();
        }
    }

    /// Waits in real time for a node, and appends its output. Returns false if waiting longer cannot help.
    pub(super) fn wait_real_time(
        &mut self,
        node: u32,
        timeout: Duration,
        all: &mut Vec<(u32, Output<Packet>)>,
    ) -> bool {
        let mut out = Vec::new();
        self.storm.on_timer(node);
        let waited = self.wait_for_output(node, timeout, &mut out);
        all.extend(out.into_iter().map(|output| (node, output)));
        waited != WaitOutcome::ForEver
    }

    /// Waits up to `timeout` of real time for a node's output, and routes it.
    pub(super) fn wait_for_output(
        &mut self,
        node: u32,
        timeout: Duration,
        out: &mut Vec<Output<Packet>>,
    ) -> WaitOutcome {
        let Some(process) = self.members[node as usize].process.as_mut() else {
            return WaitOutcome::ForEver;
        };
        let mut lines = Vec::new();
        let result = if self.time.is_real() {
            process.wait_for_line(timeout, &mut lines)
        } else {
            process.wait(timeout, &mut lines)
        };
        let is_idle = match result {
            Ok(WaitOutcome::ForEver) => true,
            Ok(WaitOutcome::Wrote | WaitOutcome::Silent) => !self.time.is_real(),
            Ok(WaitOutcome::Busy) | Err(_) => false,
        };
        self.as_own_output(node, |this| {
            this.route_output(node, &lines, result.is_err(), out);
            this.take_unfinished_line(node, is_idle, out);
        });
        result.unwrap_or_else(|error| {
            self.fail_process(&error);
            WaitOutcome::ForEver
        })
    }

    /// Sets a crash point: the node dies in this way just before its n-th file operation; `None` clears it. Returns
    /// false where this is not supported.
    pub(super) fn arm_crash_point(&mut self, node: u32, at: Option<(u32, Death)>) -> bool {
        let member = &mut self.members[node as usize];
        let nth = at.map(|(nth, _)| nth);
        if let Some((_, death)) = at {
            member.death = death;
        }
        member.crash_point = if self.fault_rules.in_virtual_time {
            nth
        } else {
            None
        };
        member
            .process
            .as_mut()
            .is_none_or(|process| process.set_crash_point(nth))
    }

    /// Kills a node, if it is not dead yet, and removes the data that this kind of death loses. Returns the number of
    /// its files that were rolled back; `None` if its machine keeps running, or the number is unknown.
    pub(super) fn kill(&mut self, node: u32, death: Death) -> Option<u64> {
        let process = self.members[node as usize].process.take();
        self.abandon_requests(node);
        let mut process = process?;
        match self.with_network(|network| network.namespaces.kill(node)) {
            // The launcher exits by itself, once it has reaped the program.
            Some(()) => process.stop(GRACE, &mut Vec::new()),
            None => process.kill(),
        };
        self.disconnect(node, death);
        let rolled_back = match death {
            // Everything written to files survives.
            Death::Kill => Ok(None),
            Death::PowerLoss { keeps_names } => self.lose_power(&mut process, keeps_names),
            Death::DiskLoss => {
                self.lose_disk(node);
                Ok(None)
            }
            // Even if no file was newer, the node has lost what it had in memory.
            Death::OldDisk => Ok(self.restore_disk(node).filter(|files| *files > 0)),
        };
        self.record_death(node, &process);
        rolled_back.unwrap_or_else(|error| {
            self.fail_process(&error);
            None
        })
    }

    /// Reverts the files of a dead process. It is a shortfall if its tracer does not know what was synced.
    fn lose_power(
        &mut self,
        process: &mut Process,
        keeps_names: bool,
    ) -> Result<Option<u64>, ExternalError> {
        let reverted = process.lose_power(keeps_names)?;
        if let (None, Some(leaks)) = (reverted, process.leaks()) {
            let why = leaks.storage.first().cloned().unwrap_or_default();
            self.shortfalls.insert(Shortfall::UnknownDurableState(why));
        }
        Ok(reverted)
    }

    /// Abandons the in-flight requests of a node that has ended, since they will get no response.
    pub(super) fn abandon_requests(&mut self, node: u32) {
        self.status.end_start(self.names[node as usize].as_str());
        self.members[node as usize].starting = None;
        self.members[node as usize].burst.clear();
        for (request, sent) in &mut self.requests {
            if sent.node == Some(node) {
                sent.abandon(*request, &mut self.in_flight);
            }
        }
    }

    /// Records that a node had to be killed because it did not exit when its input was closed.
    pub(super) fn record_no_exit(&mut self, name: &str) {
        self.tolerated.ignores_eof.store(true, Ordering::Relaxed);
        let deviation = Deviation::StaysAlive;
        self.tolerated.record(deviation, || name.to_owned());
    }
}
