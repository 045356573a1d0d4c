//! The interface between the clients of a workload and the messages of a dialect.

use serde_json::{Map, Value as Json};
use sibcheck_checkers::history::Name;
use sibcheck_clocks::Actor;
use sibcheck_stores::Key;

use super::{Siblings, Workload};

/// A client's request to a node.
#[derive(Clone, Debug)]
pub struct Request<W: Workload = Siblings> {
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
    pub ask: W::Ask,
}

/// Encodes the requests and decodes the responses of one dialect for one run.
pub trait Codec<'p, W: Workload>: Sized {
    /// The state of an in-flight request that is needed to decode its response.
    type Question;

    /// Creates a codec for these nodes, this many clients, and the values of a plan.
    fn new(schema: &'p W::Words, nodes: &[Actor], clients: usize, values: &'p [Json]) -> Self;

    /// Returns the client behaviour that this dialect requires.
    fn behaviour(&self) -> W::Behaviour;

    /// Returns the message type of a request, for diagnostics.
    fn kind(&self, sent: &Self::Question) -> &str;

    /// Encodes a request. Returns its body, without `msg_id`, and the state needed to decode its response.
    fn ask(&mut self, request: &Request<W>) -> (Map<String, Json>, Self::Question);

    /// Decodes the response to a request.
    ///
    /// # Errors
    ///
    /// Names the field that cannot be decoded, and why.
    fn understand(
        &mut self,
        sent: &Self::Question,
        body: &Map<String, Json>,
    ) -> Result<W::Reply, String>;

    /// Whether any response had an opaque clock or context.
    fn heard_opaque(&self) -> bool {
        false
    }

    /// Returns the response field that holds a value, or null for none. `None` if there is no such field.
    fn value_field(&self) -> Option<&str> {
        None
    }

    /// Returns the sequence of requests that probe whether a program accepts the value at `position`, each with its
    /// name: a plain write, a `read`, and others that may fail.
    fn trial(&self, position: u32, tag: u64) -> Vec<(&'static str, W::Ask)>;

    /// Extracts the result of such a probe: no values for a write, the returned values for a read. `None` if it was
    /// refused.
    fn came(reply: W::Reply) -> Option<Vec<Json>>;
}
