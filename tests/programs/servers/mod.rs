//! Tests of servers in network namespaces, and of the machine that they see.

mod machine;
mod namespaces;
mod sockets;
mod tracer;
