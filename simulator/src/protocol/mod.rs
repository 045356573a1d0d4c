//! The Maelstrom protocol: messages as JSON lines, and the fields of requests and responses.

#[cfg(feature = "programs")]
mod conformance;
#[cfg(feature = "programs")]
mod difference;
mod error_code;
mod maelstrom;
mod message;
mod template;

pub use crate::compat::protocol::*;
#[cfg(feature = "programs")]
pub use conformance::{Case, CaseError};
#[cfg(feature = "programs")]
pub use difference::{Compared, Difference, Field};
pub use error_code::ErrorCode;
pub use maelstrom::{SERVICES, Workload, WorkloadProbe, workload_probes};
pub use message::{Envelope, Malformed, error_body, object, parse_line};
pub use template::{Pointer, StatusSchema, Template, kind};

pub(crate) use message::message_type;
pub(crate) use template::{Bindings, Numbers, Placeholder, check_response_type};
