//! Tests of servers in network namespaces, and of the machine that they see.

mod machine;
pub(crate) mod namespaces;
mod sockets;
mod tracer;
