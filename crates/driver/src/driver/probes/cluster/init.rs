//! Sends the nodes of a probe cluster their `init`, and waits for the responses.

use serde_json::{Map, Value as Json, json};
use sibcheck_process::now;
use sibcheck_simulator::{
    with_schema,
    workloads::{Schema as _, Topology},
};

use super::ProbeCluster;
use crate::driver::{
    INITIATOR, Program, probes::error::ProbeError, startup::virtual_init_timeout,
    transport::init_body,
};

/// The message limit until all nodes have responded to `init`. A program such as `cat` echoes messages forever.
const MAX_STARTUP_MESSAGES: u64 = 10_000;

impl ProbeCluster {
    /// Waits until every node has responded to its `init`, and to the greeting of the dialect.
    pub(super) fn initialise(&mut self, program: &Program) -> Result<(), ProbeError> {
        for node in 0..self.members.len() {
            let body = init_body(&self.names[node], &self.names, self.namespaces.as_ref());
            self.send_json(
                None,
                node,
                &json!({"src": INITIATOR, "dest": self.names[node], "body": body}),
            );
        }
        let timeout = if self.simulated {
            virtual_init_timeout(program)
        } else {
            program.startup_timeout
        };
        let until = self.time() + timeout;
        let watch = now();
        let silent = |cluster: &Self| {
            cluster
                .members
                .iter()
                .position(|member| !member.initialised)
        };
        while silent(self).is_some()
            && self.network.sent < MAX_STARTUP_MESSAGES
            && self.step(until)?
        {
            if !self.simulated {
                // Only the timeout for `init` limits the start.
                self.begin_probe();
            }
            while let Some(node) = self.members.iter().position(|member| member.starting)
                && watch.elapsed()
                    < program.startup_timeout
                        + self.members[node]
                            .node
                            .process
                            .extension(program.startup_timeout)
            {
                self.members[node].starting = false;
                let mut lines = Vec::new();
                let idle = self.members[node].node.process.settle(&mut lines);
                self.handle_output(node, &lines, idle)?;
            }
        }
        if let Some(node) = silent(self) {
            let stalled = self.any_stalled();

            let is_response = |message: &Map<String, Json>| {
                message.get("dest").is_some_and(|dest| dest == INITIATOR)
            };
            let evidence = (self.network.sent > self.names.len() as u64, stalled);
            let failure = self.members[node].node.silence(
                "it did not respond to init",
                evidence,
                is_response,
            );
            return Err(ProbeError::Failed(failure));
        }
        for member in &mut self.members {
            member.node.process.set_idle_timeout(program.busy_timeout);
        }
        self.began = now();
        let schema = program.dialect.schema();
        let greeting =
            with_schema!(schema, W, schema => schema.greeting(&self.names, Topology::default()));
        self.send_greeting(greeting)
    }
}
