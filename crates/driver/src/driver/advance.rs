//! Runs the nodes between two events of the simulation, in each time mode.

use sibcheck_base::time::nanos;
use sibcheck_process::now;
use sibcheck_simulator::{
    nodes::{NextEvent, Nodes as _, Output, Processes as _, Progress},
    simulation::Nanos,
};

use super::{External, Packet};

impl External {
    /// In lockstep and in virtual time, lets nodes do what is due before the next event. Returns `None` if nothing is.
    pub(super) fn run_before(&mut self, next: NextEvent) -> Option<Progress<Packet>> {
        // Nodes with work due before the timeout may still respond.
        if let Some(request) = next.expiring_request
            && !self.has_open_batches()
            && self
                .next_wake_up()
                .is_none_or(|(due, _)| next.at <= Some(due))
        {
            let outputs = self.wait_for_response(request);
            if !outputs.is_empty() {
                return Progress::from_outputs(next.now, outputs);
            }
        }
        // All messages with the same arrival time are delivered before the nodes run until they are idle.
        if self.has_open_batches() && next.at != Some(next.now) {
            self.set_time(next.now);
            let mut acted = Vec::new();
            for node in 0..next.nodes {
                let mut out = Vec::new();
                self.end_burst(node, &mut out);
                acted.push((node, out));
            }
            return Some(Progress::new(next.now, acted));
        }
        let (due, node) = self.next_wake_up()?;
        if next.at.is_some_and(|at| at <= due) {
            return None;
        }
        self.set_time(due.max(next.now));
        let mut out = Vec::new();
        self.wake_up(node, &mut out);
        Some(Progress::new(due, vec![(node, out)]))
    }

    /// Waits in real time until nodes produce output or the time `due` is reached. No operation may seem shorter than
    /// it was: completions are timestamped after their responses arrived, and invocations before their requests were
    /// sent.
    pub(super) fn listen_until(&mut self, due: Nanos) -> Option<Progress<Packet>> {
        while !self.has_failed() {
            let timeout = due.0.saturating_sub(self.wall_time()?.0);
            let outputs = self.wait_for_any_output(Nanos(timeout));
            let now = self.wall_time()?;
            let event_is_due = now >= due;
            if let Some(progress) = Progress::from_outputs(now, outputs) {
                return Some(Progress {
                    event_is_due,
                    ..progress
                });
            }
            if event_is_due {
                return None;
            }
        }
        None
    }

    /// Wakes a node up to do the work that is due now.
    pub(super) fn wake_up(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        if !self.fire_relay(node, out) {
            self.fire_timer(node, out);
        }
    }

    /// Whether a node that receives messages in batches has received one since it was last idle.
    fn has_open_batches(&self) -> bool {
        self.members.iter().any(|member| member.needs_settling)
    }

    /// The next time at which a node on a simulated clock wakes up on its own, and that node.
    pub(super) fn next_wake_up(&self) -> Option<(Nanos, u32)> {
        let time = self.time.simulated()?;
        let (at, node) = self.next_due((0..).take(self.members.len()))?;
        Some((time.since_begin(at), node))
    }

    /// The real time since the clients began, if the run takes place in real time.
    fn wall_time(&self) -> Option<Nanos> {
        let began = self.time.began()?;
        Some(Nanos(nanos(now().duration_since(began))))
    }
}
