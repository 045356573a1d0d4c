//! The interface between the clients of a workload and the messages of a dialect.

use std::fmt;

use serde_json::{Map, Value as Json};
use sibcheck_checkers::history::Name;
use sibcheck_clocks::Actor;
use sibcheck_stores::Key;

use super::{Siblings, Workload};

/// A client's request to a node.
#[derive(Clone)]
pub struct ClientRequest<W: Workload = Siblings> {
    /// The request id: unique in the run, and repeated in the response.
    pub id: u32,
    /// The client's name.
    pub client: Name,
    /// The number by which messages are addressed to the client.
    pub identity: u32,
    /// The index of the target node.
    pub node: u32,
    /// The key.
    pub key: Key,
    /// The content.
    pub payload: W::Payload,
}

/// Saved traces of in-process stores hold this text, so its names are fixed.
impl<W: Workload> fmt::Debug for ClientRequest<W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Request")
            .field("id", &self.id)
            .field("client", &self.client)
            .field("identity", &self.identity)
            .field("node", &self.node)
            .field("key", &self.key)
            .field("ask", &self.payload)
            .finish()
    }
}

/// Encodes the requests and decodes the responses of one dialect for one run.
pub trait Codec<'p, W: Workload>: Sized {
    /// The state of an in-flight request that is needed to decode its response.
    type RequestContext;

    /// Creates a codec for these nodes, this many clients, and the values of a plan.
    fn new(schema: &'p W::Schema, nodes: &[Actor], clients: usize, values: &'p [Json]) -> Self;

    /// Returns the client behaviour that this dialect requires.
    fn behaviour(&self) -> W::Behaviour;

    /// Returns the message type of a request, for diagnostics.
    fn kind(&self, sent: &Self::RequestContext) -> &str;

    /// Encodes a request. Returns its body, without `msg_id`, and the state needed to decode its response.
    fn encode(&mut self, request: &ClientRequest<W>) -> (Map<String, Json>, Self::RequestContext);

    /// Decodes the response to a request.
    ///
    /// # Errors
    ///
    /// Names the field that cannot be decoded, and why.
    fn decode(
        &mut self,
        sent: &Self::RequestContext,
        body: &Map<String, Json>,
    ) -> Result<W::Reply, String>;

    /// Whether any response had an opaque clock or context.
    fn has_seen_opaque_clock(&self) -> bool {
        false
    }

    /// Returns the response field that holds a value, or null for none. `None` if there is no such field.
    fn value_field(&self) -> Option<&str> {
        None
    }

    /// Returns the sequence of requests that probe whether a program accepts the value at `position`, each with its
    /// name: a plain write, a `read`, and others that may fail.
    fn probe_requests(&self, position: u32, tag: u64) -> Vec<(&'static str, W::Payload)>;

    /// Extracts the result of such a probe: no values for a write, the returned values for a read. `None` if it was
    /// refused.
    fn probe_result(reply: W::Reply) -> Option<Vec<Json>>;
}
