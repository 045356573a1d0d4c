//! The Maelstrom protocol: messages as JSON lines, and the fields of requests and responses.

pub mod big_integers;
#[cfg(feature = "programs")]
mod conformance;
#[cfg(feature = "programs")]
mod difference;
mod error_code;
mod message;
mod template;

#[cfg(feature = "programs")]
pub use conformance::{CaseError, ConformanceCase};
#[cfg(feature = "programs")]
pub use difference::{Difference, FieldDifference, LineComparison};
pub use error_code::ErrorCode;
pub use message::{Envelope, MalformedMessage, error_body, object, parse_line};
pub use template::{Pointer, StatusSchema, Template, kind};

pub(crate) use message::message_type;
pub(crate) use template::{Bindings, Numbers, Placeholder, check_response_type};

/// The services that Maelstrom offers to nodes under these names.
pub const SERVICES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];
