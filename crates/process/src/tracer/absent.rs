//! The stub that replaces the tracer on other systems and architectures.

use std::{io, path::Path, process::Command};

use sibcheck_base::node_clock::NodeClock;

use super::{FileSite, KnownActivity, Leaks, Tracing};
use crate::{NodeConfinement, confinement::Refusals};

/// An uninhabited type, since no program can be traced here.
#[derive(Debug)]
pub(crate) enum Tracer {}

/// Builds the command for the program itself, which is not traced.
pub(crate) fn command(program: &Path) -> Command {
    Command::new(program)
}

/// Always false: syscall numbers are not known here.
pub(crate) const fn blocks_indefinitely(_: u32, _: [u64; 6]) -> bool {
    false
}

/// Always false, for the same reason.
pub(crate) const fn awaits_event(_: u32, _: [u64; 1], _: bool) -> bool {
    false
}

/// Always false, for the same reason.
pub(crate) const fn awaits_file_lock(_: u32, _: [u64; 6]) -> bool {
    false
}

/// Always false: no program is traced here.
pub const fn addresses_stay_random() -> bool {
    false
}

/// Only traced programs need it.
pub(crate) const fn cpu_time(_: u32) -> Option<std::time::Duration> {
    None
}

impl Tracer {
    pub(crate) fn seize(
        _: u32,
        _: Tracing,
        _: &crate::SpawnOptions,
        _: &Path,
        _: &Path,
    ) -> io::Result<Self> {
        Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "virtual time needs Linux on x86-64 or 64-bit ARM, and the feature virtual-time",
        ))
    }

    pub(crate) fn watch_outside(&mut self, _: &NodeConfinement, _: Option<u32>) {
        match *self {}
    }

    pub(crate) fn refusals(&self) -> Option<&Refusals> {
        match *self {}
    }

    pub(crate) fn refusals_mut(&mut self) -> Option<&mut Refusals> {
        match *self {}
    }

    pub(crate) fn now(&self) -> u64 {
        match *self {}
    }

    pub(crate) fn advance_to(&mut self, _: u64) {
        match *self {}
    }

    pub(crate) fn set_clock(&mut self, _: NodeClock) {
        match *self {}
    }

    pub(crate) fn take_clock_used(&mut self) -> bool {
        match *self {}
    }

    pub(crate) fn status(&self) -> Option<i32> {
        match *self {}
    }

    pub(crate) fn crash_at_file_operation(&mut self, _: Option<u32>) {
        match *self {}
    }

    pub(crate) fn set_disk_error(&mut self, _: Option<super::PlannedError>) -> bool {
        match *self {}
    }

    pub(crate) fn take_disk_report(&mut self) -> super::DiskReport {
        match *self {}
    }

    pub(crate) fn set_instant_work(&mut self, _: bool) -> bool {
        match *self {}
    }

    pub(crate) fn take_sites(&mut self) -> Vec<FileSite> {
        match *self {}
    }

    pub(crate) fn sync_files(&mut self) {
        match *self {}
    }

    pub(crate) const fn may_have_exits(&self) -> bool {
        match *self {}
    }

    pub(crate) fn take_outside_call(&mut self) -> bool {
        match *self {}
    }

    pub(crate) fn schedule_preemption(&mut self) {
        match *self {}
    }

    pub(crate) fn reads_towards_deadline(&self) -> u64 {
        match *self {}
    }

    pub(crate) fn is_busy_polling(&self) -> bool {
        match *self {}
    }

    pub(crate) fn on_response(&mut self) {
        match *self {}
    }

    pub(crate) fn has_held_thread(&self) -> bool {
        match *self {}
    }

    pub(crate) fn has_crashed(&self) -> bool {
        match *self {}
    }

    pub(crate) fn crashed_call(&self) -> Option<&str> {
        match *self {}
    }

    pub(crate) fn reverted_files(&self) -> Vec<String> {
        match *self {}
    }

    pub(crate) fn lose_power(&mut self, _: bool) -> io::Result<Option<u64>> {
        match *self {}
    }

    pub(crate) fn leaks(&self) -> &Leaks {
        match *self {}
    }

    pub(crate) fn take_spawned_threads(&mut self) -> Vec<(u32, u32)> {
        match *self {}
    }

    pub(crate) fn has_thread(&self, _: u32) -> bool {
        match *self {}
    }

    pub(crate) fn progress(&self) -> u64 {
        match *self {}
    }

    pub(crate) fn run(&mut self) -> io::Result<KnownActivity> {
        match *self {}
    }

    pub(crate) fn on_input(&mut self) {
        match *self {}
    }

    pub(crate) fn on_packet(&mut self) {
        match *self {}
    }

    pub(crate) fn on_all_blocked(&mut self) {
        match *self {}
    }

    pub(crate) fn holds(&self, _: u32) -> bool {
        match *self {}
    }

    pub(crate) fn is_suspended(&self, _: u32) -> bool {
        match *self {}
    }

    pub(crate) fn shares_cpu(&self) -> bool {
        match *self {}
    }

    pub(crate) fn on_idle(&mut self, _: usize, _: usize) {
        match *self {}
    }

    pub(crate) fn kill(&self) {
        match *self {}
    }

    pub(crate) fn kill_program(&mut self) {
        match *self {}
    }

    pub(crate) fn open_log(&mut self, _: &Path) -> io::Result<()> {
        match *self {}
    }

    pub(crate) fn max_computation(&self) -> std::time::Duration {
        match *self {}
    }

    pub(crate) fn has_launcher(&self) -> bool {
        match *self {}
    }

    pub(crate) fn reads_pipe(&self, _: u32) -> bool {
        match *self {}
    }

    pub(crate) fn all_reaped(&self) -> bool {
        match *self {}
    }

    pub(crate) fn advance_for_cpu_time(&mut self, _: u64) -> io::Result<()> {
        match *self {}
    }

    pub(crate) fn due(&self) -> Option<u64> {
        match *self {}
    }

    pub(crate) fn run_next_thread(&mut self) -> io::Result<bool> {
        match *self {}
    }

    pub(crate) fn fire(&mut self) -> io::Result<bool> {
        match *self {}
    }

    pub(crate) fn poll_pending_stop(&mut self) -> bool {
        match *self {}
    }

    pub(crate) fn handle_stops(&mut self) -> io::Result<bool> {
        match *self {}
    }
}
