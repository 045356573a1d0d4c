//! Lets the handlers of a node overlap: it gets several messages at once, and its threads may be preempted.

use sibcheck_process::Process;
use sibcheck_simulator::nodes::Output;

use super::{External, member, wire::Packet};

impl External {
    /// Whether a running node has had more than one thread.
    pub(crate) fn have_threads(&self) -> bool {
        member::processes(&self.members).any(Process::has_had_threads)
    }

    /// Allows each node a preemption for a client's request, since that makes work for its peers, too.
    pub(super) fn schedule_preemptions(&mut self) {
        if self.setup.preempts_threads {
            let processes = self
                .members
                .iter_mut()
                .flat_map(|member| &mut member.process);
            processes.for_each(Process::schedule_preemption);
        }
    }

    /// Gives a node the lines that were held for it, and lets it run until it is idle.
    pub(super) fn end_burst(&mut self, node: u32, out: &mut Vec<Output<Packet>>) {
        let burst = std::mem::take(&mut self.members[node as usize].burst);
        if std::mem::take(&mut self.members[node as usize].needs_settling)
            && self.members[node as usize].process.is_some()
        {
            self.push_time(node);
            let Some(process) = self.members[node as usize].process.as_mut() else {
                return;
            };
            let mut lines = Vec::new();
            let settled = if burst.is_empty() {
                process.settle(&mut lines)
            } else {
                process.deliver(&burst.join("\n"), &mut lines)
            };
            self.handle_output(node, &lines, settled, out);
        }
    }
}
