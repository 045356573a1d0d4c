//! What a runner can do with a traced program: set its time, fire its timers, and crash it.

use std::{path::Path, time::Duration};

use sibcheck_base::{node_clock::NodeClock, time::nanos};

use super::{ExternalError, OPEN_LOG, Process, Tracer};
use crate::{DiskReport, FileSite, Leaks, PlannedError};

impl Process {
    /// Whether the program is traced, that is on a simulated clock.
    pub fn is_traced(&self) -> bool {
        self.tracer.is_some()
    }

    /// Returns the virtual time since the start of the run, for a traced program. It can be later than the time last
    /// set, if the program polled its clock or computed for long.
    pub fn time(&self) -> Option<Duration> {
        let tracer = self.tracer.as_ref()?;
        Some(Duration::from_nanos(tracer.now()))
    }

    /// Advances virtual time to `time`; it never goes back.
    pub fn pass_to(&mut self, time: Duration) {
        if let Some(tracer) = &mut self.tracer {
            tracer.advance_to(nanos(time));
        }
    }

    /// Logs the tracer's decisions on the node of a run whose files are in `folder`, if logs were asked for.
    ///
    /// # Errors
    ///
    /// When the log cannot be created.
    pub fn open_log(&mut self, folder: &Path) -> Result<(), ExternalError> {
        let opened = self
            .tracer
            .as_mut()
            .map_or(Ok(()), |tracer| tracer.open_log(folder));
        opened.map_err(|source| self.system_error(OPEN_LOG, source))
    }

    /// Notes that the program has got a packet, which may wake its threads.
    pub fn on_packet(&mut self) {
        if let Some(tracer) = &mut self.tracer {
            tracer.on_packet();
        }
    }

    /// Replaces the clock of a traced program.
    pub fn set_clock(&mut self, clock: NodeClock) {
        if let Some(tracer) = &mut self.tracer {
            tracer.set_clock(clock);
        }
    }

    /// Whether a traced program has used its clock since the last call in a way that a clock fault affects: it read the
    /// wall clock, or a wait with a wall-clock deadline timed out; or, while the clock drifts, it read any clock, or
    /// any wait timed out. Reads without further effect count too.
    pub fn take_clock_used(&mut self) -> bool {
        self.tracer.as_mut().is_some_and(Tracer::take_clock_used)
    }

    /// Returns when the next timer or timed wait of a traced program expires; `None` while it is paused.
    pub fn due(&self) -> Option<Duration> {
        let tracer = self
            .tracer
            .as_ref()
            .filter(|_| !self.paused && !self.reaped)?;
        tracer.due().map(Duration::from_nanos)
    }

    /// Fires the first timer or timed wait that is due now. Call [`Process::settle`] next.
    ///
    /// # Errors
    ///
    /// When the program has exited.
    pub fn fire(&mut self) -> Result<(), ExternalError> {
        self.check_alive()?;
        let Some(tracer) = &mut self.tracer else {
            return Ok(());
        };
        let fired = tracer.fire();
        fired
            .map(drop)
            .map_err(|source| self.system_error("wake the program", source))
    }

    /// Sets a crash point: the program crashes just before its n-th change or sync of a file from now;
    /// `None` clears it. Returns false where this is not supported.
    pub fn set_crash_point(&mut self, nth: Option<u32>) -> bool {
        match &mut self.tracer {
            Some(tracer) => {
                tracer.crash_at_file_operation(nth);
                true
            }
            None => false,
        }
    }

    /// Replaces the error of a traced program's disk. Returns whether that has ended a stall, so that it has to settle.
    pub fn set_disk_error(&mut self, planned: Option<PlannedError>) -> bool {
        self.tracer
            .as_mut()
            .is_some_and(|tracer| tracer.set_disk_error(planned))
    }

    /// Takes what has happened to its disk since the last call.
    pub fn take_disk_report(&mut self) -> DiskReport {
        self.tracer
            .as_mut()
            .map_or_default(Tracer::take_disk_report)
    }

    /// Takes the sites of the file operations since the last call.
    pub fn take_sites(&mut self) -> Vec<FileSite> {
        self.tracer.as_mut().map_or_default(Tracer::take_sites)
    }

    /// Lets all that a traced program has written so far survive a power loss.
    pub fn sync_files(&mut self) {
        if let Some(tracer) = &mut self.tracer {
            tracer.sync_files();
        }
    }

    /// Whether a traced program has sent anything to a server outside it since the last call. The first call starts to watch.
    pub fn take_outside_call(&mut self) -> bool {
        self.tracer.as_mut().is_some_and(Tracer::take_outside_call)
    }

    /// Lets one of the next few writes of a preemptible program stop its thread for some virtual time.
    pub fn schedule_preemption(&mut self) {
        if let Some(tracer) = &mut self.tracer {
            tracer.schedule_preemption();
        }
    }

    /// Sets whether the calls of a traced program take no time. Returns whether that has ended any, so that it has to settle.
    pub fn set_instant_work(&mut self, is_instant: bool) -> bool {
        self.tracer
            .as_mut()
            .is_some_and(|tracer| tracer.set_instant_work(is_instant))
    }

    /// Whether the program busy-polls for input, so that only a simulated clock lets it become idle.
    pub fn is_busy_polling(&self) -> bool {
        self.tracer.as_ref().is_some_and(Tracer::is_busy_polling)
    }

    /// Tells a traced program's tracer that its latest output had a response. That shows how much work a loop has for one input.
    pub fn on_response(&mut self) {
        self.tracer.iter_mut().for_each(Tracer::on_response);
    }

    /// Sets whether the program counts as idle while the lock of a file keeps it from its input. The holder may be another traced
    /// program, which goes on only if the caller lets it.
    pub fn set_idle_at_locks(&mut self, is_idle: bool) {
        self.is_locked_out = is_idle.then_some(false);
    }

    /// Whether it was last idle for that reason. It has to be settled again, since no timer marks the release of the lock.
    pub fn is_locked_out(&self) -> bool {
        self.is_locked_out == Some(true)
    }

    /// Whether the program is idle only because a thread is preempted, or is in a call that takes time.
    pub fn has_held_thread(&self) -> bool {
        self.tracer.as_ref().is_some_and(Tracer::has_held_thread)
    }

    /// Whether the program crashed at the crash point set by [`Process::set_crash_point`].
    pub fn has_hit_crash_point(&self) -> bool {
        self.tracer.as_ref().is_some_and(Tracer::has_crashed)
    }

    /// The file operation at that crash point, such as `fsync of store.db`.
    pub fn crashed_call(&self) -> Option<&str> {
        self.tracer.as_ref()?.crashed_call()
    }

    /// A phrase for each file that [`Process::lose_power`] has reverted.
    pub fn reverted_files(&self) -> Vec<String> {
        self.tracer.as_ref().map_or_default(Tracer::reverted_files)
    }

    /// Simulates a power loss after the program was killed: reverts its folder to the durable state. Returns how many
    /// files were reverted; `None` if the durable state is unknown and nothing was changed.
    ///
    /// # Errors
    ///
    /// When the folder cannot be read or written to.
    pub fn lose_power(&mut self, keeps_names: bool) -> Result<Option<u64>, ExternalError> {
        let Some(tracer) = &mut self.tracer else {
            return Ok(None);
        };
        let lost = tracer.lose_power(keeps_names);
        lost.map_err(|source| self.system_error("roll back the node's files", source))
    }

    /// Returns what the program did that could not be bound to virtual time.
    pub fn leaks(&self) -> Option<&Leaks> {
        self.tracer.as_ref().map(Tracer::leaks)
    }
}
