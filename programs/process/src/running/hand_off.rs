//! The common case of waiting for a traced program: it handles one event within moments, and sleeps again.

use std::{
    io::{self, Read},
    time::Duration,
};

use super::{Activity, ExternalError, Line, Process, SPIN_DURATION, backoff, now};

/// After this long, the general wait with its timeouts takes over.
const MAX_DURATION: Duration = Duration::from_millis(20);

/// A pipe that held fewer bytes and lines than this was not full, so reading it has woken nobody.
const FEW_BYTES: usize = 2_048;
const FEW_LINES: usize = 16;

impl Process {
    /// Lets a traced program run, and collects its output. Returns false unless it is known to be idle afterwards.
    pub(super) fn hand_off(&mut self, out: &mut Vec<Line>) -> Result<bool, ExternalError> {
        if !self.is_traced() || self.paused || !self.unsent.is_empty() {
            return Ok(false);
        }
        let began = now();
        let mut last_stop = began;
        while now() - began < MAX_DURATION {
            if self.handle_stops()? {
                last_stop = now();
            }
            let both = self.detector.as_mut().zip(self.tracer.as_ref());
            match both.and_then(|(detector, tracer)| detector.check_traced(tracer)) {
                Some(Activity::Busy) => give_way(now() - last_stop),
                _ if self.handle_stops()? => last_stop = now(),
                Some(Activity::Idle) if self.run_next_thread()? => last_stop = now(),
                Some(Activity::Idle) => {
                    let (lines, count) = (
                        out.len(),
                        match self.stdout.read(&mut self.chunk) {
                            Err(error) if error.kind() == io::ErrorKind::WouldBlock => 0,
                            Ok(0) | Err(_) => break,
                            Ok(count) => count,
                        },
                    );
                    let pushed = self.lines.push(&self.chunk[..count], out);
                    pushed.map_err(|storm| self.storm_error(storm))?;
                    if count < FEW_BYTES && out.len() - lines < FEW_LINES {
                        // It may be in a timed wait before it reads.
                        return Ok(self.due().is_some() || !self.leaves_input_unread());
                    }
                }
                _ => break,
            }
        }
        Ok(false)
    }

    /// Whether the cheap check shows that a traced program has a thread to run, which is resumed if it is queued.
    pub(super) fn keeps_running(&mut self) -> Result<bool, ExternalError> {
        let (Some(detector), Some(tracer)) = (&mut self.detector, &mut self.tracer) else {
            return Ok(false);
        };
        Ok(match detector.check_traced(tracer) {
            Some(Activity::Busy) => true,
            Some(Activity::Idle) => tracer.has_pending_stop() || self.run_next_thread()?,
            _ => tracer.has_pending_stop(),
        })
    }
}

/// Leaves the CPU to programs that have been `busy` without a ptrace-stop.
pub(super) fn give_way(busy: Duration) {
    if busy < SPIN_DURATION {
        std::thread::yield_now();
    } else {
        std::thread::sleep(backoff(busy));
    }
}
